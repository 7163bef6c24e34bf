//! The process of a server: the real node, with files for its configuration.

use std::collections::VecDeque;

use lifesign_core::engine::Engine;
use lifesign_core::fence::{AgentAnswer, FenceDevice, FenceMethod};
use lifesign_core::frame::{LinkClass, MAX_FRAME_LEN};
use lifesign_core::node::{BootId, LinkId, LinkSet, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::{Agreement, Outset, Unfit};
use lifesign_host::config::Config;
use lifesign_host::state::active_config::{Agreed, Memory, Text};
use lifesign_host::state::promises::{LongestPromise, LongestPromiseExt};
use lifesign_node::config::{
    CheckConfig, Config as NodeConfig, FenceConfig, GroupConfig, ServiceConfig,
};
use lifesign_node::effect::{Effect, Exit, Job, JobId, Save};
use lifesign_node::engine::Unrecorded;
use lifesign_node::first_sweep::FirstSweep;
use lifesign_node::input::{Input, Leased, Outcome, Said};
use lifesign_node::service::Action;
use lifesign_node::sweep::Finding;
use lifesign_node::witness_keys::{Arrival, Room, WitnessKeys};
use lifesign_node::{Node, Start, Wake};
use lifesign_tests::world::keyring;

use super::engine::{OVERSHOOT, Tight, tighten};
use super::replica::{MarkWrite, replicate};
use super::{Disk, Member, derived_keys};
use crate::files::witness_id;
use crate::quorum_disk::Port;
use crate::texts::{NAMES, addresses_of, host_of, link_of, services_of, witness_of};
use crate::{DONGLE, Parcel, SERVERS, Sent};

/// A running server.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) node: Node<Tight>,
    host: usize,
    keys: WitnessKeys,
    pub(super) agreement: Agreement,
    pub(super) promises: LongestPromise,
    /// What it runs with.
    pub(super) config: Config,
    /// Its own address there, and those of its peers.
    pub(super) link: Option<(usize, Vec<usize>)>,
    /// When that became active.
    pub(super) agreed: Instant,
    /// It is not started before, once it has left.
    pub(super) returns: u64,
    /// A text that another server has sent.
    pub(super) fetched: Option<Text>,
    /// The file as it was read, and the one that `apply` has replaced.
    pub(super) file: usize,
    pub(super) replaced: usize,
    /// What it will be told, which service will have stopped, and what will be on the disk; each
    /// from a moment on.
    replies: Vec<(u64, Input)>,
    stops: Vec<(u64, usize, u8)>,
    writes: VecDeque<(u64, Agreed)>,
    pub(super) marks: VecDeque<MarkWrite>,
}

impl Server {
    pub(super) fn later(&mut self, time: u64, input: Input) {
        self.replies.push((time, input));
    }

    pub(super) fn addresses(&self, group: usize) -> u8 {
        addresses_of(&self.config.groups[group])
    }

    fn hear(&mut self, (from, parcel): Parcel, sent: &mut Vec<Parcel>, now: Instant) {
        match parcel {
            Sent::Frame(bytes) if from < SERVERS || witness_of(&self.config) == Some(from) => {
                let (link, mut room) =
                    (LinkId::new((from == DONGLE).into()).expect("a link"), Room::new());
                let arrival = self.keys.open(&bytes, self.node.engine(), &mut room);
                assert_ne!(arrival, Arrival::Forbidden, "an honest frame of host {from}");
                let frame = if arrival == Arrival::Opened { &room[..] } else { &bytes };
                let heard = self.node.handle_frame(link, frame, now);
                self.keys.note((&bytes, arrival), &heard, self.node.engine());
            }
            Sent::Note(boot, note) => {
                let peers = &self.node.engine().member().peers;
                let sender = peers.sessions().find(|(_, it)| it.boot == boot).map(|it| it.0);
                self.node.handle(sender.map_or(Input::Other, |it| Input::Note(it, note)), now);
            }
            Sent::Want(digest) => {
                sent.extend(self.agreement.text(digest).map(|it| (from, Sent::Text(it.into()))));
            }
            Sent::Text(text) => self.fetched = Some(*text),
            _ => {}
        }
    }

