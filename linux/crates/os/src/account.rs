//! The user that a program becomes once it has opened what only root may open.

use std::{env, fmt, io};

use nix::errno::Errno;
use nix::unistd::{Gid, Uid, User, geteuid, setgid, setgroups, setuid};
use rustix::thread::{CapabilitySet, capabilities, set_capabilities, set_no_new_privs};

/// Names the user. Unlike an option, it still counts where a drop-in replaces `ExecStart`.
const VARIABLE: &str = "LIFESIGN_USER";

/// A user, with its first group only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Account {
    user: Uid,
    group: Gid,
}

impl Account {
    /// Returns the user that the environment names, if this process is root.
    pub fn wanted() -> Result<Option<Self>, AccountError> {
        let name = env::var_os(VARIABLE).filter(|name| !name.is_empty() && geteuid().is_root());
        name.map(|name| Self::find(&name.to_string_lossy())).transpose()
    }

    /// A number stands for user and group, since a container may have no user database.
    fn find(name: &str) -> Result<Self, AccountError> {
        if let Ok(number) = name.parse() {
            return Ok(Self { user: Uid::from_raw(number), group: Gid::from_raw(number) });
        }
        let user = User::from_name(name).ok().flatten();
        let user = user.ok_or_else(|| AccountError::Unknown(name.to_owned()))?;
        Ok(Self { user: user.uid, group: user.gid })
    }

    /// Makes this process that user for good, by which it loses all capabilities.
    pub fn enter(self) -> Result<(), AccountError> {
        setgroups(&[])
            .and_then(|()| setgid(self.group))
            .and_then(|()| setuid(self.user))
            .map_err(|errno| AccountError::Refused(self.user, errno))
    }
}

/// Gives up all capabilities but that to open files. Call it before a thread is started.
pub fn keep_only_file_access() -> io::Result<()> {
    let mut sets = capabilities(None)?;
    for set in [&mut sets.effective, &mut sets.permitted, &mut sets.inheritable] {
        *set &= CapabilitySet::DAC_OVERRIDE | CapabilitySet::DAC_READ_SEARCH;
    }
    set_capabilities(None, sets)?;
    Ok(set_no_new_privs(true)?)
}

/// Why a program cannot become its user.
#[derive(Debug, PartialEq, Eq)]
pub enum AccountError {
    Unknown(String),
    Refused(Uid, Errno),
}

impl fmt::Display for AccountError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown(name) => write!(
                formatter,
                "{VARIABLE}: this host has no user {name:?}; add it with `useradd --system`"
            ),
            Self::Refused(user, errno) => write!(
                formatter,
                "{VARIABLE}: become user {user}: {}; allow CAP_SETUID and CAP_SETGID",
                errno.desc().to_lowercase()
            ),
        }
    }
}

impl core::error::Error for AccountError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_a_known_name_or_a_number() {
        assert!(!Account::find("nobody").unwrap().user.is_root());
        let Account { user, group } = Account::find("6940").unwrap();
        assert_eq!((user.as_raw(), group.as_raw()), (6940, 6940));
        assert_eq!(Account::find("no-such"), Err(AccountError::Unknown("no-such".to_owned())));
    }
}
