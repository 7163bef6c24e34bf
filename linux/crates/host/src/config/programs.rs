//! The programs that settings have a server run, and the paths to which they have it write.
//!
//! Whoever has the cluster's key can offer a file over the network, also a quorum server that
//! has no derived key. Therefore a server runs only what its own files name.

use core::fmt;
use std::collections::BTreeSet;
use std::path::Path;

use lifesign_core::node::NodeId;

use super::action::Action;
use super::health_check::{Check, Probe};
use super::model::agent::Parameter;
use super::model::fence::{Fence, Kind, NO_TIMEOUT};
use super::webhook::Address;
use super::{Client, Config, Group, Link, Node, Service, Target, Way};
use crate::config::model::command::Command;

/// A part of the configuration that has something run.
#[derive(Clone, Copy, Debug)]
pub enum Program<'c> {
    Service(&'c Group, &'c Service),
    Check(&'c Group, &'c Check),
    Action(&'c Group, &'c Action),
    Target(&'c Target),
    Client(&'c Client),
}

impl<'c> Program<'c> {
    /// Returns whether `node` may hold its group, if it has one.
    pub fn concerns(self, node: NodeId) -> bool {
        match self {
            Self::Service(group, _) | Self::Check(group, _) | Self::Action(group, _) => {
                group.prefer.contains(&node)
            }
            Self::Target(_) | Self::Client(_) => true,
        }
    }

    pub fn commands(self) -> Vec<Command> {
        match self {
            Self::Service(_, service) => service.commands(),
            Self::Check(_, Check { probe: Probe::Command(command), .. })
            | Self::Action(_, Action { command, .. })
            | Self::Target(Target { way: Way::Command(command), .. })
            | Self::Client(Client { command, .. }) => vec![command.clone()],
            Self::Target(Target { way: Way::Mail(_), .. }) => vec![Command::new(SENDMAIL)],
            Self::Check(..) | Self::Target(_) => Vec::new(),
        }
    }

    /// Returns the URL to which it sends requests, if it does.
    pub const fn url(self) -> Option<&'c Address> {
        match self {
            Self::Check(_, Check { probe: Probe::Http(address), .. })
            | Self::Target(Target { way: Way::Webhook(address), .. }) => Some(address),
            _ => None,
        }
    }

    /// Returns a text that is equal where the same is run.
    fn identity(self) -> String {
        match self {
            Self::Service(_, service) => {
                let mut service = service.clone();
                // Only running an agent tells whether it has this action, and it is compared first.
                if let Some(replica) = service.replica.as_mut().filter(|_| service.agent.is_some())
                {
                    replica.follow = None;
                }
                format!("{:?} {:?}", service.program(), service.commands())
            }
            Self::Check(_, check) => format!("{:?}", check.probe),
            Self::Action(group, action) => format!("{} {action:?}", group.name),
            Self::Target(target) => format!("{target:?}"),
            Self::Client(client) => {
                format!("client {:?}", Command { nodes: Vec::new(), ..client.command.clone() })
            }
        }
    }
}

/// Its name for people.
impl fmt::Display for Program<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Service(group, it) => write!(out, "service {} of group {}", it.name, group.name),
            Self::Check(group, _) => write!(out, "a health check of group {}", group.name),
            Self::Action(group, _) => write!(out, "an action of group {}", group.name),
            Self::Target(_) => out.write_str("a `[[notify]]`"),
            Self::Client(client) => write!(out, "client {}", client.name),
        }
    }
}

/// The command that takes a mail on its standard input.
pub const SENDMAIL: [&str; 3] = ["/usr/sbin/sendmail", "-t", "-i"];

/// What a server opens as root, and writes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnPath {
    StateDir,
    Control,
    Serial,
    Watchdog,
}

impl fmt::Display for OwnPath {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::StateDir => "this `state_dir`",
            Self::Control => "this `control`",
            Self::Serial => "a serial device",
            Self::Watchdog => "the watchdog's device",
        })
    }
}

