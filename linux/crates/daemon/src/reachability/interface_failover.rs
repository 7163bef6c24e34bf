//! Networks with several adapters: which of them has failed, and the move of service addresses
//! from one to the other inside this node, which changes neither holder nor token.
//!
//! A lost carrier counts at once. That frames have stopped counts when two looks in a row say so,
//! with all that waited to be read taken in between.

mod report;
mod verdict;

use lifesign_core::frame::Body;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::network::{self, Choice, Origin, Sight, Verdict};
use lifesign_core::node::{LinkId, NodeId, NodeSet};
use lifesign_core::peer::Session;
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_net::virtual_ip::{AdapterStatus, Addresses};

use crate::alert::Alert;
use crate::node::Node;

/// The networks of the settings, as this node sees them.
#[derive(Debug)]
pub(crate) struct Networks(Vec<Network>);

/// One network.
#[derive(Clone, Debug)]
struct Network {
    name: String,
    /// The links over this node's adapters, in the order of the settings.
    links: Vec<LinkId>,
    /// On which adapter its service addresses are.
    choice: Choice,
    /// How each adapter is.
    verdicts: Vec<Verdict>,
    /// Whether each adapter is there.
    there: Vec<bool>,
    /// What the last look saw, if that was something else.
    pending: Option<Vec<Verdict>>,
    /// Since when every adapter has failed on this node's side.
    failed_since: Option<Instant>,
    is_able: bool,
    is_down: bool,
}

/// How a network was before a look that counts.
#[derive(Clone, Debug)]
pub(crate) struct Before {
    choice: Choice,
    verdicts: Vec<Verdict>,
    /// The places of the adapters on which addresses were held.
    serving: Vec<usize>,
    /// How the adapters are at this look.
    adapters: Vec<AdapterStatus>,
    /// Whether any adapter is otherwise than it was.
    is_news: bool,
}

impl Network {
    /// Returns whether what is seen counts: it is certain, or was seen at the last look, too.
    fn confirm(&mut self, seen: &[Verdict]) -> bool {
        let is_certain = |(before, after): (&Verdict, &Verdict)| {
            before == after || *after == Verdict::NoCarrier || *before == Verdict::NoCarrier
        };
        let is_certain = self.verdicts.iter().zip(seen).all(is_certain);
        if is_certain || self.pending.as_deref() == Some(seen) {
            self.pending = None;
            return true;
        }
        self.pending = Some(seen.to_vec());
        false
    }
}

impl Networks {
    /// Returns the networks of `settings` as they are at the start of node `me`.
    pub(crate) fn new(settings: &Config, me: NodeId) -> Self {
        let links = |network: &lifesign_host::config::Network| -> Vec<LinkId> {
            let has_adapter =
                |id: &LinkId| settings.links.get(id.index())?.adapter(me).map(|_| *id);
            network.links.iter().filter_map(has_adapter).collect()
        };
        let all = settings.networks.iter().map(|network| {
            let links = links(network);
            Network {
                name: network.name.clone(),
                choice: Choice::new(links.len()),
                verdicts: vec![Verdict::Unknown; links.len()],
                there: vec![true; links.len()],
                links,
                pending: None,
                failed_since: None,
                is_able: true,
                is_down: false,
            }
        });
        Self(all.collect())
    }

    /// Returns how many networks there are.
    pub(crate) const fn count(&self) -> usize {
        self.0.len()
    }

    /// Judges the adapters of a network and chooses among them. If that counts, returns how the
    /// network was before; `answering` are the groups whose addresses are up here.
    pub(crate) fn look(
        &mut self,
        at: usize,
        answering: GroupSet,
        addresses: &mut Addresses,
        node: &Node,
        now: Instant,
    ) -> Option<Before> {
        let network = self.0.get_mut(at)?;
        let adapters = addresses.adapter_status(at, now);
        let links = network.links.iter().zip(&adapters);
        let sights: Vec<Sight> = links.map(|(link, it)| sight(*link, it, node, now)).collect();
        let seen: Vec<Verdict> = network::judge(&sights).collect();
        if seen.iter().any(|verdict| *verdict != Verdict::Well) {
            addresses.ask(at, now);
        }
        if !network.confirm(&seen) {
            return None;
        }
        let there: Vec<bool> = adapters.iter().map(|adapter| adapter.is_there).collect();
        let is_news = network.verdicts != seen || network.there != there;
        network.there = there;
        let verdicts = std::mem::replace(&mut network.verdicts, seen);
        let is_serving = |origin: &Origin| !held(at, *origin, answering, addresses).is_empty();
        let serving = Origin::ALL.into_iter().filter(is_serving);
        let serving = serving.map(|origin| network.choice.current(origin)).collect();
        let choice = network.choice.clone();
        network.choice.handle_verdicts(&network.verdicts, now);
        Some(Before { choice, verdicts, serving, adapters, is_news })
    }