    fn send(&self, link: LinkId, frame: &[u8], is_for_witnesses: bool, sent: &mut Vec<Parcel>) {
        let (engine, mut room, is_serial) = (self.node.engine(), Room::new(), link.index() == 1);
        if !is_serial {
            self.tell_servers(&Sent::Frame(frame.to_vec()), sent);
        }
        if let Some(to) =
            witness_of(&self.config).filter(|it| is_for_witnesses && (*it == DONGLE) == is_serial)
        {
            let witness = self.keys.receivers(engine).iter().next();
            let sealed = witness.and_then(|it| self.keys.seal(frame, it, engine, &mut room));
            sent.push((to, Sent::Frame(sealed.unwrap_or(frame).to_vec())));
        }
    }

    pub(super) fn tell_servers(&self, what: &Sent, sent: &mut Vec<Parcel>) {
        let others = (0..SERVERS).filter(|to| *to != self.host && self.node.engine().has_network());
        sent.extend(others.map(|to| (to, what.clone())));
    }
}

impl Member {
    /// Starts the daemon, unless its file does not list this host.
    pub(super) fn start_server(&mut self, boot: BootId) -> Option<Box<Server>> {
        let (file, name) = (self.parsed(self.disk.file), NAMES[self.host]);
        let parse = |text: &str| Ok::<_, Unfit>(self.parse(text).clone());
        let outset =
            Outset::new(file, (file.settings.node(name)?, name), self.disk.memory(), parse);
        let outset = outset.expect("files that fit");
        let (engine, config) = (self.make_engine(&outset, boot), outset.running());
        let mut keys = WitnessKeys::default();
        if !self.is_earlier {
            keys.set_keys(vec![(witness_id(), derived_keys())]);
        }
        let node_config = self.node_config(&config);
        let mut start = self.disk.start(&node_config, &engine);
        start.last_read = (outset.last_read.digest, outset.last_read.epoch);
        let mut server = Box::new(Server {
            link: link_of(&config, outset.me),
            node: Node::new(Tight(Unrecorded::new(engine)), node_config, start),
            host: self.host,
            keys,
            promises: LongestPromise::without_file(outset.longest_promise()),
            agreement: Agreement::new(outset, name, OVERSHOOT),
            config,
            agreed: self.now(),
            returns: 0,
            fetched: None,
            file: self.disk.file,
            replaced: self.disk.file,
            replies: Vec::new(),
            stops: Vec::new(),
            writes: VecDeque::new(),
            marks: VecDeque::new(),
        });
        self.take_up(&mut server);
        if !self.is_earlier {
            server.node.set_tests(Vec::new(), self.now());
        }
        Some(server)
    }

    fn make_engine(&self, outset: &Outset, boot: BootId) -> Engine {
        let config = outset.in_force.numbered.config(outset.me, OVERSHOOT);
        let (mut config, now) = (config.expect("a safe file"), self.now());
        tighten(&mut config);
        config.groups[0].failback = self.failback;
        config.timing.dispute = self.dispute.unwrap_or(config.timing.dispute);
        if !self.has_network {
            config.links.fill(LinkClass::Serial);
        }
        let mut engine = Engine::new(config, keyring(), boot, self.disk.reserved, now);
        engine.handle_earlier_promises(self.disk.longest, now);
        if self.keeps_floors {
            engine.keep_floors(self.disk.floors.clone());
        }
        if !self.is_earlier {
            outset.begin(&mut engine, now);
            engine.allow_steady(true);
        } else if let Some(record) = self.disk.record {
            engine.handle_saved_settings(record, now);
        }
        engine
    }

