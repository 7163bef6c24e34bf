//! `lifesign apply`: a file goes to all servers. Each judges it and writes it beside its own; only
//! if all have found it good, each puts it into its place and reads it. Then the servers agree on
//! it by themselves.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::engine::Engine;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};

use crate::config::Config;
use crate::effect::{Effect, Effects, Note};

/// How often servers that have not answered are asked again.
const AGAIN: Duration = Duration::from_millis(300);
/// How long servers may take to judge a file, whose agents are asked, and to install it.
pub const TIMEOUT: Duration = Duration::from_millis(60_000);

/// Names a file by a hash of its text.
pub type FileId = [u8; 8];

/// What has become of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Input {
    /// This server was given a file, and reads it. In a trial all servers only judge it.
    Begun {
        /// Whether it is a trial.
        is_trial: bool,
    },
    /// That file is good here and has this digest, or what is wrong with it.
    Read(Result<(FileId, u32), String>),
    /// A file that another server offers is ready for its place, or what is wrong with it.
    Judged(FileId, Result<(), String>),
    /// A file is in its place, or why it is not.
    Installed(Result<(), String>),
    /// A file could not be installed just now.
    Busy,
}

/// Why a server does not take a file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Refusal {
    /// It does not answer.
    Silent,
    /// It is applying another one.
    Rival,
    /// Its configuration has no file.
    NoFile,
    /// It has said this.
    Said(String),
}

/// How far a file has come that was given to this server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Stage {
    /// This server reads it.
    Reading,
    /// The others judge it.
    Judging,
    /// All put it into its place.
    Installing,
    /// The servers agree on it.
    Agreeing,
    /// It is in force, or was found good in a trial.
    Done,
    /// A server has refused it.
    Refused,
}

/// A file that was given to this server.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub struct Application {
    /// How far it has come.
    pub stage: Stage,
    /// Who has refused it, and why.
    pub refusals: Vec<(NodeId, Refusal)>,
    is_trial: bool,
    file: FileId,
    digest: u32,
    /// Who has to answer, and who has in this stage.
    servers: NodeSet,
    answered: NodeSet,
    /// How far this server itself is.
    progress: Progress,
    due: Instant,
    until: Instant,
}

/// How far one server is with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Progress {
    Judging,
    /// It is good, and ready for its place.
    Good,
    Installing,
    Installed,
}

/// A file that another server offers.
#[derive(Clone, Copy, Debug, Hash)]
struct Offer {
    file: FileId,
    progress: Progress,
    /// When it was offered last.
    heard: Instant,
}

/// Files that go to all servers, from this one or another.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Apply {
    pub(crate) own: Option<Application>,
    offer: Option<Offer>,
}

impl Offer {
    fn is_recent(&self, now: Instant) -> bool {
        now.since(self.heard) < AGAIN.times(4)
    }
}

impl Application {
    /// Returns whether it is in force or refused.
    #[must_use]
    pub const fn is_over(&self) -> bool {
        matches!(self.stage, Stage::Done | Stage::Refused)
    }

    /// Returns the servers that are waited for.
    #[must_use]
    pub fn waiting(&self) -> NodeSet {
        if self.is_over() { NodeSet::EMPTY } else { self.servers.difference(self.answered) }
    }

    const fn new(is_trial: bool, now: Instant) -> Self {
        Self {
            stage: Stage::Reading,
            refusals: Vec::new(),
            is_trial,
            file: [0; 8],
            digest: 0,
            servers: NodeSet::EMPTY,
            answered: NodeSet::EMPTY,
            progress: Progress::Good,
            due: now,
            until: now,
        }
    }

    fn enter(&mut self, stage: Stage, now: Instant) {
        (self.stage, self.answered) = (stage, NodeSet::EMPTY);
        (self.due, self.until) = (now, now + TIMEOUT);
    }

    fn refuse(&mut self, server: NodeId, why: Refusal) {
        self.stage = Stage::Refused;
        self.refusals.push((server, why));
    }

    /// Asks those who have not answered, or goes on to the next stage.
    fn ask(&mut self, engine: &Engine, out: &mut Effects, now: Instant) {
        let (alive, waiting) = (engine.member().peers.alive(), self.waiting());
        let (is_late, install) = (now.has_reached(self.until), self.stage == Stage::Installing);
        if install && self.progress == Progress::Good {
            self.progress = Progress::Installing;
            out.push(Effect::Install);
        }
        if !self.refusals.is_empty() {
            self.stage = Stage::Refused;
        } else if let Some(server) = waiting.iter().find(|it| is_late || !alive.contains(*it)) {
            self.refuse(server, Refusal::Silent);
        } else if !waiting.is_empty() {
            out.push(Effect::Note(Note::Offer { file: self.file, install }));
        } else if !install {
            self.enter(if self.is_trial { Stage::Done } else { Stage::Installing }, now);
        } else if self.progress == Progress::Installed {
            self.enter(Stage::Agreeing, now);
        }
    }

