//! Exhaustive models of the rules of a quorum disk, without the product's code. Each holds with all
//! rules, and breaks without any one of them.

use std::collections::HashSet;
use std::hash::Hash;

/// The rule that is left out, by its name in `lifesign_core::quorum_disk`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Without {
    Nothing,
    V1,
    V2,
    V3,
    V4,
    /// V4: the limit of a gap grows before a read has followed the record of the longer promise.
    V4Recorded,
    V5,
    R1,
    R2,
    /// R2: the wait is that of the own promise alone.
    R2Promise,
    /// R3: a promise is recorded as shorter while the longer one lasts.
    R3,
    R4Marker,
    R4Newest,
    C1,
    C2,
}

/// Returns whether no state that `steps` lead to is `broken`.
fn holds<S: Copy + Eq + Hash>(
    first: S,
    steps: impl Fn(S, &mut Vec<S>),
    broken: impl Fn(&S) -> bool,
) -> bool {
    let (mut seen, mut open, mut next) = (HashSet::from([first]), vec![first], Vec::new());
    while let Some(state) = open.pop() {
        if broken(&state) {
            return false;
        }
        steps(state, &mut next);
        open.extend(next.drain(..).filter(|it| seen.insert(*it)));
    }
    true
}

/// The lengths of a promise, in ticks. A length stands for both sides of the inequality.
const SHORT: u8 = 1;
const LONG: u8 = 2;

/// A record. Its value stands for a token, a floor or an epoch: all are maxima.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Record {
    value: bool,
    promise: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Step {
    #[default]
    Away,
    Writing,
    Landed,
    Ready,
    /// A read is on its way. If it finds the ticket, it gives support for this record.
    Reading(Option<Record>),
    Found(Option<Record>),
}

/// A ticket. Its times are ticks since the answer to the write, since the present read was sent,
/// and since the last good read was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Ticket {
    step: Step,
    written: u8,
    sent: u8,
    seen: u8,
    longest_gap: u8,
    /// The other server's value, once the ticket is ripe.
    known: Option<bool>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Server {
    ticket: Ticket,
    wanted: Record,
    recorded: Record,
    /// For how many more ticks it is supported, and for how many by a long promise.
    support: u8,
    long_support: u8,
    /// Whether it ever was with a raised value.
    has_counted: bool,
}

/// One group. A request takes effect at any moment before its answer, and one that was given up at
/// any moment at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Votes {
    servers: [Server; 2],
    owner: Option<usize>,
    /// How many writes may still land a second time.
    repeats: u8,
    has_missed_a_value: bool,
}

/// What changes in a run besides the tickets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Varies {
    Values,
    Promises,
}

impl Votes {
    fn tick(mut self, without: Without) -> Self {
        for Server { ticket, support, long_support, .. } in &mut self.servers {
            (*support, *long_support) = (support.saturating_sub(1), long_support.saturating_sub(1));
            let is_answered = !matches!(ticket.step, Step::Writing | Step::Landed);
            let is_reading = matches!(ticket.step, Step::Reading(_) | Step::Found(_));
            let older = |ticks: u8, counts: bool| LONG.min(ticks + u8::from(counts));
            if ticket.step != Step::Away {
                ticket.written = older(ticket.written, is_answered || without == Without::V2);
                (ticket.sent, ticket.seen) =
                    (older(ticket.sent, is_reading), older(ticket.seen, true));
            }
        }
        self
    }

    /// Takes the next step of the request of the server `me`.
    fn request(mut self, me: usize, without: Without) -> Self {
        let (other, server) = (self.servers[1 - me], &mut self.servers[me]);
        let (ticket, is_recorded) = (&mut server.ticket, server.wanted == server.recorded);
        match ticket.step {
            Step::Away if is_recorded => {
                (ticket.step, ticket.longest_gap) = (Step::Writing, server.wanted.promise);
                ticket.known = (without == Without::R2).then_some(other.recorded.value);
            }
            Step::Writing => (ticket.step, self.owner) = (Step::Landed, Some(me)),
            Step::Landed => ticket.step = Step::Ready,
            Step::Ready => {
                let is_ripe = ticket.known.is_some()
                    && (without != Without::R2 || ticket.written >= server.wanted.promise);
                let counts = is_ripe && (is_recorded || without == Without::R1);
                ticket.step = Step::Reading(counts.then_some(server.wanted));
            }
            Step::Reading(record) if self.owner == Some(me) || without == Without::V5 => {
                ticket.step = Step::Found(record);
            }
            Step::Found(record) => {
                let is_unrecorded = without == Without::V4Recorded;
                let gap = if is_unrecorded { LONG } else { ticket.longest_gap };
                if ticket.seen >= gap.min(server.wanted.promise) && without != Without::V4 {
                    return self;
                }
                if let Some(Record { value, promise }) = record {
                    let age = if without == Without::V3 { 0 } else { ticket.sent };
                    server.support = server.support.max(promise.saturating_sub(age));
                    if promise == LONG {
                        server.long_support = server.support;
                    }
                    (server.has_counted, ticket.longest_gap) = (value, promise);
                    self.has_missed_a_value |= other.has_counted && ticket.known != Some(true);
                }
                (ticket.step, ticket.seen, ticket.sent) = (Step::Ready, ticket.sent, 0);
            }
            Step::Away | Step::Reading(_) => {}
        }
        self
    }

