//! Where the steps of a group wait for its [primary](crate::primary): before the promotion, before
//! the addresses, and before the group is given up.

use lifesign_core::engine::{FloorInput, Right};
use lifesign_core::group::{GroupId, Reason};
use lifesign_core::node::NodeSet;
use lifesign_core::time::Instant;

use super::Node;
use super::replicas::peers;
use crate::effect::{Job, News};
use crate::engine::{Call, Driven};
use crate::interface::State;
use crate::primary::{Phase, Primary, Surroundings};
use crate::replica::Replica;
use crate::replica::task::Verdict;
use crate::replication::{Peer, PrimaryReport};
use crate::service;
use crate::stamp::Source;

/// After so many stops a replica was demoted, stopped and killed in vain.
pub(super) const MEANS_TO_STOP: u32 = 3;

impl<E: Driven> Node<E> {
    pub(super) fn primary(&self, id: GroupId) -> Option<&Primary> {
        self.replica(id)?.0.primary.as_ref()
    }

    fn enter(&mut self, id: GroupId, phase: Phase) {
        let now = self.now;
        let primary = self.replica_mut(id).and_then(|replica| replica.primary.as_mut());
        primary.into_iter().for_each(|primary| primary.enter(phase, now));
    }

    /// Returns whether the replica of a group that this server has won is to be promoted, or `None`
    /// while that is not known.
    pub(super) fn elect(&mut self, id: GroupId) -> Option<bool> {
        if self.replica(id).is_none_or(|(it, _)| !it.is_with_group) && !self.hold_election(id)? {
            return Some(false);
        }
        self.has_reached(id, Phase::Prepared)
    }

    /// Returns whether a group may have its addresses, or `None` while that is not known.
    pub(super) fn may_serve(&mut self, id: GroupId) -> Option<bool> {
        self.enter(id, Phase::Promoted);
        self.has_reached(id, Phase::Serving)
    }

    fn has_reached(&mut self, id: GroupId, phase: Phase) -> Option<bool> {
        self.lead(id);
        let Some(primary) = self.primary(id).filter(|it| it.phase != phase) else {
            return Some(true);
        };
        if !self.is_late(id, primary.since) {
            return None;
        }
        self.out.tell(News::PromotionStalled(id));
        Some(false)
    }

    fn is_late(&self, id: GroupId, since: Instant) -> bool {
        let service = self.group(id).and_then(|group| group.config.services.first());
        service.is_none_or(|service| self.now.since(since) >= service.start_limit)
    }

    fn hold_election(&mut self, id: GroupId) -> Option<bool> {
        let others = self.replicas_of_others(id);
        let Some(situation) = self.situation(id, &others, None) else { return Some(false) };
        let is_late = self.is_late(id, self.engine.group(id)?.reason().1);
        let (right, floor) = (self.right(id), self.engine.floor(id).map(|floor| floor.highest()));
        let stamps = self.peers(id).into_iter().filter_map(|peer| Some(peer.report?.stamp?.0));
        let former = self.former(id).map(|former| former.floor);
        let (known, token) = (stamps.max().max(former), situation.role.token()?);
        let replica = self.groups.get_mut(id.index())?.replica.as_mut()?;
        let verdict = match replica.judge(&situation, is_late) {
            Verdict::Wait => return None,
            Verdict::Promote if right.is_err() => Verdict::Unfit,
            verdict => verdict,
        };
        self.out.tell(News::Election(id, replica.score.and_then(|score| score.value), verdict));
        if let Verdict::Yield(objection) = verdict {
            replica.objection = Some(objection);
        } else if verdict == Verdict::Promote {
            let is_forced = replica.forced.is_some();
            let is_intact = replica.copy.data(&situation.config).is_some_and(|it| it.is_intact);
            if is_forced || matches!(right, Ok(Right::Stamp(_))) && !is_intact {
                self.out.tell(News::LossAccepted(id));
            }
            let known = known.max(replica.copy.stamp.map(|stamp| stamp.mark)).unwrap_or_default();
            let primary = |floor| Primary::new(token, known.max(floor), is_forced, self.now);
            replica.handle_elected(floor.map(primary));
        }
        Some(verdict == Verdict::Promote)
    }

    /// Does what the primary of a group needs now.
    pub(super) fn lead(&mut self, id: GroupId) {
        if self.primary(id).is_none() {
            return;
        }
        self.follow_stop(id);
        self.stamp_primary(id);
        let Some(group) = self.groups.get(id.index()) else { return };
        let peers = peers(&group.config, &self.reports, &self.engine);
        let Some(around) = self.surroundings(id, &peers) else {
            return self.enter(id, Phase::Over);
        };
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let Some(replica) = &mut group.replica else { return };
        let is_busy = replica.is_busy();
        let Some(primary) = &mut replica.primary else { return };
        let (floor, is_in_vain) = (primary.review(&around), primary.is_in_vain(&around));
        let is_spread = self.engine.voters_below_floor(id).is_empty();
        primary.unspread = primary.unspread.or(Some(self.now));
        primary.unspread.take_if(|_| is_spread || primary.phase != Phase::Serving);
        if core::mem::take(&mut primary.is_doubted)
            && let Some(service) = group.services.first_mut()
        {
            service.monitor_due = service.monitor_due.map(|_| self.now);
        }
        if !is_busy && let Some((task, servers)) = primary.poll_task(&around) {
            replica.begin(task);
            self.out.run(Job::Replica(id, task, servers));
        } else if is_in_vain {
            self.cancel_task(id);
        }
        self.stamp_primary(id);
        if let Some(floor) = floor {
            self.call(Call::Floor(FloorInput::Raise(id, floor)));
        }
    }

