//! Addresses, adapters and neighbours by netlink, one request at a time.
//!
//! The kernel does what a request asks within the call that sends it, and its answer is there when
//! that call returns. So no request waits: an answer that is not there is an error. Events come by
//! a socket of their own, see [`Monitor`](super::monitor::Monitor).

pub mod listed;

use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};

use lifesign_os::sys;
use nix::errno::Errno;
use nix::sys::socket::{
    self, AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType,
};

use super::error::Error;
use super::message::{DONE, Message, Messages, Writer};

pub(super) use self::listed::{ADAPTER_HEADER_LEN, NEIGHBOUR_HEADER_LEN};
use self::listed::{ADDRESS_HEADER_LEN, is_permanent, read_neighbour};
pub use self::listed::{Adapter, Installed, Neighbour};
pub(crate) use self::listed::{read_adapter, read_address, read_ip};

/// A connection to the kernel's routing tables.
#[derive(Debug)]
pub struct Netlink {
    socket: OwnedFd,
    sequence: u32,
    writer: Writer,
    buffer: Vec<u8>,
    /// Whether something changed while the last list was read, which may lack parts then.
    is_inconsistent: bool,
}

impl Netlink {
    /// Connects to the routing tables of the caller's network namespace.
    ///
    /// # Errors
    /// [`Error::Call`] where the kernel has no netlink or no memory.
    pub fn open() -> Result<Self, Error> {
        Self::open_protocol(SockProtocol::NetlinkRoute)
    }

    /// Connects to the part of the kernel that `protocol` names.
    pub(crate) fn open_protocol(protocol: SockProtocol) -> Result<Self, Error> {
        let socket = connect(protocol, 0)?;
        if protocol == SockProtocol::NetlinkRoute {
            // Lists of one table are that; kernels before 4.20 list all, and readers choose.
            let _ = sys::set_option(socket.as_fd(), libc::SOL_NETLINK, STRICT, 1);
        }
        let (writer, buffer) = (Writer::default(), vec![0; BUFFER_LEN]);
        Ok(Self { socket, sequence: 0, writer, buffer, is_inconsistent: false })
    }

    /// Installs an address, or changes the lifetime of one that is installed.
    ///
    /// The address is usable at once (no duplicate address detection by the kernel). It lives for
    /// `lifetime_s` seconds, or for ever. No route to its subnet is added unless `route` asks.
    ///
    /// # Errors
    /// [`Error::Call`] with the kernel's reason: no such adapter, not permitted.
    pub fn add_address(
        &mut self,
        address: Installed,
        route: bool,
        lifetime_s: Option<u32>,
    ) -> Result<(), Error> {
        let features = if route { 0 } else { libc::IFA_F_NOPREFIXROUTE };
        let seconds = lifetime_s.unwrap_or(FOR_EVER);
        self.put_new_address(address, features, (seconds, seconds))
    }

    /// Installs a service address as [`add_address`](Self::add_address) does. The host does not
    /// choose it as the source of connections that it opens by IPv6, as long as it has another one.
    pub(super) fn add_service_address(
        &mut self,
        address: Installed,
        lifetime_s: u32,
    ) -> Result<(), Error> {
        let preferred = if address.ip.is_ipv6() { 0 } else { lifetime_s };
        // Some routing daemons announce what is on loopback only if it has a route.
        let features = if address.index == LOOPBACK { 0 } else { libc::IFA_F_NOPREFIXROUTE };
        self.put_new_address(address, features, (preferred, lifetime_s))
    }

    /// Installs an address with the seconds for which it is preferred, and valid.
    fn put_new_address(
        &mut self,
        address: Installed,
        features: u32,
        (preferred, valid): (u32, u32),
    ) -> Result<(), Error> {
        self.begin(libc::RTM_NEWADDR, libc::NLM_F_CREATE | libc::NLM_F_REPLACE);
        self.put_address(address, features | libc::IFA_F_NODAD);
        let mut lifetimes = [0; 16];
        lifetimes[..4].copy_from_slice(&preferred.to_ne_bytes());
        lifetimes[4..8].copy_from_slice(&valid.to_ne_bytes());
        self.writer.attribute(libc::IFA_CACHEINFO, &lifetimes);
        self.request(|| format!("add {}/{}", address.ip, address.prefix))
    }

