//! The question by which provisioning a dongle has its settings. The test of a reset line holds for
//! that one alone.
//!
//! Question and answer begin with [`KIND`], where other messages have their variant. Firmware
//! before [`SINCE`] does not understand the question.

use serde::{Deserialize, Serialize};

use crate::node::BootId;

/// The whole question, and the beginning of the answer.
pub const KIND: u8 = 64;
/// The first firmware that answers.
pub const SINCE: [u8; 3] = [0, 4, 0];

/// The rest of the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provisioning {
    /// The present start of the dongle.
    pub boot: BootId,
    /// Its present challenge, which each provisioning uses up.
    pub challenge: u64,
    /// The random [salt](super::Extension::salt) of its settings.
    pub salt: [u8; 8],
}
