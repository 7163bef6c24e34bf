//! One service address of this machine: where it is, and what is said of it.

use std::net::IpAddr;

use lifesign_core::time::Instant;

use super::conflict_detection::ConflictDetection;
use super::footprint::Footprint;
use super::mac::Mac;
use super::netlink::{Adapter, Installed};
use super::place::Place;
use super::subject::Subject;
use super::{MacPlan, ServiceAddress};

/// One service address.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) service: ServiceAddress,
    pub(super) group: usize,
    /// Its place in the lease.
    pub(super) subject: usize,
    /// Who is asked besides known neighbours.
    pub(super) refresh: Vec<IpAddr>,
    /// When its router was looked for, and which it was.
    pub(super) router: (Instant, Option<IpAddr>),
    pub(super) place: Option<Place>,
    /// The adapter and the hardware address of its group, while that is raised.
    pub(super) vmac: Option<(u32, [u8; 6])>,
    pub(super) is_installed: bool,
    /// When its lease ends, while it is installed.
    pub(super) deadline: Instant,
    /// Whether the host has an address of its own in the subnet, or has had one.
    pub(super) has_host_address: bool,
    /// The machine that has spoken for it, while it waits for newer support.
    pub(super) challenger: Option<Mac>,
    /// Whether neighbours are to be asked at the next opportunity.
    pub(super) is_to_ask: bool,
    pub(super) detection: ConflictDetection,
}

impl Slot {
    /// Returns the slot of an address that has no adapter yet, and this place in the lease.
    pub(super) fn new(service: ServiceAddress, group: usize, subject: usize) -> Self {
        let detection = ConflictDetection::new(service.ip);
        let (is_installed, is_to_ask) = (false, false);
        let refresh = Vec::new();
        let (place, vmac) = (None, None);
        Self {
            service,
            group,
            subject,
            refresh,
            router: (Instant::ZERO, None),
            place,
            vmac,
            is_installed,
            deadline: Instant::ZERO,
            has_host_address: false,
            challenger: None,
            is_to_ask,
            detection,
        }
    }

    /// Returns what its lease is about; `macs` has the hardware address of its group.
    pub(super) fn subject(&self, macs: Option<&MacPlan>) -> Subject {
        let mac = macs.and_then(|plan| plan.groups.get(self.group).copied()?);
        Subject::of(self.service.ip, mac.map(|mac| mac.address))
    }

    /// Notes that the address is not held.
    pub(super) fn fall_silent(&mut self) {
        self.detection.fall_silent();
        self.vmac = None;
        self.is_installed = false;
        self.is_to_ask = false;
    }

    /// Returns the number of its adapter.
    pub(super) fn index(&self) -> Option<u32> {
        self.place.as_ref().map(|place| place.index)
    }

    /// Whether it is held with a hardware address that `adapter` had, and has no more.
    pub(super) fn lacks_front(&self, adapter: &Adapter) -> bool {
        let is_missing =
            |(index, mac)| index == adapter.index && !(adapter.up && adapter.mac == Some(mac));
        self.is_installed && self.vmac.is_some_and(is_missing)
    }

    /// Returns which of the kernel's addresses are this one.
    pub(super) fn footprint(&self) -> Footprint {
        match self.index().zip(self.seat_index()) {
            Some((base, seat)) => Footprint::on(&self.service, [base, seat]),
            None => Footprint::on(&self.service, [0; 2]),
        }
    }

    /// Whether it is installed as `address`.
    pub(super) fn is_at(&self, address: Installed) -> bool {
        self.is_installed
            && self.service.ip == address.ip
            && self.seat_index() == Some(address.index)
    }
}

/// Returns the slots of the addresses of all groups, and which of them each group has.
pub(super) fn all(groups: &[Vec<ServiceAddress>]) -> (Vec<Slot>, Vec<Vec<usize>>) {
    let (mut slots, mut members) = (Vec::new(), Vec::new());
    for (group, services) in groups.iter().enumerate() {
        members.push((slots.len()..slots.len() + services.len()).collect());
        for service in services {
            slots.push(Slot::new(service.clone(), group, slots.len()));
        }
    }
    (slots, members)
}
