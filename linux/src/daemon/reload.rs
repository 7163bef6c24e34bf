//! A reload: the daemon takes up a changed file of settings while it runs.
//!
//! The executor reads the file and judges it as at a start (`loading`). A wrong file changes
//! nothing. Of a good one, [`Change`] makes the settings that are in force from then on, and each
//! part goes on with them by its method `take_up`: it compares them by name with what it has, and
//! touches only what differs. What has to wait is shown by the status. What waits for a group to
//! start is taken up once the group is down.

use std::path::PathBuf;

use lifesign_core::change::{Record, Version};
use lifesign_core::time::{Duration, Instant};

use super::agreement::Known;
use super::companions::clients::Users;
use super::jobs::Job;
use super::keys::KeyReload;
use super::loading::{Loaded, Order, read_outcome};
use super::startup::Options;
use super::{Daemon, agreement, startup};
use crate::control::report::{PendingReport, PendingSettingReport};
use crate::process::executor::message::Request;
use crate::process::supervisor;
use crate::settings::Settings;
use crate::settings::change::{Change, Circumstances, Needs, Waiting, needs_stop};
use crate::system::log::Level;

/// How the alert on a wrong file begins.
const WRONG: &str = "the old settings stay in force: ";
/// How the alert begins that this server lacks the settings in force.
const UNKNOWN: &str = "the servers have agreed on other settings";

/// Why a daemon ends that cannot go on: a frame would say that it has given up an address.
pub(super) const NOT_LOST: &str = "an address that other settings take from this server cannot be \
                                   taken down";
/// Why a daemon ends that is to be started again at once.
const OTHER_NUMBERS: &str = "the servers name each other by other numbers than this one: it starts \
                             anew";

const OTHER_ADAPTERS: &str = "the settings in force have other networks, MAC addresses or \
                              watchdogs: this server starts anew";

/// What is known of the file of settings since the last reload.
#[derive(Debug)]
pub(super) struct Reload {
    pub(super) options: Options,
    pub(super) keys: KeyReload,
    /// What the executor has said of the file so far.
    said: Vec<u8>,
    /// Another reload was asked for while the file was being read.
    is_to_repeat: bool,
    /// The file, which the next settings on which the servers agree are compared with.
    file: Option<Box<Loaded>>,
    /// What is not in force.
    waiting: Vec<Waiting>,
    /// Why the daemon ends to be started again.
    pub(super) starts_anew: Option<&'static str>,
}

impl Reload {
    /// Begins with the file that the `options` name.
    pub(super) fn new(options: Options, file: Loaded) -> Self {
        Self {
            options,
            keys: KeyReload::default(),
            said: Vec::new(),
            is_to_repeat: false,
            file: Some(Box::new(file)),
            waiting: Vec::new(),
            starts_anew: None,
        }
    }

    /// Returns the settings of the file that was read last.
    pub(super) fn file_settings(&self) -> Option<&Settings> {
        self.file.as_ref().map(|file| &file.settings)
    }

    /// Returns whether anything waits for a group to start.
    fn waits_for_group(&self) -> bool {
        self.waiting.iter().any(|waiting| waiting.needs == Needs::GroupStart)
    }

    /// Returns what the status says of settings that are not in force, if there are any.
    pub(super) fn report(&self) -> Option<PendingReport> {
        let needs = self.waiting.iter().map(|waiting| waiting.needs).max()?;
        let setting = |waiting: &Waiting| PendingSettingReport {
            what: waiting.what.clone(),
            needs: waiting.needs.word().to_owned(),
        };
        Some(PendingReport {
            file: self.options.file.display().to_string(),
            settings: self.waiting.iter().map(setting).collect(),
            remedy: needs.to_string(),
        })
    }
}

impl Daemon {
    /// Has the file of settings read again.
    pub(super) fn reload_settings(&mut self) {
        // Settings that were made of other files come with the command line.
        if self.reload.options.text.is_some() || self.node.engine.is_leaving() {
            return self.companions.manager.handle_reloaded();
        }
        if self.jobs.find(|job| *job == Job::LoadSettings).is_some() {
            self.reload.is_to_repeat = true;
            return;
        }
        let order = self.load_order(self.reload.options.clone(), None);
        let sent = self.jobs.submit(Job::LoadSettings, |id| Request::Work { id, order });
        if let Err(error) = sent {
            self.node.alert(format!("{WRONG}{error}; reload again"));
            self.companions.manager.handle_reloaded();
        }
    }

    /// Takes in what the executor says of the file, part by part.
    pub(super) fn handle_loaded(&mut self, part: &[u8], is_last: bool, now: Instant) {
        self.reload.said.extend_from_slice(part);
        if !is_last {
            return;
        }
        let said = std::mem::take(&mut self.reload.said);
        if std::mem::take(&mut self.reload.is_to_repeat) {
            return self.reload_settings();
        }
        match read_outcome(&said) {
            Err(why) => self.node.replace_alerts(WRONG, vec![format!("{WRONG}{why}")]),
            Ok(None) => {}
            Ok(Some(loaded)) => {
                self.node.end_alerts(WRONG);
                for text in &loaded.advice {
                    self.node.journal.log(Level::Warning, format_args!("{text}"));
                }
                self.reload.file = Some(Box::new(loaded));
                self.take_up(now);
                self.tell_taken_up();
            }
        }
        self.companions.manager.handle_reloaded();
    }

