//! A name's records: who may change them, and how.
//!
//! Beside the name stands who has it, `_lifesign.NAME TXT "token=42 node=alpha"`. Who starts reads
//! that text and asks the name server to change it together with the addresses, on the condition
//! that it is still what was read. The server decides, so of two who start at once one reads anew;
//! and a larger token is never replaced, not even by a node that knows nothing of its loss. A stop
//! takes the addresses away and leaves the text with `stopped` behind it: whoever comes back with
//! an older token is refused also then.

use core::fmt;
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use lifesign_core::group::Token;

pub use crate::config::model::built_in::dns::{DomainName, Plan};

/// Who has a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// Under which the group is held.
    pub token: Token,
    /// The node.
    pub node: String,
}

impl fmt::Display for Holder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "token={} node={}", self.token.0, self.node)
    }
}

/// What the text beside a name says.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Mark {
    holder: Holder,
    is_stopped: bool,
}

impl Mark {
    fn parse(text: &str) -> Option<Self> {
        let (rest, is_stopped) = match text.strip_suffix(STOPPED) {
            Some(rest) => (rest, true),
            None => (text, false),
        };
        let (token, node) = rest.strip_prefix("token=")?.split_once(" node=")?;
        let holder = Holder { token: Token(token.parse().ok()?), node: node.to_owned() };
        Some(Self { holder, is_stopped })
    }
}

/// Returns whether a text is one that a holder writes.
pub(super) fn is_mark(text: &str) -> bool {
    Mark::parse(text).is_some()
}

/// What stands behind a holder that has stopped.
const STOPPED: &str = " stopped";

/// Why a name server has not done what it was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// It says no, or what it says makes no sense.
    Said(String),
    /// It says nothing, so nothing is known.
    Silent(String),
}

impl Failure {
    /// Returns why, in one line.
    #[must_use]
    pub fn into_said(self) -> String {
        match self {
            Self::Said(why) | Self::Silent(why) => why,
        }
    }
}

/// A change of a name, all of it or nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// What must stand beside the name for the change to be made: this one text, or none.
    pub was: Option<String>,
    /// What stands there then.
    pub becomes: String,
    /// The name's addresses then.
    pub addresses: Vec<IpAddr>,
}

/// A zone in which a name is.
pub trait Zone {
    /// Returns what stands beside the name.
    ///
    /// # Errors
    /// What the server has not done.
    fn beside(&mut self) -> Result<Option<String>, Failure>;

    /// Returns the name's addresses.
    ///
    /// # Errors
    /// What the server has not done.
    fn addresses(&mut self) -> Result<Vec<IpAddr>, Failure>;

    /// Makes a change, and returns whether what stood beside the name was as it says.
    ///
    /// # Errors
    /// What the server has not done.
    fn change(&mut self, change: &Change) -> Result<bool, Failure>;
}

/// How often what somebody else has changed meanwhile is read anew.
const ATTEMPTS: u32 = 5;
/// The pauses between the questions that wait for a change to show, in milliseconds.
const READ_BACK_PAUSES: [u64; 9] = [5, 10, 20, 40, 80, 160, 320, 640, 1280];
const UNSHOWN: &str = "the name server has accepted the update, but still gives the old answer; \
    `server` must be the zone's primary, and answer without a cache";

/// Tries a change, and waits until the answers show it, or what has come in its place. With
/// `inline-signing`, BIND updates one copy of a zone and answers from another, which follows a
/// moment later. Meanwhile the texts of a wildcard look like a stranger's.
fn change_and_read_back(zone: &mut impl Zone, change: &Change) -> Result<bool, Failure> {
    let is_made = zone.change(change)?;
    let is_new = |text: Option<&str>| {
        let is_other = text != change.was.as_deref() && (!is_made || text.is_some_and(is_mark));
        is_other || text == Some(change.becomes.as_str())
    };
    let mut pauses = READ_BACK_PAUSES.into_iter();
    loop {
        let failure = match zone.beside() {
            Ok(text) if is_new(text.as_deref()) => return Ok(is_made),
            Ok(_) => Failure::Silent(UNSHOWN.to_owned()),
            Err(silence @ Failure::Silent(_)) => return Err(silence),
            Err(said) => said,
        };
        match pauses.next() {
            Some(pause) => thread::sleep(Duration::from_millis(pause)),
            None => return if is_made { Err(failure) } else { Ok(false) },
        }
    }
}

