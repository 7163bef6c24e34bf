//! A replicated database as the service of the first group, with a client and the oracle "no
//! acknowledged write is lost".
//!
//! A copy is a log of writes. A replica takes those of its source as long as their histories agree.
//! Spans are in [ticks](super::Setup::tick), and the client writes once in each.

use lifesign_core::group::Guard;
use lifesign_host::process::agent::database_protocol;
use lifesign_host::process::executor::message::Run;

use super::file::{GroupFile, server_named};
use super::host::Host;
use super::programs::{Exit, NOT_RUNNING, ProgramId, Verb};
use super::queue::Happening;
use super::setup::Replication;
use super::{Micros, World};
use crate::oracle::Rule;

/// What the manual adds to `lag_limit` for the writes that an asynchronous replica may lack.
const LOSS_MARGIN: Micros = 2_000_000;

/// A write: when and where it was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Write {
    at: Micros,
    host: u8,
}

/// The data on one server, and how its replica behaves.
#[derive(Clone, Debug, Default)]
pub struct Database {
    log: Vec<Write>,
    copy: u64,
    source: Option<u8>,
    /// For whom it waits, one bit each. A start forgets that.
    waits: u8,
    /// Whether it gets no writes from its source.
    pub is_stalled: bool,
    /// How long writes need to come here.
    pub delay: u64,
    /// For so many ticks its `score` runs.
    pub score_time: u64,
    /// At how many writes its replay stands still, if it does.
    pub replay_stop: Option<usize>,
    /// When it has last ended a checkpoint.
    pub checkpointed: Option<Micros>,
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
}

/// What a command of the database is about.
#[derive(Clone, Copy, Debug)]
pub(super) struct About {
    /// The servers that it names, one bit each.
    servers: u8,
    /// The length of the log when it began.
    rows: usize,
}

impl Database {
    /// Loses all data.
    pub fn wipe(&mut self) {
        self.restore(0);
        self.forget();
    }

    /// Loses the last writes, and nothing shows that.
    pub fn lose_rows(&mut self, count: usize) {
        self.log.truncate(self.rows() - count);
    }

    /// Gets writes that nobody has acknowledged, as a primary does that is cut off.
    pub fn gain_rows(&mut self, count: u64) {
        self.log.extend((0..count).map(|at| Write { at, host: u8::MAX }));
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

    /// Forgets what only its processes know.
    pub(super) const fn forget(&mut self) {
        (self.source, self.waits) = (None, 0);
    }

    /// Ends what keeps it from its work.
    pub(super) const fn heal(&mut self) {
        (self.is_stalled, self.refuses, self.cannot_follow, self.delay) = (false, false, false, 0);
    }

    /// A write has one history, so the last one stands for all.
    fn has_all_of(&self, log: &[Write]) -> bool {
        log.last().is_none_or(|last| self.log.get(log.len() - 1) == Some(last))
    }

    fn identifier(&self) -> String {
        let timeline = self.timeline.map(database_protocol::write_timeline).unwrap_or_default();
        let doubt = if self.needs_comparison { database_protocol::NEEDS_COMPARISON } else { "" };
        format!("{timeline}{}{doubt}", self.copy)
    }
}

/// What the client knows.
#[derive(Clone, Debug, Default)]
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
    /// Whether all files agree at each moment on which servers are remote.
    pub(super) has_fixed_sites: bool,
    /// The server that has last taken a write.
    primary: Option<u8>,
    /// The server that was promoted last.
    promoted: Option<u8>,
}

impl Ledger {
    pub(super) fn new() -> Self {
        Self { has_fixed_sites: true, ..Self::default() }
    }

    /// Returns how many writes are acknowledged.
    #[must_use]
    pub const fn rows(&self) -> usize {
        self.acknowledged.len()
    }
}

impl Host {
    pub(super) const fn has_replica(&self) -> bool {
        self.programs[ProgramId::DATABASE.index()].has_replica
    }

    pub(super) const fn is_primary(&self) -> bool {
        self.programs[ProgramId::DATABASE.index()].runs
    }

    /// Returns whether its disk has a stamp such as missed changes leave behind.
    fn has_stamp_without_right(&self) -> bool {
        // Its source is private, and TOML has no room for every fingerprint.
        self.disk.stamps.iter().any(|(_, stamp)| format!("{stamp:?}").contains("source: Founding"))
    }

    fn database_group(&self) -> Option<&GroupFile> {
        self.files.as_ref()?.active.file.group_with(ProgramId::DATABASE)
    }
}

