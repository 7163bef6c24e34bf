//! A cluster whose settings change while it runs: members come and go, votes and addresses move, in
//! all weathers. Who answers for an address is judged, whatever group it belongs to.
//!
//! Each member runs the real node or witness, with a clock, a disk and numbers for the others of
//! its own. The time goes in steps of a millisecond.

pub mod files;
mod member;

use std::collections::{HashMap, VecDeque};

use lifesign_core::change::{Digest, Version};
use lifesign_core::node::BootId;
use lifesign_node::effect::Note;

use self::files::{FILES, HEARTBEAT, digest};
use self::member::Member;
use crate::random::Random;

/// The hosts of a world: four servers and a witness.
pub const MEMBERS: usize = 5;
/// The witness.
pub const WITNESS: usize = 4;
const GROUPS: usize = 2;
const LINKS: usize = 1;

/// What a host sends to all others.
#[derive(Clone, Debug)]
enum Sent {
    Frame(Vec<u8>),
    /// A note of this start of a server.
    Note(BootId, Note),
}

/// That, on its way to one host.
type Parcel = (usize, Sent);

/// An administrator who copies a file to one server after the other, and reloads each.
#[derive(Clone, Copy, Debug)]
struct Errand {
    file: usize,
    left: u8,
}

/// The hosts, and the network between them.
#[derive(Debug)]
pub struct World {
    members: Vec<Member>,
    random: Random,
    /// The time, in milliseconds.
    pub now: u64,
    wire: VecDeque<Vec<Parcel>>,
    cut: [[bool; MEMBERS]; MEMBERS],
    errands: Vec<Errand>,
    /// Of a hundred frames, how many are lost, and the longest delay.
    loss: u64,
    delay: u64,
    /// How rare accidents are, and new files.
    calm: u64,
    idle: u64,
    /// Whether hosts lose their disks. Then no file has a single server: nobody else would remember
    /// anything.
    is_forgetful: bool,
    quiet: bool,
    /// How long each disk takes on a quiet day, in milliseconds.
    pub disks: [u64; MEMBERS],
    /// The latest settings in force.
    pub latest: Version,
    /// Which settings each epoch has.
    settings: HashMap<u32, Digest>,
    /// How often an address was answered by another host than before.
    pub moves: u64,
    last: [Option<usize>; GROUPS],
}

const LONGEST_DELAY: usize = 64;

impl World {
    /// Returns a cluster that runs with a file. In a `quiet` one nothing happens but what the
    /// caller does.
    #[must_use]
    pub fn new(seed: u64, file: usize, quiet: bool) -> Self {
        let mut random = Random::new(seed);
        let members = (0..MEMBERS).map(|host| {
            let rate = if quiet { 1000 } else { random.pick(&[970, 1000, 1030]) };
            Member::new(host, file, rate, random.below(100_000) * 1000)
        });
        let mut members: Vec<Member> = members.collect();
        // An upgrade is under way, one machine after the other.
        if !quiet && random.below(4) == 0 {
            for (host, member) in members.iter_mut().enumerate() {
                member.is_earlier = FILES[file].has(host) && random.below(2) == 0;
            }
        }
        let (loss, delay) =
            if quiet { (0, 1) } else { (random.below(25), random.pick(&[1, 3, 20, 60])) };
        Self {
            members,
            now: 0,
            wire: (0..LONGEST_DELAY).map(|_| Vec::new()).collect(),
            cut: Default::default(),
            errands: Vec::new(),
            loss,
            delay,
            calm: random.pick(&[1, 4, 15]),
            idle: random.pick(&[60, 200, 600]),
            is_forgetful: !quiet && FILES[file].servers.len() > 1 && random.below(3) == 0,
            quiet,
            disks: [1; MEMBERS],
            latest: Version { epoch: 0, digest: digest(file).to_le_bytes() },
            settings: HashMap::new(),
            moves: 0,
            last: [None; GROUPS],
            random,
        }
    }

    /// Has the services of a server take so many milliseconds to stop.
    pub fn slow_stops(&mut self, server: usize, millis: u64) {
        self.members[server].stop = millis;
    }

    /// Copies a file to one server and reloads it.
    pub fn push(&mut self, server: usize, file: usize) {
        self.members[server].read(file);
    }