    /// Lets a server take one turn.
    pub(super) fn run_server(
        &mut self,
        server: &mut Server,
        mut arrived: Vec<Parcel>,
        sent: &mut Vec<Parcel>,
        time: u64,
    ) {
        let (now, mut buffer) = (self.now(), [0; MAX_FRAME_LEN]);
        self.finish_work(server, time);
        let has_work = server.replies.iter().any(|(due, _)| *due <= time)
            || server.node.engine().missing_settings().is_some();
        server.node.wake(if has_work { Wake::Host } else { Wake::Links }, now);
        loop {
            match server.node.poll(now, &mut buffer) {
                Effect::ReadLinks => arrived.drain(..).for_each(|it| server.hear(it, sent, now)),
                Effect::TendHost => {
                    let up = LinkSet::first(self.has_address(server).into());
                    server.node.handle(Input::Links(up), now);
                    self.learn(server, sent);
                }
                Effect::Send { link, len, is_for_witnesses } => {
                    server.send(link, &buffer[..len], is_for_witnesses, sent);
                }
                Effect::Note(note) => {
                    let boot = server.node.engine().member().sequence.boot();
                    server.tell_servers(&Sent::Note(boot, note), sent);
                }
                effect if self.carry_out_for_replica(server, &effect, time) => {}
                effect if self.carry_out_for_disk(server, &effect) => {}
                Effect::Run(id, job) => self.run_job(server, (id, job), sent, time),
                Effect::QuorumDisk(request, content) => self.port = Port::Sent(request, content),
                Effect::Sleep(_) => break,
                // Its services run on, and its first sweep lets no daemon start.
                Effect::Exit(Exit::Unkillable) if self.stuck != 0 => break self.off = u64::MAX,
                Effect::Exit(_) => {
                    self.finish_work(server, u64::MAX);
                    break self.end(server.returns.max(time + 2));
                }
                effect => {
                    let answer = self.carry_out(server, &effect, time);
                    answer.into_iter().for_each(|answer| server.node.handle(answer, now));
                }
            }
        }
        self.disk.longest = self.disk.longest.max(server.node.engine().member().voter.longest());
    }

    /// Ends the writes and stops that are due.
    fn finish_work(&mut self, server: &mut Server, time: u64) {
        self.finish_marks(server, time);
        match std::mem::take(&mut self.port) {
            Port::Done(due, answer) if due <= time => server.later(0, Input::QuorumDisk(answer)),
            port => self.port = port,
        }
        let count = server.writes.iter().take_while(|write| write.0 <= time).count();
        for (_, Agreed { record, read, texts }) in server.writes.drain(..count) {
            (self.disk.record, self.disk.texts, self.disk.read) = (Some(record), texts, read);
            server.replies.push((0, Input::Saved(Save::Record(record), Ok(()))));
        }
        for (_, group, service) in server.stops.extract_if(.., |stop| stop.0 <= time) {
            self.running[group] &= !service;
        }
    }

    fn run_job(
        &mut self,
        server: &mut Server,
        (id, job): (JobId, Job),
        sent: &mut Vec<Parcel>,
        time: u64,
    ) {
        let (mut due, mut outcome) = (time, Outcome::Good);
        match job {
            Job::Service(command, _) => {
                let group = command.group.index();
                let service = services_of(&server.config.groups[group]).nth(command.service);
                let service = service.expect("a service of its group");
                if command.action == Action::Start {
                    self.running[group] |= service;
                } else if command.action == Action::Stop && self.stuck & service != 0 {
                    outcome = Outcome::Bad;
                } else if command.action == Action::Stop {
                    due += self.stop;
                    server.stops.push((due, group, service));
                }
            }
            Job::Check(..) if self.is_sick => outcome = Outcome::Bad,
            Job::Fence(..) if self.cannot_fence => outcome = Outcome::Fence(AgentAnswer::Failed),
            Job::Fence(_, target, ..) => {
                let target = host_of(&server.config, target).expect("a fence for a known node");
                sent.push((target, Sent::Reset));
                outcome = Outcome::Fence(AgentAnswer::Done);
            }
            _ => {}
        }
        server.later(due.max(time + 1), Input::Ended(id, outcome, Said::default()));
    }

