//! Starts of processes, with what each is told.

use lifesign_core::auth::{KEY_LEN, Key, KeyId, Keyring};
use lifesign_core::frame::LinkClass;
use lifesign_core::group::{GroupConfig, GroupId, Guard};
use lifesign_core::member::Names;
use lifesign_core::node::{BootId, ClusterId, MemberName, NodeId};
use lifesign_core::time::Duration;
use lifesign_core::witness::WitnessConfig;
use lifesign_node::engine::Unrecorded;
use lifesign_node::first_sweep::FirstSweep;
use lifesign_node::input::Input;
use lifesign_node::sweep::Finding;
use lifesign_node::teardown::{Recorded, RecordedService, Teardown};
use lifesign_node::watchdog::Device;
use lifesign_node::{Node, Start};

use super::dongle::Dongle;
use super::host::{Brain, Hosts, Settings, Site};
use super::server::Process;
use super::setup::Neighbours;
use super::{Arbiter, Server, ServerConfig, World};
use crate::fault::{Keys, Manner};
use crate::seen::Seen;

/// A server that has no node yet.
#[derive(Clone, Debug)]
pub(super) struct Starting {
    /// Until all is stopped that is recorded.
    teardown: Option<Teardown>,
    /// The group whose command of that runs.
    stopping: usize,
    sweep: FirstSweep,
    config: ServerConfig,
    boot: u64,
}

impl World {
    /// Starts the process on `number` with a fresh boot id; service addresses left there are taken
    /// down first, and services swept. On damaged tokens a process does not start.
    ///
    /// # Panics
    /// If the setup is inconsistent.
    pub fn start(&mut self, number: u8) {
        self.start_with(number, |_| {});
    }

    /// Starts the process on `number` like [`start`](Self::start), with other settings than the
    /// rest.
    ///
    /// # Panics
    /// If the settings are inconsistent.
    pub fn start_with(&mut self, number: u8, change: impl FnOnce(&mut ServerConfig)) {
        let Some(host) = self.hosts.get(number) else { return };
        let is_held = self.resets.active.is_some_and(|(held, _)| held == number);
        if is_held || host.disk.torn || host.standstill.is_some() {
            return self.note(format!("{number} cannot start"));
        }
        let boot = self.random.bits();
        self.end(number, crate::seen::End::Killed);
        let Some(place) = self.hosts.find(number) else { return };
        GroupId::all().take(self.setup.groups.into()).for_each(|group| self.release(place, group));
        self.hosts.at(place).paused_until = 0;
        let id = NodeId::new(number % 32).expect("a configured number");
        if id.is_witness() {
            let brain = self.witness_brain(place, id, boot);
            return self.begin(place, brain, boot);
        }
        let (cluster, host) = (self.cluster_of(number), self.hosts.at(place));
        let own = super::Setup { promise_ms: host.settings.promise_ms, ..self.setup.clone() };
        let own = if Hosts::is_own(number) { own } else { self.setup.of_neighbours() };
        let mut config = own.config(id);
        (config.cluster, config.digest) = (cluster, host.settings.digest);
        change(&mut config);
        let config = ServerConfig::new(config).expect("a consistent configuration");
        let sweep = FirstSweep::new(&self.setup.node_config(&config), id, host.disk.reserved);
        let recorded = |(site, group): (&Site, &GroupConfig)| Recorded {
            services: vec![
                RecordedService { is_promotable: own.has_replicas, ..Default::default() };
                site.record.started()
            ],
            leader: group.with.map(GroupId::index),
            is_fenced: own.guard == Guard::Fence,
            start_until: site.record.start_until(),
        };
        let recorded = host.sites.iter().zip(&config.groups).map(recorded).collect();
        let starting =
            Starting { teardown: Some(Teardown::new(recorded)), stopping: 0, sweep, config, boot };
        host.brain = Some(Brain::Sweeping(Box::new(starting)));
        self.continue_start(place, None);
        self.run_tasks(place);
    }

    /// Goes on stopping what is recorded, one command at a time. The last one has shown this.
    fn continue_teardown(
        &mut self,
        place: usize,
        mut starting: Box<Starting>,
        finding: Option<Finding>,
    ) {
        let (host, boot) = (self.hosts.at(place), starting.boot);
        let (number, local) = (host.number, host.clock.read(self.now));
        let Some(teardown) = &mut starting.teardown else { return };
        finding.into_iter().for_each(|finding| teardown.handle(starting.stopping, finding, local));
        if let Some(command) = teardown.poll_command(local) {
            starting.stopping = command.group.index();
            host.brain = Some(Brain::Sweeping(starting));
            return self.run_agent(place, boot, (None, true), command);
        } else if let Some(due) = teardown.poll_timeout() {
            let span = host.clock.when(due) - self.now;
            host.brain = Some(Brain::Sweeping(starting));
            return self.pause_start(place, boot, span.max(1));
        }
        for (group, site) in host.sites.iter_mut().enumerate() {
            if teardown.unstopped(group).is_none() {
                site.record = Default::default();
            }
        }
        if self.setup.guard != Guard::Address && host.sites.iter().any(|it| it.record.started() > 0)
        {
            return self.note(format!("{number} cannot stop what it has started"));
        }
        starting.teardown = None;
        host.brain = Some(Brain::Sweeping(starting));
        self.continue_start(place, None);
    }

