//! Quorum: which voters may decide for the cluster, by their votes and a chain of quorum modules.
//!
//! The modules are asked in order. HAVE or NO decides, a TIE asks the next module, and a TIE at the
//! end is NO. A witness that refuses, is silent or cannot be reached counts as NO and never as TIE:
//! otherwise the next module would be a second arbiter, and two owners would be possible.
//!
//! With these rules any two quorums share a voter, and the whole safety argument rests on that: the
//! shared voter keeps its promise to the first claimant until the promise expires. A test below
//! checks it for every subset of the voters of every chain.

use heapless::Vec;
use serde::{Deserialize, Serialize};

use crate::node::{MAX_NODES, MAX_WITNESSES, NodeId, NodeSet};

#[doc(hidden)]
pub use crate::released::quorum::*;

/// The most modules of a chain.
pub const MAX_MODULES: usize = 2;

/// One way to judge whether a set of voters may decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Module {
    /// More than half of the configured votes is HAVE, exactly half is TIE, less is NO.
    Majority,
    /// More than half of the witnesses is HAVE, anything else is NO.
    Witness,
    /// Always HAVE: both halves of a divided cluster go on. This is not safe, and needs explicit
    /// consent.
    TwoNodes,
}

/// What a module says of a set of voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ModuleAnswer {
    /// This set may decide.
    Have,
    /// This set may not decide.
    No,
    /// This module cannot decide; ask the next.
    Tie,
}

/// The votes of a cluster and the modules that count them. Every value is valid.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "Written", into = "Written")]
pub struct Quorum {
    votes: Vec<u8, MAX_NODES>,
    total: u32,
    nodes: NodeSet,
    witnesses: NodeSet,
    modules: Vec<Module, MAX_MODULES>,
}

/// The parts of a [`Quorum`] that are stored; the others follow from them. A number that no server
/// has stands there with [`ABSENT`] votes.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Written {
    votes: Vec<u8, MAX_NODES>,
    witnesses: u8,
    modules: Vec<Module, MAX_MODULES>,
}

/// More votes than a server can have.
const ABSENT: u8 = u8::MAX;

impl From<Quorum> for Written {
    fn from(quorum: Quorum) -> Self {
        let witnesses = u8::try_from(quorum.witnesses.len()).unwrap_or(u8::MAX);
        let numbered = NodeId::all().zip(&quorum.votes);
        let is_there = |node| quorum.nodes.contains(node);
        let votes = numbered.map(|(node, votes)| if is_there(node) { *votes } else { ABSENT });
        Self { votes: votes.collect(), witnesses, modules: quorum.modules }
    }
}

impl TryFrom<Written> for Quorum {
    type Error = QuorumError;

    fn try_from(written: Written) -> Result<Self, QuorumError> {
        let numbered = NodeId::all().zip(&written.votes);
        let absent: NodeSet =
            numbered.filter(|(_, votes)| **votes == ABSENT).map(|(node, _)| node).collect();
        let votes = written.votes.iter().map(|votes| if *votes == ABSENT { 0 } else { *votes });
        let votes: Vec<u8, MAX_NODES> = votes.collect();
        // The consent was given when the stored value was made.
        Self::new(&votes, written.witnesses, &written.modules, true)
            .map(|quorum| quorum.without(absent))
    }
}

impl Quorum {
    /// Makes a quorum from the chain `modules`. `votes` are those of the servers, in the order of
    /// their ids; the first `witnesses` witnesses are used.
    ///
    /// # Errors
    /// Says which rule the chain breaks.
    pub fn new(
        votes: &[u8],
        witnesses: u8,
        modules: &[Module],
        accept_split_brain: bool,
    ) -> Result<Self, QuorumError> {
        let votes: Vec<u8, MAX_NODES> =
            Vec::from_slice(votes).map_err(|_| QuorumError::TooManyNodes)?;
        if votes.iter().all(|votes| *votes == 0) {
            return Err(QuorumError::NoVotes);
        }
        if usize::from(witnesses) > MAX_WITNESSES {
            return Err(QuorumError::TooManyWitnesses);
        }
        let modules: Vec<Module, MAX_MODULES> =
            Vec::from_slice(modules).map_err(|_| QuorumError::BadChain)?;
        match modules.as_slice() {
            [Module::Majority] | [Module::Majority, Module::Witness] => {}
            [Module::Majority, Module::TwoNodes] if accept_split_brain => {}
            [Module::Majority, Module::TwoNodes] => return Err(QuorumError::SplitBrainNotAccepted),
            _ => return Err(QuorumError::BadChain),
        }
        let asks_witness = modules.contains(&Module::Witness);
        match (asks_witness, witnesses) {
            (true, 0) => return Err(QuorumError::NoWitness),
            (true, count) if count.is_multiple_of(2) => return Err(QuorumError::EvenWitnesses),
            (false, 1..) => return Err(QuorumError::UnusedWitness),
            _ => {}
        }
        let total = votes.iter().map(|votes| u32::from(*votes)).sum();
        let nodes = NodeId::all().take(votes.len()).collect();
        let witnesses = (0..witnesses).filter_map(NodeId::witness).collect();
        Ok(Self { votes, total, nodes, witnesses, modules })
    }

