//! Reset lines: a dongle resets a dead server before a `fence` group starts elsewhere.
//!
//! The dongle is asked in two steps ([`lifesign_core::reset`]) when its turn comes among the
//! devices against the server, and for as long as the group's claim lasts. The group is free only
//! when the dongle says that it has seen the pulse on the line, and the line was seen to work
//! before: the dongle does not see the server.

use alloc::vec::Vec;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{BootId, LinkId, NodeId, NodeSet};
use lifesign_core::reset::{Arm, Asker, Outcome, RequestId, ResetAnswer, Step};
use lifesign_core::time::{Duration, Instant};

/// The resets that this node asks dongles for.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ResetLines {
    boot: BootId,
    /// The number of the next request of this start.
    number: u32,
    /// The servers whose reset lines were seen to work.
    pub(crate) tested: NodeSet,
    pub(crate) resets: Vec<Reset>,
}

/// A server to be reset for a claim.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub struct Reset {
    /// The link of the dongle.
    pub link: LinkId,
    /// What is asked of it.
    pub asker: Asker,
    every: Duration,
    /// The number after the last that its requests may have.
    last: u32,
    /// When it began, or the dongle last answered it.
    pub since: Instant,
    /// What people were told of it last.
    pub told: Option<Status>,
    /// Its claim lacks more than this reset, so nothing is asked for.
    is_paused: bool,
}

/// How a reset is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Status {
    /// The dongle does not answer.
    Silent,
    /// It has pulled a line that was never seen to work, which proves nothing.
    Untested,
    /// The dongle has answered this.
    Answered(Outcome),
}

impl Status {
    /// Returns whether the server is not reset.
    pub(crate) const fn is_failure(self) -> bool {
        matches!(self, Self::Silent | Self::Untested | Self::Answered(Outcome::Refused(_)))
    }
}

impl ResetLines {
    /// Begins without a reset in the start `boot`.
    pub(crate) const fn new(boot: BootId, tested: NodeSet) -> Self {
        Self { boot, number: 1, tested, resets: Vec::new() }
    }

    /// Begins to ask over `link` that `target` be reset in its start `target_boot`, and repeats
    /// what is not answered `every` so often.
    pub(crate) fn begin(
        &mut self,
        link: LinkId,
        (asker, group, token): (NodeId, GroupId, Token),
        (target, target_boot): (NodeId, Option<BootId>),
        every: Duration,
        now: Instant,
    ) {
        let is_same = |reset: &Reset| {
            let arm = reset.asker.arm();
            (arm.group, arm.token, arm.target, arm.target_boot)
                == (group, token, target, target_boot)
        };
        // A claim that has lost its quorum for a moment still waits for the same pulse.
        if self.resets.iter().any(is_same) {
            return;
        }
        let number = self.take_numbers();
        let id = RequestId { asker, boot: self.boot, number };
        let arm = Arm { id, group, token, target, target_boot };
        let asker = Asker::new(arm, every, now);
        self.resets.push(Reset {
            link,
            asker,
            every,
            last: number.saturating_add(ATTEMPTS),
            since: now,
            told: None,
            is_paused: false,
        });
    }

    /// Returns the first of [`ATTEMPTS`] numbers that no other reset uses.
    const fn take_numbers(&mut self) -> u32 {
        let first = self.number;
        // After four thousand million requests a dongle takes them for repetitions.
        self.number = self.number.saturating_add(ATTEMPTS);
        first
    }

    /// Forgets every reset that is not `wanted` any more.
    pub(crate) fn keep(&mut self, wanted: impl Fn(&Arm) -> bool) {
        self.resets.retain(|reset| wanted(reset.asker.arm()));
    }

    /// Pauses the resets whose claim lacks more than the reset, and no others.
    pub(crate) fn pause(&mut self, lacks_more: impl Fn(&Arm) -> bool, now: Instant) {
        for reset in &mut self.resets {
            reset.is_paused = lacks_more(reset.asker.arm());
            if reset.is_paused {
                reset.since = now;
            }
        }
    }

