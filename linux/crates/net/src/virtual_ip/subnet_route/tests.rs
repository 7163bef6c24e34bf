//! Service addresses beside the host's own, on a real kernel.

use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::super::lease::{Enforcer, EnforcerChoice};
use super::super::netlink::steps::run;
use super::*;
use crate::namespace::{Users, cable, enter};

fn service(text: &str, prefix: u8) -> ServiceAddress {
    ServiceAddress { ip: text.parse().unwrap(), prefix, adapter: "near".to_owned() }
}

/// Holds a group with `services` on one end of a cable whose host is 10.77.0.1 and `fd00:77::1`.
fn held(services: &[ServiceAddress]) -> Addresses {
    let own = [([10, 77, 0, 1].into(), 24), ("fd00:77::1".parse().unwrap(), 64)];
    cable::lay_silent("near", "far", &own).unwrap();
    let choice = EnforcerChoice::Only(Enforcer::Nftables);
    let mut addresses = Addresses::open(&[services.to_vec()], choice).unwrap();
    let now = clock::now();
    addresses.acquire(0, now + Duration::from_millis(60_000), now).unwrap();
    addresses
}

#[test]
fn the_host_keeps_its_addresses_and_routes_whatever_happens_to_a_service_address() {
    let name = "virtual_ip::subnet_route::tests::\
                the_host_keeps_its_addresses_and_routes_whatever_happens_to_a_service_address";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    std::fs::write("/proc/sys/net/ipv4/conf/all/promote_secondaries", "0").unwrap();
    let services = [service("10.77.0.100", 24), service("fd00:77::100", 64)];
    let mut addresses = held(&services);
    let own = || {
        (
            run("ip -4 -o address show dev near"),
            run("ip -4 route"),
            run("ip -6 route show dev near"),
        )
    };
    addresses.release(0).unwrap();
    let before = own();
    let now = clock::now();
    addresses.acquire(0, now + Duration::from_millis(60_000), now).unwrap();
    // A restart of the network: the service address is there first when the host's own comes back.
    run("ip address delete 10.77.0.1/24 dev near");
    let way = run("ip -4 route get 10.77.0.9 from 10.77.0.100");
    assert!(way.contains("dev near"), "clients in the subnet are reached without it: {way}");
    run("ip address add 10.77.0.1/24 dev near");
    let way = run("ip -4 route get 10.77.0.9");
    assert!(way.contains("src 10.77.0.1 "), "the host speaks from its own address: {way}");
    let way = run("ip -6 route get fd00:77::9");
    assert!(way.contains("src fd00:77::1 "), "by IPv6 as well: {way}");
    addresses.release(0).unwrap();
    assert_eq!(own(), before);
    addresses.close().unwrap();
}

#[test]
fn routes_that_somebody_deletes_come_back_and_go_with_the_last_address() {
    let name = "virtual_ip::subnet_route::tests::\
                routes_that_somebody_deletes_come_back_and_go_with_the_last_address";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut addresses = held(&[service("10.78.0.100", 24), service("10.78.0.101", 24)]);
    let route = "10.78.0.0/24 dev near proto kernel scope link metric 7600000";
    let is_there = || run("ip -4 route").contains(route);
    assert!(is_there(), "{}", run("ip -4 route"));
    run("ip route delete 10.78.0.0/24 dev near");
    assert!(!is_there());
    addresses.keep_subnet_routes();
    assert!(is_there());
    let mut take_down = addresses.take_down().unwrap();
    assert_eq!(take_down.run().unwrap(), 2);
    assert!(!is_there(), "a supervisor takes them away as well");
    addresses.release(0).unwrap();
    addresses.close().unwrap();
}

#[test]
fn subnets_are_named_once_and_hosts_have_none() {
    let services = [
        service("10.77.0.100", 24),
        service("10.77.0.101", 24),
        service("10.77.0.101", 25),
        service("10.77.0.102", 32),
        service("fd00:77::1:100", 64),
        service("fd00:77::100", 128),
        service("10.77.0.100", 0),
    ];
    let known: Vec<String> = Subnet::all(services.iter())
        .iter()
        .map(|subnet| format!("{}/{}", subnet.first(), subnet.prefix))
        .collect();
    assert_eq!(known, ["10.77.0.0/24", "10.77.0.0/25", "fd00:77::/64", "0.0.0.0/0"]);
}
