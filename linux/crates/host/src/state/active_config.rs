//! The settings on which the servers of a cluster have agreed, on disk.
//!
//! The file comes when servers first meet. From then on it says what is in force when a member
//! starts, whatever stands in the file of settings. It has the texts of the settings in force and
//! of those that a change may be about, each with the numbers of its names. A witness keeps the
//! first part alone.
//!
//! Until then, an empty file `NAME.new` says that a member has begun with an empty disk. Without
//! it, tokens are those of an earlier release, which has forgotten nothing.

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use lifesign_core::change::{Digest, Record};
use lifesign_core::group::Token;
use serde::{Deserialize, Serialize};

use super::tokens::{StateError, checked, read};
use crate::config::numbers::Numbers;

/// Where a member of a cluster keeps the settings on which all have agreed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgreedFile {
    path: PathBuf,
}

/// What stands in the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreed {
    /// Which settings are in force, and which were accepted.
    pub record: Record,
    /// The file of settings that was read last.
    #[serde(default)]
    pub read: LastRead,
    /// The settings that the record names.
    #[serde(default)]
    pub texts: Vec<Text>,
}

/// A file of settings that a server has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastRead {
    /// Its digest, without numbers.
    pub digest: u32,
    /// How many changes there had been then. What is older than the settings in force is no wish.
    pub epoch: u32,
}

/// The text of settings with the numbers of its names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Text {
    /// The digest by which frames name the settings.
    pub digest: Digest,
    /// The numbers.
    pub numbers: Numbers,
    /// The file.
    pub source: String,
}

/// What a member remembers of the settings at its start.
#[derive(Clone, Debug)]
pub enum Memory {
    /// It has run with an earlier release, and there was no agreement.
    Unagreed,
    /// It has never met the others, or its disk was lost.
    Empty,
    Agreed(Box<Agreed>),
}

const HEAD: &str = "lifesign settings, version 1\n";
const ADVICE: &str =
    "the other members report the active configuration, and the file is written again";

impl AgreedFile {
    /// Returns the file of the member `name` in the directory `state`.
    #[must_use]
    pub fn new(state: &Path, name: &str) -> Self {
        Self { path: state.join(format!("{name}.settings")) }
    }

    /// Reads the file, or returns `None` if there is none.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged. Nothing is changed.
    pub fn load(&self) -> Result<Option<Agreed>, StateError> {
        let Some(text) = read(&self.path)? else { return Ok(None) };
        let damaged = || StateError::Damaged { path: self.path.clone(), advice: ADVICE };
        let body = text.strip_prefix(HEAD).and_then(|rest| rest.lines().next());
        let agreed = body.and_then(|body| serde_json::from_str(body).ok());
        agreed.filter(|agreed| contents(agreed) == text).map(Some).ok_or_else(damaged)
    }

    /// Returns what a member remembers that has used tokens up to `reserved`.
    pub fn recall(&self, reserved: Token) -> Result<Memory, StateError> {
        let sign = self.path.with_extension("new");
        if let Some(agreed) = self.load()? {
            let _absent = fs::remove_file(sign);
            return Ok(Memory::Agreed(Box::new(agreed)));
        }
        if reserved == Token(0) {
            // Saving tokens synchronises the folder, and fails where this does.
            let _unwritable =
                fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(sign);
        } else if !sign.exists() {
            return Ok(Memory::Unagreed);
        }
        Ok(Memory::Empty)
    }

    /// Returns the file's path and contents for `agreed`.
    #[must_use]
    pub fn file(&self, agreed: &Agreed) -> (String, Vec<u8>) {
        (self.path.to_string_lossy().into_owned(), contents(agreed).into_bytes())
    }
}

fn contents(agreed: &Agreed) -> String {
    // Numbers, texts and lists of them always have a form in JSON.
    let body = serde_json::to_string(agreed).unwrap_or_default();
    checked(&format!("{HEAD}{body}\n"))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_core::change::{Next, Version};
    use lifesign_core::group::Token;
    use lifesign_test_runner::files::Folder;

    use super::*;
    use crate::config::sample::{EXAMPLE, example};

    fn agreed() -> Agreed {
        let digest = example().digest().to_le_bytes();
        let next = Next { ballot: Token(1017), digest: [1, 2, 3, 4] };
        let version = Version { epoch: 3, digest };
        let text = Text { digest, numbers: Numbers::of(&example()), source: EXAMPLE.to_owned() };
        Agreed {
            record: Record { version, accepted: Some(next) },
            read: LastRead { digest: 7, epoch: 2 },
            texts: vec![text],
        }
    }

    #[test]
    fn what_is_written_is_read_and_nothing_means_never_changed() {
        let folder = Folder::new("agreed");
        let file = AgreedFile::new(&folder.path, "alpha");
        assert_eq!(file.load().unwrap(), None);
        let (path, contents) = file.file(&agreed());
        fs::write(path, contents).unwrap();
        assert_eq!(file.load().unwrap(), Some(agreed()));
    }

    #[test]
    fn every_damaged_byte_is_noticed() {
        let folder = Folder::new("agreed-damage");
        let file = AgreedFile::new(&folder.path, "alpha");
        let (path, whole) = file.file(&agreed());
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            fs::write(&path, &damaged).unwrap();
            assert!(file.load().is_err(), "byte {at}");
            if at % 50 == 0 {
                fs::write(&path, &whole[..at]).unwrap();
                assert!(file.load().is_err(), "cut at {at}");
            }
        }
    }
}
