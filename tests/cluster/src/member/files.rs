//! What a server does with configuration files and texts. The daemon's [`Agreement`] decides.

use lifesign_core::group::MAX_GROUPS;
use lifesign_core::time::Instant;
use lifesign_host::agreement::{Agreement, Known, Loaded, Running};
use lifesign_host::config::change::{Needs, Waiting};
use lifesign_host::state::active_config::Text;
use lifesign_net::config_transfer::id_of;
use lifesign_node::apply::{self, FileId, Refusal};
use lifesign_node::effect::Effect;
use lifesign_node::input::Input;

use super::Member;
use super::engine::Tight;
use super::server::Server;
use crate::texts::{file_with, link_of, parsed, settings_of};
use crate::{Parcel, Sent};

impl Server {
    pub(super) fn agreeing(&mut self, now: Instant) -> (&mut Agreement, Running<'_, Tight>) {
        (&mut self.agreement, Running { node: &mut self.node, promises: &mut self.promises, now })
    }

    pub(super) fn judge(&self, file: &Loaded) -> Result<(), Refusal> {
        let known = self.agreement.numbered(file).map_err(|it| Refusal::Said(it.to_string()))?;
        self.agreement.judge(&known, &self.node)
    }
}

impl Member {
    pub(super) fn parsed(&self, file: usize) -> &'static Loaded {
        &parsed(self.guard)[file]
    }

    pub(super) fn parse(&self, text: &str) -> &'static Loaded {
        self.parsed(file_with(text, self.guard))
    }

    fn file_by_id(&self, id: FileId) -> usize {
        parsed(self.guard).iter().position(|it| id_of(&it.source) == id).expect("a known file")
    }

    /// Tells the oracles what a digest stands for, before anybody can agree on it.
    pub(super) fn reveal(&mut self, known: &Known) {
        self.offered.insert(known.digest(), settings_of(known, self.guard));
    }

    /// Activates what can be of the file that was read, and proposes the rest.
    pub(super) fn take_up(&mut self, server: &mut Server) {
        let known = server.agreement.numbered(self.parsed(server.file)).expect("files that fit");
        let waiting = || Waiting { what: "all of it".to_owned(), needs: Needs::Restart };
        let file = if self.file_waits { Err(waiting()) } else { Ok(known) };
        let (agreement, running) = server.agreeing(self.now());
        agreement.take_up_own(file, running);
        server.agreement.read.iter().for_each(|read| self.reveal(read));
        self.adopt(server);
    }

    /// Gets the text of a configuration that it has heard of and does not know.
    pub(super) fn learn(&mut self, server: &mut Server, sent: &mut Vec<Parcel>) {
        if server.agreement.mark_like_others(server.node.engine()) {
            self.take_up(server);
        }
        let Some(missing) = server.node.engine().missing_settings() else { return };
        let fetched = server.fetched.take().filter(|text| text.digest == missing);
        match fetched.or_else(|| server.agreement.text(missing)) {
            Some(text) => self.follow(server, &text),
            None => server.tell_servers(&Sent::Want(missing), sent),
        }
    }

    fn follow(&mut self, server: &mut Server, text: &Text) {
        let known = server.agreement.received(text, self.parse(&text.source));
        let known = known.expect("a text with its digest");
        self.reveal(&known);
        let (agreement, running) = server.agreeing(self.now());
        agreement.offer(known, None, running).expect("room for a few");
    }

    pub(super) fn carry_out_change(
        &mut self,
        server: &mut Server,
        effect: &Effect,
    ) -> Option<Input> {
        let written = |result| Input::Apply(apply::Input::Written(result));
        match *effect {
            Effect::ReadKeys => return Some(Input::KeysRead),
            Effect::ReadFile => {
                server.file = self.disk.file;
                return Some(Input::FileRead(Ok(())));
            }
            Effect::TakeUp { .. } => self.take_up(server),
            Effect::Agreed(version) if server.agreement.activate(version, &server.node) => {
                server.agreed = self.now();
                self.adopt(server);
            }
            Effect::Narrow => {
                self.adopt(server);
                return Some(Input::Narrowed(true));
            }
            Effect::Fetch(id) => {
                let result = match self.refuses {
                    true => Err(Refusal::Said("it is wrong".to_owned())),
                    false => server.judge(self.parsed(self.file_by_id(id))),
                };
                server.later(0, Input::Apply(apply::Input::Judged(id, result)));
            }
            Effect::Install(_) if self.is_full => {
                server.later(0, written(Err("the disk is full".to_owned())));
            }
            Effect::Install(id) | Effect::Restore(id) => {
                let file = self.file_by_id(id);
                if matches!(effect, Effect::Install(_)) {
                    server.replaced = std::mem::replace(&mut self.disk.file, file);
                } else if self.disk.file == file {
                    self.disk.file = server.replaced;
                }
                server.later(0, written(Ok(())));
            }
            _ => {}
        }
        None
    }

    /// Has kernel and node go on with the configuration that the server runs with by now.
    fn adopt(&mut self, server: &mut Server) {
        let config = server.agreement.running(server.node.next_settings());
        if config != server.config {
            // A node that is being removed keeps its link open.
            let link = link_of(&config, server.node.engine().config().me);
            server.link = link.or_else(|| server.link.take());
            server.config = config;
            (0..MAX_GROUPS).for_each(|group| self.leases[group].1 &= server.addresses(group));
            server.node.handle(Input::Config(self.node_config(&server.config)), self.now());
        }
    }
}
