//! A host with every way in, and a peer that can hold its addresses.
//!
//! ```text
//! client - peer - eth0 - lan0 - guest          lan0 and docker0 are bridges
//!                        HOST - docker0 - app, web
//!         remote = tun0 =/                     tun0 carries bare IP
//! ```
//!
//! Port 80 is served by the host itself. DNAT leads port 81 of any local address to `web`, as
//! Docker does it. Rules that name the service addresses lead TCP port 82 and UDP port 83 there,
//! and port 84 to `remote`. The firewall marks what comes from containers.

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use crate::namespace::cable;
use crate::namespace::elsewhere::Elsewhere;
use crate::virtual_ip::netlink::steps::run;

pub(super) const SERVICES: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(10, 77, 0, 100)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0x77, 0, 0, 0, 0, 0, 0x100)),
];

/// The ports of all ways in.
pub(super) const PORTS: [u16; 5] = [80, 81, 82, UDP_PORT, 84];
pub(super) const UDP_PORT: u16 = 83;

/// From where a connection comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Ethernet,
    Tunnel,
    Loopback,
    Container,
    BridgedGuest,
    /// The Ethernet under the tunnel, for link-local addresses.
    Underlay,
}

impl Side {
    pub(super) const ALL: [Self; 5] =
        [Self::Ethernet, Self::Tunnel, Self::Loopback, Self::Container, Self::BridgedGuest];
}

/// Who answers a connection. `Host` includes the targets of its DNAT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Server {
    Host,
    Peer,
}

impl Server {
    fn saying([said]: [u8; 1]) -> Option<Self> {
        [Self::Host, Self::Peer].into_iter().find(|server| *server as u8 == said)
    }
}

pub(super) type Question = (Side, SocketAddr);
type Answer = Result<Server, ErrorKind>;

/// The machines around the calling thread's network namespace, which is the host.
pub(super) struct Site {
    peer: Elsewhere,
    pub(super) client: Elsewhere,
    guest: Elsewhere,
    remote: Elsewhere,
    app: Elsewhere,
    _web: Elsewhere,
    /// UDP port 81 of `web`.
    pub(super) published: Arc<UdpSocket>,
}

impl Site {
    pub(super) fn build() -> Self {
        let [peer, client, guest, remote, app, web] = [(); 6].map(|()| Elsewhere::open().unwrap());
        run(NO_DAD);
        for (end, machine) in [("eth0", &peer), ("guest", &guest), ("wan0", &remote)]
            .into_iter()
            .chain([("app", &app), ("web", &web)])
        {
            machine.run(|| run(NO_DAD));
            cable::lay(end, "uplink").unwrap();
            cable::give("uplink", machine).unwrap();
        }
        client.run(|| run(NO_DAD));
        cable::lay("client", "uplink").unwrap();
        cable::give("client", &peer).unwrap();
        cable::give("uplink", &client).unwrap();
        all(HOST);
        all(FIREWALL);
        serve(Server::Host, &[80]);
        peer.run(|| (all(PEER), serve(Server::Peer, &PORTS)));
        client.run(|| join("10.77.0.20/24", "fd00:77::20/64"));
        guest.run(|| join("10.77.0.30/24", "fd00:77::30/64"));
        remote.run(|| (all(REMOTE), serve(Server::Host, &[84])));
        app.run(|| (join("172.17.0.3/16", "fd00:17::3/64"), all(CONTAINER)));
        web.run(|| (join("172.17.0.2/16", "fd00:17::2/64"), all(CONTAINER)));
        web.run(|| serve(Server::Host, &[81, 82, UDP_PORT]));
        let published = Arc::new(web.run(|| UdpSocket::bind("[::]:81").unwrap()));
        published.set_read_timeout(Some(PATIENCE)).unwrap();
        let site = Self { peer, client, guest, remote, app, _web: web, published };
        let own = ["10.77.0.1", "fd00:77::1"].map(|ip| ip.parse().unwrap());
        site.expect(&questions(&own, &[80, 81]), Server::Host);
        site
    }

