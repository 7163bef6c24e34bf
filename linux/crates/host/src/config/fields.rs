//! What each field of the configuration means to the digest, a reload, a recording and the list of
//! programs.
//!
//! Each function here takes its type apart without `..`. So a new field does not compile until all
//! of them have decided about it, and `_` is a decision.

mod group;
pub mod service;

use core::fmt::Write;
use core::mem::discriminant;

use lifesign_core::config::Timing;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;

use super::model::{Node, Witness};
use super::programs::Program;
use super::{Client, Config, Link, LinkKind, Target, Way};
use crate::config::model::command::Command;

impl Config {
    /// Returns everything on which safety depends, as text: cluster, votes, witnesses, quorum,
    /// timing, by what each node is fenced, the order and kinds of the links, which witness is a
    /// dongle and whom it can reset, the networks with their links and addresses, the spans of the
    /// watchdog, and of each group the addresses, MAC address, guard, reserved disks, order,
    /// promise, failback, leader, those it is kept apart from and whether a watchdog guards it.
    /// Adapters, devices and their speed, paths, commands and parameters may differ.
    pub fn agreement(&self) -> String {
        let Self {
            cluster,
            quorum,
            fence_delay,
            timing,
            clock_error,
            nodes,
            witnesses,
            links,
            watchdog,
            networks,
            groups,
            // Each node has its own.
            key_file: _,
            state_dir: _,
            control: _,
            record: _,
            profile: _,
            enforcer: _,
            ping: _,
            notify: _,
            clients: _,
        } = self;
        let mut text = format!("lifesign 1\ncluster {cluster}\n");
        for Node { name, votes, fence } in nodes.iter().filter(|node| !node.name.is_empty()) {
            let _ = writeln!(text, "node {name} {votes}");
            for fence in fence {
                let _ = writeln!(text, "fence {} {:?} {}", fence.kind, fence.manner, fence.level);
            }
        }
        // Which machine it is follows from the links, and is in the mark.
        for Witness { name, kind: _ } in witnesses {
            let _ = writeln!(text, "witness {name}");
        }
        let Timing { heartbeat, dead, longest_promise, settle, dispute, offer } = *timing;
        let spans =
            [heartbeat, dead, longest_promise, settle, dispute, offer].map(Duration::as_micros);
        let _ = writeln!(text, "quorum {:?}\ntiming {spans:?} {clock_error}", quorum.modules());
        text.extend(fence_delay.map(|it| format!("fenced pair {}\n", it.as_micros())));
        for link in links.iter().filter(|link| !link.name.is_empty()) {
            write_link(&mut text, link);
        }
        networks.iter().for_each(|network| network.write(&mut text));
        if let Some(watchdog) = watchdog {
            let spans = [watchdog.timeout, watchdog.reset_limit].map(Duration::as_micros);
            let _ = writeln!(text, "watchdog {spans:?} {}", watchdog.required);
        }
        for group in groups.iter().filter(|group| !group.name.is_empty()) {
            group.write_agreement(&mut text, self);
        }
        text
    }

    /// Takes what a reload changes at once from this node's own `file`.
    pub(super) fn take_own_part(&mut self, file: &Self) {
        let Self {
            key_file,
            record,
            ping,
            notify,
            profile,
            witnesses,
            clients,
            // `Change` compares these, takes a part of some, and says what the rest waits for.
            cluster: _,
            state_dir: _,
            control: _,
            enforcer: _,
            quorum: _,
            fence_delay: _,
            timing,
            clock_error,
            nodes: _,
            links: _,
            watchdog: _,
            networks: _,
            groups: _,
        } = file;
        self.key_file.clone_from(key_file);
        self.record = *record;
        self.ping.clone_from(ping);
        self.notify.clone_from(notify);
        if (self.timing, self.clock_error) == (*timing, *clock_error) {
            self.profile = *profile;
        }
        if self.members().eq(file.members()) {
            self.clients.clone_from(clients);
            for (own, new) in self.witnesses.iter_mut().zip(witnesses) {
                if discriminant(&own.kind) == discriminant(&new.kind) {
                    own.clone_from(new);
                }
            }
        }
    }

    /// Returns a configuration that explains decisions as this one does, and may be given to
    /// others: without arguments, parameters, and all of a URL but its server.
    pub fn redacted(&self) -> Self {
        let mut redacted = self.clone();
        let Self {
            nodes,
            groups,
            notify,
            clients,
            // Names, numbers and paths.
            cluster: _,
            key_file: _,
            state_dir: _,
            control: _,
            record: _,
            profile: _,
            enforcer: _,
            quorum: _,
            fence_delay: _,
            timing: _,
            clock_error: _,
            witnesses: _,
            links: _,
            watchdog: _,
            ping: _,
            networks: _,
        } = &mut redacted;
        for Node { fence, name: _, votes: _ } in nodes {
            fence.iter_mut().for_each(|fence| fence.parameters.clear());
        }
        groups.iter_mut().for_each(super::Group::redact);
        for Target { way, events: _, limit: _ } in notify {
            match way {
                Way::Command(command) => command.redact(),
                Way::Webhook(address) => *address = address.redacted(),
                Way::Mail(_) => {}
            }
        }
        for Client { command, name: _, stop_limit: _ } in clients {
            command.redact();
        }
        redacted
    }

    /// Returns everything that is run, but for fence agents.
    pub fn programs(&self) -> Vec<Program<'_>> {
        let Self {
            groups,
            notify,
            clients,
            // `unknown_program` and `unknown_path` compare fence agents and paths by themselves.
            nodes: _,
            key_file: _,
            state_dir: _,
            control: _,
            links: _,
            watchdog: _,
            witnesses: _,
            // Nothing is run or opened.
            cluster: _,
            record: _,
            profile: _,
            enforcer: _,
            quorum: _,
            fence_delay: _,
            timing: _,
            clock_error: _,
            ping: _,
            networks: _,
        } = self;
        let of_groups = groups.iter().flat_map(super::Group::programs);
        let others = notify.iter().map(Program::Target).chain(clients.iter().map(Program::Client));
        of_groups.chain(others).collect()
    }
}

impl Command {
    fn redact(&mut self) {
        let program = self.program().to_owned();
        let Self { words, user, secrets, nodes: _ } = self;
        (*words, *user, *secrets) = (vec![program], None, Vec::new());
    }
}

fn write_link(text: &mut String, link: &Link) {
    let _ = match &link.kind {
        LinkKind::Udp(_) => writeln!(text, "link {} udp", link.name),
        LinkKind::Ether(ether) => {
            let (ethertype, vlan) = (ether.ethertype, ether.vlan);
            writeln!(text, "link {} ether {ethertype:#x} {vlan:?}", link.name)
        }
        LinkKind::Serial(serial) => {
            let witness = serial.witness.map(NodeId::number);
            let resets: Vec<u8> = serial.resets.iter().map(NodeId::number).collect();
            writeln!(text, "link {} serial {witness:?} {resets:?}", link.name)
        }
    };
}
