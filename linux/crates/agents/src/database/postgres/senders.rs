//! Which WAL sender is that of a node. PostgreSQL lets any with its name acknowledge commits, and a
//! replaced machine or a clone has that name and the password.
//!
//! A node may connect from another address than its own. But once it has been seen at its own, no
//! other counts in this run of the primary. Once all nodes have, `access` admits no other.

use std::net::IpAddr;
use std::path::Path;

use super::access::ROLE;
use super::error::{Error, Result, parse};
use super::files;
use super::instance::STANDBY_PREFIX;
use super::overlay::standby_name;
use super::session::Session;

/// A file of ours with the nodes that this run of the primary has seen at their addresses.
pub(super) const DIRECT: &str = "direct";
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
        let direct = self.direct(own, servers)?.into_iter().find(|(name, _)| name == node);
        let fits = |sender: &&Sender| {
            sender.name == standby_name(node)
                && direct.as_ref().is_none_or(|(_, ip)| sender.ip == Some(*ip))
        };
        Ok(self.0.iter().find(fits).filter(|sender| !is_doubted(sender)).map(|sender| sender.pid))
    }

    /// Returns the nodes that have been seen at their addresses, and notes that.
    fn direct(&self, own: &Path, servers: &[Server]) -> Result<Vec<Server>> {
        let note = own.join(DIRECT);
        let before = files::text_if_any(&note)?.unwrap_or_default();
        let line = |(node, ip): &Server| format!("{node} {ip}\n");
        let mut nodes = servers.to_vec();
        nodes.retain(|server @ (node, ip)| {
            let is_it =
                |sender: &Sender| sender.ip == Some(*ip) && sender.name == standby_name(node);
            self.0.iter().any(is_it) || before.split_inclusive('\n').any(|old| old == line(server))
        });
        // On a full disk, the replicas go on under the rule for two senders of one name.
        let _next_time = files::write(&note, nodes.iter().map(line).collect::<String>());
        Ok(nodes)
    }

    /// Returns whether all nodes but `primary` are known to connect from their own addresses.
    pub(super) fn are_all_direct(
        &self,
        primary: &str,
        own: &Path,
        servers: &[Server],
    ) -> Result<bool> {
        let direct = self.direct(own, servers)?;
        Ok(servers.iter().all(|server| server.0 == primary || direct.contains(server)))
    }

    /// Ends those of our role that come from the address of no node.
    pub(super) fn end_strangers(&self, session: &mut Session, servers: &[Server]) -> Result<()> {
        for sender in self.0.iter().filter(|sender| sender.is_ours) {
            if servers.iter().all(|(_, ip)| sender.ip != Some(*ip)) {
                session.ask(&format!("SELECT pg_terminate_backend({})", sender.pid))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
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

    #[test]
    fn a_sender_counts_unless_it_had_a_namesake_or_its_node_was_seen_elsewhere() {
        let folder = lifesign_test_runner::files::Folder::new("senders");
        let servers = [("beta".to_owned(), "10.0.0.2".parse().unwrap())];
        let look = |all: &[(u32, u8)]| {
            let row = |(pid, host): &(u32, u8)| format!("{pid}|t|10.0.0.{host}|lifesign_beta\n");
            let senders = Senders::parse(&all.iter().map(row).collect::<String>()).unwrap();
            let pid = senders.of("beta", &folder.path, &servers).ok().flatten();
            (pid, senders.are_all_direct("alpha", &folder.path, &servers).unwrap())
        };
        assert_eq!(look(&[(1, 9)]), (Some(1), false), "its route may lead over another address");
        assert_eq!(look(&[(2, 2)]), (Some(2), true));
        assert_eq!(look(&[(3, 9)]), (None, true));
        assert_eq!(look(&[(4, 2), (5, 2)]), (None, true));
        assert_eq!(look(&[(5, 2)]), (None, true));
        assert_eq!(look(&[(6, 2)]), (Some(6), true));
    }
}
