//! Fencing by agents: device after device, until one start of a server is certain to be silent.
//!
//! A server may have several fence devices, each with a level. Levels are tried in order; the
//! devices of one level act together, and all of them must succeed. A [`FenceOperation`] says what
//! to ask of which agent next, and is told the answer. It believes
//!
//! - an agent that was asked to switch the server off, if it reports success and, where it can tell
//!   the state of the power, reports afterwards that the server is off;
//! - an agent that was asked to reboot the server, if it reports success.
//!
//! A server with several power supplies is off only when all of them are: each is switched off and
//! checked before any is switched on again. When an agent fails or takes too long, the next level
//! follows; after the last level and a pause, the first one follows again, for as long as a claim
//! waits for the fencing.

use heapless::Vec;

use crate::engine::Condition;
use crate::node::{BootId, NodeId};
use crate::time::{Duration, Instant};

#[doc(hidden)]
pub use crate::released::fence::*;

/// The most fence devices of a server.
pub const MAX_FENCE_DEVICES: usize = 8;
/// The pause between a failure of the last level and the next attempt of the first.
pub const PAUSE: Duration = Duration::from_millis(5000);

/// A device that can silence a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FenceDevice {
    /// How it does that.
    pub manner: FenceMethod,
    /// Its place in the order. Devices of the same level act together.
    pub level: u8,
    /// How long its agent may take.
    pub limit: Duration,
    /// Whether it can tell if the server has power.
    pub tells: bool,
}

/// How a device silences a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FenceMethod {
    /// It switches the server off, and leaves it off.
    Off,
    /// It switches the server off and on again, or resets it.
    Reboot,
    /// A dongle pulls the server's reset line; [`reset`](crate::reset) has the protocol for that.
    Line,
}

/// What an agent is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FenceAction {
    /// Switch the server off.
    Off,
    /// Switch the server off and on again, or reset it.
    Reboot,
    /// Tell whether the server has power.
    Status,
    /// Switch the server on.
    On,
}

/// What an agent answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AgentAnswer {
    /// It has done what it was asked to do.
    Done,
    /// The server is off.
    IsOff,
    /// The server is on.
    IsOn,
    /// It has failed or took too long, or its result is unknown.
    Failed,
}

/// An order to an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Order {
    /// The place of the device among the server's devices.
    pub means: u8,
    /// What the agent is to do.
    pub deed: FenceAction,
    /// How long it may take.
    pub limit: Duration,
}

/// How far a fence operation has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Stage {
    /// The next step can be taken.
    Ready,
    /// An agent has had this order since this moment.
    Running(Order, Instant),
    /// A dongle is asked to pull the reset line, until this moment if there are other devices.
    Line(Option<Instant>),
    /// Every level has failed; the first one is tried again at this moment.
    Resting(Instant),
    /// The start is certain to be silent.
    Done,
}

/// The attempt to fence one start of one server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FenceOperation {
    target: NodeId,
    boot: Option<BootId>,
    devices: Vec<FenceDevice, MAX_FENCE_DEVICES>,
    level: u8,
    /// The next step of the level.
    step: u8,
    stage: Stage,
    /// The time that each device has taken in this round.
    spent: [Duration; MAX_FENCE_DEVICES],
    rounds: u32,
}

impl FenceOperation {
    /// Begins to fence `target` in its start `boot`, or, if no start is known, in any start that it
    /// may have been in. Devices beyond [`MAX_FENCE_DEVICES`] are not used.
    #[must_use]
    pub fn new(
        target: NodeId,
        boot: Option<BootId>,
        devices: impl Iterator<Item = FenceDevice>,
    ) -> Self {
        let devices: Vec<FenceDevice, MAX_FENCE_DEVICES> =
            devices.take(MAX_FENCE_DEVICES).collect();
        let level = devices.iter().map(|device| device.level).min().unwrap_or_default();
        let spent = [Duration::ZERO; MAX_FENCE_DEVICES];
        Self { target, boot, devices, level, step: 0, stage: Stage::Ready, spent, rounds: 0 }
    }

    /// Returns the server that is being fenced.
    #[must_use]
    pub const fn target(&self) -> NodeId {
        self.target
    }

    /// Returns the start that is being fenced; `None` if none is known.
    #[must_use]
    pub const fn boot(&self) -> Option<BootId> {
        self.boot
    }

    /// Returns how far the operation has come.
    #[must_use]
    pub const fn stage(&self) -> Stage {
        self.stage
    }

    /// Returns how often every level has failed.
    #[must_use]
    pub const fn rounds(&self) -> u32 {
        self.rounds
    }

    /// Returns whether the server has any fence device.
    #[must_use]
    pub fn has_devices(&self) -> bool {
        !self.devices.is_empty()
    }

