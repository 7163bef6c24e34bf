//! The contract of `docs/safety.md`, a test for each row. Each runs with nftables and with
//! `valid_lft`, and again with BPF on both of its hooks.

mod absent;
mod flow;
mod site;

use std::net::{IpAddr, SocketAddrV6, UdpSocket};
use std::thread;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use lifesign_test_runner::needs;

use self::flow::{Flow, hears};
use self::site::{
    FIREWALL, MOMENT, PORTS, SERVICES, Server, Side, Site, UDP_PORT, all, ask_udp, questions,
    udp_client,
};
use super::super::netlink::steps::run;
use super::super::under_test::{self, await_that, traces};
use super::super::{Addresses, ServiceAddress};
use super::{Enforcer, EnforcerChoice};
use crate::namespace::elsewhere::Elsewhere;
use crate::virtual_ip::take_down::TakeDownExt;

/// Plays `row` on a site of its own for each enforcer under test.
fn play(name: &str, row: fn(&Site, Enforcer)) {
    let Some(enforcer) = under_test::enter(&format!("virtual_ip::lease::contract::{name}")) else {
        return;
    };
    let other = if enforcer == Enforcer::Bpf { enforcer } else { Enforcer::ValidLifetime };
    for (enforcer, is_without_tcx) in [(enforcer, false), (other, true)] {
        println!("{enforcer}, without tcx: {is_without_tcx}");
        Elsewhere::open().unwrap().run(move || {
            under_test::forgo_tcx(is_without_tcx);
            row(&Site::build(), enforcer);
        });
    }
}

fn open_groups(groups: &[Vec<ServiceAddress>], enforcer: Enforcer) -> Addresses {
    let mut addresses = Addresses::open(groups, EnforcerChoice::Only(enforcer)).unwrap();
    addresses.remove_leftovers().unwrap();
    addresses
}

fn open(enforcer: Enforcer) -> Addresses {
    let service = |ip: IpAddr| ServiceAddress {
        ip,
        prefix: if ip.is_ipv4() { 24 } else { 64 },
        adapter: String::new(),
    };
    open_groups(&[SERVICES.map(service).to_vec()], enforcer)
}

/// Holds a group for longer than any test takes.
fn hold(addresses: &mut Addresses, group: usize) {
    let now = clock::now();
    addresses.acquire(group, now + Duration::from_millis(600_000), now).unwrap();
    await_local_routes();
}

/// The kernel adds the local route of an IPv6 address in a work queue, also without DAD. A
/// connection that begins before that is routed and translated as one to another machine.
fn await_local_routes() {
    await_that("the IPv6 addresses are local", || {
        let routes = run("ip -6 route show table local");
        run("ip -6 -o address show dynamic").lines().all(|line| {
            let words: Vec<&str> = line.split([' ', '/']).filter(|it| !it.is_empty()).collect();
            routes.contains(&format!("local {} dev {} ", words[3], words[1]))
        })
    });
}

/// Gives a group a short lease, and waits until that is over. Nothing is renewed or released, as if
/// the daemon were frozen.
fn let_expire(addresses: &mut Addresses, group: usize) {
    let (now, enforcer) = (clock::now(), addresses.enforcer());
    let deadline = now + Duration::from_millis(1_500);
    addresses.acquire(group, deadline, now).unwrap();
    sleep_until(deadline + Duration::from_micros(enforcer.overshoot_us()));
    if enforcer == Enforcer::ValidLifetime {
        // How late a busy kernel deletes an address is no matter of these tests.
        await_deletion();
    }
}

fn sleep_until(end: Instant) {
    thread::sleep(std::time::Duration::from_micros(end.since(clock::now()).as_micros()));
}

fn await_deletion() {
    let is_short = |line: &str| line.contains("dynamic") && !line.contains("valid_lft 5");
    await_that("addresses run out", || !run("ip -o address").lines().any(is_short));
}

/// A round takes 0.3 s, and an address outlives its lease by 2 s or more.
const ROUNDS_WHILE_INSTALLED: usize = 6;

#[test]
fn without_authority_the_host_is_silent_on_every_way_in() {
    play("without_authority_the_host_is_silent_on_every_way_in", |site, enforcer| {
        let (mut addresses, every_way) = (open(enforcer), questions(&SERVICES, &PORTS));
        site.pin_neighbours();
        site.expect_silence(&every_way);
        hold(&mut addresses, 0);
        site.expect(&every_way, Server::Host);
        let_expire(&mut addresses, 0);
        site.expect_silence(&every_way);
        await_deletion();
        site.expect_silence(&every_way);
        hold(&mut addresses, 0);
        site.expect(&every_way, Server::Host);
        addresses.release(0).unwrap();
        site.expect_silence(&every_way);
        // No longer lease came before this one, which would keep the addresses closed by itself.
        let_expire(&mut addresses, 0);
        (0..ROUNDS_WHILE_INSTALLED).for_each(|_| site.expect_silence(&every_way));
    });
}

