//! The disk below DRBD, which can be read while the device is not promoted.

use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use lifesign_os::persist::with_ending;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use rustix::fs::statvfs;

use super::resource::{FOLDER, Generation, Resource, run};
use super::{Error, Request};

const CHUNK: usize = 1 << 20;

fn open(disk: &str) -> Result<File, Error> {
    let failed = Error::file(Path::new(disk));
    let file = File::open(disk).map_err(&failed)?;
    // DRBD writes past the cache of this disk.
    posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)
        .map_err(|error| failed(error.into()))?;
    Ok(file)
}

/// Returns the UUID of the file system, or of whatever else `blkid` finds. A blank disk has none.
pub(super) fn origin(resource: &Resource<'_>) -> Result<String, Error> {
    let disk = resource.admin(&["sh-ll-dev"])?;
    open(&disk)?;
    match run("blkid", &["-p", "-n", "nodrbd", "-s", "UUID", "-s", "PTUUID", "-o", "value", &disk])
    {
        Err(Error::Tool { code: Some(2), .. }) => Ok(String::new()),
        found => Ok(found?.split_whitespace().collect()),
    }
}

/// Keeps an image of the whole disk: the blocks that differ could not be mounted by themselves.
pub(super) fn set_aside(
    resource: &Resource<'_>,
    generation: &Generation,
    request: &Request,
) -> Result<(), Error> {
    let folder = Path::new(request.parameter("aside").unwrap_or(FOLDER));
    let path = folder.join(format!("{}-{:016X}.img", resource.name, generation.current));
    if path.exists() {
        return Ok(());
    }
    let part = with_ending(&path, ".part");
    let _absent = fs::remove_file(&part);
    let mut disk = open(&resource.admin(&["sh-ll-dev"])?)?;
    let len = disk.seek(SeekFrom::End(0)).map_err(Error::file(&path))?;
    let space = statvfs(folder).map_err(|error| Error::file(folder)(error.into()))?;
    if u128::from(space.f_bavail) * u128::from(space.f_frsize) <= len.into() {
        return Err(Error::NoRoom(folder.to_owned(), len));
    }
    copy(&disk, len, &part, request)
        .and_then(|()| fs::rename(&part, &path))
        .and_then(|()| File::open(folder)?.sync_all())
        .inspect_err(|_| _ = fs::remove_file(&part))
        .map_err(Error::file(&path))
}

fn copy(disk: &File, len: u64, to: &Path, request: &Request) -> io::Result<()> {
    let image = File::options().write(true).create_new(true).mode(0o600).open(to)?;
    image.set_len(len)?;
    let (mut buffer, zeros) = (vec![0; CHUNK], vec![0; CHUNK]);
    for at in (0..len).step_by(CHUNK) {
        let chunk = &mut buffer[..usize::try_from(len - at).map_or(CHUNK, |it| it.min(CHUNK))];
        disk.read_exact_at(chunk, at)?;
        if !zeros.starts_with(chunk) {
            image.write_all_at(chunk, at)?;
        }
        if at.is_multiple_of(64 * CHUNK as u64) {
            request.progress(&format!("setting its data aside, {} %", at * 100 / len));
        }
    }
    image.sync_all()
}
