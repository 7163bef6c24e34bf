//! The released types for files in `state_dir`, and the engine that records.

use core::ops::Deref;
use std::path::Path;

use lifesign_core::admin::AdminCommand;
use lifesign_core::admin::AdminState;
use lifesign_core::admin::Stamp;
use lifesign_core::auth::Keyring;
use lifesign_core::change::Record;
use lifesign_core::engine::Candidate;
use lifesign_core::engine::CommandRefusal;
use lifesign_core::engine::Engine;
use lifesign_core::engine::Event;
use lifesign_core::engine::NoRoom;
use lifesign_core::engine::Supplement;
use lifesign_core::engine::Terms;
use lifesign_core::engine::Transmit;
use lifesign_core::engine::Wish;
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::GroupId;
use lifesign_core::group::MAX_GROUPS;
use lifesign_core::group::Token;
use lifesign_core::member::AcceptedFrame;
use lifesign_core::member::Names;
use lifesign_core::member::Rejected;
use lifesign_core::node::BootId;
use lifesign_core::node::LinkId;
use lifesign_core::node::MAX_LINKS;
use lifesign_core::node::NodeId;
use lifesign_core::node::NodeSet;
use lifesign_core::time::Instant;
use lifesign_host::state::admin::{self, Kept};
use lifesign_host::state::recording::entry::Note;
use lifesign_host::state::recording::{Health, Recorder, recorded};
use lifesign_host::state::tested_lines;
use lifesign_host::state::tokens::StateError;
use lifesign_node::engine::{Call, Driven};
use serde::{Deserialize, Serialize};

use super::settings::Settings;

/// The file with the operator's last command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keep(admin::Keep);

impl Keep {
    pub fn new(state: &Path, name: &str, machine: &str) -> Self {
        Self(admin::Keep::new(state, name, machine))
    }

    pub fn load(&self, settings: &Settings) -> Result<Kept, StateError> {
        self.0.load(&settings.inner())
    }

    pub fn file(&self, decree: &AdminState, settings: &Settings) -> (String, Vec<u8>) {
        self.0.file(decree, &settings.inner())
    }
}

/// The file with the reset lines that were seen to work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestedLines(tested_lines::TestedLines);

impl TestedLines {
    pub fn new(state: &Path, name: &str) -> Self {
        Self(tested_lines::TestedLines::new(state, name))
    }

    pub fn load(&self, settings: &Settings) -> Result<NodeSet, StateError> {
        self.0.load(&settings.inner())
    }

    pub fn set(&self, server: &str, works: bool) -> Result<(), String> {
        self.0.set(server, works)
    }

    pub fn file(&self, servers: &[String]) -> (String, Vec<u8>) {
        self.0.file(servers)
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }
}

/// What a segment says of its beginning besides that, since version 2.
#[derive(Debug, Serialize, Deserialize)]
pub struct Addition<S = Box<Supplement>> {
    /// What the state of the engine leaves out.
    pub supplement: S,
    /// The settings that the node runs with, if they are not those of the origin.
    pub settings: Option<Box<Settings>>,
}

/// An engine whose inputs and outputs may be recorded.
#[derive(Debug)]
pub struct Recorded(recorded::Recorded);

impl Recorded {
    pub const fn new(engine: Engine, recorder: Option<Recorder>) -> Self {
        Self(recorded::Recorded::new(engine, recorder))
    }

    pub fn set_bound(&mut self, bound: Option<u64>) {
        self.0.set_bound(bound);
    }

    pub fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        self.0.handle_frame(link, bytes, now)
    }

    pub fn handle_timeout(&mut self, now: Instant) {
        self.0.handle_timeout(now);
    }

    pub fn check_authority(&mut self, now: Instant) {
        self.0.check_authority(now);
    }

    pub fn poll_event(&mut self) -> Option<Event> {
        self.0.poll_event()
    }

    pub fn poll_transmit(
        &mut self,
        now: Instant,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> Option<Transmit> {
        self.0.poll_transmit(now, buffer)
    }

    pub fn handle_started(&mut self, group: GroupId, started: bool, now: Instant) {
        self.0.handle_started(group, started, now);
    }

    pub fn handle_stopped(&mut self, group: GroupId, stopped: bool, now: Instant) {
        self.0.handle_stopped(group, stopped, now);
    }

    pub fn handle_failed(&mut self, group: GroupId, now: Instant) {
        self.0.handle_failed(group, now);
    }

    pub fn handle_able(&mut self, group: GroupId, able: bool, now: Instant) {
        self.0.handle_able(group, able, now);
    }

    pub fn handle_ready(&mut self, group: GroupId, why_not: Option<String>, now: Instant) {
        self.0.handle_ready(group, why_not, now);
    }

    pub fn handle_reserved(&mut self, reserved: Token, now: Instant) {
        self.0.handle_reserved(reserved, now);
    }

    pub fn handle_saved_record(&mut self, record: Record, now: Instant) {
        self.0.handle_saved_record(record, now);
    }

    pub fn handle_settings(
        &mut self,
        names: Names,
        read: Candidate<MAX_GROUPS, MAX_LINKS>,
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        self.0.handle_settings(names, read, before, now)
    }

    pub fn set_settings(&mut self, settings: &Settings) {
        self.0.set_settings(&settings.inner());
    }

    pub fn handle_fenced(&mut self, node: NodeId, boot: Option<BootId>, now: Instant) {
        self.0.handle_fenced(node, boot, now);
    }

    pub fn handle_standby(&mut self, group: Option<GroupId>, now: Instant) {
        self.0.handle_standby(group, now);
    }

    pub fn handle_takeover(&mut self, group: Option<GroupId>, now: Instant) {
        self.0.handle_takeover(group, now);
    }

    pub fn handle_command(
        &mut self,
        saying: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.0.handle_command(saying, now)
    }

    pub fn handle_saying(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.0.handle_command(command, now)
    }

    pub fn handle_leave(&mut self, now: Instant) {
        self.0.handle_leave(now);
    }

    pub fn set_keyring(&mut self, keyring: Keyring) {
        self.0.set_keyring(keyring);
    }

    pub fn note(&mut self, make: impl FnOnce() -> Note) {
        self.0.note(make);
    }

    pub fn set_impaired(&mut self, is_impaired: bool) {
        self.0.set_impaired(is_impaired);
    }

    pub fn told(&mut self, now: Instant) {
        self.0.told(now);
    }

    pub const fn is_recorded(&self) -> bool {
        self.0.is_recorded()
    }

    pub fn recording(&self) -> Option<Health> {
        self.0.recording()
    }

    pub fn end_recording(&mut self) {
        self.0.end_recording();
    }
}

impl Deref for Recorded {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.0
    }
}

impl Driven for Recorded {
    fn call(&mut self, call: Call, now: Instant) {
        Driven::call(&mut self.0, call, now);
    }

    fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        Driven::handle_frame(&mut self.0, link, bytes, now)
    }

    fn handle_command(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        Driven::handle_command(&mut self.0, command, now)
    }

    fn handle_proposal(
        &mut self,
        names: Names,
        read: Candidate<MAX_GROUPS, MAX_LINKS>,
        terms: (Terms, Wish),
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        Driven::handle_proposal(&mut self.0, names, read, terms, before, now)
    }

    fn poll_event(&mut self) -> Option<Event> {
        Driven::poll_event(&mut self.0)
    }

    fn poll_transmit(
        &mut self,
        now: Instant,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> Option<Transmit> {
        Driven::poll_transmit(&mut self.0, now, buffer)
    }
}
