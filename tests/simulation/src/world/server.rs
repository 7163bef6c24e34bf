//! The process of a server: the real [`Node`], and a machine that carries out its effects.

use lifesign_core::engine::{Engine, Event};
use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::LinkId;
use lifesign_core::reset::{self, Arm};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::effect::{Effect, Exit, News, Note};
use lifesign_node::engine::Unrecorded;
use lifesign_node::input::Input;
use lifesign_node::rehearsal::schedule::Order;
use lifesign_node::watchdog::Device;
use lifesign_node::{Node, Wake};

use super::World;
use super::cable::Cable;
use super::host::{Brain, Hosts};
use super::network::Audience;
use super::process::Ended;
use super::rehearsal::{Mishap, Tested};
use crate::fault::Step;
use crate::seen::Seen;

/// What decides on a simulated server.
pub type Daemon = Node<Unrecorded>;

/// The process of a server.
#[derive(Clone, Debug)]
pub(super) struct Process {
    pub(super) node: Daemon,
    pub(super) cable: Option<Cable>,
    /// What waits to be read besides frames: ends of jobs, news of the watchdog.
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
    /// Whether it has left gracefully. Its node stays, to be looked at.
    pub(super) has_exited: bool,
}

impl Process {
    pub(super) const fn new(node: Daemon, cable: Option<Cable>) -> Self {
        Self {
            node,
            cable,
            replies: Vec::new(),
            notes: Vec::new(),
            tests: Vec::new(),
            page: None,
            turn: None,
            restless: 0,
            has_exited: false,
        }
    }

    pub(super) fn boot(&self) -> u64 {
        self.node.engine().member().sequence.boot().bits()
    }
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
            self.read_inbox(place, |link, bytes| process.node.handle_frame(link, bytes, now));
            return Ok(now + Duration::from_millis(1000));
        }
        if process.turn.is_none() {
            process
                .node
                .wake(if process.replies.is_empty() { Wake::Links } else { Wake::Host }, now);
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
                let has_unread = !process.replies.is_empty() || self.hosts.at(place).has_unread();
                return Ok(if has_unread || !process.notes.is_empty() { now } else { until });
            }
            self.carry_out(place, process, effect, (began, now))?;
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
        let (number, boot) = (self.hosts.at(place).number, process.boot());
        let mut answer = None;
        match effect {
            Effect::ReadLinks => self.read_links(place, process, now)?,
            Effect::ReadHost => {
                process.replies.drain(..).for_each(|it| process.node.handle(it, began));
            }
            Effect::ReadKernel | Effect::Tell(News::Event(Event::Group { .. })) => {
                self.step(place, Step::Decision)?;
            }
            Effect::Exit(Exit::SetBack) => return Err(Ended::ByItself),
            Effect::Exit(Exit::ExecutorGone) => return Err(self.leave_to_supervisor(place)),
            Effect::Exit(_) => self.exit_after_stops(place, process),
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
                let result = self.lease(place, lease, process.node.engine());
                answer = Some(Input::Leased(lease, result));
            }
            Effect::Silence(group) => self.release(place, group),
            Effect::Release(group) => {
                self.release(place, group);
                answer = Some(Input::Released(group, true));
            }
            Effect::EndConnections(_) => self.disconnections.push(number),
            Effect::Watchdog(limit, is_needed) => {
                let is_news = self.feed_watchdog(place, limit.map(|it| it.until), is_needed);
                let device = if is_needed { Device::Armed } else { Device::Open };
                answer = is_news.then_some(Input::Watchdog(device));
            }
            Effect::Supervise(group, it) => self.hosts.at(place).sites[group.index()].record = it,
            Effect::Run(id, job) => self.run_job(place, boot, id, job),
            Effect::Cancel(id) => self.cancel_job(place, id),
            Effect::Save(save) => answer = self.save(place, boot, save, process.node.engine()),
            _ => {}
        }
        answer.into_iter().for_each(|answer| process.node.handle(answer, began));
        Ok(())
    }

    /// Ends a daemon whose supervisor stops the services.
    fn leave_to_supervisor(&mut self, place: usize) -> Ended {
        let groups = GroupId::all().take(self.setup.groups.into());
        groups.for_each(|id| self.stop_by_supervisor(place, id));
        Ended::ByItself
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
        match process.cable.as_mut().filter(|cable| cable.link() == link) {
            Some(cable) => cable.send(me, &self.buffer[..len]),
            None => self.send(number, to, link.number(), len),
        }
        self.step(place, Step::OneFrame)
    }

    /// A test that is cancelled ends in its own time.
    fn run_test(&self, number: u8, process: &mut Process, order: Order) {
        if let Order::Begin(id) = order {
            process.tests.extend(self.begin_test(number, id, &process.node));
        }
    }

    fn tell_servers(&mut self, number: u8, process: &mut Process, mut note: Note) {
        if let Note::Evidence(page) = &mut note {
            process.page = Some(page.clone());
            page.truncate(if self.has(number, Mishap::Garbled) { 9 } else { usize::MAX });
        }
        if !self.has(number, Mishap::Notes) {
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
        self.read_inbox(place, |link, bytes| node.handle_frame(link, bytes, now));
        if let Some(cable) = &mut process.cable {
            let arrivals = self.read_ports(place, |port, bytes| cable.hear(port, bytes, node, now));
            for (bytes, result) in arrivals.into_iter().flatten() {
                self.arrived(number, &bytes, &result);
            }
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
        for peer in engine.member().others().iter() {
            self.tell_condition(place, peer.number(), engine.condition(peer));
        }
        self.tell_admin_state(place, engine);
        // A promise ends because a group was given up, and a group starts because of promises.
        self.tell_roles(place, engine, |role| !role.needs_authority());
        self.tell_promises(place, &engine.member().voter, engine.now());
        self.tell_roles(place, engine, |_| true);
    }

    fn tell_roles(&mut self, place: usize, engine: &Engine, is_told: fn(Role) -> bool) {
        let number = self.hosts.at(place).number;
        for group in GroupId::all().take(self.setup.groups.into()) {
            let Some(state) = engine.group(group).filter(|it| is_told(it.role())) else { continue };
            let (role, reason) = (state.role(), state.reason().0);
            let site = &mut self.hosts.at(place).sites[group.index()];
            if std::mem::replace(&mut site.role, (role, reason)) != (role, reason) {
                self.note(format!("{number} {group:?} {role:?} because {reason:?}"));
                self.see(Seen::Role { host: number, group: group.number(), role, reason });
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
