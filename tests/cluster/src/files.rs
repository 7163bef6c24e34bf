//! Files of settings between which a cluster changes: who votes, and which group has which address
//! and which service.

use lifesign_core::change::{Digest, Version};
use lifesign_core::config::{Config, Timing};
use lifesign_core::engine::Candidate;
use lifesign_core::frame::LinkClass;
use lifesign_core::group::{Failback, GroupConfig, GroupId, GroupSet, Guard, MAX_GROUPS};
use lifesign_core::node::{ClusterId, MAX_LINKS, MemberName, NodeId, NodeSet};
use lifesign_core::quorum::{Module, Quorum};
use lifesign_core::time::Duration;
use lifesign_node::reload;

use super::{DONGLE, GROUPS, SECOND_WITNESS, SERVERS, WITNESS};

/// One file.
#[derive(Debug)]
pub struct File {
    /// What it is, in a few words.
    pub name: &'static str,
    /// The hosts that are servers, in the order of the file.
    pub servers: &'static [usize],
    /// The host that is the witness.
    pub witness: Option<usize>,
    /// Whether the quorum disk is the witness.
    pub has_disk: bool,
    /// The addresses of each group, one bit each.
    pub addresses: [u8; GROUPS],
    /// Its services, likewise.
    pub services: [u8; GROUPS],
    /// How many times slower than most it is.
    pub slowness: u64,
    /// How long promises last beyond the time for stopping, in milliseconds.
    pub promise: u64,
}

impl File {
    const fn has_witness(&self) -> bool {
        self.witness.is_some() || self.has_disk
    }
}

const fn file(name: &'static str, servers: &'static [usize], witness: Option<usize>) -> File {
    let (addresses, services) = ([0b01, 0b10], [0b01, 0b10]);
    File {
        name,
        servers,
        witness,
        has_disk: false,
        addresses,
        services,
        slowness: 1,
        promise: PROMISE,
    }
}

const fn pair(name: &'static str) -> File {
    file(name, &[0, 1], Some(WITNESS))
}

const fn disk(name: &'static str) -> File {
    File { has_disk: true, ..file(name, &[0, 1], None) }
}

/// The first file with a quorum disk. All later ones have one.
pub const WITH_DISK: usize = 22;

/// All files.
pub static FILES: [File; 26] = [
    pair("two and a witness"),
    file("three", &[0, 1, 2], None),
    file("four", &[0, 1, 2, 3], None),
    file("three and a witness", &[0, 1, 2], Some(WITNESS)),
    file("four and a witness", &[0, 1, 2, 3], Some(WITNESS)),
    file("the first has left", &[1, 2], Some(WITNESS)),
    file("three in another order", &[2, 0, 1], None),
    file("the second was replaced", &[0, 2], Some(WITNESS)),
    file("four in another order, and a witness", &[3, 2, 0, 1], Some(WITNESS)),
    file("one", &[0], None),
    File { addresses: [0b00, 0b11], services: [0b00, 0b11], ..pair("all goes to one group") },
    File { addresses: [0b10, 0b01], ..file("both addresses change groups", &[0, 1, 2], None) },
    File { addresses: [0b01, 0b00], services: [0b01, 0b00], ..pair("the second group has left") },
    File { promise: LONGEST, ..pair("promises are longer") },
    File { promise: LONGEST, ..file("three with longer promises", &[0, 1, 2], None) },
    file("the witness has moved", &[0, 1], Some(SECOND_WITNESS)),
    file("four and the moved witness", &[0, 1, 2, 3], Some(SECOND_WITNESS)),
    file("two and a dongle", &[0, 1], Some(DONGLE)),
    File { services: [0b10, 0b01], ..pair("both services change groups") },
    File { services: [0b00, 0b11], ..file("a dongle, and a service moves", &[0, 1], Some(DONGLE)) },
    File { slowness: 4, promise: LONGEST, ..pair("slow") },
    File { slowness: 4, promise: LONGEST, ..file("slow, with a dongle", &[0, 1], Some(DONGLE)) },
    disk("two and a disk"),
    File { promise: LONGEST, ..disk("a disk, and promises are longer") },
    File {
        addresses: [0b10, 0b01],
        services: [0b10, 0b01],
        ..disk("a disk, and all changes groups")
    },
    File { servers: &[0, 2], ..disk("a disk, and the second was replaced") },
];

