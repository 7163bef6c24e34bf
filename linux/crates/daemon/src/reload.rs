//! A reload: the daemon takes up a changed file of settings while it runs.
//!
//! The executor reads the file and judges it as at a start (`loading`). A wrong file changes
//! nothing. Of a good one, [`Agreement`] makes the settings that are in force from then on, and
//! each part goes on with them by its method `take_up`: it compares them by name with what it has,
//! and touches only what differs. What has to wait is shown by the status. What waits for a group
//! to start is taken up once the group is down.

use lifesign_core::change::Version;
use lifesign_core::time::Duration;
use lifesign_host::agreement::{Agreement, Running, Unfit};
use lifesign_host::config::change::{Needs, Waiting};
use lifesign_host::config::hazard::hazards;
use lifesign_host::config::{Config, Group};
use lifesign_host::node_config;
use lifesign_host::process::supervisor;
use lifesign_host::state::recording::Recorded;
use lifesign_node::input::Input;
use lifesign_os::log::Level;

use super::Daemon;
use super::alert::Alert;
use super::jobs::{Job, Work};
use super::loading::read_outcome;
use super::options::Options;
use super::startup::overshoot_of;
use crate::order::{Intent, Order};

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
        let result = read_outcome(said).and_then(|loaded| match self.agreement.numbered(&loaded) {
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
        let numbered = self.agreement.numbered(&self.reload.file);
        self.reload.is_unfit = numbered.is_err() && self.node.engine().has_agreed();
        let file = match numbered {
            Ok(_) if self.node.quorum_disk.needs_restart_for(&self.reload.file) => {
                Err(Waiting { what: "the quorum disk".to_owned(), needs: Needs::Restart })
            }
            Ok(known) => Ok(known),
            Err(unfit) => Err(Waiting { what: unfit.to_string(), needs: Needs::ClusterStop }),
        };
        let (node, promises) = (&mut *self.node.core, &mut self.disk.promises);
        let (everywhere, now) = (&mut self.node.everywhere, self.node.now);
        self.reload.waiting =
            self.agreement.take_up_own(file, everywhere, Running { node, promises, now });
        self.reload.obstacle = self.agreement.obstacle;
        self.adopt();
        if is_new {
            self.tell_taken_up();
        }
    }

    /// Returns the agreement, and what its decisions change.
    pub(super) fn agreeing(&mut self) -> (&mut Agreement, Running<'_, Recorded>) {
        let (node, promises) = (&mut *self.node.core, &mut self.disk.promises);
        (&mut self.agreement, Running { node, promises, now: self.node.now })
    }

    /// Goes on with the settings on which the servers have agreed.
    pub(super) fn take_up_agreed(&mut self, version: Version) {
        if !self.agreement.activate(version, &self.node.core) {
            return;
        }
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
        self.groups.finish_change(&self.node);
        // After the addresses, through which gateways are reached.
        self.groups.take_up_routing(&mut self.node);
        self.look_at_routing();
        // Also for what is only proposed, so that the device is open when that becomes active.
        let proposed = self.agreement.read.as_ref().map(|read| &read.agreed);
        for settings in proposed.into_iter().chain([&self.node.settings]) {
            self.companions.watchdog.open(settings, self.node.id);
        }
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
        self.reload.changed = Some(now);
        let has_gone = self.groups.take_up(&before, &mut self.node);
        self.take_up_links(&before);
        for (id, old) in before.groups().filter(|(_, group)| group.promotable().is_some()) {
            let new = self.node.settings.groups.get(id.index()).and_then(Group::promotable);
            if new != old.promotable() {
                self.node.set_alert(Alert::ReplicaDegraded(id), None);
            }
        }
        let own = self.node.settings.groups.iter().filter(|it| it.prefer.contains(&self.node.id));
        let is_used = |disk: &str| own.clone().flat_map(Group::disks).any(|it| it == disk);
        self.node.journal.end(|alert| matches!(alert, Alert::DiskPath(disk) if !is_used(disk)));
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
        node.everywhere.configure(&node.settings);
        node.handle(Input::Config(config));
        self.name_tests();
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
        overshoot_of(self.groups.addresses.enforcer())
    }
}
