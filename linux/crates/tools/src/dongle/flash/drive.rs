//! The drive that a Pico is in boot mode. A desktop mounts it by itself; a server does not.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::unistd::mkdtemp;

use super::{FlashError, entries, running};

/// The drive's label, and the id of the board in the file [`INFO`] on it.
const BOARD: &str = "RPI-RP2";
const INFO: &str = "INFO_UF2.TXT";
const RASPBERRY_PI: &str = "2e8a";
/// Its products that are a Pico with a program: a debug probe, Python, the C library.
const PROGRAMS: [&str; 6] = ["0004", "0005", "0009", "000a", "000b", "000c"];

/// A drive that may be a board's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Drive {
    Directory(PathBuf),
    Device(PathBuf),
}

/// The files of a drive. One that was mounted for this is unmounted when this is dropped.
#[derive(Debug)]
pub(super) struct Mounted {
    path: PathBuf,
    is_own: bool,
}

impl Drive {
    pub fn at(path: PathBuf) -> Self {
        let is_device = fs::metadata(&path).is_ok_and(|it| it.file_type().is_block_device());
        if is_device { Self::Device(path) } else { Self::Directory(path) }
    }

    /// Finds the only board in boot mode. `root` is where `/proc`, `/sys` and `/dev` are.
    pub fn find(root: &Path) -> Result<Self, FlashError> {
        let table = fs::read(root.join("proc/self/mounts")).unwrap_or_default();
        let (mut drives, mut devices) = (Vec::new(), Vec::new());
        for line in String::from_utf8_lossy(&table).lines() {
            let [source, at, kind, ..] = line.split(' ').collect::<Vec<_>>()[..] else { continue };
            // A look at other file systems could wait for a server.
            let may_be = matches!(kind, "vfat" | "msdos") || at.contains(BOARD);
            let (at, device) =
                (PathBuf::from(at.replace("\\040", " ")), source.strip_prefix("/dev/"));
            let device = device.map(|name| root.join("dev").join(name));
            // A mount outlives a board that has restarted, and one drive may have several.
            let is_new = device.as_ref().is_none_or(|it| it.exists() && !devices.contains(it));
            if may_be && is_new && at.join(INFO).is_file() {
                drives.push(Self::Directory(at));
                devices.extend(device);
            }
        }
        drives.extend(partitions(root).filter(|it| !devices.contains(it)).map(Self::Device));
        match <[Self; 1]>::try_from(drives) {
            Ok([only]) => Ok(only),
            Err(none) if none.is_empty() => Err(absence(root)),
            Err(all) => {
                Err(FlashError::SeveralBoards(all.iter().map(|it| it.path().into()).collect()))
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        let (Self::Directory(path) | Self::Device(path)) = self;
        path
    }

    /// Returns its files, if they are those of an RP2040.
    pub(super) fn mount(&self) -> Result<Mounted, FlashError> {
        let mounted = match self {
            Self::Directory(path) => Mounted { path: path.clone(), is_own: false },
            Self::Device(device) => {
                let failed = |errno| FlashError::Mount(device.clone(), errno);
                let path =
                    mkdtemp(&std::env::temp_dir().join("lifesign-XXXXXX")).map_err(failed)?;
                let mounted = Mounted { path, is_own: true };
                let flags = MsFlags::MS_NODEV | MsFlags::MS_NOEXEC | MsFlags::MS_NOSUID;
                mount(Some(device), &mounted.path, Some("vfat"), flags, None::<&str>)
                    .map_err(failed)?;
                mounted
            }
        };
        let info = text(&mounted.path.join(INFO));
        let board = info.lines().find_map(|line| line.strip_prefix("Board-ID:")).map(str::trim);
        if board == Some(BOARD) {
            Ok(mounted)
        } else {
            Err(FlashError::OtherDrive(self.path().into()))
        }
    }
}

impl Mounted {
    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        if self.is_own {
            // Neither fails unless there is nothing to undo.
            let _ = umount2(&self.path, MntFlags::MNT_DETACH);
            let _ = fs::remove_dir(&self.path);
        }
    }
}

/// Returns the partition of each disk that calls itself the boot ROM of a Raspberry Pi chip.
fn partitions(root: &Path) -> impl Iterator<Item = PathBuf> {
    let is_rom = |disk: &PathBuf| {
        text(&disk.join("device/vendor")) == "RPI"
            && text(&disk.join("device/model")).starts_with("RP2")
    };
    let disks = entries(&root.join("sys/block")).into_iter().filter(is_rom);
    disks.filter_map(|disk| Some(root.join(format!("dev/{}1", disk.file_name()?.display()))))
}

/// Returns what there is in place of a board in boot mode.
fn absence(root: &Path) -> FlashError {
    let runs_program = |device: &PathBuf| {
        let [vendor, product, maker] =
            ["idVendor", "idProduct", "manufacturer"].map(|it| text(&device.join(it)));
        vendor == RASPBERRY_PI && PROGRAMS.contains(&product.as_str()) && maker != "lifesign"
    };
    let other = entries(&root.join("sys/bus/usb/devices")).into_iter().find(runs_program);
    match other.as_deref().and_then(Path::file_name) {
        Some(port) => FlashError::OtherFirmware(port.into()),
        None => running(root).pop().map_or(FlashError::NoBoard, FlashError::Running),
    }
}

/// Returns a short file without the blanks around it; nothing if it cannot be read.
fn text(path: &Path) -> String {
    let mut text = String::new();
    let _unread = File::open(path).and_then(|file| file.take(4096).read_to_string(&mut text));
    text.trim().to_owned()
}
