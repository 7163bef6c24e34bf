//! How a seed becomes faults: which kinds are switched on, when the next one comes, and which.

mod storm;

use std::collections::BTreeMap;

use lifesign_core::group::Guard;

use self::storm::{Storms, Victim};
use super::Profile;
use crate::coverage::KINDS;
use crate::fault::{
    Delivery, Edit, Fault, Helper, Key, Keys, Manner, Order, Rubbish, Step, Trouble,
};
use crate::random::Random;
use crate::scene::{Holder, Scene, Taker};
use crate::world::{Micros, Setup, can_edit, can_write};

/// Returns whether faults of this kind stay within what is assumed of `setup`.
fn is_assumed(kind: &str, setup: &Setup) -> bool {
    match kind {
        "lose-state" | "tear-state" | "reconfigure" | "lie-started" => false,
        // Whoever is fenced may stand still for as long as it likes.
        "suspend" => setup.guard == Guard::Fence,
        "lie-stopped" => setup.guard == Guard::Address,
        "kill" | "pause" | "stall" | "freeze" | "stall-helper" | "kill-supervisor" | "hang"
        | "fail-stop" | "slow" => setup.guard != Guard::Stop || setup.has_watchdog(),
        _ => true,
    }
}

/// Returns whether faults of this kind can happen in `setup`.
pub(crate) fn is_possible(kind: &str, setup: &Setup) -> bool {
    match kind {
        "reset-stuck" | "reset-free" => setup.wiring.is_some() || setup.has_fence_agents,
        "reconfigure" | "promises" => !setup.has_agreement,
        // Serial lines carry no texts.
        "edit" => setup.has_agreement && setup.links > 0,
        "replica" | "reinit" => setup.data.is_some(),
        "storage" => setup.storage_fence.is_some(),
        "disk-path" => setup.has_quorum_disk,
        "rekey" => setup.spare_witnesses == 0,
        "kill-feeder" => setup.has_watchdog(),
        "confirm" => setup.guard == Guard::Fence,
        "by-hand" => setup.guard != Guard::Address,
        _ => setup.wiring.is_some() || !LINES.contains(&kind),
    }
}

/// Kinds for serial lines.
const LINES: [&str; 9] = [
    "cut-networks",
    "swap-classes",
    "cut-line",
    "stick-line",
    "noise",
    "mend-line",
    "bytes",
    "stranger",
    "replay-request",
];

/// When the next fault comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// After this long.
    After(Micros),
    /// Some time after a group's holder does this, and its taker that if it is said,
    /// or after the longest wait.
    When { group: u8, holder: Holder, taker: Option<Taker>, longest: Micros, then: Micros },
}

/// Chooses faults.
#[derive(Clone, Debug)]
pub(crate) struct Draw {
    random: Random,
    kinds: Vec<&'static str>,
    setup: Setup,
    /// Whether faults may go beyond what is assumed.
    is_beyond: bool,
    keys: BTreeMap<u8, Keys>,
    steps: u64,
    /// What is played first, from the end, in a run that plays each of its kinds.
    deck: Vec<Card>,
    has_deck: bool,
    /// They take the place of the kinds and the deck.
    storms: Option<Storms>,
    victim: Option<Victim>,
}

/// A fault that is still to be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Card {
    Kind(&'static str),
    Edit { group: u8, edit: Edit },
}

/// Returns whether an edit stays within what the world can judge.
fn is_judged(edit: Edit, setup: &Setup) -> bool {
    match edit {
        // Its mounts are safe by the guard `fence` alone.
        Edit::Guard(_) if setup.storage_fence.is_some() => false,
        Edit::Guard(Guard::Fence) => setup.has_fence_agents || setup.guard == Guard::Fence,
        Edit::RemoveNode => setup.wiring.is_none(),
        _ => true,
    }
}

/// Returns whether a seed is played as [storms](storm).
fn is_stormy(seed: u64) -> bool {
    Random::new(seed ^ 0x73_746f_726d).chance(40)
}

