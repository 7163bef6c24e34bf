//! The released supervisor.

use std::io;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::time::Instant;
use lifesign_host::config::Link;
use lifesign_host::process::executor::Executor;
use lifesign_host::process::started_services::Change;
use lifesign_host::process::supervisor;
use lifesign_host::process::supervisor::farewell::{self, Way};
use lifesign_host::process::watchdog::feeder::Feeding;
use lifesign_host::state::started::{Started, Terms};
use lifesign_net::virtual_ip::{ServiceAddress, TakeDown};
use lifesign_os::log::Logger;
use nix::unistd::Pid;

use super::settings::{Group, Service, Settings};

/// The daemon's end.
#[derive(Debug)]
pub struct Supervisor(supervisor::Supervisor);

impl Supervisor {
    pub fn part() -> io::Result<Parted> {
        Ok(match supervisor::Supervisor::part()? {
            supervisor::Parted::Daemon(it) => Parted::Daemon(Self(it)),
            supervisor::Parted::Supervisor(it) => Parted::Supervisor(Post(it)),
        })
    }

    pub fn set_services<'s>(
        &mut self,
        group: GroupId,
        services: impl ExactSizeIterator<Item = &'s Service>,
    ) {
        self.0.change(Change::Count { group: group.number(), count: services.len() });
        services.enumerate().for_each(|(at, service)| self.set_service(group, at, service));
    }

    pub fn set_name(&mut self, group: GroupId, settings: &Group) {
        self.0.change(Change::Terms { group: group.number(), terms: Terms::of(&settings.inner()) });
    }

    pub fn set_service(&mut self, group: GroupId, at: usize, service: &Service) {
        let service = Box::new(service.inner());
        self.0.change(Change::Service { group: group.number(), at, service });
    }

    pub fn set_way(&mut self, link: LinkId, way: Way) {
        self.0.set_way(link, way);
    }

    pub fn set_addresses(&mut self, services: Vec<ServiceAddress>) {
        self.0.set_addresses(services);
    }

    pub fn tell_rest(&mut self) -> bool {
        self.0.tell_rest()
    }

    pub fn leave_farewell(&mut self, link: u8, frame: &[u8]) -> bool {
        self.0.leave_farewell(link, frame)
    }

    pub fn set_up(&mut self, group: GroupId, token: Option<Token>) -> bool {
        self.0.set_up(group, token)
    }

    pub fn set_missing(&mut self, group: GroupId, services: u64) -> bool {
        self.0.set_missing(group, services)
    }

    pub fn set_end(&self, group: GroupId, end: Option<Instant>) {
        self.0.set_end(group, end);
    }

    pub fn dismiss(&mut self) -> bool {
        self.0.dismiss()
    }

    pub const fn process(&self) -> Pid {
        self.0.process()
    }
}

/// Which of the two processes this is after they have parted.
#[derive(Debug)]
pub enum Parted {
    /// The daemon.
    Daemon(Supervisor),
    /// The supervisor.
    Supervisor(Post),
}

/// The supervisor's end.
#[derive(Debug)]
pub struct Post(supervisor::Post);

impl Post {
    pub fn watch(self, tools: Tools, logger: &Logger) -> ! {
        let Tools { take_down, executor, node, groups, links, feeding } = tools;
        let started = |group: lifesign_host::config::Group| Started {
            terms: Terms::of(&group),
            services: group.services,
            ..Started::default()
        };
        let tools = supervisor::Tools {
            groups: groups.iter().map(Group::inner).map(started).collect(),
            executor_process: None,
            record: None,
            take_down,
            executor,
            node,
            links,
            feeding,
        };
        self.0.watch(tools, logger)
    }
}

/// What the supervisor works with once the daemon is dead.
#[derive(Debug)]
pub struct Tools {
    /// Takes every service address down.
    pub take_down: TakeDown,
    /// Runs the stop commands.
    pub executor: Executor,
    /// The name of this node.
    pub node: String,
    /// The groups, by number.
    pub groups: Vec<Group>,
    /// For each link, how a farewell goes over it.
    pub links: Vec<Way>,
    /// The way to what feeds the watchdog, if this node has one.
    pub feeding: Option<Feeding>,
}

pub fn way(link: &Link, settings: &Settings, me: NodeId) -> Way {
    farewell::way(link, &settings.inner(), me)
}

pub fn ways(settings: &Settings, me: NodeId) -> Vec<Way> {
    farewell::ways(&settings.inner(), me)
}
