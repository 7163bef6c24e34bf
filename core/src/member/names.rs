//! The members by their names. A number means the same member only as long as a process runs, and
//! only to that process; a name means the same everywhere.

use heapless::Vec;
use serde::{Deserialize, Serialize};

use crate::node::{MAX_MEMBERS, MemberName, NodeId};

/// The names of a member and of its peers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Names<const MEMBERS: usize = MAX_MEMBERS> {
    own: Option<MemberName>,
    others: Vec<(NodeId, MemberName), MEMBERS>,
    /// Whether the member has no list of servers and learns their names from their frames.
    learns: bool,
}

impl<const MEMBERS: usize> Names<MEMBERS> {
    /// Returns the names of a server and of its peers. There is room for the first `MEMBERS` peers.
    #[must_use]
    pub fn new(own: MemberName, others: impl IntoIterator<Item = (NodeId, MemberName)>) -> Self {
        Self { own: Some(own), others: others.into_iter().take(MEMBERS).collect(), learns: false }
    }

    /// Returns the name of a witness, which learns those of the servers.
    #[must_use]
    pub const fn of_witness(own: MemberName) -> Self {
        Self { own: Some(own), others: Vec::new(), learns: true }
    }

    /// Returns the member's own name, or `None` if it knows no names.
    #[must_use]
    pub const fn own(&self) -> Option<MemberName> {
        self.own
    }

    /// Returns whether the member has no list of servers.
    pub(super) const fn learns(&self) -> bool {
        self.learns
    }

    /// Returns the number of the peer called `name`.
    #[must_use]
    pub fn find(&self, name: MemberName) -> Option<NodeId> {
        self.others.iter().find(|(_, known)| *known == name).map(|(node, _)| *node)
    }

    /// Returns the name of the peer that has the number `node` here.
    #[must_use]
    pub fn name_of(&self, node: NodeId) -> Option<MemberName> {
        self.others.iter().find(|(known, _)| *known == node).map(|(_, name)| *name)
    }

    /// Notes that somebody speaks by this `node` number alone. Whoever had it by name gets another
    /// one, unless it is free again.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.others.retain(|(known, _)| *known != node);
    }

    /// Returns the number of the peer called `name`, and whether it had another name before. A new
    /// one gets the number that it `calls` itself by, if that means anything, or else another one,
    /// if possible one that nobody had before. Numbers are taken only from those who let them be
    /// `free`, and the last ones first: those of files begin at zero.
    pub(super) fn learn(
        &mut self,
        name: MemberName,
        (calls, means_it): (NodeId, bool),
        is_free: impl Fn(NodeId) -> bool,
    ) -> Option<(NodeId, bool)> {
        if let Some(known) = self.find(name) {
            return Some((known, false));
        }
        if !self.learns {
            return None;
        }
        let is_known = |node: NodeId| self.others.iter().any(|(known, _)| *known == node);
        let numbers = || {
            let free = (0..=u8::MAX).rev().filter_map(NodeId::new);
            let all = Some(calls).filter(|_| means_it).into_iter().chain(free);
            all.filter(|node| node.is_witness() == calls.is_witness() && is_free(*node))
        };
        let node = numbers().find(|node| !is_known(*node)).or_else(|| numbers().next())?;
        let had_other = is_known(node);
        self.others.retain(|(known, _)| *known != node);
        self.others.push((node, name)).ok().map(|()| (node, had_other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(number: u8) -> NodeId {
        NodeId::new(number).unwrap()
    }

    #[test]
    fn a_witness_gives_nobody_a_number_that_another_speaks_by() {
        let mut names = <Names>::of_witness(MemberName([9; 4]));
        let [first, second] = [MemberName([1; 4]), MemberName([2; 4])];
        assert_eq!(names.learn(first, (node(2), true), |_| true), Some((node(2), false)));
        let made_up = names.learn(second, (node(0), false), |node| node.number() < 4);
        assert_eq!(made_up, Some((node(3), false)), "a new member's own number means nothing");
        // A start that says only this number may be somebody else.
        names.forget(node(3));
        assert_eq!(names.find(second), None);
        let other = names.learn(second, (node(3), true), |node| node.number() < 3);
        assert_eq!(other, Some((node(1), false)));
        assert_eq!(names.find(first), Some(node(2)));
    }
}
