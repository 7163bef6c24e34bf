//! A command's line to a dongle whose serial port the daemon uses.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;

use lifesign_core::dongle::{MAX_MESSAGE_LEN, Request, SIGNED, is_dongle_message};
use lifesign_core::node::LinkId;
use lifesign_core::stream::{Deframer, MAX_LINE_LEN, enframe, line_len};

/// A client of the control socket that talks to the dongle on a link.
#[derive(Debug)]
pub(super) struct Tunnel {
    pub(super) link: LinkId,
    /// Whether it has asked for a reset.
    pub(super) tests_line: bool,
    stream: UnixStream,
    deframer: Deframer<{ line_len(MAX_MESSAGE_LEN) }>,
}

impl Tunnel {
    /// `stream` must not block.
    pub(super) const fn new(link: LinkId, stream: UnixStream) -> Self {
        Self { link, tests_line: false, stream, deframer: Deframer::new() }
    }

    /// Gives the client's requests to `ask`, and returns whether it is still there.
    pub(super) fn read(&mut self, mut ask: impl FnMut(&[u8])) -> bool {
        let mut bytes = [0; line_len(MAX_MESSAGE_LEN)];
        let len = match self.stream.read(&mut bytes) {
            Ok(len) => len,
            Err(error) => {
                return matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted);
            }
        };
        for byte in &bytes[..len] {
            match self.deframer.push(*byte) {
                Some(Ok(message)) if is_dongle_message(message) => {
                    self.tests_line |= is_arm(message);
                    ask(message);
                }
                _ => {}
            }
        }
        len > 0
    }

    /// Passes a message on. A client that does not read loses it, as on a serial line.
    #[inline(never)]
    pub(super) fn write(&self, message: &[u8]) {
        let mut line = [0; MAX_LINE_LEN];
        let _lost = enframe(message, &mut line).map(|len| (&self.stream).write(&line[..len]));
    }
}

fn is_arm(message: &[u8]) -> bool {
    let [SIGNED, _key, body @ ..] = message else { return false };
    matches!(postcard::from_bytes(body), Ok(Request::Arm(_)))
}
