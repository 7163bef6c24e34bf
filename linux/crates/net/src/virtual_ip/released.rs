//! Methods of released versions, which only this crate can give to its type.

use lifesign_core::network::Origin;
use lifesign_core::time::Instant;

use super::error::Error;
use super::{AdapterStatus, Addresses};

#[doc(hidden)]
impl Addresses {
    #[must_use]
    pub fn seats(&self, network: usize, now: Instant) -> Vec<AdapterStatus> {
        self.adapter_status(network, now)
    }

    pub fn seat(&mut self, network: usize, origin: Origin, at: usize) -> Result<Vec<usize>, Error> {
        self.choose_adapter(network, origin, at)
    }

    #[must_use]
    pub fn is_seated(&self, network: usize, origin: Origin, at: usize) -> bool {
        self.is_chosen(network, origin, at)
    }

    #[must_use]
    pub fn seat_name(&self, network: usize, at: usize) -> Option<&str> {
        self.adapter_name(network, at)
    }
}
