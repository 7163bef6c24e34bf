//! The supervisor: a process that outlives a killed daemon and cleans up behind it.
//!
//! It waits at one end of a socket. While the daemon runs, it reports there what it has started,
//! and leaves its farewell frames, signed in advance. If the daemon's end closes without a notice
//! of orderly exit, the daemon is dead. The supervisor then takes the service addresses down with
//! the routes and rules of groups, [stops](super::teardown) those services, and sends the
//! farewell last, so that peers need not wait for promises to expire. If a service does not stop,
//! no farewell is sent. If the executor is dead as well, the supervisor starts a new one.
//!
//! A daemon that is alive but frozen keeps its services. Only its routes are withdrawn when their
//! time is over.

pub mod cleanup;
pub mod farewell;
mod overdue;
mod routing;
mod update;

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use lifesign_core::group::{GroupId, MAX_GROUPS, Token};
use lifesign_core::time::Instant;
use lifesign_net::virtual_ip::take_down::TakeDownExt;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::socket::{MsgFlags, send};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

pub use self::farewell::{Way, way, ways};
use lifesign_net::virtual_ip::TakeDown;
use lifesign_os::log::{Level, Logger};
use lifesign_os::socket_pair::receive_packet;
use lifesign_os::{clock, realtime, sys};

use self::cleanup::{Cleanup, Left, Step};
use self::overdue::{Ends, Overdue};
use self::update::{Untold, Update};
use crate::process::executor::{self, Executor};
use crate::process::teardown::stop_all;
use crate::process::watchdog::feeder::Feeding;
use crate::process::watchdog::feeder::decisions::Verdict;
use crate::state::started::{Record, Started};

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
    /// Which services of the group with this number are down if their programs are missing, one bit
    /// each.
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
    /// Its process, if that is known.
    pub executor_process: Option<Pid>,
    /// The name of this node.
    pub node: String,
    /// What has to be stopped of each group that is up, by number.
    pub groups: Vec<Started>,
    /// Where the daemon records the same.
    pub record: Option<Record>,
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
            // A signal may have stopped it.
            let _woken = self.executor_process.map(|process| kill(process, Signal::SIGCONT));
            return None;
        }
        let executor::Started { supervisor, logger, .. } =
            executor::start(&self.node, None).ok()?;
        self.executor = supervisor;
        Some(logger)
    }

    /// Stops all services, with a new executor whenever one ends. Returns how that logs.
    fn stop_services(&mut self) -> (Left, Option<Logger>) {
        let mut cleanup = Cleanup::new(std::mem::take(&mut self.groups));
        let (mut step, mut logger) = (cleanup.begin(), None);
        loop {
            step = match step {
                Step::Stop(groups) => {
                    logger = self.replace_executor().or(logger);
                    let stops =
                        stop_all(groups, &self.node, &mut self.executor, self.record.as_ref());
                    cleanup.handle_stopped(&stops, self.executor.is_gone())
                }
                Step::Read => cleanup
                    .handle_record(self.record.as_ref().map(Record::load).unwrap_or_default()),
                Step::End(left) => return (left, logger),
            };
        }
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

    /// Says which services of `group` are down if their programs are missing, one bit each; says
    /// nothing if it is known.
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

/// What the daemon had said when it ended.
#[derive(Debug, Default)]
struct Heard {
    farewells: Vec<(u8, Vec<u8>)>,
    witness_farewells: Vec<(u8, Vec<u8>)>,
    is_good_order: bool,
}

/// Keeps the usual signals from ending this process. If one stops it, the daemon's end wakes it.
fn withstand_signals() {
    let mut blocked = SigSet::empty();
    blocked.extend([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT]);
    let _blocked = blocked.thread_block();
    let _arranged = nix::sys::prctl::set_pdeathsig(Signal::SIGCONT);
}

fn watch(post: &Post, tools: &mut Tools, log: &Logger) {
    withstand_signals();
    let _named = nix::sys::prctl::set_name(c"lifesign-watch");
    // It has to be quick when the machine is not: a dead daemon's address helps nobody.
    let _obtained = realtime::hurry(realtime::PRIORITY);
    tools.groups.resize_with(MAX_GROUPS, Started::default);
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
    let (left, own) = tools.stop_services();
    let log = own.as_ref().unwrap_or(log);
    let is_stopped = left.is_nothing();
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
    match (&tools.feeding, left.verdict()) {
        (Some(feeding), Verdict::Leave(why)) => feeding.leave(&why),
        (Some(feeding), Verdict::Disarm) => feeding.disarm(),
        (None, _) => {}
    }
    if is_taken && let Err(error) = tools.take_down.remove_lease() {
        log.write(
            Level::Error,
            format_args!("{error}: the next run of the daemon removes the kernel lease"),
        );
    }
}

/// Listens until the daemon has ended, and withdraws meanwhile what it has not.
fn listen(
    socket: &OwnedFd,
    overdue: &mut Overdue<'_>,
    groups: &mut [Started],
    links: &mut [Way],
) -> Heard {
    let mut heard = Heard::default();
    loop {
        match receive_packet(socket) {
            Ok(packet) if packet.is_empty() => return heard,
            Ok(packet) => match postcard::from_bytes(&packet) {
                Ok(Word::Farewell { link, frame }) => {
                    heard.farewells.retain(|(other, _)| *other != link);
                    heard.farewells.push((link, frame));
                }
                Ok(Word::Up { group, token }) => {
                    if let Some(known) = groups.get_mut(usize::from(group)) {
                        known.token = token;
                    }
                }
                Ok(Word::WitnessFarewells(all)) => heard.witness_farewells = all,
                Ok(Word::Update(update)) => update.apply(groups, links, overdue),
                Ok(Word::Missing { group, services }) => {
                    if let Some(known) = groups.get_mut(usize::from(group)) {
                        known.missing = services;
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
