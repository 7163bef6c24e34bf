//! The commands of the [first sweep](lifesign_node::first_sweep). Nothing is held yet and no frame
//! was sent, so the decision thread may wait for them.

use std::os::fd::AsFd;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_host::process::agent;
use lifesign_host::process::executor::message::Reply;
use lifesign_host::state::started::Terms;
use lifesign_node::config::Config as NodeConfig;
use lifesign_node::effect::ServiceCommand;
use lifesign_node::first_sweep::{FirstSweep, Swept};
use lifesign_node::sweep::Finding;
use lifesign_os::clock;
use lifesign_os::log::{Level, Logger};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::jobs::{Job, Jobs, Work};
use super::leftovers::Leftover;
use super::stop_time::longest_end;
use super::{commands, wording};

/// The sweep of one group with its followers.
struct Part {
    sweep: FirstSweep,
    running: Option<ServiceCommand>,
}

/// Asks every service and stops what runs, the groups side by side. This server has used tokens
/// up to `reserved`, and its record still has the services that are `left`.
///
/// # Errors
/// In one line, that a service may still run of which others would believe that it does not.
pub(super) fn sweep(
    (settings, config, me): (&Config, &NodeConfig, NodeId),
    reserved: Token,
    left: &[Leftover],
    jobs: &mut Jobs,
    logger: &Logger,
) -> Result<Swept, String> {
    let name = |group: GroupId, service| settings.service_name(group, service);
    let mut sweep = FirstSweep::new(config, me, reserved);
    let part = |sweep| Part { sweep, running: None };
    let mut parts: Vec<Part> = sweep.divided().into_iter().map(part).collect();
    left.iter().for_each(|leftover| sweep.add_stuck(leftover.group, leftover.service));
    let handle = |part: &mut Part, command: ServiceCommand, finding| {
        if let Some(fate) = part.sweep.handle(finding) {
            let text = wording::swept(&name(command.group, command.service), fate);
            logger.write(Level::Warning, format_args!("{text}"));
        }
    };
    loop {
        for (index, part) in parts.iter_mut().enumerate() {
            while part.running.is_none()
                && let Some(command) = part.sweep.poll_command(clock::now())
            {
                part.running = begin(Job::FirstSweep(index), command, (settings, me), jobs);
                if part.running.is_none() {
                    handle(part, command, Finding::Unknown);
                }
            }
        }
        if parts.iter().all(|part| part.running.is_none()) {
            break;
        }
        let ended = next_end(jobs);
        for (index, part) in parts.iter_mut().enumerate() {
            let is_ended = ended.as_ref().is_none_or(|(job, _)| *job == Job::FirstSweep(index));
            if let Some(command) = part.running.take_if(|_| is_ended) {
                handle(part, command, finding(command, ended.as_ref().map(|it| &it.1), settings));
            }
        }
    }
    parts.into_iter().for_each(|part| sweep.join(part.sweep));
    sweep.finish().map_err(|(group, service)| {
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

/// Hands a command to the executor, which ends it at its timeout. Returns it if that was possible.
fn begin(
    job: Job,
    command: ServiceCommand,
    (settings, me): (&Config, NodeId),
    jobs: &mut Jobs,
) -> Option<ServiceCommand> {
    let group = settings.groups.get(command.group.index())?;
    let (service, node) = (group.services.get(command.service)?, settings.name_of(me));
    let program = commands::of_service(service, command, Token(0), &Terms::of(group), &node)?;
    jobs.submit_work(job, Work::Run(program)).ok().map(|()| command)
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

fn finding(command: ServiceCommand, reply: Option<&Reply>, settings: &Config) -> Finding {
    let group = settings.groups.get(command.group.index());
    match (group.and_then(|group| group.services.get(command.service)), reply) {
        (Some(service), Some(Reply::Done { outcome, output, .. })) => {
            agent::finding(service, command.action, (outcome, output))
        }
        _ => Finding::Unknown,
    }
}
