//! Stopping what a dead daemon has started, by its record. Its supervisor does so, and the next
//! daemon before its first frame.
//!
//! No monitor is asked first, since one that fails proves nothing. Groups stop side by side, and
//! the services of each from the last to the first. No timer starts a fenced group elsewhere, so
//! that waits for the groups that follow it, and keeps whatever carries a service that may run.

use alloc::vec::Vec;

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};

use crate::effect::ServiceCommand;
use crate::replica::task::Task;
use crate::service::action::{Action, Probes};
use crate::sweep::finding::{Fate, Finding};
use crate::sweep::stop::Stop;

/// How often a service is stopped again while its cancelled start may still take effect.
const AGAIN: Duration = Duration::from_millis(500);

/// What the record has of one group.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// The services that may run, in the order of their start.
    pub services: Vec<RecordedService>,
    /// The index of the group that it follows.
    pub leader: Option<usize>,
    /// Whether it starts elsewhere only after a fence.
    pub is_fenced: bool,
    /// Until when the start of its last service may take effect, if that has not ended by itself.
    pub start_until: Option<Instant>,
}

/// What the record has of one service.
#[derive(Clone, Copy, Debug, Default)]
pub struct RecordedService {
    /// Whether it is asked after its stop.
    pub probes: Probes,
    /// Whether it is a replica, which is stopped and then killed if it cannot be demoted.
    pub is_promotable: bool,
    /// Whether it is down if its program is missing: it has not started, or has stopped already.
    pub may_be_missing: bool,
}

/// The stop of all recorded groups.
#[derive(Clone, Debug)]
pub struct Teardown(Vec<Group>);

#[derive(Clone, Debug)]
struct Group {
    recorded: Recorded,
    /// So many services have not had their turn. The last of them is next.
    left: usize,
    /// The last service that has not stopped.
    unstopped: Option<usize>,
    turn: Option<Turn>,
    /// When the last service is stopped again.
    again: Option<Instant>,
}

/// One way to stop one service.
#[derive(Clone, Debug)]
struct Turn {
    service: usize,
    stop: Stop,
    force: Option<Task>,
    since: Option<Instant>,
    is_running: bool,
}

impl Teardown {
    /// Begins with these groups, by their numbers.
    #[must_use]
    pub fn new(groups: Vec<Recorded>) -> Self {
        let group = |recorded: Recorded| {
            let left = recorded.services.len();
            Group { recorded, left, unstopped: None, turn: None, again: None }
        };
        Self(groups.into_iter().map(group).collect())
    }

    /// Returns a command that is to run now. Ask until there is none.
    pub fn poll_command(&mut self, now: Instant) -> Option<ServiceCommand> {
        GroupId::all().take(self.0.len()).find_map(|id| {
            let index = id.index();
            let is_carrying = self.is_carrying(index);
            let group = self.0.get_mut(index).filter(|_| !is_carrying)?;
            let turn = group.turn(now).filter(|turn| !turn.is_running)?;
            turn.is_running = true;
            let (action, elapsed) = (turn.stop.action(), now.since(*turn.since.get_or_insert(now)));
            let force = turn.force.filter(|_| action == Action::Stop);
            Some(ServiceCommand { group: id, service: turn.service, action, force, elapsed })
        })
    }

    /// Takes in what the command of a group has shown.
    pub fn handle(&mut self, group: usize, finding: Finding, now: Instant) {
        if let Some(group) = self.0.get_mut(group) {
            group.handle(finding, now);
        }
    }

    /// Returns when there is another command although none has ended.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.0.iter().filter(|group| group.turn.is_none()).filter_map(|group| group.again).min()
    }

    /// Returns the last service of a group that may run. That is final once no command runs, and
    /// there is neither another one nor a timeout.
    #[must_use]
    pub fn unstopped(&self, group: usize) -> Option<usize> {
        let group = self.0.get(group)?;
        let waiting = group.again.and_then(|_| group.recorded.services.len().checked_sub(1));
        let busy = group.turn.as_ref().map(|turn| turn.service);
        group.unstopped.max(waiting).max(busy).max(group.left.checked_sub(1))
    }

    /// Returns whether a fenced group has a follower that may run.
    fn is_carrying(&self, index: usize) -> bool {
        let leader = |group: &usize| self.0.get(*group)?.recorded.leader;
        let follows = |other: &usize| {
            core::iter::successors(leader(other), leader).take(self.0.len()).any(|at| at == index)
        };
        self.0.get(index).is_some_and(|group| group.recorded.is_fenced)
            && (0..self.0.len()).filter(follows).any(|other| self.unstopped(other).is_some())
    }
}

impl Group {
    /// Returns the stop that is under way, or begins the next one.
    fn turn(&mut self, now: Instant) -> Option<&mut Turn> {
        let is_carrying = self.unstopped.is_some() || self.again.is_some();
        if self.turn.is_some() {
            return self.turn.as_mut();
        } else if self.left > 0 && !(self.recorded.is_fenced && is_carrying) {
            self.left = self.left.saturating_sub(1);
            self.begin(self.left, None);
        } else if self.again.take_if(|due| now.has_reached(*due)).is_some() {
            self.begin(self.recorded.services.len().saturating_sub(1), None);
        }
        self.turn.as_mut()
    }

    fn begin(&mut self, service: usize, force: Option<Task>) {
        self.turn = self.recorded.services.get(service).map(|recorded| {
            let stop = Stop::new(recorded.probes, !recorded.may_be_missing);
            Turn { service, stop, force, since: None, is_running: false }
        });
    }

    fn handle(&mut self, finding: Finding, now: Instant) {
        let Some(mut turn) = self.turn.take() else { return };
        let is_last = turn.service.saturating_add(1) == self.recorded.services.len();
        let Some(service) = self.recorded.services.get_mut(turn.service) else { return };
        let mut fate = turn.stop.handle(finding);
        if fate.is_none() && !service.probes.is_verified {
            fate = turn.stop.handle(Finding::Mute);
        }
        let is_early = is_last && turn.since < self.recorded.start_until;
        match (fate, turn.force) {
            (None, _) => self.turn = Some(Turn { is_running: false, ..turn }),
            (Some(Fate::Stuck), None) if service.is_promotable => {
                self.begin(turn.service, Some(Task::Stop));
            }
            (Some(Fate::Stuck), Some(Task::Stop)) => self.begin(turn.service, Some(Task::Kill)),
            (Some(fate), _) if is_early => {
                service.may_be_missing |= fate != Fate::Stuck;
                self.again = Some(now + AGAIN);
            }
            (Some(Fate::Stuck), _) => self.unstopped = self.unstopped.max(Some(turn.service)),
            (Some(_), _) => {}
        }
    }
}

#[cfg(test)]
mod tests;
