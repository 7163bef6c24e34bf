//! `lifesign apply`: a file goes to all servers. Each judges it and writes it beside its own; only
//! if all have found it good, each puts it into its place and reads it. Then the servers agree on
//! it by themselves.

use std::path::{Path, PathBuf};

use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};

use super::Daemon;
use super::agreement::Known;
use super::loading::{Loaded, Order, Outcome};
use super::node::Node;
use super::startup::Options;
use super::texts::Purpose;
use crate::control::protocol::Response;
use crate::control::report::{ApplyReport, ApplyStage, RefusalReport};
use crate::net::texts::{FileId, Message, What, id_of};
use crate::settings::change::{effects, needs_stop};

/// How often servers that have not answered are asked again.
const AGAIN: Duration = Duration::from_millis(300);
/// How long servers may take to judge a file, whose agents are asked, and to install it.
const PATIENCE: Duration = Duration::from_millis(60_000);

/// Files that go to all servers, from this one or another.
#[derive(Debug, Default)]
pub(super) struct Apply {
    /// The file that was given to this server.
    own: Option<Own>,
    /// The file that another server has offered.
    offer: Option<Offer>,
}

#[derive(Debug)]
struct Own {
    path: PathBuf,
    is_trial: bool,
    source: String,
    file: FileId,
    /// By which digest the servers agree on it.
    digest: u32,
    stage: ApplyStage,
    /// Who has to answer, and who has in this stage.
    servers: NodeSet,
    answered: NodeSet,
    /// Whether the file is in its place on this server.
    is_installed: bool,
    refusals: Vec<RefusalReport>,
    effects: Vec<String>,
    due: Instant,
    until: Instant,
}

/// How far this server is with a file that another one offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Judging,
    /// It is good, and ready for its place.
    Good,
    Installing,
    Installed,
}

#[derive(Debug)]
struct Offer {
    file: FileId,
    progress: Progress,
    /// When it was offered last.
    heard: Instant,
}

impl Offer {
    /// Returns whether it is still being offered.
    fn is_recent(&self, now: Instant) -> bool {
        now.since(self.heard) < AGAIN.times(4)
    }
}

impl Own {
    fn refuse(&mut self, node: &str, why: impl Into<String>) {
        self.stage = ApplyStage::Refused;
        self.refusals.push(RefusalReport { node: node.to_owned(), why: why.into() });
    }
}

impl Apply {
    /// Returns the text of a file that this server offers.
    pub(super) fn offered(&self, file: FileId) -> Option<&str> {
        self.own.as_ref().filter(|own| own.file == file).map(|own| own.source.as_str())
    }

    /// Returns whether this server brings another file than this one to all.
    fn brings_another(&self, file: FileId) -> bool {
        self.own.as_ref().is_some_and(|own| own.file != file && !own.stage.is_over())
    }

    /// Returns whether another file, which was offered just now, is about to take its place here.
    fn has_another_ready(&self, file: FileId, now: Instant) -> bool {
        let is_ready = |offer: &Offer| {
            matches!(offer.progress, Progress::Good | Progress::Installing) && offer.is_recent(now)
        };
        self.offer.as_ref().is_some_and(|offer| offer.file != file && is_ready(offer))
    }

    /// Notes what another server says of the file.
    pub(super) fn handle_answer(
        &mut self,
        (from, name): (NodeId, String),
        (file, install): (FileId, bool),
        refusal: Option<String>,
    ) {
        let stage = if install { ApplyStage::Installing } else { ApplyStage::Judging };
        let own = self.own.as_mut().filter(|own| own.file == file && own.stage == stage);
        if let Some(own) = own.filter(|own| own.servers.contains(from)) {
            if let Some(why) = refusal.filter(|_| !own.answered.contains(from)) {
                own.refusals.push(RefusalReport { node: name, why });
            }
            own.answered.insert(from);
        }
    }

    /// Returns when there is something to do.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let is_busy = |own: &&Own| !own.stage.is_over() && own.stage != ApplyStage::Reading;
        self.own.as_ref().filter(is_busy).map(|own| own.due)
    }

    /// Returns how far the last file has come that was given to this server.
    pub(super) fn report(&self, node: &Node) -> Option<ApplyReport> {
        let own = self.own.as_ref()?;
        let waiting = own.servers.difference(own.answered);
        let is_waiting = !own.stage.is_over();
        Some(ApplyReport {
            file: own.path.display().to_string(),
            stage: own.stage,
            waiting: waiting
                .iter()
                .filter(|_| is_waiting)
                .map(|server| node.settings.name_of(server))
                .collect(),
            refusals: own.refusals.clone(),
            effects: own.effects.clone(),
        })
    }
}

