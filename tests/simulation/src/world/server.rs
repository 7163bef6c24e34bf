//! The process of a server: the real [`Node`], and a machine that carries out its effects.

use std::sync::Arc;

use lifesign_core::engine::{Engine, Event};
use lifesign_core::frame::peek;
use lifesign_core::group::Role;
use lifesign_core::member::{Heard, Rejected};
use lifesign_core::node::{LinkId, LinkSet, NodeId, NodeSet};
use lifesign_core::reset::{self, Arm};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_host::process::everywhere::Everywhere;
use lifesign_host::process::started_services::StartedServices;
use lifesign_host::state::started::Instances;
use lifesign_node::effect::{Effect, Exit, News, Note};
use lifesign_node::engine::Unrecorded;
use lifesign_node::input::Input;
use lifesign_node::rehearsal::schedule::Order;
use lifesign_node::witness_keys::{Arrival, Room, WitnessKeys};
use lifesign_node::{Node, Wake};

use super::World;
use super::cable::Cable;
use super::executor::Client;
use super::feeder::Keeper;
use super::host::{Brain, Hosts};
use super::jobs::Submitted;
use super::network::Audience;
use super::process::Ended;
use super::queue::Happening;
use super::quorum_disk::Port;
use super::rehearsal::{Mishap, Tested};
use super::reload::Reload;
use crate::fault::Step;
use crate::seen::Seen;

/// What decides on a simulated server.
pub type Daemon = Node<Unrecorded>;

/// The process of a server.
#[derive(Clone, Debug)]
pub(super) struct Process {
    pub(super) node: Daemon,
    /// What it runs with.
    pub(super) settings: Arc<Config>,
    /// There is none unless the servers agree on their configuration.
    pub(super) reload: Option<Box<Reload>>,
    pub(super) everywhere: Everywhere,
    pub(super) started: StartedServices,
    pub(super) jobs: Vec<Submitted>,
    pub(super) keeper: Keeper,
    pub(super) had_feeder: bool,
    pub(super) cable: Option<Cable>,
    pub(super) witness_keys: WitnessKeys,
    pub(super) has_quorum_disk: bool,
    /// When the last change has become active.
    pub(super) agreed: Instant,
    /// What waits to be read besides frames and the replies of its other processes.
    pub(super) replies: Vec<Input>,
    /// The notes that wait, each with the start of its sender.
    pub(super) notes: Vec<(u64, Note)>,
    /// The tests that run, and the last page of conditions that it has sent.
    tests: Vec<Tested>,
    page: Option<Vec<u8>>,
    /// When the turn began that is not over, because the process has stalled.
    turn: Option<Instant>,
    /// How many turns in a row have ended without a sleep.
    restless: u16,
    /// A primary begins to leave only after its checkpoint.
    pub(super) is_told_to_leave: bool,
    /// Whether it has left gracefully, and is to start again.
    pub(super) has_exited: bool,
    restarts: bool,
    /// Whether its last jobs have ended too. Its node stays, to be looked at.
    pub(super) has_ended: bool,
}

impl Process {
    pub(super) fn new(mut node: Daemon, settings: Arc<Config>, recorded: Instances) -> Self {
        let everywhere = Everywhere::new(&settings, recorded, &mut node);
        Self {
            agreed: node.engine().now(),
            node,
            settings,
            reload: None,
            everywhere,
            started: StartedServices::default(),
            jobs: Vec::new(),
            keeper: Keeper::default(),
            had_feeder: false,
            restarts: false,
            has_ended: false,
            cable: None,
            witness_keys: WitnessKeys::default(),
            has_quorum_disk: false,
            replies: Vec::new(),
            notes: Vec::new(),
            tests: Vec::new(),
            page: None,
            turn: None,
            restless: 0,
            is_told_to_leave: false,
            has_exited: false,
        }
    }

    pub(super) fn me(&self) -> NodeId {
        self.node.engine().config().me
    }

    pub(super) fn boot(&self) -> u64 {
        self.node.engine().member().sequence.boot().bits()
    }
}

