//! The commands of the [first sweep](lifesign_node::first_sweep). Nothing is held yet and no frame
//! was sent, so the decision thread may wait for them.

use std::os::fd::AsFd;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_host::process::executor::message::Reply;
use lifesign_node::config::Config as NodeConfig;
use lifesign_node::effect::ServiceCommand;
use lifesign_node::first_sweep::{FirstSweep, Swept};
use lifesign_node::sweep::Finding;
use lifesign_os::clock;
use lifesign_os::log::{Level, Logger};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::jobs::{Job, Jobs, Work};
use super::stop_time::longest_end;
use super::{commands, wording};

/// Asks every service and stops what runs. This server has used tokens up to `reserved`.
///
/// # Errors
/// In one line, that a service may still run of which others would believe that it does not.
pub(super) fn sweep(
    (settings, config, me): (&Config, &NodeConfig, NodeId),
    reserved: Token,
    jobs: &mut Jobs,
    logger: &Logger,
) -> Result<Swept, String> {
    let name = |group: GroupId, service| settings.service_name(group, service);
    let mut sweep = FirstSweep::new(config, me, reserved);
    while let Some(command) = sweep.poll_command(clock::now()) {
        let finding = run(command, (settings, me), jobs).unwrap_or(Finding::Unknown);
        if let Some(fate) = sweep.handle(finding) {
            let text = wording::swept(&name(command.group, command.service), fate);
            logger.write(Level::Warning, format_args!("{text}"));
        }
    }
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

/// Runs a command and waits for it. The executor ends it at its time limit.
fn run(
    command: ServiceCommand,
    (settings, me): (&Config, NodeId),
    jobs: &mut Jobs,
) -> Option<Finding> {
    let group = settings.groups.get(command.group.index())?;
    let (service, names) =
        (group.services.get(command.service)?, (group.name.clone(), settings.name_of(me)));
    let program = commands::of_service(service, command, Token(0), &names)?;
    jobs.submit_work(Job::FirstSweep, Work::Run(program)).ok()?;
    while !jobs.is_gone() {
        let _events = poll(&mut [PollFd::new(jobs.as_fd(), PollFlags::POLLIN)], PollTimeout::NONE);
        if let Some((_, Reply::Done { outcome, output, .. })) = jobs.poll_ended() {
            return Some(commands::finding(service, command.action, (&outcome, &output)));
        }
    }
    None
}
