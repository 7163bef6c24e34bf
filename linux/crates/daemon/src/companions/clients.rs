//! Programs that run beside the daemon, and are started again when they end.
//!
//! They are started in order with the daemon, and stopped in reverse once it holds nothing any
//! more. What a client has started, in its process group, ends with it. A client that dies within
//! [`QUICK`] of its start, more than [`MOST_QUICK`] times in a row, is given up until the daemon is
//! started again: nothing else suffers from it. Exit status [`NO_MORE`] says that it wants no other
//! start.

use lifesign_control::report::ClientReport;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::Users;
use lifesign_host::config;
use lifesign_host::config::{Client, Config};
use lifesign_host::process::executor::identity::Identity;
use lifesign_host::process::executor::message::{
    Command, Outcome, Request, invocation, last_words,
};

use crate::alert::Alert;
use crate::jobs::{Job, Jobs, RETRY};
use crate::node::Node;

/// An exit sooner than this after the start counts as a quick exit.
const QUICK: Duration = Duration::from_millis(30_000);
/// How many quick exits in a row are followed by another start.
const MOST_QUICK: u32 = 10;
/// The exit status of a client that wants no other start.
const NO_MORE: i32 = 100;
/// How much of a client's last output is kept for people, in bytes.
const OUTPUT_LEN: u32 = 512;
/// How much longer than its limit a client that is being stopped is waited for.
pub(crate) const PATIENCE: Duration = Duration::from_millis(6000);

/// The clients of this node.
#[derive(Debug)]
pub(crate) struct Clients {
    /// In the order in which they are started; those that the settings have no more come last.
    all: Vec<Program>,
    /// The number of the last one.
    last: usize,
}

fn own_clients(settings: &Config, me: NodeId) -> impl Iterator<Item = &Client> {
    let name = settings.name_of(me);
    settings.clients.iter().filter(move |client| client.command.runs_on(&name))
}

/// Returns the users that the clients of node `me` name. Asks the machine's user database.
pub(crate) fn find_users(settings: &Config, me: NodeId) -> Users {
    let named = own_clients(settings, me).filter_map(|client| client.command.user.as_deref());
    named
        .map(|user| (user.to_owned(), Identity::find(user).map_err(|error| error.to_string())))
        .collect()
}

/// One client.
#[derive(Debug)]
struct Program {
    /// Its number, which no other ever has.
    number: usize,
    /// It is being ended for good: the settings do not have it any more, or not like this.
    is_ending: bool,
    settings: Client,
    identity: Option<Identity>,
    life: Life,
}

/// How a client fares.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Life {
    state: State,
    since: Instant,
    starts: u32,
    /// How many quick exits there were in a row.
    quick: u32,
    /// How it ended last.
    last: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// It is started at this moment.
    Waiting(Instant),
    Running,
    Ended,
    GivenUp,
}

impl Life {
    const fn new(now: Instant) -> Self {
        Self { state: State::Waiting(now), since: now, starts: 0, quick: 0, last: None }
    }

    fn enter(&mut self, state: State, now: Instant) {
        self.state = state;
        self.since = now;
    }

    fn handle_started(&mut self, now: Instant) {
        self.starts = self.starts.saturating_add(1);
        self.enter(State::Running, now);
    }

    /// Notes how it has ended, with the last words of its output.
    fn handle_ended(&mut self, outcome: &Outcome, words: &str, now: Instant) {
        let is_quick = now.since(self.since) < QUICK;
        self.quick = if is_quick { self.quick.saturating_add(1) } else { 0 };
        self.last = Some(format!("{outcome}{words}"));
        let state = match outcome {
            Outcome::Exited(NO_MORE) => State::Ended,
            _ if self.quick > MOST_QUICK => State::GivenUp,
            _ => State::Waiting(now + RETRY),
        };
        self.enter(state, now);
    }

    /// Gives it up for this reason.
    fn give_up(&mut self, why: String, now: Instant) {
        self.last = Some(why);
        self.enter(State::GivenUp, now);
    }

    fn is_due(&self, now: Instant) -> bool {
        matches!(self.state, State::Waiting(due) if now.has_reached(due))
    }

    /// Returns when it is started, or when it has run for long enough to be well.
    fn poll_timeout(&self) -> Option<Instant> {
        match self.state {
            State::Waiting(due) => Some(due),
            State::Running if self.last.is_some() => Some(self.since + QUICK),
            State::Running | State::Ended | State::GivenUp => None,
        }
    }

    /// Returns the alert that is due, if one is.
    fn alert(&self) -> Option<String> {
        let last = self.last.as_deref()?;
        match self.state {
            State::GivenUp if self.quick > MOST_QUICK => Some(format!(
                "{last}; it died {} times within {QUICK} of its start and is not restarted until \
                 the daemon restarts",
                self.quick
            )),
            State::GivenUp => Some(last.to_owned()),
            State::Waiting(_) | State::Running => Some(format!("{last}; it is restarted")),
            State::Ended => None,
        }
    }

