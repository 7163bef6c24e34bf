//! Service addresses among those of the host, on a real kernel.

use lifesign_core::node::ClusterId;
use lifesign_core::time::Duration;

use super::super::lease::{Enforcer, EnforcerChoice};
use super::super::mac::{GroupMac, MacOn};
use super::super::netlink::steps::run;
use super::super::under_test::{self, await_that};
use super::super::{MacPlan, ServiceAddress};
use super::*;
use crate::namespace::cable;
use crate::namespace::elsewhere::Elsewhere;

fn enter(name: &str) -> Option<Enforcer> {
    under_test::enter(&format!("virtual_ip::host::tests::{name}"))
}

/// Opens a group for each address, on an interface on which the host is 10.77.0.1.
fn open(services: &[&str], enforcer: Enforcer) -> Addresses {
    cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
    let group = |text: &&str| {
        let (ip, prefix) = text.split_once('/').unwrap();
        let (ip, prefix) = (ip.parse().unwrap(), prefix.parse().unwrap());
        vec![ServiceAddress { ip, prefix, adapter: "near".to_owned() }]
    };
    let groups: Vec<_> = services.iter().map(group).collect();
    Addresses::open(&groups, EnforcerChoice::Only(enforcer)).unwrap()
}

fn hold(addresses: &mut Addresses, group: usize) {
    let now = clock::now();
    addresses.acquire(group, now + Duration::from_millis(600_000), now).unwrap();
}

fn listed() -> Vec<String> {
    let said = run("ip -br address show dev near scope global");
    let mut found: Vec<String> = said.split_whitespace().skip(2).map(str::to_owned).collect();
    found.sort();
    found
}

#[test]
fn an_address_shows_its_subnet_where_the_host_has_none_there() {
    let Some(enforcer) = enter("an_address_shows_its_subnet_where_the_host_has_none_there") else {
        return;
    };
    let services = ["10.77.0.100/24", "10.88.0.100/24", "10.88.0.101/24", "fd00:88::100/64"];
    let mut addresses = open(&services, enforcer);
    run(
        "sysctl -qw net.ipv4.conf.all.promote_secondaries=0 net.ipv4.conf.near.promote_secondaries=0",
    );
    (0..4).for_each(|group| hold(&mut addresses, group));
    let shown = ["10.77.0.1/24", "10.77.0.100/32", services[1], services[2], services[3]];
    assert_eq!(listed(), shown);
    addresses.release(1).unwrap();
    addresses.release(3).unwrap();
    assert_eq!(listed(), [shown[0], shown[1], shown[3]], "a secondary address stays");
    run("ip address add 10.88.0.1/24 dev near");
    addresses.handle_readable(clock::now());
    assert_eq!(listed(), [shown[0], shown[1], "10.88.0.1/24", "10.88.0.101/32"]);
    addresses.close().unwrap();
    assert_eq!(listed(), ["10.77.0.1/24", "10.88.0.1/24"]);
    assert!(run("ip route get 10.88.0.9").contains("src 10.88.0.1 "));
    assert_eq!(run("sysctl -n net.ipv4.conf.near.promote_secondaries"), "0\n");
}

#[test]
fn an_address_that_somebody_adds_on_a_standby_is_deleted() {
    let Some(enforcer) = enter("an_address_that_somebody_adds_on_a_standby_is_deleted") else {
        return;
    };
    let mut addresses = open(&["10.77.0.100/24"], enforcer);
    run("ip address add 10.77.0.100/24 dev near");
    addresses.handle_readable(clock::now());
    assert_eq!(listed(), ["10.77.0.1/24"]);
    let ip = [10, 77, 0, 100].into();
    assert!(addresses.events.contains(&AddressEvent::StrayDeleted { group: 0, ip }));
}

