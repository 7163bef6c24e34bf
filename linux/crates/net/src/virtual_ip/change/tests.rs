//! A held group whose addresses change, on adapters of the kernel, while a client asks for one that
//! stays.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration as Span;

use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::*;
use crate::namespace::elsewhere::Elsewhere;
use crate::namespace::{Users, cable, enter};
use crate::virtual_ip::lease::{Enforcer, EnforcerChoice};
use crate::virtual_ip::netlink::steps::run;
use crate::virtual_ip::under_test::{self, is_answered};

fn service(ip: &str) -> ServiceAddress {
    ServiceAddress { ip: ip.parse().unwrap(), prefix: 24, adapter: String::new() }
}

/// Asks for an address all the time until `is_over`; returns how often, and how often in vain. What
/// is lost once is asked for again after a second, which is too late.
fn ask(ip: IpAddr, is_over: &AtomicBool) -> (u32, u32) {
    let (mut asked, mut lost) = (0, 0);
    while !is_over.load(Ordering::Relaxed) {
        asked += 1;
        lost += u32::from(!is_answered(ip, 900));
        thread::sleep(Span::from_millis(1));
    }
    (asked, lost)
}

fn acquire(addresses: &mut Addresses) {
    let now = clock::now();
    addresses.acquire(0, now + Duration::from_millis(600_000), now).unwrap();
}

/// Lays a cable to a machine of its own.
fn lay() -> Elsewhere {
    let client = Elsewhere::open().unwrap();
    let [near, far] = [1, 2].map(|host| [([10, 77, 0, host].into(), 24)]);
    cable::lay_to(&client, ("near", &near), ("far", &far)).unwrap();
    client
}

#[test]
fn addresses_come_and_go_while_the_others_of_their_group_lose_no_answer() {
    let name = "virtual_ip::change::tests::\
                addresses_come_and_go_while_the_others_of_their_group_lose_no_answer";
    let Some(exact) = under_test::enter(name) else { return };
    for enforcer in [exact, Enforcer::ValidLifetime] {
        let client = lay();
        let [stays, one, two] = ["10.77.0.100", "10.77.0.101", "10.77.0.102"].map(service);
        let first = vec![stays.clone(), one.clone()];
        let mut addresses = Addresses::open(&[first], EnforcerChoice::Only(enforcer)).unwrap();
        acquire(&mut addresses);
        let is_over = Arc::new(AtomicBool::new(false));
        let (ip, until) = (stays.ip, Arc::clone(&is_over));
        let asking: JoinHandle<(u32, u32)> =
            client.run(move || thread::spawn(move || ask(ip, &until)));
        let answers = |ip: IpAddr, millis| client.run(move || is_answered(ip, millis));
        for (gone, come) in [(&one, &two), (&two, &one), (&one, &two)] {
            assert!(answers(gone.ip, 900), "{enforcer}: {}", gone.ip);
            addresses.change(0, &[stays.clone(), come.clone()]).unwrap();
            for silent in [gone.ip, come.ip] {
                assert!(!answers(silent, 100), "{enforcer}: {silent} answers");
            }
            acquire(&mut addresses);
            assert!(answers(come.ip, 900), "{enforcer}: {}", come.ip);
            let now = clock::now();
            addresses.renew(0, now + Duration::from_millis(600_000), now).unwrap();
        }
        is_over.store(true, Ordering::Relaxed);
        let (asked, lost) = asking.join().unwrap();
        assert!(asked > 20 && lost == 0, "{enforcer}: {lost} of {asked}");
        let mut take_down = addresses.take_down().unwrap();
        addresses.change(0, &[stays.clone(), one.clone(), two.clone()]).unwrap();
        acquire(&mut addresses);
        take_down.change(&[stays, one, two]);
        assert_eq!(take_down.run(), Ok(3), "{enforcer}");
        addresses.close().unwrap();
        cable::remove("near").unwrap();
    }
}

#[test]
fn an_address_that_is_added_is_closed_even_if_somebody_installs_it() {
    let name = "virtual_ip::change::tests::\
                an_address_that_is_added_is_closed_even_if_somebody_installs_it";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let client = lay();
    let added = service("10.77.0.101");
    let mut addresses =
        Addresses::open(&[vec![service("10.77.0.100")]], EnforcerChoice::Only(Enforcer::Nftables))
            .unwrap();
    let near = cable::index_of(&mut addresses.netlink, "near").unwrap();
    let stranger = crate::virtual_ip::netlink::Installed { index: near, ip: added.ip, prefix: 32 };
    addresses.netlink.add_address(stranger, true, None).unwrap();
    let ip = added.ip;
    let is_open = || client.run(move || is_answered(ip, 300));
    assert!(is_open(), "it is nobody's");
    addresses.change(0, &[service("10.77.0.100"), added]).unwrap();
    assert!(!is_open());
    addresses.change(0, &[service("10.77.0.100")]).unwrap();
    addresses.netlink.add_address(stranger, true, None).unwrap();
    assert!(is_open(), "it is nobody's again");
}

