//! A shared disk as the witness of two servers.
//!
//! A disk has no clock and decides nothing. Each server runs a [`QuorumDisk`], which makes one
//! request at a time, and tells the server's engine what it has found as a frame of the witness. A
//! request may take any time, and a write that has failed may land later, or in part.
//!
//! # The vote
//!
//! Each group has one block. A server writes it once, and renews by reading.
//!
//! - **V1** To ask for the vote, write a *ticket* that was never used before, and never send it
//!   again. There is no release, and an empty block is no short cut.
//! - **V2** A ticket is *ripe* from L after the answer to that write. L is the longest promise that
//!   either server may have for the group.
//! - **V3** A read that finds the own ripe ticket is a promise, and echoes a frame that was sent
//!   before the read was.
//! - **V4** Any other content, or a good read that returns D or more after the last one was sent,
//!   ends the ticket for good.
//! - **V5** Reads pass every cache. That is the caller's duty.
//!
//! *Safety.* Let B's ticket land at t, after A's. Each read that found A's was sent before t, so A
//! is silent by t + D + S + g + K. B's answer comes after t, and B waits L more on its own clock.
//! That is the inequality of [`config`](crate::config). A late or torn write can take the vote
//! away, and never give it. V4 covers a ticket that lands a second time; two such are not covered.
//!
//! # The memory
//!
//! Each server has a *record* of its settings, promise lengths, tokens and floors.
//!
//! - **R1** A read supports only what the own record covered before the read was sent.
//! - **R2** A ticket becomes ripe by a read of the other's record that was sent after the wait. So
//!   that record has all that the disk has supported, and the L for which to wait.
//! - **R3** Tokens and floors in a record only grow. A promise becomes shorter there only once the
//!   longer one has run out.
//! - **R4** Records go into a ring, and the one with the largest number counts. A number is
//!   reserved by a marker and then used once, and the newest record is never overwritten. So a late
//!   write harms only when it is late by a whole turn of the ring.
//!
//! # The settings
//!
//! - **C1** The disk accepts no [change](crate::change), which therefore needs both servers: a ripe
//!   ticket is renewed without a look at the records.
//! - **C2** The disk has no vote until it has a record of the other server, and none for a server
//!   whose settings are behind those of a record. So two disks do not become two witnesses.
//!
//! Who writes a ticket does not matter for safety. It follows from the *pulse* of each server.

mod area;
mod layout;
mod pulse;
mod record;
mod ring;
mod server;
mod ticket;

use self::area::{Area, Step};
pub use self::layout::{AREA_BLOCKS, Block, CONTENT_LEN, Label, NoLabel};
use self::server::Server;
use crate::change::Version;
use crate::engine::Engine;
use crate::frame::{self, Header, MAX_FRAME_LEN};
use crate::group::GroupSet;
use crate::node::{LinkId, MAX_LINKS, NodeId};
use crate::time::Instant;

/// The link over which the engine is given the frames of the disk. They pass no real one.
pub const LINK: LinkId = match LinkId::new(7) {
    Some(link) => link,
    None => panic!("there is a last link"),
};
const _: () = assert!(LINK.index() + 1 == MAX_LINKS, "the disk has the last link");

/// What is to be done with the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Request {
    /// Read so many blocks from this one on.
    Read(u16, u16),
    /// Write this block, and answer once it is on the medium.
    Write(u16),
}

/// Why the disk has no vote, or would have none for the other server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Fault {
    /// A read has failed.
    Unreadable,
    /// A write has failed.
    Unwritable,
    /// A request has been unanswered for the dead time.
    Slow,
    /// The disk has no label that can be used.
    Unlabelled(NoLabel),
    /// It was prepared for another cluster.
    OtherCluster,
    /// It was prepared for other servers.
    OtherServers,
    /// It has no record of this server.
    Unmet(NodeId),
    /// A record has these settings, which are later than this server's, or others.
    OtherSettings(Version),
    /// This living server does not write to the disk.
    UnusedBy(NodeId),
    /// This server uses another disk.
    OtherDisk(NodeId),
}

/// One server's side of the quorum disk. Keep it for as long as the engine, also while the
/// settings name no disk.
#[derive(Clone, Debug, Default, Hash)]
pub struct QuorumDisk {
    /// The disk whose label was read last, if that was the right one.
    area: Option<Area>,
    /// The request that is on its way, and when it was sent.
    pending: Option<(Step, Instant)>,
    /// Whether its answer is from a disk that is not in use any more.
    is_outdated: bool,
    /// Whether the last request was a read of the label and the tickets that went well.
    has_looked: bool,
    /// The engine's newest frame at the last such read.
    echoed: u64,
    /// What was wrong with the last request, and when the next one is sent after that.
    failure: Option<(Fault, Instant)>,
    /// Counts requests. Tickets, pulses and frames have their numbers from it.
    count: u64,
}

