//! Notifications: the targets of the settings are told of notices by the executor, and again until
//! each has arrived.

use lifesign_core::time::Instant;

use super::outbox::Outbox;
use crate::control::notice::Notice;
use crate::daemon::alert::Alert;
use crate::daemon::jobs::{Job, Jobs};
use crate::daemon::node::Node;
use crate::process::executor::GRACE;
use crate::process::executor::message::{Command, Outcome, Request, last_words};
use crate::process::webhook::PATH_VARIABLE;
use crate::settings::model::agent::OURSELVES;
use crate::settings::{Settings, Target, Way, invocation};

/// What waits for the targets.
#[derive(Debug)]
pub(in crate::daemon) struct Notifications {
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
    /// Begins with nothing that waits for the targets of `settings`.
    pub(in crate::daemon) fn new(settings: &Settings) -> Self {
        let mut notifications = Self { recipients: Vec::new(), next: 0 };
        notifications.take_up(&settings.notify);
        notifications
    }

    /// Tells these targets from now on. One that is told in the same way as before goes on as it
    /// is; another one gets what still waits for the one that stood in its place.
    pub(super) fn take_up(&mut self, targets: &[Target]) {
        let mut known: Vec<Option<Recipient>> = self.recipients.drain(..).map(Some).collect();
        let mut all: Vec<Option<Recipient>> = Vec::new();
        for target in targets {
            let is_it = |it: &&mut Option<Recipient>| {
                it.as_ref().is_some_and(|it| it.target.way == target.way)
            };
            let same = known.iter_mut().find(is_it).and_then(Option::take);
            all.push(same.map(|it| Recipient { target: target.clone(), ..it }));
        }
        for ((at, target), recipient) in targets.iter().enumerate().zip(all) {
            let recipient = recipient.unwrap_or_else(|| {
                let before = known.get_mut(at).and_then(Option::take);
                let outbox = before.map(|before| before.outbox.begun_anew()).unwrap_or_default();
                self.next += 1;
                Recipient { number: self.next, target: target.clone(), outbox }
            });
            self.recipients.push(recipient);
        }
    }

    /// Lets a notice wait for each target that is to have its kind.
    pub(super) fn push(&mut self, notice: &Notice) {
        for Recipient { target, outbox, .. } in &mut self.recipients {
            if target.events.contains(&notice.kind) {
                outbox.push(notice.clone());
            }
        }
    }

    /// Hands over what is due, one notice for each target at a time.
    pub(in crate::daemon) fn handle_timeout(
        &mut self,
        node: &mut Node,
        jobs: &mut Jobs,
        now: Instant,
    ) {
        let mut has_failed = false;
        for Recipient { number, target, outbox } in &mut self.recipients {
            let Some(notice) = outbox.poll(now) else { continue };
            let command = command(target, &notice);
            let job = Job::Notify { target: *number };
            if let Err(error) = jobs.submit(job, |id| Request::Run { id, command }) {
                outbox.handle_failed(error.to_string(), now);
                has_failed = true;
            }
        }
        if has_failed {
            self.look(node);
        }
    }

    /// Notes how notifying a target has ended.
    pub(in crate::daemon) fn handle_ended(
        &mut self,
        number: usize,
        (outcome, output): (&Outcome, &str),
        node: &mut Node,
        now: Instant,
    ) {
        let mut recipients = self.recipients.iter_mut();
        // One that the settings have no more is not waited for.
        if let Some(recipient) = recipients.find(|it| it.number == number) {
            if outcome.is_success() {
                recipient.outbox.handle_delivered();
            } else {
                let why = format!("{outcome}{}", last_words(output));
                recipient.outbox.handle_failed(why, now);
            }
        }
        self.look(node);
    }

    /// Raises an alert for each target that cannot be notified.
    pub(super) fn look(&self, node: &mut Node) {
        let failing = self.recipients.iter().filter_map(|Recipient { number, target, outbox }| {
            let why = outbox.failure()?;
            let name = match &target.way {
                Way::Command(words) => invocation::program(words).to_owned(),
                Way::Mail(address) => format!("mail to {address}"),
                Way::Webhook(address) => address.server(),
            };
            let text = format!("notify: {name}: {why}; tried again until it arrives");
            Some((Alert::Undelivered(*number), text))
        });
        let failing = failing.collect();
        node.replace_alerts(|alert| matches!(alert, Alert::Undelivered(_)), failing);
    }

    /// Returns when a delivery is due.
    pub(in crate::daemon) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        self.recipients.iter().filter_map(|it| it.outbox.poll_timeout(now)).min()
    }

    /// Returns whether nothing waits for any target.
    pub(in crate::daemon) fn are_delivered(&self) -> bool {
        self.recipients.iter().all(|it| it.outbox.is_empty())
    }
}

/// Returns the command that tells a target.
fn command(target: &Target, notice: &Notice) -> Command {
    let mut environment = notice.environment();
    let (arguments, input) = match &target.way {
        Way::Command(words) => (words.clone(), String::new()),
        Way::Mail(address) => {
            let words = ["/usr/sbin/sendmail", "-t", "-i"].map(str::to_owned);
            (words.to_vec(), notice.mail(address))
        }
        Way::Webhook(address) => {
            environment.push((PATH_VARIABLE.to_owned(), address.path.clone()));
            (vec![OURSELVES.to_owned(), "post".to_owned(), address.server()], notice.json())
        }
    };
    Command {
        arguments,
        environment,
        limit_us: target.limit.as_micros(),
        grace_us: GRACE.as_micros(),
        output_len_max: OUTPUT_LEN,
        input: input.into_bytes(),
        ..Command::default()
    }
}

/// How much of a command's output is kept for people, in bytes.
const OUTPUT_LEN: u32 = 512;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_of_a_webhook_is_on_no_command_line() {
        let way = Way::Webhook("http://chat:81/hush?hush".parse().unwrap());
        let command =
            command(&Target { way, events: Vec::new(), limit: GRACE }, &Notice::default());
        assert_eq!(command.arguments, [OURSELVES, "post", "http://chat:81"]);
        assert!(command.environment.contains(&(PATH_VARIABLE.into(), "/hush?hush".into())));
    }
}