    fn carry_out(&mut self, server: &mut Server, effect: &Effect, time: u64) -> Option<Input> {
        let now = self.now();
        match *effect {
            Effect::ReadHost => {
                let due = server.replies.extract_if(.., |(due, _)| *due <= time);
                due.for_each(|(_, input)| server.node.handle(input, now));
            }
            Effect::Lease(lease) => {
                let at = lease.group.index();
                self.leases[at] = (lease.until, server.addresses(at));
                return Some(Input::Leased(lease, Leased::Held));
            }
            Effect::Silence(group) | Effect::Release(group) => {
                self.leases[group.index()].1 = 0;
                return matches!(effect, Effect::Release(_))
                    .then_some(Input::Released(group, true));
            }
            Effect::Save(Save::Record(record)) => {
                let agreed = server.agreement.to_save(record, server.node.last_read());
                server.writes.push_back((time + self.latency, agreed));
            }
            Effect::Save(save) => {
                if let Save::Tokens(token) = save {
                    self.disk.reserved = token;
                }
                return Some(Input::Saved(save, Ok(())));
            }
            _ => return self.carry_out_change(server, effect),
        }
        None
    }

    /// Returns what the node knows of a configuration.
    pub(super) fn node_config(&self, config: &Config) -> NodeConfig {
        let service = |group: &str, bit: u8| {
            let name = group.bytes().map(u64::from).sum::<u64>() * u64::from(bit);
            let mut service = ServiceConfig::default();
            (service.name, service.program) = (name.into(), u64::from(bit).into());
            service.monitor_interval = Duration::from_millis(600_000);
            service
        };
        let groups = config.groups_in_use().iter().map(|known| {
            let mut group = GroupConfig::default();
            (group.nodes, group.guard) = (known.prefer.to_vec(), known.guard);
            group.services = services_of(known).map(|bit| service(&known.name, bit)).collect();
            group.set_fence_if_stuck(self.fences_if_stuck);
            let mut check = CheckConfig::default();
            (check.interval, check.timeout) =
                (Duration::from_millis(20), Duration::from_millis(20));
            group.checks.extend(self.is_sick.then_some(check));
            group
        });
        let (mut node, mut fence) = (NodeConfig::default(), FenceConfig::default());
        let (manner, limit) = (FenceMethod::Reboot, Duration::from_millis(50));
        fence.devices.push(FenceDevice { manner, level: 1, limit, tells: false });
        (node.groups, node.fences, node.has_file) = (groups.collect(), vec![fence; SERVERS], true);
        node.retry = Duration::from_millis(if self.stuck == 0 { 0 } else { 500 });
        if let Some(mode) = self.mode {
            replicate(&mut node.groups[0], mode, self.keeps_floors);
            self.place(&mut node, config);
            node.retry = Duration::from_millis(10);
        }
        let is_later = |server: &NodeId| host_of(config, *server) > Some(self.host);
        node.outranked = NodeId::all().filter(is_later).collect();
        node.quorum_disk = config.quorum_disk().map(|_| Default::default());
        node.set_fence_delay(config.fence_delay);
        self.with_storage_fences(node)
    }
}

impl Disk {
    fn memory(&self) -> Memory {
        let agreed = |record| Agreed { record, read: self.read, texts: self.texts.clone() };
        match self.record {
            Some(record) => Memory::Agreed(Box::new(agreed(record))),
            None if self.is_upgraded => Memory::Unagreed,
            None => Memory::Empty,
        }
    }

    /// Returns what a node begins with.
    fn start(&self, config: &NodeConfig, engine: &Engine) -> Start {
        // Nothing outlives a process here.
        let mut sweep = FirstSweep::new(config, engine.config().me, self.reserved);
        while sweep.poll_command(engine.now()).is_some() {
            sweep.handle(Finding::Down);
        }
        let mut start = Start::new(sweep.finish().expect("nothing runs"));
        start.stamps.clone_from(&self.stamps);
        start
    }
}
