//! One prepared disk: which request comes next, and what the disk's vote is after an answer.

use heapless::Vec;

use super::layout::{self, Block, Place, RING_LEN, RINGS, TICKETS};
use super::pulse::{Pulse, State, Watch};
use super::record::{Needed, Record};
use super::ring::{self, Append, Ring};
use super::server::Server;
use super::ticket::Ticket;
use super::{Fault, Request};
use crate::change::Version;
use crate::config::MAX_PROMISE_MILLIS;
use crate::floor::{Entry, GroupName, Purpose};
use crate::frame::{Body, Echo, Flags, Progress, SettingsMessage, Tail, VoterStatus};
use crate::group::{GroupId, GroupSet, MAX_GROUPS, Token};
use crate::node::{BootId, MemberName, NodeSet};
use crate::time::{Duration, Instant};

/// A request, with what has to be remembered until its answer.
#[derive(Clone, Debug, Hash)]
#[expect(clippy::large_enum_variant, reason = "there is one at a time, and no allocator")]
pub(super) enum Step {
    /// A read of the label, the pulses and the tickets. One comes before every other request.
    Look(Look),
    Records,
    Append(u16, Append),
    /// The ticket of a group with its number, and the authority.
    Ticket(GroupId, u64, Duration),
    Pulse(Place, State),
}

impl Step {
    pub(super) fn request(&self) -> Request {
        match *self {
            Self::Look(Look { groups, .. }) => Request::Read(0, TICKETS.saturating_add(groups)),
            Self::Records => Request::Read(RINGS, 2 * RING_LEN),
            Self::Append(block, _) => Request::Write(block),
            Self::Ticket(group, ..) => Request::Write(layout::ticket(group)),
            Self::Pulse(place, _) => Request::Write(place.pulse()),
        }
    }
}

/// How things were when a read of the tickets was sent.
#[derive(Clone, Debug, Hash)]
pub(super) struct Look {
    groups: u16,
    echo: Echo,
    /// The claims that the record covers, each with the group's authority.
    covered: Vec<(GroupId, Token, Duration), MAX_GROUPS>,
}

impl Look {
    pub(super) fn new(area: Option<&Area>, server: &Server<'_>) -> Self {
        let memory = area.and_then(|area| area.memory.as_ref());
        let covered = server.groups().filter_map(|(id, group)| {
            let (want, memory) = (server.engine.want(id)?, memory?);
            let saved = memory.ring.saved().filter(|it| Some(it.version) == server.version())?;
            let is_recorded = saved.promise(id) >= group.promise && saved.token(id) >= want.token;
            let is_new = want.phase.is_held() || want.token > memory.used_token(id);
            (is_recorded && is_new).then_some((id, want.token, group.authority))
        });
        let groups = server.groups().fold(0, |count: u16, _| count.saturating_add(1));
        Self { groups, echo: server.echo(), covered: covered.collect() }
    }

    fn claim(&self, group: GroupId) -> Option<(Token, Duration)> {
        self.covered.iter().find(|it| it.0 == group).map(|it| (it.1, it.2))
    }
}

/// The records of both servers.
#[derive(Clone, Debug, Hash)]
struct Memory {
    ring: Ring,
    needed: Needed,
    /// The own record as earlier starts have left it.
    earlier: Record,
    other: Option<Record>,
    /// The number of the other's record by its pulse, when the records were read.
    announced: Option<u64>,
}

impl Memory {
    /// Returns the largest token that anybody but this start has used with the disk.
    fn used_token(&self, group: GroupId) -> Token {
        self.other.iter().map(|it| it.token(group)).fold(self.earlier.token(group), Token::max)
    }

    fn longest_promise(&self, group: GroupId) -> Duration {
        let own = self.needed.record.promise(group);
        self.other.iter().map(|it| it.promise(group)).fold(own, Duration::max)
    }

    /// Returns the settings of a record that are later than `own`, or others of the same epoch.
    fn other_settings(&self, own: Version) -> Option<Version> {
        let is_other = |it: &Version| it.epoch >= own.epoch && *it != own;
        let earlier = Some(self.earlier.version).filter(|it| it.epoch > own.epoch);
        self.other.as_ref().map(|it| it.version).filter(is_other).or(earlier)
    }

