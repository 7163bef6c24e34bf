//! Several new files, of which all are written or none.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use lifesign_os::error_text;
use lifesign_os::persist::{with_ending, write_new};
use nix::unistd::{AccessFlags, access};

/// A file to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NewFile {
    /// Where.
    pub(super) path: PathBuf,
    /// What.
    pub(super) text: String,
    /// Who may read it.
    pub(super) mode: u32,
    /// Whether it may take the place of another file.
    pub(super) may_replace: bool,
}

/// Says beforehand why files could not be written.
///
/// # Errors
/// One of them is there already and may not be replaced, or this user may not write there.
pub(super) fn expect_room(paths: &[&Path], may_replace: bool) -> Result<(), String> {
    for path in paths {
        if !may_replace && path.symlink_metadata().is_ok() {
            return Err(exists(path));
        }
        let folder = path.ancestors().skip(1).find(|folder| folder.is_dir());
        let folder = folder.unwrap_or_else(|| Path::new("."));
        access(folder, AccessFlags::W_OK).map_err(|errno| {
            let why = error_text(&errno.into());
            format!("write {}: {why}; run this command as root", path.display())
        })?;
    }
    Ok(())
}

fn exists(path: &Path) -> String {
    let path = path.display();
    format!("{path}: file exists; --force replaces it, and keeps the old one as {path}.old")
}

/// Writes all files, and the folders that they need, and returns their names. What is replaced
/// stays beside, with `.old` behind its name.
///
/// # Errors
/// What failed, with the file's name. Everything is as it was.
pub(super) fn write_all(files: &[NewFile]) -> Result<String, String> {
    let failed = |file: &NewFile, error: &io::Error| match error.kind() {
        io::ErrorKind::AlreadyExists => exists(&file.path),
        _ => format!("write {}: {}", file.path.display(), error_text(error)),
    };
    let mut changes = Changes::default();
    for file in files {
        changes.draft(file).map_err(|error| failed(file, &error))?;
    }
    for file in files {
        changes.place(&file.path, file.may_replace).map_err(|error| failed(file, &error))?;
    }
    changes.is_complete = true;
    let names: Vec<String> = files.iter().map(|file| file.path.display().to_string()).collect();
    Ok(names.join(", "))
}

/// Writes a new text into a file that was written before, in one step.
///
/// # Errors
/// What failed, with the file's name. The file is as it was.
pub(super) fn rewrite(path: &Path, text: &str, mode: u32) -> Result<(), String> {
    let draft = with_ending(path, ".new");
    write_new(&draft, text.as_bytes(), mode)
        .and_then(|()| fs::rename(&draft, path))
        .map_err(|error| format!("write {}: {}", path.display(), error_text(&error)))
}

/// What has been done so far. All of it is undone unless it is complete.
#[derive(Debug, Default)]
struct Changes {
    folders: Vec<PathBuf>,
    drafts: Vec<PathBuf>,
    /// The files in their places, and whether each has replaced another.
    placed: Vec<(PathBuf, bool)>,
    is_complete: bool,
}

impl Changes {
    /// Writes a file beside its place, where a full disk shows.
    fn draft(&mut self, file: &NewFile) -> io::Result<()> {
        let missing = file.path.ancestors().skip(1).take_while(|folder| !folder.exists());
        let missing: Vec<&Path> = missing.filter(|it| !it.as_os_str().is_empty()).collect();
        for folder in missing.into_iter().rev() {
            DirBuilder::new().mode(0o700).create(folder)?;
            self.folders.push(folder.to_owned());
        }
        let draft = with_ending(&file.path, ".new");
        write_new(&draft, file.text.as_bytes(), file.mode)?;
        self.drafts.push(draft);
        Ok(())
    }

