//! Why a command for Redis has failed.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{fmt, io};

use lifesign_host::process::executor::identity::NoUser;
use lifesign_os::error_text;

use super::super::request::RequestError;
use crate::validation::Unbound;

#[derive(Debug)]
pub(crate) enum Error {
    Request(RequestError),
    File(PathBuf, io::Error),
    User(NoUser),
    NotInstalled(PathBuf),
    NoPort(PathBuf),
    NoPassword,
    /// Something else than the configured Redis has its port.
    Foreign {
        port: u16,
        user: u32,
    },
    NotReceiving,
    /// The configuration file, and what Redis has said of it.
    Rejected(PathBuf, String),
    /// With its log.
    Ended(PathBuf),
    Old(u32),
    Unreachable(SocketAddr, io::Error),
    /// With the answer of Redis.
    Refused(SocketAddr, String),
    /// Here, and on the primary.
    Versions([[u32; 2]; 2]),
    NoPrimary(IpAddr),
    Unrelated(IpAddr, PathBuf),
    NotSaved(PathBuf),
    NotCopied(PathBuf),
    NoConnections,
    Unbound(Unbound),
    Unreadable(PathBuf),
    Unwritable(PathBuf),
    Full(PathBuf),
    CannotSave,
    NeedsReplicas,
    OutOfMemory,
}

impl Error {
    pub(super) fn file(path: &Path) -> impl Fn(io::Error) -> Self {
        move |error| Self::File(path.to_owned(), error)
    }

    /// Keeps the first clause of the answer. What follows may repeat a password.
    pub(super) fn refused(address: SocketAddr, answer: &str) -> Self {
        Self::Refused(address, answer.split([',', '>']).next().unwrap_or_default().to_owned())
    }

    pub(super) fn is_maxclients(&self) -> bool {
        matches!(self, Self::Refused(_, said) if said.starts_with("ERR max number of clients"))
    }

    pub(super) fn is_nobody_there(&self) -> bool {
        matches!(self, Self::Unreachable(_, it) if it.kind() == io::ErrorKind::ConnectionRefused)
    }
}

impl From<RequestError> for Error {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

const NO_PASSWORD: &str = "Redis has no password, so no other host may connect; add `secrets = { \
                           REDISCLI_AUTH = \"/path/of/file\" }`";
const FOREIGN: &str =
    "that is not the configured Redis; stop that program, or give it another port";
const NOT_RECEIVING: &str = "this replica receives nothing from the primary; see Redis's log";
const NEEDS_REPLICAS: &str =
    "Redis refuses writes while it lacks replicas; set `min-replicas-to-write` to 0";

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(error) => error.fmt(out),
            Self::File(path, error) => write!(out, "{}: {}", path.display(), error_text(error)),
            Self::User(error) => write!(out, "{error}; set the parameter `user`"),
            Self::NotInstalled(path) => {
                write!(out, "there is no {}; install redis-server, or set `config`", path.display())
            }
            Self::NoPort(path) => {
                write!(out, "{}: Redis needs a `port`, and `bind * -::*`", path.display())
            }
            Self::NoPassword => out.write_str(NO_PASSWORD),
            Self::Foreign { port, user } => {
                write!(out, "port {port} belongs to a program of user {user} {FOREIGN}")
            }
            Self::NotReceiving => out.write_str(NOT_RECEIVING),
            Self::Rejected(path, said) => write!(out, "Redis refuses {}: {said}", path.display()),
            Self::Ended(log) => write!(out, "Redis has not started; see {}", log.display()),
            Self::Old(major) => write!(out, "this is Redis {major}; install version 7 or later"),
            Self::Unreachable(at, error) if error.kind() == io::ErrorKind::WouldBlock => {
                write!(out, "Redis at {at} does not answer in time")
            }
            Self::Unreachable(at, error) => {
                write!(out, "Redis at {at}: {}; is that port open?", error_text(error))
            }
            Self::Refused(at, said) => write!(out, "Redis at {at} says: {said}"),
            Self::Versions([[a, b], [c, d]]) => {
                write!(out, "Redis is {a}.{b} here, and {c}.{d} on the primary; install the same")
            }
            Self::NoPrimary(host) => write!(out, "Redis at {host} is not promoted"),
            Self::Unrelated(host, folder) => write!(
                out,
                "the keys here are unrelated to those at {host}; to drop them, stop lifesign and \
                 Redis here, and empty {}",
                folder.display()
            ),
            Self::NotSaved(folder) => {
                write!(out, "Redis cannot set its data aside; is {} full?", folder.display())
            }
            Self::NotCopied(folder) => {
                write!(out, "the copy has failed; is {} full? See Redis's log", folder.display())
            }
            Self::Unbound(Unbound { ip, .. }) => {
                write!(out, "`bind` does not cover {ip}; write `bind * -::*`")
            }
            Self::Unwritable(folder) => {
                write!(out, "Redis cannot write to {}; check its owner and mount", folder.display())
            }
            Self::Unreadable(path) => {
                write!(out, "Redis cannot read {} or an include; check the owner", path.display())
            }
            Self::Full(folder) => write!(out, "{} is full; make room there", folder.display()),
            Self::CannotSave => out.write_str("Redis cannot save or write; check its disk and log"),
            Self::NeedsReplicas => out.write_str(NEEDS_REPLICAS),
            Self::OutOfMemory => out.write_str("Redis refuses new data; raise `maxmemory`"),
            Self::NoConnections => out.write_str("new clients are refused; raise `maxclients`"),
        }
    }
}

impl core::error::Error for Error {}
