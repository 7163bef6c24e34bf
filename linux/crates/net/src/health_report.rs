//! What servers tell each other of their checks and replicas, in [notes](super::config_transfer)
//! beside the heartbeats. It says which server should have a group, and never whether one may.

pub use lifesign_node::standing::{ReplicaRole, Score, Standing};

#[cfg(test)]
mod tests {
    use lifesign_core::frame::{MAX_FRAME_LEN, MIN_FRAME_LEN};
    use lifesign_core::group::{GroupId, Token};

    use super::*;
    use crate::config_transfer::Message;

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
