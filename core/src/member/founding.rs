//! A cluster has agreed on its settings from its first meeting.
//!
//! A server that meets another one with the same settings saves them as epoch 0. Once the members
//! that remember them are part of every quorum, the cluster is *established*. From then on it is
//! treated like one that has changed its settings: voters support nobody with other settings, and a
//! member with an empty disk takes no part until it is taught.

use serde::{Deserialize, Serialize};

use super::Member;
use crate::change::{Bindings, Digest, Version};
use crate::frame::{Body, Echo, Extension, Flags, Progress};
use crate::group::GroupId;
use crate::node::{NodeId, NodeSet};
use crate::time::Instant;

/// What a member knows of the agreement. By default it behaves like one of an earlier release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Founding {
    pub(crate) is_on: bool,
    /// Whether settings in force are on its disk, or on their way there.
    pub(crate) has_record: bool,
    pub(crate) is_established: bool,
    /// The peers that have not lost their memory, by their last frames of version 2.
    pub(crate) remembering: NodeSet,
    /// The settings that a server runs with.
    pub(crate) own: Option<(Digest, Bindings)>,
    /// The servers with that digest whose bindings are the same, and those with others. A server
    /// stays among the latter while it is silent.
    pub(crate) alike: NodeSet,
    pub(crate) unlike: NodeSet,
    /// The servers that hear another start of a witness than this one does.
    pub(crate) other_witness: NodeSet,
    /// The members that a person has declared gone.
    pub(crate) gone: NodeSet,
    /// The members that may have become other machines after the own frame with this number.
    pub(crate) replaced: (NodeSet, u64),
}

/// Whether a peer hears the same starts of the witnesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WitnessView {
    Same,
    Unknown,
    Other,
}

impl Founding {
    /// Returns whether an echo of `peer` may come from the machine that it was before.
    pub(super) fn is_outdated(&self, peer: NodeId, echo: &Echo) -> bool {
        self.replaced.0.contains(peer) && echo.sequence <= self.replaced.1
    }
}

fn set(nodes: &mut NodeSet, node: NodeId, is_in: bool) {
    *nodes = if is_in { nodes.with(node) } else { nodes.without(node) };
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Member<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether the living `peer` is known to run a release that agrees on no bindings.
    #[must_use]
    pub fn is_earlier(&self, peer: NodeId) -> bool {
        self.peers.settings(peer).is_some_and(|(_, told)| !told.progress.has(Progress::FOUNDS))
    }

    /// Keeps the rules of this module from now on.
    pub(crate) const fn begin_founding(&mut self, has_record: bool) {
        self.founding.is_on = true;
        (self.founding.has_record, self.founding.is_established) = (has_record, has_record);
    }

    /// Returns `progress` with what this member says of the agreement.
    pub(super) fn with_founding(&self, progress: Progress, now: Instant) -> Progress {
        let Founding { is_on, is_established, .. } = self.founding;
        let is_free = self.me.is_witness() && self.change.is_unchanged() && self.is_idle(now);
        progress
            .with_if(Progress::FOUNDS, is_on)
            .with_if(Progress::REMEMBERS, is_on && self.change.remembers())
            .with_if(Progress::ESTABLISHED, is_established && !is_free)
    }

    /// Compares the witnesses in a body that has not been renumbered with those that are heard.
    pub(super) fn witness_view(&self, body: &Body<ECHOES, GROUPS>) -> WitnessView {
        let witnesses = self.others.iter().filter(|node| node.is_witness());
        let views = witnesses.map(|node| match (self.peers.session(node), body.echo_of(node)) {
            (Some(session), Some(echo)) if session.boot == echo.boot => WitnessView::Same,
            (Some(_), Some(_)) => WitnessView::Other,
            _ => WitnessView::Unknown,
        });
        views.max().unwrap_or(WitnessView::Same)
    }

    /// Learns from the newest frame of `node`, which may have `opened` its session.
    pub(super) fn record_founding(
        &mut self,
        (node, opened): (NodeId, bool),
        extension: Option<(Extension, WitnessView)>,
    ) {
        let state = &mut self.founding;
        if opened {
            state.remembering.remove(node);
            state.alike.remove(node);
        }
        let Some((digest, told)) = self.peers.settings(node) else { return };
        let says = |flag| told.progress.has(flag);
        let is_earlier = !says(Progress::FOUNDS) && !says(Progress::NEW);
        set(&mut state.remembering, node, is_earlier || says(Progress::REMEMBERS));
        let Some((own_digest, own)) = state.own else { return };
        if digest != own_digest || is_earlier {
            state.alike.remove(node);
            state.unlike.remove(node);
            state.other_witness.remove(node);
        } else if let Some((Extension { bindings, .. }, view)) = extension {
            // One machine may have another address for each server.
            let is_same_machine = bindings.witnesses == own.witnesses
                || view == WitnessView::Same
                || (view == WitnessView::Unknown && state.alike.contains(node));
            let is_alike = is_same_machine && bindings.services == own.services;
            // A newcomer with a wrong file must not stop the cluster.
            let counts = says(Progress::ESTABLISHED) || !state.is_established;
            set(&mut state.alike, node, is_alike);
            set(&mut state.unlike, node, !is_alike && counts);
            set(&mut state.other_witness, node, view == WitnessView::Other);
        }
    }

    /// Returns whether this member may believe that `node`, which has `digest` in force, means the
    /// same settings by it.
    pub(crate) fn means_the_same(&self, node: NodeId, digest: Digest) -> bool {
        let is_own = self.founding.own.is_some_and(|(own, _)| own == digest);
        !is_own || self.is_earlier(node) || self.founding.alike.contains(node)
    }

    /// Returns whether `node` has just started, while this voter supports a server after a
    /// recovery. `node` may come from another recovery, and that server has to hear of it first.
    pub(crate) fn protects_holder(&self, node: NodeId, now: Instant) -> bool {
        self.change.follows_recovery()
            && self.peers.session(node).is_some_and(|it| it.body.flags.has(Flags::BOOTING))
            && GroupId::all().any(|group| self.voter.promise(group, now).is_some())
    }

    /// Learns that an established cluster has `version` in force, from a peer that is `informed`
    /// or not.
    pub(super) fn hear_established(&mut self, version: Version, informed: bool, now: Instant) {
        if !informed {
            self.change.distrust_empty_disk();
        }
        let own = self.change.version();
        if self.change.is_new() || !self.change.is_unchanged() || version.epoch > 0 {
            return;
        }
        if !self.me.is_witness() {
            if own != version && !self.founding.has_record {
                self.change.forget(now);
            }
        } else if own != version && (own == Version::default() || (informed && self.is_idle(now))) {
            self.change.found(version);
        }
    }

    /// Returns whether nobody is left of the cluster that this witness knew: the servers have been
    /// installed anew.
    fn is_idle(&self, now: Instant) -> bool {
        let digest = self.change.version().digest;
        self.peers.sessions().all(|(_, session)| session.body.digest != digest)
            && GroupId::all().all(|group| self.voter.promise(group, now).is_none())
    }

    /// Takes from a frame of version 1 that only looks for a silent witness the echoes of peers
    /// without memory. It cannot tell them that the cluster is established.
    pub(crate) fn hide_from_newcomers(&self, body: &mut Body<ECHOES, GROUPS>, now: Instant) {
        if self.founding.is_established && self.can_change(now) {
            body.echoes.retain(|echo| self.founding.remembering.contains(echo.node));
        }
    }
}
