//! What the kernel shows of a disk that is not opened.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::sys::stat::{major, minor};

/// A disk, or a partition.
pub(super) struct BlockDevice {
    /// Where `sys` and `proc` are.
    root: PathBuf,
    /// Its directory in sysfs.
    folder: PathBuf,
}

impl BlockDevice {
    pub(super) fn find(path: &Path) -> Option<Self> {
        let number = path.metadata().ok().filter(|it| it.file_type().is_block_device())?.rdev();
        let link = format!("/sys/dev/block/{}:{}", major(number), minor(number));
        Some(Self { root: "/".into(), folder: fs::canonicalize(link).ok()? })
    }

    /// Returns whether it or a partition is mounted, is swap, or belongs to LVM or the like. A
    /// program that has opened it exclusively does not show.
    pub(super) fn is_in_use(&self) -> bool {
        let [mounts, swaps] =
            ["proc/self/mountinfo", "proc/swaps"].map(|it| text(&self.root.join(it)));
        // These name their devices even after a lazy unmount, or in another mount namespace.
        let mut systems = ["sys/fs/ext4", "sys/fs/xfs"].map(|it| self.root.join(it)).to_vec();
        systems.extend(entries(&self.root.join("sys/fs/btrfs")).map(|it| it.join("devices")));
        let partitions = entries(&self.folder).filter(|it| it.join("partition").exists());
        let mapped = self.mapped_partitions();
        let whole = mapped.is_empty().then(|| self.folder.clone());
        partitions.chain(whole).chain(mapped.into_iter().map(|it| it.folder)).any(|part| {
            let (number, name) = (text(&part.join("dev")), name(&part));
            entries(&part.join("holders")).next().is_some()
                || systems.iter().any(|system| system.join(&name).exists())
                || mounts.lines().any(|line| line.split(' ').nth(2) == Some(&number))
                || swaps.lines().any(|line| line.starts_with(&format!("/dev/{name} ")))
        })
    }

    /// Returns the devices that kpartx has made of its partitions, if nothing else holds it. They
    /// have claimed the disk, so whatever uses it claims one of them.
    pub(super) fn mapped_partitions(&self) -> Vec<Self> {
        let partition = |folder: PathBuf| {
            let is_one = text(&folder.join("dm/uuid")).starts_with("part");
            is_one.then(|| Self { root: self.root.clone(), folder })
        };
        let all: Option<_> = entries(&self.folder.join("holders")).map(partition).collect();
        all.unwrap_or_default()
    }

    /// Returns whether device-mapper provides it, as it does a multipath device.
    pub(super) fn is_mapped(&self) -> bool {
        self.folder.join("dm").exists()
    }

    /// Returns the identifier by which multipathd knows it.
    pub(super) fn wwid(&self) -> Option<String> {
        text(&self.folder.join("dm/uuid")).strip_prefix("mpath-").map(str::to_owned)
    }

    /// Returns the paths of a multipath device, or else the disk itself.
    pub(super) fn paths(&self) -> Vec<Self> {
        let own = (!self.is_mapped()).then(|| self.folder.clone());
        let all = entries(&self.folder.join("slaves")).chain(own);
        all.map(|folder| Self { root: self.root.clone(), folder }).collect()
    }

    /// Returns the name of the multipath device whose path it is.
    pub(super) fn map_above(&self) -> Option<String> {
        entries(&self.folder.join("holders")).next().map(|it| text(&it.join("dm/name")))
    }

    pub(super) fn name(&self) -> String {
        name(&self.folder)
    }

    /// Returns a name that a later device with the same name does not have.
    pub(super) fn unique_name(&self) -> String {
        format!("{}.{}", self.name(), self.folder.metadata().map_or(0, |it| it.ino()))
    }

    /// Returns whether the kernel sends commands to it.
    pub(super) fn is_running(&self) -> bool {
        text(&self.folder.join("device/state")) == "running"
    }

    /// Returns the file for its commands. That of the module `sg` lets a process end while its
    /// command hangs; the block device makes it wait until the kernel gives the path up.
    pub(super) fn node(&self) -> PathBuf {
        let node = |folder: &Path| self.root.join("dev").join(name(folder));
        let mut generic = entries(&self.folder.join("device/scsi_generic")).map(|it| node(&it));
        generic.find(|it| it.exists()).unwrap_or_else(|| node(&self.folder))
    }
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).trim().to_owned()
}

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    /// Returns a disk with one partition, on a machine that has these files besides.
    fn disk(files: &[(&str, &str)]) -> (BlockDevice, Folder) {
        let root = Folder::new("sysfs");
        let own = [("sdb/dev", "8:16"), ("sdb/sdb1/dev", "8:17"), ("sdb/sdb1/partition", "1")];
        for (name, text) in own.iter().chain(files) {
            let path = root.path.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        }
        (BlockDevice { root: root.path.clone(), folder: root.path.join("sdb") }, root)
    }

    #[test]
    fn each_use_of_the_disk_or_of_a_partition_is_seen() {
        for (name, text, is_in_use) in [
            ("proc/self/mountinfo", "3 2 8:16 / /mnt ro", true),
            ("proc/self/mountinfo", "3 2 8:160 / /mnt ro", false),
            ("proc/swaps", "/dev/sdb1   partition", true),
            ("proc/swaps", "/dev/sdba   partition", false),
            ("sdb/sdb1/holders/dm-0", "", true),
            ("sys/fs/xfs/sdb1", "", true),
            ("sys/fs/btrfs/1234/devices/sdb", "", true),
        ] {
            assert_eq!(disk(&[(name, text)]).0.is_in_use(), is_in_use, "{name}: {text}");
        }
    }

    #[test]
    fn the_partitions_of_a_multipath_device_are_no_use_of_it_until_they_are_used() {
        for (name, text, is_in_use) in [
            ("sdb/holders/dm-2/dm/uuid", "part2-mpath-36", false),
            ("sdb/holders/dm-2/dm/uuid", "LVM-abc", true),
            ("sdb/holders/dm-1/holders/dm-2", "", true),
            ("sys/fs/xfs/dm-1", "", true),
        ] {
            let files = [("sdb/holders/dm-1/dm/uuid", "part1-mpath-36"), (name, text)];
            assert_eq!(disk(&files).0.is_in_use(), is_in_use, "{name}: {text}");
        }
    }

    #[test]
    fn a_multipath_device_has_the_paths_below_it_and_any_other_disk_is_its_own() {
        let paths = |files: &[_]| {
            let (disk, _root) = disk(files);
            Vec::from_iter(disk.paths().iter().map(|it| (it.name(), it.is_running())))
        };
        for (state, is_running) in [("running", true), ("transport-offline", false)] {
            let files = [("sdb/dm/uuid", "mpath-36"), ("sdb/slaves/sdc/device/state", state)];
            assert_eq!(paths(&files), [("sdc".to_owned(), is_running)]);
        }
        assert_eq!(paths(&[("sdb/dm/uuid", "mpath-36")]), []);
        assert_eq!(paths(&[("sdb/device/state", "running")]), [("sdb".to_owned(), true)]);
    }
}
