//! Authentication and encryption: keys, and how they seal messages.
//!
//! A sealed message is a header of [`HEAD_LEN`] bytes, which everybody can read, a body, and a tag
//! of [`TAG_LEN`] bytes over both. There are two kinds of keys:
//!
//! | key | body | tag |
//! |---|---|---|
//! | [`Key::new`] signs | as it is | the first 16 bytes of HMAC-SHA256 (RFC 2104, FIPS 198-1) |
//! | [`Key::encrypting`] | encrypted | of XChaCha20-Poly1305, with the header as nonce |
//!
//! Tags are compared in constant time. **An encrypting key must never seal two bodies under one
//! header**: the two together would tell what is in them, and let others forge messages with this
//! header. So each message of a member has its own header.
//!
//! A member accepts several keys of either kind and seals with one, so that keys can be rotated
//! without a gap: give every member the new key, then let every member use it, then remove the old
//! key. Encryption is switched on and off in the same way.
//!
//! Simulations can be built with `--cfg lifesign_stub_tag`. The tag of a signing key is then a
//! 64-bit hash that detects errors and stops no attacker. No released program is built with it.

#[cfg(feature = "encryption")]
mod cipher;
#[cfg(lifesign_stub_tag)]
mod stub;

use heapless::Vec;
#[cfg(not(lifesign_stub_tag))]
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
#[cfg(not(lifesign_stub_tag))]
use sha2::Sha256;

/// The length of the header of a sealed message, in bytes.
pub const HEAD_LEN: usize = 24;
/// The length of a tag, in bytes.
pub const TAG_LEN: usize = 16;
/// The length of a key, in bytes.
pub const KEY_LEN: usize = 32;
/// The most keys a keyring can have.
pub const MAX_KEYS: usize = 4;
#[cfg(not(lifesign_stub_tag))]
/// The block of SHA-256, in bytes (FIPS 180-4).
const BLOCK_LEN: usize = 64;

/// The number of a key in a keyring. It stands beside each tag that the key has made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct KeyId(pub u8);

/// A secret of 32 bytes, and what it does with messages. It is never printed. Keys of both kinds
/// sign and make other keys by HMAC-SHA256, which has nothing in common with the cipher.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Key {
    secret: [u8; KEY_LEN],
    encrypts: bool,
}

impl Key {
    /// Returns the signing key made of these bytes, which must be random.
    #[must_use]
    pub const fn new(bytes: [u8; KEY_LEN]) -> Self {
        Self { secret: bytes, encrypts: false }
    }

    /// Returns the encrypting key made of these bytes, which must be random.
    #[cfg(feature = "encryption")]
    #[must_use]
    pub const fn encrypting(bytes: [u8; KEY_LEN]) -> Self {
        Self { secret: bytes, encrypts: true }
    }

    /// Returns a key of the same kind that is derived from this one for `purpose`. A tag made for
    /// one purpose is invalid for every other.
    #[cfg(not(lifesign_stub_tag))]
    #[must_use]
    pub fn derive(&self, purpose: &[u8]) -> Self {
        let PreparedKey(mut mac) = self.prepare();
        mac.update(purpose);
        Self { secret: mac.finalize().into_bytes().into(), ..*self }
    }

    /// Returns a key of the same kind that is derived from this one for `purpose`. A tag made for
    /// one purpose is invalid for every other.
    #[cfg(lifesign_stub_tag)]
    #[must_use]
    pub fn derive(&self, purpose: &[u8]) -> Self {
        Self { secret: stub::derived(&self.secret, purpose), ..*self }
    }

    /// Encrypts the body of `message`, and returns the tag.
    #[cfg(feature = "encryption")]
    fn encrypt(&self, message: &mut [u8]) -> [u8; TAG_LEN] {
        let parts = message.split_first_chunk_mut();
        parts.map_or([0; TAG_LEN], |(header, body)| cipher::encrypt(&self.secret, header, body))
    }

    #[cfg(not(lifesign_stub_tag))]
    fn prepare(&self) -> PreparedKey {
        // HMAC pads a short key with zeros to the block length of its hash. A key that is padded
        // here cannot have a wrong length.
        let mut block = [0; BLOCK_LEN];
        for (to, from) in block.iter_mut().zip(self.secret) {
            *to = from;
        }
        PreparedKey(<Hmac<Sha256> as KeyInit>::new(&block.into()))
    }

    #[cfg(lifesign_stub_tag)]
    fn prepare(&self) -> PreparedKey {
        PreparedKey(self.secret)
    }
}

/// HMAC's state after it has hashed a key. That is two of the five blocks of a heartbeat's tag.
#[derive(Clone)]
struct PreparedKey(
    #[cfg(not(lifesign_stub_tag))] Hmac<Sha256>,
    #[cfg(lifesign_stub_tag)] [u8; KEY_LEN],
);

