//! The process of a server: the real node, with files for its configuration.

use std::collections::VecDeque;

use lifesign_core::change::Record;
use lifesign_core::engine::Engine;
use lifesign_core::fence::{AgentAnswer, FenceDevice, FenceMethod};
use lifesign_core::frame::{LinkClass, MAX_FRAME_LEN};
use lifesign_core::group::Guard;
use lifesign_core::member::Names;
use lifesign_core::node::{BootId, LinkId, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::apply::{self, Refusal};
use lifesign_node::config::{Config, FenceConfig, GroupConfig, ServiceConfig};
use lifesign_node::effect::{Effect, Job, JobId, Save};
use lifesign_node::engine::Unrecorded;
use lifesign_node::first_sweep::FirstSweep;
use lifesign_node::input::{Input, Leased, Outcome, Said};
use lifesign_node::reload::{File, Proposal};
use lifesign_node::service::Action;
use lifesign_node::sweep::Finding;
use lifesign_node::witness_keys::{Arrival, Room, WitnessKeys};
use lifesign_node::{Node, Start, Wake};

use super::replica::{MarkWrite, replicate};
use super::{Disk, Member, derived_keys};
use crate::database::Mode;
use crate::files::{Numbers, Settings, name, witness_id};
use crate::quorum_disk::Port;
use crate::{DONGLE, GROUPS, Parcel, SERVERS, Sent};
use lifesign_tests::world::keyring;

/// How many texts a server keeps besides that in force.
const TEXTS: usize = 4;

/// A running server.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) node: Node<Unrecorded>,
    host: usize,
    guard: Guard,
    keys: WitnessKeys,
    pub(super) numbers: Numbers,
    /// What it runs with.
    pub(super) in_force: Settings,
    /// When that came into force.
    pub(super) agreed: Instant,
    /// What the node has beside that, and what it has known lately.
    offered: Option<Settings>,
    texts: Vec<Settings>,
    /// The file as it was read, and the one that `apply` has replaced.
    file: usize,
    replaced: usize,
    /// The services of each group: one that is up keeps those that it was started with.
    services: [u8; GROUPS],
    /// What it will be told, which service will have stopped, and what will be on the disk; each
    /// from a moment on.
    replies: Vec<(u64, Input)>,
    stops: Vec<(u64, usize, u8)>,
    writes: VecDeque<(u64, Record, Vec<Settings>, LastRead)>,
    pub(super) marks: VecDeque<MarkWrite>,
}

/// The plain digest of a file, and the epoch in which it was read first.
type LastRead = (u32, u32);

impl Server {
    pub(super) fn later(&mut self, time: u64, input: Input) {
        self.replies.push((time, input));
    }

    pub(super) fn compare(&mut self, settings: Settings) -> File {
        settings.compared(self.in_force, &mut self.numbers)
    }

    pub(super) fn judge(&mut self, file: usize) -> Result<(), Refusal> {
        let candidate = Settings::of(file).candidate(self.guard, self.host, &mut self.numbers);
        let file = self.compare(Settings::of(file));
        self.node.obstacle_to(file, &candidate).map_or(Ok(()), |it| Err(Refusal::Cluster(it)))
    }

    pub(super) fn offer(&mut self, settings: Settings, epoch: Option<u32>, now: Instant) {
        let candidate = settings.candidate(self.guard, self.host, &mut self.numbers);
        let (names, file) =
            (Names::new(name(self.host), self.numbers.names(self.host)), self.compare(settings));
        if self.node.offer(file, (names, candidate), epoch, now).expect("room for a few") {
            self.offered = Some(settings);
            self.texts.retain(|text| *text != settings);
            self.texts.insert(0, settings);
            self.texts.truncate(TEXTS);
        }
    }

    fn propose(&mut self, now: Instant) {
        let file = self.compare(Settings::of(self.file));
        if let Proposal::Offer { epoch, .. } = self.node.propose(file) {
            self.offer(Settings::of(self.file), Some(epoch), now);
        }
    }

    fn has_text(&self, settings: Settings) -> bool {
        self.in_force == settings || self.texts.contains(&settings)
    }

    /// Returns the addresses of a group: while a change is under way, those that it has by both.
    fn addresses(&self, group: usize) -> u8 {
        let next = self.offered.filter(|it| self.node.next_settings() == Some(it.digest()));
        self.in_force.text().addresses[group]
            & next.map_or(u8::MAX, |it| it.text().addresses[group])
    }

    /// Returns the host to which it speaks as the witness. A dongle's link comes with its file.
    fn witness(&self) -> Option<usize> {
        let next = self.offered.and_then(|it| it.text().witness).filter(|host| *host != DONGLE);
        self.in_force.text().witness.or(next)
    }

