//! Texts of settings from other servers: those in force, where this server has only their digest,
//! and files that an administrator wants all to have.

use lifesign_core::auth::Keyring;
use lifesign_core::node::{ClusterId, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::safety::cluster_id;
use lifesign_host::config::{Config, LONGEST_FILE};
use lifesign_host::state::active_config::Text;
use lifesign_host::state::recording::Recorded;
use lifesign_net::config_transfer::{self, FileId, Message, PIECE_LEN, PIECES, VERSION, What};
use lifesign_net::connections::note::{self, Heard, NoteError, Origin};
use lifesign_net::link::Verdict;
use lifesign_node::input::Input;

use super::node::Node;
use super::notes::{Said, is_report};
use super::overview::Elsewhere;

/// How long a question waits for its answer.
pub(super) const PATIENCE: Duration = Duration::from_millis(200);
/// A text that nobody has offered or missed for so long is not asked for any more.
const FORGET: Duration = Duration::from_millis(1000);

/// The most messages that wait for one turn.
const MOST_WAITING: usize = 512;
/// The longest text: a file with its numbers.
const LONGEST: u64 = LONGEST_FILE + 16 * 1024;

/// The way of texts from and to other servers.
#[derive(Debug)]
pub(super) struct Texts {
    cluster: ClusterId,
    keys: Keyring,
    /// The number of the last note.
    number: u64,
    heard: Heard,
    /// The reports on groups count by themselves, since other notes overtake them on other links.
    heard_reports: Heard,
    pub(super) inbox: Vec<(NodeId, Said)>,
    fetch: Option<Fetch>,
    /// For what the executor reads a text.
    pub(super) loading: Option<Purpose>,
    /// Settings that could not be used are not asked for again before this moment.
    pub(super) rests_until: Instant,
}

/// A text that is on its way here.
#[derive(Debug)]
struct Fetch {
    what: What,
    bytes: Vec<u8>,
    /// When it is asked for again.
    due: Instant,
    /// When it was needed last.
    needed: Instant,
}

/// Why a text has come from another server.
#[derive(Clone, Debug)]
pub(super) enum Received {
    /// It is in force, or about to be.
    Settings(Box<Text>),
    /// That server offers it.
    Offer(FileId),
}

/// For what the executor reads a text.
#[derive(Clone, Debug)]
pub(super) enum Purpose {
    /// It is only parsed, as this server has yet to accept it.
    Parse(Received),
    /// This server has accepted what it says, so its agents may be asked.
    Load(Received),
}

impl Texts {
    pub(super) fn new(settings: &Config, keyring: &Keyring) -> Self {
        Self {
            cluster: cluster_id(&settings.cluster),
            keys: config_transfer::keys(keyring),
            number: 0,
            heard: Heard::default(),
            heard_reports: Heard::default(),
            inbox: Vec::new(),
            fetch: None,
            loading: None,
            rests_until: Instant::ZERO,
        }
    }

    /// Takes other keys from now on.
    pub(super) fn set_keyring(&mut self, keyring: &Keyring) {
        self.keys = config_transfer::keys(keyring);
    }

    /// Takes in a note, if it is the next one of a server that is alive. What needs a full turn is
    /// kept for this one.
    ///
    /// Each note comes on several links, and most repeat a report on a group. Neither a copy nor a
    /// repetition may cost a full turn, which looks at every service.
    pub(super) fn handle_note(
        &mut self,
        bytes: &[u8],
        node: &mut Node,
        elsewhere: &mut Elsewhere,
    ) -> Verdict {
        let peers = &node.engine().member().peers;
        let read = note::unseal(VERSION, bytes, self.cluster, &self.keys, |origin, body| {
            let is_alive = |sender: &NodeId| {
                peers.session(*sender).is_some_and(|session| session.boot == origin.boot)
            };
            let sender = peers.by_start(origin.boot).filter(is_alive);
            let heard = if is_report(body) { &mut self.heard_reports } else { &mut self.heard };
            let sender = sender.filter(|sender| !sender.is_witness() && heard.counts(&origin));
            sender.map(|sender| Ok((sender, origin.boot, Said::decode(body)?))).transpose()
        });
        let is_news = match read {
            Err(NoteError::Form) => return Verdict::Damaged,
            Err(NoteError::Foreign) => return Verdict::Foreign,
            Ok(None) => false,
            Ok(Some((sender, boot, Said::Group(report)))) => {
                elsewhere.handle_heard((sender, boot), report, node.now)
            }
            Ok(Some((sender, _, said))) => {
                self.inbox.extend((self.inbox.len() < MOST_WAITING).then_some((sender, said)));
                true
            }
        };
        if is_news {
            node.handle(Input::Other);
        }
        Verdict::Authentic
    }

    /// Asks for a file that a server offers, unless the executor is busy: it is offered again.
    pub(super) fn fetch_offer(&mut self, file: FileId, now: Instant) {
        if self.is_idle() {
            self.ask_for(What::File(file), now);
        }
    }

    /// Asks for a text, unless another one is on its way and still needed.
    pub(super) fn ask_for(&mut self, what: What, now: Instant) {
        let new = || Fetch { what, bytes: Vec::new(), due: now, needed: now };
        let fetch = self.fetch.get_or_insert_with(new);
        if fetch.what == what {
            fetch.needed = now;
        }
    }

    /// Takes in a piece, and returns the text once it is whole.
    pub(super) fn handle_piece(
        &mut self,
        what: What,
        (len, from): (u32, u32),
        bytes: &[u8],
        now: Instant,
    ) -> Option<Vec<u8>> {
        let fetch = self.fetch.as_mut().filter(|fetch| fetch.what == what)?;
        let (len, from) = (usize::try_from(len).ok()?, usize::try_from(from).ok()?);
        if from != fetch.bytes.len() || len as u64 > LONGEST || from + bytes.len() > len {
            return None;
        }
        fetch.bytes.extend_from_slice(bytes);
        if fetch.bytes.len() < len {
            let is_last = fetch.bytes.len().is_multiple_of(PIECE_LEN * PIECES);
            fetch.due = if is_last { now } else { now + PATIENCE };
            return None;
        }
        self.fetch.take().map(|fetch| fetch.bytes)
    }

    /// Returns the question for the rest of a text, if it is due.
    pub(super) fn poll_question(&mut self, now: Instant) -> Option<Message> {
        self.fetch.take_if(|fetch| now.since(fetch.needed) > FORGET);
        let fetch = self.fetch.as_mut().filter(|fetch| now.has_reached(fetch.due))?;
        fetch.due = now + PATIENCE;
        let from = u32::try_from(fetch.bytes.len()).unwrap_or(u32::MAX);
        Some(Message::Want { what: fetch.what, from })
    }

    /// Returns the next note of this server.
    pub(super) fn encode(&mut self, said: &Said, engine: &Recorded) -> Vec<u8> {
        self.number += 1;
        let (sender, boot) = (engine.config().me, engine.member().sequence.boot());
        said.encode(&Origin { sender, boot, number: self.number }, self.cluster, &self.keys)
    }

    /// Returns when there is something to do.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.fetch.as_ref().map(|fetch| fetch.due)
    }

    /// Returns whether the executor reads nothing for others, so that it can be asked to.
    pub(super) const fn is_idle(&self) -> bool {
        self.loading.is_none()
    }
}
