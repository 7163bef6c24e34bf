//! The reset lines: which one leads to a server, and whether its pin follows.

use lifesign_core::dongle::What;
use lifesign_core::node::{MemberName, NodeId};
use lifesign_core::relay::{PortId, PortSet};
use lifesign_core::reset::{Arm, Fire, Outcome, Refusal, ResetAnswer, Resetter};
use lifesign_core::time::{Duration, Instant};

use super::setup::Setup;

/// A server that is to be reset.
#[derive(Clone, Copy, Debug)]
pub(super) struct Target {
    /// Its number in the dongle's settings, for the log.
    number: NodeId,
    name: Option<MemberName>,
    line: Option<PortId>,
}

impl Target {
    /// Finds the line of the server that the asker has under `number`. Once the cluster
    /// `has_changed` its settings, its numbers need not be those of the file from which the dongle
    /// was provisioned. Settings without names are from before any change.
    pub(super) fn find(
        number: NodeId,
        name: Option<MemberName>,
        has_changed: bool,
        setup: &Setup,
    ) -> Self {
        let is_by_name = !setup.extension.servers.is_empty() && (name.is_some() || has_changed);
        let known = setup.number(name).or_else(|| (!is_by_name).then_some(number));
        let mut ports = PortId::all().zip(&setup.settings.ports);
        let line = ports.find(|(_, port)| known.is_some() && port.resets == known);
        Self { number: known.unwrap_or(number), name, line: line.map(|(id, _)| id) }
    }
}

/// The reset lines, of which one at a time is armed or active.
#[derive(Clone, Debug)]
pub(super) struct ResetLines {
    resetter: Resetter,
    /// For whom a line was armed last.
    armed: Option<Target>,
    /// Where the pulse was asked for that is under way.
    asked_at: Option<PortId>,
    /// The lines that pins can be expected to show.
    expected: PortSet,
}

impl ResetLines {
    pub(super) const fn new(pulse: Duration, distance: Duration, now: Instant) -> Self {
        let resetter = Resetter::new(pulse, distance, now);
        Self { resetter, armed: None, asked_at: None, expected: PortSet::EMPTY }
    }

    /// Takes in the first step, and returns the answer and what there is to write down.
    pub(super) fn arm(
        &mut self,
        arm: &Arm,
        target: Target,
        allows: impl Fn(&Arm, Option<MemberName>) -> Result<(), Refusal>,
        nonce: u64,
        now: Instant,
    ) -> (ResetAnswer, Option<What>) {
        let allows =
            |arm: &Arm| target.line.map_or(Err(Refusal::NoLine), |_| allows(arm, target.name));
        let answer = self.resetter.handle_arm(arm, allows, nonce, now);
        let what = match answer.outcome {
            Outcome::Armed { .. } => {
                self.armed = Some(target);
                Some(What::Armed(target.number))
            }
            Outcome::Pulsing | Outcome::Done => None,
            Outcome::Refused(refusal) => Some(What::Refused(target.number, refusal)),
        };
        (answer, what)
    }

    /// Takes in the second step, which came at `port`, in the same way.
    pub(super) fn fire(
        &mut self,
        fire: &Fire,
        port: PortId,
        allows: impl Fn(&Arm, Option<MemberName>) -> Result<(), Refusal>,
        now: Instant,
    ) -> (ResetAnswer, Option<What>) {
        let (number, name) = self.armed.map_or((fire.id.asker, None), |it| (it.number, it.name));
        let answer = self.resetter.handle_fire(fire, |arm| allows(arm, name), now);
        let what = match answer.outcome {
            Outcome::Pulsing => {
                self.asked_at.replace(port).is_none().then_some(What::Fired(number))
            }
            Outcome::Armed { .. } | Outcome::Done => None,
            Outcome::Refused(refusal) => Some(What::Refused(number, refusal)),
        };
        (answer, what)
    }

    /// Takes in which `lines` read as active. Returns the answer to a reset that is over, where to,
    /// and what there is to write down.
    pub(super) fn handle_timeout(
        &mut self,
        lines: PortSet,
        now: Instant,
    ) -> Option<(ResetAnswer, PortId, What)> {
        let answer = self.resetter.handle_timeout(lines.covers(self.expected), now);
        self.expected = self.active();
        let (answer, target) = (answer?, self.armed?.number);
        let what = match answer.outcome {
            Outcome::Refused(refusal) => What::Refused(target, refusal),
            Outcome::Armed { .. } | Outcome::Pulsing | Outcome::Done => What::Reset(target),
        };
        Some((answer, self.asked_at.take()?, what))
    }

    /// Returns the lines that are to be active.
    pub(super) fn active(&self) -> PortSet {
        self.resetter.line().and(self.armed).and_then(|target| target.line).into_iter().collect()
    }

    pub(super) const fn poll_timeout(&self) -> Option<Instant> {
        self.resetter.poll_timeout()
    }
}
