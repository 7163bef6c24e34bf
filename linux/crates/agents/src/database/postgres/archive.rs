//! Keeps the WAL archive whole through moves and crashes.
//!
//! With `archive_mode = on` only a primary archives, and a standby marks all that it receives as
//! archived. So a standby notes the first file that its primary has yet to archive, keeps the WAL
//! from there on, and gives it to its own archiver when it is promoted. The note can be a moment
//! old, so a file can be archived twice.
//!
//! Along one history, the names of these files sort in the order in which they were written.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use super::error::{At, Result};
use super::history::{History, PLACEHOLDER};
use super::instance::Instance;
use super::overlay::RETENTION;
use super::session::Session;
use super::warning::Warning;
use super::{files, poll, processes};

/// A file of ours with the name of the first file that the primary has not archived.
const UNARCHIVED: &str = "unarchived";
/// A file of ours with the name of such a file that was gone at the promotion.
const GAP: &str = "archive-gap";
/// A file of ours with a [`Probe`].
const PROBED: &str = "archive-probe";
/// How long a promotion waits for an answer of the archive, which may have died with the primary.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a standby fetches a file from the archive while that works.
const PROBE_INTERVAL: Duration = Duration::from_secs(600);
/// How long a file may wait for the archiver.
const LONGEST_WAIT: Duration = Duration::from_secs(60);
const SEGMENT_SIZE: &str = "SELECT bytes_per_wal_segment FROM pg_control_init()";

/// What a standby's last try to fetch an archived file has shown.
#[derive(Debug, PartialEq, Eq)]
enum Probe {
    Unknown,
    Found,
    /// With the name of the file.
    Missing(String),
}

impl Probe {
    const FOUND: &str = "found";

    fn read(instance: &Instance) -> Result<Self> {
        Ok(match files::text_if_any(&instance.own.join(PROBED))?.unwrap_or_default().as_str() {
            "" => Self::Unknown,
            Self::FOUND => Self::Found,
            name => Self::Missing(name.to_owned()),
        })
    }

    fn text(&self) -> &str {
        match self {
            Self::Unknown => "",
            Self::Found => Self::FOUND,
            Self::Missing(name) => name,
        }
    }
}

fn is_on(session: &mut Session) -> Result<bool> {
    session.is("current_setting('archive_mode') = 'on'")
}

fn wal(instance: &Instance, name: &str) -> PathBuf {
    instance.data.join("pg_wal").join(name)
}

fn status(instance: &Instance, name: &str, ending: &str) -> PathBuf {
    wal(instance, &format!("archive_status/{name}.{ending}"))
}

fn retention(instance: &Instance) -> PathBuf {
    instance.own.join(RETENTION).join("wal.conf")
}

/// Returns the files that wait for the archiver, the oldest first.
fn waiting(instance: &Instance) -> Result<Vec<String>> {
    let all = files::entries(&wal(instance, "archive_status"))?;
    Ok(all.iter().filter_map(|it| Some(files::name(it).strip_suffix(".ready")?.into())).collect())
}

/// On a standby: notes how far the archive is. Returns the files that wait on the `primary`.
fn note(instance: &Instance, own: &mut Session, primary: &mut Session) -> Result<Vec<String>> {
    if !is_on(own)? || !is_on(primary)? {
        files::remove(&instance.own.join(UNARCHIVED))?;
        return retain(instance, own, 0).map(|()| Vec::new());
    }
    // A segment is marked as ready before the flushed position passes its end.
    let current = primary.ask("SELECT pg_walfile_name(pg_current_wal_flush_lsn() + 1)")?;
    let ready = primary.ask(
        "SELECT left(name, -6) FROM pg_ls_dir('pg_wal/archive_status', true, false) AS name \
         WHERE name ~ '^[0-9A-F]{8}([0-9A-F]{16}|[.]history)[.]ready$'",
    )?;
    retain(instance, own, ready.lines().count())?;
    files::write(&instance.own.join(UNARCHIVED), ready.lines().fold(&*current, Ord::min))?;
    Ok(ready.lines().map(str::to_owned).collect())
}

/// Raises `wal_keep_size` while it is less than twice so many segments. A slot would keep them
/// also when no daemon advances it.
fn retain(instance: &Instance, session: &mut Session, segments: usize) -> Result<()> {
    let file = retention(instance);
    if segments == 0 && !file.exists() {
        return Ok(());
    }
    let needed = 2 * segments * (session.value::<usize>(SEGMENT_SIZE)? >> 20);
    if segments == 0 {
        files::remove(&file)?;
    } else if needed
        > session.value("SELECT setting FROM pg_settings WHERE name = 'wal_keep_size'")?
    {
        files::write(&file, format!("wal_keep_size = {}MB\n", needed.next_power_of_two()))?;
    } else {
        return Ok(());
    }
    processes::reload(instance)
}

