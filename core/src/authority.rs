//! The authority of a holder: how old the support of a quorum is, counted from sending.
//!
//! A voter supports a claim while it promises the group under the claim's token. The support is as
//! old as the claimant's newest frame that the voter echoed beside that promise. The promise itself
//! counts from the *receipt* of that frame. So however long the network has delayed the frame,
//! authority that ends at age D ends before the promise does.

use serde::{Deserialize, Serialize};

use crate::node::{MAX_MEMBERS, NodeId, NodeSet, rearranged};
use crate::quorum::Quorum;
use crate::time::Instant;

/// When the claimant sent the newest frame that each voter has echoed in support.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Support<const MEMBERS: usize = MAX_MEMBERS> {
    /// The voters to which the slots belong, in the order of their numbers.
    voters: NodeSet,
    #[serde(with = "crate::array")]
    sent: [Option<Instant>; MEMBERS],
}

impl<const MEMBERS: usize> Support<MEMBERS> {
    /// Makes the support of a new claim, which none of `voters` supports yet. There is room for the
    /// first `MEMBERS` of them.
    #[must_use]
    pub const fn new(voters: NodeSet) -> Self {
        Self { voters, sent: [None; MEMBERS] }
    }

    /// Returns the voters to which the slots belong.
    pub(crate) const fn voters(&self) -> NodeSet {
        self.voters
    }

    /// Has slots for these voters from now on, and keeps what is known of those that stay.
    pub(crate) fn set_voters(&mut self, voters: NodeSet) {
        rearranged(&mut self.sent, (self.voters, voters), || None);
        self.voters = voters;
    }

    /// Forgets the support of `voters`.
    pub(crate) fn forget(&mut self, voters: NodeSet) {
        let slots = self.voters.iter().zip(&mut self.sent);
        slots.filter(|(voter, _)| voters.contains(*voter)).for_each(|(_, sent)| *sent = None);
    }

    /// Records that `voter` supports the claim as of a frame that was sent at `sent`. An older echo
    /// changes nothing.
    pub fn record(&mut self, voter: NodeId, sent: Instant) {
        let place = self.voters.place(voter);
        if let Some(slot) = place.and_then(|place| self.sent.get_mut(place)) {
            *slot = (*slot).max(Some(sent));
        }
    }

    /// Returns when the newest frame that `voter` supports was sent.
    #[must_use]
    pub fn of(&self, voter: NodeId) -> Option<Instant> {
        self.sent.get(self.voters.place(voter)?).copied().flatten()
    }

    /// Returns when the oldest supporting frame of the freshest quorum was sent, or `None` if the
    /// supporters are no quorum.
    ///
    /// Every superset of a quorum is a quorum, so the search adds voters, the freshest first, until
    /// they are one.
    #[must_use]
    pub fn since(&self, quorum: &Quorum) -> Option<Instant> {
        self.since_with(quorum, None)
    }

    /// Returns the same, with the support of one more voter if one is given.
    #[must_use]
    pub fn since_with(&self, quorum: &Quorum, own: Option<(NodeId, Instant)>) -> Option<Instant> {
        let sent = |voter| {
            let own = own.filter(|(node, _)| *node == voter).map(|(_, at)| at);
            own.max(self.of(voter))
        };
        let (mut voters, mut rest) = (NodeSet::EMPTY, quorum.members());
        loop {
            let (mut freshest, mut best) = (None, None);
            for voter in rest.iter() {
                let sent = sent(voter);
                if sent > best {
                    (freshest, best) = (Some(voter), sent);
                }
            }
            let voter = freshest?;
            voters.insert(voter);
            rest.remove(voter);
            if quorum.is_met_by(voters) {
                return best;
            }
        }
    }

    /// Returns the voters whose support was sent after `moment`.
    #[must_use]
    pub fn newer_than(&self, moment: Instant) -> NodeSet {
        let newer = |voter: &NodeId| self.of(*voter).is_some_and(|sent| sent > moment);
        self.voters.iter().filter(newer).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::Module;
    use proptest::prelude::*;

    fn support(sent: &[(u8, u64)]) -> Support {
        let mut support = Support::new(NodeId::all().collect());
        for (voter, micros) in sent {
            support.record(NodeId::new(*voter).unwrap(), Instant::from_micros(*micros));
        }
        support
    }

    fn since(quorum: &Quorum, sent: &[(u8, u64)]) -> Option<u64> {
        support(sent).since(quorum).map(Instant::as_micros)
    }

    #[test]
    fn authority_is_as_old_as_the_oldest_of_the_freshest_quorum() {
        let three = Quorum::new(&[1, 1, 1], 0, &[Module::Majority], false).unwrap();
        assert_eq!(since(&three, &[(0, 9), (1, 5), (2, 7)]), Some(7));
        assert_eq!(since(&three, &[(0, 9), (1, 5)]), Some(5));
        assert_eq!(since(&three, &[(0, 9)]), None);
    }

    #[test]
    fn a_witness_counts_only_in_a_tie() {
        let two = Quorum::new(&[1, 1], 1, &[Module::Majority, Module::Witness], false).unwrap();
        assert_eq!(since(&two, &[(0, 9), (16, 8)]), Some(8));
        assert_eq!(since(&two, &[(0, 9), (1, 7)]), Some(7));
        assert_eq!(since(&two, &[(16, 9), (1, 7)]), Some(7));
        assert_eq!(since(&two, &[(16, 9)]), None);
        assert_eq!(since(&two, &[(0, 9), (17, 8)]), None, "a stranger's support is none");
    }

    #[test]
    fn older_news_changes_nothing() {
        assert_eq!(support(&[(1, 9), (1, 4)]), support(&[(1, 9)]));
    }

    proptest! {
        /// The definition, tried over every subset.
        #[test]
        fn no_quorum_is_fresher(
            sent in proptest::collection::vec(proptest::option::of(0u64..9), 5),
            odd in any::<bool>(),
        ) {
            let votes: &[u8] = if odd { &[1, 1, 1] } else { &[1, 2, 1] };
            let quorum = if odd {
                Quorum::new(votes, 0, &[Module::Majority], false).unwrap()
            } else {
                Quorum::new(votes, 1, &[Module::Majority, Module::Witness], false).unwrap()
            };
            let voters = [0, 1, 2, 16, 17].into_iter().zip(&sent);
            let pairs: std::vec::Vec<_> =
                voters.filter_map(|(voter, sent)| Some((voter, (*sent)?))).collect();
            let subset = |mask: u32| {
                let chosen = pairs.iter().enumerate().filter(move |(at, _)| mask >> at & 1 == 1);
                chosen.map(|(_, pair)| *pair)
            };
            let is_quorum = |mask: &u32| {
                let voters = subset(*mask).map(|(voter, _)| NodeId::new(voter).unwrap());
                quorum.is_met_by(voters.collect())
            };
            let oldest = |mask: u32| subset(mask).map(|(_, sent)| sent).min();
            let best = (0..1 << pairs.len()).filter(is_quorum).filter_map(oldest).max();
            prop_assert_eq!(since(&quorum, &pairs), best);
        }
    }
}
