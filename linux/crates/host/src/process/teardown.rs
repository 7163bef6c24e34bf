//! The commands of a [teardown](lifesign_node::teardown), for a process that may wait for them.

use std::os::fd::AsFd;

use lifesign_core::group::Token;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::effect::ServiceCommand;
use lifesign_node::service::Probes;
use lifesign_node::sweep::Finding;
use lifesign_node::teardown::{Recorded, RecordedService, Teardown};
use lifesign_os::clock;
use nix::poll::{PollFd, PollFlags, poll};

use super::agent::{self, Call};
use super::executor::backlog::{Backlog, Urgency, Waiting};
use super::executor::message::{Reply, Request};
use super::executor::{self, Executor, ExecutorExt, GRACE, SubmitError};
use crate::config::Service;
use crate::state::started::{Record, Started};

/// How long an answer is waited for beyond the timeout of its command.
const SLACK: Duration = GRACE.times(4);
/// How soon an executor without room is tried again.
const BUSY: Duration = Duration::from_millis(1);

/// A service that may still run.
#[derive(Debug)]
pub struct Unstopped<'s> {
    /// The number of its group.
    pub index: usize,
    pub group: &'s Started,
    pub service: &'s Service,
}

/// Stops the services of `groups` on `node`, and returns for each group the last one that may still
/// run. The other groups leave the `record`.
pub fn stop_all<'s>(
    groups: &'s [Started],
    node: &str,
    executor: &mut Executor,
    record: Option<&Record>,
) -> Vec<Unstopped<'s>> {
    let mut teardown = Teardown::new(groups.iter().map(recorded).collect());
    let mut commands = Commands::new(groups, node, executor);
    loop {
        while let Some(command) = teardown.poll_command(clock::now()) {
            commands.begin(command, &mut teardown);
        }
        let deadlines = commands.running.iter().map(|running| running.deadline);
        let Some(until) = deadlines.chain(teardown.poll_timeout()).min() else { break };
        commands.wait(until, &mut teardown);
    }
    let unstopped = |(index, group): (usize, &'s Started)| {
        let service = teardown.unstopped(index).and_then(|at| group.services.get(at));
        if let (None, Some(record)) = (service, record.filter(|_| !group.services.is_empty())) {
            // What stays costs the next daemon a needless stop.
            let _stays = record.save(index, &Started::default());
        }
        Some(Unstopped { index, group, service: service? })
    };
    groups.iter().enumerate().filter_map(unstopped).collect()
}

/// Returns how long that can take.
pub fn longest(groups: &[Started]) -> Duration {
    let services = groups.iter().flat_map(|group| &group.services);
    // A replica has three ways to stop.
    let each = |service: &Service| service.start_limit + (service.stop_limit + SLACK).times(3);
    services.fold(Duration::ZERO, |sum, service| sum + each(service))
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

/// The commands that have not been answered.
struct Commands<'a> {
    groups: &'a [Started],
    node: &'a str,
    executor: &'a mut Executor,
    backlog: Backlog,
    running: Vec<Running>,
    /// Counted down, so that a late answer is not taken for one to a daemon's first jobs.
    last_id: u32,
}

struct Running {
    id: u32,
    command: ServiceCommand,
    deadline: Instant,
}

impl<'a> Commands<'a> {
    fn new(groups: &'a [Started], node: &'a str, executor: &'a mut Executor) -> Self {
        let mut backlog = Backlog::new(0);
        if groups.iter().any(|group| !group.services.is_empty()) {
            // The daemon may have died while it was starting something.
            let packet = executor::packet(&Request::CancelAll);
            backlog.push(Waiting { id: 0, urgency: Urgency::Change, packet });
        }
        Self { groups, node, executor, backlog, running: Vec::new(), last_id: u32::MAX }
    }

    fn begin(&mut self, command: ServiceCommand, teardown: &mut Teardown) {
        let (ServiceCommand { action, elapsed, .. }, now) = (command, clock::now());
        let group = &self.groups[command.group.index()];
        let service = &group.services[command.service];
        let limit = agent::limit(service, action, elapsed);
        let token = Token(group.token.unwrap_or_default());
        let call = Call { group: &group.terms.name, node: self.node, token, limit };
        match agent::run_on_terms(service, command, &group.terms, &call) {
            _ if agent::is_empty(service, action) => {
                teardown.handle(command.group.index(), Finding::Down, now);
            }
            None => teardown.handle(command.group.index(), Finding::Unknown, now),
            Some(run) => {
                self.last_id -= 1;
                let id = self.last_id;
                self.backlog.push(Waiting { id, urgency: Urgency::Change, packet: run.packet(id) });
                self.running.push(Running { id, command, deadline: now + limit + SLACK });
            }
        }
    }

    /// Waits for answers, and tells of each command that has one or will never get one.
    fn wait(&mut self, until: Instant, teardown: &mut Teardown) {
        let is_taken = |sent| sent != Err(SubmitError::Full);
        let executor = &mut *self.executor;
        self.backlog.flush(clock::now(), |next| is_taken(executor.submit_packet(&next.packet)));
        let span = self.backlog.next_turn().map_or_else(|| until.since(clock::now()), |_| BUSY);
        let mut alive = vec![PollFd::new(executor.as_fd(), PollFlags::POLLIN)];
        alive.retain(|_| !executor.is_gone() || !self.running.is_empty());
        let _events = poll(&mut alive, clock::ending_within(span));
        while let Some(reply) = executor.poll_reply() {
            let Reply::Done { id, outcome, output, .. } = reply else { continue };
            for Running { command, .. } in self.running.extract_if(.., |it| it.id == id) {
                let service = &self.groups[command.group.index()].services[command.service];
                let finding = agent::finding(service, command.action, (&outcome, &output));
                teardown.handle(command.group.index(), finding, clock::now());
            }
        }
        let is_lost = |it: &mut Running| executor.is_gone() || clock::now() >= it.deadline;
        for Running { command, .. } in self.running.extract_if(.., is_lost) {
            teardown.handle(command.group.index(), Finding::Unknown, clock::now());
        }
    }
}
