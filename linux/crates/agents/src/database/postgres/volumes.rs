//! Tells data whose volume is not mounted from data that is gone.
//!
//! A file in lifesign's state directory says that this node has had the data, and below which mount
//! points. Our own directory cannot: it may be on the same volume.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::error::{Error, Result, VolumeError};
use super::instance::Instance;
use super::{Request, data, files};

/// What that file has.
#[derive(Debug, Serialize, Deserialize)]
struct Record {
    /// `data_directory`, as it is written.
    directory: String,
    /// Those of the data directory, of its WAL and of its tablespaces.
    mount_points: BTreeSet<PathBuf>,
}

/// What this machine has now.
#[derive(Debug)]
struct Found<'f> {
    directory: &'f str,
    /// An empty directory counts only beside ours: whoever empties it for a new copy leaves that.
    exists: bool,
    mount_points: BTreeSet<PathBuf>,
}

impl<'f> Found<'f> {
    fn read(instance: &'f Instance) -> Result<Self> {
        // First, because it triggers an automount.
        let is_there = instance.data.join(".").is_dir();
        let exists = is_there && (instance.own.is_dir() || !data::is_vacant(instance));
        let mount_points = mount_points(&files::text(Path::new("/proc/self/mountinfo"))?);
        let directory = instance.config.get("data_directory").unwrap_or_default();
        Ok(Self { directory, exists, mount_points })
    }

    /// `is_stamped` shows that there was data where an earlier release has left no record.
    fn compare(&self, record: Option<&Record>, is_stamped: bool, file: &Path) -> Result<()> {
        let same = record.filter(|record| record.directory == self.directory);
        if let Some(point) =
            same.and_then(|it| it.mount_points.difference(&self.mount_points).next())
        {
            return Err(Error::Volume(VolumeError::Unmounted {
                point: point.clone(),
                record: file.into(),
            }));
        }
        if !self.exists && (record.is_some() || is_stamped) {
            return Err(Error::Volume(VolumeError::Missing(self.directory.into())));
        }
        Ok(())
    }
}

/// Fails if the data that this node has had is not in its place.
pub(super) fn check(instance: &Instance, request: &Request) -> Result<()> {
    let Some(file) = request.state_file("volumes") else { return Ok(()) };
    let found = Found::read(instance)?;
    let file = former_file(&file, &request.node, found.directory)?.unwrap_or(file);
    let record = file.exists().then(|| read(&file)).transpose()?;
    let is_stamped = record.is_none() && request.may_be_stamped();
    found.compare(record.as_ref(), is_stamped, &file)
}

fn read(file: &Path) -> Result<Record> {
    serde_json::from_str(&files::text(file)?)
        .map_err(|_| Error::Volume(VolumeError::Damaged { record: file.into() }))
}

/// Returns the record of this `directory` under another group's name, if `file` is missing.
fn former_file(file: &Path, node: &str, directory: &str) -> Result<Option<PathBuf>> {
    let Some(folder) = file.parent().filter(|_| !file.exists() && !directory.is_empty()) else {
        return Ok(None);
    };
    let is_it = |path: &PathBuf| {
        let name = files::name(path).strip_prefix(node).filter(|rest| rest.starts_with('.'));
        name.is_some_and(|name| name.ends_with(".volumes"))
            && read(path).is_ok_and(|record| record.directory == directory)
    };
    Ok(files::entries(folder)?.into_iter().find(is_it))
}

/// Records where the data is, if there is any. Only after [`check`] has passed, and as root.
pub(super) fn record(instance: &Instance, request: &Request) -> Result<()> {
    let Some(file) = request.state_file("volumes").filter(|_| !data::is_vacant(instance)) else {
        return Ok(());
    };
    let found = Found::read(instance)?;
    if let Some(former) = former_file(&file, &request.node, found.directory)? {
        files::rename(&former, &file)?;
    }
    let mut places = files::entries(&instance.data.join("pg_tblspc"))?;
    places.extend([instance.data.clone(), instance.data.join("pg_wal")]);
    // Of the mount points above a path, the deepest sorts last.
    let below = |place: PathBuf| found.mount_points.iter().rfind(|it| place.starts_with(it));
    let used = places.iter().filter_map(|place| below(place.canonicalize().ok()?));
    let record =
        Record { directory: found.directory.to_owned(), mount_points: used.cloned().collect() };
    // These paths were read as UTF-8, so they have a form in JSON.
    files::write(&file, serde_json::to_vec(&record).unwrap_or_default()).map(drop)
}

/// Reads `/proc/self/mountinfo`. An `autofs` only waits for the real file system.
fn mount_points(table: &str) -> BTreeSet<PathBuf> {
    const ESCAPES: [(&str, &str); 4] =
        [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    let real = table.lines().filter(|line| !line.contains(" - autofs "));
    let points = real.filter_map(|line| line.split(' ').nth(4)).map(str::to_owned);
    points.map(|it| ESCAPES.iter().fold(it, |it, (from, to)| it.replace(from, to)).into()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOT: &str = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:9 / /a\\040b rw - autofs a rw\n";
    const VOLUME: &str = "3 2 8:16 / /a\\040b rw - xfs /dev/sdb rw\n";

    fn compare(table: &str, exists: bool, had: Option<&str>, is_stamped: bool) -> Result<()> {
        let record = had.map(|directory| Record {
            directory: directory.to_owned(),
            mount_points: ["/a b".into()].into(),
        });
        let found = Found { directory: "/a b/main", exists, mount_points: mount_points(table) };
        found.compare(record.as_ref(), is_stamped, Path::new("/record"))
    }

    #[test]
    fn a_directory_below_an_empty_mount_point_is_not_the_data() {
        let had = Some("/a b/main");
        for exists in [false, true] {
            assert!(matches!(
                compare(ROOT, exists, had, false),
                Err(Error::Volume(VolumeError::Unmounted { .. }))
            ));
        }
        compare(&[ROOT, VOLUME].concat(), true, had, false).unwrap();
        compare(ROOT, true, Some("/a b/earlier"), false).unwrap();
    }

    #[test]
    fn a_record_is_found_under_the_former_name_of_its_group() {
        let folder = lifesign_test_runner::files::Folder::new("volumes");
        let [old, new] = ["db", "shop"].map(|group| folder.path.join(format!("a.{group}.volumes")));
        files::write(&old, r#"{"directory":"/main","mount_points":[]}"#).unwrap();
        let found = |node, directory| former_file(&new, node, directory).unwrap();
        assert_eq!(
            [found("a", "/main"), found("a", "/other"), found("b", "/main")],
            [Some(old), None, None]
        );
    }

    #[test]
    fn a_directory_may_be_missing_only_where_there_never_was_one() {
        let table = [ROOT, VOLUME].concat();
        for (had, is_stamped) in [(Some("/a b/main"), false), (None, true)] {
            assert!(matches!(
                compare(&table, false, had, is_stamped),
                Err(Error::Volume(VolumeError::Missing(_)))
            ));
        }
        compare(&table, false, None, false).unwrap();
    }
}
