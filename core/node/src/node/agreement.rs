//! The steps of a [reload](crate::reload), and of a change on which the servers agree.

use alloc::string::String;

use lifesign_core::change::{Digest, Version};
use lifesign_core::engine::{Candidate, ChangeObstacle, NoRoom, RecoveryRefusal, Wish};
use lifesign_core::group::{GroupId, MAX_GROUPS};
use lifesign_core::member::Names;
use lifesign_core::node::{MAX_LINKS, NodeSet};
use lifesign_core::time::Instant;

use super::Node;
use crate::effect::{Effect, Save};
use crate::engine::{Call, Driven};
use crate::reload::{ConsentFacts, File, Proposal, Reading, Restart};

impl<E: Driven> Node<E> {
    /// Returns what becomes of the file of this server.
    pub fn propose(&mut self, file: File) -> Proposal {
        let epoch = self.engine.settings_in_force().0.epoch;
        let is_other = file.digest != self.engine.config().digest;
        let is_running = self.groups.iter().any(|group| group.lifecycle.is_up());
        // Servers of two names do not hear each other, and could not agree to the end.
        let is_possible = !file.is_renamed
            && self.engine.member().can_change(self.now)
            && !(is_running && file.needs_stop);
        self.reload.own = file;
        let is_applied = !self.reload.is_reading() && core::mem::take(&mut self.reload.is_applied);
        if is_other && !is_possible {
            // The file before it is not wanted any more.
            if self.reload.offered.is_some() {
                self.call(Call::Wish(Wish::Consent));
            }
            return Proposal::None;
        }
        if is_applied || self.reload.last_read.0 != file.plain {
            // The change that is under way is older than this file, and does not outdate it.
            let under_way = self.engine.member().change.latest();
            let follows = under_way.is_some_and(|next| next.digest != file.digest.to_le_bytes());
            self.reload.last_read = (file.plain, epoch.saturating_add(follows.into()));
            self.reload.wish =
                Some(if is_applied { Wish::Consent } else { Wish::Without(self.known_absent()) });
        }
        if !is_other && self.reload.offered.is_none() {
            return Proposal::None;
        }
        let first = self.reload.last_read.1;
        Proposal::Offer { epoch: first, is_outdated: first < epoch, is_other }
    }

    /// Gives the engine a configuration beside the one in force: a file that this server has read
    /// first in an `epoch`, or one that it has got from another server.
    ///
    /// Returns whether it was taken. It is not while the one that was given before has come into
    /// force and [`Effect::Agreed`] is still to come, or is under way, for that would be forgotten.
    /// A file is taken up again after that effect, and a missing configuration is asked for again.
    ///
    /// # Errors
    /// Both together have more members or groups than a cluster can have.
    pub fn offer(
        &mut self,
        file: File,
        (names, candidate): (Names, Candidate<MAX_GROUPS, MAX_LINKS>),
        epoch: Option<u32>,
        now: Instant,
    ) -> Result<bool, NoRoom> {
        self.begin_input(now);
        let latest =
            self.engine.member().change.latest().map(|next| u32::from_le_bytes(next.digest));
        let before = self.reload.offered.map(|offered| offered.digest);
        let is_needed =
            epoch.is_some() && latest.is_some() && latest == before && before != Some(file.digest);
        if is_needed || self.reload.running != self.engine.config().digest {
            return Ok(false);
        }
        self.turn.has_events = true;
        let wish = self.reload.wish.take().unwrap_or_else(|| self.engine.present_wish());
        let wish = file.limit(wish);
        let result =
            self.engine.handle_proposal(names, candidate, (file.terms, wish), epoch, self.now);
        self.reload.offered = result.is_ok().then_some(file);
        if before != Some(file.digest) {
            // No further frame may go to the new members of the earlier proposal.
            self.out.push(Effect::Narrow);
            self.save_texts();
        }
        result.map(|()| true)
    }

