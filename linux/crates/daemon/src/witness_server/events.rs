//! The events of the quorum server for clients that watch: changes of nodes and promises.

use std::collections::BTreeMap;

use lifesign_control::notice::{Kind, Notice};
use lifesign_control::protocol::Picture;
use lifesign_core::group::{GroupId, GroupSet, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::config::witness::NodeNames;
use lifesign_os::clock;
use lifesign_os::log::WallTime;

use super::Server;
use super::served::ServedCluster;

/// The last state of a cluster that was announced.
#[derive(Debug, Default)]
pub(super) struct Announced {
    /// The state of each node.
    nodes: BTreeMap<NodeId, &'static str>,
    /// The node and the token to which each group is promised.
    promises: BTreeMap<GroupId, (NodeId, Token)>,
}

impl Server {
    /// Sends the events of this turn to all clients that watch.
    pub(super) fn tell_watchers(&mut self, now: Instant) {
        let picture = self.control.needs_picture();
        let picture = picture.then(|| Picture::Witness(Box::new(self.report(now))));
        self.control.tell_watchers(picture, now);
    }
}

impl ServedCluster {
    /// Returns the changes since the last call.
    pub(super) fn changes(&mut self, names: &NodeNames, now: Instant) -> Vec<Notice> {
        let mut changes = Vec::new();
        for &node in self.paths.keys() {
            let Some(state) = self.state(node, now) else { continue };
            if self.announced.nodes.insert(node, state) != Some(state) {
                let label = self.report(names, now).label(node.number());
                let text = format!("{label} of {} is {state}", self.settings.name);
                changes.push(self.notice((Kind::Peer, node.number()), state, text));
            }
        }
        let voter = &self.witness.member().voter;
        let promised = GroupId::all().filter(|group| voter.promise(*group, now).is_some());
        let groups: GroupSet = promised.chain(self.announced.promises.keys().copied()).collect();
        for group in groups.iter() {
            let promise = voter.promise(group, now);
            let promise = promise.map(|promise| (promise.to.node, promise.to.token));
            if self.announced.promises.get(&group).copied() == promise {
                continue;
            }
            let subject = (Kind::Group, group.number());
            let promised =
                format!("group {} of {} is promised to", group.number(), self.settings.name);
            if let Some((node, token)) = promise {
                let label = self.report(names, now).label(node.number());
                let text = format!("{promised} {label} under token {}", token.0);
                let notice = self.notice(subject, "promised", text);
                changes.push(Notice { token: Some(token.0), ..notice });
                self.announced.promises.insert(group, (node, token));
            } else {
                changes.push(self.notice(subject, "free", format!("{promised} nobody")));
                self.announced.promises.remove(&group);
            }
        }
        changes
    }

    fn notice(&self, (kind, number): (Kind, u8), state: &str, text: String) -> Notice {
        Notice {
            kind,
            subject: number.to_string(),
            state: state.to_owned(),
            text,
            node: "witness".to_owned(),
            cluster: self.settings.name.clone(),
            time: WallTime { micros: clock::wall_us() }.to_string(),
            ..Notice::default()
        }
    }
}
