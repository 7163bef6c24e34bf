//! The keys under which servers register: 24 bits for the group, 16 for the server, and 24 of the
//! token. So each turn has its own, and a server can preempt what it has left before a reboot.

use lifesign_core::group::Token;
use lifesign_host::config::safety::first_word;
use lifesign_node::reservation::Key;

const LOW_24: u32 = 0xff_ffff;

/// Stands for one group of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Owner(u32);

impl Owner {
    pub(crate) fn new(cluster: &str, group: &str) -> Self {
        // A key of zero is none, and people choose small ones.
        Self(first_word(&format!("lifesign disk {cluster} {group}")) & LOW_24 | 1 << 23)
    }

    /// Returns the key with which a disk is tried.
    pub(super) fn trial_key(self) -> Key {
        Key(u64::from(self.0) << 40 | 1)
    }

    pub(super) fn key(self, node: &str, token: Token) -> Key {
        Key(u64::from(self.0) << 40 | u64::from(server(node)) << 24 | u64::from(token.0 & LOW_24))
    }
}

pub(super) fn is_of(key: Key, node: &str) -> bool {
    key.0 >> 24 & 0xffff == u64::from(server(node))
}

/// Is never zero.
fn server(node: &str) -> u32 {
    first_word(node) % 0xffff + 1
}
