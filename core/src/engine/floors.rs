//! What claimant and holder of a replicated group do about its [floor](crate::floor).

use heapless::Vec;
use serde::{Deserialize, Serialize};

use super::{Engine, Event, Obstacle};
use crate::change::Next;
use crate::floor::{Entries, Entry, Floors, GroupName, Mark, Purpose, Revision};
use crate::group::{GroupId, GroupSet, MAX_GROUPS, Role};
use crate::member::AcceptedFrame;
use crate::node::{NodeId, NodeSet};
use crate::peer::Accepted;
use crate::time::Instant;

/// By what right the replica on this server may be promoted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Right {
    /// It has none.
    #[default]
    None,
    /// It has this stamp.
    Stamp(Mark),
    /// No holder has stamped anybody, so voters without a floor are no obstacle. A floor above this
    /// one would show that one has.
    Founding(Mark),
    /// A person accepts the loss of data.
    Forced,
}

impl Right {
    fn reaches(self, floor: Mark) -> bool {
        self == Self::Forced || self.mark() >= Some(floor)
    }

    const fn mark(self) -> Option<Mark> {
        match self {
            Self::Stamp(mark) | Self::Founding(mark) => Some(mark),
            Self::None | Self::Forced => None,
        }
    }
}

/// What an engine has to know of a replicated group. Begin with `default()` and set the fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Replicated {
    /// Under which voters keep its floor.
    pub name: GroupName,
    /// Whether voters of earlier releases count for nothing. Else they agree to any floor.
    pub is_strict: bool,
    /// That of the replica here.
    pub right: Right,
    /// The servers to which this one may hand the group over.
    pub successors: NodeSet,
    /// Those of them that may be cut off unnoticed. They get the group only if they ask for it.
    pub unproved: NodeSet,
}

/// What the caller tells an engine about floors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum FloorInput {
    /// Whether a group is replicated, and how.
    Group(GroupId, Option<Replicated>),
    /// The holder of a group wants a quorum to save this floor.
    Raise(GroupId, Mark),
    /// This revision of the own floors is saved.
    Saved(Revision),
}

/// What this server knows of the floor of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct GroupFloor {
    group: GroupId,
    replicated: Replicated,
    highest: Mark,
    answers: Answers,
    /// Whether this server has started the group, and nobody else can have done so since.
    is_leading: bool,
    /// The floor that it has raised meanwhile, and whether a quorum has saved that.
    raised: Option<(Mark, bool)>,
}

/// The voters by what they have said of a floor in their present sessions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Answers {
    all: NodeSet,
    /// They have no floor.
    blank: NodeSet,
    /// They have the highest one.
    level: NodeSet,
    /// They have told a floor together with their promise, and have so told the raised one.
    promising: NodeSet,
    confirming: NodeSet,
    /// They have answered after they had accepted this change of the settings.
    accepting: (Option<Next>, NodeSet),
}

impl Answers {
    fn forget(&mut self, voter: NodeId) {
        let Self { all, blank, level, promising, confirming, accepting: (_, accepting) } = self;
        for voters in [all, blank, level, promising, confirming, accepting] {
            voters.remove(voter);
        }
    }
}

impl GroupFloor {
    /// Returns what the engine was told last.
    #[must_use]
    pub const fn replicated(&self) -> Replicated {
        self.replicated
    }

    /// Returns the highest floor of which this server has heard.
    #[must_use]
    pub const fn highest(&self) -> Mark {
        self.highest
    }

    /// Returns whether this server may make marks.
    #[must_use]
    pub const fn is_leading(&self) -> bool {
        self.is_leading
    }

    /// Returns the floor that it has raised last, once a quorum has saved that.
    #[must_use]
    pub fn confirmed(&self) -> Option<Mark> {
        self.raised.and_then(|(floor, is_confirmed)| is_confirmed.then_some(floor))
    }

    /// Returns whether the floor is higher than was known.
    fn learn(&mut self, floor: Option<Mark>) -> bool {
        let Some(floor) = floor.filter(|floor| *floor > self.highest) else { return false };
        (self.highest, self.answers.level) = (floor, NodeSet::EMPTY);
        true
    }
}

/// The replicated groups of an engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct GroupFloors<const GROUPS: usize> {
    all: Vec<GroupFloor, GROUPS>,
    /// What the caller was last asked to save.
    saving: Option<Revision>,
    has_news: bool,
}

