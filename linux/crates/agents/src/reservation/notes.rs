//! What the commands for one disk tell each other of its paths, until the machine restarts.

use std::fs;
use std::path::{Path, PathBuf};

use lifesign_node::reservation::{Fault, Key, PathState};

use super::suspension;
use super::sysfs::BlockDevice;

/// The rule for udev knows this folder, and [`KEY`].
const FOLDER: &str = "/run/lifesign/disks";
/// A file with the key, from a start until the stop.
const KEY: &str = "key";
/// A file with the number of paths, from the failure of one until all work. The kernel removes a
/// path of Fibre Channel that stays down.
const COUNT: &str = "paths";
/// What the file of a path has in place of its key.
const SUSPENDED: &str = "suspended";

pub(super) struct Notes(PathBuf);

impl Notes {
    pub(super) fn of(disk: &BlockDevice) -> Self {
        Self::of_wwid(&disk.wwid().unwrap_or_else(|| disk.name()))
    }

    pub(super) fn of_wwid(wwid: &str) -> Self {
        Self(Path::new(FOLDER).join(wwid.replace('/', "_")))
    }

    pub(super) fn key(&self) -> Option<Key> {
        self.read(KEY).parse().ok().map(Key)
    }

    pub(super) fn state(&self, path: &BlockDevice) -> PathState {
        match &*self.read(&path.unique_name()) {
            SUSPENDED => PathState::Suspended,
            key => key.parse().map(|key| PathState::Registered(Key(key))).unwrap_or_default(),
        }
    }

    /// No path is suspended without its note, by which it is resumed later.
    pub(super) fn set_state(&self, path: &BlockDevice, state: PathState) -> Result<(), Fault> {
        let name = path.unique_name();
        if state == PathState::Suspended {
            return self.write(&name, SUSPENDED).and_then(|()| suspension::suspend(path));
        } else if self.state(path) == PathState::Suspended {
            match suspension::resume(path) {
                // Then the note was all that had happened.
                Err(Fault::NoSuspension) => {}
                resumed => resumed?,
            }
        }
        let PathState::Registered(Key(key)) = state else {
            self.remove(&name);
            return Ok(());
        };
        [KEY, &name].into_iter().try_for_each(|file| self.write(file, &key.to_string()))
    }

    /// Gives all paths back to multipathd. If that does not answer, the next start does.
    pub(super) fn clear(&self, disk: &BlockDevice) {
        self.remove(KEY);
        let _ = disk.paths().iter().try_for_each(|path| self.set_state(path, PathState::Unknown));
    }

    pub(super) fn expect_paths(&self, count: usize) {
        if self.read(COUNT).parse().unwrap_or(0) < count {
            let _next_time = self.write(COUNT, &count.to_string());
        }
    }

    /// Returns the file that expects more than `count` paths, or else removes it.
    pub(super) fn missing_paths(&self, count: usize) -> Option<PathBuf> {
        if self.read(COUNT).parse().unwrap_or(0) > count {
            return Some(self.0.join(COUNT));
        }
        self.remove(COUNT);
        None
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.join(name)).unwrap_or_default()
    }

    /// A command can be killed at any moment, so a note that is right is not written again.
    fn write(&self, name: &str, text: &str) -> Result<(), Fault> {
        if self.read(name) == text {
            return Ok(());
        }
        let written = fs::create_dir_all(&self.0).and_then(|()| fs::write(self.0.join(name), text));
        written.map_err(|error| Fault::System(error.raw_os_error().unwrap_or(libc::EIO)))
    }

    fn remove(&self, name: &str) {
        let _absent = fs::remove_file(self.0.join(name));
    }
}
