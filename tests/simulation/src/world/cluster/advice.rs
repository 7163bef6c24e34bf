//! An operator who does literally what `status` and `why` advise, and nothing else. The cluster has
//! to become GOOD by that, with the file that he wants and without a second holder.
//!
//! He knows which file that is, and which machines are destroyed. Of the state of the cluster he
//! knows only what its nodes tell him.

mod stories;

use crate::random::Random;
use lifesign_core::group::Guard;
use lifesign_node::advice::Remedy;

pub use self::stories::{STORIES, Story};
use super::files::{FILES, Settings};
use super::{Cluster, FOR_EVER, HOSTS, SERVERS, machine};

/// How long he waits after each step, in ticks, and how many he takes at most.
const PATIENCE: u64 = 300;
const MOST_STEPS: usize = 16;

/// A cluster, and what its operator knows.
#[derive(Debug)]
pub struct Site {
    world: Cluster,
    random: Random,
    wanted: usize,
    /// The hosts that are destroyed. Replacements arrive once the cluster serves.
    destroyed: Vec<usize>,
    /// The servers for which the story looks like the loss of members, or of their disks.
    may_advise_recovery: Vec<usize>,
    followed: Vec<Remedy>,
}

/// Plays a story, and returns the advice that was followed.
///
/// # Errors
/// What an oracle has found.
pub fn play(story: &Story, seed: u64) -> Result<Vec<Remedy>, String> {
    let mut random = Random::new(seed);
    let (wanted, guard) = (random.pick(story.files), [Guard::Address, Guard::Stop, Guard::Fence]);
    let (seed, guard) = (random.bits(), random.pick(&guard));
    let mut world = Cluster::new(seed, wanted, story.guard.unwrap_or(guard));
    for host in 0..SERVERS {
        (world.quirks(host).address, world.quirks(host).stop) =
            (Some(machine(host)), random.below(4));
        if !FILES[wanted].servers.contains(&host) {
            world.restart(host, FOR_EVER);
        }
    }
    let (destroyed, may_advise_recovery, followed) = Default::default();
    let mut site = Site { world, random, wanted, destroyed, may_advise_recovery, followed };
    (story.play)(&mut site)?;
    for _ in 0..MOST_STEPS {
        site.wait()?;
        if site.is_done() {
            return Ok(site.followed);
        }
        site.take_step();
    }
    let advice: Vec<_> = (0..SERVERS).map(|server| site.world.advice(server)).collect();
    Err(format!("after {:?} the advice is {advice:?} {}", site.followed, site.world.told()))
}

impl Site {
    fn wait(&mut self) -> Result<(), String> {
        self.world.pass(PATIENCE + self.random.below(20))?;
        let is_rash = |server: &usize| {
            !self.may_advise_recovery.contains(server)
                && self.world.advice(*server).iter().any(|it| it.0 == Remedy::Recover)
        };
        let is_careless = |server: usize| {
            self.world.says_good(server)
                && self.world.advice(server).iter().any(|it| it.0 == Remedy::SwitchOffCopy)
        };
        if (0..SERVERS).any(is_careless) {
            return Err(format!("GOOD is said beside a copy {}", self.world.told()));
        }
        let rash = (0..SERVERS).find(is_rash);
        rash.map_or(Ok(()), |it| Err(format!("{it} advises a recovery {}", self.world.told())))
    }

    fn is_done(&self) -> bool {
        let is_right = |server: usize| {
            if FILES[self.wanted].servers.contains(&server) {
                self.world.says_good(server)
                    && self.world.active_file(server) == Some(self.wanted)
                    && self.world.advice(server).is_empty()
            } else {
                !self.world.is_running(server)
            }
        };
        self.world.is_served() && (0..SERVERS).all(is_right)
    }

    /// Goes from server to server, and follows the first advice that leaves something to do.
    fn take_step(&mut self) {
        let first = self.random.pick(&[0, 1, 2, 3]);
        for server in (0..SERVERS).map(|it| (first + it) % SERVERS) {
            for (remedy, hosts) in self.world.advice(server) {
                if self.follow(server, remedy, &hosts) {
                    return self.followed.push(remedy);
                }
            }
        }
    }

