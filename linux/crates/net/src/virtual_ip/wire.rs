//! The raw sockets on all adapters with service addresses, behind one descriptor.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::{AsFd, BorrowedFd};

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use socket2::{Domain, Socket, Type};

use super::error::Error;
use super::mac::Mac;
use super::monitor::{Change, Monitor};
use super::packet::PacketSocket;
use super::{arp, ndp};

/// Everything that can be read.
#[derive(Debug)]
pub(crate) struct Wires {
    epoll: Epoll,
    monitor: Monitor,
    wires: BTreeMap<u32, Wire>,
    /// By group of addresses, the membership in the groups in which those of IPv6 are asked for.
    ///
    /// The kernel joins them a moment after an address is installed, and a client whose question
    /// falls into that moment asks again only after a second.
    memberships: BTreeMap<usize, Vec<Socket>>,
    buffer: Vec<u8>,
    trailer: Mac,
}

/// The sockets on one adapter, for the kinds of addresses there are.
#[derive(Debug)]
struct Wire {
    arp: Option<PacketSocket>,
    ndp: Option<PacketSocket>,
}

impl Wires {
    /// Returns no wires, and a monitor for those that come.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn open() -> Result<Self, Error> {
        let failed = || Error::call("open epoll");
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC).map_err(failed())?;
        let monitor = Monitor::open()?;
        epoll.add(&monitor, EpollEvent::new(EpollFlags::EPOLLIN, 0)).map_err(failed())?;
        let (wires, memberships) = (BTreeMap::new(), BTreeMap::new());
        let [_, _, mut trailer @ ..] = RandomState::new().hash_one(()).to_ne_bytes();
        // As a multicast address it is the source of no frame.
        trailer[0] |= 1;
        Ok(Self { epoll, monitor, wires, memberships, buffer: vec![0; LONGEST_FRAME], trailer })
    }

    /// Returns the random bytes with which this process pads its frames from a group's MAC address.
    /// Nothing else tells them from another holder's, if the network sends them back.
    pub(super) const fn trailer(&self) -> Mac {
        self.trailer
    }

    /// Hears of routes too, from here on.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn hear_routes(&self) -> Result<(), Error> {
        self.monitor.hear_routes()
    }

    /// See [`Monitor::ignore_addresses_from`].
    pub(super) fn ignore_addresses_from(&self, port: u32) {
        self.monitor.ignore_addresses_from(port);
    }

    /// Opens the sockets on adapter `index`, which hear of `services`, answers of the stations
    /// `asked`, and what comes from `macs`. Those that are open stay so.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn connect(
        &mut self,
        index: u32,
        services: &[IpAddr],
        asked: &[IpAddr],
        macs: &[Mac],
    ) -> Result<(), Error> {
        let (ipv4, ipv6) = apart(&[services, asked].concat());
        let mut fresh = Wire { arp: None, ndp: None };
        let wire = self.wires.get_mut(&index).unwrap_or(&mut fresh);
        for (socket, is_wanted, ethertype, filter) in [
            (&mut wire.arp, !ipv4.is_empty(), arp::ETHERTYPE, arp::filter(&ipv4, macs)),
            (&mut wire.ndp, !ipv6.is_empty(), ndp::ETHERTYPE, ndp::filter(&ipv6, macs)),
        ] {
            if let Some(open) = socket {
                open.set_filter(index, &filter)?;
            } else if is_wanted {
                let new = PacketSocket::open(index, ethertype, &filter)?;
                self.epoll
                    .add(&new, EpollEvent::new(EpollFlags::EPOLLIN, 0))
                    .map_err(Error::call("watch a packet socket"))?;
                *socket = Some(new);
            }
        }
        self.wires.entry(index).or_insert(fresh);
        Ok(())
    }

    /// Hears questions about the addresses of `group` from here on, each of which is installed on
    /// an adapter.
    ///
    /// This comes after they are installed: for each that is, the kernel goes through all groups
    /// that its adapter is in, so many addresses would take long.
    ///
    /// # Errors
    /// [`Error::Call`]: they are heard as soon as the kernel has joined.
    pub(crate) fn join(&mut self, group: usize, installed: &[(u32, IpAddr)]) -> Result<(), Error> {
        let mut sockets = Vec::new();
        for on_one in installed.chunk_by(|one, next| one.0 == next.0) {
            let ips: Vec<IpAddr> = on_one.iter().map(|(_, ip)| *ip).collect();
            let index = on_one.first().map_or(0, |(index, _)| *index);
            sockets.extend(join(index, &apart(&ips).1)?);
        }
        self.memberships.insert(group, sockets);
        Ok(())
    }

    /// Ends what [`join`](Self::join) has begun.
    pub(crate) fn leave(&mut self, group: usize) {
        self.memberships.remove(&group);
    }

    /// Whether there are sockets on an adapter.
    pub(crate) fn has(&self, index: u32) -> bool {
        self.wires.contains_key(&index)
    }

    /// Closes the sockets on an adapter.
    pub(crate) fn disconnect(&mut self, index: u32) {
        self.wires.remove(&index);
    }

    /// Sends a frame about `ip` on an adapter.
    ///
    /// # Errors
    /// The adapter's, or `ENODEV` where there is no socket on it.
    pub(crate) fn send(&self, index: u32, ip: IpAddr, frame: &[u8]) -> Result<(), Errno> {
        let wire = self.wires.get(&index).ok_or(Errno::ENODEV)?;
        let socket = if ip.is_ipv4() { &wire.arp } else { &wire.ndp };
        socket.as_ref().ok_or(Errno::ENODEV)?.send(frame)
    }

    /// Returns what the monitor tells, at most [`BURST`] datagrams of it.
    pub(crate) fn changes(&mut self, failures: &mut u64) -> Vec<Change> {
        let mut changes = Vec::new();
        for _ in 0..BURST {
            match self.monitor.poll(|change| changes.push(change)) {
                Ok(true) => {}
                Ok(false) => break,
                Err(_) => {
                    *failures += 1;
                    break;
                }
            }
        }
        changes
    }

    /// Hands over frames with the number of their adapter, at most [`BURST`] of each socket.
    /// Returns whether more may wait.
    pub(crate) fn hear(&mut self, mut handle: impl FnMut(u32, &[u8])) -> bool {
        let mut has_more = false;
        for (index, wire) in &self.wires {
            for socket in wire.sockets() {
                for count in 1..=BURST {
                    match socket.receive(&mut self.buffer) {
                        Ok(Some(len)) => handle(*index, self.buffer.get(..len).unwrap_or(&[])),
                        // An adapter that went down says so once, and reading it clears that.
                        Err(Errno::ENETDOWN) => {}
                        Ok(None) | Err(_) => break,
                    }
                    has_more |= count == BURST;
                }
            }
        }
        has_more
    }
}

