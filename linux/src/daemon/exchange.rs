//! What the daemon does with the notes of other servers, and with the texts that come in them.

use lifesign_core::change::Digest;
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
use super::texts::{PATIENCE, Purpose, Received};
use super::wording::refusal_text;
use crate::net::texts::{Message, PIECE_LEN, PIECES, What, id_of};
use crate::settings::Settings;
use crate::settings::numbers::Numbered;
use crate::state::agreed::Text;

/// How long a text rests that could not be used.
const REST: Duration = Duration::from_millis(10_000);

impl Daemon {
    /// Goes on with what other servers have said of texts, and with what this one needs of them.
    pub(super) fn handle_texts(&mut self, now: Instant) {
        for (from, boot, said) in std::mem::take(&mut self.texts.inbox) {
            let message = match said {
                Said::Message(message) => message,
                Said::Reason(group, reason) => {
                    if let Ok(id) = self.node.settings.known_group(&group) {
                        self.groups.handle_reason(id, reason);
                    }
                    continue;
                }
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
        if let Some(question) = self.texts.poll_question(now) {
            self.tell_servers(&Said::Message(question), now);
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
        let bytes = self.texts.encode(said, self.node.engine());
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

    /// Settings in force are not installed, so this server reads them with its own folders.
    fn options_for(&self, received: &Received, source: String) -> Options {
        let mut options = Options { text: Some(source), ..self.reload.options.clone() };
        if matches!(received, Received::Settings(_)) {
            options.state_dir = Some(self.node.settings.state_dir.clone());
            options.control = Some(self.node.settings.control.clone());
        }
        options
    }

    fn parse_text(&mut self, received: Received, source: String) {
        let options = self.options_for(&received, source);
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
        let options = self.options_for(&received, parsed.source);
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

    /// Returns a program or a path of settings that no file of this server names.
    fn unknown_program(&self, settings: &Settings) -> Option<String> {
        let own = [Some(&self.node.settings), Some(&self.reload.file.settings)];
        let read = self.agreement.read.as_ref().map(|read| &read.numbered.settings);
        let known = || own.into_iter().chain([read]).flatten();
        let path = settings.unknown_path(&self.node.name(), known());
        path.map(|path| path.to_string()).or_else(|| settings.unknown_program(known()))
    }
}
