//! A server that could still be holding a group is made silent before the group starts here.
//!
//! The engine says which start of which server a claim waits for, and [`FenceOperation`] what to
//! try next against it: a fence agent, which is a job, or a [reset line](crate::reset_line).
//!
//! Another program, such as a lock manager, may *request* a fencing, also of a living server. It
//! names a group, and agents begin only while this server holds that with authority. So of two
//! servers that make such requests against each other, one survives.

pub(crate) mod attempt;
mod pair;
mod turns;

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::engine::{Condition, Engine};
use lifesign_core::fence::{AgentAnswer, FenceAction, FenceOperation, Order, Stage};
use lifesign_core::group::{GroupId, GroupSet, Role, Token};
use lifesign_core::node::{BootId, LinkSet, NodeId, NodeSet};
use lifesign_core::reset::{self, Arm, ResetAnswer};
use lifesign_core::time::{Duration, Instant};

use self::pair::Pair;
use crate::alert::Alert;
use crate::config::{Config, DongleConfig};
use crate::effect::{Effect, Effects, Job, News};
use crate::input::Outcome;
use crate::reset_line::{Reset, ResetLines, Status};

pub use self::attempt::{Attempt, Means};
#[cfg(feature = "__internal")]
pub use self::pair::{PAIR_DISPUTE, last_turn};

/// How many times a step is repeated before the dongle counts as silent.
const SILENT_AFTER: u64 = 5;

/// How long a request counts. Whoever has made it may have ended.
pub const REQUEST_LIFE: Duration = Duration::from_millis(2000);

/// A server with the start that is meant, if one is known.
pub(crate) type Start = (NodeId, Option<BootId>);

/// Who is being fenced, and how.
#[derive(Clone, Debug, Hash)]
pub struct Fencing {
    targets: Vec<Target>,
    lines: ResetLines,
    pub(crate) links_up: LinkSet,
    pub(crate) pair: Pair,
    /// Whether no agent begins now, because this server is being unfenced.
    pub(crate) is_held_up: bool,
    /// The starts of servers that a dongle was believed to have reset, and since when.
    believed: Vec<(NodeId, BootId, Instant)>,
    /// The servers that went on all the same, until their lines are tested again.
    survivors: NodeSet,
    /// The devices that have not switched their servers on again, with what they have said.
    left_off: Vec<(NodeId, u8, String)>,
    attempts: Vec<Attempt>,
}

/// One start of one server that is being fenced, for those claims that wait for it.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub struct Target {
    /// What is tried next.
    pub operation: FenceOperation,
    /// The claims.
    pub claims: Vec<(GroupId, Token)>,
    /// The group that began it.
    pub group: GroupId,
    /// The last failure of each means, the latest last.
    pub failures: Vec<Attempt>,
    /// When what is being done began.
    pub since: Instant,
    /// The group that a request names, and until when that counts unless it is repeated.
    request: Option<(GroupId, Instant)>,
    is_running: bool,
    /// The agent was told to end, because the server is back.
    is_cancelled: bool,
    /// Since when it fails while another node could try.
    failing_since: Option<Instant>,
    /// The groups that still need it here, and of which a claim was withdrawn because it failed.
    withdrawn: GroupSet,
    /// The places of the server's storage fences among its devices.
    storage: Vec<u8>,
    /// Whether the server has left. Then only those are used, which cost it nothing.
    has_left: bool,
}

fn new_operation((server, boot): Start, config: &Config) -> FenceOperation {
    let devices = config.fences.get(server.index()).map_or(&[][..], |it| &it.devices);
    FenceOperation::new(server, boot, devices.iter().copied())
}

fn storage_fences(server: NodeId, config: &Config) -> Vec<u8> {
    config.fences.get(server.index()).map(|it| it.storage.clone()).unwrap_or_default()
}

impl Target {
    fn new(start: Start, group: GroupId, config: &Config, now: Instant) -> Self {
        Self {
            operation: new_operation(start, config),
            claims: Vec::new(),
            group,
            failures: Vec::new(),
            since: now,
            request: None,
            is_running: false,
            is_cancelled: false,
            failing_since: None,
            withdrawn: GroupSet::EMPTY,
            storage: storage_fences(start.0, config),
            has_left: false,
        }
    }

