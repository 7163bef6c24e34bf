//! Keeps the lease's programs [attached](super::attachment): to interfaces that come, and again
//! where somebody has removed them. Replaces them when the subjects change.
//!
//! A thread of its own does that, because each step may wait for the kernel's lock of all
//! interfaces, for seconds while hundreds of them are deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Arc, Mutex};

use lifesign_core::time::{Duration, Instant};
use lifesign_os::channel::{Receiver, Sender, channel};
use lifesign_os::clock;
use lifesign_os::worker::{Alarm, Worker, lock};
use nix::errno::Errno;

use super::attachment::{Attachments, clsact};
use super::error::Error;
use super::event::AddressEvent;
use super::interface;
use super::message::Messages;
use super::monitor::subscribe;
use super::netlink::{BUFFER_LEN, receive};
use super::nftables::Nftables;
use super::programs::{Programs, Records};
use super::subject::Subject;

/// The programs on all interfaces.
#[derive(Debug)]
pub(super) struct Guard {
    state: Arc<Mutex<State>>,
    /// What the thread takes with it when it starts.
    watcher: Option<Watcher>,
    worker: Option<Worker>,
    events: Receiver<AddressEvent>,
    orders: Sender<Order>,
    outcomes: Receiver<Outcome>,
}

/// The subjects for which there are to be programs.
#[derive(Debug)]
pub(super) struct Order {
    pub(super) edition: u64,
    pub(super) subjects: Vec<Subject>,
    /// The interfaces that get their first service address.
    pub(super) homes: BTreeSet<u32>,
    pub(super) records: Arc<Records>,
}

/// The edition of an order, and whether its programs are in force.
pub(super) type Outcome = (u64, Result<(), Error>);

#[derive(Debug)]
struct State {
    attachments: Attachments,
    programs: Programs,
}

impl Guard {
    /// Attaches `programs` everywhere in place of those of an earlier life. Service addresses may
    /// be on the interfaces `home`.
    ///
    /// # Errors
    /// As [`Attachments::attach`]; no programs are left then.
    pub(super) fn open(programs: Programs, home: &[u32]) -> Result<Self, Error> {
        // Before the listing, so that nothing happens between it and the first event.
        let socket = subscribe(libc::RTMGRP_LINK | libc::RTMGRP_TC)?;
        let mut state = State { attachments: Attachments::list()?, programs };
        #[cfg(test)]
        if super::under_test::is_without_tcx() {
            state.attachments.forgo_tcx();
        }
        if let Err(error) = state.attach_everywhere(home) {
            // The first error says what to do.
            let _ = state.attachments.detach_all();
            return Err(error);
        }
        let (state, (sender, events)) = (Arc::new(Mutex::new(state)), channel());
        let ((orders, ordered), (done, outcomes)) = (channel(), channel());
        let watcher = Watcher {
            state: Arc::clone(&state),
            socket,
            tables: Nftables::join().ok(),
            due: BTreeMap::new(),
            failed: BTreeMap::new(),
            events: sender,
            orders: ordered,
            order: None,
            loaded: 0,
            outcomes: done,
        };
        Ok(Self { state, watcher: Some(watcher), worker: None, events, orders, outcomes })
    }

    /// Starts the thread, unless it has been started.
    pub(super) fn start(&mut self) -> Result<(), Error> {
        if let Some(watcher) = self.watcher.take() {
            let worker = Worker::start("lease", |alarm| watcher.run(alarm));
            self.worker = Some(worker.map_err(Error::call("start a thread"))?);
        }
        Ok(())
    }

    /// Attaches the programs to an interface on which service addresses may be.
    pub(super) fn make_home(&self, index: u32) -> Result<(), Error> {
        lock(&self.state).make_home(index)
    }

    /// Has the thread attach other programs everywhere. No interface is without any meanwhile.
    pub(super) fn replace(&self, order: Order) {
        self.orders.send(order);
        self.worker.iter().for_each(Worker::wake);
    }

