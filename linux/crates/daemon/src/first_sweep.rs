//! Has the executor carry out the first [`Sweeps`]. Nothing is held yet and no frame was sent, so
//! the decision thread may wait for them.

use std::os::fd::AsFd;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_host::process::commands::End;
use lifesign_host::process::executor::message::Reply;
use lifesign_host::process::sweeps::{Order, Report, Sweeps};
use lifesign_node::config::Config as NodeConfig;
use lifesign_node::first_sweep::Swept;
use lifesign_os::clock;
use lifesign_os::log::{Level, Logger};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::jobs::{Job, Jobs, Work};
use super::leftovers::Left;
use super::stop_time::longest_end;
use super::wording;

/// Asks every service and stops what runs, the groups side by side. This server has used tokens
/// up to `reserved`, and its record still has the services that are `left`.
///
/// # Errors
/// In one line, that a service may still run of which others would believe that it does not.
pub(super) fn sweep(
    (settings, config, me): (&Config, &NodeConfig, NodeId),
    reserved: Token,
    left: &Left,
    jobs: &mut Jobs,
    logger: &Logger,
) -> Result<Swept, String> {
    let name = |group: GroupId, service| settings.service_name(group, service);
    let mut sweeps = Sweeps::new(config, me, reserved, &left.services);
    let handle = |sweeps: &mut Sweeps, part, end: Option<End<'_>>| {
        if let Some(Report { command, fate }) = sweeps.handle(part, end, settings) {
            let text = wording::swept(&name(command.group, command.service), fate);
            logger.write(Level::Warning, format_args!("{text}"));
        }
    };
    loop {
        while let Some(Order { part, run }) = sweeps.poll_order(settings, clock::now()) {
            if run
                .is_none_or(|run| jobs.submit_work(Job::FirstSweep(part), Work::Run(run)).is_err())
            {
                handle(&mut sweeps, part, None);
            }
        }
        let waiting = sweeps.waiting();
        if waiting.is_empty() {
            break;
        }
        match next_end(jobs) {
            Some((Job::FirstSweep(part), Reply::Done { outcome, output, .. })) => {
                handle(&mut sweeps, part, Some((&outcome, &output)));
            }
            Some(_) => {}
            None => waiting.into_iter().for_each(|part| handle(&mut sweeps, part, None)),
        }
    }
    sweeps.finish().map_err(|(group, service)| {
        format!(
            "{} may be running here and cannot be stopped: stop it by hand, or fix its agent, and \
             start lifesign again",
            name(group, service)
        )
    })
}

/// Returns how long it can take to ask and stop all services.
pub(super) fn longest(settings: &Config) -> Duration {
    let services = settings.groups.iter().flat_map(|group| &group.services);
    services.fold(longest_end(settings), |sum, service| sum + service.monitor_limit)
}

/// Waits until a job ends, or the executor does.
fn next_end(jobs: &mut Jobs) -> Option<(Job, Reply)> {
    loop {
        let ended = jobs.poll_ended();
        if ended.is_some() || jobs.is_gone() {
            return ended;
        }
        let timeout = jobs.poll_timeout(clock::now()).map_or(PollTimeout::NONE, |_| 1u8.into());
        let _events = poll(&mut [PollFd::new(jobs.as_fd(), PollFlags::POLLIN)], timeout);
    }
}
