//! Makes the requests for addresses that may wait: their lifetimes, the routes to their subnets,
//! and their routers.
//!
//! An address has a lifetime a little longer than its lease, which has to be moved about once a
//! second. A thread of its own does that, because each such request waits for the kernel's lock of
//! all interfaces, which others may hold for longer than the lease lasts.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use lifesign_os::worker::{Worker, lock};
use nix::errno::Errno;

use super::error::Error;
use super::lease::Enforcer;
use super::netlink::{Installed, Netlink};
use super::subnet_route::Subnet;

/// The thread, and what it is to keep.
#[derive(Debug)]
pub(super) struct Refresher {
    shared: Arc<Shared>,
    worker: Option<Worker>,
    /// For each group, the deadline for which the thread was last woken.
    woken_for: Vec<Instant>,
}

#[derive(Debug)]
struct Shared {
    enforcer: Enforcer,
    /// The lease of each group, in microseconds. A renewal takes no lock.
    deadlines: Vec<AtomicU64>,
    are_routes_due: AtomicBool,
    failures: AtomicU64,
    /// Locked during each request, so that nothing comes back that has been taken out of here.
    kept: Mutex<Kept>,
    routers: Mutex<Routers>,
}

/// By adapter and by whether it is for IPv4: when the router was looked for, and which it was.
pub(super) type Routers = BTreeMap<(u32, bool), (Instant, Option<IpAddr>)>;

#[derive(Debug)]
struct Kept {
    netlink: Netlink,
    addresses: Vec<Life>,
    routes: Vec<(Subnet, u32)>,
}

/// An address that is held.
#[derive(Clone, Copy, Debug)]
pub(super) struct Life {
    pub(super) group: usize,
    pub(super) address: Installed,
    /// When the kernel deletes it.
    pub(super) ends: Instant,
}

impl Refresher {
    pub(super) fn new(enforcer: Enforcer, groups: usize) -> Result<Self, Error> {
        let kept = Kept { netlink: Netlink::open()?, addresses: Vec::new(), routes: Vec::new() };
        let shared = Shared {
            enforcer,
            deadlines: (0..groups).map(|_| AtomicU64::new(0)).collect(),
            are_routes_due: AtomicBool::new(false),
            failures: AtomicU64::new(0),
            kept: Mutex::new(kept),
            routers: Mutex::default(),
        };
        Ok(Self { shared: Arc::new(shared), worker: None, woken_for: vec![Instant::ZERO; groups] })
    }

    /// Returns the port of its netlink socket.
    pub(super) fn port(&self) -> Option<u32> {
        lock(&self.shared.kept).netlink.port()
    }

    /// Starts the thread, unless it has been started.
    pub(super) fn start(&mut self) -> Result<(), Error> {
        if self.worker.is_none() {
            let shared = Arc::clone(&self.shared);
            let worker = Worker::start("addresses", move |alarm| {
                while alarm.wait(None, None) {
                    shared.refresh();
                }
            });
            self.worker = Some(worker.map_err(Error::call("start a thread"))?);
        }
        Ok(())
    }

    /// Keeps an address alive from here on, in place of the same one on that interface.
    pub(super) fn keep(&self, life: Life) {
        let Installed { index, ip, .. } = life.address;
        let addresses = &mut lock(&self.shared.kept).addresses;
        addresses.retain(|known| (known.address.index, known.address.ip) != (index, ip));
        addresses.push(life);
    }

    /// Stops doing so for some addresses; none of them is installed again after this returns.
    pub(super) fn forget(&self, is_given_up: impl Fn(&Life) -> bool) {
        lock(&self.shared.kept).addresses.retain(|life| !is_given_up(life));
    }

    /// Keeps these routes in place from here on, and returns those that it kept before.
    pub(super) fn keep_routes(&self, routes: Vec<(Subnet, u32)>) -> Vec<(Subnet, u32)> {
        std::mem::replace(&mut lock(&self.shared.kept).routes, routes)
    }

