//! The record of what this node has started, and has not proved to be stopped.
//!
//! Each group has a file from before the start of its first service until its last one has stopped.
//! The file has the services as they were started, so it does not matter what the configuration
//! says by the time that somebody has to stop them. The files lie beside the control socket,
//! usually in memory: they end with the boot, and a full `state_dir` does not touch them. Their
//! names have the kernel's boot id, in case they lie on a disk. A service with `everywhere` has a
//! file of its own, which the supervisor leaves to the next daemon.

mod signpost;

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use lifesign_core::group::{GroupId, Guard};
use lifesign_os::error_text;
use lifesign_os::persist::with_ending;
use nix::unistd::geteuid;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use self::signpost::Signpost;
use super::admin;
use super::tokens::checked;
use crate::config::{Config, Group, Service};

const HEAD: &str = "lifesign started services, version 1";
/// How the name of the folder ends.
const FOLDER: &str = ".started";
/// How the name of a file ends while it is being written.
const UNFINISHED: &str = ".new";

/// What may run of one group. The next release must be able to read it, so a field that is added
/// here or to [`Service`] needs `#[serde(default)]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Started {
    pub terms: Terms,
    /// Under which the group is up, if it is.
    pub token: Option<u32>,
    /// The services that are down if their programs are missing, one bit each.
    pub missing: u64,
    /// In the order of their start.
    pub services: Vec<Service>,
}

/// How the services of a group have to be stopped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// The name of the group.
    pub name: String,
    /// The number of the group that it follows.
    pub leader: Option<u8>,
    /// Whether they must not run on two nodes.
    pub is_guarded: bool,
    /// Whether they start elsewhere only after a fence.
    pub is_fenced: bool,
    /// Whether the watchdog resets the machine if they do not stop.
    pub watchdog: bool,
    /// Until when a start may take effect that has not ended by itself, by this boot's clock.
    pub start_until_us: Option<u64>,
}

impl Terms {
    pub fn of(group: &Group) -> Self {
        Self {
            name: group.name.clone(),
            leader: group.with.map(GroupId::number),
            is_guarded: group.guard != Guard::Address || group.watchdog,
            is_fenced: group.effective_guard() == Guard::Fence,
            watchdog: group.watchdog,
            start_until_us: None,
        }
    }
}

impl Started {
    /// Takes the commands and timeouts of `group` for each service that it would start in the same
    /// way. If it would not, another program may be meant.
    pub fn take_up(&mut self, group: &Group) {
        for started in self.services.iter_mut().filter(|_| group.name == self.terms.name) {
            let same = group.services.iter().find(|service| service.name == started.name);
            if let Some(service) = same.filter(|service| service.program() == started.program()) {
                started.clone_from(service);
            }
        }
    }

    /// Returns whether a stop of this also stops all of `other`.
    pub fn covers(&self, other: &Self) -> bool {
        let has = |service: &Service| {
            let mut named = self.services.iter().filter(|own| own.name == service.name);
            named.any(|own| own.program() == service.program())
        };
        other.services.iter().all(has) && other.terms.start_until_us <= self.terms.start_until_us
    }
}

/// A service with `everywhere`, as it was started on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instance {
    /// The name of its group.
    pub group: String,
    pub service: Service,
    /// The names of its nodes.
    pub nodes: Vec<String>,
}

impl Instance {
    /// Returns its name with that of its group.
    pub fn name(&self) -> String {
        format!("{}/{}", self.group, self.service.name)
    }
}

/// The number of its file. One that was started later has a higher number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct InstanceId(u64);

impl InstanceId {
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Returns its file as a shell finds it, without a look at the boot id.
    pub fn pattern(self, settings: &Config) -> PathBuf {
        Record { folder: with_ending(&settings.control, FOLDER), boot: "*".into() }
            .instance_path(self)
    }
}

pub type Instances = BTreeMap<InstanceId, Instance>;

/// Where the record is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Record {
    folder: PathBuf,
    boot: String,
}

/// What a record has.
#[derive(Debug, Default)]
pub struct Found {
    /// By the numbers that the groups had.
    pub groups: Vec<Started>,
    pub instances: Instances,
    /// What could not be read. That may stand for any service.
    pub error: Option<RecordError>,
    /// Whether there was something of an earlier boot, which is deleted now.
    pub had_earlier_boot: bool,
}

/// Why a record cannot be used.
#[derive(Debug)]
pub struct RecordError {
    path: PathBuf,
    fault: Fault,
}

#[derive(Debug)]
enum Fault {
    Read(io::Error),
    Write(io::Error),
    /// Somebody else could put commands there.
    Foreign,
    Damaged,
    OtherRelease,
}

impl fmt::Display for RecordError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        let what = match &self.fault {
            Fault::Write(error) => {
                let error = error_text(error);
                return write!(
                    formatter,
                    "write {path}: {error}; make room or allow writing there"
                );
            }
            Fault::Read(error) => error_text(error),
            Fault::Foreign => "it is no directory that this user alone can write".to_owned(),
            Fault::Damaged => "damaged".to_owned(),
            Fault::OtherRelease => "written by another release of lifesign".to_owned(),
        };
        write!(
            formatter,
            "read {path}: {what}; services may still run here: stop them by hand and remove it, or \
             reboot"
        )
    }
}

impl std::error::Error for RecordError {}

impl Record {
    /// Returns the record of the daemon with these `settings`.
    ///
    /// # Errors
    /// The kernel does not tell its boot id.
    pub fn new(settings: &Config) -> io::Result<Self> {
        Ok(Self { folder: with_ending(&settings.control, FOLDER), boot: admin::machine()? })
    }