    /// Returns the server's condition. One with a storage fence that has left counts as lost.
    fn condition(&self, engine: &Engine) -> Condition {
        match engine.condition(self.operation.target()) {
            Condition::Left(boot) if !self.storage.is_empty() => Condition::Lost(boot),
            condition => condition,
        }
    }

    /// Begins anew with the storage fences alone, if the server has some and has left.
    fn spare_if_left(&mut self, engine: &Engine, config: &Config) {
        let (server, boot) = self.start();
        let has_left = matches!(engine.condition(server), Condition::Left(_));
        if has_left && !self.storage.is_empty() && !self.has_left && !self.is_running {
            let devices = config.fences.get(server.index()).map_or(&[][..], |it| &it.devices);
            let storage = self.storage.iter().filter_map(|at| devices.get(usize::from(*at)));
            self.operation = FenceOperation::new(server, boot, storage.copied());
            self.has_left = true;
        }
    }

    /// Returns an order of the operation with the place of its device among all of the server.
    fn for_device(&self, order: Order) -> Order {
        let place = self.storage.get(usize::from(order.means)).filter(|_| self.has_left);
        Order { means: place.copied().unwrap_or(order.means), ..order }
    }

    /// Returns the stage of the operation, with an order as its agent has got it.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn stage(&self) -> Stage {
        match self.operation.stage() {
            Stage::Running(order, since) => Stage::Running(self.for_device(order), since),
            stage => stage,
        }
    }

    /// Returns whether only another program wants this server fenced, and no claim.
    #[must_use]
    pub const fn is_on_request(&self) -> bool {
        self.request.is_some() && self.claims.is_empty()
    }

    fn is_requested(&self, engine: &Engine) -> bool {
        self.request.is_some_and(|(group, _)| {
            engine.group(group).is_some_and(|it| it.role().needs_authority())
                && engine.authority_end(group).is_some_and(|end| engine.now() < end)
        })
    }

    const fn start(&self) -> Start {
        (self.operation.target(), self.operation.boot())
    }

    fn attempt(&self, by: Means, is_fenced: bool, said: String, now: Instant) -> Attempt {
        let (server, group, took) = (self.operation.target(), self.group, now.since(self.since));
        Attempt { server, group, by, is_fenced, said, at: now, took }
    }

    fn fail(&mut self, attempt: &Attempt) {
        self.failures.retain(|other| other.by != attempt.by);
        self.failures.push(attempt.clone());
    }

    fn is_waited_for(&self, engine: &Engine) -> bool {
        let server = self.operation.target();
        self.claims.iter().any(|(group, token)| engine.waits_for_fence(*group, *token, server))
    }

    fn is_meant(&self, engine: &Engine) -> bool {
        self.condition(engine).start_to_fence() == Some(self.operation.boot())
    }
}

impl Fencing {
    /// Begins with no server to fence. The reset lines of the servers `tested` were seen to work.
    pub(crate) fn new(boot: BootId, tested: NodeSet) -> Self {
        Self {
            targets: Vec::new(),
            lines: ResetLines::new(boot, tested),
            links_up: LinkSet::EMPTY,
            pair: Pair::default(),
            is_held_up: false,
            believed: Vec::new(),
            survivors: NodeSet::EMPTY,
            left_off: Vec::new(),
            attempts: Vec::new(),
        }
    }

    /// Returns who is being fenced.
    #[must_use]
    pub fn targets(&self) -> &[Target] {
        &self.targets
    }