    /// Deletes an address.
    ///
    /// # Errors
    /// [`Error::Call`], also where the address is not installed.
    pub fn delete_address(&mut self, address: Installed) -> Result<(), Error> {
        self.begin(libc::RTM_DELADDR, 0);
        self.put_address(address, 0);
        self.request(|| format!("delete {}/{}", address.ip, address.prefix))
    }

    /// Returns every address of every adapter.
    ///
    /// # Errors
    /// [`Error::Call`] or [`Error::NoAnswer`].
    pub fn addresses(&mut self) -> Result<Vec<Installed>, Error> {
        self.begin(libc::RTM_GETADDR, libc::NLM_F_DUMP);
        self.writer.put(&[0; ADDRESS_HEADER_LEN]);
        self.dump("list addresses", libc::RTM_NEWADDR, read_address)
    }

    /// Returns the addresses whose lifetime ends unless somebody extends it, as a DHCP client does.
    ///
    /// # Errors
    /// [`Error::Call`] or [`Error::NoAnswer`].
    pub fn temporary_addresses(&mut self) -> Result<Vec<Installed>, Error> {
        self.begin(libc::RTM_GETADDR, libc::NLM_F_DUMP);
        self.writer.put(&[0; ADDRESS_HEADER_LEN]);
        self.dump("list addresses", libc::RTM_NEWADDR, |message| {
            read_address(message).filter(|_| !is_permanent(message))
        })
    }

    /// Returns every adapter.
    ///
    /// # Errors
    /// [`Error::Call`] or [`Error::NoAnswer`].
    pub fn adapters(&mut self) -> Result<Vec<Adapter>, Error> {
        self.begin(libc::RTM_GETLINK, libc::NLM_F_DUMP);
        self.writer.put(&[0; ADAPTER_HEADER_LEN]);
        self.dump("list interfaces", libc::RTM_NEWLINK, read_adapter)
    }

    /// Returns the neighbours whose hardware address is known on adapter `index`.
    ///
    /// # Errors
    /// [`Error::Call`] or [`Error::NoAnswer`].
    pub fn neighbours(&mut self, index: u32) -> Result<Vec<Neighbour>, Error> {
        self.begin(libc::RTM_GETNEIGH, libc::NLM_F_DUMP);
        self.writer.put(&[0; NEIGHBOUR_HEADER_LEN]);
        let all = self.dump("list neighbours", libc::RTM_NEWNEIGH, read_neighbour)?;
        Ok(all.into_iter().filter(|neighbour| neighbour.index == index).collect())
    }

    /// Begins a request which is to be acknowledged.
    pub(crate) fn begin(&mut self, kind: u16, flags: i32) -> &mut Writer {
        self.sequence = self.sequence.wrapping_add(1);
        self.writer.clear();
        self.writer.begin(kind, request_flags(flags), self.sequence);
        &mut self.writer
    }

    /// Returns how many requests have been begun.
    #[cfg(test)]
    pub(super) const fn sequence(&self) -> u32 {
        self.sequence
    }

    /// Returns the number by which events name this socket as their cause.
    pub(super) fn port(&self) -> Option<u32> {
        socket::getsockname::<NetlinkAddr>(self.socket.as_raw_fd()).ok().map(|it| it.pid())
    }

    /// Returns what writes the request that has been begun.
    pub(super) const fn writer(&mut self) -> &mut Writer {
        &mut self.writer
    }

    /// Sends what has been begun and returns the kernel's verdict.
    pub(crate) fn request(&mut self, what: impl Fn() -> String) -> Result<(), Error> {
        self.ask(what, |_| {})
    }