/// Gives a node a frame, which may be under the derived key of its witness.
pub(super) fn hear(
    node: &mut Daemon,
    keys: &mut WitnessKeys,
    link: LinkId,
    bytes: &[u8],
    now: Instant,
) -> Result<Heard, Rejected> {
    let mut room = Room::new();
    let arrival = keys.open(bytes, node.engine(), &mut room);
    let is_of_witness = peek(bytes).is_ok_and(|header| header.sender.is_witness());
    assert!(!is_of_witness || arrival != Arrival::Forbidden, "a witness says more than it may");
    let heard =
        node.handle_frame(link, if arrival == Arrival::Opened { &room } else { bytes }, now);
    keys.note((bytes, arrival), &heard, node.engine());
    heard
}

impl World {
    /// Lets a server run until it sleeps or stalls, and returns when it wants to go on.
    pub(super) fn run_server(
        &mut self,
        place: usize,
        process: &mut Process,
        now: Instant,
    ) -> Result<Instant, Ended> {
        if process.has_exited {
            let Process { node, witness_keys, .. } = process;
            self.read_inbox(place, |arrival, bytes| {
                hear(node, witness_keys, arrival.link, bytes, now)
            });
            return self.go_on_leaving(place, process, now);
        }
        if process.turn.is_none() {
            let has_work = self.has_replies(place, process)
                || process.node.engine().missing_settings().is_some();
            process.node.wake(if has_work { Wake::Host } else { Wake::Links }, now);
        }
        let began = *process.turn.get_or_insert(now);
        loop {
            if self.hosts.at(place).stalls(self.now) {
                self.watch_engine(place, process.node.engine());
                return Ok(now);
            }
            let effect = process.node.poll(now, &mut self.buffer);
            if !matches!(
                effect,
                Effect::ReadLinks | Effect::ReadHost | Effect::TendHost | Effect::Report
            ) {
                self.watch_engine(place, process.node.engine());
            }
            if let Effect::Sleep(until) = effect {
                self.step(place, Step::Events)?;
                process.turn = None;
                process.restless = if until <= now { process.restless + 1 } else { 0 };
                assert!(process.restless < 100, "server {place} never sleeps:{}", self.told());
                let has_unread =
                    self.has_replies(place, process) || self.hosts.at(place).has_unread();
                return Ok(if has_unread || !process.notes.is_empty() { now } else { until });
            }
            self.carry_out(place, process, effect, (began, now))?;
            if process.has_exited {
                return self.go_on_leaving(place, process, now);
            }
        }
    }

    fn has_replies(&mut self, place: usize, process: &Process) -> bool {
        !process.replies.is_empty()
            || !self.hosts.at(place).replies[Client::Daemon as usize].is_empty()
    }

    /// Runs the last jobs of a daemon that has left, and then ends it in good order.
    fn go_on_leaving(
        &mut self,
        place: usize,
        process: &mut Process,
        now: Instant,
    ) -> Result<Instant, Ended> {
        if !process.has_ended {
            self.read_replies(place, process, now);
            while let Some((id, job)) = process.node.poll_last_action() {
                self.run_job(place, process, id, job, now);
            }
            let host = self.hosts.at(place);
            let is_done = process.node.are_actions_done() && process.started.are_saved();
            process.has_ended = is_done || host.executor.is_none();
            host.supervisor
                .iter_mut()
                .for_each(|supervisor| supervisor.is_dismissed = process.has_ended);
            host.wake_machine(self.now);
        }
        if process.has_ended
            && (process.restarts || std::mem::take(&mut self.hosts.at(place).returns))
        {
            Err(Ended::Exited)
        } else {
            Ok(now + Duration::from_millis(1000))
        }
    }