    /// Gives a group up whose primary is [overdue](Primary::is_overdue) or
    /// [unwatched](Primary::is_unwatched).
    pub(super) fn bound_loss(&mut self, id: GroupId) {
        let Some((primary, (_, config))) = self.primary(id).zip(self.replica(id)) else { return };
        let news = if primary.is_overdue(&config, self.now) {
            News::FloorOverdue(id)
        } else if primary.is_unwatched(&config, self.now) {
            News::Unwatched(id)
        } else {
            return;
        };
        if self.give_up(id) {
            self.out.tell(news);
        }
    }

    /// Lets the primary know how far the stop of its group is.
    fn follow_stop(&mut self, id: GroupId) {
        let Some((group, (_, config))) = self.group(id).zip(self.replica(id)) else { return };
        let Some(primary) = self.primary(id) else { return };
        let is_down = group.deferred == Some(Call::Stopped(id, true));
        if primary.lacks_last_score() && (self.has_primary_failed(id) || !self.engine.is_leaving())
        {
            // One that was only stopped starts again, and says its score in the election.
            let has_failed = self.has_primary_failed(id);
            self.replica_mut(id).into_iter().for_each(|replica| replica.has_begun = has_failed);
            self.enter(id, Phase::Over);
        } else if is_down && config.compares_scores() && primary.has_served() {
            self.enter(id, Phase::Demoted);
        } else if is_down {
            self.enter(id, Phase::Over);
        } else if group.lifecycle.is_first_stopping() {
            self.enter(id, Phase::Demoting);
        }
    }

    fn has_primary_failed(&self, id: GroupId) -> bool {
        let last = self.group(id).and_then(|group| group.services.first());
        let is_dead = |it: &(_, _)| it.0 == service::Fault::Failed(service::Action::Monitor);
        last.is_some_and(|service| service.faults.iter().any(is_dead))
    }

    fn stamp_primary(&mut self, id: GroupId) {
        let Some(((replica, config), floor)) = self.replica(id).zip(self.engine.floor(id)) else {
            return;
        };
        let Some(mark) = replica.primary.as_ref().and_then(|it| it.stamp(floor)) else { return };
        let is_founded = floor.confirmed().is_some()
            || replica.copy.stamp.is_some_and(|stamp| stamp.source != Source::Founding);
        let source = if is_founded { Source::Promoted } else { Source::Founding };
        let epoch = self.engine.settings_in_force().0.epoch;
        let stamp = |replica: &mut Replica| replica.copy.set_stamp(mark, source, &config, epoch);
        self.replica_mut(id).into_iter().for_each(stamp);
        self.save_stamp(id);
    }

    fn surroundings<'s>(&self, id: GroupId, peers: &'s [Peer<'s>]) -> Option<Surroundings<'s>> {
        let (replica, config) = self.replica(id)?;
        let is_saved = !replica.copy.is_dirty && !self.saving.has_stamps();
        // An interface that is down has the group offered, and kept if nobody does better.
        let is_kept = self.engine.group(id)?.reason().0 == Reason::NoTaker;
        let is_silent =
            self.interfaces.state_of(id) >= State::Silent || !self.group(id)?.is_equipped;
        Some(Surroundings {
            config,
            peers,
            floor: *self.engine.floor(id)?,
            saved: replica.copy.stamp.filter(|_| is_saved).map(|stamp| stamp.mark),
            has_authority: self.engine.authority_end(id).is_some_and(|end| self.now < end),
            needs_stamp: self.has_void_stamp(id) && self.engine.may_have(id),
            is_cut_off: config.is_synchronous && is_silent && !is_kept,
            hears_until: self.hears_until(id),
            now: self.now,
        })
    }

    /// Returns when a server would be lost that has fallen silent two heartbeats before the newest
    /// frame that a quorum has answered.
    fn hears_until(&self, id: GroupId) -> Option<Instant> {
        let config = self.engine.config();
        let (span, timing) = (config.groups.get(id.index())?.authority, config.timing);
        let lost = self.engine.authority_end(id)? + timing.dead;
        let early = span + timing.heartbeat.times(2);
        Some(Instant::ZERO + lost.since(Instant::ZERO).checked_sub(early)?)
    }

    pub(super) fn primary_report(&self, id: GroupId) -> Option<PrimaryReport> {
        self.primary(id)?.report(&self.surroundings(id, &self.peers(id))?)
    }

    /// Returns the servers to which this one would hand a group over.
    pub(super) fn successors(&self, id: GroupId) -> NodeSet {
        self.followers(id, self.primary_report(id).as_ref(), |progress| progress.may_succeed)
    }

    /// Tells the engine that a group has failed or stopped, as soon as its replicas are ready.
    pub(super) fn defer(&mut self, id: GroupId, call: Call) {
        self.groups.get_mut(id.index()).into_iter().for_each(|group| group.deferred = Some(call));
        self.lead(id);
        self.tell_deferred(id);
    }

    pub(super) fn tell_deferred(&mut self, id: GroupId) {
        let Some(call) = self.group(id).and_then(|group| group.deferred) else { return };
        let lag_limit = self.replica(id).map(|(_, config)| config.lag_limit).unwrap_or_default();
        let waits = |primary: &Primary| match primary.phase {
            Phase::Demoted => true,
            Phase::Closing => !self.is_late(id, primary.since + lag_limit),
            // If another service fails right after the promotion, nobody could take the group.
            Phase::Serving => {
                !self.is_late(id, primary.since)
                    && !self.has_primary_failed(id)
                    && self.successors(id).is_empty()
                    && self.peers(id).iter().any(|peer| peer.is_alive && !peer.is_remote)
            }
            _ => false,
        };
        if !self.primary(id).is_some_and(waits) {
            self.groups.get_mut(id.index()).into_iter().for_each(|group| group.deferred = None);
            self.call(call);
        }
    }
}
