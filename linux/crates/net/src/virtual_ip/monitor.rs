//! The kernel's notifications about adapters and addresses.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use lifesign_os::sys;
use nix::errno::Errno;
use nix::sys::socket::{self, SockProtocol, sockopt};

use super::error::Error;
use super::message::Messages;
use super::netlink::{
    Adapter, BUFFER_LEN, Installed, connect, read_adapter, read_address, receive,
};
use super::packet::{Operation, attach};
use super::routing::MAIN_TABLE;

/// A subscription to what happens to adapters and addresses.
#[derive(Debug)]
pub struct Monitor {
    socket: OwnedFd,
    buffer: Vec<u8>,
}

impl Monitor {
    /// Subscribes in the caller's network namespace.
    ///
    /// # Errors
    /// [`Error::Call`] where the kernel has no netlink or no memory.
    pub fn open() -> Result<Self, Error> {
        let groups = libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV6_IFADDR;
        let socket = subscribe(groups)?;
        Ok(Self { socket, buffer: vec![0; BUFFER_LEN] })
    }

    /// Hears of routes and routing rules too, from here on.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub fn hear_routes(&self) -> Result<(), Error> {
        for group in ROUTE_GROUPS {
            sys::set_option(self.socket.as_fd(), libc::SOL_NETLINK, JOIN_GROUP, group).map_err(
                |error| {
                    let errno = Errno::from_raw(error.raw_os_error().unwrap_or(0));
                    Error::call("subscribe to route events")(errno)
                },
            )?;
        }
        Ok(())
    }

    /// Does not hear that the netlink socket with this `port` has installed an address. The kernel
    /// names it for IPv4 only.
    pub(super) fn ignore_addresses_from(&self, port: u32) {
        // A filter reads in network order: here type and flags of the header, then its port.
        let [a, b] = libc::RTM_NEWADDR.to_ne_bytes();
        let filter = [
            Operation::word(4),
            Operation::equal(u32::from_be_bytes([a, b, 0, 0]), 0, 3),
            Operation::word(12),
            Operation::equal(port.to_be(), 0, 1),
            Operation::end(false),
            Operation::end(true),
        ];
        // Without it there are only more wake-ups.
        let _ = attach(&self.socket, &filter);
    }

    /// Hands over the changes that one datagram tells of; false where there is none.
    ///
    /// [`Change::Lost`] stands for changes that the kernel had no room to tell.
    ///
    /// # Errors
    /// [`Error::Call`] where the socket fails otherwise.
    pub fn poll(&mut self, mut handle: impl FnMut(Change)) -> Result<bool, Error> {
        let len = match receive(&self.socket, &mut self.buffer) {
            Ok(Some(len)) => len,
            Ok(None) => return Ok(false),
            Err(Errno::ENOBUFS) => {
                handle(Change::Lost);
                return Ok(true);
            }
            Err(errno) => return Err(Error::call("read events of interfaces")(errno)),
        };
        for message in Messages::new(self.buffer.get(..len).unwrap_or(&[])) {
            let change = match message.kind {
                libc::RTM_NEWLINK => read_adapter(&message).map(Change::Adapter),
                libc::RTM_DELLINK => read_adapter(&message).map(Change::AdapterGone),
                libc::RTM_NEWADDR => read_address(&message).map(Change::Address),
                libc::RTM_DELADDR => read_address(&message).map(Change::AddressGone),
                // The table stands behind family, bits and service; large numbers, like ours,
                // all read the same.
                libc::RTM_NEWROUTE | libc::RTM_DELROUTE => {
                    let table = message.body.get(4).copied().map(u32::from);
                    matches!(table, Some(MAIN_TABLE | LARGE_TABLE)).then_some(Change::Routes)
                }
                libc::RTM_DELRULE => Some(Change::Routes),
                _ => None,
            };
            if let Some(change) = change {
                handle(change);
            }
        }
        Ok(true)
    }
}

/// Returns a socket that hears the events of the routing `groups`.
pub(super) fn subscribe(groups: libc::c_int) -> Result<OwnedFd, Error> {
    // Room for the events of a thousand interfaces.
    subscribe_with_buffer(groups.unsigned_abs(), 1 << 23)
}

/// Does so with a receive buffer of `bytes`, as far as the kernel grants that. The reader has to
/// make each overrun good by listing anew.
pub(crate) fn subscribe_with_buffer(groups: u32, bytes: usize) -> Result<OwnedFd, Error> {
    let socket = connect(SockProtocol::NetlinkRoute, groups)?;
    if socket::setsockopt(&socket, sockopt::RcvBufForce, &bytes).is_err() {
        let _ = socket::setsockopt(&socket, sockopt::RcvBuf, &bytes);
    }
    Ok(socket)
}

impl AsFd for Monitor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// What a [`Monitor`] tells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// An adapter came, or is as described from here on.
    Adapter(Adapter),
    /// An adapter went.
    AdapterGone(Adapter),
    /// An address was installed or changed, whoever did it.
    Address(Installed),
    /// An address was deleted, whoever did it.
    AddressGone(Installed),
    /// A route of the main table or of one above 255 came or went, or a routing rule went, whoever
    /// did it.
    Routes,
    /// Changes were lost: list everything anew.
    Lost,
}

/// The groups of routes and of routing rules, of IPv4 and IPv6, and the option that joins one.
const ROUTE_GROUPS: [libc::c_int; 4] = [7, 11, 8, 19];
const JOIN_GROUP: libc::c_int = 1;
/// `RT_TABLE_COMPAT`
const LARGE_TABLE: u32 = 252;
