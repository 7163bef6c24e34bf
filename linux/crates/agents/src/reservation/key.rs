//! The keys under which servers register: 24 bits for the group, 16 for the server, and 24 of the
//! token. So each turn has its own, and a server can preempt what it has left before a reboot.

use core::fmt;

use lifesign_core::group::Token;
use lifesign_host::config::safety::first_word;

const LOW_24: u32 = 0xff_ffff;

/// Stands for one group of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Owner(u32);

impl Owner {
    pub(crate) fn new(cluster: &str, group: &str) -> Self {
        // A key of zero is none, and people choose small ones.
        Self(first_word(&format!("lifesign disk {cluster} {group}")) & LOW_24 | 1 << 23)
    }

    /// Returns a key that is never registered.
    pub(super) const fn unused_key(self) -> Key {
        Key((self.0 as u64) << 40)
    }

    /// Returns the key with which a disk is tried.
    pub(super) const fn trial_key(self) -> Key {
        Key(self.unused_key().0 | 1)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key(u64);

impl Key {
    pub(super) fn new(owner: Owner, node: &str, token: Token) -> Self {
        Self(owner.unused_key().0 | u64::from(server(node)) << 24 | u64::from(token.0 & LOW_24))
    }

    pub(super) const fn owner(self) -> Owner {
        Owner((self.0 >> 40) as u32)
    }

    pub(super) fn is_of(self, node: &str) -> bool {
        self.0 >> 24 & 0xffff == u64::from(server(node))
    }
}

/// Is never zero.
fn server(node: &str) -> u32 {
    first_word(node) % 0xffff + 1
}

impl From<u64> for Key {
    fn from(number: u64) -> Self {
        Self(number)
    }
}

impl From<Key> for u64 {
    fn from(key: Key) -> Self {
        key.0
    }
}

impl fmt::Display for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:#x}", self.0)
    }
}
