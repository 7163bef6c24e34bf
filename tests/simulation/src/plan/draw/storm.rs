//! Seeds that are played as storms.
//!
//! The faults of other seeds pile up, so most of them meet a cluster that serves nobody. A storm
//! meets one that has settled. It has few faults, most of them on one server, and they are taken
//! back in any order. One seed has many storms.

use lifesign_core::group::Guard;

use super::{Card, Draw, LINES, Moment, is_assumed, is_possible};
use crate::coverage::KINDS;
use crate::fault::{Delivery, Edit, Fault, Manner, Order, Trouble};
use crate::plan::Profile;
use crate::random::Random;
use crate::scene::{Holder, Scene};
use crate::world::Setup;

/// Storms have one of these modes more often than other seeds do.
const MODES: [fn(&Setup) -> bool; 8] = [
    |setup| setup.guard == Guard::Stop && !setup.has_watchdog(),
    |setup| setup.guard == Guard::Stop && setup.has_watchdog(),
    |setup| setup.guard == Guard::Fence,
    |setup| setup.fence_delay_ms.is_some(),
    |setup| setup.storage_fence.is_some(),
    |setup| setup.has_quorum_disk,
    |setup| setup.data.is_some(),
    |_| true,
];
/// A profile may have no world with a mode.
const MOST_SETUPS: usize = 200;

/// Kinds that spoil frames. A seed has one of them at most.
const NOISE: [&str; 12] = [
    "loss",
    "burst",
    "delay",
    "reorder",
    "duplicates",
    "damage",
    "replay",
    "hold-back",
    "reflect",
    "flood",
    "swap-links",
    "cut",
];
/// Kinds that take others back, or that nothing takes back.
const LEFT_OUT: [&str; 7] = ["mend", "resume", "enable", "reset-free", "flap", "rekey", "edit"];

/// Kinds that end a holder, one of its processes or its service. Every seed has them.
const USUAL: [&str; 7] =
    ["crash", "kill", "kill-daemon", "kill-executor", "leave", "confirm", "unwell"];

/// Edits that leave a program running which the file has no more.
const OF_SERVICES: [Edit; 4] =
    [Edit::Successor, Edit::QuickSuccessor, Edit::RemoveService, Edit::MoveService];

/// Edits that give to one group what the holder of another has.
const BETWEEN_GROUPS: [Edit; 2] = [Edit::SwapAddresses, Edit::MoveService];

/// What is done to a cluster at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Blow {
    Kind(&'static str),
    Edit,
    Split,
    /// All servers crash.
    PowerCut,
}

/// What the faults of a storm mostly meet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Victim {
    pub(super) server: u8,
    pub(super) group: u8,
}

/// A rule that a server has loaded at its boot. It lets no frame of another server pass.
#[derive(Clone, Debug)]
struct Firewall {
    /// What takes it back.
    remedy: Vec<Fault>,
    /// How many more storms it outlasts.
    storms: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Storms {
    /// What this seed draws from.
    blows: Vec<Blow>,
    /// Whether the commands of all services use their whole timeouts.
    is_late: bool,
    /// The edits that it makes more often than others.
    favourites: Vec<Edit>,
    /// How many in a hundred servers come back behind a firewall.
    walled_percent: u64,
    firewall: Option<Firewall>,
    /// How many more blows the present storm has.
    left: u64,
    /// What takes back each of those that last.
    remedies: Vec<Vec<Fault>>,
    /// Whether the machines have yet to be started that the last storm has left off.
    needs_boots: bool,
}

/// Draws the world of a seed with storms.
pub(super) fn setup(profile: Option<Profile>, random: &mut Random) -> Setup {
    let has_mode = random.pick(&MODES);
    let mut any = || profile.unwrap_or_else(|| Profile::draw(random)).setup(random);
    let found = (0..MOST_SETUPS).map(|_| any()).find(has_mode);
    let mut setup = found.unwrap_or_else(any);
    // What happens during a stop or a fence needs time to happen.
    setup.stop_ms *= random.pick(&[1, 10, 40]);
    setup.fence_us = random.chance(50).then_some(20_000 * setup.heartbeat_ms);
    setup
}

impl Storms {
    pub(super) fn new(setup: &Setup, random: &mut Random) -> Self {
        let fits = |kind: &&str| {
            is_possible(kind, setup) && is_assumed(kind, setup) && !LEFT_OUT.contains(kind)
        };
        let (noise, others): (Vec<_>, Vec<_>) = KINDS
            .into_iter()
            .filter(fits)
            .partition(|kind| NOISE.contains(kind) || LINES.contains(kind));
        let mut blows = vec![Blow::Split; random.pick(&[3, 8])];
        blows.extend(USUAL.into_iter().filter(fits).map(Blow::Kind));
        blows.extend((0..random.pick(&[3, 8])).map(|_| Blow::Kind(random.pick(&others))));
        blows.push(Blow::Kind(random.pick(&noise)));
        blows.extend(random.chance(30).then_some(Blow::PowerCut));
        if is_possible("edit", setup) {
            blows.extend(vec![Blow::Edit; random.pick(&[0, 3, 8])]);
        }
        // These modes rest on what a server has last heard of a silent one.
        let is_pair = setup.fence_delay_ms.is_some();
        if is_pair {
            blows.extend(["confirm", "confirm", "confirm", "crash"].map(Blow::Kind));
        } else if setup.storage_fence.is_some() {
            blows.extend(["leave", "leave", "pause", "pause", "kill"].map(Blow::Kind));
        }
        // Only this guard rests on how long a stop takes.
        let is_timed = setup.guard == Guard::Stop;
        let favourites: &[Edit] = match (is_timed, is_pair) {
            (true, _) => &OF_SERVICES,
            (_, true) => &BETWEEN_GROUPS,
            _ => &Edit::STRUCTURAL,
        };
        Self {
            blows,
            is_late: random.chance(if is_timed { 70 } else { 40 }),
            favourites: (0..2).map(|_| random.pick(favourites)).collect(),
            walled_percent: random.pick(&[0, 20, 60]),
            firewall: None,
            left: 0,
            remedies: Vec::new(),
            needs_boots: false,
        }
    }

