//! The text of the settings that `lifesign init` writes.

use std::path::Path;

use lifesign_net::virtual_ip::same_subnet;

use super::plan::{End, Plan, Witness};
use crate::import::text::{Text, listed, quoted};

/// The port of heartbeats.
pub(super) const PORT: u16 = 6940;

impl Plan {
    /// Returns the settings of both servers.
    #[must_use]
    pub fn text(&self) -> String {
        self.text_with(None)
    }

    /// Returns them with a quorum `disk` as the witness, if there is one in place of nobody.
    pub(super) fn text_with(&self, disk: Option<&Path>) -> String {
        let mut text = Text::default();
        text.remark(
            "Made by `lifesign init`. Both nodes have the same file. To change it while they run, \
             give a changed copy to `lifesign apply`.",
        );
        text.key("version", "1");
        text.key("cluster", &quoted(&self.cluster));
        text.key("key_file", &quoted(&self.key_file.display().to_string()));
        if disk.is_none() {
            text.remark("\"fast\" takes over within tens of milliseconds, on a quiet network.");
        }
        text.key("profile", &quoted("standard"));
        match self.witness {
            Witness::Nobody if disk.is_none() => {
                text.remark(
                    "There is no witness to decide when the nodes lose contact, so there is no \
                     failover: if either stops, both stop serving. Add a [[witness]] for that.",
                );
                text.key("quorum", &listed(&["majority"]));
            }
            _ => text.key("quorum", &listed(&["majority", "witness"])),
        }
        if self.needs_ping() || disk.is_some() {
            text.remark(
                "Name a router of the clients' network, as in ping = [\"192.0.2.1\"]. Without it, \
                 a node cannot tell that its switch port has failed, and keeps the virtual IP.",
            );
        }
        for name in &self.names {
            text.table("[[node]]");
            text.key("name", &quoted(name));
        }
        self.write_witness(disk, &mut text);
        self.write_links(&mut text);
        text.table("[[group]]");
        text.key("name", &quoted("www"));
        let (ip, prefix) = self.service;
        text.key("addresses", &listed(&[format!("{ip}/{prefix}")]));
        text.remark(
            "A [[group.service]] starts a program only on the node that has the virtual IP.",
        );
        text.into_text()
    }

    /// Returns the settings of the quorum server.
    #[must_use]
    pub fn witness_text(&self) -> String {
        let mut text = Text::default();
        text.remark("The witness server of two nodes. Made by `lifesign init`.");
        text.key("version", "1");
        let is_ipv4 = self.links.first().is_none_or(|ends| ends[0].ip.is_ipv4());
        let all = if is_ipv4 { "0.0.0.0" } else { "[::]" };
        text.key("listen", &listed(&[format!("{all}:{PORT}")]));
        text.table("[[cluster]]");
        text.remark("One for each cluster that it serves.");
        text.key("name", &quoted(&self.cluster));
        text.key("key_file", &quoted(&self.key_file.display().to_string()));
        text.remark("Only for display: without its name, a node is shown by its address.");
        text.key("nodes", &listed(&self.names));
        text.into_text()
    }

    /// Returns whether the servers stay in contact without the clients' network, in which no quorum
    /// server tells them whose port has failed.
    fn needs_ping(&self) -> bool {
        let (service, prefix) = self.service;
        let is_with_clients = |ends: &[End; 2]| same_subnet(ends[0].ip, service, prefix);
        match self.witness {
            Witness::QuorumServer { .. } => !self.links.first().is_some_and(is_with_clients),
            Witness::Dongle(_) => true,
            Witness::Nobody => self.links.len() > 1,
        }
    }

    fn write_witness(&self, disk: Option<&Path>, text: &mut Text) {
        if let Some(disk) = disk {
            text.table("[[witness]]");
            text.key("name", &quoted("disk"));
            text.key("disk", &quoted(&disk.display().to_string()));
        }
        match &self.witness {
            Witness::QuorumServer { name, .. } => {
                text.table("[[witness]]");
                text.remark("A third host with `lifesign witness`.");
                text.key("name", &quoted(name));
            }
            Witness::Dongle(_) => {
                text.table("[[witness]]");
                text.key("name", &quoted(DONGLE));
            }
            Witness::Nobody => {}
        }
    }

