//! Old IPv6 sockets and proxy ARP, after each way in which an address can leave the host.

use std::io::Write;
use std::process::Stdio;

use super::*;
use crate::namespace::cable;
use crate::virtual_ip::nat_thread::AbsentTables;
use crate::virtual_ip::nftables::absent::Absent;
use crate::virtual_ip::take_down::remove_remains;

/// Lets the addresses leave, and returns what goes on running.
type Ending = fn(Addresses) -> Option<Addresses>;

const RELEASE: Ending = |mut addresses| {
    addresses.release(0).unwrap();
    Some(addresses)
};
const STOP: Ending = |mut addresses| {
    addresses.close().unwrap();
    None
};
const KILL: Ending = |addresses| {
    let mut supervisor = addresses.take_down().unwrap();
    drop(addresses);
    supervisor.run().unwrap();
    supervisor.remove_lease().unwrap();
    None
};
const KILL_ALL: Ending = |mut addresses| {
    let_expire(&mut addresses, 0);
    drop(addresses);
    await_deletion();
    None
};
const CHANGE: Ending = |mut addresses| {
    let ip = "fd00:77::101".parse().unwrap();
    addresses.change(0, &[ServiceAddress { ip, prefix: 64, adapter: String::new() }]).unwrap();
    await_that("the table follows", || run("nft list table ip6 lifesign_absent").contains("::101"));
    Some(addresses)
};

fn old_sockets_are_silent(site: &Site, enforcer: Enforcer, endings: &[Ending]) {
    run("ip address add fe80::1/64 dev docker0");
    site.client.run(|| run("ip address add fe80::20/64 dev uplink"));
    let client = site.client.run(|| UdpSocket::bind("[::]:9").unwrap());
    client.set_read_timeout(Some(MOMENT)).unwrap();
    let (before, lan) = (traces(), nix::net::if_::if_nametoindex("lan0").unwrap());
    let ways = [["fd00:77::100", "fd00:77::20"], ["fe80::1", "fe80::20"]]
        .map(|way| way.map(|ip| SocketAddrV6::new(ip.parse().unwrap(), 9, 0, lan)));
    let service = |ip: IpAddr| ServiceAddress { ip, prefix: 64, adapter: "lan0".into() };
    let groups = [ways.map(|[from, _]| service((*from.ip()).into())).to_vec()];
    let mut number = 0_u32;
    for (at, end) in endings.iter().enumerate() {
        let mut addresses = open_groups(&groups, enforcer);
        hold(&mut addresses, 0);
        let old = ways.map(|[from, to]| (UdpSocket::bind(from).unwrap(), to));
        let mut heard = || {
            old.each_ref().map(|(socket, to)| {
                number += 1;
                // A packet filter's refusal is an error of the sender.
                drop(socket.send_to(&number.to_be_bytes(), to));
                hears(&client, number)
            })
        };
        await_that("the holder is heard", || heard() == [true; 2]);
        let running = end(addresses);
        assert_eq!(heard(), [false; 2], "ending {at}");
        site.expect(&[(Side::Container, "[fe80::1]:80".parse().unwrap())], Server::Host);
        drop(running);
        let mut without_them = open_groups(&[], enforcer);
        assert_eq!(heard(), [false; 2], "a start after ending {at}");
        without_them.close().unwrap();
        assert_eq!(heard(), [false; 2], "a stop after ending {at}");
        let by_hand = |verb| ways.map(|it| run(&format!("ip a {verb} {} dev lan0", it[0].ip())));
        by_hand("add");
        await_that("others can use the addresses", || heard() == [true; 2]);
        by_hand("delete");
    }
    open_groups(&groups, enforcer).close().unwrap();
    assert_eq!(traces(), before);
}

#[test]
fn old_sockets_are_silent_beside_the_daemon() {
    play("absent::old_sockets_are_silent_beside_the_daemon", |site, enforcer| {
        old_sockets_are_silent(site, enforcer, &[CHANGE, RELEASE]);
    });
}

#[test]
fn old_sockets_are_silent_without_the_daemon() {
    play("absent::old_sockets_are_silent_without_the_daemon", |site, enforcer| {
        old_sockets_are_silent(site, enforcer, &[STOP, KILL, KILL_ALL]);
    });
}

/// Returns a machine in 10.88.0.0/24, where the host has no address, behind a new interface.
fn neighbour(name: &str, host: u8) -> Elsewhere {
    let machine = Elsewhere::open().unwrap();
    cable::lay_to(
        &machine,
        (name, &[([10, 99, 0, host].into(), 32)]),
        ("far", &[([10, 88, 0, host].into(), 24)]),
    )
    .unwrap();
    all(&format!(
        "ip route add 10.88.0.{host} dev {name}
        ip route replace default dev wan0
        ip ntable change name arp_cache dev {name} proxy_delay 0"
    ));
    machine
}

fn learns(machine: &Elsewhere, host: u8) -> bool {
    machine.run(move || {
        run("ip neighbour flush all");
        under_test::is_answered([10, 88, 0, host].into(), 200);
        run(&format!("ip neighbour show 10.88.0.{host}")).contains("lladdr")
    })
}

