//! What this node has started of each group. The supervisor and the record in files get the same,
//! and a guarded service starts only once the record has it. Nothing here does I/O.

use std::collections::VecDeque;

use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_node::effect::{Job, JobId, ServiceCommand, Supervision};
use lifesign_node::service::Action;
use serde::{Deserialize, Serialize};

use crate::config::{Config, Service};
use crate::node_config::RETRY;
use crate::state::started::{Started, Terms};

/// What may run of the groups.
#[derive(Clone, Debug, Default)]
pub struct StartedServices {
    /// By their numbers, up to the last that was ever in use.
    groups: Vec<GroupRecord>,
    untold: VecDeque<Change>,
}

/// What the supervisor has to know of a group from now on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Its services are stopped on these terms.
    Terms { group: u8, terms: Terms },
    /// It has no more than so many services.
    Count { group: u8, count: usize },
    /// One of its services is another, or is stopped in another way.
    Service { group: u8, at: usize, service: Box<Service> },
}

impl Change {
    /// Changes what the supervisor knows of the `groups`.
    pub fn apply(self, groups: &mut [Started]) {
        let (Self::Terms { group, .. } | Self::Count { group, .. } | Self::Service { group, .. }) =
            self;
        let Some(group) = groups.get_mut(usize::from(group)) else { return };
        match self {
            Self::Terms { terms, .. } => group.terms = terms,
            Self::Count { count, .. } => group.services.truncate(count),
            Self::Service { at, service, .. } => match group.services.get_mut(at) {
                Some(known) => *known = *service,
                None => group.services.push(*service),
            },
        }
    }

    fn of_service(id: GroupId, at: usize, service: &Service) -> Self {
        Self::Service { group: id.number(), at, service: Box::new(service.clone()) }
    }
}

/// One group's part.
#[derive(Clone, Debug, Default)]
struct GroupRecord {
    /// What the node has said last.
    supervision: Supervision,
    started: Started,
    writing: Writing,
    held: Option<HeldStart>,
}

/// How far one file of the record is behind.
#[derive(Clone, Debug, Default)]
pub(super) struct Writing {
    /// Whether it has changed since the last write began.
    is_changed: bool,
    is_being_written: bool,
    /// The last write, if that has failed.
    failure: Option<Failure>,
}

#[derive(Clone, Debug)]
struct Failure {
    said: String,
    retry: Instant,
}

/// A start that waits for the record. That uses up its `start_timeout`.
#[derive(Clone, Copy, Debug)]
struct HeldStart {
    id: JobId,
    job: Job,
    since: Instant,
}

/// A start that waits no longer.
#[derive(Debug)]
pub struct Released {
    pub id: JobId,
    /// With the time that it has waited.
    pub job: Job,
    /// Why it must not run, if it must not.
    pub refusal: Option<Unrecorded>,
}

/// Why a start is not in the record.
#[derive(Debug)]
pub enum Unrecorded {
    /// The write has failed, as this text says.
    Failed(String),
    /// The write for this group has not ended.
    Late(GroupId),
}

impl Writing {
    pub(super) const fn is_saved(&self) -> bool {
        !self.is_changed && !self.is_being_written
    }

    pub(super) const fn note_change(&mut self) {
        self.is_changed = true;
    }

    /// Calls `write` if that is due, which says whether the executor has taken it.
    pub(super) fn offer(&mut self, now: Instant, write: impl FnOnce() -> bool) {
        let is_due = self.failure.as_ref().is_none_or(|failure| now >= failure.retry);
        if self.is_changed && !self.is_being_written && is_due {
            self.is_being_written = write();
            self.is_changed = !self.is_being_written;
        }
    }

    pub(super) fn handle_ended(&mut self, error: Option<String>, now: Instant) {
        self.is_being_written = false;
        self.is_changed |= error.is_some();
        self.failure = error.map(|said| Failure { said, retry: now + RETRY });
    }

    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.as_ref().map(|failure| failure.said.as_str())
    }
}

