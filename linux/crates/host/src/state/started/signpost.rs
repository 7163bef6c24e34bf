//! Where the last daemon of this node has kept its record. That moves with the key `control`.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{self, Path, PathBuf};

use lifesign_os::persist::write_beside;
use serde::{Deserialize, Serialize};

use super::{FOLDER, Record};

/// The file in `state_dir` that says so.
#[derive(Debug)]
pub struct Signpost(PathBuf);

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Place {
    folder: PathBuf,
    /// A network namespace has one daemon. In another one, this is a copy of the `state_dir`.
    network: u64,
}

impl Place {
    fn of(record: &Record) -> Option<Self> {
        let network = fs::metadata("/proc/self/ns/net").ok()?.ino();
        Some(Self { folder: path::absolute(&record.folder).ok()?, network })
    }
}

impl Signpost {
    pub fn new(state_dir: &Path, node: &str) -> Self {
        Self(state_dir.join(format!("{node}.signpost")))
    }

    /// Returns the record of the last daemon, if that is not the `present` one.
    pub fn former(&self, present: &Record) -> Option<Record> {
        let (was, is) = (self.read()?, Place::of(present)?);
        // Loading a record deletes the other files in its folder.
        let is_record = was.folder.as_os_str().as_encoded_bytes().ends_with(FOLDER.as_bytes());
        (is_record && was.network == is.network && was.folder != is.folder)
            .then(|| Record { folder: was.folder, boot: present.boot.clone() })
    }

    /// Has it point to `record`. A full `state_dir` must not keep a daemon from starting.
    pub fn point_to(&self, record: &Record) {
        let place = Place::of(record).filter(|place| self.read().as_ref() != Some(place));
        let text = place.and_then(|place| serde_json::to_vec(&place).ok());
        if let Some((text, path)) = text.zip(path::absolute(&self.0).ok()) {
            let _next_start = write_beside(&path, &text);
        }
    }

    fn read(&self) -> Option<Place> {
        serde_json::from_slice(&fs::read(&self.0).ok()?).ok()
    }
}
