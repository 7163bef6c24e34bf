//! Withdraws routes whose authority has expired although they are still there.
//!
//! The kernel lease silences the address of a frozen daemon, but its route remains, and routers
//! would go on sending clients there. So the daemon publishes in shared memory until when the
//! routes of each group may exist: g after the end of its known authority. The supervisor withdraws
//! a route that exists longer, within D + g + K if the supervisor itself is not frozen.
//!
//! The `routes` and `rules` of a group go at the same time.
//!
//! A daemon that wakes up after that first looks at the clock. It has lost its authority and stops
//! the group. If an answer that arrived earlier still gives it authority, it keeps the group, and
//! the monitors of its routes run at once. If the supervisor is frozen as well, nothing is
//! withdrawn; if the whole machine is frozen, it does not answer the routing protocol either.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use lifesign_core::group::{GroupId, MAX_GROUPS};
use lifesign_core::time::{Duration, Instant};
use lifesign_net::virtual_ip::{ServiceAddress, TakeDown};
use lifesign_os::clock;
use lifesign_os::log::{Level, Logger};
use lifesign_os::sys::shared::SharedWords;
use nix::errno::Errno;
use nix::poll::PollTimeout;

use super::routing::GroupRouting;
use crate::process::agent::built_in::route::RoutePlan;
use crate::state::started::Started;

/// Until when the routes of each group may stand: a word for each, which is zero while nothing of
/// it is up.
#[derive(Clone, Debug)]
pub(super) struct Ends {
    words: Arc<SharedWords>,
}

impl Ends {
    /// Makes words that processes share over fork; nothing is up.
    pub(super) fn new() -> Result<Self, Errno> {
        Ok(Self { words: Arc::new(SharedWords::anonymous(MAX_GROUPS)?) })
    }

    /// Says until when the routes of `group` may stand, or that nothing of it is up.
    pub(super) fn set(&self, group: GroupId, end: Option<Instant>) {
        self.words.store(group.index(), end.map_or(0, |end| end.as_micros().max(1)));
    }

    fn get(&self, group: usize) -> Option<Instant> {
        let word = self.words.word(group)?.load(Ordering::SeqCst);
        (word != 0).then(|| Instant::from_micros(word))
    }
}

/// The routes of this node, and until when they may stand.
#[derive(Debug)]
pub(super) struct Overdue<'a> {
    ends: &'a Ends,
    /// The groups that have routes: by number, by name, and where their routes lead.
    groups: Vec<(usize, String, Vec<IpAddr>)>,
    pub(super) routing: GroupRouting,
    take_down: &'a mut TakeDown,
    log: &'a Logger,
    /// What was said last: it is not said again and again.
    said: Option<String>,
}

impl<'a> Overdue<'a> {
    /// Returns what there may be to withdraw of `groups`.
    pub(super) fn new(
        ends: &'a Ends,
        groups: &[Started],
        take_down: &'a mut TakeDown,
        log: &'a Logger,
    ) -> Self {
        let routing = GroupRouting::default();
        let mut overdue = Self { ends, groups: Vec::new(), routing, take_down, log, said: None };
        overdue.learn(groups);
        overdue
    }

    /// Learns which routes `groups` have from now on.
    pub(super) fn learn(&mut self, groups: &[Started]) {
        let of = |(at, group): (usize, &Started)| {
            let plans = group.services.iter().filter_map(RoutePlan::of);
            let routes: Vec<IpAddr> = plans.map(|plan| plan.ip).collect();
            (!routes.is_empty()).then_some((at, group.terms.name.clone(), routes))
        };
        self.groups = groups.iter().enumerate().filter_map(of).collect();
    }

    /// Takes in that these are all service addresses from now on.
    pub(super) fn change(&mut self, services: &[ServiceAddress]) {
        self.take_down.change(services);
    }

    /// Returns how long to sleep at most.
    pub(super) fn patience(&self, now: Instant) -> PollTimeout {
        let groups = || self.groups.iter().map(|(group, ..)| *group).chain(self.routing.groups());
        if groups().next().is_none() {
            return PollTimeout::NONE;
        }
        let ends = groups().filter_map(|group| self.ends.get(group));
        let left = ends.map(|end| if now.has_reached(end) { AGAIN } else { end.since(now) });
        clock::ending_within(left.fold(IDLE, Duration::min))
    }

    /// Withdraws what stands for too long.
    pub(super) fn withdraw(&mut self, now: Instant) {
        let ended = |group| self.ends.get(group).filter(|end| now.has_reached(*end));
        self.routing.delete_overdue(ended, self.log);
        for (group, name, routes) in &self.groups {
            if self.ends.get(*group).is_none_or(|end| !now.has_reached(end)) {
                continue;
            }
            let said = match self.take_down.withdraw(routes) {
                Ok(0) => continue,
                Ok(_) => format!(
                    "{name}: its authority has ended and the daemon is stalled; withdrew its route"
                ),
                Err(error) => format!("{name}: {error}"),
            };
            if self.said.as_ref() != Some(&said) {
                self.log.write(Level::Error, format_args!("{said}"));
                self.said = Some(said);
            }
        }
    }
}

/// How often to look again at a group whose time is over: a start that was on its way may still
/// add a route.
const AGAIN: Duration = Duration::from_millis(100);
/// How often to look while nothing is up. The daemon wakes its supervisor when that changes.
const IDLE: Duration = Duration::from_millis(1000);