/// How often most send a heartbeat, in milliseconds.
pub const HEARTBEAT: u64 = 3;
/// After which silence a member is lost there.
pub const DEAD: u64 = 10;
/// How long most promises last.
const PROMISE: u64 = 20;
/// How long the longest do.
pub const LONGEST: u64 = 50;
/// With the guard `stop`, a watchdog resets a server whose services outlast its authority so long.
pub const STOP_TIME: u64 = 10;

/// The cluster.
pub const CLUSTER: ClusterId = ClusterId(7);

/// A file, and the hosts of it that a person has declared gone, one bit each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Its place among [`FILES`].
    pub file: usize,
    /// The hosts.
    pub gone: u8,
}

/// Returns the number that every witness has.
///
/// # Panics
/// Never.
#[must_use]
pub const fn witness_id() -> NodeId {
    NodeId::witness(0).expect("a first witness")
}

/// Returns the name of a host in frames.
#[must_use]
pub fn name(host: usize) -> MemberName {
    match host < SERVERS {
        true => MemberName([u8::try_from(host + 1).unwrap_or(0); 4]),
        false => MemberName::of(witness_id(), ""),
    }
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
        if host >= SERVERS {
            return witness_id();
        }
        let at = self.0.iter().position(|known| *known == host).unwrap_or_else(|| {
            self.0.push(host);
            self.0.len() - 1
        });
        NodeId::at(at).expect("a few hosts")
    }

    /// Returns the host that is the server with this number.
    #[must_use]
    pub fn host(&self, server: NodeId) -> usize {
        self.0[server.index()]
    }

    /// Returns whether the others mean somebody else by these numbers. While settings have never
    /// changed, they may speak version 1, which has the places in the file.
    #[must_use]
    pub fn contradict(&self, version: Version) -> bool {
        let file = Settings::with(version.digest).filter(|_| version.epoch == 0);
        file.is_some_and(|file| !self.0.starts_with(file.text().servers))
    }

    /// Returns which host has which number and name, `me` apart.
    #[must_use]
    pub fn names(&self, me: usize) -> Vec<(NodeId, MemberName)> {
        let mut numbers = self.clone();
        let hosts = self.0.iter().copied().chain([WITNESS]).filter(|host| *host != me);
        hosts.map(|host| (numbers.of(host), name(host))).collect()
    }
}

impl Settings {
    /// Returns the settings of a file.
    #[must_use]
    pub const fn of(file: usize) -> Self {
        Self { file, gone: 0 }
    }

    /// Returns the settings with this digest.
    #[must_use]
    pub fn with([file, gone, ..]: Digest) -> Option<Self> {
        Some(Self { file: usize::from(file).checked_sub(1)?, gone })
    }

    /// Returns their digest.
    #[must_use]
    pub fn digest(self) -> Digest {
        [u8::try_from(self.file + 1).unwrap_or(0), self.gone, 0, 0]
    }