/// The gateway of every network may be `fe80::1`.
#[test]
fn an_address_of_a_link_is_held_on_several_adapters() {
    let name = "virtual_ip::change::tests::an_address_of_a_link_is_held_on_several_adapters";
    let Some(exact) = under_test::enter(name) else { return };
    for adapters in [["near", "far"], ["near2", "far2"]] {
        cable::lay_silent(adapters[0], adapters[1], &[]).unwrap();
    }
    let gateway = |adapter: &str| ServiceAddress {
        ip: "fe80::1".parse().unwrap(),
        prefix: 64,
        adapter: adapter.to_owned(),
    };
    let both = ["near", "near2"].map(gateway).to_vec();
    let places = |addresses: &mut Addresses| {
        let mut there = addresses.netlink.addresses().unwrap();
        there.retain(|address| address.ip == both[0].ip);
        there.len()
    };
    for enforcer in [exact, Enforcer::ValidLifetime] {
        let groups = [both.clone(), vec![service("10.77.0.101")]];
        let mut addresses = Addresses::open(&groups, EnforcerChoice::Only(enforcer)).unwrap();
        acquire(&mut addresses);
        assert_eq!(places(&mut addresses), 2, "{enforcer}");
        let now = clock::now();
        addresses.renew(0, now + Duration::from_millis(600_000), now).unwrap();
        addresses.change(0, &both[..1]).unwrap();
        acquire(&mut addresses);
        assert_eq!(places(&mut addresses), 1, "{enforcer}");
        addresses.change(0, &both).unwrap();
        acquire(&mut addresses);
        assert_eq!(places(&mut addresses), 2, "{enforcer}");
        addresses.release(0).unwrap();
        assert_eq!(places(&mut addresses), 0, "{enforcer}");
        addresses.close().unwrap();
    }
}

#[test]
fn a_new_address_waits_for_its_lease_while_the_others_are_renewed() {
    let name = "virtual_ip::change::tests::\
                a_new_address_waits_for_its_lease_while_the_others_are_renewed";
    let Some(enforcer) = under_test::enter(name) else { return };
    let client = lay();
    let both = ["10.77.0.100", "10.77.0.101"].map(service);
    let mut addresses =
        Addresses::open(&[both[..1].to_vec()], EnforcerChoice::Only(enforcer)).unwrap();
    let ips = both.each_ref().map(|it| it.ip);
    let answered = || client.run(move || ips.map(|ip| is_answered(ip, 900)));
    let sockets = || std::fs::read_to_string("/proc/thread-self/net/packet").unwrap();
    let inodes = || {
        Vec::from_iter(sockets().lines().map(|it| it.split_whitespace().last().map(String::from)))
    };
    let before = inodes();
    acquire(&mut addresses);
    addresses.stage(0, &both).unwrap();
    let now = clock::now();
    addresses.renew(0, now + Duration::from_millis(600_000), now).unwrap();
    acquire(&mut addresses);
    assert_eq!(answered(), [true, false]);
    addresses.commit().unwrap();
    assert_eq!(addresses.poll_enforced(0).is_pending(), enforcer == Enforcer::Bpf);
    under_test::await_that("the lease covers it", || {
        addresses.handle_timeout(clock::now());
        addresses.poll_enforced(0) == Poll::Ready(Ok(()))
    });
    acquire(&mut addresses);
    assert_eq!(answered(), [true; 2]);
    addresses.lease.revoke(&addresses.leased(0).unwrap()).unwrap();
    assert_eq!(answered(), [false; 2]);
    assert_eq!(inodes(), before, "to close a packet socket takes long");
}

/// Returns the programs on the interface `near`, which differ after each replacement.
fn programs() -> String {
    let index = nix::net::if_::if_nametoindex("near").unwrap();
    let on_tcx = lifesign_os::sys::bpf::query(index, 46).unwrap_or_default();
    format!("{on_tcx:?} {}", run("tc filter show dev near ingress"))
}

#[test]
fn a_new_address_in_place_of_another_replaces_the_programs_once() {
    let name = "virtual_ip::change::tests::\
                a_new_address_in_place_of_another_replaces_the_programs_once";
    let Some(enforcer) = under_test::enter(name) else { return };
    let _client = lay();
    let [old, new] = ["10.77.0.100", "10.77.0.101"].map(service);
    let mut addresses = Addresses::open(&[vec![old]], EnforcerChoice::Only(enforcer)).unwrap();
    let mut replaces = |services: &[ServiceAddress], is_last: bool| {
        let before = programs();
        addresses.stage(0, services).and_then(|()| addresses.commit()).unwrap();
        if is_last {
            addresses.finish();
        }
        addresses.lease.await_enforcer().unwrap();
        programs() != before
    };
    let is_bpf = enforcer == Enforcer::Bpf;
    assert_eq!([replaces(&[], false), replaces(&[new], true)], [false, is_bpf]);
    assert_eq!([false, true, true].map(|is_last| replaces(&[], is_last)), [false, is_bpf, false]);
}
