//! The quorum server: a witness over UDP for many clusters, whose vote counts only in a tie.
//!
//! Each cluster has its own [`Witness`](lifesign_core::witness::Witness). The cluster id in the
//! header of a frame selects it, and the cluster's key proves the frame. A node gets its answers
//! over every network on which the server hears it. The server learns the addresses of a node from
//! accepted frames, or from correctly signed ones while the node has no session. A copied frame
//! never replaces an address on which the node is heard, so somebody who records frames cannot
//! divert the answers to a living node.

mod clusters;
mod events;
mod listener;
mod paths;
mod requests;
mod served;
mod storage;

use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::{fmt, fs};

use lifesign_control::notice::Kind;
use lifesign_control::server::Control;
use lifesign_core::frame::{MAX_FRAME_LEN, peek};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::witness::{NodeNames, WitnessSettings};
use lifesign_host::config::{LoadError, key};
use lifesign_host::process::SET_BACK;
use lifesign_host::process::executor::Executor;
use lifesign_host::process::executor::message::Reply;
use lifesign_net::connections::note;
use lifesign_os::account::Account;
use lifesign_os::clock::{self, Slew, SlewMeter, Timer};
use lifesign_os::error_text;
use lifesign_os::log::{Level, Logger};
use lifesign_os::realtime::{self, Obtained, ObtainedExt};
use lifesign_os::service_manager::Notifier;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};

use self::clusters::Clusters;
use self::listener::Listener;
use self::served::ServedCluster;
use self::storage::{KeyText, READ_KEYS};

/// Why a quorum server does not start. Nothing was changed.
#[derive(Debug)]
pub enum WitnessError {
    /// The settings are wrong or cannot be read.
    Settings(LoadError),
    /// Anything else, in one line: what is wrong, where, and what to do.
    Refused(String),
}

impl fmt::Display for WitnessError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Settings(error) => error.fmt(formatter),
            Self::Refused(text) => formatter.write_str(text),
        }
    }
}

impl std::error::Error for WitnessError {}

fn refused(what: impl fmt::Display) -> WitnessError {
    WitnessError::Refused(what.to_string())
}

/// The command line options of a quorum server.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The settings file.
    pub file: PathBuf,
    /// Replaces `state_dir` of the settings.
    pub state_dir: Option<PathBuf>,
    /// Replaces `control` of the settings.
    pub control: Option<PathBuf>,
}

/// Runs a quorum server until a signal ends it.
///
/// # Errors
/// Why the server does not start.
pub fn run(options: Options) -> Result<(), WitnessError> {
    let (mut settings, names) =
        NodeNames::load_with_config(&options.file).map_err(WitnessError::Settings)?;
    settings.state_dir = options.state_dir.unwrap_or(settings.state_dir);
    settings.control = options.control.unwrap_or(settings.control);
    let account = Account::wanted().map_err(refused)?;
    let mut server = Server::prepare(&settings, names)?;
    if let Some(account) = account {
        // No frame has been read yet. From here on, only the executor can open files.
        account.enter().map_err(refused)?;
        server.obtained.handle_lost_rights();
    }
    server.run()
}

struct Server {
    sockets: Vec<Listener>,
    clusters: Clusters,
    names: NodeNames,
    /// Whether a frame has proved that this machine was set back to an earlier state.
    is_set_back: bool,
    /// Whether the executor has yet to be asked to read the keys again.
    wants_keys: bool,
    executor: Executor,
    logger: Logger,
    notifier: Option<Notifier>,
    signals: SignalFd,
    timer: Timer,
    slew_meter: SlewMeter,
    /// How the kernel's clock is slewed, and since when.
    slewed: Option<(Slew, Instant)>,
    epoll: Epoll,
    notify_at: Instant,
    is_ready: bool,
    strangers: u64,
    control: Control,
    longest_promise: Duration,
    started: Instant,
    obtained: Obtained,
}

const NO_EXECUTOR: &str =
    "the executor has ended, so nothing can be saved: start the witness server again";
const RETRY: Duration = Duration::from_millis(500);
/// The most datagrams that are read from one socket at each wake-up.
const BATCH: usize = 256;

/// What the descriptors in the epoll set belong to.
const TIMER: u64 = 0;
const SIGNALS: u64 = 1;
const EXECUTOR: u64 = 2;
const CONTROL: u64 = 3;
const FIRST_SOCKET: u64 = 4;