    /// Reads the records, or writes the own one. Neither overlaps another request.
    fn use_records(self, me: usize, without: Without, next: &mut Vec<Self>) {
        let (theirs, Server { ticket, wanted, recorded, long_support, .. }) =
            (self.servers[1 - me].recorded, self.servers[me]);
        let wait = wanted.promise.max(theirs.promise * u8::from(without != Without::R2Promise));
        if ticket.step == Step::Ready && ticket.known.is_none() && ticket.written >= wait {
            next.push(self.with(me, |it| it.ticket.known = Some(theirs.value)));
        }
        let may_shorten = long_support == 0 || without == Without::R3;
        if matches!(ticket.step, Step::Away | Step::Ready)
            && (wanted.promise >= recorded.promise || may_shorten)
        {
            let longest_gap = ticket.longest_gap.min(wanted.promise);
            next.push(
                self.with(me, |it| (it.recorded, it.ticket.longest_gap) = (wanted, longest_gap)),
            );
        }
    }

    fn with(mut self, me: usize, change: impl FnOnce(&mut Server)) -> Self {
        change(&mut self.servers[me]);
        self
    }

    fn steps(self, (varies, without): (Varies, Without), next: &mut Vec<Self>) {
        next.extend([self.tick(without), Self { owner: None, ..self }]);
        for me in 0..2 {
            let owner = self.owner.filter(|owner| *owner != me);
            next.push(Self { owner, ..self.with(me, |it| it.ticket = Ticket::default()) });
            next.push(self.request(me, without));
            self.use_records(me, without, next);
            next.push(self.with(me, |it| match varies {
                Varies::Values => it.wanted.value = true,
                Varies::Promises => it.wanted.promise = SHORT + LONG - it.wanted.promise,
            }));
            let has_landed = !matches!(self.servers[me].ticket.step, Step::Away | Step::Writing);
            let repeats = self.repeats.checked_sub((without != Without::V1).into());
            if let Some(repeats) = repeats.filter(|_| has_landed) {
                next.push(Self { owner: Some(me), repeats, ..self });
            }
        }
    }
}

fn votes_hold(varies: Varies, without: Without, repeats: u8) -> bool {
    let record = Record { value: false, promise: LONG };
    let server = Server { wanted: record, recorded: record, ..Server::default() };
    holds(
        Votes { servers: [server; 2], owner: None, repeats, has_missed_a_value: false },
        |state, next| state.steps((varies, without), next),
        |state| state.has_missed_a_value || state.servers.iter().all(|it| it.support > 0),
    )
}

#[test]
fn one_server_is_supported_and_knows_the_tokens_and_floors_that_the_other_has_counted() {
    assert!(votes_hold(Varies::Values, Without::Nothing, 1));
    assert!(!votes_hold(Varies::Values, Without::V4, 1));
    for rule in [Without::V1, Without::V2, Without::V3, Without::V5, Without::R1, Without::R2] {
        assert!(!votes_hold(Varies::Values, rule, 0), "{rule:?}");
    }
}

#[test]
fn one_server_is_supported_while_the_length_of_promises_changes() {
    assert!(votes_hold(Varies::Promises, Without::Nothing, 1));
    for rule in [Without::V4Recorded, Without::R1, Without::R2Promise, Without::R3] {
        assert!(!votes_hold(Varies::Promises, rule, 1), "{rule:?}");
    }
}

#[test]
fn two_tickets_that_land_twice_are_beyond_the_rules() {
    assert!(!votes_hold(Varies::Values, Without::Nothing, 2));
}

const TURN: u8 = 3;

/// The ring of one server. A slot has a number and a value; a marker has no value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Ring {
    markers: [u8; TURN as usize],
    records: [(u8, u8); TURN as usize],
    /// The writes that were given up.
    late: [Option<(u8, Option<u8>)>; 2],
    /// The last number that was reserved, whether it is unused, and that of the newest record.
    reserved: u8,
    is_unused: bool,
    newest: u8,
    acknowledged: u8,
}