    /// Does so too, and hands over the answers that come before the verdict.
    pub(crate) fn ask(
        &mut self,
        what: impl Fn() -> String,
        mut handle: impl FnMut(&Message<'_>),
    ) -> Result<(), Error> {
        let sequence = self.sequence;
        send(&self.socket, self.writer.finish()).map_err(Error::call(what()))?;
        while let Some(len) =
            receive(&self.socket, &mut self.buffer).map_err(Error::call(what()))?
        {
            let messages = Messages::new(self.buffer.get(..len).unwrap_or(&[]));
            for message in messages.filter(|message| message.sequence == sequence) {
                match message.answer() {
                    Some(number) => return verdict(number).map_err(Error::call(what())),
                    None => handle(&message),
                }
            }
        }
        Err(Error::NoAnswer { what: what() })
    }

    /// Sends a batch of messages and hands over every answer to them.
    pub(crate) fn exchange(
        &mut self,
        batch: &[u8],
        mut handle: impl FnMut(u32, i32),
    ) -> Result<(), Errno> {
        send(&self.socket, batch)?;
        while let Some(len) = receive(&self.socket, &mut self.buffer)? {
            for message in Messages::new(self.buffer.get(..len).unwrap_or(&[])) {
                if let Some(number) = message.answer() {
                    handle(message.sequence, number);
                }
            }
        }
        Ok(())
    }

    /// Sends what has been begun and collects what `read` makes of the answers of `kind`.
    pub(crate) fn dump<T>(
        &mut self,
        what: &str,
        kind: u16,
        read: impl Fn(&Message<'_>) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        for _ in 0..MOST_DUMPS {
            let mut found = Vec::new();
            self.dump_while(what, kind, |message| {
                found.extend(read(message));
                true
            })?;
            if !self.is_inconsistent {
                return Ok(found);
            }
        }
        Err(Error::NoAnswer { what: what.to_owned() })
    }

    /// Sends what has been begun and hands over the answers of `kind` for as long as `handle` wants
    /// more; returns whether it has had all of them. After fewer, this connection is of no use.
    ///
    /// The kernel adds the next part whenever one is received, so nothing is waited for.
    pub(crate) fn dump_while(
        &mut self,
        what: &str,
        kind: u16,
        mut handle: impl FnMut(&Message<'_>) -> bool,
    ) -> Result<bool, Error> {
        let sequence = self.sequence;
        self.is_inconsistent = false;
        send(&self.socket, self.writer.finish()).map_err(Error::call(what))?;
        while let Some(len) = receive(&self.socket, &mut self.buffer).map_err(Error::call(what))? {
            for message in Messages::new(self.buffer.get(..len).unwrap_or(&[])) {
                if message.sequence != sequence {
                    continue;
                }
                self.is_inconsistent |= message.is_inconsistent;
                if let Some(number) = message.answer() {
                    verdict(number).map_err(Error::call(what))?;
                } else if message.kind == DONE {
                    return Ok(true);
                } else if message.kind == kind && !handle(&message) {
                    return Ok(false);
                }
            }
        }
        Err(Error::NoAnswer { what: what.to_owned() })
    }

    /// Writes the header and the attributes which name an address.
    fn put_address(&mut self, address: Installed, features: u32) {
        let family = if address.ip.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
        self.writer.put(&[u8::try_from(family).unwrap_or(0), address.prefix, 0, 0]);
        self.writer.put(&address.index.to_ne_bytes());
        match address.ip {
            IpAddr::V4(ip) => {
                self.writer.attribute(libc::IFA_LOCAL, &ip.octets());
                self.writer.attribute(libc::IFA_ADDRESS, &ip.octets());
            }
            IpAddr::V6(ip) => self.writer.attribute(libc::IFA_ADDRESS, &ip.octets()),
        }
        self.writer.attribute(libc::IFA_FLAGS, &features.to_ne_bytes());
    }
}

/// Returns a socket for `protocol` that hears the multicast groups in `groups`.
pub(super) fn connect(protocol: SockProtocol, groups: u32) -> Result<OwnedFd, Error> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket::socket(AddressFamily::Netlink, SockType::Raw, flags, protocol)
        .map_err(Error::call("open netlink"))?;
    socket::bind(socket.as_raw_fd(), &NetlinkAddr::new(0, groups))
        .map_err(Error::call("bind netlink"))?;
    Ok(socket)
}

/// Sends one datagram to the kernel.
fn send(socket: &OwnedFd, bytes: &[u8]) -> Result<(), Errno> {
    #[cfg(test)]
    steps::take();
    socket::send(socket.as_raw_fd(), bytes, MsgFlags::MSG_DONTWAIT).map(|_| ())
}

/// Returns the length of the next datagram, or nothing where none is there.
pub(crate) fn receive(socket: &OwnedFd, buffer: &mut [u8]) -> Result<Option<usize>, Errno> {
    loop {
        match socket::recv(socket.as_raw_fd(), buffer, MsgFlags::MSG_DONTWAIT) {
            Ok(len) => return Ok(Some(len)),
            Err(Errno::EAGAIN) => return Ok(None),
            Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno),
        }
    }
}

