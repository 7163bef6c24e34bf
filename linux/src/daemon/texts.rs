//! Texts of settings from other servers: those in force, where this server has only their digest,
//! and files that an administrator wants all to have.

use lifesign_core::auth::Keyring;
use lifesign_core::change::Digest;
use lifesign_core::node::{ClusterId, NodeId};
use lifesign_core::time::{Duration, Instant};

use super::Daemon;
use super::agreement::Known;
use super::jobs::Job;
use super::loading::{Loaded, Order, Outcome, read_outcome};
use super::startup::Options;
use crate::net::connections::note::{Heard, NoteError, Origin};
use crate::net::link::Verdict;
use crate::net::texts::{self, FileId, Message, PIECE_LEN, PIECES, What, id_of};
use crate::process::executor::message::Request;
use crate::settings::numbers::Numbered;
use crate::settings::safety::cluster_id;
use crate::settings::{LONGEST_FILE, Settings};
use crate::state::agreed::Text;
use crate::state::recording::Recorded;

/// How long a question waits for its answer.
const PATIENCE: Duration = Duration::from_millis(200);
/// How long a text rests that could not be used.
const REST: Duration = Duration::from_millis(10_000);
/// The most messages that wait for one turn.
const MOST_WAITING: usize = 64;
/// The longest text: a file with its numbers.
const LONGEST: u64 = LONGEST_FILE + 16 * 1024;
/// How the alert begins that the settings in force cannot be used here.
const UNUSABLE: &str = "the settings in force cannot be used here";

/// The way of texts from and to other servers.
#[derive(Debug)]
pub(super) struct Texts {
    cluster: ClusterId,
    keys: Keyring,
    /// The number of the last note.
    number: u64,
    heard: Heard,
    inbox: Vec<(NodeId, Message)>,
    fetch: Option<Fetch>,
    /// What the executor reads, and what it has said so far.
    loading: Option<(Purpose, Vec<u8>)>,
    /// Settings that could not be used are not asked for again before this moment.
    rests_until: Instant,
}

/// A text that is on its way here.
#[derive(Debug)]
struct Fetch {
    what: What,
    bytes: Vec<u8>,
    /// When it is asked for again.
    due: Instant,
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
    /// An administrator wants all servers to have it.
    Apply,
    /// A file is put into its place.
    Install,
}

impl Texts {
    pub(super) fn new(settings: &Settings, keyring: &Keyring) -> Self {
        Self {
            cluster: cluster_id(&settings.cluster),
            keys: texts::keys(keyring),
            number: 0,
            heard: Heard::default(),
            inbox: Vec::new(),
            fetch: None,
            loading: None,
            rests_until: Instant::ZERO,
        }
    }

    /// Takes other keys from now on.
    pub(super) fn set_keyring(&mut self, keyring: &Keyring) {
        self.keys = texts::keys(keyring);
    }

    /// Keeps a note for this turn, if it is the next one of a server that is alive.
    pub(super) fn handle_note(&mut self, bytes: &[u8], engine: &Recorded) -> Verdict {
        let (origin, message) = match texts::decode(bytes, self.cluster, &self.keys) {
            Ok(read) => read,
            Err(NoteError::Form) => return Verdict::Damaged,
            Err(NoteError::Foreign) => return Verdict::Foreign,
        };
        let peers = &engine.member().peers;
        let sender = peers.by_start(origin.boot);
        let is_alive =
            |node: &NodeId| peers.session(*node).is_some_and(|session| session.boot == origin.boot);
        if let Some(sender) = sender.filter(is_alive)
            && self.heard.counts(&origin)
            && self.inbox.len() < MOST_WAITING
        {
            self.inbox.push((sender, message));
        }
        Verdict::Authentic
    }

    /// Asks for a text, unless another one is on its way.
    pub(super) fn ask_for(&mut self, what: What, now: Instant) {
        if self.fetch.is_none() {
            self.fetch = Some(Fetch { what, bytes: Vec::new(), due: now });
        }
    }

    /// Takes in a piece, and returns the text once it is whole.
    fn handle_piece(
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

    /// Returns when there is something to do.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.fetch.as_ref().map(|fetch| fetch.due)
    }

    /// Returns whether the executor reads nothing for others, so that it can be asked to.
    pub(super) const fn is_idle(&self) -> bool {
        self.loading.is_none()
    }
}

