//! What a seed is played with: spans, servers, witnesses and lines.

use lifesign_core::group::{Failback, Guard};
use lifesign_core::time::Duration;

use crate::random::Random;
use crate::world::{MEMBERS, Replication, Setup, StorageFence, Wiring};

/// Spans that fit together.
///
/// | profile | heartbeat | dead | promise |
/// |---|---|---|---|
/// | `fast` | 5 ms | 22 ms | 25 ms |
/// | `standard` | 100 ms | 700 ms | 1 s |
/// | `slow` | 1 s | 8 s | 12 s |
/// | `serial` | 25 ms | 110 ms | 125 ms |
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Profile {
    /// Failover in tens of milliseconds.
    Fast,
    /// Failover in about a second.
    Standard,
    /// Failover in about ten seconds.
    Slow,
    /// What serial lines can carry; every world of it has some.
    Serial,
}

impl Profile {
    /// Every profile.
    pub const ALL: [Self; 4] = [Self::Fast, Self::Standard, Self::Slow, Self::Serial];

    /// Returns the word for it.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Standard => "standard",
            Self::Slow => "slow",
            Self::Serial => "serial",
        }
    }

    /// Returns the profile of this word.
    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|profile| profile.word() == word)
    }

    /// Draws a profile; two in seven have serial lines.
    pub(super) fn draw(random: &mut Random) -> Self {
        random.pick(&[
            Self::Fast,
            Self::Fast,
            Self::Fast,
            Self::Serial,
            Self::Serial,
            Self::Standard,
            Self::Standard,
        ])
    }

    /// Draws what a world is made of.
    pub(super) fn setup(self, random: &mut Random) -> Setup {
        let setup = match self {
            Self::Serial => wired(random),
            Self::Fast | Self::Standard | Self::Slow => {
                let (nodes, witnesses) = random.pick(&SHAPES);
                let guard = random.pick(&[Guard::Address, Guard::Address, Guard::Stop]);
                Setup { links: random.pick(&[1, 2]), guard, ..self.spans(nodes, witnesses) }
            }
        };
        let heartbeat = setup.heartbeat_ms * 1000;
        let failback = random.chance(30).then(|| Duration::from_micros(20 * heartbeat));
        let groups = random.pick(&[1, 1, 2, 3]);
        // Drawn beside the rest, so that seeds mean the same otherwise.
        let (with, apart) = places(groups, &mut random.clone());
        let setup = Setup {
            groups,
            with,
            apart,
            failback: failback.map_or(Failback::Off, Failback::After),
            start_us: random.pick(&[1, heartbeat / 50, heartbeat, heartbeat]),
            ..setup
        };
        with_modes(setup, &mut Random::new(random.clone().bits()))
    }

    fn spans(self, nodes: u8, witnesses: u8) -> Setup {
        match self {
            Self::Fast | Self::Serial => Setup::fast(nodes, witnesses),
            Self::Standard => Setup::standard(nodes, witnesses),
            Self::Slow => Setup {
                heartbeat_ms: 1000,
                dead_ms: 8000,
                promise_ms: 12_000,
                stop_ms: 2000,
                ..Setup::fast(nodes, witnesses)
            },
        }
    }
}

/// Draws each further mode by itself, as far as a file can have it beside those before it.
fn with_modes(mut setup: Setup, random: &mut Random) -> Setup {
    draw_fences(&mut setup, random);
    setup.has_agreement = random.chance(75);
    draw_voters(&mut setup, random);
    draw_services(&mut setup, random);
    setup.weight = (setup.links > 0 && random.chance(15)).then_some(10);
    setup.requires_ready = setup.weight.is_none() && random.chance(15);
    setup.action_us = random.chance(15).then_some(setup.start_us);
    draw_rare_pairs(&mut setup, &mut Random::new(random.clone().bits()));
    setup
}

/// Adds modes to worlds in which few people have them.
fn draw_rare_pairs(setup: &mut Setup, random: &mut Random) {
    let is_plain =
        !(setup.is_bare || setup.has_replicas || setup.has_everywhere) && setup.data.is_none();
    if is_plain && !setup.with.is_empty() {
        setup.has_everywhere = random.chance(10);
    } else if is_plain
        && setup.guard == Guard::Address
        && setup.links > 0
        && !setup.delegates_starts
    {
        setup.has_replicas = random.chance(4);
    }
    // The readers' place depends on their primary, so only a third group can have a relation.
    if setup.has_readers && setup.groups > 2 && random.chance(60) {
        if random.chance(50) { &mut setup.with } else { &mut setup.apart }.push((2, 0));
    }
    let has_spare = setup.spare_servers + setup.spare_witnesses > 0;
    if setup.nodes == 2 && setup.heartbeat_ms >= 100 && !has_spare && random.chance(10) {
        setup.wiring = Some(Wiring::NullModem);
    }
}

fn draw_fences(setup: &mut Setup, random: &mut Random) {
    setup.has_fence_agents = random.chance(if setup.wiring.is_none() { 40 } else { 15 });
    if setup.has_fence_agents && random.chance(80) {
        setup.guard = Guard::Fence;
    }
    let storage = random.pick(&[StorageFence::Alone, StorageFence::AfterPower]);
    let can_be_storage = setup.has_fence_agents && setup.guard == Guard::Fence;
    setup.storage_fence = (can_be_storage && random.chance(30)).then_some(storage);
    setup.fences_if_stuck = setup.guard == Guard::Fence && random.chance(50);
    setup.watchdog = Some(random.chance(if setup.guard == Guard::Stop { 50 } else { 25 }));
}

