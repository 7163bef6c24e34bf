//! A quorum disk between the first two servers. Its requests take effect at any moment before
//! their answers; a write that has failed or was given up may land later, and in part.
//!
//! Delays are in [ticks](super::Setup::tick).

use lifesign_core::group::GroupId;
use lifesign_core::node::{BootId, MemberName, NodeId};
use lifesign_core::quorum_disk::{AREA_BLOCKS, Block, CONTENT_LEN, Label, Request};
use lifesign_node::input::Input;

use super::file::member_name;
use super::queue::Happening;
use super::{CLUSTER, MEMBERS, Micros, World};
use crate::oracle::Rule;
use crate::random::Random;

/// The request of one server.
#[derive(Clone, Debug, Default)]
pub(super) enum Port {
    #[default]
    Idle,
    Sent(Request, Box<Block>),
    /// It takes effect at this moment.
    Queued(u64, Request, Box<Block>),
    /// Its answer arrives at this moment.
    Done(u64, Option<Vec<Block>>),
}

/// How the way from one server to the disk is.
#[derive(Clone, Copy, Debug, Default)]
pub struct Path {
    /// Which of the disks it leads to.
    pub disk: usize,
    /// By how much a request is late, and by how much its answer.
    pub request_delay: u64,
    /// See there.
    pub answer_delay: u64,
    /// Whether each delay is drawn from up to these.
    pub varies: bool,
    /// Of a hundred reads, how many fail.
    pub failed_reads: u64,
    /// Of a hundred writes.
    pub failed_writes: u64,
    /// Whether all that is on its way stands still.
    pub hangs: bool,
}

/// The disks, of which servers mostly use the first.
#[derive(Clone, Debug)]
pub struct Disks {
    /// The blocks of each.
    pub blocks: Vec<Vec<Block>>,
    /// By the numbers of the servers.
    pub paths: [Path; MEMBERS],
    /// The way that the second server's tickets take, if it is another.
    pub ticket_path: Option<Path>,
    /// Whether writes are listed.
    pub is_listing: bool,
    /// Every write that was sent meanwhile: by whom, where to, and what.
    pub sent: Vec<(usize, u16, Box<Block>)>,
    /// The writes that land although they have failed: when, on which disk, where, and what.
    late: Vec<(u64, usize, u16, Box<Block>)>,
    /// For whom the first disk was prepared.
    servers: [u8; 2],
    tick: Micros,
    random: Random,
}

/// How late a write lands at most.
const LATEST: u64 = 150;

impl Disks {
    pub(super) fn new(seed: u64, tick: Micros) -> Self {
        Self {
            blocks: vec![Self::prepared(1, [0, 1])],
            servers: [0, 1],
            paths: Default::default(),
            ticket_path: None,
            is_listing: false,
            sent: Vec::new(),
            late: Vec::new(),
            tick,
            random: Random::new(seed),
        }
    }

    /// Returns the blocks of a disk with this id that was just prepared for two hosts.
    #[must_use]
    pub fn prepared(id: u64, servers: [u8; 2]) -> Vec<Block> {
        let mut blocks = vec![[0; CONTENT_LEN]; AREA_BLOCKS.into()];
        blocks[0] = Label::new(CLUSTER, servers.map(Self::name), BootId::new(id)).to_block();
        blocks
    }

    /// Prepares the first disk anew, unless it is for these servers.
    pub(super) fn prepare_for(&mut self, servers: [u8; 2]) {
        if std::mem::replace(&mut self.servers, servers) != servers {
            self.late.clear();
            self.blocks[0] = Self::prepared(self.random.bits(), servers);
        }
    }

    /// Returns the name of a server in a label.
    ///
    /// # Panics
    /// Never.
    #[must_use]
    pub fn name(server: u8) -> MemberName {
        MemberName::of(NodeId::at(0).expect("a first node"), &member_name(server))
    }

    fn delay(&mut self, path: Path, most: u64) -> u64 {
        self.tick * if path.varies { self.random.below(most + 1) } else { most }
    }

    fn give_up(&mut self, path: Path, request: Request, content: Box<Block>, now: u64) {
        if let Request::Write(at) = request {
            self.late.push((now + self.random.below(LATEST * self.tick), path.disk, at, content));
        }
    }

    fn carry_out(&mut self, path: Path, request: Request, content: Box<Block>, now: u64) -> Port {
        let blocks = &mut self.blocks[path.disk];
        let answer = match request {
            Request::Read(first, count) => (!self.random.chance(path.failed_reads))
                .then(|| blocks[first.into()..][..count.into()].to_vec()),
            Request::Write(at) if !self.random.chance(path.failed_writes) => {
                blocks[usize::from(at)] = *content;
                Some(Vec::new())
            }
            _ => {
                self.give_up(path, request, content, now);
                None
            }
        };
        Port::Done(now + self.delay(path, path.answer_delay).max(self.tick), answer)
    }

