//! One wake-up: authority first, frames before timers, decisions before leases, leases before
//! frames.
//!
//! Most wake-ups bring nothing but time. The processor's caches are cold at each of them, so even
//! a look at parts that have nothing to do takes as long as all the rest. Such a turn takes the
//! fast path, on which leases and frames are all that moves. The rest is not inlined into it.

use lifesign_core::engine::Event;
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::GroupSet;
use lifesign_core::time::{Duration, Instant};

use super::Node;
use crate::apply::Application;
use crate::effect::{Effect, Exit, News, Save};
use crate::engine::{self, Call, Driven};
use crate::interface::State;

/// For how long a steady cluster's heartbeats go out without a full turn while anything waits that
/// has no timer of its own. Otherwise they do so until the next review.
const REST: Duration = Duration::from_millis(250);
/// How often peers learn whether something is wrong here.
pub(super) const REVIEW: Duration = Duration::from_millis(1000);

/// What has ended a sleep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Wake {
    /// Nothing but the time, or something on a link.
    Links,
    /// Anything else.
    Host,
}

/// What comes next in a turn. The engine's events are carried out before each phase from `Kernel`
/// on, and before `Beat`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Phase {
    Links,
    /// The choice between the fast path and a full turn.
    Fork,
    /// The fast path, which goes on at `Send` or `Sleep`.
    Beat,
    Host,
    Timers,
    Interfaces,
    Kernel,
    Fitness,
    Fence,
    Leases,
    Narrow,
    /// With the date of the frames, from the first of them on.
    Send(Option<Instant>),
    Report,
    /// After the report, in which the host has raised its alerts.
    Rehearsal,
    End,
    Sleep,
    Asleep,
}

/// How far a turn is.
#[derive(Clone, Debug, Hash)]
pub(super) struct Turn {
    phase: Phase,
    /// Whether it has to look at every part.
    is_full: bool,
    /// Whether the engine was called since it last had no event.
    pub(super) has_events: bool,
    pub(super) is_set_back: bool,
    pub(super) has_kept_address: bool,
    /// When a heartbeat takes a full turn again.
    rests_until: Instant,
    /// The groups that have their addresses, which only a full turn changes.
    leased: GroupSet,
    next_review: Instant,
    /// When the host has something to do.
    host_due: Option<Instant>,
    /// When that or any part has, as of the last full turn.
    parts_due: Option<Instant>,
}

impl Turn {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            phase: Phase::Asleep,
            is_full: true,
            has_events: true,
            is_set_back: false,
            has_kept_address: false,
            rests_until: now,
            leased: GroupSet::EMPTY,
            next_review: now,
            host_due: None,
            parts_due: None,
        }
    }
}

impl<E: Driven> Node<E> {
    /// Begins a turn.
    pub fn wake(&mut self, cause: Wake, now: Instant) {
        (self.now, self.clock) = (now, now);
        self.turn.phase = Phase::Links;
        self.turn.is_full |= cause != Wake::Links;
        // Nothing may be held a moment too long, whatever waits to be read.
        self.call(Call::CheckAuthority);
    }

    /// Returns the next effect of this turn. `clock` is the present moment; a frame is written into
    /// `buffer`.
    pub fn poll(&mut self, clock: Instant, buffer: &mut [u8; MAX_FRAME_LEN]) -> Effect {
        self.clock = clock;
        loop {
            if let Some(effect) = self.out.pop() {
                return effect;
            }
            if let Some(event) = self.poll_event() {
                self.handle_event(event);
            } else if let Some(effect) = self.take_phase(buffer) {
                return effect;
            }
        }
    }

    /// Notes when the host next has something to do, which takes a full turn.
    pub const fn set_host_timeout(&mut self, due: Option<Instant>) {
        self.turn.host_due = due;
    }

    /// What comes unasked takes a full turn.
    pub(super) fn begin_input(&mut self, now: Instant) {
        self.now = self.now.max(now);
        self.clock = self.clock.max(now);
        self.turn.is_full |= matches!(self.turn.phase, Phase::Asleep | Phase::Links | Phase::Fork);
    }

    fn poll_event(&mut self) -> Option<Event> {
        let phase = self.turn.phase;
        if !self.turn.has_events || (phase < Phase::Kernel && phase != Phase::Beat) {
            return None;
        }
        let event = self.engine.poll_event();
        self.turn.has_events = event.is_some();
        if event.is_some() {
            // No frame goes out before the leases have followed.
            (self.turn.phase, self.turn.is_full) = (phase.min(Phase::Fence), true);
        }
        event
    }