    fn write_links(&self, text: &mut Text) {
        for (ends, number) in self.links.iter().zip(1..) {
            text.table("[[link]]");
            if self.links.len() == 1 {
                text.remark("Another [[link]] keeps the nodes in contact when this one fails.");
            }
            text.key(
                "name",
                &quoted(&if number == 1 { "lan".to_owned() } else { format!("lan{number}") }),
            );
            text.key("interface", &self.each(ends.clone().map(|end| end.adapter)));
            let mut members: Vec<String> = self
                .names
                .iter()
                .zip(ends)
                .map(|(name, end)| pair(name, &end.ip.to_string()))
                .collect();
            if let Witness::QuorumServer { name, ip } = &self.witness
                && number == 1
            {
                members.push(pair(name, &ip.to_string()));
            }
            text.key("members", &format!("{{ {} }}", members.join(", ")));
        }
        if let Witness::Dongle(devices) = &self.witness {
            text.table("[[link]]");
            text.key("name", &quoted("wire"));
            text.key("kind", &quoted("serial"));
            text.key("device", &self.each(devices.clone()));
            text.key("witness", &quoted(DONGLE));
            text.remark(
                "A reset line is used for fencing once `lifesign dongle try-reset` has seen it \
                 work.",
            );
            text.key("resets", &listed(&self.names));
        }
    }

    /// Returns one value for both servers, or a table where they differ.
    fn each(&self, values: [String; 2]) -> String {
        if values[0] == values[1] {
            return quoted(&values[0]);
        }
        let pairs: Vec<String> =
            self.names.iter().zip(values).map(|(name, value)| pair(name, &value)).collect();
        format!("{{ {} }}", pairs.join(", "))
    }
}

/// The name of a dongle in the settings.
const DONGLE: &str = "dongle";

/// Returns a key and its value in a table of one line. Names with a dot have to be quoted.
fn pair(name: &str, value: &str) -> String {
    let is_bare = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    let name = if name.chars().all(is_bare) { name.to_owned() } else { quoted(name) };
    format!("{name} = {}", quoted(value))
}

/// Returns settings made here with another key file.
pub(super) fn with_key_file(settings: &str, key_file: &Path) -> String {
    let line = |line: &str| match line.starts_with("key_file = ") {
        true => format!("key_file = {}\n", quoted(&key_file.display().to_string())),
        false => format!("{line}\n"),
    };
    settings.lines().map(line).collect()
}

/// Returns the settings of a quorum server with the cluster of another one's.
pub(super) fn with_cluster(settings: &str, other: &str) -> String {
    let cluster = other.find("[[cluster]]").and_then(|at| other.get(at..)).unwrap_or_default();
    format!("{}\n\n{cluster}", settings.trim_end())
}

#[cfg(test)]
mod tests {
    use lifesign_core::node::{MemberName, NodeId};
    use lifesign_host::config::Config;
    use lifesign_host::config::witness::{NodeNames, WitnessSettings};

    use super::super::plan::tests::plan;
    use super::*;
    use crate::check::{Check, expected};

    /// Reads the text of a plan, and returns what the check warns of.
    fn warnings(plan: &Plan) -> Vec<String> {
        let text = plan.text();
        let settings = Config::parse("init.toml", &text).unwrap_or_else(|why| panic!("{why}"));
        let check = Check::new(&settings, expected(settings.enforcer));
        assert!(check.accepted && check.safe, "{text}{check}");
        assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
        check.warnings
    }

    fn quorum_server(ip: &str) -> Witness {
        Witness::QuorumServer { name: "quorum".to_owned(), ip: ip.parse().unwrap() }
    }