    /// Returns the order to read a file as this server would at its start, and to write it `beside`
    /// another one if it is good.
    pub(super) fn load_order(&self, options: Options, beside: Option<PathBuf>) -> Vec<u8> {
        let options = Options { node: Some(self.node.name()), ..options };
        let (options, overshoot) = (Box::new(options), self.overshoot());
        let order = Order::Load { options, overshoot, beside };
        order.to_bytes()
    }

    /// Takes up what has waited until a group is down.
    pub(super) fn take_up_waiting(&mut self, now: Instant) {
        if self.reload.waits_for_group() {
            self.take_up(now);
        }
    }

    /// Brings into force what can be of the file.
    pub(super) fn take_up(&mut self, now: Instant) {
        let Some(file) = self.reload.file.take() else { return };
        let name = self.node.name();
        match self.agreement.numbered(&file, (self.node.id, &name)) {
            Ok(known) => {
                let Change { settings, mut waiting } =
                    self.change(&known.numbered.settings, Change::new);
                self.agreement.in_force.numbered.settings = settings;
                for group in self.agreement.in_force.routing.take_own_part(&known.routing) {
                    let what = format!("group {group}: routes or rules");
                    waiting.push(Waiting { what, needs: Needs::RestartOfEach });
                }
                self.reload.waiting = self.propose(known, waiting, now);
            }
            Err(what) => {
                self.reload.waiting = vec![Waiting { what, needs: Needs::ClusterStop }];
            }
        }
        self.adopt(&file.users, now);
        self.reload.file = Some(file);
    }