    fn serve(&mut self, server: usize, port: Port, is_given_up: bool, now: u64) -> Port {
        let is_ticket = matches!(
            port,
            Port::Sent(Request::Write(3..35), _) | Port::Queued(_, Request::Write(3..35), _)
        );
        let path =
            self.ticket_path.filter(|_| is_ticket && server == 1).unwrap_or(self.paths[server]);
        match port {
            Port::Sent(request, content) => {
                if let (Request::Write(at), true) = (request, self.is_listing) {
                    self.sent.push((server, at, content.clone()));
                }
                let due = now + self.delay(path, path.request_delay);
                self.serve(server, Port::Queued(due, request, content), is_given_up, now)
            }
            Port::Queued(_, request, content) if is_given_up => {
                self.give_up(path, request, content, now);
                Port::Idle
            }
            Port::Done(..) if is_given_up => Port::Idle,
            Port::Queued(due, request, content) if due <= now && !path.hangs => {
                self.carry_out(path, request, content, now)
            }
            port => port,
        }
    }

    pub(super) fn land_late_writes(&mut self, now: u64) {
        for (_, disk, at, content) in self.late.extract_if(.., |write| write.0 <= now) {
            let torn = usize::try_from(self.random.below(100)).unwrap_or(0);
            let len = self.random.pick(&[0, torn, CONTENT_LEN, CONTENT_LEN]);
            self.blocks[disk][usize::from(at)][..len].copy_from_slice(&content[..len]);
        }
    }

    /// Draws how the way of a server to the disk is from now on.
    pub(super) fn disturb(&mut self, server: usize, random: &mut Random) {
        let delays = [0, 0, 0, 1, 3, 15, 70];
        self.paths[server] = Path {
            disk: 0,
            request_delay: random.pick(&delays),
            answer_delay: random.pick(&delays),
            varies: true,
            failed_reads: random.pick(&[0, 0, 0, 10, 100]),
            failed_writes: random.pick(&[0, 0, 10, 50]),
            hangs: random.chance(10),
        };
    }
}

impl World {
    /// Lets the request of a server go on.
    pub(super) fn serve_quorum_disk(&mut self, place: usize) {
        let (now, host) = (self.now, self.hosts.at(place));
        self.disks.land_late_writes(now);
        let port = std::mem::take(&mut host.port);
        let (number, port) = (host.number, self.disks.serve(place, port, false, now));
        match port {
            Port::Done(due, answer) if due <= now => {
                self.tell_daemon(number, Input::QuorumDisk(answer));
            }
            Port::Queued(due, ..) | Port::Done(due, _) => {
                let next = if due > now { due } else { now + self.setup.tick() };
                host.port = port;
                self.queue.push(next, Happening::QuorumDisk { node: number });
            }
            Port::Idle | Port::Sent(..) => {}
        }
    }

    /// Gives up the request of a daemon that has ended.
    pub(super) fn give_up_request(&mut self, place: usize) {
        let port = std::mem::take(&mut self.hosts.at(place).port);
        if !matches!(port, Port::Idle) {
            self.disks.serve(place, port, true, self.now);
        }
    }

    /// Returns whether a quorum disk supports the claim of a server to a group.
    #[must_use]
    pub fn has_vote_of_disk(&self, server: u8, group: GroupId) -> bool {
        let host = self.hosts.get(server).filter(|host| host.has_daemon());
        host.zip(host.and_then(|host| host.process())).is_some_and(|(host, process)| {
            let engine = process.node.engine();
            let state = engine.group(group).filter(|state| state.role().token().is_some());
            let since = process.settings.quorum_disk().and_then(|disk| state?.support().of(disk));
            let authority = engine.config().groups.get(group.index()).map(|it| it.authority);
            // What was sent before a change may count for less.
            let since = since.filter(|since| *since > process.agreed);
            since.zip(authority).is_some_and(|(since, span)| host.local(self.now) < since + span)
        })
    }

    /// Judges that the only disk supports one server for each group.
    pub(super) fn judge_votes_of_disk(&mut self) {
        let is_doubled = |group: &GroupId| {
            self.servers().filter(|host| self.has_vote_of_disk(host.number, *group)).count() > 1
        };
        let doubled = GroupId::all().take(self.setup.groups.into()).find(is_doubled);
        if let Some(group) = doubled.filter(|_| self.disks.blocks.len() == 1) {
            self.blame(Rule::OneVote, format!("the quorum disk supports two for {group:?}"));
        }
    }
}