    /// Carries out an effect at the moment `now` of a turn that `began` earlier if it has stalled.
    fn carry_out(
        &mut self,
        place: usize,
        process: &mut Process,
        effect: Effect,
        (began, now): (Instant, Instant),
    ) -> Result<(), Ended> {
        let number = self.hosts.at(place).number;
        let mut answer = None;
        match effect {
            Effect::ReadLinks => self.read_links(place, process, now)?,
            Effect::ReadHost => {
                process.replies.drain(..).for_each(|it| process.node.handle(it, began));
                self.read_replies(place, process, began);
            }
            Effect::TendHost => self.tend_host(place, process, began),
            Effect::Probe(group, _) => process.replies.push(Input::Free(group)),
            Effect::QuorumDisk(request, content) => {
                self.hosts.at(place).port = Port::Sent(request, content);
                self.queue.push(self.now, Happening::QuorumDisk { node: number });
            }
            Effect::Report => self.save_records(place, process, began),
            Effect::ReadKernel | Effect::Tell(News::Event(Event::Group { .. })) => {
                self.step(place, Step::Decision)?;
            }
            Effect::Exit(exit) => self.exit(number, process, exit)?,
            Effect::Send { link, len, is_for_witnesses } => {
                let to = if is_for_witnesses { Audience::Everybody } else { Audience::Servers };
                self.send_frame(place, process, (link, to), len)?;
            }
            Effect::Note(note) => self.tell_servers(number, process, note),
            Effect::Test(order) => self.run_test(number, process, order),
            Effect::Reset(_, step, arm) => {
                process.cable.iter_mut().for_each(|cable| cable.ask(step));
                if let reset::Step::Fire(fire) = step {
                    self.tell_fired(Arm { id: fire.id, ..arm });
                }
            }
            Effect::Lease(lease) => {
                let result = self.lease(place, lease, process);
                answer = Some(Input::Leased(lease, result));
            }
            Effect::Silence(group) => self.release(place, group),
            Effect::Release(group) => {
                self.release(place, group);
                answer = Some(Input::Released(group, true));
            }
            Effect::EndConnections(_) => self.disconnections.push(number),
            Effect::Watchdog(limit, is_needed) => {
                self.set_watchdog(place, &mut process.keeper, limit, is_needed);
            }
            Effect::Supervise(group, said) => self.supervise(place, process, group, said),
            Effect::Run(id, job) => self.run_job(place, process, id, job, began),
            Effect::Cancel(id) => self.cancel_job(place, process, id, began),
            Effect::Save(save) => answer = self.save(place, save, process),
            _ => answer = self.carry_out_change(place, process, &effect, began),
        }
        answer.into_iter().for_each(|answer| process.node.handle(answer, began));
        Ok(())
    }

    fn exit(&mut self, number: u8, process: &mut Process, exit: Exit) -> Result<(), Ended> {
        match exit {
            Exit::SetBack => Err(Ended::ByItself),
            Exit::Left(restart) => {
                (process.has_exited, process.restarts) = (true, restart.is_some());
                Ok(())
            }
            _ => {
                self.note(format!("{number} exits: {exit:?}"));
                Err(Ended::Exited)
            }
        }
    }

    fn send_frame(
        &mut self,
        place: usize,
        process: &mut Process,
        (link, to): (LinkId, Audience),
        len: usize,
    ) -> Result<(), Ended> {
        let (number, me) = (self.hosts.at(place).number, process.node.engine().config().me);
        self.step(place, Step::Events)?;
        self.tell_sent(number, process.node.engine());
        let (keys, engine, mut room) = (&process.witness_keys, process.node.engine(), Room::new());
        let frame = &self.buffer[..len];
        let witness = keys.receivers(engine).iter().next().filter(|_| to == Audience::Everybody);
        let sealed = witness.and_then(|witness| keys.seal(frame, witness, engine, &mut room));
        match (process.cable.as_mut().filter(|cable| cable.link() == link), sealed) {
            (Some(cable), _) => cable.send(me, sealed.unwrap_or(frame)),
            (None, Some(sealed)) => {
                let parcel = self.parcels.put(sealed);
                self.send_parcel(number, Audience::Witnesses, link.number(), parcel);
                self.send(number, Audience::Servers, link.number(), len);
            }
            (None, None) => self.send(number, to, link.number(), len),
        }
        self.step(place, Step::OneFrame)
    }

    fn tend_host(&mut self, place: usize, process: &mut Process, now: Instant) {
        let host = self.hosts.at(place);
        if host.quirks.address.is_some() {
            process.node.handle(Input::Links(LinkSet::first(host.has_address().into())), now);
        }
        self.learn(place, process, now);
    }

    /// Opens the links that a daemon has in its settings by now.
    pub(super) fn open_links(&mut self, place: usize, process: &mut Process) {
        let (number, me) = (self.hosts.at(place).number, process.me());
        self.hosts.at(place).reach.get_or_insert_default().open(&process.settings, me);
        process.has_quorum_disk = process.settings.quorum_disk().is_some();
        let mut wires = process.settings.links().filter(|(_, link)| link.serial().is_some());
        let (wire, ports) = (wires.next().map(|(id, _)| id), self.setup.ports(number));
        if process.cable.as_ref().map(Cable::link) != wire {
            let cable = |wire| Cable::new(wire, ports, &self.keys_of(number));
            process.cable = wire.filter(|_| ports > 0).map(cable);
        }
    }

