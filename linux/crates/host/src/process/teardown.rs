//! Has the executor carry out [`Stops`], for a process that may wait for them.

pub mod stops;

use std::os::fd::AsFd;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use nix::poll::{PollFd, PollFlags, poll};

use self::stops::{Order, SLACK, Stops};
use super::executor::backlog::{Backlog, Urgency, Waiting};
use super::executor::message::{Reply, Request};
use super::executor::{self, Executor, ExecutorExt, SubmitError};
use crate::config::Service;
use crate::state::started::{Record, Started};

/// How soon an executor without room is tried again.
const BUSY: Duration = Duration::from_millis(1);

/// Stops the services of `groups` on `node`, and returns what has come of it. The groups that have
/// stopped leave the `record`.
pub fn stop_all(
    groups: Vec<Started>,
    node: &str,
    executor: &mut Executor,
    record: Option<&Record>,
) -> Stops {
    let (mut stops, mut backlog) = (Stops::new(groups, node), Backlog::new(0));
    loop {
        while let Some(order) = stops.poll_order(clock::now()) {
            let (id, packet) = match order {
                Order::CancelAll => (0, executor::packet(&Request::CancelAll)),
                Order::Run { id, run } => (id, run.packet(id)),
            };
            backlog.push(Waiting { id, urgency: Urgency::Change, packet });
        }
        let Some(until) = stops.poll_timeout() else { break };
        wait(until, &mut stops, &mut backlog, executor);
    }
    if let Some(record) = record {
        for index in stops.stopped(&record.load().groups) {
            let _costs_a_needless_stop = record.save(index, &Started::default());
        }
    }
    stops
}

/// Returns how long that can take.
pub fn longest(groups: &[Started]) -> Duration {
    let services = groups.iter().flat_map(|group| &group.services);
    // A replica has three ways to stop.
    let each = |service: &Service| service.start_limit + (service.stop_limit + SLACK).times(3);
    services.fold(Duration::ZERO, |sum, service| sum + each(service))
}

/// Waits for answers, and tells of each command that has one or will never get one.
fn wait(until: Instant, stops: &mut Stops, backlog: &mut Backlog, executor: &mut Executor) {
    let is_taken = |sent| sent != Err(SubmitError::Full);
    backlog.flush(clock::now(), |next| is_taken(executor.submit_packet(&next.packet)));
    let span = backlog.next_turn().map_or_else(|| until.since(clock::now()), |_| BUSY);
    let mut alive = vec![PollFd::new(executor.as_fd(), PollFlags::POLLIN)];
    alive.retain(|_| !executor.is_gone() || stops.is_asking());
    let _events = poll(&mut alive, clock::ending_within(span));
    while let Some(reply) = executor.poll_reply() {
        if let Reply::Done { id, outcome, output, .. } = reply {
            stops.handle_done(id, &outcome, &output, clock::now());
        }
    }
    stops.handle_timeout(executor.is_gone(), clock::now());
}