impl QuorumDisk {
    /// Returns the next request, if one is due and the last one was answered. The content of a
    /// write is put into `block`. Call this after each answer and each frame that the engine has
    /// sent; `now` is read before the request goes out.
    #[must_use]
    pub fn poll_request(
        &mut self,
        engine: &Engine,
        now: Instant,
        block: &mut Block,
    ) -> Option<Request> {
        if self.pending.is_some() || self.failure.is_some_and(|(_, retry)| now < retry) {
            return None;
        }
        let (server, number) = (Server::of(engine)?, self.count.saturating_add(1));
        self.area.iter_mut().for_each(|area| area.update(&server, now));
        let area = self.area.as_mut().filter(|_| self.has_looked);
        let step = match area.and_then(|area| area.next_step(&server, number, now, block)) {
            Some(step) => step,
            None if self.has_looked && self.echoed == server.echo().sequence => return None,
            None => {
                self.echoed = server.echo().sequence;
                Step::Look(area::Look::new(self.area.as_ref(), &server))
            }
        };
        let request = step.request();
        (self.pending, self.count) = (Some((step, now)), number);
        Some(request)
    }

    /// Handles the answer to the last request: the blocks that were read, none after a write, or
    /// `None` if it has failed. `now` is read after the answer has come. Returns the length of a
    /// frame in `buffer` that the engine is to be given over [`LINK`], if there is one.
    #[must_use]
    pub fn handle_answer(
        &mut self,
        answer: Option<&[Block]>,
        engine: &Engine,
        now: Instant,
        buffer: &mut [u8; MAX_FRAME_LEN],
    ) -> Option<usize> {
        let (step, sent) = self.pending.take()?;
        self.has_looked = false;
        let is_outdated = core::mem::take(&mut self.is_outdated);
        let server = Server::of(engine).filter(|_| !is_outdated)?;
        let retry = now + server.pulse_interval();
        let answer = answer.filter(|blocks| match step.request() {
            Request::Read(_, count) => blocks.len() == usize::from(count),
            Request::Write(_) => true,
        });
        let Some(blocks) = answer else {
            let is_write = matches!(step.request(), Request::Write(_));
            self.area.iter_mut().for_each(|area| area.is_unwritable |= is_write);
            let fault = if is_write { Fault::Unwritable } else { Fault::Unreadable };
            self.failure = Some((fault, retry));
            return None;
        };
        let Step::Look(look) = step else {
            self.area.as_mut()?.handle_done(&step, blocks, (sent, now));
            return None;
        };
        self.failure = self.open(blocks, &server).err().map(|fault| (fault, retry));
        let area = self.area.as_mut()?;
        self.has_looked = true;
        area.handle_look(&look, blocks, &server, (sent, now));
        let (body, settings, tail) = area.vote(&look, &server)?;
        let keyring = engine.member().keyring();
        let header = Header {
            class: engine.class(LINK),
            link: LINK,
            sender: server.witness,
            key: keyring.signer(),
            cluster: engine.config().cluster,
            boot: area.id(),
            // Both servers give the disk one boot id in all their starts, and a header is a nonce.
            sequence: (server.echo().boot.bits() >> 1).saturating_add(self.count),
        };
        let messages = (&settings, None, &tail);
        frame::encode_extended::<false, _, _, _>(&header, body, messages, keyring, buffer)
    }

    /// Forgets the disk, because requests go to another one from now on, or to none.
    pub fn forget(&mut self) {
        (self.area, self.failure, self.has_looked) = (None, None, false);
        self.is_outdated = self.pending.is_some();
    }

    /// Returns the groups that the other server holds or claims by its pulse, while that goes on.
    #[must_use]
    pub fn wanted_by_other(&self, engine: &Engine) -> Option<GroupSet> {
        self.area.as_ref()?.wanted_by_other(&Server::of(engine)?)
    }

    /// Returns what is wrong, if anything is.
    #[must_use]
    pub fn fault(&self, engine: &Engine, now: Instant) -> Option<Fault> {
        let dead = engine.config().timing.dead;
        let is_slow = self.pending.as_ref().is_some_and(|(_, sent)| now.since(*sent) >= dead);
        let failure = is_slow.then_some(Fault::Slow).or_else(|| Some(self.failure?.0));
        failure.or_else(|| self.area.as_ref()?.fault(&Server::of(engine)?, now))
    }

    /// Goes on with the disk whose label is the first of `blocks`, if it is for this server.
    fn open(&mut self, blocks: &[Block], server: &Server<'_>) -> Result<(), Fault> {
        let known = self.area.take();
        let label = blocks.first().map_or(Err(NoLabel::Missing), Label::read);
        let label = label.map_err(Fault::Unlabelled)?;
        if label.cluster != server.engine.config().cluster {
            return Err(Fault::OtherCluster);
        }
        let place = label.place_of(server.names).ok_or(Fault::OtherServers)?;
        let known = known.filter(|area| area.id() == label.id);
        self.area = Some(known.unwrap_or_else(|| Area::new(label.id, place, server.engine.now())));
        Ok(())
    }
}