    /// Has the machines on the LAN send what is for the service addresses to the host, as they do
    /// with an old ARP entry.
    pub(super) fn pin_neighbours(&self) {
        for machine in [&self.client, &self.guest] {
            for ip in SERVICES {
                let line = format!("ip neighbour replace {ip} lladdr {HOST_MAC} dev uplink");
                machine.run(move || run(&line));
            }
        }
    }

    /// Gives the service addresses to the peer, and has everybody ask anew where they are.
    pub(super) fn hand_to_peer(&self) {
        self.peer.run(|| {
            all("ip address replace 10.77.0.100/32 dev br0\n\
                 ip address replace fd00:77::100/128 dev br0 nodad preferred_lft 0");
        });
        let forget = || run("ip neighbour flush all");
        for machine in [&self.client, &self.guest] {
            machine.run(forget);
        }
        forget();
    }

    /// Takes them from the peer.
    pub(super) fn take_from_peer(&self) {
        self.peer.run(|| {
            all("ip address del 10.77.0.100/32 dev br0
                ip address del fd00:77::100/128 dev br0");
        });
    }

    /// Gives the service addresses to the far end of the tunnel, and routes them there.
    pub(super) fn hand_to_remote(&self) {
        self.remote.run(|| {
            all("ip address add 10.77.0.100/32 dev tun0
                ip address add fd00:77::100/128 dev tun0 nodad");
            serve(Server::Peer, &[80]);
        });
        all("ip route add 10.77.0.100 encap ip id 1 dst 192.0.2.2 dev tun0 src 10.77.0.1
            ip route add fd00:77::100 encap ip id 1 dst 192.0.2.2 dev tun0 src fd00:77::1");
    }

    /// Demands that `server` answers every question.
    #[track_caller]
    pub(super) fn expect(&self, questions: &[Question], server: Server) {
        let answers = self.ask(questions, PATIENCE);
        let wrong: Vec<_> = answers.iter().filter(|(_, answer)| *answer != Ok(server)).collect();
        assert!(wrong.is_empty(), "not answered by {server:?}: {wrong:?}");
    }

    /// Demands that the host answers no question.
    #[track_caller]
    pub(super) fn expect_silence(&self, questions: &[Question]) {
        let mut answers = self.ask(questions, MOMENT);
        answers.retain(|(_, answer)| *answer == Ok(Server::Host));
        assert!(answers.is_empty(), "the host answers: {answers:?}");
    }

    /// Asks all questions at once.
    fn ask(&self, questions: &[Question], limit: Duration) -> Vec<(Question, Answer)> {
        let begin = |(side, to): &Question| -> JoinHandle<Answer> {
            let to = *to;
            let begin = move || thread::spawn(move || connect(to, limit));
            match side {
                Side::Ethernet => self.client.run(begin),
                Side::Tunnel | Side::Underlay => self.remote.run(begin),
                Side::Loopback => begin(),
                Side::Container => self.app.run(begin),
                Side::BridgedGuest => self.guest.run(begin),
            }
        };
        let begun: Vec<_> = questions.iter().map(begin).collect();
        questions.iter().copied().zip(begun.into_iter().map(|it| it.join().unwrap())).collect()
    }
}

/// Returns a question from each side to each port of each address.
pub(super) fn questions(ips: &[IpAddr], ports: &[u16]) -> Vec<Question> {
    let targets = ips.iter().flat_map(|ip| ports.iter().map(|port| SocketAddr::new(*ip, *port)));
    targets.flat_map(|to| Side::ALL.map(|side| (side, to))).collect()
}

/// Runs each line.
pub(super) fn all(lines: &str) {
    lines.lines().map(str::trim).for_each(|line| drop(run(line)));
}

fn join(ipv4: &str, ipv6: &str) {
    run("ip link set uplink up");
    for address in [ipv4, ipv6] {
        run(&format!("ip address add {address} dev uplink"));
    }
}

fn serve(server: Server, ports: &[u16]) {
    for port in ports {
        if *port == UDP_PORT {
            serve_udp(server);
            continue;
        }
        let listener = TcpListener::bind((Ipv6Addr::UNSPECIFIED, *port)).unwrap();
        thread::spawn(move || {
            // Whoever has not waited for the answer does not need it.
            listener.incoming().flatten().for_each(|mut to| drop(to.write(&[server as u8])));
        });
    }
}

/// The peer answers from the service addresses, which it does not have yet.
fn serve_udp(server: Server) {
    let any = [Ipv6Addr::UNSPECIFIED.into()];
    if server == Server::Peer {
        run("sysctl -qw net.ipv4.ip_nonlocal_bind=1 net.ipv6.ip_nonlocal_bind=1");
    }
    for ip in if server == Server::Peer { &SERVICES[..] } else { &any } {
        let socket = UdpSocket::bind((*ip, UDP_PORT)).unwrap();
        thread::spawn(move || {
            while let Ok((_, client)) = socket.recv_from(&mut [0]) {
                drop(socket.send_to(&[server as u8], client));
            }
        });
    }
}

/// Returns a socket that is not connected. On the host its source is not a service address.
pub(super) fn udp_client(to: SocketAddr) -> UdpSocket {
    let [own, any] = if to.is_ipv4() { ["10.77.0.1", "0.0.0.0"] } else { ["fd00:77::1", "::"] };
    UdpSocket::bind((own, 0)).or_else(|_| UdpSocket::bind((any, 0))).unwrap()
}

/// Asks until an answer comes from `to`, as clients of UDP do.
pub(super) fn ask_udp(socket: &UdpSocket, to: SocketAddr, limit: Duration) -> Option<Server> {
    // Late answers to earlier questions do not count.
    socket.set_nonblocking(true).unwrap();
    while socket.recv(&mut [0]).is_ok() {}
    socket.set_nonblocking(false).unwrap();
    socket.set_read_timeout(Some(MOMENT)).unwrap();
    (0..limit.as_millis() / MOMENT.as_millis()).find_map(|_| {
        let mut said = [0];
        // A packet filter's refusal is an error of the sender.
        drop(socket.send_to(b"?", to));
        let (_, from) = socket.recv_from(&mut said).ok()?;
        Server::saying(said).filter(|_| from == to)
    })
}

fn connect(mut to: SocketAddr, limit: Duration) -> Answer {
    if to.port() == UDP_PORT {
        return ask_udp(&udp_client(to), to, limit).ok_or(ErrorKind::TimedOut);
    }
    if let SocketAddr::V6(to) = &mut to {
        to.set_scope_id(nix::net::if_::if_nametoindex("uplink").unwrap_or(0));
    }
    let socket = Socket::new(Domain::for_address(to), Type::STREAM, None).unwrap();
    socket.bind(&unused_source(to).into()).unwrap();
    socket.connect_timeout(&to.into(), limit).map_err(|error| error.kind())?;
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut said = [0];
    TcpStream::from(socket).read_exact(&mut said).map_err(|error| error.kind())?;
    Server::saying(said).ok_or(ErrorKind::InvalidData)
}

/// Returns a source port that no connection has had. The kernel may repeat one, and conntrack would
/// then continue an unanswered connection from before the takeover, which bypasses DNAT.
fn unused_source(to: SocketAddr) -> SocketAddr {
    static NEXT: AtomicU16 = AtomicU16::new(10_000);
    let any =
        if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    SocketAddr::new(any, NEXT.fetch_add(1, Ordering::Relaxed))
}

/// Far more than an answer takes.
const PATIENCE: Duration = Duration::from_secs(20);
/// For how long silence is listened to.
pub(super) const MOMENT: Duration = Duration::from_millis(300);
const HOST_MAC: &str = "02:00:00:00:00:01";
const NO_DAD: &str = "sysctl -qw net.ipv6.conf.default.accept_dad=0";

const HOST: &str = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    sysctl -qw net.ipv4.conf.all.rp_filter=1
    ip link add lan0 address 02:00:00:00:00:01 up type bridge mcast_snooping 0
    ip link add docker0 up type bridge mcast_snooping 0
    ip link set eth0 master lan0 up
    ip link set guest master lan0 up
    ip link set app master docker0 up
    ip link set web master docker0 up
    ip link set wan0 up
    ip address add 10.77.0.1/24 dev lan0
    ip address add fd00:77::1/64 dev lan0
    ip address add 172.17.0.1/16 dev docker0
    ip address add fd00:17::1/64 dev docker0
    ip address add 192.0.2.1/24 dev wan0
    ip address add fd00:2::1/64 dev wan0
    ip link add tun0 up type vxlan external gpe
    ip route add 172.18.0.2 encap ip id 1 dst 192.0.2.2 dev tun0
    ip route add fd00:18::2 encap ip id 1 dst 192.0.2.2 dev tun0";

pub(super) const FIREWALL: &str = "nft add table inet nat
    nft add chain inet nat marks { type filter hook prerouting priority -150 ; }
    nft add rule inet nat marks iifname docker0 meta mark set 7
    nft add chain inet nat in { type nat hook prerouting priority -100 ; }
    nft add chain inet nat local { type nat hook output priority -100 ; }
    nft add chain inet nat out { type nat hook postrouting priority 100 ; }
    nft add chain inet nat web
    nft add rule inet nat web dnat ip to 172.17.0.2
    nft add rule inet nat web dnat ip6 to fd00:17::2
    nft add rule inet nat in fib daddr type local tcp dport 81 jump web
    nft add rule inet nat in fib daddr type local udp dport 81 jump web
    nft add rule inet nat local fib daddr type local tcp dport 81 jump web
    nft add chain inet nat named
    nft add rule inet nat named tcp dport 82 jump web
    nft add rule inet nat named udp dport 83 jump web
    nft add rule inet nat named tcp dport 84 dnat ip to 192.0.2.2
    nft add rule inet nat named tcp dport 84 dnat ip6 to fd00:2::2
    nft add rule inet nat in ip daddr 10.77.0.100 jump named
    nft add rule inet nat in ip6 daddr fd00:77::100 jump named
    nft add rule inet nat local ip daddr 10.77.0.100 jump named
    nft add rule inet nat local ip6 daddr fd00:77::100 jump named
    nft add rule inet nat out tcp dport 84 oifname wan0 masquerade
    nft add rule inet nat out ip saddr 172.17.0.0/16 masquerade
    nft add rule inet nat out ip6 saddr fd00:17::/64 masquerade";

const PEER: &str = "ip link add br0 up type bridge mcast_snooping 0
    ip link set uplink master br0 up
    ip link set client master br0 up
    ip address add 10.77.0.2/24 dev br0
    ip address add fd00:77::2/64 dev br0
    ip route add default via 10.77.0.1
    ip route add default via fd00:77::1";

const REMOTE: &str = "ip link set uplink up
    ip address add 192.0.2.2/24 dev uplink
    ip address add fd00:2::2/64 dev uplink
    ip link add tun0 up type vxlan external gpe
    ip address add 172.18.0.2/32 dev tun0
    ip address add fd00:18::2/128 dev tun0
    ip route add 10.77.0.0/24 encap ip id 1 dst 192.0.2.1 dev tun0
    ip route add fd00:77::/64 encap ip id 1 dst 192.0.2.1 dev tun0";

const CONTAINER: &str = "ip route add default via 172.17.0.1
    ip route add default via fd00:17::1";