    /// Returns the place of the adapter that the addresses of an origin are to leave, if another
    /// has been chosen.
    pub(crate) fn left(&self, at: usize, origin: Origin, before: &Before) -> Option<usize> {
        let from = before.choice.current(origin);
        (self.0.get(at)?.choice.current(origin) != from).then_some(from)
    }

    /// Returns whether the addresses of an origin on a network sit on the chosen adapter.
    pub(crate) fn are_placed(&self, at: usize, origin: Origin, addresses: &Addresses) -> bool {
        let network = self.0.get(at);
        network.is_none_or(|it| addresses.is_chosen(at, origin, it.choice.current(origin)))
    }

    /// Lets the addresses of an origin on a network sit on the chosen adapter, and returns their
    /// groups: what is held of them is to be taken anew.
    pub(crate) fn place(
        &self,
        at: usize,
        origin: Origin,
        addresses: &mut Addresses,
        node: &mut Node,
    ) -> GroupSet {
        let Some(network) = self.0.get(at) else { return GroupSet::EMPTY };
        let error = addresses.choose_adapter(at, origin, network.choice.current(origin)).err();
        let text = error.as_ref().map(|it| format!("network {}: {it}; retrying", network.name));
        node.set_alert(Alert::NetworkMove(at), text);
        if error.is_some() {
            return GroupSet::EMPTY;
        }
        let services = addresses.services_on(at, origin).into_iter();
        services.filter_map(|(group, _)| GroupId::at(group)).collect()
    }

    /// Looks whether this node can serve on a network, and returns the groups for which that has
    /// changed. What is not told by a lost carrier must have lasted, as the others may have noticed
    /// it a little later.
    pub(crate) fn look_whether_able(&mut self, at: usize, node: &Node, now: Instant) -> GroupSet {
        let dead = node.engine().member().peers.dead();
        let Some(network) = self.0.get_mut(at) else { return GroupSet::EMPTY };
        let has_failed = !network.choice.is_able();
        network.failed_since = if has_failed { network.failed_since.or(Some(now)) } else { None };
        let is_able = network.failed_since.is_none_or(|since| now.since(since) < dead.times(2));
        if std::mem::replace(&mut network.is_able, is_able) == is_able {
            return GroupSet::EMPTY;
        }
        let groups = node.settings.groups().map(|(group, _)| group);
        groups.filter(|group| is_on(*group, at, &node.settings)).collect()
    }

    /// Returns whether this node can serve on all networks of a group.
    pub(crate) fn can_serve(&self, group: GroupId, settings: &Config) -> bool {
        let mut networks = self.0.iter().enumerate();
        networks.all(|(at, network)| network.is_able || !is_on(group, at, settings))
    }

    /// Returns when a network is to be looked at again, whatever happens.
    pub(crate) fn poll_timeout(&self, addresses: &Addresses, node: &Node) -> Option<Instant> {
        let (peers, now) = (&node.engine().member().peers, node.engine().now());
        let dead = peers.dead();
        let dues = self.0.iter().enumerate().flat_map(|(at, network)| {
            let silent = network.links.iter().flat_map(move |link| {
                let heard = move |(peer, _): (NodeId, &Session)| {
                    let heard = peers.get(peer)?.link(*link)?.expectation.heard()?;
                    Some(heard + dead).filter(|due| now < *due)
                };
                peers.sessions().filter_map(heard)
            });
            let pending = network.pending.as_ref().map(|_| now);
            let able = network.failed_since.filter(|_| network.is_able);
            let able = able.map(|since| since + dead.times(2));
            let question = addresses.next_question(at, now);
            let own = [pending, able, network.choice.poll_timeout(), question];
            own.into_iter().flatten().chain(silent)
        });
        dues.min()
    }
}

