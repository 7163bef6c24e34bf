//! Copies the firmware to a Raspberry Pi Pico in boot mode, and waits until it runs.

mod drive;
pub mod error;
mod image;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::thread;

use lifesign_core::time::Duration;

pub use self::drive::Drive;
pub(crate) use self::error::FlashError;
use lifesign_os::clock;

/// How long a board may take to start, and udev to name it.
const START_TIMEOUT: Duration = Duration::from_millis(10_000);

/// Copies `image`, or else the installed one, to `drive`. Returns the serial device of the dongle.
/// `root` is where `/dev` is.
pub fn flash(root: &Path, drive: &Drive, image: Option<&Path>) -> Result<PathBuf, FlashError> {
    let (bytes, before) = (image::load(image)?, running(root));
    let mounted = drive.mount()?;
    let path = mounted.path().join("LIFESIGN.UF2");
    let mut file = File::create(&path).map_err(|error| FlashError::Open(path, error))?;
    // The board restarts after the last block, so a whole copy may end with an error too.
    let copied = file.write_all(&bytes).and_then(|()| file.sync_all());
    drop((file, mounted));
    let until = clock::now() + START_TIMEOUT;
    while !clock::now().has_reached(until) {
        if let Some(device) = running(root).into_iter().find(|it| !before.contains(it)) {
            return Ok(device);
        }
        thread::sleep(std::time::Duration::from_millis(50));
    }
    let drive = drive.path().to_owned();
    Err(match copied {
        Ok(()) => FlashError::NotStarted(drive),
        Err(error) => FlashError::Interrupted(drive, error),
    })
}

/// Returns the serial devices of the Picos that run the firmware.
pub(crate) fn running(root: &Path) -> Vec<PathBuf> {
    entries(&root.join("dev/serial/by-id")).into_iter().filter(|it| is_pico(it)).collect()
}

/// Returns whether udev has named `device` after the firmware's strings.
pub(crate) fn is_pico(device: &Path) -> bool {
    device
        .file_name()
        .is_some_and(|name| name.to_string_lossy().starts_with("usb-lifesign_dongle_"))
}

/// Returns what is in a directory, in order; nothing if there is no such directory.
fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

#[cfg(test)]
mod tests;