    /// Returns the same quorum without the numbers in `absent`, which no server has. So the others
    /// keep theirs when a server leaves. The absent must have no votes.
    #[must_use]
    pub fn without(mut self, absent: NodeSet) -> Self {
        self.nodes = self.nodes.difference(absent);
        self
    }

    /// Returns whether `voters` are a quorum. The votes of unknown nodes do not count.
    ///
    /// Every superset of a quorum is a quorum.
    #[must_use]
    pub fn is_met_by(&self, voters: NodeSet) -> bool {
        let decided = self
            .modules
            .iter()
            .map(|module| self.ask(*module, voters))
            .find(|answer| *answer != ModuleAnswer::Tie);
        decided == Some(ModuleAnswer::Have)
    }

    /// Returns what one module says of `voters`.
    #[must_use]
    pub fn ask(&self, module: Module, voters: NodeSet) -> ModuleAnswer {
        match module {
            Module::Majority => {
                match self.count(voters).cmp(&(self.total() - self.count(voters))) {
                    core::cmp::Ordering::Greater => ModuleAnswer::Have,
                    core::cmp::Ordering::Equal => ModuleAnswer::Tie,
                    core::cmp::Ordering::Less => ModuleAnswer::No,
                }
            }
            Module::Witness => {
                let present = self.witnesses.intersection(voters).len();
                if present * 2 > self.witnesses.len() {
                    ModuleAnswer::Have
                } else {
                    ModuleAnswer::No
                }
            }
            Module::TwoNodes => ModuleAnswer::Have,
        }
    }

    /// Returns the votes of the servers among `voters`.
    #[must_use]
    pub fn count(&self, voters: NodeSet) -> u32 {
        let of = |(node, votes): (NodeId, &u8)| {
            if voters.contains(node) { u32::from(*votes) } else { 0 }
        };
        NodeId::all().zip(&self.votes).map(of).sum()
    }

    /// Returns the votes of all servers.
    #[must_use]
    pub const fn total(&self) -> u32 {
        self.total
    }

    /// Returns the configured servers.
    #[must_use]
    pub const fn nodes(&self) -> NodeSet {
        self.nodes
    }

    /// Returns the configured witnesses.
    #[must_use]
    pub const fn witness_ids(&self) -> NodeSet {
        self.witnesses
    }

    /// Returns the configured servers and witnesses.
    #[must_use]
    pub const fn members(&self) -> NodeSet {
        self.nodes.union(self.witnesses)
    }

    /// Returns the chain of modules.
    #[must_use]
    pub fn modules(&self) -> &[Module] {
        &self.modules
    }
}

/// What is wrong with a chain. None of these happens in a running cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum QuorumError {
    /// There are more servers than a cluster can have.
    TooManyNodes,
    /// No server has a vote.
    NoVotes,
    /// There are more witnesses than a cluster can have.
    TooManyWitnesses,
    /// The chain is none of `majority`, `majority` then `witness`, `majority` then `two-nodes`.
    BadChain,
    /// The chain asks a witness, but none is configured.
    NoWitness,
    /// The number of witnesses is even, so their votes could tie.
    EvenWitnesses,
    /// A witness is configured, but the chain never asks one.
    UnusedWitness,
    /// `two-nodes` lacks the explicit consent that it needs.
    SplitBrainNotAccepted,
}

impl core::fmt::Display for QuorumError {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.write_str(match self {
            Self::TooManyNodes => "more than 16 nodes",
            Self::NoVotes => "no node has a vote",
            Self::TooManyWitnesses => "more than 3 witnesses",
            Self::BadChain => {
                "the quorum chain must be \"majority\", alone or followed by \"witness\" or \
                 \"two-nodes\""
            }
            Self::NoWitness => "`quorum` lists \"witness\", but no witness is configured",
            Self::EvenWitnesses => "an even number of witnesses can tie; configure 1 or 3",
            Self::UnusedWitness => "a witness is configured but `quorum` does not list \"witness\"",
            Self::SplitBrainNotAccepted => {
                "\"two-nodes\" lets both nodes hold a virtual IP when they lose contact; it needs \
                 accept_split_brain = true"
            }
        })
    }
}

