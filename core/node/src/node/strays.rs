//! Services that run here while their group does not: a standby sweeps them now and then.
//!
//! In maintenance the operator may start one, and the standby only says so. So lifesign starts a
//! service that must not run twice only after each living standby has swept again. In maintenance
//! they do that when a holder is about to start.

use alloc::vec::Vec;

use lifesign_core::group::{GroupId, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use super::Node;
use crate::effect::{Job, News};
use crate::engine::Driven;
use crate::first_sweep::Swept;
use crate::input::Outcome;
use crate::lifecycle::Progress;
use crate::outlook;
use crate::rehearsal::condition::{Cause, Condition, Impact, Kind, State};
use crate::service::action::Action;
use crate::sweep::finding::{Fate, Finding};
use crate::sweep::{Occasion, Pass, is_local};

/// The sweeps of one group.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Strays {
    /// When the next one begins. There is none while the group is up, or one is under way.
    pub(super) due: Option<Instant>,
    pass: Option<Pass>,
    /// The services that could not be stopped. A start of their group does not mend that.
    pub(super) stuck: Vec<usize>,
    /// Those that have run here until a monitor failed. With a guard, and outside of maintenance,
    /// that is not enough.
    doubted: Vec<usize>,
    /// Those that run here in maintenance, while another node holds their group.
    pub(super) doubled: Vec<usize>,
    /// Those whose monitor succeeds whether or not they run.
    always_well: Vec<usize>,
    debt: Debt,
}

/// Whether other nodes wait for a sweep here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Debt {
    #[default]
    None,
    /// The services were left to the operator, and no pass has begun since.
    Due,
    /// A pass has begun since. None has ended with all services stopped.
    Begun,
}

impl Strays {
    /// Forgets all services, because they are others now. A command that runs is waited for.
    pub(super) fn forget(&mut self) {
        self.pass.iter_mut().for_each(Pass::clear);
        self.stuck.clear();
        self.doubted.clear();
        self.doubled.clear();
        self.always_well.clear();
        self.discard_pass();
    }

    /// Returns whether a service that must not run twice may have been started here by hand.
    pub(super) fn is_unswept(&self) -> bool {
        self.debt != Debt::None
    }

    fn discard_pass(&mut self) {
        if self.is_unswept() {
            self.debt = Debt::Due;
        }
    }

    pub(super) fn condition(&self, id: GroupId) -> Option<Condition> {
        let failed = Condition::new(Kind::Program, Some(id)).with(State::Fails, Cause::FailedStop);
        (!self.stuck.is_empty()).then_some(Condition { impact: Impact::Start, ..failed })
    }

    /// Takes in what has become of a service, and returns whether that is news.
    pub(super) fn take_in(&mut self, service: usize, fate: Option<Fate>) -> bool {
        let was_stuck = self.stuck.contains(&service);
        self.stuck.retain(|other| *other != service);
        self.doubted.retain(|other| *other != service);
        match fate {
            Some(Fate::Stuck) => self.stuck.push(service),
            Some(Fate::AlwaysWell) => self.always_well.push(service),
            Some(Fate::Stopped) | None => {}
        }
        !(was_stuck && fate == Some(Fate::Stuck))
    }
}

impl<E: Driven> Node<E> {
    pub(super) fn take_in_first_sweep(&mut self, swept: &Swept) {
        for (id, service, fate) in &swept.0 {
            if let Some(group) = self.groups.get_mut(id.index()) {
                group.strays.take_in(*service, Some(*fate));
            }
        }
    }

