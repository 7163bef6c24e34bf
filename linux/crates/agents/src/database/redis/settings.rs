//! What a running Redis is given, whoever has started it. `ACL LOAD` or `CONFIG SET` can undo it at
//! any time, so the monitor reads it back.

use sha2::{Digest, Sha256};

use super::client::{Client, NAME};
use super::server::OLDEST;
use super::{Config, Error};

/// Settings with their values.
const FIXED: [(&str, &str); 3] = [
    ("replica-read-only", "yes"),
    // Else a detached replica does not tell its origin.
    ("replica-serve-stale-data", "yes"),
    // Without a backlog the offset stands still.
    ("repl-backlog-ttl", "0"),
];

/// Sets what is not as it should be.
pub(super) fn configure(config: &Config, client: &mut Client) -> Result<(), Error> {
    config.check_access()?;
    let [major, _] = client.info()?.version();
    if major < OLDEST {
        return Err(Error::Old(major));
    }
    close(config, client)?;
    for (name, value) in FIXED.into_iter().chain(config.is_local().then_some(("bind", "* -::*"))) {
        if client.get(name)? != value {
            client.set(name, value)?;
        }
    }
    Ok(())
}

/// Sees to it that the users whose passwords this agent sets admit nobody without one.
fn close(config: &Config, client: &mut Client) -> Result<(), Error> {
    for line in client.call(&["ACL", "LIST"])? {
        let words: Vec<&str> = line.split(' ').collect();
        let [_, user, rules @ ..] = &words[..] else { continue };
        let is_open = rules.contains(&"nopass");
        if let Some(password) = config.password().filter(|_| *user == "default") {
            let hash: String =
                Sha256::digest(password).iter().map(|byte| format!("{byte:02x}")).collect();
            if !rules.contains(&&*format!("#{hash}")) {
                // `CONFIG REWRITE` leaves a line for this user that overrides `requirepass`.
                client.call(&["ACL", "SETUSER", user, &format!(">{password}")])?;
            }
            // Whoever has come in meanwhile would stay logged in.
            if is_open {
                client.call_if_known(&["CLIENT", "KILL", "USER", user])?;
            }
        } else if is_open && user.starts_with(&format!("{NAME}-")) {
            client.call(&["ACL", "DELUSER", user])?;
        }
    }
    Ok(())
}
