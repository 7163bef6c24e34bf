//! An engine with a recorder: every change to it is recorded.

use std::ops::Deref;

use lifesign_core::admin::{AdminCommand, Stamp};
use lifesign_core::auth::{HEAD_LEN, Keyring, TAG_LEN};
use lifesign_core::change::Record;
use lifesign_core::engine::{
    Candidate, CommandRefusal, Engine, Event, NoRoom, Terms, Transmit, Wish,
};
use lifesign_core::frame::{self, MAX_FRAME_LEN};
use lifesign_core::group::{GroupId, GroupSet, MAX_GROUPS, Token};
use lifesign_core::member::{AcceptedFrame, Names, Rejected};
use lifesign_core::node::{BootId, LinkId, MAX_LINKS, NodeId};
use lifesign_core::time::Instant;
use lifesign_node::engine::{Call, Driven, Unrecorded};
use nix::errno::Errno;

use super::config_layout::Layout;
use super::entry::{Entry, FLOOR_INPUT, Keys, Note, Wrote, judgement};
use super::{Health, Recorder, state_notes};
use crate::config::Config;

/// An engine, and the recorder of everything that changes it, if there is one. For reading it is
/// the engine itself.
#[derive(Debug)]
pub struct Recorded {
    /// What each heartbeat needs goes through [`Driven`], and so is compiled with the node, which
    /// every profile optimises.
    engine: Unrecorded,
    recorder: Option<Recorder>,
    /// A recorder while nothing is recorded.
    resting: Option<Recorder>,
}

impl Deref for Recorded {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}

impl Recorded {
    /// Returns `engine` with its recorder.
    #[must_use]
    pub const fn new(engine: Engine, recorder: Option<Recorder>) -> Self {
        Self { engine: Unrecorded::new(engine), recorder, resting: None }
    }

    /// Records from now on in segments that have so many bytes at most, or nothing if there is no
    /// bound. Does nothing where there never was a recorder.
    pub fn set_bound(&mut self, bound: Option<u64>) {
        let Some(mut recorder) = self.recorder.take().or_else(|| self.resting.take()) else {
            return;
        };
        if let Some(bound) = bound {
            recorder.set_bound(bound);
            state_notes(&self.engine).for_each(|note| recorder.note(note));
            self.recorder = Some(recorder);
        } else {
            recorder.rest();
            self.resting = Some(recorder);
        }
    }

    /// Gives back the memory of a recorder that has never recorded, after all memory was locked.
    ///
    /// # Errors
    /// What the kernel refused; the recorder works all the same.
    pub fn spare_memory(&self) -> Result<(), Errno> {
        self.resting.as_ref().map_or(Ok(()), |recorder| recorder.sender.spare_memory())
    }

