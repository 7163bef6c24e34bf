//! From a file of settings to a running daemon: everything that can fail does so here, in one line,
//! before anything is touched.

use std::fmt;
use std::io;
use std::path::PathBuf;

use lifesign_core::auth::Keyring;
use lifesign_core::config::Config;
use lifesign_core::engine::Engine;
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::node::{BootId, LinkId, NodeId};
use lifesign_core::time::{Duration, Instant};
use nix::errno::Errno;
use serde::{Deserialize, Serialize};

use super::agreement::{Agreement, Memory, Outset};
use super::apply::Apply;
use super::companions::Companions;
use super::companions::clients::find_users;
use super::companions::recording;
use super::fencing::Fencing;
use super::groups::Groups;
use super::jobs::Jobs;
use super::journal::Journal;
use super::kept::Kept;
use super::loading::Loaded;
use super::node::Node;
use super::operators::Operators;
use super::processes::{Processes, Sockets, clean_up, start_supervisor};
use super::reachability::Reachability;
use super::readiness::Readiness;
use super::reload::Reload;
use super::replicas::Replicas;
use super::single_instance::SingleInstance;
use super::standings::Standings;
use super::strays::{Strays, longest_sweep};
use super::texts::Texts;
use super::tokens::Tokens;
use super::wake_ups::{Source, WakeUps};
use super::{Daemon, preflight};
use crate::net::address::lease::{Enforcer, EnforcerChoice};
use crate::process::supervisor::Supervisor;
use crate::settings::mistake::Mistakes;
use crate::settings::routing::Routing;
use crate::settings::{LoadError, Settings, host_name, key};
use crate::state::agreed::AgreedFile;
use crate::state::recording::{Recorded, Recorder, writer::Writer};
use crate::state::tokens::Reservation;
use crate::system::log::{Level, Logger};
use crate::system::service_manager::Notifier;
use crate::system::{clock, error_text, realtime};

/// What the command line says to a daemon.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Options {
    /// The file of settings, or where `text` comes from.
    pub file: PathBuf,
    /// The settings themselves, if they are not what stands in the file.
    pub text: Option<String>,
    /// Which node this is; by default the one with this machine's host name.
    pub node: Option<String>,
    /// In place of the settings' directory for what must outlive the daemon.
    pub state_dir: Option<PathBuf>,
    /// In place of the settings' control socket.
    pub control: Option<PathBuf>,
    /// In place of the settings' bound of what is recorded.
    pub record: Option<u64>,
}

/// Why a daemon does not start. Nothing was touched.
#[derive(Debug)]
pub enum StartError {
    /// The settings are wrong or cannot be read.
    Settings(LoadError),
    /// Anything else, in one line: what is wrong, where, and what to do.
    Refused(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Settings(error) => error.fmt(formatter),
            Self::Refused(text) => formatter.write_str(text),
        }
    }
}

impl std::error::Error for StartError {}

pub(super) fn wrong(mistakes: Mistakes) -> StartError {
    StartError::Settings(LoadError::Wrong(mistakes))
}

pub(super) fn refused(what: impl fmt::Display) -> StartError {
    StartError::Refused(what.to_string())
}

/// Runs the daemon until it has left in good order.
///
/// # Errors
/// Why it does not start; nothing was touched then.
pub fn run(options: &Options) -> Result<(), StartError> {
    let (mut settings, source) = load(options)?;
    let me = choose_node(&settings, options.node.as_deref())?;
    let keyring = key::load_for(&settings).map_err(refused)?;
    preflight::check_rights().map_err(StartError::Refused)?;
    let notifier = Notifier::from_environment();
    let mut notifier = notifier.map_err(failed("reach the service manager"))?;
    let place = (options.file.to_string_lossy(), source.as_str());
    let place = (&*place.0, place.1);
    let routing = Routing::parse_here(place.0, place.1).map_err(wrong)?;
    let advice = preflight::prepare_agents(&mut settings, me, place, notifier.as_mut())?;
    let name = settings.name_of(me);
    let (_lock, instance, warnings) = preflight::await_others_end(&settings, me, notifier.as_mut())
        .map_err(StartError::Refused)?;
    let (recorder, writer) =
        recording::open(&settings, &name, &options.file, source.clone()).map_err(refused)?;
    let reservation = Reservation::new(&settings.state_dir, &name);
    let reserved = reservation.load().map_err(refused)?;
    let agreed = AgreedFile::new(&settings.state_dir, &name);
    let (memory, forgotten) = Memory::load(&agreed, reserved);
    let users = find_users(&settings, me);
    let own = (settings.clone(), routing.clone(), source.clone());
    let file = Loaded { settings, routing, source, users, advice: Vec::new() };
    let outset = Outset::new(own, (me, &name), memory, |text| remembered(text, me))?;
    let promises = (reserved, outset.longest_promise());
    let running = outset.running();
    let kept = Kept::load(&running, &name, promises)?;
    configure(&outset, obtainable(running.enforcer)?)?;
    let boot = draw_boot()?;
    let means = Means { boot, file, notifier, instance, keyring, kept, reservation, agreed };
    let mut daemon = prepare((outset, running), means, (recorder, writer), options)?;
    let unknown = daemon.operators.admin_state.take_warnings();
    for text in advice.into_iter().chain(warnings).chain(forgotten).chain(unknown) {
        daemon.node.journal.log(Level::Warning, format_args!("{text}"));
    }
    daemon.run().map_err(refused)
}

