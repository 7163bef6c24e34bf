//! The files between which a cluster changes: who votes, and which group has which address
//! and which service.

use super::{DONGLE, GROUPS, SECOND_WITNESS, SERVERS, WITNESS};

/// One file.
#[derive(Debug)]
pub struct Shape {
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
    /// After which silence a member is lost, unless it is slower.
    pub dead: u64,
    /// Whether its servers are a fenced pair, if the guard is `fence`.
    pub is_fenced_pair: bool,
    /// How long promises last beyond the time for stopping.
    pub promise: u64,
    /// How many groups, of which nothing is judged, stand between the two.
    pub fillers: u8,
    /// A server that has the address with another number than its own.
    pub moved: Option<(usize, u8)>,
}

const fn file(name: &'static str, servers: &'static [usize], witness: Option<usize>) -> Shape {
    let (addresses, services) = ([0b01, 0b10], [0b01, 0b10]);
    Shape {
        name,
        servers,
        witness,
        has_disk: false,
        addresses,
        services,
        slowness: 1,
        dead: DEAD,
        is_fenced_pair: false,
        promise: PROMISE,
        fillers: 0,
        moved: None,
    }
}

const fn pair(name: &'static str) -> Shape {
    file(name, &[0, 1], Some(WITNESS))
}

const fn crowded(name: &'static str, servers: &'static [usize]) -> Shape {
    Shape { fillers: 30, ..file(name, servers, None) }
}

/// Its sessions outlast its promises, as the manual advises.
const fn fenced_pair(name: &'static str) -> Shape {
    Shape { is_fenced_pair: true, dead: 3 * PROMISE, ..file(name, &[0, 1], None) }
}

const fn disk(name: &'static str) -> Shape {
    Shape { has_disk: true, ..file(name, &[0, 1], None) }
}

/// The first file with a quorum disk. Three more follow it.
pub const WITH_DISK: usize = 22;
/// Two servers alone.
pub const NO_WITNESS: usize = 26;
/// The first of five files at the limit of groups.
pub const CROWDED: usize = 27;
/// Files in which the third host has the address of the second, with a witness and without.
pub const RENAMED: [usize; 2] = [32, 33];
/// A file in which the second server has another address.
pub const RENUMBERED: usize = 34;
/// The first of four files of a fenced pair.
pub const FENCED_PAIR: usize = 35;
/// Three servers whose sessions outlast promises and disputes.
pub const PATIENT: usize = 39;

/// All files.
pub static FILES: [Shape; 40] = [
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
    Shape { addresses: [0b00, 0b11], services: [0b00, 0b11], ..pair("all goes to one group") },
    Shape { addresses: [0b10, 0b01], ..file("both addresses change groups", &[0, 1, 2], None) },
    Shape { addresses: [0b01, 0b00], services: [0b01, 0b00], ..pair("the second group has left") },
    Shape { promise: LONGEST, ..pair("promises are longer") },
    Shape { promise: LONGEST, ..file("three with longer promises", &[0, 1, 2], None) },
    file("the witness has moved", &[0, 1], Some(SECOND_WITNESS)),
    file("four and the moved witness", &[0, 1, 2, 3], Some(SECOND_WITNESS)),
    file("two and a dongle", &[0, 1], Some(DONGLE)),
    Shape { services: [0b10, 0b01], ..pair("both services change groups") },
    Shape {
        services: [0b00, 0b11],
        ..file("a dongle, and a service moves", &[0, 1], Some(DONGLE))
    },
    Shape { slowness: 4, promise: LONGEST, ..pair("slow") },
    Shape { slowness: 4, promise: LONGEST, ..file("slow, with a dongle", &[0, 1], Some(DONGLE)) },
    disk("two and a disk"),
    Shape { promise: LONGEST, ..disk("a disk, and promises are longer") },
    Shape {
        addresses: [0b10, 0b01],
        services: [0b10, 0b01],
        ..disk("a disk, and all changes groups")
    },
    Shape { servers: &[0, 2], ..disk("a disk, and the second was replaced") },
    file("two", &[0, 1], None),
    crowded("32 groups", &[0, 1, 2]),
    Shape { addresses: [0b01, 0b00], services: [0b01, 0b00], ..crowded("31 groups", &[0, 1, 2]) },
    Shape { addresses: [0b10, 0b01], ..crowded("32 groups with other addresses", &[0, 1, 2]) },
    crowded("32 groups on other servers", &[1, 2, 3]),
    Shape { fillers: 29, ..crowded("31 groups without a filler", &[0, 1, 2]) },
    Shape { servers: &[0, 2], moved: Some((2, 1)), ..pair("the second was renamed") },
    Shape { moved: Some((2, 1)), ..file("two, and the second was renamed", &[0, 2], None) },
    Shape { moved: Some((1, 20)), ..pair("the second has another address") },
    fenced_pair("a fenced pair"),
    Shape {
        addresses: [0b10, 0b01],
        ..fenced_pair("a fenced pair, and the addresses change groups")
    },
    Shape {
        services: [0b10, 0b01],
        ..fenced_pair("a fenced pair, and the services change groups")
    },
    Shape {
        addresses: [0b00, 0b11],
        services: [0b00, 0b11],
        ..fenced_pair("a pair with one group")
    },
    Shape { dead: 10 * PROMISE, ..file("three that are patient", &[0, 1, 2], None) },
];

/// How often most send a heartbeat.
pub const HEARTBEAT: u64 = 3;
/// After which silence a member is lost there.
pub const DEAD: u64 = 10;
/// How long most promises last.
const PROMISE: u64 = 20;
/// How long the longest do.
pub const LONGEST: u64 = 50;
/// The `stop_timeout` with the guard `stop`.
pub const STOP_TIME: u64 = 10;
/// What that guard adds to a promise: the stop, its margin, and the watchdog.
pub const ADDED_BY_STOP: u64 = 37;
/// After so much lag a replica is left behind.
pub const LAG_LIMIT: u64 = 50;
/// From so much lag on, a standby serves no readers.
pub const MAX_LAG: u64 = 4 * LAG_LIMIT;

/// A file, and the hosts of it that a person has declared gone, one bit each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Its place among [`FILES`].
    pub file: usize,
    /// The hosts.
    pub gone: u8,
}

impl Settings {
    /// Returns the settings of a file.
    #[must_use]
    pub const fn of(file: usize) -> Self {
        Self { file, gone: 0 }
    }

    /// Returns their file.
    #[must_use]
    pub fn text(self) -> &'static Shape {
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
}