    /// Puts a draft into its place.
    fn place(&mut self, path: &Path, may_replace: bool) -> io::Result<()> {
        let (draft, old) = (with_ending(path, ".new"), with_ending(path, ".old"));
        let has_old = may_replace && path.symlink_metadata().is_ok();
        if has_old {
            match fs::remove_file(&old) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
            fs::hard_link(path, &old)?;
            fs::rename(&draft, path)?;
        } else {
            // Unlike a rename, it never replaces what somebody else has put there meanwhile.
            fs::hard_link(&draft, path)?;
        }
        self.placed.push((path.to_owned(), has_old));
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
        File::open(folder.unwrap_or_else(|| Path::new(".")))?.sync_all()
    }
}

impl Drop for Changes {
    /// What cannot be undone stays: the error that led here has been told.
    fn drop(&mut self) {
        for draft in &self.drafts {
            let _ = fs::remove_file(draft);
        }
        if self.is_complete {
            return;
        }
        for (path, has_old) in self.placed.iter().rev() {
            let _ = match has_old {
                true => fs::rename(with_ending(path, ".old"), path),
                false => fs::remove_file(path),
            };
        }
        for folder in self.folders.iter().rev() {
            let _ = fs::remove_dir(folder);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use lifesign_test_runner::files::Folder;

    use super::*;

    fn files(folder: &Folder, text: &str, may_replace: bool) -> [NewFile; 2] {
        [("key/key", 0o600), ("lifesign.toml", 0o644)].map(|(name, mode)| NewFile {
            path: folder.path.join(name),
            text: text.to_owned(),
            mode,
            may_replace,
        })
    }

    /// Returns the names of all files in a folder.
    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn all_are_written_or_none() {
        let folder = Folder::new("init-files");
        let new = files(&folder, "new", false);
        fs::write(&new[1].path, "old").unwrap();
        let why = write_all(&new).unwrap_err();
        assert!(why.contains("lifesign.toml: file exists; --force replaces it"), "{why}");
        assert_eq!(names(&folder.path), ["lifesign.toml"]);
        assert_eq!(fs::read_to_string(&new[1].path).unwrap(), "old");
        fs::remove_file(&new[1].path).unwrap();
        write_all(&new).unwrap();
        for file in &new {
            assert_eq!(fs::read_to_string(&file.path).unwrap(), "new");
            let mode = fs::metadata(&file.path).unwrap().permissions().mode();
            assert_eq!(mode & 0o777, file.mode & !0o022);
        }
        assert_eq!(names(&folder.path), ["key", "lifesign.toml"]);
    }

    #[test]
    fn what_is_replaced_stays_beside_and_comes_back_after_a_failure() {
        let folder = Folder::new("init-force");
        write_all(&files(&folder, "old", false)).unwrap();
        let mut new = files(&folder, "new", true);
        // A folder cannot be replaced by a file.
        new[1].path = folder.path.join("folder");
        fs::create_dir(&new[1].path).unwrap();
        write_all(&new).unwrap_err();
        assert_eq!(fs::read_to_string(&new[0].path).unwrap(), "old");
        write_all(&files(&folder, "new", true)).unwrap();
        assert_eq!(fs::read_to_string(&new[0].path).unwrap(), "new");
        assert_eq!(names(&folder.path.join("key")), ["key", "key.old"]);
        assert_eq!(fs::read_to_string(with_ending(&new[0].path, ".old")).unwrap(), "old");
    }

    #[test]
    fn what_would_fail_is_said_before_anybody_is_asked() {
        let folder = Folder::new("init-room");
        let new = files(&folder, "new", false);
        let paths = [&*new[0].path, &*new[1].path];
        assert_eq!(expect_room(&paths, false), Ok(()));
        fs::write(&new[1].path, "old").unwrap();
        assert!(expect_room(&paths, false).unwrap_err().contains("file exists"));
        assert_eq!(expect_room(&paths, true), Ok(()));
        let why = expect_room(&[Path::new("/proc/1/x/y")], false).unwrap_err();
        assert!(why.starts_with("write /proc/1/x/y: "), "{why}");
    }
}