/// Reads the settings, above which the command line stands, and their text.
pub(super) fn load(options: &Options) -> Result<(Settings, String), StartError> {
    let loaded = match &options.text {
        Some(text) => Settings::parse(&options.file.to_string_lossy(), text)
            .map(|settings| (settings, text.clone()))
            .map_err(LoadError::Wrong),
        None => Settings::load_with_source(&options.file),
    };
    let (mut settings, source) = loaded.map_err(StartError::Settings)?;
    if let Some(state_dir) = &options.state_dir {
        settings.state_dir.clone_from(state_dir);
    }
    if let Some(control) = &options.control {
        settings.control.clone_from(control);
    }
    settings.record = options.record.or(settings.record);
    Ok((settings, source))
}

/// Returns which node this machine is.
pub(super) fn choose_node(settings: &Settings, named: Option<&str>) -> Result<NodeId, StartError> {
    if let Some(name) = named {
        return settings.known_node(name).map_err(refused);
    }
    let name = host_name();
    settings.node_of_host(&name).ok_or_else(|| {
        let names: Vec<&str> = settings.nodes.iter().map(|node| node.name.as_str()).collect();
        refused(format!(
            "no node is called \"{name}\" like this machine; say --node with one of {}",
            names.join(", ")
        ))
    })
}

/// Reads the settings on which the servers had agreed before this start.
fn remembered(text: &str, me: NodeId) -> Result<(Settings, Routing), StartError> {
    let place = "the settings in force";
    let mut settings = Settings::parse(place, text).map_err(wrong)?;
    let _advice = preflight::prepare_agents(&mut settings, me, (place, text), None)?;
    Ok((settings, Routing::parse_here(place, text).map_err(wrong)?))
}

/// What a daemon has before it starts a process.
struct Means {
    boot: BootId,
    notifier: Option<Notifier>,
    instance: SingleInstance,
    keyring: Keyring,
    kept: Kept,
    reservation: Reservation,
    agreed: AgreedFile,
    /// The file, which need not be what is in force.
    file: Loaded,
}

/// Starts the daemon's processes, touches the kernel, and makes each part of the daemon.
fn prepare(
    (outset, settings): (Outset, Settings),
    Means { boot, mut notifier, instance, keyring, kept, reservation, agreed, file }: Means,
    (recorder, writer): (Recorder, Writer),
    options: &Options,
) -> Result<Daemon, StartError> {
    let me = outset.me;
    let processes = Processes::start(&settings, me, writer)?;
    let sockets = Sockets::open(&settings, me)?;
    let config = configure(&outset, sockets.addresses.enforcer())?;
    let (mut supervisor, processes, sockets) =
        start_supervisor(&settings, me, (processes, sockets))?;
    let Processes { executor, watchdog, feeding, signals } = processes;
    let Sockets { links, control, mut addresses, mut gateway } = sockets;
    drop((executor.supervisor, feeding));
    clean_up(&mut addresses, &mut gateway, &executor.logger)?;
    let mut jobs = Jobs::new(executor.daemon);
    let strays = stop_strays(&settings, me, &kept, notifier.as_mut(), &mut jobs, &executor.logger)?;
    let now = clock::now();
    let reachability = Reachability::new(links, (&settings, me), &keyring, now)
        .map_err(failed("prepare to ping"))?;
    let texts = Texts::new(&settings, &keyring);
    let companions = Companions::new((&settings, me), &keyring, (watchdog, notifier), now);
    let overshoot = Duration::from_micros(addresses.enforcer().overshoot_us());
    let engine = recorded(recorder, &settings, || {
        let mut engine = Engine::new(config, keyring, boot, kept.reserved, now);
        kept.remind(&mut engine, now);
        outset.begin(&mut engine, overshoot, now);
        engine
    });
    leave_farewells(&engine, &mut supervisor);
    let scheduling = enter_real_time(&engine, &executor.logger);
    let wake_ups = WakeUps::new(signals).map_err(failed_call("wait for events"))?;
    let journal = Journal::new(executor.logger, settings.name_of(me), settings.cluster.clone());
    let mut daemon = Daemon {
        jobs,
        strays,
        tokens: Tokens::new(reservation, kept.promises),
        agreement: Agreement::new(outset, agreed),
        texts,
        apply: Apply::default(),
        groups: Groups::new(&settings, addresses, gateway, supervisor),
        fencing: Fencing::new(boot, kept.tested_lines),
        readiness: Readiness::new(),
        replicas: Replicas::default(),
        standings: Standings::default(),
        reachability,
        operators: Operators::new(control, kept.admin_state, &settings),
        companions,
        node: Node { journal, settings, id: me, engine, started: now, scheduling },
        wake_ups,
        reload: Reload::new(options.clone(), file),
        instance,
        last_look: Instant::ZERO,
        parts_asked: now,
        parts_due: None,
    };
    daemon.begin(now).map_err(failed_call("wait for events"))?;
    Ok(daemon)
}