/// Returns the error that an answer's number means.
fn verdict(number: i32) -> Result<(), Errno> {
    if number == 0 { Ok(()) } else { Err(Errno::from_raw(number)) }
}

/// Returns the flags of a request; a dump is ended by a message of its own.
fn request_flags(flags: i32) -> u16 {
    let always = libc::NLM_F_REQUEST | if flags == libc::NLM_F_DUMP { 0 } else { libc::NLM_F_ACK };
    u16::try_from(flags | always).unwrap_or(0)
}

/// The most that one datagram of a dump holds, as the kernel caps it.
pub(super) const BUFFER_LEN: usize = 1 << 15;
/// The number of the loopback adapter, in each network namespace.
pub const LOOPBACK: u32 = 1;
/// How often a list is asked for that changes while it is read.
const MOST_DUMPS: usize = 32;
/// The lifetime of an address that has no end.
const FOR_EVER: u32 = u32::MAX;
/// The option by which the kernel heeds what a list is asked for.
const STRICT: libc::c_int = 12;

#[cfg(test)]
pub(super) mod steps;

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixDatagram;

    use super::*;

    /// Stands for the kernel, which gives these answers one after the other.
    fn answering(answers: &[Vec<u8>]) -> (Netlink, UnixDatagram) {
        let (ours, kernel) = UnixDatagram::pair().unwrap();
        for answer in answers {
            assert_eq!(kernel.send(answer).unwrap(), answer.len());
        }
        let (writer, buffer) = (Writer::default(), vec![0; BUFFER_LEN]);
        let socket = ours.into();
        (Netlink { socket, sequence: 0, writer, buffer, is_inconsistent: false }, kernel)
    }

    /// Returns a list of addresses with the end of that; `flags` stand in its first message.
    fn list(hosts: &[u8], flags: i32) -> Vec<u8> {
        let mut writer = Writer::default();
        let many = libc::NLM_F_MULTI.try_into().unwrap();
        for (at, host) in hosts.iter().enumerate() {
            let flags = if at == 0 { u16::try_from(flags).unwrap() } else { 0 };
            writer.begin(libc::RTM_NEWADDR, flags | many, 1);
            writer.put(&[2, 24, 0, 0, 7, 0, 0, 0]);
            writer.attribute(libc::IFA_LOCAL, &[10, 77, 0, *host]);
        }
        writer.begin(DONE, many, 1);
        writer.put(&[0; 4]);
        writer.finish().to_vec()
    }

    #[test]
    fn a_list_that_changes_while_it_is_read_is_asked_for_again() {
        let answers = [list(&[1, 3], libc::NLM_F_DUMP_INTR), list(&[1, 2, 3], 0), list(&[9], 0)];
        let (mut netlink, kernel) = answering(&answers);
        let hosts = [1, 2, 3].map(|host| Installed {
            index: u32::from_ne_bytes([7, 0, 0, 0]),
            ip: [10, 77, 0, host].into(),
            prefix: 24,
        });
        assert_eq!(netlink.addresses().unwrap(), hosts);
        let mut question = [0; 64];
        let asked = [(); 2].map(|()| kernel.recv(&mut question).unwrap());
        assert_eq!(asked[0], asked[1]);
        kernel.set_nonblocking(true).unwrap();
        assert!(kernel.recv(&mut question).is_err(), "no more than twice");
    }

    #[test]
    fn a_list_that_never_stands_still_is_an_error() {
        let (mut netlink, _kernel) = answering(&[list(&[1], libc::NLM_F_DUMP_INTR)]);
        assert!(matches!(netlink.addresses(), Err(Error::NoAnswer { .. })));
    }
}
