//! Asks the running server whether the settings on which the guarantee rests are active.
//!
//! An earlier release, or a person, may have started it with other arguments.

use super::error::{Error, Result};
use super::instance::Instance;
use super::overlay::{self, COMMIT, STRICTER_COMMIT};
use super::processes::{self, Postmaster};
use super::senders::Senders;
use super::session::Session;

/// The sources in `pg_settings` that come from `ALTER ROLE` and `ALTER DATABASE`.
const PER_ROLE: [&str; 4] = ["global", "database", "user", "database user"];
/// Yields the statement that removes one such setting, if it lets commits return early.
const LOWERED: &str = "SELECT format('ALTER ROLE %s%s RESET synchronous_commit', \
    CASE setrole WHEN 0 THEN 'ALL' ELSE setrole::regrole::text END, \
    (SELECT ' IN DATABASE ' || quote_ident(datname) FROM pg_database WHERE oid = setdatabase)) \
    FROM pg_db_role_setting, unnest(setconfig) AS entry WHERE entry ~* '^synchronous_commit=' \
    AND entry !~* '=(on|true|yes|1|remote_apply)$' ORDER BY 1 LIMIT 1";

/// A name and its value.
type Setting = (&'static str, &'static str);

/// Fails unless the server has each forced setting as an argument. It need not take queries.
pub(super) fn check_arguments(instance: &Instance, postmaster: &Postmaster) -> Result<()> {
    compare_arguments(overlay::forced(instance), &processes::title(postmaster.pid))
}

/// Fails unless each forced setting has its value, from a source that no reload changes.
pub(super) fn check_settings(instance: &Instance, session: &mut Session) -> Result<()> {
    let names: Vec<_> = overlay::forced(instance).map(|(name, _)| name).collect();
    let rows = session.ask(&format!(
        "SELECT name, source, setting FROM pg_settings WHERE name = ANY('{{{}}}')",
        names.join(",")
    ))?;
    compare_rows(overlay::forced(instance), &rows)
}

/// Returns what a superuser has done to the guarantee that no restart would undo, or need undo.
pub(super) fn warning(session: &mut Session) -> Result<Option<Error>> {
    let reset = session.ask(LOWERED)?;
    if !reset.is_empty() {
        return Ok(Some(Error::CommitLowered { reset: reset.replace('\n', " ") }));
    }
    if let Err(namesake) = Senders::ask(session)?.check() {
        return Ok(Some(namesake));
    }
    Ok(is_paused(session)?.then_some(Error::Paused))
}

pub(super) fn is_paused(session: &mut Session) -> Result<bool> {
    session.is("CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END")
}

/// The choice between the two safe kinds of commit may have changed since the start.
fn fits((name, forced): Setting, value: &str) -> bool {
    if name == COMMIT { ["on", STRICTER_COMMIT].contains(&value) } else { value == forced }
}

fn compare_arguments(mut forced: impl Iterator<Item = Setting>, title: &str) -> Result<()> {
    forced.try_for_each(|setting @ (name, _)| {
        let start = format!("--{name}=");
        let last = title.rsplit('\0').find_map(|argument| argument.strip_prefix(&start));
        last.filter(|value| fits(setting, value)).map(drop).ok_or(Error::NotForced(name))
    })
}

fn compare_rows(mut forced: impl Iterator<Item = Setting>, rows: &str) -> Result<()> {
    forced.try_for_each(|setting @ (name, _)| {
        let start = format!("{name}|");
        match rows.lines().find_map(|row| row.strip_prefix(&start)?.split_once('|')) {
            Some(("command line", value)) if fits(setting, value) => Ok(()),
            // That hides the server's value from this session, and is left to `warning`.
            Some((source, _)) if name == COMMIT && PER_ROLE.contains(&source) => Ok(()),
            _ => Err(Error::NotForced(name)),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORCED: [Setting; 2] = [(COMMIT, "on"), ("recovery_target", "")];

    fn unforced(result: Result<()>) -> Option<&'static str> {
        match result {
            Ok(()) => None,
            Err(Error::NotForced(name)) => Some(name),
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn a_setting_counts_only_with_its_value_from_the_command_line() {
        for (commit, target, wrong) in [
            ("command line|on", "command line|", None),
            ("command line|remote_apply", "command line|", None),
            ("user|local", "command line|", None),
            ("command line|local", "command line|", Some(COMMIT)),
            ("configuration file|remote_apply", "command line|", Some(COMMIT)),
            ("command line|on", "command line|immediate", Some("recovery_target")),
            ("command line|on", "", Some("recovery_target")),
        ] {
            let rows = format!("{COMMIT}|{commit}\nrecovery_target|{target}");
            assert_eq!(unforced(compare_rows(FORCED.into_iter(), &rows)), wrong, "{rows}");
        }
    }

    #[test]
    fn a_server_without_one_of_the_arguments_is_noticed() {
        for (rest, wrong) in [
            ("--recovery_target=\0", None),
            ("--recovery_target_time=\0", Some("recovery_target")),
            ("--recovery_target=\0--synchronous_commit=off\0", Some(COMMIT)),
        ] {
            let title = format!("postgres\0--synchronous_commit=on\0{rest}");
            assert_eq!(unforced(compare_arguments(FORCED.into_iter(), &title)), wrong, "{rest}");
        }
    }
}