impl core::error::Error for QuorumError {}

#[cfg(test)]
mod tests {
    use super::*;
    use std::vec::Vec as List;

    /// Every chain that is safe, for up to five nodes with up to two votes each and up to three
    /// witnesses.
    fn safe_chains() -> List<Quorum> {
        let mut chains = List::new();
        for nodes in 1..=5u32 {
            for pattern in 0..3u32.pow(nodes) {
                let votes: List<u8> =
                    (0..nodes).map(|node| (pattern / 3u32.pow(node) % 3) as u8).collect();
                chains.extend(Quorum::new(&votes, 0, &[Module::Majority], false));
                for witnesses in [1, 3] {
                    chains.extend(Quorum::new(
                        &votes,
                        witnesses,
                        &[Module::Majority, Module::Witness],
                        false,
                    ));
                }
            }
        }
        chains
    }

    fn subsets(of: NodeSet) -> impl Iterator<Item = NodeSet> {
        let members: List<NodeId> = of.iter().collect();
        (0..1u32 << members.len()).map(move |mask| {
            members
                .iter()
                .enumerate()
                .filter(|(at, _)| mask >> at & 1 == 1)
                .map(|(_, node)| *node)
                .collect()
        })
    }

    /// It is enough to look at complements: two quorums without a shared voter exist exactly if
    /// some quorum's complement is a quorum, because a superset of a quorum is one.
    #[test]
    fn any_two_quorums_share_a_voter() {
        let mut quorums = 0;
        for chain in safe_chains() {
            for voters in subsets(chain.members()) {
                if chain.is_met_by(voters) {
                    quorums += 1;
                    let others = chain.members().difference(voters);
                    assert!(
                        !chain.is_met_by(others),
                        "{chain:?}: {voters:?} and {others:?} both decide"
                    );
                }
            }
        }
        assert!(quorums > 10_000, "the chains must have quorums to compare: {quorums}");
    }

    #[test]
    fn more_voters_never_lose_a_quorum() {
        for chain in safe_chains() {
            for voters in subsets(chain.members()).filter(|voters| chain.is_met_by(*voters)) {
                for more in chain.members().iter() {
                    assert!(
                        chain.is_met_by(voters.with(more)),
                        "{chain:?}: {voters:?} and {more:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn everybody_together_decides_and_nobody_never_does() {
        for chain in safe_chains() {
            assert!(chain.is_met_by(chain.members()));
            assert!(!chain.is_met_by(NodeSet::EMPTY));
        }
    }

    #[test]
    fn two_nodes_by_consent_lets_both_halves_decide() {
        let modules = [Module::Majority, Module::TwoNodes];
        assert_eq!(
            Quorum::new(&[1, 1], 0, &modules, false),
            Err(QuorumError::SplitBrainNotAccepted)
        );
        let chain = Quorum::new(&[1, 1], 0, &modules, true).unwrap();
        let [left, right] = [0, 1].map(|number| NodeSet::EMPTY.with(NodeId::new(number).unwrap()));
        assert!(chain.is_met_by(left) && chain.is_met_by(right), "this is why it needs consent");
    }

    #[test]
    fn a_silent_witness_is_no_and_not_a_tie() {
        let chain = Quorum::new(&[1, 1], 1, &[Module::Majority, Module::Witness], false).unwrap();
        let alone = NodeSet::EMPTY.with(NodeId::new(0).unwrap());
        assert_eq!(chain.ask(Module::Majority, alone), ModuleAnswer::Tie);
        assert_eq!(chain.ask(Module::Witness, alone), ModuleAnswer::No);
        assert!(!chain.is_met_by(alone));
        assert!(chain.is_met_by(alone.with(NodeId::witness(0).unwrap())));
    }

    #[test]
    fn chains_that_could_have_two_arbiters_are_refused() {
        let refuse = |witnesses, modules: &[Module]| {
            Quorum::new(&[1, 1], witnesses, modules, true).unwrap_err()
        };
        assert_eq!(refuse(2, &[Module::Majority, Module::Witness]), QuorumError::EvenWitnesses);
        assert_eq!(refuse(0, &[Module::Majority, Module::Witness]), QuorumError::NoWitness);
        assert_eq!(refuse(1, &[Module::Majority]), QuorumError::UnusedWitness);
        assert_eq!(refuse(1, &[Module::Witness]), QuorumError::BadChain);
        assert_eq!(refuse(0, &[]), QuorumError::BadChain);
        assert_eq!(refuse(4, &[Module::Majority, Module::Witness]), QuorumError::TooManyWitnesses);
    }
}
