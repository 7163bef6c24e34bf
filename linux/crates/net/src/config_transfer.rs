//! Files of settings on their way from server to server: notes beside the heartbeats.
//!
//! A note has the header of a [note of connections](super::connections::note), with 2 in its second
//! byte, and then a [`Message`] in postcard's format under a tag. Whoever lacks a text asks for it
//! piece by piece, so nothing depends on a datagram that is lost.

use lifesign_core::auth::{Keyring, TAG_LEN};
use lifesign_core::change::Digest;
use lifesign_core::node::ClusterId;
use serde::{Deserialize, Serialize};
use sha2::Digest as _;

use super::connections::note::{self, NoteError, Origin};
use super::health_report::Standing;

pub const VERSION: u8 = 2;
/// How many bytes of a text a note has.
pub const PIECE_LEN: usize = 900;
/// How many pieces follow one question.
pub const PIECES: usize = 8;
/// The longest refusal, in bytes.
const LONGEST_WHY: usize = 600;

/// Names a file by the first 8 bytes of its SHA-256.
pub type FileId = [u8; 8];

/// Which text is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum What {
    /// The settings that frames name by this digest, with their numbers.
    Settings(Digest),
    /// A file that somebody offers.
    File(FileId),
}

/// What servers say to each other of files, and of themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// The sender lacks a text, from this byte on.
    Want {
        /// Which.
        what: What,
        /// How many bytes it has.
        from: u32,
    },
    /// A piece of a text.
    Piece {
        /// Which.
        what: What,
        /// How long the whole text is.
        len: u32,
        /// Where the piece begins.
        from: u32,
        /// The piece.
        bytes: Vec<u8>,
    },
    /// An administrator wants all servers to have a file: to judge it, or to install it.
    Offer {
        /// Which.
        file: FileId,
        /// Whether all have found it good.
        install: bool,
    },
    /// What the sender says of such a file.
    Answer {
        /// Which.
        file: FileId,
        /// Whether it was to be installed.
        install: bool,
        /// Why not, if it is refused.
        refusal: Option<String>,
    },
    /// How well the sender could serve those of its groups that have checks or a replica.
    Standings {
        /// The settings by which it numbers them.
        digest: u32,
        /// The groups.
        groups: Vec<Standing>,
    },
}

impl Message {
    /// Returns a refusal that fits a note, or consent.
    #[must_use]
    pub fn answer(file: FileId, install: bool, refusal: Option<&str>) -> Self {
        let short = |why: &str| cut(why, LONGEST_WHY).to_owned();
        Self::Answer { file, install, refusal: refusal.map(short) }
    }
}

/// Returns as much of the beginning of a text as fits into `most` bytes.
pub fn cut(text: &str, most: usize) -> &str {
    let end = (0..=most.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

/// Returns the name of a file with this text.
#[must_use]
pub fn id_of(text: &str) -> FileId {
    let hash = sha2::Sha256::digest(text.as_bytes());
    std::array::from_fn(|at| hash[at])
}

/// Returns the keys for these notes, so that one can be taken for nothing else.
#[must_use]
pub fn keys(keyring: &Keyring) -> Keyring {
    keyring.derive(b"lifesign note of settings")
}

/// Returns whether a note is one of these.
#[must_use]
pub fn is_text(bytes: &[u8]) -> bool {
    bytes.get(1) == Some(&VERSION)
}

/// Writes a note.
#[must_use]
pub fn encode(origin: &Origin, cluster: ClusterId, message: &Message, keys: &Keyring) -> Vec<u8> {
    seal(origin, cluster, message, keys)
}

pub fn seal(
    origin: &Origin,
    cluster: ClusterId,
    message: &impl Serialize,
    keys: &Keyring,
) -> Vec<u8> {
    let header = note::header(VERSION, origin, cluster, keys);
    // Messages always have a form, and fit.
    let mut bytes = postcard::to_extend(message, header).unwrap_or_default();
    let tag: [u8; TAG_LEN] = keys.seal(&mut bytes);
    bytes.extend(tag);
    bytes
}

/// Reads a note.
///
/// # Errors
/// Why the bytes are no such note of this cluster.
pub fn decode(
    bytes: &[u8],
    cluster: ClusterId,
    keys: &Keyring,
) -> Result<(Origin, Message), NoteError> {
    note::open(VERSION, bytes, cluster, keys)
}

#[cfg(test)]
mod tests {
    use lifesign_core::auth::{Key, KeyId};
    use lifesign_core::node::{BootId, NodeId};

    use super::*;

    #[test]
    fn the_longest_note_fits_and_is_read_as_it_was_written() {
        let keys =
            |secret| keys(&Keyring::new(&[(KeyId(1), Key::new([secret; 32]))], KeyId(1)).unwrap());
        let origin = Origin { sender: NodeId::new(1).unwrap(), boot: BootId::new(7), number: 9 };
        let cluster = ClusterId(5);
        let what = What::Settings([9; 4]);
        let piece =
            Message::Piece { what, len: u32::MAX, from: u32::MAX, bytes: vec![7; PIECE_LEN] };
        let refusal = Message::answer([1; 8], true, Some(&"\u{e4}".repeat(1000)));
        for message in [piece, refusal] {
            let bytes = encode(&origin, cluster, &message, &keys(1));
            assert!(bytes.len() <= note::MAX_NOTE_LEN && note::is_note(&bytes) && is_text(&bytes));
            assert_eq!(decode(&bytes, cluster, &keys(1)), Ok((origin, message)));
            assert_eq!(decode(&bytes, cluster, &keys(2)), Err(NoteError::Foreign));
            for bit in 0..bytes.len() * 8 {
                let mut changed = bytes.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                assert!(decode(&changed, cluster, &keys(1)).is_err(), "bit {bit}");
            }
        }
    }
}
