//! A replicated database as the first service of the first group, with a client and the oracle "no
//! acknowledged write is lost".
//!
//! A copy is a log of writes. A replica takes those of its source as long as their histories agree.

use lifesign_core::group::Guard;
use lifesign_core::time::Duration;
use lifesign_node::config::ReplicaConfig;
use lifesign_node::effect::JobId;
use lifesign_node::input::Outcome;
use lifesign_node::replica::{Found, Task};
use lifesign_node::stamp::Identity;

use super::{SERVERS, World};

/// After so many milliseconds of lag a replica is left behind.
pub const LAG_LIMIT: u64 = 50;
/// From so many milliseconds of lag on, a standby serves no readers.
pub const MAX_LAG: u64 = 200;
/// The writes of so many milliseconds may be lost with asynchronous replicas: the limit, and the
/// time to raise the floor over a bad network.
const LOSS_LIMIT: u64 = LAG_LIMIT + 100;

/// Which commands the service has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// All.
    Synchronous,
    /// All but `wait_for`.
    Asynchronous,
    /// Only those of earlier releases.
    Scored,
}

impl Mode {
    pub(super) fn config(self) -> ReplicaConfig {
        let (mut config, millis) = (ReplicaConfig::default(), Duration::from_millis);
        (config.has_score, config.has_follow, config.floor) = (true, true, Some(7.into()));
        (config.has_copy, config.has_caught_up) = (self != Self::Scored, self != Self::Scored);
        config.is_synchronous = self == Self::Synchronous;
        (config.probe, config.lag_limit) = (millis(LAG_LIMIT / 5), millis(LAG_LIMIT));
        config.monitor_interval = millis(100);
        config.set_upkeep(self == Self::Synchronous);
        config
    }
}

/// A write: when and where it was made.
type Write = (u64, usize);

/// A command of the service.
#[derive(Clone, Copy, Debug)]
pub(super) enum Command {
    Promote,
    /// The group's monitor.
    Watch,
    Checkpoint,
    /// With the hosts that it is about, one bit each.
    Task(Task, u8),
}

/// The database on one server.
#[derive(Clone, Debug, Default)]
pub struct Database {
    log: Vec<Write>,
    copy: u64,
    runs: bool,
    /// Whether it takes writes.
    pub is_promoted: bool,
    source: Option<usize>,
    /// For whom it waits. A start forgets that.
    waits: u8,
    /// Whether it gets no writes from its source.
    pub is_stalled: bool,
    /// How many milliseconds writes need to come here.
    pub delay: u64,
    /// At how many writes its replay stands still, if it does.
    pub replay_stop: Option<usize>,
    /// When it has last ended a checkpoint.
    pub checkpointed: Option<u64>,
    /// Whether its score is zero while it is promoted.
    pub has_frozen_score: bool,
    /// Whether its `follow` fails.
    pub cannot_follow: bool,
    /// Whether its `promote` fails.
    pub refuses: bool,
    /// Whether all commands fail until its machine is reset.
    pub is_hung: bool,
    /// Whether `copy` says so.
    pub needs_comparison: bool,
    /// The timeline that `copy` tells.
    pub timeline: Option<u32>,
    /// What runs: until when, and the length of the log when it began.
    commands: Vec<(JobId, Command, u64, usize)>,
}

impl Database {
    /// Ends its processes.
    pub const fn crash(&mut self) {
        (self.runs, self.is_promoted, self.source, self.waits) = (false, false, None, 0);
    }

    /// Loses all data.
    pub fn wipe(&mut self) {
        self.crash();
        self.log.clear();
        self.copy += 1;
    }

    /// Loses all data, and is started again before anybody has looked.
    pub fn wipe_unseen(&mut self) {
        self.wipe();
        self.runs = true;
    }

    /// Loses the last writes, and nothing shows that.
    pub fn lose_rows(&mut self, count: usize) {
        self.log.truncate(self.rows() - count);
    }

    /// Gets writes that nobody has acknowledged, as a primary does that is cut off.
    pub fn gain_rows(&mut self, count: u64) {
        self.log.extend((0..count).map(|at| (at, SERVERS)));
    }