impl Draw {
    fn begin(seed: u64, profile: Option<Profile>) -> (Setup, Random) {
        // The world has the seed itself; what is drawn here must not depend on it.
        let mut random = Random::new(seed ^ 0x706c_616e);
        if is_stormy(seed) {
            return (storm::setup(profile, &mut random), random);
        }
        let drawn = Profile::draw(&mut random);
        (profile.unwrap_or(drawn).setup(&mut random), random)
    }

    /// Returns what the world of a seed is made of.
    pub(crate) fn setup_of(seed: u64) -> Setup {
        Self::begin(seed, None).0
    }

    /// Draws what a seed is played with.
    pub(crate) fn new(seed: u64, profile: Option<Profile>) -> Self {
        let (setup, mut random) = Self::begin(seed, profile);
        let is_beyond = random.chance(7);
        let percent = random.pick(&[0, 10, 25, 25, 50, 80]);
        let fits =
            |kind: &&str| is_possible(kind, &setup) && (is_beyond || is_assumed(kind, &setup));
        let mut kinds: Vec<&'static str> = KINDS.into_iter().filter(fits).collect();
        kinds.retain(|kind| {
            // Who breaks something may also mend it.
            let mends = matches!(*kind, "mend" | "mend-line" | "boot") && percent > 0;
            let beyond = is_beyond && !is_assumed(kind, &setup);
            mends || random.chance(if beyond { 50 } else { percent })
        });
        // Edits are of many kinds, so they are drawn as often as several faults together.
        if is_possible("edit", &setup) && random.chance(50) {
            kinds.extend(vec!["edit"; kinds.len() / 3 + 1]);
        }
        let steps = random.pick(&[4, 12, 30, 60]);
        let possible = KINDS.into_iter().filter(|kind| fits(kind)).collect();
        let mut draw = Self {
            random,
            kinds,
            setup,
            is_beyond,
            keys: BTreeMap::new(),
            steps,
            deck: Vec::new(),
            has_deck: false,
            storms: None,
            victim: None,
        };
        if is_stormy(seed) {
            draw.storms = Some(Storms::new(&draw.setup, &mut draw.random));
            (draw.is_beyond, draw.steps) = (false, draw.random.pick(&[40, 150, 300]));
        } else if draw.random.chance(8) {
            draw.shuffle(possible);
        }
        draw
    }

    /// Has each of these kinds played once, among edits and with machines that boot again.
    fn shuffle(&mut self, kinds: Vec<&'static str>) {
        let edits = if kinds.contains(&"edit") { 12 } else { 0 };
        let mut cards: Vec<Card> = kinds.into_iter().map(Card::Kind).collect();
        cards.extend([Card::Kind("boot"); 10]);
        cards.extend((0..edits).map(|_| self.any_edit()));
        while !cards.is_empty() {
            let at = usize::try_from(self.random.below(cards.len() as u64)).unwrap_or(0);
            self.deck.push(cards.swap_remove(at));
        }
        (self.steps, self.has_deck) = (self.deck.len() as u64, true);
    }

    /// Returns what it is certain to play.
    pub(crate) fn deck(&self) -> &[Card] {
        &self.deck
    }

    pub(crate) const fn setup(&self) -> &Setup {
        &self.setup
    }

    /// Returns how many faults there are, or how many moments pass without one.
    pub(super) const fn steps(&self) -> u64 {
        self.steps
    }

    /// Returns what breaks before the first draw: an attacker has to have listened.
    pub(super) fn first(&self) -> Vec<Fault> {
        let listens = ["replay", "swap-classes"].iter().any(|kind| self.kinds.contains(kind));
        let mut faults = Vec::from_iter(listens.then_some(Fault::Record { on: true }));
        faults.extend(self.storms.iter().flat_map(|storms| storms.first(&self.setup)));
        faults
    }

    /// Returns how long nobody looks while a moment is waited for, for `longest` at most.
    pub(super) fn glance(&self, longest: Micros) -> Micros {
        if longest > 60 * self.heartbeat() { self.heartbeat() } else { self.heartbeat() / 50 }
    }

    /// Returns how long the last faults last.
    pub(super) fn rest(&mut self) -> Micros {
        self.random.below(20 * self.heartbeat())
    }

    const fn heartbeat(&self) -> Micros {
        self.setup.heartbeat_ms * 1000
    }