    /// Returns what its consent to a file that needs all nodes depends on.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    #[must_use]
    pub fn consent_facts(&self) -> ConsentFacts {
        let is_worked_on = |id: &GroupId| self.engine.maintenance_end(*id).is_some();
        let member = self.engine.member();
        let proposed = member.peers.all_settings().filter_map(|(_, told)| told.next);
        ConsentFacts {
            proposed: proposed.map(|next| next.digest).collect(),
            can_change: member.can_change(self.now),
            absent: self.absent_nodes(),
            in_maintenance: self.ids().filter(is_worked_on).collect(),
            is_saved: self.has_saved_settings(),
            is_calm: !self.is_stirred()
                && self.now.since(self.reload.stirred) >= self.engine.config().timing.dead,
        }
    }

    /// Says whether a change of the services on every node waits for the consent of any node.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    pub const fn set_waits_for_consent(&mut self, waits: bool) {
        self.reload.waits_for_consent = waits;
    }

    fn absent_nodes(&self) -> NodeSet {
        self.engine.silent_members().intersection(self.engine.config().quorum.nodes())
    }

    fn is_stirred(&self) -> bool {
        !self.absent_nodes().is_empty()
            || self.reload.offered.is_some_and(|file| file.needs_all_nodes)
            || self.engine.member().change.latest().is_some()
            || !self.engine.settings_in_force().1
            || self.reload.running != self.engine.config().digest
    }

    /// Returns what would keep a file from coming into force if all living servers had read it.
    #[must_use]
    pub fn obstacle_to(
        &self,
        file: File,
        candidate: &Candidate<MAX_GROUPS, MAX_LINKS>,
    ) -> Option<ChangeObstacle> {
        let (member, config) = (self.engine.member(), self.engine.config());
        if file.digest == config.digest && self.engine.settings_in_force().1 {
            member.change.latest().map(|_| ChangeObstacle::UnderWay)
        } else if file.is_marked && config.quorum.nodes().iter().any(|it| member.is_earlier(it)) {
            Some(ChangeObstacle::Earlier)
        } else {
            self.engine.obstacle_to(candidate, &file.terms)
        }
    }

    /// Returns why the members in `gone` cannot be declared so, if they cannot.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn recovery_refusal(&self, gone: NodeSet) -> Option<RecoveryRefusal> {
        let has_holder = self.strangers.are_supported(&self.engine);
        let refusal = self.engine.recovery_refusal(gone);
        refusal.or_else(|| has_holder.then_some(RecoveryRefusal::UnknownHolder))
    }

    /// Puts the configuration that was just [offered](Self::offer) into force on a person's word.
    /// Ask first whether that is [refused](lifesign_core::engine::Engine::recovery_refusal).
    pub fn recover(&mut self, now: Instant) {
        self.begin_input(now);
        if let Some(file) = self.reload.offered {
            self.call(Call::Recover(file.digest.to_le_bytes()));
        }
    }

    /// Returns whether the disk knows which configuration is in force.
    #[must_use]
    pub fn has_saved_settings(&self) -> bool {
        !self.saving.has_record()
    }

    /// Saves which configuration is in force and leaves, to be started again with it: it gives the
    /// members other numbers than this process does.
    pub fn renumber(&mut self, now: Instant) {
        self.begin_input(now);
        if self.reload.restart.is_none() {
            self.save(Save::Record(self.engine.member().change.record()));
            self.reload.restart = Some(Restart::Numbers);
            self.leave();
        }
    }

    /// Returns the change whose votes this server counts.
    #[must_use]
    pub const fn next_settings(&self) -> Option<Digest> {
        self.reload.next
    }

    /// Returns the plain digest of the file that was read last, and the epoch in which it was read
    /// first.
    #[must_use]
    pub const fn last_read(&self) -> (u32, u32) {
        self.reload.last_read
    }

    pub(super) fn begin_reload(&mut self) {
        self.reload.awaits_keys = true;
        self.out.push(Effect::ReadKeys);
    }

    pub(super) fn handle_keys_read(&mut self) {
        if core::mem::take(&mut self.reload.awaits_keys) {
            self.read_file();
        }
    }

    fn read_file(&mut self) {
        // A node cannot leave while a stop fails, and the file may have a better one.
        let is_done = self.engine.is_leaving() && !self.groups.iter().any(|group| group.is_stuck());
        if !self.config.has_file || is_done {
            self.out.push(Effect::Reloaded);
        } else if self.reload.reading == Reading::Nothing {
            self.reload.reading = Reading::File;
            self.out.push(Effect::ReadFile);
        } else {
            self.reload.reading = Reading::FileAndAgain;
        }
    }

    pub(super) fn handle_file_read(&mut self, result: Result<(), String>) {
        if core::mem::take(&mut self.reload.reading) == Reading::FileAndAgain {
            return self.read_file();
        }
        self.reload.error = result.err();
        if self.reload.error.is_none() {
            self.out.push(Effect::TakeUp { is_new: true });
            self.save_texts();
        }
        self.out.push(Effect::Reloaded);
    }

    /// Goes on with the configuration on which the servers have agreed, if this one has it.
    pub(super) fn handle_agreed(&mut self, version: Version) {
        self.reload.running = self.engine.config().digest;
        let is_known = self.engine.settings_in_force().1;
        self.reload.lacks_text |= !is_known;
        let is_it = |file: &mut File| is_known && file.digest.to_le_bytes() == version.digest;
        let Some(file) = self.reload.offered.take_if(is_it) else {
            // A text from another server may be of no use now. The own file takes its place.
            let is_fetched = |file: File| file.digest != self.reload.own.digest;
            if is_known && self.reload.offered.is_some_and(is_fetched) {
                self.out.push(Effect::TakeUp { is_new: false });
            }
            return;
        };
        if file.needs_stop {
            // Nothing is up anywhere, or this server has lost it.
            self.reload.restart = Some(Restart::Devices);
            self.leave();
        }
        self.reload.next = None;
        self.out.push(Effect::Agreed(version));
        // The rest of the file, or another one, may wait for less now.
        self.out.push(Effect::TakeUp { is_new: false });
        if self.reload.lacks_text {
            self.save_texts();
        }
    }

    /// Has the record written again, because other texts go with it.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    pub fn save_texts(&mut self) {
        if self.engine.has_agreed() {
            // The end of the write is news, however soon it comes.
            self.reload.facts.iter_mut().for_each(|facts| facts.is_saved = false);
            self.save(Save::Record(self.engine.member().change.record()));
        }
    }

    /// Returns the members that a person can know to be absent: the others are a quorum.
    fn known_absent(&self) -> NodeSet {
        let alive = self.engine.member().peers.alive().with(self.me());
        let is_known = self.engine.config().quorum.is_met_by(alive) && !self.is_booting();
        if is_known { self.engine.silent_members() } else { NodeSet::EMPTY }
    }

    /// Notes what alerts on the agreement rest on.
    pub(super) fn review_agreement(&mut self) {
        if self.is_stirred() {
            self.reload.stirred = self.now;
        }
        let facts = self.reload.waits_for_consent.then(|| self.consent_facts());
        if facts.is_some() && facts != self.reload.facts {
            self.out.push(Effect::TakeUp { is_new: false });
        }
        self.reload.facts = facts;
        let is_other = !self.engine.with_other_witness().is_empty();
        self.other_witness = self.other_witness.or(Some(self.now)).filter(|_| is_other);
        self.reload.lacks_text = !self.engine.settings_in_force().1
            || (self.reload.lacks_text && self.saving.has_record());
    }

    /// Notes which change is under way by now, and returns whether that is another one.
    pub(super) fn narrow(&mut self) -> bool {
        let next = self.engine.member().change.next().map(|next| next.digest);
        core::mem::replace(&mut self.reload.next, next) != next
    }
}