    /// Returns what to say to a dongle, and over which link. Of several groups that wait for the
    /// same server, one asks.
    pub(crate) fn poll_transmit(&mut self, now: Instant) -> Option<(LinkId, Step, Arm)> {
        for at in 0..self.resets.len() {
            if !self.is_first(at) {
                continue;
            }
            let reset = self.resets.get_mut(at)?;
            if let Some(step) = reset.asker.poll_transmit(now) {
                return Some((reset.link, step, *reset.asker.arm()));
            }
        }
        None
    }

    /// Notes an answer whose tag was right, and returns whose start is silent for certain.
    pub(crate) fn handle_answer(
        &mut self,
        answer: &ResetAnswer,
        now: Instant,
    ) -> Option<(NodeId, Option<BootId>)> {
        let reset = self.resets.iter_mut().find(|reset| reset.asker.arm().id == answer.id)?;
        reset.since = now;
        let is_for_it = reset.asker.handle_answer(answer, now);
        let mut arm = *reset.asker.arm();
        if arm.id.number >= reset.last {
            // It was refused so often that its numbers are used up.
            arm.id.number = self.number;
            self.number = self.number.saturating_add(ATTEMPTS);
            reset.last = self.number;
            reset.asker = Asker::new(arm, reset.every, now + reset.every);
        }
        let is_certain = reset.asker.is_done() && self.tested.contains(arm.target);
        (is_for_it && is_certain).then_some((arm.target, arm.target_boot))
    }

    /// Returns the next change that people are to be told of, each once.
    pub(crate) fn poll_news(
        &mut self,
        patience: Duration,
        now: Instant,
    ) -> Option<(LinkId, Arm, Status)> {
        self.resets.iter_mut().find_map(|reset| {
            let is_silent = !reset.asker.is_done() && now.since(reset.since) >= patience;
            let is_tested = self.tested.contains(reset.asker.arm().target);
            let said = reset.asker.outcome().map(|outcome| match outcome {
                Outcome::Done if !is_tested => Status::Untested,
                _ => Status::Answered(outcome),
            });
            let status = if is_silent { Some(Status::Silent) } else { said };
            let is_news = status.is_some() && status != reset.told;
            reset.told = status.or(reset.told);
            let news = (reset.link, *reset.asker.arm(), status?);
            is_news.then_some(news)
        })
    }

    /// Returns when there is next something to send.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let firsts = (0..self.resets.len()).filter(|at| self.is_first(*at));
        firsts.filter_map(|at| self.resets.get(at)?.asker.poll_timeout()).min()
    }

    /// Returns whether this reset may ask, and no earlier one that may is for the same server.
    fn is_first(&self, at: usize) -> bool {
        let target = |reset: &Reset| (!reset.is_paused).then(|| reset.asker.arm().target);
        let Some(own) = self.resets.get(at).and_then(target) else { return false };
        self.resets.iter().take(at).all(|reset| target(reset) != Some(own))
    }
}

