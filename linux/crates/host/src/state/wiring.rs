//! Which dongle and which machine are at the two ends of each reset line, on disk.
//!
//! The [test](super::tested_lines) of a line is kept by a node's name, and holds only while both
//! ends are the same. An end that is not noted yet is taken for the one that was tested.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::tokens::{StateError, checked, read};

const HEAD: &str = "lifesign ends of reset lines, version 1\n";
const ADVICE: &str = "test the reset lines again";
/// What identifies a machine, the hardware first. Its installation may move to other hardware.
const IDENTIFIERS: [&str; 3] =
    ["/sys/class/dmi/id/product_uuid", "/proc/device-tree/serial-number", "/etc/machine-id"];

/// What tells a machine, or one provisioning of a dongle, from all others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity(pub [u8; 8]);

impl Identity {
    /// Returns that of this machine, if it has one. It reveals no identifier.
    pub fn of_this_machine() -> Option<Self> {
        let read = |path| fs::read(path).ok().filter(|bytes| !bytes.trim_ascii().is_empty());
        let identifier = IDENTIFIERS.into_iter().find_map(read)?;
        let hash = Sha256::digest([HEAD.as_bytes(), identifier.trim_ascii()].concat());
        hash.first_chunk().copied().map(Self)
    }
}

/// What is known of the ends of one line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ends {
    pub dongle: Option<Identity>,
    pub machine: Option<Identity>,
    /// Whether the node remembers the cluster. One that no longer does has a new `state_dir`.
    pub has_state: Option<bool>,
}

impl Ends {
    /// Takes in what is `seen` now, and returns whether an end has been replaced.
    pub fn update(&mut self, seen: Self) -> bool {
        let differs =
            |old: Option<Identity>, new| old.zip(new).is_some_and(|(old, new)| old != new);
        let is_replaced = differs(self.dongle, seen.dongle)
            || differs(self.machine, seen.machine)
            || (self.has_state, seen.has_state) == (Some(true), Some(false));
        *self = Self {
            dongle: seen.dongle.or(self.dongle),
            machine: seen.machine.or(self.machine),
            has_state: seen.has_state.or(self.has_state),
        };
        is_replaced
    }
}

/// The ends of each line, by the name of the node that it resets.
pub type Lines = BTreeMap<String, Ends>;

/// Where one node keeps them.
#[derive(Debug)]
pub struct WiringFile {
    path: PathBuf,
}

impl WiringFile {
    pub fn new(state: &Path, node: &str) -> Self {
        Self { path: state.join(format!("{node}.wiring")) }
    }

    pub fn load(&self) -> Result<Lines, StateError> {
        let Some(text) = read(&self.path)? else { return Ok(Lines::new()) };
        let lines = text.lines().nth(1).and_then(|line| serde_json::from_str(line).ok());
        let whole = lines.filter(|lines| contents(lines) == text);
        whole.ok_or_else(|| StateError::Damaged { path: self.path.clone(), advice: ADVICE })
    }

    /// Returns the path and the contents of the file with these lines.
    pub fn file(&self, lines: &Lines) -> (String, Vec<u8>) {
        (self.path.to_string_lossy().into_owned(), contents(lines).into_bytes())
    }
}

fn contents(lines: &Lines) -> String {
    // Names and numbers always have a form in JSON.
    checked(&format!("{HEAD}{}\n", serde_json::to_string(lines).unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn another_dongle_machine_or_state_is_noticed_once_and_silence_never() {
        let [one, other] = [1, 2].map(|byte| Some(Identity([byte; 8])));
        let first = Ends { dongle: one, machine: one, has_state: Some(true) };
        for (seen, is_replaced) in [
            (first, false),
            (Ends { dongle: other, ..first }, true),
            (Ends { machine: other, ..first }, true),
            (Ends { has_state: Some(false), ..first }, true),
        ] {
            let mut ends = Ends::default();
            let noticed = [first, Ends::default(), seen, seen].map(|seen| ends.update(seen));
            assert_eq!(noticed, [false, false, is_replaced, false], "{seen:?}");
        }
    }

    #[test]
    fn version_1_is_read_whole_or_not_at_all() {
        let folder = Folder::new("wiring");
        let file = WiringFile::new(&folder.path, "alpha");
        let line = r#"{"beta":{"dongle":[7,7,7,7,7,7,7,7],"machine":null,"has_state":true}}"#;
        let text = checked(&format!("lifesign ends of reset lines, version 1\n{line}\n"));
        fs::write(&file.path, &text).unwrap();
        assert_eq!(file.load().unwrap()["beta"].dongle, Some(Identity([7; 8])));
        fs::write(&file.path, text.replace("[7", "[6")).unwrap();
        assert!(matches!(file.load(), Err(StateError::Damaged { .. })));
    }
}
