//! The settings that the server gets from us: a file that includes the user's, and its arguments.

use std::path::PathBuf;

use sha2::{Digest, Sha256};

use super::config::{quoted, setting};
use super::data::Control;
use super::error::{Result, parse};
use super::files;
use super::instance::Instance;

/// The user's files can change these. A service address cannot be bound before it has come.
const DEFAULTS: &str = "listen_addresses = '*'\nwal_keep_size = 1GB\n\
    wal_receiver_create_temp_slot = on\nwal_receiver_status_interval = 1s\n\
    wal_receiver_timeout = 10s\n";

/// Nothing can change these.
pub(super) const FORCED: [(&str, &str); 10] = [
    ("fsync", "on"),
    ("full_page_writes", "on"),
    ("wal_log_hints", "on"),
    ("hot_standby", "on"),
    ("synchronous_commit", "on"),
    ("restart_after_crash", "off"),
    ("recovery_target_timeline", "latest"),
    ("recovery_min_apply_delay", "0"),
    ("restore_command", ""),
    ("primary_slot_name", ""),
];

/// These change with the role.
pub(super) const MANAGED: [&str; 2] = ["synchronous_standby_names", "primary_conninfo"];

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
    /// It follows this connection string and acknowledges no commit.
    Follow(&'m str),
    WaitFor(&'m [String]),
}

impl Mode<'_> {
    /// Returns the value of `synchronous_standby_names`.
    pub(super) fn standby_names(self) -> String {
        match self {
            Self::Closed | Self::Follow(_) => "\"lifesign waits\"".to_owned(),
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
        return format!("lifesign_{node}");
    }
    let hash: String = Sha256::digest(node)[..6].iter().map(|it| format!("{it:02x}")).collect();
    format!("lifesign_{plain}_{hash}")
}

pub(super) fn path(instance: &Instance) -> PathBuf {
    instance.own.join("postgresql.conf")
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
    let (source, retry) = match mode {
        Mode::Follow(source) => (source, "1s"),
        Mode::Closed => ("", "5s"),
        // A promotion can sleep for this long.
        Mode::WaitFor(_) => ("", "100ms"),
    };
    let text = format!(
        "# lifesign overwrites this file. Edit the one that it includes.\n{DEFAULTS}include {}\n\
         synchronous_standby_names = {}\nprimary_conninfo = {}\n\
         wal_retrieve_retry_interval = {retry}\n",
        quoted(&instance.config_file.to_string_lossy()),
        quoted(&mode.standby_names()),
        quoted(source),
    );
    Ok(files::write(&path(instance), text)? || was_altered)
}

/// Returns those of [`FORCED`] for which the user has no stricter value.
pub(super) fn forced(instance: &Instance) -> impl Iterator<Item = (&str, &str)> {
    FORCED.into_iter().filter(|(name, _)| !instance.config.is(name, &["remote_apply"]))
}

/// Returns the arguments of the server.
pub(super) fn arguments(instance: &Instance) -> Result<Vec<String>> {
    let mut all = vec![format!("--config_file={}", path(instance).display())];
    all.extend(forced(instance).map(|(name, value)| format!("--{name}={value}")));
    let control = Control::read(instance)?;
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

    #[test]
    fn nodes_that_postgresql_would_confuse_get_different_plain_names() {
        let nodes = ["db1", "DB1", "db-1", "db.1", &"a".repeat(62), &"a".repeat(63)];
        let names = BTreeSet::from(nodes.map(standby_name));
        assert_eq!(names.len(), nodes.len());
        let is_plain = |it: char| matches!(it, 'a'..='z' | '0'..='9' | '_');
        assert!(names.iter().all(|it| it.len() < 64 && it.chars().all(is_plain)), "{names:?}");
    }
}