    /// Returns the file of the group with this number.
    pub fn path(&self, group: usize) -> PathBuf {
        self.folder.join(format!("{}.{group}", self.boot))
    }

    /// Returns the file of a service with `everywhere`.
    pub fn instance_path(&self, id: InstanceId) -> PathBuf {
        self.folder.join(format!("{}.everywhere.{}", self.boot, id.0))
    }

    /// Returns the directory that must have room for the next write.
    pub fn place(&self) -> Result<&Path, RecordError> {
        let parent = self.folder.ancestors().find(|folder| folder.is_dir());
        Ok(if self.is_there()? { &self.folder } else { parent.unwrap_or(&self.folder) })
    }

    /// Replaces what it has of a group. No crash leaves half a file within one boot, so nothing
    /// waits for a disk.
    pub fn save(&self, group: usize, started: &Started) -> Result<(), RecordError> {
        self.replace(&self.path(group), Some(started).filter(|_| !started.services.is_empty()))
    }

    /// Does the same for a service with `everywhere`.
    pub fn save_instance(
        &self,
        id: InstanceId,
        instance: Option<&Instance>,
    ) -> Result<(), RecordError> {
        self.replace(&self.instance_path(id), instance)
    }

    /// Moves the services with `everywhere` of a `former` record into this one.
    pub fn take_instances_of(&self, former: &Self) -> Result<(), RecordError> {
        let mut id = self.load().instances.into_keys().next_back().unwrap_or_default();
        for (former_id, instance) in former.load().instances {
            id = id.next();
            self.save_instance(id, Some(&instance))?;
            former.save_instance(former_id, None)?;
        }
        Ok(())
    }

    fn replace(&self, path: &Path, body: Option<&impl Serialize>) -> Result<(), RecordError> {
        let failed = |error| RecordError { path: path.to_owned(), fault: Fault::Write(error) };
        let Some(body) = body else {
            return unless_absent(fs::remove_file(path)).map(drop).map_err(failed);
        };
        DirBuilder::new().recursive(true).mode(0o700).create(&self.folder).map_err(failed)?;
        self.is_there()?;
        let (new, body) = (with_ending(path, UNFINISHED), serde_json::to_string(body));
        let text = checked(&format!("{HEAD}\n{}\n", body.map_err(|error| failed(error.into()))?));
        let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&new);
        let written = file.and_then(|mut file| file.write_all(text.as_bytes()));
        written.and_then(|()| fs::rename(&new, path)).map_err(failed)
    }

    /// Reads all that it has of this boot.
    pub fn load(&self) -> Found {
        let mut found = Found::default();
        let paths = self.paths().unwrap_or_else(|error| {
            found.error = Some(error);
            Vec::new()
        });
        for path in paths {
            let own = GroupId::all().map(GroupId::index).find(|group| self.path(*group) == path);
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let number = name.rsplit_once('.').and_then(|(_, number)| number.parse().ok());
            if let Some(id) = number.map(InstanceId).filter(|id| self.instance_path(*id) == path) {
                match read(&path) {
                    Ok(instance) => _ = found.instances.insert(id, instance),
                    Err(fault) => found.error = Some(RecordError { path, fault }),
                }
                continue;
            }
            match own.map(|group| read(&path).map(|started| (group, started))) {
                Some(Ok((group, started))) => {
                    found.groups.resize_with(found.groups.len().max(group + 1), Started::default);
                    found.groups[group] = started;
                }
                Some(Err(fault)) => found.error = Some(RecordError { path, fault }),
                None if name.ends_with(UNFINISHED) => _ = fs::remove_file(&path),
                None if name.starts_with(&self.boot) => {
                    found.error = Some(RecordError { path, fault: Fault::OtherRelease });
                }
                None => found.had_earlier_boot |= fs::remove_file(&path).is_ok(),
            }
        }
        found
    }

    fn paths(&self) -> Result<Vec<PathBuf>, RecordError> {
        if !self.is_there()? {
            return Ok(Vec::new());
        }
        let entries = fs::read_dir(&self.folder);
        let paths = entries.and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        paths.map_err(|error| RecordError { path: self.folder.clone(), fault: Fault::Read(error) })
    }

    /// Returns whether the folder exists. Root runs what stands there, so it must be this user's.
    fn is_there(&self) -> Result<bool, RecordError> {
        let failed = |fault| RecordError { path: self.folder.clone(), fault };
        let status = unless_absent(fs::symlink_metadata(&self.folder));
        let Some(status) = status.map_err(|error| failed(Fault::Read(error)))? else {
            return Ok(false);
        };
        let is_own = status.is_dir() && status.uid() == geteuid().as_raw();
        if is_own && status.mode() & 0o022 == 0 { Ok(true) } else { Err(failed(Fault::Foreign)) }
    }
}

fn read<T: DeserializeOwned>(path: &Path) -> Result<T, Fault> {
    let bytes = fs::read(path).map_err(Fault::Read)?;
    let text = String::from_utf8_lossy(&bytes);
    let (before, _) = text.rsplit_once("check ").ok_or(Fault::Damaged)?;
    if checked(before) != text {
        return Err(Fault::Damaged);
    }
    let body = before.strip_prefix(HEAD).and_then(|rest| rest.strip_prefix('\n'));
    body.and_then(|body| serde_json::from_str(body).ok()).ok_or(Fault::OtherRelease)
}

fn unless_absent<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests;
