//! Addresses in a VRF. Not every kernel has VRFs, so these have what the table sees of one: an
//! address without a route in the local table.

use std::net::{SocketAddr, UdpSocket};

use super::super::netlink::steps::run;
use super::super::under_test::await_that;
use super::*;
use crate::namespace::{Users, cable, enter};

/// The host's own address and the service address, for each version of IP.
const ADDRESSES: [[&str; 2]; 2] = [["10.77.0.1", "10.77.0.100"], ["fd00:77::1", "fd00:77::100"]];

struct Host {
    watcher: Watcher,
    news: Sender<News>,
    /// Where DNAT leads port 9 of each service address.
    targets: [UdpSocket; 2],
}

impl Host {
    fn new() -> Self {
        let own = ADDRESSES.map(|[own, _]| own.parse::<IpAddr>().unwrap());
        cable::lay_silent("near", "far", &[(own[0], 24)]).unwrap();
        run("ip address add fd00:77::1/64 dev near nodad");
        await_local_route("fd00:77::1");
        run("nft add table inet own");
        run("nft add chain inet own out { type nat hook output priority -100 ; }");
        for (family, [own, ip]) in ["ip", "ip6"].into_iter().zip(ADDRESSES) {
            run(&format!("nft add rule inet own out {family} daddr {ip} dnat {family} to {own}"));
        }
        let targets = own.map(|ip| UdpSocket::bind((ip, 9)).unwrap());
        let ((news, heard), (told, _)) = (channel(), channel());
        let covered = services().map(|ip| Covered { ip, priority: None }).to_vec();
        let watcher = Watcher {
            is_in_vrf: |_| Ok(true),
            ..Watcher::new(covered, heard, (told, channel().0))
        };
        let mut host = Self { watcher, news, targets };
        assert_eq!(host.translates(), [true; 2], "without the table");
        host.look(Duration::ZERO);
        assert_eq!(host.translates(), [false; 2], "on a standby");
        host
    }

    /// Has the watcher look as if it were `ahead` later.
    fn look(&mut self, ahead: Duration) {
        self.watcher.maintain(clock::now() + ahead).unwrap();
    }

    fn take(&mut self) {
        let index = nix::net::if_::if_nametoindex("near").unwrap();
        for ip in services() {
            self.news.send(News::Taken(ip, index));
        }
        self.look(Duration::ZERO);
        for [_, ip] in ADDRESSES {
            run(&format!("ip address add {ip} dev near nodad preferred_lft 0"));
            await_local_route(ip);
            run(&format!("ip route del local {ip} dev near table local"));
        }
        self.await_translation("on the holder");
    }

    /// A busy machine may take longer for a step than the kernel remembers.
    fn await_translation(&mut self, what: &str) {
        await_that(what, || {
            self.look(Duration::ZERO);
            self.translates() == [true; 2]
        });
    }

    /// Returns for each service address whether the host's DNAT gets a new connection to it.
    fn translates(&self) -> [bool; 2] {
        let translates = |target: &UdpSocket, ip: IpAddr| {
            let client = UdpSocket::bind((target.local_addr().unwrap().ip(), 0)).unwrap();
            client.send_to(b"?", SocketAddr::new(ip, 9)).unwrap();
            target.set_read_timeout(Some(std::time::Duration::from_millis(100))).unwrap();
            target.recv(&mut [0]).is_ok()
        };
        [0, 1].map(|at| translates(&self.targets[at], services()[at]))
    }
}

fn services() -> [IpAddr; 2] {
    ADDRESSES.map(|[_, ip]| ip.parse().unwrap())
}

fn await_local_route(ip: &str) {
    let route = format!("local {ip} ");
    await_that("the address is local", || run("ip route show table all").contains(&route));
}

fn delete_addresses() {
    for (ip, prefix) in services().into_iter().zip([32, 128]) {
        run(&format!("ip address del {ip}/{prefix} dev near"));
    }
}

#[test]
fn nat_follows_an_address_in_a_vrf() {
    let name = "virtual_ip::nat_thread::tests::nat_follows_an_address_in_a_vrf";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut host = Host::new();
    host.take();
    delete_addresses();
    host.news.send(News::Left(services().to_vec(), Translated::Keep));
    host.look(Duration::ZERO);
    assert_eq!(host.translates(), [false; 2], "after a release");
    host.take();
    run("nft delete table ip lifesign_nat");
    host.await_translation("in a table that was put back");
    delete_addresses();
    host.look(LOOK_EVERY);
    assert_eq!(host.translates(), [false; 2], "after the address's lifetime");
}

#[test]
fn nat_in_a_vrf_lasts_only_while_the_daemon_runs() {
    let name = "virtual_ip::nat_thread::tests::nat_in_a_vrf_lasts_only_while_the_daemon_runs";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let mut host = Host::new();
    host.take();
    await_that("the kernel has forgotten", || host.translates() == [false; 2]);
    host.await_translation("the daemon has told it again");
}

#[test]
fn neither_an_ordinary_interface_nor_one_that_has_gone_is_in_a_vrf() {
    assert_eq!([1, 0x7fff_ffff].map(interface::is_in_vrf), [Ok(false), Ok(false)]);
}
