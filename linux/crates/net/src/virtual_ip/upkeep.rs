//! What others take away from addresses that are held is put back.
//!
//! | what | how it is noticed | after |
//! |---|---|---|
//! | an address, the adapter of a hardware address | the kernel tells | [`FIRST_PAUSE`] |
//! | a hardware address on an adapter | the kernel tells | [`FIRST_PAUSE`] |
//! | the route to a subnet | the host's own address goes; else it is looked for | up to [`LOOK_EVERY`] |
//! | rules and tables of [`source_routing`](super::source_routing) | the kernel tells | 200 ms |
//! | who may answer ARP, on networks of several adapters | it is looked for | up to [`LOOK_EVERY`] |
//!
//! The tables of the lease come back with a renewal, or within a second on a standby; its programs
//! by the [`guard`](super::attachment_thread). What is put back again and again, because another
//! program takes it away again and again, comes back after a pause that becomes twice as long each
//! time, up to [`LONGEST_PAUSE`].

use lifesign_core::time::{Duration, Instant};

use super::Addresses;
use super::event::AddressEvent;
use super::interface_set::AdapterSet;

/// When is looked for what somebody may have taken away.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Upkeep {
    /// When addresses are looked for, as one may be gone.
    due: Option<Instant>,
    /// When one was last gone, and how long that was left so.
    last: Option<(Instant, Duration)>,
    /// When everything is looked for again that nobody tells of.
    look: Option<Instant>,
    /// From when on the lease is told again where addresses belong. Nobody wakes for that.
    homes: Option<Instant>,
}

impl Upkeep {
    /// Takes in that an address may be gone.
    ///
    /// It is left so for a moment: who takes away all addresses of an adapter wants to see that
    /// there are none before they go on.
    pub(super) fn suspect(&mut self, now: Instant) {
        let pause = self.pause(now);
        self.due.get_or_insert_with(|| now + pause);
    }

    /// Takes in that an address was gone.
    fn note(&mut self, now: Instant) {
        self.last = Some((now, self.pause(now)));
    }

    fn pause(&self, now: Instant) -> Duration {
        match self.last {
            Some((last, pause)) if now.since(last) < FORGIVEN => pause.times(2).min(LONGEST_PAUSE),
            _ => FIRST_PAUSE,
        }
    }
}

impl Addresses {
    /// Looks for what somebody may have taken away, where that is due.
    pub(super) fn keep_up(&mut self, now: Instant) {
        if self.upkeep.due.is_some_and(|due| now.has_reached(due)) {
            self.upkeep.due = None;
            let mut is_gone = self.look_for_addresses();
            is_gone |= self.look_for_fronts();
            if is_gone {
                self.upkeep.note(now);
            }
        }
        if !self.slots.iter().any(|slot| slot.is_installed) {
            self.upkeep.look = None;
            self.counters.failures += u64::from(self.lease.keep_idle().is_err());
        } else if self.upkeep.look.is_none_or(|look| now.has_reached(look)) {
            self.upkeep.look = Some(now.next_tick(LOOK_EVERY));
            self.follow_routers(now);
            self.refresher.look_at_routes();
            self.counters.failures += self.refresher.take_failures();
            self.keep_arp_rules();
            self.keep_macvlans_loose();
            self.keep_arp_senders();
            self.remind_switches(now);
        }
        if self.upkeep.homes.is_none_or(|look| now.has_reached(look)) {
            self.upkeep.homes = Some(now.next_tick(LOOK_EVERY));
            self.lease.know_homes(&self.slots);
        }
    }

    /// Returns when [`keep_up`](Self::keep_up) next has work.
    pub(super) fn upkeep_due(&self) -> Option<Instant> {
        self.upkeep.due.into_iter().chain(self.upkeep.look).min()
    }

    /// Tells which groups that are held lack their hardware address, and whether one does.
    fn look_for_fronts(&mut self) -> bool {
        let mut groups = Vec::new();
        for slot in self.slots.iter().filter(|slot| slot.is_installed) {
            let Some((index, mac)) = slot.vmac else { continue };
            let adapter = self.adapters.iter().find(|adapter| adapter.index == index);
            let is_there = adapter.is_some_and(|it| it.up && it.mac == Some(mac));
            if !is_there && !groups.contains(&slot.group) {
                groups.push(slot.group);
            }
        }
        let is_gone = !groups.is_empty();
        groups.into_iter().for_each(|group| self.tell(AddressEvent::MacRemoved { group }));
        is_gone
    }

    /// Has the lease know which hardware addresses are this machine's. Those of groups are not:
    /// from them the holder elsewhere announces. But on networks of several adapters this machine
    /// hears itself from there, and on those that reflect.
    pub(super) fn keep_own_macs(&self) {
        let is_shared = self.adapter_sets.iter().any(AdapterSet::is_shared);
        let moving = if is_shared { Vec::new() } else { self.unreflected_macs() };
        // The lease has no room for those of all containers.
        let (home, others): (Vec<_>, Vec<_>) =
            self.adapters.iter().partition(|it| self.guarded.contains(&it.index));
        let own = home.into_iter().chain(others).filter_map(|adapter| adapter.mac);
        let own = own.filter(|mac| !moving.contains(mac));
        self.lease.know_own(std::iter::once(self.wires.trailer()).chain(own));
    }

    /// Sets the reverse path filter of macvlans again: udev applies the host's to new interfaces.
    fn keep_macvlans_loose(&mut self) {
        let seats = self.slots.iter().filter_map(|slot| slot.vmac).map(|(index, _)| index);
        let mut macvlans: Vec<u32> = seats.filter(|index| self.is_front(*index)).collect();
        macvlans.dedup();
        for index in macvlans {
            self.counters.failures += u64::from(self.loosen_reverse_path(index).is_err());
        }
    }

    /// Has ARP answered on networks of several adapters as it was set.
    fn keep_arp_rules(&mut self) {
        let mut outcome = self.arp_filter.as_mut().map_or(Ok(()), |filter| filter.keep());
        for set in &self.adapter_sets {
            let kept = set.keep_ignoring(&mut self.netlink, &self.adapters);
            outcome = outcome.and(kept);
        }
        self.counters.failures += u64::from(outcome.is_err());
    }
}

/// How long an address is left away that somebody takes away for the first time.
const FIRST_PAUSE: Duration = Duration::from_millis(10);
/// How long it is left away at most.
const LONGEST_PAUSE: Duration = Duration::from_millis(1000);
/// After how long of peace the first pause is right again.
const FORGIVEN: Duration = Duration::from_millis(30_000);
/// How often is looked for what nobody tells of.
const LOOK_EVERY: Duration = Duration::from_millis(1000);

#[cfg(test)]
mod tests;