    /// A test that is cancelled ends in its own time.
    fn run_test(&self, number: u8, process: &mut Process, order: Order) {
        if let Order::Begin(id) = order {
            let test = self.begin_test(number, id, process);
            process.tests.extend(test);
        }
    }

    fn tell_servers(&mut self, number: u8, process: &mut Process, mut note: Note) {
        if let Note::Evidence(page) = &mut note {
            process.page = Some(page.clone());
            page.truncate(if self.has(number, Mishap::Garbled) { 9 } else { usize::MAX });
        }
        if !self.has(number, Mishap::Notes) && process.node.engine().has_network() {
            self.send_note(number, process.boot(), &note);
        }
    }

    /// Returns the last page of conditions that a server has sent.
    #[must_use]
    pub fn last_page(&self, number: u8) -> Option<Vec<u8>> {
        let Some(Brain::Server(process)) = &self.hosts.get(number)?.brain else { return None };
        process.page.clone()
    }

    fn read_links(
        &mut self,
        place: usize,
        process: &mut Process,
        now: Instant,
    ) -> Result<(), Ended> {
        let (number, node) = (self.hosts.at(place).number, &mut process.node);
        self.step(place, Step::Authority)?;
        let (keys, cable) = (&mut process.witness_keys, &mut process.cable);
        self.read_inbox(place, |arrival, bytes| hear(node, keys, arrival.link, bytes, now));
        let arrivals = self.read_ports(place, |port, bytes| {
            cable.as_mut().map(|cable| cable.hear(port, bytes, node, keys, now))
        });
        for (bytes, result) in arrivals.into_iter().flatten().flatten() {
            self.arrived(number, &bytes, &result);
        }
        for (boot, note) in process.notes.drain(..) {
            let mut sessions = node.engine().member().peers.sessions();
            let sender = sessions.find(|(_, it)| it.boot.bits() == boot).map(|(sender, _)| sender);
            drop(sessions);
            node.handle(sender.map_or(Input::Other, |sender| Input::Note(sender, note)), now);
        }
        self.end_tests(number, &mut process.tests, node, now);
        self.step(place, Step::Frames)
    }

    /// Tells what an engine has decided since it was last looked at, causes first.
    pub(super) fn watch_engine(&mut self, place: usize, engine: &Engine) {
        let number = self.hosts.at(place).number;
        self.save_promise(place, &engine.member().voter, engine.now());
        if !Hosts::is_own(number) {
            return;
        }
        let is_disk = |peer: &NodeId| peer.is_witness() && self.setup.has_quorum_disk;
        let peers: NodeSet =
            engine.member().others().iter().filter(|peer| !is_disk(peer)).collect();
        self.tell_conditions(place, peers.iter().map(|peer| (peer, engine.condition(peer))));
        self.tell_admin_state(place, engine);
        // A promise ends because a group was given up, and a group starts because of promises.
        self.tell_roles(place, engine, |role| !role.needs_authority());
        self.tell_promises(place, &engine.member().voter, engine.now());
        self.tell_roles(place, engine, |_| true);
    }

    fn tell_roles(&mut self, place: usize, engine: &Engine, is_told: fn(Role) -> bool) {
        let number = self.hosts.at(place).number;
        for group in 0..self.setup.groups {
            let Some(id) = self.hosts.at(place).ids[usize::from(group)] else { continue };
            let Some(state) = engine.group(id).filter(|it| is_told(it.role())) else { continue };
            let (role, reason) = (state.role(), state.reason().0);
            let site = &mut self.hosts.at(place).sites[usize::from(group)];
            if std::mem::replace(&mut site.role, (role, reason)) != (role, reason) {
                self.note(format!("{number} {id:?} {role:?} because {reason:?}"));
                self.see(Seen::Role { host: number, group, role, reason });
            }
        }
    }

    fn tell_sent(&mut self, number: u8, engine: &Engine) {
        let sequence = &engine.member().sequence;
        let (boot, newest) = (sequence.boot().bits(), sequence.newest());
        let Some(host) = self.hosts.get_mut(number).filter(|_| Hosts::is_own(number)) else {
            return;
        };
        if std::mem::replace(&mut host.sent, (boot, newest)) != (boot, newest) {
            self.see(Seen::Sent { from: number, boot, sequence: newest });
        }
    }
}
