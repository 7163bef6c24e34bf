//! The part of a dongle's settings for which [`Settings`] has no room.

use heapless::Vec;
use serde::{Deserialize, Deserializer, Serialize};

use super::settings::MAX_DONGLE_KEYS;
use super::{MAX_PORTS, Settings};
use crate::auth::{KEY_LEN, Key, KeyId, Keyring, MAX_KEYS};
use crate::node::{MemberName, NodeId};

/// What may follow a [`Provision`](super::Provision) in its message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Extension {
    /// The other keys of the cluster's frames.
    pub keys: Vec<(KeyId, [u8; KEY_LEN]), { MAX_KEYS - MAX_DONGLE_KEYS }>,
    /// Which of all keys encrypt.
    pub encrypting: Vec<KeyId, MAX_KEYS>,
    /// The names of the servers at the ports, by the numbers that they have in the settings.
    pub servers: Vec<(NodeId, MemberName), MAX_PORTS>,
    /// Random bytes, so that a dongle whose flash was erased repeats no boot id.
    pub salt: [u8; 8],
    /// Whether the keys are derived for this witness. Each frame of a server is then followed by a
    /// tag that only servers can make or check.
    #[serde(deserialize_with = "false_if_missing")]
    pub is_derived: bool,
}

fn false_if_missing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    bool::deserialize(deserializer).or(Ok(false))
}

impl Extension {
    /// Returns the keyring of these keys and those of `settings`, or `None` if they are not valid.
    #[must_use]
    pub fn keyring(&self, settings: &Settings) -> Option<Keyring> {
        let mut keys: Vec<(KeyId, Key), MAX_KEYS> = Vec::new();
        for (id, bytes) in settings.keys.iter().chain(&self.keys) {
            let key = match self.encrypting.contains(id) {
                #[cfg(feature = "encryption")]
                true => Key::encrypting(*bytes),
                #[cfg(not(feature = "encryption"))]
                true => return None,
                false => Key::new(*bytes),
            };
            keys.push((*id, key)).ok()?;
        }
        Keyring::new(&keys, settings.signer).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dongle::settings::tests::settings;
    use crate::dongle::{MAX_MESSAGE_LEN, Provision, Request, encode_signed};

    #[test]
    fn four_keys_and_all_names_fit_a_message() {
        let extension = Extension {
            keys: [1, 2].map(|id| (KeyId(id), [255; KEY_LEN])).into(),
            encrypting: [1, 2, 254, 255].map(KeyId).into(),
            servers: NodeId::all().take(MAX_PORTS).map(|it| (it, MemberName([255; 4]))).collect(),
            salt: [255; 8],
            is_derived: true,
        };
        let keys = extension.keyring(&settings()).unwrap();
        assert_eq!(keys.ids().filter(|id| keys.encrypts(*id)).count(), MAX_KEYS);
        let request = Request::Provision(Provision { challenge: u64::MAX, settings: settings() });
        assert!(encode_signed(&(request, extension), &keys, &mut [0; MAX_MESSAGE_LEN]).is_some());
    }
}