    /// Compares settings with those in force on this server, by `compare`.
    fn change(
        &self,
        with: &Settings,
        compare: impl Fn(&Settings, &Settings, &Circumstances<'_>) -> Change,
    ) -> Change {
        let groups = self.node.engine.config().groups.iter();
        let authorities: Vec<Duration> = groups.map(|group| group.authority).collect();
        let here = Circumstances {
            me: self.node.id,
            up: self.groups.here().up,
            overshoot: self.overshoot(),
            authorities: &authorities,
        };
        compare(&self.agreement.in_force.numbered.settings, with, &here)
    }

    /// Has the servers agree on a file that this one has read, if it says something else than what
    /// is in force. Returns for what the rest of it is `waiting`.
    fn propose(&mut self, file: Known, waiting: Vec<Waiting>, now: Instant) -> Vec<Waiting> {
        let (engine, in_force) = (&self.node.engine, &self.agreement.in_force);
        let epoch = engine.settings_in_force().0.epoch;
        let read = file.numbered.plain;
        let is_other = file.numbered.digest != engine.config().digest;
        if !is_other && self.agreement.read.is_none() {
            self.agreement.note_read(read, epoch);
            return waiting;
        }
        let is_running = !self.groups.here().up.is_empty();
        let (old, new) = (&in_force.numbered.settings, &file.numbered.settings);
        let is_tied = needs_stop(old, new).is_some();
        // Servers of two names do not hear each other, and could not agree to the end.
        let is_possible = old.cluster == new.cluster
            && engine.member().can_change(now)
            && !(is_running && is_tied);
        if is_other && !is_possible {
            return waiting;
        }
        let before = self.agreement.note_read(read, epoch);
        let needs = if before < epoch { Needs::Outdated } else { Needs::Agreement };
        if let Err(what) = self.tell_read(file, Some(before), now) {
            return vec![Waiting { what, needs: Needs::ClusterStop }];
        }
        let settle = |it: Waiting| Waiting { needs: it.needs.min(needs), ..it };
        let rest = waiting.into_iter().filter(|it| is_other || it.needs < Needs::Agreement);
        rest.map(settle).collect()
    }

    /// Gives the engine settings that this server has read, or got from another one.
    pub(super) fn tell_read(
        &mut self,
        file: Known,
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), String> {
        let candidate = file.candidate(self.node.id, self.overshoot())?;
        let longest = file.numbered.settings.timing.longest_promise;
        self.agreement.read = Some(file);
        let names = agreement::names(&self.agreement.running(), self.node.id);
        self.tokens.raise_promises(longest)?;
        let result = self.node.engine.handle_settings(names, candidate, before, now);
        result.map_err(|_| {
            self.agreement.read = None;
            "the old and the new settings together have more members or groups than a cluster can \
             have"
                .to_owned()
        })
    }

    /// Returns whether settings give members other numbers than this process does.
    pub(super) fn has_other_numbers(&self, known: &Known) -> bool {
        let (own, other) = (&self.agreement.in_force.numbered.numbers, &known.numbered.numbers);
        let place = other.node(&self.node.name());
        !own.fit(other) || place.is_some_and(|place| place != self.node.id)
    }

    /// Leaves in good order, to be started again with settings that this process cannot go on with.
    pub(super) fn start_anew_with(&mut self, known: Known, now: Instant) {
        if self.reload.starts_anew.is_some() {
            return;
        }
        let version = self.node.engine.settings_in_force().0;
        self.agreement.read = Some(known);
        self.agreement.save(Record { version, accepted: None }, &mut self.jobs, now);
        self.reload.starts_anew = Some(OTHER_NUMBERS);
        self.node.decided(OTHER_NUMBERS.to_owned());
        self.begin_to_leave(now);
    }

    /// Goes on with the settings on which the servers have agreed.
    pub(super) fn take_up_agreed(&mut self, version: Version, now: Instant) {
        if !self.node.engine.settings_in_force().1 {
            let digest = u32::from_le_bytes(version.digest);
            return self.node.alert(format!(
                "{UNKNOWN} ({digest:08x}), which this one does not have yet: it votes, and holds \
                 nothing"
            ));
        }
        self.node.end_alerts(UNKNOWN);
        let Some(known) = self.agreement.take(version) else { return };
        let before = &self.agreement.in_force.numbered.settings;
        if needs_stop(before, &known.numbered.settings).is_some() {
            // Nothing is up anywhere, or this server has lost it.
            self.reload.starts_anew = Some(OTHER_ADAPTERS);
            self.node.decided(OTHER_ADAPTERS.to_owned());
            self.begin_to_leave(now);
        }
        let Change { settings, waiting } = self.change(&known.numbered.settings, Change::agreed);
        self.agreement.in_force = known;
        self.agreement.in_force.numbered.settings = settings;
        self.agreement.set_next(None);
        self.reload.waiting = waiting;
        let users = self.reload.file.as_ref().map(|file| file.users.clone()).unwrap_or_default();
        self.adopt(&users, now);
        self.node.decided(format!("the servers have agreed on settings #{}", version.epoch));
        // The rest of the file, or another one, may wait for less now.
        self.take_up(now);
        self.node.engine.set_settings(&self.node.settings);
        // There may be other links.
        startup::leave_farewells(&self.node.engine, &mut self.groups.supervisor);
    }

    /// Gives up the addresses that a change takes from groups here, before a frame says that this
    /// server counts the votes of the next settings. Returns whether that was possible.
    pub(super) fn give_up_lost_addresses(&mut self, now: Instant) -> bool {
        let next = |daemon: &Self| daemon.node.engine.member().change.next();
        let mut has_gone = true;
        while self.agreement.set_next(next(self).map(|next| next.digest)) {
            let users = self.reload.file.as_ref().map(|file| file.users.clone());
            has_gone &= self.adopt(&users.unwrap_or_default(), now);
        }
        has_gone
    }

    /// Has every part go on with the settings that this server runs with by now. Returns whether
    /// every address has gone that had to.
    fn adopt(&mut self, users: &Users, now: Instant) -> bool {
        let has_gone = self.adopt_settings(users, now);
        // After the addresses, through which gateways are reached.
        self.groups.take_up_routing(&self.agreement.in_force.routing, &self.node, now);
        self.look_at_routing(now);
        has_gone
    }

    fn adopt_settings(&mut self, users: &Users, now: Instant) -> bool {
        let settings = self.agreement.running();
        if settings == self.node.settings {
            return true;
        }
        let before = std::mem::replace(&mut self.node.settings, settings);
        let has_gone = self.groups.take_up(&before, &mut self.node, now);
        self.take_up_links(&before, now);
        self.fencing.take_up(&before, &mut self.node);
        if before.record != self.node.settings.record {
            self.node.engine.set_bound(self.node.settings.record);
        }
        self.operators.take_up(&mut self.node);
        self.companions.take_up(&self.node, users, &mut self.jobs, now);
        if before.key_file != self.node.settings.key_file {
            self.reload_keys();
        }
        self.take_up_fitness(now);
        has_gone
    }

    fn take_up_links(&mut self, before: &Settings, now: Instant) {
        for id in self.reachability.take_up(before, &mut self.node, now) {
            let (settings, at) = (&self.node.settings, id.index());
            if let Some((open, link)) = self.reachability.links.get(at).zip(settings.links.get(at))
            {
                self.wake_ups.watch_link(at, open);
                let way = supervisor::way(link, settings, self.node.id);
                self.groups.supervisor.set_way(id, way);
            }
        }
    }

    /// Says what has become of the file.
    fn tell_taken_up(&mut self) {
        let text = match self.reload.report() {
            Some(pending) => pending.sentence(),
            None => format!("{} is in force", self.reload.options.file.display()),
        };
        self.node.decided(text);
    }

    fn overshoot(&self) -> Duration {
        Duration::from_micros(self.groups.addresses.enforcer().overshoot_us())
    }
}
