//! The watchdog of a simulated server, and the process that feeds it by the real [`decisions`].

use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_host::process::watchdog::Limit;
use lifesign_host::process::watchdog::feeder::Plan;
use lifesign_host::process::watchdog::feeder::decisions::{
    self, Decisions, Silence, Switch, Verdict,
};
use lifesign_node::input::Input;
use lifesign_node::watchdog::{self, Device};

use super::executor::{Client, Reply};
use super::server::Process;
use super::{Micros, Setup, World};
use crate::fault::Helper;

/// How often a daemon looks whether its feeder has spoken.
const LOOK: Micros = 1_000_000;

#[derive(Clone, Debug)]
pub(super) struct Feeder {
    pub(super) plan: Plan,
    decisions: Decisions,
    /// The word that it shares with the daemon.
    limit: Option<Limit>,
    /// Whether the device is to count, by each order that it has not read.
    orders: Vec<bool>,
    verdict: Option<Verdict>,
    stage: Stage,
    /// When the daemon looks next, if it has stalled. Its other signs of life are not played.
    next_look: Option<Micros>,
}

/// What a feeder tells its daemon.
#[derive(Clone, Copy, Debug)]
pub(super) struct Word {
    /// How many it has carried out.
    orders: u32,
    is_counting: bool,
    /// Whether it has had orders since its last word.
    is_new: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// It leaves the device alone until the first order.
    Unasked,
    /// It looks at the device again at this moment.
    Open(Micros),
    /// It waits for the reset until then.
    Leaving(Micros),
}

/// What a daemon has told its feeder.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Keeper {
    is_armed: Option<bool>,
    orders: u32,
    silence: Silence,
}

impl Feeder {
    pub(super) fn new(plan: Plan) -> Self {
        let decisions = Decisions::default();
        Self {
            plan,
            decisions,
            limit: None,
            orders: Vec::new(),
            verdict: None,
            stage: Stage::Unasked,
            next_look: None,
        }
    }

    pub(super) const fn has_device(&self) -> bool {
        matches!(self.stage, Stage::Open(_))
    }
}

impl Keeper {
    /// Returns how the device is after a word, or after a look without one, if that is news.
    pub(super) fn take_in(&mut self, word: Option<Word>) -> Option<Device> {
        let Some(word) = word else {
            let hangs = self.is_armed.is_some() && self.silence.handle_look();
            return hangs.then_some(Device::Unusable);
        };
        let is_armed = word.is_counting && word.orders == self.orders;
        let device = if is_armed { Device::Armed } else { Device::Open };
        (self.silence.handle_word() || word.is_new).then_some(device)
    }
}

impl World {
    /// Has the feeder open the device if a group needs it in these `settings`.
    pub(super) fn open_watchdog(&mut self, place: usize, process: &mut Process, settings: &Config) {
        if process.keeper.is_armed.is_none() && decisions::is_needed(settings, process.me()) {
            self.order_feeder(place, &mut process.keeper, false);
        }
    }

    /// Carries out [`Effect::Watchdog`](lifesign_node::effect::Effect::Watchdog).
    pub(super) fn set_watchdog(
        &mut self,
        place: usize,
        keeper: &mut Keeper,
        limit: Option<watchdog::Limit>,
        is_needed: bool,
    ) {
        let Some(feeder) = &mut self.hosts.at(place).feeder else { return };
        feeder.limit = limit.map(|limit| Limit {
            until: limit.until,
            group: limit.group.index(),
            is_stopping: limit.is_stopping,
        });
        self.order_feeder(place, keeper, is_needed);
        self.foresee_reset(place, limit.map(|limit| limit.until));
    }

    fn order_feeder(&mut self, place: usize, keeper: &mut Keeper, is_armed: bool) {
        let host = self.hosts.at(place);
        if let Some(feeder) = host.feeder.as_mut().filter(|_| keeper.is_armed != Some(is_armed)) {
            feeder.orders.push(is_armed);
            (keeper.is_armed, keeper.orders) = (Some(is_armed), keeper.orders + 1);
            host.wake_machine(self.now);
        }
    }

    /// Notes by when the machine is silent at the latest if it is fed until a `limit`. The oracles
    /// judge that moment, however soon the device bites.
    fn foresee_reset(&mut self, place: usize, limit: Option<Instant>) {
        let overshoot = self.setup.watchdog_overshoot();
        let host = self.hosts.at(place);
        let local = host.clock.read(self.now);
        // A limit that has passed moves nothing.
        let has_passed = limit.is_some_and(|limit| limit <= local) && host.fed.is_some();
        let fed = limit.map(|limit| limit.max(local) + overshoot);
        if !has_passed || fed < host.fed {
            host.fed = fed;
        }
        (0..self.setup.groups).for_each(|group| self.show(place, group));
    }

    pub(super) fn tell_feeder(&mut self, place: usize, verdict: Verdict) {
        let host = self.hosts.at(place);
        host.feeder.iter_mut().for_each(|feeder| feeder.verdict = Some(verdict.clone()));
        host.wake_machine(self.now);
    }

