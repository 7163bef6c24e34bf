//! Which ways to the other members are left: lost redundancy, links that work in one direction, and
//! loops.
//!
//! Nothing moves as long as one way to a peer is left. An alert names what is lost, because the
//! next failure would count.

use lifesign_core::frame::LinkClass;
use lifesign_core::member::Rejected;
use lifesign_core::node::{LinkId, LinkSet, MAX_LINKS, NodeId};
use lifesign_core::peer::Session;
use lifesign_net::link::failure::Failure;
use lifesign_net::link::{Link, State};
use lifesign_os::text::list;

use crate::alert::Alert;
use crate::node::Node;

/// How alerts on redundancy begin.
const REDUNDANCY: &str = "redundancy is lost";

/// Raises an alert for each link that waits for its adapter, and ends the others.
pub(super) fn look_for_adapters(links: &[Link], node: &mut Node) {
    let is_waiting = |id: LinkId| {
        let link = links.get(id.index());
        link.is_some_and(|link| link.state() == State::Down(Failure::AdapterMissing))
    };
    let waiting = node.settings.links().filter(|(id, _)| is_waiting(*id));
    let texts = waiting.map(|(id, settings)| {
        let adapter = settings.adapter(node.id).unwrap_or_default();
        (
            Alert::LinkWaits(id),
            format!("no interface {adapter}: link {} waits for it", settings.name),
        )
    });
    let texts = texts.collect();
    node.replace_alerts(|alert| matches!(alert, Alert::LinkWaits(_)), texts);
}

/// Raises an alert for each link that carries frames in one direction only, and ends the others.
pub(super) fn look_at_directions(node: &mut Node) {
    node.replace_alerts(|alert| matches!(alert, Alert::OneWay(..)), one_way_links(node));
}

/// Raises an alert for each peer that is heard over one way only, and ends the others.
pub(super) fn look_at_redundancy(node: &mut Node) {
    node.replace_alerts(|alert| matches!(alert, Alert::Redundancy(_)), lost_redundancy(node));
}

/// Returns the links that work in both directions with a living member.
pub(super) fn working_with(member: NodeId, session: &Session, node: &Node) -> LinkSet {
    let peers = &node.engine().member().peers;
    let heard = peers.get(member).map(|peer| peer.heard_on(peers.dead(), node.now));
    let hears = session.body.echo_of(node.id).map(|echo| echo.links).unwrap_or_default();
    // A witness numbers its links differently, and answers where it hears.
    let is_answered = |id: &LinkId| hears.contains(*id) || member.is_witness() && !hears.is_empty();
    heard.unwrap_or_default().iter().filter(is_answered).collect()
}

/// Returns the links on which the reports on groups are sent.
///
/// The reports are most of the traffic, and heartbeats wait behind them at a node that is late.
pub(crate) fn links_for_reports(links: &[Link], node: &Node) -> LinkSet {
    let networks = LinkId::all().zip(links).filter(|(_, link)| link.is_network());
    let servers = node.engine().member().peers.sessions().filter(|(peer, _)| !peer.is_witness());
    let working = servers.map(|(peer, session)| working_with(peer, session, node));
    two_for_each(networks.map(|(id, _)| id).collect(), working)
}

/// Returns two of the `networks` from each set of `working` links, or all if a set has fewer.
fn two_for_each(networks: LinkSet, working: impl Iterator<Item = LinkSet>) -> LinkSet {
    let chosen = working.map(|links| {
        let two: LinkSet = links.intersection(networks).iter().take(2).collect();
        if two.len() < 2 { networks } else { two }
    });
    chosen.reduce(LinkSet::union).unwrap_or(networks)
}

/// How many of this node's own frames had come back on each link at the last look.
#[derive(Debug, Default)]
pub(super) struct OwnFrames([u32; MAX_LINKS]);

impl OwnFrames {
    /// Raises an alert for each link on which more of them have arrived, or frames of another
    /// daemon in this node's name.
    pub(super) fn look(&mut self, node: &mut Node) {
        for (link, known) in LinkId::all().zip(&mut self.0) {
            let count = node.engine().member().counters(link).rejected[Rejected::Loop.kind().0];
            let is_loop = std::mem::replace(known, count) != count;
            let has_impostor = node.namesakes.take_impostor(link, node.core.engine());
            let name = node.settings.links.get(link.index()).filter(|_| is_loop || has_impostor);
            let Some(name) = name.map(|link| link.name.clone()) else { continue };
            if is_loop {
                let text = format!("link {name} is a loop: this node's own frames come back");
                node.alert_event(Alert::Loop(link), text);
            }
            if has_impostor {
                let me = node.name();
                let text =
                    format!("link {name}: another daemon or another host sends frames as {me}");
                node.alert_event(Alert::Impostor(link), text);
            }
        }
    }
}

