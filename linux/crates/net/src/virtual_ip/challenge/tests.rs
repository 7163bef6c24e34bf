//! A holder hears another machine announce its address, on a real kernel.

use std::net::Ipv4Addr;

use lifesign_core::node::ClusterId;
use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::super::lease::{Enforcer, EnforcerChoice};
use super::super::mac::{GroupMac, MacOn};
use super::super::packet::{Operation, PacketSocket};
use super::super::under_test::{self, await_that, is_answered};
use super::super::{MacPlan, ServiceAddress, arp};
use super::*;
use crate::namespace::cable;
use crate::namespace::elsewhere::Elsewhere;

const SERVICE: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 100);
const OTHER: Mac = [2, 0, 0, 0, 0, 9];
const MOVING: Mac = [2, 0, 0, 0, 0, 8];
/// For how long support is good: longer than the test takes.
const AUTHORITY: Duration = Duration::from_millis(600_000);

fn answers() -> bool {
    is_answered(SERVICE.into(), 300)
}

/// Does what is due, and returns whether the holder has spoken for the address since the last call.
fn has_spoken(addresses: &mut Addresses, cable: &PacketSocket) -> bool {
    addresses.handle_readable(clock::now());
    addresses.handle_timeout(clock::now());
    let (mut frame, mut has_spoken) = ([0; 128], false);
    while let Some(len) = cable.receive(&mut frame).unwrap() {
        let heard = arp::read(&frame[..len]);
        has_spoken |= heard.is_some_and(|it| it.sender == SERVICE && it.mac != OTHER);
    }
    has_spoken
}

#[test]
fn only_support_that_was_asked_for_later_defends_an_address() {
    let name = "virtual_ip::challenge::tests::\
                only_support_that_was_asked_for_later_defends_an_address";
    let Some(enforcer) = under_test::enter(name) else { return };
    cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
    let service = ServiceAddress { ip: SERVICE.into(), prefix: 24, adapter: "near".to_owned() };
    let mut addresses = Addresses::open(&[vec![service]], EnforcerChoice::Only(enforcer)).unwrap();
    let far = cable::index_of(&mut addresses.netlink, "far").unwrap();
    let far = PacketSocket::open(far, arp::ETHERTYPE, &[Operation::end(true)]).unwrap();
    let conflict = AddressEvent::Conflict { group: 0, ip: SERVICE.into(), mac: OTHER };
    addresses.know_authority(0, AUTHORITY);
    addresses.acquire(0, clock::now() + AUTHORITY, clock::now()).unwrap();
    await_that("the address is announced", || has_spoken(&mut addresses, &far));
    assert!(answers());

    let before = clock::now();
    far.send(&arp::announcements(OTHER, SERVICE)[0]).unwrap();
    await_that("the other machine is heard", || {
        has_spoken(&mut addresses, &far);
        addresses.slots[0].challenger.is_some()
    });
    assert!(!answers());
    has_spoken(&mut addresses, &far);

    // A machine that was paused finds such answers in its queues.
    addresses.renew(0, before + AUTHORITY, clock::now()).unwrap();
    assert!(!answers(), "older support has opened the lease");
    assert!(!has_spoken(&mut addresses, &far) && !addresses.events.contains(&conflict));

    addresses.renew(0, clock::now() + AUTHORITY, clock::now()).unwrap();
    assert!(answers() && addresses.events.contains(&conflict));
    await_that("the address is defended", || has_spoken(&mut addresses, &far));
    addresses.close().unwrap();
}

/// A node whose group has the MAC address [`MOVING`], and the other end of its cable.
struct Site {
    addresses: Addresses,
    far: PacketSocket,
    /// Hears what the node hears.
    near: PacketSocket,
    _other: Elsewhere,
}

impl Site {
    fn open(enforcer: Enforcer) -> Self {
        let other = Elsewhere::open().unwrap();
        let own = [([10, 77, 0, 1].into(), 24)];
        let near = cable::lay_to(&other, ("near", &own), ("far", &[])).unwrap();
        let open =
            |index| PacketSocket::open(index, arp::ETHERTYPE, &[Operation::end(true)]).unwrap();
        let far = other.run(move || open(cable::settle("far", &[]).unwrap()));
        let service = ServiceAddress { ip: SERVICE.into(), prefix: 24, adapter: "near".to_owned() };
        let groups = vec![Some(GroupMac { address: MOVING, on: MacOn::Macvlan })];
        let (plan, choice) =
            (MacPlan { cluster: ClusterId(7), groups }, EnforcerChoice::Only(enforcer));
        let mut addresses =
            Addresses::open_with_macs(&[vec![service]], Some(&plan), choice).unwrap();
        addresses.prepare_macs().unwrap();
        addresses.know_authority(0, AUTHORITY);
        Self { addresses, far, near: open(near), _other: other }
    }

