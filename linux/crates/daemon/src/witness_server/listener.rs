//! A UDP socket that answers from the address at which it was asked.
//!
//! On a wildcard address the kernel chooses the source of an answer by its routes. On a host with
//! several addresses that may be one which the servers, or a NAT on the way, do not know.

use std::io::{self, IoSlice, IoSliceMut};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use lifesign_net::link::{set_buffer, socket_address};
use nix::errno::Errno;
use nix::sys::socket::sockopt::{Ipv4PacketInfo, Ipv6RecvPacketInfo};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt,
};
use socket2::{Domain, Protocol, Socket, Type};

/// A socket of the quorum server; it never blocks.
#[derive(Debug)]
pub(super) struct Listener {
    socket: UdpSocket,
    control: Vec<u8>,
}

/// An address of this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LocalAddress {
    V4(Ipv4Addr),
    /// With the index of its interface if it is link-local, else 0.
    V6(Ipv6Addr, u32),
}

/// Both ends of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ends {
    pub(super) remote: SocketAddr,
    /// `None` for multicast and broadcast, which are no address to answer from.
    pub(super) local: Option<LocalAddress>,
}

impl Listener {
    pub(super) fn bind(address: SocketAddr) -> io::Result<Self> {
        let kind = Type::DGRAM.nonblocking();
        let socket = Socket::new(Domain::for_address(address), kind, Some(Protocol::UDP))?;
        // Also on an IPv6 socket, which may get IPv4: only this tells a broadcast from unicast.
        setsockopt(&socket, Ipv4PacketInfo, &true)?;
        if address.is_ipv6() {
            setsockopt(&socket, Ipv6RecvPacketInfo, &true)?;
        }
        set_buffer(&socket)?;
        socket.bind(&address.into())?;
        let control = nix::cmsg_space!(libc::in_pktinfo, libc::in6_pktinfo, u32);
        Ok(Self { socket: socket.into(), control })
    }

    /// Takes the next datagram into `buffer`, and returns its length and its ends.
    ///
    /// # Errors
    /// `EAGAIN` if none waits; else what the kernel says.
    pub(super) fn receive(&mut self, buffer: &mut [u8]) -> Result<(usize, Ends), Errno> {
        let (mut parts, control) = ([IoSliceMut::new(buffer)], Some(&mut self.control[..]));
        let descriptor = self.socket.as_raw_fd();
        let message = recvmsg(descriptor, &mut parts, control, MsgFlags::empty())?;
        let remote = message.address.as_ref().and_then(socket_address);
        let local = message.cmsgs()?.find_map(|message| local_address(&message));
        Ok((message.bytes, Ends { remote: remote.ok_or(Errno::EAFNOSUPPORT)?, local }))
    }