    /// Returns until when this node lets the other one of a fenced pair act first, and whether it
    /// has not heard `target` since its own start.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn restraint(&self, target: &Target) -> (Option<Instant>, bool) {
        (self.pair.turn(), self.pair.is_unmet(target.start()))
    }

    /// Returns the resets whose turn has come.
    pub fn resets(&self) -> impl Iterator<Item = &Reset> {
        self.lines.resets.iter().filter(|reset| is_at_line(&self.targets, reset.asker.arm()))
    }

    /// Returns the last attempt against each server that is over.
    #[must_use]
    pub fn attempts(&self) -> &[Attempt] {
        &self.attempts
    }

    pub(crate) fn set_tested(&mut self, tested: NodeSet) {
        self.lines.tested = tested;
        self.survivors = self.survivors.difference(tested);
    }

    /// Begins again against each server whose devices have changed. An operation knows them only by
    /// their places, so it would take one of two power supplies for the device that was there.
    pub(crate) fn configure(&mut self, before: &Config, config: &Config, out: &mut Effects) {
        self.pair.delay = config.fence_delay;
        let mut changed = NodeSet::EMPTY;
        for target in &mut self.targets {
            let server = target.operation.target();
            if before.fences.get(server.index()) != config.fences.get(server.index()) {
                target.failures.clear();
                target.storage = storage_fences(server, config);
                changed.insert(server);
            }
        }
        changed.iter().for_each(|server| self.begin_again(server, config, out));
    }

    /// Returns whether a claim waits until some server is fenced.
    pub(crate) fn holds_up_a_claim(&self, engine: &Engine) -> bool {
        self.targets.iter().any(|target| target.is_waited_for(engine))
    }

    /// Begins to fence a server for the claim of `group`.
    pub(crate) fn handle_needed(
        &mut self,
        group: GroupId,
        (server, boot): Start,
        (engine, config): (&Engine, &Config),
        out: &mut Effects,
    ) {
        let Some(token) = engine.group(group).and_then(|it| it.role().token()) else { return };
        let devices = config.fences.get(server.index()).map_or(&[][..], |it| &it.devices);
        let dongles = || config.dongles.iter().filter(|dongle| dongle.resets.contains(server));
        let is_up = |dongle: &&DongleConfig| self.links_up.contains(dongle.link);
        let has_left = matches!(engine.condition(server), Condition::Left(_));
        if let Some(dongle) =
            dongles().find(is_up).or_else(|| dongles().next()).filter(|_| !has_left)
        {
            let claim = (engine.config().me, group, token);
            self.lines.begin(dongle.link, claim, (server, boot), dongle.interval, engine.now());
            if devices.len() == 1 {
                out.tell(News::Resetting(group, server));
            }
        }
        let target = self.target((server, boot), group, config, engine.now());
        if let Some(target) = target.filter(|it| !it.claims.contains(&(group, token))) {
            target.claims.push((group, token));
        }
    }

    /// Begins to fence a server on a request that names `group`, or goes on with that.
    pub(crate) fn handle_request(
        &mut self,
        (group, server): (GroupId, NodeId),
        (engine, config): (&Engine, &Config),
    ) {
        let begun = self.targets.iter().find(|it| it.start().0 == server && it.request.is_some());
        let start = (server, engine.condition(server).start_to_fence().flatten());
        let (start, now) = (begun.map_or(start, Target::start), engine.now());
        if let Some(target) = self.target(start, group, config, now) {
            target.request = Some((group, now + REQUEST_LIFE));
        }
    }

    /// Returns the target for a start, which is made if there is none.
    fn target(
        &mut self,
        start: Start,
        group: GroupId,
        config: &Config,
        now: Instant,
    ) -> Option<&mut Target> {
        if self.targets.iter().all(|target| target.start() != start) {
            self.targets.push(Target::new(start, group, config, now));
        }
        self.targets.iter_mut().find(|target| target.start() == start)
    }

    /// Discards what agents have done so far against a server, and ends the one that runs.
    pub(crate) fn begin_again(&mut self, server: NodeId, config: &Config, out: &mut Effects) {
        out.abandon(|_, job| matches!(*job, Job::Fence(_, it, ..) if it == server));
        for target in self.targets.iter_mut().filter(|target| target.start().0 == server) {
            target.operation = new_operation(target.start(), config);
            (target.is_running, target.has_left) = (false, false);
        }
    }

    /// Goes on with everybody who is being fenced.
    pub(crate) fn handle_timeout(
        &mut self,
        (engine, config): (&Engine, &Config),
        out: &mut Effects,
        now: Instant,
    ) {
        if let Some((start, group)) = self.pair.rival() {
            self.target(start, group, config, now);
        }
        self.forget_needless(engine, out);
        self.targets.iter_mut().for_each(|target| target.spare_if_left(engine, config));
        for at in 0..self.targets.len() {
            self.run_agent(at, engine, out, now);
        }
        self.lines.keep(|arm| {
            is_claiming(engine, arm.group, arm.token)
                && engine.condition(arm.target).start_to_fence() == Some(arm.target_boot)
        });
        let may_ask = |arm: &Arm| {
            is_at_line(&self.targets, arm)
                && engine.waits_for_fence(arm.group, arm.token, arm.target)
        };
        self.lines.pause(|arm| !may_ask(arm), now);
        while let Some((link, step, arm)) = self.lines.poll_transmit(now) {
            out.push(Effect::Reset(link, step, arm));
        }
        let longest = config.dongles.iter().map(|dongle| dongle.interval).max();
        self.judge_resets(longest.unwrap_or_default().times(SILENT_AFTER), out, now);
        self.left_off.retain(|(server, ..)| engine.member().peers.session(*server).is_none());
    }

    /// Forgets the servers for which no claim waits any more, and ends agents against those that
    /// have come back.
    fn forget_needless(&mut self, engine: &Engine, out: &mut Effects) {
        self.targets.retain_mut(|target| {
            let start = target.start();
            target.claims.retain(|(group, token)| is_claiming(engine, *group, *token));
            target.request.take_if(|(_, until)| engine.now().has_reached(*until));
            let is_back = target.request.is_none()
                && matches!(engine.condition(start.0), Condition::Alive(_) | Condition::Left(_));
            if target.is_running && is_back && !target.is_waited_for(engine) && !target.is_cancelled
            {
                let is_it =
                    |job: &Job| matches!(*job, Job::Fence(_, it, boot, _) if (it, boot) == start);
                target.is_cancelled = out.cancel(is_it);
            }
            let is_claimed = target.is_meant(engine) && !target.claims.is_empty();
            let is_rival = self.pair.rival().is_some_and(|it| it.0 == start);
            let is_needed = is_claimed || !target.withdrawn.is_empty();
            target.is_running || is_needed || is_rival || target.request.is_some()
        });
    }

    /// Returns whether a claim waits for nothing but this or a request may be carried out, and no
    /// other start of the server is being fenced.
    fn is_wanted(&self, target: &Target, engine: &Engine) -> bool {
        let is_rival = |other: &Target| {
            other.is_running
                && other.start().0 == target.start().0
                && other.start() != target.start()
        };
        let is_lost_peer = self.pair.rival().is_some_and(|it| it.0 == target.start());
        (target.is_meant(engine) && (target.is_waited_for(engine) || is_lost_peer)
            || target.is_requested(engine))
            && !self.targets.iter().any(is_rival)
    }

    fn run_agent(&mut self, at: usize, engine: &Engine, out: &mut Effects, now: Instant) {
        let is_wanted = self.targets.get(at).is_some_and(|target| self.is_wanted(target, engine))
            && !self.is_held_up;
        let Some(target) = self.targets.get_mut(at) else { return };
        if self.pair.is_unmet(target.start()) || self.pair.turn().is_some() {
            return;
        }
        let mut order = target.operation.poll_order(is_wanted, now);
        // A dongle resets a server only for a claim.
        if target.claims.is_empty() && matches!(target.operation.stage(), Stage::Line(_)) {
            target.operation.handle_line(false, now);
            order = target.operation.poll_order(is_wanted, now);
        }
        let Some(order) = order.filter(|_| !target.is_running) else { return };
        let (server, boot) = target.start();
        target.group = target.claims.first().map_or(target.group, |(group, _)| *group);
        (target.is_running, target.is_cancelled) = (true, false);
        out.run(Job::Fence(target.group, server, boot, target.for_device(order)));
        if order.deed != FenceAction::Status {
            target.since = now;
        }
    }

    /// Notes how an agent has ended, and returns who is silent for certain.
    pub(crate) fn handle_agent_ended(
        &mut self,
        start: Start,
        (outcome, said): (Outcome, String),
        engine: &Engine,
        out: &mut Effects,
    ) -> Option<Start> {
        let at = self.targets.iter().position(|target| target.start() == start)?;
        let (target, now) = (self.targets.get_mut(at)?, engine.now());
        target.is_running = false;
        let Stage::Running(order, _) = target.operation.stage() else { return None };
        if outcome == Outcome::Refused {
            target.operation.handle_not_begun();
            return None;
        }
        let answer =
            if let Outcome::Fence(answer) = outcome { answer } else { AgentAnswer::Failed };
        target.operation.handle_answer(answer, now);
        let stage = target.operation.stage();
        if stage == Stage::Ready && matches!(answer, AgentAnswer::Done | AgentAnswer::IsOff) {
            return None;
        }
        let by = Means::Agent(target.for_device(order).means);
        let attempt = target.attempt(by, stage == Stage::Done, said, now);
        remember(&mut self.attempts, &attempt);
        if target.is_cancelled && outcome == Outcome::Cancelled {
            out.tell(News::FenceCancelled(attempt));
            return None;
        }
        if !attempt.is_fenced {
            target.fail(&attempt);
            return None;
        }
        let condition = target.condition(engine);
        let Target { operation, request, .. } = self.targets.swap_remove(at);
        for device in operation.to_switch_on() {
            out.run(Job::PowerOn(start.0, device));
        }
        let proof = operation.proof(condition);
        out.tell(if proof.is_some() || request.is_some() {
            News::Fenced(attempt)
        } else {
            News::FencedTooLate(attempt)
        });
        proof
    }

    /// Notes how switching a server on again has ended.
    pub(crate) fn handle_switched_on(
        &mut self,
        (server, device): (NodeId, u8),
        (outcome, said): (Outcome, String),
        out: &mut Effects,
    ) {
        self.left_off.retain(|other| (other.0, other.1) != (server, device));
        if outcome == Outcome::Fence(AgentAnswer::Done) {
            out.tell(News::SwitchedOn(server, device));
        } else {
            self.left_off.push((server, device, said));
        }
    }

    /// Notes a dongle's answer, and returns who is silent for certain.
    pub(crate) fn handle_answer(
        &mut self,
        answer: &ResetAnswer,
        out: &mut Effects,
        now: Instant,
    ) -> Option<Start> {
        let fenced = self.lines.handle_answer(answer, now);
        self.judge_resets(Duration::from_micros(u64::MAX), out, now);
        let (server, boot) = fenced?;
        self.believed.retain(|(other, ..)| *other != server);
        self.believed.extend(boot.map(|boot| (server, boot, now)));
        fenced
    }

    /// Acts on what has become of resets. A dongle is silent after `timeout` without an answer.
    fn judge_resets(&mut self, timeout: Duration, out: &mut Effects, now: Instant) {
        while let Some((link, arm, status)) = self.lines.poll_news(timeout, now) {
            if !status.is_failure() {
                out.tell(News::Reset(arm.group, arm.target, link, status));
            }
            let is_pulled = match status {
                Status::Answered(reset::Outcome::Done) => true,
                // What will not be otherwise by waiting makes way for what comes next.
                Status::Untested
                | Status::Answered(reset::Outcome::Refused(
                    reset::Refusal::NoLine | reset::Refusal::LineStuck,
                )) => false,
                Status::Silent | Status::Answered(_) => continue,
            };
            let start = (arm.target, arm.target_boot);
            let Some(target) = self.targets.iter_mut().find(|it| it.start() == start) else {
                continue;
            };
            target.operation.handle_line(is_pulled, now);
            let attempt =
                target.attempt(Means::Dongle(link, status), is_pulled, String::new(), now);
            let attempt = Attempt { group: arm.group, ..attempt };
            remember(&mut self.attempts, &attempt);
            if is_pulled {
                self.targets.retain(|other| other.start() != start || other.is_running);
                out.tell(News::Fenced(attempt));
            } else {
                target.fail(&attempt);
            }
        }
    }

    /// Returns the fencing of `server` that a group waits for, if there is one.
    #[must_use]
    pub fn awaited(&self, server: NodeId, engine: &Engine) -> Option<&Target> {
        let has_failed = |it: &Target| !it.withdrawn.is_empty() && it.is_meant(engine);
        let mut targets = self.targets.iter().filter(|it| it.start().0 == server);
        targets.find(|it| has_failed(it) || self.is_wanted(it, engine))
    }

    /// Returns a node that `group` needs fenced here, if a claim was withdrawn because that failed.
    pub(crate) fn failed_for(&self, group: GroupId) -> Option<NodeId> {
        self.targets.iter().find(|it| it.withdrawn.contains(group)).map(|it| it.start().0)
    }

    /// Forgets such failures, because the operator wants `group` here.
    pub(crate) fn forgive(&mut self, group: GroupId) {
        self.targets.iter_mut().for_each(|it| it.withdrawn.remove(group));
    }

    /// Takes a person's word that a server is off, and returns the start that is meant.
    pub(crate) fn confirm(
        &mut self,
        server: NodeId,
        engine: &Engine,
        out: &mut Effects,
    ) -> Option<Start> {
        let target = self.awaited(server, engine)?;
        let start = target.start();
        let attempt = target.attempt(Means::Operator, true, String::new(), engine.now());
        remember(&mut self.attempts, &attempt);
        out.tell(News::Fenced(attempt));
        Some(start)
    }

    /// Returns the servers whose reset lines were seen to work.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub const fn tested(&self) -> NodeSet {
        self.lines.tested
    }

    /// Trusts a reset line no more whose server was believed to be reset and goes on in the same
    /// start. Returns the lines that are still trusted, if that has changed.
    pub(crate) fn distrust(&mut self, engine: &Engine) -> Option<NodeSet> {
        // A session that was opened just before the pulse may outlast it.
        let goes_on = |(server, boot, since): &_| {
            let session = engine.member().peers.session(*server);
            session.is_some_and(|it| it.boot == *boot && it.heard > *since)
        };
        let at = self.believed.iter().position(goes_on)?;
        let (server, ..) = self.believed.swap_remove(at);
        self.lines.tested.remove(server);
        self.survivors.insert(server);
        Some(self.lines.tested)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let agents = self.targets.iter().filter_map(|target| target.operation.poll_timeout());
        self.pair.turn().or_else(|| agents.chain(self.lines.poll_timeout()).min())
    }

    /// Adds the alerts on fencing. A group needs the reset lines of the servers `needed`.
    pub(crate) fn alerts<'a>(&'a self, needed: NodeSet, all: &mut Vec<(Alert, &'a str)>) {
        for target in &self.targets {
            let server = target.operation.target();
            let claimed: GroupSet = target.claims.iter().map(|it| it.0).collect();
            let groups = claimed.union(target.withdrawn);
            let is_asked_for =
                !groups.is_empty() || target.request.is_some() || self.pair.rival().is_some();
            if self.pair.is_unmet(target.start()) {
                all.extend(target.claims.iter().map(|it| (Alert::Unmet(it.0, server), "")));
            }
            if !target.operation.has_devices() {
                all.extend(groups.iter().map(|group| (Alert::Unfenceable(group, server), "")));
            }
            for attempt in target.failures.iter().filter(|_| is_asked_for) {
                if let Means::Agent(device) = attempt.by {
                    all.push((Alert::FenceFailed(attempt.group, server, device), &attempt.said));
                }
            }
            // A reset ends with its claim, and its alert must not.
            let is_alerted = |it: &Reset| {
                it.asker.arm().target == server && it.told.is_some_and(Status::is_failure)
            };
            if let Some(Means::Dongle(link, status)) = target.failures.last().map(|it| it.by)
                && !target.withdrawn.is_empty()
                && !self.lines.resets.iter().any(is_alerted)
            {
                all.push((Alert::ResetFailed(target.group, server, link, status), ""));
            }
        }
        for reset in &self.lines.resets {
            let Some(status) = reset.told.filter(|status| status.is_failure()) else { continue };
            let arm = reset.asker.arm();
            all.push((Alert::ResetFailed(arm.group, arm.target, reset.link, status), ""));
        }
        all.extend(self.left_off.iter().map(|it| (Alert::LeftOff(it.0, it.1), it.2.as_str())));
        let untested = needed.difference(self.lines.tested);
        all.extend(untested.iter().map(|server| (Alert::LineUntested(server), "")));
        all.extend(self.survivors.iter().map(|server| (Alert::LineBroken(server), "")));
    }
}

fn remember(attempts: &mut Vec<Attempt>, attempt: &Attempt) {
    attempts.retain(|other| other.server != attempt.server);
    attempts.push(attempt.clone());
}

/// Returns whether the dongle's turn has come to reset the start that a request names.
fn is_at_line(targets: &[Target], arm: &Arm) -> bool {
    let target = targets.iter().find(|target| target.start() == (arm.target, arm.target_boot));
    target.is_some_and(|target| matches!(target.operation.stage(), Stage::Line(_)))
}

/// Returns whether `group` is claimed here under `token`.
fn is_claiming(engine: &Engine, group: GroupId, token: Token) -> bool {
    let role = engine.group(group).map(|state| state.role());
    matches!(role, Some(Role::Claiming(claim)) if claim.token == token)
}
