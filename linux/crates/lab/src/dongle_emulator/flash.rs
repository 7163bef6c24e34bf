//! A file in the place of a dongle's flash.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use lifesign_firmware::store::{Area, Medium};
use lifesign_os::error_text;
use lifesign_tools::dongle::DongleError;

/// The length of each of the two areas, in bytes.
const AREA_LEN: usize = 4096;

/// What a dongle stores, kept in a file that is always one whole state: it is replaced in one step,
/// and what could not be written is not in force either.
#[derive(Debug)]
pub(super) struct Flash {
    path: PathBuf,
    bytes: Vec<u8>,
}

impl Flash {
    /// Opens the file at `path`; one that is not there is a dongle that was never used.
    pub(super) fn open(path: &Path) -> Result<Self, DongleError> {
        let failed = |why: String| DongleError::Failed(format!("open {}: {why}", path.display()));
        let mut bytes = Vec::new();
        match File::open(path) {
            Ok(file) => {
                let most = 2 * AREA_LEN as u64 + 1;
                file.take(most)
                    .read_to_end(&mut bytes)
                    .map_err(|error| failed(error_text(&error)))?;
                if bytes.len() != 2 * AREA_LEN {
                    return Err(failed(
                        "not what an emulated dongle has stored; remove it, or use --state with \
                         another file"
                            .to_owned(),
                    ));
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                bytes.resize(2 * AREA_LEN, 0xff);
            }
            Err(error) => return Err(failed(error_text(&error))),
        }
        Ok(Self { path: path.to_owned(), bytes })
    }

    /// Changes an area, if the file takes that.
    fn change(&mut self, area: Area, change: impl FnOnce(&mut [u8])) {
        let before = self.bytes.clone();
        change(&mut self.bytes[place(area)]);
        if self.write().is_err() {
            self.bytes = before;
        }
    }

    fn write(&self) -> io::Result<()> {
        let mut draft = self.path.clone().into_os_string();
        draft.push(format!(".{}", std::process::id()));
        // The cluster's keys are in it.
        let mut options = File::options();
        options.write(true).create(true).truncate(true).mode(0o600);
        let written = options.open(&draft).and_then(|mut file| {
            file.write_all(&self.bytes)?;
            file.sync_all()?;
            fs::rename(&draft, &self.path)
        });
        if written.is_err() {
            let _gone = fs::remove_file(&draft);
        }
        written?;
        let folder = self.path.parent().filter(|folder| !folder.as_os_str().is_empty());
        File::open(folder.unwrap_or_else(|| Path::new(".")))?.sync_all()
    }
}

const fn place(area: Area) -> std::ops::Range<usize> {
    match area {
        Area::First => 0..AREA_LEN,
        Area::Second => AREA_LEN..2 * AREA_LEN,
    }
}

impl Medium for Flash {
    fn area_len(&self) -> usize {
        AREA_LEN
    }

    fn read(&self, area: Area, offset: usize) -> u32 {
        let word = self.bytes[place(area)].as_chunks().0.get(offset / 4);
        word.map_or(u32::MAX, |word| u32::from_le_bytes(*word))
    }

    fn erase(&mut self, area: Area) {
        self.change(area, |cells| cells.fill(0xff));
    }

    fn program(&mut self, area: Area, offset: usize, word: u32) {
        self.program_all(area, offset, &word.to_le_bytes());
    }

    fn program_all(&mut self, area: Area, offset: usize, bytes: &[u8]) {
        self.change(area, |cells| {
            // As flash does: bits are only ever cleared.
            cells.iter_mut().skip(offset).zip(bytes).for_each(|(cell, byte)| *cell &= byte);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use lifesign_core::group::Token;
    use lifesign_firmware::dongle::{Save, Stored};
    use lifesign_firmware::store::Store;
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn what_is_saved_is_there_at_the_next_start() {
        let folder = Folder::new("flash");
        let path = folder.path.join("flash");
        let mut flash = Store::open(Flash::open(&path).unwrap());
        assert_eq!(flash.start(), Stored::nothing());
        assert!(flash.save(&Save::Tokens(Token(1000))));
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        let stored = Store::open(Flash::open(&path).unwrap()).start();
        assert_eq!((stored.starts, stored.tokens), (Some(2), Token(1000)));
        assert_eq!(fs::read_dir(&folder.path).unwrap().count(), 1, "no drafts are left");
    }

    #[test]
    fn what_cannot_be_written_is_not_in_force() {
        let folder = Folder::new("flash");
        let path = folder.path.join("below/flash");
        let mut flash = Store::open(Flash::open(&path).unwrap());
        assert_eq!(flash.start().starts, None);
        assert!(!flash.save(&Save::Tokens(Token(1000))));
        fs::create_dir(folder.path.join("below")).unwrap();
        assert_eq!(flash.start(), Stored::nothing());
    }

    #[test]
    fn what_is_something_else_is_left_alone() {
        let folder = Folder::new("flash");
        let path = folder.path.join("letter");
        fs::write(&path, "Dear Sir").unwrap();
        let error = Flash::open(&path).unwrap_err().to_string();
        assert!(error.contains("letter: not what an emulated dongle has stored"), "{error}");
        let error = Flash::open(&folder.path).unwrap_err().to_string();
        assert!(error.ends_with("is a directory"), "{error}");
    }
}
