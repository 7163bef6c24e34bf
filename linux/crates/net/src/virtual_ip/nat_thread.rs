//! Makes the host's NAT follow the service addresses: keeps the [table](NatTable) for that in
//! place, and deletes the tracked connections whose translation is out of date. Keeps the
//! tables for [`Absent`] addresses too.
//!
//! A thread of its own does that, because the host's firewall may come, go and be loaded anew at
//! any time, and its lists may be long.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::os::fd::{AsFd, OwnedFd};

use lifesign_core::time::{Duration, Instant};
use lifesign_os::channel::{Receiver, Sender, channel};
use lifesign_os::clock;
use lifesign_os::worker::{Alarm, Worker};
use nix::sys::socket::SockProtocol;

use super::error::Error;
use super::event::AddressEvent;
use super::interface;
use super::lease::Enforcer;
use super::netlink::{Installed, Netlink, connect, receive};
use super::nftables::absent::{Absent, Home};
use super::nftables::nat::{Covered, NatTable, has_any_legacy_nat};
use super::{Addresses, conntrack};

/// The thread, and the way to it.
#[derive(Debug)]
pub(super) struct NatGuard {
    /// What the thread takes with it when it starts.
    watcher: Option<Watcher>,
    worker: Option<Worker>,
    news: Sender<News>,
    events: Receiver<AddressEvent>,
    absent_outcomes: Receiver<Result<(), Error>>,
}

/// What [`Addresses`] says of the tables against old IPv6 sockets and proxy ARP.
pub trait AbsentTables {
    /// Returns the news that the host may speak for lack of them, or that this is over.
    fn poll_absent(&self) -> Option<Result<(), Error>>;
}

impl AbsentTables for Addresses {
    fn poll_absent(&self) -> Option<Result<(), Error>> {
        self.lease.nat().absent_outcomes.poll()
    }
}

#[derive(Debug)]
enum News {
    /// These are the service addresses now.
    Covered(Vec<Covered>),
    /// The same with their interfaces, link-local ones included.
    Homes(Enforcer, Vec<Home>),
    /// An address is being installed on the interface with this index.
    Taken(IpAddr, u32),
    /// Addresses have been deleted.
    Left(Vec<IpAddr>, Translated),
}

/// What becomes of the connections that DNAT has led away from an address that has been deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Translated {
    Keep,
    Delete,
}

impl NatGuard {
    /// Covers `addresses`. A failure is an event, and is tried again.
    pub(super) fn open(addresses: Vec<Covered>) -> Self {
        let ((news, heard), (told, events)) = (channel(), channel());
        let (judged, absent_outcomes) = channel();
        let mut watcher = Watcher::new(addresses, heard, (told, judged));
        watcher.look();
        Self { watcher: Some(watcher), worker: None, news, events, absent_outcomes }
    }

