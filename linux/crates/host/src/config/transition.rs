//! What a server runs with while others settings than those in force are known to it: it hears and
//! addresses the members of both, and groups have what both give them.

use lifesign_core::node::NodeId;

use super::{Config, Link, LinkKind, Node};

impl Config {
    /// Returns these settings with the members that `next` has besides: they have no vote, and may
    /// hold nothing. Both have the same numbers.
    #[must_use]
    pub fn with_members_of(&self, next: &Self) -> Self {
        let mut joint = self.clone();
        for (at, new) in next.nodes.iter().enumerate() {
            let visitor = Node { name: new.name.clone(), votes: 0, fence: new.fence.clone() };
            fill(&mut joint.nodes, at, visitor, |node| node.name.is_empty());
        }
        let witnesses = next.witnesses.iter().skip(self.witnesses.len());
        joint.witnesses.extend(witnesses.cloned());
        for (own, new) in joint.links.iter_mut().zip(&next.links) {
            match (&mut own.kind, &new.kind) {
                (LinkKind::Udp(own), LinkKind::Udp(new)) => {
                    fill_all(&mut own.adapters, &new.adapters, String::is_empty);
                    // A witness that moves has one number, so only its old machine is heard.
                    let witnesses = self.quorum.witness_ids();
                    for member in new.members.iter().filter(|it| !witnesses.contains(it.0)) {
                        if !own.members.iter().any(|(known, _)| *known == member.0) {
                            own.members.push(*member);
                        }
                    }
                }
                (LinkKind::Ether(own), LinkKind::Ether(new)) => {
                    fill_all(&mut own.adapters, &new.adapters, String::is_empty);
                }
                (LinkKind::Serial(own), LinkKind::Serial(new)) => {
                    fill_all(&mut own.devices, &new.devices, Vec::is_empty);
                }
                _ => {}
            }
        }
        joint
    }

    /// Returns each node that `next` lacks, with the new one that has one of its addresses there.
    pub fn renamed_in<'c>(&'c self, next: &'c Self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let only = |one: &'c Self, other: &'c Self| {
            let all = one.links.iter().filter_map(Link::udp).flat_map(|link| &link.members);
            all.filter(move |it| {
                !it.0.is_witness()
                    && other
                        .links
                        .iter()
                        .all(|link| link.udp().is_none_or(|link| link.address(it.0).is_none()))
            })
        };
        only(self, next)
            .filter_map(move |old| Some((old.0, only(next, self).find(|new| new.1 == old.1)?.0)))
    }

    /// Returns these settings without the addresses that `next` takes from their groups.
    #[must_use]
    pub fn without_addresses_lost_to(&self, next: &Self) -> Self {
        let mut joint = self.clone();
        for (at, group) in joint.groups.iter_mut().enumerate() {
            let new = next.groups.get(at);
            group.addresses.retain(|it| new.is_some_and(|new| self.stays_in(it, next, new)));
        }
        joint
    }
}

/// Puts `entry` at the place `at` of a table, unless something stands there.
fn fill<T: Clone>(table: &mut Vec<T>, at: usize, entry: T, is_vacant: impl Fn(&T) -> bool) {
    match table.get_mut(at) {
        Some(place) if is_vacant(place) => *place = entry,
        Some(_) => {}
        None => table.push(entry),
    }
}

fn fill_all<T: Clone>(table: &mut Vec<T>, entries: &[T], is_vacant: impl Fn(&T) -> bool) {
    for (at, entry) in entries.iter().enumerate() {
        fill(table, at, entry.clone(), &is_vacant);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn a_server_that_comes_is_heard_and_has_no_say() {
        let own = Config::parse("test.toml", EXAMPLE).unwrap();
        let more = EXAMPLE
            .replace("[[witness]]", "[[node]]\nname = \"gamma\"\n[[witness]]")
            .replace("quorum = \"10.77.0.9\"", "gamma = \"10.77.0.3\", quorum = \"10.77.0.9\"");
        let joint = own.with_members_of(&Config::parse("test.toml", &more).unwrap());
        let gamma = joint.node("gamma").unwrap();
        assert_eq!(joint.nodes[gamma.index()].votes, 0);
        let address = |member| joint.links[0].udp().unwrap().address(member);
        assert_eq!(address(gamma), Some("10.77.0.3".parse().unwrap()));
        assert_eq!(address(NodeId::witness(0).unwrap()), Some("10.77.0.9".parse().unwrap()));
        assert_eq!((joint.quorum.clone(), joint.groups.clone()), (own.quorum, own.groups));
    }

    #[test]
    fn a_group_keeps_the_addresses_that_both_give_it() {
        let two =
            EXAMPLE.replace("[\"10.77.0.100/24\"]", "[\"10.77.0.100/24\", \"10.77.0.101/24\"]");
        let other = EXAMPLE.replace("10.77.0.100", "10.77.0.101");
        let [two, other] = [&two, &other].map(|text| Config::parse("test.toml", text).unwrap());
        let joint = two.without_addresses_lost_to(&other);
        assert_eq!(joint.groups[0].addresses, other.groups[0].addresses);
    }
}