    /// Returns what is so from the beginning.
    pub(super) fn first(&self, setup: &Setup) -> Vec<Fault> {
        let late = |host| {
            (0..setup.groups).map(move |group| Fault::Agent { host, group, manner: Manner::Late })
        };
        (0..setup.servers()).filter(|_| self.is_late).flat_map(late).collect()
    }

    /// Returns whether the last storm is over.
    const fn are_calm(&self) -> bool {
        self.left == 0 && self.remedies.is_empty()
    }
}

impl Draw {
    /// Says when the next faults come. Most storms wait until a group is held.
    pub(super) fn moment_in(&mut self, storms: &Storms) -> Moment {
        let (heartbeat, group) = (self.heartbeat(), self.group());
        let promise = self.setup.promise_for(self.setup.promise_ms) * 1000;
        let when =
            |holder, longest, then| Moment::When { group, holder, taker: None, longest, then };
        let begins = storms.are_calm() && !storms.needs_boots;
        match self.random.below(10) {
            0..=7 if begins => {
                let longest = 2 * promise + self.setup.boot_us + 100 * heartbeat;
                when(Holder::Holding, longest, self.random.pick(&[1, 10, 50, 120]) * heartbeat)
            }
            0..=2 => Moment::After(self.random.below(3 * heartbeat)),
            3..=5 => {
                let holder =
                    self.random.pick(&[Holder::Starting, Holder::Starting, Holder::Stopping]);
                when(holder, promise + 10 * heartbeat, self.random.pick(&[0, 1, heartbeat]))
            }
            _ => Moment::After(self.span()),
        }
    }

    /// Chooses what happens next in a storm, or begins one.
    pub(super) fn faults_in(&mut self, storms: &mut Storms, scene: &Scene) -> Vec<Fault> {
        if storms.are_calm() && std::mem::take(&mut storms.needs_boots) {
            let off = self.machines().into_iter().filter(|host| !scene.runs(*host));
            let mut faults: Vec<_> = off.map(|host| Fault::Boot { host }).collect();
            storms.firewall.iter_mut().for_each(|firewall| firewall.storms -= 1);
            let over = storms.firewall.take_if(|firewall| firewall.storms == 0);
            faults.extend(over.into_iter().flat_map(|firewall| firewall.remedy));
            return faults;
        }
        if storms.are_calm() || self.random.chance(25) {
            self.victim = None;
            self.victim = Some(Victim { server: self.server(scene), group: self.group() });
        }
        if storms.are_calm() {
            (storms.left, storms.needs_boots) = (2 + self.random.below(4), true);
        }
        if storms.left == 0 || (!storms.remedies.is_empty() && self.random.chance(30)) {
            let at = self.random.below(storms.remedies.len() as u64);
            let remedy = storms.remedies.swap_remove(usize::try_from(at).unwrap_or(0));
            return self.behind_firewall(storms, remedy);
        }
        storms.left -= 1;
        let blow = self.random.pick(&storms.blows);
        let faults = self.strike(blow, &storms.favourites, scene);
        let manner = if storms.is_late { Manner::Late } else { Manner::Honest };
        let remedy: Vec<_> =
            faults.iter().filter_map(|fault| self.remedy(*fault, manner)).collect();
        storms.remedies.extend((!remedy.is_empty()).then_some(remedy));
        faults
    }

    /// Returns a remedy that leaves the firewall as it is, or boots a server behind a new one.
    fn behind_firewall(&mut self, storms: &mut Storms, mut remedy: Vec<Fault>) -> Vec<Fault> {
        if let Some(firewall) = &storms.firewall {
            remedy.retain(|fault| !firewall.remedy.contains(fault));
        } else if let [Fault::Boot { host: host @ ..16 }] = remedy[..]
            && self.random.chance(storms.walled_percent)
        {
            let cuts = cuts(host, 0..self.setup.servers());
            let mends = cuts.iter().filter_map(|cut| self.remedy(*cut, Manner::Honest)).collect();
            storms.firewall = Some(Firewall { remedy: mends, storms: 2 + self.random.below(4) });
            remedy.splice(..0, cuts);
        }
        remedy
    }

