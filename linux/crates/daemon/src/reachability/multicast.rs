//! Links on which multicast is lost and unicast is not.

use lifesign_core::node::{LinkId, NodeId, NodeSet};
use lifesign_net::link::udp::Delivery;
use lifesign_os::text::list;

use crate::alert::Alert;
use crate::node::Node;

/// Who was silent at the last look, by link.
#[derive(Debug, Default)]
pub(super) struct Multicast {
    silent: Vec<(LinkId, NodeSet)>,
}

impl Multicast {
    /// Raises an alert for each link on which servers that run are heard no more by multicast,
    /// while a witness, which gets unicast, hears them and is heard here.
    pub(super) fn look(&mut self, node: &mut Node) {
        let links = node.settings.links().filter(|(_, link)| {
            link.udp().is_some_and(|udp| matches!(udp.delivery, Delivery::Multicast(_)))
        });
        let silent = links.map(|(id, _)| (id, silent_servers(node, id).collect())).collect();
        let lost = self.confirm(silent).into_iter().filter_map(|(id, servers)| {
            let link = node.settings.links.get(id.index())?;
            Some((Alert::Multicast(id), alert(&link.name, servers, node)))
        });
        let lost = lost.collect();
        node.replace_alerts(|alert| matches!(alert, Alert::Multicast(_)), lost);
    }

    /// Returns who was silent at the last look as well, by link.
    ///
    /// When a machine goes on after a pause, word of it comes by the witness a moment before its
    /// own, and the other way round.
    fn confirm(&mut self, silent: Vec<(LinkId, NodeSet)>) -> Vec<(LinkId, NodeSet)> {
        let before = std::mem::replace(&mut self.silent, silent);
        let of = |link| before.iter().find(|(other, _)| *other == link);
        let both = self.silent.iter().filter_map(|(link, servers)| {
            let both = servers.intersection(of(*link)?.1);
            (!both.is_empty()).then_some((*link, both))
        });
        both.collect()
    }
}

fn alert(link: &str, servers: NodeSet, node: &Node) -> String {
    let names: Vec<String> = servers.iter().map(|server| node.settings.name_of(server)).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let verb = if names.len() == 1 { "runs and is" } else { "run and are" };
    format!(
        "multicast is lost on link {link}: {} {verb} not heard there, while unicast to the witness \
         still works: set delivery = \"unicast\", or see whether the switch has IGMP snooping and \
         lacks a querier",
        list(&names)
    )
}

/// Returns the servers that have been silent on `link` for long, and that a witness hears which is
/// heard on `link`.
fn silent_servers(node: &Node, link: LinkId) -> impl Iterator<Item = NodeId> {
    let (peers, now) = (&node.engine().member().peers, node.engine().now());
    let heard = move |of: NodeId| peers.get(of)?.link(link)?.expectation.heard();
    let patience = peers.dead().times(4);
    let is_silent = move |of| now.since(heard(of).unwrap_or(node.started)) >= patience;
    let witnesses = peers.sessions().filter(|(member, _)| member.is_witness());
    let reached = witnesses.filter(move |(witness, _)| !is_silent(*witness));
    let seen = reached.fold(NodeSet::EMPTY, |seen, (_, session)| seen.union(session.body.hears()));
    let servers = node.settings.members().map(|(member, _)| member);
    servers.filter(move |server| {
        *server != node.id && !server.is_witness() && seen.contains(*server) && is_silent(*server)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_silent_at_one_look_alone_is_no_news() {
        let [lan, other] = [0, 1].map(|at| LinkId::at(at).unwrap());
        let [beta, gamma] = [1, 2].map(|at| NodeSet::EMPTY.with(NodeId::new(at).unwrap()));
        let mut multicast = Multicast::default();
        let mut look = |link, servers| multicast.confirm(vec![(link, servers)]);
        assert_eq!(look(lan, beta), []);
        assert_eq!(look(lan, NodeSet::EMPTY), [], "it was paused, and is heard again");
        assert_eq!(look(lan, beta), []);
        assert_eq!(look(lan, beta.union(gamma)), [(lan, beta)]);
        assert_eq!(look(lan, gamma), [(lan, gamma)]);
        assert_eq!(look(other, gamma), [], "another link");
    }
}
