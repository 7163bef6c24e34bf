//! Asks the running server whether the settings on which the guarantee rests are active.
//!
//! An earlier release, or a person, may have started it with other arguments.

use super::access::ROLE;
use super::error::{Error, Result, parse};
use super::instance::{Instance, STANDBY_PREFIX};
use super::overlay::{self, COMMIT, STRICTER_COMMIT};
use super::processes::{self, Postmaster};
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
    match check_receivers(session) {
        Err(namesake @ Error::Namesake { .. }) => return Ok(Some(namesake)),
        outcome => outcome?,
    }
    Ok(is_paused(session)?.then_some(Error::Paused))
}

/// Fails if a WAL receiver that is not ours is named like a standby. PostgreSQL would let it
/// acknowledge commits in the standby's place.
pub(super) fn check_receivers(session: &mut Session) -> Result<()> {
    compare_receivers(&session.ask(&format!(
        "SELECT pid, application_name FROM pg_stat_replication WHERE usename <> '{ROLE}'"
    ))?)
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

/// PostgreSQL ignores the case of a standby's name.
fn compare_receivers(rows: &str) -> Result<()> {
    let mut receivers = rows.lines().filter_map(|row| row.split_once('|'));
    match receivers.find(|(_, name)| name.to_ascii_lowercase().starts_with(STANDBY_PREFIX)) {
        Some((pid, _)) => Err(Error::Namesake { pid: parse(pid)? }),
        None => Ok(()),
    }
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

    #[test]
    fn a_foreign_receiver_with_the_name_of_a_standby_is_noticed() {
        assert!(compare_receivers("").is_ok());
        assert!(compare_receivers("7|barman\n8|\n9|not|lifesign_beta").is_ok());
        let found = compare_receivers("7|barman\n8|Lifesign_beta");
        assert!(matches!(found, Err(Error::Namesake { pid: 8 })), "{found:?}");
    }
}
