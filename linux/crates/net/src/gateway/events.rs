//! The kernel's notifications that may concern the routes and rules of groups.
//!
//! A socket filter drops the rest before it wakes anybody: routes to other destinations, of which a
//! routing daemon changes thousands, and new addresses, which recur with each renewed lifetime.

use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::errno::Errno;
use socket2::{SockFilter, SockRef};

use super::entry::Entry;
use super::message::{self, Listed};
use crate::virtual_ip::error::Error;
use crate::virtual_ip::message::{Message, Messages};
use crate::virtual_ip::monitor::subscribe_with_buffer;
use crate::virtual_ip::netlink::{self, Adapter, Installed};

/// A subscription to notifications.
#[derive(Debug)]
pub(super) struct Events {
    socket: OwnedFd,
    buffer: Vec<u8>,
}

/// What has happened, whoever did it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Link(Adapter),
    LinkDeleted(u32),
    AddressDeleted(Installed),
    RouteAdded(Listed),
    RouteDeleted(Listed),
    /// A rule of ours with this priority.
    RuleDeleted(u32),
    /// The kernel had no room for some notifications.
    Overrun,
}

impl Events {
    /// Subscribes, and hears nothing yet.
    pub(super) fn open() -> Result<Self, Error> {
        let groups = GROUPS.iter().fold(0, |mask, group| mask | 1 << (group - 1));
        let socket = subscribe_with_buffer(groups, RECEIVE_BUFFER)?;
        let events = Self { socket, buffer: vec![0; DATAGRAM_LEN] };
        events.hear_of(&[]);
        Ok(events)
    }

    /// Hears what may concern `entries` from now on.
    pub(super) fn hear_of(&self, entries: &[&Entry]) {
        let socket = SockRef::from(&self.socket);
        if socket.attach_filter(&filter(entries)).is_err() {
            // Then the reader sorts them out.
            let _ = socket.detach_filter();
        }
    }

    /// Returns what has happened, or a part of it: the rest stays readable.
    pub(super) fn read(&mut self) -> Vec<Event> {
        let mut events = Vec::new();
        for _ in 0..BURST {
            match netlink::receive(&self.socket, &mut self.buffer) {
                Ok(Some(len)) => {
                    let messages = Messages::new(self.buffer.get(..len).unwrap_or(&[]));
                    events.extend(messages.filter_map(|message| event(&message)));
                }
                Err(Errno::ENOBUFS) => events.push(Event::Overrun),
                Ok(None) | Err(_) => break,
            }
        }
        events
    }
}

impl AsFd for Events {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

fn event(message: &Message<'_>) -> Option<Event> {
    match message.kind {
        libc::RTM_NEWLINK => netlink::read_adapter(message).map(Event::Link),
        libc::RTM_DELLINK => netlink::read_adapter(message).map(|it| Event::LinkDeleted(it.index)),
        libc::RTM_DELADDR => netlink::read_address(message).map(Event::AddressDeleted),
        libc::RTM_NEWROUTE => message::read_route(message).map(Event::RouteAdded),
        libc::RTM_DELROUTE => message::read_route(message).map(Event::RouteDeleted),
        libc::RTM_DELRULE => message::read_own_rule(message).map(Event::RuleDeleted),
        _ => None,
    }
}

/// Returns the classic BPF program that passes what may concern `entries`. Of a route it compares
/// the first 32 bits of the destination.
fn filter(entries: &[&Entry]) -> Vec<SockFilter> {
    let plain = |code: u32, value| SockFilter::new(code.try_into().unwrap_or(0), 0, 0, value);
    let end = |is_passed| plain(libc::BPF_RET, if is_passed { u32::MAX } else { 0 });
    let end_if = |value, is_passed| [SockFilter::new(JUMP_IF_EQUAL, 0, 1, value), end(is_passed)];
    // The program loads in network order what netlink writes in that of the host.
    let kind = |kind: u16| u32::from(kind.to_be());
    if entries.is_empty() {
        return vec![end(false)];
    }
    let mut program = vec![plain(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, KIND_OFFSET)];
    for passed in [libc::RTM_NEWLINK, libc::RTM_DELLINK, libc::RTM_DELADDR, libc::RTM_DELRULE] {
        program.extend(end_if(kind(passed), true));
    }
    for dropped in [libc::RTM_NEWADDR, libc::RTM_NEWRULE] {
        program.extend(end_if(kind(dropped), false));
    }
    program.extend([
        plain(libc::BPF_LD | libc::BPF_IMM, ATTRIBUTES_OFFSET),
        plain(libc::BPF_LDX | libc::BPF_IMM, libc::RTA_DST.into()),
        plain(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, FIND_ATTRIBUTE),
        // A default route has no such attribute, and goes on with zero.
        SockFilter::new(JUMP_IF_EQUAL, 2, 0, 0),
        plain(libc::BPF_MISC | libc::BPF_TAX, 0),
        plain(libc::BPF_LD | libc::BPF_W | libc::BPF_IND, 4),
    ]);
    let first_word = |ip| match ip {
        IpAddr::V4(ip) => ip.to_bits(),
        IpAddr::V6(ip) => u32::try_from(ip.to_bits() >> 96).unwrap_or(0),
    };
    for route in entries.iter().filter_map(|entry| entry.route()) {
        program.extend(end_if(first_word(route.to.ip), true));
    }
    program.push(end(false));
    program
}

/// The multicast groups: links, and addresses, routes and rules of both families.
const GROUPS: [u32; 7] = [
    libc::RTNLGRP_LINK,
    libc::RTNLGRP_IPV4_IFADDR,
    libc::RTNLGRP_IPV4_ROUTE,
    libc::RTNLGRP_IPV4_RULE,
    libc::RTNLGRP_IPV6_IFADDR,
    libc::RTNLGRP_IPV6_ROUTE,
    libc::RTNLGRP_IPV6_RULE,
];
/// Room for the notifications of some hundred interfaces that go at once.
const RECEIVE_BUFFER: usize = 4 << 20;
/// Longer than a notification; the kernel leaves virtual functions out of those about links.
const DATAGRAM_LEN: usize = 1 << 14;
/// How many datagrams are read before others have their turn.
const BURST: usize = 64;
/// `BPF_JMP | BPF_JEQ | BPF_K`
const JUMP_IF_EQUAL: u16 = 0x15;
/// `SKF_AD_OFF + SKF_AD_NLATTR`: loads the offset of the attribute X, searched from the offset A.
const FIND_ATTRIBUTE: u32 = 0xffff_f000 + 12;
/// Where a message has its type.
const KIND_OFFSET: u32 = 4;
/// Where the attributes of a route begin.
const ATTRIBUTES_OFFSET: u32 = 28;
