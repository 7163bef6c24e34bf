//! Why a command has failed, in one line.

use core::fmt;
use core::net::SocketAddr;
use std::io;
use std::path::{Path, PathBuf};

use lifesign_os::error_text;

use super::super::request::RequestError;
use super::warning::Warning;
use crate::validation::Unbound;

pub(super) type Result<T> = core::result::Result<T, Error>;

/// A field `said` has the words of one of PostgreSQL's programs.
#[derive(Debug)]
pub(crate) enum Error {
    Request(RequestError),
    File(PathBuf, io::Error),
    NoCluster(String),
    SeveralVersions(String),
    NoUser(String),
    NotOwner(String),
    TooOld(u32),
    DataVersion { data: String, programs: u32 },
    NoReplication,
    ForeignProc,
    Tool { name: &'static str, said: String },
    Unexpected { said: String },
    Ended { said: String },
    Down,
    Foreign,
    ForeignPort { port: u16, user: u32 },
    ForeignSocket(PathBuf),
    Silent,
    Unkillable,
    Recovering,
    Vacant(PathBuf),
    Volume(VolumeError),
    Unfit(Unfit),
    Warning(Warning),
    NotForced(&'static str),
    NoConnections,
    CommitLowered { reset: String },
    Namesake { pid: u32 },
    Paused,
    Unreplayed { bytes: u64, note: PathBuf },
    NotInForce,
    Closed { node: String, address: SocketAddr, error: io::Error },
    Refused { node: String, said: String },
    NotPrimary(String),
    OtherVersion { node: String, theirs: u32, ours: u32 },
    Unrelated { node: String, data: PathBuf },
    NoSpace { place: PathBuf, needed: u64, free: u64 },
    NotStreaming { said: String },
}

const FOREIGN: &str = "belongs to another program";
const NO_CONNECTIONS: &str = "new clients are refused; end some, or raise max_connections";
const LOWERED: &str =
    "a role or database lowers synchronous_commit, so a failover can lose its commits";

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(error) => error.fmt(f),
            Self::File(path, error) => write!(f, "{}: {}", path.display(), error_text(error)),
            Self::NoCluster(name) => write!(f, "this host has no PostgreSQL cluster {name}"),
            Self::SeveralVersions(name) => write!(f, "several versions have a cluster {name}"),
            Self::NoUser(name) => write!(f, "this host has no user {name}"),
            Self::NotOwner(name) => write!(f, "only root and {name} can query the database"),
            Self::TooOld(it) => write!(f, "PostgreSQL {it} is older than {OLDEST_VERSION}"),
            Self::DataVersion { data, programs } => {
                write!(f, "the data is of major version {data}, and PostgreSQL of {programs}")
            }
            Self::NoReplication => f.write_str("wal_level is minimal, or max_wal_senders below 2"),
            Self::ForeignProc => f.write_str("/proc belongs to another process namespace"),
            Self::Tool { name, said } => write!(f, "{name}: {said}"),
            Self::Unexpected { said } => write!(f, "PostgreSQL's answer {said:?} cannot be parsed"),
            Self::Ended { said } => write!(f, "PostgreSQL has ended: {said}"),
            Self::Down => f.write_str("PostgreSQL does not run"),
            Self::Foreign => f.write_str("PostgreSQL was not started by lifesign"),
            Self::ForeignPort { port, user } => write!(f, "port {port} {FOREIGN} of user {user}"),
            Self::ForeignSocket(path) => write!(f, "another program listens at {}", path.display()),
            Self::Silent => f.write_str("PostgreSQL does not answer"),
            Self::Unkillable => f.write_str("processes of PostgreSQL have outlived SIGKILL"),
            Self::Recovering => f.write_str("PostgreSQL is still replaying its WAL"),
            Self::Vacant(data) => write!(f, "{} has no complete copy yet", data.display()),
            Self::Volume(error) => error.fmt(f),
            Self::Unfit(error) => error.fmt(f),
            Self::Warning(warning) => warning.fmt(f),
            Self::NoConnections => f.write_str(NO_CONNECTIONS),
            Self::NotForced(name) => write!(f, "PostgreSQL runs without lifesign's {name}"),
            Self::CommitLowered { reset } => write!(f, "{LOWERED}; run `{reset}` on the primary"),
            Self::Namesake { pid } => write!(f, "WAL sender {pid} has the name of a replica"),
            Self::Paused => f.write_str("the replay of WAL is paused, which delays a failover"),
            Self::Unreplayed { bytes, note } => write!(
                f,
                "{bytes} bytes of received WAL are not replayed; if PostgreSQL logs an \
                 invalid record, remove {} to give them up",
                note.display()
            ),
            Self::NotInForce => f.write_str("synchronous_standby_names has not taken effect"),
            Self::Closed { node, address, error } => {
                write!(f, "cannot reach {node} at {address}: {}", error_text(error))
            }
            Self::Refused { node, said } => write!(f, "{node} refuses the connection: {said}"),
            Self::NotPrimary(node) => write!(f, "PostgreSQL on {node} is not the primary"),
            Self::OtherVersion { node, theirs, ours } => {
                write!(f, "{node} has PostgreSQL {theirs}, and this node {ours}")
            }
            Self::Unrelated { node, data } => {
                write!(f, "{} is unrelated to the database on {node}", data.display())
            }
            Self::NoSpace { place, needed, free } => {
                let (place, needed, free) = (place.display(), needed >> 20, free >> 20);
                write!(f, "no space for a copy: {place} has {free} MiB free of {needed} needed")
            }
            Self::NotStreaming { said } => write!(f, "replication does not start: {said}"),
        }?;
        self.remedy().map_or(Ok(()), |remedy| write!(f, "; {remedy}"))
    }
}

