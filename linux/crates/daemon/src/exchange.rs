//! What the daemon does with the notes of other servers, and with the texts that come in them.

use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::{Known, Loaded};
use lifesign_host::config::Config;
use lifesign_host::state::active_config::Text;
use lifesign_net::config_transfer::{Message, PIECE_LEN, PIECES, What, id_of};
use lifesign_net::link::{Audience, LinkExt};
use lifesign_node::apply::{self, Refusal, Step};
use lifesign_node::effect::Note;
use lifesign_node::input::Input;

use super::Daemon;
use super::alert::Alert;
use super::config_transfer::{PATIENCE, Purpose, Received};
use super::jobs::{Job, Work};
use super::loading::{Outcome, read_outcome};
use super::notes::Said;
use super::options::Options;
use super::reachability::paths::links_for_reports;
use super::wording::change;
use crate::order::{Intent, Order};

/// How long a text rests that could not be used.
const REST: Duration = Duration::from_millis(10_000);

impl Daemon {
    /// Goes on with what other servers have said of texts, and with what this one needs of them.
    pub(super) fn handle_texts(&mut self, now: Instant) {
        for (from, said) in std::mem::take(&mut self.texts.inbox) {
            self.handle_said(from, said, now);
        }
        if self.agreement.mark_like_others(self.node.engine()) {
            self.take_up(false);
        }
        let missing = self.node.engine().missing_settings();
        if missing.is_none() {
            self.node.set_alert(Alert::SettingsUnusable, None);
        }
        if let Some(digest) = missing
            && now.has_reached(self.texts.rests_until)
            && self.texts.is_idle()
        {
            match self.agreement.text(digest) {
                // This server has read it itself, or accepted it before.
                Some(text) => {
                    self.load_text(text.source.clone(), Received::Settings(Box::new(text)));
                }
                None => self.texts.ask_for(What::Settings(digest), now),
            }
        }
        if let Some(question) = self.texts.poll_question(now) {
            self.tell_servers(&Said::Message(question), now);
        }
    }

    fn handle_said(&mut self, from: NodeId, said: Said, now: Instant) {
        let opening = |install| if install { Step::Install } else { Step::Judge };
        let closing = |stays| if stays { Step::Confirm } else { Step::Withdraw };
        let answer = |file, step, why: Option<String>| Note::Answer {
            file,
            step,
            refusal: why.map(Refusal::Said),
        };
        let note = match said {
            Said::Reason(group, reason) => {
                let Ok(id) = self.node.settings.known_group(&group) else { return };
                return self.groups.handle_reason(id, reason);
            }
            Said::Machine(identity) => {
                self.disk.wiring.machines.insert(self.node.settings.name_of(from), identity);
                return;
            }
            // These do not wait for a turn.
            Said::Group(_) => return,
            Said::Message(Message::Want { what, from }) => return self.send_text(what, from, now),
            Said::Message(Message::Piece { what, len, from, bytes }) => {
                let Some(text) = self.texts.handle_piece(what, (len, from), &bytes, now) else {
                    return;
                };
                return self.handle_text(what, text);
            }
            Said::Message(Message::Standings { digest, groups }) => Note::Standings(digest, groups),
            Said::Message(Message::Offer { file, install }) => {
                Note::Offer { file, step: opening(install) }
            }
            Said::Message(Message::Answer { file, install, refusal }) => {
                answer(file, opening(install), refusal)
            }
            Said::Evidence(page) => Note::Evidence(page),
            Said::Replica(report) => Note::Replica(report),
            Said::Close { file, stays } => Note::Offer { file, step: closing(stays) },
            Said::Closed { file, stays, refusal } => answer(file, closing(stays), refusal),
        };
        self.node.handle(Input::Note(from, note));
    }

    /// Sends a note of the node to all servers.
    pub(super) fn send_note(&mut self, note: Note) {
        let said = match note {
            Note::Evidence(page) => Said::Evidence(page),
            Note::Replica(report) => Said::Replica(report),
            Note::Standings(digest, groups) => Said::Message(Message::Standings { digest, groups }),
            Note::Offer { file, step: step @ (Step::Judge | Step::Install) } => {
                Said::Message(Message::Offer { file, install: step == Step::Install })
            }
            Note::Offer { file, step } => Said::Close { file, stays: step == Step::Confirm },
            Note::Answer { file, step, refusal } => {
                let refusal = refusal.map(|why| change::refusal(&why, &self.node.settings));
                match step {
                    Step::Judge | Step::Install => Said::Message(Message::answer(
                        file,
                        step == Step::Install,
                        refusal.as_deref(),
                    )),
                    _ => Said::Closed { file, stays: step == Step::Confirm, refusal },
                }
            }
            _ => return,
        };
        self.tell_servers(&said, self.node.now);
    }

