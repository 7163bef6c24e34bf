//! Which hosts get the table.

use std::io::Write;
use std::net::UdpSocket;
use std::process::Stdio;

use lifesign_test_runner::needs;

use super::super::super::counters::MAX_ADDRESSES;
use super::super::super::lease::{Enforcer, EnforcerChoice};
use super::super::super::netlink::steps::run;
use super::super::super::under_test::await_that;
use super::super::super::{AddressEvent, Addresses, ServiceAddress};
use super::*;
use crate::namespace::{Users, cable, enter};

/// Sends a datagram, as heartbeats do, and opens a lease for both versions of IP.
fn open() -> Addresses {
    let service = |ip: &str| ServiceAddress {
        ip: ip.parse().unwrap(),
        prefix: 24,
        adapter: "near".to_owned(),
    };
    let group = [["10.77.0.100", "fd00:77::100"].map(service).to_vec()];
    let socket = UdpSocket::bind("10.77.0.1:0").unwrap();
    socket.send_to(b"tracked", socket.local_addr().unwrap()).unwrap();
    Addresses::open(&group, EnforcerChoice::Only(Enforcer::ValidLifetime)).unwrap()
}

/// Returns the families that have the table while that lease is open.
fn families() -> Vec<String> {
    let mut addresses = open();
    let tables = run("nft list tables");
    addresses.close().unwrap();
    let family = |line: &str| Some(line.strip_suffix(NAME)?.split(' ').nth(1)?.to_owned());
    tables.lines().filter_map(family).collect()
}

/// Gives the host an interface, and an empty NAT chain for IPv4.
fn lay() {
    cable::lay_silent("near", "far", &[([10, 77, 0, 1].into(), 24)]).unwrap();
    run("nft add table ip own");
    run("nft add chain ip own out { type nat hook postrouting priority 100 ; }");
}

const MASQUERADE: &str = "nft add rule ip own out oifname wan masquerade";

#[test]
fn connection_tracking_is_not_switched_on_for_a_version_without_nat() {
    let name = "virtual_ip::nftables::nat::tests::\
                connection_tracking_is_not_switched_on_for_a_version_without_nat";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    lay();
    assert_eq!(families(), [""; 0], "an empty chain");
    run(MASQUERADE);
    assert_eq!(families(), ["ip"]);
    run("nft flush ruleset");
    run("nft add table inet own");
    run("nft add chain inet own in { type filter hook input priority 0 ; }");
    run("nft add rule inet own in ct state invalid drop");
    assert_eq!(families(), [""; 0], "a firewall without NAT");
}

#[test]
fn a_table_that_cannot_be_installed_is_reported_and_tried_again() {
    let name = "virtual_ip::nftables::nat::tests::\
                a_table_that_cannot_be_installed_is_reported_and_tried_again";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    lay();
    run(MASQUERADE);
    // Nobody else can change a table while its owner lives.
    let mut owner = needs::command("nft -i").stdin(Stdio::piped()).spawn().unwrap();
    writeln!(owner.stdin.as_ref().unwrap(), "add table ip {NAME} {{ flags owner; }}").unwrap();
    await_that("the name is taken", || run("nft list tables").contains(NAME));
    let mut addresses = open();
    let event = addresses.lease.poll_event();
    assert!(matches!(event, Some(AddressEvent::NatUnguarded { .. })), "{event:?}");
    addresses.start_threads().unwrap();
    owner.wait().unwrap();
    await_that("that is over", || addresses.lease.poll_event() == Some(AddressEvent::NatGuarded));
    assert!(run("nft list ruleset").contains("10.77.0.100"));
}

#[test]
fn there_is_room_for_all_addresses() {
    let name = "virtual_ip::nftables::nat::tests::there_is_room_for_all_addresses";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    run("nft add table inet own");
    run("nft add chain inet own out { type nat hook postrouting priority 100 ; }");
    let covered = |last| Covered { ip: [0xfd00, 0, 0, 0, 0, 0, 0, last].into(), priority: Some(1) };
    let addresses: Vec<Covered> = (1..).map(covered).take(MAX_ADDRESSES).collect();
    let tables = NatTable::join().unwrap();
    assert_eq!(tables.map(|mut table| table.maintain(&addresses)), [Ok(false), Ok(true)]);
}