/// Returns each peer that was alive for long enough to be heard everywhere, its session, and the
/// links on which it is heard.
fn settled_peers(node: &Node) -> impl Iterator<Item = (NodeId, &Session, LinkSet)> {
    let (peers, now) = (&node.engine().member().peers, node.engine().now());
    let settled =
        peers.sessions().filter(move |(_, it)| now.since(it.since) >= peers.dead().times(4));
    settled.map(move |(peer, session)| {
        let heard = peers.get(peer).map(|peer| peer.heard_on(peers.dead().times(2), now));
        (peer, session, heard.unwrap_or_default())
    })
}

/// Returns which links carry frames in one direction only, in words.
fn one_way_links(node: &Node) -> Vec<(Alert, String)> {
    let mut found = Vec::new();
    for (peer, session, heard) in settled_peers(node).filter(|(peer, ..)| !peer.is_witness()) {
        let hears = session.body.echo_of(node.id).map(|echo| echo.links).unwrap_or_default();
        let (name, own) = (node.settings.name_of(peer), node.name());
        for (id, link) in node.settings.links() {
            let (from, to) = match (heard.contains(id), hears.contains(id)) {
                (true, false) => (&own, &name),
                (false, true) => (&name, &own),
                _ => continue,
            };
            let text = format!("one way: {from} to {to} is lost on link {}", link.name);
            found.push((Alert::OneWay(peer, id), text));
        }
    }
    found
}

fn lost_redundancy(node: &Node) -> Vec<(Alert, String)> {
    let mut found = Vec::new();
    for (peer, _, heard) in settled_peers(node) {
        let paths: Vec<Path<'_>> = node
            .settings
            .links()
            .filter(|(_, link)| link.reaches(peer))
            .map(|(id, link)| Path { id, name: &link.name, class: link.class() })
            .collect();
        let text = redundancy(&node.settings.name_of(peer), &paths, heard);
        found.extend(text.map(|text| (Alert::Redundancy(peer), text)));
    }
    found
}

/// A link on which a peer could be heard.
#[derive(Clone, Copy, Debug)]
struct Path<'a> {
    id: LinkId,
    name: &'a str,
    class: LinkClass,
}

/// Returns whether links of `class` need IP, like most clients.
pub(super) fn is_ip(class: LinkClass) -> bool {
    class == LinkClass::Udp
}

/// Returns what is lost of the `paths` to `peer`, which is heard on some of them, in a sentence.
fn redundancy(peer: &str, paths: &[Path<'_>], heard: LinkSet) -> Option<String> {
    let (alive, silent): (Vec<Path<'_>>, Vec<Path<'_>>) =
        paths.iter().partition(|path| heard.contains(path.id));
    let is_other = |path: &Path<'_>| !is_ip(path.class);
    let names: Vec<&str> = silent.iter().map(|path| path.name).collect();
    let verb = if names.len() == 1 { "is" } else { "are" };
    match alive.as_slice() {
        [] => None,
        all if all.iter().all(is_other) && !silent.iter().all(is_other) => {
            let others: Vec<&str> = all.iter().map(|path| path.name).collect();
            Some(format!(
                "{REDUNDANCY}: {peer} is heard only on links without IP ({}); {} {verb} silent",
                list(&others),
                list(&names)
            ))
        }
        [only] if !silent.is_empty() => Some(format!(
            "{REDUNDANCY}: {peer} is heard only on {}; {} {verb} silent",
            only.name,
            list(&names)
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_take_two_working_networks_to_each_node() {
        let set = |numbers: &[u8]| numbers.iter().filter_map(|at| LinkId::new(*at)).collect();
        let networks: &[u8] = &[1, 2, 3, 4];
        for (working, expected) in [
            (vec![&[0, 1, 2, 3, 4][..]], &[1, 2][..]),
            (vec![&[1, 2, 3], &[2, 4]], &[1, 2, 4]),
            (vec![&[1, 2, 3], &[0, 4]], networks),
            (vec![], networks),
        ] {
            let chosen = two_for_each(set(networks), working.iter().map(|links| set(links)));
            assert_eq!(chosen, set(expected), "{working:?}");
        }
    }

    #[test]
    fn what_is_left_is_told_from_what_is_lost() {
        let link = |number| LinkId::new(number).unwrap();
        let path = |number, name, class| Path { id: link(number), name, class };
        let paths = [
            path(0, "lan", LinkClass::Udp),
            path(1, "direct", LinkClass::Udp),
            path(2, "wire", LinkClass::Serial),
        ];
        let heard = |numbers: &[u8]| {
            let mut set = LinkSet::EMPTY;
            numbers.iter().for_each(|number| set.insert(link(*number)));
            set
        };
        for (numbers, expected) in [
            (&[0, 1, 2][..], None),
            (&[0, 1], None),
            (&[0, 2], None),
            (&[0], Some("beta is heard only on lan; direct and wire are silent")),
            (
                &[2],
                Some("beta is heard only on links without IP (wire); lan and direct are silent"),
            ),
            (&[], None),
        ] {
            let expected = expected.map(|text| format!("redundancy is lost: {text}"));
            assert_eq!(redundancy("beta", &paths, heard(numbers)), expected, "{numbers:?}");
        }
        assert_eq!(redundancy("beta", &paths[2..], heard(&[2])), None, "there is no other");
    }
}
