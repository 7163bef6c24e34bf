//! From a file of settings to a running daemon: everything that can fail does so here, in one line,
//! before anything is touched.

use lifesign_core::config::Config as EngineConfig;
use lifesign_core::engine::Engine;
use lifesign_core::group::Token;
use lifesign_core::node::{BootId, NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::agreement::{Agreement, Loaded, Outset, Unstartable};
use lifesign_host::config::Config;
use lifesign_host::config::key::ServerKeys;
use lifesign_host::config::witness_names::WitnessName;
use lifesign_host::node_config;
use lifesign_host::process::agent::Places;
use lifesign_host::process::agent::inspect::Lack;
use lifesign_host::process::everywhere::Everywhere;
use lifesign_host::state::active_config::{AgreedFile, Memory};
use lifesign_host::state::recording::writer::Writer;
use lifesign_host::state::recording::{Recorded, Recorder};
use lifesign_host::state::started::Record;
use lifesign_host::state::tokens::Reservation;
use lifesign_net::virtual_ip::lease::{Enforcer, EnforcerChoice};
use lifesign_node::Start;
use lifesign_node::witness_keys::WitnessKeys;
use lifesign_os::log::{Level, Logger};
use lifesign_os::service_manager::Notifier;
use lifesign_os::{clock, realtime};
use nix::errno::Errno;

use super::companions::clients::find_users;
use super::companions::{Companions, recording};
use super::config_transfer::Texts;
use super::disk::Disk;
use super::files::{Given, Reload};
use super::groups::Groups;
use super::jobs::Jobs;
use super::journal::Journal;
use super::leftovers::{Left, Tools};
use super::node::Node;
use super::operators::Operators;
use super::options::{Options, StartError, choose_node, failed, failed_call, load, refused, wrong};
use super::overview::Elsewhere;
use super::processes::{Processes, Sockets, clean_up, start_supervisor};
use super::quorum_disk::QuorumDisk;
use super::reachability::Reachability;
use super::rehearsal::Rehearsal;
use super::single_instance::SingleInstance;
use super::wake_ups::{Ready, Source, WakeUps};
use super::{Daemon, first_sweep, leftovers, preflight};

/// Runs the daemon until it has left in good order.
///
/// # Errors
/// Why it does not start; nothing was touched then.
pub fn run(options: &Options) -> Result<(), StartError> {
    run_once(options)?.map_or(Ok(()), |why| Err(refused(why)))
}

/// Does the same, and returns why the daemon is to be started again at once, if it is.
pub(crate) fn run_once(options: &Options) -> Result<Option<&'static str>, StartError> {
    let (mut settings, source) = load(options)?;
    let me = choose_node(&settings, options.node.as_deref())?;
    ServerKeys::load(&settings).map_err(refused)?;
    preflight::check_rights().map_err(StartError::Refused)?;
    let notifier = Notifier::from_environment();
    let mut notifier = notifier.map_err(failed("reach the service manager"))?;
    let place = (options.file.to_string_lossy(), source.as_str());
    let place = (&*place.0, place.1);
    settings.look_up_tables(place.0, place.1).map_err(wrong)?;
    let advice = preflight::prepare_agents(&mut settings, me, place, notifier.as_mut())?;
    let name = settings.name_of(me);
    let (_lock, instance, warnings) = preflight::await_others_end(&settings, me, notifier.as_mut())
        .map_err(StartError::Refused)?;
    let (recorder, writer) = recording::open(&settings, &name, &options.file).map_err(refused)?;
    let reservation = Reservation::new(&settings.state_dir, &name);
    let reserved = reservation.load().map_err(refused)?;
    let (memory, forgotten) = recall(&AgreedFile::new(&settings.state_dir, &name), reserved);
    let mut file = Loaded { users: find_users(&settings, me), ..Loaded::new(settings, source) };
    file.names.iter_mut().for_each(WitnessName::look_up);
    let outset = Outset::new(&file, (me, &name), memory, |text| remembered(text, &name));
    let outset = outset.map_err(|why| match why {
        Unstartable::File(unfit) => refused(unfit),
        Unstartable::ActiveText(error) => error,
    })?;
    let running = outset.running();
    // The keys depend on the name that the cluster has in force.
    let keys = ServerKeys::load(&running).map_err(refused)?;
    let disk = Disk::load((&running, &name), (reservation, reserved), outset.longest_promise());
    let disk = disk.map_err(StartError::Refused)?;
    configure(&outset, obtainable(running.enforcer)?)?;
    let boot = draw_boot()?;
    let means = Means { boot, file, notifier, instance, keys, disk };
    let mut daemon = prepare((outset, running), means, (recorder, writer), options)?;
    let unknown = daemon.disk.warnings();
    for text in advice.into_iter().chain(warnings).chain(forgotten).chain(unknown) {
        daemon.node.journal.log(Level::Warning, format_args!("{text}"));
    }
    daemon.run().map_err(refused)
}

