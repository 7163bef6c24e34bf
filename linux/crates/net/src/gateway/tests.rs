//! Routes and rules against the real kernel, in namespaces of their own.

use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_test_runner::needs;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::entry::{Action, Prefix, Reject, Route, Rule, Table};
use super::*;
use crate::namespace::{self, Users};
use crate::virtual_ip::routing::MAIN_TABLE;

fn ip(words: &str) {
    assert!(needs::command(&format!("ip {words}")).status().unwrap().success(), "{words}");
}

/// Returns whether this is the run of the test in namespaces of its own.
fn enter(test: &str) -> bool {
    needs::program("ip");
    let entered = namespace::enter(&format!("gateway::tests::{test}"), Users::New);
    entered.unwrap_or_else(|error| panic!("{error}")).is_some()
}

fn route(to: &str) -> Route {
    let (ip, len) = to.split_once('/').unwrap();
    Route {
        to: Prefix::of(ip.parse().unwrap(), len.parse().unwrap()),
        reject: None,
        via: None,
        dev: None,
        src: None,
        metric: 0,
        table: Table { number: MAIN_TABLE, name: None },
        is_onlink: false,
        scope: None,
        mtu: None,
        is_prepended: false,
    }
}

fn is_readable(gateway: &Gateway) -> bool {
    poll(&mut [PollFd::new(gateway.as_fd(), PollFlags::POLLIN)], PollTimeout::ZERO).unwrap() > 0
}

fn read_all(gateway: &mut Gateway) {
    while is_readable(gateway) {
        gateway.handle_readable(clock::now());
    }
}

/// Requests follow from timers alone, so without a timer there is none.
#[test]
fn what_concerns_no_entry_causes_no_request() {
    if !enter("what_concerns_no_entry_causes_no_request") {
        return;
    }
    // The link stays without carrier, so the kernel has nothing more to tell of it.
    ip("link add wan type veth peer name isp");
    ip("link set wan up");
    ip("address add 192.0.2.2/29 dev wan");
    let entries = [
        Entry::Route(Route { via: "192.0.2.1".parse().ok(), ..route("0.0.0.0/0") }),
        Entry::Route(Route { dev: Some("wan".to_owned()), ..route("10.9.0.0/16") }),
        Entry::Rule(Rule {
            from: Prefix::all(true),
            to: Prefix::all(true),
            iif: Some("wan".to_owned()),
            oif: None,
            fwmark: None,
            priority: 16_383,
            action: Action::Lookup(Table { number: 7, name: None }),
        }),
    ];
    let (mut gateway, id) = (Gateway::open().unwrap(), GroupId::at(0).unwrap());
    gateway.set_wanted(&[(id, &entries)], clock::now());
    gateway.install(id).unwrap();
    read_all(&mut gateway);
    ip("address change 192.0.2.2/29 dev wan valid_lft 600 preferred_lft 600");
    ip("route add 10.8.0.0/16 via 192.0.2.1");
    ip("route delete 10.8.0.0/16");
    let heard = gateway.events.read();
    assert!(heard.iter().all(|event| matches!(event, Event::Link(_))), "{heard:?}");
    for words in [
        "link add one type veth peer name two",
        "link set one up",
        "address add 10.7.0.1/24 dev one",
        "route add default via 10.7.0.2 metric 9",
        "rule add iif one table 7",
        "rule delete iif one table 7",
        "link delete one",
    ] {
        ip(words);
        read_all(&mut gateway);
        assert_eq!(gateway.poll_timeout(), None, "{words}");
    }
    ip("address add 192.0.2.9/32 dev wan");
    ip("address delete 192.0.2.9/32 dev wan");
    ip("route delete 10.9.0.0/16");
    read_all(&mut gateway);
    let restored = gateway.handle_timeout(|_| true, clock::now() + Duration::from_millis(1000));
    assert_eq!(restored, [(id, entries[1..2].to_vec())]);
    let heard = gateway.events.read();
    assert!(!heard.iter().any(|it| matches!(it, Event::RouteDeleted(_))), "the other one stayed");
    assert_eq!(gateway.poll_timeout(), None);
}

#[test]
fn the_very_same_route_of_the_host_is_a_collision_and_stays() {
    if !enter("the_very_same_route_of_the_host_is_a_collision_and_stays") {
        return;
    }
    let routes = || needs::command("ip route show table all").output().unwrap().stdout;
    let (mut gateway, id) = (Gateway::open().unwrap(), GroupId::at(0).unwrap());
    for network in ["10.9.0.0/16", "2001:db8::/32"] {
        ip(&format!("route add blackhole {network}"));
        let before = routes();
        let entries = [("0.0.0.0/0", Reject::Prohibit), (network, Reject::Blackhole)]
            .map(|(to, reject)| Entry::Route(Route { reject: Some(reject), ..route(to) }));
        gateway.set_wanted(&[(id, &entries)], clock::now());
        assert_eq!(gateway.install(id).unwrap_err().cause, fault::Cause::Collision);
        assert_eq!(routes(), before);
        gateway.remove(id).unwrap();
        assert_eq!((gateway.remove_leftovers(), routes()), (Ok(0), before));
    }
}

#[test]
fn a_route_is_shadowed_only_by_what_takes_all_its_packets_first() {
    if !enter("a_route_is_shadowed_only_by_what_takes_all_its_packets_first") {
        return;
    }
    ip("link add wan up type veth peer name isp");
    ip("link set isp up");
    ip("address add 192.0.2.2/24 dev wan");
    ip("route add default via 192.0.2.9 table 75");
    ip("route add 10.9.0.0/17 via 192.0.2.9");
    let main = Route { via: "192.0.2.1".parse().ok(), metric: 10, ..route("10.9.0.0/16") };
    let (table, all) = (Table { number: 7, name: None }, Prefix::all(true));
    let action = Action::Lookup(table.clone());
    let rule =
        Rule { from: all, to: all, iif: None, oif: None, fwmark: None, priority: 500, action };
    let policy = vec![Entry::Route(Route { table, ..main.clone() }), Entry::Rule(rule)];
    let groups = [vec![Entry::Route(main)], policy];
    for (words, expected) in [
        ("route add 10.9.128.0/17 via 192.0.2.9", [true, false]),
        ("route add 10.9.0.0/16 via 192.0.2.9 metric 9", [true, false]),
        ("route add 10.9.0.0/16 via 192.0.2.9 metric 11", [false, false]),
        ("route add 10.9.0.0/16 via 192.0.2.1 metric 9", [false, false]),
        ("rule add priority 100 table 75", [true, true]),
        ("rule add priority 900 table 75", [true, false]),
        ("rule add priority 40000 table 75", [false, false]),
        ("rule add priority 100 to 10.9.0.0/17 table 75", [false, false]),
    ] {
        ip(words);
        let found = groups.each_ref().map(|it| shadowed(it, &[]).unwrap().is_some());
        assert_eq!(found, expected, "{words}");
        ip(&words.replace(" add ", " del "));
    }
}
