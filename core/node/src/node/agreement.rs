//! The steps of a [reload](crate::reload), and of a change on which the servers agree.

use alloc::string::String;

use lifesign_core::change::{Digest, Record, Version};
use lifesign_core::engine::{Candidate, NoRoom};
use lifesign_core::group::MAX_GROUPS;
use lifesign_core::member::Names;
use lifesign_core::node::MAX_LINKS;
use lifesign_core::time::Instant;

use super::Node;
use crate::effect::{Effect, Save};
use crate::engine::Driven;
use crate::reload::{File, Obstacle, Proposal, Reading, Restart};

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
        if is_other && !is_possible {
            return Proposal::None;
        }
        if self.reload.last_read.0 != file.plain {
            self.reload.last_read = (file.plain, epoch);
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
    /// force and [`Effect::Agreed`] is still to come, for that would be forgotten. A file is taken
    /// up again after that effect, and a missing configuration is asked for again.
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
        if self.reload.running != self.engine.config().digest {
            return Ok(false);
        }
        self.turn.has_events = true;
        let result = self.engine.handle_settings(names, candidate, epoch, self.now);
        self.reload.offered = result.is_ok().then_some(file);
        result.map(|()| true)
    }

    /// Returns why the servers could not take a file while they run, if they could not.
    #[must_use]
    pub fn obstacle_to(&self, file: File) -> Option<Obstacle> {
        if file.digest == self.engine.config().digest {
            None
        } else if !self.engine.member().can_change(self.now) {
            Some(Obstacle::Member)
        } else {
            file.needs_stop.then_some(Obstacle::NeedsStop)
        }
    }

    /// Saves which configuration is in force and leaves, to be started again with it: it gives the
    /// members other numbers than this process does.
    pub fn renumber(&mut self, now: Instant) {
        self.begin_input(now);
        if self.reload.restart.is_none() {
            let version = self.engine.settings_in_force().0;
            self.save(Save::Record(Record { version, accepted: None }));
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
        if !self.config.has_file || self.engine.is_leaving() {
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
        }
        self.out.push(Effect::Reloaded);
    }

    /// Goes on with the configuration on which the servers have agreed, if this one has it.
    pub(super) fn handle_agreed(&mut self, version: Version) {
        self.reload.running = self.engine.config().digest;
        let is_known = self.engine.settings_in_force().1;
        let is_it = |file: &mut File| is_known && file.digest.to_le_bytes() == version.digest;
        let Some(file) = self.reload.offered.take_if(is_it) else { return };
        if file.needs_stop {
            // Nothing is up anywhere, or this server has lost it.
            self.reload.restart = Some(Restart::Devices);
            self.leave();
        }
        self.reload.next = None;
        self.out.push(Effect::Agreed(version));
        // The rest of the file, or another one, may wait for less now.
        self.out.push(Effect::TakeUp { is_new: false });
    }

    /// Notes which change is under way by now, and returns whether that is another one.
    pub(super) fn narrow(&mut self) -> bool {
        let next = self.engine.member().change.next().map(|next| next.digest);
        core::mem::replace(&mut self.reload.next, next) != next
    }
}