/// On a standby: notes how far the archive is, and looks whether it could complete that.
pub(super) fn track(
    instance: &Instance,
    own: &mut Session,
    primary: &mut Session,
) -> Result<Option<Warning>> {
    let ready = note(instance, own, primary)?;
    // The newest may be on its way.
    let oldest = ready.iter().min().filter(|it| ready.len() > 1 && !wal(instance, it).exists());
    Ok(oldest.cloned().map(Warning::UnarchivedMissing))
}

/// Fetches the unarchived files that are older than a new copy. `replayed` is a position that the
/// standby has reached.
pub(super) fn fetch(instance: &Instance, primary: &mut Session, replayed: u64) -> Result<()> {
    let ready = note(instance, &mut Session::local(instance)?, primary)?;
    let open = primary.ask(&format!("SELECT pg_walfile_name('0/0'::pg_lsn + {replayed})"))?;
    for name in ready.iter().filter(|it| **it < open && !wal(instance, it).exists()) {
        let bytes = primary.bytes(&format!("pg_read_binary_file('pg_wal/{name}')"))?;
        files::write(&wal(instance, name), bytes)?;
    }
    Ok(())
}

/// Before a promotion: keeps it from taking a timeline that the archive has, from a primary that
/// this standby never followed or from a restore. PostgreSQL would see that by `restore_command`.
pub(super) fn skip_timelines(instance: &Instance, deadline: Instant) -> Result<()> {
    if !instance.config.is_on("archive_mode") {
        return Ok(());
    }
    let has_text = |path: &Path| path.metadata().is_ok_and(|it| it.len() > 0);
    let taken = History::local(instance)?.later_in_archive(|name| {
        let now = Instant::now();
        Ok(now < deadline
            && look_up(instance, name, now + HISTORY_TIMEOUT, has_text)?.contains(&true))
    })?;
    taken.iter().try_for_each(|name| files::write(&wal(instance, name), PLACEHOLDER).map(drop))
}

/// After a promotion: has the archiver take what earlier primaries have left. A node that has
/// followed none since it was the primary has the right marks already.
pub(super) fn take_over(instance: &Instance, session: &mut Session) -> Result<()> {
    let note = instance.own.join(UNARCHIVED);
    if !note.exists() || !is_on(session)? {
        return files::remove(&note);
    }
    let (first, size) = (files::text(&note)?, session.value(SEGMENT_SIZE)?);
    let history = History::local(instance)?;
    let left = history.inherited(&first, size);
    let own = format!("{:08X}", history.timeline());
    // PostgreSQL has just marked the unfinished segment, under another name.
    let is_settled = |it: &String| *it < first || (*it < own && it.len() == 24);
    for name in waiting(instance)?.into_iter().filter(is_settled) {
        if left.binary_search(&name).is_err() {
            mark_archived(instance, &name)?;
        }
    }
    for name in &left {
        if wal(instance, name).exists() {
            let ready = status(instance, name, "ready");
            let _none = fs::remove_file(status(instance, name, "done"));
            fs::write(&ready, "").at(ready)?;
        } else {
            files::write(&instance.own.join(GAP), name)?;
        }
    }
    files::sync_parent(&status(instance, &first, "ready"))?;
    files::remove(&note)?;
    files::remove(&retention(instance))?;
    // That wakes the archiver.
    processes::reload(instance)
}

fn mark_archived(instance: &Instance, name: &str) -> Result<()> {
    let ready = status(instance, name, "ready");
    // The archiver may have come first.
    files::rename(&ready, &status(instance, name, "done"))
        .or_else(|error| if ready.exists() { Err(error) } else { Ok(()) })
}

pub(super) fn gap(instance: &Instance) -> Result<Option<Warning>> {
    let note = instance.own.join(GAP);
    Ok(files::text_if_any(&note)?.map(|name| Warning::ArchiveGap { name, note }))
}

/// On a primary: looks whether the archiver keeps up, and helps it past a file that the archive
/// refuses because it has it.
pub(super) fn tend(
    instance: &Instance,
    session: &mut Session,
    deadline: Instant,
) -> Result<Option<Warning>> {
    let all = waiting(instance)?;
    let Some(oldest) = all.first() else { return Ok(None) };
    if session.is("current_setting('archive_mode') = 'off'")? {
        return Ok(None);
    }
    let failed = session.ask("SELECT last_failed_wal FROM pg_stat_archiver")?;
    if !all.contains(&failed) {
        let since = status(instance, oldest, "ready").metadata().and_then(|it| it.modified());
        let is_late = since.is_ok_and(|it| it.elapsed().is_ok_and(|it| it > LONGEST_WAIT));
        return Ok(is_late.then_some(Warning::ArchiveBehind(all.len())));
    }
    let is_inherited = failed < format!("{:08X}", History::local(instance)?.timeline());
    if is_inherited && is_archived(instance, &failed, deadline)? {
        mark_archived(instance, &failed)?;
        return processes::reload(instance).map(|()| None);
    }
    Ok(Some(Warning::ArchiveFails { name: failed, is_inherited }))
}

