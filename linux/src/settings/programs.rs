//! The programs that settings have a server run.
//!
//! Whoever has the cluster's key can offer a file over the network, and so can a quorum server that
//! was broken into. Therefore a server runs only what its own files name.

use std::collections::BTreeMap;

use super::model::agent::Parameter;
use super::{Service, Settings};

impl Settings {
    /// Returns a program that these settings run and `known` ones do not, in words, if there is
    /// one.
    #[must_use]
    pub fn unknown_program<'a>(&self, known: impl Iterator<Item = &'a Self>) -> Option<String> {
        let known: Vec<String> = known.flat_map(|known| known.programs().into_keys()).collect();
        let own = self.programs().into_iter();
        own.filter(|(program, _)| !known.contains(program)).map(|(_, name)| name).next()
    }

    /// Returns everything that is run, each with its name for people.
    fn programs(&self) -> BTreeMap<String, String> {
        let mut all = BTreeMap::new();
        for (_, group) in self.groups() {
            for service in &group.services {
                let Service { convention, environment, start, stop, monitor, .. } = service;
                let mut replica = service.replica.clone();
                // Only running an agent tells whether it has this action, and it is compared first.
                if let Some(replica) = replica.as_mut().filter(|_| service.agent.is_some()) {
                    replica.follow = None;
                }
                let commands = (start, stop, monitor, replica);
                let program = format!("{:?}", (convention, environment, commands));
                all.insert(program, format!("service {} of group {}", service.name, group.name));
            }
            let checks = group.ready.iter().map(ToString::to_string);
            all.extend(checks.map(|check| (check, format!("a check of group {}", group.name))));
        }
        for node in &self.nodes {
            for fence in &node.fence {
                let told = [&fence.parameters, &fence.secrets].map(|all| values(all));
                let program = format!("{:?}", (&fence.kind, fence.manner, told));
                all.insert(program, format!("a fence agent of node {}", node.name));
            }
        }
        for target in &self.notify {
            all.insert(format!("{target:?}"), "a `[[notify]]`".to_owned());
        }
        for client in &self.clients {
            let program = format!("{:?} {:?}", client.command, client.user);
            all.insert(program, format!("client {}", client.name));
        }
        all.insert(format!("{:?}", self.key_file), "the key file".to_owned());
        all
    }
}

/// Returns what parameters say, wherever they stand in their file.
fn values(parameters: &[Parameter]) -> Vec<(&str, &str)> {
    parameters.iter().map(|parameter| (&*parameter.name, &*parameter.value)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::{EXAMPLE, example};

    #[test]
    fn an_agent_is_the_same_wherever_it_stands_in_its_file() {
        let read = |first: &str, state: &str, plug: &str| {
            let text = format!(
                "{first}{EXAMPLE}[[group.service]]\nname = \"a\"\nagent = \"ocf:heartbeat:Dummy\"\n\
                 parameters = {{ state = \"{state}\" }}\n\
                 [[node.fence]]\nagent = \"fence_dummy\"\nparameters = {{ plug = \"{plug}\" }}\n"
            );
            Settings::parse("test.toml", &text).unwrap()
        };
        let own = read("", "/a", "1");
        let unknown = |other: Settings| other.unknown_program([&own].into_iter());
        assert_eq!(unknown(read("# one more line\n", "/a", "1")), None);
        assert_eq!(unknown(read("", "/b", "1")).unwrap(), "service a of group www");
        assert_eq!(unknown(read("", "/a", "2")).unwrap(), "a fence agent of node beta");
    }

    #[test]
    fn addresses_may_come_from_others_and_programs_may_not() {
        let unknown = |from: &str, to: &str| {
            let text = EXAMPLE.replace(from, to);
            assert_ne!(text, EXAMPLE, "{from}");
            let own = example();
            Settings::parse("test.toml", &text).unwrap().unknown_program([&own].into_iter())
        };
        assert_eq!(unknown("0.100/24", "0.101/24"), None);
        assert_eq!(unknown("\"www\"", "\"web\""), None, "the same service under another name");
        let service = Some("service nginx of group www".to_owned());
        assert_eq!(unknown("\"nginx\", \"start\"", "\"sh\", \"start\""), service);
        assert_eq!(unknown("/etc/lifesign/key", "/tmp/key"), Some("the key file".to_owned()));
        let hook = "[[notify]]\ncommand = [\"/bin/sh\"]\n[[group]]\nname";
        assert_eq!(unknown("[[group]]\nname", hook), Some("a `[[notify]]`".to_owned()));
    }
}
