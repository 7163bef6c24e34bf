//! One resource: the calls of DRBD's tools, and what this agent remembers of it.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use lifesign_os::persist::write_beside;

use super::{Disk, Error, Link, Status, status};

/// Where DRBD's tools keep their state.
pub(super) const FOLDER: &str = "/var/lib/drbd";
/// The generation that `create-md` writes.
const JUST_CREATED: u64 = 4;

/// Runs a tool and returns its output.
pub(super) fn run(program: &'static str, arguments: &[&str]) -> Result<String, Error> {
    let output = Command::new(program).args(arguments).output();
    let output = output.map_err(|error| Error::NoTool(program, error))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    // drbdadm repeats the command that has failed, with the shared secret.
    let said = String::from_utf8_lossy(&output.stderr);
    let lines = said.lines().filter(|line| !line.is_empty() && !line.contains("secret"));
    Err(Error::Tool {
        call: format!("{program} {}", arguments.join(" ")),
        code: output.status.code(),
        said: lines.take(2).collect::<Vec<_>>().join("; "),
    })
}

fn kernel_id(name: &str) -> Result<String, Error> {
    let path = Path::new("/proc/sys/kernel/random").join(name);
    Ok(fs::read_to_string(&path).map_err(Error::file(&path))?.trim().to_owned())
}

#[derive(Clone, Copy)]
pub(super) enum Note {
    /// The ID of this copy.
    Id,
    /// What was on the disk when it was last promoted or in sync.
    Origin,
    /// The ID of the boot in which the peer's disk may take writes in place of this one.
    Paired,
}

/// Two of DRBD's generation identifiers.
pub(super) struct Generation {
    pub(super) current: u64,
    /// The last one that the peer has too, if that is not the current one.
    bitmap: u64,
}

impl Generation {
    pub(super) const fn was_alone(&self) -> bool {
        self.bitmap != 0
    }

    /// DRBD would take two such disks for a split brain, and mix their blocks.
    pub(super) const fn was_never_copied(&self) -> bool {
        self.bitmap == JUST_CREATED
    }
}

pub(super) struct Resource<'r> {
    pub(super) name: &'r str,
    pub(super) minor: u32,
}

impl<'r> Resource<'r> {
    pub(super) fn find(name: &'r str) -> Result<Self, Error> {
        let minor = run("drbdadm", &["sh-minor", name])?.parse().map_err(|_| Error::Shape)?;
        Ok(Self { name, minor })
    }

    pub(super) fn admin(&self, words: &[&str]) -> Result<String, Error> {
        run("drbdadm", &[words, &[self.name]].concat())
    }

    pub(super) fn status_if_up(&self) -> Result<Option<Status>, Error> {
        let path = Path::new(status::FILE);
        Status::parse(&fs::read_to_string(path).map_err(Error::file(path))?, self.minor)
    }

    pub(super) fn status(&self) -> Result<Status, Error> {
        self.status_if_up()?.ok_or(Error::Diskless)
    }

    /// Does what `drbdadm up` does, except to connect.
    pub(super) fn attach(&self) -> Result<(), Error> {
        let steps = ["down", "new-resource", "new-minor", "attach"];
        steps.iter().try_for_each(|step| self.admin(&[step]).map(drop))
    }

    /// Without force, the replica would be marked Outdated, and the primary would go on alone.
    pub(super) fn disconnect(&self) -> Result<(), Error> {
        if self.status_if_up()?.is_some_and(|status| status.link != Link::StandAlone) {
            self.admin(&["disconnect", "--force"])?;
        }
        Ok(())
    }

    pub(super) fn set_fencing(&self, policy: &str) -> Result<(), Error> {
        let option = format!("--fencing={policy}");
        run("drbdsetup", &["disk-options", &self.minor.to_string(), &option]).map(drop)
    }

    pub(super) fn generation(&self) -> Result<Generation, Error> {
        let text = run("drbdsetup", &["get-gi", &self.minor.to_string()])?;
        // The lowest bit is the role.
        let mut all = text.split(':').map_while(|it| Some(u64::from_str_radix(it, 16).ok()? & !1));
        let (current, bitmap) = all.next().zip(all.next()).ok_or(Error::Diskless)?;
        Ok(Generation { current, bitmap })
    }

    /// Returns whether DRBD has not written to the disk since `create-md`.
    pub(super) fn is_new(&self) -> Result<bool, Error> {
        Ok(self.generation()?.current == JUST_CREATED)
    }

    pub(super) fn id(&self) -> Result<String, Error> {
        if let Some(id) = self.recall(Note::Id)?.filter(|id| !id.is_empty()) {
            return Ok(id);
        }
        let id = kernel_id("uuid")?;
        self.keep(Note::Id, &id).map(|()| id)
    }

    pub(super) fn pair(&self) -> Result<(), Error> {
        self.keep(Note::Paired, &kernel_id("boot_id")?)
    }

    /// Notes that a disk which is disconnected now has worked for as long as it was paired.
    pub(super) fn unpair(&self) -> Result<(), Error> {
        if self.status()?.disk == Disk::Missing || self.went_down_paired()? {
            return Ok(());
        }
        self.forget(Note::Paired)
    }

    pub(super) fn went_down_paired(&self) -> Result<bool, Error> {
        let boot = kernel_id("boot_id")?;
        Ok(self.recall(Note::Paired)?.is_some_and(|paired| paired != boot))
    }

    pub(super) fn recall(&self, note: Note) -> Result<Option<String>, Error> {
        let path = self.path(note);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(Error::file(&path)),
        }
    }

    pub(super) fn keep(&self, note: Note, text: &str) -> Result<(), Error> {
        if self.recall(note)?.as_deref() == Some(text) {
            return Ok(());
        }
        let path = self.path(note);
        write_beside(&path, text.as_bytes()).map_err(Error::file(&path))
    }

    pub(super) fn forget(&self, note: Note) -> Result<(), Error> {
        let path = self.path(note);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            gone => gone.and_then(|()| File::open(FOLDER)?.sync_all()).map_err(Error::file(&path)),
        }
    }

    fn path(&self, note: Note) -> PathBuf {
        let ending = match note {
            Note::Id => "id",
            Note::Origin => "origin",
            Note::Paired => "paired",
        };
        Path::new(FOLDER).join(format!("lifesign-{}.{ending}", self.name))
    }
}
