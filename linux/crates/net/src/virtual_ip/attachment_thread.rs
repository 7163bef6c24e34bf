//! Keeps the lease's programs [attached](super::attachment): to interfaces that come, and again
//! where somebody has removed them.
//!
//! A thread of its own does that, because each step may wait for the kernel's lock of all
//! interfaces, for seconds while hundreds of them are deleted.

use std::collections::BTreeMap;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};

use lifesign_core::time::{Duration, Instant};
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
use super::programs::Programs;

/// The programs on all interfaces.
#[derive(Debug)]
pub(super) struct Guard {
    state: Arc<Mutex<State>>,
    /// What the thread takes with it when it starts.
    watcher: Option<Watcher>,
    worker: Option<Worker>,
    /// In a lock only so that `Addresses` is `Sync`.
    events: Mutex<Receiver<AddressEvent>>,
}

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
        let watcher = Watcher {
            state: Arc::clone(&state),
            socket,
            tables: Nftables::join().ok(),
            due: BTreeMap::new(),
            failed: BTreeMap::new(),
            events: sender,
        };
        Ok(Self { state, watcher: Some(watcher), worker: None, events: Mutex::new(events) })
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

    /// Attaches other programs everywhere. On each interface both run until the old one has gone.
    ///
    /// # Errors
    /// An interface of `home` does not have them. For others the thread goes on trying.
    pub(super) fn replace(&self, programs: Programs, home: &[u32]) -> Result<(), Error> {
        let state = &mut *lock(&self.state);
        state.programs = programs;
        state.attachments.note_traffic_control();
        for index in state.attachments.indices() {
            let outcome = state.attach(index);
            if home.contains(&index) {
                outcome?;
            }
        }
        Ok(())
    }

    /// Returns news of an interface that the programs cannot be attached to.
    pub(super) fn poll_event(&self) -> Option<AddressEvent> {
        lock(&self.events).try_recv().ok()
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
        self.attachments.make_home(index, clock::now())?;
        self.attach(index).map(drop)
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
}

impl Watcher {
    fn run(mut self, alarm: &Alarm) {
        let (mut buffer, mut next_look) = (vec![0; BUFFER_LEN], clock::now() + LOOK_EVERY);
        loop {
            let until = self.due.values().copied().fold(next_look, Instant::min);
            if !alarm.wait(Some(self.socket.as_fd()), Some(until)) {
                return;
            }
            let now = clock::now();
            self.read_events(&mut buffer, now);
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
        // Nobody listens only while the daemon ends.
        let _ = event.map(|event| self.events.send(event));
    }
}

/// Whether a listing has failed because interfaces kept changing.
const fn is_passing(error: &Error) -> bool {
    matches!(error, Error::NoAnswer { .. })
}

const LOOK_EVERY: Duration = Duration::from_millis(1000);
const AGAIN: Duration = Duration::from_millis(20);
