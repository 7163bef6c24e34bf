//! What is promised, in numbers: the quorum, the inequality and the bounds, written anew from the
//! README and not taken from the core.

use lifesign_core::group::{Failback, Guard};

use crate::world::{Micros, Setup, Wiring};

/// A set of members: a bit for each, servers first.
pub(super) type Voters = u32;

/// How long a round trip over a network may take, in microseconds.
const ROUND_TRIP: Micros = 1000;
/// What handing over may take besides the claim, in microseconds.
const HANDOVER: Micros = 5000;
/// What a computed moment may differ by: each division rounds once.
pub(super) const ROUNDING: Micros = 3;

/// The members that a file lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Members {
    /// Those of each server, 0 if it is no node.
    pub(crate) votes: Vec<u8>,
    pub(crate) witnesses: Vec<u8>,
}

impl Members {
    fn has(&self, host: u8) -> bool {
        self.witnesses.contains(&host)
            || self.votes.get(usize::from(host)).is_some_and(|votes| *votes > 0)
    }
}

/// That a server has heard another leave, and has not left itself since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Farewell {
    pub(super) stays: u8,
    pub(super) leaves: u8,
}

/// What all files together say of a group.
#[derive(Clone, Copy, Debug)]
pub(super) struct OfGroup {
    /// Whether a file lacks it, or gives it another name or virtual IP. It may then have any number
    /// in frames.
    pub(super) is_replaced: bool,
    /// Whether any file gives it the guard `fence`, and whether each does.
    pub(super) may_be_fenced: bool,
    pub(super) must_be_fenced: bool,
}

/// The terms of everything that is promised.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    /// How many machines can be nodes, and how many witnesses.
    pub(super) nodes: u8,
    pub(super) witnesses: u8,
    /// Whether half of the servers is enough: they fence the other half, or have a quorum disk,
    /// whose votes the world judges.
    pub(super) is_half_enough: bool,
    /// The members by each file.
    pub(super) memberships: Vec<Members>,
    pub(super) farewells: Vec<Farewell>,
    pub(super) groups: u8,
    pub(super) of_groups: Vec<OfGroup>,
    /// That of the first file.
    pub(super) guard: Guard,
    /// Whether that is `stop`, and the servers have no watchdog.
    pub(super) is_unwatched: bool,
    /// Whether a start can take effect after it was cancelled.
    pub(super) delegates_starts: bool,
    /// Whether a file has other groups, guards or services, so that virtual IPs and services are
    /// judged apart.
    pub(super) has_other_groups: bool,
    /// Whether a machine may have any name, or be a copy of another.
    pub(super) has_mixed_names: bool,
    /// Whether a fence only takes the shared disk from a server.
    pub(super) has_storage_fences: bool,
    /// Whether a quorum disk or the data of a database add to each outage.
    pub(super) has_slow_failover: bool,
    /// Whether the first group has data, and makes way for another or a file was edited. Only the
    /// world knows then whether a replica can be promoted.
    pub(super) may_database_wait: bool,
    /// The servers that any file makes remote for the first group.
    pub(super) remote: Vec<u8>,
    /// Whether a group goes where a replica of the first one is current.
    pub(super) has_readers: bool,
    /// Whether the first group has data.
    pub(super) has_data: bool,
    /// Whether a group runs only on a server that is ready.
    pub(super) requires_ready: bool,
    /// R: the heartbeat.
    pub(super) heartbeat: Micros,
    /// The silence after which a peer is lost, at least and at most.
    pub(super) dead: Micros,
    pub(super) longest_dead: Micros,
    /// How long a start waits for earlier promises by an edited file, at least and at most.
    pub(super) shortest_wait: Micros,
    pub(super) longest_wait: Micros,
    /// `settle` and `dispute` together.
    pub(super) settling: Micros,
    pub(super) offer: Micros,
    /// L: how long a promise lasts.
    pub(super) promise: Micros,
    /// S + 2 W: the budget for stopping, and what a watchdog may take after it.
    pub(super) stop: Micros,
    /// rho of the servers, in millionths.
    pub(super) error: u64,
    /// rho of the witnesses, in millionths.
    pub(super) witness_error: u64,
    /// How long starting and stopping take.
    pub(super) start: Micros,
    /// Groups return to the server they prefer.
    pub(super) returns: bool,
    /// The hold-off before they do.
    pub(super) hold_off: Micros,
    /// There is a link besides serial lines.
    pub(super) has_network: bool,
    /// The witness is a dongle.
    pub(super) has_dongle: bool,
    /// The least time between two pulses, by the dongle's clock, and how long one lasts.
    pub(super) pulses: (Micros, Micros),
    /// How long a server takes from a reset to the start of its process.
    pub(super) boot: Micros,
    /// The round trip over the best link.
    pub(super) round_trip: Micros,
    /// Serial lines carry what is said at a heartbeat in half of its time.
    pub(super) has_room: bool,
    /// Groups have no services.
    pub(super) is_bare: bool,
    /// Which group follows which.
    pub(super) with: Vec<(u8, u8)>,
    /// Which group makes way for which.
    pub(super) apart: Vec<(u8, u8)>,
    /// The place of which group may depend on which.
    pub(super) ties: Vec<(u8, u8)>,
}

