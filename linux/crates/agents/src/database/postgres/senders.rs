//! Which WAL sender is that of a node. PostgreSQL lets any with its name acknowledge commits, and a
//! replaced machine or a clone has that name and the password.
//!
//! So only the addresses of the nodes may stream. A node whose route gives it another address takes
//! a *detour*. It shows that address by the session of its `follow`, which a machine without a
//! daemon never opens. The detour is open for as long as the node stays connected, and no node is
//! removed or gets another address: nothing tells whose detour it is.

use std::net::IpAddr;
use std::path::Path;

use super::access::ROLE;
use super::error::{Error, Result, parse};
use super::files;
use super::instance::STANDBY_PREFIX;
use super::overlay::standby_name;
use super::session::{AGENT_NAME, Session};

/// A file of ours with the detours that this run of the primary has opened, and for which nodes.
pub(super) const DETOURS: &str = "detours";
/// A file of ours with the senders that have shared a name.
const DOUBTED: &str = "doubted";

/// A node with its address.
type Server = (String, IpAddr);

#[derive(Debug)]
struct Sender {
    pid: u32,
    /// Whether it has logged in with our role.
    is_ours: bool,
    ip: Option<IpAddr>,
    /// In small letters: PostgreSQL ignores the case of a standby's name.
    name: String,
}

impl Sender {
    fn is_at(&self, places: &[IpAddr]) -> bool {
        self.ip.is_some_and(|ip| places.contains(&ip))
    }
}

#[derive(Debug)]
pub(super) struct Senders(Vec<Sender>);

impl Senders {
    /// Returns those that are named like standbys.
    pub(super) fn ask(session: &mut Session) -> Result<Self> {
        Self::parse(&session.ask(&format!(
            "SELECT pid, usename = '{ROLE}', host(client_addr), application_name \
             FROM pg_stat_replication"
        ))?)
    }

    fn parse(rows: &str) -> Result<Self> {
        let read = |row: &str| {
            let mut columns = row.splitn(4, '|');
            let mut next = || columns.next().unwrap_or_default();
            Ok(Sender {
                pid: parse(next())?,
                is_ours: next() == "t",
                ip: next().parse().ok(),
                name: next().to_ascii_lowercase(),
            })
        };
        let mut all = rows.lines().map(read).collect::<Result<Vec<_>>>()?;
        all.retain(|sender| sender.name.starts_with(STANDBY_PREFIX));
        Ok(Self(all))
    }

    /// Returns those that have another role, or share their name.
    fn namesakes(&self) -> impl Iterator<Item = &Sender> {
        let is_shared = |name| self.0.iter().filter(|other| other.name == name).count() > 1;
        self.0.iter().filter(move |sender| !sender.is_ours || is_shared(sender.name.as_str()))
    }

    /// Fails if one of them could acknowledge commits in the place of a standby.
    pub(super) fn check(&self) -> Result<()> {
        let first = self.namesakes().min_by_key(|sender| sender.is_ours);
        first.map_or(Ok(()), |sender| Err(Error::Namesake { pid: sender.pid }))
    }

    /// Returns the process that sends to `node`, if one is known to. `own` is our directory.
    pub(super) fn of(&self, node: &str, own: &Path, servers: &[Server]) -> Result<Option<u32>> {
        let note = own.join(DOUBTED);
        let before = files::text_if_any(&note)?.unwrap_or_default();
        let ours = || self.0.iter().filter(|sender| sender.is_ours);
        // The one that is left of two may be the wrong one. A `follow` makes a new one.
        let is_doubted = |sender: &&Sender| {
            before.lines().any(|line| line.parse() == Ok(sender.pid))
                || sender.is_ours && ours().filter(|other| other.name == sender.name).count() > 1
        };
        let doubted = self.0.iter().filter(is_doubted).map(|sender| format!("{}\n", sender.pid));
        let doubted: String = doubted.collect();
        if doubted != before {
            files::write(&note, doubted)?;
        }
        self.check()?;
        let mut places = noted_detours(own, servers)?;
        places.extend(servers.iter().filter(|(name, _)| name == node).map(|(_, ip)| ip));
        let fits = |sender: &&Sender| sender.name == standby_name(node) && sender.is_at(&places);
        Ok(self.0.iter().find(fits).filter(|sender| !is_doubted(sender)).map(|sender| sender.pid))
    }