impl AsFd for Wires {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}

impl Wire {
    /// Returns the sockets there are.
    fn sockets(&self) -> impl Iterator<Item = &PacketSocket> {
        [&self.arp, &self.ndp].into_iter().flatten()
    }
}

/// Returns the addresses of each family.
fn apart(addresses: &[IpAddr]) -> (Vec<Ipv4Addr>, Vec<Ipv6Addr>) {
    let (mut ipv4, mut ipv6) = (Vec::new(), Vec::new());
    for address in addresses {
        match address {
            IpAddr::V4(ip) => ipv4.push(*ip),
            IpAddr::V6(ip) => ipv6.push(*ip),
        }
    }
    (ipv4, ipv6)
}

/// Joins the groups of all `addresses` on an adapter, for as long as the sockets are open.
fn join(index: u32, addresses: &[Ipv6Addr]) -> Result<Vec<Socket>, Error> {
    let failed = |error: std::io::Error| {
        let errno = Errno::from_raw(error.raw_os_error().unwrap_or(0));
        Error::call(format!("join the groups of IPv6 addresses on interface {index}"))(errno)
    };
    let mut groups: Vec<Ipv6Addr> = addresses.iter().copied().map(ndp::solicited_node).collect();
    // Addresses with the same end share a group, which can be joined once.
    groups.sort_unstable();
    groups.dedup();
    let join_some = |groups: &[Ipv6Addr]| {
        let socket = Socket::new(Domain::IPV6, Type::DGRAM, None).map_err(failed)?;
        for group in groups {
            socket.join_multicast_v6(group, index).map_err(failed)?;
        }
        Ok(socket)
    };
    groups.chunks(GROUPS_OF_A_SOCKET).map(join_some).collect()
}

/// How many groups one socket joins: the kernel has memory for some hundreds.
const GROUPS_OF_A_SOCKET: usize = 128;

/// How much is taken from a socket before the others have their turn; the rest stays readable.
const BURST: usize = 64;
/// Longer than any frame about an address; what is cut off is of no interest.
const LONGEST_FRAME: usize = 2048;
