//! The socket of a UDP link: how it is set up, and one datagram out or in.

use std::io::{self, IoSlice, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use lifesign_core::time::{Duration, Instant};
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, SockaddrStorage, recvmsg};
use socket2::{
    Domain, InterfaceIndexOrAddress, MsgHdr, Protocol, SockAddr, SockFilter, Socket, Type,
};

use super::{Delivery, UdpSpec, membership};
use crate::link::failure::{Failure, OpenError};
use crate::link::interface::{
    Carrier, Datagram, Outcomes, PRIORITY, adapter_error, drops, index_of, set_buffer,
};
use crate::link::{Audience, Source, filter};

/// How often the membership in a multicast group is reported: switches forget a member after 260 s
/// (RFC 3376, 8.4), and some after less.
const REPORT: Duration = Duration::from_millis(60_000);

#[derive(Debug)]
pub(in crate::link) struct Opened {
    socket: Socket,
    index: u32,
    accepted: Vec<IpAddr>,
    /// The control message that says from which address a frame is sent.
    source: Vec<u8>,
    destinations: Vec<Destination>,
    control: Vec<u8>,
    drops: u32,
    /// When the membership in the multicast group is reported again.
    report: Option<Instant>,
}

#[derive(Debug)]
struct Destination {
    socket_address: SockAddr,
    address: IpAddr,
    is_witness: bool,
}

impl Carrier for Opened {
    type Spec = UdpSpec;

    fn name(spec: &UdpSpec) -> &str {
        &spec.adapter
    }

    fn open(spec: &UdpSpec) -> Result<Self, OpenError> {
        spec.check()?;
        let accepted = spec.accepted();
        let index = index_of(&spec.adapter)?;
        let step = |step| move |source: io::Error| adapter_error(step, &spec.adapter, source);
        let domain = domain(spec.own);
        let socket = Socket::new(domain, Type::DGRAM.nonblocking(), Some(Protocol::UDP))
            .map_err(step("open a UDP socket for"))?;
        socket.bind_device(Some(spec.adapter.as_bytes())).map_err(step("bind to interface"))?;
        attach_filter(&socket, &accepted, spec.own.is_ipv6());
        set_options(&socket, spec).map_err(step("set socket options for"))?;
        bind(&socket, spec, index)?;
        own_address_must_exist(&socket, spec).map_err(step("set socket options for"))?;
        join(&socket, spec, index).map_err(step("join the multicast group on"))?;
        Ok(Self {
            socket,
            index,
            accepted,
            source: source(spec.own, index),
            destinations: destinations(spec, index),
            control: nix::cmsg_space!(u32),
            drops: 0,
            report: None,
        })
    }

    fn refresh(&mut self, spec: &UdpSpec, now: Instant) -> Result<(), Errno> {
        let Delivery::Multicast(group) = spec.delivery else { return Ok(()) };
        // The kernel has reported when the group was joined.
        let due = self.report.get_or_insert(now + REPORT);
        if !now.has_reached(*due) {
            return Ok(());
        }
        *due = now + REPORT;
        membership::report(group, spec.own, &spec.adapter, self.index)
            .map_err(|error| errno(&error))
    }

    fn send(&self, audience: Audience, frame: &[u8], tell: &mut Outcomes<'_>) {
        let is_meant = |it: &&Destination| audience == Audience::Everybody || !it.is_witness;
        for Destination { socket_address, address, .. } in self.destinations.iter().filter(is_meant)
        {
            tell(Some(*address), self.send_datagram(socket_address, frame));
        }
    }

    fn receive(&mut self, buffer: &mut [u8]) -> Result<Datagram, Errno> {
        let mut parts = [IoSliceMut::new(buffer)];
        let message = recvmsg::<SockaddrStorage>(
            self.socket.as_raw_fd(),
            &mut parts,
            Some(&mut self.control),
            MsgFlags::MSG_DONTWAIT,
        )?;
        let source = message.address.as_ref().and_then(socket_address);
        Ok(Datagram {
            frame: 0..message.bytes,
            source: source.map(Source::Udp),
            is_accepted: source.is_some_and(|source| self.accepted.contains(&source.ip())),
            is_truncated: message.flags.contains(MsgFlags::MSG_TRUNC),
            drops: drops(&message, &mut self.drops),
        })
    }

