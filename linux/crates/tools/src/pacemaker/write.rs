//! Writes the cluster around its groups.

use std::collections::BTreeSet;

use lifesign_host::config::routing::Candidates;
use lifesign_host::config::value::ping_said;

use super::constraint::Constraints;
use super::family::Families;
use super::fence::Fencing;
use super::location::Locations;
use super::pairs::Pairs;
use super::resource::{Kind, Mode, Resource};
use super::rule::Node;
use super::value;
use super::xml::Element;
use crate::import::account::{GUESS, OPEN, open, settled};
use crate::import::cluster::{self, Member, TieBreaker};
use crate::import::output::Output;
use crate::import::text::{Text, listed, quoted};
use crate::linux_ha::Choices;
use crate::linux_ha::surroundings::{Network, Surroundings};

const DIFFERENCES: &str = "Only the configuration was read: not the status section, and not \
    corosync.conf with its links and quorum device. Stop Pacemaker on all nodes before you start \
    lifesign on any. Four things differ in every cluster. A group runs as a whole or not at \
    all. A node in standby mode still takes a group that no other node can, and takes all when \
    `takeover` ends that mode. A group that has failed on all nodes is tried again. After a \
    start of all nodes, a group goes to the first that can take it. See from-pacemaker.md.";

/// Everything that the configuration is made from.
#[derive(Debug)]
pub(super) struct Cluster<'c> {
    pub(super) top: Element<'c>,
    pub(super) nodes: Vec<Node<'c>>,
    pub(super) properties: Pairs<'c>,
    pub(super) resources: Vec<Resource<'c>>,
    pub(super) constraints: Constraints<'c>,
    pub(super) locations: Locations,
    pub(super) fencing: Fencing<'c>,
    pub(super) families: Families,
    pub(super) choices: &'c Choices,
    pub(super) here: &'c dyn Surroundings,
    pub(super) networks: Vec<Network>,
}

impl Cluster<'_> {
    pub(super) fn write(&self, output: &mut Output) {
        let text = output.from(&self.top.place());
        cluster::write_head(text, &self.top.place().file);
        text.remark(DIFFERENCES);
        let name = self.properties.get("cluster-name").filter(|it| !it.is_empty());
        text.key("cluster", &quoted(&value::name(name.unwrap_or("pacemaker"))));
        cluster::write_key_file(text, self.choices);
        self.tie_breaker().write(text, self.nodes.len());
        self.write_ping(text);
        if self.fencing.is_used() {
            text.table("[timing]");
            text.guess(
                "corosync's default `token`. A node that is silent for so long can be fenced.",
            );
            ["dead", "promise"].iter().for_each(|key| text.key(key, &quoted("3s")));
        }
        for (at, node) in self.nodes.iter().enumerate() {
            let text = output.from(&node.element.place());
            text.table("[[node]]");
            text.key("name", &quoted(node.name));
            self.fencing.write(output, at, &self.resources);
        }
        self.write_link(output.from(&self.top.place()));
        let mut candidates = Candidates::default();
        for (family, placement) in self.families.all.iter().zip(self.placements()) {
            self.write_family(output, family, &placement, &mut candidates);
        }
        let has_services =
            self.resources.iter().any(|it| it.kind == Kind::Service && it.mode != Mode::Everywhere);
        if self.has_watchdog() && has_services {
            let text = output.from(&self.top.place());
            text.table("[watchdog]");
            text.guess("SBD's default device.");
            text.key("device", &quoted("/dev/watchdog"));
        }
    }

    pub(super) fn has_watchdog(&self) -> bool {
        self.fencing.has_sbd && !self.fencing.is_used()
    }

    fn tie_breaker(&self) -> TieBreaker {
        let has_replicas =
            self.resources.iter().any(|it| (it.kind, it.mode) == (Kind::Service, Mode::Promotable));
        match TieBreaker::chosen(self.choices) {
            TieBreaker::Nothing if self.nodes.len() != 2 => TieBreaker::Nothing,
            TieBreaker::Nothing if self.fencing.switches_all(&self.resources) && !has_replicas => {
                TieBreaker::Fencing
            }
            TieBreaker::Nothing if self.fencing.has_sbd => TieBreaker::Witness,
            chosen => chosen,
        }
    }

    fn write_link(&self, text: &mut Text) {
        if self.tie_breaker() == TieBreaker::Witness && self.choices.witness.is_none() {
            text.table("[[witness]]");
            text.key("name", &quoted("disk"));
            text.remark(&format!(
                "{OPEN} write the path of a small shared disk, such as SBD's: see quorum-disk.md."
            ));
            text.key("disk", &quoted("/dev/disk/by-id/SBD"));
        }
        let mut members = Vec::new();
        for node in &self.nodes {
            let given = self.choices.addresses.iter().rfind(|it| node.is(&it.node));
            let ip = given.map(|it| it.ip).or_else(|| {
                let found = self
                    .here
                    .lookup(node.name)
                    .into_iter()
                    .find(|it| it.is_ipv4() && !it.is_loopback())?;
                let remark = format!(
                    "{GUESS} These nodes have the addresses of their names. Compare corosync.conf."
                );
                node.element.note_option(node.name, settled(&remark));
                Some(found)
            });
            let own = self.networks.iter().find(|it| Some(it.ip) == ip).map(|it| &*it.adapter);
            let interface = given.and_then(|it| it.adapter.as_deref()).or(own);
            members.push(Member { name: node.name, ip, interface });
        }
        cluster::write_link(text, &members, self.choices);
    }

    fn write_ping(&self, text: &mut Text) {
        let mut targets = BTreeSet::new();
        for (at, it) in self
            .resources
            .iter()
            .enumerate()
            .filter(|it| matches!(it.1.kind, Kind::Ping | Kind::Carrier))
        {
            it.take_operations();
            it.parameters.names().into_iter().for_each(|name| _ = it.parameters.get(name));
            let is_used = self.locations.sensed.iter().any(|it| it.1 == at);
            it.element.note(match it.kind {
                Kind::Ping if is_used => settled(
                    "These become `ping`, which counts for all groups. One answer is enough, and a \
                     group stays if no node has one. For more, write a health check.",
                ),
                _ if is_used => settled(
                    "These become health checks of the carrier, which send \
                                         nothing.",
                ),
                _ => open(
                    "No rule that is translated uses these, and they are left out. If their \
                     failure is to move a group, write `ping`, or a `[[group.ready]]` with \
                     `interface`.",
                ),
            });
            let hosts = it.parameters.get("host_list").filter(|_| is_used).unwrap_or_default();
            for host in hosts.split_whitespace().take(9) {
                match self.here.lookup(host).first().map(ToString::to_string) {
                    Some(ip) if ping_said(&ip).is_ok() => _ = targets.insert(ip),
                    _ => it
                        .element
                        .note_option(host, open("Write the addresses of these hosts into `ping`.")),
                }
            }
        }
        if !targets.is_empty() {
            text.key("ping", &listed(&Vec::from_iter(targets)));
        }
    }
}
