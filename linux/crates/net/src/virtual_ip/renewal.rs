//! Longer lives for addresses that are held.

use lifesign_core::time::{Duration, Instant};

use super::Addresses;
use super::error::Error;
use super::lease::Enforcer;
use super::refresher::Life;

impl Addresses {
    /// Lets the addresses of `group` answer until `deadline`.
    ///
    /// # Errors
    /// [`Error::Expired`] where their lease has run out: they are silent, and are to be released or
    /// acquired anew. [`Error::NoGroup`], [`Error::TooShort`], [`Error::Call`].
    pub fn renew(&mut self, group: usize, deadline: Instant, now: Instant) -> Result<(), Error> {
        let memory = std::mem::take(&mut self.renewed);
        self.renewed = self.leased_in(group, memory)?;
        self.lease.renew(&self.renewed, deadline.as_micros(), now.as_micros())?;
        let mut is_challenged = false;
        for slot in self.groups.get(group).into_iter().flatten() {
            if let Some(slot) = self.slots.get_mut(*slot) {
                slot.deadline = deadline;
                slot.detection.speak_until(deadline.as_micros());
                is_challenged |= slot.challenger.is_some();
            }
        }
        if is_challenged {
            self.end_challenges(&self.members(group)?);
        }
        if self.enforcer() == Enforcer::ValidLifetime {
            // The lifetime is the lease, so it may have to become shorter as well.
            return self
                .members(group)?
                .into_iter()
                .try_for_each(|slot| self.install(slot, deadline, now));
        }
        self.refresher.follow(group, deadline);
        Ok(())
    }

    /// Installs the address in a slot, or gives it a longer life.
    pub(super) fn install(
        &mut self,
        slot: usize,
        deadline: Instant,
        now: Instant,
    ) -> Result<(), Error> {
        let enforcer = self.enforcer();
        let Some(slot) = self.slots.get_mut(slot) else { return Ok(()) };
        let (group, address) = (slot.group, slot.installed());
        let lifetime_s = enforcer.lifetime_s(deadline.as_micros(), now.as_micros());
        self.netlink.add_service_address(address, lifetime_s)?;
        (slot.is_installed, slot.deadline) = (true, deadline);
        if enforcer != Enforcer::ValidLifetime {
            let ends = now + Duration::from_millis(u64::from(lifetime_s) * 1000);
            self.refresher.keep(Life { group, address, ends });
        }
        Ok(())
    }
}