    /// Returns whether there was anything to do.
    fn follow(&mut self, server: usize, remedy: Remedy, hosts: &[usize]) -> bool {
        let (wanted, own) = (self.wanted, self.world.file(server));
        match remedy {
            Remedy::RepairLinks => return self.correct_file(server),
            Remedy::StopOrAdd if self.is_wanted(server) => {
                let mut others = (0..SERVERS).filter(|other| *other != server);
                return others.any(|other| self.world.apply(other, wanted));
            }
            Remedy::StopOrAdd => self.world.restart(server, FOR_EVER),
            Remedy::SwitchOffCopy => self.switch_off_copy(),
            Remedy::Restart => hosts.iter().for_each(|host| self.restart_alone(*host)),
            Remedy::OpenFirewall if self.open_firewall(server, hosts) => {}
            Remedy::OpenFirewall if self.is_copied(server) => self.restart_alone(server),
            Remedy::Reach if hosts.iter().any(|host| self.reach(server, *host)) => {}
            Remedy::Reach if self.is_copied(server) => self.restart_alone(server),
            Remedy::FetchFile => {
                let file = (0..SERVERS).find_map(|other| self.world.active_file(other));
                let Some(file) = file.filter(|file| *file != own) else { return false };
                self.world.write_file(server, file);
                self.world.restart(server, 2);
            }
            Remedy::Reinstall => {
                let wrong = if own == wanted { hosts[0] } else { server };
                self.world.lose_disk(wrong, wanted, self.world.now + 2);
            }
            Remedy::ApplyFile if own == wanted => return self.world.apply(server, own),
            Remedy::ApplyFile => _ = self.write_settings(server),
            Remedy::Readmit => {
                let active = self.write_settings(server);
                return self.world.apply(server, active);
            }
            Remedy::MendStop => hosts.iter().for_each(|host| self.world.quirks(*host).stuck = 0),
            Remedy::MendFence => return self.mend_fence(server, hosts),
            Remedy::Recover if hosts.iter().all(|host| self.stays_off(*host)) => {
                let gone = hosts.iter().fold(0, |gone, host| gone | 1 << host);
                return self.world.recover(server, gone).is_ok();
            }
            _ => return false,
        }
        true
    }

    /// Runs `lifesign settings --write`, and returns the file.
    fn write_settings(&mut self, server: usize) -> usize {
        let file = self.world.active_file(server).unwrap_or_else(|| self.world.file(server));
        self.world.reload(server, file);
        file
    }

    /// Confirms that a destroyed host is off, whose fence device is lost too, or else repairs one.
    fn mend_fence(&mut self, server: usize, hosts: &[usize]) -> bool {
        match hosts.iter().find(|host| self.destroyed.contains(host)) {
            Some(host) => self.world.confirm_fenced(server, *host),
            None => std::mem::take(&mut self.world.quirks(server).cannot_fence),
        }
    }

    fn reach(&mut self, server: usize, host: usize) -> bool {
        let now = self.world.now;
        if self.world.is_running(host) {
            let ends = [server, host];
            return self.open_firewall(server, &[host])
                || ends.iter().any(|it| self.correct_file(*it));
        } else if !self.stays_off(host) {
            self.world.repair(host);
        } else if self.is_wanted(host) && self.world.is_served() {
            self.destroyed.retain(|other| *other != host);
            let backup = if host < SERVERS { self.world.file(host) } else { self.wanted };
            self.world.lose_disk(host, backup, now);
        } else {
            return false;
        }
        true
    }

    fn is_wanted(&self, host: usize) -> bool {
        Settings::of(self.wanted).members().any(|member| member == host)
    }

    fn stays_off(&self, host: usize) -> bool {
        self.destroyed.contains(&host) || !(self.is_wanted(host) || self.world.is_running(host))
    }

    /// Writes the right addresses into the file of a server, if it has others.
    fn correct_file(&mut self, host: usize) -> bool {
        let is_wrong =
            host < SERVERS && FILES[self.world.file(host)].moved != FILES[self.wanted].moved;
        is_wrong.then(|| self.world.reload(host, self.wanted)).is_some()
    }

    fn open_firewall(&mut self, server: usize, hosts: &[usize]) -> bool {
        // While a copy runs, it is that which gets the frames.
        let is_firewall = (0..SERVERS).all(|it| !self.is_copy(it) || !self.world.is_running(it));
        let ways = hosts.iter().flat_map(|host| [(server, *host), (*host, server)]);
        ways.filter(|(from, to)| is_firewall && std::mem::take(&mut self.world.cut[*from][*to]))
            .count()
            > 0
    }

    fn is_copy(&self, host: usize) -> bool {
        host < SERVERS && self.world.host(host).name != machine(host)
    }

    fn is_copied(&self, host: usize) -> bool {
        (0..HOSTS).any(|other| self.is_copy(other) && self.world.host(other).name == machine(host))
    }

    fn switch_off_copy(&mut self) {
        if let Some(copy) = (0..SERVERS).find(|host| self.is_copy(*host)) {
            self.world.restart(copy, FOR_EVER);
            self.world.part(0);
        }
    }

    fn restart_alone(&mut self, host: usize) {
        self.switch_off_copy();
        self.world.restart(host, 2);
    }
}
