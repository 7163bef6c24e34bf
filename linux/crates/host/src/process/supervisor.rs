//! The supervisor: a process that outlives a killed daemon and cleans up behind it.
//!
//! It waits at one end of a socket. While the daemon runs, it reports there which groups are up,
//! and leaves its farewell frames, signed in advance. If the daemon's end closes without a notice
//! of orderly exit, the daemon is dead. The supervisor then takes the service addresses down with
//! the routes and rules of groups, stops the services of the groups that were up, and sends the
//! farewell last, so that peers need not wait for promises to expire. If a service does not stop,
//! no farewell is sent. If the executor is dead as well, the supervisor starts a new one.
//!
//! A daemon that is alive but frozen keeps its services. Only its routes are withdrawn when their
//! time is over.

pub mod farewell;
mod overdue;
mod routing;
mod update;

use std::cmp::Reverse;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use lifesign_core::group::{GroupId, Guard, MAX_GROUPS, Token};
use lifesign_core::time::{Duration, Instant};
use lifesign_net::virtual_ip::take_down::TakeDownExt;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::socket::{MsgFlags, recv, send};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

pub use self::farewell::{Way, way, ways};
use lifesign_net::virtual_ip::TakeDown;
use lifesign_os::log::{Level, Logger};
use lifesign_os::{clock, realtime, sys};

use self::overdue::{Ends, Overdue};
use self::update::{Untold, Update};
use crate::config::{Group, Service};
use crate::process::agent::promotable::Task;
use crate::process::agent::{self, Action, Call};
use crate::process::executor::message::{Outcome, Reply, Request, Run};
use crate::process::executor::{self, Executor, ExecutorExt, GRACE, MESSAGE_LEN_MAX, Started};
use crate::process::watchdog::feeder::Feeding;

/// What the daemon tells its supervisor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Word {
    /// The farewell to send over the link with this number.
    Farewell { link: u8, frame: Vec<u8> },
    /// The copies of all farewells for witnesses with derived keys, each with its link.
    WitnessFarewells(Vec<(u8, Vec<u8>)>),
    /// Whether the group with this number may be up, and under which token.
    Up { group: u8, token: Option<u32> },
    /// The settings have changed.
    Update(Update),
    /// Which services of the group with this number have never run here, as their programs are not
    /// here, one bit each.
    Missing { group: u8, services: u64 },
    /// The daemon ends in good order: there is nothing left to do.
    GoodOrder,
}

/// The daemon's end.
#[derive(Debug)]
pub struct Supervisor {
    socket: OwnedFd,
    process: Pid,
    up: Held,
    missing: Missing,
    ends: Ends,
    untold: Untold,
}

/// Under which token each group may be up, for every group that there can be.
type Held = Vec<Option<u32>>;

/// Which services of each group are missing here, one bit each.
type Missing = Vec<u64>;

/// What the supervisor works with once the daemon is dead.
#[derive(Debug)]
pub struct Tools {
    /// Takes every service address down.
    pub take_down: TakeDown,
    /// Runs the stop commands.
    pub executor: Executor,
    /// The name of this node.
    pub node: String,
    /// The groups, by number.
    pub groups: Vec<Group>,
    /// For each link, how a farewell goes over it.
    pub links: Vec<Way>,
    /// The way to what feeds the watchdog, if this node has one.
    pub feeding: Option<Feeding>,
}

impl Tools {
    /// Starts another executor where there is none any more, and returns how it logs.
    fn replace_executor(&mut self) -> Option<Logger> {
        while self.executor.poll_reply().is_some() {}
        if !self.executor.is_gone() {
            return None;
        }
        let Started { supervisor, logger, .. } = executor::start(&self.node, None).ok()?;
        self.executor = supervisor;
        Some(logger)
    }
}

/// Which of the two processes this is after they have parted.
#[derive(Debug)]
pub enum Parted {
    /// The daemon.
    Daemon(Supervisor),
    /// The supervisor.
    Supervisor(Post),
}

/// The supervisor's end.
#[derive(Debug)]
pub struct Post {
    socket: OwnedFd,
    ends: Ends,
}