    /// Forgets how it ended once it has run for long enough.
    fn look(&mut self, now: Instant) {
        if self.state == State::Running && now.since(self.since) >= QUICK {
            self.last = None;
        }
    }

    fn report(&self, name: &str, now: Instant) -> ClientReport {
        let state = match self.state {
            State::Waiting(_) => "waiting",
            State::Running => "running",
            State::Ended => "ended",
            State::GivenUp => "given up",
        };
        ClientReport {
            name: name.to_owned(),
            state: state.to_owned(),
            since_ms: now.since(self.since).as_millis(),
            starts: self.starts,
            last: self.last.clone(),
        }
    }
}

impl Program {
    fn new(number: usize, settings: &Client, users: &Users, now: Instant) -> Self {
        let mut life = Life::new(now);
        let name = settings.command.user.as_ref();
        let found = name.and_then(|name| users.iter().find(|(user, _)| user == name));
        let identity = match found {
            None if name.is_none() => None,
            None => {
                let why = "it is not started: this node's configuration file does not list it for \
                    this node";
                life.give_up(why.to_owned(), now);
                None
            }
            Some((_, Ok(identity))) => identity.clone(),
            Some((_, Err(error))) => {
                life.give_up(format!("it is not started: {error}"), now);
                None
            }
        };
        Self { number, is_ending: false, settings: settings.clone(), identity, life }
    }

    /// Returns whether it is the program that these settings mean.
    fn is(&self, settings: &Client) -> bool {
        let key = |it: &Client| {
            let mut it = it.clone();
            it.command.nodes.clear();
            it
        };
        !self.is_ending && key(&self.settings) == key(settings)
    }

    fn command(&self, node: &str, cluster: &str) -> Command {
        // Its user was looked up when the file was read.
        let own = config::model::command::Command { user: None, ..self.settings.command.clone() };
        let told = [("LIFESIGN_NODE", node), ("LIFESIGN_CLUSTER", cluster)];
        Command {
            environment: told.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            grace_us: self.settings.stop_limit.as_micros(),
            output_len_max: OUTPUT_LEN,
            identity: self.identity.clone(),
            stays: true,
            ..invocation(&own)
        }
    }

    fn start(&mut self, node: &Node, jobs: &mut Jobs, now: Instant) {
        let command = self.command(&node.name(), &node.settings.cluster);
        let job = Job::Client(self.number);
        let sent = jobs.submit(job, |id| Request::Run { id, command });
        self.life.handle_started(now);
        if let Err(error) = sent {
            let outcome = Outcome::NotStarted(error.to_string());
            self.life.handle_ended(&outcome, "", now);
        }
    }
}

impl Clients {
    /// Returns the clients of node `me`, to be started.
    pub(crate) fn new(settings: &Config, me: NodeId, users: &Users, now: Instant) -> Self {
        let mut clients = Self { all: Vec::new(), last: 0 };
        clients.begin(settings, me, users, now);
        clients
    }

    /// Goes on with the clients of changed settings. Those that are the same run on; those that are
    /// otherwise end, and start as they are now once they have ended.
    pub(super) fn take_up(&mut self, node: &Node, users: &Users, jobs: &mut Jobs, now: Instant) {
        for program in &mut self.all {
            if program.is_ending
                || own_clients(&node.settings, node.id).any(|client| program.is(client))
            {
                continue;
            }
            let job = Job::Client(program.number);
            program.is_ending = true;
            // One that cannot be told to end does so with the executor.
            let _told = jobs.find(|other| *other == job).is_some_and(|id| jobs.cancel(id));
        }
        self.all.retain(|it| !it.is_ending || it.life.state == State::Running);
        self.begin(&node.settings, node.id, users, now);
    }

    /// Puts the clients of the settings into their order, and adds those that are new.
    fn begin(&mut self, settings: &Config, me: NodeId, users: &Users, now: Instant) {
        let mut before = std::mem::take(&mut self.all);
        for client in own_clients(settings, me) {
            let known = before.iter().position(|program| program.is(client));
            let program = match known {
                Some(at) => before.remove(at),
                None => {
                    self.last += 1;
                    Program::new(self.last, client, users, now)
                }
            };
            self.all.push(program);
        }
        self.all.append(&mut before);
    }

    /// Returns the clients that may be started: the one before with the same name has ended.
    fn free(&self) -> impl Iterator<Item = &Program> {
        let is_ending = |name: &str| {
            self.all.iter().any(|other| other.is_ending && other.settings.name == name)
        };
        self.all.iter().filter(move |it| !it.is_ending && !is_ending(&it.settings.name))
    }