    /// Answers a request that had these ends. The routes choose the interface, unless an end is
    /// link-local.
    ///
    /// # Errors
    /// What the kernel says.
    pub(super) fn send(&self, bytes: &[u8], ends: Ends) -> Result<usize, Errno> {
        let send = |control: &[ControlMessage<'_>]| {
            let (parts, to) = ([IoSlice::new(bytes)], SockaddrStorage::from(ends.remote));
            sendmsg(self.socket.as_raw_fd(), &parts, control, MsgFlags::empty(), Some(&to))
        };
        match ends.local {
            None => send(&[]),
            Some(LocalAddress::V4(ip)) => {
                send(&[ControlMessage::Ipv4PacketInfo(&libc::in_pktinfo {
                    ipi_ifindex: 0,
                    ipi_spec_dst: libc::in_addr { s_addr: ip.to_bits().to_be() },
                    ipi_addr: libc::in_addr { s_addr: 0 },
                })])
            }
            Some(LocalAddress::V6(ip, interface)) => {
                send(&[ControlMessage::Ipv6PacketInfo(&libc::in6_pktinfo {
                    ipi6_addr: libc::in6_addr { s6_addr: ip.octets() },
                    ipi6_ifindex: interface,
                })])
            }
        }
    }
}

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// Returns the address of this host that a datagram was sent to, if `message` names one.
fn local_address(message: &ControlMessageOwned) -> Option<LocalAddress> {
    match message {
        ControlMessageOwned::Ipv4PacketInfo(information) => {
            // For multicast and broadcast the kernel suggests another address than the header has.
            let (header, local) = (information.ipi_addr.s_addr, information.ipi_spec_dst.s_addr);
            (header == local).then(|| LocalAddress::V4(Ipv4Addr::from_bits(u32::from_be(local))))
        }
        ControlMessageOwned::Ipv6PacketInfo(information) => {
            let ip = Ipv6Addr::from(information.ipi6_addr.s6_addr);
            let interface = if ip.is_unicast_link_local() { information.ipi6_ifindex } else { 0 };
            let is_own = !ip.is_multicast() && ip.to_ipv4_mapped().is_none();
            is_own.then_some(LocalAddress::V6(ip, interface))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, SocketAddrV6};
    use std::time::Duration;

    use lifesign_net::namespace::elsewhere::Elsewhere;
    use lifesign_net::namespace::{Users, cable, enter};
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

    use super::*;

    const PORT: u16 = 6940;
    const LIMIT: Duration = Duration::from_secs(30);

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    /// Gives an interface addresses, and returns its index.
    fn settle(name: &str, addresses: &[&str]) -> u32 {
        cable::silence(name).unwrap();
        let with_prefix = |text: &&str| (ip(text), if ip(text).is_ipv4() { 24 } else { 64 });
        cable::settle(name, &addresses.iter().map(with_prefix).collect::<Vec<_>>()).unwrap()
    }

    /// Asks at `to`, and returns from where the answer comes and whether its source was chosen.
    fn exchange(listener: &mut Listener, client: &UdpSocket, to: SocketAddr) -> (IpAddr, bool) {
        client.set_broadcast(true).unwrap();
        client.set_read_timeout(Some(LIMIT)).unwrap();
        client.send_to(b"?", to).unwrap();
        let limit = PollTimeout::try_from(LIMIT).unwrap();
        poll(&mut [PollFd::new(listener.as_fd(), PollFlags::POLLIN)], limit).unwrap();
        let (_, ends) = listener.receive(&mut [0; 8]).unwrap();
        listener.send(b"!", ends).unwrap();
        (client.recv_from(&mut [0; 8]).unwrap().1.ip(), ends.local.is_some())
    }

    #[test]
    fn an_answer_comes_from_the_address_that_was_asked() {
        let name =
            "witness_server::listener::tests::an_answer_comes_from_the_address_that_was_asked";
        let Some(_) = enter(name, Users::New).unwrap() else { return };
        let own = ["10.77.0.8", "10.77.0.9", "fd00::8", "fd00::9", "fe80::8", "fe80::9"];
        let other = Elsewhere::open().unwrap();
        cable::lay("near", "far").unwrap();
        cable::give("far", &other).unwrap();
        settle("near", &own);
        let far = other.run(|| settle("far", &["10.77.0.1", "fd00::1", "fe80::1"]));
        cable::await_up("near");
        let at = |text: &str, port| match ip(text) {
            IpAddr::V4(ip) => SocketAddr::from((ip, port)),
            IpAddr::V6(ip) => SocketAddrV6::new(ip, port, 0, far).into(),
        };
        for (wildcard, sources) in
            [("0.0.0.0", &["10.77.0.1"][..]), ("::", &["10.77.0.1", "fd00::1", "fe80::1"])]
        {
            let mut listener = Listener::bind((ip(wildcard), PORT).into()).unwrap();
            for source in sources {
                let from = at(source, 0);
                let client = other.run(move || UdpSocket::bind(from).unwrap());
                for asked in own.iter().filter(|it| ip(it).is_ipv4() == from.is_ipv4()) {
                    let answer = exchange(&mut listener, &client, at(asked, PORT));
                    assert_eq!(answer, (ip(asked), true), "from {source} on {wildcard}");
                }
                let everybody = match (from.is_ipv4(), wildcard) {
                    (true, "0.0.0.0") => &["10.77.0.255", "224.0.0.1"][..],
                    // An IPv6 socket gets no multicast of IPv4.
                    (true, _) => &["10.77.0.255"],
                    (false, _) => &["ff02::1"],
                };
                for asked in everybody {
                    let (source, is_chosen) = exchange(&mut listener, &client, at(asked, PORT));
                    assert!(own.map(ip).contains(&source) && !is_chosen, "{asked}: {source}");
                }
            }
        }
    }
}