    /// See [`Engine::handle_frame`].
    ///
    /// # Errors
    /// Says why the frame is not taken in.
    pub fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        if let Some(recorder) = &mut self.recorder {
            let mut room = heapless::Vec::new();
            let bytes = readable(self.engine.member().keyring(), bytes, &mut room);
            recorder.frame(&self.engine, now, link.number(), bytes);
        }
        let result = self.engine.handle_frame(link, bytes, now);
        self.outcome(|| Entry::Judged(judgement(&result)));
        result
    }

    /// See [`Engine::handle_timeout`].
    pub fn handle_timeout(&mut self, now: Instant) {
        self.input(now, Entry::Timeout);
        self.engine.call(Call::Timeout, now);
    }

    /// See [`Engine::check_authority`].
    pub fn check_authority(&mut self, now: Instant) {
        self.input(now, Entry::Check);
        self.engine.call(Call::CheckAuthority, now);
    }

    /// See [`Engine::poll_event`].
    pub fn poll_event(&mut self) -> Option<Event> {
        let event = self.engine.poll_event();
        self.outcome(|| Entry::Event(event));
        event
    }

    /// See [`Engine::poll_transmit`].
    pub fn poll_transmit(
        &mut self,
        now: Instant,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> Option<Transmit> {
        self.input(now, Entry::Transmit);
        let transmit = self.engine.poll_transmit(now, buffer);
        if let Some(recorder) = &mut self.recorder {
            let keyring = self.engine.member().keyring();
            recorder.outcome(&Entry::Wrote(transmit.map(|transmit| {
                let mut room = heapless::Vec::new();
                let frame = buffer.get(..transmit.len).unwrap_or(buffer);
                Wrote::of(transmit.link.number(), readable(keyring, frame, &mut room))
            })));
        }
        transmit
    }

    /// See [`Engine::handle_started`].
    pub fn handle_started(&mut self, group: GroupId, started: bool, now: Instant) {
        self.input(now, |after| Entry::Started(after, group, started));
        self.engine.get_mut().handle_started(group, started, now);
    }

    /// See [`Engine::handle_stopped`].
    pub fn handle_stopped(&mut self, group: GroupId, stopped: bool, now: Instant) {
        self.input(now, |after| Entry::Stopped(after, group, stopped));
        self.engine.get_mut().handle_stopped(group, stopped, now);
    }

    /// See [`Engine::handle_failed`].
    pub fn handle_failed(&mut self, group: GroupId, now: Instant) {
        self.input(now, |after| Entry::Failed(after, group));
        self.engine.get_mut().handle_failed(group, now);
    }

    /// See [`Engine::handle_able`].
    pub fn handle_able(&mut self, group: GroupId, able: bool, now: Instant) {
        self.input(now, |after| Entry::Able(after, group, able));
        self.engine.get_mut().handle_able(group, able, now);
    }

    /// See [`Engine::handle_ready`]: this machine is ready unless it is said why not.
    pub fn handle_ready(&mut self, group: GroupId, why_not: Option<String>, now: Instant) {
        let is_ready = why_not.is_none();
        // A segment that begins between the two has the note, and is right as well.
        self.note(|| Note::Unready(group, why_not));
        self.input(now, |after| Entry::Ready(after, group, is_ready));
        self.engine.get_mut().handle_ready(group, is_ready, now);
    }

    /// See [`Engine::handle_reserved`].
    pub fn handle_reserved(&mut self, reserved: Token, now: Instant) {
        self.input(now, |after| Entry::Reserved(after, reserved));
        self.engine.get_mut().handle_reserved(reserved, now);
    }

    /// See [`Engine::allow_unsaved_tokens`]. No entry says that, so the recording pauses while it
    /// lasts; its disk is failing then.
    fn allow_unsaved_tokens(&mut self, groups: GroupSet, now: Instant) {
        for recorder in [&mut self.recorder, &mut self.resting].into_iter().flatten() {
            recorder.is_paused = !groups.is_empty();
            recorder.break_off();
        }
        self.engine.get_mut().allow_unsaved_tokens(groups, now);
    }

    /// See [`Engine::handle_saved_record`].
    pub fn handle_saved_record(&mut self, record: Record, now: Instant) {
        self.input(now, |after| Entry::Saved(after, record));
        self.engine.get_mut().handle_saved_record(record, now);
    }

    /// See [`Engine::handle_settings`]. The recording begins anew.
    ///
    /// # Errors
    /// There is no room for them.
    pub fn handle_settings(
        &mut self,
        names: Names,
        read: Candidate<MAX_GROUPS, MAX_LINKS>,
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        self.handle_proposal(names, read, Default::default(), before, now)
    }

    /// Returns the engine for a call that no entry can say: the recording begins anew after it.
    fn unrecorded(&mut self) -> &mut Unrecorded {
        self.recorder.iter_mut().for_each(Recorder::break_off);
        &mut self.engine
    }

    /// Records from now on that the node runs with these settings.
    pub fn set_settings(&mut self, settings: &Config) {
        for recorder in [&mut self.recorder, &mut self.resting].into_iter().flatten() {
            recorder.settings = Some(Box::new(Layout::of(settings)));
            recorder.break_off();
        }
    }

    /// See [`Engine::handle_fenced`].
    pub fn handle_fenced(&mut self, node: NodeId, boot: Option<BootId>, now: Instant) {
        self.input(now, |after| Entry::Fenced(after, node, boot));
        self.engine.get_mut().handle_fenced(node, boot, now);
    }

    /// See [`Engine::handle_standby`].
    pub fn handle_standby(&mut self, group: Option<GroupId>, now: Instant) {
        self.input(now, |after| Entry::Standby(after, group));
        self.engine.get_mut().handle_standby(group, now);
    }

    /// See [`Engine::handle_takeover`].
    pub fn handle_takeover(&mut self, group: Option<GroupId>, now: Instant) {
        self.input(now, |after| Entry::Takeover(after, group));
        self.engine.get_mut().handle_takeover(group, now);
    }

    /// See [`Engine::handle_command`].
    ///
    /// # Errors
    /// Says why it is not said.
    pub fn handle_command(
        &mut self,
        saying: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.input(now, |after| Entry::Saying(after, *saying));
        self.engine.get_mut().handle_command(saying, now)
    }

    /// See [`Engine::handle_leave`].
    pub fn handle_leave(&mut self, now: Instant) {
        self.input(now, Entry::Leave);
        self.engine.get_mut().handle_leave(now);
    }

    /// See [`Engine::set_keyring`].
    pub fn set_keyring(&mut self, keyring: Keyring) {
        if let Some(recorder) = &mut self.recorder {
            let keys = Keys::of(&keyring);
            recorder.keys = Some(keys.clone());
            recorder.outcome(&Entry::Keys(keys));
        }
        self.engine.get_mut().set_keyring(keyring);
    }

    /// Takes note of what explanations refer to besides the engine; `make` is called only if that
    /// is recorded.
    pub fn note(&mut self, make: impl FnOnce() -> Note) {
        if let Some(recorder) = &mut self.recorder {
            recorder.note(make());
        }
    }

    /// See [`Engine::set_impaired`].
    pub fn set_impaired(&mut self, is_impaired: bool) {
        self.note(|| Note::Impaired(is_impaired));
        self.engine.get_mut().set_impaired(is_impaired);
    }

    /// Takes note that somebody was told how things are.
    pub fn told(&mut self, now: Instant) {
        self.input(now, Entry::Told);
    }

    /// Returns whether anything is recorded.
    #[must_use]
    pub const fn is_recorded(&self) -> bool {
        self.recorder.is_some()
    }

    /// Returns how the recording is doing, if there is one.
    #[must_use]
    pub fn recording(&self) -> Option<Health> {
        self.recorder.as_ref().map(Recorder::health)
    }

    /// Returns how often the disk has refused a part of the recording.
    pub fn recording_faults(&self) -> u32 {
        self.recorder.as_ref().map_or(0, |recorder| recorder.sender.faults().0)
    }

    /// Ends the recording in good order.
    pub fn end_recording(&mut self) {
        if let Some(recorder) = &mut self.recorder {
            recorder.end();
        }
    }

    fn input<'a>(&mut self, now: Instant, entry: impl FnOnce(i64) -> Entry<'a>) {
        if let Some(recorder) = &mut self.recorder {
            recorder.input(&self.engine, now, entry);
        }
    }

    fn outcome<'a>(&mut self, entry: impl FnOnce() -> Entry<'a>) {
        if let Some(recorder) = &mut self.recorder {
            recorder.outcome(&entry());
        }
    }
}