#[cfg(not(lifesign_stub_tag))]
impl PreparedKey {
    fn tag(self, message: &[u8]) -> [u8; TAG_LEN] {
        let Self(mut mac) = self;
        mac.update(message);
        let mut tag = [0; TAG_LEN];
        for (to, from) in tag.iter_mut().zip(mac.finalize().into_bytes()) {
            *to = from;
        }
        tag
    }

    fn verify(self, message: &[u8], tag: &[u8; TAG_LEN]) -> bool {
        let Self(mut mac) = self;
        mac.update(message);
        mac.verify_truncated_left(tag).is_ok()
    }
}

#[cfg(lifesign_stub_tag)]
impl PreparedKey {
    fn tag(self, message: &[u8]) -> [u8; TAG_LEN] {
        stub::tag(&self.0, message)
    }

    fn verify(self, message: &[u8], tag: &[u8; TAG_LEN]) -> bool {
        self.tag(message) == *tag
    }
}

impl core::fmt::Debug for Key {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.write_str("Key(..)")
    }
}

/// The keys that a member accepts, and the one with which it seals.
#[derive(Clone)]
pub struct Keyring {
    keys: Vec<(KeyId, Key), MAX_KEYS>,
    signer: KeyId,
    /// The key `signer`. Outside of a rotation, all frames in both directions use it.
    prepared: Option<PreparedKey>,
}

impl PartialEq for Keyring {
    fn eq(&self, other: &Self) -> bool {
        (&self.keys, self.signer) == (&other.keys, other.signer)
    }
}

impl Eq for Keyring {}

impl core::hash::Hash for Keyring {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        (&self.keys, self.signer).hash(state);
    }
}

impl core::fmt::Debug for Keyring {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let Self { keys, signer, prepared: _ } = self;
        formatter.debug_struct("Keyring").field("keys", keys).field("signer", signer).finish()
    }
}

impl Keyring {
    /// Makes a keyring of `keys`, of which `signer` signs.
    ///
    /// # Errors
    /// Says what is wrong with the keys.
    pub fn new(keys: &[(KeyId, Key)], signer: KeyId) -> Result<Self, KeyringError> {
        let keys: Vec<(KeyId, Key), MAX_KEYS> =
            Vec::from_slice(keys).map_err(|_| KeyringError::TooManyKeys)?;
        let times = |id: KeyId| keys.iter().filter(|(other, _)| *other == id).count();
        if keys.iter().any(|(id, _)| times(*id) > 1) {
            return Err(KeyringError::SameId);
        }
        if times(signer) == 0 {
            return Err(KeyringError::NoSigner);
        }
        Ok(Self::of(keys, signer))
    }

    fn of(keys: Vec<(KeyId, Key), MAX_KEYS>, signer: KeyId) -> Self {
        let mut keyring = Self { keys, signer, prepared: None };
        keyring.prepared = keyring.key(signer).map(Key::prepare);
        keyring
    }

    /// Returns a keyring without a key. It accepts no tag, and nobody accepts its tags.
    pub(crate) const fn none() -> Self {
        Self { keys: Vec::new(), signer: KeyId(0), prepared: None }
    }

    /// Returns the same keys, each derived for `purpose`.
    #[must_use]
    pub fn derive(&self, purpose: &[u8]) -> Self {
        let mut keys = self.keys.clone();
        for (_, key) in &mut keys {
            *key = key.derive(purpose);
        }
        Self::of(keys, self.signer)
    }

    /// Returns the same keys with `signer` in use, if that is one of them.
    #[must_use]
    pub fn with_signer(&self, signer: KeyId) -> Option<Self> {
        Some(Self { keys: self.keys.clone(), signer, prepared: Some(self.prepared(signer)?) })
    }

    /// Returns the secret bytes of the keys, to be stored on a dongle.
    pub fn secrets(&self) -> impl Iterator<Item = (KeyId, &[u8; KEY_LEN])> {
        self.keys.iter().map(|(id, key)| (*id, &key.secret))
    }

    /// Returns the id of the key that signs or encrypts.
    #[must_use]
    pub const fn signer(&self) -> KeyId {
        self.signer
    }

    /// Returns the ids of all accepted keys.
    pub fn ids(&self) -> impl Iterator<Item = KeyId> {
        self.keys.iter().map(|(id, _)| *id)
    }

    /// Returns the signature of `message` under the key in use, also if that key encrypts what is
    /// [sealed](Self::seal).
    #[must_use]
    pub fn tag(&self, message: &[u8]) -> [u8; TAG_LEN] {
        self.prepared(self.signer).map_or([0; TAG_LEN], |key| key.tag(message))
    }

