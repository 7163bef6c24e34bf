//! How many failures the quorum survives.

use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::quorum::Quorum;

/// Returns how many of the members that are `alive` may fail, whichever they are, while the rest
/// still has a quorum.
pub(super) fn survivable(quorum: &Quorum, alive: NodeSet) -> u32 {
    let alive = alive.intersection(quorum.members());
    let (witnesses, mut servers): (Vec<NodeId>, Vec<NodeId>) =
        alive.iter().partition(|member| member.is_witness());
    // Of so many servers, those with the most votes are missed most; witnesses are all alike.
    servers.sort_by_key(|server| core::cmp::Reverse(quorum.count(NodeSet::EMPTY.with(*server))));
    let has_quorum_without = |failed: usize| {
        (0..=failed.min(witnesses.len())).all(|count| {
            let lost = witnesses.iter().take(count).chain(servers.iter().take(failed - count));
            quorum.is_met_by(alive.difference(lost.copied().collect()))
        })
    };
    let all = witnesses.len() + servers.len();
    let survived = (1..=all).take_while(|failed| has_quorum_without(*failed)).count();
    u32::try_from(survived).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use lifesign_core::quorum::Module;

    use super::*;

    fn chain(votes: &[u8], witnesses: u8) -> Quorum {
        let modules = [Module::Majority, Module::Witness];
        let modules = if witnesses == 0 { &modules[..1] } else { &modules };
        Quorum::new(votes, witnesses, modules, false).unwrap()
    }

    /// Returns how many may fail, by trying every set of those who do.
    fn tried(quorum: &Quorum, alive: NodeSet) -> u32 {
        let members: Vec<NodeId> = alive.iter().collect();
        let subsets = (1..1u32 << members.len()).filter_map(|failed| {
            let lost = members.iter().enumerate().filter(|(at, _)| failed >> at & 1 == 1);
            let rest = alive.difference(lost.map(|(_, member)| *member).collect());
            (!quorum.is_met_by(rest)).then_some(failed.count_ones() - 1)
        });
        subsets.min().unwrap_or(0)
    }

    #[test]
    fn as_many_may_fail_as_any_of_them_can() {
        let pair = chain(&[1, 1], 1);
        let members = pair.members();
        assert_eq!(survivable(&pair, members), 1, "either server, or the witness");
        let alone = members.iter().filter(|member| member.number() != 1).collect();
        assert_eq!(survivable(&pair, alone), 0, "a server with its witness");
        assert_eq!(survivable(&chain(&[1; 5], 0), chain(&[1; 5], 0).members()), 2);
        for (votes, witnesses) in [
            (&[1, 1, 1][..], 0),
            (&[1, 1, 1, 1], 3),
            (&[2, 1, 1, 0], 1),
            (&[3, 1, 1], 0),
            (&[1], 0),
        ] {
            let quorum = chain(votes, witnesses);
            let members: Vec<NodeId> = quorum.members().iter().collect();
            for pattern in 0..1u32 << members.len() {
                let alive = members.iter().enumerate().filter(|(at, _)| pattern >> at & 1 == 1);
                let alive: NodeSet = alive.map(|(_, member)| *member).collect();
                let expected = tried(&quorum, alive);
                assert_eq!(survivable(&quorum, alive), expected, "{quorum:?} {alive:?}");
            }
        }
    }
}
