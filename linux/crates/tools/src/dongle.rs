//! `lifesign dongle`: shows the state of a dongle, sets it up, reads its log, and tests its line.
//!
//! | file | what it is |
//! |---|---|
//! | [`mod@line`] | the serial device, which only one process can use |
//! | `route` | that device, or the daemon that uses it |
//! | `flash` | copies the firmware to a Pico |
//! | [`client`] | requests to a dongle, and its answers |
//! | [`state`] | the state of a dongle, as text and as JSON |
//! | [`provision`] | stores settings in a dongle |
//! | [`history`] | the log of a dongle |
//! | [`trial`] | the test of a line |
//! | [`try_reset`] | the test of a reset line |
//! | [`measure`] | round-trip times, and the rate of the dongle's clock |

pub mod client;
pub mod flash;
pub mod history;
pub mod line;
pub mod measure;
pub mod provision;
pub mod route;
pub mod state;
pub mod trial;
pub mod try_reset;

use core::fmt;
use std::path::PathBuf;

use lifesign_core::dongle::VERSION;
use lifesign_host::config::LoadError;

use self::client::Received;
use self::line::LineError;

/// Why a command could not be carried out.
#[derive(Debug)]
#[non_exhaustive]
pub enum DongleError {
    /// The settings are wrong or cannot be read.
    Settings(LoadError),
    /// The options do not fit the settings, or the key file cannot be used.
    Unfit(String),
    /// The device cannot be used.
    Line(LineError),
    /// No dongle answers.
    NoAnswer {
        /// The device.
        path: PathBuf,
        /// The speed, unless the device is a socket.
        speed: Option<u32>,
        /// What was received instead.
        heard: Received,
    },
    /// The dongle has another version of the protocol.
    OtherVersion {
        /// The device.
        path: PathBuf,
        /// Its version, if it is known.
        version: Option<u8>,
    },
    /// The dongle belongs to another cluster.
    OtherCluster(String),
    /// The dongle or this machine failed. Nothing has changed unless the text says so.
    Failed(String),
    /// The request is longer than a message can be.
    TooLong,
}

impl DongleError {
    /// Returns the exit status of a command that ends with this error.
    #[must_use]
    pub const fn status(&self) -> u8 {
        match self {
            Self::Failed(_) | Self::TooLong => 1,
            Self::Settings(_) | Self::Unfit(_) => 2,
            Self::Line(_) => 3,
            Self::NoAnswer { .. } => 4,
            Self::OtherVersion { .. } | Self::OtherCluster(_) => 5,
        }
    }
}

impl From<LineError> for DongleError {
    fn from(error: LineError) -> Self {
        Self::Line(error)
    }
}

impl fmt::Display for DongleError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Settings(error) => error.fmt(formatter),
            Self::Line(error) => error.fmt(formatter),
            Self::Unfit(text) | Self::OtherCluster(text) | Self::Failed(text) => {
                formatter.write_str(text)
            }
            Self::NoAnswer { path, speed, heard } => {
                write!(formatter, "no dongle answers on {}", path.display())?;
                if let Some(speed) = speed {
                    write!(formatter, " at {speed} baud")?;
                }
                write!(formatter, ": {}", Absence::of(*heard))
            }
            Self::OtherVersion { path, version } => {
                write!(formatter, "the dongle on {} uses ", path.display())?;
                match version {
                    Some(version) => write!(formatter, "version {version} of the dongle protocol")?,
                    None => formatter.write_str("another version of the dongle protocol")?,
                }
                write!(
                    formatter,
                    ", but this lifesign uses version {VERSION}: flash the firmware of this \
                     release"
                )
            }
            Self::TooLong => {
                formatter.write_str("the request is too long for a message to a dongle")
            }
        }
    }
}

impl core::error::Error for DongleError {}

/// Why no dongle answers on a line, judged by what was received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence {
    /// Nothing was received.
    Silence,
    /// The line returns what is sent.
    Loopback,
    /// A server is at the other end.
    Server,
    /// Bytes were received, but no message.
    Noise {
        /// Their number.
        bytes: u64,
    },
    /// A dongle sends messages, but does not answer the request.
    Deaf,
}

impl Absence {
    /// Returns the most certain reason that `heard` shows.
    #[must_use]
    pub const fn of(heard: Received) -> Self {
        if heard.own > 0 {
            Self::Loopback
        } else if heard.answers > 0 {
            Self::Deaf
        } else if heard.frames > 0 {
            Self::Server
        } else if heard.bytes > 0 {
            Self::Noise { bytes: heard.bytes }
        } else {
            Self::Silence
        }
    }
}

impl fmt::Display for Absence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silence => formatter.write_str(
                "no data arrives; check its power, the cable (are the conductors crossed?) and \
                 the speed",
            ),
            Self::Loopback => formatter.write_str(
                "sent data comes back: the two conductors are connected, as in a loopback plug",
            ),
            Self::Server => formatter.write_str(
                "heartbeats arrive, so a node is at the other end, or a dongle that receives \
                 nothing from this end",
            ),
            Self::Noise { bytes } => write!(
                formatter,
                "{bytes} bytes arrived, but no message; the speed may be wrong: `lifesign dongle \
                 test` finds the right one"
            ),
            Self::Deaf => formatter.write_str(
                "a dongle sends messages, but no answer to this one; the line may be disturbed: \
                 try `lifesign dongle test`",
            ),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
