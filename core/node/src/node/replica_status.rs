//! What a node says of replication.

use alloc::vec::Vec;

use lifesign_core::group::GroupId;
use lifesign_core::node::{NodeId, NodeSet};

use super::Node;
use crate::alert::Alert;
use crate::election::objection::Objection;
use crate::engine::Driven;
use crate::outlook::holder;
use crate::replication::{FollowerReport, PrimaryReport, Progress, Report, State};
use crate::succession::Bar;

impl<E: Driven> Node<E> {
    /// Returns how the replica of a server keeps up, if the holder of its group says so.
    #[must_use]
    pub fn progress(&self, id: GroupId, server: NodeId) -> Option<Progress> {
        self.follower(id, server).map(|it| it.progress)
    }

    pub(super) fn follower(&self, id: GroupId, server: NodeId) -> Option<FollowerReport> {
        let rank = self.group(id)?.config.nodes.iter().position(|it| *it == server)?;
        self.serving_report(id)?.followers.into_iter().find(|it| it.rank == rank)
    }

    /// Returns whether the replica of a server has just been told to follow.
    #[must_use]
    pub fn is_joining(&self, id: GroupId, server: NodeId) -> bool {
        let own = self.replica(id).filter(|_| server == self.me() && !self.is_stamping(id));
        let is_following = own.is_some_and(|(it, _)| it.obstacle().is_none() && !it.is_failing())
            && holder(&self.engine, id).is_some_and(|holder| holder != server)
            && matches!(self.bar(id), Some(Bar::Unfollowed | Bar::Unmeasured));
        is_following
            || self.owes_proof(id, server)
            || self.progress(id, server).is_some_and(|it| it.state == State::Joining)
    }

    /// Returns why the replica of a group is not promoted here although it runs.
    #[must_use]
    pub fn bar(&self, id: GroupId) -> Option<Bar> {
        self.replica(id).and_then(|_| self.right(id).err())
    }

    /// Returns which other replica keeps that of a group from a promotion here.
    #[must_use]
    pub fn objection(&self, id: GroupId) -> Option<Objection> {
        let others = self.replicas_of_others(id);
        self.replica(id)?.0.present_objection(&self.situation(id, &others, None)?)
    }

    /// Returns whether replication lets the holder of a group hand it to a server.
    #[must_use]
    pub fn may_move(&self, id: GroupId, to: NodeId) -> bool {
        let is_listed = self.group(id).is_some_and(|group| group.config.nodes.contains(&to));
        let moves = is_listed && holder(&self.engine, id).is_some_and(|holder| holder != to);
        !moves || !self.is_stamping(id) || self.progress(id, to).is_some_and(|it| it.may_succeed)
    }

    /// Returns whether a node is at the other site than the holder of a group.
    pub(super) fn is_remote_from_holder(&self, id: GroupId, node: NodeId) -> bool {
        let both = self.group(id).zip(holder(&self.engine, id));
        both.is_some_and(|(group, holder)| group.config.are_remote(holder, node))
    }

    fn serving_report(&self, id: GroupId) -> Option<PrimaryReport> {
        let report = self.primary_report(id).or_else(|| self.holder_report(id).cloned());
        report.filter(|report| !report.is_ending)
    }

    /// Returns the servers of whose replicas a holder says something.
    pub(super) fn followers(
        &self,
        id: GroupId,
        report: Option<&PrimaryReport>,
        is_meant: impl Fn(Progress) -> bool,
    ) -> NodeSet {
        let meant = report.iter().flat_map(|it| &it.followers).filter(|it| is_meant(it.progress));
        meant.filter_map(|it| self.group(id)?.config.nodes.get(it.rank).copied()).collect()
    }

    pub(super) fn is_overruled(&self, id: GroupId) -> bool {
        let both = self.replica(id).zip(self.holder_report(id));
        both.is_some_and(|((replica, _), holder)| {
            replica.copy.is_overruled(holder.mark)
                || (self.has_void_stamp(id) && !replica.follows(holder.token))
        })
    }

    /// Returns whether nobody holds a group, and no other living replica would be promoted.
    pub(super) fn has_only_good_replica(&self, id: GroupId) -> bool {
        let is_unheld = |_: &_| holder(&self.engine, id).is_none() && self.right(id).is_ok();
        let Some((_, config)) = self.replica(id).filter(is_unheld) else { return false };
        let Some(own) = self.own_report(id) else { return false };
        let is_worse = |it: &Report| {
            !it.reaches(own.floor) || config.compares_scores() && it.score() < own.score()
        };
        self.peers(id).iter().all(|peer| !peer.is_alive || peer.report.is_some_and(is_worse))
    }

    /// Returns the living voters that have had time to save the floor of this holder, in vain.
    pub(super) fn voters_without_floor(&self, id: GroupId) -> NodeSet {
        let unspread = self.primary(id).and_then(|primary| primary.unspread).zip(self.replica(id));
        let is_late = unspread.is_some_and(|(since, it)| self.now.since(since) >= it.1.probe);
        if is_late { self.engine.voters_below_floor(id) } else { NodeSet::EMPTY }
    }

    pub(super) fn replication_alerts(&self, id: GroupId) -> Vec<Alert> {
        let Some(group) = self.group(id) else { return Vec::new() };
        let Some(config) = group.config.replica else { return Vec::new() };
        let objection = group.replica.as_ref().and_then(|replica| replica.objection);
        let mut all: Vec<_> = objection.map(|it| Alert::Objection(id, it)).into_iter().collect();
        all.extend(self.is_overruled(id).then_some(Alert::Overruled(id)));
        let is_barred = !matches!(self.bar(id), None | Some(Bar::Unmeasured | Bar::Behind(_)));
        let waits = is_barred && !self.is_booting() && holder(&self.engine, id).is_none();
        all.extend(waits.then_some(Alert::Barred(id)));
        if config.floor.is_none() {
            return all;
        }
        let earlier = self.engine.member().without_floors(self.now);
        let peers = self.peers(id);
        let modern = peers.iter().filter(|it| it.report.is_some()).map(|it| it.server).collect();
        all.extend(earlier.difference(modern).iter().map(|voter| Alert::NoFloor(id, voter)));
        all.extend(self.voters_without_floor(id).iter().map(|it| Alert::FloorMissing(id, it)));
        let Some(report) = self.serving_report(id) else {
            let is_elsewhere = holder(&self.engine, id).is_some_and(|holder| holder != self.me());
            all.extend(
                (is_elsewhere && self.is_stamping(id)).then_some(Alert::ReplicationUnknown(id)),
            );
            return all;
        };
        for it in report.followers {
            let server = group.config.nodes.get(it.rank);
            let server =
                server.filter(|_| !matches!(it.progress.state, State::Current | State::Earlier));
            all.extend(server.map(|server| Alert::Replication(id, *server, it.progress.state)));
        }
        all
    }
}
