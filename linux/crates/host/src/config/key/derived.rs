//! The keys of witnesses, which are derived from those of the cluster.
//!
//! They make an ordinary key file, so a quorum server of any release can use them. Each is 24 bytes
//! of HMAC-SHA256(secret, "lifesign witness N") and 8 bytes of a check, by which it is recognised.

use std::path::Path;

use hmac::{Hmac, KeyInit, Mac};
use lifesign_core::auth::{KEY_LEN, KeyId, Keyring};
use lifesign_core::node::NodeId;
use lifesign_node::witness_keys::derived_id;
use sha2::Sha256;

use super::{KeyError, KeyErrorKind, KeyFile, hex, read_text};
use crate::config::Config;
use crate::config::witness::{WitnessedCluster, place_of_witness};

const SECRET_LEN: usize = 24;

/// The keys of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerKeys {
    pub cluster: Keyring,
    /// Those of every witness that there can be.
    pub witnesses: Vec<(NodeId, Keyring)>,
}

impl ServerKeys {
    /// Reads the key file of a server with `settings`.
    pub fn load(settings: &Config) -> Result<Self, KeyError> {
        Self::parse(settings, &read_text(&settings.key_file)?)
    }

    /// Does the same with a `text` that has been read.
    pub fn parse(settings: &Config, text: &str) -> Result<Self, KeyError> {
        let path = &settings.key_file;
        let file = KeyFile::parse(path, text)?.usable_by(None, path)?;
        let wrong = |error| KeyError { path: path.clone(), kind: KeyErrorKind::Keys(error) };
        let keyring = |file: &KeyFile| file.keyring(&settings.cluster).map_err(wrong);
        let derived =
            witnesses().map(|witness| Ok((witness, keyring(&file.for_witness(witness))?)));
        Ok(Self { cluster: keyring(&file)?, witnesses: derived.collect::<Result<_, KeyError>>()? })
    }

    /// Returns the keys of `witness`.
    pub fn of(&self, witness: NodeId) -> Option<&Keyring> {
        self.witnesses.iter().find(|(owner, _)| *owner == witness).map(|(_, keys)| keys)
    }
}

/// Returns the keys of a quorum server for `cluster`, from the `text` of their file.
pub fn of_witness(cluster: &WitnessedCluster, text: &str) -> Result<Keyring, KeyError> {
    let path = &cluster.key_file;
    let file = KeyFile::parse(path, text)?.usable_by(Some(cluster.witness), path)?;
    let wrong = |error| KeyError { path: path.clone(), kind: KeyErrorKind::Keys(error) };
    file.keyring(&cluster.name).map_err(wrong)
}

/// What [`KeyFile`] offers to the inner crates alone.
pub trait KeyFileExt: Sized {
    /// Returns the file that `witness` gets.
    fn for_witness(&self, witness: NodeId) -> Self;

    /// Returns a password for each key, first that of the key in use. None reveals its key.
    fn passwords(&self, purpose: &str) -> Vec<String>;

    /// Returns the witness for which a key of this file was derived, if one was.
    fn witness(&self) -> Option<NodeId>;

    /// Returns this file, which came from `path`, unless it is that of another witness than `user`.
    fn usable_by(self, user: Option<NodeId>, path: &Path) -> Result<Self, KeyError>;
}

impl KeyFileExt for KeyFile {
    fn for_witness(&self, witness: NodeId) -> Self {
        let id = |id: u8| derived_id(KeyId(id), witness).0;
        let keys = self
            .keys
            .iter()
            .map(|(old, secret, kind)| (id(*old), checked(hash(secret, witness), witness), *kind));
        Self { sign: id(self.sign), keys: keys.collect() }
    }

    fn passwords(&self, purpose: &str) -> Vec<String> {
        let mut keys: Vec<_> = self.keys.iter().collect();
        keys.sort_by_key(|(id, ..)| *id != self.sign);
        let label = format!("lifesign password {purpose}");
        keys.iter().map(|(_, secret, _)| hex(&hmac(secret, &label))).collect()
    }

    fn witness(&self) -> Option<NodeId> {
        witnesses()
            .find(|witness| self.keys.iter().any(|(_, key, _)| checked(*key, *witness) == *key))
    }

    fn usable_by(self, user: Option<NodeId>, path: &Path) -> Result<Self, KeyError> {
        match self.witness().filter(|owner| Some(*owner) != user) {
            Some(owner) => {
                Err(KeyError { path: path.to_owned(), kind: KeyErrorKind::OfWitness(owner) })
            }
            None => Ok(self),
        }
    }
}

fn witnesses() -> impl Iterator<Item = NodeId> {
    (0..).map_while(NodeId::witness)
}

fn hash(secret: &[u8], witness: NodeId) -> [u8; KEY_LEN] {
    hmac(secret, &format!("lifesign witness {}", place_of_witness(witness)))
}

/// Returns HMAC-SHA256 with a secret of at most 64 bytes.
pub fn hmac(secret: &[u8], label: &str) -> [u8; KEY_LEN] {
    // HMAC pads a short key with zeros, and one of a whole block cannot have a wrong length.
    let block: [u8; 64] = std::array::from_fn(|at| secret.get(at).copied().unwrap_or(0));
    let mut mac = <Hmac<Sha256> as KeyInit>::new(&block.into());
    mac.update(label.as_bytes());
    mac.finalize().into_bytes().into()
}

/// Returns `key` with the check of its first bytes in the place of the others.
fn checked(mut key: [u8; KEY_LEN], witness: NodeId) -> [u8; KEY_LEN] {
    let check = hash(&key[..SECRET_LEN], witness);
    key[SECRET_LEN..].copy_from_slice(&check[SECRET_LEN..]);
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Witnesses keep their files, so this must never change. Python's `hmac` has computed it.
    #[test]
    fn a_derived_key_is_recognised_and_stays_the_same() {
        let (file, second) = (KeyFile::new([7; KEY_LEN]), NodeId::witness(1));
        let text = file.for_witness(second.unwrap()).text();
        let key = "fe21e33d779de828593757e8f80f428f097c1eec5625e9a778634e2449c96d9d";
        assert!(text.contains(&format!("129 = \"{key}\"")), "{text}");
        let read = KeyFile::parse(Path::new("key"), &text).unwrap();
        assert_eq!((file.witness(), read.witness()), (None, second));
        let is_usable = |user| read.clone().usable_by(user, Path::new("key")).is_ok();
        assert_eq!([None, NodeId::witness(0), second].map(is_usable), [false, false, true]);
    }
}
