//! A holder hears another machine announce its address, on a real kernel.

use std::net::Ipv4Addr;

use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::super::lease::EnforcerChoice;
use super::super::packet::{Operation, PacketSocket};
use super::super::under_test::{self, await_that, is_answered};
use super::super::{ServiceAddress, arp};
use super::*;
use crate::namespace::cable;

const SERVICE: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 100);
const OTHER: Mac = [2, 0, 0, 0, 0, 9];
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
