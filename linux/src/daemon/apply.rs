//! The files of [`lifesign apply`](lifesign_node::apply): read and installed.

use std::path::Path;

use lifesign_node::apply::{self, TIMEOUT};
use lifesign_node::input::Input;
use lifesign_node::reload::Obstacle;

use super::Daemon;
use super::agreement::Known;
use super::files::Given;
use super::loading::{Loaded, Order, Outcome};
use super::options::Options;
use super::texts::Purpose;
use crate::control::protocol::Response;
use crate::net::link::Link;
use crate::net::texts::id_of;
use crate::settings::change::{effects, needs_stop};

impl Daemon {
    /// Begins to bring a file to all servers, or only has them judge it.
    pub(super) fn begin_apply(&mut self, path: &str, is_trial: bool) -> Response {
        if self.reload.options.text.is_some() {
            return Response::refused(
                "this daemon runs with the files of heartbeat, not with its own",
            );
        }
        if self.node.core.application().is_some_and(|own| !own.is_over()) {
            return Response::refused("another file is just being applied");
        }
        let has_network = self.reachability.links.iter().any(Link::is_network);
        if !has_network && self.node.engine().config().quorum.nodes().len() > 1 {
            return Response::refused(
                "serial links carry no files: copy the file to every server, and reload lifesign",
            );
        }
        if !Path::new(path).is_absolute() {
            return Response::refused("say the whole path of the file");
        }
        let options = Options { file: path.into(), text: None, ..self.reload.options.clone() };
        let order = self.load_order(options, Some(self.reload.options.file.clone()));
        if !self.submit_order(Purpose::Apply, order) {
            return Response::refused("another file is just being read; try again");
        }
        self.given = Given { path: path.into(), ..Given::default() };
        self.node.handle(Input::Apply(apply::Input::Begun { is_trial }));
        Response::Accepted { wait_ms: TIMEOUT.times(3).as_millis() }
    }

    /// Goes on with a file that was given to this server and is good for it, or not.
    pub(super) fn handle_apply_loaded(&mut self, outcome: Outcome) {
        let loaded = outcome.and_then(|loaded| loaded.ok_or_else(|| "nothing was read".to_owned()));
        let read = loaded.and_then(|loaded| self.takeable(&loaded)).map(|known| {
            let in_force = &self.agreement.in_force;
            self.given.effects = effects(&in_force.numbered.settings, &known.numbered.settings);
            self.given.effects.extend(in_force.routing.effects(&known.routing));
            self.given.source = known.source;
            (id_of(&self.given.source), known.numbered.digest)
        });
        self.node.handle(Input::Apply(apply::Input::Read(read)));
    }

    /// Returns a file with its numbers, or why the servers cannot take it while they run.
    pub(super) fn takeable(&self, file: &Loaded) -> Result<Known, String> {
        let known = self.agreement.numbered(file, (self.node.id, &self.node.name()))?;
        let in_force = &self.agreement.in_force.numbered.settings;
        match self.node.core.obstacle_to(self.agreement.in_force.compare(&known)) {
            None => Ok(known),
            Some(Obstacle::NeedsStop) => Err(format!(
                "{} can change only while lifesign is stopped on all servers",
                needs_stop(in_force, &known.numbered.settings).unwrap_or_default()
            )),
            Some(_) => {
                Err("a member runs an earlier lifesign or firmware that cannot take part: upgrade \
                 it first, or stop the cluster to change the settings"
                    .to_owned())
            }
        }
    }

    /// Has the file put into its place that was written beside that of this server.
    pub(super) fn install(&mut self) {
        let order = Order::Install(self.reload.options.file.clone()).to_bytes();
        if !self.submit_order(Purpose::Install, order) {
            self.node.handle(Input::Apply(apply::Input::Busy));
        }
    }
}