impl Terms {
    pub(super) fn new(setup: &Setup) -> Self {
        let has_to_stop = setup.guard == Guard::Stop;
        let line = 2 * (u64::from(setup.nodes) + 1) * 130 * 10_000_000 / setup.baud.max(1);
        let is_fenced = setup.guard == Guard::Fence;
        let group =
            OfGroup { is_replaced: false, may_be_fenced: is_fenced, must_be_fenced: is_fenced };
        Self {
            nodes: setup.servers(),
            witnesses: setup.witnesses + setup.spare_witnesses,
            is_half_enough: setup.fence_delay_ms.is_some() || setup.has_quorum_disk,
            memberships: vec![Members {
                votes: (0..setup.servers()).map(|server| u8::from(server < setup.nodes)).collect(),
                witnesses: (16..16 + setup.witnesses).collect(),
            }],
            farewells: Vec::new(),
            groups: setup.groups,
            of_groups: vec![group; setup.groups.into()],
            guard: setup.guard,
            is_unwatched: has_to_stop && !setup.has_watchdog(),
            delegates_starts: setup.delegates_starts,
            has_other_groups: false,
            has_mixed_names: false,
            has_storage_fences: setup.storage_fence.is_some(),
            has_slow_failover: setup.has_quorum_disk || setup.data.is_some(),
            remote: Vec::from_iter(setup.has_remote.then_some(setup.nodes - 1)),
            may_database_wait: setup.data.is_some()
                && setup.apart.iter().any(|(group, _)| *group == 0),
            has_readers: setup.has_readers,
            has_data: setup.data.is_some(),
            requires_ready: setup.requires_ready,
            heartbeat: setup.heartbeat_ms * 1000,
            dead: setup.dead_ms * 1000,
            longest_dead: setup.dead_ms * 1000,
            shortest_wait: Micros::MAX,
            longest_wait: 0,
            settling: (40 + 15) * setup.heartbeat_ms * 1000,
            offer: 200 * setup.heartbeat_ms * 1000,
            promise: setup.promise_for(setup.promise_ms) * 1000,
            stop: if has_to_stop { setup.spent().as_micros() } else { 0 },
            error: setup.clock_error.into(),
            witness_error: setup.witness_error.into(),
            // Before a promotion, the other replicas are asked for their scores.
            start: setup.start_us + if setup.has_replicas { ROUND_TRIP } else { 0 },
            returns: setup.failback != Failback::Off,
            hold_off: match setup.failback {
                Failback::Off => 0,
                Failback::After(span) => span.as_micros(),
            },
            has_network: setup.links > 0,
            has_dongle: setup.wiring == Some(Wiring::Dongle),
            pulses: (setup.pulse_ms.1 * 1000, setup.pulse_ms.0 * 1000),
            boot: setup.boot_us,
            round_trip: if setup.links > 0 { ROUND_TRIP } else { ROUND_TRIP + 2 * line },
            has_room: setup.has_room_on_lines(),
            is_bare: setup.is_bare,
            with: setup.with.clone(),
            apart: setup.apart.clone(),
            ties: [&setup.with[..], &setup.apart].concat(),
        }
    }

    pub(super) const fn is_dongle(&self, host: u8) -> bool {
        self.has_dongle && host >= self.nodes
    }

    /// Returns how many members there are.
    pub(super) fn members(&self) -> usize {
        usize::from(self.nodes) + usize::from(self.witnesses)
    }

    /// Returns the place of a host in a table of all members, past the end for a stranger.
    pub(super) fn place(&self, host: u8) -> usize {
        if host < self.nodes {
            host.into()
        } else if (16..16 + self.witnesses).contains(&host) {
            usize::from(self.nodes) + usize::from(host - 16)
        } else {
            usize::MAX
        }
    }

    /// Returns the host at a place.
    pub(super) fn host(&self, place: usize) -> u8 {
        let place = u8::try_from(place).unwrap_or(u8::MAX);
        if place < self.nodes { place } else { 16 + (place - self.nodes) }
    }

    /// Returns what the files say of a group. A later number is that of a renamed one.
    pub(super) fn group(&self, group: u8) -> OfGroup {
        let renamed = OfGroup { is_replaced: true, may_be_fenced: true, must_be_fenced: false };
        self.of_groups.get(usize::from(group)).copied().unwrap_or(renamed)
    }