    fn acquire(&mut self) {
        self.addresses.acquire(0, clock::now() + AUTHORITY, clock::now()).unwrap();
    }

    /// Sends a frame to the node, and waits for one that is sent after it.
    fn deliver(&self, frame: &[u8]) {
        let (last, mut heard) = (arp::probe(OTHER, [10, 77, 0, 77].into()), [0; 42]);
        self.far.send(frame).unwrap();
        self.far.send(&last).unwrap();
        await_that("the frame arrives", || {
            while self.near.receive(&mut heard).unwrap().is_some() && heard != last {}
            heard == last
        });
    }

    /// Returns whether the address still answers after a frame, long after the takeover.
    fn survives(&mut self, frame: &[u8]) -> bool {
        self.deliver(frame);
        self.addresses.handle_readable(clock::now() + Duration::from_millis(60_000));
        self.addresses.slots[0].challenger.is_none() && answers()
    }
}

fn probe_reply(mac: Mac) -> arp::Frame {
    arp::answer(mac, SERVICE, [0xff; 6], Ipv4Addr::UNSPECIFIED)
}

#[test]
fn answers_to_a_rehearsal_are_no_conflict() {
    let name = "virtual_ip::challenge::tests::answers_to_a_rehearsal_are_no_conflict";
    let Some(mut site) = under_test::enter(name).map(Site::open) else { return };
    // More than one burst, and the last holder's own question.
    (0..100).for_each(|_| site.deliver(&probe_reply(MOVING)));
    site.deliver(&arp::probe(MOVING, SERVICE));
    site.addresses.probe(0, AUTHORITY, clock::now()).unwrap();
    site.addresses.handle_readable(clock::now());
    assert!(site.addresses.slots[0].detection.is_probing(), "they came before the probe");
    site.deliver(&probe_reply(OTHER));
    site.addresses.handle_readable(clock::now());
    let conflict = AddressEvent::Conflict { group: 0, ip: SERVICE.into(), mac: OTHER };
    assert!(site.addresses.events.contains(&conflict));

    site.acquire();
    assert!(site.survives(&probe_reply(OTHER)) && site.survives(&probe_reply(MOVING)));
    assert!(!site.survives(&arp::announcements(MOVING, SERVICE)[1]));
}

#[test]
fn frames_of_a_vlan_are_no_conflict() {
    let name = "virtual_ip::challenge::tests::frames_of_a_vlan_are_no_conflict";
    let Some(mut site) = under_test::enter(name).map(Site::open) else { return };
    let tagged = |mac, id| {
        let [frame, _] = arp::announcements(mac, SERVICE);
        [&frame[..12], &[0x81, 0, 0xa0, id], &frame[12..]].concat()
    };
    site.acquire();
    assert!(site.survives(&tagged(OTHER, 10)) && site.survives(&tagged(MOVING, 10)));
    assert!(!site.survives(&tagged(OTHER, 0)), "a priority is no VLAN");
}

/// The macvlan stands for the interface of a VLAN too, which not every kernel has.
#[test]
fn a_frame_for_an_upper_interface_is_heard_only_there() {
    let name = "virtual_ip::challenge::tests::a_frame_for_an_upper_interface_is_heard_only_there";
    let Some(mut site) = under_test::enter(name).map(Site::open) else { return };
    site.acquire();
    site.deliver(&arp::answer(OTHER, [10, 77, 0, 9].into(), MOVING, SERVICE));
    let mut heard = Vec::new();
    site.addresses.wires.hear(|index, _| heard.push(Some(index)));
    assert_eq!(heard, [site.addresses.slots[0].seat_index()]);
}

#[test]
fn own_frames_that_come_back_are_no_conflict() {
    let name = "virtual_ip::challenge::tests::own_frames_that_come_back_are_no_conflict";
    let Some(mut site) = under_test::enter(name).map(Site::open) else { return };
    let of_kernel = arp::question(MOVING, SERVICE, None, [10, 77, 0, 9].into());
    let own = site.addresses.place_of(0).unwrap().mac.unwrap();
    let mut padded = [0; 60];
    site.acquire();
    assert!(site.survives(&arp::announcements(own, SERVICE)[0]));
    await_that("the address is announced", || site.far.receive(&mut padded).unwrap().is_some());
    assert!(site.survives(&padded) && site.survives(&of_kernel));
    assert!(!site.survives(&arp::announcements(MOVING, SERVICE)[0]), "another holder's");

    site.addresses.release(0).unwrap();
    site.acquire();
    assert!(answers() && !site.survives(&of_kernel), "nothing has come back this time");
}