    /// Gives one server a file for all servers, as `lifesign apply` does.
    pub fn apply(&mut self, server: usize, file: usize) {
        self.members[server].apply(file);
    }

    /// Has a server find every file wrong that another one offers.
    pub fn make_refuse(&mut self, server: usize) {
        self.members[server].refuses = true;
    }

    /// Has so many of a hundred frames and notes lost.
    pub const fn lose(&mut self, percent: u64) {
        self.loss = percent;
    }

    /// Returns the file that lies on a server.
    #[must_use]
    pub fn file(&self, server: usize) -> usize {
        self.members[server].file
    }

    /// Ends a host's process, and starts it again after `pause`.
    pub fn restart(&mut self, host: usize, pause: u64) {
        self.members[host].end(self.now + pause);
    }

    /// Lets a millisecond pass.
    ///
    /// # Errors
    /// Two servers answer for one address.
    pub fn pass(&mut self) -> Result<(), String> {
        self.now += 1;
        if !self.quiet {
            self.befall();
        }
        let arrived = self.wire.pop_front().unwrap_or_default();
        self.wire.push_back(Vec::new());
        for host in 0..MEMBERS {
            let late = !self.quiet && self.random.below(6) == 0;
            let member = &mut self.members[host];
            member.latency = if self.quiet { self.disks[host] } else { self.random.below(9) };
            member.pass(self.now, &mut self.random);
            let frames = arrived.iter().filter(|(to, _)| *to == host).map(|(_, bytes)| bytes);
            if member.is_paused(self.now) || late {
                let kept = frames.map(|bytes| (host, bytes.clone()));
                self.wire[0].extend(kept);
                continue;
            }
            let sent = member.run(frames, self.now);
            for bytes in sent {
                self.send(host, &bytes);
            }
        }
        let versions = self.members.iter().filter_map(Member::version);
        let latest = versions.map(|(version, _)| version).max_by_key(|version| version.epoch);
        self.latest = latest.filter(|it| it.epoch > self.latest.epoch).unwrap_or(self.latest);
        self.judge()
    }

    /// Returns who answers for an address: the kernel does until the lease ends, whatever the
    /// process does.
    #[must_use]
    pub fn answering(&self, address: usize) -> Vec<usize> {
        (0..MEMBERS).filter(|host| self.members[*host].answers(address)).collect()
    }

    /// Returns who is not where all should be in the end, after everything was repaired.
    #[must_use]
    pub fn late(&self) -> Vec<String> {
        let is_late = |member: &&Member| !member.is_settled(self.latest);
        self.members.iter().filter(is_late).map(Member::told).collect()
    }

    /// Ends all accidents.
    pub fn repair(&mut self) {
        (self.quiet, self.loss, self.delay) = (true, 0, 1);
        self.cut = Default::default();
        self.errands.clear();
        self.members.iter_mut().for_each(|member| member.repair(self.now));
        for host in (0..MEMBERS).filter(|host| self.members[*host].is_earlier).collect::<Vec<_>>() {
            self.upgrade(host);
        }
    }

    /// Starts a host again with the program of today.
    fn upgrade(&mut self, host: usize) {
        self.restart(host, 2);
        self.members[host].is_earlier = false;
    }

    /// Gives hosts without memory the file in force: whoever starts with one of former days may
    /// know none of the members.
    fn install_again(&mut self) {
        if let Some(file) = files::file_of(self.latest.digest) {
            let forgetful = self.members.iter_mut().filter(|it| it.is_without_memory());
            forgetful.for_each(|member| member.lose_disk(file, self.now));
        }
    }

    fn judge(&mut self) -> Result<(), String> {
        let versions = self.members.iter().filter_map(Member::version).map(|(version, _)| version);
        for version in versions {
            let known = self.settings.entry(version.epoch).or_insert(version.digest);
            if version.epoch > 0 && *known != version.digest {
                return Err(format!("at {} ms epoch {} has two settings", self.now, version.epoch));
            }
        }
        for address in 0..GROUPS {
            let holders = self.answering(address);
            if holders.len() > 1 {
                let told: Vec<String> = self.members.iter().map(Member::told).collect();
                return Err(format!(
                    "at {} ms {holders:?} answer for address {address}: {told:#?}",
                    self.now
                ));
            }
            if let Some(holder) = holders.first().copied() {
                self.moves += u64::from(self.last[address].is_some_and(|last| last != holder));
                self.last[address] = Some(holder);
            }
        }
        Ok(())
    }