/// How many numbers for its requests a reset takes at once.
const ATTEMPTS: u32 = 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use lifesign_core::reset::Refusal;

    const EVERY: Duration = Duration::from_millis(100);

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn node(number: u8) -> NodeId {
        NodeId::new(number).unwrap()
    }

    fn wanted(group: u8, target: u8) -> ResetLines {
        let mut lines = ResetLines::new(BootId::new(7), NodeSet::first(4));
        begin(&mut lines, group, target);
        lines
    }

    fn begin(lines: &mut ResetLines, group: u8, target: u8) {
        let claim = (node(0), GroupId::new(group).unwrap(), Token(3));
        let target = (node(target), Some(BootId::new(9)));
        lines.begin(LinkId::new(1).unwrap(), claim, target, EVERY, at(0));
    }

    fn id(request: &Step) -> RequestId {
        match request {
            Step::Arm(arm) => arm.id,
            Step::Fire(fire) => fire.id,
        }
    }

    #[test]
    fn a_reset_is_asked_for_in_two_steps_and_told_once() {
        let mut lines = wanted(0, 1);
        let (link, request, _) = lines.poll_transmit(at(0)).unwrap();
        assert!(matches!(request, Step::Arm(_)) && link == LinkId::new(1).unwrap());
        assert_eq!(lines.poll_transmit(at(0)), None);
        let armed = ResetAnswer { id: id(&request), outcome: Outcome::Armed { nonce: 5 } };
        assert_eq!(lines.handle_answer(&armed, at(10)), None);
        assert_eq!(lines.poll_news(EVERY, at(10)).unwrap().2, Status::Answered(armed.outcome));
        assert_eq!(lines.poll_news(EVERY, at(10)), None);
        let (_, request, _) = lines.poll_transmit(at(10)).unwrap();
        assert!(matches!(request, Step::Fire(fire) if fire.nonce == 5));
        let done = ResetAnswer { id: id(&request), outcome: Outcome::Done };
        assert_eq!(lines.handle_answer(&done, at(20)), Some((node(1), Some(BootId::new(9)))));
        assert_eq!(lines.poll_timeout(), None);
    }

    #[test]
    fn a_line_that_was_never_tested_proves_nothing() {
        let mut lines = wanted(0, 1);
        lines.tested.remove(node(1));
        let (_, request, _) = lines.poll_transmit(at(0)).unwrap();
        let done = ResetAnswer { id: id(&request), outcome: Outcome::Done };
        assert_eq!(lines.handle_answer(&done, at(20)), None);
        assert_eq!(lines.poll_news(EVERY, at(20)).unwrap().2, Status::Untested);
    }

    #[test]
    fn a_refusal_is_told_once_and_asked_again_as_another_request() {
        let mut lines = wanted(0, 1);
        let (_, first, _) = lines.poll_transmit(at(0)).unwrap();
        let outcome = Outcome::Refused(Refusal::TooSoon);
        lines.handle_answer(&ResetAnswer { id: id(&first), outcome }, at(1));
        assert!(lines.poll_news(EVERY, at(1)).is_some());
        let (_, second, _) = lines.poll_transmit(at(101)).unwrap();
        assert_ne!(id(&first), id(&second));
        let late = ResetAnswer { id: id(&first), outcome: Outcome::Done };
        assert_eq!(lines.handle_answer(&late, at(102)), None, "an answer to an earlier request");
        lines.handle_answer(&ResetAnswer { id: id(&second), outcome }, at(103));
        assert_eq!(lines.poll_news(EVERY, at(103)), None, "the same refusal is no news");
    }

    #[test]
    fn one_of_several_groups_asks_and_the_next_goes_on() {
        let mut lines = wanted(0, 1);
        begin(&mut lines, 1, 1);
        begin(&mut lines, 1, 2);
        let asked: Vec<_> = core::iter::from_fn(|| lines.poll_transmit(at(0))).collect();
        assert_eq!(asked.len(), 2, "two servers");
        lines.keep(|arm| arm.group != GroupId::new(0).unwrap());
        let (_, request, _) = lines.poll_transmit(at(0)).unwrap();
        assert!(matches!(request, Step::Arm(arm) if arm.target == node(1)));
        assert!(!asked.iter().any(|(_, other, _)| id(other) == id(&request)), "numbers differ");
    }

    #[test]
    fn a_claim_that_lacks_more_than_the_reset_asks_for_nothing() {
        let mut lines = wanted(0, 1);
        begin(&mut lines, 1, 1);
        let first = GroupId::new(0).unwrap();
        lines.pause(|_| true, at(0));
        assert_eq!(lines.poll_transmit(at(0)), None);
        assert_eq!(lines.poll_timeout(), None, "it does not wake up in vain");
        lines.pause(|_| true, at(900));
        assert_eq!(lines.poll_news(Duration::from_millis(500), at(900)), None, "nor complains");
        lines.pause(|arm| arm.group == first, at(900));
        let (_, request, _) = lines.poll_transmit(at(900)).unwrap();
        assert!(matches!(request, Step::Arm(arm) if arm.group != first), "the next one asks");
    }

    #[test]
    fn a_dongle_that_does_not_answer_is_named_once() {
        let mut lines = wanted(0, 1);
        let patience = Duration::from_millis(500);
        assert_eq!(lines.poll_news(patience, at(499)), None);
        assert_eq!(lines.poll_news(patience, at(500)).unwrap().2, Status::Silent);
        assert_eq!(lines.poll_news(patience, at(900)), None);
    }
}