fn open_outside(enforcer: Enforcer) -> Addresses {
    let service = ServiceAddress { ip: [10, 88, 0, 100].into(), prefix: 32, adapter: "out".into() };
    open_groups(&[vec![service]], enforcer)
}

#[test]
fn proxy_arp_does_not_answer_beside_the_holder() {
    play("absent::proxy_arp_does_not_answer_beside_the_holder", |_, enforcer| {
        let (client, guest) = (neighbour("out", 2), neighbour("vpn", 3));
        let before = traces();
        let expect_silence = |when: &str| {
            await_that("the host is a proxy", || learns(&client, 99));
            assert!(!learns(&client, 100), "{when}");
        };
        let unaware = open_outside(enforcer);
        run("sysctl -qw net.ipv4.conf.all.proxy_arp=1 net.ipv4.conf.all.src_valid_mark=1");
        expect_silence("just enabled");
        drop(unaware);
        for (at, end) in [KILL_ALL, RELEASE, KILL, STOP].into_iter().enumerate() {
            let mut addresses = open_outside(enforcer);
            await_that("it answers on other interfaces", || learns(&guest, 100));
            hold(&mut addresses, 0);
            await_that("the holder answers", || learns(&client, 100));
            let _running = end(addresses);
            expect_silence(&format!("ending {at}"));
        }
        all("sysctl -qw net.ipv4.conf.out.proxy_arp_pvlan=1
            ip route add 10.88.0.0/24 dev out");
        expect_silence("a private VLAN");
        all("ip rule add priority 32766 table local
            ip rule delete priority 0
            ip route delete 10.88.0.0/24 dev out
            ip address add 10.88.0.100 dev out");
        await_that("others can use the address", || learns(&client, 100));
        all("ip rule add priority 0 table local protocol kernel
            ip rule delete priority 32766 table local
            ip address delete 10.88.0.100/32 dev out");
        remove_remains();
        assert_eq!(traces(), before);
    });
}

/// `wg-quick` adds such a rule, before all others.
#[test]
fn proxy_arp_stays_silent_when_the_host_changes_its_rules() {
    play("absent::proxy_arp_stays_silent_when_the_host_changes_its_rules", |_, enforcer| {
        let client = neighbour("out", 2);
        run("sysctl -qw net.ipv4.conf.all.proxy_arp=1");
        let mut addresses = open_outside(enforcer);
        addresses.start_threads().unwrap();
        for line in ["ip rule add not fwmark 9 table main", "nft flush ruleset"] {
            run(line);
            await_that(line, || learns(&client, 99) && !learns(&client, 100));
        }
    });
}

#[test]
fn a_missing_table_is_reported_while_the_host_may_speak() {
    play("absent::a_missing_table_is_reported_while_the_host_may_speak", |_, enforcer| {
        // Nobody else can change a table while its owner lives.
        let mut owner = needs::command("nft -i").stdin(Stdio::piped()).spawn().unwrap();
        for family in ["ip6", "arp"] {
            let table = format!("table {family} lifesign_absent");
            writeln!(owner.stdin.as_ref().unwrap(), "add {table} {{ flags owner; }}").unwrap();
            await_that("the name is taken", || run("nft list tables").contains(&table));
        }
        let mut addresses = open(enforcer);
        assert_eq!(addresses.poll_absent(), None);
        hold(&mut addresses, 0);
        let expect_report = |addresses: &Addresses, end: &mut dyn FnMut()| {
            await_that("a report", || matches!(addresses.poll_absent(), Some(Err(_))));
            end();
            await_that("its end", || addresses.poll_absent() == Some(Ok(())));
            assert_eq!(addresses.lease.poll_event(), None, "NAT is covered");
        };
        if enforcer != Enforcer::Bpf {
            run("sysctl -qw net.ipv4.conf.lan0.proxy_arp=1");
            expect_report(&addresses, &mut || all("sysctl -qw net.ipv4.conf.lan0.proxy_arp=0"));
        }
        let mut old = Some(UdpSocket::bind((SERVICES[1], 0)).unwrap());
        addresses.change(0, &[]).unwrap();
        expect_report(&addresses, &mut || drop(old.take()));
        owner.wait().unwrap();
    });
}

#[test]
fn an_address_in_a_vrf_is_left_out_and_reported() {
    play("absent::an_address_in_a_vrf_is_left_out_and_reported", |_, enforcer| {
        let (before, mut absent) = (traces(), Absent::new(enforcer));
        let mut addresses = open(enforcer);
        absent.follow(addresses.lease.homes.clone().unwrap());
        addresses.close().unwrap();
        assert_eq!((absent.maintain(|_| Ok(true)), traces()), (Ok(()), before));
        run("sysctl -qw net.ipv4.conf.lan0.proxy_arp=1");
        assert_eq!(absent.maintain(|_| Ok(true)).is_ok(), enforcer == Enforcer::Bpf);
    });
}
