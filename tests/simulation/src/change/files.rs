//! Files of settings between which a cluster changes: who votes, and which group has which address.

use lifesign_core::change::Version;
use lifesign_core::config::{Config, Timing};
use lifesign_core::engine::Candidate;
use lifesign_core::frame::LinkClass;
use lifesign_core::group::{Failback, GroupConfig, GroupSet, Guard, MAX_GROUPS};
use lifesign_core::node::{ClusterId, MAX_LINKS, MemberName, NodeId, NodeSet};
use lifesign_core::quorum::{Module, Quorum};
use lifesign_core::time::Duration;

use super::{GROUPS, MEMBERS, WITNESS};

/// One file. Hosts 0 to 3 are servers, and the last one is the witness.
#[derive(Debug)]
pub struct File {
    /// What it is, in a few words.
    pub name: &'static str,
    /// The servers, in the order of the file.
    pub servers: &'static [usize],
    /// Whether it has the witness.
    pub witness: bool,
    /// The addresses of each group, one bit each.
    pub addresses: [u8; GROUPS],
    /// How long promises last, in milliseconds.
    pub promise: u64,
}

const fn file(name: &'static str, servers: &'static [usize], witness: bool) -> File {
    File { name, servers, witness, addresses: [0b01, 0b10], promise: PROMISE }
}

/// All files.
pub static FILES: [File; 15] = [
    file("two and a witness", &[0, 1], true),
    file("three", &[0, 1, 2], false),
    file("four", &[0, 1, 2, 3], false),
    file("three and a witness", &[0, 1, 2], true),
    file("four and a witness", &[0, 1, 2, 3], true),
    file("the first has left", &[1, 2], true),
    file("three in another order", &[2, 0, 1], false),
    file("the second was replaced", &[0, 2], true),
    file("four in another order, and a witness", &[3, 2, 0, 1], true),
    file("one", &[0], false),
    File { addresses: [0b00, 0b11], ..file("an address goes to the other group", &[0, 1], true) },
    File { addresses: [0b10, 0b01], ..file("both addresses change groups", &[0, 1, 2], false) },
    File { addresses: [0b01, 0b00], ..file("the second group has left", &[0, 1], true) },
    File { promise: LONGEST, ..file("promises are longer", &[0, 1], true) },
    File { promise: LONGEST, ..file("three with longer promises", &[0, 1, 2], false) },
];

/// How often a heartbeat is sent, in milliseconds.
pub const HEARTBEAT: u64 = 3;
/// After which silence a member is lost.
pub const DEAD: u64 = 10;
/// How long most promises last.
const PROMISE: u64 = 20;
/// How long the longest do.
pub const LONGEST: u64 = 50;

/// Returns the digest of a file.
#[must_use]
pub fn digest(file: usize) -> u32 {
    u32::try_from(file + 1).unwrap_or(0)
}

/// Returns the file with this digest.
#[must_use]
pub const fn file_of(digest: [u8; 4]) -> Option<usize> {
    (u32::from_le_bytes(digest) as usize).checked_sub(1)
}

/// Returns the name of a host in frames.
#[must_use]
pub fn name(host: usize) -> MemberName {
    MemberName([u8::try_from(host + 1).unwrap_or(0); 4])
}

/// The numbers that one process gives to hosts: in the order in which it met them.
#[derive(Clone, Debug, Default)]
pub struct Numbers(Vec<usize>);

impl Numbers {
    /// Returns the number of a host, which gets a new one when it is met for the first time.
    ///
    /// # Panics
    /// If there are more hosts than a cluster can have.
    pub fn of(&mut self, host: usize) -> NodeId {
        if host == WITNESS {
            return NodeId::witness(0).expect("a first witness");
        }
        let at = self.0.iter().position(|known| *known == host).unwrap_or_else(|| {
            self.0.push(host);
            self.0.len() - 1
        });
        NodeId::at(at).expect("a few hosts")
    }

    /// Returns whether the others mean somebody else by these numbers. While settings have never
    /// changed, they may speak version 1, which has the places in the file.
    #[must_use]
    pub fn contradict(&self, version: Version) -> bool {
        let file = file_of(version.digest).filter(|_| version.epoch == 0);
        file.is_some_and(|file| !self.0.starts_with(FILES[file].servers))
    }

    /// Returns which host has which number and name, `me` apart.
    #[must_use]
    pub fn names(&self, me: usize) -> Vec<(NodeId, MemberName)> {
        let mut numbers = self.clone();
        let hosts = self.0.iter().copied().chain([WITNESS]).filter(|host| *host != me);
        hosts.map(|host| (numbers.of(host), name(host))).collect()
    }
}

impl File {
    /// Returns whether a host is a member.
    #[must_use]
    pub fn has(&self, host: usize) -> bool {
        self.servers.contains(&host) || (host == WITNESS && self.witness)
    }

    /// Returns the settings of a server that gives the members these numbers. A server that is no
    /// member has no vote, and may hold nothing.
    ///
    /// # Panics
    /// If the file is not sound.
    #[must_use]
    pub fn candidate(
        &self,
        file: usize,
        me: usize,
        numbers: &mut Numbers,
    ) -> Candidate<MAX_GROUPS, MAX_LINKS> {
        let servers: Vec<NodeId> = self.servers.iter().map(|host| numbers.of(*host)).collect();
        let own = numbers.of(me);
        let mut votes = [0; MEMBERS];
        servers.iter().for_each(|node| votes[node.index()] = 1);
        let known = servers.iter().copied().chain([own]).map(NodeId::index).max().unwrap_or(0) + 1;
        let modules = [Module::Majority, Module::Witness];
        let modules = if self.witness { &modules[..] } else { &modules[..1] };
        let quorum = Quorum::new(&votes[..known], self.witness.into(), modules, false);
        let absent: NodeSet = NodeId::all()
            .take(known)
            .filter(|node| !servers.contains(node) && *node != own)
            .collect();
        let quorum = quorum.expect("a sound quorum").without(absent);
        let millis = Duration::from_millis;
        let group = |last_first: bool| GroupConfig {
            guard: Guard::Address,
            promise: millis(self.promise),
            // Clocks are wrong by up to 3 %, and the kernel looks at them once in a millisecond.
            authority: Duration::from_micros(self.promise * 970_000 / 1030 - 1000),
            order: if last_first {
                servers.iter().rev().copied().collect()
            } else {
                servers.iter().copied().collect()
            },
            failback: Failback::Off,
            with: None,
            apart: GroupSet::EMPTY,
        };
        let config = Config {
            cluster: ClusterId(7),
            me: own,
            quorum,
            links: [LinkClass::Udp].into_iter().collect(),
            timing: Timing {
                heartbeat: millis(HEARTBEAT),
                dead: millis(DEAD),
                longest_promise: millis(self.promise),
                settle: millis(DEAD),
                dispute: millis(self.promise),
                offer: millis(self.promise),
            },
            groups: [group(false), group(true)].into_iter().collect(),
            digest: digest(file),
        };
        let config = Config::new(config).expect("sound settings");
        let absent = lifesign_core::group::GroupId::all().zip(self.addresses);
        let absent = absent.filter(|(_, addresses)| *addresses == 0).map(|(group, _)| group);
        Candidate { config, absent: absent.collect() }
    }
}