    /// Goes on with the first sweep of a server, whose last command has shown this.
    pub(super) fn continue_start(&mut self, place: usize, finding: Option<Finding>) {
        let host = self.hosts.at(place);
        let (number, local) = (host.number, host.clock.read(self.now));
        let Some(Brain::Sweeping(mut starting)) = host.brain.take() else { return };
        if starting.teardown.is_some() {
            return self.continue_teardown(place, starting, finding);
        }
        finding.and_then(|finding| starting.sweep.handle(finding));
        if let Some(command) = starting.sweep.poll_command(local) {
            let boot = starting.boot;
            host.brain = Some(Brain::Sweeping(starting));
            return self.run_agent(place, boot, (None, true), command);
        }
        let Starting { sweep, config, boot, .. } = *starting;
        let Ok(swept) = sweep.finish() else { return self.note(format!("{number} cannot sweep")) };
        let mut start = Start::new(swept);
        start.tested_lines = config.quorum.nodes();
        if self.setup.guard == Guard::Stop {
            self.feed_watchdog(place, None, false);
            start.watchdog = Device::Open;
        }
        let (keys, node_config) = (self.keys_of(number), self.setup.node_config(&config));
        let (cable, earlier) = (self.setup.cable(number, &keys), self.earlier_promises(place));
        let host = self.hosts.at(place);
        let mut engine = Server::new(config, keys, BootId::new(boot), host.disk.reserved, local);
        engine.handle_earlier_promises(earlier, local);
        engine.allow_steady(true);
        // Of a maintenance it knows no more once the machine has started anew.
        if let Some((mut state, life)) = host.disk.decree {
            state.maintenance.take_if(|_| life != host.life);
            engine.handle_saved_admin(state, local);
        }
        if self.setup.has_names {
            let (me, members) = (engine.config().me, engine.member().others());
            engine.set_names(Names::new(name_of(me), members.iter().map(|it| (it, name_of(it)))));
        }
        let mut node = Node::new(Unrecorded::new(engine), node_config, start);
        if !self.setup.without_rehearsal.contains(&number) {
            node.set_tests(self.tests(number), local);
        }
        self.begin(place, Brain::Server(Box::new(Process::new(node, cable))), boot);
    }

    /// Lets a process begin to read and send.
    fn begin(&mut self, place: usize, brain: Brain, boot: u64) {
        let number = self.hosts.at(place).number;
        self.forget_lines(number);
        let host = self.hosts.at(place);
        host.received.iter_mut().for_each(Vec::clear);
        (host.wake, host.brain) = (self.now, Some(brain));
        let promise = host.settings.promise_ms * 1000;
        self.note(format!("{number} starts"));
        if Hosts::is_own(number) {
            self.see(Seen::Started { host: number, boot, promise });
        }
    }

    /// Saves how long a process promises, and returns how long earlier ones may have.
    fn earlier_promises(&mut self, place: usize) -> Duration {
        let host = self.hosts.at(place);
        host.disk.promise = host.disk.promise.max(Duration::from_millis(host.settings.promise_ms));
        host.disk.promise
    }

    fn witness_brain(&mut self, place: usize, id: NodeId, bits: u64) -> Brain {
        let (keys, earlier) = (self.keys_of(id.number()), self.earlier_promises(place));
        let (setup, host) = (&self.setup, self.hosts.at(place));
        let (local, promise_ms) = (host.clock.read(self.now), host.settings.promise_ms);
        if setup.is_dongle(id.number()) {
            let own = super::Setup { promise_ms, ..setup.clone() };
            return Brain::Dongle(Box::new(Dongle::new(&own, id, &mut host.store, bits, local)));
        }
        let config = WitnessConfig {
            cluster: CLUSTER,
            me: id,
            class: LinkClass::Udp,
            longest_promise: Duration::from_millis(promise_ms),
            heartbeat: Duration::from_millis(setup.heartbeat_ms),
            dead: Duration::from_millis(setup.dead_ms),
        };
        let mut witness = Arbiter::new(&config, keys, BootId::new(bits), host.disk.reserved, local);
        witness.handle_earlier_promises(earlier, local);
        witness.allow_steady();
        if self.setup.has_names {
            witness.set_name(name_of(config.me));
        }
        Brain::Witness(Box::new(witness))
    }

    fn cluster_of(&self, number: u8) -> ClusterId {
        let is_other = self.setup.neighbours == Some(Neighbours::OtherCluster);
        if is_other && !Hosts::is_own(number) { OTHER_CLUSTER } else { CLUSTER }
    }

    fn keys_of(&self, number: u8) -> Keyring {
        let is_other = self.setup.neighbours == Some(Neighbours::OtherKey);
        if is_other && !Hosts::is_own(number) {
            return other_keyring();
        }
        keyring_of(self.hosts.get(number).map_or(Keys::Old, |host| host.settings.keys))
    }