    /// Begins a sweep of a group that is not up here, if its time has come.
    pub(super) fn sweep(&mut self, id: GroupId) {
        let (is_worked_on, is_leaving) = (self.is_left_to_operator(id), self.engine.is_leaving());
        let is_held = is_worked_on && outlook::holder(&self.engine, id).is_some();
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let (config, strays) = (&group.config, &mut group.strays);
        let is_watched = is_held && config.has_exclusive_services() && !group.lifecycle.is_up();
        strays.doubled.retain(|_| is_watched);
        if !group.is_ours || group.lifecycle.is_up() {
            if !group.is_ours || group.lifecycle.progress() == Progress::Up {
                strays.debt = Debt::None;
            }
            strays.due = None;
            return strays.stuck.retain(|_| group.is_ours);
        }
        strays.doubted.retain(|service| !strays.always_well.contains(service));
        let has_doubt = config.has_exclusive_services() && !strays.doubted.is_empty();
        if has_doubt && strays.debt == Debt::None {
            (strays.debt, self.rehearsing.is_touched) = (Debt::Due, true);
        }
        // A replica is looked after all the time.
        let first = usize::from(config.replica.is_some());
        let is_swept = |at: usize| at >= first && !strays.always_well.contains(&at);
        let services = config.services.iter().enumerate();
        let services = services.filter(|(at, service)| is_swept(*at) && is_local(service));
        let interval = services.map(|(_, service)| service.monitor_interval).min();
        if interval.is_none() || !config.has_exclusive_services() {
            strays.debt = Debt::None;
        } else if is_worked_on && !is_leaving && strays.debt != Debt::Due {
            (strays.debt, self.rehearsing.is_touched) = (Debt::Due, true);
        }
        let next = match strays.debt {
            _ if is_worked_on => interval.filter(|_| is_watched),
            Debt::Due => Some(Duration::ZERO),
            Debt::None | Debt::Begun => interval,
        };
        let next = next.filter(|_| strays.pass.is_none() && !is_leaving);
        let due = next.map(|it| strays.due.map_or(self.now + it, |due| due.min(self.now + it)));
        if due.is_none_or(|due| !self.now.has_reached(due)) {
            strays.due = due;
            return;
        }
        let occasion = match strays.debt {
            _ if is_worked_on => Occasion::Maintenance,
            Debt::None if strays.stuck.is_empty() => Occasion::Routine,
            _ => Occasion::Suspicion,
        };
        let have_run = [&*strays.stuck, &strays.doubted].concat();
        let stuck = if config.has_exclusive_services() { &*have_run } else { &[] };
        let pass = Pass::new(id, config, occasion, is_swept).distrusting(stuck);
        (strays.pass, strays.due) = (Some(pass), None);
        if strays.debt == Debt::Due && !is_worked_on {
            strays.debt = Debt::Begun;
        }
        self.continue_sweep(id);
    }

    /// Returns whether a group is in maintenance, and no holder waits to start its services.
    fn is_left_to_operator(&self, id: GroupId) -> bool {
        let is_starting = || {
            let holder = outlook::holder(&self.engine, id).and_then(|it| self.summary_of(it));
            holder.is_some_and(|it| !it.started.contains(id)) && !self.engine.is_disabled(id)
        };
        self.engine.maintenance_end(id).is_some() && !is_starting()
    }

    /// Returns when to look again, if a service of a group may run on another node. None of them
    /// starts here until then.
    pub(super) fn sweep_wait(&self, id: GroupId) -> Option<Instant> {
        let again = self.now + self.engine.config().timing.heartbeat;
        self.elsewhere(|it| it.unswept).contains(id).then_some(again)
    }

    /// Returns whether `node` has failed to stop a service of a group for which others wait.
    pub(super) fn has_stuck_stray(&self, id: GroupId, node: NodeId) -> bool {
        let has_failed = |it: &Condition| it.group == Some(id) && it.cause == Cause::FailedStop;
        self.summary_of(node).is_some_and(|it| it.unswept.contains(id))
            && self.conditions_of(node).is_some_and(|it| it.1.iter().any(has_failed))
    }

    /// Returns another such node.
    pub(super) fn stuck_elsewhere(&self, id: GroupId) -> Option<NodeId> {
        let mut others = self.rehearsing.evidence.summaries(&self.engine).map(|it| it.0);
        others.find(|node| self.has_stuck_stray(id, *node))
    }

