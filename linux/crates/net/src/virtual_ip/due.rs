//! What is sent in the name of service addresses when it is due.

use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use nix::errno::Errno;

use super::conflict_detection::Outcome;
use super::refresh::Neighbourhood;
use super::wire::Wires;
use super::{Addresses, Slot, ndp};

impl Addresses {
    /// Sends what is due. What takes longer than a moment is left to the next call, so that many
    /// addresses with many neighbours do not keep the caller from its peers.
    pub fn handle_timeout(&mut self, now: Instant) {
        let now_us = now.as_micros();
        self.counters.failures += u64::from(self.start_threads().is_err());
        if self.lease.follow_enforcer() {
            self.note_guarded();
        }
        while let Some(event) = self.lease.poll_event() {
            self.tell(event);
        }
        self.follow_routes(now);
        self.keep_up(now);
        self.hear_before_probe(now);
        let (begun, mut neighbourhood) = (clock::now(), Neighbourhood::default());
        for at in 0..self.slots.len() {
            let Some(slot) = self.slots.get_mut(at).filter(|it| it.challenger.is_none()) else {
                continue;
            };
            if std::mem::take(&mut slot.is_to_ask) {
                let kernel = (&mut self.netlink, &self.wires);
                slot.ask(&mut neighbourhood, kernel, now_us, &mut self.counters);
            } else if slot.detection.is_at_rest() {
                continue;
            }
            let (unsent, outcome) = slot.speak(&self.wires, now_us);
            self.counters.frames_unsent += unsent;
            self.handle_outcome(at, outcome, now);
            if clock::now().since(begun) >= MOMENT {
                break;
            }
        }
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) next has work; a past time is now.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let due = |slot: &Slot| {
            if slot.is_to_ask { Some(0) } else { slot.detection.poll_timeout() }
        };
        let unchallenged = self.slots.iter().filter(|slot| slot.challenger.is_none());
        let slots = unchallenged.filter_map(due).min().map(Instant::from_micros);
        let lease = self.lease.is_changing().then(|| clock::now() + MOMENT);
        [slots, lease, self.source_routing.due(), self.upkeep_due()].into_iter().flatten().min()
    }

    /// Returns the adapters with addresses of IPv6 in these slots on which this machine is a
    /// router.
    pub(super) fn routers_among(&self, slots: &[usize]) -> Vec<u32> {
        let slots = slots.iter().filter_map(|slot| self.slots.get(*slot));
        let mut adapters: Vec<u32> =
            slots.filter(|it| it.service.ip.is_ipv6()).filter_map(Slot::seat_index).collect();
        adapters.dedup();
        adapters.retain(|index| ndp::is_router(*index));
        adapters
    }
}

impl Slot {
    /// Returns what sends its frames on adapter `index`.
    pub(super) fn sender<'a>(
        &self,
        wires: &'a Wires,
        index: u32,
    ) -> impl Fn(&[u8]) -> Result<(), Errno> + use<'a> {
        let (ip, has_group_mac) = (self.service.ip, self.vmac.is_some());
        move |frame| match has_group_mac {
            true => wires.send(index, ip, &[frame, &wires.trailer()].concat()),
            false => wires.send(index, ip, frame),
        }
    }

    /// Sends what is due; returns how many frames the adapter did not take. Where there are no
    /// Ethernet frames, as on loopback, there are no neighbours, and the times pass in silence.
    pub(super) fn speak(&mut self, wires: &Wires, now_us: u64) -> (u64, Option<Outcome>) {
        let Some(index) = self.seat_index().filter(|_| self.challenger.is_none()) else {
            return (0, None);
        };
        let mac = self.choose_adapter().map(|(_, mac)| mac);
        let send = self.sender(wires, index);
        // Between the wake-up and here this process may have been stopped.
        let now_us = now_us.max(clock::now().as_micros());
        let mut unsent = 0;
        let outcome = self.detection.handle_timeout(mac.unwrap_or_default(), now_us, |frame| {
            unsent += u64::from(mac.is_some() && send(frame).is_err());
        });
        (unsent, outcome)
    }
}

/// For how long frames are sent without a look at anything else.
const MOMENT: Duration = Duration::from_millis(2);