impl Post {
    /// Watches over the daemon until it ends, cleans up behind it, and ends too. Drop first what is
    /// the daemon's alone.
    pub fn watch(self, mut tools: Tools, logger: &Logger) -> ! {
        watch(&self, &mut tools, logger);
        std::process::exit(0)
    }
}

impl Supervisor {
    /// Forks the supervisor. Call while the process has one thread.
    ///
    /// # Errors
    /// Out of descriptors or processes, or the process has more than one thread.
    pub fn part() -> io::Result<Parted> {
        let (socket, other) = executor::pair()?;
        let ends = Ends::new()?;
        Ok(match sys::fork()? {
            Some(process) => {
                let (up, missing) = (vec![None; MAX_GROUPS], vec![0; MAX_GROUPS]);
                let untold = Untold::default();
                Parted::Daemon(Self { socket, process, up, missing, ends, untold })
            }
            None => {
                drop(socket);
                Parted::Supervisor(Post { socket: other, ends })
            }
        })
    }

    /// Leaves the farewell for one link, in place of the one before.
    pub fn leave_farewell(&mut self, link: u8, frame: &[u8]) -> bool {
        self.say(&Word::Farewell { link, frame: frame.to_vec() })
    }

    /// Leaves all copies of the farewells that are under derived keys.
    pub fn leave_witness_farewells(&self, farewells: Vec<(u8, Vec<u8>)>) -> bool {
        self.say(&Word::WitnessFarewells(farewells))
    }

    /// Says whether `group` may be up, and under which token; says nothing if it is known.
    pub fn set_up(&mut self, group: GroupId, token: Option<Token>) -> bool {
        let token = token.map(|token| token.0);
        let is_told =
            self.up[group.index()] == token || self.say(&Word::Up { group: group.number(), token });
        if is_told {
            self.up[group.index()] = token;
        }
        is_told
    }

    /// Says which services of `group` have never run here, as their programs are not here, one bit
    /// each; says nothing if it is known.
    pub fn set_missing(&mut self, group: GroupId, services: u64) -> bool {
        let is_told = self.missing[group.index()] == services
            || self.say(&Word::Missing { group: group.number(), services });
        if is_told {
            self.missing[group.index()] = services;
        }
        is_told
    }

    /// Says until when the routes of `group` may stand whatever becomes of this process, or that
    /// nothing of it is up. Costs one store.
    pub fn set_end(&self, group: GroupId, end: Option<Instant>) {
        self.ends.set(group, end);
    }

    /// Says that the daemon ends in good order.
    pub fn dismiss(&mut self) -> bool {
        self.say(&Word::GoodOrder)
    }

    /// Returns the supervisor's process.
    #[must_use]
    pub const fn process(&self) -> Pid {
        self.process
    }

    fn say(&self, word: &Word) -> bool {
        let mut buffer = [0; WORD_LEN_MAX];
        let Ok(bytes) = postcard::to_slice(word, &mut buffer) else { return false };
        send(self.socket.as_raw_fd(), bytes, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL)
            .is_ok()
    }
}

/// A word is a frame and a few bytes.
const WORD_LEN_MAX: usize = 2048;
/// A service has three commands, each of which the executor takes in one message.
const UPDATE_LEN_MAX: usize = 4 * MESSAGE_LEN_MAX;

/// What the daemon had said when it ended.
#[derive(Debug, Default)]
struct Heard {
    farewells: Vec<(u8, Vec<u8>)>,
    witness_farewells: Vec<(u8, Vec<u8>)>,
    up: Held,
    missing: Missing,
    is_good_order: bool,
}

