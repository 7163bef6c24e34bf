//! What is wrong with a server that still runs, in one line.

use core::fmt;
use std::path::PathBuf;

#[derive(Debug)]
pub(crate) enum Warning {
    Slow,
    ReadOnly,
    NotReceiving,
    PrimaryUnasked { said: String },
    ArchiveBehind(usize),
    ArchiveUnshared(String),
    ArchiveUnproved,
    ArchiveFails { name: String, is_inherited: bool },
    ArchiveGap { name: String, note: PathBuf },
    UnarchivedMissing(String),
    SlotLost { name: String, note: PathBuf },
    SlotUnsynced { name: String, can_sync: bool },
    SlotAbandoned(String),
    RestartPending(Vec<String>),
    ProgramReplaced,
    OtherSettings(Vec<String>),
    Both(Box<[Self; 2]>),
}

const NOT_RECEIVING: &str = "this replica receives nothing from the primary; see PostgreSQL's log";
const RESTART: &str = "stop PostgreSQL on each replica, then move the group";
const REPLACED: &str = "the program has been replaced";
const OTHER_SETTINGS: &str = "these settings differ from the primary's";
const UNPROVED: &str = "no file has been fetched from the WAL archive here; that needs an archived \
    file, and a restore_command that ends in time";

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slow => f.write_str("PostgreSQL runs, but is too busy to answer in time"),
            Self::PrimaryUnasked { said } => write!(f, "the primary cannot be asked: {said}"),
            Self::NotReceiving => f.write_str(NOT_RECEIVING),
            Self::ReadOnly => f.write_str("default_transaction_read_only is on; turn it off"),
            Self::ArchiveUnshared(name) => write!(
                f,
                "the primary has archived {name}, which is not found from here; all nodes need the \
                 same WAL archive, so check its mount and restore_command"
            ),
            Self::ArchiveUnproved => f.write_str(UNPROVED),
            Self::ArchiveBehind(count) => write!(
                f,
                "the WAL archive is over a minute behind (files: {count}); check archive_command"
            ),
            Self::ArchiveFails { name, is_inherited: false } => {
                write!(f, "the WAL archive does not take {name}; see PostgreSQL's log")
            }
            Self::ArchiveFails { name, is_inherited: true } => write!(
                f,
                "the WAL archive does not take {name}; see PostgreSQL's log. If it has that file \
                 from the former primary, set restore_command, so that lifesign can compare them"
            ),
            Self::ArchiveGap { name, note } => write!(
                f,
                "the WAL archive may lack {name}; take a new base backup, then remove {}",
                note.display()
            ),
            Self::UnarchivedMissing(name) => write!(
                f,
                "only the primary has {name}, so a failover would leave a gap in the WAL archive"
            ),
            Self::SlotLost { name, note } => write!(
                f,
                "the slot {name} was lost in a move; create it on the primary and synchronise its \
                 consumer anew, or remove {}",
                note.display()
            ),
            Self::SlotUnsynced { name, can_sync: false } => write!(
                f,
                "a failover would lose the logical slot {name}; PostgreSQL 17 can keep it"
            ),
            Self::SlotUnsynced { name, can_sync: true } => write!(
                f,
                "a failover would lose the logical slot {name}; it needs the option `failover`, a \
                 running consumer, and here sync_replication_slots and hot_standby_feedback"
            ),
            Self::SlotAbandoned(name) => {
                write!(f, "the unused slot {name} keeps WAL on this replica; drop it here")
            }
            Self::RestartPending(names) => {
                write!(f, "restart pending for {}; {RESTART}", names.join(", "))
            }
            Self::ProgramReplaced => write!(f, "restart pending: {REPLACED}; {RESTART}"),
            Self::OtherSettings(names) => write!(f, "{OTHER_SETTINGS}: {}", names.join(", ")),
            Self::Both(both) => write!(f, "{}; {}", both[0], both[1]),
        }
    }
}