    /// Returns a span that means something here, or nearly so.
    fn span(&mut self) -> Micros {
        let (setup, heartbeat) = (&self.setup, self.heartbeat());
        let (dead, promise) = (setup.dead_ms * 1000, setup.promise_for(setup.promise_ms) * 1000);
        let spans = [
            heartbeat,
            dead,
            setup.authority().as_micros(),
            promise,
            promise + dead,
            15 * heartbeat,
            40 * heartbeat,
            setup.start_us,
            setup.stop_ms * 1000,
        ];
        let span = self.random.pick(&spans);
        match self.random.below(4) {
            0 => span,
            1 => span.saturating_sub(self.random.below(heartbeat / 8 + 1)),
            2 => span + self.random.below(heartbeat / 8 + 1),
            _ => self.random.below(2 * span + 1),
        }
    }

    /// Says when the next fault comes.
    pub(super) fn moment(&mut self) -> Moment {
        if let Some(storms) = self.storms.take() {
            let moment = self.moment_in(&storms);
            self.storms = Some(storms);
            return moment;
        }
        let heartbeat = self.heartbeat();
        match self.random.below(10) {
            0 => Moment::After(self.random.below(3)),
            1..=3 => Moment::After(self.random.below(8 * heartbeat)),
            4 | 5 => Moment::After(self.span()),
            _ => Moment::When {
                group: self.group(),
                holder: self.random.pick(&Holder::ALL),
                taker: Some(self.random.pick(&[
                    Taker::Off,
                    Taker::Idle,
                    Taker::Claiming,
                    Taker::Claiming,
                ])),
                longest: self.random.pick(&[4, 10, 60]) * heartbeat,
                then: self.random.pick(&[0, 0, 1, heartbeat / 10, heartbeat]),
            },
        }
    }

    fn group(&mut self) -> u8 {
        match self.victim {
            Some(victim) if self.random.chance(60) => victim.group,
            _ => self.percent(self.setup.groups.into()),
        }
    }

    /// Chooses a host: often the one that has a group, or the one that is nearest to taking it.
    fn host(&mut self, scene: &Scene) -> u8 {
        if let Some(victim) = self.victim.filter(|_| self.random.chance(50)) {
            return victim.server;
        }
        let group = self.group();
        let server = u8::try_from(self.random.below(self.setup.nodes.into())).unwrap_or(0);
        let witness =
            16 + u8::try_from(self.random.below(self.setup.witnesses.into())).unwrap_or(0);
        match self.random.below(10) {
            0..=3 => scene.holder(group).unwrap_or(server),
            4 | 5 => scene.taker(group).unwrap_or(server),
            6 | 7 if self.setup.witnesses > 0 => witness,
            _ => server,
        }
    }

    fn server(&mut self, scene: &Scene) -> u8 {
        let host = self.host(scene);
        if host < 16 { host } else { scene.holder(0).unwrap_or(0) }
    }

    /// Returns whether the end of a fault comes in its place. In a deck or a storm none does.
    fn takes_back(&mut self, percent: u64) -> bool {
        self.random.chance(percent) && !self.has_deck && self.victim.is_none()
    }

    fn pick(&mut self) -> u32 {
        u32::try_from(self.random.bits() >> 32).unwrap_or(0)
    }

    fn percent(&mut self, end: u64) -> u8 {
        u8::try_from(self.random.below(end)).unwrap_or(0)
    }

    /// Chooses the faults of the next moment.
    pub(super) fn faults(&mut self, scene: &Scene) -> Vec<Fault> {
        if let Some(mut storms) = self.storms.take() {
            let faults = self.faults_in(&mut storms, scene);
            self.storms = Some(storms);
            return faults;
        }
        let any = |draw: &mut Self| (!draw.kinds.is_empty()).then(|| draw.random.pick(&draw.kinds));
        let card = self.deck.pop().or_else(|| any(self).map(Card::Kind));
        card.map(|card| self.play(card, scene)).into_iter().collect()
    }

    fn play(&mut self, card: Card, scene: &Scene) -> Fault {
        let card = if card == Card::Kind("edit") { self.any_edit() } else { card };
        match card {
            Card::Kind(kind) => self.make(kind, scene),
            Card::Edit { group, edit } => self.deliver(group, edit, scene),
        }
    }