    /// Returns whether any file lists a machine.
    pub(super) fn may_be_member(&self, host: u8) -> bool {
        self.memberships.iter().any(|members| members.has(host))
    }

    /// Returns whether each does.
    pub(super) fn must_be_member(&self, host: u8) -> bool {
        self.memberships.iter().all(|members| members.has(host))
    }

    /// Returns the servers that each file lists.
    pub(super) fn certain_nodes(&self) -> impl Iterator<Item = u8> {
        (0..self.nodes).filter(|host| self.must_be_member(*host))
    }

    /// Returns whether these voters may decide by any file.
    pub(super) fn is_quorum(&self, voters: Voters) -> bool {
        self.memberships.iter().any(|members| {
            self.is_quorum_of(members, voters) || self.has_deciding_vote(members, voters)
        })
    }

    /// Of two nodes without a witness, the one that stays decides alone.
    fn has_deciding_vote(&self, members: &Members, voters: Voters) -> bool {
        members.witnesses.is_empty()
            && members.votes.iter().filter(|votes| **votes > 0).count() == 2
            && self.farewells.iter().any(|Farewell { stays, leaves }| {
                members.has(*stays) && members.has(*leaves) && voters >> stays & 1 == 1
            })
    }

    /// Returns whether they may by each file.
    pub(super) fn is_certain_quorum(&self, voters: Voters) -> bool {
        self.memberships.iter().all(|members| self.is_quorum_of(members, voters))
    }

    /// That takes more than half of the servers' votes, or exactly half with more than half of the
    /// witnesses.
    fn is_quorum_of(&self, Members { votes, witnesses }: &Members, voters: Voters) -> bool {
        let given = (0..).zip(votes).filter(|(server, _)| voters >> server & 1 == 1);
        let (have, all) = (2 * given.map(|(_, votes)| votes).sum::<u8>(), votes.iter().sum());
        let consenting = witnesses.iter().filter(|host| voters >> self.place(**host) & 1 == 1);
        have > all
            || (have == all && (self.is_half_enough || 2 * consenting.count() > witnesses.len()))
    }

    /// Returns what is assumed of the rate of this host's clock, in millionths.
    pub(super) fn error_of(&self, host: u8) -> u64 {
        if host < 16 { self.error } else { self.witness_error }
    }

    /// Returns the longest true time that `span` takes on an honest clock of this host.
    pub(super) fn longest(&self, host: u8, span: Micros) -> Micros {
        span * 1_000_000 / (1_000_000 - self.error_of(host)).max(1)
    }

    /// Returns the most that an honest clock of this host shows of a true span.
    pub(super) fn most_shown(&self, host: u8, span: Micros) -> Micros {
        span + span * self.error_of(host) / 1_000_000
    }

    /// Returns D + S for promises of `promise`: how old the support may be of what is up, on the
    /// holder's clock.
    pub(super) fn authority(&self, promise: Micros) -> Micros {
        let voters =
            if self.witnesses > 0 { self.error.max(self.witness_error) } else { self.error };
        promise * (1_000_000 - self.error) / (1_000_000 + voters)
    }

    fn slowest(&self, span: Micros) -> Micros {
        let error =
            if self.witnesses > 0 { self.error.max(self.witness_error) } else { self.error };
        span * 1_000_000 / (1_000_000 - error).max(1)
    }

    /// Returns the worst time without an answer after a crash of the holder:
    /// `max(L, dead) / (1 - rho) + (servers - 2) * R + 2 * R + round trip`, and what starting
    /// takes.
    pub(super) fn crash(&self) -> Micros {
        let servers = (0..self.nodes).filter(|host| self.may_be_member(*host)).count() as u64;
        let back_off = self.heartbeat * servers.saturating_sub(2);
        let claim = 2 * self.heartbeat;
        self.slowest(self.promise.max(self.longest_dead))
            + back_off
            + claim
            + self.round_trip
            + self.start
    }

    /// Returns the worst time without an answer when a group is moved in good order: 2 * R, and
    /// what stopping and starting take.
    pub(super) fn switchover(&self) -> Micros {
        2 * self.heartbeat + self.round_trip + HANDOVER.max(2 * self.start)
    }

