//! The data of one replica: what its commands have said of it, whom it follows, and its stamp.

use alloc::vec::Vec;

use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::Token;
use lifesign_core::node::BootId;

use crate::config::ReplicaConfig;
use crate::replication::{Data, Ticket};
use crate::stamp::{Identity, Source, Stamp};

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct DataCopy {
    /// What `copy` and `score` have said since the replica was last changed.
    identity: Option<Identity>,
    pub(super) score: Option<u64>,
    pub(crate) stamp: Option<Stamp>,
    /// Whether the stamp has changed, and the disk was not told.
    pub(crate) is_dirty: bool,
    /// The promotion that it follows.
    pub(super) followed: Option<Token>,
    follows: u32,
    /// Whether the last `follow` has failed or not ended.
    pub(crate) is_unfollowed: bool,
    /// The floor while it followed a holder of an earlier release, which stamps nobody.
    pub(crate) unstamped: Option<Mark>,
    /// The names under which it may have been stamped before its service got this one.
    pub(crate) former_names: Vec<GroupName>,
    /// Whether those no longer matter.
    pub(crate) is_settled: bool,
}

impl DataCopy {
    pub(crate) fn identity(&self, config: &ReplicaConfig) -> Option<Identity> {
        if config.has_copy { self.identity } else { Some(Identity::default()) }
    }

    /// Returns how the data is, if the commands have said so.
    pub(crate) fn data(&self, config: &ReplicaConfig) -> Option<Data> {
        self.data_under(self.stamp, config)
    }

    /// Does the same with another stamp.
    pub(crate) fn data_under(&self, stamp: Option<Stamp>, config: &ReplicaConfig) -> Option<Data> {
        let Identity { copy, origin, needs_comparison, .. } = self.identity(config)?;
        let score = if config.has_score { self.score? } else { 0 };
        let is_intact = stamp.is_some_and(|stamp| stamp.copy == copy && score >= stamp.score);
        Some(Data { score, origin, is_intact, needs_comparison })
    }

    /// Returns whether it has been the primary, or has begun to follow one.
    pub(crate) fn has_taken_part(&self) -> bool {
        self.follows > 0 || self.stamp.is_some_and(|stamp| stamp.source != Source::Founding)
    }

    pub(crate) fn ticket(&self, config: &ReplicaConfig, boot: BootId) -> Option<Ticket> {
        let copy = self.data(config).and_then(|_| self.identity(config))?.copy;
        Some(Ticket { token: self.followed?, boot, count: self.follows, copy })
    }

    /// Forgets all answers, because the replica was changed or has failed.
    pub(super) const fn forget(&mut self) {
        (self.identity, self.score, self.followed, self.unstamped) = (None, None, None, None);
    }

    pub(super) const fn begin_follow(&mut self) {
        self.forget();
        (self.follows, self.is_unfollowed) = (self.follows.wrapping_add(1), true);
    }

    pub(super) fn set_identity(&mut self, identity: Option<Identity>, config: &ReplicaConfig) {
        self.identity = identity;
        self.note_loss(config);
    }

    pub(super) fn set_score(&mut self, score: Option<u64>, config: &ReplicaConfig) {
        self.score = score;
        self.note_loss(config);
        if let Some((stamp, score)) =
            self.stamp.as_mut().zip(score).filter(|_| !config.is_synchronous)
        {
            // Only that it has any data is worth a write.
            self.is_dirty |= stamp.score == 0 && score > 0;
            stamp.score = stamp.score.max(score);
        }
    }

    /// Has a replica follow anew that has lost data.
    fn note_loss(&mut self, config: &ReplicaConfig) {
        if self.stamp.is_some() && self.data(config).is_some_and(|data| !data.is_intact) {
            self.followed = None;
        }
    }

    /// Stamps the data as it is now.
    pub(crate) fn set_stamp(
        &mut self,
        mark: Mark,
        source: Source,
        config: &ReplicaConfig,
        epoch: u32,
    ) {
        let is_new = self.stamp.is_none_or(|it| (mark, source) > (it.mark, it.source));
        if let Some(Identity { copy, .. }) = self.identity(config).filter(|_| is_new) {
            let score = self.score.filter(|_| !config.is_synchronous).unwrap_or_default();
            self.stamp = Some(Stamp { mark, copy, score, epoch, source });
            self.identity.iter_mut().for_each(|identity| identity.needs_comparison = false);
            self.is_dirty = true;
        }
    }

    pub(crate) const fn erase_stamp(&mut self) {
        self.is_dirty |= self.stamp.take().is_some();
    }

    /// Returns whether it has writes that a person has given up for a holder with this `mark`.
    pub(crate) fn is_overruled(&self, mark: Mark) -> bool {
        self.stamp.is_some_and(|stamp| stamp.mark.era < mark.era)
    }
}
