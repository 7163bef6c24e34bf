//! The executor of a simulated server. Its [`Table`] and [`Ending`] are the real ones.

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::process::executor::ending::Ending;
use lifesign_host::process::executor::message::{Outcome, Run};
use lifesign_host::process::executor::table::{Attempt, Owner, Table};
use lifesign_host::process::teardown::stops::{Order, Stops};
use lifesign_host::state::started::{Instance, InstanceId, Started};
use lifesign_node::effect::Job;
use lifesign_node::input::Input;

use super::World;
use super::feeder::Word;
use super::machine::What;
use super::programs::Exit;
use crate::fault::Helper;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Client {
    Daemon,
    Supervisor,
}

#[derive(Clone, Debug)]
pub(super) enum Request {
    Run { id: u32, run: Box<Run>, job: Option<Job> },
    Cancel { id: u32 },
    CancelAll,
    Record(GroupId, Box<Started>),
    RecordInstance(InstanceId, Option<Box<Instance>>),
}

/// What a daemon or a supervisor reads from its other processes.
#[derive(Clone, Debug)]
pub(super) enum Reply {
    Done {
        id: u32,
        outcome: Outcome,
        output: String,
    },
    Recorded(GroupId),
    RecordedInstance(InstanceId),
    /// What the feeder says, or nothing if the daemon looks in vain.
    Feeder(Option<Word>),
    Input(Input),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Executor {
    commands: Table<Command>,
    requests: Vec<(Client, Request)>,
    /// What its threads have done for the daemon.
    pub(super) done: Vec<Input>,
}

#[derive(Clone, Debug)]
struct Command {
    run: Run,
    process: u32,
    ending: Ending,
    exit: Option<Exit>,
}

impl Attempt for Command {
    fn run(&self) -> &Run {
        &self.run
    }

    fn cancel(&mut self, now: Instant) {
        self.ending.cancel(now);
    }
}

impl Executor {
    /// Notes how a process has ended by itself.
    pub(super) fn reap(&mut self, process: u32, exit: &Exit) {
        self.commands.step(|_, command| {
            if command.process == process {
                command.exit = Some(exit.clone());
            }
            false
        });
    }

    pub(super) fn is_stopping_something(&self) -> bool {
        self.commands.attempts().any(|command| command.run.ties.stops.is_some())
    }
}

impl World {
    /// Hands a request to the executor, and returns whether there is one.
    pub(super) fn request(&mut self, place: usize, client: Client, request: Request) -> bool {
        let now = self.now;
        let host = self.hosts.at(place);
        // A stop wakes an executor that a signal has stopped.
        if matches!(&request, Request::Run { run, .. } if run.ties.stops.is_some()) {
            host.stalled[Helper::Executor as usize] = 0;
        }
        host.wake_machine(now);
        host.executor.as_mut().map(|executor| executor.requests.push((client, request))).is_some()
    }

    pub(super) fn run_executor(&mut self, place: usize) {
        let now = self.now;
        let host = self.hosts.at(place);
        let is_stalled = host.is_stalled(Helper::Executor, now);
        let Some(mut executor) = host.executor.take_if(|_| !is_stalled) else { return };
        let (local, has_clients) =
            (host.clock.read(now), host.has_daemon() || host.supervisor.is_some());
        for (client, request) in std::mem::take(&mut executor.requests) {
            self.serve(place, &mut executor.commands, client, request, local);
        }
        for input in executor.done.drain(..) {
            self.reply(place, Client::Daemon, Reply::Input(input));
        }
        if !has_clients {
            executor.commands.cancel_all(local);
        }
        executor.commands.step(|owner, command| self.step_command(place, owner, command, local));
        let host = self.hosts.at(place);
        let deadline = executor.commands.attempts().map(|command| command.ending.poll_timeout());
        deadline
            .min()
            .into_iter()
            .for_each(|deadline| host.wake_machine(host.clock.when(deadline)));
        host.executor = (has_clients || !executor.commands.is_empty()).then_some(executor);
    }