    /// Returns what has last become of an order, if that is news.
    pub(super) fn poll_outcome(&self) -> Option<Outcome> {
        self.outcomes.poll_last()
    }

    /// Waits for the next outcome, and does the work of a thread that has not been started.
    pub(super) fn await_outcome(&mut self) -> Option<Outcome> {
        self.watcher.iter_mut().for_each(|watcher| watcher.take_orders(false));
        self.outcomes.wait()
    }

    /// Returns news of an interface that the programs cannot be attached to.
    pub(super) fn poll_event(&self) -> Option<AddressEvent> {
        self.events.poll()
    }

    /// Ends the thread and removes the programs from all interfaces.
    pub(super) fn remove(&mut self) -> Result<(), Error> {
        (self.watcher, self.worker) = (None, None);
        lock(&self.state).attachments.detach_all()
    }
}

impl State {
    fn attach_everywhere(&mut self, home: &[u32]) -> Result<(), Error> {
        home.iter().try_for_each(|index| self.make_home(*index))?;
        self.attachments.indices().into_iter().try_for_each(|index| {
            self.attach(index)?;
            self.attachments.detach_if_unused(index)
        })
    }

    fn make_home(&mut self, index: u32) -> Result<(), Error> {
        let was_home = self.attachments.is_home(index);
        self.attachments.make_home(index, clock::now())?;
        // It gets no address then, and must not fail later orders.
        self.attach(index).map(drop).inspect_err(|_| self.attachments.set_home(index, was_home))
    }

    fn attach(&mut self, index: u32) -> Result<Option<Instant>, Error> {
        self.attachments.attach(index, &self.programs, clock::now())
    }
}

/// What the thread works with.
#[derive(Debug)]
struct Watcher {
    state: Arc<Mutex<State>>,
    /// Hears of interfaces, qdiscs and filters.
    socket: OwnedFd,
    tables: Option<Nftables>,
    /// When interfaces are to be looked at.
    due: BTreeMap<u32, Instant>,
    /// The interfaces on which the last attempt has failed, and the name under which that was told.
    failed: BTreeMap<u32, Option<String>>,
    events: Sender<AddressEvent>,
    orders: Receiver<Order>,
    /// The last order, if it has failed.
    order: Option<Order>,
    /// The edition of the programs. Another attempt at an order keeps them.
    loaded: u64,
    outcomes: Sender<Outcome>,
}

impl Watcher {
    fn run(mut self, alarm: &Alarm) {
        let (mut buffer, mut next_look) = (vec![0; BUFFER_LEN], clock::now() + LOOK_EVERY);
        self.take_orders(false);
        loop {
            let until = self.due.values().copied().fold(next_look, Instant::min);
            if !alarm.wait(Some(self.socket.as_fd()), Some(until)) {
                return;
            }
            let now = clock::now();
            self.read_events(&mut buffer, now);
            self.take_orders(now.has_reached(next_look));
            if now.has_reached(next_look) {
                next_look = now.next_tick(LOOK_EVERY);
                self.look(now);
            }
            let due = self.due.extract_if(.., |_, due| now.has_reached(*due));
            let due: Vec<u32> = due.map(|(index, _)| index).collect();
            for index in due.into_iter().take_while(|_| !alarm.is_over()) {
                self.attach(index, now);
            }
        }
    }

    /// Carries out the newest order, or with `may_retry` the one that has failed.
    fn take_orders(&mut self, may_retry: bool) {
        let newest = self.orders.poll_last();
        let Some(order) = newest.or_else(|| self.order.take_if(|_| may_retry)) else { return };
        let (edition, outcome) = (order.edition, self.replace(&order));
        self.order = outcome.is_err().then_some(order);
        self.outcomes.send((edition, outcome));
    }

