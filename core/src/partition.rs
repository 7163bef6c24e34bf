//! Which part of a divided cluster a witness supports.
//!
//! When servers lose each other, the cluster falls into *partitions*: sets of nodes that hear each
//! other. A witness favours one of them: the largest, and among equals the one that holds groups. A
//! node is favoured only once no node outside the chosen partition has a live promise, so a witness
//! never supports two partitions at once.
//!
//! A crash looks like a split if a survivor reports it before the witness has lost the dead node,
//! and the witness may then choose the dead node. So a choice is final only once the witness has
//! acted on it. Until then it can go back, as if the survivor's report had been delayed.

use crate::node::{NodeId, NodeSet};

/// The partition that a witness favours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct PartitionChoice {
    favoured: NodeSet,
    /// The favoured nodes, and the living nodes whose loss of favour is not final yet.
    eligible: NodeSet,
}

impl PartitionChoice {
    /// Returns the nodes to which the witness makes promises.
    #[must_use]
    pub const fn favoured(self) -> NodeSet {
        self.favoured
    }

    /// Chooses anew. `hears` returns the nodes that a living node hears, `promised` the number of
    /// live promises to a node.
    pub fn choose(
        &mut self,
        alive: NodeSet,
        hears: impl Fn(NodeId) -> NodeSet,
        promised: impl Fn(NodeId) -> usize,
    ) {
        self.choose_with((alive, NodeSet::EMPTY), hears, promised);
        self.make_final();
    }

    /// Makes the choice final. Call this whenever a promise may have been made or renewed.
    pub(crate) const fn make_final(&mut self) {
        self.eligible = self.favoured;
    }

    /// Chooses anew, but not finally. Among equals it prefers a partition with one of the
    /// `claimants`: the other may have only stale replicas.
    pub(crate) fn choose_with(
        &mut self,
        (alive, claimants): (NodeSet, NodeSet),
        hears: impl Fn(NodeId) -> NodeSet,
        promised: impl Fn(NodeId) -> usize,
    ) {
        let mut rest = alive;
        let mut chosen = NodeSet::EMPTY;
        let mut best = None;
        while let Some(first) = rest.iter().next() {
            let partition = partition_of(first, alive, &hears);
            rest = rest.difference(partition);
            let held: usize = partition.iter().map(&promised).sum();
            // A smaller partition has no quorum even with the witness, and its repeated claims must
            // not keep the witness from the larger one. Of equal partitions the first wins, which
            // has the node with the lowest number.
            let claims = !partition.intersection(claimants).is_empty();
            let merit =
                (partition.len(), held, claims, partition.intersection(self.favoured).len());
            if best.is_none_or(|best| merit > best) {
                (best, chosen) = (Some(merit), partition);
            }
        }
        self.eligible = self.eligible.intersection(alive);
        let others_hold = NodeId::all().any(|node| !chosen.contains(node) && promised(node) > 0);
        if !others_hold {
            self.eligible = self.eligible.union(chosen);
        }
        self.favoured = self.eligible.intersection(chosen);
    }
}

/// Returns the living nodes that are connected with `first` by pairs of nodes that hear each other.
fn partition_of(first: NodeId, alive: NodeSet, hears: &impl Fn(NodeId) -> NodeSet) -> NodeSet {
    let mut partition = NodeSet::EMPTY.with(first);
    loop {
        let joined = |node: &NodeId| {
            partition.iter().any(|of| hears(of).contains(*node) && hears(*node).contains(of))
        };
        let grown = partition.union(alive.iter().filter(joined).collect());
        if grown == partition {
            return partition;
        }
        partition = grown;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(numbers: &[u8]) -> NodeSet {
        numbers.iter().map(|number| NodeId::new(*number).unwrap()).collect()
    }

    /// Chooses among `sides`, in each of which all nodes hear each other. `promised` has the number
    /// of promises to each node.
    fn choose(choice: &mut PartitionChoice, sides: &[&[u8]], promised: &[usize]) -> NodeSet {
        let alive = sides.iter().fold(NodeSet::EMPTY, |all, side| all.union(set(side)));
        let hears = |node| {
            let own = sides.iter().map(|side| set(side)).find(|side| side.contains(node));
            own.unwrap_or_default()
        };
        choice.choose(alive, hears, |node| promised.get(node.index()).copied().unwrap_or(0));
        choice.favoured()
    }

    #[test]
    fn everybody_is_in_favour_while_all_hear_all() {
        let mut choice = PartitionChoice::default();
        assert_eq!(choose(&mut choice, &[&[0, 1, 2]], &[1, 0, 2]), set(&[0, 1, 2]));
    }

    #[test]
    fn the_side_that_holds_groups_is_kept() {
        let mut choice = PartitionChoice::default();
        choose(&mut choice, &[&[0, 1]], &[0, 1]);
        assert_eq!(choose(&mut choice, &[&[0], &[1]], &[0, 1]), set(&[1]));
        assert_eq!(
            choose(&mut choice, &[&[0], &[1]], &[0, 0]),
            set(&[1]),
            "also while it holds nothing"
        );
    }

    #[test]
    fn with_groups_on_both_sides_one_is_favoured_and_the_choice_stays() {
        let mut choice = PartitionChoice::default();
        choose(&mut choice, &[&[0, 1]], &[1, 1]);
        assert_eq!(choose(&mut choice, &[&[0], &[1]], &[1, 1]), set(&[0]));
        assert_eq!(choose(&mut choice, &[&[0], &[1]], &[1, 0]), set(&[0]));
        assert_eq!(choose(&mut choice, &[&[0], &[1]], &[0, 0]), set(&[0]));
    }

    #[test]
    fn nobody_new_comes_into_favour_while_the_other_side_has_a_promise() {
        let mut choice = PartitionChoice::default();
        choose(&mut choice, &[&[0]], &[1, 0]);
        assert_eq!(
            choose(&mut choice, &[&[1]], &[1, 0]),
            set(&[]),
            "the old side is gone, its promise is not"
        );
        assert_eq!(choose(&mut choice, &[&[1]], &[0, 0]), set(&[1]));
    }

    #[test]
    fn a_crash_does_not_interrupt_the_survivors() {
        let mut choice = PartitionChoice::default();
        choose(&mut choice, &[&[0, 1, 2]], &[1, 1, 0]);
        assert_eq!(choose(&mut choice, &[&[1, 2]], &[1, 1, 0]), set(&[1, 2]));
    }

    #[test]
    fn hearing_in_one_direction_is_not_being_together() {
        let mut choice = PartitionChoice::default();
        let hears = |node: NodeId| if node.number() == 0 { set(&[0, 1]) } else { set(&[1]) };
        choice.choose(set(&[0, 1]), hears, |_| 0);
        assert_eq!(choice.favoured(), set(&[0]));
    }
}