impl Server {
    fn prepare(settings: &WitnessSettings, names: NodeNames) -> Result<Self, WitnessError> {
        fs::create_dir_all(&settings.state_dir).map_err(|error| {
            refused(format!("open {}: {}", settings.state_dir.display(), error_text(&error)))
        })?;
        let notifier = Notifier::from_environment().map_err(refused)?;
        let mut caught = SigSet::empty();
        caught.extend([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP]);
        caught.thread_block().map_err(refused)?;
        let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
        let signals = SignalFd::with_flags(&caught, flags).map_err(refused)?;
        let now = clock::now();
        let clusters = Clusters::new(settings, now)?;
        // The executor is started before the sockets are opened, or else it would inherit them.
        let (executor, logger) = storage::start(settings).map_err(refused)?;
        let mut sockets = Vec::new();
        for address in &settings.listen {
            sockets.push(listen(*address)?);
        }
        let control = Control::bind(&settings.control).map_err(refused)?;
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC).map_err(refused)?;
        let timer = Timer::new().map_err(refused)?;
        let obtained = realtime::enter(realtime::PRIORITY);
        let server = Self {
            sockets,
            clusters,
            names,
            is_set_back: false,
            wants_keys: false,
            executor,
            logger,
            notifier,
            signals,
            timer,
            slew_meter: SlewMeter::default(),
            slewed: None,
            epoll,
            notify_at: now,
            is_ready: false,
            strangers: 0,
            control,
            longest_promise: settings.longest_promise,
            started: now,
            obtained,
        };
        let event = |number| EpollEvent::new(EpollFlags::EPOLLIN, number);
        let watch =
            |number, descriptor| server.epoll.add(descriptor, event(number)).map_err(refused);
        watch(TIMER, server.timer.as_fd())?;
        watch(SIGNALS, server.signals.as_fd())?;
        watch(EXECUTOR, server.executor.as_fd())?;
        watch(CONTROL, server.control.as_fd())?;
        for (socket, number) in server.sockets.iter().zip(FIRST_SOCKET..) {
            watch(number, socket.as_fd())?;
        }
        Ok(server)
    }

    fn run(&mut self) -> Result<(), WitnessError> {
        self.logger.write(Level::Info, format_args!("serves {} clusters", self.clusters.all.len()));
        let mut ready = [EpollEvent::empty(); 16];
        let mut count = 0;
        loop {
            self.receive();
            let now = clock::now();
            let has = |source| ready[..count].iter().any(|event| event.data() == source);
            if has(EXECUTOR) {
                self.handle_replies(now);
            }
            if has(SIGNALS) && self.is_asked_to_end() {
                self.logger.write(Level::Info, format_args!("stops after a signal"));
                self.tell_watchers(now);
                self.control.end("the witness server stops after a signal", now);
                return Ok(());
            }
            self.wants_keys = self.wants_keys && self.executor.submit(&READ_KEYS).is_err();
            let set_back = self.is_set_back.then_some(SET_BACK);
            let no_executor = self.executor.is_gone().then_some(NO_EXECUTOR);
            if let Some(why) = set_back.or(no_executor) {
                self.control.end(why, now);
                return Err(refused(why));
            }
            if has(CONTROL) || self.control.poll_timeout().is_some_and(|due| now.has_reached(due)) {
                self.control.handle_ready(now);
            }
            self.look_for_slew(now);
            self.handle_requests(now);
            self.serve_clusters(now);
            self.tell_watchers(now);
            self.notify_manager(now);
            let due = self.clusters.agenda.next().unwrap_or(now + RETRY);
            let due = if self.notifier.is_some() { due.min(self.notify_at) } else { due };
            let due = self.control.poll_timeout().map_or(due, |patience| due.min(patience));
            let timeout = match self.timer.arm(due) {
                Ok(()) => EpollTimeout::NONE,
                Err(_) => EpollTimeout::from(1u8),
            };
            count = self.epoll.wait(&mut ready, timeout).unwrap_or_else(|error| {
                if error != Errno::EINTR {
                    let why = error.desc();
                    self.logger.write(Level::Error, format_args!("cannot wait for events: {why}"));
                }
                0
            });
            if ready[..count].iter().any(|event| event.data() == TIMER) {
                self.timer.expire();
            }
        }
    }

    fn look_for_slew(&mut self, now: Instant) {
        self.slew_meter.look(now);
        let since = self.slewed.map(|(_, since)| since);
        self.slewed = self.slew_meter.slew().map(|slew| (slew, since.unwrap_or(now)));
        match (since, self.slewed) {
            (None, Some((slew, _))) => self.logger.write(Level::Warning, format_args!("{slew}")),
            (Some(_), None) => {
                self.logger.write(Level::Info, format_args!("the clock is not slewed any more"));
            }
            _ => {}
        }
    }

    /// Takes in frames. The clock is read after each has been received: a promise that counted from
    /// an earlier reading could end before its holder expects, if this process stalls in between.
    fn receive(&mut self) {
        let mut buffer = [0; MAX_FRAME_LEN + 1];
        for (at, socket) in self.sockets.iter_mut().enumerate() {
            for _ in 0..BATCH {
                match socket.receive(&mut buffer) {
                    // Frames about TCP connections are meant for nodes, not for a witness.
                    Ok((len, _)) if note::is_note(&buffer[..len]) => {}
                    Ok((len, ends)) => {
                        let cluster = peek(&buffer[..len]).ok().map(|header| header.cluster);
                        let place = cluster.and_then(|cluster| self.clusters.place_of(cluster));
                        match place.and_then(|place| self.clusters.touch(place)) {
                            Some(served) => {
                                self.is_set_back |=
                                    served.handle_frame(&buffer[..len], (at, ends), clock::now());
                            }
                            None => self.strangers = self.strangers.saturating_add(1),
                        }
                    }
                    Err(Errno::EAGAIN) => break,
                    // This reports that an earlier answer could not be delivered; the next datagram
                    // may still arrive.
                    Err(_) => {}
                }
            }
        }
    }

    fn serve_clusters(&mut self, now: Instant) {
        let mut buffer = [0; MAX_FRAME_LEN];
        for place in self.clusters.agenda.due(now) {
            let Some(served) = self.clusters.all.get_mut(place) else { continue };
            served.witness.handle_timeout(now);
            served.save(&mut self.executor, now);
            while let Some(answer) = served.witness.poll_transmit(now, &mut buffer) {
                for (at, ends) in served.endpoints(answer.to, now) {
                    let Some(socket) = self.sockets.get(at) else { continue };
                    // A frame that cannot be sent is like one that is lost on the network; the next
                    // heartbeat repeats it.
                    let _sent = socket.send(&buffer[..answer.len], ends);
                }
            }
            for notice in served.changes(&self.names, now) {
                if notice.kind == Kind::Peer {
                    self.logger.write(Level::Info, format_args!("{}", notice.text));
                }
                self.control.announce(notice);
            }
            self.clusters.agenda.set(place, served.due());
        }
    }

    fn handle_replies(&mut self, now: Instant) {
        while let Some(reply) = self.executor.poll_reply() {
            if let Reply::Worked { id, part, .. } = &reply
                && let Ok(text) = postcard::from_bytes(part)
            {
                self.take_keys(*id as usize, text);
            }
            let Reply::Persisted { id, failure } = reply else { continue };
            if let Some(served) = self.clusters.touch(ServedCluster::place_of_job(id))
                && let Some(told) = served.handle_saved(id, failure, now)
            {
                let name = &served.settings.name;
                self.logger.write(Level::Error, format_args!("cluster {name}: {told}"));
            }
        }
    }

    fn is_asked_to_end(&mut self) -> bool {
        let mut is_asked = false;
        while let Ok(Some(signal)) = self.signals.read_signal() {
            match i32::try_from(signal.ssi_signo).map(Signal::try_from) {
                Ok(Ok(Signal::SIGTERM | Signal::SIGINT)) => is_asked = true,
                Ok(Ok(Signal::SIGHUP)) => self.wants_keys = true,
                _ => {}
            }
        }
        is_asked
    }

    fn take_keys(&mut self, place: usize, text: KeyText) {
        let Some(served) = self.clusters.all.get_mut(place) else { return };
        let name = &served.settings.name;
        let log =
            |level, what: &str| self.logger.write(level, format_args!("cluster {name}: {what}"));
        let why = match text {
            KeyText::Unread { log_line } => log_line,
            KeyText::Read(text) => match key::of_witness(&served.settings, &text) {
                Err(error) => error.to_string(),
                Ok(keyring) => {
                    let (verb, signer) = (key::verb(&keyring), keyring.signer().0);
                    served.witness.set_keyring(keyring);
                    return log(Level::Info, &format!("{verb} with key {signer}"));
                }
            },
        };
        log(Level::Error, &format!("the old keys stay in use: {why}"));
    }

    fn notify_manager(&mut self, now: Instant) {
        let Some(notifier) = &mut self.notifier else { return };
        if !self.is_ready {
            self.is_ready = notifier.ready();
        }
        if now.has_reached(self.notify_at) {
            notifier.alive();
            let every = notifier.watchdog().unwrap_or(RETRY.times(20));
            self.notify_at = now + Duration::from_micros(every.as_micros() / 3);
        }
    }
}

fn listen(address: SocketAddr) -> Result<Listener, WitnessError> {
    let socket = Listener::bind(address);
    socket.map_err(|error| refused(format!("listen on {address}: {}", error_text(&error))))
}
