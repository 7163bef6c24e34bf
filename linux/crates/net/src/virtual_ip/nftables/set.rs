//! The lease's tables by address family, and the sets in them.

use std::net::IpAddr;

use super::super::mac::Mac;
use super::super::subject::{InterfaceName, Subject};

/// The families of tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    /// IPv4 and IPv6.
    Inet = 1,
    /// IPv4 alone.
    Ipv4 = 2,
    /// ARP.
    Arp = 3,
    /// Frames of adapters.
    Netdev = 5,
    /// IPv6 alone.
    Ipv6 = 10,
}

impl Family {
    /// Every family with a table of the enforcer.
    pub(super) const ALL: [Self; 3] = [Self::Inet, Self::Arp, Self::Netdev];
    /// Those of service addresses.
    pub(super) const ADDRESSES: [Self; 2] = [Self::Inet, Self::Arp];

    /// Returns the families whose table has the subject in its sets.
    pub(super) const fn of(subject: Subject) -> &'static [Self] {
        match subject {
            Subject::Ip(IpAddr::V4(_), _) => &Self::ADDRESSES,
            Subject::Ip(IpAddr::V6(_), _) | Subject::LinkLocal(..) => &[Self::Inet],
            Subject::Mac(_) => &[Self::Netdev],
            Subject::Vacant => &[],
        }
    }

    /// Returns the sets of its table.
    pub(super) const fn sets(self) -> &'static [Set] {
        match self {
            Self::Inet => &INET_SETS,
            Self::Arp => &ARP_SETS,
            Self::Netdev => &NETDEV_SETS,
            Self::Ipv4 => &IPV4_SETS,
            Self::Ipv6 => &IPV6_SETS,
        }
    }
}

/// A set of a table.
#[derive(Debug)]
pub(super) struct Set {
    pub(super) name: &'static str,
    pub(super) key_kind: u32,
    pub(super) key_len: u32,
    pub(super) times_out: bool,
}

impl Set {
    const fn ipv4(name: &'static str, times_out: bool) -> Self {
        Self { name, key_kind: 7, key_len: 4, times_out }
    }

    const fn ipv6(name: &'static str, times_out: bool) -> Self {
        Self { name, key_kind: 8, key_len: 16, times_out }
    }

    /// Of an IPv6 address followed by the name of an interface.
    const fn link_local(name: &'static str) -> Self {
        Self { name, key_kind: 8 << 6 | INTERFACE_NAME, key_len: 32, times_out: true }
    }

    const fn interface(name: &'static str) -> Self {
        Self { name, key_kind: INTERFACE_NAME, key_len: 16, times_out: false }
    }

    /// Whether `nft` keeps its keys in the host's byte order, which it has to be told.
    pub(super) const fn is_in_host_order(&self) -> bool {
        matches!(self.key_kind, MARK | INTERFACE_NAME)
    }

    const fn mark(name: &'static str) -> Self {
        Self { name, key_kind: MARK, key_len: 4, times_out: true }
    }
}

// Numbers by which `nft` knows the types of keys.
const MARK: u32 = 19;
const INTERFACE_NAME: u32 = 41;

const INET_SETS: [Set; 9] = [
    Set::ipv4("known4", false),
    Set::ipv4("own4", true),
    Set::ipv4("live4", true),
    Set::ipv6("known6", false),
    Set::ipv6("own6", true),
    Set::ipv6("live6", true),
    Set::link_local("own_link"),
    Set::link_local("live_link"),
    Set::ipv4(GUARD, true),
];
const ARP_SETS: [Set; 2] = [Set::ipv4("own4", true), Set::ipv4("live4", true)];
const NETDEV_SETS: [Set; 1] = [Set::mark("live")];
const IPV4_SETS: [Set; 2] = [Set::ipv4("known4", false), Set::ipv4(IN_VRF, true)];
const IPV6_SETS: [Set; 2] = [Set::ipv6("known6", false), Set::ipv6(IN_VRF, true)];

/// What sets of addresses are like that are bound to a hardware address; each has a name of its
/// own.
pub(super) const BOUND: Set = Set::ipv4("", false);