    fn machines(&self) -> Vec<u8> {
        let witnesses = self.setup.witnesses + self.setup.spare_witnesses;
        (0..self.setup.servers()).chain(16..16 + witnesses).collect()
    }

    fn strike(&mut self, blow: Blow, favourites: &[Edit], scene: &Scene) -> Vec<Fault> {
        match blow {
            Blow::Split => self.split(scene),
            Blow::PowerCut => (0..self.setup.nodes).map(|host| Fault::Crash { host }).collect(),
            Blow::Edit => {
                // Most keys decide nothing about who runs what.
                let (group, edit) = (self.group(), self.random.pick(favourites));
                let is_favourite = self.random.chance(40) && self.can_make(group, edit);
                let card = match self.any_edit() {
                    _ if is_favourite => Card::Edit { group, edit },
                    Card::Edit { edit: Edit::Key(_), .. } => self.any_edit(),
                    card => card,
                };
                vec![self.play(card, scene)]
            }
            Blow::Kind(kind) => match self.make(kind, scene) {
                Fault::Agent { host, manner, .. } if self.random.chance(50) => {
                    (0..self.setup.groups)
                        .map(|group| Fault::Agent { host, group, manner })
                        .collect()
                }
                // A service that hangs neither answers nor stops.
                fault @ Fault::Order { host, order: Order::Unwell, .. }
                    if is_assumed("fail-stop", &self.setup) && self.random.chance(50) =>
                {
                    let stuck = |group| Fault::Agent { host, group, manner: Manner::FailStop };
                    (0..self.setup.groups).map(stuck).chain([fault]).collect()
                }
                fault => vec![fault],
            },
        }
    }

    /// Parts a machine from all others, from the other servers, or from some.
    fn split(&mut self, scene: &Scene) -> Vec<Fault> {
        let (host, mut others) = (self.host(scene), self.machines());
        match self.random.below(4) {
            0 => others.retain(|other| *other < 16),
            1 => others.retain(|_| self.random.chance(50)),
            _ => {}
        }
        let mut faults = cuts(host, others);
        let lines = (0..self.setup.nodes).filter(|_| self.setup.wiring.is_some());
        let lines = lines.filter(|line| self.random.chance(if *line == host { 80 } else { 30 }));
        faults.extend(lines.map(|line| Fault::CutLine { line, way: None }));
        // The fence devices of a pair may be behind the same switch.
        let hides_fences = self.setup.fence_delay_ms.is_some() && self.random.chance(40);
        faults.extend(hides_fences.then_some(Fault::ResetStuck { stuck: true }));
        faults
    }

    /// Returns what takes a fault back, unless it ends by itself or is to stay. Commands usually
    /// have this `manner`.
    fn remedy(&mut self, fault: Fault, manner: Manner) -> Option<Fault> {
        Some(match fault {
            Fault::Cut { from, to, link } => Fault::Mend { from, to, link },
            Fault::CutLine { line, .. } => Fault::MendLine { line },
            Fault::Kill { host }
            | Fault::Crash { host }
            | Fault::Order { host, order: Order::Leave, .. } => Fault::Boot { host },
            Fault::KillHelper { host, .. } => Fault::KillDaemon { host },
            Fault::Agent { host, group, .. } => Fault::Agent { host, group, manner },
            Fault::Replica { host, .. } => Fault::Replica { host, trouble: Trouble::None },
            Fault::Storage { host, .. } => Fault::Storage { host, is_refused: false, delay: 0 },
            Fault::SaveSlow { host, .. } => Fault::SaveSlow { host, span: 0 },
            Fault::ResetStuck { .. } => Fault::ResetStuck { stuck: false },
            Fault::Order { host, group, order } => {
                Fault::Order { host, group, order: opposite(order)? }
            }
            Fault::Edit { host, group, edit, .. } if self.random.chance(85) => {
                let first = Edit::Guard(self.setup.guard);
                let edit = if matches!(edit, Edit::Guard(_)) { first } else { edit };
                Fault::Edit { host, group, edit, delivery: Delivery::ReloadedOnAll }
            }
            _ if NOISE.contains(&fault.kind()) || LINES.contains(&fault.kind()) => Fault::Heal,
            _ => return None,
        })
    }
}

/// Returns what parts a machine from `others` on all networks.
fn cuts(host: u8, others: impl IntoIterator<Item = u8>) -> Vec<Fault> {
    let cut = |from, to| Fault::Cut { from, to, link: None };
    let others = others.into_iter().filter(|other| *other != host);
    others.flat_map(|other| [cut(host, other), cut(other, host)]).collect()
}

const fn opposite(order: Order) -> Option<Order> {
    match order {
        Order::Standby => Some(Order::Takeover),
        Order::Unable => Some(Order::Able),
        Order::Unready => Some(Order::Ready),
        Order::Maintain(_) | Order::ByHand => Some(Order::Resume),
        Order::Disable => Some(Order::Enable),
        _ => None,
    }
}
