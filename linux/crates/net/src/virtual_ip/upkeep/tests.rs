//! What others take away from addresses that are held, and when it is back.

use lifesign_core::network::Origin;
use lifesign_core::node::ClusterId;
use lifesign_os::clock;

use super::super::lease::{Enforcer, EnforcerChoice};
use super::super::mac::{GroupMac, MacOn};
use super::super::netlink::steps::{run, taken};
use super::super::under_test::await_that;
use super::super::{MacPlan, NetworkAdapters, ServiceAddress};
use super::*;
use crate::namespace::{Users, cable, enter};

/// Returns what the kernel has of addresses, routes and tables, without times.
fn kernel() -> String {
    let mut all = String::new();
    for line in [
        "ip -o link",
        "ip -o address",
        "ip rule",
        "ip -6 rule",
        "ip route show table all",
        "nft list tables",
    ] {
        let mut said: Vec<String> = run(line).lines().map(steady).collect();
        // Addresses and routes stand in the order in which they came.
        said.sort();
        all += &format!("{line}:\n{}\n", said.join("\n"));
    }
    all + &run("cat /proc/sys/net/ipv4/conf/near/arp_ignore")
}

/// Returns a line without times, and without the order of rules, tables and adapters.
fn steady(line: &str) -> String {
    // The kernel notes a moment later what an adapter is like.
    let line = line.replace("state UNKNOWN", "").replace("state UP", "");
    let words = line.split_whitespace().filter(|word| {
        let is_time = word.ends_with("sec") || word.ends_with("ms") || word.ends_with("ms,");
        !is_time && word.parse::<u32>().is_err()
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Runs the daemon's loop until the kernel has what it had; returns how long that took.
fn await_kernel(addresses: &mut Addresses, before: &str, what: &str) -> Duration {
    let began = clock::now();
    loop {
        let now = kernel();
        if now == before {
            return clock::now().since(began);
        }
        let spent = clock::now().since(began);
        let differ = |one: &str, other: &str| {
            let lines = one.lines().filter(|line| other.lines().all(|known| known != *line));
            lines.collect::<Vec<_>>().join("\n")
        };
        let (gone, new) = (differ(before, &now), differ(&now, before));
        assert!(spent < PATIENCE, "{what}: gone is {gone}\nand new is {new}");
        addresses.handle_readable(clock::now());
        addresses.handle_timeout(clock::now());
        while let Some(event) = addresses.poll_event() {
            if let AddressEvent::AddressRemoved { group, .. } | AddressEvent::MacRemoved { group } =
                event
            {
                acquire(addresses, group);
            }
        }
    }
}

/// Far more than anything takes.
const PATIENCE: Duration = Duration::from_millis(20_000);

fn acquire(addresses: &mut Addresses, group: usize) {
    let now = clock::now();
    addresses.acquire(group, now + Duration::from_millis(600_000), now).unwrap();
}

/// Holds two groups on a network of two adapters; the second has a hardware address.
fn held() -> Addresses {
    for (near, far, host) in [("near", "far", 1), ("next", "last", 2)] {
        cable::lay_silent(near, far, &[([10, 77, 0, host].into(), 24)]).unwrap();
    }
    let ips = [[10, 77, 0, 100].into(), [10, 77, 0, 101].into()];
    let service = |ip| vec![ServiceAddress { ip, prefix: 24, adapter: String::new() }];
    let network = NetworkAdapters {
        adapters: vec!["near".to_owned(), "next".to_owned()],
        services: ips.map(|ip| (ip, Origin::Home)).to_vec(),
        ask: Vec::new(),
    };
    let mac = GroupMac { address: [2, 0, 0x5e, 0x10, 0, 1], on: MacOn::Macvlan };
    let macs = MacPlan { cluster: ClusterId(7), groups: vec![None, Some(mac)] };
    let choice = EnforcerChoice::Only(Enforcer::Nftables);
    let mut addresses =
        Addresses::open_on(&ips.map(service), &[network], Some(&macs), choice).unwrap();
    addresses.prepare_macs().unwrap();
    acquire(&mut addresses, 0);
    acquire(&mut addresses, 1);
    addresses
}

#[test]
fn what_others_take_away_is_put_back() {
    let name = "virtual_ip::upkeep::tests::what_others_take_away_is_put_back";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut addresses = held();
    let before = kernel();
    for line in [
        "ip address delete 10.77.0.100/32 dev near",
        "ip link set ls-00000007-01 down",
        "ip link set ls-00000007-01 address 02:00:00:00:00:09",
        "ip route delete 10.77.0.0/24 dev near metric 7600000",
        "ip rule delete from 10.77.0.100",
        "ip route flush table 2147483648",
        "nft delete table arp lifesign_adapters",
        "sysctl -q -w net.ipv4.conf.near.arp_ignore=0",
    ] {
        run(line);
        assert_ne!(kernel(), before, "{line}");
        let spent = await_kernel(&mut addresses, &before, line);
        println!("{line}: {} ms", spent.as_millis());
    }
    addresses.close().unwrap();
}

/// Others may hold that lock for longer than a lease lasts.
#[test]
fn a_look_that_finds_nothing_does_not_wait_for_the_rtnl_lock() {
    let name =
        "virtual_ip::upkeep::tests::a_look_that_finds_nothing_does_not_wait_for_the_rtnl_lock";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut addresses = held();
    await_that("what follows from the start is done", || {
        addresses.keep_up(clock::now());
        addresses.follow_routes(clock::now());
        addresses.handle_readable(clock::now());
        addresses.source_routing.due().or(addresses.upkeep.due).is_none()
    });
    // Requests to nftables have a lock of their own.
    let (filter, before) = (addresses.arp_filter.take(), taken());
    for second in 1..4 {
        let now = clock::now() + LOOK_EVERY.times(second);
        addresses.keep_up(now);
        addresses.follow_routes(now);
    }
    assert_eq!(taken(), before);
    addresses.arp_filter = filter;
    addresses.close().unwrap();
}

#[test]
fn an_address_whose_filter_somebody_flushed_ends_by_itself_when_nobody_renews_it() {
    let name = "virtual_ip::upkeep::tests::\
                an_address_whose_filter_somebody_flushed_ends_by_itself_when_nobody_renews_it";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut addresses = held();
    let (begun, lease) = (clock::now(), Duration::from_millis(2_000));
    for group in [0, 1] {
        addresses.acquire(group, begun + lease, begun).unwrap();
    }
    run("nft flush ruleset");
    let is_there = || run("ip -o address").contains("10.77.0.10");
    while is_there() {
        assert!(clock::now().since(begun) < PATIENCE, "{}", run("ip -o address"));
    }
    let spent = clock::now().since(begun);
    assert!(spent > lease, "not before the lease: {} ms", spent.as_millis());
    addresses.release(0).unwrap();
    addresses.release(1).unwrap();
    addresses.close().unwrap();
}

/// A bridge takes the hardware address of another port, a bond that of another adapter.
#[test]
fn neighbours_are_told_again_when_an_adapter_has_another_hardware_address() {
    let name = "virtual_ip::upkeep::tests::\
                neighbours_are_told_again_when_an_adapter_has_another_hardware_address";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut addresses = held();
    let now = clock::now();
    addresses.handle_readable(now);
    let is_due = |addresses: &Addresses| addresses.poll_timeout().is_some_and(|due| due <= now);
    // One call does as much as it can in a moment.
    await_that("the next announcement is later", || {
        addresses.handle_timeout(now);
        !is_due(&addresses)
    });
    run("ip link set near address 02:00:00:00:00:08");
    addresses.handle_readable(now);
    assert!(is_due(&addresses), "all begin anew");
    addresses.close().unwrap();
}

#[test]
fn who_flushes_the_addresses_of_an_adapter_sees_none() {
    let name = "virtual_ip::upkeep::tests::who_flushes_the_addresses_of_an_adapter_sees_none";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut addresses = held();
    let now = clock::now();
    run("ip address delete 10.77.0.100/32 dev near");
    addresses.handle_readable(now);
    addresses.handle_timeout(now);
    let is_told = |addresses: &mut Addresses| {
        let mut events = core::iter::from_fn(|| addresses.poll_event());
        events.any(|event| matches!(event, AddressEvent::AddressRemoved { group: 0, .. }))
    };
    assert!(!is_told(&mut addresses), "it is left so for a moment");
    addresses.handle_timeout(now + FIRST_PAUSE);
    assert!(is_told(&mut addresses));
    addresses.close().unwrap();
}

#[test]
fn who_takes_an_address_away_again_and_again_is_answered_more_and_more_slowly() {
    let mut upkeep = Upkeep::default();
    let mut now = Instant::from_micros(1);
    let mut pauses = Vec::new();
    for _ in 0..9 {
        upkeep.suspect(now);
        upkeep.suspect(now + Duration::from_millis(1));
        let due = upkeep.due.take().unwrap();
        pauses.push(due.since(now).as_millis());
        now = due;
        upkeep.note(now);
    }
    assert_eq!(pauses, [10, 20, 40, 80, 160, 320, 640, 1000, 1000]);
    now = now + FORGIVEN;
    upkeep.suspect(now);
    assert_eq!(upkeep.due, Some(now + FIRST_PAUSE));
}