    fn hear(&mut self, (from, parcel): Parcel, sent: &mut Vec<Parcel>, now: Instant) {
        match parcel {
            Sent::Frame(bytes) if from < SERVERS || self.witness() == Some(from) => {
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
            Sent::Want(text) if self.has_text(text) => sent.push((from, Sent::Text(text))),
            Sent::Text(text) if !self.has_text(text) => self.texts.push(text),
            _ => {}
        }
    }

    fn send(&self, link: LinkId, frame: &[u8], is_for_witnesses: bool, sent: &mut Vec<Parcel>) {
        let (engine, mut room, is_serial) = (self.node.engine(), Room::new(), link.index() == 1);
        if !is_serial {
            self.tell_servers(&Sent::Frame(frame.to_vec()), sent);
        }
        if let Some(to) =
            self.witness().filter(|it| is_for_witnesses && (*it == DONGLE) == is_serial)
        {
            let witness = self.keys.receivers(engine).iter().next();
            let sealed = witness.and_then(|it| self.keys.seal(frame, it, engine, &mut room));
            sent.push((to, Sent::Frame(sealed.unwrap_or(frame).to_vec())));
        }
    }

    fn tell_servers(&self, what: &Sent, sent: &mut Vec<Parcel>) {
        let others = (0..SERVERS).filter(|to| *to != self.host && self.node.engine().has_network());
        sent.extend(others.map(|to| (to, what.clone())));
    }

    /// Gets the text of a configuration that it has heard of and does not know.
    fn learn(&mut self, sent: &mut Vec<Parcel>, now: Instant) {
        let engine = self.node.engine();
        let Some(missing) = engine.missing_settings().and_then(Settings::with) else { return };
        if !self.has_text(missing) {
            self.tell_servers(&Sent::Want(missing), sent);
        } else if self.numbers.contradict(engine.settings_in_force().0) {
            self.node.renumber(now);
        } else {
            self.offer(missing, None, now);
        }
    }
}

impl Member {
    pub(super) fn start_server(&self, boot: BootId) -> Box<Server> {
        let (now, disk, mut numbers) = (self.now(), &self.disk, Numbers::default());
        let in_force = disk.in_force();
        let mut candidate = in_force.candidate(self.guard, self.host, &mut numbers);
        candidate.config.groups[0].failback = self.failback;
        candidate.config.timing.dispute = self.dispute.unwrap_or(candidate.config.timing.dispute);
        if !self.has_network {
            candidate.config.links.fill(LinkClass::Serial);
        }
        let mut engine = Engine::new(candidate.config, keyring(), boot, disk.reserved, now);
        engine.handle_earlier_promises(disk.longest, now);
        engine.handle_absent_groups(candidate.absent);
        match disk.record {
            Some(record) => engine.handle_saved_settings(record, now),
            None if disk.is_spare => engine.handle_new_member(),
            None if disk.is_upgraded => {}
            None => engine.handle_empty_disk(),
        }
        let mut keys = WitnessKeys::default();
        if !self.is_earlier {
            let mut terms = in_force.compared(in_force, &mut numbers).terms;
            terms.bindings.services[0] = self.services_digest;
            engine.agree_from_first_meeting(terms, disk.record.is_some());
            engine.set_names(Names::new(name(self.host), numbers.names(self.host)));
            engine.allow_steady(true);

            keys.set_keys(vec![(witness_id(), derived_keys())]);
        }
        if self.keeps_floors {
            engine.keep_floors(disk.floors.clone());
        }
        let services = in_force.text().services;
        let config = self.node_config(&engine, (in_force, services), &numbers);
        let start = disk.start(&config, &engine);
        let mut server = Box::new(Server {
            node: Node::new(Unrecorded::new(engine), config, start),
            host: self.host,
            guard: self.guard,
            keys,
            numbers,
            in_force,
            agreed: now,
            offered: None,
            texts: disk.texts.clone(),
            file: disk.file,
            replaced: disk.file,
            services,
            replies: Vec::new(),
            stops: Vec::new(),
            writes: VecDeque::new(),
            marks: VecDeque::new(),
        });
        server.propose(now);
        server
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
                Effect::TendHost => server.learn(sent, now),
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
                Effect::Exit(_) => {
                    self.finish_work(server, u64::MAX);
                    break self.end(time + 2);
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
        for (_, record, texts, read) in server.writes.drain(..count) {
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
                let service = each(server.services[group]).nth(command.service).unwrap_or(0);
                if command.action == Action::Start {
                    self.running[group] |= service;
                } else if command.action == Action::Stop {
                    due += self.stop;
                    server.stops.push((due, group, service));
                }
            }
            Job::Fence(..) if self.cannot_fence => outcome = Outcome::Fence(AgentAnswer::Failed),
            Job::Fence(_, target, ..) => {
                sent.push((server.numbers.host(target), Sent::Reset));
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
                let others = server.texts.iter().copied().filter(|text| *text != server.in_force);
                let texts = [server.in_force].into_iter().chain(others).collect();
                server.writes.push_back((
                    time + self.latency,
                    record,
                    texts,
                    server.node.last_read(),
                ));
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

    fn carry_out_change(&mut self, server: &mut Server, effect: &Effect) -> Option<Input> {
        let file_of = |id| usize::try_from(u64::from_le_bytes(id)).expect("one of a few");
        let written = |result| Some(Input::Apply(apply::Input::Written(result)));
        match *effect {
            Effect::ReadKeys => Some(Input::KeysRead),
            Effect::ReadFile => {
                server.file = self.disk.file;
                Some(Input::FileRead(Ok(())))
            }
            Effect::TakeUp { .. } => {
                server.propose(self.now());
                Some(self.adopt(server))
            }
            Effect::Agreed(_) => {
                (server.in_force, server.agreed) = (server.offered.take()?, self.now());
                Some(self.adopt(server))
            }
            Effect::Narrow => {
                (0..GROUPS).for_each(|group| self.leases[group].1 &= server.addresses(group));
                Some(Input::Narrowed(true))
            }
            Effect::Fetch(id) => {
                let wrong = Err(Refusal::Said("it is wrong".to_owned()));
                let result = if self.refuses { wrong } else { server.judge(file_of(id)) };
                server.later(0, Input::Apply(apply::Input::Judged(id, result)));
                None
            }
            Effect::Install(_) if self.is_full => {
                server.later(0, written(Err("the disk is full".to_owned()))?);
                None
            }
            Effect::Install(id) | Effect::Restore(id) => {
                if matches!(effect, Effect::Install(_)) {
                    server.replaced = std::mem::replace(&mut self.disk.file, file_of(id));
                } else if self.disk.file == file_of(id) {
                    self.disk.file = server.replaced;
                }
                server.later(0, written(Ok(()))?);
                None
            }
            _ => None,
        }
    }

    /// Has kernel and node go on with the settings in force, and returns whether a group waits.
    fn adopt(&mut self, server: &mut Server) -> Input {
        let services = server.in_force.text().services;
        for (id, group) in server.node.groups() {
            let at = id.index();
            self.leases[at].1 &= server.addresses(at);
            if !group.lifecycle().is_up() {
                server.services[at] = services[at];
            }
        }
        let running = (server.in_force, server.services);
        let config = self.node_config(server.node.engine(), running, &server.numbers);
        server.node.handle(Input::Config(config), self.now());
        Input::WaitsForGroup(server.services != services)
    }

    fn node_config(
        &self,
        engine: &Engine,
        (in_force, services): (Settings, [u8; GROUPS]),
        numbers: &Numbers,
    ) -> Config {
        let mode = self.mode.zip(Some(self.keeps_floors));
        let mut config = config(engine, services, (self.host, numbers), mode);
        config.quorum_disk = in_force.text().has_disk.then(Default::default);
        self.with_storage_fences(config)
    }
}

impl Disk {
    /// Returns the settings that a server begins with.
    fn in_force(&self) -> Settings {
        let remembered = self.record.and_then(|record| {
            let text = self.texts.iter().find(|it| it.digest() == record.version.digest);
            text.or_else(|| self.texts.first())
        });
        remembered.copied().unwrap_or_else(|| Settings::of(self.file))
    }

    /// Returns what a node begins with.
    fn start(&self, config: &Config, engine: &Engine) -> Start {
        let plain = u32::from_le_bytes(Settings::of(self.file).digest());
        // Nothing outlives a process here.
        let mut sweep = FirstSweep::new(config, engine.config().me, self.reserved);
        while sweep.poll_command(engine.now()).is_some() {
            sweep.handle(Finding::Down);
        }
        let mut start = Start::new(sweep.finish().expect("nothing runs"));
        let epoch = self.record.map_or(0, |record| record.version.epoch);
        start.last_read = if self.read.0 == plain { self.read } else { (plain, epoch) };
        start.stamps.clone_from(&self.stamps);
        start
    }
}

/// Returns each bit of a set.
fn each(bits: u8) -> impl Iterator<Item = u8> {
    (0..u8::BITS).map(move |at| bits & 1 << at).filter(|bit| *bit != 0)
}

/// Returns what the node of a host knows of the configuration of its engine.
fn config(
    engine: &Engine,
    services: [u8; GROUPS],
    (me, numbers): (usize, &Numbers),
    mode: Option<(Mode, bool)>,
) -> Config {
    let service = |bit: u8| {
        let mut service = ServiceConfig::default();
        (service.name, service.program) = (u64::from(bit).into(), u64::from(bit).into());
        service.monitor_interval = Duration::from_millis(600_000);
        service
    };
    let groups = engine.config().groups.iter().zip(services).map(|(known, services)| {
        let mut group = GroupConfig::default();
        (group.nodes, group.guard) = (known.order.to_vec(), known.guard);
        group.services = each(services).map(service).collect();
        group
    });
    let (mut config, mut fence, limit) =
        (Config::default(), FenceConfig::default(), Duration::from_millis(50));
    fence.devices.push(FenceDevice { manner: FenceMethod::Reboot, level: 1, limit, tells: false });
    (config.groups, config.fences, config.has_file) =
        (groups.collect(), vec![fence; SERVERS], true);
    if let Some((mode, has_floor)) = mode {
        replicate(&mut config.groups[0], mode, has_floor);
        config.retry = Duration::from_millis(10);
    }
    let is_later = |server: &NodeId| numbers.host(*server) > me;
    config.outranked = engine.config().quorum.nodes().iter().filter(is_later).collect();
    config
}
