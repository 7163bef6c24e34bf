//! What a daemon starts and opens before it decides anything: its other processes, and then
//! sockets, service addresses and the control socket.

use lifesign_control::server::Control;
use lifesign_core::node::NodeId;
use lifesign_host::config::{self, Config};
use lifesign_host::process::executor::{self, Started};
use lifesign_host::process::supervisor::{self, Parted, Supervisor, Tools};
use lifesign_host::process::watchdog::feeder::{self, FeederExt, Feeding};
use lifesign_host::state::recording::writer::Writer;
use lifesign_host::state::started::Record;
use lifesign_net::gateway::Gateway;
use lifesign_net::link::Link;
use lifesign_net::virtual_ip::{Addresses, ServiceAddress};
use lifesign_os::clock;
use lifesign_os::log::{Level, Logger};
use nix::sys::signalfd::SignalFd;

use super::companions::watchdog::{self, Watchdog};
use super::loading;
use super::options::{StartError, failed, failed_call, refused};
use super::wake_ups::catch_signals;

/// What has to be there before any socket is open: a process that was forked later would inherit
/// the sockets, and they would never be closed.
pub(super) struct Processes {
    pub(super) executor: Started,
    pub(super) watchdog: Watchdog,
    /// The supervisor's way to the feeder of the watchdog.
    pub(super) feeding: Option<Feeding>,
    pub(super) signals: SignalFd,
}

impl Processes {
    pub(super) fn start(settings: &Config, me: NodeId, writer: Writer) -> Result<Self, StartError> {
        let signals = catch_signals().map_err(failed_call("catch signals"))?;
        let executor = executor::start_with(&settings.name_of(me), Some(writer), loading::work);
        let executor = executor.map_err(failed("start the executor"))?;
        let parted = watchdog::part(settings, me).map_err(failed("feed the watchdog"))?;
        let (watchdog, feeding) = match parted {
            None => (Watchdog::default(), None),
            Some((plan, feeder::Parted::Daemon(keeper, feeding, _))) => {
                (Watchdog::new(keeper, &plan), Some(feeding))
            }
            Some((_, feeder::Parted::Feeder(feeder))) => {
                drop((executor.daemon, executor.supervisor, signals));
                feeder.serve_when_asked(executor.logger)
            }
        };
        Ok(Self { executor, watchdog, feeding, signals })
    }
}

/// What reaches peers, clients and administrators.
pub(super) struct Sockets {
    pub(super) links: Vec<Link>,
    pub(super) control: Control,
    pub(super) addresses: Addresses,
    pub(super) gateway: Gateway,
}

impl Sockets {
    pub(super) fn open(settings: &Config, me: NodeId) -> Result<Self, StartError> {
        let links = settings.links.iter().map(|link| open_link(settings, link, me));
        let links = links.collect::<Result<Vec<_>, _>>()?;
        let control = Control::bind(&settings.control).map_err(refused)?;
        let groups: Vec<Vec<ServiceAddress>> =
            settings.groups.iter().map(|group| group.addresses.clone()).collect();
        let gateway = Gateway::open().map_err(refused)?;
        // From here on the kernel is touched.
        let (networks, macs) = (settings.seats(me), settings.mac_plan());
        let mut addresses = Addresses::open_on(&groups, &networks, Some(&macs), settings.enforcer)
            .map_err(refused)?;
        for (at, group) in settings.groups.iter().enumerate() {
            addresses.refresh(at, &group.callers.refresh).map_err(refused)?;
        }
        Ok(Self { links, control, addresses, gateway })
    }
}

/// Forks the supervisor, which ends here in its own process.
pub(super) fn start_supervisor(
    settings: &Config,
    me: NodeId,
    record: &Record,
    (processes, sockets): (Processes, Sockets),
) -> Result<(Supervisor, Processes, Sockets), StartError> {
    let take_down = sockets.addresses.take_down().map_err(refused)?;
    match Supervisor::part().map_err(failed("start the supervisor"))? {
        Parted::Daemon(supervisor) => Ok((supervisor, processes, sockets)),
        Parted::Supervisor(post) => {
            let Processes { executor, watchdog, feeding, signals } = processes;
            // What stays open here would neither close nor leave an epoll set when the daemon
            // closes it.
            drop((sockets, executor.daemon, watchdog, signals));
            let tools = Tools {
                take_down,
                executor: executor.supervisor,
                executor_process: Some(executor.process),
                node: settings.name_of(me),
                groups: Vec::new(),
                record: Some(record.clone()),
                links: supervisor::ways(settings, me),
                feeding,
            };
            post.watch(tools, &executor.logger)
        }
    }
}

/// Takes down what an earlier start has left.
pub(super) fn clean_up(
    addresses: &mut Addresses,
    gateway: &mut Gateway,
    logger: &Logger,
) -> Result<(), StartError> {
    let count = gateway.remove_leftovers().map_err(refused)?;
    if count > 0 {
        let text = format_args!("deleted routes and rules left by an earlier run: {count}");
        logger.write(Level::Warning, text);
    }
    for leftover in addresses.remove_leftovers().map_err(refused)? {
        logger.write(Level::Warning, format_args!("took down {leftover}, left by an earlier run"));
    }
    for adapter in addresses.prepare_macs().map_err(refused)? {
        logger.write(
            Level::Warning,
            format_args!("restored the MAC address of {adapter}, which an earlier run had changed"),
        );
    }
    Ok(())
}

fn open_link(settings: &Config, link: &config::Link, me: NodeId) -> Result<Link, StartError> {
    if link.name.is_empty() {
        return Ok(Link::vacant());
    }
    let missing =
        || refused(format!("link \"{}\" has no address or interface for this node", link.name));
    let spec = settings.spec_of(link, me).ok_or_else(missing)?;
    Link::open_or_wait(&spec, clock::now())
        .map_err(|error| refused(format!("link \"{}\": {error}", link.name)))
}
