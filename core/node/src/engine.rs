//! How a node changes its engine. The daemon records each change, so the way is a trait.

use core::ops::Deref;

use lifesign_core::admin::{AdminCommand, Stamp};
use lifesign_core::change::{Digest, Record};
use lifesign_core::engine::{
    Candidate, CommandRefusal, Engine, Event, FloorInput, NoRoom, Terms, Transmit, Wish,
};
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::{GroupId, GroupSet, MAX_GROUPS, Token};
use lifesign_core::member::{AcceptedFrame, Names, Rejected};
use lifesign_core::node::{BootId, LinkId, MAX_LINKS, NodeId};
use lifesign_core::time::Instant;

/// A call of an [`Engine`] that returns nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(not(feature = "__internal"), non_exhaustive)]
pub enum Call {
    /// [`Engine::check_authority`].
    CheckAuthority,
    /// [`Engine::handle_timeout`].
    Timeout,
    /// [`Engine::handle_started`].
    Started(GroupId, bool),
    /// [`Engine::handle_stopped`].
    Stopped(GroupId, bool),
    /// [`Engine::handle_failed`].
    Failed(GroupId),
    /// [`Engine::handle_able`].
    Able(GroupId, bool),
    /// [`Engine::handle_ready`].
    Ready(GroupId, bool),
    /// [`Engine::handle_reserved`].
    Reserved(Token),
    /// [`Engine::allow_unsaved_tokens`].
    AllowUnsaved(GroupSet),
    /// [`Engine::handle_saved_record`].
    SavedRecord(Record),
    /// [`Engine::handle_fenced`].
    Fenced(NodeId, Option<BootId>),
    /// [`Engine::handle_unfenced`].
    Unfenced(NodeId),
    /// [`Engine::handle_standby`].
    Standby(Option<GroupId>),
    /// [`Engine::handle_takeover`].
    Takeover(Option<GroupId>),
    /// [`Engine::handle_leave`].
    Leave,
    /// [`Engine::set_impaired`].
    Impaired(bool),
    /// [`Engine::handle_wish`].
    Wish(Wish),
    /// [`Engine::handle_recovery`].
    Recover(Digest),
    /// [`Engine::handle_floor`].
    Floor(FloorInput),
    /// [`Engine::handle_fence_failed`].
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    FenceFailed(GroupId, lifesign_core::time::Duration),
    /// [`Engine::handle_storage_fences`].
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    StorageFences(bool),
    /// [`Engine::raise_tokens`].
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    RaiseTokens(Token),
}

/// An engine that a node drives. For reading it is the engine itself.
pub trait Driven: Deref<Target = Engine> {
    /// Makes a call.
    fn call(&mut self, call: Call, now: Instant);

    /// See [`Engine::handle_frame`].
    ///
    /// # Errors
    /// Why the frame is rejected.
    fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected>;

    /// See [`Engine::handle_command`].
    ///
    /// # Errors
    /// Why the command is refused.
    fn handle_command(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal>;

    /// See [`Engine::set_names`] and [`Engine::handle_proposal`].
    ///
    /// # Errors
    /// There is no room for both configurations.
    fn handle_proposal(
        &mut self,
        names: Names,
        read: Candidate<MAX_GROUPS, MAX_LINKS>,
        terms: (Terms, Wish),
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom>;

    /// See [`Engine::poll_event`].
    fn poll_event(&mut self) -> Option<Event>;

    /// See [`Engine::poll_transmit`].
    fn poll_transmit(&mut self, now: Instant, buffer: &mut [u8; MAX_FRAME_LEN])
    -> Option<Transmit>;
}

/// An engine of which nothing is recorded.
#[derive(Clone, Debug, Hash)]
pub struct Unrecorded(Engine);

impl Unrecorded {
    /// Wraps an engine.
    #[must_use]
    pub const fn new(engine: Engine) -> Self {
        Self(engine)
    }

    /// Returns the engine, for what is none of a node's business, such as keys.
    pub const fn get_mut(&mut self) -> &mut Engine {
        &mut self.0
    }
}

impl Deref for Unrecorded {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.0
    }
}

impl Driven for Unrecorded {
    fn call(&mut self, call: Call, now: Instant) {
        let engine = &mut self.0;
        match call {
            Call::CheckAuthority => engine.check_authority(now),
            Call::Timeout => engine.handle_timeout(now),
            Call::Started(group, is_up) => engine.handle_started(group, is_up, now),
            Call::Stopped(group, is_down) => engine.handle_stopped(group, is_down, now),
            Call::Failed(group) => engine.handle_failed(group, now),
            Call::Able(group, is_able) => engine.handle_able(group, is_able, now),
            Call::Ready(group, is_ready) => engine.handle_ready(group, is_ready, now),
            Call::Reserved(token) => engine.handle_reserved(token, now),
            Call::AllowUnsaved(groups) => engine.allow_unsaved_tokens(groups, now),
            Call::SavedRecord(record) => engine.handle_saved_record(record, now),
            Call::Fenced(node, boot) => engine.handle_fenced(node, boot, now),
            Call::Unfenced(node) => engine.handle_unfenced(node),
            Call::Standby(group) => engine.handle_standby(group, now),
            Call::Takeover(group) => engine.handle_takeover(group, now),
            Call::Leave => engine.handle_leave(now),
            Call::Impaired(is_impaired) => engine.set_impaired(is_impaired),
            Call::Floor(input) => engine.handle_floor(input, now),
            Call::Wish(wish) => engine.handle_wish(wish, now),
            Call::Recover(digest) => engine.handle_recovery(digest, now),
            Call::FenceFailed(group, took) => engine.handle_fence_failed(group, took, now),
            Call::StorageFences(are_used) => engine.handle_storage_fences(are_used),
            Call::RaiseTokens(least) => engine.raise_tokens(least, now),
        }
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
        read: Candidate<MAX_GROUPS, MAX_LINKS>,
        terms: (Terms, Wish),
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        self.0.set_names(names);
        self.0.handle_proposal(read, terms, before, now)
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

// A generic node would bring a second copy of the engine's code for each heartbeat to run through.
#[inline(never)]
pub(crate) fn poll_timeout(engine: &Engine) -> Instant {
    engine.poll_timeout()
}

#[inline(never)]
pub(crate) fn authority_end(engine: &Engine, group: GroupId) -> Option<Instant> {
    engine.authority_end(group)
}