impl Daemon {
    /// Begins to bring a file to all servers, or only has them judge it.
    pub(super) fn begin_apply(&mut self, path: &str, is_trial: bool, now: Instant) -> Response {
        if self.reload.options.text.is_some() {
            return Response::refused(
                "this daemon runs with the files of heartbeat, not with its own",
            );
        }
        if self.apply.own.as_ref().is_some_and(|own| !own.stage.is_over()) {
            return Response::refused("another file is just being applied");
        }
        if !Path::new(path).is_absolute() {
            return Response::refused("say the whole path of the file");
        }
        let options = Options { file: path.into(), text: None, ..self.reload.options.clone() };
        let order = self.load_order(options, Some(self.reload.options.file.clone()));
        if !self.submit_order(Purpose::Apply, order, now) {
            return Response::refused("another file is just being read; try again");
        }
        self.apply.own = Some(Own {
            path: path.into(),
            is_trial,
            source: String::new(),
            file: FileId::default(),
            digest: 0,
            stage: ApplyStage::Reading,
            servers: NodeSet::EMPTY,
            answered: NodeSet::EMPTY,
            is_installed: false,
            refusals: Vec::new(),
            effects: Vec::new(),
            due: now,
            until: now + PATIENCE,
        });
        Response::Accepted { wait_ms: PATIENCE.times(3).as_millis() }
    }

    /// Goes on with a file that was given to this server and is good for it, or not.
    pub(super) fn handle_apply_loaded(&mut self, outcome: Outcome, now: Instant) {
        let name = self.node.name();
        let judged = match outcome {
            Ok(Some(loaded)) => {
                let known = self.agreement.numbered(&loaded, (self.node.id, &name));
                known.and_then(|known| self.cannot_take(&known, now).map_or(Ok(known), Err))
            }
            Ok(None) => Err("nothing was read".to_owned()),
            Err(why) => Err(why),
        };
        let engine = &self.node.engine;
        let in_force = &self.agreement.in_force.numbered.settings;
        let Some(own) = &mut self.apply.own else { return };
        match judged {
            Err(why) => own.refuse(&name, why),
            Ok(known) => {
                own.effects = effects(in_force, &known.numbered.settings);
                own.effects.extend(self.agreement.in_force.routing.effects(&known.routing));
                own.file = id_of(&known.source);
                own.digest = known.numbered.digest;
                own.source = known.source;
                own.servers = engine.member().peers.alive();
                own.servers = own.servers.intersection(engine.config().quorum.nodes());
                (own.stage, own.due, own.until) = (ApplyStage::Judging, now, now + PATIENCE);
            }
        }
    }

    /// Returns why this server cannot take up a file while it runs, if it cannot.
    fn cannot_take(&self, file: &Known, now: Instant) -> Option<String> {
        let (engine, in_force) = (&self.node.engine, &self.agreement.in_force.numbered);
        let is_other = file.numbered.digest != engine.config().digest;
        if is_other && !engine.member().can_change(now) {
            return Some(
                "a member is a dongle, or runs an earlier lifesign that cannot take part: upgrade \
                 it first, or stop the cluster to change the settings"
                    .to_owned(),
            );
        }
        let stop = needs_stop(&in_force.settings, &file.numbered.settings);
        stop.filter(|_| is_other)
            .map(|what| format!("{what} can change only while lifesign is stopped on all servers"))
    }

    /// Goes on with the file that was given to this server.
    pub(super) fn handle_apply(&mut self, now: Instant) {
        let Some(own) = self.apply.own.as_mut().filter(|own| !own.stage.is_over()) else { return };
        if own.stage == ApplyStage::Reading || !now.has_reached(own.due) {
            return;
        }
        own.due = now + AGAIN;
        let alive = self.node.engine.member().peers.alive();
        let waiting = own.servers.difference(own.answered);
        let is_late = now.has_reached(own.until);
        let lost = waiting.iter().find(|server| is_late || !alive.contains(*server));
        match own.stage {
            ApplyStage::Judging | ApplyStage::Installing => {
                let install = own.stage == ApplyStage::Installing;
                if !own.refusals.is_empty() {
                    own.stage = ApplyStage::Refused;
                } else if let Some(server) = lost {
                    let name = self.node.settings.name_of(server);
                    own.refuse(&name, "it does not answer");
                } else if waiting.is_empty() && !install && own.is_trial {
                    own.stage = ApplyStage::Done;
                } else if waiting.is_empty() && !install {
                    (own.stage, own.answered) = (ApplyStage::Installing, NodeSet::EMPTY);
                    (own.due, own.until) = (now, now + PATIENCE);
                    self.install(now);
                } else if waiting.is_empty() && own.is_installed {
                    (own.stage, own.answered) = (ApplyStage::Agreeing, NodeSet::EMPTY);
                } else if !waiting.is_empty() {
                    let file = own.file;
                    self.tell_servers(&Message::Offer { file, install }, now);
                }
            }
            ApplyStage::Agreeing => {
                let engine = &self.node.engine;
                let digest = own.digest.to_le_bytes();
                let has = |server: &NodeId| {
                    let session = engine.member().peers.session(*server);
                    session.is_none_or(|session| session.body.digest == digest)
                };
                own.answered = own.servers.iter().filter(has).collect();
                let is_here = engine.settings_in_force().0.digest == digest
                    && engine.member().change.latest().is_none();
                if is_here && own.answered == own.servers {
                    own.stage = ApplyStage::Done;
                }
            }
            ApplyStage::Reading | ApplyStage::Done | ApplyStage::Refused => {}
        }
    }

