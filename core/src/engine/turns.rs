//! Which links carry a heartbeat, and to whom, in a [steady](crate::steady) cluster.

use super::Engine;
use crate::frame::LinkClass;
use crate::group::{GroupId, Role};
use crate::node::{LinkId, LinkSet, NodeId};
use crate::steady::{Steadiness, on_turn};
use crate::time::Duration;

/// A holder is steady only while its authority lasts for so many more heartbeats.
const LEAST_AUTHORITY: u64 = 3;
/// By how many frames the echo of a witness may be behind: it gets every second one, and answers
/// at every second heartbeat.
const WITNESS_BEHIND: u64 = 4;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Lets this server become steady from now on, or not. At first it does not.
    pub fn allow_steady(&mut self, is_allowed: bool) {
        if self.member.steadiness.is_allowed() != is_allowed {
            self.member.steadiness = Steadiness::new(is_allowed);
        }
    }

    /// Returns an engine that was restored from a snapshot with what
    /// [`Member::steadiness`](crate::member::Member::steadiness) had returned.
    #[must_use]
    pub fn with_steadiness(mut self, steadiness: Steadiness) -> Self {
        self.member.steadiness = steadiness;
        self
    }

    /// Returns whether witnesses need the frame that was just written for `link`. Sending it to
    /// them all the same does no harm.
    #[must_use]
    pub const fn is_for_witnesses(&self, link: LinkId) -> bool {
        !self.member.steadiness.resting.contains(link)
    }

    /// Brings the next heartbeat forward, because a peer waits for it.
    pub(super) fn plan_answer(&mut self) {
        if self.only_answers() {
            self.schedule.answer_within(Duration::ZERO, self.now);
        } else {
            self.schedule.hasten(self.now);
        }
    }

    /// Returns whether this server sends its heartbeats as answers to the only holder.
    fn only_answers(&self) -> bool {
        self.may_be_steady()
            && self.member.askers() == 1
            && self.groups.iter().all(|group| group.role == Role::Idle)
    }

    fn may_be_steady(&self) -> bool {
        // A serial line is slower than a network, so it cannot stand in for one.
        self.member.may_be_steady() && !self.config.links.contains(&LinkClass::Serial)
    }

    /// Returns the links that carry the newest frame, which `is_regular` if it is a heartbeat in
    /// time and without news.
    pub(super) fn take_turn(&mut self, is_regular: bool) -> LinkSet {
        if is_regular && self.only_answers() {
            self.schedule.await_question();
        }
        let all = LinkSet::first(self.config.links.len());
        let is_undisturbed = is_regular && self.may_be_steady() && self.is_undisturbed();
        let whole = is_undisturbed.then(|| self.whole_links()).flatten();
        self.member.steadiness.record(whole.is_some());
        self.member.steadiness.resting = LinkSet::EMPTY;
        let Some(whole) = whole.filter(|_| self.member.is_steady()) else { return all };
        let sequence = self.member.sequence.newest();
        let resting = whole.difference(on_turn(whole, sequence));
        self.member.steadiness.resting = resting;
        // A server gets every heartbeat.
        if whole.len() > 1 { all.difference(resting) } else { all }
    }

    /// Returns whether nothing is under way, and all members keep up.
    fn is_undisturbed(&self) -> bool {
        self.member.change.next().is_none()
            && GroupId::all().take(self.groups.len()).all(|group| self.stays(group))
            && self.member.others().iter().all(|node| self.keeps_up(node))
    }

    fn stays(&self, group: GroupId) -> bool {
        self.group(group).is_some_and(|state| match state.role {
            Role::Idle => true,
            Role::Holding { offered_until: None, .. } => {
                let least = self.now + self.config.timing.heartbeat.times(LEAST_AUTHORITY);
                state.woken_at().is_none() && self.authority_end(group) >= Some(least)
            }
            _ => false,
        })
    }

    /// Returns whether `node` was heard in time, and has echoed what it should have by now.
    fn keeps_up(&self, node: NodeId) -> bool {
        let Some(session) = self.member.peers.session(node) else { return false };
        // Two frames may have crossed. A witness answers the only holder at once.
        let is_slow = node.is_witness() && self.member.askers() > 0;
        let behind = if is_slow { WITNESS_BEHIND } else { 1 };
        let last = self.member.sequence.newest().saturating_sub(1);
        let echo = session.body.echo_of(self.config.me);
        echo.is_some_and(|echo| last.saturating_sub(echo.sequence) <= behind)
            && self.member.is_within(self.now.since(session.heard), 1)
    }

    /// Returns the links that work in both directions, if they are the same with every server.
    fn whole_links(&self) -> Option<LinkSet> {
        let peers = &self.member.peers;
        let mut whole = None;
        for (node, session) in peers.sessions().filter(|(node, _)| !node.is_witness()) {
            let heard = peers.get(node)?.heard_on(peers.dead(), self.now);
            let hears = session.body.echo_of(self.config.me)?.links;
            if heard != hears || *whole.get_or_insert(heard) != heard {
                return None;
            }
        }
        whole
    }
}