    /// Returns the next order to an agent, if one is due. Nothing begins while no claim
    /// `is_waiting`; an order that runs goes on.
    pub fn poll_order(&mut self, is_waiting: bool, now: Instant) -> Option<Order> {
        if matches!(self.stage, Stage::Resting(until) if now.has_reached(until)) {
            self.stage = Stage::Ready;
        }
        if !is_waiting || !self.has_devices() {
            if let Stage::Line(_) = self.stage {
                self.stage = Stage::Ready;
            }
            return None;
        }
        if matches!(self.stage, Stage::Line(Some(until)) if now.has_reached(until)) {
            self.fail(now);
        }
        if self.stage != Stage::Ready {
            return None;
        }
        let (at, deed) = self.next_step()?;
        let device = *self.devices.get(usize::from(at))?;
        if device.manner == FenceMethod::Line {
            let is_alone = self.devices.iter().all(|other| other.level == device.level);
            self.stage = Stage::Line((!is_alone).then(|| now + device.limit));
            return None;
        }
        let spent = self.spent.get(usize::from(at)).copied().unwrap_or_default();
        let limit = device.limit.checked_sub(spent).unwrap_or_default();
        let order = Order { means: at, deed, limit };
        self.stage = Stage::Running(order, now);
        Some(order)
    }

    /// Handles the answer to the running order.
    pub fn handle_answer(&mut self, answer: AgentAnswer, now: Instant) {
        let Stage::Running(order, since) = self.stage else { return };
        if let Some(spent) = self.spent.get_mut(usize::from(order.means)) {
            *spent = *spent + now.since(since);
        }
        let is_believed = match order.deed {
            FenceAction::Off | FenceAction::Reboot | FenceAction::On => answer == AgentAnswer::Done,
            FenceAction::Status => answer == AgentAnswer::IsOff,
        };
        if !is_believed {
            return self.fail(now);
        }
        self.step = self.step.saturating_add(1);
        self.stage = if self.next_step().is_some() { Stage::Ready } else { Stage::Done };
    }

    /// Handles that the last order could not be delivered: it is given again.
    pub fn handle_not_begun(&mut self) {
        if let Stage::Running(..) = self.stage {
            self.stage = Stage::Ready;
        }
    }

    /// Handles that the reset line was pulled, or that it never will be.
    pub fn handle_line(&mut self, is_pulled: bool, now: Instant) {
        match self.stage {
            _ if is_pulled => self.stage = Stage::Done,
            Stage::Line(Some(_)) => self.fail(now),
            _ => {}
        }
    }

    /// Returns the server and its start if that start is certain to be silent and, by the server's
    /// present `condition`, still the one to fence. Fencing one start proves nothing about a later
    /// one.
    #[must_use]
    pub fn proof(&self, condition: Condition) -> Option<(NodeId, Option<BootId>)> {
        let is_same = condition.start_to_fence() == Some(self.boot);
        (self.stage == Stage::Done && is_same).then_some((self.target, self.boot))
    }

    /// Returns the devices that must switch the server on again once the operation is done, because
    /// they have only switched it off.
    pub fn to_switch_on(&self) -> impl Iterator<Item = u8> {
        let together = self.of_level().count() > 1;
        let is_done = self.stage == Stage::Done;
        let reboots = self.of_level().filter(|(_, device)| device.manner == FenceMethod::Reboot);
        reboots.filter(move |_| together && is_done).map(|(at, _)| at)
    }

    /// Returns when [`poll_order`](Self::poll_order) next has work without an answer.
    #[must_use]
    pub const fn poll_timeout(&self) -> Option<Instant> {
        match self.stage {
            Stage::Resting(until) => Some(until),
            Stage::Line(until) => until,
            Stage::Ready | Stage::Running(..) | Stage::Done => None,
        }
    }

    fn fail(&mut self, now: Instant) {
        self.step = 0;
        let later =
            self.devices.iter().map(|device| device.level).filter(|level| *level > self.level);
        if let Some(next) = later.min() {
            self.level = next;
            self.stage = Stage::Ready;
            return;
        }
        self.level = self.devices.iter().map(|device| device.level).min().unwrap_or_default();
        self.spent = [Duration::ZERO; MAX_FENCE_DEVICES];
        self.rounds = self.rounds.saturating_add(1);
        self.stage = Stage::Resting(now + PAUSE);
    }

    /// Returns the devices of the present level with their places.
    fn of_level(&self) -> impl Iterator<Item = (u8, &FenceDevice)> {
        (0..).zip(&self.devices).filter(|(_, device)| device.level == self.level)
    }

