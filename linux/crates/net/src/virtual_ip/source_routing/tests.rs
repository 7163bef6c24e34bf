//! Tables of an address that may be on one of two adapters, as they follow the main table.

use std::net::{IpAddr, UdpSocket};

use lifesign_core::network::Origin;
use lifesign_os::clock;

use super::super::lease::{Enforcer, EnforcerChoice};
use super::super::{NetworkAdapters, ServiceAddress};
use super::policy_rules::read_rules;
use super::*;
use crate::namespace::{Users, cable, enter};

#[test]
fn a_subnet_has_no_bits_beyond_its_prefix() {
    for (ip, prefix, expected) in [
        ("10.77.3.100", 24, "10.77.3.0"),
        ("10.77.3.100", 20, "10.77.0.0"),
        ("10.77.3.100", 32, "10.77.3.100"),
        ("fd00:1:2:3:4::1", 64, "fd00:1:2:3::"),
        ("fd00::1", 128, "fd00::1"),
    ] {
        let address = Installed { index: 1, ip: ip.parse().unwrap(), prefix };
        assert_eq!(
            Subnet::of(address.ip, address.prefix).first(),
            expected.parse::<IpAddr>().unwrap(),
            "{ip}/{prefix}"
        );
    }
}

const SERVICE: &str = "10.77.0.100";
const TABLE: u32 = 0x8000_0000;

/// Lays a cable for each of two adapters in one subnet; returns their numbers.
fn lay() -> [u32; 2] {
    [("near", "far", 1), ("next", "last", 2)].map(|(near, far, host)| {
        cable::lay_silent(near, far, &[([10, 77, 0, host].into(), 24)]).unwrap()
    })
}

fn open() -> Addresses {
    let ip: IpAddr = SERVICE.parse().unwrap();
    let group = vec![ServiceAddress { ip, prefix: 24, adapter: String::new() }];
    let adapters = vec!["near".to_owned(), "next".to_owned()];
    let network = NetworkAdapters { adapters, services: vec![(ip, Origin::Home)], ask: Vec::new() };
    let choice = EnforcerChoice::Only(Enforcer::Nftables);
    Addresses::open_on(&[group], &[network], None, choice).unwrap()
}

fn acquire(addresses: &mut Addresses) {
    let now = clock::now();
    addresses.acquire(0, now + Duration::from_millis(600_000), now).unwrap();
}

/// Adds or deletes the default route of the main table by a router on an adapter.
fn route(index: u32, router: [u8; 4], is_there: bool) {
    let gateway = Some(router.into());
    let (family, prefix, destination, priority) = (2, 0, None, None);
    let route = Route { family, prefix, index, destination, gateway, priority };
    let kind = if is_there { libc::RTM_NEWROUTE } else { libc::RTM_DELROUTE };
    let flags = if is_there { libc::NLM_F_CREATE } else { 0 };
    Netlink::open().unwrap().put_way(&route, 254, (kind, flags)).unwrap();
}

/// Returns the routers of the address's table, each with the adapter.
fn routers() -> Vec<(u32, IpAddr)> {
    let routes = first_of(2, TABLE).unwrap();
    routes.into_iter().filter_map(|route| Some((route.index, route.gateway?))).collect()
}

/// Runs the daemon's loop until the address's table has these routers.
fn await_routers(addresses: &mut Addresses, expected: &[(u32, IpAddr)]) {
    let began = clock::now();
    while routers() != expected {
        assert!(clock::now().since(began) < Duration::from_millis(20_000), "{:?}", routers());
        std::thread::sleep(std::time::Duration::from_millis(1));
        addresses.handle_readable(clock::now());
        addresses.handle_timeout(clock::now());
    }
}