fn draw_voters(setup: &mut Setup, random: &mut Random) {
    let has_dongle = setup.wiring == Some(Wiring::Dongle);
    let is_pair = setup.nodes == 2 && !has_dongle;
    let has_power_fences = setup.has_fence_agents && setup.storage_fence.is_none();
    if is_pair && has_power_fences && setup.guard == Guard::Fence && random.chance(50) {
        (setup.witnesses, setup.fence_delay_ms) = (0, Some(10 * setup.heartbeat_ms));
    } else if is_pair && setup.dead_ms >= 300 && setup.has_agreement && random.chance(60) {
        (setup.witnesses, setup.has_quorum_disk) = (0, true);
    }
    // Two spare machines could begin a cluster of their own, and cables do not move.
    if setup.has_agreement && setup.wiring.is_none() && random.chance(40) {
        if setup.witnesses == 1 && random.chance(30) {
            setup.spare_witnesses = 1;
        } else if usize::from(setup.nodes + setup.witnesses) < MEMBERS {
            setup.spare_servers = 1;
        }
    }
}

fn draw_services(setup: &mut Setup, random: &mut Random) {
    use Replication::{Asynchronous, Scored, Synchronous};
    let is_guarded = setup.guard != Guard::Address;
    setup.is_bare = !is_guarded && random.chance(15);
    // Notes on replicas need a network, and each replica has its own disk.
    let can_replicate = !setup.is_bare && setup.links > 0 && setup.storage_fence.is_none()
        // No floor survives where each node is a quorum.
        && setup.fence_delay_ms.is_none();
    let mode = random.pick(&[Synchronous, Synchronous, Asynchronous, Scored]);
    let has_data = can_replicate && setup.has_agreement && setup.leader_of(0).is_none();
    setup.data = (has_data && random.chance(35)).then_some(mode);
    setup.has_replicas = can_replicate
        && setup.data.is_none()
        && is_guarded
        && setup.with.is_empty()
        && random.chance(20);
    let is_placed = !(setup.with.is_empty() && setup.apart.is_empty());
    setup.has_remote = setup.data.is_some() && random.chance(25);
    setup.has_readers = setup.data.is_some() && setup.groups > 1 && !is_placed && random.chance(60);
    setup.has_agents = random.chance(30);
    // Without a watchdog, nothing ends a start that was handed on.
    let is_unwatched = setup.guard == Guard::Stop && !setup.has_watchdog();
    setup.delegates_starts = random.chance(25) && !is_unwatched && !setup.has_replicas;
    let is_promoted = setup.has_replicas || setup.data.is_some();
    setup.has_everywhere = random.chance(20) && setup.with.is_empty() && !is_promoted;
}

/// How many servers and witnesses, with the usual shapes more often.
const SHAPES: [(u8, u8); 7] = [(2, 1), (2, 1), (2, 3), (3, 0), (3, 0), (4, 1), (5, 0)];

/// Pairs of groups: one whose place depends on the other, and that other one.
type Pairs = &'static [(u8, u8)];
/// Which group follows which, and which makes way for which.
type Relations = (Vec<(u8, u8)>, Vec<(u8, u8)>);

/// Draws who is where others are, such that two servers have room for everybody.
fn places(groups: u8, random: &mut Random) -> Relations {
    const TWO: [(Pairs, Pairs); 4] =
        [(&[(1, 0)], &[]), (&[(0, 1)], &[]), (&[], &[(1, 0)]), (&[], &[(0, 1)])];
    const THREE: [(Pairs, Pairs); 8] = [
        (&[(1, 0), (2, 1)], &[]),
        (&[(0, 2), (1, 2)], &[]),
        (&[(2, 0)], &[(1, 0)]),
        (&[(1, 0)], &[(2, 0)]),
        (&[(2, 1)], &[(1, 0)]),
        (&[(0, 2)], &[(2, 1)]),
        (&[(2, 1)], &[(0, 1), (0, 2)]),
        (&[], &[(1, 0), (2, 0)]),
    ];
    let (with, apart) = match groups {
        2 if random.chance(50) => random.pick(&TWO),
        3 if random.chance(60) => random.pick(&THREE),
        _ => return (Vec::new(), Vec::new()),
    };
    (with.to_vec(), apart.to_vec())
}

fn wired(random: &mut Random) -> Setup {
    use Wiring::{Dongle, NullModem, Ring};
    let shapes = [
        (2, 1, Dongle),
        (2, 1, Dongle),
        (3, 1, Dongle),
        (3, 0, Ring),
        (4, 1, Ring),
        (2, 1, NullModem),
    ];
    let (nodes, witnesses, wiring) = random.pick(&shapes);
    let is_dongle = wiring == Dongle;
    let guards = [Guard::Address, Guard::Stop, Guard::Fence, Guard::Fence];
    Setup {
        links: if is_dongle { random.pick(&[0, 1, 2]) } else { 1 },
        guard: random.pick(if is_dongle { &guards } else { &guards[..2] }),
        // One in five has a line that cannot carry all that is said.
        baud: random.pick(&[57_600, 460_800, 460_800, 460_800, 1_000_000]),
        witness_error: random.pick(&[10_000, 30_000]),
        ..Setup::wired(nodes, witnesses, wiring)
    }
}