    fn index(&self) -> u32 {
        self.index
    }

    /// An address that goes takes its routes with it, and the kernel may complain of those.
    fn judge(&self, spec: &UdpSpec, failure: Failure) -> Failure {
        let is_about_routes = matches!(failure, Failure::Unreachable | Failure::AddressMissing);
        if is_about_routes && self.is_address_missing(spec.own) {
            return Failure::AddressMissing;
        }
        failure
    }

    fn descriptor(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Opened {
    pub(in crate::link) fn send_to(
        &self,
        address: IpAddr,
        spec: &UdpSpec,
        bytes: &[u8],
    ) -> Result<usize, Errno> {
        self.send_datagram(&scoped(address, spec.port, self.index).into(), bytes)
    }

    fn send_datagram(&self, to: &SockAddr, bytes: &[u8]) -> Result<usize, Errno> {
        let (parts, flags) = ([IoSlice::new(bytes)], libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL);
        let message = MsgHdr::new().with_addr(to).with_buffers(&parts).with_control(&self.source);
        self.socket.sendmsg(&message, flags).map_err(|error| errno(&error))
    }

    /// Returns whether the machine has no such address as `own`; `false` where the kernel does not
    /// say.
    fn is_address_missing(&self, own: IpAddr) -> bool {
        let Ok(probe) = Socket::new(domain(own), Type::DGRAM, Some(Protocol::UDP)) else {
            return false;
        };
        let address = scoped(own, 0, self.index);
        let outcome = probe.bind(&address.into());
        outcome.is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
    }
}

/// Attaches the members' filter; without it, frames are sorted out after they have woken the
/// daemon.
fn attach_filter(socket: &Socket, accepted: &[IpAddr], is_ipv6: bool) {
    let program: Vec<SockFilter> =
        filter::member_frames(accepted, is_ipv6).into_iter().map(SockFilter::from).collect();
    // Refused where classic filters are not built in; `Statistics::filtered` then counts what it
    // would drop.
    let _unattached = socket.attach_filter(&program);
}

fn domain(own: IpAddr) -> Domain {
    if own.is_ipv6() { Domain::IPV6 } else { Domain::IPV4 }
}

fn set_options(socket: &Socket, spec: &UdpSpec) -> io::Result<()> {
    if spec.own.is_ipv6() {
        socket.set_only_v6(true)?;
        socket.set_tclass_v6(CLASS_SELECTOR_6)?;
    } else {
        socket.set_tos_v4(CLASS_SELECTOR_6)?;
    }
    // Set after the type of service, which sets a priority of its own.
    socket.set_priority(PRIORITY)?;
    set_buffer(socket)?;
    match (spec.delivery, spec.own) {
        (Delivery::Multicast(_), IpAddr::V4(_)) => {
            socket.set_multicast_loop_v4(false)?;
            socket.set_multicast_all_v4(false)?;
            socket.set_multicast_ttl_v4(1)
        }
        (Delivery::Multicast(_), IpAddr::V6(_)) => {
            socket.set_multicast_loop_v6(false)?;
            socket.set_multicast_all_v6(false)?;
            socket.set_multicast_hops_v6(1)
        }
        (Delivery::Broadcast, _) => socket.set_broadcast(true),
        // The own address may come later than the daemon, or be tentative still.
        (Delivery::Unicast, IpAddr::V4(_)) => socket.set_freebind_v4(true),
        (Delivery::Unicast, IpAddr::V6(_)) => socket.set_freebind_v6(true),
    }
}

fn bind(socket: &Socket, spec: &UdpSpec, index: u32) -> Result<(), OpenError> {
    let address = match (spec.delivery, spec.own) {
        (Delivery::Unicast, own) => own,
        (_, IpAddr::V4(_)) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        (_, IpAddr::V6(_)) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    socket.bind(&scoped(address, spec.port, index).into()).map_err(|source| {
        let adapter = spec.adapter.clone();
        if source.kind() == io::ErrorKind::AddrInUse {
            OpenError::PortInUse { port: spec.port, adapter }
        } else {
            OpenError::Refused { step: "bind the port on", adapter, source }
        }
    })
}

/// Makes sending fail while the own address is missing, which binding has overlooked.
///
/// Frames from an address that is not here would reach peers whose answers get nowhere. Over IPv4
/// the permission to bind is none to send.
fn own_address_must_exist(socket: &Socket, spec: &UdpSpec) -> io::Result<()> {
    match (spec.delivery, spec.own) {
        (Delivery::Unicast, IpAddr::V6(_)) => socket.set_freebind_v6(false),
        (Delivery::Unicast | Delivery::Multicast(_) | Delivery::Broadcast, _) => Ok(()),
    }
}

fn join(socket: &Socket, spec: &UdpSpec, index: u32) -> io::Result<()> {
    match spec.delivery {
        Delivery::Multicast(IpAddr::V4(group)) => {
            socket.join_multicast_v4_n(&group, &InterfaceIndexOrAddress::Index(index))
        }
        Delivery::Multicast(IpAddr::V6(group)) => socket.join_multicast_v6(&group, index),
        Delivery::Broadcast | Delivery::Unicast => Ok(()),
    }
}

fn destinations(spec: &UdpSpec, index: u32) -> Vec<Destination> {
    let peers = match spec.delivery {
        Delivery::Multicast(group) => vec![group],
        Delivery::Broadcast => vec![IpAddr::V4(Ipv4Addr::BROADCAST)],
        Delivery::Unicast => spec.peers.clone(),
    };
    let all = peers.into_iter().chain(spec.witnesses.iter().copied());
    all.map(|address| Destination {
        socket_address: scoped(address, spec.port, index).into(),
        address,
        is_witness: spec.witnesses.contains(&address) && !spec.peers.contains(&address),
    })
    .collect()
}

/// Returns a socket address, with the adapter where an IPv6 address means nothing without it (RFC
/// 4007).
fn scoped(address: IpAddr, port: u16, index: u32) -> SocketAddr {
    match address {
        IpAddr::V4(address) => SocketAddr::V4(SocketAddrV4::new(address, port)),
        IpAddr::V6(address) => {
            let is_local = address.is_unicast_link_local() || address.is_multicast();
            let scope = if is_local { index } else { 0 };
            SocketAddr::V6(SocketAddrV6::new(address, port, 0, scope))
        }
    }
}

/// Returns the control message `IP_PKTINFO` (ip(7)) or `IPV6_PKTINFO` (RFC 3542, 6.1) as cmsg(3)
/// lays it out. It is made once: nix would allocate it for each frame.
fn source(own: IpAddr, index: u32) -> Vec<u8> {
    let index = index.to_ne_bytes();
    let (level, kind, data) = match own {
        IpAddr::V4(it) => {
            (libc::IPPROTO_IP, libc::IP_PKTINFO, [index, it.octets(), [0; 4]].concat())
        }
        IpAddr::V6(it) => {
            (libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, [&it.octets()[..], &index].concat())
        }
    };
    let len = size_of::<libc::cmsghdr>() + data.len();
    [&len.to_ne_bytes()[..], &level.to_ne_bytes(), &kind.to_ne_bytes(), &data].concat()
}

fn errno(error: &io::Error) -> Errno {
    error.raw_os_error().map_or(Errno::UnknownErrno, Errno::from_raw)
}

/// Returns an address of IPv4 or IPv6 as the standard library has it.
pub fn socket_address(storage: &SockaddrStorage) -> Option<SocketAddr> {
    let v4 = storage.as_sockaddr_in().map(|address| SocketAddr::V4((*address).into()));
    v4.or_else(|| storage.as_sockaddr_in6().map(|address| SocketAddr::V6((*address).into())))
}

/// Network control traffic, as routing protocols mark theirs: CS6 (RFC 2474, RFC 4594 section 3.1).
const CLASS_SELECTOR_6: u32 = 48 << 2;
