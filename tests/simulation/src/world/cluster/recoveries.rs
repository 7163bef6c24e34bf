//! An operator who runs `recover` again and again, on whichever servers are left, while the other
//! members are off and return in any order.
//!
//! Members that run hear each other, so he keeps to the exceptions of the guarantee.

use lifesign_core::group::Guard;

use super::files::{FILES, Settings};
use super::{Cluster, FOR_EVER, HOSTS, SERVERS};
use crate::random::Random;

/// Files, each with one that has the same members and longer promises where there is one.
const CLUSTERS: [[usize; 2]; 7] = [[0, 13], [0, 13], [1, 14], [3, 3], [4, 4], [17, 17], [22, 23]];
/// Long enough for a start and a takeover, in ticks.
const LONG: u64 = 400;

/// Plays one seed, and returns how many recoveries there were.
///
/// # Errors
/// What an oracle has found.
pub fn play(seed: u64) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let (files, guard) =
        (random.pick(&CLUSTERS), random.pick(&[Guard::Address, Guard::Stop, Guard::Fence]));
    let mut world = Cluster::new(random.bits(), files[0], guard);
    let members: Vec<usize> = Settings::of(files[0]).members().collect();
    (0..HOSTS).filter(|it| !members.contains(it)).for_each(|it| world.restart(it, FOR_EVER));
    world.for_all(|quirks| quirks.stop = random.below(8));
    world.has_forks = true;
    world.pass(LONG)?;
    let mut recoveries = 0;
    for _ in 0..2 + random.below(5) {
        let (survivor, share) =
            (random.pick(FILES[files[0]].servers), random.pick(&[0, 0, 30, 70]));
        let (site, lost): (Vec<usize>, Vec<usize>) =
            members.iter().partition(|host| **host == survivor || random.chance(share));
        lost.iter().for_each(|host| world.restart(*host, FOR_EVER));
        start(&mut world, site, &mut random)?;
        let gone = lost.iter().fold(0, |gone, host| gone | 1 << host);
        if world.recover(survivor, gone).is_ok() {
            recoveries += 1;
        } else if random.chance(50) {
            world.apply(survivor, random.pick(&files));
        }
        world.pass(LONG)?;
    }
    start(&mut world, members.clone(), &mut random)?;
    if members.iter().any(|host| !world.is_settled(*host)) {
        return Err(format!("all have met, and differ {}", world.told()));
    }
    for _ in 0..3 {
        world.part(random.below(1 << HOSTS));
        world.pass(LONG / 2)?;
    }
    world.part(0);
    world.pass(LONG)?;
    apply(&mut world, random.pick(FILES[files[0]].servers), files[0]).map(|()| recoveries)
}

/// Starts those of the `hosts` that are off, in any order and at any distance.
fn start(world: &mut Cluster, mut hosts: Vec<usize>, random: &mut Random) -> Result<(), String> {
    while !hosts.is_empty() {
        let host = random.pick(&hosts);
        hosts.retain(|other| *other != host);
        world.repair(host);
        let longest = random.pick(&[1, 60, LONG]);
        world.pass(random.below(longest))?;
    }
    world.pass(LONG)
}

/// Has the manual's command, on any `server`, make the cluster GOOD.
fn apply(world: &mut Cluster, server: usize, file: usize) -> Result<(), String> {
    world.apply(server, file);
    world.pass(2 * LONG)?;
    let mut servers = Settings::of(file).members().filter(|host| *host < SERVERS);
    let is_good = world.is_at_rest() && servers.all(|host| world.says_good(host));
    is_good
        .then_some(())
        .ok_or_else(|| format!("not GOOD after apply on {server} {}", world.told()))
}
