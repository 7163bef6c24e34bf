//! The lease's tables in a firewall that somebody saves with `nft list ruleset`.

use std::io::Write;
use std::net::{IpAddr, TcpListener, TcpStream};
use std::process::Stdio;

use lifesign_core::network::Origin;
use lifesign_core::node::ClusterId;
use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_test_runner::needs;

use super::super::lease::EnforcerChoice;
use super::super::mac::{GroupMac, MacOn};
use super::super::netlink::steps::run;
use super::super::under_test::{self, await_that};
use super::super::{Addresses, MacPlan, NetworkAdapters, ServiceAddress};
use crate::namespace::cable;
use crate::namespace::elsewhere::Elsewhere;
use crate::virtual_ip::lease::Enforcer;

pub(super) const SERVICES: [&str; 3] = ["10.77.0.100", "fd00:77::100", "10.77.0.101"];

pub(super) fn lay() {
    for (near, far, host) in [("near", "far", 1), ("next", "last", 2)] {
        cable::lay_silent(near, far, &[([10, 77, 0, host].into(), 24)]).unwrap();
    }
}

/// Opens groups with every kind of rule: two adapters, a MAC address, a link-local address.
pub(super) fn open(enforcer: Enforcer) -> Addresses {
    let service = |ip: &str| {
        let ip: IpAddr = ip.parse().unwrap();
        ServiceAddress { ip, prefix: if ip.is_ipv4() { 24 } else { 64 }, adapter: "near".into() }
    };
    let [ipv4, ipv6, with_mac] = SERVICES.map(service);
    let network = NetworkAdapters {
        adapters: vec!["near".to_owned(), "next".to_owned()],
        services: [ipv4.ip, with_mac.ip].map(|ip| (ip, Origin::Home)).to_vec(),
        ask: Vec::new(),
    };
    let mac = GroupMac { address: [2, 0, 0x5e, 0x10, 0, 1], on: MacOn::Macvlan };
    let macs = MacPlan { cluster: ClusterId(7), groups: vec![None, Some(mac)] };
    let groups = [vec![ipv4, ipv6, service("fe80::1")], vec![with_mac]];
    let choice = EnforcerChoice::Only(enforcer);
    let mut addresses = Addresses::open_on(&groups, &[network], Some(&macs), choice).unwrap();
    addresses.prepare_macs().unwrap();
    addresses
}

pub(super) fn hold(addresses: &mut Addresses, millis: u64) {
    for group in [0, 1] {
        let now = clock::now();
        addresses.acquire(group, now + Duration::from_millis(millis), now).unwrap();
    }
}

fn restore(ruleset: &str) {
    let mut nft = needs::command("nft -f -").stdin(Stdio::piped()).spawn().unwrap();
    write!(nft.stdin.take().unwrap(), "flush ruleset\n{ruleset}").unwrap();
    assert!(nft.wait().unwrap().success(), "{ruleset}");
}

pub(super) fn is_answered(ip: &str) -> bool {
    let listener = TcpListener::bind((ip, 0)).unwrap();
    let limit = std::time::Duration::from_millis(200);
    TcpStream::connect_timeout(&listener.local_addr().unwrap(), limit).is_ok()
}

/// Restores `saved` on a machine that has just booted, and sees that others can use the addresses
/// there once `settle` has returned.
fn after_boot<T: Send + 'static>(saved: &str, settle: fn() -> T) -> T {
    let saved = saved.to_owned();
    Elsewhere::open().unwrap().run(move || {
        lay();
        restore(&saved);
        for ip in SERVICES {
            run(&format!("ip address add {ip} dev near nodad"));
        }
        let settled = settle();
        await_that("others can use the addresses", || SERVICES.into_iter().all(is_answered));
        settled
    })
}

/// Gives the host a NAT rule for each version of IP, and a tracked connection.
pub(super) fn use_nat() {
    restore(
        "table inet own { chain out { type nat hook postrouting priority 100; \
             oifname wan masquerade; }; }\n",
    );
    assert!(is_answered("10.77.0.1"));
}

#[test]
fn saved_tables_for_nat_load_at_boot_and_are_replaced_where_the_daemon_runs() {
    let name = "virtual_ip::nftables::saved::\
                saved_tables_for_nat_load_at_boot_and_are_replaced_where_the_daemon_runs";
    let Some(enforcer) = under_test::enter(name) else { return };
    lay();
    use_nat();
    let mut addresses = open(enforcer);
    addresses.start_threads().unwrap();
    let tables = || ["ip", "ip6"].map(|it| run(&format!("nft list table {it} lifesign_nat")));
    let (saved, before) = (run("nft list ruleset"), tables());
    assert_eq!(after_boot(&saved, tables), before);
    restore(&saved.replace(SERVICES[0], "10.77.0.99"));
    await_that("the tables have today's addresses", || tables() == before);
    addresses.close().unwrap();
    assert_eq!(run("nft list tables").trim(), "table inet own");
}

#[test]
fn a_saved_ruleset_loads_at_boot_and_keeps_nothing_silent() {
    let name =
        "virtual_ip::nftables::saved::a_saved_ruleset_loads_at_boot_and_keeps_nothing_silent";
    let Some(enforcer) = under_test::enter(name) else { return };
    lay();
    run("sysctl -qw net.ipv4.conf.near.proxy_arp=1");
    let mut addresses = open(Enforcer::Nftables);
    let of_standby = run("nft list ruleset");
    assert!(of_standby.contains("\"near\" . 10.77.0.100"), "{of_standby}");
    hold(&mut addresses, 1_000);
    let of_holder = run("nft list ruleset");
    assert!(of_holder.contains("fe80::1 . \"near\""), "{of_holder}");
    addresses.close().unwrap();
    for saved in [of_standby, of_holder] {
        after_boot(&saved, || {
            let is_closed = || run("nft list set inet lifesign own4").contains("elements");
            await_that("what was held runs out", || !is_closed());
        });
        // A holder goes on whichever enforcer it has by now.
        let mut addresses = open(enforcer);
        hold(&mut addresses, 600_000);
        restore(&saved);
        hold(&mut addresses, 600_000);
        let has_tables = || run("nft list tables").contains("inet lifesign");
        await_that("only nftables has tables", || has_tables() == (enforcer == Enforcer::Nftables));
        await_that("the holder answers", || SERVICES.into_iter().all(is_answered));
        addresses.close().unwrap();
    }
}