fn watch(post: &Post, tools: &mut Tools, log: &Logger) {
    let mut blocked = SigSet::empty();
    blocked.extend([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT]);
    let _blocked = blocked.thread_block();
    let _named = nix::sys::prctl::set_name(c"lifesign-watch");
    // It has to be quick when the machine is not: a dead daemon's address helps nobody.
    let _obtained = realtime::hurry(realtime::PRIORITY);
    let mut overdue = Overdue::new(&post.ends, &tools.groups, &mut tools.take_down, log);
    let heard = listen(&post.socket, &mut overdue, &mut tools.groups, &mut tools.links);
    if heard.is_good_order {
        // Whatever needed the watchdog has stopped, or the daemon would not have left.
        if let Some(feeding) = &tools.feeding {
            feeding.disarm();
        }
        return;
    }
    let (began, routing) = (clock::now(), overdue.routing);
    let taken = tools.take_down.run();
    routing.delete_all(log);
    let own = tools.replace_executor();
    let log = own.as_ref().unwrap_or(log);
    let stopping = Stopping { executor: &mut tools.executor, node: &tools.node, id: 0 };
    let running = stop_services(stopping, &tools.groups, &heard);
    let is_stopped = running.is_empty();
    if taken.is_ok() && is_stopped {
        farewell::bid(&tools.links, &[&heard.witness_farewells[..], &heard.farewells].concat());
    }
    let took = clock::now().since(began);
    let is_taken = taken.is_ok();
    match (taken, is_stopped) {
        (Ok(count), true) => log.write(
            Level::Error,
            format_args!(
                "the daemon is dead; took {count} virtual IPs down and sent its leave message in \
                 {took}"
            ),
        ),
        (Ok(_), false) => log.write(
            Level::Error,
            format_args!(
                "the daemon is dead; a service did not stop, so its group is not released"
            ),
        ),
        (Err(error), _) => log.write(
            Level::Error,
            format_args!("the daemon is dead; {error}: the kernel lease silences its virtual IPs"),
        ),
    }
    if let Some(feeding) = &tools.feeding {
        release(feeding, &running);
    }
    if is_taken && let Err(error) = tools.take_down.remove_lease() {
        log.write(
            Level::Error,
            format_args!("{error}: the next run of the daemon removes the kernel lease"),
        );
    }
}

/// Disarms the watchdog if all that needs it has stopped; else leaves it to reset the machine.
fn release(feeding: &Feeding, running: &[&Group]) {
    match reason_to_bite(running) {
        None => feeding.disarm(),
        Some(why) => feeding.leave(&why),
    }
}

/// Returns why the machine has to be reset because of what is still `running`, if it has to be.
fn reason_to_bite(running: &[&Group]) -> Option<String> {
    let group = running.iter().find(|group| group.watchdog)?;
    Some(format!("the daemon had ended, and {} did not stop", group.name))
}

/// Listens until the daemon has ended, and withdraws meanwhile what it has not.
fn listen(
    socket: &OwnedFd,
    overdue: &mut Overdue<'_>,
    groups: &mut [Group],
    links: &mut [Way],
) -> Heard {
    let (up, missing) = (vec![None; MAX_GROUPS], vec![0; MAX_GROUPS]);
    let mut heard = Heard { up, missing, ..Heard::default() };
    let mut buffer = vec![0; UPDATE_LEN_MAX];
    loop {
        match recv(socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
            Ok(0) => return heard,
            Ok(len) => match postcard::from_bytes(&buffer[..len]) {
                Ok(Word::Farewell { link, frame }) => {
                    heard.farewells.retain(|(other, _)| *other != link);
                    heard.farewells.push((link, frame));
                }
                Ok(Word::Up { group, token }) => {
                    if let Some(known) = heard.up.get_mut(usize::from(group)) {
                        *known = token;
                    }
                }
                Ok(Word::WitnessFarewells(all)) => heard.witness_farewells = all,
                Ok(Word::Update(update)) => update.apply(groups, links, overdue),
                Ok(Word::Missing { group, services }) => {
                    if let Some(known) = heard.missing.get_mut(usize::from(group)) {
                        *known = services;
                    }
                }
                Ok(Word::GoodOrder) => heard.is_good_order = true,
                Err(_) => {}
            },
            Err(Errno::EINTR) => {}
            Err(Errno::EAGAIN) => {
                use std::os::fd::AsFd;
                let mut waiting = [PollFd::new(socket.as_fd(), PollFlags::POLLIN)];
                let _events = poll(&mut waiting, overdue.patience(clock::now()));
                overdue.withdraw(clock::now());
            }
            Err(_) => return heard,
        }
    }
}