    /// Makes a fault of this kind.
    pub(super) fn make(&mut self, kind: &str, scene: &Scene) -> Fault {
        let heartbeat = self.heartbeat();
        match kind {
            "loss" => Fault::Loss { percent: self.percent(60) },
            "burst" => Fault::Burst {
                enter: self.random.pick(&[0, 20, 100, 500]),
                leave: self.random.pick(&[100, 500, 2000]),
                percent: self.random.pick(&[50, 90, 100]),
            },
            "delay" => Fault::Delay {
                delay: self.random.pick(&[50, heartbeat / 4, 3 * heartbeat]),
                jitter: self.random.pick(&[100, heartbeat / 2, 4 * heartbeat, 20 * heartbeat]),
            },
            "reorder" => Fault::Reorder { percent: self.percent(50), span: self.span() },
            "duplicates" => Fault::Duplicates { percent: self.percent(50) },
            "damage" => {
                Fault::Damage { percent: self.percent(60), checksum_right: self.random.chance(70) }
            }
            "swap-links" => Fault::SwapLinks { one: 0, other: 1 },
            "cut-networks" => Fault::CutNetworks,
            "cut" | "mend" => self.cut(kind == "mend", scene),
            "replay" | "hold-back" | "reflect" | "flood" | "swap-classes" => {
                self.attack(kind, scene)
            }
            "hang" | "fail-start" | "fail-stop" | "lie-started" | "lie-stopped" | "slow"
            | "late" => self.agent(kind, scene),
            "standby" | "takeover" | "leave" | "failed" | "unable" | "unready" | "maintain"
            | "unwell" | "restart" | "reinit" | "resume" | "disable" | "enable" | "move"
            | "confirm" | "by-hand" => self.order(kind, scene),
            "cut-line" | "stick-line" | "noise" | "mend-line" | "bytes" | "stranger"
            | "replay-request" | "reset-stuck" | "reset-free" => self.line(kind, scene),
            "replica" | "storage" | "disk-path" => self.hit_data(kind, scene),
            "kill-daemon" | "kill-executor" | "kill-supervisor" | "kill-feeder"
            | "stall-helper" => self.hit_process(kind, scene),
            _ => self.hit(kind, scene),
        }
    }

    fn cut(&mut self, mends: bool, scene: &Scene) -> Fault {
        let (from, mut to) = (self.host(scene), self.host(scene));
        if from == to {
            to = if from == 0 { 1 } else { 0 };
        }
        let links: &[_] = if self.setup.links > 1 { &[None, Some(0), Some(1)] } else { &[None] };
        let link = self.random.pick(links);
        if mends { Fault::Mend { from, to, link } } else { Fault::Cut { from, to, link } }
    }

    fn hit(&mut self, kind: &str, scene: &Scene) -> Fault {
        let host = self.host(scene);
        let span = self.span();
        match kind {
            "kill" => Fault::Kill { host },
            "crash" => Fault::Crash { host },
            "crash-in" => Fault::CrashIn {
                host,
                step: self.random.pick(&[
                    Step::Authority,
                    Step::Frames,
                    Step::Decision,
                    Step::Events,
                    Step::OneFrame,
                ]),
                boot: self.random.chance(70).then_some(span),
            },
            "pause" => Fault::Pause { host, span },
            "stall" => {
                Fault::Stall { host: self.server(scene), effects: self.percent(30).into(), span }
            }
            "flap" => {
                let group = self.group();
                Fault::Flap { host: self.server(scene), group, span: span.max(self.heartbeat()) }
            }
            "freeze" => Fault::Freeze { host, span },
            "suspend" => Fault::Suspend { host, span },
            "clock-rate" => Fault::ClockRate { host, error_ppm: self.clock_error(host) },
            "lose-state" => Fault::LoseState { host },
            "tear-state" => Fault::TearState { host },
            "save-fails" => Fault::SaveFails { host, span },
            "save-slow" => Fault::SaveSlow { host, span: self.random.pick(&[0, 100, span]) },
            "reconfigure" => Fault::Reconfigure {
                host: self.server(scene),
                digest: self.random.pick(&[1, 2]),
                promise_ms: self.setup.promise_ms,
            },
            "promises" => Fault::Promises {
                host,
                promise_ms: self.setup.promise_ms * self.random.pick(&[1, 1, 2, 5]),
            },
            "rekey" => self.rekey(host),
            _ => Fault::Boot { host },
        }
    }