    #[inline(never)]
    fn handle_event(&mut self, event: Event) {
        self.out.tell(News::Event(event));
        self.rehearsing.is_touched = true;
        match event {
            Event::Group { group, role, reason } => self.handle_role(group, role, reason),
            Event::Reserve(token) => self.save(Save::Tokens(token)),
            Event::Save(record) => self.save(Save::Record(record)),
            Event::SaveFloors(revision) => self.save(Save::Floors(revision)),
            Event::Floors => self.ids().for_each(|id| self.weigh(id)),
            Event::Settings(version) => self.handle_agreed(version),
            Event::Decreed(stamp) => {
                self.save(Save::AdminState(stamp));
                self.take_moved_group();
            }
            Event::FenceNeeded { group, node, boot } => {
                let here = (&*self.engine, &self.config);
                self.fencing.handle_needed(group, (node, boot), here, &mut self.out);
            }
            _ => {}
        }
    }

    /// Does the next phase, and returns its effect unless that waits with the others.
    fn take_phase(&mut self, buffer: &mut [u8; MAX_FRAME_LEN]) -> Option<Effect> {
        let (next, effect) = match self.turn.phase {
            Phase::Links => (Phase::Fork, Some(Effect::ReadLinks)),
            Phase::Fork if self.turn.is_set_back => return Some(Effect::Exit(Exit::SetBack)),
            Phase::Fork if self.turn.is_full => (Phase::Host, None),
            Phase::Fork => (self.decide(), None),
            Phase::Beat => (self.beat(), None),
            Phase::Host => (Phase::Timers, Some(Effect::ReadHost)),
            Phase::Timers => {
                self.handle_timeouts();
                self.out.push(Effect::TendHost);
                (Phase::Interfaces, None)
            }
            Phase::Interfaces => {
                self.judge_interfaces();
                (Phase::Kernel, None)
            }
            Phase::Kernel => (Phase::Fitness, Some(Effect::ReadKernel)),
            Phase::Fitness => {
                self.ids().for_each(|id| self.weigh(id));
                (Phase::Fence, None)
            }
            Phase::Fence => {
                self.tend_fencing();
                (Phase::Leases, None)
            }
            Phase::Leases => {
                self.ids().for_each(|id| self.renew(id));
                self.feed_watchdog();
                (Phase::Narrow, None)
            }
            Phase::Narrow if self.turn.has_kept_address => {
                return Some(Effect::Exit(Exit::AddressKept));
            }
            Phase::Narrow => match self.narrow() {
                true => (Phase::Narrow, Some(Effect::Narrow)),
                false => (Phase::Send(None), None),
            },
            Phase::Send(date) => self.send(date, buffer),
            Phase::Report => {
                self.review();
                self.out.push(Effect::Report);
                (Phase::Rehearsal, None)
            }
            Phase::Rehearsal => {
                self.review_rehearsal();
                (Phase::End, None)
            }
            Phase::End => (Phase::Sleep, self.end_full_turn()),
            Phase::Sleep | Phase::Asleep => {
                self.turn.is_full = false;
                (Phase::Asleep, Some(Effect::Sleep(self.next_due())))
            }
        };
        self.turn.phase = next;
        effect
    }

    fn decide(&mut self) -> Phase {
        // Also if nothing is due: only this decides what follows from frames.
        self.call(Call::Timeout);
        Phase::Beat
    }

    /// Does what heartbeats alone demand, unless there is more to do.
    fn beat(&mut self) -> Phase {
        let is_due = self.now.has_reached(self.next_due());
        self.turn.is_full |= is_due && !self.may_rest();
        if self.turn.is_full {
            return Phase::Host;
        }
        self.turn.leased.iter().for_each(|id| self.renew(id));
        if !is_due {
            return Phase::Sleep;
        }
        if self.fed.1 {
            self.feed_watchdog();
        }
        Phase::Send(None)
    }

    /// Returns whether a heartbeat can go out without a full turn.
    fn may_rest(&self) -> bool {
        let member = self.engine.member();
        member.is_steady()
            // A frame may tell of a change only after `Narrow`.
            && member.change.next().is_none()
            && !self.engine.is_leaving()
            && self.now < self.turn.rests_until
            && self.turn.parts_due.is_none_or(|due| self.now < due)
    }