impl Ring {
    fn read(&self) -> (u8, u8) {
        self.records.into_iter().max().unwrap()
    }

    /// A torn write destroys a slot unless that has the same bytes already.
    fn land(mut self, (number, value): (u8, Option<u8>), is_torn: bool) -> Self {
        let at = usize::from(number % TURN);
        match value.map(|value| (number, value)) {
            None if is_torn && self.markers[at] != number => self.markers[at] = 0,
            None => self.markers[at] = number,
            Some(record) if is_torn && self.records[at] != record => self.records[at] = (0, 0),
            Some(record) => self.records[at] = record,
        }
        self
    }

    fn steps(self, without: Without, next: &mut Vec<Self>) {
        let skips =
            (self.reserved + 1) % TURN == self.newest % TURN && without != Without::R4Newest;
        let (number, newest) = (self.reserved + 1 + u8::from(skips), self.read().0);
        let reserved = self.markers.into_iter().fold(newest, u8::max);
        next.push(Self { reserved, newest, is_unused: false, ..self });
        for (at, write) in self.late.into_iter().enumerate() {
            let mut after = self;
            after.late[at] = None;
            next.extend(write.into_iter().flat_map(|it| [false, true].map(|t| after.land(it, t))));
        }
        // The limit: no write is overtaken by a whole turn.
        let is_overtaken = self.late.iter().flatten().any(|write| number >= write.0 + TURN);
        let mut write = |after: Self, write, answered: Self| {
            next.push(answered.land(write, false));
            next.push(after.land(write, true));
            next.extend(self.late.iter().position(Option::is_none).map(|at| {
                let mut after = after;
                after.late[at] = Some(write);
                after
            }));
        };
        if self.is_unused {
            let (after, own) = (Self { is_unused: false, ..self }, self.reserved);
            for value in self.read().1..=2 {
                write(
                    after,
                    (own, Some(value)),
                    Self { newest: own, acknowledged: value, ..after },
                );
            }
        } else if number <= 2 * TURN && !is_overtaken {
            let answered = Self { reserved: number, is_unused: true, ..self };
            write(self, (number, None), answered);
            next.extend((without == Without::R4Marker).then_some(answered));
        }
    }
}

#[test]
fn late_and_torn_writes_lose_no_acknowledged_record_through_restarts() {
    let ring_holds = |without| {
        let steps = |ring: Ring, next: &mut _| ring.steps(without, next);
        holds(Ring::default(), steps, |ring| ring.read().1 < ring.acknowledged)
    };
    let results = [Without::Nothing, Without::R4Marker, Without::R4Newest].map(ring_holds);
    assert_eq!(results, [true, false, false]);
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Settings {
    #[default]
    Old,
    Accepted,
    New,
}

/// A change that takes an address from the first group to the second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Change {
    settings: [Settings; 2],
    /// Who has the ripe ticket of each group.
    tickets: [Option<usize>; 2],
    is_recorded: bool,
}

impl Change {
    fn answers(&self, me: usize) -> bool {
        match self.settings[me] {
            Settings::Old => self.tickets[0] == Some(me),
            Settings::Accepted => false,
            Settings::New => self.tickets[1] == Some(me) && self.is_recorded,
        }
    }

    fn steps(self, without: Without, next: &mut Vec<Self>) {
        for me in 0..2 {
            let with = |settings| {
                let mut after = self;
                after.settings[me] = settings;
                after
            };
            let has_quorum = self.settings[1 - me] > Settings::Old || without == Without::C1;
            match self.settings[me] {
                Settings::Old => next.push(with(Settings::Accepted)),
                Settings::Accepted => next.extend(has_quorum.then(|| with(Settings::New))),
                Settings::New => next.push(Self { is_recorded: true, ..self }),
            }
            // It starts from a backup, after the disk has learned of the change.
            let tickets = self.tickets.map(|owner| owner.filter(|owner| *owner != me));
            next.extend(self.is_recorded.then(|| Self { tickets, ..with(Settings::Old) }));
            let is_behind = self.is_recorded && self.settings[me] == Settings::Old;
            for group in (0..2).filter(|_| !is_behind || without == Without::C2) {
                let mut after = self;
                after.tickets[group] = Some(me);
                next.push(after);
            }
        }
    }
}

/// A ripe ticket is renewed without a look at the records, so the disk cannot accept a change.
#[test]
fn a_change_of_the_settings_needs_both_servers() {
    let change_holds = |without| {
        let steps = |change: Change, next: &mut _| change.steps(without, next);
        holds(Change::default(), steps, |it| it.answers(0) && it.answers(1))
    };
    let results = [Without::Nothing, Without::C1, Without::C2].map(change_holds);
    assert_eq!(results, [true, false, false]);
}
