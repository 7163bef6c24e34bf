//! A reload: the daemon takes up a changed file of settings while it runs.
//!
//! The executor reads the file and judges it as at a start (`loading`). A wrong file changes
//! nothing. Of a good one, [`Change`] makes the settings that are in force from then on, and each
//! part goes on with them by its method `take_up`: it compares them by name with what it has, and
//! touches only what differs. What has to wait is shown by the status. What waits for a group to
//! start is taken up once the group is down.

use lifesign_core::change::Version;
use lifesign_core::time::Duration;
use lifesign_host::agreement;
use lifesign_host::agreement::{Known, Loaded, Unfit};
use lifesign_host::config::change::{Change, Circumstances, Needs, Waiting, moves};
use lifesign_host::config::hazard::hazards;
use lifesign_host::config::{Config, Group};
use lifesign_host::process::supervisor;
use lifesign_node::input::Input;
use lifesign_node::reload::Proposal;
use lifesign_os::log::Level;

use super::alert::Alert;
use super::jobs::{Job, Work};
use super::loading::{Intent, Order, read_outcome};
use super::options::Options;
use super::{Daemon, node_config};

impl Daemon {
    /// Has the file of settings read again.
    pub(super) fn read_file(&mut self) {
        let order = self.load_order(self.reload.options.clone(), Intent::Reload);
        if let Err(error) = self.jobs.submit_work(Job::LoadSettings, Work::Order(order)) {
            self.node.handle(Input::FileRead(Err(format!("{error}; reload again"))));
        }
    }

    /// Takes in what the executor says of the file.
    pub(super) fn handle_loaded(&mut self, said: &[u8]) {
        let result = read_outcome(said).and_then(|loaded| match self.numbered(&loaded) {
            Ok(_) | Err(Unfit::NoRoom(_)) => Ok(loaded),
            Err(unfit) => Err(unfit.to_string()),
        });
        let result = result.map(|loaded| self.reload.newer = Some(Box::new(loaded)));
        self.node.handle(Input::FileRead(result));
    }

    /// Returns the order to read a file as this server would at its start.
    pub(super) fn load_order(&self, options: Options, intent: Intent) -> Vec<u8> {
        let options = Options { node: Some(self.node.name()), ..options };
        let (options, overshoot) = (Box::new(options), self.overshoot());
        let settings = &self.agreement.in_force.numbered.settings;
        let running = settings.links.iter().filter_map(|link| settings.spec_of(link, self.node.id));
        Order::Load { options, overshoot, intent, running: running.collect() }.to_bytes()
    }

    /// Returns a file with numbers that follow those in force.
    pub(super) fn numbered(&self, file: &Loaded) -> Result<Known, Unfit> {
        self.agreement.in_force.followed_by(file, (self.node.id, &self.node.name()))
    }

    /// Proposes this server's file with a mark once another server does, or has it in force so.
    pub(super) fn mark_like_others(&mut self) {
        let (engine, Some((digest, false))) = (self.node.engine(), self.agreement.marked) else {
            return;
        };
        let wishes = engine.member().peers.all_settings().filter_map(|(_, told)| told.next);
        if wishes.map(|next| next.digest).chain(engine.missing_settings()).any(|it| it == digest) {
            self.agreement.marked = Some((digest, true));
            self.take_up(false);
        }
    }