/// Stops the guarded services that run here, for which the service manager is asked for time.
fn stop_strays(
    settings: &Settings,
    me: NodeId,
    kept: &Kept,
    manager: Option<&mut Notifier>,
    jobs: &mut Jobs,
    logger: &Logger,
) -> Result<Strays, StartError> {
    if let Some(manager) = manager {
        manager.extend(longest_sweep(settings));
    }
    Strays::stop_all((settings, me), kept.reserved, jobs, logger).map_err(refused)
}

/// Returns an engine with its recorder, which begins if the settings want it to.
// Not inlined: the stack that making an engine takes would be copied into each forked process.
#[inline(never)]
fn recorded(
    recorder: Recorder,
    settings: &Settings,
    make: impl FnOnce() -> Engine,
) -> Box<Recorded> {
    let mut engine = make();
    // The choice between several adapters rests on each heartbeat over each of them.
    engine.allow_steady(settings.networks.is_empty());
    let mut engine = Box::new(Recorded::new(engine, Some(recorder)));
    engine.set_settings(settings);
    engine.set_bound(settings.record);
    engine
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

/// Returns how an operation has failed, in one line.
pub(super) fn failed(what: &'static str) -> impl FnOnce(io::Error) -> StartError {
    move |error| refused(format!("{what}: {}", error_text(&error)))
}

/// Returns how a system call has failed, in one line.
pub(super) fn failed_call(what: &'static str) -> impl FnOnce(Errno) -> StartError {
    move |error| refused(format!("{what}: {}", error.desc().to_lowercase()))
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
    Err(refused(format!("no kernel lease can be had here: {}", reasons.join("; "))))
}

fn configure(outset: &Outset, enforcer: Enforcer) -> Result<Config, StartError> {
    let overshoot = Duration::from_micros(enforcer.overshoot_us());
    outset.in_force.numbered.config(outset.me, overshoot).map_err(refused)
}

/// Leaves with the supervisor what it says when this process is dead.
pub(super) fn leave_farewells(engine: &Engine, supervisor: &mut Supervisor) -> bool {
    let mut buffer = [0; MAX_FRAME_LEN];
    LinkId::all().take(engine.config().links.len()).fold(true, |all, link| {
        let len = engine.farewell(link, &mut buffer);
        supervisor.leave_farewell(link.number(), &buffer[..len]) && all
    })
}

fn draw_boot() -> Result<BootId, StartError> {
    let bits =
        getrandom::u64().map_err(|error| refused(format!("draw a random boot id: {error}")))?;
    Ok(BootId::new(bits))
}

impl Daemon {
    /// Waits for every descriptor that is there from the start, and tells the engine what this
    /// machine can serve.
    fn begin(&mut self, now: Instant) -> Result<(), Errno> {
        self.wake_ups.watch(Source::Addresses, &self.groups.addresses)?;
        self.wake_ups.watch(Source::Routing, &self.groups.gateway)?;
        self.wake_ups.watch(Source::Executor, &self.jobs)?;
        self.wake_ups.watch(Source::Control, &self.operators.control)?;
        self.wake_ups.watch(Source::Pings, &self.reachability.ip_side.pinger)?;
        if let Some(keeper) = self.companions.watchdog.keeper() {
            self.wake_ups.watch(Source::Watchdog, keeper)?;
        }
        for (link, at) in self.reachability.links.iter().zip(0..) {
            if let Some(descriptor) = link.descriptor() {
                self.wake_ups.watch(Source::Link(at), descriptor)?;
            }
        }
        self.groups.look_at_adapters(&mut self.node);
        self.take_up_fitness(now);
        self.companions.watchdog.log_last_bite(&self.node);
        self.take_up(now);
        Ok(())
    }
}