/// The sets of the table that binds ARP to adapters.
pub(super) const SPEAKER_SETS: [Set; 2] = [Set::ipv4("own4", false), Set::interface(SPEAKERS)];

/// The set of the table for old sockets.
pub(super) const SOCKET_SETS: [Set; 1] = [Set::ipv6("known6", false)];

/// The set of the table for proxy ARP: interfaces, each with a service address that belongs there.
pub(super) const PROXY_SET: Set =
    Set { name: "homes", key_kind: INTERFACE_NAME << 6 | 7, key_len: 20, times_out: false };

/// What the sets say of their elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// They belong to a group.
    Known,
    /// lifesign may have them installed on this host.
    Own,
    /// They may answer.
    Live,
}

impl Standing {
    /// Returns whether a set is one of those that say this.
    pub(super) fn has(self, set: &Set) -> bool {
        set.name.starts_with(match self {
            Self::Known => "known",
            Self::Own => "own",
            Self::Live => "live",
        })
    }

    /// Returns the name of the set for subjects of this kind, which may not exist.
    pub(super) const fn set(self, subject: Subject) -> &'static str {
        let [known, own, live] = match subject {
            Subject::Ip(IpAddr::V4(_), _) => ["known4", "own4", "live4"],
            Subject::Ip(IpAddr::V6(_), _) => ["known6", "own6", "live6"],
            Subject::LinkLocal(..) => ["", "own_link", "live_link"],
            Subject::Mac(_) | Subject::Vacant => ["", "", "live"],
        };
        match self {
            Self::Known => known,
            Self::Own => own,
            Self::Live => live,
        }
    }
}

/// Returns the link-local addresses among `subjects` as the host's own programs reach them: on
/// loopback, whichever interface they are on. Several groups may share such an element.
pub(super) fn on_loopback(subjects: &[Subject]) -> Vec<Subject> {
    let mut found = Vec::new();
    for subject in subjects {
        if let Subject::LinkLocal(ip, _) = subject {
            let local = Subject::LinkLocal(*ip, InterfaceName::new("lo"));
            found.extend(Some(local).filter(|it| !found.contains(it) && !subjects.contains(it)));
        }
    }
    found
}

/// Returns the subject as a set's key.
pub(super) fn octets(subject: Subject) -> Vec<u8> {
    match subject {
        Subject::Ip(IpAddr::V4(address), _) => address.octets().to_vec(),
        Subject::Ip(IpAddr::V6(address), _) => address.octets().to_vec(),
        Subject::LinkLocal(address, name) => [address.octets(), name.0].concat(),
        Subject::Mac(mac) => key_of(mac).to_vec(),
        Subject::Vacant => Vec::new(),
    }
}

/// Returns the number that stands for a hardware address in a set. `nft` cannot read back a rule
/// that looks up the address itself on egress.
pub(super) fn key_of(mac: Mac) -> [u8; 4] {
    static CRC: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI);
    CRC.checksum(&mac).to_ne_bytes()
}

/// The set of the guards.
pub(super) const GUARD: &str = "guard";
/// The set of the service addresses that the host has in a VRF.
pub(super) const IN_VRF: &str = "in_vrf";
/// The set of the adapters by which ARP may leave.
pub(super) const SPEAKERS: &str = "adapters";

/// Returns each hardware address with the IPv4 addresses that are bound to it.
pub(super) fn bound(subjects: &[Subject]) -> Vec<(Mac, Vec<[u8; 4]>)> {
    let mut bound: Vec<(Mac, Vec<[u8; 4]>)> = Vec::new();
    for (ip, mac) in subjects.iter().filter_map(Subject::bound) {
        match bound.iter_mut().find(|(known, _)| *known == mac) {
            Some((_, addresses)) => addresses.push(ip.octets()),
            None => bound.push((mac, vec![ip.octets()])),
        }
    }
    bound
}

/// Returns the name of the set of addresses that are bound to a hardware address.
pub(super) fn bound_set(number: u32) -> String {
    format!("bound{number}")
}

/// The number of the first of those sets, behind all others of the table.
pub(super) const FIRST_BOUND: u32 = 16;
