//! Numbers for boot ids, challenges and resets.

use lifesign_core::auth::{KEY_LEN, Key, KeyId, Keyring};

use super::setup::Setup;

/// A source of numbers that nobody can guess who has no key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Random {
    seed: u64,
    draws: u32,
}

impl Random {
    pub(super) const fn new(seed: u64) -> Self {
        Self { seed, draws: 0 }
    }

    /// Returns a number that never comes again: the start and the draw are in it, and the salt of
    /// the settings in case the flash was erased.
    #[inline(never)]
    pub(super) fn draw(&mut self, start: u32, setup: Option<&Setup>) -> u64 {
        self.draws = self.draws.wrapping_add(1);
        let counts = u64::from(start) << 32 | u64::from(self.draws);
        let salt = setup.map(|it| it.extension.salt).unwrap_or_default();
        // It begins as no message does, so its tag is that of none.
        let message = [[0; 8], self.seed.to_le_bytes(), counts.to_le_bytes(), salt];
        // Without settings there is no key; the seed has to do.
        let none = Keyring::new(&[(KeyId(0), Key::new([0; KEY_LEN]))], KeyId(0)).ok();
        let keys = setup.map(|it| &it.control).or(none.as_ref());
        let tag = keys.map(|keys| keys.tag(message.as_flattened())).unwrap_or_default();
        tag.first_chunk().map_or(self.seed, |drawn| u64::from_le_bytes(*drawn))
    }
}
