//! What a server adds to some of its frames of version 2. Earlier releases ignore it.

use serde::{Deserialize, Serialize};

use crate::change::Bindings;

/// The last part of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Extension {
    /// The heartbeat interval, for witnesses.
    pub(crate) heartbeat_us: u32,
    /// The dead time, for witnesses.
    pub(crate) dead_us: u32,
    /// Those of the settings in force, for servers.
    pub(crate) bindings: Bindings,
}

/// The length of the longest extension, in bytes.
pub(super) const MAX_EXTENSION_LEN: usize = 5 + 5 + 4 + 4;