/// Returns what a server remembers that has used tokens up to `reserved`, and a warning if its
/// `file` cannot be read: then others tell it what is in force.
fn recall(file: &AgreedFile, reserved: Token) -> (Memory, Option<String>) {
    match file.recall(reserved) {
        Ok(memory) => (memory, None),
        Err(error) => (Memory::Empty, Some(error.to_string())),
    }
}

/// Reads the settings on which the servers had agreed before this start of the server `name`. An
/// agent of theirs may be gone, and the file that does without it must get its chance.
fn remembered(text: &str, name: &str) -> Result<Loaded, StartError> {
    let place = "the active configuration";
    let mut settings = Config::parse(place, text).map_err(wrong)?;
    if let Some(me) = settings.node(name) {
        let _mistakes =
            preflight::inspect_agents(&mut settings, me, (place, text), (Lack::Noted, Lack::Noted));
        Places::here().prepare(&settings, me).map_err(StartError::Refused)?;
    }
    settings.look_up_tables(place, text).map_err(wrong)?;
    Ok(Loaded::new(settings, text.to_owned()))
}

/// What a daemon has before it starts a process.
struct Means {
    boot: BootId,
    notifier: Option<Notifier>,
    instance: SingleInstance,
    keys: ServerKeys,
    disk: Disk,
    /// The file, which need not be what is in force.
    file: Loaded,
}

/// Starts the daemon's processes, touches the kernel, and makes each part of the daemon.
fn prepare(
    (outset, settings): (Outset, Config),
    Means { boot, mut notifier, instance, keys, disk, file }: Means,
    (recorder, writer): (Recorder, Writer),
    options: &Options,
) -> Result<Daemon, StartError> {
    let (me, keyring, witness_keys) = (outset.me, keys.cluster, WitnessKeys::new(keys.witnesses));
    let record = Record::new(&settings).map_err(failed("read the boot id of this host"))?;
    let processes = Processes::start(&settings, me, writer)?;
    let sockets = Sockets::open(&settings, me)?;
    let config = configure(&outset, sockets.addresses.enforcer())?;
    let (supervisor, processes, sockets) =
        start_supervisor(&settings, me, &record, (processes, sockets))?;
    let Processes { mut executor, mut watchdog, feeding, signals } = processes;
    let Sockets { links, control, mut addresses, mut gateway } = sockets;
    drop((executor.supervisor, feeding));
    clean_up(&mut addresses, &mut gateway, &executor.logger)?;
    let (logger, manager) = (&executor.logger, notifier.as_mut());
    let tools = Tools { executor: &mut executor.daemon, logger, manager };
    let left = stop_leftovers(&outset, &settings, &record, tools)?;
    let mut jobs = Jobs::new(executor.daemon, executor.process);
    let quorum_disk = QuorumDisk::start([&file, &outset.in_force.file])?;
    let own = node_config::config(&settings, me, options.text.is_none(), quorum_disk.path());
    notifier.iter_mut().for_each(|it| _ = it.extend(first_sweep::longest(&settings)));
    let swept = first_sweep::sweep((&settings, &own, me), disk.reserved, &left, &mut jobs, logger);
    let mut start = with_saved(Start::new(swept.map_err(refused)?), &disk, &outset, &file);
    start.watchdog = watchdog.open(&settings, me);
    let (now, texts) = (clock::now(), Texts::new(&settings, &keyring));
    let reachability = Reachability::new(links, (&settings, me), &keyring, now)
        .map_err(failed("prepare to ping"))?;
    let companions = Companions::new((&settings, me), &keyring, (watchdog, notifier), now);
    let core = make_node(recorder, &settings, (own, start), || {
        let mut engine = Engine::new(config, keyring, boot, disk.reserved, now);
        disk.remind(&mut engine, &outset, now);
        engine
    });
    let mut node = run_node((settings, me), core, witness_keys, quorum_disk, executor.logger, now);
    node.everywhere = Everywhere::new(&node.settings, left.instances, &mut node.core);
    let mut daemon = Daemon {
        jobs,
        disk,
        agreement: Agreement::new(outset, &node.name(), overshoot_of(addresses.enforcer())),
        texts,
        elsewhere: Elsewhere::default(),
        rehearsal: Rehearsal::default(),
        given: Given::default(),
        groups: Groups::new(&node, addresses, gateway, supervisor, record),
        reachability,
        operators: Operators::new(control, &mut node),
        companions,
        node,
        wake_ups: WakeUps::new(signals).map_err(failed_call("wait for events"))?,
        reload: Reload::new(options.clone(), file),
        instance,
        last_look: Instant::ZERO,
        derived_key_users: NodeSet::EMPTY,
        ready: Ready::NOTHING,
    };
    daemon.begin().map(|()| daemon).map_err(failed_call("wait for events"))
}

/// Stops what an earlier daemon has left running, and only then refuses a file that is unfit.
fn stop_leftovers(
    outset: &Outset,
    settings: &Config,
    record: &Record,
    tools: Tools<'_>,
) -> Result<Left, StartError> {
    let left = leftovers::stop(record, (settings, outset.me), tools).map_err(refused)?;
    outset.refusal.as_ref().map_or(Ok(left), |unfit| Err(refused(unfit)))
}

