//! Starts of processes, with what each is told.

use std::sync::Arc;

use lifesign_core::auth::{KEY_LEN, Key, KeyId, Keyring};
use lifesign_core::engine::Condition;
use lifesign_core::group::GroupId;
use lifesign_core::member::Names;
use lifesign_core::node::{BootId, ClusterId, MemberName, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::{Agreement, Outset, Unfit};
use lifesign_host::config::Config;
use lifesign_host::process::leftovers;
use lifesign_host::process::sweeps::{Order, Sweeps};
use lifesign_host::process::teardown::stops::Stops;
use lifesign_host::process::watchdog::feeder::decisions;
use lifesign_host::state::promises::{LongestPromise, LongestPromiseExt};
use lifesign_node::engine::Unrecorded;
use lifesign_node::first_sweep::Swept;
use lifesign_node::input::Input;
use lifesign_node::watchdog::Device;
use lifesign_node::witness_keys::derived_id;
use lifesign_node::{Node, Start};

use super::dongle::Dongle;
use super::executor::{Client, Executor, Reply, Request};
use super::feeder::Feeder;
use super::file::{File, Text, Timing, member_name};
use super::host::{Brain, Files, Host, Hosts, Settings};
use super::reload::Reload;
use super::server::Process;
use super::setup::Neighbours;
use super::supervisor::Supervisor;
use super::{Daemon, Server, ServerConfig, World};
use crate::fault::{Keys, Manner};
use crate::seen::Seen;

/// A server that has no node yet.
#[derive(Clone, Debug)]
pub(super) struct Starting {
    stage: Stage,
    file: Arc<Text>,
    /// There is none unless the servers agree on their configuration.
    outset: Option<Outset>,
    settings: Arc<Config>,
    config: ServerConfig,
    boot: u64,
    has_feeder: bool,
}

#[derive(Clone, Debug)]
enum Stage {
    /// It stops what is recorded.
    Stopping(Stops),
    Sweeping(Sweeps),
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
        let name = host.name % 32;
        let is_listed = host.files.iter().all(|files| files.own.file.servers.contains(&name));
        if !is_listed || !self.is_in_use(number) {
            return;
        } else if is_held || host.disk.torn || host.standstill.is_some() {
            return self.note(format!("{number} cannot start"));
        }
        let boot = self.random.bits();
        self.end(number, crate::seen::End::Killed);
        let Some(place) = self.hosts.find(number) else { return };
        self.release_all(place);
        (self.hosts.at(place).paused_until, self.hosts.at(place).reach) = (0, None);
        if let Some(witness) = NodeId::new(name).filter(|id| id.is_witness()) {
            let brain = self.witness_brain(place, witness, boot);
            return self.begin(place, brain, boot);
        }
        self.start_server(place, boot, change);
    }

    /// Returns whether a server has saved no meeting, though the other has or is about to.
    fn has_lost_meeting(&self, number: u8, id: NodeId) -> bool {
        let has_saved = |host: &Host| host.record().is_some();
        let has_met = |daemon: &Daemon| daemon.engine().condition(id) != Condition::Unmet;
        !self.hosts.get(number).is_some_and(has_saved)
            && (self.servers().any(has_saved) || self.daemons().any(has_met))
    }

    fn start_server(&mut self, place: usize, boot: u64, change: impl FnOnce(&mut ServerConfig)) {
        let (number, name) =
            (self.hosts.at(place).number, member_name(self.hosts.at(place).name % 32));
        let file = self.file_at_start(number);
        let listed = file.loaded.settings.node(&name).expect("a file that lists it");
        let parse = |source: &str| Ok::<_, Unfit>(self.text_with(source).loaded.clone());
        let agrees = self.setup.has_agreement && Hosts::is_own(number);
        let memory = self.hosts.get(number).and_then(|host| host.files.as_ref()).filter(|_| agrees);
        let outset = memory
            .map(|files| Outset::new(&file.loaded, (listed, &name), files.memory.clone(), parse));
        let may_start = |outset: &Option<Outset>| outset.iter().all(|own| own.refusal.is_none());
        let Some(outset) = outset.transpose().ok().filter(may_start) else {
            return self.note(format!("{number} does not start with its file"));
        };
        if self.setup.has_quorum_disk && number < 2 && self.has_lost_meeting(number, listed) {
            self.see(Seen::MeetingLost { host: number });
        }
        let id = outset.as_ref().map_or(listed, |outset| outset.me);
        let settings =
            outset.as_ref().map_or_else(|| file.loaded.settings.clone(), Outset::running);
        let host = self.hosts.at(place);
        let mut config = match &outset {
            Some(outset) => {
                outset.in_force.numbered.config(id, Duration::ZERO).expect("a safe file")
            }
            None => {
                let config = settings.engine_config(id, Duration::ZERO).expect("a safe file");
                ServerConfig { digest: host.settings.digest, ..config }
            }
        };
        config.timing.dispute = host.quirks.dispute.unwrap_or(config.timing.dispute);
        let authority = self.setup.authority_ms.map(Duration::from_millis);
        config
            .groups
            .iter_mut()
            .for_each(|group| group.authority = authority.unwrap_or(group.authority));
        change(&mut config);
        (host.executor, host.supervisor) = (Some(Executor::default()), Some(Supervisor::new()));
        (host.feeder, host.replies) =
            (decisions::plan(&settings, id).map(Feeder::new), Default::default());
        let recorded = leftovers::to_stop(host.record.clone(), &settings);
        host.brain = Some(Brain::Starting(Box::new(Starting {
            stage: Stage::Stopping(Stops::new(recorded, &name)),
            file,
            outset,
            settings: Arc::new(settings),
            config: ServerConfig::new(config).expect("a consistent configuration"),
            boot,
            has_feeder: host.feeder.is_some(),
        })));
        host.wake_machine(self.now);
        self.run_machine(place);
    }

    /// Gives each server the file with which it is installed.
    pub(super) fn install_files(&mut self) {
        for place in 0..self.hosts.len() {
            let number = self.hosts.at(place).number;
            if !(16..32).contains(&number) {
                let own = self.first_file(number, self.setup.promise_ms);
                self.hosts.at(place).files = Some(Files::new(own));
            }
        }
    }

    fn first_file(&mut self, number: u8, promise_ms: u64) -> Arc<Text> {
        let loaded = if Hosts::is_own(number) {
            let file = File::new(&self.setup, number);
            self.load(File { timing: Timing { promise_ms, ..file.timing }, ..file })
        } else {
            let setup = self.setup.of_neighbours();
            let is_other = setup.neighbours == Some(Neighbours::OtherCluster);
            let file = File::new(&setup, number);
            File { cluster: if is_other { "other" } else { file.cluster }, ..file }
                .load(&setup)
                .map(Arc::new)
        };
        loaded.unwrap_or_else(|why| panic!("{why}"))
    }

    /// Returns the file that a server reads at its start. Without agreement, a fault can give it
    /// other promises.
    fn file_at_start(&mut self, number: u8) -> Arc<Text> {
        let host = self.hosts.get(number).expect("a server");
        let (promise_ms, file) =
            (host.settings.promise_ms, &host.files.as_ref().expect("a server").own);
        if self.setup.has_agreement || promise_ms == file.file.timing.promise_ms {
            Arc::clone(file)
        } else {
            self.first_file(number, promise_ms)
        }
    }

    /// Lets a server go on that asks and stops its services, before its first frame.
    pub(super) fn run_starting(&mut self, place: usize) {
        let host = self.hosts.at(place);
        let is_starting = |brain: &mut Brain| matches!(brain, Brain::Starting(_));
        let Some(Brain::Starting(mut starting)) = host.brain.take_if(is_starting) else { return };
        let (number, paused_until, reserved) = (host.number, host.paused_until, host.disk.reserved);
        let (settings, me) = (Arc::clone(&starting.settings), starting.config.me);
        let mut is_refused = false;
        match &mut starting.stage {
            _ if self.now < paused_until => host.wake_machine(paused_until),
            Stage::Stopping(stops) => {
                if self.go_on_stopping(place, Client::Daemon, stops) {
                    let left = leftovers::judge(&stops.unstopped(), &settings).ok();
                    let config = self.node_config(number, &settings, me);
                    is_refused = left.is_none();
                    starting.stage = Stage::Sweeping(Sweeps::new(
                        &config,
                        me,
                        reserved,
                        &left.unwrap_or_default(),
                    ));
                    self.hosts.at(place).wake_machine(self.now);
                }
            }
            Stage::Sweeping(sweeps) => {
                if self.go_on_sweeping(place, sweeps, &settings) {
                    match sweeps.clone().finish() {
                        Ok(swept) => return self.make_daemon(place, *starting, swept),
                        Err(_) => is_refused = true,
                    }
                }
            }
        }
        self.hosts.at(place).brain = Some(Brain::Starting(starting));
        if is_refused {
            self.note(format!("{number} does not start, since a service may run"));
            self.lose_daemon(number);
        }
    }

    /// Returns whether the first sweep is over.
    fn go_on_sweeping(&mut self, place: usize, sweeps: &mut Sweeps, settings: &Config) -> bool {
        let host = self.hosts.at(place);
        let (now, is_gone) = (host.clock.read(self.now), host.executor.is_none());
        for reply in std::mem::take(&mut host.replies[Client::Daemon as usize]) {
            if let Reply::Done { id, outcome, output } = reply {
                sweeps.handle(id as usize, Some((&outcome, &output)), settings);
            }
        }
        for part in sweeps.waiting().into_iter().filter(|_| is_gone) {
            sweeps.handle(part, None, settings);
        }
        while let Some(Order { part, run }) = sweeps.poll_order(settings, now) {
            let id = u32::try_from(part).expect("a part for each group");
            let request = run.map(|run| Request::Run { id, run: Box::new(run), job: None });
            if !request.is_some_and(|request| self.request(place, Client::Daemon, request)) {
                sweeps.handle(part, None, settings);
            }
        }
        sweeps.waiting().is_empty()
    }

    fn make_engine(&mut self, place: usize, starting: &Starting, now: Instant) -> Server {
        let number = self.hosts.at(place).number;
        let longest = starting
            .outset
            .as_ref()
            .map_or(starting.config.timing.longest_promise, Outset::longest_promise);
        let (keys, earlier) = (self.keys_of(number), self.earlier_promises(place, longest));
        let (host, boot) = (self.hosts.at(place), BootId::new(starting.boot));
        let mut engine = Server::new(starting.config.clone(), keys, boot, host.disk.reserved, now);
        engine.handle_earlier_promises(earlier, now);
        engine.allow_steady(!host.quirks.is_earlier);
        if !host.quirks.lacks_floors {
            engine.keep_floors(host.disk.floors.clone());
        }
        if let Some(word) = &host.disk.decree {
            engine.handle_saved_admin(word.read(&starting.settings, host.life), now);
        }
        if host.quirks.is_earlier {
            host.record().into_iter().for_each(|record| engine.handle_saved_settings(record, now));
        } else if let Some(outset) = &starting.outset {
            outset.begin(&mut engine, now);
        } else if self.setup.has_names {
            let (me, members) = (engine.config().me, engine.member().others());
            engine.set_names(Names::new(name_of(me), members.iter().map(|it| (it, name_of(it)))));
        }
        engine
    }

    fn make_daemon(&mut self, place: usize, starting: Starting, swept: Swept) {
        let (number, now) =
            (self.hosts.at(place).number, self.hosts.at(place).clock.read(self.now));
        let engine = self.make_engine(place, &starting, now);
        let Starting { file, outset, settings, config, boot, has_feeder, .. } = starting;
        let mut start = Start::new(swept);
        start.tested_lines = config.quorum.nodes();
        start.stamps.clone_from(&self.hosts.at(place).disk.stamps);
        start.watchdog =
            if self.hosts.at(place).feeder.is_some() { Device::Opening } else { Device::Unusable };
        if let Some(outset) = &outset {
            outset.prepare(&file.loaded, &mut start);
        }
        self.leave_farewells(place, &engine);
        let node_config = self.node_config(number, &settings, config.me);
        let node = Node::new(Unrecorded::new(engine), node_config, start);
        let recorded = self.hosts.at(place).instances.clone();
        let mut process = Box::new(Process::new(node, Arc::clone(&settings), recorded));
        self.open_links(place, &mut process);
        let host = self.hosts.at(place);
        if self.setup.spare_witnesses > 0 && !host.quirks.is_earlier {
            process.witness_keys.set_keys(vec![(FIRST_WITNESS, derived_keyring())]);
        }
        process.had_feeder = has_feeder;
        process.replies.extend(host.executor.is_none().then_some(Input::ExecutorGone));
        process.replies.extend(host.supervisor.is_none().then_some(Input::SupervisorGone));
        process.reload = outset.map(|outset| {
            let promises = LongestPromise::without_file(outset.longest_promise());
            let agreement = Agreement::new(outset, &member_name(host.name), Duration::ZERO);
            Box::new(Reload::new(agreement, promises, file))
        });
        self.open_watchdog(place, &mut process, &settings);
        self.take_up(place, &mut process, now);
        self.name_tests(place, &mut process, now);
        self.tell_equipped(place, &mut process.node, now);
        self.begin(place, Brain::Server(process), boot);
    }

    /// Tells a node for which groups the machine has the interfaces.
    pub(super) fn tell_equipped(&mut self, place: usize, node: &mut Daemon, now: Instant) {
        let host = self.hosts.at(place);
        for (id, site) in host.ids.iter().zip(&host.sites) {
            id.iter().for_each(|id| node.handle(Input::Equipped(*id, site.is_equipped), now));
        }
    }

    /// Lets a process begin to read and send.
    fn begin(&mut self, place: usize, brain: Brain, boot: u64) {
        let number = self.hosts.at(place).number;
        self.forget_lines(number);
        let host = self.hosts.at(place);
        host.received.iter_mut().for_each(Vec::clear);
        (host.wake, host.brain) = (self.now, Some(brain));
        host.boots.push(boot);
        let promise = self.setup.promise_for(host.settings.promise_ms) * 1000;
        self.note(format!("{number} starts"));
        if Hosts::is_own(number) {
            self.see(Seen::Started { host: number, boot, promise });
        }
    }

    /// Saves how long a process promises, and returns how long earlier ones may have.
    fn earlier_promises(&mut self, place: usize, longest: Duration) -> Duration {
        let host = self.hosts.at(place);
        host.disk.promise = host.disk.promise.max(longest);
        host.disk.promise
    }

    fn witness_brain(&mut self, place: usize, id: NodeId, boot: u64) -> Brain {
        let (setup, host) = (&self.setup, self.hosts.at(place));
        if !setup.is_dongle(host.number) {
            return Brain::Witness(Box::new(self.make_witness(place, id, boot)));
        }
        let (local, is_spare) = (host.clock.read(self.now), host.number != host.name);
        let own = super::Setup { promise_ms: host.settings.promise_ms, ..setup.clone() };
        Brain::Dongle(Box::new(match is_spare {
            true => Dongle::spare(&own, &mut host.store, boot, local),
            false => Dongle::new(&own, id, &mut host.store, boot, local),
        }))
    }

    pub(super) fn keys_of(&self, number: u8) -> Keyring {
        if (16 + self.setup.witnesses..32).contains(&number) {
            return derived_keyring();
        }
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
            Some(Brain::Witness(server)) => server.witness.set_keyring(keyring_of(keys)),
            Some(Brain::Starting(_) | Brain::Dongle(_)) | None => {}
        }
        if let Some((place, engine)) = self.hosts.find(number).zip(self.engine(number).cloned()) {
            self.leave_farewells(place, &engine);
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
        // A change that is under way may end with either file.
        for _ in 0..if self.is_edited { 4 } else { 0 } {
            self.copy_latest_file();
            self.run_for(self.convergence_without_failures());
        }
        self.take_words_back();
        self.healed();
    }

    /// Ends the faults that no server can know of before they strike, or that never settle.
    pub(super) fn calm_down(&mut self) {
        self.heal();
        self.disks.paths = Default::default();
        for place in 0..self.hosts.len() {
            let host = self.hosts.at(place);
            (host.dies, host.stall, host.stalled) = (None, None, [0; 3]);
            (host.quirks.cannot_register, host.quirks.storage_delay) = (false, 0);
            host.database.heal();
            // A promotion waits for saves, within its timeout.
            host.disk.takes = host.disk.takes.min(self.setup.command_limit() / 4);
            host.wake_machine(self.now);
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
        let process = self.hosts.get(number).and_then(Host::process);
        let leaves = process.is_some_and(|process| process.is_told_to_leave)
            || self.engine(number).is_some_and(Server::is_leaving);
        if leaves
            || is_changed
            || self.hosts.get(number).is_some_and(Host::lacks_helper)
            || !self.hosts.get(number).is_some_and(Host::is_listening)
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

/// The cluster that is watched, as the daemon makes it of its name.
pub const CLUSTER: ClusterId = ClusterId(0x504b_701c);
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

/// The number that the first witness has in frames, whichever machine it is.
pub const FIRST_WITNESS: NodeId = NodeId::witness(0).expect("a first witness");

/// Returns the keys that are derived for the first witness.
pub(super) fn derived_keyring() -> Keyring {
    let id = derived_id(super::keyring().signer(), FIRST_WITNESS);
    Keyring::new(&[(id, Key::new([77; KEY_LEN]))], id).expect("one key that signs")
}

/// Returns the keys of another cluster under the same number.
pub(super) fn other_keyring() -> Keyring {
    Keyring::new(&[(KeyId(0), Key::new([11; KEY_LEN]))], KeyId(0)).expect("one key that signs")
}

pub(super) fn name_of(member: NodeId) -> MemberName {
    MemberName::of(member, &member_name(member.number()))
}
