//! A shared disk with a storage fence for each server, and the oracle "one writer".
//!
//! Each group has a file system on the disk, which its services mount and write all the time. A
//! server that is not registered cannot write. A file system is destroyed by a write through a
//! mount that is older than another server's.

use lifesign_core::fence::AgentAnswer;
use lifesign_core::group::Guard;
use lifesign_node::effect::JobId;
use lifesign_node::input::Outcome;

use super::{GROUPS, SERVERS, World};
use lifesign_tests::random::Random;

/// The disk.
#[derive(Debug, Default)]
pub struct SharedDisk {
    /// Who may write.
    pub registered: [bool; SERVERS],
    /// How often each file system was mounted.
    pub mounts: [u64; GROUPS],
    /// Who has written to each in the last millisecond.
    pub writers: [Option<usize>; GROUPS],
}

/// A command that needs the disk.
#[derive(Clone, Copy, Debug)]
pub(super) enum Command {
    Mount(usize),
    Unmount(usize),
    Register,
    Preempt(usize),
    Status,
}

/// What one server has of the disk.
#[derive(Clone, Debug, Default)]
pub struct Initiator {
    /// The number of its mount of each file system.
    mounts: [Option<u64>; GROUPS],
    /// What runs, and for how many more milliseconds. The first half is before its effect.
    commands: Vec<(JobId, Command, u64, Option<Outcome>)>,
    /// How many milliseconds each half of a fence agent takes.
    pub delay: u64,
    /// Which file systems are busy, and cannot be unmounted.
    pub is_busy: [bool; GROUPS],
    /// Whether it cannot register.
    pub is_refused: bool,
    /// Whether it tries to reset others before it takes the disk from them, from its next start on.
    pub has_power_fence: bool,
    /// Whether its storage fences were taken out of the settings.
    pub has_power_fence_alone: bool,
}

impl Initiator {
    pub(super) fn begin(&mut self, id: JobId, command: Command) {
        let is_agent = matches!(command, Command::Register | Command::Preempt(_));
        self.commands.push((id, command, if is_agent { self.delay } else { 0 }, None));
    }

    /// Returns whether the command was still running.
    pub(super) fn cancel(&mut self, id: JobId) -> bool {
        self.commands.extract_if(.., |it| it.0 == id).count() > 0
    }

    pub(super) fn lose_power(&mut self) {
        *self =
            Self { delay: self.delay, has_power_fence: self.has_power_fence, ..Self::default() };
    }

    fn run(&mut self, command: Command, me: usize, disk: &mut SharedDisk) -> Outcome {
        match command {
            Command::Mount(_) if !disk.registered[me] => return Outcome::Bad,
            Command::Mount(group) => {
                disk.mounts[group] += 1;
                self.mounts[group] = Some(disk.mounts[group]);
                return Outcome::Good;
            }
            Command::Unmount(group) => {
                self.mounts[group].take_if(|_| !self.is_busy[group]);
                return if self.mounts[group].is_none() { Outcome::Good } else { Outcome::Bad };
            }
            Command::Status if disk.registered[me] => return Outcome::Fence(AgentAnswer::IsOn),
            Command::Status => return Outcome::Fence(AgentAnswer::IsOff),
            Command::Register if !self.is_refused => disk.registered[me] = true,
            Command::Preempt(other) if disk.registered[me] => disk.registered[other] = false,
            Command::Preempt(other) if !disk.registered[other] => {}
            Command::Register | Command::Preempt(_) => return Outcome::Fence(AgentAnswer::Failed),
        }
        Outcome::Fence(AgentAnswer::Done)
    }
}

impl World {
    /// Returns a cluster whose servers are fenced at a shared disk.
    #[must_use]
    pub fn with_shared_disk(seed: u64, file: usize) -> Self {
        let mut world = Self::new(seed, file, Guard::Fence);
        world.hosts.iter_mut().for_each(|host| host.initiator = Some(Initiator::default()));
        world.shared = Some(SharedDisk::default());
        world
    }

    /// Returns what a server has of the disk.
    ///
    /// # Panics
    /// There is none.
    pub const fn initiator(&mut self, server: usize) -> &mut Initiator {
        self.hosts.as_mut_slice()[server].initiator.as_mut().expect("a shared disk")
    }

    /// Lets the commands and the writers run for a millisecond.
    pub(super) fn run_disk(&mut self) -> Result<(), String> {
        let Some(disk) = &mut self.shared else { return Ok(()) };
        disk.writers = [None; GROUPS];
        for (me, host) in self.hosts.iter_mut().enumerate().take(SERVERS) {
            let is_running = !host.is_suspended(self.now);
            let Some(initiator) = host.initiator.as_mut().filter(|_| is_running) else { continue };
            let mut ended = Vec::new();
            for (id, command, left, outcome) in std::mem::take(&mut initiator.commands) {
                match (left, outcome) {
                    (0, Some(outcome)) => ended.push((id, outcome)),
                    (0, None) => {
                        let outcome = Some(initiator.run(command, me, disk));
                        initiator.begin(id, command);
                        initiator.commands.last_mut().into_iter().for_each(|it| it.3 = outcome);
                    }
                    _ => initiator.commands.push((id, command, left - 1, outcome)),
                }
            }
            for group in (0..GROUPS).filter(|_| disk.registered[me]) {
                if initiator.mounts[group].is_some_and(|mount| mount != disk.mounts[group]) {
                    return Err(format!("{me} writes through an old mount of group {group}"));
                }
                disk.writers[group] = initiator.mounts[group].map(|_| me).or(disk.writers[group]);
            }
            ended.into_iter().for_each(|(id, outcome)| host.end_job(id, outcome));
        }
        Ok(())
    }
}

/// Plays accidents that overlap on the servers of a file, and returns how many mounts there were.
///
/// # Errors
/// What the oracle has found.
pub fn play(seed: u64, file: usize) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mut world = World::with_shared_disk(random.bits(), file);
    for _ in 0..40 {
        let (server, span) = (random.pick(world.in_force().text().servers), random.below(300));
        match random.below(14) {
            0 => world.restart(server, span),
            1 | 2 => world.part(random.below(1 << super::HOSTS)),
            3 => world.cut_between(server, random.pick(&[0, 1, 2])),
            4 => world.hosts[server].pause(world.now + span),
            5 | 6 => world.hosts[server].suspend(world.now + span),
            7 => _ = world.hosts[server].order(|it, id, now| it.order_takeover(Some(id), now)),
            8 => world.initiator(server).delay = random.below(20),
            9 => world.initiator(server).is_busy = [random.chance(50), random.chance(50)],
            10 | 11 => world.hosts[server].leave_until(world.now + span),
            _ => world.part(0),
        }
        let longest = random.pick(&[10, 60, 200]);
        world.pass(random.below(longest)).map_err(|it| format!("{it} {}", world.told()))?;
    }
    Ok(world.shared.iter().flat_map(|disk| disk.mounts).sum())
}
