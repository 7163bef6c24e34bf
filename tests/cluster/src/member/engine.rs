//! The engine of a simulated server, with promises as short as they can be.
//!
//! A configuration allows 100 ms for starting and killing each stop command. Here that takes no
//! time, and so much slack would hide a service that is stopped too late.

use std::ops::Deref;

use lifesign_core::admin::{AdminCommand, Stamp};
use lifesign_core::config::Config;
use lifesign_core::engine::{
    Candidate, CommandRefusal, Engine, Event, NoRoom, Terms, Transmit, Wish,
};
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::{Guard, MAX_GROUPS};
use lifesign_core::member::{AcceptedFrame, Names, Rejected};
use lifesign_core::node::{LinkId, MAX_LINKS};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::safety::promise_for;
use lifesign_node::engine::{Call, Driven, Unrecorded};

use crate::files::STOP_TIME;
use crate::texts::CLOCK_ERROR;

/// The kernel looks at its clock once in a millisecond.
pub(super) const OVERSHOOT: Duration = Duration::from_millis(1);

/// An engine whose configurations have no slack.
#[derive(Debug)]
pub struct Tight(pub(super) Unrecorded);

/// Shortens the promises of groups with the guard `stop` to what the watchdog needs.
pub(super) fn tighten(config: &mut Config) {
    let guarded = config.groups.iter().filter(|group| group.guard == Guard::Stop);
    let Some(authority) = guarded.map(|group| group.authority).max() else { return };
    let needed = authority + OVERSHOOT + Duration::from_millis(STOP_TIME);
    let promise = promise_for(needed, CLOCK_ERROR);
    config.groups.iter_mut().for_each(|group| group.promise = promise);
    config.timing.longest_promise = promise;
}

impl Deref for Tight {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.0
    }
}

impl Driven for Tight {
    fn call(&mut self, call: Call, now: Instant) {
        self.0.call(call, now);
    }

    fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        self.0.handle_frame(link, bytes, now)
    }

    fn handle_command(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.0.handle_command(command, now)
    }

    fn handle_proposal(
        &mut self,
        names: Names,
        mut read: Candidate<MAX_GROUPS, MAX_LINKS>,
        terms: (Terms, Wish),
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        tighten(&mut read.config);
        self.0.handle_proposal(names, read, terms, before, now)
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.0.poll_event()
    }

    fn poll_transmit(
        &mut self,
        now: Instant,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> Option<Transmit> {
        self.0.poll_transmit(now, buffer)
    }
}