impl Error {
    const fn remedy(&self) -> Option<&'static str> {
        Some(match self {
            Self::NoCluster(_) => "install the package postgresql, or set `cluster` or `config`",
            Self::SeveralVersions(_) => "set the parameter `version`",
            Self::NoUser(_) => "install the package postgresql, or set `user`",
            Self::TooOld(_) => "upgrade it",
            Self::DataVersion { .. } | Self::OtherVersion { .. } => {
                "install the same major version"
            }
            Self::NoReplication => "restore their defaults, and start PostgreSQL once by hand",
            Self::ForeignPort { .. } | Self::ForeignSocket(_) => {
                "stop that program, or give it another port"
            }
            Self::NotForced(_) => "lifesign restarts it, except in maintenance",
            Self::Namesake { .. } => {
                "its receiver can acknowledge commits in the replica's place, so find it in \
                 pg_stat_replication, and stop it or give it another application_name"
            }
            Self::Paused => "run `SELECT pg_wal_replay_resume()` here",
            Self::NotInForce => "see PostgreSQL's log",
            Self::Closed { .. } => "open the port, and check listen_addresses there",
            Self::Unrelated { .. } => "to replace it, stop it and move its contents away",
            Self::NoSpace { .. } => "make room on that disk",
            _ => return None,
        })
    }
}

impl core::error::Error for Error {}

/// Why the data is not known to be in its place.
#[derive(Debug)]
pub(crate) enum VolumeError {
    Missing(PathBuf),
    Unmounted { point: PathBuf, record: PathBuf },
    Damaged { record: PathBuf },
    Restored { note: PathBuf },
}

impl fmt::Display for VolumeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(data) => write!(
                f,
                "the data in {0} is missing; mount its volume, or for a new copy create {0} and \
                 {0}{OWN_ENDING} for PostgreSQL's user",
                data.display()
            ),
            Self::Unmounted { point, record } => write!(
                f,
                "nothing is mounted at {}, which had PostgreSQL's data; mount it, or remove {} if \
                 the data has moved for good",
                point.display(),
                record.display()
            ),
            Self::Restored { note } => write!(
                f,
                "the data was restored while disabled; put it into service as the manual says, or \
                 give it up by removing {}",
                note.display()
            ),
            Self::Damaged { record } => write!(
                f,
                "{} is damaged; remove it while all of PostgreSQL's volumes are mounted",
                record.display()
            ),
        }
    }
}

/// What would make the next start, reload or promotion fail, or leave it without clients.
#[derive(Debug)]
pub(crate) enum Unfit {
    NoProgram(PathBuf),
    Settings { said: String },
    Rules { file: PathBuf, said: String },
    Unbound(Unbound),
    Unwritable(PathBuf, io::Error),
    Full(PathBuf),
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoProgram(path) => {
                write!(f, "{} cannot be run; install it, or set `programs`", path.display())
            }
            Self::Settings { said } => {
                write!(f, "PostgreSQL refuses its settings: {said}; correct them")
            }
            Self::Rules { file, said } => {
                write!(f, "PostgreSQL refuses {}: {said}; correct it", file.display())
            }
            Self::Unbound(Unbound { ip, .. }) => write!(
                f,
                "listen_addresses does not cover {ip}; set it to '*', and restart PostgreSQL"
            ),
            Self::Unwritable(path, error) => {
                let (path, why) = (path.display(), error_text(error));
                write!(f, "PostgreSQL cannot write to {path}: {why}; check its owner and mount")
            }
            Self::Full(path) => write!(f, "{} is full; make room on that disk", path.display()),
        }
    }
}

impl From<Unfit> for Error {
    fn from(error: Unfit) -> Self {
        Self::Unfit(error)
    }
}

impl From<RequestError> for Error {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

/// Adds the path to an error of the system.
pub(super) trait At<T> {
    fn at(self, path: impl AsRef<Path>) -> Result<T>;
}

impl<T, E: Into<io::Error>> At<T> for core::result::Result<T, E> {
    fn at(self, path: impl AsRef<Path>) -> Result<T> {
        self.map_err(|error| Error::File(path.as_ref().to_owned(), error.into()))
    }
}

/// Returns the last complaint in the output or the log of a program.
pub(super) fn complaint(output: &str) -> String {
    // The server says this to each client that comes too early.
    let lines = || output.lines().rev().filter(|line| !line.contains("the database system is"));
    let mut marked = lines().filter_map(|line| {
        let marks = ["PANIC:", "FATAL:", "ERROR:", "error:"];
        marks.into_iter().find_map(|mark| Some(line.split_once(mark)?.1))
    });
    marked.next().or_else(|| output.lines().last()).unwrap_or("no reason given").trim().to_owned()
}

/// Reads a value that PostgreSQL has printed.
pub(super) fn parse<T: core::str::FromStr>(said: &str) -> Result<T> {
    said.trim().parse().map_err(|_| Error::Unexpected { said: said.to_owned() })
}

/// The first with the role `pg_checkpoint`.
pub(super) const OLDEST_VERSION: u32 = 15;

/// What the name of our directory has after that of the data directory.
pub(super) const OWN_ENDING: &str = ".lifesign";
