//! One cluster of a quorum server.

use std::collections::BTreeMap;

use lifesign_core::change::Record;
use lifesign_core::floor::Revision;
use lifesign_core::frame::{LinkClass, peek};
use lifesign_core::group::Token;
use lifesign_core::member::Rejected;
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::peer::{Accepted, Stale};
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::{Witness, WitnessConfig};
use lifesign_host::config::key;
use lifesign_host::config::numbers::member_name;
use lifesign_host::config::safety::cluster_id;
use lifesign_host::config::witness::{NO_LIMIT, WitnessSettings, WitnessedCluster};
use lifesign_host::process::executor::Executor;
use lifesign_host::process::executor::message::Request;
use lifesign_host::state::active_config::{Agreed, AgreedFile, Memory};
use lifesign_host::state::floors::FloorFiles;
use lifesign_host::state::promises::{LongestPromise, LongestPromiseExt};
use lifesign_host::state::tokens::Reservation;

use super::events::Announced;
use super::paths::{Endpoint, Paths};
use super::{RETRY, WitnessError, refused};

/// The kinds of files that the executor writes for a cluster.
const TOKENS: u32 = 0;
const PROMISES: u32 = 1;
const AGREEMENT: u32 = 2;
const FLOORS: u32 = 3;
const KINDS: u32 = 4;

/// One cluster of a quorum server.
pub(super) struct ServedCluster {
    pub(super) settings: WitnessedCluster,
    pub(super) witness: Witness,
    reservation: Reservation,
    promises: LongestPromise,
    agreed: AgreedFile,
    floors: FloorFiles,
    /// The place in the settings, by which the executor's answers are told apart.
    place: u32,
    /// The token that is being saved, and the time of the next attempt if that failed.
    reserving: Option<(Token, Option<Instant>)>,
    /// The same of what was agreed on the settings.
    agreeing: Option<(Record, Option<Instant>)>,
    /// The same of the length of promises.
    lengthening: Option<(Duration, Option<Instant>)>,
    /// The same of the floors.
    raising: Option<(Revision, Option<Instant>)>,
    pub(super) announced: Announced,
    /// The addresses of each node.
    pub(super) paths: BTreeMap<NodeId, Paths>,
}

impl ServedCluster {
    pub(super) fn new(
        settings: &WitnessSettings,
        (cluster, place): (&WitnessedCluster, u32),
        now: Instant,
    ) -> Result<Self, WitnessError> {
        let keys = key::read_text(&cluster.key_file).map_err(refused)?;
        let keyring = key::of_witness(cluster, &keys).map_err(refused)?;
        let name = format!("witness-{}", cluster.name);
        let reservation = Reservation::new(&settings.state_dir, &name);
        let reserved = reservation.load().map_err(refused)?;
        let limit = Some(settings.longest_promise).filter(|limit| *limit != NO_LIMIT);
        // With an empty disk, a limit is all that is known of earlier promises.
        let longest = limit.filter(|_| reserved == Token(0)).unwrap_or_default();
        let promises = LongestPromise::open(&settings.state_dir, &name, reserved, longest);
        let promises = promises.map_err(refused)?;
        let bits =
            getrandom::u64().map_err(|error| refused(format!("get a random boot id: {error}")))?;
        let config = WitnessConfig {
            cluster: cluster_id(&cluster.name),
            me: cluster.witness,
            class: LinkClass::Udp,
            longest_promise: settings.longest_promise,
            heartbeat: cluster.heartbeat,
            dead: cluster.dead,
        };
        let mut witness = Witness::new(&config, keyring, BootId::new(bits), reserved, now);
        witness.allow_steady();
        let agreed = AgreedFile::new(&settings.state_dir, &name);
        match agreed.recall(reserved).map_err(refused)? {
            Memory::Agreed(agreed) => witness.handle_saved_settings(agreed.record, now),
            Memory::Empty => witness.handle_empty_disk(),
            Memory::Unagreed => {}
        }
        witness.learn_from_cluster(limit, promises.earlier());
        witness.set_name(member_name(cluster.witness, ""));
        let floors = FloorFiles::new(&settings.state_dir, &name);
        witness.keep_floors(floors.load().map_err(refused)?);
        Ok(Self {
            settings: cluster.clone(),
            witness,
            reservation,
            promises,
            agreed,
            floors,
            place,
            reserving: None,
            agreeing: None,
            lengthening: None,
            raising: None,
            paths: BTreeMap::new(),
            announced: Announced::default(),
        })
    }

    /// Takes in a frame, and returns whether it proves that this machine was set back.
    pub(super) fn handle_frame(&mut self, bytes: &[u8], endpoint: Endpoint, now: Instant) -> bool {
        let known = self.sender(bytes).and_then(|sender| self.paths.get(&sender)).cloned();
        let mut paths = known.unwrap_or_default();
        let (link, may_open) = paths.link(endpoint, self.witness.member().peers.dead(), now);
        let heard = self.witness.handle_frame(link, bytes, now);
        let sender = self.sender(bytes);
        let is_taken = match (heard, sender) {
            (Ok(heard), _) => may_open || heard.accepted != Accepted::Copy,
            (Err(Rejected::Stale(Stale::NotFresh)), Some(sender)) => {
                self.witness.member().peers.session(sender).is_none()
            }
            (Err(_), _) => false,
        };
        if let Some(sender) = sender.filter(|_| is_taken) {
            paths.note(link, endpoint, now);
            self.paths.insert(sender, paths);
        } else if let Err(Rejected::Stale(_)) = heard
            && let Some(paths) = sender.and_then(|sender| self.paths.get_mut(&sender))
        {
            paths.note_repeated(link, endpoint);
        }
        heard == Err(Rejected::SetBack)
    }

