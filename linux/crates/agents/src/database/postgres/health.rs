//! What the monitor looks for in a server that answers, besides its role and the forced settings.

use std::collections::BTreeSet;
use std::time::SystemTime;

use super::error::Result;
use super::instance::Instance;
use super::overlay::{COMMIT, MANAGED, lacks_stricter_commit};
use super::processes::{self, Postmaster};
use super::session::Session;
use super::warning::Warning;
use super::{Request, archive, files, slots};

/// A failover to a standby with other values would end the archiving or the logical decoding.
const VITAL: &str = "name IN ('archive_mode', 'wal_level')";

/// Returns the gravest warning. Some of these steps also keep notes, so all of them are taken.
pub(super) fn warning(
    instance: &Instance,
    request: &Request,
    (postmaster, session): (&Postmaster, &mut Session),
    is_primary: bool,
) -> Result<Option<Warning>> {
    // Reading `pg_file_settings` would mark changes that no reload has asked for.
    let pending = session
        .ask("SELECT name FROM pg_settings WHERE pending_restart AND source <> 'command line'")?;
    let commit = lacks_stricter_commit(instance, &processes::title(postmaster.pid));
    let pending = pending.lines().chain(commit.then_some(COMMIT));
    let pending: Vec<String> = pending.map(str::to_owned).collect();
    let mut all = vec![is_read_only(instance).then_some(Warning::ReadOnly)];
    all.push(archive::gap(instance)?);
    if is_primary {
        slots::inherit_physical(instance, session)?;
        all.push(archive::tend(instance, session, request.deadline(60))?);
        all.push(slots::lost(instance, session)?);
    } else if request.is_held()
        && let Some(primary) = &mut Session::to_primary(instance, session, request.deadline(50))?
    {
        if let Err(error) = primary.is("true") {
            return Ok(Some(Warning::PrimaryUnasked { said: error.to_string() }));
        }
        all.push(archive::track(instance, session, primary)?);
        slots::note_physical(instance, primary)?;
        all.push(slots::lost(instance, primary)?);
        all.push(slots::compare(session, primary)?);
        all.push(differences(session, primary, VITAL)?);
        // This may use up the time of both sessions.
        all.push(archive::probe(instance, primary, request.deadline(70))?);
    } else if let Some(ip) = request.holder_address() {
        let is_told = format!("starts_with(current_setting('primary_conninfo'), 'host={ip} ')");
        all.insert(0, session.is(&is_told)?.then_some(Warning::NotReceiving));
    }
    all.push((!pending.is_empty()).then_some(Warning::RestartPending(pending)));
    all.push(postmaster.is_replaced().then_some(Warning::ProgramReplaced));
    Ok(all.into_iter().flatten().next())
}

/// Our own sessions override that setting, so they cannot read it back.
pub(super) fn is_read_only(instance: &Instance) -> bool {
    instance.config.is_on("default_transaction_read_only")
}

/// Names the settings of a standby that differ from those of its primary.
pub(super) fn other_settings(own: &mut Session, primary: &mut Session) -> Result<Option<Warning>> {
    let written = "SELECT name FROM pg_settings WHERE source = 'configuration file'";
    let written = own.ask(written)? + "\n" + &primary.ask(written)?;
    let ours = ["listen_addresses", "wal_keep_size", "synchronized_standby_slots"];
    let is_plain = |it: &str| it.chars().all(|it| it.is_ascii_alphanumeric() || "_.".contains(it));
    let is_meant = |it: &&str| is_plain(it) && !MANAGED.contains(it) && !ours.contains(it);
    let names: BTreeSet<&str> = written.lines().filter(is_meant).collect();
    let names = Vec::from_iter(names).join("', '");
    differences(own, primary, &format!("name IN ('{names}') AND source <> 'client'"))
}

/// Compares the settings that both sessions see: some are shown only to superusers.
fn differences(own: &mut Session, primary: &mut Session, which: &str) -> Result<Option<Warning>> {
    let query = format!("SELECT name, to_json(setting) FROM pg_settings WHERE {which}");
    let (own, theirs) = (own.ask(&query)?, primary.ask(&query)?);
    let differs = |(name, value): &(&str, &str)| {
        theirs.lines().filter_map(|it| it.split_once('|')).any(|it| it.0 == *name && it.1 != *value)
    };
    let rows = own.lines().filter_map(|row| row.split_once('|'));
    let names: Vec<String> = rows.filter(differs).map(|it| it.0.to_owned()).collect();
    Ok((!names.is_empty()).then_some(Warning::OtherSettings(names)))
}

/// Returns whether the server has written WAL since a moment.
pub(super) fn has_written(instance: &Instance, since: SystemTime) -> bool {
    let all = files::entries(&instance.data.join("pg_wal")).unwrap_or_default();
    let mut times = all.iter().filter(|it| it.is_file()).flat_map(|it| it.metadata()?.modified());
    times.any(|time| since < time && time <= SystemTime::now())
}
