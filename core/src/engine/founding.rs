//! A server's part in the first agreement of a cluster, and what it tells others of its settings.

use super::{Engine, Terms};
use crate::change::{Counted, Version};
use crate::frame::{Extension, Progress};
use crate::node::{NodeId, NodeSet};
use crate::quorum::Module;
use crate::time::{Duration, Instant};

/// In a cluster in which nothing happens, one of so many frames has an extension. The number is
/// odd, because witnesses get every second frame.
const EXTENDED_FRAMES: u64 = 7;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Has this server agree on its settings, which have these `terms`, when it first meets another
    /// one, unless it `has_record` already. Call this right after what the disk says.
    pub fn agree_from_first_meeting(&mut self, terms: Terms, has_record: bool) {
        self.member.begin_founding(has_record);
        self.adopt_terms(terms);
    }

    /// Returns whether this server remembers its settings, so that another file is a proposal.
    #[must_use]
    pub const fn has_agreed(&self) -> bool {
        self.member.founding.has_record
    }

    /// Returns the servers that have the same digest, but other witnesses or other services in
    /// their guarded groups. This server claims nothing while there are any.
    #[must_use]
    pub fn with_other_bindings(&self) -> NodeSet {
        self.member.founding.unlike
    }

    /// Returns the living servers that hear another start of a witness than this one. That is so
    /// for a moment when a witness restarts.
    #[must_use]
    pub fn with_other_witness(&self) -> NodeSet {
        self.member.founding.other_witness.intersection(self.member.peers.alive())
    }

    /// Saves the settings at the first meeting, and notes when the cluster is established.
    pub(super) fn consider_founding(&mut self) {
        let founding = self.member.founding;
        if !founding.is_on || founding.is_established {
            return;
        }
        let first = Version { epoch: 0, digest: self.config.digest.to_le_bytes() };
        if self.member.change.is_new() {
            if self.all_begin_with(first) && self.member.change.teach(first, None, self.now) {
                self.schedule.record_news();
            }
        } else if founding.has_record {
            let is_changed = self.member.change.version().epoch > 0;
            self.member.founding.is_established = is_changed || self.is_informed_by(true);
        } else if !self.member.change.has_news() && self.has_met() {
            self.member.change.found(first);
        }
    }

    /// Returns whether this server hears another one with its settings, and no member that would
    /// keep them from being changed by agreement.
    fn has_met(&self) -> bool {
        let (member, alive) = (&self.member, self.member.peers.alive());
        let mut servers = alive.intersection(self.config.quorum.nodes()).iter();
        !alive.intersection(member.founding.alike).is_empty()
            && member.change.is_unchanged()
            && self.now.has_reached(self.started + self.config.timing.dead)
            && member.can_change(self.now)
            && !servers.any(|server| member.is_earlier(server))
            && (member.change.remembers() || self.is_informed())
    }

    /// Returns whether all members are heard, and none knows other settings than the `first`. Then
    /// there is nobody who could teach more.
    fn all_begin_with(&self, first: Version) -> bool {
        let agrees = |node: NodeId| {
            self.member.peers.settings(node).is_some_and(|(digest, told)| {
                let read = told.next.filter(|_| told.progress.has(Progress::NEW));
                let has_file = read.is_some_and(|read| read.digest == first.digest)
                    || (digest == first.digest && self.member.means_the_same(node, digest));
                let has_begun = told.next.is_some_and(|next| next.ballot.0 > 0);
                let is_free = digest == first.digest || !told.progress.has(Progress::ESTABLISHED);
                told.epoch == 0 && !has_begun && if node.is_witness() { is_free } else { has_file }
            })
        };
        self.config.quorum.members().without(self.config.me).iter().all(agrees)
    }

    /// Returns whether no later settings can be in force, or a person has said so.
    pub(super) fn is_informed(&self) -> bool {
        let founding = &self.member.founding;
        // Each half is a quorum there, so nobody could ever be taught.
        let is_unsafe = founding.is_on && self.config.quorum.modules().contains(&Module::TwoNodes);
        self.is_informed_by(founding.is_established)
            || (self.has_settings() && (is_unsafe || self.terms.is_recovered))
    }

    /// Returns whether the members that are silent or have other settings are no quorum; if it
    /// `needs_memory`, not even with those that have found an empty disk.
    pub(super) fn is_informed_by(&self, needs_memory: bool) -> bool {
        let (counted, founding) = (self.member.change.counted(), &self.member.founding);
        let same = |node: &NodeId| {
            let (theirs, remembers) =
                (self.member.counted_by(*node), founding.remembering.contains(*node));
            // A witness that remembers and knows no settings has accepted no change.
            let is_unchanged = theirs == Some(Counted::default()) && counted.version.epoch == 0;
            (theirs == Some(counted) && (remembers || !needs_memory)) || (is_unchanged && remembers)
        };
        let known: NodeSet = self.member.peers.alive().iter().filter(same).collect();
        let quorum = &self.config.quorum;
        let others = quorum.members().difference(known.with(self.config.me));
        self.has_settings() && !quorum.is_met_by(others)
    }

    /// Returns the extension of the frame `sequence`, if a peer may need one.
    pub(super) fn extension(&self, sequence: u64) -> Option<Extension> {
        let (_, bindings) = self.member.founding.own.filter(|_| self.has_settings())?;
        let (timing, peers) = (&self.config.timing, &self.member.peers);
        let is_recent = |at: Instant| self.now.since(at) < timing.dead.times(2);
        let is_new = |node| peers.session(node).is_none_or(|session| is_recent(session.since));
        let is_needed = sequence.is_multiple_of(EXTENDED_FRAMES)
            || self.settings.taken.as_ref().is_some_and(|(at, _)| is_recent(*at))
            || self.member.others().iter().any(is_new);
        let micros = |span: Duration| u32::try_from(span.as_micros()).unwrap_or(u32::MAX);
        let (heartbeat_us, dead_us) = (micros(self.schedule.heartbeat()), micros(timing.dead));
        is_needed.then_some(Extension { heartbeat_us, dead_us, bindings })
    }
}