    /// Takes in the lease with which the addresses of a group have just been installed. Their
    /// lifetimes fit it, so the thread has nothing to do.
    pub(super) fn follow_installed(&mut self, group: usize, deadline: Instant) {
        if let Some(woken_for) = self.woken_for.get_mut(group) {
            *woken_for = deadline;
        }
        self.follow(group, deadline);
    }

    /// Takes in that the lease of a group has moved.
    pub(super) fn follow(&mut self, group: usize, deadline: Instant) {
        let Some((known, woken_for)) =
            self.shared.deadlines.get(group).zip(self.woken_for.get_mut(group))
        else {
            return;
        };
        known.store(deadline.as_micros(), Ordering::SeqCst);
        if deadline < *woken_for || deadline.since(*woken_for) >= WAKE_EVERY {
            *woken_for = deadline;
            self.worker.iter().for_each(Worker::wake);
        }
    }

    /// Has the routes put back that somebody has deleted.
    pub(super) fn look_at_routes(&mut self) {
        // The thread looks at the addresses as well.
        for (woken_for, deadline) in self.woken_for.iter_mut().zip(&self.shared.deadlines) {
            *woken_for = Instant::from_micros(deadline.load(Ordering::SeqCst));
        }
        self.shared.are_routes_due.store(true, Ordering::SeqCst);
        self.worker.iter().for_each(Worker::wake);
    }

    /// Has these routers looked for with the routes, and returns what the last look has found:
    /// nothing while it goes on.
    pub(super) fn exchange_routers(&self, wanted: impl Iterator<Item = (u32, bool)>) -> Routers {
        let Ok(mut routers) = self.shared.routers.try_lock() else { return Routers::new() };
        std::mem::replace(&mut routers, wanted.map(|key| (key, (Instant::ZERO, None))).collect())
    }

    /// Returns how many requests have failed.
    pub(super) fn take_failures(&self) -> u64 {
        self.shared.failures.swap(0, Ordering::SeqCst)
    }
}

impl Shared {
    fn refresh(&self) {
        let count = lock(&self.kept).addresses.len();
        for at in 0..count {
            self.lengthen(&mut lock(&self.kept), at);
        }
        if self.are_routes_due.swap(false, Ordering::SeqCst) {
            let Kept { netlink, routes, .. } = &mut *lock(&self.kept);
            for (subnet, index) in routes {
                self.count(netlink.add_subnet_route(*subnet, *index));
            }
            for ((index, is_ipv4), found) in &mut *lock(&self.routers) {
                // A route such as `unreachable default` is an error, and has no router.
                *found = (clock::now(), netlink.router(*index, *is_ipv4).unwrap_or_default());
            }
        }
    }

    /// Gives an address a longer life if it would end soon after its lease, and that is open.
    fn lengthen(&self, Kept { netlink, addresses, .. }: &mut Kept, at: usize) {
        let Some(life) = addresses.get_mut(at) else { return };
        let deadline_us = self.deadlines.get(life.group).map_or(0, |it| it.load(Ordering::SeqCst));
        let (deadline, now) = (Instant::from_micros(deadline_us), clock::now());
        if now < deadline && life.ends < deadline + LEAST_BEYOND {
            let seconds = self.enforcer.lifetime_s(deadline_us, now.as_micros());
            let outcome = netlink.add_service_address(life.address, seconds);
            if outcome.is_ok() {
                life.ends = now + Duration::from_millis(u64::from(seconds) * 1000);
            }
            self.count(outcome);
        }
    }

    /// Counts a failure, unless an interface is down or has gone: events tell of that.
    fn count(&self, outcome: Result<(), Error>) {
        let has_failed = outcome.is_err_and(|it| !it.is(Errno::ENETDOWN) && !it.is(Errno::ENODEV));
        self.failures.fetch_add(has_failed.into(), Ordering::SeqCst);
    }
}

/// By how much a lease moves before the thread looks at its addresses.
const WAKE_EVERY: Duration = Duration::from_millis(500);
/// How long an address is to outlive its lease at such a look. The kernel may delete it a quarter
/// of a second early.
const LEAST_BEYOND: Duration = Duration::from_millis(1750);
