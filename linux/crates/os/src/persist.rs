//! Files that are written whole: after a crash a file has its old or its new content, never a part
//! of each.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use super::error_text;

/// Replaces the contents of the file at `path`, and returns when they are on the disk.
///
/// A new file beside it is written, synchronised and renamed, and the directory synchronised. May
/// take as long as the disk does. The file is readable by its owner alone.
///
/// # Errors
///
/// What failed, with the file's name.
pub fn persist(path: &Path, contents: &[u8]) -> Result<(), String> {
    write_beside(path, contents).map_err(|error| format!("write {}: {error}", path.display()))
}

/// Does what [`persist`] does, and returns the error of the system.
pub fn write_beside(path: &Path, contents: &[u8]) -> io::Result<()> {
    let invalid = |reason| io::Error::new(io::ErrorKind::InvalidInput, reason);
    let name = path.file_name().ok_or_else(|| invalid("no file named"))?;
    let directory = path.parent().ok_or_else(|| invalid("no directory named"))?;
    if !path.is_absolute() {
        return Err(invalid("not an absolute path"));
    }
    let mut new_name = OsString::from(".");
    new_name.push(name);
    new_name.push(".new");
    let new_path = directory.join(new_name);
    write_new(&new_path, contents, 0o600)?;
    put_in_place(&new_path, path).inspect_err(|_| _ = fs::remove_file(&new_path))
}

/// Writes beside the file at `path` what is to take its place, for its owner alone. A full disk
/// shows here, before anything has changed.
///
/// # Errors
///
/// What failed, with the file's name.
pub fn prepare(path: &Path, contents: &[u8]) -> Result<(), String> {
    write_new(&with_ending(path, ".new"), contents, 0o600)
        .map_err(|error| format!("write {}: {}", path.display(), error_text(&error)))
}

/// Puts what was [prepared](prepare) into the place of the file at `path`, which stays beside it
/// with `.old` behind its name.
///
/// # Errors
///
/// What failed, with the file's name. The file is as it was.
pub fn install(path: &Path) -> Result<(), String> {
    let copied = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        read => read.and_then(|old| write_new(&with_ending(path, ".old"), &old, 0o600)),
    };
    copied
        .and_then(|()| put_in_place(&with_ending(path, ".new"), path))
        .map_err(|error| format!("install {}: {}", path.display(), error_text(&error)))
}

/// Writes a file to the disk, in place of what a crash has left at `path`, or nothing.
pub fn write_new(path: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    // What a crash has left behind, or what somebody has put there to be followed.
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
    let written = file.write_all(contents).and_then(|()| file.sync_all());
    written.inspect_err(|_| _ = fs::remove_file(path))
}

fn put_in_place(new: &Path, path: &Path) -> io::Result<()> {
    fs::rename(new, path)?;
    File::open(path.parent().unwrap_or_else(|| Path::new("/")))?.sync_all()
}

/// Returns `path` with more letters behind its name.
pub fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn contents_are_replaced_whole_and_nothing_is_left_beside() {
        let directory = Directory::new("replaced");
        let path = directory.0.join("tokens");
        persist(&path, b"a longer first version").unwrap();
        persist(&path, b"second").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"second");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(&directory.0).unwrap().count(), 1);
    }

    #[test]
    fn a_file_is_replaced_whole_and_the_old_one_stays_beside() {
        let directory = Directory::new("install");
        let path = directory.0.join("lifesign.toml");
        fs::write(&path, b"old \xff").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        prepare(&path, b"new").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"old \xff");
        install(&path).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        for file in [&path, &with_ending(&path, ".old")] {
            assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o600);
        }
        assert_eq!(fs::read(with_ending(&path, ".old")).unwrap(), b"old \xff");
        assert!(install(&path).is_err(), "there is no other one");
        assert_eq!(fs::read(&path).unwrap(), b"new");
    }

    #[test]
    fn what_a_crash_or_an_enemy_left_beside_is_not_written_through() {
        let directory = Directory::new("beside");
        let victim = directory.0.join("victim");
        fs::write(&victim, "unharmed").unwrap();
        symlink(&victim, directory.0.join(".tokens.new")).unwrap();
        persist(&directory.0.join("tokens"), b"ours").unwrap();
        assert_eq!(fs::read(&victim).unwrap(), b"unharmed");
    }

    #[test]
    fn failures_name_the_file_and_leave_the_old_contents() {
        let directory = Directory::new("failures");
        let missing = directory.0.join("missing/tokens");
        let said = persist(&missing, b"x").unwrap_err();
        assert!(said.contains("missing/tokens"), "{said}");
        for path in ["/", "relative", ""] {
            assert!(persist(Path::new(path), b"x").is_err(), "{path:?}");
        }
        // A directory cannot be replaced by a file: the last step fails, and cleans up.
        let taken = directory.0.join("taken");
        fs::create_dir(&taken).unwrap();
        assert!(persist(&taken, b"x").is_err());
        assert_eq!(fs::read_dir(&directory.0).unwrap().count(), 1);
    }

    struct Directory(PathBuf);

    impl Directory {
        fn new(name: &str) -> Self {
            let path = std::env::temp_dir().join(format!("persist-{name}-{}", std::process::id()));
            fs::create_dir(&path).unwrap();
            Self(path)
        }
    }

    impl Drop for Directory {
        fn drop(&mut self) {
            fs::remove_dir_all(&self.0).unwrap();
        }
    }
}