/// This machine's clock is left alone. At the deadline, a slewed one has counted a tenth less.
#[test]
fn a_lease_ends_in_time_on_a_clock_that_is_slewed() {
    play("a_lease_ends_in_time_on_a_clock_that_is_slewed", |site, enforcer| {
        let (mut addresses, question) = (open(enforcer), questions(&SERVICES[..1], &[80]));
        site.pin_neighbours();
        let (now, span) = (clock::now(), Duration::from_millis(8_000));
        addresses.acquire(0, now + span, now).unwrap();
        site.expect(&question, Server::Host);
        sleep_until(now + (span + Duration::from_micros(enforcer.overshoot_us())).scaled(91, 100));
        if enforcer == Enforcer::ValidLifetime {
            await_deletion();
        }
        site.expect_silence(&question);
    });
}

/// The kernel remembers what DNAT has done to a connection, and gives the container's later packets
/// the service address as their source.
#[test]
fn old_nat_connections_send_nothing_from_an_address_that_has_left() {
    play("old_nat_connections_send_nothing_from_an_address_that_has_left", |site, enforcer| {
        let endings: [fn(&mut Addresses); 3] = [
            |addresses| addresses.release(0).unwrap(),
            |addresses| addresses.close().unwrap(),
            |addresses| {
                let mut supervisor = addresses.take_down().unwrap();
                supervisor.run().unwrap();
                supervisor.remove_lease().unwrap();
            },
        ];
        site.pin_neighbours();
        for (number, end) in endings.into_iter().enumerate() {
            let mut addresses = open(enforcer);
            hold(&mut addresses, 0);
            let flows = SERVICES.map(|ip| Flow::open(site, ip));
            let own = Flow::open(site, [10, 77, 0, 1].into());
            end(&mut addresses);
            if (number, enforcer) == (0, Enforcer::ValidLifetime) {
                // As on a kernel without nftables.
                addresses.lease.remove().unwrap();
            }
            assert!(!flows.iter().any(Flow::is_continued), "ending {number}");
            await_that("the host's own connection goes on", || own.is_continued());
        }
    });
}

#[test]
fn old_nat_connections_send_nothing_from_an_address_that_has_left_the_settings() {
    let name = "old_nat_connections_send_nothing_from_an_address_that_has_left_the_settings";
    play(name, |site, enforcer| {
        let mut addresses = open(enforcer);
        hold(&mut addresses, 0);
        let flows = SERVICES.map(|ip| Flow::open(site, ip));
        addresses.change(0, &[]).unwrap();
        assert!(!flows.iter().any(Flow::is_continued));
        await_that("the tables have gone", || nat_tables() == 0);
        assert!(!flows.iter().any(Flow::is_continued));
    });
}

