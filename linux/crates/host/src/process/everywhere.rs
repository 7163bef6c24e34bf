//! The services that run on every node: their configuration by the core's fingerprints, and their
//! commands.

use crate::config::{Config, Service};
use crate::process::agent::convention::Convention;
use crate::process::agent::{self, Call, ocf};
use crate::process::executor::message::Run;
use lifesign_core::group::Token;
use lifesign_node::config::Fingerprint;
use lifesign_node::everywhere::Command;

use crate::node_config::everywhere_fingerprint;

/// Those of the active configuration, and those that still run by an earlier one.
#[derive(Clone, Debug, Default)]
pub struct Everywhere(Vec<Entry>);

#[derive(Clone, Debug)]
struct Entry {
    program: Fingerprint,
    group: String,
    service: Service,
    /// The names of its nodes.
    nodes: Vec<String>,
}

impl Everywhere {
    /// Takes those of `settings`, and keeps others for as long as they `may_run`.
    pub fn configure(&mut self, settings: &Config, may_run: impl Fn(Fingerprint) -> bool) {
        self.0.retain(|it| may_run(it.program));
        for (_, group) in settings.groups() {
            for service in group.everywhere.iter().cloned() {
                let program = everywhere_fingerprint(&service, &group.name);
                let nodes = group.prefer.iter().map(|it| settings.name_of(*it)).collect();
                self.0.retain(|it| it.program != program);
                self.0.push(Entry { program, group: group.name.clone(), service, nodes });
            }
        }
    }

    fn entry(&self, program: Fingerprint) -> Option<&Entry> {
        self.0.iter().find(|it| it.program == program)
    }

    pub fn service(&self, program: Fingerprint) -> Option<&Service> {
        Some(&self.entry(program)?.service)
    }

    /// Returns the name of a service with that of its group.
    pub fn name(&self, program: Fingerprint) -> String {
        self.entry(program)
            .map(|it| format!("{}/{}", it.group, it.service.name))
            .unwrap_or_default()
    }

    /// Returns what the executor of `node` runs for a command.
    pub fn run(&self, command: Command, node: &str) -> Option<Run> {
        let Entry { group, service, nodes, .. } = self.entry(command.program)?;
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