    /// Opens and closes detours, and returns the open ones. `agents` have a session here now.
    pub(super) fn review_detours(
        &self,
        agents: &[IpAddr],
        own: &Path,
        servers: &[Server],
    ) -> Result<Vec<IpAddr>> {
        let streams = |ip: &IpAddr| self.0.iter().any(|sender| sender.ip == Some(*ip));
        let mut detours = noted_detours(own, servers)?;
        detours.retain(|ip| streams(ip) || agents.contains(ip));
        // Beside a sender, the session may be that of the monitor on a replaced machine.
        detours.extend(agents.iter().filter(|ip| !streams(ip)));
        detours.retain(|ip| servers.iter().all(|(_, direct)| direct != ip));
        detours.sort_unstable();
        detours.dedup();
        let nodes = servers.iter().filter(|_| !detours.is_empty()).map(line_of);
        let lines = detours.iter().map(IpAddr::to_string).chain(nodes);
        let lines: String = lines.map(|line| line + "\n").collect();
        let _next_time = files::write(&own.join(DETOURS), lines);
        Ok(detours)
    }

    /// Ends those of our role that come from none of the `admitted` addresses.
    pub(super) fn end_strangers(&self, session: &mut Session, admitted: &[IpAddr]) -> Result<()> {
        for sender in self.0.iter().filter(|sender| sender.is_ours && !sender.is_at(admitted)) {
            session.ask(&format!("SELECT pg_terminate_backend({})", sender.pid))?;
        }
        Ok(())
    }
}

/// Returns the addresses from which the agents of other nodes have a session.
pub(super) fn agents(session: &mut Session) -> Result<Vec<IpAddr>> {
    let rows = session.ask(&format!(
        "SELECT host(client_addr) FROM pg_stat_activity \
         WHERE usename = '{ROLE}' AND application_name = '{AGENT_NAME}'"
    ))?;
    Ok(addresses(&rows))
}

fn noted_detours(own: &Path, servers: &[Server]) -> Result<Vec<IpAddr>> {
    let note = files::text_if_any(&own.join(DETOURS))?.unwrap_or_default();
    let mut nodes = note.lines().filter(|line| line.contains(' '));
    let have_stayed = nodes.all(|line| servers.iter().any(|server| line_of(server) == line));
    Ok(if have_stayed { addresses(&note) } else { Vec::new() })
}

fn line_of((node, ip): &Server) -> String {
    format!("{node} {ip}")
}

fn addresses(lines: &str) -> Vec<IpAddr> {
    lines.lines().filter_map(|line| line.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_receiver_that_can_acknowledge_for_a_standby_is_noticed() {
        let namesake = |rows: &str| match Senders::parse(rows).unwrap().check() {
            Err(Error::Namesake { pid }) => Some(pid),
            other => other.map(|()| None).unwrap(),
        };
        let own = "6|t|10.0.0.2|lifesign_beta\n7|f||barman\n";
        assert_eq!(namesake(""), None);
        assert_eq!(namesake(&format!("{own}8|f||barman\n9|f||not|lifesign_beta")), None);
        assert_eq!(namesake(&format!("{own}8|f||Lifesign_gamma")), Some(8));
        assert_eq!(namesake(&format!("{own}8|t|10.0.0.2|lifesign_beta")), Some(6));
    }

    /// Returns which sender counts for beta, whose address ends in 2. Each is named by the end of
    /// its address, with a multiple of 100 for a later connection.
    fn look(own: &Path, pids: &[u32], agents: &[u8]) -> Option<u32> {
        let ip = |host: u8| IpAddr::from([10, 0, 0, host]);
        let servers = [("beta".to_owned(), ip(2)), ("gamma".to_owned(), ip(3))];
        let row = |pid: &u32| format!("{pid}|t|10.0.0.{}|lifesign_beta\n", pid % 100);
        let senders = Senders::parse(&pids.iter().map(row).collect::<String>()).unwrap();
        let agents: Vec<IpAddr> = agents.iter().copied().map(ip).collect();
        senders.review_detours(&agents, own, &servers).unwrap();
        senders.of("beta", own, &servers).ok().flatten()
    }

    #[test]
    fn the_sender_that_is_left_of_two_counts_for_nobody() {
        let folder = Folder::new("senders");
        assert_eq!(look(&folder.path, &[2], &[]), Some(2));
        assert_eq!(look(&folder.path, &[2, 102], &[]), None);
        assert_eq!(look(&folder.path, &[102], &[]), None);
        assert_eq!(look(&folder.path, &[202], &[]), Some(202));
    }

    #[test]
    fn another_address_counts_only_from_a_follow_until_the_connection_ends() {
        let folder = Folder::new("detours");
        assert_eq!(look(&folder.path, &[9], &[]), None);
        assert_eq!(look(&folder.path, &[9], &[9]), None, "a monitor opens no detour");
        assert_eq!(look(&folder.path, &[], &[3, 9]), None);
        assert_eq!(look(&folder.path, &[109], &[]), Some(109));
        let replaced = [("beta".to_owned(), IpAddr::from([10, 0, 0, 4]))];
        assert!(noted_detours(&folder.path, &replaced).unwrap().is_empty());
        assert_eq!(look(&folder.path, &[], &[3]), None);
        assert_eq!(look(&folder.path, &[3], &[]), None, "that is another node");
        assert_eq!(look(&folder.path, &[209], &[]), None);
    }
}
