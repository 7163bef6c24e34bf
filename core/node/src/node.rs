//! The node: its parts, and which input goes to which of them.

mod actions;
#[cfg(feature = "__internal")]
mod advising;
mod agreement;
mod alerts;
mod applying;
pub(crate) mod checkpoint;
mod conditions;
mod connections;
mod everywhere;
mod executor_loss;
mod failed_stop;
mod fitness;
mod former_stamps;
mod group;
mod leases;
mod orders;
mod other_services;
mod promotion;
mod proof;
mod quorum_disk;
pub(crate) mod readers;
mod rehearsing;
mod replica_status;
mod replicas;
mod restart;
mod saving;
mod services;
mod status;
mod steps;
mod strangers;
mod strays;
mod turn;
mod unfencing;
mod yielding;

use alloc::boxed::Box;
use alloc::vec::Vec;

use lifesign_core::engine::Wish;
use lifesign_core::floor::GroupName;
use lifesign_core::frame;
use lifesign_core::group::{GroupId, GroupSet, Guard};
use lifesign_core::member::{AcceptedFrame, Rejected};
use lifesign_core::node::{LinkId, NodeId, NodeSet};
use lifesign_core::peer::Accepted;
use lifesign_core::quorum_disk::QuorumDisk;
use lifesign_core::time::Instant;

use self::applying::Applying;
use self::executor_loss::Losses;
pub use self::group::Group;
pub use self::orders::Refusal;
use self::rehearsing::Rehearsing;
#[cfg(feature = "__internal")]
pub use self::restart::RestartRefusal;
use self::saving::Saving;
use self::strangers::Strangers;
use self::turn::Turn;
pub use self::turn::Wake;
use self::unfencing::Unfencing;
use crate::apply::Application;
use crate::config::Config;
use crate::effect::{Effect, Effects, Job, JobId, Note};
use crate::engine::{Call, Driven};
use crate::fencing::Fencing;
use crate::first_sweep::Swept;
use crate::input::{Input, Outcome, Said};
use crate::interface::{Equipment, Interfaces};
use crate::reload::Reload;
use crate::replication::Reports;
use crate::serial_notes::{self, SerialNote, SerialNotes};
use crate::stamp::Stamp;
use crate::standing::Standings;
use crate::watchdog::{Device, Limit};

/// What a node begins with, besides its engine and its configuration.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Start {
    swept: Swept,
    /// The servers whose reset lines were seen to work.
    pub tested_lines: NodeSet,
    /// How the watchdog is.
    pub watchdog: Device,
    /// The plain digest of the file that was read last, and the epoch in which it was read first.
    pub last_read: (u32, u32),
    /// The stamps on the disk.
    pub stamps: Vec<(GroupName, Stamp)>,
    is_memory_in_doubt: bool,
}

impl Start {
    /// Begins after the first sweep, with no reset line and no watchdog.
    #[must_use]
    pub const fn new(swept: Swept) -> Self {
        Self {
            swept,
            tested_lines: NodeSet::EMPTY,
            watchdog: Device::Unusable,
            last_read: (0, 0),
            stamps: Vec::new(),
            is_memory_in_doubt: false,
        }
    }

    /// Says whether the file may guard a service that runs on every node by the remembered
    /// configuration. The other nodes may have agreed on that file meanwhile.
    #[cfg(feature = "__internal")]
    pub const fn set_memory_in_doubt(&mut self, is_in_doubt: bool) {
        self.is_memory_in_doubt = is_in_doubt;
    }
}

/// One server of a cluster, with all that it decides. The [crate] says how it is run.
#[derive(Clone, Debug, Hash)]
pub struct Node<E> {
    engine: E,
    config: Config,
    out: Effects,
    turn: Turn,
    /// The time of this turn, by which all is decided.
    now: Instant,
    /// The latest reading of the clock, by which leases are judged.
    clock: Instant,
    started: Instant,
    /// By their numbers.
    groups: Vec<Group>,
    standings: Standings,
    rehearsing: Rehearsing,
    strangers: Strangers,
    reports: Reports,
    former_stamps: Vec<(GroupName, Stamp)>,
    serial_notes: SerialNotes,
    interfaces: Interfaces,
    fencing: Fencing,
    unfencing: Unfencing,
    /// Made when the configuration first names a disk.
    quorum_disk: Option<Box<QuorumDisk>>,
    saving: Saving,
    reload: Reload,
    apply: Applying,
    /// Since when some server hears another start of a witness.
    other_witness: Option<Instant>,
    watchdog: Device,
    /// What the watchdog was told last: its limit, and whether it is needed.
    fed: (Option<Limit>, bool),
    /// The servers whose supervisors have said farewell for them.
    killed: NodeSet,
    /// Whether the host says that something is wrong with it.
    is_ailing: bool,
    losses: Losses,
    /// Whether it has begun with an empty disk, and has yet to learn if its file is the active one.
    is_file_unconfirmed: bool,
    /// Whether it has yet to learn that no guard has replaced a remembered `everywhere`.
    is_memory_in_doubt: bool,
    /// The released groups whose connections have not been ended.
    kept_connections: GroupSet,
    /// When it leaves at the latest, while that waits for a checkpoint.
    leave_by: Option<Instant>,
}

