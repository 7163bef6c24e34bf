//! Whether the operator has put this node on standby, on disk. Earlier releases ignore the file.

use std::path::{Path, PathBuf};

use super::tokens::{StateError, checked, read};

const ADVICE: &str = "remove it, and run `lifesign standby` again if the node is being serviced";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standby {
    pub is_for_all: bool,
    /// The names of single groups.
    pub groups: Vec<String>,
}

#[derive(Debug)]
pub struct StandbyFile(PathBuf);

impl StandbyFile {
    /// Returns the file of the node `name` in the directory `state`.
    pub fn new(state: &Path, name: &str) -> Self {
        Self(state.join(format!("{name}.standby")))
    }

    pub fn load(&self) -> Result<Standby, StateError> {
        let Some(text) = read(&self.0)? else { return Ok(Standby::default()) };
        let groups = text.lines().filter_map(|line| line.strip_prefix("group "));
        let is_for_all = text.lines().any(|line| line == "on");
        let standby = Standby { is_for_all, groups: groups.map(str::to_owned).collect() };
        let whole = Some(standby).filter(|standby| contents(standby) == text);
        whole.ok_or_else(|| StateError::Damaged { path: self.0.clone(), advice: ADVICE })
    }

    /// Returns the file's path and contents.
    pub fn file(&self, standby: &Standby) -> (String, Vec<u8>) {
        (self.0.to_string_lossy().into_owned(), contents(standby).into_bytes())
    }
}

fn contents(standby: &Standby) -> String {
    let all = if standby.is_for_all { "on" } else { "off" };
    let groups: String = standby.groups.iter().flat_map(|name| ["group ", name, "\n"]).collect();
    checked(&format!("lifesign standby, version 1\n{all}\n{groups}"))
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_torn_file_is_neither_on_nor_off() {
        let folder = Folder::new("standby");
        let standby = StandbyFile::new(&folder.path, "alpha");
        for (is_for_all, groups) in [(true, vec![]), (false, vec!["on".into(), "www".into()])] {
            let saved = Standby { is_for_all, groups };
            let (path, bytes) = standby.file(&saved);
            for len in 0..=bytes.len() {
                std::fs::write(&path, &bytes[..len]).unwrap();
                assert_eq!(standby.load().ok(), (len == bytes.len()).then(|| saved.clone()));
            }
        }
    }
}