    /// Starts the clients whose time has come, unless this node is leaving.
    pub(crate) fn handle_timeout(&mut self, node: &mut Node, jobs: &mut Jobs, now: Instant) {
        let due = self.free().filter(|it| it.life.is_due(now) && !node.engine().is_leaving());
        let due: Vec<usize> = due.map(|it| it.number).collect();
        for client in &mut self.all {
            client.life.look(now);
            if due.contains(&client.number) {
                client.start(node, jobs, now);
            }
        }
        let wrong = |it: &Program| {
            Some((
                Alert::Client(it.settings.name.clone()),
                format!("client {}: {}", it.settings.name, it.life.alert()?),
            ))
        };
        let lasting = self.all.iter().filter(|it| !it.is_ending);
        let alerts = lasting.filter_map(wrong).collect();
        node.replace_alerts(|alert| matches!(alert, Alert::Client(_)), alerts);
    }

    /// Notes how a client has ended.
    pub(crate) fn handle_ended(
        &mut self,
        number: usize,
        (outcome, output): (&Outcome, &str),
        node: &mut Node,
        now: Instant,
    ) {
        self.all.retain(|it| it.number != number || !it.is_ending);
        let Some(client) = self.all.iter_mut().find(|it| it.number == number) else { return };
        client.life.handle_ended(outcome, &last_words(output), now);
        if client.life.state == State::Ended {
            let name = &client.settings.name;
            node.decided(format!(
                "client {name} has ended and asks not to be restarted ({outcome})"
            ));
        }
    }

    /// Returns when there is next something to do for a client.
    pub(crate) fn poll_timeout(&self, node: &Node) -> Option<Instant> {
        let dues = self.free().filter_map(|client| client.life.poll_timeout());
        dues.min().filter(|_| !node.engine().is_leaving())
    }

    /// Returns the jobs that keep clients running, the last first, and how long each may take to
    /// end once it is cancelled.
    pub(crate) fn to_stop(&self) -> impl Iterator<Item = (Job, Duration)> {
        let all = self.all.iter().rev();
        all.map(|it| (Job::Client(it.number), it.settings.stop_limit + PATIENCE))
    }

    /// Returns what the status says of each client.
    pub(crate) fn reports(&self, now: Instant) -> Vec<ClientReport> {
        let lasting = self.all.iter().filter(|it| !it.is_ending);
        lasting.map(|client| client.life.report(&client.settings.name, now)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    /// Lets it run for `lived_ms` and end, and returns when it is started again.
    fn dies(life: &mut Life, lived_ms: u64, outcome: &Outcome) -> Option<Instant> {
        let State::Waiting(due) = life.state else { panic!("{life:?}") };
        assert!(life.is_due(due) && !life.is_due(Instant::from_micros(due.as_micros() - 1)));
        life.handle_started(due);
        assert_eq!(life.report("mon", due).state, "running");
        life.handle_ended(outcome, "", due + Duration::from_millis(lived_ms));
        life.poll_timeout()
    }

    #[test]
    fn eleven_quick_deaths_in_a_row_are_too_many() {
        let mut life = Life::new(at(1));
        for death in 1..=10 {
            assert!(dies(&mut life, 29_999, &Outcome::Exited(0)).is_some(), "death {death}");
        }
        assert_eq!(dies(&mut life, 0, &Outcome::Signalled(11)), None);
        assert_eq!(life.report("mon", life.since).state, "given up");
        let alert = life.alert().unwrap();
        assert!(alert.contains("ended by signal 11; it died 11 times within 30 s"), "{alert}");
    }

    #[test]
    fn one_long_life_makes_good_for_ten_short_ones() {
        let mut life = Life::new(at(1));
        for _ in 0..3 {
            for _ in 0..10 {
                dies(&mut life, 5, &Outcome::Exited(3)).unwrap();
            }
            dies(&mut life, 30_000, &Outcome::Exited(3)).unwrap();
        }
        assert_eq!(life.starts, 33);
    }

    #[test]
    fn status_100_wants_no_other_start() {
        let mut life = Life::new(at(1));
        assert_eq!(dies(&mut life, 5, &Outcome::Exited(100)), None);
        assert_eq!((life.report("mon", at(9)).state.as_str(), life.alert()), ("ended", None));
    }

    #[test]
    fn a_death_is_forgotten_after_a_while_and_not_before() {
        let mut life = Life::new(at(1));
        let due = dies(&mut life, 5, &Outcome::Exited(3)).unwrap();
        assert_eq!(due, at(6) + RETRY);
        assert_eq!(life.alert().as_deref(), Some("exit status 3; it is restarted"));
        life.handle_started(due);
        assert_eq!(life.poll_timeout(), Some(due + QUICK));
        life.look(due + Duration::from_millis(29_999));
        assert!(life.alert().is_some());
        life.look(due + QUICK);
        assert_eq!((life.alert(), life.poll_timeout()), (None, None));
    }

    #[test]
    fn a_user_that_was_not_looked_up_is_not_root() {
        let client = Client {
            name: "mon".to_owned(),
            command: config::model::command::Command {
                user: Some("nobody".into()),
                ..config::model::command::Command::new(["/mon"])
            },
            stop_limit: QUICK,
        };
        let program = Program::new(1, &client, &Users::new(), Instant::ZERO);
        assert_eq!(program.life.state, State::GivenUp);
    }
}