impl<E: Driven> Node<E> {
    /// Makes the node around an `engine` that has just started.
    #[must_use]
    pub fn new(engine: E, config: Config, start: Start) -> Self {
        let (now, boot) = (engine.now(), engine.member().sequence.boot());
        let running = engine.config().digest;
        let mut node = Self {
            interfaces: Interfaces::new(now + engine.config().timing.settle),
            is_file_unconfirmed: !engine.member().change.has_memory(),
            is_memory_in_doubt: start.is_memory_in_doubt,
            engine,
            config: Config::default(),
            out: Effects::default(),
            turn: Turn::new(now),
            now,
            clock: now,
            started: now,
            groups: Vec::new(),
            standings: Standings::default(),
            rehearsing: Rehearsing::default(),
            strangers: Strangers::default(),
            reports: Reports::default(),
            former_stamps: Vec::new(),
            serial_notes: SerialNotes::default(),
            fencing: Fencing::new(boot, start.tested_lines),
            unfencing: Unfencing::default(),
            quorum_disk: None,
            saving: Saving::default(),
            reload: Reload {
                running,
                last_read: start.last_read,
                stirred: now,
                wish: Some(Wish::Without(NodeSet::EMPTY)),
                ..Reload::default()
            },
            apply: Applying::default(),
            other_witness: None,
            watchdog: start.watchdog,
            fed: (None, false),
            killed: NodeSet::EMPTY,
            is_ailing: false,
            losses: Losses::default(),
            kept_connections: GroupSet::EMPTY,
            leave_by: None,
        };
        node.configure(config);
        node.saving.standby = node.standby();
        node.take_in_stamps(&start.stamps);
        node.take_in_first_sweep(&start.swept);
        node
    }

