//! Whether the agent of a service would start it, as far as it can tell beforehand.

use lifesign_core::group::{Guard, Token};
use lifesign_core::time::Duration;
use lifesign_node::rehearsal::condition::{Impact, Kind};
use lifesign_node::rehearsal::schedule::Outcome;
use serde::{Deserialize, Serialize};

use super::{Precondition, Probe, Resource, Role, Site};
use crate::config::model::built_in::{BuiltIn, Operation};
use crate::config::programs::Program;
use crate::config::{Group, Service};
use crate::process::agent::{self, Action, Agent, Call, database_protocol, ocf, promotable};
use crate::process::executor::message::{self, Command, invocation, last_words};
use crate::process::executor::run_unless;

const ACTION: &str = "validate-all";
/// What the agents of resource-agents advise for it, most of them.
const TIMEOUT: Duration = Duration::from_millis(20_000);
/// With this level an agent tests the host too, and not only its parameters (OCF 1.1).
const HOST_LEVEL: &str = "10";
/// What `check_binary` of resource-agents says. No earlier service installs a package.
const NO_COMMAND: &str = "couldn't find command: ";

/// The call of an agent's `validate-all`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Validation {
    command: Command,
    is_built_in: bool,
    /// Whether it may need what only the start of its group brings, such as a mounted disk.
    needs_group: bool,
}

impl Resource for (&Group, &Service) {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition> {
        let (group, service) = *self;
        let mut all = Program::Service(group, service).preconditions(site);
        let Some(agent) = &service.agent else { return all };
        let validation =
            || Validation::new(*self, agent, site).map(|it| Probe::Agent(Box::new(it)));
        let (kind, probe) = match &agent.kind {
            agent::Kind::Lsb { .. } | agent::Kind::Heartbeat { .. } => return all,
            agent::Kind::Systemd { unit } => (Kind::Agent, Some(Probe::Unit(unit.clone()))),
            agent::Kind::Ocf { .. } => (Kind::Agent, validation()),
            agent::Kind::BuiltIn(built_in) => match built_in {
                BuiltIn::Dns | BuiltIn::Route => (Kind::Agent, validation()),
                BuiltIn::Postgres | BuiltIn::Redis | BuiltIn::Drbd => (Kind::Replica, validation()),
                BuiltIn::Reservation => (Kind::Disk, validation()),
            },
        };
        all.extend(probe.map(|probe| site.needs((kind, Impact::Start), &service.name, probe)));
        all
    }
}

impl Validation {
    fn new((group, service): (&Group, &Service), agent: &Agent, site: Site<'_>) -> Option<Self> {
        let node = site.settings.name_of(site.me);
        let call = Call { group: &group.name, node: &node, token: Token(0), limit: TIMEOUT };
        let mut command =
            Command { ends_all: true, ..agent::command(service, Action::Look, &call)? };
        promotable::name_action(&mut command.environment, ACTION);
        let is_built_in = if let agent::Kind::BuiltIn(built_in) = agent.kind {
            command.arguments =
                invocation(&built_in.command(Operation::Validate, &agent.parameters)).arguments;
            command.environment.extend(database_protocol::environment(site.settings, group));
            true
        } else {
            ACTION.clone_into(command.arguments.last_mut()?);
            set(&mut command, ocf::CHECK_LEVEL, HOST_LEVEL);
            false
        };
        let is_first = group.all_services().next().is_some_and(|first| first.name == service.name);
        // What is mounted has a guard.
        let may_need_disk = group.with.is_some() || (!is_first && group.guard != Guard::Address);
        let mut words = agent.parameters.iter().flat_map(|it| it.value.split(['/', ' ', ',']));
        let is_near = |ip| group.addresses.iter().any(|address| address.covers(ip));
        let may_need_address = words.any(|word| word.parse().is_ok_and(is_near));
        let needs_group =
            !is_built_in && (may_need_disk || may_need_address || mounts_before(group, service));
        Some(Self { command, is_built_in, needs_group })
    }

    pub(super) const fn timeout(&self) -> Duration {
        Duration::from_micros(self.command.limit_us)
    }

    pub(super) fn run(&self, role: Role, is_cancelled: &dyn Fn() -> bool) -> Outcome {
        // A success there would be no measure for a standby.
        if role == Role::Holder && self.needs_group {
            return Outcome::Skipped;
        }
        let mut command = self.command.clone();
        if role != Role::Standby && self.is_built_in {
            set(&mut command, "LIFESIGN_TOKEN", "1");
        }
        let (ended, output) = run_unless(&command, is_cancelled);
        let said = match (&ended, output.lines().last().filter(|_| self.is_built_in)) {
            (message::Outcome::Exited(_), Some(line)) => line.to_owned(),
            (message::Outcome::Exited(code), None) => {
                format!("{ACTION}: {}{}", ocf::name(*code), last_words(&output))
            }
            (message::Outcome::NotStarted(_) | message::Outcome::Signalled(_), _) => {
                format!("{ACTION}: {ended}")
            }
            _ => format!("{ACTION} has not answered in time"),
        };
        let lacks_package = output.split(NO_COMMAND).nth(1).is_some_and(|it| !it.starts_with('/'));
        match ended {
            message::Outcome::Exited(ocf::SUCCESS) => Outcome::Holds,
            message::Outcome::Exited(ocf::UNIMPLEMENTED) | message::Outcome::Cancelled => {
                Outcome::Unverified(said)
            }
            message::Outcome::Exited(ocf::FAILED_PROMOTED) if self.is_built_in => {
                Outcome::Unserved(said)
            }
            // Our own agents hang only with what they test.
            _ if self.is_built_in => Outcome::Fails(said),
            message::Outcome::TimedOut | message::Outcome::Unkillable => Outcome::Unverified(said),
            // The test of its program says why.
            message::Outcome::NotStarted(_) => Outcome::Skipped,
            _ if lacks_package => Outcome::Fails(said),
            _ if self.needs_group => Outcome::Doubtful(said),
            message::Outcome::Exited(ocf::NOT_INSTALLED) => Outcome::Fails(said),
            // Some agents refuse parameters with which they start well.
            _ if role == Role::Holder => {
                Outcome::Unverified(format!("{said}, yet the service runs"))
            }
            _ => Outcome::Suspect(said),
        }
    }
}

/// Returns whether a service before `service` is seen to mount something.
fn mounts_before(group: &Group, service: &Service) -> bool {
    let earlier = group.all_services().take_while(|it| it.name != service.name);
    earlier
        .flat_map(|it| &it.start.words)
        .any(|it| it.contains("mount") || it.ends_with("/Filesystem"))
}

fn set(command: &mut Command, name: &str, value: &str) {
    command.environment.retain(|(other, _)| other != name);
    command.environment.push((name.to_owned(), value.to_owned()));
}