    /// Returns in what true time every group is held again after everything was repaired:
    ///
    /// ```text
    /// (settle + L + 2 * dead + dispute + 2 * claim + offer) / (1 - rho) + S + start + fence
    /// ```
    ///
    /// where a claim that is not answered makes way after 2 L + 4 R, and fence, where the guard
    /// asks for it, is two pulses with the distance between them and a boot.
    ///
    /// A group whose start or stop has failed is tried again after ten
    /// offers, which come on top if one has. A group whose place depends on others settles after
    /// those, so all of this is multiplied by the most groups that settle one after the other.
    pub(super) fn convergence(&self, has_failed: bool) -> Micros {
        let claim = 2 * self.promise + 4 * self.heartbeat;
        let spans = self.settling + self.offer * if has_failed { 11 } else { 1 };
        let promise = self.promise.max(self.longest_wait);
        let waits = spans + promise + 2 * self.longest_dead + 2 * claim + self.hold_off;
        let fence = if self.of_groups.iter().any(|group| group.may_be_fenced) {
            2 * (self.pulses.0 + self.pulses.1) + self.boot
        } else {
            0
        };
        (self.slowest(waits + fence) + self.stop + 2 * self.start) * self.levels()
    }

    /// Returns how long a group is offered.
    pub(super) fn offer(&self) -> Micros {
        self.slowest(self.offer)
    }

    /// Returns how many groups settle one after the other, at most.
    fn levels(&self) -> u64 {
        1 + self.ties.len() as u64
    }

    /// Returns whether the place of `group` depends on other groups.
    pub(super) fn is_placed(&self, group: u8) -> bool {
        self.ties.iter().any(|(one, _)| *one == group)
    }

    /// Returns whether `group` waits for others to stop here before it starts or goes.
    pub(super) fn waits_for_stops(&self, group: u8) -> bool {
        self.ties.iter().any(|(_, other)| *other == group)
    }

    /// Returns how often `group` may be started until it has settled: each time one that decides
    /// its place has, and some more.
    pub(super) fn starts(&self, group: u8) -> u32 {
        let deciding = self.ties.iter().filter(|(one, _)| *one == group);
        deciding.fold(4, |sum, (_, other)| sum + self.starts(*other))
    }

    /// Returns how long nothing may have been broken before a cluster counts as calm: nobody waits
    /// for anything any more.
    pub(super) fn calm(&self) -> Micros {
        self.convergence(false) + self.slowest(2 * self.promise)
    }

    /// Returns the names of `voters`.
    pub(super) fn names(&self, voters: Voters) -> String {
        let places = (0..self.members()).filter(|place| voters >> place & 1 == 1);
        let names: Vec<String> = places.map(|place| self.host(place).to_string()).collect();
        if names.is_empty() { "nobody".into() } else { names.join(", ") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_half_decides_and_a_tie_asks_the_witnesses() {
        let quorum = |nodes, witnesses| Terms::new(&Setup::fast(nodes, witnesses));
        for (terms, voters, expected) in [
            (quorum(2, 1), 0b011, true),
            (quorum(2, 1), 0b101, true),
            (quorum(2, 1), 0b100, false),
            (quorum(2, 1), 0b001, false),
            (quorum(2, 0), 0b01, false),
            (quorum(2, 0), 0b11, true),
            (quorum(3, 0), 0b011, true),
            (quorum(3, 0), 0b001, false),
            (quorum(4, 3), 0b011_0011, true),
            (quorum(4, 3), 0b001_0011, false),
            (quorum(4, 3), 0b111_0001, false),
            (quorum(4, 3), 0b000_0111, true),
        ] {
            assert_eq!(terms.is_quorum(voters), expected, "{voters:b} of {terms:?}");
        }
        let terms = quorum(2, 1);
        assert_eq!([0, 1, 16].map(|host| terms.place(host)), [0, 1, 2]);
        assert_eq!([0, 1, 2].map(|place| terms.host(place)), [0, 1, 16]);
        assert_eq!(terms.place(17), usize::MAX);
    }

    #[test]
    fn any_two_quorums_share_a_voter() {
        for (nodes, witnesses) in [(2, 0), (2, 1), (2, 3), (3, 0), (4, 1), (5, 0)] {
            let terms = Terms::new(&Setup::fast(nodes, witnesses));
            let all = 1 << terms.members();
            let quorums: Vec<Voters> = (0..all).filter(|it| terms.is_quorum(*it)).collect();
            for one in &quorums {
                assert!(quorums.iter().all(|other| one & other != 0), "{one:b} of {terms:?}");
            }
        }
    }

    #[test]
    fn the_inequality_is_the_readme_s() {
        let terms = Terms::new(&Setup::fast(2, 1));
        // 25 ms * 0.99 / 1.01, and 25 ms / 0.99.
        assert_eq!(terms.authority(25_000), 24_504);
        assert_eq!(terms.longest(0, 25_000), 25_252);
        assert_eq!(terms.crash(), 25_252 + 10_000 + 1000 + 100);
        assert_eq!(terms.switchover(), 10_000 + 1000 + 5000);
    }
}
