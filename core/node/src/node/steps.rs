//! The steps by which a group follows its role, and what follows when it fails.

use lifesign_core::frame::{Flags, Phase};
use lifesign_core::group::{GroupId, Reason, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;

use super::{Group, Node};
use crate::effect::{Effect, News, Supervision};
use crate::engine::{Call, Driven};
use crate::lifecycle::{Progress, Step};
use crate::outlook;
use crate::replica::Replica;

impl<E: Driven> Node<E> {
    /// Begins what the role that the engine has for this server demands.
    pub(super) fn handle_role(&mut self, id: GroupId, role: Role, reason: Reason) {
        self.count_move(id, role, reason);
        self.note_state(id, role);
        if self.has_fence_guard(id) && matches!(role, Role::Claiming(_)) {
            self.renew_fences();
        } else if self.has_fence_guard(id) && role == Role::Idle && reason != Reason::Settings {
            self.forget_fences(self.engine.config().quorum.nodes());
        }
        let (state, now) = (self.interfaces.state_of(id), self.now);
        let is_lost = matches!(reason, Reason::AuthorityLost | Reason::HeldBy(_));
        if matches!(role, Role::Stopping(_)) && (is_lost || self.has_lapsed(id)) {
            self.silence(id);
        }
        // A server that has just offered the group, or left, answered for its addresses. One that
        // gave it up otherwise may never have: its own probe may have found another machine.
        let has_given_up = |holder| {
            self.engine.member().peers.session(holder).is_some_and(|it| it.body.want(id).is_none())
        };
        let is_given_up = matches!(reason, Reason::Released(holder) if has_given_up(holder));
        let is_unheld = self.engine.group(id).is_some_and(|it| it.last_holder().is_none());
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        group.fallback.handle_role(role, reason, state, now);
        if !role.is_up() {
            group.replica.iter_mut().for_each(Replica::release);
        }
        let mut step = None;
        match role {
            Role::Claiming(_) => group.may_conflict |= is_given_up,
            Role::Starting(_) => {
                let needs_probe = (group.may_conflict || is_unheld) && group.config.has_addresses;
                step = group.lifecycle.start(needs_probe);
            }
            Role::Holding { .. } => group.may_conflict = false,
            Role::Stopping(_) => step = group.stop(),
            Role::Idle | Role::Stuck(_) => {}
        }
        self.tell_able(id);
        self.take_steps(id, step);
    }

    /// Changes a group, and takes the steps that follow from that.
    pub(super) fn advance(&mut self, id: GroupId, change: impl FnOnce(&mut Group) -> Option<Step>) {
        let step = self.groups.get_mut(id.index()).and_then(change);
        self.take_steps(id, step);
    }

    /// Takes one step after the other, until one has to be waited for.
    pub(super) fn take_steps(&mut self, id: GroupId, mut next: Option<Step>) {
        let mut has_ended = false;
        while let Some(step) = next {
            self.rehearsing.is_touched = true;
            has_ended |= matches!(step, Step::Stopped | Step::StartFailed | Step::Restarted);
            self.supervise(id);
            next = self.take_step(id, step);
        }
        self.supervise(id);
        let is_paused = self.group(id).is_some_and(|it| it.lifecycle.paused_at().is_some());
        let waits = self.reload.waits_for_group || self.reload.waits_for_consent;
        if (has_ended || is_paused) && waits {
            self.out.push(Effect::TakeUp { is_new: false });
        }
    }

    fn take_step(&mut self, id: GroupId, step: Step) -> Option<Step> {
        let group = self.groups.get_mut(id.index())?;
        match step {
            Step::Probe
                if group.config.conflict_probe == Duration::ZERO || group.rehearsal.has_proxy =>
            {
                return group.lifecycle.probed(true);
            }
            Step::Probe => self.out.push(Effect::Probe(id, group.config.conflict_probe)),
            Step::Acquire => return self.acquire(id),
            Step::Release => self.out.push(Effect::Release(id)),
            Step::Run(service, action) => {
                if group.lifecycle.is_time_for_silence() {
                    self.silence(id);
                }
                self.run_service(id, service, action);
            }
            Step::Cancel => return self.cancel_start(id),
            Step::Started => {
                self.arm_monitors(id);
                self.call(Call::Started(id, true));
            }
            Step::Restarted => self.arm_monitors(id),
            Step::StartFailed => {
                // It counts if a service is to blame.
                if matches!(group.lifecycle.progress(), Progress::Starting(_)) {
                    group.failures.handle_failed(self.now);
                }
                self.defer(id, Call::Started(id, false));
                self.tell_able(id);
            }
            Step::Failed => {
                group.failures.handle_failed(self.now);
                // At once, although the group waits until those that follow it have stopped.
                self.end_monitors(id);
                self.defer(id, Call::Failed(id));
                self.tell_able(id);
            }
            Step::Stopped => self.defer(id, Call::Stopped(id, true)),
            Step::StopFailed => {
                group.retry = Some(self.now + self.config.retry);
                self.call(Call::Stopped(id, false));
            }
        }
        None
    }

    /// Has it recorded what may run of a group: before it starts, and after its stop is proved.
    pub(super) fn supervise(&mut self, id: GroupId) {
        let token = self.engine.group(id).and_then(|state| state.role().token());
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let services = group.services.iter().zip(0..u64::BITS);
        let supervision = Supervision {
            token: group.lifecycle.is_up().then(|| token.unwrap_or_default()),
            missing: services.fold(0, |bits, (it, at)| bits | u64::from(it.is_missing) << at),
            started: group.lifecycle.may_run(),
            start_until: group.start_until(),
        };
        if core::mem::replace(&mut group.supervision, supervision) != supervision {
            self.out.push(Effect::Supervise(id, supervision));
        }
    }

    /// Silences and stops a group that is up, and returns whether that is new. No service is to
    /// blame, so it counts as no failure.
    pub(super) fn give_up(&mut self, id: GroupId) -> bool {
        let call = match self.engine.group(id).map(|state| (state.role(), state.reason().0)) {
            Some((Role::Starting(_), _)) => Call::Started(id, false),
            // It may be waiting for the groups that follow it.
            Some((Role::Holding { .. }, reason)) if reason != Reason::Failed => Call::Failed(id),
            _ => return false,
        };
        self.silence(id);
        self.call(call);
        true
    }

    /// Tries a step again that has failed, if it is time.
    pub(super) fn retry_step(&mut self, id: GroupId) {
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        if group.retry.take_if(|due| self.now.has_reached(*due)).is_none() {
            return;
        }
        match group.lifecycle.progress() {
            Progress::Stuck => self.advance(id, Group::stop),
            Progress::Up => self.restore(id),
            _ => self.resume_start(id),
        }
    }

    /// Goes on with a start that has waited for a sweep, the watchdog, an election or authority.
    pub(super) fn resume_start(&mut self, id: GroupId) {
        self.advance(id, |group| {
            let waits = group.lifecycle.progress() == Progress::Acquiring && !group.is_taking;
            waits.then_some(Step::Acquire)
        });
    }

    /// Tries a group again whose penalty has ended, or that no other server can take.
    pub(super) fn end_penalty(&mut self, id: GroupId) {
        let is_needed = self.has_only_good_replica(id);
        let is_down =
            self.group(id).is_some_and(|it| it.failures.penalised_until(self.now).is_some())
                && !self.engine.is_disabled(id)
                && outlook::holder(&self.engine, id).is_none_or(|holder| {
                    self.summary_of(holder)
                        .is_some_and(|it| !it.started.difference(it.unserved).contains(id))
                });
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let (me, peers) = (self.engine.config().me, &self.engine.member().peers);
        let could_take = |peer: &NodeId| {
            *peer != me && peers.session(*peer).is_some_and(|it| !it.body.flags.has(Flags::STANDBY))
        };
        if group.failures.handle_down(is_down, group.replica.is_some(), self.now) {
            self.out.tell(News::LastResort(id));
        } else if group.failures.handle_timeout(self.now) {
            self.out.tell(News::PenaltyOver(id));
        } else if group.failures.penalised_until(self.now).is_some()
            && (is_needed || !group.config.nodes.iter().any(could_take))
            && group.failures.reprieve(self.now)
        {
            self.out.tell(News::LastResort(id));
        }
    }

    pub(super) fn handle_route_failed(&mut self, id: GroupId, said: &str) {
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.failures.note(None, said);
            group.failures.handle_failed(self.now);
        }
    }

    /// Forgets what has failed of a group.
    pub(super) fn forgive(&mut self, id: GroupId) {
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.failures.clear();
            group.everywhere.forgive();
            group.rehearsal.has_failed_start &= group.config.with.is_none();
            if group.rehearsal.filtered.take().is_some() {
                self.rehearsing.is_touched = true;
                self.review_rehearsal();
            }
        }
        self.tell_able(id);
    }

    /// Forgets what was wrong with a group and is not any more.
    pub(super) fn forget_causes(&mut self, id: GroupId) {
        let (Some(group), now) = (self.groups.get_mut(id.index()), self.now) else { return };
        if !group.lifecycle.is_up() && group.failures.is_clear(now) {
            group.services.iter_mut().for_each(|service| service.faults.clear());
        }
        group.conflict.take_if(|_| !group.config.has_addresses);
        if !group.may_conflict && group.conflict.is_none() {
            return;
        }
        // If a peer has held it for longer than its probe takes, the other machine is gone, or it
        // was that peer, which took over while this one was paused.
        let mut wants = self.engine.member().peers.sessions().filter_map(|it| it.1.body.want(id));
        let Some(held) = wants.find(|want| want.phase == Phase::Holding) else { return };
        group.held_elsewhere.take_if(|(token, _)| *token != held.token);
        let (_, since) = *group.held_elsewhere.get_or_insert((held.token, now));
        if now.since(since) > group.config.conflict_probe.times(2) {
            (group.may_conflict, group.conflict) = (false, None);
        }
    }
}