impl Config {
    /// Returns a program that these settings run and `known` ones do not, in words, if there is
    /// one.
    #[must_use]
    pub fn unknown_program<'a>(&self, known: impl Iterator<Item = &'a Self>) -> Option<String> {
        let known: Vec<&Self> = known.collect();
        let programs: BTreeSet<String> =
            known.iter().flat_map(|it| it.programs()).map(Program::identity).collect();
        let unknown = self.programs().into_iter().find(|it| !programs.contains(&it.identity()));
        let has_other_keys = known.iter().all(|it| it.key_file != self.key_file);
        let keys = has_other_keys.then(|| "the key file".to_owned());
        keys.or_else(|| unknown.map(|program| program.to_string())).or_else(|| {
            let is_unknown = |node: &&Node| {
                node.fence.iter().any(|fence| !known.iter().any(|it| it.allows(node, fence)))
            };
            let node = self.nodes.iter().rfind(is_unknown)?;
            Some(format!("a fence agent of node {}", node.name))
        })
    }

    /// Returns a path that these settings give the server `name` and `known` ones do not.
    pub fn unknown_path<'a>(
        &self,
        name: &str,
        known: impl Iterator<Item = &'a Self>,
    ) -> Option<OwnPath> {
        let known: Vec<_> = known.flat_map(|known| known.paths(name)).collect();
        self.paths(name).into_iter().find(|path| !known.contains(path)).map(|(what, _)| what)
    }

    fn paths(&self, name: &str) -> Vec<(OwnPath, &Path)> {
        let mut all =
            vec![(OwnPath::StateDir, &*self.state_dir), (OwnPath::Control, &*self.control)];
        if let Some(me) = self.node(name) {
            let ports = self.links.iter().filter_map(Link::serial).flat_map(|it| it.devices(me));
            all.extend(ports.map(|path| (OwnPath::Serial, &**path)));
            let watchdog = self.watchdog.as_ref().and_then(|it| it.device(me));
            all.extend(watchdog.map(|path| (OwnPath::Watchdog, path)));
        }
        all
    }

    /// Returns whether these settings allow `fence` against `node` of other settings. Under another
    /// node, an agent would switch off the wrong machine and call that a success.
    fn allows(&self, node: &Node, fence: &Fence) -> bool {
        let has_it = |own: &&Node| own.fence.iter().any(|own| is_same(own, fence));
        let owners: Vec<&Node> = self.nodes.iter().filter(has_it).collect();
        // These find their machine by the node's name, and so suit a server that is added.
        let is_general = owners.len() > 1 || fence.kind == Kind::Dongle && !owners.is_empty();
        let is_own = owners.iter().any(|own| own.name == node.name);
        is_own || is_general && self.node(&node.name).is_none()
    }
}

fn is_same(one: &Fence, other: &Fence) -> bool {
    (&one.kind, one.manner) == (&other.kind, other.manner)
        && values(&one.parameters) == values(&other.parameters)
        && values(&one.secrets) == values(&other.secrets)
}