    /// Has the record that is needed follow the server's questions and the other's floors.
    fn follow_floors(&mut self, server: &Server<'_>) {
        let record = &mut self.needed.record;
        for name in server.floor_names() {
            let theirs = self.other.as_ref().and_then(|it| it.floor(name));
            theirs.into_iter().for_each(|floor| record.raise_floor(name, floor, server));
        }
        for Entry { name, floor, purpose } in questions(server) {
            let may_learn = purpose == Purpose::Announcement || record.floor(name).is_some();
            if let Some(floor) = floor.filter(|_| may_learn) {
                record.raise_floor(name, floor, server);
            }
        }
    }

    /// Returns the answer about a floor, unless a higher one has yet to be written.
    fn answer(&self, name: GroupName) -> Option<Entry> {
        let floor = self.ring.saved()?.floor(name);
        let is_saved = floor == self.needed.record.floor(name);
        is_saved.then_some(Entry { name, floor, purpose: Purpose::Answer })
    }
}

fn questions(server: &Server<'_>) -> impl Iterator<Item = Entry> {
    let entries = server.engine.floor_entries(server.echo().sequence).into_iter();
    entries.filter(|entry| entry.purpose != Purpose::Answer)
}

/// A disk with the right label.
#[derive(Clone, Debug, Hash)]
pub(super) struct Area {
    id: BootId,
    place: Place,
    opened: Instant,
    memory: Option<Memory>,
    tickets: [Option<Ticket>; MAX_GROUPS],
    /// The group whose ticket was written last.
    last_ticket: Option<GroupId>,
    /// The groups that the last read has supported.
    supported: GroupSet,
    watch: Watch,
    /// The last own pulse that was answered, with when it was sent.
    pulsed: Option<(State, Instant)>,
    was_pulse_last: bool,
    /// Whether no write has gone well since one has failed.
    pub(super) is_unwritable: bool,
}

impl Area {
    pub(super) const fn new(id: BootId, place: Place, now: Instant) -> Self {
        Self {
            id,
            place,
            opened: now,
            memory: None,
            tickets: [None; MAX_GROUPS],
            last_ticket: None,
            supported: GroupSet::EMPTY,
            watch: Watch::new(now),
            pulsed: None,
            was_pulse_last: false,
            is_unwritable: false,
        }
    }

    pub(super) const fn id(&self) -> BootId {
        self.id
    }

    /// Drops the tickets that are of no use, and works out which record is needed.
    pub(super) fn update(&mut self, server: &Server<'_>, now: Instant) {
        let (has_vote, is_dead) = (self.has_vote(server), self.watch.is_dead(server));
        let Some(memory) = &mut self.memory else { return };
        let mut groups = server.groups();
        for slot in &mut self.tickets {
            let group = groups.next().filter(|_| has_vote);
            let group = group.filter(|(id, _)| is_dead || server.engine.want(*id).is_some());
            let Some((ticket, (id, group))) = slot.as_mut().zip(group) else {
                *slot = None;
                continue;
            };
            ticket.limit_gap(group.authority);
            let token = server.engine.want(id).map(|want| want.token);
            memory.needed.record.raise_token(id, token.unwrap_or_default());
        }
        memory.needed.record.version = server.version().unwrap_or(memory.needed.record.version);
        memory.needed.follow_promises(server.groups().map(|(_, group)| group.promise), now);
        memory.follow_floors(server);
    }

    /// Returns a request other than a look, if one is due. A ticket or a pulse gets `number`.
    pub(super) fn next_step(
        &mut self,
        server: &Server<'_>,
        number: u64,
        now: Instant,
        block: &mut Block,
    ) -> Option<Step> {
        let record = self.memory.as_ref().map_or(0, |memory| memory.ring.newest());
        let state = State::of(server, record, self.supported, self.has_vote(server));
        let boot = server.echo().boot;
        let is_due = self.is_unwritable
            || self.pulsed.is_none_or(|(said, sent)| {
                said != state || now.since(sent) >= server.pulse_interval()
            });
        // On a slow disk a pulse is always due.
        let other = match is_due && !self.was_pulse_last {
            true => None,
            false => self.record_step(server, now, block).or_else(|| {
                let (group, authority) = self.missing_ticket(&state, server)?;
                self.last_ticket = Some(group);
                layout::write(self.id, &(boot, number), block);
                Some(Step::Ticket(group, number, authority))
            }),
        };
        self.was_pulse_last = other.is_none() && is_due;
        other.or_else(|| {
            is_due.then(|| layout::write(self.id, &Pulse { boot, number, state }, block))?;
            Some(Step::Pulse(self.place, state))
        })
    }