    /// Returns their file.
    #[must_use]
    pub fn text(self) -> &'static File {
        &FILES[self.file]
    }

    /// Returns the hosts that are members and not gone.
    pub fn members(self) -> impl Iterator<Item = usize> {
        let all = self.text().servers.iter().copied().chain(self.text().witness);
        all.filter(move |host| self.gone >> host & 1 == 0)
    }

    /// Returns whether the hosts that are `meant` are a quorum.
    pub fn is_quorum(self, is_meant: impl Fn(usize) -> bool) -> bool {
        let servers = || self.members().filter(|host| *host < SERVERS);
        let votes = 2 * servers().filter(|host| is_meant(*host)).count();
        votes + usize::from(self.text().witness.is_some_and(&is_meant)) > servers().count()
    }

    /// Returns how they differ from those `in_force`.
    #[must_use]
    pub fn compared(self, in_force: Self, numbers: &mut Numbers) -> reload::File {
        let (mut file, old, new) = (reload::File::default(), in_force.text(), self.text());
        (file.digest, file.id) =
            (u32::from_le_bytes(self.digest()), (self.file as u64).to_le_bytes());
        file.plain = file.digest;
        let gone = (0..=DONGLE).filter(|host| self.gone >> host & 1 == 1);
        file.terms.gone = gone.map(|host| numbers.of(host)).collect();
        let is_other = (old.witness, old.has_disk) != (new.witness, new.has_disk);
        if old.has_witness() && new.has_witness() && is_other {
            file.terms.replaced.insert(witness_id());
        }
        let groups = GroupId::all().zip(old.services.into_iter().zip(new.services));
        file.terms.restarted = groups.filter(|(_, (old, new))| old != new).map(|it| it.0).collect();
        file
    }

    /// Returns them for a server that gives the members these numbers. A server that is no member
    /// has no vote, and may hold nothing.
    ///
    /// # Panics
    /// If the file is not sound.
    #[must_use]
    pub fn candidate(
        self,
        guard: Guard,
        me: usize,
        numbers: &mut Numbers,
    ) -> Candidate<MAX_GROUPS, MAX_LINKS> {
        let (file, millis) = (self.text(), Duration::from_millis);
        let quorum = self.quorum(me, numbers);
        let servers = self.members().filter(|host| *host < SERVERS);
        let servers: Vec<NodeId> = servers.map(|host| numbers.of(host)).collect();
        let promise = millis(file.promise + if guard == Guard::Stop { STOP_TIME + 2 } else { 0 });
        let group = |order| GroupConfig {
            guard,
            promise,
            // Clocks are wrong by up to 3 %, and the kernel looks at them once in a millisecond.
            authority: Duration::from_micros(file.promise * 970_000 / 1030 - 1000),
            order,
            failback: Failback::Off,
            with: None,
            apart: GroupSet::EMPTY,
        };
        let orders = [servers.iter().copied().collect(), servers.iter().rev().copied().collect()];
        let wire = (file.witness == Some(DONGLE)).then_some(LinkClass::Serial);
        let config = Config {
            cluster: CLUSTER,
            me: numbers.of(me),
            quorum,
            links: [LinkClass::Udp].into_iter().chain(wire).collect(),
            timing: Timing {
                heartbeat: millis(HEARTBEAT * file.slowness),
                dead: millis(DEAD * file.slowness),
                longest_promise: promise,
                settle: millis(DEAD * file.slowness),
                dispute: promise,
                offer: promise,
            },
            groups: orders.into_iter().map(group).collect(),
            digest: u32::from_le_bytes(self.digest()),
        };
        let absent = GroupId::all().zip(file.addresses).filter(|(_, addresses)| *addresses == 0);
        Candidate {
            config: Config::new(config).expect("sound settings"),
            absent: absent.map(|it| it.0).collect(),
        }
    }

    fn quorum(self, me: usize, numbers: &mut Numbers) -> Quorum {
        let (file, mut votes) = (self.text(), [0; SERVERS]);
        let known: NodeSet = file.servers.iter().chain([&me]).map(|it| numbers.of(*it)).collect();
        self.members().filter(|it| *it < SERVERS).for_each(|it| votes[numbers.of(it).index()] = 1);
        let (modules, witnesses) = ([Module::Majority, Module::Witness], file.has_witness());
        let quorum = Quorum::new(&votes, witnesses.into(), &modules[..=witnesses.into()], false);
        quorum.expect("a sound quorum").without(NodeSet::first(SERVERS).difference(known))
    }
}
