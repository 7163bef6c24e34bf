//! What people are told of interfaces on which clients cannot reach this node.

use std::net::IpAddr;

use lifesign_control::report::{IpSideReport, PingReport, millis};
use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_node::interface::State;
use lifesign_os::text::list;

use super::IpSide;
use super::scope::{Scope, Subject};
use crate::alert::Alert;
use crate::node::Node;

/// How alerts on this node's IP side begin.
const IP_SIDE: &str = "this node's IP side";

/// One interface, or several that are judged together, and how it is.
struct Side<'s> {
    scope: &'s Scope,
    state: State,
}

impl IpSide {
    /// Returns in a sentence what is wrong with all IP links together, if anything is.
    pub(crate) fn text_of_node(&self, node: &Node) -> Option<String> {
        self.sides(node).find(|side| side.scope.subject == Subject::Node)?.text()
    }

    /// Returns in a sentence what is wrong with an interface of a group, if anything is.
    pub(crate) fn text_of_group(&self, group: GroupId, node: &Node) -> Option<String> {
        let own = self.sides(node).filter(|side| side.scope.groups.contains(group));
        own.max_by_key(|side| side.state)?.text()
    }

    /// Returns what the status says of the IP side, if anything of it can be judged.
    pub(crate) fn report(&self, node: &Node, now: Instant) -> Option<IpSideReport> {
        let why = self.sides(node).max_by_key(|side| side.state)?.text();
        let pings = node.settings.ping.iter().filter_map(|ip| self.ping_report(*ip, now));
        Some(IpSideReport { works: why.is_none(), why, pings: pings.collect() })
    }

    /// Raises an alert for each side that is down, and ends the others.
    pub(super) fn update_alerts(&self, node: &mut Node) {
        let down = self.sides(node).enumerate().filter(|(_, side)| side.state == State::Down);
        let alert =
            |(at, it): (_, Side<'_>)| Some((Alert::Unreachable(at, it.name()), it.alert(node)?));
        let alerts = down.filter_map(alert).collect();
        node.replace_alerts(|alert| matches!(alert, Alert::Unreachable(..)), alerts);
    }

    fn sides(&self, node: &Node) -> impl Iterator<Item = Side<'_>> {
        self.scopes
            .iter()
            .zip(node.core.interfaces().states())
            .map(|(scope, state)| Side { scope, state })
    }

    /// Returns the best result of the pings to `ip`, if there are any.
    fn ping_report(&self, ip: IpAddr, now: Instant) -> Option<PingReport> {
        let targets = self.pinger.targets().iter().filter(|target| target.probe.target == ip);
        let best = targets.max_by_key(|target| (target.answered, target.failure.is_none()))?;
        Some(PingReport {
            address: ip.to_string(),
            answered_ms: best.answered.map(|at| millis(now.since(at).as_micros())),
            failure: best.failure.map(|errno| errno.desc().to_lowercase()),
        })
    }
}

impl Side<'_> {
    fn name(&self) -> String {
        match &self.scope.subject {
            Subject::Interface(name) | Subject::Network(name) => name.clone(),
            Subject::Node => String::new(),
        }
    }

    fn text(&self) -> Option<String> {
        let place = match &self.scope.subject {
            Subject::Interface(name) => format!(" on {name}"),
            Subject::Network(name) => format!(" on network {name}"),
            Subject::Node => String::new(),
        };
        let state = match self.state {
            State::Works => return None,
            State::Returning => {
                return Some(format!("{IP_SIDE} has only just come back{place}"));
            }
            State::Silent => "silent",
            _ => "down",
        };
        let asked = match (self.scope.links.is_empty(), self.scope.probes.is_empty()) {
            (true, _) => "ping",
            (false, true) => "heartbeat",
            (false, false) => "heartbeat and no ping",
        };
        Some(format!("{IP_SIDE} is {state}{place}: no {asked} is answered, while a peer is alive"))
    }

    fn alert(&self, node: &Node) -> Option<String> {
        let groups = node.settings.groups().filter(|(id, _)| self.scope.groups.contains(*id));
        let names: Vec<&str> = groups.map(|(_, group)| group.name.as_str()).collect();
        let text = self.text()?;
        if names.is_empty() {
            return Some(text);
        }
        Some(format!("{text}: this node leaves {} to a node that clients can reach", list(&names)))
    }
}