    fn await_agreement(&mut self, engine: &Engine) {
        let digest = self.digest.to_le_bytes();
        let has = |server: &NodeId| {
            engine.member().peers.session(*server).is_none_or(|it| it.body.digest == digest)
        };
        self.answered = self.servers.iter().filter(has).collect();
        let is_here = engine.settings_in_force().0.digest == digest
            && engine.member().change.latest().is_none();
        if is_here && self.answered == self.servers {
            self.stage = Stage::Done;
        }
    }
}

impl Apply {
    /// Takes in what has become of a file, and returns whether another one is in its place now.
    pub(crate) fn handle(
        &mut self,
        input: Input,
        engine: &Engine,
        out: &mut Effects,
        now: Instant,
    ) -> bool {
        let (me, is_installed) = (engine.config().me, input == Input::Installed(Ok(())));
        match (input, &mut self.own) {
            (Input::Begun { is_trial }, own) => *own = Some(Application::new(is_trial, now)),
            (Input::Read(Err(why)), Some(own)) => own.refuse(me, Refusal::Said(why)),
            (Input::Read(Ok(read)), Some(own)) => {
                (own.file, own.digest) = read;
                let servers = engine.config().quorum.nodes();
                own.servers = engine.member().peers.alive().intersection(servers);
                own.enter(Stage::Judging, now);
            }
            (Input::Read(_), None) => {}
            (Input::Judged(file, result), _) => {
                // What was wrong may be mended when the file is offered again.
                self.offer.take_if(|offer| offer.file == file && result.is_err());
                if let Some(offer) = self.offer.as_mut().filter(|offer| offer.file == file) {
                    offer.progress = offer.progress.max(Progress::Good);
                }
                answer(file, false, result.err().map(Refusal::Said), out);
            }
            (Input::Installed(result), _) => self.handle_installed(Some(result), me, out),
            (Input::Busy, _) => self.handle_installed(None, me, out),
        }
        is_installed
    }

    fn handle_installed(&mut self, end: Option<Result<(), String>>, me: NodeId, out: &mut Effects) {
        let progress = if end == Some(Ok(())) { Progress::Installed } else { Progress::Good };
        if let Some(offer) = self.offer.as_mut().filter(|it| it.progress == Progress::Installing) {
            offer.progress = progress;
            if let Some(result) = end {
                answer(offer.file, true, result.err().map(Refusal::Said), out);
            }
        } else if let Some(own) = &mut self.own {
            own.progress = progress;
            if let Some(Err(why)) = end {
                own.refuse(me, Refusal::Said(why));
            }
        }
    }

    /// Notes what another server says of the file.
    pub(crate) fn handle_answer(
        &mut self,
        from: NodeId,
        (file, install): (FileId, bool),
        refusal: Option<Refusal>,
    ) {
        let stage = if install { Stage::Installing } else { Stage::Judging };
        let own = self.own.as_mut().filter(|own| own.file == file && own.stage == stage);
        if let Some(own) = own.filter(|own| own.waiting().contains(from)) {
            own.refusals.extend(refusal.map(|why| (from, why)));
            own.answered.insert(from);
        }
    }

    /// Judges or installs a file that another server offers.
    pub(crate) fn handle_offer(
        &mut self,
        from: NodeId,
        (file, install): (FileId, bool),
        config: &Config,
        out: &mut Effects,
        now: Instant,
    ) {
        let has_own = self.own.as_ref().is_some_and(|own| own.file != file && !own.is_over());
        if has_own && config.outranked.contains(from) {
            return answer(file, install, Some(Refusal::Rival), out);
        }
        let is_ready = |it: Offer| matches!(it.progress, Progress::Good | Progress::Installing);
        if has_own
            || self.offer.is_some_and(|it| it.file != file && is_ready(it) && it.is_recent(now))
        {
            return;
        }
        if !config.has_file {
            return answer(file, install, Some(Refusal::NoFile), out);
        }
        // Offered after a while, it is to be judged anew: what is in its place may have changed.
        let known = self.offer.filter(|it| it.file == file && (install || it.is_recent(now)));
        let progress = known.map_or(Progress::Judging, |known| known.progress);
        let offer = self.offer.insert(Offer { file, progress, heard: now });
        if progress >= if install { Progress::Installed } else { Progress::Good } {
            answer(file, install, None, out);
        } else if !install {
            out.push(Effect::Fetch(file));
        } else if progress == Progress::Good {
            offer.progress = Progress::Installing;
            out.push(Effect::Install);
        }
    }

    /// Goes on with the file that was given to this server.
    pub(crate) fn handle_timeout(&mut self, engine: &Engine, out: &mut Effects, now: Instant) {
        let is_due = self.poll_timeout().is_some_and(|due| now.has_reached(due));
        let Some(own) = self.own.as_mut().filter(|_| is_due) else { return };
        own.due = now + AGAIN;
        if own.stage == Stage::Agreeing {
            own.await_agreement(engine);
        } else {
            own.ask(engine, out, now);
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let own = self.own.as_ref().filter(|own| !own.is_over() && own.stage != Stage::Reading);
        own.map(|own| own.due)
    }
}

fn answer(file: FileId, install: bool, refusal: Option<Refusal>, out: &mut Effects) {
    out.push(Effect::Note(Note::Answer { file, install, refusal }));
}
