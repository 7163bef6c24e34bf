//! What nodes tell each other of their conditions.
//!
//! A note is a page: the [`Summary`], the number of its first condition, and conditions, each
//! behind its length. Readers skip a condition that they do not understand, and ignore what follows
//! the last. Usually one page is sent, with the worst conditions that do not hold.
//!
//! Where notes do not arrive, as on serial links, frames carry the summary. So it arrives wherever
//! heartbeats do, and a node whose frames go on without one runs an earlier release.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::engine::Engine;
use lifesign_core::group::GroupSet;
use lifesign_core::node::{BootId, NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};
use serde::{Deserialize, Serialize};

use super::condition::{Cause, Condition};

/// How often a node repeats what has not changed.
pub(crate) const REPEAT: Duration = Duration::from_millis(2000);
/// After how long without a note frames take over.
const NOTE_OVERDUE: Duration = Duration::from_millis(2900);
/// After how long a summary does not count any more, besides the time that frames need.
const FORGET: Duration = Duration::from_millis(6000);
/// The room for conditions in a page, and the longest text of one, in bytes.
const PAGE_LEN: usize = 820;
const TEXT_LEN: usize = 360;
/// The most conditions that are kept of one node.
const MOST_CONDITIONS: usize = 4096;

/// All that other nodes decide by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Summary {
    /// The configuration whose numbers it uses.
    pub digest: [u8; 4],
    /// Stands for the sender's keys.
    pub keys: [u8; 3],
    /// Stands for the names of its services, unless a change waits for the start of a group.
    pub services: Option<[u8; 2]>,
    /// How many of its conditions fail or are unknown.
    pub findings: u16,
    /// The voters that it is in contact with, and itself.
    pub voters: NodeSet,
    /// The nodes whose notes arrive there.
    pub informed: NodeSet,
    /// The groups that have started there.
    pub started: GroupSet,
    /// Those of them in which a monitor has not succeeded since.
    pub unconfirmed: GroupSet,
    /// The groups that it holds and does not serve.
    pub unserved: GroupSet,
    /// The groups that it holds, and that any other node had better try.
    pub abandoned: GroupSet,
    /// The groups whose rehearsal fails there.
    pub unfit: GroupSet,
    /// The groups for which it might have to use a fence device that fails.
    pub unfenced: GroupSet,
    /// The groups whose rehearsal has passed there, fence devices apart.
    pub proved: GroupSet,
    /// The groups that it could serve, and by an operator's order does not take from a holder.
    pub withheld: GroupSet,
    /// The groups whose health checks fail there.
    pub unready: GroupSet,
    /// The groups of which a service may have been started there in maintenance.
    pub unswept: GroupSet,
    /// The groups whose virtual IPs answer it well.
    pub reached: GroupSet,
    /// The groups whose holder answers it badly, while other hosts answer well.
    pub suspected: GroupSet,
    /// The groups whose holder answers it for its own address alone.
    pub filtered: GroupSet,
    /// The groups on whose interfaces a router answers it.
    pub routed: GroupSet,
    /// The groups for which it forwards packets.
    pub forwarded: GroupSet,
    /// The groups whose agents all validate there.
    pub validated: GroupSet,
    /// The number of the last full rehearsal that an operator has asked for on any node.
    pub round: u32,
    /// Whether it has run all tests since then.
    pub is_done: bool,
    /// Whether it wants all conditions of the others.
    pub wants_table: bool,
}

type Page<Row> = (Summary, u16, Vec<Row>);

/// Returns the pages with `conditions`, which are sorted: with all, or else one page.
pub(crate) fn write(summary: &Summary, conditions: &[Condition], is_all: bool) -> Vec<Vec<u8>> {
    let told = conditions.iter().filter(|it| is_all || it.cause != Cause::None);
    let mut rows = told.take(MOST_CONDITIONS).map(|it| bytes(&shortened(it))).peekable();
    let (mut pages, mut first) = (Vec::new(), 0_u16);
    while pages.is_empty() || (is_all && rows.peek().is_some()) {
        let (mut page, mut len): (Page<Vec<u8>>, _) = ((*summary, first, Vec::new()), 0);
        while let Some(row) = rows.next_if(|row| len + row.len() <= PAGE_LEN) {
            (len, first) = (len + row.len() + 2, first + 1);
            page.2.push(row);
        }
        pages.push(bytes(&page));
    }
    pages
}

fn bytes(value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, Vec::new()).unwrap_or_default()
}

fn shortened(condition: &Condition) -> Condition {
    let cut = |text: &mut String| text.truncate(text.floor_char_boundary(TEXT_LEN));
    let mut condition = condition.clone();
    cut(&mut condition.subject);
    if let Cause::Said(text) | Cause::Regressed(text) | Cause::NotYetRunning(text) =
        &mut condition.cause
    {
        cut(text);
    }
    condition
}