    /// Lets the thread look less often until the host changes its ruleset or tracks a connection.
    /// Not for a lease that changes the ruleset itself.
    pub(super) fn rest_until_firewall(&mut self) {
        if let Some(watcher) = &mut self.watcher {
            let group = 1 << (libc::NFNLGRP_NFTABLES - 1);
            watcher.rules = connect(SockProtocol::NetlinkNetFilter, group).ok();
        }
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

    /// Covers old sockets and proxy ARP for `homes`; at once if the thread has not been started.
    pub(super) fn cover_absent(&mut self, enforcer: Enforcer, homes: Vec<Home>) {
        self.tell(News::Homes(enforcer, homes));
        self.watcher.iter_mut().for_each(Watcher::look);
    }

    /// Takes in that `ip` is being installed on interface `index`. The thread learns of it at its
    /// next look, or at a [`wake`](Self::wake).
    pub(super) fn note_taken(&self, ip: IpAddr, index: u32) {
        self.queue(News::Taken(ip, index));
    }

    /// Has the thread look now.
    pub(super) fn wake(&self) {
        self.worker.iter().for_each(Worker::wake);
    }

    /// Takes in that `ips` have been deleted.
    pub(super) fn note_left(&self, ips: Vec<IpAddr>, translated: Translated) {
        self.tell(News::Left(ips, translated));
    }

    /// Returns news of a failure, or of its end.
    pub(super) fn poll_event(&self) -> Option<AddressEvent> {
        self.events.poll()
    }

    /// Ends the thread.
    pub(super) fn end(&mut self) {
        (self.watcher, self.worker) = (None, None);
    }

    /// Ends the thread and removes the tables for NAT.
    pub(super) fn remove(&mut self) -> Result<(), Error> {
        self.end();
        remove_tables()
    }

    fn tell(&self, news: News) {
        self.queue(news);
        self.wake();
    }

    fn queue(&self, news: News) {
        self.news.send(news);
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
    absent: Option<Absent>,
    /// When those tables are looked at next, and how that ended the last time.
    absent_look: (Instant, Result<(), Error>),
    absent_outcomes: Sender<Result<(), Error>>,
    tracked: conntrack::Count,
    /// Hears of the first change of the ruleset, while the thread rests.
    rules: Option<OwnedFd>,
    addresses: Vec<Covered>,
    /// Those whose translated connections are to be deleted. One that has left the settings stays
    /// in the table until then.
    gone: BTreeSet<IpAddr>,
    taken: BTreeMap<IpAddr, Taken>,
    /// Asks the kernel about an interface.
    is_in_vrf: fn(u32) -> Result<bool, Error>,
    next_look: Instant,
    has_failed: bool,
    news: Receiver<News>,
    events: Sender<AddressEvent>,
}

/// An address that the host has taken and not given up.
#[derive(Debug)]
struct Taken {
    index: u32,
    /// By when it is installed and has its local route.
    ready: Instant,
    /// Whether the UDP connections from before are still to be deleted.
    is_udp_stale: bool,
}

impl Watcher {
    fn new(
        addresses: Vec<Covered>,
        news: Receiver<News>,
        (events, absent_outcomes): (Sender<AddressEvent>, Sender<Result<(), Error>>),
    ) -> Self {
        Self {
            tables: None,
            absent: None,
            absent_look: (Instant::ZERO, Ok(())),
            absent_outcomes,
            rules: None,
            tracked: conntrack::Count::default(),
            addresses,
            gone: BTreeSet::new(),
            taken: BTreeMap::new(),
            is_in_vrf: interface::is_in_vrf,
            next_look: Instant::ZERO,
            has_failed: false,
            news,
            events,
        }
    }

    fn run(mut self, alarm: &Alarm) {
        while alarm.wait(self.rules.as_ref().map(AsFd::as_fd), Some(self.next_look)) {
            self.look();
        }
        // The table goes next, and nobody is left to try again.
        let _ = self.take_news(clock::now());
    }

    fn look(&mut self) {
        let outcome = self.maintain(clock::now());
        self.rules.take_if(|rules| self.tables.is_some() || receive(rules, &mut [0]) != Ok(None));
        let usual = if self.rules.is_some() { REST } else { LOOK_EVERY };
        let now = clock::now();
        self.next_look = if outcome.is_ok() { now.next_tick(usual) } else { now + AFTER_FAILURE };
        let ready = self.taken.values().map(|taken| taken.ready).filter(|ready| now < *ready);
        self.next_look = ready.fold(self.next_look, Instant::min);
        // A kernel without nftables has nothing to cover, unless iptables translates.
        let failure = outcome.err().filter(|_| self.tables.is_some() || has_any_legacy_nat());
        if let Some(absent) = self.absent.as_mut().filter(|_| now.has_reached(self.absent_look.0)) {
            let outcome = absent.maintain(self.is_in_vrf);
            if outcome != self.absent_look.1 {
                self.absent_outcomes.send(outcome.clone());
            }
            self.absent_look = (now.next_tick(REST), outcome);
        }
        if std::mem::replace(&mut self.has_failed, failure.is_some()) != failure.is_some() {
            let unguarded = |reason| AddressEvent::NatUnguarded { reason };
            self.events.send(failure.map_or(AddressEvent::NatGuarded, unguarded));
        }
    }

    /// Takes in the news, and deletes the connections of the addresses that are gone.
    fn take_news(&mut self, now: Instant) -> Result<(), Error> {
        while let Some(news) = self.news.poll() {
            match news {
                News::Covered(addresses) => {
                    let mut dropped = std::mem::replace(&mut self.addresses, addresses);
                    dropped.retain(|old| self.addresses.iter().all(|new| new.ip != old.ip));
                    self.gone.extend(dropped.iter().map(|address| address.ip));
                }
                News::Homes(enforcer, homes) => {
                    self.absent.get_or_insert_with(|| Absent::new(enforcer)).follow(homes);
                    self.absent_look.0 = Instant::ZERO;
                }
                News::Taken(ip, index) => {
                    self.taken
                        .insert(ip, Taken { index, ready: now + LOOK_EVERY, is_udp_stale: true });
                }
                News::Left(ips, translated) => {
                    ips.iter().for_each(|ip| _ = self.taken.remove(ip));
                    if translated == Translated::Delete {
                        self.gone.extend(ips);
                    }
                }
            }
        }
        if !self.gone.is_empty() {
            conntrack::forget_translated(&self.gone.iter().copied().collect::<Vec<_>>())?;
            self.gone.clear();
        }
        Ok(())
    }

    fn maintain(&mut self, now: Instant) -> Result<(), Error> {
        self.take_news(now)?;
        let has_nat = self.maintain_tables()?;
        if has_nat {
            let in_vrf = self.in_vrf(now)?;
            self.tables.iter_mut().flatten().try_for_each(|it| it.know_in_vrf(&in_vrf, now))?;
        }
        let fresh = self.taken.iter_mut().filter(|(_, it)| it.is_udp_stale && it.ready <= now);
        let (ips, fresh): (Vec<IpAddr>, Vec<&mut Taken>) = fresh.map(|(ip, it)| (*ip, it)).unzip();
        if has_nat && !ips.is_empty() {
            conntrack::forget_untranslated_udp(&ips)?;
        }
        fresh.into_iter().for_each(|taken| taken.is_udp_stale = false);
        Ok(())
    }

    /// Returns whether there is a table.
    fn maintain_tables(&mut self) -> Result<bool, Error> {
        // An empty NAT table does not switch connection tracking on, and ours would.
        let is_installed = self.tables.iter().flatten().any(NatTable::is_installed);
        if !is_installed && !self.tracked.is_in_use() {
            return Ok(false);
        }
        let tables = match &mut self.tables {
            Some(tables) => tables,
            none => none.insert(NatTable::join()?),
        };
        let mut has_nat = false;
        for table in tables {
            has_nat |= table.maintain(&self.addresses)?;
        }
        Ok(has_nat)
    }

    /// Returns the addresses that the host has in a VRF, or is installing there.
    fn in_vrf(&self, now: Instant) -> Result<Vec<IpAddr>, Error> {
        let mut indexes = BTreeSet::new();
        for index in self.taken.values().map(|taken| taken.index).collect::<BTreeSet<_>>() {
            indexes.extend((self.is_in_vrf)(index)?.then_some(index));
        }
        if indexes.is_empty() {
            return Ok(Vec::new());
        }
        // An address also ends by its lifetime, when the decision thread hangs.
        let installed = Netlink::open()?.addresses()?;
        let is_there = |(ip, taken): &(&IpAddr, &Taken)| {
            let is_it = |it: &Installed| (it.ip, it.index) == (**ip, taken.index);
            indexes.contains(&taken.index) && (now < taken.ready || installed.iter().any(is_it))
        };
        Ok(self.taken.iter().filter(is_there).map(|(ip, _)| *ip).collect())
    }
}

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// No event tells of a rule of iptables-legacy.
const REST: Duration = Duration::from_millis(1_000);
/// Each attempt may have the kernel look for a module.
pub(super) const AFTER_FAILURE: Duration = Duration::from_millis(5_000);

#[cfg(test)]
mod tests;
