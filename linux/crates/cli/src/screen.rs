//! The whole terminal as a screen, which is given back as it was, however the program ends.

use std::io::{self, Read, Write};
use std::os::fd::AsFd;

use lifesign_os::sys::terminal::window_size;
use lifesign_tools::top::Key;
use nix::sys::termios::{
    FlushArg, LocalFlags, SetArg, SpecialCharacterIndices, Termios, tcflush, tcgetattr, tcsetattr,
};

/// The other page of the terminal, without a cursor; and back.
const ENTER: &str = "\x1b[?1049h\x1b[?25l\x1b[2J";
const LEAVE: &str = "\x1b[?25h\x1b[?1049l";

/// A terminal of a usual size, where it does not say.
const USUAL_SIZE: (usize, usize) = (80, 24);

/// The terminal while it shows one page.
#[derive(Debug)]
pub(super) struct Screen {
    before: Termios,
    shown: Vec<String>,
}

impl Screen {
    /// Takes the terminal.
    pub(super) fn enter() -> io::Result<Self> {
        let mut screen = Self { before: tcgetattr(io::stdin())?, shown: Vec::new() };
        screen.take()?;
        Ok(screen)
    }

    /// Takes the terminal again after [`leave`](Self::leave).
    pub(super) fn take(&mut self) -> io::Result<()> {
        let mut settings = self.before.clone();
        // Keys arrive one by one and are not shown. Those for signals go on sending them.
        settings.local_flags.remove(LocalFlags::ICANON | LocalFlags::ECHO);
        settings.control_chars[SpecialCharacterIndices::VMIN as usize] = 1;
        settings.control_chars[SpecialCharacterIndices::VTIME as usize] = 0;
        tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &settings)?;
        self.shown.clear();
        write(ENTER)
    }

    /// Gives the terminal back.
    pub(super) fn leave(&self) {
        // There is nobody to tell when the terminal has gone.
        let _ = write(LEAVE);
        let _ = tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &self.before);
    }

    /// Returns the columns and rows.
    pub(super) fn size() -> (usize, usize) {
        match window_size(io::stdout().as_fd()) {
            Ok((columns, rows)) if columns > 0 && rows > 0 => (columns.into(), rows.into()),
            _ => USUAL_SIZE,
        }
    }

    /// Clears what the terminal may have made of the page, such as after another size.
    pub(super) fn forget(&mut self) -> io::Result<()> {
        self.shown.clear();
        write("\x1b[2J")
    }

    /// Shows `lines`, and sends only those that differ from what is there.
    pub(super) fn show(&mut self, lines: Vec<String>) -> io::Result<()> {
        let mut text = String::new();
        for (at, line) in lines.iter().enumerate() {
            if self.shown.get(at) != Some(line) {
                text += &format!("\x1b[{};1H{line}\x1b[K", at + 1);
            }
        }
        self.shown = lines;
        if text.is_empty() { Ok(()) } else { write(&text) }
    }

    /// Returns the keys that were pressed, or nothing if the terminal has gone.
    pub(super) fn keys() -> Option<Vec<Key>> {
        let mut bytes = [0; 64];
        match io::stdin().lock().read(&mut bytes) {
            Ok(0) => None,
            Ok(len) => Some(keys_of(&bytes[..len])),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Some(Vec::new()),
            Err(_) => None,
        }
    }

    /// Forgets what was typed before now.
    pub(super) fn drop_keys() {
        let _ = tcflush(io::stdin(), FlushArg::TCIFLUSH);
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        self.leave();
    }
}

fn write(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(text.as_bytes())?;
    stdout.flush()
}

/// Returns the keys behind bytes of a terminal. Those that mean nothing here are left out.
fn keys_of(mut bytes: &[u8]) -> Vec<Key> {
    let mut keys = Vec::new();
    while let [first, rest @ ..] = bytes {
        bytes = rest;
        match (first, rest) {
            (b'\x1b', [b'[' | b'O', rest @ ..]) => {
                // A sequence ends with a letter; what is between are numbers.
                let end = rest.iter().position(|byte| (b'@'..=b'~').contains(byte));
                let (last, after) =
                    end.map_or((0, &rest[..0]), |end| (rest[end], &rest[end + 1..]));
                bytes = after;
                match last {
                    b'A' => keys.push(Key::Up),
                    b'B' => keys.push(Key::Down),
                    _ => {}
                }
            }
            (b'\x1b', _) => keys.push(Key::Escape),
            (letter, _) if letter.is_ascii_graphic() || *letter == b' ' => {
                keys.push(Key::Letter(char::from(*letter)));
            }
            _ => {}
        }
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_from_what_terminals_send() {
        for (bytes, expected) in [
            (&b"s"[..], &[Key::Letter('s')][..]),
            (b"\x1b[A\x1bOB", &[Key::Up, Key::Down]),
            (b"\x1b", &[Key::Escape]),
            (b"\x1b[15~q", &[Key::Letter('q')]),
            (b"\x1b[1;5A", &[Key::Up]),
            (b"\x1b[1;", &[]),
            ("\u{e4}\r".as_bytes(), &[]),
        ] {
            assert_eq!(keys_of(bytes), expected, "{bytes:?}");
        }
    }
}