    pub(super) fn run_feeder(&mut self, place: usize) {
        let now = self.now;
        let host = self.hosts.at(place);
        if host.is_stalled(Helper::Feeder, now) {
            return self.miss_feeder(place);
        }
        let Some(mut feeder) = host.feeder.take() else { return };
        let is_alone = !host.has_daemon() && host.supervisor.is_none();
        let unsupervised = || is_alone.then(|| decisions::unsupervised(feeder.limit, &feeder.plan));
        let verdict = feeder.verdict.clone().or_else(unsupervised);
        match (feeder.stage, verdict) {
            (Stage::Leaving(until), _) if until <= now => return,
            (Stage::Leaving(_), _) => {}
            (Stage::Unasked, _) if feeder.orders.is_empty() && !host.has_daemon() => return,
            (Stage::Open(_), Some(Verdict::Leave(_))) if feeder.decisions.is_counting() => {
                feeder.stage = Stage::Leaving(now + feeder.plan.overshoot.as_micros());
            }
            (Stage::Open(_), Some(_)) => return self.disarm(place),
            (Stage::Open(due), None) if due <= now => self.tend_device(place, &mut feeder),
            (Stage::Open(_), None) if feeder.next_look.is_some() => {
                self.tend_device(place, &mut feeder);
            }
            _ if !feeder.orders.is_empty() => self.tend_device(place, &mut feeder),
            _ => {}
        }
        let host = self.hosts.at(place);
        if let Stage::Open(due) | Stage::Leaving(due) = feeder.stage {
            host.wake_machine(due);
        }
        host.feeder = Some(Feeder { next_look: None, ..feeder });
    }

    /// Has the daemon look in vain for a word of its stalled feeder, when that is due.
    fn miss_feeder(&mut self, place: usize) {
        let now = self.now;
        let host = self.hosts.at(place);
        let Some(feeder) = &mut host.feeder else { return };
        let is_due = feeder.next_look.is_some_and(|due| due <= now);
        let next = feeder.next_look.filter(|_| !is_due).unwrap_or(now + LOOK);
        feeder.next_look = Some(next);
        host.wake_machine(next);
        // A daemon that has stood still looks only once.
        let is_look = |reply: &Reply| matches!(reply, Reply::Feeder(None));
        if is_due && !host.replies[Client::Daemon as usize].iter().any(is_look) {
            self.reply(place, Client::Daemon, Reply::Feeder(None));
        }
    }

    fn tend_device(&mut self, place: usize, feeder: &mut Feeder) {
        if feeder.stage == Stage::Unasked {
            feeder.decisions.handle_opened(true);
            self.disarm(place);
        }
        let has_orders = !feeder.orders.is_empty();
        feeder.orders.drain(..).for_each(|is_wanted| feeder.decisions.handle_order(is_wanted));
        if let Some(switch) = feeder.decisions.poll_switch() {
            match switch {
                Switch::Arm => self.feed(place, &feeder.plan),
                Switch::Rest => self.hosts.at(place).bite = Micros::MAX,
            }
            feeder.decisions.handle_switched(switch);
        }
        let clock = self.hosts.at(place).clock;
        let (orders, is_counting) = (feeder.decisions.orders(), feeder.decisions.is_counting());
        if is_counting && decisions::overdue(feeder.limit, clock.read(self.now)).is_none() {
            self.feed(place, &feeder.plan);
        }
        let period = clock.lasts(decisions::period(feeder.plan.timeout).as_micros());
        feeder.stage = Stage::Open(if is_counting { self.now + period } else { Micros::MAX });
        if has_orders || feeder.next_look.is_some() {
            let word = Word { orders, is_counting, is_new: has_orders };
            self.reply(place, Client::Daemon, Reply::Feeder(Some(word)));
        }
    }

    /// The device counts by a clock of its own.
    fn feed(&mut self, place: usize, plan: &Plan) {
        let host = self.hosts.at(place);
        host.bite =
            self.now + host.watchdog.lasts(plan.timeout.as_micros() + Setup::RESET_MS * 1000);
    }

    pub(super) fn disarm(&mut self, place: usize) {
        self.hosts.at(place).bite = Micros::MAX;
        let limit = self.hosts.at(place).feeder.as_ref().and_then(|feeder| feeder.limit);
        self.foresee_reset(place, limit.map(|limit| limit.until));
    }

    /// Ends the feeder. The kernel feeds a device once more that is closed without a word.
    pub(super) fn end_feeder(&mut self, place: usize) {
        let host = self.hosts.at(place);
        host.stalled[Helper::Feeder as usize] = 0;
        let Some(feeder) = host.feeder.take() else { return };
        if feeder.decisions.is_counting() {
            self.feed(place, &feeder.plan);
        }
        self.reply(place, Client::Daemon, Reply::Input(Input::Watchdog(Device::Unusable)));
    }
}
