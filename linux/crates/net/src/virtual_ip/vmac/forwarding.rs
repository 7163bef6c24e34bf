//! What a host needs that translates the addresses of a group with a hardware address.
//!
//! NAT gives a packet its source after routing. So the packet leaves by the interface that the
//! host's routes and firewall name, and not from the group's hardware address:
//!
//! - The kernel would ask for the next hop in the name of the service address, which the lease
//!   drops. With `arp_announce` it asks in the host's name (`arp_solicit`).
//! - Switches would forget the hardware address, and flood what is sent to it.

use lifesign_core::time::{Duration, Instant};

use super::super::Addresses;
use super::super::error::Error;
use super::super::ipv4_settings::Ipv4Setting::ArpAnnounce;
use super::super::mac::Mark;
use super::super::macvlan::Layer;
use super::super::netlink::Netlink;

impl Addresses {
    /// Has the adapters for service addresses ask in the host's name, while another interface has
    /// the hardware address of a group.
    pub(in crate::virtual_ip) fn keep_arp_senders(&mut self) {
        let own =
            self.adapters.iter().filter(|it| !it.loopback && self.guarded.contains(&it.index));
        for adapter in own {
            let mut ipv4 = self.slots.iter().filter(|slot| slot.service.ip.is_ipv4());
            if ipv4.any(|slot| slot.vmac.is_some_and(|(index, _)| index != adapter.index))
                && ArpAnnounce.of(adapter) != Some(OWN_ADDRESS)
            {
                let outcome = set(&mut self.netlink, self.source_routing.mark(), adapter.index);
                self.counters.failures += u64::from(outcome.is_err());
            }
        }
    }

    /// Announces one address of each macvlan, where that is due.
    pub(in crate::virtual_ip) fn remind_switches(&mut self, now: Instant) {
        let Some(vmacs) = self.vmacs.as_mut().filter(|it| now.has_reached(it.remind_at)) else {
            return;
        };
        vmacs.remind_at = now + REMIND_EVERY;
        for vmac in vmacs.vmacs.iter().filter(|vmac| !vmac.made.is_empty()) {
            if let Some(slot) = self.slots.iter_mut().find(|slot| slot.group == vmac.group) {
                slot.detection.announce_once(now.as_micros());
            }
        }
    }
}

/// Sets `arp_announce` of an adapter, whose own value is noted before.
fn set(netlink: &mut Netlink, mark: Mark, index: u32) -> Result<(), Error> {
    if !netlink.layers()?.iter().any(|it| it.index == index && note(mark, it).is_some()) {
        let before = netlink.ipv4_setting(index, ArpAnnounce)?;
        netlink.set_name(index, &format!("{}{before}", mark.announce_note(index)), true)?;
    }
    netlink.set_ipv4(index, ArpAnnounce, OWN_ADDRESS)
}

/// Puts back the value that a note on an adapter tells of.
pub(super) fn restore(netlink: &mut Netlink, mark: Mark, layer: &Layer) -> Result<(), Error> {
    let Some((name, before)) = note(mark, layer) else { return Ok(()) };
    netlink.set_ipv4(layer.index, ArpAnnounce, before)?;
    netlink.set_name(layer.index, name, false)
}

fn note(mark: Mark, layer: &Layer) -> Option<(&str, u32)> {
    let start = mark.announce_note(layer.index);
    layer.names.iter().find_map(|it| Some((it.as_str(), it.strip_prefix(&start)?.parse().ok()?)))
}

/// What `arp_announce` is where the source of the waiting packet does not count.
const OWN_ADDRESS: u32 = 2;
/// Half of the shortest ageing time that IEEE 802.1Q allows.
const REMIND_EVERY: Duration = Duration::from_millis(5_000);