impl World {
    pub(super) fn is_database(&self, program: ProgramId) -> bool {
        self.setup.data.is_some() && program == ProgramId::DATABASE
    }

    /// Returns what a command of the database is about that begins now.
    pub(super) fn about(&mut self, place: usize, run: &Run) -> About {
        let is_list = |name: &str| matches!(name, "LIFESIGN_PROMOTED" | "LIFESIGN_REPLICAS");
        let lists = run.command.environment.iter().filter(|(name, _)| is_list(name));
        // A node that was removed has no name, so a command finds no replica by it.
        let servers = lists.flat_map(|(_, names)| names.split(' ')).filter_map(server_named);
        let rows = self.hosts.at(place).database.rows();
        About { servers: servers.fold(0, |all, server| all | 1 << server), rows }
    }

    /// Promotes a replica, and returns whether it has let that happen.
    pub(super) fn promote(&mut self, place: usize) -> bool {
        let host = self.hosts.at(place);
        let is_promoted = host.has_replica() && !host.database.refuses;
        host.database.source = None;
        self.ledger.promotions += u64::from(is_promoted);
        self.ledger.promoted = is_promoted.then_some(host.number).or(self.ledger.promoted);
        is_promoted
    }

    /// Returns whether a replica has missed two changes. By `replicas.md` it is compared with
    /// all others then. If it is ahead, only the operator promotes it.
    pub(super) fn has_doubted_replica(&self) -> bool {
        let has_skipped = |host: &&Host| host.files.iter().any(|files| files.has_skipped);
        self.servers().filter(has_skipped).any(Host::has_stamp_without_right)
    }

    /// Returns whether the last primary was removed or made remote. By `replicas.md`, the group
    /// waits for the operator then, unless another replica was current.
    pub(super) fn lacks_last_primary(&self) -> bool {
        let group = self.latest_file().file.group_with(ProgramId::DATABASE);
        let primary = self.ledger.promoted.and_then(|server| self.hosts.get(server));
        group.zip(primary).is_some_and(|(group, host)| {
            !group.prefer.contains(&host.number) || group.remote.contains(&host.number)
        })
    }

    /// Ends a command that concerns the data. Those about its processes are like any replica's.
    pub(super) fn end_query(&mut self, place: usize, verb: Verb, about: About) -> Option<Exit> {
        let (now, named) = (self.now, u8::try_from(about.servers.trailing_zeros()).ok()?);
        let host = self.hosts.at(place);
        let (number, is_primary, runs) = (host.number, host.is_primary(), host.has_replica());
        let database = &mut host.database;
        let mut output = String::new();
        match verb {
            Verb::Start | Verb::Stop | Verb::Monitor | Verb::Demote | Verb::Role | Verb::Launch => {
                return None;
            }
            Verb::Discard => {
                database.wipe();
                self.end_programs(place, Some(0));
            }
            _ if !runs => return Some(Exit::of(false)),
            Verb::Checkpoint => database.checkpointed = Some(now),
            Verb::Score if is_primary && database.has_frozen_score => output = "0".to_owned(),
            Verb::Score => output = database.rows().to_string(),
            Verb::Copy => output = database.identifier(),
            Verb::WaitFor => database.waits = about.servers,
            Verb::Follow | Verb::CaughtUp if about.servers == 0 => return Some(Exit::of(false)),
            Verb::Follow => return Some(Exit::of(self.follow(number, named))),
            Verb::CaughtUp => return Some(self.tell_lag(number, named, about.rows)),
        }
        Some(Exit { status: 0, output })
    }

    fn tell_lag(&self, primary: u8, replica: u8, rows: usize) -> Exit {
        let Some(there) = self.received(primary, replica) else {
            return Exit { status: NOT_RUNNING, output: String::new() };
        };
        let mut exit = Exit::of(there >= rows);
        if self.setup.data == Some(Replication::Synchronous) {
            let stop = self.hosts.get(replica).and_then(|host| host.database.replay_stop);
            let replayed = there.min(stop.unwrap_or(usize::MAX));
            exit.output = database_protocol::write_positions(rows as u64, replayed as u64);
        }
        exit
    }

    /// Returns the data of `source` if `replica` can read it.
    fn stream(&self, source: u8, replica: u8) -> Option<&Database> {
        let theirs = self.hosts.get(source)?;
        let is_cut = self.network.cuts.contains(&(source, replica, 0));
        (theirs.has_replica() && theirs.standstill.is_none() && !is_cut).then_some(&theirs.database)
    }