/// Returns whether a group has an address on the network with the index `at`.
fn is_on(group: GroupId, at: usize, settings: &Config) -> bool {
    let network = settings.networks.get(at).zip(settings.groups.get(group.index()));
    network.is_some_and(|(network, group)| {
        group.addresses.iter().any(|address| network.services.contains(&address.ip))
    })
}

/// Returns the service addresses of an origin on a network that are up here.
fn held(at: usize, origin: Origin, answering: GroupSet, addresses: &Addresses) -> Vec<String> {
    let is_held = |group: usize| GroupId::at(group).is_some_and(|group| answering.contains(group));
    let own = addresses.services_on(at, origin).into_iter();
    own.filter(|(group, _)| is_held(*group)).map(|(_, ip)| ip.to_string()).collect()
}

/// Returns what is seen of the adapter under a link.
fn sight(link: LinkId, adapter: &AdapterStatus, node: &Node, now: Instant) -> Sight {
    let peers = &node.engine().member().peers;
    let dead = peers.dead();
    let mut sight =
        Sight { carrier: adapter.carrier, answered: adapter.answered, ..Sight::default() };
    let mut last_here = Instant::ZERO;
    // Who has just come has not been heard everywhere yet.
    let is_settled = |session: &Session| now.since(session.since) >= dead.times(2);
    for (member, session) in peers.sessions().filter(|(_, session)| is_settled(session)) {
        let is_on = node.settings.links.get(link.index()).is_some_and(|it| it.reaches(member));
        sight.others_meet |= meets_others(member, &session.body, (node.id, link));
        let Some(peer) = peers.get(member).filter(|_| is_on) else { continue };
        let heard = |link| peer.link(link).and_then(|link| link.expectation.heard());
        let newest = LinkId::all().filter_map(heard).max().unwrap_or_default();
        let here = heard(link).unwrap_or_default();
        last_here = last_here.max(here);
        if now.since(here) < dead {
            sight.heard.insert(member);
        } else if newest.since(here).times(2) < dead {
            // It has fallen silent everywhere: that says nothing of this link.
            continue;
        }
        sight.others.insert(member);
        // A witness numbers its own links; it answers over the one it hears.
        let is_answered = member.is_witness() && sight.heard.contains(member);
        let echo = session.body.echo_of(node.id);
        if echo.is_some_and(|echo| is_answered || echo.links.contains(link)) {
            sight.hear_me.insert(member);
        }
    }
    if sight.heard == NodeSet::EMPTY {
        sight.answered = adapter.answered_since(last_here);
    }
    sight
}

/// Returns whether what `member` says proves that it hears another than `me` on a link.
///
/// A witness numbers its own links, so its numbers prove nothing of this node's.
fn meets_others(member: NodeId, body: &Body, (me, link): (NodeId, LinkId)) -> bool {
    let mut echoes = body.echoes.iter();
    !member.is_witness() && echoes.any(|echo| echo.node != me && echo.links.contains(link))
}

#[cfg(test)]
mod tests {
    use lifesign_core::frame::Echo;
    use lifesign_core::node::{BootId, LinkSet};

    use super::*;

    #[test]
    fn a_witness_does_not_tell_by_its_own_numbers_who_meets_on_a_link() {
        let node = |number| NodeId::new(number).unwrap();
        let (me, peer, witness) = (node(0), node(1), NodeId::witness(0).unwrap());
        let link = |number| LinkId::new(number).unwrap();
        let hears = |node, number| {
            let links = LinkSet::from_bits(1_u8 << number);
            let echo = Echo { node, boot: BootId::new(1), sequence: 1, links };
            let mut body = Body::default();
            body.echoes.push(echo).unwrap();
            body
        };
        for number in [0, 1] {
            let body = hears(peer, number);
            assert!(!meets_others(witness, &body, (me, link(0))), "{number}");
            assert!(!meets_others(witness, &body, (me, link(1))), "{number}");
            let body = hears(witness, number);
            assert_eq!(meets_others(peer, &body, (me, link(1))), number == 1);
            assert!(!meets_others(peer, &hears(me, number), (me, link(number))), "itself");
        }
    }
}