/// What is known of the conditions of a living node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Known<'e> {
    Fresh(&'e Summary, &'e [Option<Condition>]),
    Silent,
    /// Its summary has the numbers of another configuration.
    Foreign,
    EarlierRelease,
}

/// What one start of a node has said.
#[derive(Clone, Debug, Hash)]
struct Heard {
    boot: BootId,
    /// Its last summary, and when that came.
    summary: Option<(Summary, Instant)>,
    conditions: Vec<Option<Condition>>,
    last_note: Option<Instant>,
    /// How many of its frames were searched for a summary.
    frames: u64,
}

/// What the other nodes have said.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Evidence(BTreeMap<NodeId, Heard>);

impl Evidence {
    /// Takes in a page of a note or a frame. Returns its summary, and the one before.
    pub(crate) fn handle_page(
        &mut self,
        (from, is_note): (NodeId, bool),
        page: &[u8],
        engine: &Engine,
        now: Instant,
    ) -> Option<(Summary, Option<Summary>)> {
        let (summary, first, rows): Page<&[u8]> = postcard::from_bytes(page).ok()?;
        let heard = self.entry(from, engine)?;
        let before = heard.summary.replace((summary, now)).map(|it| it.0);
        if first == 0 || before != Some(summary) {
            heard.conditions.clear();
        }
        if usize::from(first) == heard.conditions.len() && usize::from(first) < MOST_CONDITIONS {
            heard.conditions.extend(rows.iter().map(|row| postcard::from_bytes(row).ok()));
        }
        heard.last_note = is_note.then_some(now).or(heard.last_note);
        Some((summary, before))
    }

    /// Returns whether the newest frame of a node is to be searched for a summary.
    pub(crate) fn handle_frame(&mut self, from: NodeId, engine: &Engine) -> bool {
        let heard = self.entry(from, engine).filter(|it| !it.has_notes(engine.now()));
        heard.map(|heard| heard.frames = heard.frames.saturating_add(1)).is_some()
    }

    /// Returns what is known of another node, if it is alive.
    pub(crate) fn of(&self, node: NodeId, engine: &Engine) -> Option<Known<'_>> {
        let session = engine.member().peers.session(node).filter(|_| !node.is_witness())?;
        let Some(heard) = self.0.get(&node).filter(|it| it.boot == session.boot) else {
            return Some(Known::Silent);
        };
        // In frames a summary takes turns with the notes on replicas.
        let (config, now) = (engine.config(), engine.now());
        let turns = if engine.has_network() { 1 } else { config.groups.len() as u64 + 2 };
        let life = FORGET + config.timing.heartbeat.times(4 * turns);
        let frames = life.as_micros() / config.timing.heartbeat.as_micros().max(1);
        Some(match &heard.summary {
            Some((it, at)) if now.since(*at) < life && it.digest == config.digest.to_le_bytes() => {
                Known::Fresh(it, &heard.conditions)
            }
            Some((_, at)) if now.since(*at) < life => Known::Foreign,
            None if heard.frames >= frames => Known::EarlierRelease,
            _ => Known::Silent,
        })
    }

    /// Returns the fresh summaries.
    pub(crate) fn summaries(&self, engine: &Engine) -> impl Iterator<Item = (NodeId, &Summary)> {
        self.0.keys().filter_map(move |node| match self.of(*node, engine)? {
            Known::Fresh(summary, _) => Some((*node, summary)),
            Known::Silent | Known::Foreign | Known::EarlierRelease => None,
        })
    }

    /// Returns the living nodes whose notes arrive.
    pub(crate) fn informed(&self, engine: &Engine) -> NodeSet {
        let fresh = self.summaries(engine).map(|it| it.0);
        fresh.filter(|node| self.0.get(node).is_some_and(|it| it.has_notes(engine.now()))).collect()
    }

    /// Returns whether a living node may not be getting the notes of this one.
    pub(crate) fn needs_frames(&self, engine: &Engine) -> bool {
        let confirming =
            self.summaries(engine).filter(|it| it.1.informed.contains(engine.config().me));
        let served = self.informed(engine).intersection(confirming.map(|it| it.0).collect());
        engine.member().peers.sessions().any(|(node, session)| {
            let has_had_time = !engine.has_network() || engine.now().since(session.since) >= REPEAT;
            !node.is_witness() && !served.contains(node) && has_had_time
        })
    }

    fn entry(&mut self, node: NodeId, engine: &Engine) -> Option<&mut Heard> {
        let boot = engine.member().peers.session(node)?.boot;
        let new =
            || Heard { boot, summary: None, conditions: Vec::new(), last_note: None, frames: 0 };
        let heard = self.0.entry(node).or_insert_with(new);
        if heard.boot != boot {
            *heard = new();
        }
        Some(heard)
    }
}

impl Heard {
    fn has_notes(&self, now: Instant) -> bool {
        self.last_note.is_some_and(|at| now.since(at) < NOTE_OVERDUE)
    }
}