    /// Says something to all servers that can be reached by a network. What may quote settings goes
    /// to each by itself, since a witness may hear multicast and broadcast.
    pub(super) fn tell_servers(&mut self, said: &Said, now: Instant) {
        let bytes = self.texts.encode(said, self.node.engine());
        let is_private = matches!(
            said,
            Said::Message(Message::Piece { .. } | Message::Answer { .. }) | Said::Closed { .. }
        );
        let links = &mut self.reachability.links;
        let chosen = matches!(said, Said::Group(_)).then(|| links_for_reports(links, &self.node));
        for (link, (id, settings)) in links.iter_mut().zip(self.node.settings.links()) {
            match settings.udp().filter(|_| is_private) {
                _ if chosen.is_some_and(|chosen| !chosen.contains(id)) => {}
                Some(udp) => {
                    udp.peers(self.node.id).for_each(|(_, ip)| link.send_to_member(ip, &bytes));
                }
                None if link.is_network() => link.send_to(Audience::Servers, &bytes, now),
                None => {}
            }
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
        let Ok(parsed) = outcome else { return self.handle_received(received, outcome) };
        if let Some(why) = self.refusal(&received, &parsed) {
            return self.handle_received(received, Err(why));
        }
        self.load_text(parsed.source, received);
    }

    fn load_text(&mut self, source: String, received: Received) {
        let intent = match received {
            Received::Offer(_) => self.intent_to_judge(),
            Received::Settings(_) => Intent::Follow,
        };
        let order = self.load_order(self.options_for(&received, source), intent);
        self.submit_order(Purpose::Load(received), order);
    }

    /// Returns what this server tells its administrator if it does not accept a text.
    fn refusal(&self, received: &Received, parsed: &Loaded) -> Option<String> {
        // Settings in force are not installed, so their disk is never opened.
        let is_offer = matches!(received, Received::Offer(_));
        let disk = (is_offer && self.node.quorum_disk.is_unknown(parsed))
            .then(|| "the quorum disk".to_owned());
        match (received, disk.or_else(|| self.unknown_program(&parsed.settings))) {
            (Received::Offer(_), Some(program)) => Some(format!(
                "{program} is not in that node's configuration file, and only programs named there \
                 are run: copy the file there, and reload lifesign"
            )),
            (Received::Settings(_), Some(program)) => Some(format!(
                "{program} is not in this node's own file, and only programs named there are run: \
                 copy the file from another node, and reload lifesign"
            )),
            // The names of witnesses are looked up when it is loaded.
            (Received::Offer(_), None) => {
                self.takeable(parsed).err().filter(|_| parsed.names.is_empty())
            }
            (Received::Settings(text), None) => self.known(text, parsed).err(),
        }
    }

    /// Has the executor do something with a file. If it is busy, others ask again.
    fn submit_order(&mut self, purpose: Purpose, order: Vec<u8>) {
        let is_taken = self.texts.is_idle()
            && self.jobs.submit_work(Job::LoadText, Work::Order(order)).is_ok();
        if is_taken {
            self.texts.loading = Some(purpose);
        } else {
            self.texts.rests_until = self.node.now + PATIENCE;
        }
    }

    /// Takes in what the executor says of a text.
    pub(super) fn handle_text_loaded(&mut self, said: &[u8]) {
        let outcome = read_outcome(said);
        match self.texts.loading.take() {
            Some(Purpose::Parse(received)) => self.handle_parsed(received, outcome),
            Some(Purpose::Load(received)) => self.handle_received(received, outcome),
            None => {}
        }
    }

    /// Goes on with a text from another server that was loaded or refused.
    fn handle_received(&mut self, received: Received, loaded: Outcome) {
        match received {
            Received::Settings(text) => {
                let known = loaded.and_then(|loaded| self.known(&text, &loaded));
                let (agreement, running) = self.agreeing();
                let error = known.and_then(|known| agreement.offer_received(known, running)).err();
                if error.is_some() {
                    self.texts.rests_until = self.node.now + REST;
                }
                let text =
                    error.map(|why| format!("the active configuration cannot be used here: {why}"));
                self.node.set_alert(Alert::SettingsUnusable, text);
            }
            Received::Offer(file) => {
                // The cluster may have changed while the agents were asked.
                let result = loaded.and_then(|loaded| self.takeable(&loaded));
                let result = result.map(|known| self.given.offered = known.file.source);
                self.tell_apply(apply::Input::Judged(file, result.map_err(Refusal::Said)));
            }
        }
    }

    /// Returns the settings of a text with its numbers, if they have the digest that it claims.
    fn known(&self, text: &Text, loaded: &Loaded) -> Result<Known, String> {
        let known = self.agreement.received(text, loaded);
        known.ok_or_else(|| "the received configuration differs from the agreed one".to_owned())
    }

    /// Returns a program or a path of settings that no file of this server names.
    fn unknown_program(&self, settings: &Config) -> Option<String> {
        let own = [Some(&self.node.settings), Some(&self.reload.file.settings)];
        let read = self.agreement.read.as_ref().map(|read| &read.numbered.settings);
        let known = || own.into_iter().chain([read]).flatten();
        let path = settings.unknown_path(&self.node.name(), known());
        path.map(|path| path.to_string()).or_else(|| settings.unknown_program(known()))
    }
}
