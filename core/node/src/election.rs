//! Whether a server that has won a group promotes its replica, or leaves that to a better one.
//!
//! Scores are compared only then, because only then has the group's guard made certain that the old
//! holder writes no more. The quorum has chosen one candidate, so equal scores are no dispute.

pub(crate) mod objection;

use lifesign_core::group::Token;
use lifesign_core::node::NodeId;

use crate::standing::{ReplicaRole, Standing};

pub use self::objection::Objection;

/// Returns the gravest objection of `others` to a candidate with `token`, and with the score `own`
/// if the service has scores.
pub(crate) fn objection(
    token: Token,
    own: Option<u64>,
    others: &[(NodeId, Standing)],
) -> Option<Objection> {
    let of = |(node, standing): &(NodeId, Standing)| match standing.replica? {
        ReplicaRole::Promoted(_) | ReplicaRole::Candidate(_) | ReplicaRole::Demoting => {
            Some(Objection::Promoted(*node))
        }
        ReplicaRole::Unknown => Some(Objection::Unanswered(*node)),
        ReplicaRole::Starting => own.map(|_| Objection::Unanswered(*node)),
        ReplicaRole::Unpromoted => {
            let own = own?;
            let score = standing.score.filter(|score| score.token == token);
            let Some(theirs) = score.and_then(|score| score.value) else {
                return Some(Objection::Unanswered(*node));
            };
            (theirs > own).then_some(Objection::Ahead(theirs, *node))
        }
        ReplicaRole::Down => None,
    };
    others.iter().filter_map(of).max()
}

#[cfg(test)]
pub(crate) mod tests {
    use lifesign_core::group::GroupId;

    use super::*;
    use crate::standing::Score;

    pub(crate) const BETA: NodeId = NodeId::new(1).unwrap();

    /// Returns the standing of a willing server with a score for a token.
    pub(crate) fn beta(role: ReplicaRole, token: u32, value: u64) -> (NodeId, Standing) {
        let standing = Standing {
            group: GroupId::at(0).unwrap(),
            is_ready: true,
            is_willing: true,
            lost_weight: 0,
            replica: Some(role),
            score: Some(Score { token: Token(token), value: Some(value) }),
        };
        (BETA, standing)
    }

    #[test]
    fn only_a_larger_score_for_this_election_is_ahead() {
        let against = |other| objection(Token(5), Some(100), &[other]);
        let running = |token, value| beta(ReplicaRole::Unpromoted, token, value);
        assert_eq!(against(running(5, 101)), Some(Objection::Ahead(101, BETA)));
        assert_eq!(against(running(5, 100)), None, "both say that they are the best");
        assert_eq!(against(running(4, 99)), Some(Objection::Unanswered(BETA)));
        assert_eq!(against(beta(ReplicaRole::Starting, 0, 0)), Some(Objection::Unanswered(BETA)));
        assert_eq!(against(beta(ReplicaRole::Down, 5, 101)), None);
        let on_standby = Standing { is_willing: false, ..running(5, 101).1 };
        assert_eq!(against((BETA, on_standby)), Some(Objection::Ahead(101, BETA)));
    }

    #[test]
    fn without_scores_only_what_may_be_promoted_is_waited_for() {
        let against = |role| objection(Token(5), None, &[beta(role, 0, 0)]);
        assert_eq!(against(ReplicaRole::Demoting), Some(Objection::Promoted(BETA)));
        assert_eq!(against(ReplicaRole::Unknown), Some(Objection::Unanswered(BETA)));
        assert_eq!([ReplicaRole::Starting, ReplicaRole::Unpromoted].map(against), [None, None]);
    }
}