    /// Is put in place by the operator, with the first `count` of its writes.
    pub fn restore(&mut self, count: usize) {
        self.log.truncate(count);
        self.copy += 1;
    }

    /// Returns how many writes it has.
    #[must_use]
    pub const fn rows(&self) -> usize {
        self.log.len()
    }

    pub(super) fn lose_power(&mut self) {
        self.crash();
        self.commands.clear();
        self.is_hung = false;
    }

    pub(super) fn begin(&mut self, id: JobId, command: Command, now: u64) {
        let takes = match command {
            Command::Checkpoint => 30,
            Command::Task(Task::CaughtUp, _) => 5,
            _ => 2,
        };
        self.commands.push((id, command, now + takes, self.log.len()));
    }

    /// Returns whether the command was still running.
    pub(super) fn cancel(&mut self, id: JobId) -> bool {
        self.commands.extract_if(.., |it| it.0 == id).count() > 0
    }

    /// A write has one history, so the last one stands for all.
    fn has_all_of(&self, log: &[Write]) -> bool {
        log.last().is_none_or(|last| self.log.get(log.len() - 1) == Some(last))
    }

    fn run(&mut self, task: Task, hosts: u8) -> Outcome {
        match task {
            Task::Monitor if self.is_promoted => return Outcome::Found(Found::Promoted),
            Task::Monitor if self.runs => return Outcome::Found(Found::Unpromoted),
            Task::Monitor => return Outcome::Found(Found::Down),
            Task::Start => self.runs = true,
            Task::Stop | Task::Kill => self.crash(),
            Task::Demote => self.is_promoted = false,
            Task::Discard => self.wipe(),
            _ if !self.runs => return Outcome::Bad,
            Task::Score if self.is_promoted && self.has_frozen_score => return Outcome::Score(0),
            Task::Score => return Outcome::Score(self.log.len() as u64),
            Task::Copy => {
                let mut identity = Identity::new(self.copy.into(), None);
                identity.needs_comparison = self.needs_comparison;
                return Outcome::Copy(identity.on_timeline(self.timeline));
            }
            _ => self.waits = hosts,
        }
        Outcome::Good
    }
}

/// What the client knows.
#[derive(Debug, Default)]
pub struct Ledger {
    acknowledged: Vec<Write>,
    /// How many acknowledged writes were lost where that was allowed.
    pub lost: usize,
    /// Whether a person has accepted any loss at the next promotion.
    pub is_waived: bool,
    /// Whether it writes nothing.
    pub is_idle: bool,
    /// How many promotions there were.
    pub promotions: u64,
    /// The host that has last taken a write.
    primary: Option<usize>,
}

impl Ledger {
    /// Returns how many writes are acknowledged.
    #[must_use]
    pub const fn rows(&self) -> usize {
        self.acknowledged.len()
    }
}

impl World {
    /// Lets the databases run for a millisecond.
    pub(super) fn run_databases(&mut self, mode: Mode) -> Result<(), String> {
        for host in 0..SERVERS {
            let commands = &mut self.hosts[host].database.commands;
            for (id, command, _, rows) in
                commands.extract_if(.., |it| it.2 <= self.now).collect::<Vec<_>>()
            {
                let outcome = self.end_command((host, mode), command, rows);
                self.hosts[host].end_job(id, outcome);
            }
            self.replicate(host);
            if self.hosts[host].database.is_promoted && !self.ledger.is_idle {
                self.write(host, mode)?;
            }
        }
        Ok(())
    }