#[test]
fn snat_gives_no_packet_an_address_that_has_left() {
    play("snat_gives_no_packet_an_address_that_has_left", |site, enforcer| {
        all("nft add rule inet nat out udp dport 9 snat ip to 10.77.0.100
            nft add rule inet nat out udp dport 9 snat ip6 to fd00:77::100");
        let mut addresses = open(enforcer);
        for to in ["10.77.0.20:9", "[fd00:77::20]:9"].map(|to| to.parse().unwrap()) {
            let client = site.client.run(move || UdpSocket::bind(to).unwrap());
            client.set_read_timeout(Some(MOMENT)).unwrap();
            let is_heard = |number: u32| {
                // A packet filter's refusal is an error of the sender.
                drop(udp_client(to).send_to(&number.to_be_bytes(), to));
                hears(&client, number)
            };
            hold(&mut addresses, 0);
            await_that("the holder is heard", || is_heard(1));
            addresses.release(0).unwrap();
            assert!(!is_heard(2), "{to}");
        }
    });
}

/// Nobody deletes the connections of a daemon that hangs.
#[test]
fn old_nat_connections_send_nothing_once_the_lease_has_run_out() {
    play("old_nat_connections_send_nothing_once_the_lease_has_run_out", |site, enforcer| {
        let mut addresses = open(enforcer);
        site.pin_neighbours();
        hold(&mut addresses, 0);
        let flows = SERVICES.map(|ip| Flow::open(site, ip));
        // Packets to local programs get the service address as their source behind all interfaces.
        run("nft add rule inet nat local fib daddr type local udp dport 81 jump web");
        let to_host = [("10.77.0.1:0", SERVICES[0]), ("[fd00:77::1]:0", SERVICES[1])]
            .map(|(own, ip)| Flow::open_from(UdpSocket::bind(own).unwrap(), site, ip));
        let local = SERVICES.map(|ip| (ip, UDP_PORT).into()).map(|to| (udp_client(to), to));
        let is_answered = |(socket, to): &(UdpSocket, _)| ask_udp(socket, *to, MOMENT).is_some();
        await_that("local programs are answered", || local.iter().all(is_answered));
        let_expire(&mut addresses, 0);
        assert!(!local.iter().any(is_answered) && !flows.iter().any(Flow::is_continued));
        await_deletion();
        assert!(!local.iter().any(is_answered) && !flows.iter().any(Flow::is_continued));
        assert!(!to_host.iter().any(Flow::is_continued));
    });
}

/// The kernel decides about NAT at the first packet, and a client of UDP may keep its port for
/// good.
#[test]
fn udp_that_passed_through_to_the_holder_is_translated_after_a_takeover() {
    let name = "udp_that_passed_through_to_the_holder_is_translated_after_a_takeover";
    play(name, |site, enforcer| {
        let mut addresses = open(enforcer);
        site.hand_to_peer();
        let local = SERVICES.map(|ip| (ip, UDP_PORT).into()).map(|to| (udp_client(to), to));
        let all_hear =
            |server| local.iter().all(|(socket, to)| ask_udp(socket, *to, MOMENT) == Some(server));
        await_that("the peer answers", || all_hear(Server::Peer));
        site.take_from_peer();
        hold(&mut addresses, 0);
        await_that("the container answers", || all_hear(Server::Host));
    });
}

/// Sends a datagram, as heartbeats do all the time, and returns how many tables for NAT there are.
fn nat_tables() -> usize {
    let own = ([10, 77, 0, 1], 9).into();
    udp_client(own).send_to(b"tracked", own).unwrap();
    run("nft list tables").matches("lifesign_nat").count()
}

#[test]
fn nat_that_comes_later_is_covered_and_a_host_without_nat_gets_none() {
    play("nat_that_comes_later_is_covered_and_a_host_without_nat_gets_none", |site, enforcer| {
        run("nft flush ruleset");
        let mut addresses = open(enforcer);
        addresses.start_threads().unwrap();
        assert_eq!(nat_tables(), 0);
        site.hand_to_peer();
        for reload in ["nft flush ruleset", "nft delete table inet nat"] {
            all(FIREWALL);
            await_that("the tables are there", || nat_tables() == 2);
            site.expect(&questions(&SERVICES, &PORTS), Server::Peer);
            run(reload);
            await_that("the tables have gone", || nat_tables() == 0);
        }
    });
}

/// Docker writes such rules for `--publish ADDRESS:82:82`.
#[test]
fn a_rule_of_iptables_that_names_the_address_applies_on_the_holder_only() {
    let name = "a_rule_of_iptables_that_names_the_address_applies_on_the_holder_only";
    play(name, |site, enforcer| {
        let every_side = questions(&SERVICES[..1], &[82]);
        let mut addresses = open(enforcer);
        addresses.start_threads().unwrap();
        for program in ["iptables-nft", "iptables-legacy"] {
            run("nft flush ruleset");
            await_that("the tables have gone", || nat_tables() == 0);
            for rule in [
                "PREROUTING -d 10.77.0.100 -j DNAT --to-destination 172.17.0.2",
                "OUTPUT -d 10.77.0.100 -j DNAT --to-destination 172.17.0.2",
                "POSTROUTING -s 172.17.0.0/16 -j MASQUERADE",
            ] {
                let mut command = needs::command(&format!("{program} -t nat -A {rule}"));
                assert!(command.env("XTABLES_LOCKFILE", "/dev/null").status().unwrap().success());
            }
            await_that("IPv4 has the table", || nat_tables() == 1);
            site.hand_to_peer();
            site.expect(&every_side, Server::Peer);
            site.take_from_peer();
            hold(&mut addresses, 0);
            site.expect(&every_side, Server::Host);
            addresses.release(0).unwrap();
        }
    });
}

#[test]
fn an_interface_that_comes_later_is_silent_too() {
    play("an_interface_that_comes_later_is_silent_too", |site, enforcer| {
        run("ip link set tun0 down");
        let mut addresses = open(enforcer);
        hold(&mut addresses, 0);
        all("ip link set tun0 up
            ip route add 172.18.0.2 encap ip id 1 dst 192.0.2.2 dev tun0");
        let tunnel = [(Side::Tunnel, (SERVICES[0], 80).into())];
        site.expect(&tunnel, Server::Host);
        let_expire(&mut addresses, 0);
        site.expect_silence(&tunnel);
    });
}

#[test]
fn what_is_on_its_way_to_the_holder_passes() {
    play("what_is_on_its_way_to_the_holder_passes", |site, enforcer| {
        let (mut addresses, every_side) = (open(enforcer), questions(&SERVICES, &PORTS));
        site.hand_to_peer();
        site.expect(&every_side, Server::Peer);
        hold(&mut addresses, 0);
        addresses.release(0).unwrap();
        site.hand_to_peer();
        site.expect(&every_side, Server::Peer);
        let_expire(&mut addresses, 0);
        await_deletion();
        site.hand_to_peer();
        site.expect(&every_side, Server::Peer);
    });
}

/// The outer packets belong to the program's socket, and go elsewhere than that, as after DNAT.
#[test]
fn local_programs_reach_a_holder_behind_a_tunnel() {
    play("local_programs_reach_a_holder_behind_a_tunnel", |site, enforcer| {
        let _addresses = open(enforcer);
        site.hand_to_remote();
        site.expect(&SERVICES.map(|ip| (Side::Loopback, (ip, 80).into())), Server::Peer);
    });
}

#[test]
fn an_address_on_loopback_for_direct_routing_is_left_alone() {
    play("an_address_on_loopback_for_direct_routing_is_left_alone", |site, enforcer| {
        all("sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
            ip address add 10.77.0.100/32 dev lo");
        let mut addresses = open(enforcer);
        run("ip address add fd00:77::100/128 dev lo");
        addresses.handle_readable(clock::now());
        site.pin_neighbours();
        let (on_loopback, every_side) = (run("ip address show lo"), questions(&SERVICES, &[80]));
        site.expect(&every_side, Server::Host);
        hold(&mut addresses, 0);
        addresses.release(0).unwrap();
        site.expect(&every_side, Server::Host);
        hold(&mut addresses, 0);
        assert_eq!(addresses.take_down().unwrap().run(), Ok(2));
        addresses.close().unwrap();
        assert_eq!(run("ip address show lo"), on_loopback);
    });
}

#[test]
fn a_link_local_address_is_another_one_on_each_interface() {
    play("a_link_local_address_is_another_one_on_each_interface", |site, enforcer| {
        run("ip address add fe80::1/64 dev docker0");
        let ip = "fe80::1".parse().unwrap();
        let on = |name: &str| {
            vec![ServiceAddress { ip: IpAddr::V6(ip), prefix: 64, adapter: name.into() }]
        };
        let mut addresses = open_groups(&[on("lan0"), on("wan0")], enforcer);
        let [lan, wan, docker] = [Side::Ethernet, Side::Underlay, Side::Container]
            .map(|side| (side, SocketAddrV6::new(ip, 80, 0, 0).into()));
        hold(&mut addresses, 0);
        hold(&mut addresses, 1);
        site.expect(&[lan, wan, docker], Server::Host);
        let_expire(&mut addresses, 0);
        site.expect_silence(&[lan]);
        site.expect(&[wan, docker], Server::Host);
        hold(&mut addresses, 0);
        addresses.release(1).unwrap();
        site.expect_silence(&[wan]);
        site.expect(&[lan, docker], Server::Host);
        assert_eq!(addresses.take_down().unwrap().run(), Ok(1));
        site.expect(&[docker], Server::Host);
    });
}

#[test]
fn without_its_enforcer_an_address_ends_by_its_lifetime() {
    play("without_its_enforcer_an_address_ends_by_its_lifetime", |site, enforcer| {
        let mut addresses = open(enforcer);
        site.pin_neighbours();
        let_expire(&mut addresses, 0);
        addresses.lease.remove().unwrap();
        await_that("the addresses are gone", || {
            let installed = run("ip -o address");
            !SERVICES.iter().any(|ip| installed.contains(&format!(" {ip}/")))
        });
        site.expect_silence(&questions(&SERVICES, &[80, 81]));
    });
}

#[test]
fn nothing_is_left_after_a_stop_or_after_the_supervisor() {
    play("nothing_is_left_after_a_stop_or_after_the_supervisor", |_, enforcer| {
        let before = traces();
        let mut addresses = open(enforcer);
        hold(&mut addresses, 0);
        assert_ne!(traces(), before);
        addresses.close().unwrap();
        assert_eq!(traces(), before);
        let mut killed = open(enforcer);
        let mut supervisor = killed.take_down().unwrap();
        hold(&mut killed, 0);
        drop(killed);
        supervisor.run().unwrap();
        supervisor.remove_lease().unwrap();
        assert_eq!(traces(), before);
        // All were killed, and the next life has another enforcer.
        hold(&mut open(enforcer), 0);
        open(Enforcer::ValidLifetime).close().unwrap();
        assert_eq!(traces(), before);
    });
}