impl Daemon {
    /// Goes on with what other servers have said of texts, and with what this one needs of them.
    pub(super) fn handle_texts(&mut self, now: Instant) {
        for (from, message) in std::mem::take(&mut self.texts.inbox) {
            match message {
                Message::Want { what, from } => self.send_text(what, from, now),
                Message::Piece { what, len, from, bytes } => {
                    if let Some(text) = self.texts.handle_piece(what, (len, from), &bytes, now) {
                        self.handle_text(what, text, now);
                    }
                }
                Message::Standings { digest, groups } => {
                    self.standings.handle_heard(from, (digest, groups), &self.node, now);
                }
                Message::Offer { file, install } => self.handle_offer(from, (file, install), now),
                Message::Answer { file, install, refusal } => {
                    let name = self.node.settings.name_of(from);
                    self.apply.handle_answer((from, name), (file, install), refusal);
                }
            }
        }
        if let Some(digest) = self.node.engine.missing_settings()
            && now.has_reached(self.texts.rests_until)
            && self.texts.is_idle()
        {
            self.texts.ask_for(What::Settings(digest), now);
        }
        if let Some(fetch) = self.texts.fetch.as_mut().filter(|fetch| now.has_reached(fetch.due)) {
            fetch.due = now + PATIENCE;
            let from = u32::try_from(fetch.bytes.len()).unwrap_or(u32::MAX);
            let what = fetch.what;
            self.tell_servers(&Message::Want { what, from }, now);
        }
    }

    /// Says something to all servers that can be reached by a network.
    pub(super) fn tell_servers(&mut self, message: &Message, now: Instant) {
        self.texts.number += 1;
        let (sender, boot) = (self.node.id, self.node.engine.member().sequence.boot());
        let origin = Origin { sender, boot, number: self.texts.number };
        let bytes = texts::encode(&origin, self.texts.cluster, message, &self.texts.keys);
        for link in self.reachability.links.iter_mut().filter(|link| link.is_network()) {
            link.send(&bytes, now);
        }
    }

    /// Sends the next pieces of a text that another server lacks, if it is here.
    fn send_text(&mut self, what: What, from: u32, now: Instant) {
        let text = match what {
            What::Settings(digest) => self.agreement.text(digest).map(|text| {
                // Names, numbers and text always have a form.
                postcard::to_extend(&text, Vec::new()).unwrap_or_default()
            }),
            What::File(file) => self.apply.offered(file).map(|source| source.as_bytes().to_vec()),
        };
        let (Some(text), Ok(from)) = (text, usize::try_from(from)) else { return };
        let Some(rest) = text.get(from..) else { return };
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        for (piece, at) in rest.chunks(PIECE_LEN).take(PIECES).zip((from..).step_by(PIECE_LEN)) {
            let (len, from, bytes) = (number(text.len()), number(at), piece.to_vec());
            self.tell_servers(&Message::Piece { what, len, from, bytes }, now);
        }
    }

    /// Has a text judged that has come as a whole.
    fn handle_text(&mut self, what: What, bytes: Vec<u8>, now: Instant) {
        match what {
            What::Settings(digest) => {
                let text = postcard::from_bytes::<Text>(&bytes).ok();
                if let Some(text) = text.filter(|text| text.digest == digest) {
                    let source = text.source.clone();
                    self.parse_text(Received::Settings(Box::new(text)), source, now);
                }
            }
            What::File(file) => match String::from_utf8(bytes) {
                Ok(source) if id_of(&source) == file => {
                    self.parse_text(Received::Offer(file), source, now);
                }
                // Somebody has sent something else.
                Ok(_) | Err(_) => {}
            },
        }
    }

    fn parse_text(&mut self, received: Received, source: String, now: Instant) {
        let options = Options { text: Some(source), ..self.reload.options.clone() };
        let order = Order::Parse(Box::new(options)).to_bytes();
        self.submit_order(Purpose::Parse(received), order, now);
    }

    /// Has a parsed text loaded if this server accepts it. No other way leads from the network to
    /// an agent.
    fn handle_parsed(&mut self, received: Received, outcome: Outcome, now: Instant) {
        let Ok(Some(parsed)) = outcome else { return self.handle_received(received, outcome, now) };
        if let Some(why) = self.refusal(&received, &parsed, now) {
            return self.handle_received(received, Err(why), now);
        }
        let file = &self.reload.options.file;
        let beside = matches!(received, Received::Offer(_)).then(|| file.clone());
        let options = Options { text: Some(parsed.source), ..self.reload.options.clone() };
        let order = self.load_order(options, beside);
        self.submit_order(Purpose::Load(received), order, now);
    }

