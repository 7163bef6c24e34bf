//! What goes on beside a daemon: the commands that run, and its other processes, each of which can
//! be killed or stalled alone.

use lifesign_node::effect::JobId;
use lifesign_node::input::{Input, Outcome, Said};

use super::executor::{Client, Reply};
use super::host::Brain;
use super::programs::{Deed, ProgramId};
use super::queue::Happening;
use super::{Micros, World};
use crate::fault::Helper;
use crate::seen::{End, Seen};

/// How long the service manager waits before it starts a daemon again that has exited.
const RESTART: Micros = 1_000_000;

/// Something that takes its time on a machine.
#[derive(Clone, Copy, Debug)]
pub(super) struct Task {
    pub(super) ends: Micros,
    pub(super) what: What,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum What {
    /// A process with this number.
    Command { process: u32, deed: Deed },
    /// The start of a service by another program, which no signal reaches.
    Delegated(ProgramId),
    /// The executor watches what the health check of a group asks for.
    Check { job: JobId, group: u8 },
}

impl World {
    /// Lets everything beside the daemon go on whose time has come. A starting daemon waits for its
    /// commands, so it goes on here too.
    // Its large stack frame would cost each of the many events at which nothing is due.
    #[inline(never)]
    pub(super) fn run_machine(&mut self, place: usize) {
        while self.hosts.at(place).standstill.is_none() && self.hosts.at(place).due <= self.now {
            self.hosts.at(place).due = Micros::MAX;
            self.run_tasks(place);
            self.run_writes(place);
            self.run_executor(place);
            self.run_starting(place);
            self.run_supervisor(place);
            self.run_feeder(place);
            let host = self.hosts.at(place);
            let ends = host.tasks.iter().map(|task| task.ends);
            host.due =
                ends.chain(host.writes.iter().map(|write| write.due)).fold(host.due, Micros::min);
        }
    }

    fn run_tasks(&mut self, place: usize) {
        let now = self.now;
        while let Some(at) = self.hosts.at(place).tasks.iter().position(|task| task.ends <= now) {
            let input = match self.hosts.at(place).tasks.remove(at).what {
                What::Command { process, deed: Deed::Register(registration) } => {
                    let deed = Deed::Exit(self.register(place, registration));
                    let span = self.hosts.at(place).quirks.storage_delay * self.setup.tick();
                    self.begin_task(place, span.max(1), What::Command { process, deed });
                    continue;
                }
                What::Command { process, deed } => {
                    let exit = self.end_command(place, deed);
                    self.hosts
                        .at(place)
                        .executor
                        .iter_mut()
                        .for_each(|executor| executor.reap(process, &exit));
                    continue;
                }
                What::Delegated(program) => {
                    self.come_up(place, program);
                    continue;
                }
                What::Check { job, group } => {
                    let is_well = self.hosts.at(place).sites[usize::from(group)].is_well(now);
                    let outcome = if is_well { Outcome::Good } else { Outcome::Bad };
                    Input::Ended(job, outcome, Said::default())
                }
            };
            self.hosts
                .at(place)
                .executor
                .iter_mut()
                .for_each(|executor| executor.done.push(input.clone()));
        }
    }

    pub(super) fn begin_task(&mut self, place: usize, span: Micros, what: What) {
        let ends = self.now.saturating_add(span);
        let host = self.hosts.at(place);
        host.tasks.push(Task { ends, what });
        host.wake_machine(ends);
    }

    /// Has a program come up after `span`, whatever becomes of the command that starts it.
    pub(super) fn delegate(&mut self, place: usize, program: ProgramId, span: Micros) {
        self.begin_task(place, span, What::Delegated(program));
    }

    /// Has the checks that watch answer at once: something may have failed.
    pub(super) fn end_watches(&mut self, place: usize) {
        let now = self.now;
        let host = self.hosts.at(place);
        let checks = host.tasks.iter_mut().filter(|task| matches!(task.what, What::Check { .. }));
        checks.for_each(|task| task.ends = now);
        host.wake_machine(now);
    }

    /// Gives a client of the executor something to read.
    pub(super) fn reply(&mut self, place: usize, client: Client, reply: Reply) {
        let now = self.now;
        let host = self.hosts.at(place);
        host.replies[client as usize].push(reply);
        match (client, &host.brain) {
            (Client::Daemon, Some(Brain::Server(_))) => host.wake = host.wake.min(now),
            _ => host.wake_machine(now),
        }
    }

    /// Kills the daemon on `number`, and none of its other processes.
    pub fn kill_daemon(&mut self, number: u8) {
        self.by_hand();
        self.note(format!("the daemon of {number} is killed"));
        self.lose_daemon(number);
    }

    /// Ends a daemon alone. The service manager starts the next one.
    pub(super) fn lose_daemon(&mut self, number: u8) {
        if self.is_running(number) {
            self.end_daemon(number, End::Killed);
            self.queue.push(self.now + RESTART, Happening::Boot { node: number });
        }
    }

    /// Kills one of the daemon's other processes.
    pub fn kill_helper(&mut self, number: u8, helper: Helper) {
        self.by_hand();
        let Some(place) = self.hosts.find(number) else { return };
        if helper == Helper::Executor && self.hosts.at(place).is_stopping_something() {
            self.see(Seen::StopInterrupted { host: number });
        }
        self.end_helper(place, helper);
    }

    pub(super) fn end_helper(&mut self, place: usize, helper: Helper) {
        match helper {
            Helper::Executor => self.end_executor(place),
            Helper::Supervisor => self.end_supervisor(place),
            Helper::Feeder => self.end_feeder(place),
        }
        let now = self.now;
        self.hosts.at(place).wake_machine(now);
    }

    /// Stops one of them for a while, as a signal does.
    pub(super) fn stall_helper(&mut self, number: u8, helper: Helper, span: Micros) {
        let now = self.now;
        if let Some(host) = self.hosts.get_mut(number) {
            host.stalled[helper as usize] = now + span;
            host.wake_machine(now);
        }
    }

    /// Starts a daemon as the service manager does: unless one runs, and once the processes of the
    /// last one have ended.
    pub(super) fn boot(&mut self, number: u8) {
        let Some(host) = self.hosts.get(number) else { return };
        if host.has_daemon() {
            return;
        } else if self.now < host.off_until {
            return self.queue.push(host.off_until, Happening::Boot { node: number });
        } else if host.executor.is_some() || host.supervisor.is_some() || host.feeder.is_some() {
            let later = self.now + self.setup.heartbeat_ms * 1000;
            return self.queue.push(later, Happening::Boot { node: number });
        }
        self.start(number);
    }
}