/// On a standby: looks whether it reaches the archive to which the `primary` writes.
pub(super) fn probe(
    instance: &Instance,
    primary: &mut Session,
    deadline: Instant,
) -> Result<Option<Warning>> {
    let note = instance.own.join(PROBED);
    let mut result = Probe::read(instance)?;
    let is_missing = matches!(result, Probe::Missing(_));
    let age = note.metadata().and_then(|it| it.modified()).ok().and_then(|it| it.elapsed().ok());
    let rest = if is_missing { PROBE_INTERVAL / 60 } else { PROBE_INTERVAL };
    if age.is_none_or(|age| age >= rest) {
        let name = primary.ask(
            "SELECT last_archived_wal FROM pg_stat_archiver \
             WHERE current_setting('archive_mode') = 'on' AND last_archived_wal ~ '^[0-9A-F]{24}$'",
        )?;
        // A new primary has archived nothing yet.
        if name.is_empty() {
            return if result == Probe::Found {
                Ok(None)
            } else {
                files::remove(&note).map(|()| None)
            };
        }
        // One of several places may be the file's temporary name.
        match look_up(instance, &name, deadline, |path| path.exists())?.into_iter().max() {
            Some(true) => result = Probe::Found,
            Some(false) => result = Probe::Missing(name),
            None if is_missing => {}
            None => result = Probe::Unknown,
        }
        fs::write(&note, result.text()).at(&note)?;
    }
    let Probe::Missing(name) = result else { return Ok(None) };
    Ok(Some(Warning::ArchiveUnshared(name)))
}

/// Says so if no [`probe`] has shown that this standby reaches the archive.
pub(super) fn unproved(instance: &Instance) -> Result<Option<Warning>> {
    let is_found = Probe::read(instance)? == Probe::Found;
    Ok((instance.config.is_on("archive_mode") && !is_found).then_some(Warning::ArchiveUnproved))
}

/// Returns whether the archive is seen to have a file, with the same bytes.
fn is_archived(instance: &Instance, name: &str, deadline: Instant) -> Result<bool> {
    let own = fs::read(wal(instance, name)).at(wal(instance, name))?;
    // Each promotion within a segment leaves another `.partial`, and no restore reads one.
    let is_same =
        |path: &Path| fs::read(path).is_ok_and(|it| it == own || name.ends_with(".partial"));
    Ok(look_up(instance, name, deadline, is_same)?.iter().min() == Some(&true))
}

/// Returns whether each archived copy of a file `fits`, if there is a way and the time to get them.
fn look_up(
    instance: &Instance,
    name: &str,
    deadline: Instant,
    fits: impl Fn(&Path) -> bool,
) -> Result<Vec<bool>> {
    let setting = |name| instance.config.get(name).filter(|it| !it.is_empty());
    let commands = setting("restore_command").map_or_else(
        || local_fetches(setting("archive_command").unwrap_or_default()),
        |it| vec![it.to_owned()],
    );
    let found = commands.iter().map(|it| fetch_archived(instance, it, name, deadline, &fits));
    Ok(found.collect::<Result<Option<_>>>()?.unwrap_or_default())
}

/// Returns a `restore_command` for each place in an `archive_command`, if all are local paths. A
/// mount that hangs then holds up only that command.
fn local_fetches(archive: &str) -> Vec<String> {
    let places = archive.split([' ', '"', '\'', ';']).filter(|word| word.contains("%f"));
    let fetch = |place: &str| place.starts_with('/').then(|| format!("cp '{place}' %p"));
    places.map(fetch).collect::<Option<_>>().unwrap_or_default()
}

/// Returns whether the command `restore` fetches a file that `fits`, if it ends by the deadline.
fn fetch_archived(
    instance: &Instance,
    restore: &str,
    name: &str,
    deadline: Instant,
    fits: impl Fn(&Path) -> bool,
) -> Result<Option<bool>> {
    const TARGET: &str = "pg_wal/lifesign.restored";
    let fill = |part: &str| part.replace("%f", name).replace("%p", TARGET);
    let script = restore.split("%%").map(fill).collect::<Vec<_>>().join("%");
    let mut command = Command::new("/bin/sh");
    instance.prepare(&mut command).envs(instance.variables()).current_dir(&instance.data);
    command.args(["-c", &script]).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
    let (mut child, mut status) = (command.spawn().at("/bin/sh")?, None);
    if !poll(deadline, || {
        status = child.try_wait().at("/bin/sh")?;
        Ok(status.is_some())
    })? {
        let _ended = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
    }
    let found = status.map(|it| it.success() && fits(&instance.data.join(TARGET)));
    files::remove(&instance.data.join(TARGET)).map(|()| found)
}