    fn send(&mut self, from: usize, sent: &Sent) {
        for to in (0..MEMBERS).filter(|to| *to != from) {
            if self.cut[from][to] || self.random.below(100) < self.loss {
                continue;
            }
            let copies = if !self.quiet && self.random.below(20) == 0 { 2 } else { 1 };
            for _ in 0..copies {
                let at = usize::try_from(self.random.below(self.delay)).unwrap_or(0);
                self.wire[at].push((to, sent.clone()));
            }
        }
    }

    /// Cuts the network between the hosts of `side` and the others.
    pub fn part(&mut self, side: u64) {
        let is_in = |host: usize| side >> host & 1 == 1;
        self.cut = std::array::from_fn(|a| std::array::from_fn(|b| is_in(a) != is_in(b)));
    }

    /// Accidents, most of them while a change is under way and when it has just ended.
    fn befall(&mut self) {
        let random = &mut self.random;
        let is_changing = self.members.iter().any(Member::is_changing);
        let often = self.calm * if is_changing { 8 } else { 300 };
        let host = |random: &mut Random| usize::try_from(random.below(5)).unwrap_or(0);
        let (one, other) = (host(random), host(random));
        if random.below(150) == 0 {
            self.cut[one][other] = !self.cut[one][other];
        }
        if random.below(2 * often) == 0 {
            let side = random.below(32);
            self.part(side);
        }
        if self.random.below(200) == 0 {
            self.part(0);
            self.members[one].remember();
        }
        if self.random.below(500) == 0 {
            let span = self.random.below(120);
            self.members[one].pause(self.now + span);
        }
        if self.random.below(3 * often) == 0 {
            let is_long = self.random.below(5) == 0;
            let pause = self.random.below(if is_long { 1500 } else { 40 });
            self.restart(other, pause);
        }
        if self.members[one].is_earlier && self.random.below(200) == 0 {
            self.upgrade(one);
        }
        if self.is_forgetful && self.latest.epoch > 0 && self.random.below(10 * often) == 0 {
            self.lose_disk(other);
        }
        self.run_errands();
    }

    /// Has a host start anew with an empty disk and the file that is in force, if all others have
    /// their memory.
    fn lose_disk(&mut self, host: usize) {
        let file = files::file_of(self.latest.digest);
        if let Some(file) = file.filter(|_| !self.members.iter().any(Member::is_without_memory)) {
            self.members[host].lose_disk(file, self.now + 20);
        }
    }

    fn run_errands(&mut self) {
        let files = FILES.len() as u64;
        if self.errands.len() < 2 && self.random.below(self.idle) == 0 {
            let file = usize::try_from(self.random.below(files)).unwrap_or(0);
            if !self.is_forgetful || FILES[file].servers.len() > 1 {
                self.errands.push(Errand { file, left: 0b1111 });
            }
        }
        for at in 0..self.errands.len() {
            let server = usize::try_from(self.random.below(4)).unwrap_or(0);
            let Errand { file, left } = self.errands[at];
            if left >> server & 1 == 1 && self.random.below(6) == 0 {
                self.errands[at].left &= !(1 << server);
                self.push(server, file);
            }
        }
        self.errands.retain(|errand| errand.left != 0);
    }
}

/// Plays one seed: a cluster in all weathers, and then whether it comes to rest.
///
/// # Errors
/// Two servers answer for one address, or the cluster does not come to rest.
pub fn play(seed: u64) -> Result<(u32, u64), String> {
    let file = usize::try_from(seed % FILES.len() as u64).unwrap_or(0);
    let mut world = World::new(seed, file, false);
    for _ in 0..4000 {
        world.pass()?;
    }
    world.repair();
    for _ in 0..200 * HEARTBEAT {
        world.pass()?;
    }
    world.install_again();
    for _ in 0..200 * HEARTBEAT {
        world.pass()?;
    }
    let late = world.late();
    if late.is_empty() {
        Ok((world.latest.epoch, world.moves))
    } else {
        let all: Vec<String> = world.members.iter().map(Member::told).collect();
        Err(format!("late: {late:#?} of {all:#?}"))
    }
}