    #[inline(never)]
    fn handle_timeouts(&mut self) {
        self.call(Call::Timeout);
        self.retry_saving();
        self.resume_leave();
        for id in self.ids() {
            self.force_stop(id);
            self.resume_restart(id);
            self.retry_step(id);
            self.monitor(id);
            self.end_penalty(id);
            self.resume_takeover(id);
            if let Some(group) = self.groups.get_mut(id.index()) {
                group.checks.handle_timeout(id, &mut self.out, self.now);
            }
        }
    }

    fn send(
        &mut self,
        date: Option<Instant>,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> (Phase, Option<Effect>) {
        // If this process has stalled in the middle of its turn, the next turn must find the
        // heartbeat overdue, or it takes the stall for a loss. An earlier date only shortens
        // authority.
        let latest = self.engine.now() + self.engine.config().timing.heartbeat.scaled(1, 2);
        let date = date.unwrap_or_else(|| self.clock.min(latest));
        let Some(transmit) = self.engine.poll_transmit(date, buffer) else {
            let request = self.config.quorum_disk.and_then(|_| self.poll_quorum_disk());
            return (if self.turn.is_full { Phase::Report } else { Phase::Sleep }, request);
        };
        let link = transmit.link;
        let len = self.serial_notes.attach(buffer, transmit.len, &self.engine);
        let is_for_witnesses = self.engine.is_for_witnesses(link);
        (Phase::Send(Some(date)), Some(Effect::Send { link, len, is_for_witnesses }))
    }

    /// Does what no frame waits for.
    #[inline(never)]
    fn review(&mut self) {
        self.continue_apply();
        self.review_agreement();
        self.save_standby();
        self.review_connections();
        self.ids().for_each(|id| self.tell_report(id));
        self.tell_standings();
        for id in self.ids() {
            self.tend_everywhere(id);
            self.sweep(id);
            self.forget_causes(id);
            self.run_actions(id);
        }
        if let Some(tested) = self.fencing.distrust(&self.engine) {
            self.save(Save::TestedLines(tested));
        }
        if self.now.has_reached(self.turn.next_review) {
            self.turn.next_review = self.now.next_tick(REVIEW);
            self.engine.call(Call::Impaired(self.is_impaired()), self.now);
        }
    }

    #[inline(never)]
    fn end_full_turn(&mut self) -> Option<Effect> {
        let is_stuck = self.losses.executor.is_some() && self.groups.iter().any(|it| it.is_stuck());
        if self.engine.has_said_farewell() {
            return Some(Effect::Exit(Exit::Left(self.reload.restart)));
        } else if self.engine.is_leaving() && is_stuck {
            return Some(Effect::Exit(Exit::Stuck));
        } else if self.ids().any(|id| self.needs_fencing(id)) {
            return Some(Effect::Exit(Exit::Unkillable));
        }
        if self.needs_new_executor() {
            return Some(Effect::Exit(Exit::ExecutorGone));
        }
        let parts = [
            self.turn.host_due,
            self.leave_by,
            self.standings.poll_timeout(),
            self.rehearsing.due,
            self.next_forced_stop(),
            self.saving.poll_timeout(),
            self.apply.own.as_ref().and_then(Application::poll_timeout),
            self.fencing.poll_timeout(),
            self.unfencing.poll_timeout(),
        ];
        let groups = self.groups.iter().map(super::Group::poll_timeout);
        self.turn.parts_due = parts.into_iter().chain(groups).flatten().min();
        let is_waiting = self.groups.iter().any(|it| it.has_standing() || it.is_asked_for)
            || self.interfaces.states().any(|state| state != State::Works);
        self.turn.rests_until = if is_waiting { self.now + REST } else { self.turn.next_review };
        let leased = self.groups().filter(|(_, group)| group.lifecycle.has_addresses());
        self.turn.leased = leased.map(|(id, _)| id).collect();
        None
    }

    fn tend_fencing(&mut self) {
        self.withdraw_unfenced_claims();
        self.tend_unfencing();
        self.look_at_pair();
        self.fencing.is_held_up = self.unfencing.is_running();
        self.fencing.handle_timeout((&self.engine, &self.config), &mut self.out, self.now);
    }

    fn next_due(&self) -> Instant {
        self.turn.parts_due.into_iter().fold(engine::poll_timeout(&self.engine), Instant::min)
    }
}
