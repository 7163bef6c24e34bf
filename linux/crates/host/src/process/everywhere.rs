//! The services that run on every node: their configuration by the core's fingerprints, and their
//! commands.

pub mod started;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::time::Instant;
use lifesign_node::Node;
use lifesign_node::config::Fingerprint;
use lifesign_node::effect::{Job, JobId};
use lifesign_node::engine::Driven;
use lifesign_node::everywhere::Command;
use lifesign_node::service::Action;

use self::started::StartedInstances;
use crate::config::change::moves::{self, ServiceSet};
use crate::config::{Config, Group, Service};
use crate::node_config::{everywhere_fingerprint, everywhere_service};
use crate::process::agent::convention::Convention;
use crate::process::agent::{self, Call, ocf};
use crate::process::executor::message::Run;
use crate::state::started::{Instance, Instances};

/// Those of the active configuration, and those that still run by an earlier one.
#[derive(Clone, Debug, Default)]
pub struct Everywhere {
    configured: Vec<Entry>,
    pub started: StartedInstances,
}

#[derive(Clone, Debug)]
struct Entry {
    program: Fingerprint,
    instance: Instance,
}

impl Entry {
    fn new(instance: Instance) -> Self {
        Self { program: everywhere_fingerprint(&instance.service, &instance.group), instance }
    }
}

impl Everywhere {
    /// Begins with `settings`, and gives the `node` what earlier daemons have `recorded`.
    pub fn new(settings: &Config, recorded: Instances, node: &mut Node<impl Driven>) -> Self {
        let heirs = Heirs::new(settings);
        for instance in recorded.values() {
            heirs.bequeath(instance, node);
        }
        let mut all = Self { configured: Vec::new(), started: StartedInstances::new(recorded) };
        all.configure(settings);
        all
    }

    /// Takes those of `settings`. What runs gets their commands, if they start it in the same way.
    pub fn configure(&mut self, settings: &Config) {
        self.configured.clear();
        for (_, group) in settings.groups() {
            for service in group.everywhere.iter().cloned() {
                let nodes = group.prefer.iter().map(|node| settings.name_of(*node)).collect();
                let entry = Entry::new(Instance { group: group.name.clone(), service, nodes });
                self.started.take_up(&entry);
                self.configured.push(entry);
            }
        }
    }

    /// Has the `node` called `name` stop those that go with its `next` settings and that the record
    /// lacks. A write may have failed, and somebody else may have started them.
    pub(crate) fn stop_unrecorded(
        &mut self,
        next: &Config,
        name: &str,
        node: &mut Node<impl Driven>,
    ) {
        let heirs = Heirs::new(next);
        for entry in &self.configured {
            let Instance { group, service, nodes } = &entry.instance;
            let is_ours = nodes.iter().any(|listed| listed == name);
            if is_ours && !moves::stays_everywhere(next, group, service) && self.started.add(entry)
            {
                heirs.bequeath(&entry.instance, node);
            }
        }
    }

    /// Notes a job that the node has ordered, and returns whether it may run now. Otherwise it is a
    /// start, which is held until the record has it.
    pub fn admit(&mut self, id: JobId, job: Job, now: Instant) -> bool {
        let Job::Everywhere(command) = job else { return true };
        let is_start = matches!(command.action, Action::Look | Action::Start);
        let mut entries = self.configured.iter().filter(|_| is_start);
        let entry = entries.find(|entry| entry.program == command.program);
        entry.is_none_or(|entry| self.started.admit(entry, id, command, now))
    }

    /// Ends the record of a service whose stop the `node` has just seen proved by a `job`.
    pub fn handle_ended(&mut self, job: Job, node: &Node<impl Driven>) {
        if let Job::Everywhere(Command { group, program, action, .. }) = job
            && matches!(action, Action::Stop | Action::Verify)
            && node.group(group).is_some_and(|group| !group.everywhere().has(program))
        {
            self.started.handle_stopped(program);
        }
    }

    fn instance(&self, program: Fingerprint) -> Option<&Instance> {
        let mut entries = self.configured.iter().chain(self.started.entries());
        entries.find(|entry| entry.program == program).map(|entry| &entry.instance)
    }

    pub fn service(&self, program: Fingerprint) -> Option<&Service> {
        Some(&self.instance(program)?.service)
    }

    /// Returns the name of a service with that of its group.
    pub fn name(&self, program: Fingerprint) -> String {
        self.instance(program).map(Instance::name).unwrap_or_default()
    }

    /// Returns what the executor of `node` runs for a command.
    pub fn run(&self, command: Command, node: &str) -> Option<Run> {
        let Instance { group, service, nodes } = self.instance(command.program)?;
        let limit = agent::limit(service, command.action, command.elapsed);
        let call = Call { group, node, token: Token(0), limit };
        let mut run = agent::run(service, command.action, None, &call)?;
        if service.convention == Convention::Ocf {
            let number = nodes.iter().position(|it| it == node).unwrap_or_default();
            run.command.environment.extend(ocf::clone_environment(number, nodes.len()));
        }
        Some(run)
    }
}

/// The groups that can take over an instance.
struct Heirs<'s>(Vec<Heir<'s>>);

struct Heir<'s> {
    id: GroupId,
    name: &'s str,
    services: ServiceSet<'s>,
}

impl<'s> Heirs<'s> {
    fn new(settings: &'s Config) -> Self {
        let heir = |(id, group): (GroupId, &'s Group)| Heir {
            id,
            name: &group.name,
            services: ServiceSet::new(&group.everywhere),
        };
        Self(settings.groups().map(heir).collect())
    }

    /// Returns the group that takes over an instance, or stops it before its successor starts. A
    /// stop by any other group could come after that start.
    fn of(&self, instance: &Instance) -> Option<GroupId> {
        let claim = |heir: &&Heir<'_>| {
            (heir.services.has_program_of(&instance.service), heir.name == instance.group)
        };
        self.0.iter().max_by_key(claim).map(|heir| heir.id)
    }

    fn bequeath(&self, instance: &Instance, node: &mut Node<impl Driven>) {
        if let Some(id) = self.of(instance) {
            node.inherit_everywhere(id, everywhere_service(&instance.service, &instance.group));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn an_instance_goes_to_the_group_with_its_program_and_else_to_that_with_its_name() {
        let group = |name: &str| {
            format!(
                "[[group]]\nname = '{name}'\n\
                 service = [{{ name = 'proxy', agent = 'lsb:{name}', everywhere = true }}]\n"
            )
        };
        let parse = |names: &[&str]| {
            let groups: String = names.iter().copied().map(group).collect();
            Config::parse("test.toml", &format!("{EXAMPLE}{groups}")).unwrap()
        };
        let settings = parse(&["one", "two", "three"]);
        let heir = |group: &str, program: &str| {
            let service = parse(&[program]).groups.pop().unwrap().everywhere.remove(0);
            let instance = Instance { group: group.to_owned(), service, nodes: Vec::new() };
            Heirs::new(&settings).of(&instance)
        };
        assert_eq!(heir("two", "one"), settings.group("one"));
        assert_eq!(heir("two", "other"), settings.group("two"));
        assert!(heir("gone", "other").is_some());
    }
}
