//! What a data directory says of itself, whether its server runs or not.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;

use lifesign_host::process::agent::database_protocol::NEEDS_COMPARISON;

use super::error::{At, Error, Result, VolumeError, parse};
use super::files;
use super::history::{self, History};
use super::instance::Instance;
use crate::database::postgres::error::OLDEST_VERSION;

/// A file of ours: the contents of the data directory are being moved aside.
pub(super) const MOVING: &str = "moving";
/// A file of ours: the data has been set aside, and what replaces it is not consistent yet.
pub(super) const INCOMPLETE: &str = "incomplete";
/// A file of ours: this standby was stopped with its disabled group, whose primary may have been
/// started by hand since.
pub(super) const DISABLED: &str = "disabled";
/// A file of ours that names the control file of a disabled group's primary.
const LEFT: &str = "left";
/// A file of ours with a random part of the copy's id.
const COPY: &str = "copy";
/// `initdb` numbers its objects below this, and everybody else from here on.
const FIRST_USER_OID: u32 = 16_384;

/// The output of `pg_controldata`.
#[derive(Debug)]
pub(super) struct Control(String);

impl Control {
    pub(super) fn read(instance: &Instance) -> Result<Self> {
        instance.run("pg_controldata", &[]).map(Self)
    }

    pub(super) fn get(&self, name: &str) -> &str {
        let value = self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.unwrap_or_default().trim()
    }

    pub(super) fn system(&self) -> Result<u64> {
        parse(self.get("Database system identifier"))
    }

    /// Returns whether it is a standby, and past the recovery from a crash as primary.
    pub(super) fn is_standby(&self) -> bool {
        self.get("Database cluster state") == "in archive recovery"
    }

    pub(super) fn is_primary(&self) -> bool {
        self.get("Database cluster state") == "in production"
    }

    /// Returns a position that its WAL has reached at least.
    pub(super) fn position(&self) -> Result<u64> {
        let replayed = history::position(self.get("Minimum recovery ending location"))?;
        Ok(replayed.max(history::position(self.get("Latest checkpoint location"))?))
    }
}

/// Returns whether there is nothing that a server could run on.
pub(super) fn is_vacant(instance: &Instance) -> bool {
    is_half_replaced(instance)
        || files::entries(&instance.data).is_ok_and(|entries| entries.is_empty())
}

fn is_half_replaced(instance: &Instance) -> bool {
    [MOVING, INCOMPLETE].iter().any(|name| instance.own.join(name).exists())
}

/// Returns whether nothing has been created in it since `initdb`, and it was never promoted.
pub(super) fn is_pristine(instance: &Instance) -> Result<bool> {
    if History::local(instance)?.timeline() > 1 {
        return Ok(false);
    }
    let next: u32 = parse(Control::read(instance)?.get("Latest checkpoint's NextOID"))?;
    // Files show what was created after that checkpoint.
    let mut paths = databases_and_tables(instance)?;
    paths.extend(files::entries(&instance.data.join("pg_tblspc"))?);
    let numbers = paths.iter().filter_map(|path| files::name(path).parse().ok());
    Ok(numbers.chain([next]).all(|oid: u32| oid < FIRST_USER_OID))
}

/// Returns the directories and files of the default tablespace.
pub(super) fn databases_and_tables(instance: &Instance) -> Result<Vec<PathBuf>> {
    let mut paths = files::entries(&instance.data.join("base"))?;
    for database in paths.clone().iter().filter(|path| path.is_dir()) {
        paths.extend(files::entries(database)?);
    }
    Ok(paths)
}

/// Fails if these programs cannot replicate this data.
pub(super) fn check_usable(instance: &Instance) -> Result<()> {
    let programs = instance.version()?;
    if programs < OLDEST_VERSION {
        return Err(Error::TooOld(programs));
    }
    if is_vacant(instance) {
        return Ok(());
    }
    let data = files::text(&instance.data.join("PG_VERSION"))?.trim().to_owned();
    if data != programs.to_string() {
        return Err(Error::DataVersion { data, programs });
    }
    let is_off = instance.config.is("wal_level", &["minimal"])
        || instance.config.is("max_wal_senders", &["0", "1"])
        || Control::read(instance)?.get("wal_level setting") == "minimal";
    if is_off { Err(Error::NoReplication) } else { Ok(()) }
}

/// Returns the answer to `copy`.
///
/// PostgreSQL changes its control file in place. So another file means that somebody has restored
/// or initialised the directory.
pub(super) fn identity(instance: &Instance) -> Result<String> {
    if is_half_replaced(instance) {
        return Err(Error::Vacant(instance.data.clone()));
    } else if is_vacant(instance) {
        // The first promotion waits for an answer from every server.
        return Ok("empty".to_owned());
    }
    if !instance.own.join(COPY).exists() {
        renew_identity(instance)?;
    }
    let random = files::text(&instance.own.join(COPY))?;
    let (file, system) = control_file(instance)?;
    let id = format!("{}-{file}-{system:x}", random.trim());
    let doubt = if instance.own.join(DISABLED).exists() { NEEDS_COMPARISON } else { "" };
    Ok(if is_pristine(instance)? { id } else { format!("{id} {system}{doubt}") })
}

/// Returns what tells the control file from any other file, and the database's identifier.
fn control_file(instance: &Instance) -> Result<(String, u64)> {
    let path = instance.data.join("global/pg_control");
    let file = path.metadata().at(path)?;
    let born = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let born = born.unwrap_or_default().as_nanos();
    Ok((format!("{:x}-{born:x}", file.ino()), Control::read(instance)?.system()?))
}

/// Notes which data the primary of a disabled group leaves to the operator.
pub(super) fn note_left(instance: &Instance) -> Result<()> {
    let note = instance.own.join(LEFT);
    if note.exists() {
        return Ok(());
    }
    let (file, system) = control_file(instance)?;
    files::write(&note, format!("{system} {file}")).map(drop)
}

/// Fails if the operator has restored a backup over that data. It would count as stale, and the
/// promotion of a standby would undo the restore. The standbys wait for as long as this fails.
pub(super) fn check_left(instance: &Instance) -> Result<()> {
    let note = instance.own.join(LEFT);
    if note.exists() && !is_vacant(instance) {
        let (file, system) = control_file(instance)?;
        if files::text(&note)?.strip_prefix(&format!("{system} ")).is_some_and(|it| it != file) {
            return Err(Error::Volume(VolumeError::Restored { note }));
        }
    }
    files::remove(&note)
}

pub(super) fn renew_identity(instance: &Instance) -> Result<()> {
    let path = instance.own.join(COPY);
    let random = getrandom::u64().map_err(|_| io::ErrorKind::Unsupported).at(&path)?;
    files::write(&path, format!("{random:x}\n")).map(drop)
}