#[test]
fn a_default_route_is_followed_by_whichever_adapter_holds_the_address() {
    let name = "virtual_ip::source_routing::tests::a_default_route_is_followed_by_whichever_adapter_holds_the_address";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let [near, next] = lay();
    let mut addresses = open();
    acquire(&mut addresses);
    assert_eq!(routers(), []);
    let (first, second) = ([10, 77, 0, 50], [10, 77, 0, 51]);
    route(near, first, true);
    await_routers(&mut addresses, &[(near, first.into())]);
    // It goes with its adapter, and is to be had by the other one.
    cable::switch("near", false).unwrap();
    addresses.handle_readable(clock::now());
    assert_eq!(addresses.choose_adapter(0, Origin::Home, 1).unwrap(), [0]);
    acquire(&mut addresses);
    assert_eq!(routers(), [(next, first.into())]);
    let now = clock::now() + FOLLOW_LATER.times(2);
    addresses.handle_timeout(now);
    assert_eq!(routers(), [(next, first.into())], "also later");
    // Another one takes its place, and when that is deleted, neither is left.
    route(next, second, true);
    await_routers(&mut addresses, &[(next, second.into())]);
    route(next, second, false);
    await_routers(&mut addresses, &[]);
    addresses.release(0).unwrap();
    assert_eq!(first_of(2, TABLE).unwrap(), []);
}

/// The kernel deletes the routes of an interface that is set down, before the daemon hears of it.
#[test]
fn nothing_leaves_by_another_interface_while_the_routes_are_gone() {
    let name = "virtual_ip::source_routing::tests::\
                nothing_leaves_by_another_interface_while_the_routes_are_gone";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let [_, next] = lay();
    route(next, [10, 77, 0, 50], true);
    let mut addresses = open();
    acquire(&mut addresses);
    let have_routes = || {
        let connect = |to| UdpSocket::bind((SERVICE, 0)).unwrap().connect((to, 9)).is_ok();
        ["10.77.0.7", "192.0.2.1"].map(connect)
    };
    assert_eq!(have_routes(), [true; 2]);
    cable::switch("near", false).unwrap();
    assert_eq!(have_routes(), [false; 2]);
    addresses.handle_readable(clock::now());
    addresses.choose_adapter(0, Origin::Home, 1).unwrap();
    acquire(&mut addresses);
    assert_eq!(have_routes(), [true; 2]);
}

#[test]
fn a_backstop_is_listed_as_it_was_added_and_can_be_deleted() {
    let name = "virtual_ip::source_routing::tests::\
                a_backstop_is_listed_as_it_was_added_and_can_be_deleted";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut netlink = Netlink::open().unwrap();
    let subnets = [(2, "10.77.0.0"), (10, "fd00::")].map(|(family, ip)| (family, ip.parse().ok()));
    for (family, destination) in subnets.into_iter().chain([(2, None), (10, None)]) {
        let prefix = destination.map_or(0, |_| 24);
        let route = Route { family, prefix, index: 1, destination, gateway: None, priority: None };
        netlink
            .put_way(&route.backstop(), TABLE, (libc::RTM_NEWROUTE, libc::NLM_F_CREATE))
            .unwrap();
        assert_eq!(first_of(family, TABLE).unwrap(), [route.backstop()]);
        netlink.delete_way(&route.backstop(), TABLE).unwrap();
        assert_eq!(first_of(family, TABLE).unwrap(), []);
    }
}

#[test]
fn what_an_earlier_life_left_is_removed_and_nothing_of_another_cluster() {
    let name = "virtual_ip::source_routing::tests::\
                what_an_earlier_life_left_is_removed_and_nothing_of_another_cluster";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    lay();
    let mut addresses = open();
    acquire(&mut addresses);
    let mut netlink = Netlink::open().unwrap();
    let strange: IpAddr = [10, 77, 0, 200].into();
    netlink.add_rule(strange, TABLE | 0x100).unwrap();
    let rules = || read_rules(&mut Netlink::open().unwrap(), 2).unwrap();
    assert_eq!(rules().len(), 2);
    drop(addresses);
    open().remove_leftovers().unwrap();
    assert_eq!((rules(), first_of(2, TABLE).unwrap()), (vec![(strange, TABLE | 0x100)], vec![]));
}