    #[test]
    fn what_every_kind_of_answers_makes_is_accepted_without_complaint() {
        let one_link = "one link: its switch or cable is a single point of failure";
        let mut with_server = plan(quorum_server("10.77.0.9"));
        assert_eq!(warnings(&with_server), [one_link]);
        let end = |adapter: &str, ip| End { adapter: adapter.to_owned(), ip };
        with_server
            .links
            .push([end("eth1", [10, 78, 0, 1].into()), end("ens4", [10, 78, 0, 2].into())]);
        with_server.names[1] = "beta.example.com".to_owned();
        assert_eq!(warnings(&with_server), [""; 0]);
        let devices = ["/dev/serial/by-id/usb-1", "/dev/ttyS0"].map(str::to_owned);
        assert_eq!(warnings(&plan(Witness::Dongle(devices))), [""; 0]);
        let nobody = warnings(&plan(Witness::Nobody));
        assert!(nobody[0].starts_with("no witness: ") && nobody.len() == 2, "{nobody:?}");
        let mut ipv6 = plan(quorum_server("fd00::9"));
        ipv6.links = vec![["fd00::1", "fd00::2"].map(|ip| end("eth0", ip.parse().unwrap()))];
        ipv6.service = ("fd00::100".parse().unwrap(), 64);
        assert_eq!(warnings(&ipv6), [one_link]);
        assert!(ipv6.witness_text().contains("listen = [\"[::]:6940\"]"));
    }

    #[test]
    fn a_ping_is_asked_for_where_nobody_could_tell_whose_port_has_failed() {
        let asks = |plan: &Plan| plan.text().contains("ping = ");
        let mut with_server = plan(quorum_server("10.77.0.9"));
        assert!(!asks(&with_server) && !asks(&plan(Witness::Nobody)));
        with_server.service = ([10, 78, 0, 100].into(), 24);
        assert!(asks(&with_server));
        assert!(asks(&plan(Witness::Dongle(["/dev/ttyS0"; 2].map(str::to_owned)))));
    }

    #[test]
    fn the_quorum_server_serves_the_cluster_with_its_key() {
        let plan = plan(quorum_server("10.77.0.9"));
        let read = WitnessSettings::parse("init.toml", &plan.witness_text()).unwrap();
        assert_eq!(read.listen, ["0.0.0.0:6940".parse().unwrap()]);
        let [cluster] = &read.clusters[..] else { panic!("{read:?}") };
        let settings = Config::parse("init.toml", &plan.text()).unwrap();
        assert_eq!(cluster.name, settings.cluster);
        assert_eq!(cluster.key_file, Path::new("/etc/lifesign/key"));
        assert_eq!(
            (cluster.heartbeat, cluster.dead),
            (settings.timing.heartbeat, settings.timing.dead)
        );
        assert!(read.longest_promise >= settings.timing.longest_promise);
    }
    #[test]
    fn a_quorum_server_serves_one_more_cluster() {
        let first = plan(quorum_server("10.77.0.9")).witness_text();
        let second = first.replace("alpha-beta", "mail");
        let second = with_key_file(&second, Path::new("/etc/lifesign/mail.key"));
        let both = WitnessSettings::parse("init.toml", &with_cluster(&first, &second)).unwrap();
        let names = both.clusters.iter().map(|it| (&*it.name, it.key_file.to_str().unwrap()));
        assert_eq!(
            names.collect::<Vec<_>>(),
            [("alpha-beta", "/etc/lifesign/key"), ("mail", "/etc/lifesign/mail.key")]
        );
    }

    #[test]
    fn the_witness_server_gets_the_names_of_the_nodes() {
        let plan = plan(quorum_server("10.77.0.9"));
        let (_, names) = NodeNames::parse_with_config("file", &plan.witness_text()).unwrap();
        let found = |name| names.get(MemberName::of(NodeId::new(1).unwrap(), name));
        for name in plan.names.iter().map(String::as_str) {
            assert_eq!(found(name), Some(name));
        }
        assert_eq!(found("three"), None);
    }
}
