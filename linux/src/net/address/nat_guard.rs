//! Makes the host's NAT follow the service addresses: keeps the [table](NatTable) for that in
//! place, and deletes the tracked connections whose translation is out of date.
//!
//! A thread of its own does that, because the host's firewall may come, go and be loaded anew at
//! any time, and its lists may be long.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

use lifesign_core::time::{Duration, Instant};

use super::conntrack;
use super::error::Error;
use super::event::AddressEvent;
use super::netlink::Netlink;
use super::nftables::nat::{Covered, NatTable, has_any_legacy_nat};
use crate::system::clock;
use crate::system::worker::{Alarm, Worker, lock};

/// The thread, and the way to it.
#[derive(Debug)]
pub(super) struct NatGuard {
    /// What the thread takes with it when it starts.
    watcher: Option<Watcher>,
    worker: Option<Worker>,
    news: Sender<News>,
    /// In a lock only so that `Addresses` is `Sync`.
    events: Mutex<Receiver<AddressEvent>>,
}

#[derive(Debug)]
enum News {
    /// These are the service addresses now.
    Covered(Vec<Covered>),
    /// An address is being installed on the interface with this index.
    Taken(IpAddr, u32),
}

impl NatGuard {
    /// Covers `addresses`. A failure is an event, and is tried again.
    pub(super) fn open(addresses: Vec<Covered>) -> Self {
        let ((news, heard), (told, events)) = (channel(), channel());
        let mut watcher = Watcher {
            tables: None,
            addresses,
            dropped: BTreeSet::new(),
            in_vrf: BTreeSet::new(),
            taking: BTreeMap::new(),
            taken: Vec::new(),
            has_failed: false,
            news: Mutex::new(heard),
            events: told,
        };
        watcher.look();
        Self { watcher: Some(watcher), worker: None, news, events: Mutex::new(events) }
    }

    /// Starts the thread, unless it has been started.
    pub(super) fn start(&mut self) -> Result<(), Error> {
        if let Some(watcher) = self.watcher.take() {
            let worker = Worker::start("nat", |alarm| watcher.run(alarm));
            self.worker = Some(worker.map_err(Error::call("start a thread"))?);
        }
        Ok(())
    }

    /// Covers `addresses` in place of the earlier ones.
    pub(super) fn cover(&self, addresses: Vec<Covered>) {
        self.tell(News::Covered(addresses));
    }

    /// Takes in that `ip` is being installed on interface `index`.
    pub(super) fn note_taken(&self, ip: IpAddr, index: u32) {
        self.tell(News::Taken(ip, index));
    }

    /// Returns news of a failure, or of its end.
    pub(super) fn poll_event(&self) -> Option<AddressEvent> {
        lock(&self.events).try_recv().ok()
    }

    /// Ends the thread and removes the tables.
    pub(super) fn remove(&mut self) -> Result<(), Error> {
        (self.watcher, self.worker) = (None, None);
        remove_tables()
    }

    /// The thread is not woken: it would compete with a takeover, and soon looks anyway.
    fn tell(&self, news: News) {
        // Nobody listens only while the daemon ends.
        let _ = self.news.send(news);
    }
}

/// Removes the tables, whoever has installed them.
pub(super) fn remove_tables() -> Result<(), Error> {
    // A kernel without nftables has none.
    NatTable::join().iter_mut().flatten().try_for_each(NatTable::remove)
}

/// What the thread works with.
#[derive(Debug)]
struct Watcher {
    tables: Option<[NatTable; 2]>,
    addresses: Vec<Covered>,
    /// Those that are no service addresses any more. The table has them until their connections
    /// are deleted.
    dropped: BTreeSet<IpAddr>,
    /// Those that were last taken in a VRF. The table would take them for another machine's.
    in_vrf: BTreeSet<IpAddr>,
    /// Those of which news has come, each with its interface.
    taking: BTreeMap<IpAddr, u32>,
    /// Those of the look before. By now their local routes are there.
    taken: Vec<IpAddr>,
    has_failed: bool,
    /// In a lock only so that `Addresses` is `Sync`.
    news: Mutex<Receiver<News>>,
    events: Sender<AddressEvent>,
}

impl Watcher {
    fn run(mut self, alarm: &Alarm) {
        let mut next_look = clock::now();
        while alarm.wait(None, Some(next_look)) {
            next_look = self.look();
        }
    }

    /// Returns when to look again.
    fn look(&mut self) -> Instant {
        let outcome = self.maintain();
        let pause = if outcome.is_ok() { LOOK_EVERY } else { AFTER_FAILURE };
        // A kernel without nftables has nothing to cover, unless iptables translates.
        let failure = outcome.err().filter(|_| self.tables.is_some() || has_any_legacy_nat());
        if std::mem::replace(&mut self.has_failed, failure.is_some()) != failure.is_some() {
            let unguarded = |reason| AddressEvent::NatUnguarded { reason };
            let _ = self.events.send(failure.map_or(AddressEvent::NatGuarded, unguarded));
        }
        clock::now() + pause
    }

    fn maintain(&mut self) -> Result<(), Error> {
        for news in lock(&self.news).try_iter() {
            match news {
                News::Covered(addresses) => {
                    self.dropped.extend(self.addresses.iter().map(|address| address.ip));
                    addresses.iter().for_each(|address| _ = self.dropped.remove(&address.ip));
                    self.addresses = addresses;
                }
                News::Taken(ip, index) => _ = self.taking.insert(ip, index),
            }
        }
        if !self.dropped.is_empty() {
            conntrack::forget_translated(&self.dropped.iter().copied().collect::<Vec<_>>())?;
            self.dropped.clear();
        }
        // An empty NAT table does not switch connection tracking on, and ours would.
        if !conntrack::is_in_use() {
            return Ok(());
        }
        self.note_vrfs()?;
        let tables = match &mut self.tables {
            Some(tables) => tables,
            none => none.insert(NatTable::join()?),
        };
        let mut addresses = self.addresses.clone();
        addresses.retain(|address| !self.in_vrf.contains(&address.ip));
        let mut has_nat = false;
        for table in tables {
            has_nat |= table.maintain(&addresses)?;
        }
        if (has_nat || !self.in_vrf.is_empty()) && !self.taken.is_empty() {
            conntrack::forget_untranslated_udp(&self.taken)?;
        }
        self.taken = std::mem::take(&mut self.taking).into_keys().collect();
        Ok(())
    }

    fn note_vrfs(&mut self) -> Result<(), Error> {
        if self.taking.is_empty() {
            return Ok(());
        }
        let mut interfaces = Netlink::open()?.interfaces()?;
        interfaces.retain(|interface| interface.is_in_vrf);
        for (ip, index) in &self.taking {
            match interfaces.iter().any(|interface| interface.index == *index) {
                true => self.in_vrf.insert(*ip),
                false => self.in_vrf.remove(ip),
            };
        }
        Ok(())
    }
}

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Each attempt may have the kernel look for a module.
const AFTER_FAILURE: Duration = Duration::from_millis(5_000);
