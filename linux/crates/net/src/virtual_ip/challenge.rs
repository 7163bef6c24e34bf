//! Another machine speaks for an address that is held here.
//!
//! It may be a stranger, or the peer that took over while this machine was paused: its clocks stood
//! still, so it cannot tell by itself. The address falls silent until the cluster has answered a
//! heartbeat that was sent afterwards. Only then is it a conflict, and the address is defended.

use lifesign_core::time::Instant;

use super::Addresses;
use super::event::AddressEvent;
use super::mac::Mac;

impl Addresses {
    /// Takes in that the machine with `mac` speaks for the addresses in `slots`. `places` are those
    /// in the lease.
    pub(super) fn challenge(
        &mut self,
        (slots, places): (&[usize], &[usize]),
        mac: Mac,
        now: Instant,
    ) {
        for slot in slots {
            if let Some(slot) = self.slots.get_mut(*slot) {
                slot.challenger = Some(mac);
            }
        }
        let closed = self.lease.challenge(places, now.as_micros());
        self.counters.failures += u64::from(closed.is_err());
        self.end_challenges(slots);
    }

    /// Tells of the conflicts of those among `slots` whose lease is open again.
    pub(super) fn end_challenges(&mut self, slots: &[usize]) {
        let mut told = None;
        for slot in slots {
            let Some(slot) = self.slots.get_mut(*slot) else { continue };
            let is_open = |_: &mut Mac| !self.lease.is_challenged(slot.subject);
            let Some(mac) = slot.challenger.take_if(is_open) else { continue };
            let (group, ip) = (slot.group, slot.service.ip);
            let event = if slot.vmac.is_some_and(|(_, own)| own == mac) {
                AddressEvent::MacConflict { group, mac }
            } else {
                AddressEvent::Conflict { group, ip, mac }
            };
            if told.replace(event.clone()).as_ref() != Some(&event) {
                self.tell(event);
            }
        }
    }
}

#[cfg(test)]
mod tests;
