//! The replica of a group among those of the other servers: its tasks, its stamp, its right, and
//! the notes about them.

use alloc::boxed::Box;
use alloc::vec::Vec;

use lifesign_core::engine::{Engine, FloorInput, Replicated, Right};
use lifesign_core::floor::Mark;
use lifesign_core::frame::LinkClass;
use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{NodeId, NodeSet};

use super::{Group, Node};
use crate::config::{GroupConfig, ReplicaConfig};
use crate::effect::{Job, News, Note, Save};
use crate::engine::{Call, Driven};
use crate::input::{Outcome, Said};
use crate::lifecycle::Progress;
use crate::outlook;
use crate::replica::task::{Found, Task};
use crate::replica::{Replica, Situation};
use crate::replication::{Peer, PrimaryReport, Report, Reports, State};
use crate::stamp::{Source, Stamp};
use crate::standing::{ReplicaRole, Standing};
use crate::succession::{self, Bar, Past};

/// After so many intervals without a note, the last one is old.
const FRESH: u64 = 5;

/// Returns the other servers of a group that has a floor.
pub(super) fn peers<'r>(
    group: &GroupConfig,
    reports: &'r Reports,
    engine: &Engine,
) -> Vec<Peer<'r>> {
    let Some(ReplicaConfig { floor: Some(name), probe, .. }) = group.replica else {
        return Vec::new();
    };
    let earlier = engine.member().without_floors(engine.now());
    let others = group.nodes.iter().copied().enumerate().filter(|it| it.1 != engine.config().me);
    let peer = |(rank, server)| {
        let heard = reports.of(server, name, engine);
        Peer {
            server,
            rank,
            is_alive: engine.member().peers.session(server).is_some(),
            is_earlier: heard.is_none() && earlier.contains(server),
            is_remote: group.are_remote(server, engine.config().me),
            report: heard.map(|(report, _)| report),
            is_fresh: heard.is_some_and(|(_, age)| age < probe.times(FRESH)),
        }
    };
    others.map(peer).collect()
}

impl<E: Driven> Node<E> {
    pub(super) fn replica(&self, id: GroupId) -> Option<(&Replica, ReplicaConfig)> {
        self.group(id).and_then(|group| group.replica.as_ref().zip(group.config.replica))
    }

    pub(super) fn replica_mut(&mut self, id: GroupId) -> Option<&mut Replica> {
        self.groups.get_mut(id.index())?.replica.as_mut()
    }

