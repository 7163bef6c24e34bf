//! A world for stories about members and data: four servers, two witness servers and a dongle, of
//! which the [`files`] name some. Members come and go, the witness moves, votes, addresses and
//! services do, and an operator makes mistakes.
//!
//! Spans are in ticks of 100 ms. A frame takes one, and most files have a heartbeat of three.

pub mod accidents;
pub mod advice;
pub mod files;
mod machines;
mod operator;
mod orders;
pub mod recoveries;
mod sight;
mod style;

use std::ops::{Deref, DerefMut};

use lifesign_core::change::Version;
use lifesign_core::group::Guard;
use lifesign_core::time::Duration;

pub use self::machines::Backup;
use self::operator::Operator;
pub use self::operator::{Tally, play, play_with};
pub use self::style::Style;
use super::{Micros, Replication, StorageFence, World};
use crate::oracle::{Rule, Wrong};
use crate::random::Random;

/// The hosts below this one are servers.
pub const SERVERS: usize = 4;
/// A witness server.
pub const WITNESS: usize = 4;
/// Another one, which is set up as the same witness.
pub const SECOND_WITNESS: usize = 5;
/// A dongle, likewise.
pub const DONGLE: usize = 6;
/// How many hosts there are.
pub const HOSTS: usize = 7;
/// So long that a host does not come back by itself.
pub const FOR_EVER: u64 = 1 << 40;
const GROUPS: usize = 2;
const TICK_MS: u64 = 100;
const TICK: Micros = TICK_MS * 1000;

/// Returns so many ticks as a span.
#[must_use]
pub const fn ticks(count: u64) -> Duration {
    Duration::from_millis(count * TICK_MS)
}

/// Returns the number of a host's machine in the world.
fn machine(host: usize) -> u8 {
    u8::try_from(if host < SERVERS { host } else { host - SERVERS + 16 }).expect("one of the hosts")
}

/// The world, as such stories see it.
#[derive(Debug)]
pub struct Cluster {
    world: World,
    style: Style,
    random: Random,
    /// The time.
    pub now: u64,
    /// When that was zero.
    begun: Micros,
    /// From which host nothing gets to which.
    cut: [[bool; HOSTS]; HOSTS],
    /// Of a hundred frames, how many are lost.
    pub loss: u64,
    /// How long they take at most.
    delay: u64,
    /// Who brings accidents and new files, unless the caller does.
    operator: Option<Operator>,
    /// The latest configuration that has become active.
    pub latest: Version,
    /// How many verdicts of the oracles were returned.
    judged: usize,
}

impl Deref for Cluster {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}

impl Cluster {
    /// Returns a cluster that is just being installed with a file, and in which nothing happens but
    /// what the caller does.
    #[must_use]
    pub fn new(seed: u64, file: usize, guard: Guard) -> Self {
        Self::with_style(seed, file, Style::new(guard))
    }

    /// Returns the same with a replicated database.
    #[must_use]
    pub fn replicated(seed: u64, file: usize, guard: Guard, mode: Replication) -> Self {
        Self::with_style(seed, file, Style::replicated(guard, mode))
    }

    /// Returns the same with servers that are fenced at a shared disk.
    #[must_use]
    pub fn with_shared_disk(seed: u64, file: usize, fence: StorageFence) -> Self {
        Self::with_style(
            seed,
            file,
            Style { storage_fence: Some(fence), ..Style::new(Guard::Fence) },
        )
    }

    /// Returns the same with files of any style.
    #[must_use]
    pub fn with_style(seed: u64, file: usize, style: Style) -> Self {
        let mut random = Random::new(seed);
        let world = World::without_files(style.setup(), random.bits());
        let mut cluster = Self {
            begun: world.now,
            world,
            style,
            random,
            now: 0,
            cut: Default::default(),
            loss: 0,
            delay: 1,
            operator: None,
            latest: Version::default(),
            judged: 0,
        };
        cluster.install_all(file);
        cluster
    }

    /// Cuts the network between the hosts of `side`, one bit each, and the others.
    pub fn part(&mut self, side: u64) {
        let is_in = |host: usize| side >> host & 1 == 1;
        self.cut =
            std::array::from_fn(|one| std::array::from_fn(|other| is_in(one) != is_in(other)));
    }

    /// Cuts the network between two hosts.
    pub const fn cut_between(&mut self, one: usize, other: usize) {
        (self.cut[one][other], self.cut[other][one]) = (true, true);
    }

    /// Loses all that a host sends. It still hears the others.
    pub const fn mute(&mut self, host: usize) {
        self.cut[host] = [true; HOSTS];
    }

    /// Has nothing get from one host to another.
    pub const fn cut_one_way(&mut self, from: usize, to: usize) {
        self.cut[from][to] = true;
    }

    /// Lets so many ticks pass.
    ///
    /// # Errors
    /// What an oracle has found.
    pub fn pass(&mut self, ticks: u64) -> Result<(), String> {
        let Some(mut operator) = self.operator.take() else { return self.run(ticks) };
        let played = (0..ticks).try_for_each(|_| {
            operator.act(self);
            self.run(1)
        });
        self.operator = Some(operator);
        played
    }

    fn run(&mut self, ticks: u64) -> Result<(), String> {
        self.lay_cables();
        // In pieces, so that the end of the trace shows what has led to a verdict.
        for piece in (0..ticks).step_by(10).map(|done| (ticks - done).min(10)) {
            self.world.run_for(piece * TICK);
            self.now += piece;
            self.latest = self.world.epochs.latest;
            let new = &self.world.verdicts()[self.judged..];
            let wrong = new.iter().find(|wrong| self.counts(wrong)).map(ToString::to_string);
            self.judged += new.len();
            wrong.map_or(Ok(()), |wrong| Err(format!("{wrong} {}", self.told())))?;
        }
        let now = self.world.now;
        self.world.disks.land_late_writes(now);
        Ok(())
    }

    /// The stories keep to the exceptions by themselves. But tokens begin anew with an empty disk,
    /// and a server that was suspended answers if it has only lost a shared disk.
    fn counts(&self, wrong: &Wrong) -> bool {
        let may_be_excused = wrong.rule == Rule::TokensGrow
            || (wrong.rule == Rule::OneHolder && self.style.storage_fence.is_some());
        wrong.is_fatal() || !may_be_excused
    }

    fn lay_cables(&mut self) {
        let network = &mut self.world.network;
        (network.loss, network.delay, network.jitter) = (self.loss, TICK, (self.delay - 1) * TICK);
        let ways = (0..HOSTS).flat_map(|from| (0..HOSTS).map(move |to| (from, to)));
        let cut = ways.filter(|(from, to)| self.cut[*from][*to]);
        network.cuts = cut.map(|(from, to)| (machine(from), machine(to), 0)).collect();
        for line in &mut self.world.lines {
            line.cut = network.cuts.contains(&(line.from.0, line.to.0, 0));
            // A frame has a hundred bytes or so.
            line.noise = self.loss;
        }
    }

    /// Returns a moment in the world's own time.
    const fn moment(&self, tick: u64) -> Micros {
        self.begun + tick * TICK
    }
}
