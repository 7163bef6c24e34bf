//! How a link is doing.

use super::failure::{Failure, Failures};

/// Whether a link can send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The last attempt to send reached the network for at least one destination.
    Up,
    /// The last attempt reached none, or the link is closed, for this reason.
    Down(Failure),
}

impl core::fmt::Display for State {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Up => formatter.write_str("up"),
            Self::Down(failure) => write!(formatter, "down: {failure}"),
        }
    }
}

/// What a link has done since it was first opened. Counters wrap in no time that matters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    /// Datagrams handed to the network, one for each destination of a frame; messages handed to
    /// serial devices, one for each port.
    pub sent: u64,
    /// Bytes in them.
    pub bytes_sent: u64,
    /// Frames given to the daemon.
    pub received: u64,
    /// Bytes in them.
    pub bytes_received: u64,
    /// Datagrams from nobody we know, which the kernel's filter let through because it is not
    /// attached.
    pub filtered: u64,
    /// Datagrams longer than any frame.
    pub too_long: u64,
    /// What the kernel dropped: full receive buffer, datagrams refused by the filter, and with
    /// broadcast delivery the copies of our own frames. As of the last frame received; the kernel
    /// does not tell them apart.
    pub kernel_drops: u64,
    /// Failures to send, by kind.
    pub send_failures: Failures,
    /// Failures to receive, and errors the network reported for what was sent, by kind.
    pub receive_failures: Failures,
    /// How often a closed link was opened again.
    pub reopened: u64,
}
