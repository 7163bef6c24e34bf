//! A quorum disk between the first two servers. Its requests take effect at any moment before
//! their answers; a write that has failed or was given up may land later, and in part.

use lifesign_core::group::{GroupId, Role, Token};
use lifesign_core::node::BootId;
use lifesign_core::quorum_disk::{AREA_BLOCKS, Block, CONTENT_LEN, Label, Request};

use super::files::{cluster, name};
use super::{GROUPS, SERVERS, World};
use lifesign_tests::random::Random;

/// The request of one server.
#[derive(Debug, Default)]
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
    /// By how many milliseconds a request is late, and by how many its answer.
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
#[derive(Debug)]
pub struct Disks {
    /// The blocks of each.
    pub blocks: Vec<Vec<Block>>,
    /// By the numbers of the servers.
    pub paths: [Path; SERVERS],
    /// The way that the second server's tickets take, if it is another.
    pub ticket_path: Option<Path>,
    /// Every write that was sent: by whom, where to, and what.
    pub sent: Vec<(usize, u16, Box<Block>)>,
    /// The writes that land although they have failed: when, on which disk, where, and what.
    late: Vec<(u64, usize, u16, Box<Block>)>,
    /// The last token under which each group was started, while these have to grow.
    pub tokens: Option<[(Token, usize); GROUPS]>,
    random: Random,
}

/// How late a write lands at most, in milliseconds.
const LATEST: u64 = 150;

impl Disks {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            blocks: vec![Self::prepared(1, [0, 1])],
            paths: Default::default(),
            ticket_path: None,
            sent: Vec::new(),
            late: Vec::new(),
            tokens: None,
            random: Random::new(seed),
        }
    }

    /// Returns the blocks of a disk with this id that was just prepared for two hosts.
    #[must_use]
    pub fn prepared(id: u64, servers: [usize; 2]) -> Vec<Block> {
        let mut blocks = vec![[0; CONTENT_LEN]; AREA_BLOCKS.into()];
        blocks[0] = Label::new(cluster(), servers.map(name), BootId::new(id)).to_block();
        blocks
    }

    fn delay(&mut self, path: Path, most: u64) -> u64 {
        if path.varies { self.random.below(most + 1) } else { most }
    }

    fn give_up(&mut self, path: Path, request: Request, content: Box<Block>, now: u64) {
        if let Request::Write(at) = request {
            self.late.push((now + self.random.below(LATEST), path.disk, at, content));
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
        Port::Done(now + self.delay(path, path.answer_delay), answer)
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
                if let Request::Write(at) = request {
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

    fn land_late_writes(&mut self, now: u64) {
        for (_, disk, at, content) in self.late.extract_if(.., |write| write.0 <= now) {
            let torn = usize::try_from(self.random.below(100)).unwrap_or(0);
            let len = self.random.pick(&[0, torn, CONTENT_LEN, CONTENT_LEN]);
            self.blocks[disk][usize::from(at)][..len].copy_from_slice(&content[..len]);
        }
    }

    /// Draws how the way of a server to the disk is from now on.
    pub(super) fn disturb(&mut self, server: usize) {
        let (random, delays) = (&mut self.random, [0, 0, 0, 1, 3, 15, 70]);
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
    /// Lets a millisecond pass at the quorum disk, and judges its votes and the tokens.
    pub(super) fn run_quorum_disk(&mut self) -> Result<(), String> {
        self.disks.land_late_writes(self.now);
        for (server, host) in self.hosts.iter_mut().enumerate().take(SERVERS) {
            let (port, is_given_up) = (std::mem::take(&mut host.port), host.node().is_none());
            host.port = self.disks.serve(server, port, is_given_up, self.now);
            let lasts = GroupId::all().zip(self.disks.tokens.iter_mut().flatten());
            for (group, last) in lasts {
                let role = host.node().and_then(|node| Some(node.engine().group(group)?.role()));
                let Some(Role::Starting(token)) = role.filter(|_| !host.is_paused(self.now)) else {
                    continue;
                };
                if token <= last.0 && (token, server) != *last {
                    return Err(format!(
                        "{server} starts {group:?} under {token:?} after {last:?}"
                    ));
                }
                *last = (token, server);
            }
        }
        for group in GroupId::all().take(GROUPS) {
            let is_supported = |at: &usize| self.hosts[*at].has_vote_of_disk(group);
            if (0..SERVERS).filter(is_supported).count() > 1 && self.disks.blocks.len() == 1 {
                return Err(format!("the disk supports both for {group:?} {}", self.told()));
            }
        }
        Ok(())
    }
}