    /// Returns the next step of the present level, or `None` after the last.
    fn next_step(&self) -> Option<(u8, FenceAction)> {
        let together = self.of_level().count() > 1;
        let stays_off = move |device: &FenceDevice| together || device.manner == FenceMethod::Off;
        let deeds = self.of_level().map(move |(at, device)| {
            (at, if stays_off(device) { FenceAction::Off } else { FenceAction::Reboot })
        });
        let proofs = self
            .of_level()
            .filter(move |(_, device)| device.tells && stays_off(device))
            .map(|(at, _)| (at, FenceAction::Status));
        deeds.chain(proofs).nth(usize::from(self.step))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_millis(60_000);

    fn device(manner: FenceMethod, level: u8) -> FenceDevice {
        FenceDevice { manner, level, limit: LIMIT, tells: true }
    }

    fn at(millis: u64) -> Instant {
        Instant::from_micros(millis.saturating_mul(1000))
    }

    fn operation(devices: &[FenceDevice]) -> FenceOperation {
        let target = NodeId::new(1).expect("a node");
        FenceOperation::new(target, Some(BootId::new(7)), devices.iter().copied())
    }

    /// Asks for the next order and answers it, which must be `expected`.
    fn step(
        operation: &mut FenceOperation,
        expected: (u8, FenceAction),
        answer: AgentAnswer,
        now: Instant,
    ) {
        let order = operation.poll_order(true, now).expect("an order");
        assert_eq!((order.means, order.deed), expected);
        assert_eq!(operation.poll_order(true, now), None, "one at a time");
        operation.handle_answer(answer, now);
    }

    fn lost(boot: u64) -> Condition {
        Condition::Lost(BootId::new(boot))
    }

    #[test]
    fn off_is_believed_when_status_says_off() {
        let mut one = operation(&[device(FenceMethod::Off, 1)]);
        step(&mut one, (0, FenceAction::Off), AgentAnswer::Done, at(0));
        assert_eq!(one.proof(lost(7)), None, "not before it was asked");
        step(&mut one, (0, FenceAction::Status), AgentAnswer::IsOff, at(1));
        assert_eq!(one.proof(lost(7)), Some((one.target(), Some(BootId::new(7)))));
        assert_eq!(one.to_switch_on().count(), 0);
    }

    #[test]
    fn nothing_but_the_right_answer_is_believed() {
        for answer in [AgentAnswer::IsOn, AgentAnswer::Failed, AgentAnswer::Done] {
            let mut one = operation(&[device(FenceMethod::Off, 1)]);
            step(&mut one, (0, FenceAction::Off), AgentAnswer::Done, at(0));
            step(&mut one, (0, FenceAction::Status), answer, at(1));
            assert_eq!(one.stage(), Stage::Resting(at(1) + PAUSE), "{answer:?}");
        }
        for answer in [AgentAnswer::IsOn, AgentAnswer::Failed, AgentAnswer::IsOff] {
            for (manner, deed) in
                [(FenceMethod::Off, FenceAction::Off), (FenceMethod::Reboot, FenceAction::Reboot)]
            {
                let mut one = operation(&[device(manner, 1)]);
                step(&mut one, (0, deed), answer, at(0));
                assert_eq!(one.proof(lost(7)), None, "{answer:?} to {deed:?}");
            }
        }
    }

    #[test]
    fn a_reboot_and_an_agent_that_cannot_tell_are_believed_by_their_word() {
        let mut reboots = operation(&[device(FenceMethod::Reboot, 1)]);
        step(&mut reboots, (0, FenceAction::Reboot), AgentAnswer::Done, at(0));
        assert!(reboots.proof(lost(7)).is_some());
        let mut mute = operation(&[FenceDevice { tells: false, ..device(FenceMethod::Off, 1) }]);
        step(&mut mute, (0, FenceAction::Off), AgentAnswer::Done, at(0));
        assert!(mute.proof(lost(7)).is_some());
    }

    #[test]
    fn levels_come_in_order_and_again_after_a_pause_without_end() {
        let mut two = operation(&[device(FenceMethod::Reboot, 5), device(FenceMethod::Off, 2)]);
        for round in 0..3_u32 {
            let now = at(10_000 * u64::from(round));
            assert_eq!(two.rounds(), round);
            step(&mut two, (1, FenceAction::Off), AgentAnswer::Failed, now);
            step(&mut two, (0, FenceAction::Reboot), AgentAnswer::Failed, now);
            assert_eq!(two.poll_timeout(), Some(now + PAUSE));
            assert_eq!(two.poll_order(true, now + Duration::from_millis(4999)), None);
        }
        step(&mut two, (1, FenceAction::Off), AgentAnswer::Failed, at(30_000));
        step(&mut two, (0, FenceAction::Reboot), AgentAnswer::Done, at(30_000));
        assert!(two.proof(lost(7)).is_some());
    }

    #[test]
    fn two_power_supplies_are_both_off_before_either_is_on_again() {
        let supplies = [device(FenceMethod::Reboot, 1), device(FenceMethod::Reboot, 1)];
        let mut both = operation(&supplies);
        step(&mut both, (0, FenceAction::Off), AgentAnswer::Done, at(0));
        step(&mut both, (1, FenceAction::Off), AgentAnswer::Done, at(1));
        step(&mut both, (0, FenceAction::Status), AgentAnswer::IsOff, at(2));
        assert_eq!(both.proof(lost(7)), None, "one of two");
        assert_eq!(both.to_switch_on().count(), 0);
        step(&mut both, (1, FenceAction::Status), AgentAnswer::IsOff, at(3));
        assert!(both.proof(lost(7)).is_some());
        assert!(both.to_switch_on().eq([0, 1]));
        let mut one = operation(&supplies);
        step(&mut one, (0, FenceAction::Off), AgentAnswer::Done, at(0));
        step(&mut one, (1, FenceAction::Off), AgentAnswer::Failed, at(1));
        assert!(matches!(one.stage(), Stage::Resting(_)), "one of two is nothing");
    }

    #[test]
    fn what_was_done_to_a_start_says_nothing_of_another() {
        let mut one = operation(&[device(FenceMethod::Reboot, 1)]);
        step(&mut one, (0, FenceAction::Reboot), AgentAnswer::Done, at(0));
        for condition in [
            lost(8),
            Condition::Alive(BootId::new(8)),
            Condition::Left(BootId::new(7)),
            Condition::Unmet,
        ] {
            assert_eq!(one.proof(condition), None, "{condition:?}");
        }
        assert!(one.proof(lost(7)).is_some());
    }

    #[test]
    fn nothing_is_begun_for_nobody_and_what_runs_goes_on() {
        let mut one = operation(&[device(FenceMethod::Off, 1)]);
        assert_eq!(one.poll_order(false, at(0)), None);
        assert!(one.poll_order(true, at(1)).is_some());
        assert_eq!(one.poll_order(false, at(2)), None);
        one.handle_answer(AgentAnswer::Done, at(3));
        assert_eq!(one.poll_order(false, at(4)), None, "not even the question");
        assert_eq!(one.poll_order(true, at(5)).map(|order| order.deed), Some(FenceAction::Status));
    }

    #[test]
    fn a_pause_leaves_no_timeout_in_the_past_while_no_claim_waits() {
        let mut one = operation(&[device(FenceMethod::Reboot, 1)]);
        step(&mut one, (0, FenceAction::Reboot), AgentAnswer::Failed, at(0));
        assert_eq!(one.poll_order(false, at(0) + PAUSE), None);
        assert_eq!(one.poll_timeout(), None);
    }

    #[test]
    fn the_question_has_what_the_deed_has_left_of_the_limit() {
        let mut one = operation(&[device(FenceMethod::Off, 1)]);
        assert_eq!(one.poll_order(true, at(0)).map(|order| order.limit), Some(LIMIT));
        one.handle_answer(AgentAnswer::Done, at(59_000));
        let left = one.poll_order(true, at(59_500)).map(|order| order.limit);
        assert_eq!(left, Some(Duration::from_millis(1000)));
        one.handle_not_begun();
        assert!(one.poll_order(true, at(59_600)).is_some(), "it is given again");
    }

    #[test]
    fn a_reset_line_has_its_place_in_the_order() {
        let line =
            FenceDevice { limit: Duration::from_millis(15_000), ..device(FenceMethod::Line, 0) };
        let mut mixed = operation(&[line, device(FenceMethod::Reboot, 1)]);
        assert_eq!(mixed.poll_order(true, at(0)), None);
        assert_eq!(mixed.stage(), Stage::Line(Some(at(15_000))));
        assert_eq!(mixed.poll_order(false, at(10)), None);
        assert_eq!(mixed.stage(), Stage::Ready, "its time begins when somebody waits");
        assert_eq!(mixed.poll_order(true, at(20)), None);
        step(&mut mixed, (1, FenceAction::Reboot), AgentAnswer::Failed, at(15_020));
        assert_eq!(mixed.poll_order(true, at(20_020)), None);
        mixed.handle_line(true, at(20_030));
        assert!(mixed.proof(lost(7)).is_some());
        let mut alone = operation(&[line]);
        assert_eq!(alone.poll_order(true, at(0)), None);
        assert_eq!(alone.stage(), Stage::Line(None), "there is nothing else to try");
        alone.handle_line(false, at(1));
        assert_eq!(alone.stage(), Stage::Line(None));
    }

    #[test]
    fn without_devices_nothing_is_ever_done() {
        let mut none = operation(&[]);
        assert_eq!(none.poll_order(true, at(0)), None);
        assert_eq!((none.stage(), none.proof(lost(7))), (Stage::Ready, None));
    }
}
