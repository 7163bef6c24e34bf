//! The settings that the server gets from us: a file that includes the user's, and its arguments.

use std::fs;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::config::{Config, quoted, setting};
use super::data::Control;
use super::error::{At, Result, parse};
use super::files;
use super::instance::{Instance, STANDBY_PREFIX};

/// The user's files can change these. A service address cannot be bound before it has come.
const DEFAULTS: &str = "listen_addresses = '*'\nwal_keep_size = 1GB\n\
    wal_receiver_create_temp_slot = on\nwal_receiver_status_interval = 1s\n\
    wal_receiver_timeout = 10s\n";

/// A directory of ours for settings that keep WAL for the archive.
pub(super) const RETENTION: &str = "retention";
/// A file of ours: this run of the server has been told to become the primary.
pub(super) const PROMOTED: &str = "promoted";

pub(super) const COMMIT: &str = "synchronous_commit";
/// The only other value that it may have.
pub(super) const STRICTER_COMMIT: &str = "remote_apply";
/// It would promote a standby behind lifesign's back. PostgreSQL 16 has dropped it.
const TRIGGER: &str = "promote_trigger_file";

/// Arguments of the server, which count more than any file.
const FORCED: [(&str, &str); 17] = [
    ("fsync", "on"),
    ("full_page_writes", "on"),
    ("wal_log_hints", "on"),
    ("hot_standby", "on"),
    (COMMIT, "on"),
    ("restart_after_crash", "off"),
    ("data_sync_retry", "off"),
    ("ignore_invalid_pages", "off"),
    ("recovery_target", ""),
    ("recovery_target_lsn", ""),
    ("recovery_target_name", ""),
    ("recovery_target_time", ""),
    ("recovery_target_xid", ""),
    ("recovery_target_timeline", "latest"),
    ("recovery_min_apply_delay", "0"),
    ("restore_command", ""),
    (TRIGGER, ""),
];

/// These change with the role.
pub(super) const MANAGED: [&str; 4] = [
    "synchronous_standby_names",
    "primary_conninfo",
    "primary_slot_name",
    "wal_retrieve_retry_interval",
];

/// A standby does not start with less of these than its primary had: the setting, its name in the
/// control file, and its default.
const CAPACITIES: [(&str, &str, u32); 5] = [
    ("max_connections", "max_connections", 100),
    ("max_worker_processes", "max_worker_processes", 8),
    ("max_wal_senders", "max_wal_senders", 10),
    ("max_prepared_transactions", "max_prepared_xacts", 0),
    ("max_locks_per_transaction", "max_locks_per_xact", 64),
];

/// What the server does about the others.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mode<'m> {
    /// It follows nobody and acknowledges no commit.
    Closed,
    /// It follows a connection string, by a slot unless that is empty, and acknowledges no commit.
    Follow {
        source: &'m str,
        slot: &'m str,
    },
    WaitFor(&'m [String]),
}

impl Mode<'_> {
    /// Returns the value of `synchronous_standby_names`.
    pub(super) fn standby_names(self) -> String {
        match self {
            Self::Closed | Self::Follow { .. } => "\"lifesign waits\"".to_owned(),
            Self::WaitFor([]) => String::new(),
            Self::WaitFor(nodes) => {
                let names: Vec<String> = nodes.iter().map(|node| standby_name(node)).collect();
                format!("FIRST {} ({})", names.len(), names.join(", "))
            }
        }
    }
}

/// Returns the `application_name` of a node. PostgreSQL ignores its case and cuts it at 63 bytes.
pub(super) fn standby_name(node: &str) -> String {
    let plain = node.chars().filter(char::is_ascii_alphanumeric).take(32);
    let plain = plain.collect::<String>().to_ascii_lowercase();
    if plain == node {
        return format!("{STANDBY_PREFIX}{node}");
    }
    let hash: String = Sha256::digest(node)[..6].iter().map(|it| format!("{it:02x}")).collect();
    format!("{STANDBY_PREFIX}{plain}_{hash}")
}

pub(super) fn path(instance: &Instance) -> PathBuf {
    instance.own.join("postgresql.conf")
}

/// Returns whether `file` is ours for `config_file`.
pub(super) fn includes(file: &Path, config_file: &Path) -> bool {
    let line = format!("include {}", quoted(&config_file.to_string_lossy()));
    files::text(file).is_ok_and(|text| text.lines().any(|other| other == line))
}

/// Writes the file, and returns whether anything has changed.
pub(super) fn write(instance: &Instance, mode: Mode<'_>) -> Result<bool> {
    // What ALTER SYSTEM has written would count more.
    let altered = instance.data.join("postgresql.auto.conf");
    let is_managed = |line: &str| {
        setting(line).is_some_and(|(name, _)| MANAGED.contains(&&*name.to_ascii_lowercase()))
    };
    let was_altered =
        altered.exists() && files::write(&altered, files::without_lines(&altered, is_managed)?)?;
    let (source, slot, retry) = match mode {
        Mode::Follow { source, slot } => (source, slot, "1s"),
        Mode::Closed => ("", "", "5s"),
        // A promotion can sleep for this long.
        Mode::WaitFor(_) => ("", "", "100ms"),
    };
    let text = format!(
        "# lifesign overwrites this file. Edit the one that it includes.\n{DEFAULTS}include {}\n\
         synchronous_standby_names = {}\nprimary_conninfo = {}\n\
         wal_retrieve_retry_interval = {retry}\nprimary_slot_name = '{slot}'\n{}",
        quoted(&instance.config_file.to_string_lossy()),
        quoted(&mode.standby_names()),
        quoted(source),
        for_consumers(instance, mode),
    );
    fs::create_dir_all(instance.own.join(RETENTION)).at(&instance.own)?;
    Ok(files::write(&path(instance), text)? || was_altered)
}