    /// Tells of every clock how wrong it is.
    pub(super) fn tell_clocks(&mut self) {
        for number in self.numbers() {
            let error_ppm = self.hosts.get(number).map_or(0, |host| host.clock.error());
            self.see(Seen::Clock { host: number, error_ppm });
        }
    }

    /// Gives the process on `number` other keys, now and at every later start.
    pub(super) fn rekey(&mut self, number: u8, keys: Keys) {
        let Some(host) = self.hosts.get_mut(number) else { return };
        host.settings.keys = keys;
        match &mut host.brain {
            Some(Brain::Server(process)) => {
                process.node.engine_mut().get_mut().set_keyring(keyring_of(keys));
                process.replies.push(Input::KeysRead);
                if let Some(cable) = &mut process.cable {
                    cable.set_keyring(&keyring_of(keys));
                }
            }
            Some(Brain::Witness(witness)) => witness.set_keyring(keyring_of(keys)),
            Some(Brain::Sweeping(_) | Brain::Dongle(_)) | None => {}
        }
    }

    /// Starts a host again with other settings.
    pub(super) fn reconfigure(&mut self, number: u8, digest: u32, promise_ms: u64) {
        if let Some(host) = self.hosts.get_mut(number) {
            host.settings = Settings { digest, promise_ms, ..host.settings };
            self.start(number);
        }
    }

    /// Starts a host again with promises of another length.
    pub(super) fn promise_otherwise(&mut self, number: u8, promise_ms: u64) {
        if let Some(host) = self.hosts.get(number) {
            self.reconfigure(number, host.settings.digest, promise_ms);
        }
    }

    /// Repairs whatever is broken: the network and the lines, clocks and disks, agents and
    /// settings; whoever has died or left starts again, standby is taken back, and so is what the
    /// operator has said last, which takes a while if anything was. Machines that stand still and
    /// processes that are paused go on when it is their time.
    pub fn repair(&mut self) {
        self.calm_down();
        for number in self.numbers() {
            self.repair_host(number);
        }
        self.take_words_back();
        self.healed();
    }

    /// Ends the faults that no server can know of before they strike, or that never settle.
    pub(super) fn calm_down(&mut self) {
        self.heal();
        for place in 0..self.hosts.len() {
            let host = self.hosts.at(place);
            (host.dies, host.stall) = (None, None);
            host.sites
                .iter_mut()
                .for_each(|site| (site.manner, site.flaps) = (Manner::Honest, None));
        }
    }

    fn repair_host(&mut self, number: u8) {
        let settings = Settings::new(&self.setup);
        let Some(host) = self.hosts.get_mut(number) else { return };
        (host.disk.fails_until, host.disk.takes) = (0, 0);
        if host.disk.torn {
            // An operator has removed what is damaged.
            (host.disk.torn, host.disk.reserved) = (false, Default::default());
            host.disk.decree = None;
        }
        let is_changed = host.settings != settings;
        host.settings = settings;
        let assumed = self.assumed_error(number);
        let error = self.hosts.get(number).map_or(0, |host| host.clock.error());
        if error.abs() > assumed {
            self.set_clock_error(number, 0);
        }
        let leaves = self.engine(number).is_some_and(Server::is_leaving);
        if leaves
            || is_changed
            || !self.hosts.get(number).is_some_and(super::host::Host::is_listening)
        {
            self.crash(number);
            self.start(number);
        }
        // Standby is an order, not a fault: it is taken back, of all groups or of one.
        self.order(number, |engine, now| {
            if engine.is_standby() {
                engine.handle_takeover(None, now);
            }
            for group in GroupId::all() {
                if engine.group(group).is_some_and(lifesign_core::engine::Group::is_standby) {
                    engine.handle_takeover(Some(group), now);
                }
            }
        });
    }

    fn assumed_error(&self, number: u8) -> i64 {
        let is_witness = number >= 16;
        i64::from(if is_witness { self.setup.witness_error } else { self.setup.clock_error })
    }
}

/// The cluster that is watched.
pub(super) const CLUSTER: ClusterId = ClusterId(7);
/// Another one.
pub(super) const OTHER_CLUSTER: ClusterId = ClusterId(8);

/// Returns the keys of a step of their rotation.
pub(super) fn keyring_of(keys: Keys) -> Keyring {
    let old = (KeyId(0), Key::new([9; KEY_LEN]));
    let new = (KeyId(1), Key::new([10; KEY_LEN]));
    let made = match keys {
        Keys::Old => Keyring::new(&[old], KeyId(0)),
        Keys::BothOldSigns => Keyring::new(&[old, new], KeyId(0)),
        Keys::BothNewSigns => Keyring::new(&[old, new], KeyId(1)),
        Keys::New => Keyring::new(&[new], KeyId(1)),
    };
    made.expect("keys of which one signs")
}

/// Returns the keys of another cluster under the same number.
pub(super) fn other_keyring() -> Keyring {
    Keyring::new(&[(KeyId(0), Key::new([11; KEY_LEN]))], KeyId(0)).expect("one key that signs")
}

fn name_of(member: NodeId) -> MemberName {
    MemberName::of(member, &member.number().to_string())
}