    fn hit_process(&mut self, kind: &str, scene: &Scene) -> Fault {
        let host = self.server(scene);
        match kind {
            "kill-daemon" => Fault::KillDaemon { host },
            "kill-executor" => Fault::KillHelper { host, helper: Helper::Executor },
            "kill-supervisor" => Fault::KillHelper { host, helper: Helper::Supervisor },
            "kill-feeder" => Fault::KillHelper { host, helper: Helper::Feeder },
            _ => {
                let helper =
                    self.random.pick(&[Helper::Executor, Helper::Supervisor, Helper::Feeder]);
                Fault::StallHelper { host, helper, span: self.span() }
            }
        }
    }

    fn hit_data(&mut self, kind: &str, scene: &Scene) -> Fault {
        let (host, ticks) = (self.server(scene), self.random.pick(&[0, 1, 5, 20, 100]));
        let troubles = [
            Trouble::None,
            Trouble::Stalled,
            Trouble::Stalled,
            Trouble::Lagging(ticks),
            Trouble::RefusesPromotion,
            Trouble::CannotFollow,
        ];
        match kind {
            "replica" => Fault::Replica { host, trouble: self.random.pick(&troubles) },
            "storage" => Fault::Storage { host, is_refused: self.random.chance(30), delay: ticks },
            _ => Fault::DiskPath { host, pick: self.pick() },
        }
    }

    /// Chooses an edit that the first file allows. Half of them do more than to change one key.
    fn any_edit(&mut self) -> Card {
        let (keys, group): (Vec<Edit>, u8) = (Key::all().map(Edit::Key).collect(), self.group());
        let members = [Edit::AddNode, Edit::RemoveNode, Edit::ReplaceNode, Edit::MoveWitness];
        let has_spare = self.setup.spare_servers + self.setup.spare_witnesses > 0;
        assert!(can_write(&self.setup), "no file can say {:?}", self.setup);
        loop {
            let edit = match self.random.below(if has_spare { 5 } else { 4 }) {
                0 | 1 => self.random.pick(&keys),
                2 | 3 => self.random.pick(&Edit::STRUCTURAL),
                _ => self.random.pick(&members),
            };
            if self.can_make(group, edit) {
                return Card::Edit { group, edit };
            }
        }
    }

    fn can_make(&self, group: u8, edit: Edit) -> bool {
        is_judged(edit, &self.setup) && can_edit(&self.setup, group, edit)
    }

    fn deliver(&mut self, group: u8, edit: Edit, scene: &Scene) -> Fault {
        let deliveries = [
            Delivery::Saved,
            Delivery::Reloaded,
            Delivery::ReloadedOnAll,
            Delivery::ReloadedOnAll,
            Delivery::Applied,
        ];
        Fault::Edit {
            host: self.server(scene),
            group,
            edit,
            delivery: self.random.pick(&deliveries),
        }
    }

    fn clock_error(&mut self, host: u8) -> i32 {
        let assumed = if host < 16 { self.setup.clock_error } else { self.setup.witness_error };
        let assumed = i32::try_from(assumed).unwrap_or(0);
        let beyond = [-300_000, -3 * assumed, 3 * assumed, 300_000];
        let within = [-assumed, -assumed / 2, 0, assumed];
        let error = self.random.pick(&within);
        if self.is_beyond { self.random.pick(&beyond) } else { error }
    }

