//! What has happened before the operator asks for advice.

use lifesign_core::engine::ChangeObstacle;
use lifesign_core::group::Guard;
use lifesign_node::apply::Refusal;

use super::Site;
use crate::world::cluster::files::{CROWDED, FILES, NO_WITNESS, RENAMED, RENUMBERED, Settings};
use crate::world::cluster::{FOR_EVER, HOSTS, SERVERS, WITNESS};

const PAIR: usize = 0;
const THREE: usize = 1;
const THREE_AND_WITNESS: usize = 3;
const ONE: usize = 9;
const GROUP_LEFT: usize = 12;
const WITNESS_MOVED: usize = 15;
const WITH_DONGLE: usize = 17;
const OTHER_SERVICES: usize = 18;

type Played = Result<(), String>;
type Play = fn(&mut Site) -> Played;

/// One story.
#[derive(Debug)]
pub struct Story {
    /// What it is about.
    pub name: &'static str,
    /// With one of these the cluster is installed.
    pub(super) files: &'static [usize],
    /// Its guard, unless any will do.
    pub(super) guard: Option<Guard>,
    pub(super) play: Play,
}

/// All stories.
pub const STORIES: [Story; 14] = [
    story("the limit of groups", &[CROWDED, CROWDED + 1], limit),
    story("a renamed node", &[PAIR, NO_WITNESS], renamed),
    story("a renumbered node", &[PAIR], renumbered),
    story("a node removed by restarts", &[THREE, THREE_AND_WITNESS], removed),
    story("a removed node boots", &[THREE_AND_WITNESS], removed_boots),
    story("a copy boots", &[PAIR, THREE], copied),
    story("restored backups", &[PAIR], restored),
    story("the first node", &[PAIR, THREE, NO_WITNESS], first_node),
    story("a failed stop", &[PAIR], failed_stop),
    story("a firewall", &[PAIR, THREE], firewall),
    story("a lost site", &[PAIR, THREE, WITH_DONGLE], lost_site),
    story("a replacement with another file", &[PAIR], wrong_file),
    story("a disk lost while the witness moves", &[PAIR], lost_in_move),
    Story { guard: Some(Guard::Fence), ..story("a failed fence", &[PAIR, THREE], failed_fence) },
];

const fn story(name: &'static str, files: &'static [usize], play: Play) -> Story {
    Story { name, files, guard: None, play }
}

impl Site {
    /// Writes the wanted file on its servers, and restarts one after the other.
    fn roll_out(&mut self) -> Played {
        for server in FILES[self.wanted].servers {
            self.world.write_file(*server, self.wanted);
            self.world.leave(*server);
            self.wait()?;
        }
        Ok(())
    }

    /// Applies a file on the first server, and returns whether it has become active.
    fn apply(&mut self, file: usize) -> Result<bool, String> {
        self.world.apply(0, file);
        self.wait()?;
        Ok(self.world.active_file(0) == Some(file))
    }

    /// Returns whether the last `apply` was refused for that reason.
    fn would_fence_new_node(&self) -> bool {
        let Some(node) = self.world.node(0) else { return false };
        let mut refusals = node.application().into_iter().flat_map(|it| &it.refusals);
        refusals.any(|(_, why)| matches!(why, Refusal::Cluster(ChangeObstacle::FencesNewNode(_))))
    }
}

fn limit(site: &mut Site) -> Played {
    site.wait()?;
    site.wanted = CROWDED + if site.wanted == CROWDED { site.random.pick(&[1, 2, 4]) } else { 0 };
    if site.random.chance(50) { site.apply(site.wanted).map(drop) } else { site.roll_out() }
}

fn renamed(site: &mut Site) -> Played {
    site.wait()?;
    let is_bare = site.wanted == NO_WITNESS;
    site.wanted = RENAMED[usize::from(is_bare)];
    // The refusal says to move the node's groups first, or without a witness to remove the node.
    if (is_bare || site.random.chance(50)) && !site.apply(site.wanted)? {
        let is_untouched = (0..2).all(|server| site.world.file(server) == NO_WITNESS);
        let is_done = if site.would_fence_new_node() {
            site.world.order(1, |node, _, now| node.order_standby(None, now));
            site.wait()?;
            site.apply(site.wanted)?
        } else {
            is_untouched && site.apply(ONE)?
        };
        if !is_done {
            return Err(format!("the node cannot be renamed {}", site.world.told()));
        }
    }
    site.world.leave_until(1, FOR_EVER);
    site.world.pass(100)?;
    site.world.quirks(2).address = Some(1);
    site.world.lose_disk(2, site.wanted, 0);
    site.world.pass(site.random.below(200))?;
    site.world.reload(0, site.wanted);
    Ok(())
}

