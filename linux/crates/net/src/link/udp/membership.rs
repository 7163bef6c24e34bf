//! Reports that this machine is a member of a multicast group, again and again.
//!
//! A switch with IGMP or MLD snooping passes multicast only to the ports of members, and forgets a
//! member that has not reported for some minutes. Linux reports when the group is joined, and when
//! a querier asks. Most networks have no querier, so the daemon repeats the report.
//!
//! Leaving the group and joining it again would make the kernel report as well. But no frame would
//! arrive in between, and both calls wait for a lock that others hold for long (`rtnl`). So the
//! daemon writes the report itself: the one that the kernel sends when a bond changes its adapter.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

use socket2::{Domain, Protocol, Socket, Type};

/// Where reports of `IGMPv3` go (RFC 3376, 4.2.14).
const IGMP_ROUTERS: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 22);
/// Where reports of `MLDv2` go (RFC 3810, 5.2.14).
const MLD_ROUTERS: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x16);

const IGMP_REPORT: u8 = 0x22;
const MLD_REPORT: u8 = 143;
/// `MODE_IS_EXCLUDE` without sources: a member that accepts every sender.
const IS_MEMBER: u8 = 2;
const ICMPV6: u8 = 58;

/// Reports that this machine, which has the address `own` on the adapter, is a member of `group`.
///
/// # Errors
/// What the kernel refused.
#[inline(never)]
pub(super) fn report(group: IpAddr, own: IpAddr, adapter: &str, index: u32) -> io::Result<()> {
    let (domain, packet, to) = match (group, own) {
        (IpAddr::V4(group), IpAddr::V4(own)) => {
            let to = SocketAddr::V4(SocketAddrV4::new(IGMP_ROUTERS, 0));
            (Domain::IPV4, igmp(group, own).to_vec(), to)
        }
        (IpAddr::V6(group), _) => {
            let to = SocketAddrV6::new(MLD_ROUTERS, 0, 0, index);
            let own = link_local_source(to, adapter)?;
            (Domain::IPV6, mld(group, own).to_vec(), SocketAddr::V6(to))
        }
        // Settings with both families are refused.
        (IpAddr::V4(_), IpAddr::V6(_)) => return Ok(()),
    };
    // With this protocol the packet has its own IP header.
    let raw = Some(Protocol::from(libc::IPPROTO_RAW));
    let socket = Socket::new(domain, Type::RAW.nonblocking(), raw)?;
    socket.bind_device(Some(adapter.as_bytes()))?;
    socket.send_to(&packet, &to.into()).map(|_| ())
}

/// Returns the address from which the kernel would send to `to`: reports from other than link-local
/// addresses are ignored (RFC 3810, 5.2.13).
fn link_local_source(to: SocketAddrV6, adapter: &str) -> io::Result<Ipv6Addr> {
    let probe = Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP))?;
    probe.bind_device(Some(adapter.as_bytes()))?;
    // This sends nothing. The port is that of `discard`, because there has to be one.
    probe.connect(&SocketAddr::V6(SocketAddrV6::new(*to.ip(), 9, 0, to.scope_id())).into())?;
    let source = probe.local_addr()?.as_socket_ipv6();
    source.map(|source| *source.ip()).ok_or_else(|| io::ErrorKind::AddrNotAvailable.into())
}

/// Returns a report of `IGMPv3` with its IP header, whose checksum the kernel fills in.
fn igmp(group: Ipv4Addr, own: Ipv4Addr) -> [u8; 40] {
    let mut packet = [0; 40];
    // Version 4 with 6 words of header, priority, length, no fragments, one hop, protocol 2.
    packet[..10].copy_from_slice(&[0x46, 0xc0, 0, 40, 0, 0, 0x40, 0, 1, 2]);
    packet[12..16].copy_from_slice(&own.octets());
    packet[16..20].copy_from_slice(&IGMP_ROUTERS.octets());
    // The option `router alert`.
    packet[20..24].copy_from_slice(&[0x94, 4, 0, 0]);
    let report = &mut packet[24..];
    (report[0], report[7], report[8]) = (IGMP_REPORT, 1, IS_MEMBER);
    report[12..].copy_from_slice(&group.octets());
    let sum = checksum(report).to_be_bytes();
    report[2..4].copy_from_slice(&sum);
    packet
}

/// Returns a report of `MLDv2` with its IP header.
fn mld(group: Ipv6Addr, own: Ipv6Addr) -> [u8; 76] {
    let mut packet = [0; 76];
    // Version 6, length, options for every hop, one hop.
    packet[..8].copy_from_slice(&[0x60, 0, 0, 0, 0, 36, 0, 1]);
    packet[8..24].copy_from_slice(&own.octets());
    packet[24..40].copy_from_slice(&MLD_ROUTERS.octets());
    // The option `router alert` for MLD, and padding.
    packet[40..48].copy_from_slice(&[ICMPV6, 0, 5, 2, 0, 0, 1, 0]);
    let report = &mut packet[48..];
    (report[0], report[7], report[8]) = (MLD_REPORT, 1, IS_MEMBER);
    report[12..].copy_from_slice(&group.octets());
    let mut covered = [own.octets(), MLD_ROUTERS.octets()].concat();
    covered.extend([0, 0, 0, 28, 0, 0, 0, ICMPV6]);
    covered.extend_from_slice(report);
    let sum = checksum(&covered).to_be_bytes();
    report[2..4].copy_from_slice(&sum);
    packet
}

/// Returns the checksum of the Internet (RFC 1071) over whole words.
fn checksum(bytes: &[u8]) -> u16 {
    let words = bytes.chunks_exact(2).map(|pair| u32::from(pair[0]) << 8 | u32::from(pair[1]));
    let sum: u32 = words.sum();
    let folded = (sum >> 16) + (sum & 0xffff);
    !u16::try_from((folded >> 16) + (folded & 0xffff)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receiver_finds_every_report_whole() {
        let packet = igmp("239.255.76.83".parse().unwrap(), "10.77.0.1".parse().unwrap());
        assert_eq!(checksum(&packet[24..]), 0);
        assert_eq!(usize::from(packet[3]), packet.len());
        let packet = mld("ff02::4c53".parse().unwrap(), "fe80::1".parse().unwrap());
        let mut covered = packet[8..40].to_vec();
        covered.extend([0, 0, 0, 28, 0, 0, 0, ICMPV6]);
        covered.extend_from_slice(&packet[48..]);
        assert_eq!(checksum(&covered), 0);
        assert_eq!(usize::from(packet[5]), packet.len() - 40);
    }
}