/// Returns what parameters say, wherever they stand in their file.
fn values(parameters: &[Parameter]) -> Vec<(&str, &str)> {
    let all = parameters.iter().map(|parameter| (&*parameter.name, &*parameter.value));
    all.filter(|it| *it != NO_TIMEOUT).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::{EXAMPLE, example};

    #[test]
    fn an_agent_is_the_same_wherever_it_stands_in_its_file() {
        let read = |first: &str, state: &str, plug: &str| {
            let text = format!(
                "{first}{EXAMPLE}[[group.service]]\nname = \"a\"\nagent = \"ocf:heartbeat:Dummy\"\n\
                 parameters = {{ state = \"{state}\" }}\n\
                 [[node.fence]]\nagent = \"fence_dummy\"\nparameters = {{ plug = \"{plug}\" }}\n"
            );
            Config::parse("test.toml", &text).unwrap()
        };
        let own = read("", "/a", "1");
        let unknown = |other: Config| other.unknown_program([&own].into_iter());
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
            Config::parse("test.toml", &text).unwrap().unknown_program([&own].into_iter())
        };
        assert_eq!(unknown("0.100/24", "0.101/24"), None);
        assert_eq!(unknown("\"www\"", "\"web\""), None, "the same service under another name");
        let service = Some("service nginx of group www".to_owned());
        assert_eq!(unknown("\"nginx\", \"start\"", "\"sh\", \"start\""), service);
        assert_eq!(unknown("/etc/lifesign/key", "/tmp/key"), Some("the key file".to_owned()));
        let hook = "[[notify]]\ncommand = [\"/bin/sh\"]\n[[group]]\nname";
        assert_eq!(unknown("[[group]]\nname", hook), Some("a `[[notify]]`".to_owned()));
    }

    fn parsed(text: &str) -> Config {
        Config::parse("test.toml", text).unwrap()
    }

    #[test]
    fn a_user_is_neither_dropped_nor_changed_by_others() {
        for table in ["[[group.ready]]", "[[notify]]", "[[client]]\nname = \"a\""] {
            let with = |line| parsed(&format!("{EXAMPLE}{table}\ncommand = [\"/a\"]\n{line}\n"));
            let own = with("user = \"nobody\"");
            let is_known = |line| with(line).unknown_program([&own].into_iter()).is_none();
            assert!(is_known("user = 'nobody'"));
            for line in ["", "user = 'root'", "user = 'nobody'\nsecrets = { A = '/a' }"] {
                assert!(!is_known(line), "{table}: {line}");
            }
        }
    }

    /// Returns a file with one server for each of these plugs of a power switch.
    fn with_plugs(plugs: &[u8]) -> String {
        let mut text = "version = 1\ncluster = 'web'\nkey_file = '/key'\n\
                        [watchdog]\ndevice = '/dev/watchdog'\n\
                        [[link]]\nname = 'lan'\nkind = 'ether'\nadapter = 'eth0'\n\
                        [[link]]\nname = 'ring'\nkind = 'serial'\n\
                        device = ['/dev/ttyS0', '/dev/ttyS1']\nspeed = 921600\n"
            .to_owned();
        for (at, plug) in plugs.iter().enumerate() {
            text += &format!(
                "[[node]]\nname = 'n{at}'\n\
                 [[node.fence]]\nagent = 'fence_dummy'\nparameters = {{ plug = '{plug}' }}\n"
            );
        }
        text
    }

    #[test]
    fn a_fence_agent_stays_with_its_node() {
        let is_known = |own: &[u8], other: &[u8]| {
            let [own, other] = [own, other].map(|plugs| parsed(&with_plugs(plugs)));
            other.unknown_program([&own].into_iter()).is_none()
        };
        assert!(is_known(&[1, 2, 3, 4], &[1, 2, 3]));
        assert!(is_known(&[1, 1, 1], &[1, 1, 1, 1]));
        assert!(!is_known(&[1, 2, 3], &[2, 1, 3]));
        assert!(!is_known(&[1, 1, 3], &[1, 1, 1]));
        assert!(!is_known(&[1, 2, 3], &[1, 2, 3, 3]));
    }

    #[test]
    fn paths_come_from_the_own_file() {
        let text = with_plugs(&[1; 3]);
        let own = parsed(&text);
        let unknown = |text: String| parsed(&text).unknown_path("n0", [&own].into_iter());
        assert_eq!(unknown(with_plugs(&[1; 4])), None);
        assert_eq!(unknown(format!("state_dir = '/a'\n{text}")), Some(OwnPath::StateDir));
        assert_eq!(unknown(format!("control = '/a'\n{text}")), Some(OwnPath::Control));
        assert_eq!(unknown(text.replace("ttyS1", "other")), Some(OwnPath::Serial));
        assert_eq!(unknown(text.replace("/watchdog", "/other")), Some(OwnPath::Watchdog));
        let of_others = "{ n0 = '/dev/watchdog', n1 = '/dev/one', n2 = '/dev/two' }";
        assert_eq!(unknown(text.replace("'/dev/watchdog'", of_others)), None);
    }
}