/// Returns the settings for the archive and for logical slots.
fn for_consumers(instance: &Instance, mode: Mode<'_>) -> String {
    let (mut slots, retained) = (instance.standby_slots(), format!("include_dir '{RETENTION}'\n"));
    match (mode, instance.own.join(PROMOTED).exists()) {
        // Until the floor is raised, another node may yet be promoted to the same timeline.
        (Mode::WaitFor(_), false) => return format!("archive_command = ''\n{retained}"),
        (_, false) => return retained,
        _ if !instance.syncs_slots() => return String::new(),
        (Mode::WaitFor(nodes), true) => {
            slots.retain(|slot| nodes.iter().any(|node| standby_name(node) == *slot));
        }
        (_, true) => {}
    }
    // No subscriber gets what a current standby lacks.
    format!("synchronized_standby_slots = '{}'\n", slots.join(", "))
}

/// Returns the forced settings that this server knows, with their values.
pub(super) fn forced(instance: &Instance) -> impl Iterator<Item = (&'static str, &'static str)> {
    let version = files::text(&instance.data.join("PG_VERSION")).unwrap_or_default();
    forced_with(&instance.config, version.trim() == "15")
}

fn forced_with(
    config: &Config,
    has_trigger: bool,
) -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_stricter = config.is(COMMIT, &[STRICTER_COMMIT]);
    let known = FORCED.into_iter().filter(move |(name, _)| has_trigger || *name != TRIGGER);
    known.map(move |it| if it.0 == COMMIT && is_stricter { (COMMIT, STRICTER_COMMIT) } else { it })
}

/// Returns whether the settings ask for the stricter commit, and a server with this command line
/// lacks it.
pub(super) fn lacks_stricter_commit(instance: &Instance, title: &str) -> bool {
    instance.config.is(COMMIT, &[STRICTER_COMMIT])
        && !title.contains(&format!("--{COMMIT}={STRICTER_COMMIT}"))
}

/// Returns the arguments of the server.
pub(super) fn arguments(instance: &Instance) -> Vec<String> {
    let mut all = vec![format!("--config_file={}", path(instance).display())];
    all.extend(forced(instance).map(|(name, value)| format!("--{name}={value}")));
    all
}

/// Returns whether a server with this command line has a capacity raised that is not `needed`.
pub(super) fn has_surplus(title: &str, needed: &[String]) -> bool {
    let is_capacity =
        |it: &&str| CAPACITIES.iter().any(|name| it.starts_with(&format!("--{}=", name.0)));
    title.split('\0').filter(is_capacity).any(|it| !needed.iter().any(|needed| needed == it))
}

/// Returns the arguments that give a standby the capacities of its last primary.
pub(super) fn raised_capacities(instance: &Instance) -> Result<Vec<String>> {
    let (control, mut all) = (Control::read(instance)?, Vec::new());
    for (name, recorded, default) in CAPACITIES {
        let least: u32 = parse(control.get(&format!("{recorded} setting")))?;
        if least > instance.config.number(name).unwrap_or(default) {
            all.push(format!("--{name}={least}"));
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Returns the settings for which the manual has one of these decisions.
    fn documented(decision: &str) -> BTreeSet<&'static str> {
        let page = include_str!("../../../../../docs/postgres.md");
        let rows = page.lines().filter_map(|line| line.strip_prefix("| ")?.split_once(" | "));
        let rows = rows.filter(|(first, _)| first.starts_with(decision));
        let cells = rows.filter_map(|(_, rest)| rest.split(" | ").next());
        cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
    }

    #[test]
    fn settings_are_forced_as_the_manual_says() {
        for (decision, values) in
            [("forced on", &["on"][..]), ("forced off", &["off", "", "0", "latest"])]
        {
            let forced = FORCED.iter().filter(|(_, value)| values.contains(value));
            assert_eq!(forced.map(|it| it.0).collect::<BTreeSet<_>>(), documented(decision));
        }
        assert_eq!(BTreeSet::from(MANAGED), documented("by role"));
        let defaults = DEFAULTS.lines().filter_map(|line| Some(setting(line)?.0));
        assert_eq!(defaults.collect::<BTreeSet<_>>(), documented("other default"));
    }

    #[test]
    fn a_stricter_commit_is_forced_too() {
        for (written, forced) in [("Remote_Apply", "remote_apply"), ("local", "on")] {
            let config = Config(vec![(COMMIT.to_owned(), written.to_owned())]);
            assert!(forced_with(&config, false).any(|it| it == (COMMIT, forced)), "{written}");
        }
    }

    #[test]
    fn nodes_that_postgresql_would_confuse_get_different_plain_names() {
        let nodes = ["db1", "DB1", "db-1", "db.1", &"a".repeat(62), &"a".repeat(63)];
        let names = BTreeSet::from(nodes.map(standby_name));
        assert_eq!(names.len(), nodes.len());
        let is_plain = |it: char| matches!(it, 'a'..='z' | '0'..='9' | '_');
        assert!(names.iter().all(|it| it.len() < 64 && it.chars().all(is_plain)), "{names:?}");
    }
}