    /// Returns whether `tag` is the signature of `message` under the key `id`, or `None` if there
    /// is no such key. The time this takes does not depend on where tags differ.
    #[must_use]
    pub fn verify(&self, id: KeyId, message: &[u8], tag: &[u8; TAG_LEN]) -> Option<bool> {
        Some(self.prepared(id)?.verify(message, tag))
    }

    /// Returns whether there is a key `id`, and it encrypts.
    #[must_use]
    pub fn encrypts(&self, id: KeyId) -> bool {
        self.key(id).is_some_and(|key| key.encrypts)
    }

    /// Seals `message`, a header of [`HEAD_LEN`] bytes and a body, and returns the tag. The header
    /// must name the key in use, which is the [`signer`](Self::signer), and must never be that of
    /// another message.
    #[must_use]
    pub fn seal(&self, message: &mut [u8]) -> [u8; TAG_LEN] {
        match self.key(self.signer) {
            #[cfg(feature = "encryption")]
            Some(key) if key.encrypts => key.encrypt(message),
            _ => self.tag(message),
        }
    }

    /// Returns the body of `message`, which the key `id` has sealed. An encrypted body is decrypted
    /// in `room`, which must be as large as the longest body.
    ///
    /// # Errors
    /// The key is not known, or has not made this tag for this message.
    pub fn open<'a, const LEN: usize>(
        &self,
        id: KeyId,
        message: &'a [u8],
        tag: &[u8; TAG_LEN],
        room: &'a mut Vec<u8, LEN>,
    ) -> Result<&'a [u8], OpenError> {
        let key = self.key(id).ok_or(OpenError::Key)?;
        let (header, body) = message.split_first_chunk::<HEAD_LEN>().ok_or(OpenError::Tag)?;
        #[cfg(feature = "encryption")]
        if key.encrypts {
            room.clear();
            room.extend_from_slice(body).map_err(|_| OpenError::Tag)?;
            let is_right = cipher::decrypt(&key.secret, header, room, tag);
            return if is_right { Ok(room) } else { Err(OpenError::Tag) };
        }
        #[cfg(not(feature = "encryption"))]
        let (_, _, _) = (key, header, room);
        let key = self.prepared(id).ok_or(OpenError::Key)?;
        if key.verify(message, tag) { Ok(body) } else { Err(OpenError::Tag) }
    }

    fn prepared(&self, id: KeyId) -> Option<PreparedKey> {
        if id == self.signer { self.prepared.clone() } else { self.key(id).map(Key::prepare) }
    }

    fn key(&self, id: KeyId) -> Option<&Key> {
        self.keys.iter().find(|(other, _)| *other == id).map(|(_, key)| key)
    }
}

/// Why a sealed message is not opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenError {
    /// Its key is not in the keyring. Happens when keys are rotated in the wrong order.
    Key,
    /// Its tag is wrong. Does not happen in a healthy cluster.
    Tag,
}

/// What is wrong with a set of keys. None of these happens in a running cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyringError {
    /// There are more keys than [`MAX_KEYS`].
    TooManyKeys,
    /// Two keys have the same id.
    SameId,
    /// The signing key is not among the keys.
    NoSigner,
}

impl core::fmt::Display for KeyringError {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.write_str(match self {
            Self::TooManyKeys => "more than 4 keys",
            Self::SameId => "two keys have the same id",
            Self::NoSigner => "the signing key is not among the keys",
        })
    }
}