    /// Brings into force what can be of the file, which `is_new` if it was just read.
    pub(super) fn take_up(&mut self, is_new: bool) {
        if let Some(newer) = self.reload.newer.take_if(|_| is_new) {
            for text in &newer.advice {
                self.node.journal.log(Level::Warning, format_args!("{text}"));
            }
            self.reload.file = newer;
            self.jobs.abandon(|job| *job == Job::LookUp);
        }
        if self.node.quorum_disk.follow(&self.reload.file) {
            self.configure_node();
        }
        let waiting = match self.numbered(&self.reload.file) {
            Ok(_) if self.node.quorum_disk.needs_restart_for(&self.reload.file) => {
                vec![Waiting { what: "the quorum disk".to_owned(), needs: Needs::Restart }]
            }
            Ok(known) => self.take_up_own(known),
            Err(unfit) => vec![Waiting { what: unfit.to_string(), needs: Needs::ClusterStop }],
        };
        self.node
            .handle(Input::WaitsForGroup(waiting.iter().any(|it| it.needs == Needs::GroupStart)));
        self.reload.waiting = waiting;
        self.adopt();
        if is_new {
            self.tell_taken_up();
        }
    }

    /// Takes this server's own part of its file, proposes the rest, and returns what waits.
    fn take_up_own(&mut self, mut file: Known) -> Vec<Waiting> {
        let marked = file.marked(&[], (self.node.id, &self.node.name()));
        if self.agreement.marked == Some((marked.digest(), true)) {
            file = marked;
        } else {
            self.agreement.marked =
                (marked.digest() != file.digest()).then(|| (marked.digest(), false));
        }
        let (own, moved) = moves::without_moves(&file.agreed, &self.agreement.in_force.agreed);
        let Change { settings, mut waiting } = self.change(&own, Change::new);
        let in_force = &mut self.agreement.in_force;
        in_force.numbered.settings = settings;
        waiting.extend(moved.into_iter().map(|what| Waiting { what, needs: Needs::RestartOfEach }));
        if file.digest() == in_force.digest() {
            (in_force.agreed, in_force.file) = (file.agreed.clone(), file.file.clone());
        }
        self.propose(file, waiting)
    }