    /// Fails if an interface for service addresses lacks the programs. Others are tried again.
    fn replace(&mut self, order: &Order) -> Result<(), Error> {
        if self.loaded != order.edition {
            let programs = Programs::load(&order.records, &order.subjects)?;
            (lock(&self.state).programs, self.loaded) = (programs, order.edition);
        }
        let mut state = lock(&self.state);
        state.attachments.note_traffic_control();
        let indices = state.attachments.indices();
        drop(state);
        for index in indices {
            let mut state = lock(&self.state);
            match state.attach(index) {
                Ok(_) => {}
                Err(error) if state.attachments.is_home(index) => return Err(error),
                Err(_) => _ = self.due.insert(index, clock::now()),
            }
        }
        order.homes.iter().try_for_each(|index| lock(&self.state).make_home(*index))
    }

    fn read_events(&mut self, buffer: &mut [u8], now: Instant) {
        let attachments = &mut lock(&self.state).attachments;
        loop {
            let len = match receive(&self.socket, buffer) {
                Ok(Some(len)) => len,
                Err(Errno::ENOBUFS) => {
                    // What is still queued is older than a listing.
                    while let Ok(Some(_)) | Err(Errno::ENOBUFS) = receive(&self.socket, buffer) {}
                    while attachments.list_again(Some(now)).is_err_and(|it| is_passing(&it)) {}
                    self.due.extend(attachments.indices().into_iter().map(|index| (index, now)));
                    continue;
                }
                Ok(None) | Err(_) => return,
            };
            for message in Messages::new(buffer.get(..len).unwrap_or(&[])) {
                let index = match (message.kind, interface::read(&message)) {
                    (libc::RTM_NEWLINK, Some(interface)) => {
                        let index = interface.index;
                        attachments.note(interface, Some(now));
                        Some(index)
                    }
                    (libc::RTM_DELLINK, Some(interface)) => {
                        attachments.forget(interface.index);
                        Some(interface.index)
                    }
                    (libc::RTM_NEWLINK | libc::RTM_DELLINK, None) => None,
                    _ => clsact::interface_of(&message),
                };
                attachments.note_traffic_control();
                // A failed attempt may cause events itself, and has its time for the next one.
                let index = index.filter(|index| !self.failed.contains_key(index));
                self.due.extend(index.map(|index| (index, now)));
            }
        }
    }

    /// Looks for what no event tells of.
    fn look(&mut self, now: Instant) {
        self.due.extend(lock(&self.state).attachments.with_tcx().map(|index| (index, now)));
        // A firewall that was saved under nftables brings the tables of that lease back.
        if let Some(tables) = &mut self.tables
            && tables.remove_if_there().is_err()
        {
            self.tables = None;
        }
    }

    fn attach(&mut self, index: u32, now: Instant) {
        let mut state = lock(&self.state);
        let event = match state.attach(index) {
            Ok(later) => {
                self.due.extend(later.map(|later| (index, later)));
                let told = self.failed.remove(&index).flatten();
                told.map(|interface| AddressEvent::Guarded { interface })
            }
            Err(reason) => {
                state.attachments.note_traffic_control();
                // The first failure may come from a change at the same moment.
                let is_first = !self.failed.contains_key(&index);
                self.due.insert(index, now + if is_first { AGAIN } else { LOOK_EVERY });
                let told = self.failed.entry(index).or_default();
                let name = state.attachments.name(index).filter(|_| !is_first && told.is_none());
                name.map(|name| {
                    *told = Some(name.to_owned());
                    AddressEvent::Unguarded { interface: name.to_owned(), reason }
                })
            }
        };
        event.into_iter().for_each(|event| self.events.send(event));
    }
}

/// Whether a listing has failed because interfaces kept changing.
const fn is_passing(error: &Error) -> bool {
    matches!(error, Error::NoAnswer { .. })
}

const LOOK_EVERY: Duration = Duration::from_millis(1000);
const AGAIN: Duration = Duration::from_millis(20);
