//! A rewind and a new copy. Both set the old data aside before they overwrite anything.
//!
//! Our directory has the last two copies that were set aside, and what is arriving. Both ways
//! leave [`INCOMPLETE`] for their caller to remove.

use std::fs::{self, DirBuilder, File};
use std::io::{BufRead, BufReader};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::fs::statvfs;

use super::data::{self, Control, INCOMPLETE, MOVING};
use super::error::{At, Error, Result, complaint, parse};
use super::history::History;
use super::instance::{Instance, output};
use super::source::{Source, Tablespace};
use super::{Request, files, in_seconds, own_config, processes, server};

const NEW: &str = "new";
const ASIDE: &str = "aside";
const OLDER: &str = "aside.old";
/// Where a new copy of a tablespace arrives, within its location.
const NEW_TABLESPACE: &str = "lifesign.new";

/// Takes back what the source does not have. Returns false if that takes a new copy.
pub(super) fn rewind(instance: &Instance, request: &Request, source: &mut Source) -> Result<bool> {
    let Instance { data, own, .. } = instance;
    let new = own.join(NEW);
    make_room(instance)?;
    // A new copy has less WAL, and may fit.
    if check_space(own, files::size(data)).is_err() {
        return Ok(false);
    }
    // pg_rewind takes the timelines from the last checkpoints.
    request.progress(&format!("waiting for a checkpoint on {}", source.node));
    source.session.patience = Duration::from_secs(3600);
    source.session.ask("CHECKPOINT")?;
    server::shut_down(instance)?;
    let timeline: u32 = parse(Control::read(instance)?.get("Latest checkpoint's TimeLineID"))?;
    if timeline != History::local(instance)?.timeline() {
        return Ok(false);
    }
    request.progress("setting its data aside");
    if output("cp", Command::new("cp").args(["-RLp", "--reflink=auto"]).arg(data).arg(&new))
        .is_err()
    {
        return Ok(false);
    }
    files::sync(own)?;
    rotate(instance)?;
    files::rename(&new, &own.join(ASIDE))?;
    data::renew_identity(instance)?;
    own_config::keep(instance)?;
    files::write(&own.join(INCOMPLETE), "")?;
    let mut command = source.tool(instance, "pg_rewind");
    command.args(["--no-ensure-shutdown", "--source-server", &source.connection, "-D"]).arg(data);
    let ended = with_progress("pg_rewind", command, request, "rewinding");
    // Without a label it has seen no need, and the WAL that differs is still there.
    Ok(ended.is_ok() && data.join("backup_label").exists())
}

/// Ends the server and gives its data up, so that the next `follow` makes a new copy.
pub(super) fn discard(instance: &Instance) -> Result<()> {
    processes::end(instance, [10, 12, 20].map(in_seconds))?;
    if !data::is_vacant(instance) {
        make_room(instance)?;
        rotate(instance)?;
        files::write(&instance.own.join(MOVING), "")?;
    }
    Ok(())
}

/// Fetches a whole copy. The old data stays in place until that has arrived.
pub(super) fn copy(instance: &Instance, request: &Request, source: &mut Source) -> Result<()> {
    let Instance { data, own, .. } = instance;
    let (new, tablespaces) = (own.join(NEW), source.tablespaces()?);
    let discard = || {
        tablespaces.iter().try_for_each(|it| files::remove(&arrival(instance, it)))?;
        files::remove(&new)
    };
    discard()?;
    make_room(instance)?;
    make_directory(data)?;
    if own.join(INCOMPLETE).exists() {
        server::shut_down(instance)?;
        clear(instance)?;
    }
    fetch(instance, request, source, &tablespaces).inspect_err(|_| _ = discard())?;
    server::shut_down(instance)?;
    data::renew_identity(instance)?;
    request.progress("setting its data aside");
    own_config::keep(instance)?;
    move_aside(instance)?;
    clear(instance)?;
    let link = |it: &Tablespace| format!("pg_tblspc/{}", it.oid);
    tablespaces.iter().try_for_each(|it| files::remove(&new.join(link(it))))?;
    for name in ["pg_wal", "pg_tblspc"] {
        move_into(&files::entries(&new.join(name))?, &data.join(name))?;
        files::remove(&new.join(name))?;
    }
    move_into(&files::entries(&new)?, data)?;
    for tablespace in &tablespaces {
        let place = arrival(instance, tablespace);
        // A directory that is gone would pass for an empty one.
        place.metadata().at(&place)?;
        // The link comes first, so that `clear` finds what an interruption leaves.
        symlink(&tablespace.location, data.join(link(tablespace))).at(data)?;
        move_into(&files::entries(&place)?, &tablespace.location)?;
    }
    File::open(data.join("pg_tblspc")).and_then(|it| it.sync_all()).at(data)?;
    discard()
}

/// Returns where the new copy of a tablespace arrives. All in the data directory is set aside.
fn arrival(Instance { data, own, .. }: &Instance, tablespace: &Tablespace) -> PathBuf {
    let data = data.canonicalize().ok();
    if tablespace
        .location
        .ancestors()
        .flat_map(Path::canonicalize)
        .any(|it| data.iter().any(|data| it.starts_with(data)))
    {
        own.join(format!("{NEW}.{}", tablespace.oid))
    } else {
        tablespace.location.join(NEW_TABLESPACE)
    }
}

