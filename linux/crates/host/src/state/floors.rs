//! The [floors](lifesign_core::floor) of a voter and the stamps of a server's replicas, on disk.
//!
//! Each file has a line for each group: the hash of its name, and the value in JSON. To remove one
//! is safe: the voter then knows no floor, and the replica is stale. To restore an old one is not.

use std::path::{Path, PathBuf};

use lifesign_core::floor::{GroupName, Mark};
use lifesign_node::stamp::Stamp;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::tokens::{StateError, checked, read};

const ADVICE: &str = "remove it and start again; the holder of each group fills it again";

/// What such a file has for each group.
pub trait Value: Serialize + DeserializeOwned {
    /// How the name of the file ends.
    const KIND: &str;
}

impl Value for Mark {
    const KIND: &str = "floors";
}

impl Value for Stamp {
    const KIND: &str = "stamps";
}

/// Both files of one member.
#[derive(Debug)]
pub struct FloorFiles {
    state: PathBuf,
    member: String,
}

impl FloorFiles {
    pub fn new(state: &Path, member: &str) -> Self {
        Self { state: state.to_owned(), member: member.to_owned() }
    }

    pub fn load<T: Value>(&self) -> Result<Vec<(GroupName, T)>, StateError> {
        let path = self.path::<T>();
        let Some(text) = read(&path)? else { return Ok(Vec::new()) };
        let entries = text.lines().filter_map(|line| {
            let (name, value) = line.split_once(' ')?;
            Some((u32::from_str_radix(name, 16).ok()?.into(), serde_json::from_str(value).ok()?))
        });
        let whole = Some(entries.collect::<Vec<_>>()).filter(|entries| contents(entries) == text);
        whole.ok_or(StateError::Damaged { path, advice: ADVICE })
    }

    /// Returns the path and the contents of the file with these entries.
    pub fn file<T: Value>(&self, entries: &[(GroupName, T)]) -> (String, Vec<u8>) {
        (self.path::<T>().to_string_lossy().into_owned(), contents(entries).into_bytes())
    }

    fn path<T: Value>(&self) -> PathBuf {
        self.state.join(format!("{}.{}", self.member, T::KIND))
    }
}

fn contents<T: Value>(entries: &[(GroupName, T)]) -> String {
    let lines = entries.iter().map(|(name, value)| {
        // Numbers always have a form in JSON.
        format!("{:08x} {}\n", u32::from(*name), serde_json::to_string(value).unwrap_or_default())
    });
    checked(&format!("lifesign {}, version 1\n{}", T::KIND, lines.collect::<Vec<_>>().concat()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_test_runner::files::Folder;

    use super::*;

    fn loads<T: Value>(line: &str) {
        let folder = Folder::new(T::KIND);
        let files = FloorFiles::new(&folder.path, "alpha");
        assert!(files.load::<T>().unwrap().is_empty());
        let text = checked(&format!("lifesign {}, version 1\n0000002a {line}\n", T::KIND));
        fs::write(files.path::<T>(), &text).unwrap();
        assert_eq!(files.load::<T>().unwrap()[0].0, 42.into());
        for damaged in [&text.replace("77", "76"), &text[..text.len() - 15], ""] {
            fs::write(files.path::<T>(), damaged).unwrap();
            assert!(matches!(files.load::<T>(), Err(StateError::Damaged { .. })), "{damaged}");
        }
    }

    #[test]
    fn version_1_is_read_whole_or_not_at_all() {
        let mark = r#"{"era":0,"token":77,"count":2}"#;
        loads::<Mark>(mark);
        loads::<Stamp>(&format!(
            r#"{{"mark":{mark},"copy":5,"score":0,"epoch":1,"source":"Granted"}}"#
        ));
    }
}