    /// Returns the condition that this keeps a group from starting here.
    pub(super) fn of_stray_elsewhere(&self, id: GroupId) -> Option<Condition> {
        let blank = Condition::new(Kind::Program, Some(id)).about(self.stuck_elsewhere(id)?);
        Some(Condition { impact: Impact::Start, ..blank.with(State::Fails, Cause::RunsElsewhere) })
    }

    pub(super) fn handle_swept(&mut self, id: GroupId, outcome: Outcome) {
        let finding = match outcome {
            _ if self.asks_shared_service(id) => Finding::Down,
            Outcome::Shown(finding) => finding,
            _ => Finding::Unknown,
        };
        let Some(strays) = self.groups.get_mut(id.index()).map(|it| &mut it.strays) else { return };
        let Some(pass) = &mut strays.pass else { return };
        let (asked, occasion) = (pass.asked(), pass.occasion());
        let fate = pass.handle(finding);
        let is_down = !pass.is_stopping() && finding.without_doubt(false) == Finding::Down;
        match (fate, asked) {
            (_, Some(service)) if occasion == Occasion::Maintenance => {
                strays.doubled.retain(|other| *other != service);
                strays.doubled.extend((finding == Finding::Runs).then_some(service));
                if matches!(finding, Finding::Runs | Finding::Down) {
                    strays.doubted.retain(|other| *other != service);
                    strays.doubted.extend((finding == Finding::Runs).then_some(service));
                }
            }
            (Some((service, fate)), _) if strays.take_in(service, Some(fate)) => {
                self.out.tell(News::Swept(id, service, fate));
            }
            (None, Some(service)) if is_down => {
                let has_run = strays.stuck.contains(&service) || strays.doubted.contains(&service);
                strays.take_in(service, None);
                strays.doubted.extend((has_run && finding != Finding::Down).then_some(service));
            }
            _ => {}
        }
        self.continue_sweep(id);
        self.resume_start(id);
    }

    /// Ends the sweep of a group that is to start, and returns whether the start has to wait: a
    /// stop that has begun is brought to its end.
    pub(super) fn interrupt_sweep(&mut self, id: GroupId) -> bool {
        let Some(group) = self.groups.get_mut(id.index()) else { return false };
        let Some(pass) = &mut group.strays.pass else { return false };
        pass.interrupt();
        group.strays.discard_pass();
        let is_question = |job: &Job| match job {
            Job::Sweep(it) => it.group == id && it.action == Action::Look,
            _ => false,
        };
        if self.out.abandon(|_, job| is_question(job)) {
            group.strays.pass = None;
        }
        group.strays.pass.is_some()
    }

    /// Returns whether the sweep of a group asks an unguarded service that is also one of a group
    /// that is up here, such as one proxy behind two virtual IPs.
    fn asks_shared_service(&self, id: GroupId) -> bool {
        let group = self.group(id).filter(|group| group.config.guard == Guard::Address);
        let asked = group.and_then(|it| it.config.services.get(it.strays.pass.as_ref()?.asked()?));
        let mut up =
            self.groups.iter().filter(|it| it.lifecycle.is_up()).flat_map(|it| &it.services);
        asked.is_some_and(|asked| up.any(|service| service.present.program == asked.program))
    }

    fn continue_sweep(&mut self, id: GroupId) {
        let Some(strays) = self.groups.get_mut(id.index()).map(|it| &mut it.strays) else { return };
        match strays.pass.as_mut().and_then(|pass| pass.poll_command(self.now)) {
            Some(command) => _ = self.out.run(Job::Sweep(command)),
            None => {
                strays.pass = None;
                if strays.debt == Debt::Begun && strays.stuck.is_empty() {
                    (strays.debt, self.rehearsing.is_touched) = (Debt::None, true);
                }
            }
        }
    }
}
