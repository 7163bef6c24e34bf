//! Texts of settings from other servers: those in force, where this server has only their digest,
//! and files that an administrator wants all to have.

use lifesign_core::auth::Keyring;
use lifesign_core::change::Digest;
use lifesign_core::node::{BootId, ClusterId, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::apply::{self, Refusal};
use lifesign_node::effect::Note;
use lifesign_node::input::Input;

use super::Daemon;
use super::agreement::Known;
use super::alert::Alert;
use super::jobs::{Job, Work};
use super::loading::{Loaded, Order, Outcome, read_outcome};
use super::notes::Said;
use super::options::Options;
use super::wording::refusal_text;
use crate::net::connections::note::{Heard, NoteError, Origin};
use crate::net::link::Verdict;
use crate::net::texts::{self, FileId, Message, PIECE_LEN, PIECES, What, id_of};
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
    inbox: Vec<(NodeId, BootId, Said)>,
    fetch: Option<Fetch>,
    /// For what the executor reads a text.
    loading: Option<Purpose>,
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
        let (origin, said) = match Said::decode(bytes, self.cluster, &self.keys) {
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
            self.inbox.push((sender, origin.boot, said));
        }
        Verdict::Authentic
    }

    /// Asks for a file that a server offers, unless the executor is busy: it is offered again.
    pub(super) fn fetch_offer(&mut self, file: FileId, now: Instant) {
        if self.is_idle() {
            self.ask_for(What::File(file), now);
        }
    }

    /// Asks for a text, unless another one is on its way.
    fn ask_for(&mut self, what: What, now: Instant) {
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
    const fn is_idle(&self) -> bool {
        self.loading.is_none()
    }
}

impl Daemon {
    /// Goes on with what other servers have said of texts, and with what this one needs of them.
    pub(super) fn handle_texts(&mut self, now: Instant) {
        for (from, boot, said) in std::mem::take(&mut self.texts.inbox) {
            let message = match said {
                Said::Message(message) => message,
                Said::Group(group) => {
                    self.elsewhere.handle_heard((from, boot), group, now);
                    continue;
                }
            };
            match message {
                Message::Want { what, from } => self.send_text(what, from, now),
                Message::Piece { what, len, from, bytes } => {
                    if let Some(text) = self.texts.handle_piece(what, (len, from), &bytes, now) {
                        self.handle_text(what, text);
                    }
                }
                Message::Standings { digest, groups } => {
                    self.node.handle(Input::Note(from, Note::Standings(digest, groups)));
                }
                Message::Offer { file, install } => {
                    self.node.handle(Input::Note(from, Note::Offer { file, install }));
                }
                Message::Answer { file, install, refusal } => {
                    let refusal = refusal.map(Refusal::Said);
                    self.node.handle(Input::Note(from, Note::Answer { file, install, refusal }));
                }
            }
        }
        let missing = self.node.engine().missing_settings();
        if missing.is_none() {
            self.node.set_alert(Alert::SettingsUnusable, None);
        }
        if let Some(digest) = missing
            && now.has_reached(self.texts.rests_until)
            && self.texts.is_idle()
        {
            self.texts.ask_for(What::Settings(digest), now);
        }
        if let Some(fetch) = self.texts.fetch.as_mut().filter(|fetch| now.has_reached(fetch.due)) {
            fetch.due = now + PATIENCE;
            let from = u32::try_from(fetch.bytes.len()).unwrap_or(u32::MAX);
            let what = fetch.what;
            self.tell_servers(&Said::Message(Message::Want { what, from }), now);
        }
    }

    /// Sends a note of the node to all servers.
    pub(super) fn send_note(&mut self, note: Note) {
        let message = match note {
            Note::Standings(digest, groups) => Message::Standings { digest, groups },
            Note::Offer { file, install } => Message::Offer { file, install },
            Note::Answer { file, install, refusal } => {
                Message::answer(file, install, refusal.as_ref().map(refusal_text))
            }
            _ => return,
        };
        self.tell_servers(&Said::Message(message), self.node.now);
    }