    fn record_step(
        &mut self,
        server: &Server<'_>,
        now: Instant,
        block: &mut Block,
    ) -> Option<Step> {
        let announced = self.watch.last().map(|pulse| pulse.state.record);
        let Some(memory) = self.memory.as_mut().filter(|it| it.announced == announced) else {
            return Some(Step::Records);
        };
        let mut tickets = GroupId::all().zip(&self.tickets);
        if tickets.any(|(id, it)| it.is_some_and(|it| it.is_due(memory.longest_promise(id), now))) {
            return Some(Step::Records);
        }
        let own = server.version()?;
        let is_behind = memory.other_settings(own).is_some_and(|it| it.epoch > own.epoch);
        (!is_behind && memory.ring.saved() != Some(&memory.needed.record)).then(|| {
            let (at, append) = memory.ring.append(&memory.needed.record, block);
            Step::Append(at, append)
        })
    }

    /// The groups take turns: on a slow disk, a ticket with a short authority is always missing.
    fn missing_ticket(&self, own: &State, server: &Server<'_>) -> Option<(GroupId, Duration)> {
        let groups = server.groups().zip(&self.tickets).filter(|_| self.has_vote(server));
        let missing = groups.filter(|(_, ticket)| ticket.is_none()).map(|(group, _)| group);
        let due = missing.filter(|(id, _)| self.watch.may_write(*id, (own, self.place), server));
        let next = due.min_by_key(|(id, _)| Some(*id) <= self.last_ticket);
        next.map(|(id, group)| (id, group.authority))
    }

    /// Handles the good answer to a request other than a look, with when it was sent and answered.
    pub(super) fn handle_done(&mut self, step: &Step, blocks: &[Block], times: (Instant, Instant)) {
        self.is_unwritable &= matches!(step.request(), Request::Read(..));
        match (step, &mut self.memory) {
            (Step::Records, _) => self.handle_records(blocks, times),
            (Step::Append(_, append), Some(memory)) => {
                memory.ring.handle_written(*append, &memory.needed.record);
            }
            (&Step::Ticket(group, number, authority), _) => {
                if let Some(slot) = self.tickets.get_mut(group.index()) {
                    *slot = Some(Ticket::new(number, authority, times));
                }
            }
            (&Step::Pulse(_, state), _) => self.pulsed = Some((state, times.0)),
            (Step::Look(_) | Step::Append(..), _) => {}
        }
    }

    fn handle_records(&mut self, blocks: &[Block], (sent, answered): (Instant, Instant)) {
        let memory = self.memory.get_or_insert_with(|| {
            let (ring, earlier) = Ring::load(self.id, self.place, blocks);
            let needed = Needed::new(earlier.clone(), answered);
            Memory { ring, needed, earlier, other: None, announced: None }
        });
        memory.other = ring::newest(self.id, self.place.other(), blocks).map(|(_, record)| record);
        memory.announced = self.watch.last().map(|pulse| pulse.state.record);
        for (group, ticket) in GroupId::all().zip(&mut self.tickets) {
            ticket.iter_mut().for_each(|it| it.handle_records(memory.longest_promise(group), sent));
        }
    }

    /// Handles the `blocks` of a look, with when it was sent and answered.
    pub(super) fn handle_look(
        &mut self,
        look: &Look,
        blocks: &[Block],
        server: &Server<'_>,
        times: (Instant, Instant),
    ) {
        let (id, pulse) = (self.id, self.place.other().pulse());
        self.watch.handle_read(layout::read(id, blocks, pulse), server, times);
        self.supported = GroupSet::EMPTY;
        for (group, slot) in GroupId::all().zip(&mut self.tickets) {
            let content = || layout::read(id, blocks, layout::ticket(group));
            let own = slot.filter(|ticket| content() == Some((look.echo.boot, ticket.number)));
            let authority = look.claim(group).map(|(_, authority)| authority);
            *slot = own.and_then(|ticket| ticket.found(authority, times));
            if authority.is_some() && slot.is_some_and(|ticket| ticket.is_ripe()) {
                self.supported.insert(group);
            }
        }
    }

