//! Which services with `everywhere` this node has started and not proved to be stopped, and when
//! the record learns of that. Nothing here does I/O.
//!
//! They have no guard, so they start even if the record cannot be written. The record is for the
//! day on which a change guards one of them.

use lifesign_core::time::Instant;
use lifesign_node::config::Fingerprint;
use lifesign_node::effect::{Job, JobId};
use lifesign_node::everywhere::Command;

use super::Entry;
use crate::node_config::RETRY;
use crate::process::started_services::{Released, Writing};
use crate::state::started::{Instance, InstanceId, Instances};

/// In the order of their start.
#[derive(Clone, Debug, Default)]
pub struct StartedInstances(Vec<Part>);

/// One instance's part of the record.
#[derive(Clone, Debug)]
struct Part {
    id: InstanceId,
    entry: Entry,
    /// If not, it has stopped, and its file is still to be deleted.
    may_run: bool,
    writing: Writing,
    held: Option<HeldStart>,
}

/// A start that waits for the record, for a moment.
#[derive(Clone, Copy, Debug)]
struct HeldStart {
    id: JobId,
    command: Command,
    until: Instant,
}

impl Part {
    fn new(id: InstanceId, entry: Entry) -> Self {
        Self { id, entry, may_run: true, writing: Writing::default(), held: None }
    }
}

impl StartedInstances {
    pub(super) fn new(recorded: Instances) -> Self {
        Self(recorded.into_iter().map(|(id, found)| Part::new(id, Entry::new(found))).collect())
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter().map(|part| &part.entry)
    }

    /// Returns those that may be running.
    pub fn running(&self) -> impl Iterator<Item = &Instance> {
        self.0.iter().filter(|part| part.may_run).map(|part| &part.entry.instance)
    }

    /// Returns the number of the file of a service that may be running.
    pub fn id(&self, program: Fingerprint) -> Option<InstanceId> {
        self.0.iter().find(|part| part.entry.program == program).map(|part| part.id)
    }

    fn parts_of(&mut self, program: Fingerprint) -> impl Iterator<Item = &mut Part> {
        self.0.iter_mut().filter(move |part| part.may_run && part.entry.program == program)
    }

    pub(super) fn take_up(&mut self, new: &Entry) {
        for part in self.parts_of(new.program).filter(|part| part.entry.instance != new.instance) {
            part.entry = new.clone();
            part.writing.note_change();
        }
    }

    /// Notes a start, and returns whether it may run now.
    pub(super) fn admit(
        &mut self,
        entry: &Entry,
        id: JobId,
        command: Command,
        now: Instant,
    ) -> bool {
        let is_new = self.add(entry);
        if let Some(part) = self.0.last_mut().filter(|_| is_new) {
            part.held = Some(HeldStart { id, command, until: now + RETRY });
        }
        !is_new
    }

    /// Notes that a service may run, and returns whether that is news.
    pub(super) fn add(&mut self, entry: &Entry) -> bool {
        if self.parts_of(entry.program).next().is_some() {
            return false;
        }
        let number = self.0.last().map_or_else(InstanceId::default, |last| last.id.next());
        let mut part = Part::new(number, entry.clone());
        part.writing.note_change();
        self.0.push(part);
        true
    }

    pub(super) fn handle_stopped(&mut self, program: Fingerprint) {
        for part in self.parts_of(program) {
            part.may_run = false;
            part.writing.note_change();
        }
    }

    /// Returns a start that waits no longer.
    pub fn poll_start(&mut self, now: Instant) -> Option<Released> {
        self.0.iter_mut().find_map(|part| {
            let has_ended = part.writing.is_saved() || part.writing.failure().is_some();
            let HeldStart { id, command, .. } =
                part.held.take_if(|held| has_ended || now >= held.until)?;
            Some(Released { id, job: Job::Everywhere(command), refusal: None })
        })
    }

    /// Offers what has changed to `write`, which says whether the executor has taken it.
    pub fn save(
        &mut self,
        now: Instant,
        mut write: impl FnMut(InstanceId, Option<&Instance>) -> bool,
    ) {
        for Part { id, entry, may_run, writing, .. } in &mut self.0 {
            writing.offer(now, || write(*id, may_run.then_some(&entry.instance)));
        }
    }

    /// Takes in that a part is written, or why it is not.
    pub fn handle_saved(&mut self, id: InstanceId, error: Option<String>, now: Instant) {
        if let Some(part) = self.0.iter_mut().find(|part| part.id == id) {
            part.writing.handle_ended(error, now);
        }
        self.0.retain(|part| part.may_run || !part.writing.is_saved());
    }

    /// Returns why the record cannot be written, if it cannot.
    pub fn failure(&self) -> Option<&str> {
        self.0.iter().find_map(|part| part.writing.failure())
    }

    pub fn are_saved(&self) -> bool {
        self.0.iter().all(|part| part.writing.is_saved())
    }
}