fn renumbered(site: &mut Site) -> Played {
    site.wait()?;
    site.wanted = RENUMBERED;
    site.world.quirks(1).address = FILES[RENUMBERED].moved.map(|(_, address)| address);
    site.world.reload(site.random.pick(&[0, 1, 2]), RENUMBERED);
    Ok(())
}

fn removed(site: &mut Site) -> Played {
    site.wait()?;
    site.wanted = PAIR;
    site.roll_out()?;
    if site.random.chance(70) {
        site.world.leave_until(2, FOR_EVER);
    }
    Ok(())
}

fn removed_boots(site: &mut Site) -> Played {
    site.wait()?;
    site.world.leave_until(2, FOR_EVER);
    site.wait()?;
    site.wanted = PAIR;
    site.apply(PAIR)?;
    site.world.repair(2);
    Ok(())
}

/// Each other member sends to the one of the two whose MAC address it has learned.
fn copied(site: &mut Site) -> Played {
    site.wait()?;
    let (world, original, copy) = (&mut site.world, site.random.pick(&[0, 1]), SERVERS - 1);
    // One that is not heard is displaced. It has to have given up its groups by then.
    if site.random.chance(30) {
        world.for_all(|quirks| quirks.cannot_fence = true);
        world.mute(original);
        world.pass(100)?;
    }
    world.clone_server(original, copy);
    for sender in 0..HOSTS {
        world.cut[sender][if site.random.chance(70) { original } else { copy }] = true;
    }
    world.pass(site.random.below(400))?;
    world.for_all(|quirks| quirks.cannot_fence = false);
    if world.cut[original].iter().all(|is_cut| *is_cut) || site.random.chance(70) {
        site.switch_off_copy();
    } else {
        // Whichever of the two gets no frames cannot tell that from a disaster.
        site.may_advise_recovery = vec![original, copy];
    }
    Ok(())
}

fn restored(site: &mut Site) -> Played {
    site.wait()?;
    let backups: Vec<_> = (0..HOSTS).map(|host| site.world.backup(host)).collect();
    site.apply(GROUP_LEFT)?;
    let hosts: &[usize] = site.random.pick(&[&[0][..], &[1], &[WITNESS], &[0, 1]]);
    if hosts.len() == 1 {
        site.wanted = GROUP_LEFT;
    } else {
        site.may_advise_recovery = vec![0, 1];
    }
    for host in hosts {
        site.world.restore(*host, backups[*host].clone(), site.world.now + 100);
    }
    Ok(())
}

fn first_node(site: &mut Site) -> Played {
    (1..HOSTS).for_each(|host| site.world.restart(host, FOR_EVER));
    site.wait()
}

/// Nothing that one server sends arrives, and it hears the others.
fn firewall(site: &mut Site) -> Played {
    site.wait()?;
    site.world.mute(site.random.pick(&[0, 1]));
    Ok(())
}

fn failed_stop(site: &mut Site) -> Played {
    site.wait()?;
    site.world.quirks(0).stuck = 1;
    site.world.order(1, |node, group, now| node.order_takeover(Some(group), now));
    Ok(())
}

/// The holder has hung or is destroyed, and no fence device answers.
fn failed_fence(site: &mut Site) -> Played {
    site.wait()?;
    site.world.for_all(|quirks| quirks.cannot_fence = true);
    site.world.restart(0, FOR_EVER);
    site.destroyed.extend(site.random.chance(50).then_some(0));
    Ok(())
}

fn lost_site(site: &mut Site) -> Played {
    site.wait()?;
    let survivor = site.random.pick(&[0, 1]);
    site.destroyed = Settings::of(site.wanted).members().filter(|it| *it != survivor).collect();
    site.destroyed.iter().for_each(|host| site.world.restart(*host, FOR_EVER));
    site.may_advise_recovery = vec![survivor];
    // Its replacement gets the file from an old backup.
    if site.wanted == PAIR {
        site.world.write_file(1 - survivor, GROUP_LEFT);
    }
    Ok(())
}

fn wrong_file(site: &mut Site) -> Played {
    site.wait()?;
    site.world.lose_disk(1, site.random.pick(&[OTHER_SERVICES, GROUP_LEFT]), 0);
    Ok(())
}

fn lost_in_move(site: &mut Site) -> Played {
    site.wait()?;
    (site.wanted, site.may_advise_recovery) = (WITNESS_MOVED, vec![0]);
    (0..2).for_each(|server| site.world.reload(server, WITNESS_MOVED));
    site.world.pass(site.random.below(40))?;
    site.world.lose_disk(1, WITNESS_MOVED, site.world.now + 20);
    Ok(())
}