    /// A replica that has diverged begins a new copy.
    fn follow(&mut self, replica: u8, source: u8) -> bool {
        let own = self.hosts.get(replica).map(|host| &host.database);
        let both = own.filter(|own| !own.cannot_follow).zip(self.stream(source, replica));
        let Some(has_diverged) = both.map(|(own, theirs)| !theirs.has_all_of(&own.log)) else {
            return false;
        };
        let own = &mut self.hosts.at(replica.into()).database;
        if has_diverged {
            own.wipe();
        }
        (own.source, own.needs_comparison) = (Some(source), false);
        true
    }

    /// Returns how many writes of `source` a replica has, if it is attached.
    fn received(&self, source: u8, replica: u8) -> Option<usize> {
        let (own, theirs) = (&self.hosts.get(replica)?.database, self.stream(source, replica)?);
        (own.source == Some(source) && theirs.has_all_of(&own.log)).then_some(own.log.len())
    }

    /// Lets the databases run for a tick.
    pub(super) fn run_databases(&mut self) {
        for number in 0..self.setup.servers() {
            if self.hosts.at(number.into()).standstill.is_none() {
                self.replicate(number);
                if self.hosts.at(number.into()).is_primary() && !self.ledger.is_idle {
                    self.write_row(number);
                }
            }
        }
        self.queue.push(self.now + self.setup.tick(), Happening::Tick);
    }

    fn replicate(&mut self, replica: u8) -> Option<()> {
        let own = &self.hosts.get(replica)?.database;
        let source = own.source.filter(|_| !own.is_stalled)?;
        let latest = self.now.saturating_sub(own.delay * self.setup.tick());
        let new = &self.hosts.get(source)?.database.log[self.received(source, replica)?..];
        let new: Vec<Write> = new.iter().copied().take_while(|write| write.at <= latest).collect();
        self.hosts.at(replica.into()).database.log.extend(new);
        Some(())
    }

    /// Clients of a synchronous pair may even bypass the virtual IP.
    fn write_row(&mut self, number: u8) -> Option<()> {
        let host = self.hosts.get(number)?;
        let group = host.database_group()?;
        let answers = group.addresses.iter().any(|address| host.answers(*address, self.now));
        let is_direct = self.setup.data == Some(Replication::Synchronous)
            && !self.ledger.is_waived
            && group.prefer.len() > 1;
        (is_direct || answers).then_some(())?;
        let may_linger = group.guard == Guard::Address && !answers;
        let is_remote = |server: u8| group.remote.contains(&server);
        let has_crossed = is_remote(number) != self.ledger.primary.is_some_and(is_remote);
        if has_crossed && !self.ledger.is_waived && self.ledger.has_fixed_sites {
            self.blame(Rule::WritesKept, format!("the remote replica on {number} is promoted"));
        }
        self.ledger.primary = Some(number);
        self.hosts.at(number.into()).database.log.push(Write { at: self.now, host: number });
        self.acknowledge(number, may_linger)
    }

    /// Acknowledges what all have received for whom a primary waits. If it `may_linger` behind its
    /// successor, it must acknowledge nothing.
    fn acknowledge(&mut self, number: u8, may_linger: bool) -> Option<()> {
        let own = &self.hosts.get(number)?.database;
        let awaited = (0..self.setup.servers()).filter(|replica| own.waits >> replica & 1 == 1);
        let received = awaited.map(|replica| self.received(number, replica).unwrap_or(0));
        let rows = received.fold(own.rows(), usize::min);
        let (known, mut lost) = (&mut self.ledger.acknowledged, 0);
        if !own.has_all_of(known) {
            let kept = known.iter().zip(&own.log).take_while(|(one, other)| one == other).count();
            (!may_linger || rows > kept).then_some(())?;
            lost = known.split_off(kept).len();
        }
        known.extend(own.log.get(known.len()..rows).unwrap_or_default());
        self.ledger.lost += lost;
        if lost > 0 && !std::mem::take(&mut self.ledger.is_waived) && !self.may_lose(lost) {
            self.blame(Rule::WritesKept, format!("{number} lacks {lost} acknowledged writes"));
        }
        Some(())
    }

    /// An asynchronous primary goes on for a second `lag_limit` while the floor cannot be raised.
    fn may_lose(&self, writes: usize) -> bool {
        let written = self.texts.iter().flat_map(|text| &text.loaded.settings.groups);
        let replicas = written.filter_map(|group| group.promotable()?.replica.as_ref());
        let limit = replicas.map(|replica| replica.lag_limit.as_micros()).max().unwrap_or(0);
        self.setup.data != Some(Replication::Synchronous)
            && writes as u64 * self.setup.tick() <= 2 * limit + limit.max(LOSS_MARGIN)
    }
}
