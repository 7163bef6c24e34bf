//! Engine states that are written and read again, for example by a recording.
//!
//! An engine is written without its keys. After it was read, it has none: it accepts no frame,
//! decides nothing, and makes no tag that anybody accepts. [`with_keyring`](Engine::with_keyring)
//! checks whether its parts fit together, and gives it keys. The bytes may come from anywhere, so
//! they must not be able to make the core panic.

use serde::{Deserialize, Serialize};

use super::{Engine, settings::Settings, terms::TermsState};
use crate::auth::Keyring;
use crate::change::Change;
use crate::config::Config;
use crate::group::MAX_GROUPS;
use crate::member::{Founding, Names};
use crate::node::{MAX_LINKS, MAX_MEMBERS};
use crate::peer;
use crate::promise;
use crate::time::Duration;

/// What an engine knows of names, of changes of the settings and of frames of version 2. The
/// snapshot of an engine is laid out as in earlier releases and has none of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Supplement<
    const MEMBERS: usize = MAX_MEMBERS,
    const GROUPS: usize = MAX_GROUPS,
    const LINKS: usize = MAX_LINKS,
> {
    names: Names<MEMBERS>,
    change: Change,
    settings: Settings<MEMBERS, GROUPS, LINKS>,
    peers: peer::Supplement<MEMBERS>,
    voter: promise::Supplement<GROUPS>,
}

/// What an engine knows of the first meeting and of [`Terms`](super::Terms). The snapshot and the
/// [`Supplement`] have none of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreement(Founding, TermsState);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns an engine that decides as release 0.2 did, to replay recordings up to version 5.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn with_rules_of_0_2(mut self) -> Self {
        (self.has_rules_of_0_2, self.member.peers.admits_copies) = (true, true);
        self.with_rules_of_0_3()
    }

    /// Returns an engine that decides as release 0.3 did, to replay recordings of version 6.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn with_rules_of_0_3(self) -> Self {
        Self { has_rules_of_0_3: true, ..self }
    }

    /// Checks an engine that was written and read again, and gives it keys, with which it goes on.
    ///
    /// # Errors
    /// The parts of the state do not fit together, so no engine has written it.
    pub fn with_keyring(mut self, keyring: Keyring) -> Result<Self, Contradiction> {
        let config = &self.config;
        let others = self.member.others();
        let voters = others.with(config.me);
        let is_sound = Config::new(config.clone()).is_ok()
            && voters.covers(config.quorum.members())
            && !others.contains(config.me)
            && usize::try_from(voters.len()).is_ok_and(|count| count <= MEMBERS)
            && self.groups.len() >= config.groups.len()
            && self.groups.iter().all(|group| group.support.voters() == voters)
            && self.schedule.heartbeat() > Duration::ZERO
            && self.schedule.heartbeat() <= config.timing.heartbeat
            && self.member.voter.longest() >= config.timing.longest_promise
            && self.member.peers.is_of(others, config.timing.heartbeat, config.timing.dead)
            && self.member.me() == config.me;
        if !is_sound {
            return Err(Contradiction);
        }
        self.order = self.config.decision_order();
        self.member.set_keyring(keyring);
        Ok(self.with_unchanged_settings())
    }

    /// Returns the rest of what the snapshot of this engine leaves out.
    #[must_use]
    pub const fn agreement(&self) -> Agreement {
        Agreement(self.member.founding, self.terms)
    }

    /// Returns an engine that was restored from a snapshot with its `agreement`.
    #[must_use]
    pub fn with_agreement(mut self, agreement: Agreement) -> Self {
        Agreement(self.member.founding, self.terms) = agreement;
        self
    }

    /// Returns whether peers are told that something is wrong here.
    #[must_use]
    pub const fn is_impaired(&self) -> bool {
        self.is_impaired
    }

    /// Returns what the snapshot of this engine leaves out.
    #[must_use]
    pub fn supplement(&self) -> Supplement<MEMBERS, GROUPS, LINKS> {
        Supplement {
            names: self.member.names().clone(),
            change: self.member.change,
            settings: self.settings.clone(),
            peers: self.member.peers.supplement(),
            voter: self.member.voter.supplement(),
        }
    }

    /// Returns an engine that [`with_keyring`](Self::with_keyring) has checked with what its
    /// snapshot had left out.
    ///
    /// # Errors
    /// The parts do not fit together.
    pub fn with_supplement(
        mut self,
        supplement: Supplement<MEMBERS, GROUPS, LINKS>,
    ) -> Result<Self, Contradiction> {
        let voters = self.member.others().with(self.config.me);
        if !supplement.settings.is_sound(voters) {
            return Err(Contradiction);
        }
        self.member.restore(supplement.names, supplement.change);
        self.member.peers.restore(supplement.peers);
        self.member.voter.restore(supplement.voter);
        self.settings = supplement.settings;
        Ok(self)
    }
}

/// The parts of a state do not fit together. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contradiction;

impl core::fmt::Display for Contradiction {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.write_str("the parts of this state do not fit together")
    }
}

impl core::error::Error for Contradiction {}