    fn serve(
        &mut self,
        place: usize,
        commands: &mut Table<Command>,
        client: Client,
        request: Request,
        now: Instant,
    ) {
        let owner = |id| Owner { client: client as usize, id };
        match request {
            Request::Run { id, run, job } => commands.run(owner(id), *run, |run| {
                let (span, deed) = self.begin_command(place, &run, job);
                self.processes += 1;
                let process = self.processes;
                self.begin_task(place, span, What::Command { process, deed });
                let [limit, grace] =
                    [run.command.limit_us, run.command.grace_us].map(Duration::from_micros);
                Command { run, process, ending: Ending::new(now + limit, grace), exit: None }
            }),
            Request::Cancel { id } => commands.cancel(owner(id), now),
            Request::CancelAll => commands.cancel_all(now),
            Request::Record(group, started) => {
                self.hosts.at(place).record[group.index()] = *started;
                self.reply(place, client, Reply::Recorded(group));
            }
            Request::RecordInstance(id, instance) => {
                let instances = &mut self.hosts.at(place).instances;
                instances.remove(&id);
                instances.extend(instance.map(|instance| (id, *instance)));
                self.reply(place, client, Reply::RecordedInstance(id));
            }
        }
    }

    /// Reports a command that has ended, and returns whether it has. Each ends when it is asked to.
    fn step_command(
        &mut self,
        place: usize,
        owner: Owner,
        command: &mut Command,
        now: Instant,
    ) -> bool {
        if command.exit.is_none() {
            command.ending.poll(now);
        }
        let (outcome, output) = match (command.ending.verdict(), command.exit.take()) {
            (Some(verdict), _) => (verdict.clone(), String::new()),
            (None, Some(Exit { status, output })) => (Outcome::Exited(status), output),
            (None, None) => return false,
        };
        self.kill_command(place, command.process);
        if !matches!(outcome, Outcome::Exited(0 | 7 | 8)) {
            let (number, words) =
                (self.hosts.at(place).number, command.run.command.arguments.join(" "));
            self.note(format!("{number} has run {words}: {outcome}"));
        }
        let client = if owner.client == Client::Daemon as usize {
            Client::Daemon
        } else {
            Client::Supervisor
        };
        self.reply(place, client, Reply::Done { id: owner.id, outcome, output });
        true
    }

    fn kill_command(&mut self, place: usize, number: u32) {
        let is_it = |what: What| matches!(what, What::Command { process, .. } if process == number);
        self.hosts.at(place).tasks.retain(|task| !is_it(task.what));
    }

    /// Ends the executor. Its threads and the starts of services end with it, and other commands
    /// run on without a timeout.
    pub(super) fn end_executor(&mut self, place: usize) {
        let host = self.hosts.at(place);
        let Some(executor) = host.executor.take() else { return };
        host.stalled[Helper::Executor as usize] = 0;
        host.tasks.retain(|task| !matches!(task.what, What::Check { .. }));
        host.writes.clear();
        for command in executor.commands.attempts().filter(|command| command.run.ties.is_start) {
            self.kill_command(place, command.process);
        }
        self.reply(place, Client::Daemon, Reply::Input(Input::ExecutorGone));
    }

    /// Lets a client go on with its `stops`, and returns whether they are over. The groups that
    /// have stopped then leave the record.
    pub(super) fn go_on_stopping(
        &mut self,
        place: usize,
        client: Client,
        stops: &mut Stops,
    ) -> bool {
        let host = self.hosts.at(place);
        let (now, is_gone) = (host.clock.read(self.now), host.executor.is_none());
        for reply in std::mem::take(&mut host.replies[client as usize]) {
            if let Reply::Done { id, outcome, output } = reply {
                stops.handle_done(id, &outcome, &output, now);
            }
        }
        stops.handle_timeout(is_gone, now);
        while let Some(order) = stops.poll_order(now) {
            let request = match order {
                Order::CancelAll => Request::CancelAll,
                Order::Run { id, run } => Request::Run { id, run: Box::new(run), job: None },
            };
            self.request(place, client, request);
        }
        let host = self.hosts.at(place);
        match stops.poll_timeout() {
            Some(until) => host.wake_machine(host.clock.when(until)),
            None => {
                for index in stops.stopped(&host.record) {
                    host.record[index] = Started::default();
                }
            }
        }
        stops.poll_timeout().is_none()
    }
}