impl core::error::Error for KeyringError {}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(ids: &[u8], signer: u8) -> Result<Keyring, KeyringError> {
        let keys: std::vec::Vec<_> =
            ids.iter().map(|id| (KeyId(*id), Key::new([*id; KEY_LEN]))).collect();
        Keyring::new(&keys, KeyId(signer))
    }

    /// The test vectors of RFC 4231 have keys of other lengths. This one was made with an
    /// independent implementation: the key is 32 bytes of 0x0b, the message "Hi There".
    #[cfg(not(lifesign_stub_tag))]
    #[test]
    fn the_tag_is_truncated_hmac_sha256() {
        let ring = ring(&[0x0b], 0x0b).unwrap();
        let expected = [
            0x19, 0x8a, 0x60, 0x7e, 0xb4, 0x4b, 0xfb, 0xc6, 0x99, 0x03, 0xa0, 0xf1, 0xcf, 0x2b,
            0xbd, 0xc5,
        ];
        assert_eq!(ring.tag(b"Hi There"), expected);
    }

    /// Made with libsodium, which also makes the tag that the draft of XChaCha20-Poly1305 has for
    /// its own example.
    #[test]
    fn an_encrypting_key_seals_with_the_header_as_nonce() {
        let bytes = |from: u8, to: u8| (from..to).collect::<std::vec::Vec<_>>();
        let key: [u8; KEY_LEN] = bytes(0x80, 0xa0).try_into().unwrap();
        let ring = Keyring::new(&[(KeyId(1), Key::encrypting(key))], KeyId(1)).unwrap();
        let header: [u8; HEAD_LEN] = bytes(0x40, 0x58).try_into().unwrap();
        let mut message = [&header[..], b"Ladies and Gentlemen"].concat();
        let tag = ring.seal(&mut message);
        let encrypted = [
            0xbd, 0x6d, 0x17, 0x9d, 0x3e, 0x83, 0xd4, 0x3b, 0x95, 0x76, 0x57, 0x94, 0x93, 0xc0,
            0xe9, 0x39, 0x57, 0x2a, 0x17, 0x00,
        ];
        let expected = [
            0x1c, 0x05, 0xe5, 0x16, 0x26, 0xc5, 0x8b, 0x76, 0x91, 0xce, 0x79, 0xf4, 0x8e, 0x4f,
            0xac, 0xd0,
        ];
        assert_eq!((&message[..HEAD_LEN], &message[HEAD_LEN..]), (&header[..], &encrypted[..]));
        assert_eq!(tag, expected);
    }

    #[test]
    fn what_is_sealed_is_opened_by_its_own_key_alone_and_unchanged() {
        let bytes = [7; KEY_LEN];
        let rings = [Key::new(bytes), Key::encrypting(bytes)]
            .map(|key| Keyring::new(&[(KeyId(1), key)], KeyId(1)).unwrap());
        for (ring, other) in [(&rings[0], &rings[1]), (&rings[1], &rings[0])] {
            let plain = *b"a header of 24 bytes, then a body";
            let (mut message, mut room) = (plain, Vec::<u8, 16>::new());
            let tag = ring.seal(&mut message);
            assert_eq!(ring.open(KeyId(1), &message, &tag, &mut room), Ok(&plain[HEAD_LEN..]));
            assert_eq!(ring.open(KeyId(2), &message, &tag, &mut room), Err(OpenError::Key));
            assert_eq!(other.open(KeyId(1), &message, &tag, &mut room), Err(OpenError::Tag));
            for bit in 0..(message.len() + TAG_LEN) * 8 {
                let (mut message, mut tag) = (message, tag);
                let byte = message.iter_mut().chain(&mut tag).nth(bit / 8).unwrap();
                *byte ^= 1 << (bit % 8);
                let opened = ring.open(KeyId(1), &message, &tag, &mut room);
                assert_eq!(opened, Err(OpenError::Tag), "bit {bit}");
            }
        }
    }

    #[test]
    fn every_bit_of_tag_and_message_matters() {
        let ring = ring(&[1], 1).unwrap();
        let message = *b"forty bytes of a message that is signed.";
        let tag = ring.tag(&message);
        assert_eq!(ring.verify(KeyId(1), &message, &tag), Some(true));
        for bit in 0..TAG_LEN * 8 {
            let mut wrong = tag;
            wrong[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                ring.verify(KeyId(1), &message, &wrong),
                Some(false),
                "bit {bit} of the tag"
            );
        }
        for bit in 0..message.len() * 8 {
            let mut wrong = message;
            wrong[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(
                ring.verify(KeyId(1), &wrong, &tag),
                Some(false),
                "bit {bit} of the message"
            );
        }
    }

    #[test]
    fn keys_rotate_without_a_gap() {
        let (old, both, new) =
            (ring(&[1], 1).unwrap(), ring(&[1, 2], 2).unwrap(), ring(&[2], 2).unwrap());
        let halfway = ring(&[1, 2], 1).unwrap();
        for (sender, receiver) in
            [(&old, &halfway), (&halfway, &old), (&halfway, &both), (&both, &new), (&new, &both)]
        {
            let tag = sender.tag(b"frame");
            assert_eq!(receiver.verify(sender.signer(), b"frame", &tag), Some(true));
        }
        assert_eq!(new.verify(old.signer(), b"frame", &old.tag(b"frame")), None);
    }

    #[test]
    fn a_key_for_one_purpose_is_void_for_another() {
        let master = Key::new([7; KEY_LEN]);
        assert_ne!(master.derive(b"heartbeat"), master.derive(b"control"));
        assert_ne!(master.derive(b"heartbeat"), master);
    }

    #[test]
    fn keyrings_that_cannot_work_are_refused() {
        assert_eq!(ring(&[1, 2, 3, 4, 5], 1).unwrap_err(), KeyringError::TooManyKeys);
        assert_eq!(ring(&[1, 1], 1).unwrap_err(), KeyringError::SameId);
        assert_eq!(ring(&[1], 2).unwrap_err(), KeyringError::NoSigner);
    }
}
