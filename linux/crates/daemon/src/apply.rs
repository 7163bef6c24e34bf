//! The files of [`lifesign apply`](lifesign_node::apply): read, judged and installed.

use std::path::Path;

use lifesign_control::protocol::Response;
use lifesign_host::agreement::{Known, Loaded};
use lifesign_host::config::change::effects;
use lifesign_net::config_transfer::id_of;
use lifesign_net::link::Link;
use lifesign_node::apply::{self, FileId, Refusal, TIMEOUT};
use lifesign_node::input::Input;

use super::files::Given;
use super::jobs::{Job, Work};
use super::loading::read_outcome;
use super::options::Options;
use super::{Daemon, wording};
use crate::order::{Order, read_reply};

impl Daemon {
    /// Begins to bring a file to all servers, or only has them judge it.
    pub(super) fn begin_apply(&mut self, path: &str, is_trial: bool) -> Response {
        if self.reload.options.text.is_some() {
            return Response::refused(
                "this daemon runs with the files of Linux-HA heartbeat, not with a lifesign \
                 configuration",
            );
        }
        let (engine, links) = (self.node.engine(), &self.reachability.links);
        let others = engine.config().quorum.nodes().intersection(engine.member().peers.alive());
        if !links.iter().any(Link::is_network) && !others.is_empty() {
            return Response::refused(
                "serial links carry no files: copy the file to every node, and reload lifesign",
            );
        }
        if !Path::new(path).is_absolute() {
            return Response::refused("give the absolute path of the file");
        }
        if let Err(server) = self.node.core.begin_apply(is_trial, self.node.now) {
            return Response::refused(format!(
                "another file is being applied on {}: wait for it, or run `lifesign apply \
                 --cancel` there",
                self.node.settings.name_of(server)
            ));
        }
        self.given = Given::new(path.into(), &self.node.settings);
        let options = Options { file: path.into(), text: None, ..self.reload.options.clone() };
        let order = self.load_order(options, self.intent_to_judge());
        self.jobs.abandon(|job| *job == Job::LoadGiven);
        if let Err(error) = self.jobs.submit_work(Job::LoadGiven, Work::Order(order)) {
            self.tell_apply(apply::Input::Read(Err(Refusal::Said(error.to_string()))));
        }
        Response::Accepted { wait_ms: TIMEOUT.times(5).as_millis() }
    }

    /// Calls off the file that was given to this server.
    pub(super) fn call_off_apply(&mut self) -> Response {
        if self.node.core.application().is_none_or(apply::Application::is_over) {
            Response::refused("no file is being applied on this node")
        } else if self.node.core.call_off_apply(self.node.now) {
            Response::Accepted { wait_ms: TIMEOUT.times(2).as_millis() }
        } else {
            Response::refused("the nodes have begun to vote: wait, then apply the old file")
        }
    }

    /// Goes on with what the executor says of the file that was given to this server.
    pub(super) fn handle_given_loaded(&mut self, said: &[u8]) {
        let read = read_outcome(said).and_then(|loaded| self.takeable(&loaded)).map(|known| {
            let (in_force, next) = (&self.agreement.in_force, &known.agreed);
            self.given.effects = effects(&in_force.agreed, next);
            self.given.effects.extend(wording::change::moves(&known, &self.node));
            self.given.members = Some(in_force.agreed.with_members_of(next));
            self.given.source = known.file.source;
            id_of(&self.given.source)
        });
        self.tell_apply(apply::Input::Read(read.map_err(Refusal::Said)));
    }

    /// Returns a file with its numbers, or why the cluster, as it is now, cannot take it.
    pub(super) fn takeable(&self, file: &Loaded) -> Result<Known, String> {
        let known = self.agreement.numbered(file).map_err(|unfit| unfit.to_string())?;
        if self.node.quorum_disk.needs_restart_for(file) {
            let why = "a quorum disk needs a restart: copy the file to both nodes, and restart \
                       lifesign on one after the other";
            return Err(why.to_owned());
        }
        self.agreement.judge(&known, &self.node.core).map_err(|refusal| {
            let names = self.agreement.in_force.agreed.with_members_of(&known.agreed);
            wording::change::refusal(&refusal, &names)
        })?;
        Ok(known)
    }

    /// Has a file that was found good put into the place of that of this server.
    pub(super) fn install(&mut self, file: FileId) {
        let text =
            [&self.given.source, &self.given.offered].into_iter().find(|it| id_of(it) == file);
        match text.cloned() {
            Some(text) => self.write_file(&Order::Install(self.reload.options.file.clone(), text)),
            None => self
                .tell_apply(apply::Input::Written(Err("another file has replaced it".to_owned()))),
        }
    }

    /// Has the old file put back in the place of this one.
    pub(super) fn restore(&mut self, file: FileId) {
        self.write_file(&Order::Restore(self.reload.options.file.clone(), file));
    }

    pub(super) fn handle_file_written(&mut self, said: &[u8]) {
        self.tell_apply(apply::Input::Written(read_reply(said).and_then(|result| result)));
    }

    pub(super) fn tell_apply(&mut self, input: apply::Input) {
        self.node.handle(Input::Apply(input));
    }

    fn write_file(&mut self, order: &Order) {
        if let Err(error) = self.jobs.submit_work(Job::WriteFile, Work::Order(order.to_bytes())) {
            self.tell_apply(apply::Input::Written(Err(error.to_string())));
        }
    }
}
