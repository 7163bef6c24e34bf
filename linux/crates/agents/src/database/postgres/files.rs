//! Operations on files that are safe to repeat.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use lifesign_os::persist::{with_ending, write_new};
use nix::unistd::syncfs;

use super::error::{At, Result};

/// Returns the text of a file, whose comments may be in any encoding.
pub(super) fn text(path: &Path) -> Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(path).at(path)?).into_owned())
}

/// Returns the text of a file, unless it is missing. One that cannot be read is an error.
pub(super) fn text_if_any(path: &Path) -> Result<Option<String>> {
    path.try_exists().at(path)?.then(|| text(path)).transpose()
}

/// Returns what is in a directory, sorted. One that is missing is empty.
pub(super) fn entries(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.at(directory)?,
    };
    let mut paths = entries.map(|it| Ok(it.at(directory)?.path())).collect::<Result<Vec<_>>>()?;
    paths.retain(|path| !path.ends_with("lost+found"));
    paths.sort_unstable();
    Ok(paths)
}

pub(super) fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Gives a file these contents, all at once and durably. Returns whether that has changed it.
pub(super) fn write(path: &Path, contents: impl AsRef<[u8]>) -> Result<bool> {
    if fs::read(path).is_ok_and(|old| old == contents.as_ref()) {
        return Ok(false);
    }
    let path = &path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mode = path.metadata().map_or(0o600, |old| old.permissions().mode());
    let new = with_ending(path, ".new");
    write_new(&new, contents.as_ref(), mode).at(path)?;
    rename(&new, path).map(|()| true)
}

/// Returns the contents of a file without the lines that are `unwanted`.
pub(super) fn without_lines(path: &Path, unwanted: impl Fn(&str) -> bool) -> Result<Vec<u8>> {
    let old = fs::read(path).at(path)?;
    let lines = old.split_inclusive(|byte| *byte == b'\n');
    Ok(lines.filter(|line| !unwanted(&String::from_utf8_lossy(line))).flatten().copied().collect())
}

pub(super) fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).at(from)?;
    sync_parent(to)
}

/// Removes a file, a link or a whole directory durably, if it is there.
pub(super) fn remove(path: &Path) -> Result<()> {
    match path.symlink_metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Ok(it) if it.is_dir() => fs::remove_dir_all(path).at(path)?,
        _ => fs::remove_file(path).at(path)?,
    }
    sync_parent(path)
}

/// Makes all of a file system durable.
pub(super) fn sync(place: &Path) -> Result<()> {
    syncfs(File::open(place).at(place)?).at(place)
}

pub(super) fn sync_parent(path: &Path) -> Result<()> {
    File::open(path.parent().unwrap_or(path)).and_then(|parent| parent.sync_all()).at(path)
}

/// Returns the bytes in and below `path`, links followed.
pub(super) fn size(path: &Path) -> u64 {
    match path.metadata() {
        Ok(it) if it.is_dir() => entries(path).iter().flatten().map(|it| size(it)).sum(),
        other => other.map_or(0, |it| it.len()),
    }
}
