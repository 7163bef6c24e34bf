//! The commands of a [teardown](lifesign_node::teardown), and what their ends mean. Nothing here
//! does I/O.

use lifesign_core::group::Token;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::effect::ServiceCommand;
use lifesign_node::service::Probes;
use lifesign_node::sweep::Finding;
use lifesign_node::teardown::{Recorded, RecordedService, Teardown};

use crate::config::Service;
use crate::process::agent::{self, Call};
use crate::process::executor::GRACE;
use crate::process::executor::message::{Outcome, Run};
use crate::state::started::Started;

/// How long an answer is waited for beyond the timeout of its command.
pub(super) const SLACK: Duration = GRACE.times(4);

/// What the executor is asked for.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly every order is the large one")]
pub enum Order {
    /// The daemon may have died while it was starting something.
    CancelAll,
    Run {
        id: u32,
        run: Run,
    },
}

/// A service that may still run.
#[derive(Debug)]
pub struct Unstopped<'s> {
    /// The number of its group.
    pub index: usize,
    pub group: &'s Started,
    pub service: &'s Service,
}

/// The stop of some groups.
#[derive(Clone, Debug)]
pub struct Stops {
    groups: Vec<Started>,
    node: String,
    teardown: Teardown,
    must_cancel: bool,
    /// The commands that have not been answered.
    running: Vec<Running>,
    /// Counted down, so that a late answer is not taken for one to a daemon's first jobs.
    last_id: u32,
}

#[derive(Clone, Debug)]
struct Running {
    id: u32,
    command: ServiceCommand,
    deadline: Instant,
}

impl Stops {
    /// Begins to stop the services of `groups` on `node`.
    pub fn new(groups: Vec<Started>, node: &str) -> Self {
        Self {
            teardown: Teardown::new(groups.iter().map(recorded).collect()),
            must_cancel: groups.iter().any(|group| !group.services.is_empty()),
            groups,
            node: node.to_owned(),
            running: Vec::new(),
            last_id: u32::MAX,
        }
    }

    /// Returns what the executor is to get now. Ask until there is nothing.
    pub fn poll_order(&mut self, now: Instant) -> Option<Order> {
        if std::mem::take(&mut self.must_cancel) {
            return Some(Order::CancelAll);
        }
        while let Some(command) = self.teardown.poll_command(now) {
            let ServiceCommand { action, elapsed, .. } = command;
            let group = &self.groups[command.group.index()];
            let service = &group.services[command.service];
            let limit = agent::limit(service, action, elapsed);
            let token = Token(group.token.unwrap_or_default());
            let call = Call { group: &group.terms.name, node: &self.node, token, limit };
            let finding = match agent::run_on_terms(service, command, &group.terms, &call) {
                _ if agent::is_empty(service, action) => Finding::Down,
                None => Finding::Unknown,
                Some(run) => {
                    self.last_id -= 1;
                    let id = self.last_id;
                    self.running.push(Running { id, command, deadline: now + limit + SLACK });
                    return Some(Order::Run { id, run });
                }
            };
            self.teardown.handle(command.group.index(), finding, now);
        }
        None
    }

    /// Takes in how the command with this `id` has ended.
    pub fn handle_done(&mut self, id: u32, outcome: &Outcome, output: &str, now: Instant) {
        for Running { command, .. } in self.running.extract_if(.., |running| running.id == id) {
            let service = &self.groups[command.group.index()].services[command.service];
            let finding = agent::finding(service, command.action, (outcome, output));
            self.teardown.handle(command.group.index(), finding, now);
        }
    }

    /// Gives up the commands that will never be answered.
    pub fn handle_timeout(&mut self, is_executor_gone: bool, now: Instant) {
        let is_lost = |running: &mut Running| is_executor_gone || now >= running.deadline;
        for Running { command, .. } in self.running.extract_if(.., is_lost) {
            self.teardown.handle(command.group.index(), Finding::Unknown, now);
        }
    }

    /// Returns until when it waits at most. If it has no order either, it is over.
    pub fn poll_timeout(&self) -> Option<Instant> {
        let deadlines = self.running.iter().map(|running| running.deadline);
        deadlines.chain(self.teardown.poll_timeout()).min()
    }

    /// Returns whether an answer is waited for.
    pub const fn is_asking(&self) -> bool {
        !self.running.is_empty()
    }

    /// Returns for each group the last service that may still run.
    pub fn unstopped(&self) -> Vec<Unstopped<'_>> {
        let unstopped = self.groups.iter().enumerate().filter_map(|(index, group)| {
            let service = group.services.get(self.teardown.unstopped(index)?)?;
            Some(Unstopped { index, group, service })
        });
        unstopped.collect()
    }

    /// Returns the numbers of the groups that leave the `record`, since all that it has of them has
    /// stopped. A supervisor that was held up may not have been told of all.
    pub fn stopped(&self, record: &[Started]) -> Vec<usize> {
        let has_stopped = |index: &usize| {
            let group = &self.groups[*index];
            !group.services.is_empty()
                && self.teardown.unstopped(*index).is_none()
                && record.get(*index).is_none_or(|recorded| group.covers(recorded))
        };
        (0..self.groups.len()).filter(has_stopped).collect()
    }
}

fn recorded(group: &Started) -> Recorded {
    let service = |(service, at): (&Service, u32)| RecordedService {
        probes: Probes::new(false, service.is_verified()),
        is_promotable: service.replica.is_some(),
        may_be_missing: group.missing >> at & 1 == 1,
    };
    Recorded {
        services: group.services.iter().zip(0..u64::BITS).map(service).collect(),
        leader: group.terms.leader.map(usize::from),
        is_fenced: group.terms.is_fenced,
        start_until: group.terms.start_until_us.map(Instant::from_micros),
    }
}