    /// Compares settings with those in force on this server, by `compare`.
    fn change(
        &self,
        with: &Config,
        compare: impl Fn(&Config, &Config, &Circumstances<'_>) -> Change,
    ) -> Change {
        let groups = self.node.engine().config().groups.iter();
        let authorities: Vec<Duration> = groups.map(|group| group.authority).collect();
        let here = Circumstances {
            me: self.node.id,
            up: self.node.up(),
            overshoot: self.overshoot(),
            authorities: &authorities,
        };
        compare(&self.agreement.in_force.numbered.settings, with, &here)
    }

    /// Has the servers agree on a file that this one has read, if it says something else than what
    /// is in force. Returns for what the rest of it is `waiting`.
    fn propose(&mut self, file: Known, waiting: Vec<Waiting>) -> Vec<Waiting> {
        let proposal = self.node.core.propose(self.agreement.in_force.compare(&file));
        let Proposal::Offer { epoch, is_outdated, is_other } = proposal else { return waiting };
        if let Err(what) = self.offer(file, Some(epoch)) {
            return vec![Waiting { what, needs: Needs::ClusterStop }];
        }
        let needs = if is_outdated { Needs::Outdated } else { Needs::Agreement };
        let settle = |it: Waiting| Waiting { needs: it.needs.min(needs), ..it };
        let rest = waiting.into_iter().filter(|it| is_other || it.needs < Needs::Agreement);
        rest.map(settle).collect()
    }

    /// Gives the node settings that this server has read first in an `epoch`, or got from another.
    /// Returns whether it has taken them.
    pub(super) fn offer(&mut self, known: Known, epoch: Option<u32>) -> Result<bool, String> {
        let candidate = known.candidate(self.node.id, self.overshoot())?;
        self.disk.promises.raise(known.numbered.settings.timing.longest_promise)?;
        let file = self.agreement.in_force.compare(&known);
        let before = self.agreement.read.replace(known);
        let names = agreement::names(&self.agreement.running(None), self.node.id);
        let result = self.node.core.offer(file, (names, candidate), epoch, self.node.now);
        match result {
            Ok(true) => before.iter().for_each(|before| self.agreement.keep(before)),
            Ok(false) => self.agreement.read = before,
            Err(_) => self.agreement.read = None,
        }
        result.map_err(|_| {
            "the old and the new configuration together have more members or groups than a cluster \
             can have"
                .to_owned()
        })
    }

    /// Returns whether settings give members other numbers than this process does.
    pub(super) fn has_other_numbers(&self, known: &Known) -> bool {
        let (own, other) = (&self.agreement.in_force.numbered.numbers, &known.numbered.numbers);
        let place = other.node(&self.node.name());
        !own.fit(other) || place.is_some_and(|place| place != self.node.id)
    }

    /// Goes on with the settings on which the servers have agreed.
    pub(super) fn take_up_agreed(&mut self, version: Version) {
        let Some(known) = self.agreement.take(version) else { return };
        let Change { settings, .. } = self.change(&known.numbered.settings, Change::agreed);
        self.agreement.in_force = known;
        self.agreement.in_force.numbered.settings = settings;
        self.adopt();
        self.node.decided(format!("the nodes have agreed on configuration #{}", version.epoch));
        self.node.core.engine_mut().set_settings(&self.node.settings);
        // There may be other links.
        self.groups.leave_farewells(&mut self.node);
    }

    /// Has every part go on with the settings that this server runs with by now. Returns whether
    /// every address has gone that had to.
    pub(super) fn adopt(&mut self) -> bool {
        let settings = self.agreement.running(self.node.core.next_settings());
        let has_gone = settings == self.node.settings || self.adopt_settings(settings);
        // After the addresses, through which gateways are reached.
        self.groups.take_up_routing(&mut self.node);
        self.look_at_routing();
        self.alert_hazards();
        has_gone
    }

    /// Has an alert for each service that is not safe in the active configuration.
    fn alert_hazards(&mut self) {
        let first = match self.reload.options.text {
            Some(_) => ", of the file that `lifesign import` prints",
            None => "",
        };
        let hazards = hazards(&self.agreement.in_force.file.settings).into_iter().enumerate();
        let alerts = hazards
            .map(|(at, it)| (Alert::Hazard(at, it.name()), format!("{it}{first}")))
            .collect();
        self.node.replace_alerts(|alert| matches!(alert, Alert::Hazard(..)), alerts);
    }

    fn adopt_settings(&mut self, settings: Config) -> bool {
        let (before, now) = (std::mem::replace(&mut self.node.settings, settings), self.node.now);
        let has_gone = self.groups.take_up(&before, &mut self.node);
        self.take_up_links(&before);
        for (id, old) in before.groups().filter(|(_, group)| group.promotable().is_some()) {
            let new = self.node.settings.groups.get(id.index()).and_then(Group::promotable);
            if new != old.promotable() {
                self.node.set_alert(Alert::ReplicaDegraded(id), None);
            }
        }
        if before.record != self.node.settings.record {
            self.node.core.engine_mut().set_bound(self.node.settings.record);
        }
        self.operators.take_up(&mut self.node);
        self.companions.take_up(&self.node, &self.reload.file.users, &mut self.jobs, now);
        if before.key_file != self.node.settings.key_file {
            self.reload_keys();
        }
        self.configure_node();
        self.groups.ids().iter().for_each(|group| self.tell_equipped(group));
        has_gone
    }

    fn configure_node(&mut self) {
        let (node, has_file) = (&mut self.node, self.reload.options.text.is_none());
        let config =
            node_config::config(&node.settings, node.id, has_file, node.quorum_disk.path());
        node.handle(Input::Config(config));
    }

    fn take_up_links(&mut self, before: &Config) {
        for id in self.reachability.take_up(before, &mut self.node) {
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
        let text = match self.reload.report(&self.node) {
            Some(pending) => pending.sentence(),
            None => format!("{} is active", self.reload.options.file.display()),
        };
        self.node.decided(text);
    }

    pub(super) fn overshoot(&self) -> Duration {
        Duration::from_micros(self.groups.addresses.enforcer().overshoot_us())
    }
}
