//! Echo requests of ICMP and their answers (RFC 792, RFC 4443): whether a machine is there.

use std::io;
use std::net::IpAddr;

use socket2::{Domain, Protocol, Socket, Type};

/// The length of a request without what follows its header.
pub const HEADER_LEN: usize = 8;
/// The longest header of IPv4, with which a socket of that family gives an answer.
pub const LONGEST_IPV4_HEADER: usize = 60;

/// An answer to an echo request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer<'a> {
    /// Who has asked.
    pub identity: u16,
    /// The number of the request.
    pub number: u16,
    /// What followed the header of the request.
    pub rest: &'a [u8],
}

impl<'a> Answer<'a> {
    /// Returns the answer that `bytes` are, as a socket for `ip` gives them: those of IPv4 with
    /// their header.
    pub fn read(ip: IpAddr, bytes: &'a [u8]) -> Option<Self> {
        let (kind, message) = match ip {
            IpAddr::V4(_) => (REPLY_V4, bytes.get(usize::from(bytes.first()? & 0xf) * 4..)?),
            IpAddr::V6(_) => (REPLY_V6, bytes),
        };
        let (head, rest) = message.split_first_chunk::<HEADER_LEN>()?;
        let [found, 0, _, _, identity @ .., high, low] = *head else { return None };
        let (identity, number) = (u16::from_be_bytes(identity), u16::from_be_bytes([high, low]));
        (found == kind).then_some(Self { identity, number, rest })
    }
}

/// Returns a socket for echo requests to `ip` and their answers.
///
/// # Errors
/// The right to raw sockets is missing, or the kernel has no such family.
pub fn open(ip: IpAddr) -> io::Result<Socket> {
    let (domain, protocol) = match ip {
        IpAddr::V4(_) => (Domain::IPV4, Protocol::ICMPV4),
        IpAddr::V6(_) => (Domain::IPV6, Protocol::ICMPV6),
    };
    let socket = Socket::new(domain, Type::RAW, Some(protocol))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Writes the header of a request to `ip` into the beginning of `packet`, whose length is even and
/// whose rest stands already.
pub fn write_header(packet: &mut [u8], ip: IpAddr, identity: u16, number: u16) {
    let kind = if ip.is_ipv4() { REQUEST_V4 } else { REQUEST_V6 };
    let [[a, b], [c, d]] = [identity, number].map(u16::to_be_bytes);
    let Some(header) = packet.first_chunk_mut::<HEADER_LEN>() else { return };
    *header = [kind, 0, 0, 0, a, b, c, d];
    // For IPv6 the kernel writes the checksum, which covers addresses that it chooses.
    if ip.is_ipv4() {
        let sum = checksum(packet).to_be_bytes();
        packet[2..4].copy_from_slice(&sum);
    }
}

/// Returns the Internet checksum (RFC 1071) of an even number of bytes.
fn checksum(bytes: &[u8]) -> u16 {
    let words = bytes.chunks_exact(2).map(|pair| u32::from(u16::from_be_bytes([pair[0], pair[1]])));
    let mut sum: u32 = words.sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    !u16::try_from(sum).unwrap_or_default()
}

const REQUEST_V4: u8 = 8;
const REPLY_V4: u8 = 0;
const REQUEST_V6: u8 = 128;
const REPLY_V6: u8 = 129;

#[cfg(test)]
mod tests {
    use super::*;

    const V4: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 77, 0, 100));
    const V6: IpAddr = IpAddr::V6(std::net::Ipv6Addr::LOCALHOST);

    #[test]
    fn a_request_has_the_checksum_of_the_rfc() {
        let mut packet = *b"........0123456789abcdef";
        write_header(&mut packet, V4, 0x3031, 7);
        assert_eq!(checksum(&packet), 0, "a packet with its checksum sums up to nothing");
        assert_eq!(checksum(&[0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7]), !0xddf2);
        let mut short = [0; HEADER_LEN];
        write_header(&mut short, V4, 0x4c43, 0x0102);
        assert_eq!(short, [8, 0, 0xaa, 0xba, 0x4c, 0x43, 1, 2]);
        write_header(&mut short, V6, 0x4c43, 1);
        assert_eq!(short[..4], [128, 0, 0, 0]);
    }

    #[test]
    fn an_answer_is_read_whole_or_not_at_all() {
        for (ip, kind, header) in [(V4, REPLY_V4, vec![0x46; 24]), (V6, REPLY_V6, Vec::new())] {
            let answer = [&header[..], &[kind, 0, 9, 9, 1, 2, 0, 7, 5]].concat();
            let expected = Answer { identity: 0x0102, number: 7, rest: &[5] };
            assert_eq!(Answer::read(ip, &answer), Some(expected));
            for len in 0..answer.len() - 1 {
                assert_eq!(Answer::read(ip, &answer[..len]), None, "{len} bytes");
            }
            let mut request = answer;
            request[header.len()] = 3;
            assert_eq!(Answer::read(ip, &request), None, "another message");
        }
        assert_eq!(Answer::read(V4, &[0x4f; 30]), None, "a header longer than the packet");
    }
}