    /// The next step of a rotation for this host, if all others are near enough; otherwise it is
    /// for the host that is furthest behind.
    fn rekey(&mut self, host: u8) -> Fault {
        const ORDER: [Keys; 4] = [Keys::Old, Keys::BothOldSigns, Keys::BothNewSigns, Keys::New];
        let hosts = (0..self.setup.nodes).chain((0..self.setup.witnesses).map(|it| 16 + it));
        let behind =
            |keys: Option<&Keys>| ORDER.iter().position(|it| keys == Some(it)).unwrap_or_default();
        let last = hosts.min_by_key(|it| behind(self.keys.get(it))).unwrap_or(host);
        let (least, own) = (behind(self.keys.get(&last)), behind(self.keys.get(&host)));
        let host = if own > least { last } else { host };
        let next = ORDER[(behind(self.keys.get(&host)) + 1).min(3)];
        self.keys.insert(host, next);
        Fault::Rekey { host, keys: next }
    }

    fn attack(&mut self, kind: &str, scene: &Scene) -> Fault {
        let (from, mut to) = (self.host(scene), self.host(scene));
        if from == to {
            to = if from == 0 { 1 } else { 0 };
        }
        let (count, pick) = (self.random.pick(&[1, 10, 100]), self.pick());
        match kind {
            "replay" => Fault::Replay { count, to: self.random.chance(20).then_some(to), pick },
            "hold-back" => Fault::HoldBack { from, to, span: self.span() },
            "reflect" => Fault::Reflect { host: from, span: self.span() },
            "swap-classes" => Fault::SwapClasses { to: self.server(scene), count, pick },
            _ => Fault::Flood {
                to,
                count,
                rubbish: self.random.pick(&[
                    Rubbish::Bytes,
                    Rubbish::Forged,
                    Rubbish::WrongKey,
                    Rubbish::OtherCluster,
                ]),
                pick,
            },
        }
    }

    fn agent(&mut self, kind: &str, scene: &Scene) -> Fault {
        let manner = match kind {
            _ if self.takes_back(30) => Manner::Honest,
            "hang" => Manner::Hang,
            "fail-start" => Manner::FailStart,
            "fail-stop" => Manner::FailStop,
            "late" => Manner::Late,
            "lie-started" => Manner::LieStarted,
            "lie-stopped" => Manner::LieStopped,
            _ => Manner::Slow(self.span()),
        };
        let group = self.group();
        Fault::Agent { host: self.server(scene), group, manner }
    }

    fn order(&mut self, kind: &str, scene: &Scene) -> Fault {
        let group = self.group();
        let order = match kind {
            "standby" => Order::Standby,
            "takeover" => Order::Takeover,
            "leave" => Order::Leave,
            "failed" => Order::Failed,
            "unwell" => Order::Unwell,
            "restart" => Order::Restart,
            "reinit" => Order::Reinit,
            "maintain" => Order::Maintain(self.random.pick(&[1, 4, 10]) * self.span()),
            "confirm" => Order::Confirm,
            "by-hand" => Order::ByHand,
            "resume" => Order::Resume,
            "disable" => Order::Disable,
            "enable" => Order::Enable,
            "move" => Order::Move(self.server(scene)),
            "unready" if self.takes_back(30) => Order::Ready,
            "unready" => Order::Unready,
            _ if self.takes_back(50) => Order::Able,
            _ => Order::Unable,
        };
        let is_of_one = matches!(order, Order::Disable | Order::Enable | Order::Move(_));
        let one = order != Order::Leave && (is_of_one || self.random.chance(50));
        Fault::Order { host: self.server(scene), group: one.then_some(group), order }
    }

    fn line(&mut self, kind: &str, scene: &Scene) -> Fault {
        let line = self.percent(u64::from(self.setup.nodes));
        let way = self.percent(2);
        let (to, port, pick) = (self.host(scene), self.percent(2), self.pick());
        match kind {
            "cut-line" => Fault::CutLine { line, way: self.random.chance(50).then_some(way) },
            "stick-line" => Fault::StickLine { line, way },
            "noise" => Fault::Noise { line, way, rate: self.random.pick(&[1, 10, 100, 1000]) },
            "mend-line" => Fault::MendLine { line },
            "bytes" => Fault::Bytes { to, port, count: 300, pick },
            "stranger" => {
                Fault::Stranger { to, port, about: self.percent(u64::from(self.setup.nodes)) }
            }
            "replay-request" => Fault::ReplayRequest { pick },
            _ => Fault::ResetStuck { stuck: kind == "reset-stuck" },
        }
    }
}
