//! XChaCha20-Poly1305 (RFC 8439, draft-irtf-cfrg-xchacha): the header of a message is its nonce and
//! its associated data, the body is encrypted in place, and the tag covers both.
//!
//! Nothing here is inlined, so that `firmware/stack` can tell the library's checks from our code.

use chacha20poly1305::{AeadInOut, KeyInit, XChaCha20Poly1305};

use super::{HEAD_LEN, KEY_LEN, TAG_LEN};

/// Encrypts `body` and returns the tag. No other body may ever be encrypted under this key and
/// header.
#[inline(never)]
pub(super) fn encrypt(
    key: &[u8; KEY_LEN],
    header: &[u8; HEAD_LEN],
    body: &mut [u8],
) -> [u8; TAG_LEN] {
    let cipher = XChaCha20Poly1305::new(key.into());
    // It fails only for a body of 256 GiB.
    let tag = cipher.encrypt_inout_detached(header.into(), header, body.into());
    tag.map_or([0; TAG_LEN], Into::into)
}

/// Decrypts `body` if `tag` is right, and returns whether it is. A wrong tag leaves the body as it
/// was.
#[inline(never)]
pub(super) fn decrypt(
    key: &[u8; KEY_LEN],
    header: &[u8; HEAD_LEN],
    body: &mut [u8],
    tag: &[u8; TAG_LEN],
) -> bool {
    let cipher = XChaCha20Poly1305::new(key.into());
    cipher.decrypt_inout_detached(header.into(), header, body.into(), tag.into()).is_ok()
}
