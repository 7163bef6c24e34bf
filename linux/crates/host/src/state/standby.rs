//! Whether the operator has put this node on standby, on disk. Earlier releases ignore the file.

use std::path::{Path, PathBuf};

use super::tokens::{StateError, checked, read};

const ADVICE: &str = "remove it, and run `lifesign standby` again if the node is being serviced";

#[derive(Debug)]
pub struct StandbyFile(PathBuf);

impl StandbyFile {
    /// Returns the file of the node `name` in the directory `state`.
    pub fn new(state: &Path, name: &str) -> Self {
        Self(state.join(format!("{name}.standby")))
    }

    pub fn load(&self) -> Result<bool, StateError> {
        let Some(text) = read(&self.0)? else { return Ok(false) };
        let is_on = [true, false].into_iter().find(|it| contents(*it) == text);
        is_on.ok_or_else(|| StateError::Damaged { path: self.0.clone(), advice: ADVICE })
    }

    /// Returns the file's path and contents.
    pub fn file(&self, is_on: bool) -> (String, Vec<u8>) {
        (self.0.to_string_lossy().into_owned(), contents(is_on).into_bytes())
    }
}

fn contents(is_on: bool) -> String {
    checked(&format!("lifesign standby, version 1\n{}\n", if is_on { "on" } else { "off" }))
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_torn_file_is_neither_on_nor_off() {
        let folder = Folder::new("standby");
        let standby = StandbyFile::new(&folder.path, "alpha");
        for is_on in [true, false] {
            let (path, bytes) = standby.file(is_on);
            for len in 0..=bytes.len() {
                std::fs::write(&path, &bytes[..len]).unwrap();
                assert_eq!(standby.load().ok(), (len == bytes.len()).then_some(is_on));
            }
        }
    }
}
