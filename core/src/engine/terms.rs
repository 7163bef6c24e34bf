//! What an engine has to know of settings besides their [`Config`](crate::config::Config).

use serde::{Deserialize, Serialize};

use super::{Candidate, Engine, NoRoom};
use crate::change::Bindings;
use crate::group::{GroupId, GroupSet, Reason, Role};
use crate::node::NodeSet;
use crate::peer::FRESH_FRAMES;
use crate::time::Instant;

/// The rest of one set of settings. Begin with `default()` and set the fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Terms {
    /// Where its witnesses and services are.
    pub bindings: Bindings,
    /// The members that a person has declared gone. Nobody waits for them. Servers among them must
    /// have no votes.
    pub gone: NodeSet,
    /// The witnesses that are other machines than in the settings in force. During the change only
    /// the old machine is heard, so they have no vote by the next settings.
    pub replaced: NodeSet,
    /// The groups that are down everywhere during the change, because a service leaves them or
    /// comes from another group.
    pub restarted: GroupSet,
}

/// What a server does for the settings that it has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Wish {
    /// It consents if another server begins the change.
    Consent,
    /// It begins the change once all servers have read them, except these while they stay absent.
    Without(NodeSet),
    /// It begins the change once all living servers have read them, as earlier releases do.
    #[default]
    Living,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct TermsState {
    /// Those of the settings that were read last.
    pub(super) read: Terms,
    pub(super) wish: Wish,
    /// Whether a person has put the settings into force, and too few members know them yet.
    pub(super) is_recovered: bool,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Does what [`handle_settings`](Self::handle_settings) does, for settings with these terms.
    ///
    /// # Errors
    /// There is no room for them.
    pub fn handle_proposal(
        &mut self,
        read: Candidate<GROUPS, LINKS>,
        (terms, wish): (Terms, Wish),
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        self.check_authority(now);
        let old = self.terms;
        (self.terms.read, self.terms.wish) = (terms, wish);
        self.handle_settings(read, before, now).inspect_err(|_| self.terms = old)
    }

    /// Handles that this server has another wish for the settings that it has read. A change that
    /// has begun goes on.
    pub fn handle_wish(&mut self, wish: Wish, now: Instant) {
        self.check_authority(now);
        self.terms.wish = wish;
        self.decide();
    }

    /// Returns what this server does for the settings that it has read.
    #[must_use]
    pub const fn present_wish(&self) -> Wish {
        self.terms.wish
    }

    /// Returns the members that a person has declared gone.
    #[must_use]
    pub const fn gone(&self) -> NodeSet {
        self.member.founding.gone
    }

    /// Ends what holds only until certain members are heard.
    pub(super) fn review_terms(&mut self) {
        if let Wish::Without(absent) = &mut self.terms.wish
            && !absent.is_empty()
        {
            *absent = absent.difference(self.member.peers.alive());
        }
        self.terms.is_recovered = self.terms.is_recovered && !self.is_informed_by(true);
    }

    /// Ignores what `members` answer to the frames that were sent so far: other machines may have
    /// had their numbers.
    pub(super) fn outdate_echoes(&mut self, members: NodeSet) {
        if members.is_empty() {
            return;
        }
        let (newest, (earlier, until)) =
            (self.member.sequence.newest(), self.member.founding.replaced);
        let is_still_fresh = newest.saturating_sub(until) < FRESH_FRAMES && !self.has_rules_of_0_2;
        let members = if is_still_fresh { members.union(earlier) } else { members };
        self.member.founding.replaced = (members, newest);
    }

    /// Goes on with the terms of the settings that it has just begun to run with.
    pub(super) fn adopt_terms(&mut self, terms: Terms) {
        let founding = &mut self.member.founding;
        if !founding.is_on {
            return;
        }
        founding.own = Some((self.config.digest.to_le_bytes(), terms.bindings));
        (founding.alike, founding.unlike) = (NodeSet::EMPTY, NodeSet::EMPTY);
        (founding.gone, self.terms.is_recovered) = (terms.gone, false);
        let silent = terms.gone.difference(self.member.peers.alive());
        silent.iter().for_each(|member| self.member.peers.forget(member));
        self.outdate_echoes(terms.replaced);
        terms.replaced.iter().for_each(|witness| self.member.peers.forget(witness));
        self.groups.iter_mut().for_each(|group| group.support.forget(terms.replaced));
        // A claim of the change lock can outlive the change.
        if !self.has_rules_of_0_2 {
            self.settings.lock.forget(terms.replaced);
        }
        // This server has missed the change, and must not go on after a lapse.
        for group in GroupId::all().filter(|group| terms.restarted.contains(*group)) {
            let role = self.group(group).map(|state| state.role);
            if let Some(Role::Starting(token) | Role::Holding { token, .. }) = role {
                self.set_role(group, Role::Stopping(token), Reason::Settings);
            }
        }
    }
}