/// Each request by routing netlink may wait for as long as somebody else deletes interfaces.
#[test]
fn a_holder_asks_the_kernel_nothing_while_containers_come_and_go() {
    let Some(enforcer) = enter("a_holder_asks_the_kernel_nothing_while_containers_come_and_go")
    else {
        return;
    };
    let mut addresses = open(&["10.77.0.100/24"], enforcer);
    await_that("the interface is up", || run("ip -br link show near").contains("LOWER_UP"));
    let (begun, lease) = (clock::now(), Duration::from_millis(3_000));
    addresses.acquire(0, begun + lease, begun).unwrap();
    let turn = |addresses: &mut Addresses| {
        addresses.handle_readable(clock::now());
        addresses.handle_timeout(clock::now());
        addresses.renew(0, clock::now() + lease, clock::now()).unwrap();
    };
    // The kernel tells of the carrier up to a second later.
    while clock::now().since(begun) < Duration::from_millis(2_000) {
        turn(&mut addresses);
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    let before = addresses.netlink.sequence();
    // For longer than the address would live by itself.
    while clock::now().since(begun) < Duration::from_millis(8_000) {
        for line in [
            "ip link add veth0 up type veth peer name veth1",
            "ip address add 172.17.0.1/16 dev veth0",
            "ip link delete veth0",
        ] {
            run(line);
            turn(&mut addresses);
        }
    }
    assert_eq!(addresses.netlink.sequence(), before);
    assert_eq!(listed(), ["10.77.0.1/24", "10.77.0.100/32"]);
}

#[test]
fn a_gateway_with_a_mac_address_forwards_under_a_strict_reverse_path_filter() {
    let name = "a_gateway_with_a_mac_address_forwards_under_a_strict_reverse_path_filter";
    let Some(enforcer) = enter(name) else { return };
    run("sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1");
    let machines = [("near", 77, 100), ("wan", 88, 1)].map(|(name, net, gateway)| {
        let machine = Elsewhere::open().unwrap();
        cable::lay(name, "far").unwrap();
        cable::give("far", &machine).unwrap();
        cable::settle(name, &[([10, net, 0, 1].into(), 24)]).unwrap();
        machine.run(move || {
            cable::settle("far", &[([10, net, 0, 2].into(), 24)]).unwrap();
            run(&format!("ip route add default via 10.{net}.0.{gateway}"));
        });
        machine
    });
    let service = ServiceAddress { ip: [10, 77, 0, 100].into(), prefix: 24, adapter: "".into() };
    let mac = GroupMac { address: [2, 0, 0x5e, 0x10, 0, 1], on: MacOn::Macvlan };
    let macs = MacPlan { cluster: ClusterId(7), groups: vec![Some(mac)] };
    let choice = EnforcerChoice::Only(enforcer);
    let mut addresses = Addresses::open_with_macs(&[vec![service]], Some(&macs), choice).unwrap();
    addresses.prepare_macs().unwrap();
    hold(&mut addresses, 0);
    let forward = || machines[0].run(|| run("ping -c 1 -i 0.2 -w 20 10.88.0.2"));
    forward();
    // As udev does some time after the interface was made.
    run("sysctl -qw net.ipv4.conf.ls-00000007-00.rp_filter=1");
    addresses.handle_timeout(clock::now());
    forward();
}

#[test]
fn a_host_without_a_subnet_speaks_from_its_own_address() {
    let Some(enforcer) = enter("a_host_without_a_subnet_speaks_from_its_own_address") else {
        return;
    };
    let mut addresses = open(&["10.77.0.100/32"], enforcer);
    hold(&mut addresses, 0);
    run("ip route add 10.9.0.0/16 dev near src 10.77.0.100");
    run("ip address delete 10.77.0.1/24 dev near");
    run("ip address add 10.77.0.1/32 dev near");
    run("ip route add default via 10.77.0.254 dev near onlink");
    addresses.handle_readable(clock::now());
    assert_eq!(listed(), ["10.77.0.1/32", "10.77.0.100/32"]);
    assert!(run("ip route get 192.0.2.1").contains("src 10.77.0.1 "));
    assert!(run("ip route get 10.9.0.1").contains("src 10.77.0.100 "));
}
