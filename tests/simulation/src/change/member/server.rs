//! The process of a server: the real node, with files for its configuration.

use lifesign_core::change::Record;
use lifesign_core::engine::Engine;
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::member::Names;
use lifesign_core::node::{BootId, LinkId};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::config::{Config, GroupConfig, ServiceConfig};
use lifesign_node::effect::{Effect, Job, Save};
use lifesign_node::engine::Unrecorded;
use lifesign_node::first_sweep::FirstSweep;
use lifesign_node::input::{Input, Leased, Outcome, Said};
use lifesign_node::reload::{File, Proposal};
use lifesign_node::service::Action;
use lifesign_node::sweep::Finding;
use lifesign_node::{Node, Start, Wake, apply};

use super::{Member, Process, keys};
use crate::change::files::{FILES, LONGEST, Numbers, digest, file_of, name};
use crate::change::{GROUPS, Sent};

/// A running server.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) node: Node<Unrecorded>,
    numbers: Numbers,
    /// The file in force, the one that the node has beside it, and the one that is ready to be
    /// installed.
    in_force: usize,
    offered: Option<usize>,
    prepared: Option<usize>,
    /// What it will be told, and from when on.
    replies: Vec<(u64, Input)>,
}

impl Server {
    pub(super) fn later(&mut self, time: u64, input: Input) {
        self.replies.push((time, input));
    }

    pub(super) fn apply(&mut self, file: usize) {
        self.prepared = Some(file);
        self.later(0, Input::Apply(apply::Input::Begun { is_trial: false }));
        let read = ((file as u64).to_le_bytes(), digest(file));
        self.later(0, Input::Apply(apply::Input::Read(Ok(read))));
    }

    fn offer(&mut self, (host, file): (usize, usize), epoch: Option<u32>, now: Instant) {
        let candidate = FILES[file].candidate(file, host, &mut self.numbers);
        let names = Names::new(name(host), self.numbers.names(host));
        if self.node.offer(facts(file), (names, candidate), epoch, now).expect("room for a few") {
            self.offered = Some(file);
        }
    }

    /// Returns the addresses of a group: while a change is under way, those that it has by both.
    fn addresses(&self, group: usize) -> u8 {
        let next =
            self.offered.filter(|it| self.node.next_settings() == Some(digest(*it).to_le_bytes()));
        FILES[self.in_force].addresses[group]
            & next.map_or(u8::MAX, |it| FILES[it].addresses[group])
    }
}

impl Member {
    pub(super) fn start_server(&mut self, boot: BootId) -> Server {
        let (now, record, mut numbers) = (self.now(), self.disk.record, Numbers::default());
        let in_force = record.and_then(|it| file_of(it.version.digest)).unwrap_or(self.file);
        let settings = FILES[in_force].candidate(in_force, self.host, &mut numbers);
        let mut engine = Engine::new(settings.config, keys(), boot, self.disk.reserved, now);
        // What an earlier start may have promised was at most that long.
        engine.handle_earlier_promises(Duration::from_millis(LONGEST), now);
        match record {
            Some(record) => engine.handle_saved_settings(record, now),
            None if self.disk.is_lost => engine.handle_empty_disk(),
            None => engine.handle_new_member(),
        }
        engine.allow_steady(!self.is_earlier);
        if !self.is_earlier && self.file != self.disk.read.0 {
            self.disk.read = (self.file, record.map_or(0, |record| record.version.epoch));
        }
        let (config, (read, epoch)) = (config(&engine), self.disk.read);
        // Nothing outlives a process here.
        let mut sweep = FirstSweep::new(&config, engine.config().me, self.disk.reserved);
        while sweep.poll_command(now).is_some() {
            sweep.handle(Finding::Down);
        }
        let mut start = Start::new(sweep.finish().expect("nothing runs"));
        start.last_read = (digest(read), epoch);
        let node = Node::new(Unrecorded::new(engine), config, start);
        let (offered, prepared, replies) = (None, None, Vec::new());
        let mut server = Server { node, numbers, in_force, offered, prepared, replies };
        if !self.is_earlier {
            let accepted = record.and_then(|record| file_of(record.accepted?.digest));
            server.offer((self.host, accepted.unwrap_or(read)), Some(epoch), now);
        }
        server
    }

