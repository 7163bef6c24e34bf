//! Whether the host's firewall passes neighbour discovery. Packet sockets bypass it, so the answers
//! of other hosts do not show that. A multicast that the kernel loops back passes the output and
//! input chains as a packet of its interface.

use std::io::{self, Read};
use std::net::{Ipv6Addr, SocketAddrV6};
use std::os::fd::AsFd;

use lifesign_core::time::Duration;
use lifesign_os::clock;
use nix::poll::{PollFd, PollFlags, poll};

use super::UNUSED_IPV6;
use crate::echo;
use crate::virtual_ip::ndp::{HOP_LIMIT, solicited_node};

const SOLICITATION: [u8; 8] = [135, 0, 0, 0, 0, 0, 0, 0];
/// How often it is sent at most, and how many milliseconds each is waited for.
const TRIES: usize = 4;
const PATIENCE: u16 = 250;

/// Returns whether a solicitation gets from this host to its `own` address on interface `index`.
/// Nobody has its target, so nobody answers it.
///
/// # Errors
/// It cannot be sent: the interface is down, or the right to raw sockets is missing.
pub fn passes_solicitations(index: u32, own: Ipv6Addr) -> io::Result<bool> {
    let mut socket = echo::open(own.into())?;
    socket.set_multicast_hops_v6(HOP_LIMIT.into())?;
    let sent = [&SOLICITATION[..], &UNUSED_IPV6.octets()].concat();
    let to = SocketAddrV6::new(solicited_node(own), 0, 0, index).into();
    for _ in 0..TRIES {
        match socket.send_to(&sent, &to) {
            // The output chain has dropped it.
            Err(error) if error.raw_os_error() == Some(libc::EPERM) => {}
            other => drop(other?),
        }
        let (until, mut heard) = (clock::now() + Duration::from_millis(PATIENCE.into()), [0; 24]);
        while clock::now() < until {
            let _woken = poll(&mut [PollFd::new(socket.as_fd(), PollFlags::POLLIN)], PATIENCE);
            // The kernel has written the checksum.
            if socket.read(&mut heard).is_ok() && (heard[0], &heard[4..]) == (sent[0], &sent[4..]) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