    fn end_command(
        &mut self,
        (host, mode): (usize, Mode),
        command: Command,
        rows: usize,
    ) -> Outcome {
        let good_if = |is_good| if is_good { Outcome::Good } else { Outcome::Bad };
        let own = &mut self.hosts[host].database;
        match command {
            _ if own.is_hung => Outcome::Bad,
            Command::Watch => good_if(own.is_promoted),
            Command::Checkpoint => {
                own.checkpointed = Some(self.now);
                Outcome::Good
            }
            Command::Promote => {
                (own.is_promoted, own.source) = (own.runs && !own.refuses, None);
                self.ledger.promotions += u64::from(own.is_promoted);
                good_if(own.is_promoted)
            }
            Command::Task(Task::Follow | Task::CaughtUp, 0) => good_if(false),
            Command::Task(Task::Follow, hosts) => {
                good_if(self.follow(host, hosts.trailing_zeros() as usize))
            }
            Command::Task(Task::CaughtUp, hosts) => {
                let replica = hosts.trailing_zeros() as usize;
                let stop = self.hosts[replica].database.replay_stop.unwrap_or(usize::MAX);
                match self.received(host, replica) {
                    None => Outcome::Found(Found::Down),
                    Some(there) if mode == Mode::Synchronous => Outcome::Positions {
                        has_all: there >= rows,
                        written: rows as u64,
                        replayed: there.min(stop) as u64,
                    },
                    Some(there) => good_if(there >= rows),
                }
            }
            Command::Task(task, hosts) => own.run(task, hosts),
        }
    }

    /// A replica that has diverged begins a new copy.
    fn follow(&mut self, host: usize, source: usize) -> bool {
        let (own, theirs) = (&self.hosts[host].database, &self.hosts[source].database);
        if !own.runs || own.cannot_follow || !theirs.runs || self.cut[source][host] {
            return false;
        } else if !theirs.has_all_of(&own.log) {
            self.hosts[host].database.wipe_unseen();
        }
        let own = &mut self.hosts[host].database;
        (own.source, own.needs_comparison) = (Some(source), false);
        true
    }

    /// Returns how many writes of `source` a replica has, if it is attached.
    fn received(&self, source: usize, replica: usize) -> Option<usize> {
        let (own, theirs) = (&self.hosts[replica].database, &self.hosts[source].database);
        let is_attached = own.source == Some(source) && theirs.runs && !self.cut[source][replica];
        (is_attached && theirs.has_all_of(&own.log)).then_some(own.log.len())
    }

    fn replicate(&mut self, host: usize) {
        let own = &self.hosts[host].database;
        let Some(source) = own.source.filter(|_| !own.is_stalled) else { return };
        let Some(rows) = self.received(source, host) else { return };
        let new = self.hosts[source].database.log[rows..].iter().copied();
        let new: Vec<Write> = new.take_while(|write| write.0 + own.delay <= self.now).collect();
        self.hosts[host].database.log.extend(new);
    }

    /// Clients of a synchronous pair may even bypass the virtual IP.
    fn write(&mut self, host: usize, mode: Mode) -> Result<(), String> {
        let is_direct = mode == Mode::Synchronous
            && !self.ledger.is_waived
            && self.hosts[host]
                .node()
                .is_some_and(|it| it.engine().config().groups[0].order.len() > 1);
        if !is_direct && !self.hosts[host].answers(0) {
            return Ok(());
        }
        self.hosts[host].database.log.push((self.now, host));
        let own = &self.hosts[host].database;
        let awaited = (0..SERVERS).filter(|replica| own.waits >> replica & 1 == 1);
        let rows =
            awaited.map(|it| self.received(host, it).unwrap_or(0)).fold(own.rows(), usize::min);
        let site = |it: usize| self.hosts[host].remote >> it & 1;
        let has_crossed = site(host) != self.ledger.primary.map_or(0, site);
        let known = &mut self.ledger.acknowledged;
        if has_crossed && !self.ledger.is_waived {
            return Err(format!("the remote replica on {host} is promoted {}", self.told()));
        }
        self.ledger.primary = Some(host);
        if !own.has_all_of(known) {
            let kept = known.iter().zip(&own.log).take_while(|(one, other)| one == other).count();
            // With that guard an old primary may run on, if it acknowledges nothing.
            if self.guard == Guard::Address && !self.hosts[host].answers(0) && rows <= kept {
                return Ok(());
            }
            let lost = known.split_off(kept).len();
            self.ledger.lost += lost;
            let is_waived = std::mem::take(&mut self.ledger.is_waived);
            if !is_waived && (mode == Mode::Synchronous || lost as u64 > LOSS_LIMIT) {
                return Err(format!("{host} lacks {lost} acknowledged writes {}", self.told()));
            }
        }
        known.extend(own.log.get(known.len()..rows).unwrap_or_default());
        Ok(())
    }
}