    /// Returns which server has sent a frame. One that was heard before has a number here, whatever
    /// it calls itself by.
    fn sender(&self, bytes: &[u8]) -> Option<NodeId> {
        let header = peek(bytes).ok()?;
        Some(self.witness.member().peers.by_start(header.boot).unwrap_or(header.sender))
    }

    /// Returns the addresses to which answers to `node` are sent.
    pub(super) fn endpoints(&self, node: NodeId, now: Instant) -> impl Iterator<Item = Endpoint> {
        let paths = self.paths.get(&node).into_iter();
        paths.flat_map(move |paths| paths.live(self.witness.member().peers.dead(), now))
    }

    /// Has saved what a later start must know.
    pub(super) fn save(&mut self, executor: &mut Executor, now: Instant) {
        self.reserve(executor, now);
        self.save_agreement(executor, now);
        self.save_floors(executor, now);
        self.lengthening.take_if(|(_, due)| due.is_some_and(|due| now.has_reached(due)));
        if self.lengthening.is_none()
            && let Some(longest) = self.witness.poll_longest()
        {
            let ((path, contents), id) = (self.promises.file(longest), self.job(PROMISES));
            let is_taken = executor.submit(&Request::Persist { id, path, contents }).is_ok();
            self.lengthening = Some((longest, (!is_taken).then_some(now + RETRY)));
        }
    }

    /// Handles that the executor has ended the job `id`, if it is one of this cluster. Returns what
    /// to tell people of a failure.
    pub(super) fn handle_saved(
        &mut self,
        id: u32,
        failure: Option<String>,
        now: Instant,
    ) -> Option<String> {
        if id == self.job(PROMISES) {
            let (longest, _) = self.lengthening.take()?;
            let Some(reason) = failure else {
                self.witness.handle_saved_longest(longest, now);
                return None;
            };
            self.lengthening = Some((longest, Some(now + RETRY.times(10))));
            return Some(format!("cannot save that promises last {longest}: {reason}"));
        }
        if id == self.job(FLOORS) {
            let (revision, _) = self.raising.take()?;
            let Some(reason) = failure else {
                self.witness.handle_saved_floors(revision, now);
                return None;
            };
            self.raising = Some((revision, Some(now + RETRY)));
            return Some(format!(
                "the record of stale replicas (floors) cannot be saved, so replicas get no vote: \
                 {reason}"
            ));
        }
        if id == self.job(AGREEMENT) {
            let (record, _) = self.agreeing.take()?;
            let Some(reason) = failure else {
                self.witness.handle_saved_record(record, now);
                return None;
            };
            self.agreeing = Some((record, Some(now + RETRY)));
            return Some(format!("a configuration change cannot be saved, so it waits: {reason}"));
        }
        let (token, _) = self.reserving.filter(|_| id == self.job(TOKENS))?;
        let Some(reason) = failure else {
            self.reserving = None;
            self.witness.handle_reserved(token, now);
            return None;
        };
        self.reserving = Some((token, Some(now + RETRY)));
        Some(format!("tokens cannot be saved, so new claims get no promise: {reason}"))
    }

    const fn job(&self, kind: u32) -> u32 {
        self.place * KINDS + kind
    }

    /// Returns the place in the settings of the cluster that has asked for the job `id`.
    pub(super) const fn place_of_job(id: u32) -> usize {
        (id / KINDS) as usize
    }

    fn reserve(&mut self, executor: &mut Executor, now: Instant) {
        let again = self.reserving.filter(|(_, due)| due.is_some_and(|due| now.has_reached(due)));
        let token = match self.witness.poll_reserve() {
            Some(token) => Some(token),
            None => again.map(|(token, _)| token),
        };
        let Some(token) = token else { return };
        let (path, contents) = self.reservation.file(token);
        let id = self.job(TOKENS);
        let is_taken = executor.submit(&Request::Persist { id, path, contents }).is_ok();
        self.reserving = Some((token, if is_taken { None } else { Some(now + RETRY) }));
    }

    /// Has saved what was agreed on the settings, one record after the other.
    fn save_agreement(&mut self, executor: &mut Executor, now: Instant) {
        let is_due = |due: Option<Instant>| due.is_some_and(|due| now.has_reached(due));
        let record = match self.agreeing {
            None => self.witness.poll_record(),
            // A later record says more than one that could not be saved.
            Some((record, due)) if is_due(due) => {
                Some(self.witness.poll_record().unwrap_or(record))
            }
            Some(_) => None,
        };
        let Some(record) = record else { return };
        let (path, contents) = self.agreed.file(&Agreed { record, ..Agreed::default() });
        let id = self.job(AGREEMENT);
        let is_taken = executor.submit(&Request::Persist { id, path, contents }).is_ok();
        self.agreeing = Some((record, if is_taken { None } else { Some(now + RETRY) }));
    }

    fn save_floors(&mut self, executor: &mut Executor, now: Instant) {
        self.raising.take_if(|(_, due)| due.is_some_and(|due| now.has_reached(due)));
        let floors = self.witness.member().floors();
        let Some(revision) = floors.unsaved().filter(|_| self.raising.is_none()) else { return };
        let ((path, contents), id) = (self.floors.file(floors.all()), self.job(FLOORS));
        let is_taken = executor.submit(&Request::Persist { id, path, contents }).is_ok();
        self.raising = Some((revision, (!is_taken).then_some(now + RETRY)));
    }

    pub(super) fn due(&self) -> Instant {
        let retries =
            [self.reserving.and_then(|(_, due)| due), self.agreeing.and_then(|(_, due)| due)];
        let retry = retries.into_iter().flatten().min();
        retry.into_iter().fold(self.witness.poll_timeout(), Instant::min)
    }
}