impl StartedServices {
    /// Returns the settings of a service: what runs is asked and stopped as it was started.
    pub fn service<'s>(
        &'s self,
        id: GroupId,
        at: usize,
        settings: &'s Config,
    ) -> Option<&'s Service> {
        let started = self.groups.get(id.index()).and_then(|group| group.started.services.get(at));
        started.or_else(|| settings.groups.get(id.index())?.services.get(at))
    }

    /// Returns what the node has last said of a group.
    pub fn supervision(&self, id: GroupId) -> Supervision {
        self.groups.get(id.index()).map(|group| group.supervision).unwrap_or_default()
    }

    /// Takes in what the node says of a group.
    pub fn supervise(&mut self, id: GroupId, supervision: Supervision, settings: &Config) {
        record_of(&mut self.groups, id).supervision = supervision;
        self.revise_terms(id, settings);
    }

    /// Notes a job that the node has ordered, and returns whether it may run now. Otherwise it is a
    /// start, which is held until the record has it.
    pub fn admit(&mut self, id: JobId, job: Job, settings: &Config, now: Instant) -> bool {
        let Some(command) = start_of(job) else { return true };
        self.record_start(command.group, command.service, settings);
        let record = record_of(&mut self.groups, command.group);
        let is_held = record.started.terms.is_guarded && !record.writing.is_saved();
        if is_held {
            (record.held, record.writing.failure) = (Some(HeldStart { id, job, since: now }), None);
        }
        !is_held
    }

    /// Takes from changed `settings` what applies to the services of a group that run.
    pub fn take_up(&mut self, id: GroupId, settings: &Config) {
        self.revise_terms(id, settings);
        let Some(new) = settings.groups.get(id.index()) else { return };
        let record = record_of(&mut self.groups, id);
        let before = record.started.services.clone();
        record.started.take_up(new);
        let services = record.started.services.iter().enumerate();
        for (at, service) in services.filter(|(at, service)| before.get(*at) != Some(service)) {
            self.untold.push_back(Change::of_service(id, at, service));
            record.writing.note_change();
        }
    }

    /// Returns what the supervisor has to be told next, before any job runs.
    pub fn poll_change(&mut self) -> Option<Change> {
        self.untold.pop_front()
    }

    /// Returns the start with this id, if it is held, and holds it no longer.
    pub fn withdraw(&mut self, id: JobId) -> Option<Job> {
        let is_meant = |held: &mut HeldStart| held.id == id;
        self.groups.iter_mut().find_map(|record| record.held.take_if(is_meant)).map(|held| held.job)
    }

    /// Returns a start that waits no longer.
    pub fn poll_start(&mut self, now: Instant) -> Option<Released> {
        GroupId::all().zip(&mut self.groups).find_map(|(group, record)| {
            let HeldStart { id, mut job, since } = record.held?;
            let limit = record.started.services.last().map(|service| service.start_limit);
            let refusal = match &record.writing.failure {
                _ if record.writing.is_saved() => None,
                Some(failure) => Some(Unrecorded::Failed(failure.said.clone())),
                None if Some(now.since(since)) < limit => return None,
                None => Some(Unrecorded::Late(group)),
            };
            record.held = None;
            if let Job::Service(command, _) = &mut job {
                command.elapsed = command.elapsed + now.since(since);
            }
            Some(Released { id, job, refusal })
        })
    }

    /// Offers what has changed to `write`, which says whether the executor has taken it.
    pub fn save(&mut self, now: Instant, mut write: impl FnMut(GroupId, &Started) -> bool) {
        for (id, record) in GroupId::all().zip(&mut self.groups) {
            record.writing.offer(now, || write(id, &record.started));
        }
    }

    /// Takes in that a group's part is written, or why it is not.
    pub fn handle_saved(&mut self, id: GroupId, error: Option<String>, now: Instant) {
        record_of(&mut self.groups, id).writing.handle_ended(error, now);
    }

    /// Returns why the record cannot be written, if it cannot.
    pub fn failure(&self) -> Option<&str> {
        self.groups.iter().find_map(|record| record.writing.failure())
    }

    pub fn are_saved(&self) -> bool {
        self.groups.iter().all(|record| record.writing.is_saved())
    }

    /// Notes that a service is started by the `settings` in force. Those after it have stopped.
    fn record_start(&mut self, id: GroupId, at: usize, settings: &Config) {
        let wanted = settings.groups.get(id.index()).and_then(|group| group.services.get(..=at));
        let Some(wanted) = wanted else { return };
        let record = record_of(&mut self.groups, id);
        let services = &mut record.started.services;
        if services.get(at) == wanted.last() {
            return;
        }
        services.truncate(at);
        for (place, service) in wanted.iter().enumerate().skip(services.len()) {
            services.push(service.clone());
            self.untold.push_back(Change::of_service(id, place, service));
        }
        record.writing.note_change();
    }

    /// Takes in what the node has last said of a group, and the group's terms in `settings`.
    fn revise_terms(&mut self, id: GroupId, settings: &Config) {
        let record = record_of(&mut self.groups, id);
        let (said, started) = (record.supervision, &mut record.started);
        let terms = Terms {
            start_until_us: said.start_until().map(Instant::as_micros),
            ..settings.groups.get(id.index()).map_or_else(|| started.terms.clone(), Terms::of)
        };
        let (token, has_services) = (said.token.map(|token| token.0), !started.services.is_empty());
        let has_stopped = said.started() < started.services.len();
        let is_other = started.token != token || started.missing != said.missing;
        record.writing.is_changed |=
            has_services && (has_stopped || is_other || started.terms != terms);
        if has_stopped {
            started.services.truncate(said.started());
            self.untold.push_back(Change::Count { group: id.number(), count: said.started() });
        }
        if started.terms != terms {
            self.untold.push_back(Change::Terms { group: id.number(), terms: terms.clone() });
        }
        (started.terms, started.token, started.missing) = (terms, token, said.missing);
    }
}

/// Returns the command of a job that belongs to the start of a service. The write of the record
/// comes before such a job, and before no other.
pub fn start_of(job: Job) -> Option<ServiceCommand> {
    let Job::Service(command, _) = job else { return None };
    matches!(command.action, Action::Look | Action::Start).then_some(command)
}

fn record_of(groups: &mut Vec<GroupRecord>, id: GroupId) -> &mut GroupRecord {
    groups.resize_with(groups.len().max(id.index() + 1), GroupRecord::default);
    &mut groups[id.index()]
}
