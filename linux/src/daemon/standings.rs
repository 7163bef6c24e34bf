//! How well each server could serve each group: what others have said, and when this one speaks.
//!
//! A server says all of it whenever something changes, and again after a while. What is not
//! repeated is forgotten, so a server that is heard on a serial line alone counts for nothing here.

use std::collections::BTreeMap;

use lifesign_core::group::GroupId;
use lifesign_core::node::{BootId, NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};

use super::node::Node;
use crate::control::report::StandingReport;
use crate::net::standing::Standing;
use crate::net::texts::Message;

const REPEAT: Duration = Duration::from_millis(1000);
const FORGET: Duration = Duration::from_millis(5000);

/// The standings of all servers.
#[derive(Debug, Default)]
pub(super) struct Standings {
    own: Vec<Standing>,
    /// Who was alive when they were last told, and under which settings.
    audience: (NodeSet, u32),
    /// When they are told again, if there are any.
    due: Option<Instant>,
    heard: BTreeMap<NodeId, Heard>,
}

/// What one server has said last.
#[derive(Debug)]
struct Heard {
    boot: BootId,
    digest: u32,
    at: Instant,
    groups: Vec<Standing>,
}

impl Standings {
    /// Takes in what a living server says.
    pub(super) fn handle_heard(
        &mut self,
        from: NodeId,
        (digest, groups): (u32, Vec<Standing>),
        node: &Node,
        at: Instant,
    ) {
        let Some(session) = node.engine.member().peers.session(from) else { return };
        let before = self.heard.insert(from, Heard { boot: session.boot, digest, at, groups });
        if before.is_none_or(|before| before.boot != session.boot) {
            // It may not have known this server yet when it was told last.
            self.due = self.due.map(|_| at);
        }
    }

    /// Returns the standings of the other living servers for a group.
    pub(super) fn of_others(&self, group: GroupId, node: &Node) -> Vec<(NodeId, Standing)> {
        let engine = &node.engine;
        let present = |(from, heard): (&NodeId, &Heard)| {
            let counts = engine.member().peers.session(*from)?.boot == heard.boot
                && heard.digest == engine.config().digest
                && engine.now().since(heard.at) < FORGET;
            Some((*from, *heard.groups.iter().find(|it| counts && it.group == group)?))
        };
        self.heard.iter().filter_map(present).collect()
    }

    /// Returns why another server should have a group rather than this one, if one should.
    pub(super) fn outweighed(&self, group: GroupId, lost: u16, node: &Node) -> Option<String> {
        let others = self.of_others(group, node).into_iter();
        let better = others.filter(|(_, it)| it.is_willing && it.lost_weight < lost);
        let (best, standing) = better.min_by_key(|(_, it)| it.lost_weight)?;
        let (name, theirs) = (node.settings.name_of(best), standing.lost_weight);
        Some(format!("checks of weight {lost} have failed here, and of weight {theirs} on {name}"))
    }

    /// Takes in this server's standings, and returns what the others are to be told now.
    pub(super) fn set_own(
        &mut self,
        own: Vec<Standing>,
        node: &Node,
        now: Instant,
    ) -> Option<Message> {
        let digest = node.engine.config().digest;
        let audience = (node.engine.member().peers.alive(), digest);
        let is_due = self.due.is_some_and(|due| now.has_reached(due) || audience != self.audience);
        if own == self.own && !is_due {
            return None;
        }
        self.due = (!own.is_empty()).then_some(now + REPEAT);
        (self.own, self.audience) = (own.clone(), audience);
        Some(Message::Standings { digest, groups: own })
    }

    /// Returns when the others are told again.
    pub(super) const fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Returns the report on all servers whose standing for a group is known.
    pub(super) fn report(&self, group: GroupId, node: &Node) -> Vec<StandingReport> {
        let mut all = self.of_others(group, node);
        all.extend(self.own.iter().find(|own| own.group == group).map(|own| (node.id, *own)));
        all.sort_by_key(|(server, _)| *server);
        let report = |(server, standing): (NodeId, Standing)| StandingReport {
            node: node.settings.name_of(server),
            ready: standing.is_ready,
            lost_weight: standing.lost_weight,
            replica: standing.replica.map(|role| role.word().to_owned()),
        };
        all.into_iter().map(report).collect()
    }
}
