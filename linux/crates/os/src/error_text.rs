//! Errors of the system as they stand in messages.

use std::io;

use nix::errno::Errno;

/// Returns an error of the system in its own words, in lower case.
pub fn error_text(error: &io::Error) -> String {
    match error.raw_os_error() {
        Some(code) => Errno::from_raw(code).desc().to_lowercase(),
        None => error.to_string(),
    }
}
