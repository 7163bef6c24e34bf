//! What this node has started of each group. The supervisor and the record in files get the same,
//! and a guarded service starts only once the record has it.

use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_host::config::{Config, Service};
use lifesign_host::state::started::{Started, Terms};
use lifesign_node::effect::{self, JobId};

use super::Groups;
use crate::alert::Alert;
use crate::jobs::{Jobs, RETRY};
use crate::node::Node;

/// One group's part.
#[derive(Debug, Default)]
pub(super) struct GroupRecord {
    started: Started,
    /// Whether it has changed since the last write began.
    is_changed: bool,
    is_being_written: bool,
    /// The last write, if that has failed.
    failure: Option<Failure>,
    held: Option<HeldStart>,
}

#[derive(Debug)]
struct Failure {
    said: String,
    retry: Instant,
}

/// A start that waits for the record. That uses up its `start_timeout`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeldStart {
    pub(crate) id: JobId,
    pub(crate) job: effect::Job,
    pub(crate) since: Instant,
}

impl HeldStart {
    /// Returns the job with the time that it has waited.
    pub(crate) fn job_at(mut self, now: Instant) -> effect::Job {
        if let effect::Job::Service(command, _) = &mut self.job {
            command.elapsed = command.elapsed + now.since(self.since);
        }
        self.job
    }
}

impl GroupRecord {
    const fn is_saved(&self) -> bool {
        !self.is_changed && !self.is_being_written
    }
}

impl Groups {
    /// Returns the settings of a service: what runs is asked and stopped as it was started.
    pub(crate) fn service<'s>(
        &'s self,
        id: GroupId,
        at: usize,
        settings: &'s Config,
    ) -> Option<&'s Service> {
        let started = self.all.get(id.index())?.record.started.services.get(at);
        started.or_else(|| settings.groups.get(id.index())?.services.get(at))
    }

    /// Notes that a service is started by the `settings` in force. Those after it have stopped.
    pub(crate) fn record_start(&mut self, id: GroupId, at: usize, settings: &Config) {
        let wanted = settings.groups.get(id.index()).and_then(|group| group.services.get(..=at));
        let Some((group, wanted)) = self.all.get_mut(id.index()).zip(wanted) else { return };
        let services = &mut group.record.started.services;
        if services.get(at) == wanted.last() {
            return;
        }
        services.truncate(at);
        for (place, service) in wanted.iter().enumerate().skip(services.len()) {
            services.push(service.clone());
            self.supervisor.set_service(id, place, service);
        }
        group.record.is_changed = true;
    }

    /// Takes in what the node has last said of a group, and the group's terms in `settings`.
    pub(super) fn revise_record(&mut self, id: GroupId, settings: &Config) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        let (said, started) = (group.supervision, &mut group.record.started);
        let terms = Terms {
            start_until_us: said.start_until().map(Instant::as_micros),
            ..settings.groups.get(id.index()).map_or_else(|| started.terms.clone(), Terms::of)
        };
        let (token, has_services) = (said.token.map(|token| token.0), !started.services.is_empty());
        let has_stopped = said.started() < started.services.len();
        let is_other = started.token != token || started.missing != said.missing;
        group.record.is_changed |=
            has_services && (has_stopped || is_other || started.terms != terms);
        if has_stopped {
            started.services.truncate(said.started());
            self.supervisor.set_count(id, said.started());
        }
        if started.terms != terms {
            self.supervisor.set_terms(id, terms.clone());
        }
        (started.terms, started.token, started.missing) = (terms, token, said.missing);
    }

    /// Takes from changed `settings` what applies to the services that run.
    pub(super) fn revise_services(&mut self, id: GroupId, settings: &Config) {
        self.revise_record(id, settings);
        let new = settings.groups.get(id.index());
        let Some((group, new)) = self.all.get_mut(id.index()).zip(new) else { return };
        let before = group.record.started.services.clone();
        group.record.started.take_up(new);
        let services = group.record.started.services.iter().enumerate();
        for (at, service) in services.filter(|(at, service)| before.get(*at) != Some(service)) {
            self.supervisor.set_service(id, at, service);
            group.record.is_changed = true;
        }
    }

    /// Keeps the `start` of a service back if the record has yet to get it, and returns whether so.
    pub(crate) fn hold(&mut self, id: GroupId, start: HeldStart) -> bool {
        let record = self.all.get_mut(id.index()).map(|group| &mut group.record);
        let unsaved = record.filter(|record| record.started.terms.is_guarded && !record.is_saved());
        unsaved.map(|record| (record.held, record.failure) = (Some(start), None)).is_some()
    }

    /// Returns the start with this id, if it is held, and holds it no longer.
    pub(crate) fn withdraw_start(&mut self, id: JobId) -> Option<HeldStart> {
        self.all.iter_mut().find_map(|group| group.record.held.take_if(|held| held.id == id))
    }

    /// Returns a start that waits no longer, with why it must not run if it must not.
    pub(crate) fn poll_start(&mut self, now: Instant) -> Option<(HeldStart, Option<String>)> {
        self.all.iter_mut().enumerate().find_map(|(index, group)| {
            let (record, held) = (&group.record, group.record.held?);
            let limit = record.started.services.last().map(|service| service.start_limit);
            let refusal = match &record.failure {
                _ if record.is_saved() => None,
                Some(failure) => Some(failure.said.clone()),
                None if Some(now.since(held.since)) < limit => return None,
                None => Some(format!("{} takes too long", self.record.path(index).display())),
            };
            group.record.held.take().map(|held| (held, refusal))
        })
    }

    /// Has the executor write what has changed.
    pub(crate) fn save_records(&mut self, jobs: &mut Jobs, now: Instant) {
        for (id, group) in GroupId::all().zip(&mut self.all) {
            let record = &mut group.record;
            let is_due = record.failure.as_ref().is_none_or(|failure| now >= failure.retry);
            if record.is_changed && !record.is_being_written && is_due {
                record.is_being_written =
                    jobs.submit_record(&self.record, id, &record.started).is_ok();
                record.is_changed = !record.is_being_written;
            }
        }
    }

    /// Takes in that a group's part is written, or why it is not.
    pub(crate) fn handle_recorded(&mut self, id: GroupId, error: Option<String>, node: &mut Node) {
        let Some(record) = self.all.get_mut(id.index()).map(|it| &mut it.record) else { return };
        (record.is_being_written, record.is_changed) =
            (false, record.is_changed || error.is_some());
        record.failure = error.map(|said| Failure { said, retry: node.now + RETRY });
        let failure = self.all.iter().find_map(|group| group.record.failure.as_ref());
        let text = failure.map(|failure| {
            format!(
                "started services cannot be recorded, so no guarded one starts: {}",
                failure.said
            )
        });
        node.set_alert(Alert::Unrecorded, text);
    }

    pub(crate) fn are_records_saved(&self) -> bool {
        self.all.iter().all(|group| group.record.is_saved())
    }
}