#[cfg(test)]
mod tests {
    use std::thread;

    use lifesign_net::namespace::{self, Users};
    use lifesign_net::virtual_ip::Addresses;
    use lifesign_net::virtual_ip::lease::EnforcerChoice;
    use lifesign_net::virtual_ip::netlink::{Installed, Netlink};
    use lifesign_net::virtual_ip::route::HostRoute;
    use lifesign_os::log;

    use super::super::{Post, Supervisor, Untold, listen};
    use super::*;
    use crate::config::Config;
    use crate::config::sample::EXAMPLE;
    use crate::process::executor;

    /// Returns a group whose only service is a route to `ip`.
    fn group(ip: &str) -> Started {
        let begin = EXAMPLE.find("addresses").unwrap();
        let source = format!(
            "{}addresses = [\"{ip}/32@lo\"]\n[[group.service]]\nname = \"route\"\n\
             agent = \"lifesign:route\"\nparameters = {{ prefix = \"{ip}/32\" }}\n",
            &EXAMPLE[..begin]
        );
        let services = Config::parse("test.toml", &source).unwrap().groups.remove(0).services;
        Started { services, ..Started::default() }
    }

    #[test]
    fn the_sleep_ends_in_time_on_a_clock_that_is_a_tenth_slow() {
        let name = "process::supervisor::overdue::tests::\
                    the_sleep_ends_in_time_on_a_clock_that_is_a_tenth_slow";
        if namespace::enter(name, Users::New).unwrap_or_else(|error| panic!("{error}")).is_none() {
            return;
        }
        let ip = "192.0.2.77".parse().unwrap();
        let service = ServiceAddress { ip, prefix: 32, adapter: "lo".to_owned() };
        let addresses = Addresses::open(&[vec![service]], EnforcerChoice::Auto).unwrap();
        let (mut take_down, ends) = (addresses.take_down().unwrap(), Ends::new().unwrap());
        let (log, _drain) = log::channel("test").unwrap();
        ends.set(GroupId::at(0).unwrap(), Some(Instant::ZERO + IDLE));
        let overdue = Overdue::new(&ends, &[group("192.0.2.77")], &mut take_down, &log);
        assert_eq!(overdue.patience(Instant::ZERO), PollTimeout::from(900_u16));
    }

    #[test]
    fn a_route_goes_when_its_time_is_over_and_not_before() {
        let name = "process::supervisor::overdue::tests::\
                    a_route_goes_when_its_time_is_over_and_not_before";
        let entered = namespace::enter(name, Users::New);
        if entered.unwrap_or_else(|error| panic!("{error}")).is_none() {
            return;
        }
        let ip: IpAddr = "192.0.2.77".parse().unwrap();
        let service = ServiceAddress { ip, prefix: 32, adapter: "lo".to_owned() };
        let addresses = Addresses::open(&[vec![service]], EnforcerChoice::Auto).unwrap();
        let mut take_down = addresses.take_down().unwrap();
        let mut netlink = Netlink::open().unwrap();
        netlink.add_address(Installed { index: 1, ip, prefix: 32 }, true, None).unwrap();
        let routes = [ip, "192.0.2.78".parse().unwrap()]
            .map(|ip| HostRoute { ip, index: 1, metric: 1 })
            .map(|route| netlink.add_route(route).map(|()| route).unwrap());
        let (socket, other) = executor::pair().unwrap();
        let (log, _drain) = log::channel("test").unwrap();
        let (ends, groups) = (Ends::new().unwrap(), [group("192.0.2.77")]);
        let post = Post { socket: other, ends: ends.clone() };
        let process = nix::unistd::Pid::this();
        let (up, missing) = (vec![None; MAX_GROUPS], vec![0; MAX_GROUPS]);
        let untold = Untold::default();
        let mut daemon = Supervisor { socket, process, up, missing, ends, untold };
        let group = GroupId::at(0).unwrap();
        thread::scope(|scope| {
            scope.spawn(|| {
                let mut overdue = Overdue::new(&post.ends, &groups, &mut take_down, &log);
                listen(&post.socket, &mut overdue, &mut groups.clone(), &mut [])
            });
            let mut end = clock::now() + IDLE.times(2);
            daemon.set_end(group, Some(end));
            assert!(daemon.set_up(group, Some(lifesign_core::group::Token(1))));
            // A daemon that gets on moves the end.
            for _ in 0..20 {
                thread::sleep(std::time::Duration::from_millis(200));
                if clock::now() < end {
                    end = clock::now() + IDLE.times(2);
                    daemon.set_end(group, Some(end));
                    assert_eq!(netlink.routes().unwrap(), routes);
                }
            }
            for _ in 0..2 {
                while netlink.routes().unwrap() != routes[1..] {
                    assert!(
                        clock::now().since(end) < IDLE.times(20),
                        "it stands for ever: {:?}",
                        netlink.routes()
                    );
                    thread::sleep(std::time::Duration::from_millis(10));
                }
                assert!(clock::now() >= end, "it went before its time");
                // What a start adds that was on its way goes as well.
                netlink.add_route(routes[0]).unwrap();
            }
            assert!(netlink.addresses().unwrap().iter().any(|address| address.ip == ip));
            drop(daemon);
        });
    }
}