    /// Has the file put into its place that was written beside that of this server.
    fn install(&mut self, now: Instant) -> bool {
        let order = Order::Install(self.reload.options.file.clone());
        let order = order.to_bytes();
        self.submit_order(Purpose::Install, order, now)
    }

    /// Reads the file that is in its place now, and says so.
    pub(super) fn handle_installed(&mut self, failure: Option<String>, now: Instant) {
        let name = self.node.name();
        if let Some(offer) =
            self.apply.offer.as_mut().filter(|offer| offer.progress == Progress::Installing)
        {
            offer.progress = if failure.is_none() { Progress::Installed } else { Progress::Good };
            let answer = Message::answer(offer.file, true, failure.as_deref());
            self.tell_servers(&answer, now);
        } else if let Some(own) = &mut self.apply.own {
            match &failure {
                Some(why) => own.refuse(&name, why.as_str()),
                None => own.is_installed = true,
            }
        }
        if failure.is_none() {
            self.reload();
        }
    }

    /// Judges or installs a file that another server offers. Of two servers that bring files at the
    /// same time, the first by name goes on.
    pub(super) fn handle_offer(
        &mut self,
        from: NodeId,
        (file, install): (FileId, bool),
        now: Instant,
    ) {
        let brings_another = self.apply.brings_another(file);
        if brings_another && self.node.name() < self.node.settings.name_of(from) {
            let why = "it is just bringing another file to all servers";
            return self.tell_servers(&Message::answer(file, install, Some(why)), now);
        }
        if brings_another || self.apply.has_another_ready(file, now) {
            return;
        }
        if self.reload.options.text.is_some() {
            let why = "it runs with the files of heartbeat";
            return self.tell_servers(&Message::answer(file, install, Some(why)), now);
        }
        // Offered after a while, it is to be judged anew: what is in its place may have changed.
        let is_known = |offer: &Offer| offer.file == file && (install || offer.is_recent(now));
        if !self.apply.offer.as_ref().is_some_and(is_known) {
            self.apply.offer = Some(Offer { file, progress: Progress::Judging, heard: now });
        }
        let Some(offer) = &mut self.apply.offer else { return };
        offer.heard = now;
        let wanted = if install { Progress::Installed } else { Progress::Good };
        if offer.progress >= wanted {
            return self.tell_servers(&Message::answer(file, install, None), now);
        }
        if install && offer.progress == Progress::Good {
            let is_begun = self.install(now);
            if let Some(offer) = self.apply.offer.as_mut().filter(|_| is_begun) {
                offer.progress = Progress::Installing;
            }
        } else if !install && self.texts.is_idle() {
            self.texts.ask_for(What::File(file), now);
        }
    }

    /// Returns why this server cannot take up a file that another one offers, if it cannot.
    pub(super) fn cannot_take_offer(&self, file: &Loaded, now: Instant) -> Option<String> {
        match self.agreement.numbered(file, (self.node.id, &self.node.name())) {
            Ok(known) => self.cannot_take(&known, now),
            Err(why) => Some(why),
        }
    }

    /// Says what this server has found of a file that another one offers.
    pub(super) fn handle_judged(&mut self, file: FileId, refusal: Option<String>, now: Instant) {
        let answer = Message::answer(file, false, refusal.as_deref());
        // What was wrong may be mended when the file is offered again.
        self.apply.offer.take_if(|offer| offer.file == file && refusal.is_some());
        if let Some(offer) = self.apply.offer.as_mut().filter(|offer| offer.file == file) {
            offer.progress = offer.progress.max(Progress::Good);
        }
        self.tell_servers(&answer, now);
    }
}