    /// Says something to all servers that can be reached by a network.
    pub(super) fn tell_servers(&mut self, said: &Said, now: Instant) {
        self.texts.number += 1;
        let (sender, boot) = (self.node.id, self.node.engine().member().sequence.boot());
        let origin = Origin { sender, boot, number: self.texts.number };
        let bytes = said.encode(&origin, self.texts.cluster, &self.texts.keys);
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
            What::File(file) => self.given.source_of(file).map(|source| source.as_bytes().to_vec()),
        };
        let (Some(text), Ok(from)) = (text, usize::try_from(from)) else { return };
        let Some(rest) = text.get(from..) else { return };
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        for (piece, at) in rest.chunks(PIECE_LEN).take(PIECES).zip((from..).step_by(PIECE_LEN)) {
            let (len, from, bytes) = (number(text.len()), number(at), piece.to_vec());
            self.tell_servers(&Said::Message(Message::Piece { what, len, from, bytes }), now);
        }
    }

    /// Has a text judged that has come as a whole.
    fn handle_text(&mut self, what: What, bytes: Vec<u8>) {
        match what {
            What::Settings(digest) => {
                let text = postcard::from_bytes::<Text>(&bytes).ok();
                if let Some(text) = text.filter(|text| text.digest == digest) {
                    let source = text.source.clone();
                    self.parse_text(Received::Settings(Box::new(text)), source);
                }
            }
            What::File(file) => match String::from_utf8(bytes) {
                Ok(source) if id_of(&source) == file => {
                    self.parse_text(Received::Offer(file), source);
                }
                // Somebody has sent something else.
                Ok(_) | Err(_) => {}
            },
        }
    }

    fn parse_text(&mut self, received: Received, source: String) {
        let options = Options { text: Some(source), ..self.reload.options.clone() };
        let order = Order::Parse(Box::new(options)).to_bytes();
        self.submit_order(Purpose::Parse(received), order);
    }

    /// Has a parsed text loaded if this server accepts it. No other way leads from the network to
    /// an agent.
    fn handle_parsed(&mut self, received: Received, outcome: Outcome) {
        let Ok(Some(parsed)) = outcome else { return self.handle_received(received, outcome) };
        if let Some(why) = self.refusal(&received, &parsed) {
            return self.handle_received(received, Err(why));
        }
        let file = &self.reload.options.file;
        let beside = matches!(received, Received::Offer(_)).then(|| file.clone());
        let options = Options { text: Some(parsed.source), ..self.reload.options.clone() };
        let order = self.load_order(options, beside);
        self.submit_order(Purpose::Load(received), order);
    }

    /// Returns what this server tells its administrator if it does not accept a text.
    fn refusal(&self, received: &Received, parsed: &Loaded) -> Option<String> {
        match (received, self.unknown_program(&parsed.settings)) {
            (Received::Offer(_), Some(program)) => Some(format!(
                "{program} is not in its own file, and programs come from there alone: copy the \
                 file there, and reload lifesign"
            )),
            (Received::Settings(_), Some(program)) => Some(format!(
                "{program} is not in this server's own file, and programs come from there alone: \
                 copy the file from another server, and reload lifesign"
            )),
            (Received::Offer(_), None) => self.takeable(parsed).err(),
            (Received::Settings(text), None) => self.known(text, parsed).err(),
        }
    }

    /// Has the executor do something with a file. If it is busy, others ask again.
    pub(super) fn submit_order(&mut self, purpose: Purpose, order: Vec<u8>) -> bool {
        let is_taken = self.texts.is_idle()
            && self.jobs.submit_work(Job::LoadText, Work::Order(order)).is_ok();
        if is_taken {
            self.texts.loading = Some(purpose);
        } else {
            self.texts.rests_until = self.node.now + PATIENCE;
        }
        is_taken
    }

    /// Takes in what the executor says of a text.
    pub(super) fn handle_text_loaded(&mut self, said: &[u8]) {
        let outcome = read_outcome(said);
        match self.texts.loading.take() {
            Some(Purpose::Parse(received)) => self.handle_parsed(received, outcome),
            Some(Purpose::Load(received)) => self.handle_received(received, outcome),
            Some(Purpose::Apply) => self.handle_apply_loaded(outcome),
            Some(Purpose::Install) => {
                self.node.handle(Input::Apply(apply::Input::Installed(outcome.map(drop))));
            }
            None => {}
        }
    }

    /// Goes on with a text from another server that was loaded or refused.
    fn handle_received(&mut self, received: Received, outcome: Outcome) {
        let loaded = outcome.and_then(|loaded| loaded.ok_or_else(|| "nothing was read".to_owned()));
        match received {
            Received::Settings(text) => {
                let known = loaded.and_then(|loaded| self.known(&text, &loaded));
                let error = known.and_then(|known| self.use_settings(known)).err();
                if error.is_some() {
                    self.texts.rests_until = self.node.now + REST;
                }
                let text =
                    error.map(|why| format!("the settings in force cannot be used here: {why}"));
                self.node.set_alert(Alert::SettingsUnusable, text);
            }
            Received::Offer(file) => {
                // The cluster may have changed while the agents were asked.
                let result = loaded.and_then(|loaded| self.takeable(&loaded)).map(drop);
                self.node.handle(Input::Apply(apply::Input::Judged(file, result)));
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
    fn use_settings(&mut self, known: Known) -> Result<(), String> {
        if self.has_other_numbers(&known) {
            self.agreement.read = Some(known);
            self.node.core.renumber(self.node.now);
            return Ok(());
        }
        self.offer(known, None)
    }

    /// Returns a program that settings run and that no file of this server names.
    fn unknown_program(&self, settings: &Settings) -> Option<String> {
        let own = [Some(&self.node.settings), Some(self.reload.file_settings())];
        let read = self.agreement.read.as_ref().map(|read| &read.numbered.settings);
        settings.unknown_program(own.into_iter().chain([read]).flatten())
    }
}