impl Driven for Recorded {
    #[deny(clippy::wildcard_enum_match_arm, reason = "no call may be dropped")]
    fn call(&mut self, call: Call, now: Instant) {
        match call {
            Call::CheckAuthority => self.check_authority(now),
            Call::Timeout => self.handle_timeout(now),
            Call::Started(group, is_up) => self.handle_started(group, is_up, now),
            Call::Stopped(group, is_down) => self.handle_stopped(group, is_down, now),
            Call::Failed(group) => self.handle_failed(group, now),
            Call::Able(group, is_able) => self.handle_able(group, is_able, now),
            // The reason follows as a note.
            Call::Ready(group, is_ready) => {
                self.handle_ready(group, (!is_ready).then(String::new), now);
            }
            Call::Reserved(token) => self.handle_reserved(token, now),
            Call::AllowUnsaved(groups) => self.allow_unsaved_tokens(groups, now),
            Call::SavedRecord(record) => self.handle_saved_record(record, now),
            Call::Fenced(node, boot) => self.handle_fenced(node, boot, now),
            Call::Standby(group) => self.handle_standby(group, now),
            Call::Takeover(group) => self.handle_takeover(group, now),
            Call::Leave => self.handle_leave(now),
            Call::Impaired(is_impaired) => self.set_impaired(is_impaired),
            Call::Floor(input) => {
                // Numbers always have a form.
                let packed = &postcard::to_extend(&input, Vec::new()).unwrap_or_default();
                self.input(now, |after| Entry::Frame { after, link: FLOOR_INPUT, packed, tag: 0 });
                self.engine.call(call, now);
            }
            Call::Unfenced(_)
            | Call::FenceFailed(..)
            | Call::StorageFences(_)
            | Call::RaiseTokens(_)
            | Call::Wish(_)
            | Call::Recover(_) => {
                self.unrecorded().call(call, now);
            }
        }
    }

    fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        self.handle_frame(link, bytes, now)
    }

    fn handle_command(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.handle_command(command, now)
    }

    fn handle_proposal(
        &mut self,
        names: Names,
        read: Candidate<MAX_GROUPS, MAX_LINKS>,
        terms: (Terms, Wish),
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        self.unrecorded().handle_proposal(names, read, terms, before, now)
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.poll_event()
    }

    fn poll_transmit(
        &mut self,
        now: Instant,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> Option<Transmit> {
        self.poll_transmit(now, buffer)
    }
}

/// Returns `frame` as it would be if its key did not encrypt, because a recording has no keys. One
/// that its key has not sealed stays as it is.
fn readable<'a>(
    keyring: &Keyring,
    frame: &'a [u8],
    room: &'a mut heapless::Vec<u8, MAX_FRAME_LEN>,
) -> &'a [u8] {
    let Some((message, tag)) = frame.split_last_chunk::<TAG_LEN>() else { return frame };
    let key = frame::peek(frame).map(|header| header.key);
    let Some(key) = key.ok().filter(|key| keyring.encrypts(*key)) else { return frame };
    let mut body = heapless::Vec::<u8, MAX_FRAME_LEN>::new();
    let Ok(body) = keyring.open(key, message, tag, &mut body) else { return frame };
    room.clear();
    for part in [&message[..HEAD_LEN], body, tag] {
        // Together they are as long as the frame.
        let _room = room.extend_from_slice(part);
    }
    room
}