fn fetch(
    instance: &Instance,
    request: &Request,
    source: &mut Source,
    tablespaces: &[Tablespace],
) -> Result<()> {
    let Instance { data, own, .. } = instance;
    let needed = source.size()? + 3 * source.segment_size()?;
    if data.metadata().at(data)?.dev() == own.metadata().at(own)?.dev() {
        check_space(own, needed)?;
    } else {
        check_space(own, needed + files::size(data))?;
        check_space(data, needed.saturating_sub(files::size(data)))?;
    }
    let mut command = source.tool(instance, "pg_basebackup");
    command.args(["--checkpoint=fast", "--no-manifest", "--no-password", "-d", &source.connection]);
    command.arg("-D").arg(own.join(NEW));
    for tablespace in tablespaces {
        let place = arrival(instance, tablespace);
        make_directory(&place)?;
        check_space(&place, tablespace.size)?;
        let [from, to] =
            [&tablespace.location, &place].map(|it| it.to_string_lossy().replace('=', "\\="));
        command.arg(format!("--tablespace-mapping={from}={to}"));
    }
    with_progress("pg_basebackup", command, request, &format!("copying from {}", source.node))
}

/// Returns the parts of the data, each with its directory in a copy without links. The link to a
/// separate disk for the WAL is not among them, and stays.
fn parts(instance: &Instance) -> Result<Vec<(Vec<PathBuf>, PathBuf)>> {
    let Instance { data, .. } = instance;
    let mut parts = vec![(files::entries(&data.join("pg_wal"))?, "pg_wal".into())];
    // Other versions can have directories in the same location.
    let version = format!("PG_{}_", instance.version()?);
    for link in files::entries(&data.join("pg_tblspc"))? {
        let mut own = files::entries(&link)?;
        own.retain(|path| files::name(path).starts_with(&version));
        parts.push((own, Path::new("pg_tblspc").join(files::name(&link))));
    }
    let mut rest = files::entries(data)?;
    rest.retain(|path| !matches!(files::name(path), "pg_wal" | "pg_tblspc"));
    parts.push((rest, PathBuf::new()));
    Ok(parts)
}

/// Moves the data aside, or what an interruption has left of it.
fn move_aside(instance: &Instance) -> Result<()> {
    let Instance { own, .. } = instance;
    if !data::is_vacant(instance) {
        rotate(instance)?;
        files::write(&own.join(MOVING), "")?;
    }
    if !own.join(MOVING).exists() {
        return files::write(&own.join(INCOMPLETE), "").map(drop);
    }
    make_directory(&own.join(ASIDE).join("pg_tblspc"))?;
    for (paths, name) in parts(instance)? {
        move_into(&paths, &own.join(ASIDE).join(name))?;
    }
    files::rename(&own.join(MOVING), &own.join(INCOMPLETE))
}

fn clear(instance: &Instance) -> Result<()> {
    parts(instance)?.iter().flat_map(|(paths, _)| paths).try_for_each(|it| files::remove(it))?;
    files::remove(&instance.data.join("pg_tblspc"))
}

/// Moves files and directories durably, also to another file system.
fn move_into(paths: &[PathBuf], directory: &Path) -> Result<()> {
    make_directory(directory)?;
    let mut copied = Vec::new();
    for path in paths {
        if fs::rename(path, directory.join(path.file_name().unwrap_or_default())).is_err() {
            output("cp", Command::new("cp").arg("-a").arg(path).arg(directory))?;
            copied.push(path);
        }
    }
    if copied.is_empty() {
        return File::open(directory).and_then(|it| it.sync_all()).at(directory);
    }
    files::sync(directory)?;
    copied.into_iter().try_for_each(|path| files::remove(path))
}

/// Removes what an interruption has left, and the older of two copies if a third is to come.
fn make_room(instance: &Instance) -> Result<()> {
    if instance.own.join(ASIDE).exists() && !data::is_vacant(instance) {
        files::remove(&instance.own.join(OLDER))?;
    }
    files::remove(&instance.own.join(NEW))
}

fn rotate(Instance { own, .. }: &Instance) -> Result<()> {
    if own.join(ASIDE).exists() {
        files::rename(&own.join(ASIDE), &own.join(OLDER))
    } else {
        Ok(())
    }
}

fn make_directory(path: &Path) -> Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).at(path)
}

pub(super) fn check_space(place: &Path, needed: u64) -> Result<()> {
    let disk = statvfs(place).at(place)?;
    let free = u128::from(disk.f_bavail) * u128::from(disk.f_frsize);
    let free = u64::try_from(free).unwrap_or(u64::MAX);
    if free < needed {
        Err(Error::NoSpace { place: place.to_owned(), needed, free })
    } else {
        Ok(())
    }
}

/// Runs a program that prints lines such as `512/2048 kB (25%)`.
fn with_progress(
    name: &'static str,
    mut command: Command,
    request: &Request,
    what: &str,
) -> Result<()> {
    request.progress(what);
    command.arg("--progress").stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().at(command.get_program())?;
    let mut first_error = None;
    let errors = BufReader::new(child.stderr.take().ok_or(Error::Silent)?);
    for line in errors.split(b'\n').map_while(|line| line.ok()) {
        let line = String::from_utf8_lossy(&line);
        if let Some((percent, _)) = line.split_once("kB (").and_then(|it| it.1.split_once('%')) {
            request.progress(&format!("{what}, {percent} %"));
        } else if line.contains("error:") {
            first_error.get_or_insert_with(|| line.into_owned());
        }
    }
    if child.wait().at(command.get_program())?.success() {
        return Ok(());
    }
    Err(Error::Tool { name, said: complaint(&first_error.unwrap_or_default()) })
}