    /// Takes in the bytes that have arrived over `link`. Read the clock for `now` after the bytes:
    /// a promise counts from then, and must not end before the authority that rests on it.
    ///
    /// # Errors
    /// Why the frame is rejected.
    pub fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        // The machine that was the witness before the disk may still answer.
        if self.config.quorum_disk.is_some()
            && frame::peek(bytes).is_ok_and(|header| header.sender.is_witness())
        {
            return Err(Rejected::Stranger);
        }
        self.turn.has_events = true;
        self.now = self.now.max(now);
        let heard = self.engine.handle_frame(link, bytes, self.now);
        self.strangers.handle_frame((bytes, &heard), &self.engine);
        match heard {
            Err(Rejected::SetBack) => self.turn.is_set_back = true,
            // The farewell that a daemon leaves with its supervisor has the last number.
            Ok(AcceptedFrame { from, accepted: Accepted::Farewell, .. })
                if frame::peek(bytes).is_ok_and(|header| header.sequence == u64::MAX) =>
            {
                self.killed.insert(from);
            }
            Ok(AcceptedFrame { from, accepted: Accepted::Opened, .. }) => self.killed.remove(from),
            _ => {}
        }
        if let Ok(AcceptedFrame { from, accepted: Accepted::Opened | Accepted::Newest, .. }) = heard
        {
            if let Some(signer) = self.rehearsing.signers.get_mut(from.index()) {
                *signer = frame::peek(bytes).ok().map(|header| header.key);
            }
            let own = &mut self.rehearsing;
            if !from.is_witness()
                && ((own.is_on && own.evidence.handle_frame(from, &self.engine))
                    || self.has_serial_notes())
            {
                self.read_attachment(from, bytes, now);
            }
        }
        heard
    }

    #[inline(never)]
    fn read_attachment(&mut self, from: NodeId, frame: &[u8], now: Instant) {
        let Some(note) = serial_notes::read(frame, &self.engine) else { return };
        self.begin_input(now);
        match note {
            SerialNote::Standings(digest, all) => {
                self.handle_note(from, Note::Standings(digest, all));
            }
            SerialNote::Replica(report) => self.handle_report(from, *report),
            SerialNote::Evidence(page) => self.handle_page(from, false, &page),
        }
    }

    /// Takes in something that has happened, or the answer to an effect.
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.begin_input(now);
        match input {
            Input::Other => {}
            Input::Note(from, note) => self.handle_note(from, note),
            Input::Reset(answer) => {
                let fenced = self.fencing.handle_answer(&answer, &mut self.out, self.now);
                self.tell_fenced(fenced);
            }
            Input::Links(up) => self.fencing.links_up = up,
            Input::Ended(id, outcome, said) => self.handle_ended(id, outcome, said),
            Input::Saved(save, result) => self.handle_saved(save, result),
            Input::QuorumDisk(answer) => self.handle_disk_answer(answer.as_deref()),
            Input::ExecutorGone => _ = self.losses.executor.get_or_insert(self.now),
            Input::SupervisorGone => self.losses.supervisor = true,
            Input::Leased(lease, result) => self.handle_leased(lease, result),
            Input::Released(id, is_gone) => self.handle_released(id, is_gone),
            Input::Free(id) => self.advance(id, |group| group.handle_probed(None)),
            Input::Conflict(id, said) => self.advance(id, |group| {
                group.rehearsal.announced = Some(now);
                group.handle_probed(Some(said))
            }),
            Input::ProbeFailed(id) => self.advance(id, |group| group.lifecycle.probed(false)),
            Input::Displaced(id) => self.restore(id),
            Input::Equipped(id, true) => self.handle_equipped(id, Equipment::Whole),
            Input::Equipped(id, false) => self.handle_equipped(id, Equipment::Lacking),
            Input::PartlyEquipped(id) => self.handle_equipped(id, Equipment::Partial),
            Input::RouteFailed(id, said) => self.handle_route_failed(id, &said),
            Input::Ailing(is_ailing) => self.is_ailing = is_ailing,
            Input::Mended(id) => self.forgive(id),
            Input::Interfaces(all) => self.interfaces.configure(all, self.now),
            Input::Answered(at, is_answered) => {
                self.interfaces.observe(at, is_answered, &self.engine, self.now);
            }
            Input::Watchdog(device) => self.handle_watchdog(device),
            Input::Leave => self.leave_after_checkpoints(),
            Input::Reload => {
                self.rehearse_anew();
                self.begin_reload();
            }
            Input::KeysRead => {
                self.note_keys();
                self.handle_keys_read();
            }
            Input::TestedLines(tested) => self.fencing.set_tested(tested),
            Input::FileRead(result) => self.handle_file_read(result),
            Input::Config(config) => self.configure(config),
            Input::WaitsForGroup(waits) => self.reload.waits_for_group = waits,
            Input::Narrowed(is_gone) => self.turn.has_kept_address |= !is_gone,
            Input::Apply(input) => self.handle_apply(input),
        }
    }

    /// Returns the engine.
    #[must_use]
    pub const fn engine(&self) -> &E {
        &self.engine
    }

    /// Returns the engine, for what is none of the node's business, such as keys and the recording.
    pub const fn engine_mut(&mut self) -> &mut E {
        self.turn.has_events = true;
        &mut self.engine
    }

    /// Returns what this server has of a group.
    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&Group> {
        self.groups.get(id.index())
    }

    /// Returns all groups, those with vacant numbers included.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        GroupId::all().zip(&self.groups)
    }

    /// Returns the groups whose life cycle `is_meant`.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn groups_that(&self, is_meant: fn(&crate::lifecycle::Lifecycle) -> bool) -> GroupSet {
        self.groups().filter(|(_, it)| is_meant(it.lifecycle())).map(|(id, _)| id).collect()
    }

    /// Returns how the interfaces are.
    #[must_use]
    pub const fn interfaces(&self) -> &Interfaces {
        &self.interfaces
    }

    /// Returns who is being fenced.
    #[must_use]
    pub const fn fencing(&self) -> &Fencing {
        &self.fencing
    }

    /// Returns the last file that was given to this server to apply.
    #[must_use]
    pub const fn application(&self) -> Option<&Application> {
        self.apply.own.as_ref()
    }

    /// Returns whether the daemon of a server was killed, and has not been heard since.
    #[must_use]
    pub const fn is_killed(&self, server: NodeId) -> bool {
        self.killed.contains(server)
    }

    /// Returns whether this server has just started, and neither promises nor claims anything.
    #[must_use]
    pub fn is_booting(&self) -> bool {
        let (member, settle) = (self.engine.member(), self.engine.config().timing.settle);
        let ready = member.voter.ready().max(self.started + settle);
        !self.engine.now().has_reached(ready) || member.change.is_new()
    }

    fn me(&self) -> NodeId {
        self.engine.config().me
    }

    fn ids(&self) -> impl Iterator<Item = GroupId> + use<E> {
        GroupId::all().take(self.groups.len())
    }

    fn has_fence_guard(&self, id: GroupId) -> bool {
        self.group(id).is_some_and(|group| group.config.guard == Guard::Fence)
    }

    fn call(&mut self, call: Call) {
        self.turn.has_events = true;
        self.engine.call(call, self.now);
    }

    fn configure(&mut self, mut config: Config) {
        let me = self.me();
        let stamps = self.stamps();
        let mut groups = core::mem::take(&mut config.groups);
        // A group that has gone may still have something to stop.
        groups.resize_with(groups.len().max(self.groups.len()), Default::default);
        self.groups.resize_with(groups.len(), Group::default);
        for ((id, group), new) in GroupId::all().zip(&mut self.groups).zip(groups) {
            group.configure(id, new, me, &mut self.out, self.now);
        }
        self.take_in_stamps(&stamps);
        self.fencing.configure(&self.config, &config, &mut self.out);
        self.configure_quorum_disk(&config);
        self.config = config;
        self.tell_storage_fences();
        self.ids().for_each(|id| self.assess(id));
        self.allow_unsaved_tokens();
    }

    fn has_serial_notes(&self) -> bool {
        !self.engine.has_network() && self.ids().any(|id| self.engine.floor(id).is_some())
    }

    fn send_note(&mut self, note: Note) {
        if self.has_serial_notes() {
            self.serial_notes.push(note);
        } else {
            self.out.push(Effect::Note(note));
        }
    }

    fn handle_note(&mut self, from: NodeId, note: Note) {
        match note {
            Note::Standings(digest, groups) => {
                self.standings.handle_heard(from, digest, groups, &self.engine, self.now);
            }
            Note::Replica(report) => self.handle_report(from, *report),
            Note::Evidence(page) => self.handle_page(from, true, &page),
            Note::Offer { file, step } => self.handle_offer(from, file, step),
            Note::Answer { file, step, refusal } => self.handle_answer(from, (file, step), refusal),
        }
    }

    fn handle_ended(&mut self, id: JobId, outcome: Outcome, said: Said) {
        let Some(job) = self.out.end(id) else { return };
        match job {
            Job::Service(command, _) => self.handle_service_ended(command, outcome, said),
            Job::Checkpoint(group) => self.handle_checkpointed(group),
            Job::Everywhere(command) => self.handle_everywhere_ended(command, (outcome, said)),
            Job::Sweep(command) => self.handle_swept(command.group, outcome),
            Job::Check(group, ..) => {
                if let Some(group) = self.groups.get_mut(group.index()) {
                    group.checks.handle_ended(id, outcome, said.whole(), self.now);
                }
            }
            Job::Action(group, ..) => {
                self.groups
                    .get_mut(group.index())
                    .into_iter()
                    .for_each(|it| it.actions.handle_ended());
            }
            Job::Replica(group, ..) => self.handle_replica_ended(group, outcome, said),
            Job::Fence(_, server, _, order) if server == self.me() => {
                self.handle_registration(order.means, outcome, said.whole());
            }
            Job::Fence(_, server, boot, _) => {
                let (end, out) = ((outcome, said.whole()), &mut self.out);
                let fenced =
                    self.fencing.handle_agent_ended((server, boot), end, &self.engine, out);
                self.tell_fenced(fenced);
            }
            Job::PowerOn(server, device) if server == self.me() => {
                self.handle_unfenced(device, outcome, said.whole());
            }
            Job::PowerOn(server, device) => {
                let end = (outcome, said.whole());
                self.fencing.handle_switched_on((server, device), end, &mut self.out);
            }
        }
    }

    fn look_at_pair(&mut self) {
        // Nothing moves of a group whose services all run on every node.
        let moves = |it: &Group| it.config.has_addresses || !it.config.services.is_empty();
        let all = || self.groups().filter(|(id, it)| moves(it) && !self.engine.is_disabled(*id));
        let serves = |it: &Group| it.is_able && it.lifecycle.is_up() && !it.lifecycle.is_stopping();
        let served = all().filter(|it| serves(it.1)).map(|it| it.0).collect();
        let all = all().map(|it| it.0).collect();
        self.fencing.pair.look(&self.engine, served, all, self.interfaces.is_cut_off());
    }

    fn tell_fenced(&mut self, fenced: Option<crate::fencing::Start>) {
        if let Some((server, boot)) = fenced {
            self.fencing.pair.handle_fenced((server, boot));
            self.unfencing.fenced.insert(server);
            self.call(Call::Fenced(server, boot));
        }
    }
}