/// What the snapshot of an engine leaves out of floors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FloorSnapshot<const GROUPS: usize = MAX_GROUPS>(Floors<GROUPS>, GroupFloors<GROUPS>);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Keeps floors from now on, beginning with those on the disk. Call this right after the start.
    pub fn keep_floors(&mut self, saved: impl IntoIterator<Item = (GroupName, Mark)>) {
        self.member.floors.keep(saved);
    }

    /// Handles what the caller has to say about floors.
    pub fn handle_floor(&mut self, input: FloorInput, now: Instant) {
        self.check_authority(now);
        match input {
            FloorInput::Group(group, replicated) => self.set_replicated(group, replicated),
            FloorInput::Raise(group, floor) => self.raise_floor(group, floor),
            FloorInput::Saved(revision) => {
                self.member.floors.handle_saved(revision);
                self.schedule.record_news();
            }
        }
        self.decide();
    }

    /// Returns what is known of the floor of `group`, if it is replicated.
    #[must_use]
    pub fn floor(&self, group: GroupId) -> Option<&GroupFloor> {
        self.floors.all.iter().find(|it| it.group == group)
    }

    /// Returns the living voters that keep floors, and have not said that they have that of
    /// `group`.
    #[must_use]
    pub fn voters_below_floor(&self, group: GroupId) -> NodeSet {
        let level = self.floor(group).map(|it| it.answers.level).unwrap_or_default();
        let voters = self.member.peers.alive().intersection(self.config.quorum.members());
        voters.difference(level).difference(self.member.without_floors(self.now))
    }

    /// Returns what the snapshot of this engine leaves out of floors.
    #[must_use]
    pub fn floor_snapshot(&self) -> FloorSnapshot<GROUPS> {
        FloorSnapshot(self.member.floors.clone(), self.floors.clone())
    }

    /// Returns an engine that was restored from a snapshot with its `floors`.
    #[must_use]
    pub fn with_floors(mut self, floors: FloorSnapshot<GROUPS>) -> Self {
        FloorSnapshot(self.member.floors, self.floors) = floors;
        self
    }

    fn floor_mut(&mut self, group: GroupId) -> Option<&mut GroupFloor> {
        self.floors.all.iter_mut().find(|it| it.group == group)
    }

    fn set_replicated(&mut self, group: GroupId, replicated: Option<Replicated>) {
        let name = replicated.map(|it| it.name);
        self.floors.all.retain(|it| it.group != group || Some(it.replicated.name) == name);
        let Some(replicated) = replicated else { return };
        // Tokens begin anew for a group that gets another number, and marks must not.
        let used = replicated.right.mark().unwrap_or_default().token;
        self.with(group, |state| state.largest = state.largest.max(used));
        if let Some(state) = self.floor_mut(group) {
            state.replicated = replicated;
            return;
        }
        let _room = self.floors.all.push(GroupFloor {
            group,
            replicated,
            highest: self.member.floors.get(replicated.name).unwrap_or_default(),
            answers: Answers::default(),
            is_leading: false,
            raised: None,
        });
    }

    fn raise_floor(&mut self, group: GroupId, floor: Mark) {
        let Some(state) = self.floor_mut(group).filter(|it| it.is_leading) else { return };
        (state.raised, state.answers.confirming) = (Some((floor, false)), NodeSet::EMPTY);
        state.learn(Some(floor));
        let (name, highest) = (state.replicated.name, state.highest);
        self.member.floors.raise(name, highest);
    }

    /// Notes that this server has another role for `group`.
    pub(super) fn record_role(&mut self, group: GroupId, role: Role) {
        let Some(state) = self.floor_mut(group) else { return };
        match role {
            Role::Claiming(_) => state.answers = Answers::default(),
            Role::Starting(_) => state.is_leading = true,
            Role::Idle => (state.is_leading, state.raised) = (false, None),
            Role::Holding { .. } | Role::Stopping(_) | Role::Stuck(_) => {}
        }
    }

    /// Makes no more marks for a group that stops without authority. Voters may support it again
    /// after another server has held the group.
    pub(super) fn end_lead(&mut self, group: GroupId) {
        let is_over = self.floor(group).is_some_and(|it| it.is_leading)
            && self.group(group).is_some_and(|it| !it.role.needs_authority())
            && !self.has_authority(group);
        if let Some(state) = self.floor_mut(group).filter(|_| is_over) {
            (state.is_leading, state.raised) = (false, None);
            self.floors.has_news = true;
        }
    }

    /// Takes in the floors of an accepted frame, which supports the claims of `promised` groups.
    pub(super) fn record_floors(
        &mut self,
        AcceptedFrame { from, accepted, .. }: AcceptedFrame,
        entries: &[Entry],
        promised: GroupSet,
    ) {
        if self.member.floors.hear(entries) {
            self.schedule.record_news();
        }
        for state in &mut self.floors.all {
            if accepted == Accepted::Opened {
                state.answers.forget(from);
                // It may have lost its disk, with a floor above those that were told so far.
                state.answers.accepting.1 = NodeSet::EMPTY;
            }
            let entry = entries.iter().find(|it| it.name == state.replicated.name);
            let Some(&Entry { floor, .. }) = entry else { continue };
            self.floors.has_news |= state.learn(floor);
            let (answers, next) = (&mut state.answers, self.member.change.next());
            let has_promise = promised.contains(state.group);
            let is_raised = state.raised.is_some_and(|(raised, _)| floor >= Some(raised));
            if answers.accepting.0 != next {
                answers.accepting = (next, NodeSet::EMPTY);
            }
            for (voters, is_in) in [
                (&mut answers.all, true),
                (&mut answers.blank, floor.is_none()),
                (&mut answers.level, floor == Some(state.highest)),
                (&mut answers.promising, has_promise && floor.is_some()),
                (&mut answers.confirming, has_promise && is_raised),
                (&mut answers.accepting.1, self.member.has_accepted(from)),
            ] {
                *voters = if is_in { voters.with(from) } else { voters.without(from) };
            }
        }
    }

    /// Notes when a quorum has saved the floor that this server has raised.
    pub(super) fn consider_floor(&mut self, group: GroupId) {
        let Some(state) = self.floor(group) else { return };
        let Some((floor, false)) = state.raised else { return };
        let voters = state.answers.confirming.union(self.excused(state)).with(self.config.me);
        let is_confirmed = self.member.floors.unsaved().is_none()
            && self.has_authority(group)
            && self.is_joint_quorum(voters.intersection(self.supporters(group)));
        if let Some(state) = self.floor_mut(group).filter(|_| is_confirmed) {
            state.raised = Some((floor, true));
            self.floors.has_news = true;
        }
    }

    /// Returns whether the replica of `group` may lack acknowledged writes.
    pub(super) fn is_stale(&self, group: GroupId) -> bool {
        self.floor(group).is_some_and(|it| !it.replicated.right.reaches(it.highest))
    }

    /// Returns what a claim with authority lacks to be certain that there is no higher floor.
    pub(super) fn floor_obstacle(&self, group: GroupId) -> Option<Obstacle> {
        let (state, me) = (self.floor(group)?, self.config.me);
        let own = self.member.floors.get(state.replicated.name).map(|_| me);
        let voters = own.into_iter().fold(state.answers.promising, NodeSet::with);
        let voters = voters.union(self.excused(state)).intersection(self.supporters(group));
        let members = self.config.quorum.members().difference(self.gone());
        let answered = state.answers.all.union(self.member.without_floors(self.now)).with(me);
        let have_living_answered = answered.covers(members.intersection(self.member.peers.alive()));
        let is_known = match state.replicated.right {
            _ if self.is_joint_quorum(voters) => true,
            Right::Founding(_) | Right::Forced => have_living_answered,
            Right::Stamp(_) | Right::None => false,
        };
        (!is_known).then_some(Obstacle::FloorUnknown(members.difference(voters)))
    }

    /// Returns whether this server, if it holds `group`, may hand it over to `server`.
    pub(super) fn may_succeed(&self, group: GroupId, server: NodeId) -> bool {
        self.floor(group)
            .is_none_or(|it| !it.is_leading || it.replicated.successors.contains(server))
    }

    /// Returns the servers to which `group` is not offered. A holder that cannot go on serving has
    /// nothing to lose by trying.
    pub(super) fn unproved(&self, group: GroupId) -> NodeSet {
        let serves = || !self.leaving && self.is_fit(group);
        let state = self.floor(group).filter(|_| serves());
        state.map(|it| it.replicated.unproved).unwrap_or_default()
    }

    /// Returns those of the voters that have `accepted` a change which have all floors.
    pub(super) fn with_all_floors(&self, accepted: NodeSet) -> NodeSet {
        let (floors, earlier) = (&self.member.floors, self.member.without_floors(self.now));
        self.floors.all.iter().fold(accepted, |voters, state| {
            let is_level =
                floors.unsaved().is_none() && floors.get(state.replicated.name).is_some();
            let (answered, level) = (self.answered_in_change(state), state.answers.level);
            let all_answered = self.config.quorum.is_met_by(answered.union(earlier));
            let harmless = match self.is_settled_in_change(state) {
                _ if state.highest == Mark::default() && all_answered => answered,
                true if is_level => level.with(self.config.me),
                true => level,
                false => NodeSet::EMPTY,
            };
            voters.intersection(harmless.intersection(answered).union(earlier))
        })
    }

    /// Returns the living voters that have answered after they had accepted the present change.
    fn answered_in_change(&self, state: &GroupFloor) -> NodeSet {
        let (change, answered) = state.answers.accepting;
        let answered = if change == self.member.change.next() { answered } else { NodeSet::EMPTY };
        let living = answered.intersection(self.member.peers.alive()).with(self.config.me);
        living.intersection(self.member.accepted())
    }

    /// Returns whether a quorum of those has told a floor. A higher one then counts only when the
    /// next voters have it too, so that they can begin with this one.
    fn is_settled_in_change(&self, state: &GroupFloor) -> bool {
        let mut voters = self.answered_in_change(state).difference(state.answers.blank);
        if self.member.floors.get(state.replicated.name).is_none() {
            voters.remove(self.config.me);
        }
        self.config.quorum.is_met_by(voters.union(self.excused(state)))
    }

    /// Returns what the frame with this number says of floors.
    pub(crate) fn floor_entries(&self, sequence: u64) -> Entries {
        let questions = || self.floors.all.iter().filter_map(|state| self.question(state));
        let turn = usize::from(sequence.to_le_bytes()[0]).checked_rem(questions().count());
        let turn = turn.unwrap_or_default();
        self.member.floors.entries(questions().skip(turn).chain(questions().take(turn)))
    }

    pub(super) fn poll_floors(&mut self) -> Option<Event> {
        let unsaved = self.member.floors.unsaved();
        let before = core::mem::replace(&mut self.floors.saving, unsaved);
        let save = unsaved.filter(|_| unsaved != before).map(Event::SaveFloors);
        save.or_else(|| core::mem::take(&mut self.floors.has_news).then_some(Event::Floors))
    }

    fn question(&self, state: &GroupFloor) -> Option<(GroupName, Purpose)> {
        let (group, is_changing) = (state.group, self.member.change.next().is_some());
        let (is_asked, purpose) = match state.raised {
            Some((_, is_confirmed)) if self.has_authority(group) => {
                let is_done = is_confirmed && self.voters_below_floor(group).is_empty();
                (!is_done, Purpose::Announcement)
            }
            _ if is_changing && self.is_settled_in_change(state) => (true, Purpose::Announcement),
            _ => (matches!(self.group(group)?.role, Role::Claiming(_)), Purpose::Question),
        };
        (is_asked || is_changing).then_some((state.replicated.name, purpose))
    }

    /// Returns the voters that agree to any floor of a group, because they keep none.
    fn excused(&self, state: &GroupFloor) -> NodeSet {
        if state.replicated.is_strict {
            NodeSet::EMPTY
        } else {
            self.member.without_floors(self.now)
        }
    }

    /// Returns whether `voters` are a quorum, during a change by the next settings too.
    fn is_joint_quorum(&self, voters: NodeSet) -> bool {
        let staying = voters.difference(self.terms.read.replaced);
        let by_next = |_| self.next_settings().is_some_and(|it| it.quorum.is_met_by(staying));
        self.config.quorum.is_met_by(voters) && self.member.change.next().is_none_or(by_next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::frames::tests::server;

    /// Between the answer and the promise, a holder may have raised the floor.
    #[test]
    fn a_floor_counts_only_in_the_frame_with_the_promise() {
        let (now, group) = (Instant::from_micros(1_000_000), GroupId::at(0).unwrap());
        let (name, mark) = (GroupName::from(7), Mark::default());
        let replicated =
            Replicated { name, is_strict: true, right: Right::Stamp(mark), ..Default::default() };
        let answer = [Entry { name, floor: Some(mark), purpose: Purpose::Answer }];
        let mut engine = server(0, 1, now);
        engine.keep_floors([]);
        engine.set_replicated(group, Some(replicated));
        let mut is_known_after = |entries: &[Entry], promised| {
            for from in [NodeId::new(1).unwrap(), NodeId::witness(0).unwrap()] {
                let accepted = Accepted::Newest;
                let frame = AcceptedFrame { from, accepted, promised: false, decree: None };
                engine.with(group, |state| state.support.record(from, now));
                engine.record_floors(frame, entries, promised);
            }
            engine.floor_obstacle(group).is_none()
        };
        assert!(!is_known_after(&answer, GroupSet::EMPTY));
        assert!(!is_known_after(&[], GroupSet::EMPTY.with(group)));
        assert!(is_known_after(&answer, GroupSet::EMPTY.with(group)));
    }
}