    /// Returns what this server tells its administrator if it does not accept a text.
    fn refusal(&self, received: &Received, parsed: &Loaded, now: Instant) -> Option<String> {
        match (received, self.unknown_program(&parsed.settings)) {
            (Received::Offer(_), Some(program)) => Some(format!(
                "{program} is not in its own file, and programs come from there alone: copy the \
                 file there, and reload lifesign"
            )),
            (Received::Settings(_), Some(program)) => Some(format!(
                "{program} is not in this server's own file, and programs come from there alone: \
                 copy the file from another server, and reload lifesign"
            )),
            (Received::Offer(_), None) => self.cannot_take_offer(parsed, now),
            (Received::Settings(text), None) => self.known(text, parsed).err(),
        }
    }

    /// Has the executor do something with a file. If it is busy, others ask again.
    pub(super) fn submit_order(&mut self, purpose: Purpose, order: Vec<u8>, now: Instant) -> bool {
        let is_idle = self.texts.is_idle();
        let is_taken =
            is_idle && self.jobs.submit(Job::LoadText, |id| Request::Work { id, order }).is_ok();
        if is_taken {
            self.texts.loading = Some((purpose, Vec::new()));
        } else {
            self.texts.rests_until = now + PATIENCE;
        }
        is_taken
    }

    /// Takes in what the executor says of a text, part by part.
    pub(super) fn handle_text_loaded(&mut self, part: &[u8], is_last: bool, now: Instant) {
        let Some((_, said)) = &mut self.texts.loading else { return };
        said.extend_from_slice(part);
        if !is_last {
            return;
        }
        let Some((purpose, said)) = self.texts.loading.take() else { return };
        let outcome = read_outcome(&said);
        match purpose {
            Purpose::Parse(received) => self.handle_parsed(received, outcome, now),
            Purpose::Load(received) => self.handle_received(received, outcome, now),
            Purpose::Apply => self.handle_apply_loaded(outcome, now),
            Purpose::Install => self.handle_installed(outcome.err(), now),
        }
    }

    /// Goes on with a text from another server that was loaded or refused.
    fn handle_received(&mut self, received: Received, outcome: Outcome, now: Instant) {
        let loaded = outcome.and_then(|loaded| loaded.ok_or_else(|| "nothing was read".to_owned()));
        match received {
            Received::Settings(text) => {
                let known = loaded.and_then(|loaded| self.known(&text, &loaded));
                if let Err(why) = known.and_then(|known| self.use_settings(known, now)) {
                    self.texts.rests_until = now + REST;
                    self.node.alert(format!("{UNUSABLE}: {why}"));
                } else {
                    self.node.end_alerts(UNUSABLE);
                }
            }
            Received::Offer(file) => {
                // The cluster may have changed while the agents were asked.
                let refusal = loaded.map_or_else(Some, |it| self.cannot_take_offer(&it, now));
                self.handle_judged(file, refusal, now);
            }
        }
    }

    /// Returns the settings of a text with its numbers, if they have the digest that it claims.
    fn known(&self, text: &Text, loaded: &Loaded) -> Result<Known, String> {
        let name = self.node.name();
        let numbered = Numbered::new(&loaded.settings, text.numbers.clone(), (self.node.id, &name));
        let known = Known::new(numbered, loaded.routing.clone(), text.source.clone());
        if Digest::from(known.numbered.digest.to_le_bytes()) != text.digest {
            return Err("its text is another one".to_owned());
        }
        Ok(known)
    }

    /// Goes on with settings in force, or about to be, that another server has sent.
    fn use_settings(&mut self, known: Known, now: Instant) -> Result<(), String> {
        if self.has_other_numbers(&known) {
            self.start_anew_with(known, now);
            return Ok(());
        }
        self.tell_read(known, None, now)
    }

    /// Returns a program that settings run and that no file of this server names.
    fn unknown_program(&self, settings: &Settings) -> Option<String> {
        let own = [Some(&self.node.settings), self.reload.file_settings()];
        let read = self.agreement.read.as_ref().map(|read| &read.numbered.settings);
        settings.unknown_program(own.into_iter().chain([read]).flatten())
    }
}
