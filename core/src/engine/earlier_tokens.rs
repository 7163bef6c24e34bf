//! How tokens keep growing through a change of the settings.
//!
//! A quorum by the new settings need not share a voter with the one that supported the last holder.
//! But the server that ends the change has heard from a quorum by the old settings, so it knows the
//! last tokens. It passes the largest one on as the token of the change lock, which every member
//! tells with its epoch, and saves before it. After a change, all claims exceed that token.

use super::Engine;
use crate::change::LOCK;
use crate::group::{GroupId, Reason, Role, Token};
use crate::node::NodeSet;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Has all claims exceed every token that is known. Call this when a later epoch has begun.
    #[cold]
    pub(super) fn pass_earlier_tokens(&mut self) {
        if self.has_rules_of_0_3 {
            return;
        }
        let last = self.groups.iter().map(|state| state.largest).max().unwrap_or_default();
        self.member.voter.learn_token(LOCK, last);
        for group in GroupId::all().take(self.groups.len()) {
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
        // The caller fences for one claim, and ends that with it.
        self.with(group, |state| state.fence_asked = NodeSet::EMPTY);
        self.claim(group, claim.asked, reason);
        if self.group(group).is_some_and(|state| state.role.token() == Some(claim.token)) {
            self.withdraw(group, Reason::Unanswered);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::Version;
    use crate::engine::Event;
    use crate::engine::frames::tests::server;
    use crate::node::NodeId;
    use crate::time::Instant;

    const NOW: Instant = Instant::from_micros(1_000_000);
    const GROUP: GroupId = GroupId::new(0).unwrap();

    /// Returns a server that claims a group, and has saved tokens up to 1000.
    fn claimant() -> Engine {
        let mut engine = server(0, 1, NOW);
        engine.handle_reserved(Token(1000), NOW);
        engine.claim(GROUP, true, Reason::Asked);
        events(&mut engine);
        engine
    }

    fn events(engine: &mut Engine) -> std::vec::Vec<Event> {
        core::iter::from_fn(|| engine.poll_event()).collect()
    }

    /// Ends a change, while the other group is known to have had the token `last`.
    fn end_change(engine: &mut Engine, last: Token) {
        engine.groups[1].largest = last;
        let version = Version { epoch: 1, ..engine.member.change.version() };
        engine.member.change.put_in_force(version);
        engine.pass_earlier_tokens();
    }

    #[test]
    fn a_claim_goes_on_under_a_larger_token_and_asks_for_its_fences_again() {
        let mut engine = claimant();
        engine.groups[0].fence_asked.insert(NodeId::new(1).unwrap());
        end_change(&mut engine, Token(40));
        let Role::Claiming(claim) = engine.groups[0].role else { panic!("the claim has ended") };
        assert_eq!((claim.token, claim.asked), (Token(41), true));
        assert_eq!(engine.groups[0].fence_asked, NodeSet::EMPTY);
    }

    #[test]
    fn the_epoch_is_saved_after_the_earlier_tokens() {
        let is_record = |event: &Event| matches!(event, Event::Save(_));
        let mut engine = claimant();
        end_change(&mut engine, Token(5000));
        assert_eq!(engine.groups[0].role, Role::Idle, "its next token is not saved");
        let before = events(&mut engine);
        assert!(before.contains(&Event::Reserve(Token(6000))) && !before.iter().any(is_record));
        engine.handle_reserved(Token(6000), NOW);
        assert!(events(&mut engine).iter().any(is_record));
    }

    #[cfg(feature = "__internal")]
    mod recovery {
        use super::*;

        #[test]
        fn a_recovery_passes_its_tokens_on() {
            let mut engine = claimant();
            engine.raise_tokens(Token(900), NOW);
            engine.handle_recovery(engine.member.change.version().digest, NOW);
            assert_eq!(engine.last_earlier_token(), Token(900));
        }
    }
}