    /// Returns the parts of the witness's frame after a look, unless the witness is silent.
    pub(super) fn vote(
        &self,
        look: &Look,
        server: &Server<'_>,
    ) -> Option<(Body, SettingsMessage, Tail)> {
        let (memory, own, me) = (self.memory.as_ref()?, server.version()?, look.echo.node);
        // The engine would echo a frame that is not fresh, and so tell its peer of a vote.
        server.engine.member().sequence.sent(&look.echo).filter(|_| !self.is_unwritable)?;
        // The other server may have ended a change, and died before this one heard of that.
        let version = self.has_vote(server).then(|| memory.other_settings(own).unwrap_or(own))?;
        let pulse = self.watch.living(server);
        let theirs = pulse.map(|it| it.state.supported).unwrap_or_default();
        let status = |(group, _)| match look.claim(group).filter(|_| self.supported.contains(group))
        {
            Some((token, _)) => VoterStatus { group, to: Some(me), token },
            None => {
                let to = theirs.contains(group).then_some(server.other);
                VoterStatus { group, to, token: memory.used_token(group) }
            }
        };
        let peer = server.peer().filter(|_| pulse.is_some());
        let mut wants = peer.into_iter().flat_map(|peer| &peer.body.wants);
        let is_ready = self.supported.covers(server.held())
            && wants.all(|want| !want.phase.is_held() || theirs.contains(want.group));
        let other = pulse.map(|it| Echo { node: server.other, boot: it.boot, ..look.echo });
        let body = Body {
            flags: if is_ready { Flags::SPEAKS_2 } else { Flags::SPEAKS_2.with(Flags::BOOTING) },
            digest: version.digest,
            longest_promise_ms: u32::try_from(MAX_PROMISE_MILLIS).unwrap_or(u32::MAX),
            favours: NodeSet::EMPTY.with(me).with(server.other),
            echoes: [look.echo].into_iter().chain(other).collect(),
            words: server.groups().map(status).collect(),
            ..Body::default()
        };
        let settings = SettingsMessage {
            name: MemberName::of(server.witness, ""),
            progress: Progress::OF_A_DISK,
            epoch: version.epoch,
            next: None,
            lock: None,
            locked: None,
        };
        let floors = questions(server).filter_map(|it| memory.answer(it.name)).collect();
        Some((body, settings, Tail { extension: None, floors }))
    }

    pub(super) fn wanted_by_other(&self, server: &Server<'_>) -> Option<GroupSet> {
        self.watch.living(server).map(|pulse| pulse.state.wanted)
    }

    pub(super) fn fault(&self, server: &Server<'_>, now: Instant) -> Option<Fault> {
        // Servers that start together write their records soon.
        let is_patient = now.since(self.opened) < server.engine.config().timing.settle.times(2);
        let refusal = self.refusal(server).filter(|_| !is_patient);
        let unused = self.watch.is_missing(server).then_some(Fault::UnusedBy(server.other));
        self.is_unwritable.then_some(Fault::Unwritable).or(refusal).or(unused)
    }

    fn has_vote(&self, server: &Server<'_>) -> bool {
        self.memory.is_some() && server.version().is_some() && self.refusal(server).is_none()
    }

    /// Returns what rule C2 has against the server.
    fn refusal(&self, server: &Server<'_>) -> Option<Fault> {
        let memory = self.memory.as_ref()?;
        if memory.other.is_none() {
            Some(Fault::Unmet(server.other))
        } else if self.watch.is_elsewhere() {
            Some(Fault::OtherDisk(server.other))
        } else {
            let other = memory.other_settings(server.version()?);
            other.filter(|it| !server.counts_next(*it)).map(Fault::OtherSettings)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::layout::CONTENT_LEN;
    use super::*;

    #[test]
    fn a_ticket_waits_for_the_longer_promise_that_the_read_of_the_records_shows() {
        let (id, at) = (BootId::new(1), |millis| Instant::ZERO + Duration::from_millis(millis));
        let mut theirs = Needed::new(Record::default(), at(0));
        theirs.follow_promises([Duration::from_millis(50)].into_iter(), at(0));
        let mut blocks = [[0; CONTENT_LEN]; 2 * RING_LEN as usize];
        layout::write(id, &(1_u64, theirs.record), blocks.last_mut().unwrap());
        let mut area = Area::new(id, Place::First, at(0));
        area.tickets[0] = Some(Ticket::new(1, Duration::from_millis(18), (at(0), at(10))));
        let is_ripe = [59, 60].map(|sent| {
            area.handle_records(&blocks, (at(sent), at(70)));
            area.tickets[0].unwrap().is_ripe()
        });
        assert_eq!(is_ripe, [false, true]);
    }
}
