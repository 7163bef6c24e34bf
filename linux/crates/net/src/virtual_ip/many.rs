//! As many addresses as there may be, on an adapter of the kernel.

use std::net::{Ipv4Addr, Ipv6Addr};

use super::lease::{Enforcer, EnforcerChoice};
use super::netlink::steps;
use super::*;
use crate::namespace::{Users, cable, enter};

/// Returns so many addresses, half of them IPv6.
fn services(count: usize) -> Vec<ServiceAddress> {
    let service = |at: usize| {
        let number = u16::try_from(at / 2).unwrap() + 256;
        let [high, low] = number.to_be_bytes();
        let (ip, prefix): (IpAddr, u8) = if at.is_multiple_of(2) {
            (Ipv4Addr::new(10, 77, high, low).into(), 16)
        } else {
            (Ipv6Addr::new(0xfd00, 0x77, 0, 0, 0, 0, 0, number).into(), 64)
        };
        ServiceAddress { ip, prefix, adapter: String::new() }
    };
    (0..count).map(service).collect()
}

/// Takes a group of so many addresses and gives it up; returns how many requests to the kernel it
/// took to take them, and the most that one call made while neighbours were asked from them.
fn requests(count: usize, enforcer: Enforcer) -> [i64; 2] {
    let services = services(count);
    let mut addresses =
        Addresses::open(std::slice::from_ref(&services), EnforcerChoice::Only(enforcer)).unwrap();
    let installed = |addresses: &mut Addresses| {
        let known = addresses.netlink.addresses().unwrap();
        services.iter().filter(|one| known.iter().any(|known| known.ip == one.ip)).count()
    };
    let (now, begun) = (clock::now(), steps::taken());
    let later = Duration::from_millis(600_000);
    addresses.acquire(0, now + later, now).unwrap();
    let acquired = steps::taken();
    assert_eq!(installed(&mut addresses), count, "{enforcer}");
    let mut most = 0;
    while addresses.poll_timeout() == Some(Instant::ZERO) {
        let before = steps::taken();
        addresses.handle_timeout(clock::now());
        most = most.max(steps::taken() - before);
    }
    let now = clock::now();
    addresses.renew(0, now + later, now).unwrap();
    addresses.release(0).unwrap();
    assert_eq!(installed(&mut addresses), 0, "{enforcer}");
    addresses.close().unwrap();
    [acquired - begun, most]
}

/// Renews the lease of as many addresses as there may be, forty times a second for ten seconds;
/// returns the most requests to the kernel that one renewal took, after the first ones.
fn requests_of_a_renewal() -> i64 {
    let choice = EnforcerChoice::Only(Enforcer::Nftables);
    let mut addresses = Addresses::open(&[services(MAX_ADDRESSES)], choice).unwrap();
    let (begun, later) = (clock::now(), Duration::from_millis(600_000));
    addresses.acquire(0, begun + later, begun).unwrap();
    let mut most = 0;
    for number in 1..400 {
        let now = begun + Duration::from_millis(25 * number);
        let before = steps::taken();
        addresses.renew(0, now + later, now).unwrap();
        let count = steps::taken() - before;
        most = if number < 200 { 0 } else { most.max(count) };
    }
    addresses.close().unwrap();
    most
}

#[test]
fn many_addresses_are_not_renewed_all_at_once() {
    let name = "virtual_ip::many::many_addresses_are_not_renewed_all_at_once";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let own = [("10.77.0.1".parse().unwrap(), 16), ("fd00:77::1".parse().unwrap(), 64)];
    cable::lay_silent("near", "far", &own).unwrap();
    let most = requests_of_a_renewal();
    assert!(most <= 50, "{most}");
}

#[test]
fn each_address_costs_one_request_and_neighbours_are_listed_for_all_of_them() {
    let name = "virtual_ip::many::\
                each_address_costs_one_request_and_neighbours_are_listed_for_all_of_them";
    let Some(exact) = under_test::enter(name) else { return };
    // What kernels before 6.9 have; where it belongs to the whole machine, it stays as it is.
    let _ = std::fs::write("/proc/sys/net/core/optmem_max", "20480");
    let own = [("10.77.0.1", 16), ("fd00:77::1", 64)];
    let own = own.map(|(ip, prefix)| (ip.parse().unwrap(), prefix));
    cable::lay_silent("near", "far", &own).unwrap();
    for enforcer in [exact, Enforcer::ValidLifetime] {
        let [few, _] = requests(2, enforcer);
        let [many, listings] = requests(MAX_ADDRESSES, enforcer);
        let more = i64::try_from(MAX_ADDRESSES).unwrap() - 2;
        // A lease whose guard ran out before the kernel looked is granted once more.
        assert!((more..more + 20).contains(&(many - few)), "{enforcer}: {few} and {many}");
        // The neighbours, and the router of each IP version, however far a call gets in its time.
        assert!((2..=3).contains(&listings), "{enforcer}: {listings}");
    }
}

/// The daemon is in no group before: for each address that is installed, the kernel goes through
/// all groups of its adapter, and many addresses would take long.
#[test]
fn questions_about_an_address_of_ipv6_are_heard_as_soon_as_it_is_taken() {
    let name = "virtual_ip::many::\
                questions_about_an_address_of_ipv6_are_heard_as_soon_as_it_is_taken";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    cable::lay_silent("near", "far", &[("fd00:77::1".parse().unwrap(), 64)]).unwrap();
    let service = services(2).pop().unwrap();
    let is_heard = || {
        let groups = std::fs::read_to_string("/proc/net/igmp6").unwrap();
        groups.contains("ff0200000000000000000001ff000100")
    };
    let mut addresses = Addresses::open(&[vec![service]], EnforcerChoice::Auto).unwrap();
    for _ in 0..20 {
        assert!(!is_heard());
        let now = clock::now();
        addresses.acquire(0, now + Duration::from_millis(600_000), now).unwrap();
        assert!(is_heard());
        addresses.release(0).unwrap();
    }
    addresses.close().unwrap();
}