/// Stops the services of the groups that were up, each group's in reverse order; returns those
/// groups that have not stopped. In a fenced group, what carries a stuck service stays.
fn stop_services<'g>(
    mut stopping: Stopping<'_>,
    groups: &'g [Group],
    heard: &Heard,
) -> Vec<&'g Group> {
    let leaders = |group: &'g Group| {
        std::iter::successors(Some(group), |it| groups.get(it.with?.index())).take(groups.len())
    };
    let mut all: Vec<_> = groups.iter().zip(&heard.up).zip(&heard.missing).collect();
    // No timer starts a fenced group elsewhere, so it can wait for those that follow it.
    let is_fenced = |group: &Group| group.effective_guard() == Guard::Fence;
    all.sort_by_key(|((it, _), _)| is_fenced(it).then(|| Reverse(leaders(it).count())));
    let mut running: Vec<&Group> = Vec::new();
    for ((group, token), missing) in all {
        let Some(token) = token.map(Token) else { continue };
        let mut carrying = running.iter().flat_map(|it| leaders(it));
        let mut is_stopped = !(is_fenced(group) && carrying.any(|it| it.name == group.name));
        for (at, service) in group.services.iter().enumerate().rev() {
            if !is_stopped && is_fenced(group) {
                break;
            }
            is_stopped &= stopping.stop(group, (service, missing >> at & 1 == 1), token);
        }
        running.extend((!is_stopped).then_some(group));
    }
    running
}

/// What it takes to stop one service after the other.
struct Stopping<'a> {
    executor: &'a mut Executor,
    node: &'a str,
    id: u32,
}

impl Stopping<'_> {
    /// Stops a service like the daemon would, and returns whether it has stopped; `was_missing`
    /// says that it has never run here, as its program was not here.
    fn stop(&mut self, group: &Group, service: (&Service, bool), token: Token) -> bool {
        if self.id == 0 {
            // The daemon may have died while it was starting something.
            let _cancelled = self.executor.submit(&Request::CancelAll);
        }
        let mut ways = [None, Some(Task::Stop), Some(Task::Kill)].into_iter();
        agent::is_empty(service.0, Action::Stop)
            || ways.any(|force| self.stop_by(force, group, service, token))
    }

    /// Tries one way to stop a service. Only a replica has commands for `force`.
    fn stop_by(
        &mut self,
        force: Option<Task>,
        group: &Group,
        (service, was_missing): (&Service, bool),
        token: Token,
    ) -> bool {
        let began = clock::now();
        let mut is_done = |action| {
            let limit = agent::limit(service, action, clock::now().since(began));
            let call = Call { group: &group.name, node: self.node, token, limit };
            let run = agent::run(service, action, force.filter(|_| action == Action::Stop), &call);
            let answer = run.and_then(|run| self.run(run));
            answer.is_some_and(|(outcome, output)| {
                let judgement = agent::judge(service, action, (&outcome, &output));
                judgement.is_good || (was_missing && judgement.is_missing)
            })
        };
        is_done(Action::Stop) && (!service.is_verified() || is_done(Action::Verify))
    }

    /// Runs a command and returns how it ended, if that comes to be known in time.
    fn run(&mut self, run: Run) -> Option<(Outcome, String)> {
        use std::os::fd::AsFd;
        self.id += 1;
        let limit = Duration::from_micros(run.command.limit_us) + GRACE.times(4);
        let deadline = clock::now() + limit;
        self.executor.submit_run(self.id, run).ok()?;
        while clock::now() < deadline && !self.executor.is_gone() {
            while let Some(reply) = self.executor.poll_reply() {
                if let Reply::Done { id, outcome, output, .. } = reply
                    && id == self.id
                {
                    return Some((outcome, output));
                }
            }
            let mut waiting = [PollFd::new(self.executor.as_fd(), PollFlags::POLLIN)];
            let _events = poll(&mut waiting, PollTimeout::from(100u8));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::example;

    #[test]
    fn what_needs_the_watchdog_and_runs_on_is_left_to_it() {
        let mut group = example().groups.remove(0);
        assert_eq!(reason_to_bite(&[]), None, "all has stopped");
        assert_eq!(reason_to_bite(&[&group]), None, "it has another guard");
        group.watchdog = true;
        let why = reason_to_bite(&[&group]).unwrap();
        assert_eq!(why, "the daemon had ended, and www did not stop");
    }
}
