//! How tokens keep growing through a change of the settings.
//!
//! A quorum by the new settings need not share a voter with the one that supported the last holder.
//! But the server that ends the change has heard from a quorum by the old settings, so it knows the
//! last tokens. It passes the largest one on as the token of the change lock, which every member
//! tells with its epoch. A server that comes to a later epoch claims only under larger tokens.

use super::Engine;
use crate::change::LOCK;
use crate::group::{GroupId, Reason, Role, Token};

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Has all claims exceed every token that is known. Call this when a later epoch has begun.
    #[cold]
    pub(super) fn pass_earlier_tokens(&mut self) {
        if self.has_rules_of_0_3 {
            return;
        }
        let known = self.groups.iter().map(|state| state.largest);
        let last = known.fold(self.last_earlier_token(), Token::max);
        self.member.voter.learn_token(LOCK, last);
        for group in GroupId::all().take(self.groups.len()) {
            self.with(group, |state| state.largest = last);
            self.claim_anew(group);
        }
    }

    /// Returns a token that no holder of an earlier epoch has exceeded.
    pub(super) fn last_earlier_token(&self) -> Token {
        let is_known = !self.has_rules_of_0_3 && self.member.change.version().epoch > 0;
        if is_known { self.member.voter.largest_token(LOCK) } else { Token(0) }
    }

    /// Gives a claim of `group` the next token, or withdraws it if that token is not saved yet.
    fn claim_anew(&mut self, group: GroupId) {
        let Some(state) = self.group(group) else { return };
        let (Role::Claiming(claim), reason) = (state.role, state.reason) else { return };
        self.claim(group, claim.asked, reason);
        if self.group(group).is_some_and(|state| state.role.token() == Some(claim.token)) {
            self.withdraw(group, Reason::Unanswered);
        }
    }
}
