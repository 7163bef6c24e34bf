//! Two connected sockets, one for each of two processes.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::sockopt::{SndBuf, SndBufForce};
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockType};
use nix::sys::socket::{recv, send, setsockopt, socketpair};

/// Room in a socket for the longest configuration, several times.
const LONG_BUFFER: usize = 4 << 20;

/// Returns two connected packet sockets, closed on exec.
///
/// # Errors
///
/// Out of descriptors.
pub fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    let flags = SockFlag::SOCK_CLOEXEC;
    Ok(socketpair(AddressFamily::Unix, SockType::SeqPacket, None, flags)?)
}

/// Sends a packet of any length without waiting.
///
/// # Errors
/// `EAGAIN` while there is no room, and `EMSGSIZE` if there never will be.
pub fn send_packet(socket: &OwnedFd, packet: &[u8]) -> Result<usize, Errno> {
    let flags = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL;
    match send(socket.as_raw_fd(), packet, flags) {
        Err(Errno::EMSGSIZE) => {
            // Past the machine's limit where that is allowed.
            let _grown = setsockopt(socket, SndBufForce, &LONG_BUFFER)
                .or_else(|_| setsockopt(socket, SndBuf, &LONG_BUFFER));
            send(socket.as_raw_fd(), packet, flags)
        }
        sent => sent,
    }
}

/// Returns the next packet without waiting. It is empty if the other end is closed.
///
/// # Errors
/// `EAGAIN` while there is none.
pub fn receive_packet(socket: &OwnedFd) -> Result<Vec<u8>, Errno> {
    let peek = MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_PEEK | MsgFlags::MSG_TRUNC;
    let mut packet = vec![0; recv(socket.as_raw_fd(), &mut [], peek)?];
    recv(socket.as_raw_fd(), &mut packet, MsgFlags::MSG_DONTWAIT).map(|_| packet)
}
