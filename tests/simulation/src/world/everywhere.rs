//! Services that run on every node, and the order in which they have to start and stop.

use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_node::config::{CheckConfig, Fingerprint, GroupConfig, ServiceConfig};
use lifesign_node::effect::Job;
use lifesign_node::everywhere::Command;
use lifesign_node::input::{Input, Outcome, Said};
use lifesign_node::service::Action;

use super::World;
use super::server::Process;

/// One such service on one machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Instance {
    /// Whether it runs.
    pub runs: bool,
    /// Whether it has started and was not stopped. It may have died since.
    pub is_started: bool,
    /// How often it was told to start.
    pub starts: u32,
    /// The command that fails, and how.
    pub failure: Option<(Action, Outcome)>,
}

fn name(group: u64, at: u64) -> Fingerprint {
    (100 + group * 2 + at).into()
}

/// Gives the group with this `number` two of them, which are otherwise `like` its own.
pub(super) fn configure(group: &mut GroupConfig, number: u64, like: ServiceConfig) {
    let services = [0, 1].map(|at| {
        let (mut service, mut check) = (like, CheckConfig::default());
        (service.name, service.program) = (name(number, at), name(number, at));
        check.set_service(usize::try_from(number).ok().and_then(GroupId::at), service.name);
        group.checks.push(check);
        service
    });
    group.set_everywhere(services.into());
}

impl World {
    /// Returns those of the first group on a server.
    ///
    /// # Panics
    /// If there is no such server.
    pub fn instances(&mut self, number: u8) -> &mut [Instance; 2] {
        self.by_hand();
        &mut self.hosts.get_mut(number).expect("a server").sites[0].instances
    }

    /// Carries a command out, and notes it in `disorder` if it comes too early.
    pub(super) fn run_everywhere(&mut self, place: usize, command: Command) -> Outcome {
        let Command { group, program, action, .. } = command;
        let at = usize::from(program == name(group.number().into(), 1));
        let site = &mut self.hosts.at(place).sites[group.index()];
        let is_early = match (action, at) {
            (Action::Start, 1) => !site.instances[0].is_started,
            (Action::Stop, _) => site.runs || (at == 0 && site.instances[1].runs),
            _ => false,
        };
        let own = &mut site.instances[at];
        own.starts += u32::from(action == Action::Start);
        let failure = own.failure.filter(|it| it.0 == action).map(|it| it.1);
        if action.is_change() && failure.is_none() {
            (own.runs, own.is_started) = (action == Action::Start, action == Action::Start);
        }
        let is_good = own.runs == (action != Action::Stop);
        self.disorder.extend(is_early.then_some((self.now, action)));
        failure.unwrap_or(if is_good { Outcome::Good } else { Outcome::Bad })
    }

    /// Ends a process that has left, after the stops that it waits for.
    pub(super) fn exit_after_stops(&mut self, place: usize, process: &mut Process) {
        let (node, mut begun) = (&mut process.node, self.take_everywhere_jobs(place).into_iter());
        process.has_exited = true;
        while self.setup.has_everywhere
            && let Some((id, Job::Everywhere(command))) =
                begun.next().or_else(|| node.poll_last_action())
        {
            let outcome = self.run_everywhere(place, command);
            node.handle(Input::Ended(id, outcome, Said::default()), Instant::ZERO);
        }
    }
}