    pub(super) fn peers(&self, id: GroupId) -> Vec<Peer<'_>> {
        self.group(id).map(|it| peers(&it.config, &self.reports, &self.engine)).unwrap_or_default()
    }

    /// Does what the replica of a group needs now.
    pub(super) fn tend_replica(&mut self, id: GroupId) {
        if self.replica(id).is_none() {
            return;
        }
        self.heed_holder(id);
        self.tend_proof(id);
        self.checkpoint_before_offer(id);
        self.begin_task(id);
        self.lead(id);
        self.review_former_stamps(id);
        self.bound_loss(id);
        if self.group(id).is_some_and(|it| it.lifecycle.progress() == Progress::Acquiring) {
            self.resume_start(id);
        }
        self.save_stamp(id);
        self.tell_right(id);
        self.tell_able(id);
    }

    pub(super) fn save_stamp(&mut self, id: GroupId) {
        if self.replica_mut(id).is_some_and(|it| core::mem::take(&mut it.copy.is_dirty)) {
            self.save(Save::Stamps);
        }
    }

    fn begin_task(&mut self, id: GroupId) {
        let (others, holder) = (self.replicas_of_others(id), self.holder_report(id).cloned());
        let Some(situation) = self.situation(id, &others, holder.as_ref()) else { return };
        let Some(replica) = self.replica_mut(id) else { return };
        let Situation { config, now, .. } = situation;
        let is_ending = holder.as_ref().is_some_and(|it| it.is_ending);
        let step = config.probe.scaled(1, if is_ending { 10 } else { 4 });
        replica.wake = config.floor.map(|_| now.next_tick(step));
        if situation.promoted.is_some() {
            (replica.objection, replica.forced) = (None, None);
        }
        replica.forced.take_if(|until| now.has_reached(*until));
        replica.review_lag(config.probe, now);
        if replica.is_in_vain(&situation) {
            self.cancel_task(id);
        } else if let Some(task) = replica.poll_task(&situation) {
            let promoted = situation.promoted.filter(|_| task == Task::Follow);
            self.out.run(Job::Replica(id, task, promoted.map(|it| it.1).into_iter().collect()));
        }
    }

    pub(super) fn cancel_task(&mut self, id: GroupId) {
        self.out.cancel(|job| matches!(job, Job::Replica(group, ..) if *group == id));
    }

    pub(super) fn handle_replica_ended(&mut self, id: GroupId, outcome: Outcome, said: Said) {
        if let Some(group) = self.groups.get_mut(id.index())
            && let Some((replica, config)) = group.replica.as_mut().zip(group.config.replica)
        {
            replica.handle_ended(outcome, said.whole(), &config, self.now);
            // If the first sweep could not demote it, no later sweep looks at a replica.
            if matches!(outcome, Outcome::Found(Found::Unpromoted | Found::Down)) {
                group.strays.take_in(0, None);
            }
        }
        self.tell_right(id);
        self.tell_able(id);
    }

    /// Takes the stamp that the holder has for this copy of the data.
    fn heed_holder(&mut self, id: GroupId) {
        let Some(((replica, config), floor)) = self.replica(id).zip(self.engine.floor(id)) else {
            return;
        };
        let ticket = replica.copy.ticket(&config, self.engine.member().sequence.boot());
        let word = self.holder_report(id).and_then(|holder| {
            let own = holder.followers.iter().find(|it| ticket.is_some() && it.ticket == ticket);
            Some((holder.token, holder.mark, *own?))
        });
        let follows = self
            .other_holder(id)
            .is_some_and(|(token, holder)| replica.follows(token) || self.is_mute(holder));
        let unstamped = (follows && !self.is_stamping(id)).then(|| floor.highest());
        let is_valid = !self.has_void_stamp(id);
        let (epoch, now) = (self.engine.settings_in_force().0.epoch, self.now);
        let Some(replica) = self.replica_mut(id) else { return };
        replica.copy.unstamped = unstamped.or(replica.copy.unstamped);
        if let Some(stamp) = replica.copy.stamp.as_mut().filter(|it| is_valid && it.epoch < epoch) {
            (*stamp, replica.copy.is_dirty) = (stamp.carried_to(epoch), true);
        }
        match word {
            Some((_, mark, own)) if own.is_granted => {
                replica.copy.set_stamp(mark, Source::Granted, &config, epoch);
            }
            Some((token, _, own)) if own.progress.state == State::Detached => {
                replica.handle_detached(token, now);
            }
            _ => {}
        }
    }

    /// Returns the other server that holds a group by its frames, and its token.
    fn other_holder(&self, id: GroupId) -> Option<(Token, NodeId)> {
        let wants = self.engine.member().peers.sessions().map(|it| (it.0, it.1.body.want(id)));
        wants.filter_map(|it| Some((it.1.filter(|want| want.phase.is_held())?.token, it.0))).max()
    }

    /// Returns what that server has lately said of this promotion, unless a later one is known. A
    /// primary that has stalled goes on for a moment.
    pub(super) fn holder_report(&self, id: GroupId) -> Option<&PrimaryReport> {
        let (token, holder) = self.other_holder(id)?;
        let peer = self.peers(id).into_iter().find(|peer| peer.server == holder)?;
        let primary = peer.fresh_report()?.primary.as_ref()?;
        (primary.token == token && !self.knows_later_promotion(id, primary.mark)).then_some(primary)
    }

    /// Returns whether a group has a floor, and no holder of an earlier release.
    pub(super) fn is_stamping(&self, id: GroupId) -> bool {
        let holder = outlook::holder(&self.engine, id);
        self.engine.floor(id).is_some()
            && !self.peers(id).iter().any(|peer| peer.is_earlier && Some(peer.server) == holder)
    }

    /// Returns whether nothing but the floor could keep the replica of a group from a promotion.
    pub(super) fn is_promotable(&self, id: GroupId) -> bool {
        self.replica(id).is_none_or(|(it, config)| {
            it.obstacle().is_none() && (config.floor.is_some() || self.right(id).is_ok())
        })
    }

    /// Returns whether the stamp of the replica of a group is from before a recovery.
    pub(super) fn has_void_stamp(&self, id: GroupId) -> bool {
        let stamp = self.group(id).and_then(Group::stamp);
        stamp.is_some_and(|it| self.engine.is_recovered_since(it.epoch))
    }

    /// Returns whether the floor of a group or its stamp here is from a promotion after `mark`'s.
    fn knows_later_promotion(&self, id: GroupId, mark: Mark) -> bool {
        let stamp = self.group(id).and_then(Group::stamp).filter(|_| !self.has_void_stamp(id));
        let floor = self.engine.floor(id).map(|floor| floor.highest());
        let known = floor.max(stamp.map(|stamp| stamp.mark));
        known.is_some_and(|known| (known.era, known.token) > (mark.era, mark.token))
    }

    /// Returns by what right the replica of a group may be promoted.
    pub(super) fn right(&self, id: GroupId) -> Result<Right, Bar> {
        let (replica, config) = self.replica(id).ok_or(Bar::Unmeasured)?;
        let stamp = replica.copy.stamp;
        if replica.copy.is_unfollowed && replica.forced.is_none() {
            return Err(Bar::Unfollowed);
        }
        replica.copy.data(&config).ok_or(Bar::Unmeasured)?;
        let Some(own) = self.own_report(id) else { return Ok(Right::None) };
        let is_remote = self.group(id).is_some_and(|it| it.config.remote.contains(self.me()));
        let past = Past {
            floor: self.engine.floor(id).map(|floor| floor.highest()).unwrap_or_default(),
            is_doubtful: self.former(id).is_some_and(|former| former.is_doubtful),
        };
        match replica.copy.unstamped.filter(|floor| stamp.is_none() && *floor >= own.floor) {
            _ if replica.forced.is_some() => Ok(Right::Forced),
            Some(floor) if !config.is_synchronous => Ok(Right::Founding(floor)),
            _ if self.has_void_stamp(id) => Err(Bar::Stale(NodeSet::EMPTY)),
            _ => match succession::right(&own, &self.peers(id), &config, past)? {
                // The first promotion needs no stamp.
                Right::Founding(_) if is_remote => Err(Bar::Stale(NodeSet::EMPTY)),
                // No floor under a new name is measured against a former stamp.
                Right::Founding(_) if past.floor == Mark::default() => {
                    Ok(Right::Founding(stamp.unwrap_or_default().mark))
                }
                right => Ok(right),
            },
        }
    }

    /// Tells the engine whether this server may claim a group, and who may have it next.
    pub(super) fn tell_right(&mut self, id: GroupId) {
        let config = self.group(id).and_then(|group| group.config.replica);
        let replicated = config.and_then(|config| {
            let mut it = Replicated::default();
            (it.name, it.is_strict) = (config.floor?, config.is_synchronous);
            (it.right, it.successors) = (self.right(id).unwrap_or_default(), self.successors(id));
            it.unproved = it.successors.iter().filter(|it| self.is_unproved(id, *it)).collect();
            if self.lacks_checkpoint(id) {
                it.unproved = it.successors;
            }
            Some(it)
        });
        if self.engine.floor(id).map(|floor| floor.replicated()) != replicated {
            self.out.tell(News::Fitness);
            self.call(Call::Floor(FloorInput::Group(id, replicated)));
        }
    }

    /// Returns how the replica of a group with a floor is.
    pub(super) fn own_report(&self, id: GroupId) -> Option<Report> {
        let (replica, config) = self.replica(id)?;
        let (former, floor) = (self.former(id), self.engine.floor(id)?.highest());
        let epoch = self.engine.settings_in_force().0.epoch;
        let carried = |it: Stamp| if self.has_void_stamp(id) { it } else { it.carried_to(epoch) };
        // A founding that has failed leaves a stamp, which may be older than that of another name.
        let stamps = [former.map(|former| former.stamp), replica.copy.stamp.map(carried)];
        let stamp = stamps.into_iter().flatten().max_by_key(|stamp| stamp.mark);
        Some(Report {
            name: config.floor?,
            floor: former.map_or(floor, |former| former.floor),
            stamp: stamp.map(|stamp| (stamp.mark, stamp.source)),
            is_saved: !replica.copy.is_dirty && !self.saving.has_stamps(),
            data: replica.copy.data_under(stamp, &config).filter(|_| replica.obstacle().is_none()),
            ticket: replica.copy.ticket(&config, self.engine.member().sequence.boot()),
            is_failing: replica.is_failing() || self.is_overruled(id),
            wants_proof: replica.proof_wanted.is_some(),
            primary: self.primary_report(id),
            timeline: replica.copy.identity(&config).and_then(|identity| identity.timeline),
        })
    }

    /// Tells the other servers of that, if it is news or due.
    pub(super) fn tell_report(&mut self, id: GroupId) {
        let Some((report, (replica, config))) = self.own_report(id).zip(self.replica(id)) else {
            return;
        };
        let (before, now) = (replica.reported.as_ref(), self.now);
        if before.is_some_and(|(said, at)| *said == report && now.since(*at) < config.probe) {
            return;
        }
        let current = |it: &Report| self.followers(id, it.primary.as_ref(), |it| it.is_current);
        let (old, new) = (before.map(|it| current(&it.0)).unwrap_or_default(), current(&report));
        let changed = old.union(new).difference(old.intersection(new));
        for server in changed.iter().filter(|_| report.primary.is_some()) {
            self.out.tell(News::Current(id, server, new.contains(server)));
        }
        self.send_note(Note::Replica(Box::new(report.clone())));
        if let Some(replica) = self.replica_mut(id) {
            replica.reported = Some((report, now));
        }
    }

    pub(super) fn handle_report(&mut self, from: NodeId, report: Report) {
        self.note_own_lag(&report);
        if self.reports.handle_heard(from, report, &self.engine) {
            // It may not have known this server yet when it was told last.
            let reported =
                self.groups.iter_mut().filter_map(|it| it.replica.as_mut()?.reported.as_mut());
            reported.for_each(|(_, at)| *at = Default::default());
        }
    }

    /// Returns how the replicas of the other living servers are. Silence is no consent: of one that
    /// says nothing, it is unknown. The score of a stale one is of another history.
    pub(super) fn replicas_of_others(&self, id: GroupId) -> Vec<(NodeId, Standing)> {
        let Some((group, (_, config))) = self.group(id).zip(self.replica(id)) else {
            return Vec::new();
        };
        let (known, peers) = (self.standings_of_others(id), self.peers(id));
        let floor = self.engine.floor(id).map(|floor| floor.highest()).unwrap_or_default();
        let unknown = Standing {
            group: id,
            is_ready: false,
            is_willing: false,
            lost_weight: 0,
            replica: Some(ReplicaRole::Unknown),
            score: None,
        };
        let needs_score = config.floor.is_some() && config.compares_scores();
        let is_superseded = |other: &Report| {
            other.is_founding()
                && self.own_report(id).is_some_and(|own| other.compare_timelines(&own).is_lt())
        };
        let of = |server: &NodeId| {
            self.engine.member().peers.session(*server).filter(|_| !self.is_mute(*server))?;
            let report = peers.iter().find(|it| it.server == *server).and_then(|it| it.report);
            let standing = known.iter().find(|it| it.0 == *server).map_or(unknown, |it| it.1);
            let is_stale = report.is_some_and(|it| !it.reaches(floor) || is_superseded(it));
            let counts = match standing.replica? {
                ReplicaRole::Unpromoted | ReplicaRole::Starting => !is_stale,
                // That it does not hold the group is in its frames.
                _ => (needs_score && !is_stale) || self.can_send_notes(*server),
            };
            counts.then_some((*server, standing))
        };
        group.config.nodes.iter().filter_map(of).collect()
    }

    /// Returns whether a server never sends notes: earlier releases have none on serial links.
    fn is_mute(&self, server: NodeId) -> bool {
        !self.engine.has_network() && self.engine.member().without_floors(self.now).contains(server)
    }

    /// Returns whether notes of a server can arrive now.
    fn can_send_notes(&self, server: NodeId) -> bool {
        let (config, peer) = (self.engine.config(), self.engine.member().peers.get(server));
        let links = peer.map(|it| it.heard_on(config.timing.dead, self.now)).unwrap_or_default();
        let is_serial = |at: usize| config.links.get(at) == Some(&LinkClass::Serial);
        self.has_serial_notes()
            || links.is_empty()
            || links.iter().any(|link| !is_serial(link.index()))
    }

    pub(super) fn situation<'s>(
        &self,
        id: GroupId,
        others: &'s [(NodeId, Standing)],
        holder: Option<&'s PrimaryReport>,
    ) -> Option<Situation<'s>> {
        let ((_, config), held) = (self.replica(id)?, self.other_holder(id));
        let is_promoted = |(token, _): &(Token, NodeId)| match self.is_stamping(id) {
            true => holder.is_some_and(|it| !it.is_ending),
            false => others.iter().any(|it| it.1.replica == Some(ReplicaRole::Promoted(*token))),
        };
        let mut wants = self.engine.member().peers.sessions().filter_map(|it| it.1.body.want(id));
        Some(Situation {
            role: self.engine.group(id)?.role(),
            others,
            is_disabled: self.engine.is_disabled(id),
            is_left_alone: self.is_pinned(id) || self.engine.is_leaving(),
            config,
            promoted: held.filter(is_promoted),
            holder,
            wanted: held.map(|it| it.0).or_else(|| wants.next().map(|want| want.token)),
            is_overruled: self.is_overruled(id),
            is_saved: !self.saving.has_stamps(),
            now: self.now,
        })
    }
}
