//! Notifications: the targets of the settings are told of notices by the executor, and again until
//! each has arrived.

use lifesign_control::delivery::{self, Failure};
use lifesign_control::incident::Incident;
use lifesign_control::notice::Notice;
use lifesign_core::time::Instant;
use lifesign_host::config::{Config, Target};
use lifesign_host::process::executor::message::{Outcome, Request};

use super::outbox::Outbox;
use crate::alert::Alert;
use crate::jobs::{Job, Jobs};
use crate::node::Node;

/// What waits for the targets.
#[derive(Debug)]
pub(crate) struct Notifications {
    /// The targets of the settings, in their order.
    recipients: Vec<Recipient>,
    /// The number of the next recipient.
    next: usize,
}

/// A target, and what waits for it.
#[derive(Debug)]
struct Recipient {
    /// Its number, which no other ever has.
    number: usize,
    target: Target,
    outbox: Outbox,
}

impl Notifications {
    /// Begins with nothing that waits for the targets of `settings`, at which some incidents are
    /// still `open`.
    pub(super) fn new(settings: &Config, open: &[Incident]) -> Self {
        let mut notifications = Self { recipients: Vec::new(), next: 0 };
        notifications.take_up(&settings.notify);
        for Recipient { target, outbox, .. } in &mut notifications.recipients {
            outbox.open.extend(open.iter().filter(|it| target.events.contains(&it.kind)).cloned());
        }
        notifications
    }

    /// Returns the incidents that are open at any target, each once.
    pub(super) fn open(&self) -> Vec<&Incident> {
        let mut all = Vec::new();
        for incident in self.recipients.iter().flat_map(|it| &it.outbox.open) {
            all.extend(Some(incident).filter(|it| !all.contains(it)));
        }
        all
    }

    /// Returns whether the end of an incident waits for a target.
    pub(super) fn is_ending(&self, incident: &Incident) -> bool {
        self.recipients.iter().any(|it| it.outbox.end_of(incident).is_some())
    }

    /// Tells these targets from now on. One that is told in the same way as before goes on as it
    /// is; another one gets what still waits for the one that stood in its place.
    pub(super) fn take_up(&mut self, targets: &[Target]) {
        // The others are actions.
        let targets: Vec<&Target> = targets.iter().filter(|it| !it.events.is_empty()).collect();
        let mut known: Vec<Option<Recipient>> = self.recipients.drain(..).map(Some).collect();
        let mut all: Vec<Option<Recipient>> = Vec::new();
        for &target in &targets {
            let is_it = |it: &&mut Option<Recipient>| {
                it.as_ref().is_some_and(|it| it.target.way == target.way)
            };
            let same = known.iter_mut().find(is_it).and_then(Option::take);
            all.push(same.map(|it| Recipient { target: target.clone(), ..it }));
        }
        for ((at, target), recipient) in targets.into_iter().enumerate().zip(all) {
            let recipient = recipient.unwrap_or_else(|| {
                let before = known.get_mut(at).and_then(Option::take);
                let outbox = before.map(|before| before.outbox.begun_anew()).unwrap_or_default();
                self.next += 1;
                Recipient { number: self.next, target: target.clone(), outbox }
            });
            self.recipients.push(recipient);
        }
    }

    /// Lets a notice wait for each target that is to have its kind, or where it ends an incident.
    pub(super) fn push(&mut self, notice: &Notice) {
        for Recipient { target, outbox, .. } in &mut self.recipients {
            if target.events.contains(&notice.kind)
                || outbox.open.iter().any(|it| it.is_ended_by(notice))
            {
                outbox.push(notice.clone());
            }
        }
    }

    /// Hands over what is due, one notice for each target at a time.
    pub(crate) fn handle_timeout(&mut self, node: &mut Node, jobs: &mut Jobs, now: Instant) {
        let mut has_failed = false;
        for Recipient { number, target, outbox } in &mut self.recipients {
            let Some(notice) = outbox.poll(now) else { continue };
            let command = delivery::command(target, &notice);
            let job = Job::Notify { target: *number };
            if let Err(error) = jobs.submit(job, |id| Request::Run { id, command }) {
                outbox.handle_failed(Failure { why: error.to_string(), is_refusal: false }, now);
                has_failed = true;
            }
        }
        if has_failed {
            self.look(node);
        }
    }

    /// Notes how notifying a target has ended.
    pub(crate) fn handle_ended(
        &mut self,
        number: usize,
        (outcome, output): (&Outcome, &str),
        node: &mut Node,
        now: Instant,
    ) {
        let mut recipients = self.recipients.iter_mut();
        // One that the settings have no more is not waited for.
        if let Some(recipient) = recipients.find(|it| it.number == number) {
            match delivery::result(&recipient.target, outcome, output) {
                Ok(()) => recipient.outbox.handle_delivered(),
                Err(failure) => recipient.outbox.handle_failed(failure, now),
            }
        }
        self.look(node);
    }

    /// Raises an alert for each target that cannot be notified.
    pub(super) fn look(&self, node: &mut Node) {
        let failing = self.recipients.iter().filter_map(|Recipient { number, target, outbox }| {
            let Failure { why, is_refusal } = outbox.failure()?;
            let rest = match is_refusal {
                true => {
                    "events that the server refuses are dropped; check its URL, `headers` and \
                     `format`"
                }
                false => "retried until it is delivered",
            };
            let text = format!("notify: {}: {why}; {rest}", delivery::name(target));
            Some((Alert::Undelivered(*number, delivery::name(target)), text))
        });
        let failing = failing.collect();
        node.replace_alerts(|alert| matches!(alert, Alert::Undelivered(..)), failing);
    }

    /// Returns when a delivery is due.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        self.recipients.iter().filter_map(|it| it.outbox.poll_timeout(now)).min()
    }

    /// Returns whether nothing waits for any target.
    pub(crate) fn are_delivered(&self) -> bool {
        self.recipients.iter().all(|it| it.outbox.is_empty())
    }
}
