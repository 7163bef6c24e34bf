//! What servers tell each other of their checks and replicas, in [notes](super::texts) beside the
//! heartbeats. It says which server should have a group, and never whether one may.

use lifesign_core::group::{GroupId, Token};
use serde::{Deserialize, Serialize};

/// How well one server could serve one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The group.
    pub group: GroupId,
    /// Whether its checks without a weight are well.
    pub is_ready: bool,
    /// Whether it would take the group: it is ready and able, and not on standby.
    pub is_willing: bool,
    /// The weights of its checks that have failed, in sum.
    pub lost_weight: u16,
    /// How its replica is, if the group has a promotable service.
    pub replica: Option<ReplicaRole>,
    /// How advanced that was when a candidate last asked.
    pub score: Option<Score>,
}

/// How a replica is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaRole {
    /// It has not been asked yet.
    Unknown,
    /// It is being started for the first time.
    Starting,
    /// It is stopped, or has failed.
    Down,
    /// It runs, and could be promoted.
    Unpromoted,
    /// Its server has won the group under this token, and asks the others for their scores.
    Candidate(Token),
    /// It is promoted, and its group is up under this token.
    Promoted(Token),
    /// It may be promoted, and should not be.
    Demoting,
}

impl ReplicaRole {
    /// Returns the role for people.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Starting => "starting",
            Self::Down => "down",
            Self::Unpromoted => "unpromoted",
            Self::Candidate(_) => "promoting",
            Self::Promoted(_) => "promoted",
            Self::Demoting => "demoting",
        }
    }
}

/// How advanced a replica is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Score {
    /// It was measured after the group had been won under this token.
    pub token: Token,
    /// The larger, the more advanced; none if the replica does not say.
    pub value: Option<u64>,
}

#[cfg(test)]
mod tests {
    use lifesign_core::frame::{MAX_FRAME_LEN, MIN_FRAME_LEN};

    use super::*;
    use crate::net::texts::Message;

    #[test]
    fn all_groups_fit_one_note() {
        let token = Token(u32::MAX);
        let longest = |group| Standing {
            group,
            is_ready: true,
            is_willing: true,
            lost_weight: u16::MAX,
            replica: Some(ReplicaRole::Promoted(token)),
            score: Some(Score { token, value: Some(u64::MAX) }),
        };
        let groups = GroupId::all().map(longest).collect();
        let message = Message::Standings { digest: u32::MAX, groups };
        let len = postcard::to_extend(&message, Vec::new()).unwrap().len();
        assert!(MIN_FRAME_LEN + len <= MAX_FRAME_LEN, "{len}");
    }
}