/// Gives the name to `holder`, with `addresses`.
///
/// # Errors
/// Why it is not given, in one line: somebody with a larger token has it, or the server.
pub fn take(zone: &mut impl Zone, holder: &Holder, addresses: &[IpAddr]) -> Result<String, String> {
    for _ in 0..ATTEMPTS {
        let was = zone.beside().map_err(Failure::into_said)?;
        if let Some(text) = &was {
            let mark = Mark::parse(text).ok_or_else(|| stranger(text))?;
            check_newest(&mark.holder, holder)?;
        }
        let change = Change { was, becomes: holder.to_string(), addresses: addresses.to_vec() };
        if change_and_read_back(zone, &change).map_err(Failure::into_said)? {
            return Ok(String::new());
        }
    }
    Err(format!("other clients have changed the name {ATTEMPTS} times meanwhile"))
}

/// Fails if what stands beside the name would keep every holder from taking it.
pub(super) fn check_mark(zone: &mut impl Zone) -> Result<(), Failure> {
    let foreign = zone.beside()?.filter(|text| Mark::parse(text).is_none());
    foreign.map_or(Ok(()), |text| Err(Failure::Said(stranger(&text))))
}

/// Takes the addresses of the name away, if `holder` has it.
///
/// A server that does not show the name as ours is no reason to stay: what it keeps is replaced
/// under the next token.
///
/// # Errors
/// Why they are still there, in one line.
pub fn give_up(zone: &mut impl Zone, holder: &Holder) -> Result<String, String> {
    for _ in 0..ATTEMPTS {
        let was = match zone.beside() {
            Ok(was) => was,
            Err(failure) => return Ok(failure.into_said()),
        };
        let mark = was.as_deref().and_then(Mark::parse);
        let Some(mark) = mark.filter(|mark| mark.holder == *holder && !mark.is_stopped) else {
            let who = was.unwrap_or_else(|| "nobody".to_owned());
            return Ok(format!("the DNS name is not changed, because it is not ours: {who}"));
        };
        let becomes = format!("{}{STOPPED}", mark.holder);
        match change_and_read_back(zone, &Change { was, becomes, addresses: Vec::new() }) {
            Ok(true) => return Ok(String::new()),
            Ok(false) => {}
            Err(failure) => return unless_silent(failure),
        }
    }
    Err(format!("other clients have changed the name {ATTEMPTS} times meanwhile"))
}

/// Says whether the name leads to `holder`, with `addresses`. A server that says nothing changes
/// nothing either.
///
/// # Errors
/// What is there in place of it, in one line.
pub fn look(zone: &mut impl Zone, holder: &Holder, addresses: &[IpAddr]) -> Result<String, String> {
    let was = match zone.beside() {
        Ok(was) => was,
        Err(failure) => return unless_silent(failure),
    };
    if was.as_deref() != Some(&holder.to_string()) {
        let who = was.unwrap_or_else(|| "nobody".to_owned());
        return Err(format!("the name is not ours: {who}"));
    }
    let mut there = match zone.addresses() {
        Ok(there) => there,
        Err(failure) => return unless_silent(failure),
    };
    let mut expected = addresses.to_vec();
    there.sort_unstable();
    expected.sort_unstable();
    if there == expected {
        return Ok(String::new());
    }
    let list = |ips: &[IpAddr]| {
        let texts: Vec<String> = ips.iter().map(ToString::to_string).collect();
        if texts.is_empty() { "nowhere".to_owned() } else { texts.join(", ") }
    };
    Err(format!("the name resolves to {}, not to {}", list(&there), list(&expected)))
}

/// Notes that whoever has the name has a larger token than `own`, which then must not take it.
fn check_newest(other: &Holder, own: &Holder) -> Result<(), String> {
    let is_older = other.token < own.token || other == own;
    if is_older { Ok(()) } else { Err(format!("the name has a newer holder: {other}")) }
}

fn stranger(text: &str) -> String {
    format!("the name has a TXT record that is not ours: {text:?}; remove that record")
}

fn unless_silent(failure: Failure) -> Result<String, String> {
    match failure {
        Failure::Said(why) => Err(why),
        Failure::Silent(why) => Ok(why),
    }
}

#[cfg(test)]
mod tests;
