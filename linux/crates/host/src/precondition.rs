//! The one list of what a node needs to start and serve its groups. `check` and `apply` go through
//! it once, and the daemon from its start on, again and again. No test changes anything.
//!
//! | file | what it tests |
//! |---|---|
//! | `network` | virtual IPs, routes and forwarding, in the kernel |
//! | `program` | programs, their interpreters, users and secrets |
//! | `service` | agents, by `validate-all`, and units |
//! | [`fence`] | fence devices |

pub mod fence;
pub mod network;
pub mod program;
pub mod service;

use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::rehearsal::condition::{Condition, Impact, Kind, State};
use lifesign_node::rehearsal::schedule::Outcome;
use lifesign_os::clock;
use serde::{Deserialize, Serialize};

use crate::config::programs::Program;
use crate::config::{Config, Group};
use crate::process::agent::inspect::test_unit;

/// How long a test may take besides the programs that it runs.
pub const TIMEOUT: Duration = Duration::from_millis(15_000);
/// How often a test runs, unless it is cheap.
pub const PERIOD: Duration = Duration::from_millis(60_000);

/// Something that a node needs.
#[derive(Clone, Debug)]
pub struct Precondition {
    pub condition: Condition,
    pub probe: Probe,
}

/// All that the test of a precondition has to know.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Probe {
    Addresses(network::Addresses),
    Forwarding(network::Addresses),
    ReversePath(network::Addresses),
    RoutesAccepted(network::Routes),
    RoutesUsed(network::Routes),
    Programs(program::Programs),
    Unit(String),
    Agent(Box<service::Validation>),
    Fence(Box<fence::Device>),
}

/// The part that the node has in the group of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    Holder,
    Standby,
    /// The test must pass in either.
    Unknown,
}

/// For whom preconditions are stated.
#[derive(Clone, Copy)]
struct Site<'s> {
    settings: &'s Config,
    me: NodeId,
    group: Option<GroupId>,
}

/// Each kind of resource states its preconditions so.
trait Resource {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition>;
}

impl Site<'_> {
    fn needs(self, (kind, impact): (Kind, Impact), subject: &str, probe: Probe) -> Precondition {
        let subject = subject.to_owned();
        Precondition {
            condition: Condition { impact, subject, ..Condition::new(kind, self.group) },
            probe,
        }
    }
}

/// Returns the preconditions of node `me`, which is this machine.
pub fn all(settings: &Config, me: NodeId) -> Vec<Precondition> {
    let site = Site { settings, me, group: None };
    let own = || settings.groups().filter(|(_, group)| group.prefer.contains(&me));
    let mut all = Vec::new();
    all.extend(own().flat_map(|(id, it)| it.preconditions(Site { group: Some(id), ..site })));
    let of_node = |it: &Program<'_>| matches!(it, Program::Target(_) | Program::Client(_));
    all.extend(
        settings.programs().into_iter().filter(of_node).flat_map(|it| it.preconditions(site)),
    );
    if own().any(|(_, group)| group.fences_servers()) {
        all.extend(settings.nodes.iter().flat_map(|node| node.preconditions(site)));
    }
    all
}

/// Tests preconditions for a person who waits, and returns those that are not known to hold, each
/// with its outcome. Programs are ended once `patience` is used up.
pub fn test_once(all: Vec<Precondition>, patience: Duration) -> Vec<(Condition, Outcome)> {
    let until = clock::now() + patience;
    let is_over = || clock::now().has_reached(until);
    let tested = all.into_iter().map(|it| (it.condition, it.probe.run(Role::Unknown, &is_over)));
    tested.filter(|(_, it)| !matches!(it, Outcome::Holds | Outcome::Skipped)).collect()
}

/// Returns what a condition is about, as it stands before the reason.
pub fn label(condition: &Condition, settings: &Config) -> String {
    let Condition { kind, subject, .. } = condition;
    let group = condition.group.and_then(|id| settings.groups.get(id.index()));
    match (kind, group.map(|group| &group.name), condition.member) {
        (Kind::Fence, _, Some(node)) => format!("{subject} against {}: ", settings.name_of(node)),
        (Kind::Restart, ..) if condition.state == State::Fails => {
            "a restart would fail: ".to_owned()
        }
        (Kind::Program | Kind::Agent | Kind::Replica | Kind::Disk, Some(group), _)
            if !subject.is_empty() =>
        {
            format!("{group}/{subject}: ")
        }
        (Kind::Program, None, _) => format!("{subject}: "),
        (_, Some(group), _) => format!("{group}: "),
        (_, None, _) => String::new(),
    }
}

impl Resource for Group {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition> {
        let Self {
            addresses,
            mac,
            routes,
            services,
            everywhere,
            ready,
            actions,
            // The daemon reads these back without a test.
            watchdog: _,
            callers: _,
            // These are no resources.
            name: _,
            guard: _,
            is_guard_written: _,
            addresses_last: _,
            prefer: _,
            home: _,
            failback: _,
            promise: _,
            conflict_probe: _,
            failure_window: _,
            moves: _,
            require_ready: _,
            fence_if_stuck: _,
            with: _,
            apart: _,
            avoid: _,
            remote: _,
        } = self;
        let addresses = network::Addresses::new(addresses, *mac, !routes.is_empty());
        let mut all = addresses.preconditions(site);
        all.extend(network::Routes::new(self, addresses, site).preconditions(site));
        let services = everywhere.iter().chain(services);
        all.extend(services.flat_map(|service| (self, service).preconditions(site)));
        let checks = ready.iter().map(|check| Program::Check(self, check));
        let others = checks.chain(actions.iter().map(|action| Program::Action(self, action)));
        all.extend(others.flat_map(|program| program.preconditions(site)));
        all
    }
}

impl Probe {
    /// Runs the test, which may block. Its programs are ended once it `is_cancelled`.
    pub fn run(&self, role: Role, is_cancelled: &dyn Fn() -> bool) -> Outcome {
        let of_kernel = match self {
            Self::Addresses(addresses) => addresses.are_answered(),
            Self::Forwarding(addresses) => addresses.are_forwarded(),
            Self::ReversePath(addresses) => addresses.pass_reverse_path(),
            Self::RoutesAccepted(routes) => routes.are_accepted(),
            Self::RoutesUsed(routes) => routes.are_used(),
            Self::Programs(programs) => return programs.test(role),
            Self::Unit(name) => return test_unit(name),
            Self::Agent(validation) => return validation.run(role, is_cancelled),
            Self::Fence(device) => return device.test(is_cancelled),
        };
        of_kernel.unwrap_or_else(|error| Outcome::Unanswered(error.to_string()))
    }

    /// Returns how long the test may take.
    pub fn timeout(&self) -> Duration {
        match self {
            Self::Agent(validation) => validation.timeout() + TIMEOUT,
            Self::Fence(device) => device.timeout() + TIMEOUT,
            _ => TIMEOUT,
        }
    }

    /// Returns how often the daemon runs it, unless there are many groups.
    pub const fn period(&self) -> Duration {
        match self {
            Self::RoutesAccepted(_) | Self::RoutesUsed(_) => Duration::from_millis(3000),
            Self::Addresses(_) | Self::ReversePath(_) => Duration::from_millis(4000),
            Self::Forwarding(_) | Self::Programs(_) => PERIOD.scaled(1, 3),
            Self::Unit(_) | Self::Agent(_) | Self::Fence(_) => PERIOD,
        }
    }
}