/// Adds what earlier runs have saved.
fn with_saved(mut start: Start, disk: &Disk, outset: &Outset, file: &Loaded) -> Start {
    outset.prepare(file, &mut start);
    start.tested_lines = disk.tested_lines;
    start.stamps.clone_from(&disk.stamps);
    start
}

/// Returns a node whose engine has a recorder, which begins if the settings want it to.
// Not inlined: the stack that making an engine takes would be copied into each forked process.
#[inline(never)]
fn make_node(
    recorder: Recorder,
    settings: &Config,
    (config, start): (lifesign_node::config::Config, Start),
    make: impl FnOnce() -> Engine,
) -> Box<lifesign_node::Node<Recorded>> {
    let mut engine = make();
    // The choice between several adapters rests on each heartbeat over each of them.
    engine.allow_steady(settings.networks.is_empty());
    let mut engine = Recorded::new(engine, Some(recorder));
    engine.set_settings(settings);
    engine.set_bound(settings.record);
    Box::new(lifesign_node::Node::new(engine, config, start))
}

/// Returns the node as the decision thread has it, which runs in real time from here on.
fn run_node(
    (settings, id): (Config, NodeId),
    core: Box<lifesign_node::Node<Recorded>>,
    witness_keys: WitnessKeys,
    quorum_disk: QuorumDisk,
    logger: Logger,
    now: Instant,
) -> Node {
    let scheduling = enter_real_time(core.engine(), &logger);
    let journal = Journal::new(logger, settings.name_of(id), settings.cluster.clone());
    Node {
        journal,
        settings,
        everywhere: Everywhere::default(),
        id,
        core,
        witness_keys,
        namesakes: Default::default(),
        quorum_disk,
        started: now,
        now,
        scheduling,
    }
}

/// Takes real-time priority, and locks the memory that is in use.
fn enter_real_time(engine: &Recorded, logger: &Logger) -> realtime::Obtained {
    let obtained = realtime::enter(realtime::PRIORITY);
    if obtained.memory.is_ok()
        && let Err(error) = engine.spare_memory()
    {
        let why = error.desc();
        logger.write(Level::Info, format_args!("cannot free the idle recorder's memory: {why}"));
    }
    obtained
}

/// Returns the enforcer that this machine would give, without touching anything.
fn obtainable(choice: EnforcerChoice) -> Result<Enforcer, StartError> {
    let is_allowed = |enforcer: &Enforcer| match choice {
        EnforcerChoice::Auto => true,
        EnforcerChoice::Only(only) => only == *enforcer,
    };
    let mut reasons = Vec::new();
    for enforcer in Enforcer::ALL.into_iter().filter(is_allowed) {
        match enforcer.check() {
            Ok(()) => return Ok(enforcer),
            Err(error) => reasons.push(format!("{enforcer}: {error}")),
        }
    }
    Err(refused(format!("no kernel lease is available on this host: {}", reasons.join("; "))))
}

fn configure(outset: &Outset, enforcer: Enforcer) -> Result<EngineConfig, StartError> {
    outset.in_force.numbered.config(outset.me, overshoot_of(enforcer)).map_err(refused)
}

pub(super) fn overshoot_of(enforcer: Enforcer) -> Duration {
    Duration::from_micros(enforcer.overshoot_us())
}

fn draw_boot() -> Result<BootId, StartError> {
    let bits =
        getrandom::u64().map_err(|error| refused(format!("get a random boot id: {error}")))?;
    Ok(BootId::new(bits))
}

impl Daemon {
    /// Waits for every descriptor that is there from the start, and tells the node what this
    /// machine can serve.
    fn begin(&mut self) -> Result<(), Errno> {
        self.wake_ups.watch(Source::Addresses, &self.groups.addresses)?;
        self.wake_ups.watch(Source::Routing, &self.groups.gateway)?;
        self.wake_ups.watch(Source::Executor, &self.jobs)?;
        self.wake_ups.watch(Source::Control, &self.operators.control)?;
        self.wake_ups.watch(Source::Pings, &self.reachability.ip_side.pinger)?;
        if let Some(keeper) = self.companions.watchdog.keeper() {
            self.wake_ups.watch(Source::Watchdog, keeper)?;
        }
        if let Some(process) = self.node.quorum_disk.process() {
            self.wake_ups.watch(Source::QuorumDisk, process)?;
        }
        for (link, at) in self.reachability.links.iter().zip(0..) {
            if let Some(descriptor) = link.descriptor() {
                self.wake_ups.watch(Source::Link(at), descriptor)?;
            }
        }
        self.groups.look_at_adapters(&mut self.node);
        self.groups.leave_farewells(&mut self.node);
        self.groups.ids().iter().for_each(|group| self.tell_equipped(group));
        self.companions.watchdog.log_last_bite(&self.node);
        self.name_tests();
        self.take_up(false);
        Ok(())
    }
}
