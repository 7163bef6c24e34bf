//! When a witness sends: in a [steady](crate::steady) cluster, at every second heartbeat.

use super::Witness;
use crate::frame::LinkClass;
use crate::steady::Steadiness;
use crate::time::Duration;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Witness<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Lets this witness become steady, and so cheap enough to be one of thousands.
    pub fn allow_steady(&mut self) {
        self.member.steadiness = Steadiness::new(true);
        self.member.peers.expect_few();
    }

    /// Returns whether its heartbeats fall in step with those of a single holder, as their answers.
    fn keeps_step(&self) -> bool {
        self.member.may_be_steady() || (self.class == LinkClass::Serial && self.member.has_slack())
    }

    /// Plans the next heartbeat after a frame has come, whose sender `waits` for it or not.
    pub(super) fn plan_answer(&mut self, waits: bool) {
        if waits {
            self.schedule.hasten(self.now);
        }
        if !self.keeps_step() {
            return;
        }
        if waits && self.member.askers() == 1 {
            self.schedule.answer_within(Duration::ZERO, self.now);
        }
        if !self.member.is_steady() {
            self.schedule.resume(self.now);
        }
    }

    /// Returns whether a frame is due, and if so plans the next one.
    pub(super) fn take_heartbeat(&mut self) -> bool {
        let is_regular = self.schedule.is_regular(self.now);
        let is_due = self.schedule.take(self.now);
        if is_due && is_regular && self.keeps_step() && self.member.askers() == 1 {
            self.schedule.await_question();
        }
        if is_due && self.member.may_be_steady() {
            self.member.steadiness.record(is_regular && self.hears_all_in_time());
            if self.member.is_steady() {
                self.schedule.skip();
            } else {
                self.schedule.resume(self.now);
            }
        }
        is_due
    }

    fn hears_all_in_time(&self) -> bool {
        let mut sessions = self.member.peers.sessions();
        sessions.all(|(_, session)| self.member.is_within(self.now.since(session.heard), 2))
    }
}