    /// Lets a server take one turn, and returns what it sends.
    pub(super) fn run_server<'a>(
        &mut self,
        mut server: Box<Server>,
        mut arrived: impl Iterator<Item = &'a Sent>,
        saved: Option<Record>,
        time: u64,
    ) -> Vec<Sent> {
        let (now, mut buffer, mut sent) = (self.now(), [0; MAX_FRAME_LEN], Vec::new());
        saved.into_iter().for_each(|it| server.later(time, Input::Saved(Save::Record(it), Ok(()))));
        let has_work = server.replies.iter().any(|(due, _)| *due <= time)
            || server.node.engine().missing_settings().is_some();
        server.node.wake(if has_work { Wake::Host } else { Wake::Links }, now);
        loop {
            match server.node.poll(now, &mut buffer) {
                Effect::ReadLinks => {
                    arrived.by_ref().for_each(|it| hear(&mut server.node, it, now));
                }
                Effect::Send { len, .. } => sent.push(Sent::Frame(buffer[..len].to_vec())),
                Effect::Note(note) => {
                    sent.push(Sent::Note(server.node.engine().member().sequence.boot(), note));
                }
                Effect::Sleep(_) => break,
                Effect::Exit(_) => {
                    self.process = Some(Process::Server(server));
                    self.disk.record = self.saving.map(|(_, record)| record).or(self.disk.record);
                    self.end(time + 2);
                    return sent;
                }
                effect => {
                    let answer = self.carry_out(&mut server, effect, time);
                    answer.into_iter().for_each(|answer| server.node.handle(answer, now));
                }
            }
        }
        self.process = Some(Process::Server(server));
        sent
    }

    fn carry_out(&mut self, server: &mut Server, effect: Effect, time: u64) -> Option<Input> {
        let now = self.now();
        match effect {
            Effect::ReadHost => {
                let due = server.replies.extract_if(.., |(due, _)| *due <= time);
                due.for_each(|(_, input)| server.node.handle(input, now));
            }
            Effect::TendHost if !self.is_earlier => self.learn(server),
            Effect::Lease(lease) => {
                let at = lease.group.index();
                self.leases[at] = (lease.until, server.addresses(at));
                return Some(Input::Leased(lease, Leased::Held));
            }
            Effect::Silence(group) | Effect::Release(group) => {
                self.leases[group.index()] = (Instant::ZERO, 0);
                return matches!(effect, Effect::Release(_))
                    .then_some(Input::Released(group, true));
            }
            Effect::Run(id, job) => {
                let takes = match job {
                    Job::Service(command, _) if command.action == Action::Stop => self.stop,
                    _ => 0,
                };
                let ended = Input::Ended(id, Outcome::Good, Said::default());
                if takes == 0 {
                    return Some(ended);
                }
                server.later(time + takes, ended);
            }
            Effect::Save(Save::Record(record)) => self.saving = Some((time + self.latency, record)),
            Effect::Save(save) => {
                if let Save::Tokens(token) = save {
                    self.disk.reserved = token;
                }
                return Some(Input::Saved(save, Ok(())));
            }
            effect => return self.carry_out_change(server, &effect),
        }
        None
    }

    fn carry_out_change(&mut self, server: &mut Server, effect: &Effect) -> Option<Input> {
        match *effect {
            Effect::ReadKeys => Some(Input::KeysRead),
            Effect::ReadFile => Some(Input::FileRead(Ok(()))),
            Effect::TakeUp { is_new } => {
                let file = if is_new { self.file } else { self.disk.read.0 };
                if let Proposal::Offer { epoch, .. } = server.node.propose(facts(file)) {
                    server.offer((self.host, file), Some(epoch), self.now());
                }
                let (plain, epoch) = server.node.last_read();
                self.disk.read = (file_of(plain.to_le_bytes())?, epoch);
                None
            }
            Effect::Agreed(_) => {
                server.in_force = server.offered.take()?;
                self.adopt(server);
                Some(Input::Config(config(server.node.engine())))
            }
            Effect::Narrow => {
                self.adopt(server);
                Some(Input::Narrowed(true))
            }
            Effect::Fetch(id) => {
                server.prepared =
                    usize::try_from(u64::from_le_bytes(id)).ok().filter(|_| !self.refuses);
                let result = server.prepared.map(drop).ok_or_else(|| "it is wrong".to_owned());
                Some(Input::Apply(apply::Input::Judged(id, result)))
            }
            Effect::Install => {
                let result = server.prepared.take().map(|file| self.file = file);
                Some(Input::Apply(apply::Input::Installed(result.ok_or_else(String::new))))
            }
            _ => None,
        }
    }

    fn adopt(&mut self, server: &Server) {
        (0..GROUPS).for_each(|group| self.leases[group].1 = server.addresses(group));
    }

    /// Gets the text of a configuration from others that a server has heard of and does not know.
    fn learn(&self, server: &mut Server) {
        let engine = server.node.engine();
        if !engine.member().change.is_new()
            && server.numbers.contradict(engine.settings_in_force().0)
        {
            server.node.renumber(self.now());
        } else if let Some(file) = engine.missing_settings().and_then(file_of) {
            server.offer((self.host, file), None, self.now());
        }
    }
}

fn hear(node: &mut Node<Unrecorded>, sent: &Sent, now: Instant) {
    match sent {
        Sent::Frame(bytes) => _ = node.handle_frame(LinkId::new(0).expect("a link"), bytes, now),
        Sent::Note(boot, note) => {
            let sender = node.engine().member().peers.by_start(*boot);
            node.handle(sender.map_or(Input::Other, |it| Input::Note(it, note.clone())), now);
        }
    }
}

fn facts(file: usize) -> File {
    let mut facts = File::default();
    (facts.digest, facts.plain) = (digest(file), digest(file));
    facts
}

/// Returns what the node knows of the configuration of its engine: each group has one service.
fn config(engine: &Engine) -> Config {
    let groups = engine.config().groups.iter().map(|known| {
        let (mut group, mut service) = (GroupConfig::default(), ServiceConfig::default());
        service.monitor_interval = Duration::from_millis(60_000);
        (group.nodes, group.services) = (known.order.to_vec(), vec![service]);
        group
    });
    let mut config = Config::default();
    (config.groups, config.has_file) = (groups.collect(), true);
    config
}
