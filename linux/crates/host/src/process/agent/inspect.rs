//! Checks whether a machine has the agents that its groups need, and whether they know their
//! parameters.
//!
//! Only what runs on this node is checked. No service is started: an OCF agent is asked for its
//! meta-data, and systemd for the state of a unit. Fence agents are in `fences`, units in `units`.

mod commands;
mod databases;
mod fences;
mod units;

use core::ops::Range;
use std::collections::BTreeMap;
use std::path::Path;

use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use nix::unistd::{AccessFlags, access};

use self::units::PATIENCE;
pub(crate) use self::units::test_unit;
use super::built_in;
use super::metadata::Metadata;
use super::{Agent, Kind, Parameter, ocf, pacemaker};
use crate::config::health_check::Probe;
use crate::config::mistake::{Mistakes, did_you_mean};
use crate::config::model::built_in::BuiltIn;
use crate::config::redact::looks::is_secret;
use crate::config::{Config, Service};

/// What it means that this machine lacks something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lack {
    /// It is worth a word: the settings may be meant for another machine.
    Noted,
    /// It is a mistake.
    Refused,
}

/// Looks at every agent that may run on node `me`, which is this machine. The `settings`, settled
/// for it, are those of `source`, which came from `path`; they learn the limits that agents advise,
/// where they leave them out, and which fence agents can tell whether a server has power. Returns
/// what is not wise.
///
/// # Errors
/// Every mistake, where the settings have it.
pub fn inspect(
    settings: &mut Config,
    me: NodeId,
    file: (&str, &str),
    lack: Lack,
) -> Result<Vec<String>, Mistakes> {
    inspect_with(settings, me, file, (lack, Lack::Refused))
}

/// Does the same, and `misfit` says what it means that an agent wants other parameters. An update
/// of its package can bring that about, which must not keep the daemon from starting.
///
/// # Errors
/// Likewise.
pub fn inspect_with(
    settings: &mut Config,
    me: NodeId,
    (path, source): (&str, &str),
    (lack, misfit): (Lack, Lack),
) -> Result<Vec<String>, Mistakes> {
    let mut inspector = Inspector {
        node: settings.name_of(me),
        misfit,
        mistakes: Mistakes::new(path, source),
        advice: Vec::new(),
        lack,
        known: BTreeMap::new(),
    };
    for group in settings.groups.iter_mut().filter(|group| group.prefer.contains(&me)) {
        for service in group.services.iter_mut().filter(|it| it.agent.is_some()) {
            // On the time for a stop all nodes must agree where it guards the group.
            service.left_out.stop &= group.guard != Guard::Stop;
        }
        for service in group.everywhere.iter_mut().chain(&mut group.services) {
            let Some(agent) = service.agent.take() else { continue };
            let name = format!("{}/{}", group.name, service.name);
            inspector.look_at(&agent, service, &name);
            service.agent = Some(agent);
        }
    }
    inspector.look_at_databases(settings, me);
    inspector.look_at_fences(settings, me);
    inspector.look_at_commands(settings, me, source);
    let Inspector { mistakes, advice, .. } = inspector;
    mistakes.or(Some(advice))
}

/// Returns how long [`inspect`] may take where no agent answers.
pub fn longest_inspection(settings: &Config) -> Duration {
    let services = settings.groups.iter().flat_map(|group| group.all_services());
    let agents = services.filter(|it| it.agent.is_some()).count();
    let checks = settings.groups.iter().flat_map(|group| &group.ready);
    let units = checks.filter(|check| matches!(check.probe, Probe::Unit(_))).count();
    let fences: usize = settings.nodes.iter().map(|node| node.fence.len()).sum();
    // A fence agent may be asked two things.
    PATIENCE.times((agents + units + 2 * fences) as u64 + 1)
}

/// An agent, in the words of the settings.
pub(super) struct Subject<'s> {
    /// What it is called.
    name: String,
    /// Where the settings name it.
    span: &'s Range<usize>,
    /// Where to get it.
    source: Option<String>,
}

impl Subject<'_> {
    /// Returns how the parameter called `name` would be written.
    fn example(&self, name: &str) -> String {
        if is_secret(name) {
            return format!("add `secrets = {{ {name} = \"/path/of/file\" }}`");
        }
        format!("add `parameters = {{ {name} = \"..\" }}`")
    }
}

impl Agent {
    fn subject(&self) -> Subject<'_> {
        let source = source_of(&self.kind);
        Subject { name: self.kind.to_string(), span: &self.span, source }
    }
}

struct Inspector {
    mistakes: Mistakes,
    advice: Vec<String>,
    lack: Lack,
    misfit: Lack,
    /// The name of this node.
    node: String,
    /// What each agent says of itself; many services may have the same.
    known: BTreeMap<String, Result<Metadata, String>>,
}

impl Inspector {
    fn look_at(&mut self, agent: &Agent, service: &mut Service, name: &str) {
        let Some(program) = &service.start.words.first().cloned() else { return };
        match &agent.kind {
            Kind::Systemd { unit } => self.ask_systemd(agent, unit, name),
            Kind::Ocf { name: kind, .. } => {
                if let Some(instead) = pacemaker::replacement(kind) {
                    self.advice.push(format!("{name}: {} needs Pacemaker: {instead}", agent.kind));
                } else if service.replica.is_none() && pacemaker::calls_tools(kind, program) {
                    self.advice.push(format!(
                        "{name}: {} seems to call Pacemaker's tools, which fails; if it reports on \
                         its node, write a health check in its place",
                        agent.kind
                    ));
                }
                if self.is_there(&agent.subject(), program) {
                    self.ask_agent(agent, service, program, name);
                    if service.replica.is_some() && pacemaker::shares_attributes(program) {
                        self.advice.push(format!(
                            "{name}: {} seems to ask Pacemaker about other nodes, which fails; \
                             only a promotion score for its own node is obeyed",
                            agent.kind
                        ));
                    }
                }
            }
            Kind::BuiltIn(BuiltIn::Dns) => {
                if let Err(why) = built_in::inspect_dns(&agent.parameters) {
                    self.lacks(&agent.subject(), &why, None);
                }
            }
            Kind::BuiltIn(_) => {}
            Kind::Lsb { .. } | Kind::Heartbeat { .. } => {
                self.is_there(&agent.subject(), program);
            }
        }
    }

    /// Returns whether the agent's program can be run, and notes if not.
    pub(super) fn is_there(&mut self, subject: &Subject<'_>, program: &str) -> bool {
        let path = Path::new(program);
        if !path.is_file() {
            let hint = subject.source.clone();
            self.lacks(subject, &format!("there is no {program}"), hint);
            return false;
        }
        let is_executable = access(path, AccessFlags::X_OK).is_ok();
        if !is_executable {
            let why = format!("{program} may not be executed");
            self.lacks(subject, &why, Some(format!("chmod 755 {program}")));
        }
        is_executable
    }

    pub(super) fn lacks(&mut self, subject: &Subject<'_>, why: &str, hint: Option<String>) {
        let title = format!("this host has no agent {}", subject.name);
        match self.lack {
            Lack::Noted => {
                let hint = hint.map(|hint| format!("; {hint}")).unwrap_or_default();
                self.advice.push(format!("{title}: {why}{hint}"));
            }
            Lack::Refused => {
                self.mistakes.add(subject.span.clone(), title).label(why).maybe_hint(hint);
            }
        }
    }

    fn ask_agent(&mut self, agent: &Agent, service: &mut Service, program: &str, name: &str) {
        let ask = || Metadata::ask(program, &service.environment);
        let known = self.known.entry(program.to_owned()).or_insert_with(ask);
        let metadata = match known {
            Ok(metadata) => &metadata.clone(),
            Err(why) => {
                self.advice.push(format!(
                    "{name}: the parameters are not checked, for {} meta-data: {why}",
                    agent.kind
                ));
                return;
            }
        };
        let told = told_to(agent, service, &self.node);
        let told: Vec<&Parameter> = told.iter().collect();
        self.check_parameters((&agent.subject(), name), &told, metadata);
        self.advice.extend(deprecated(&agent.subject(), &told, metadata, name));
        if let Some(replica) = &mut service.replica {
            let knows = |action: &str| metadata.actions.iter().any(|known| known == action);
            replica.follow.take_if(|_| !knows("notify"));
            if !knows("promote") {
                self.mistakes
                    .add(agent.span.clone(), format!("{} cannot be promoted", agent.kind))
                    .label("it has no action `promote`")
                    .hint("leave `promotable` out");
            }
        }
        let left_out = service.left_out;
        for (action, key, is_left_out, limit) in [
            ("start", "start_timeout", left_out.start, &mut service.start_limit),
            ("stop", "stop_timeout", left_out.stop, &mut service.stop_limit),
            ("monitor", "monitor_timeout", left_out.monitor, &mut service.monitor_limit),
        ] {
            match metadata.timeout(action).filter(|advised| *advised > *limit) {
                Some(advised) if is_left_out => *limit = advised,
                Some(advised) => self.advice.push(format!(
                    "{name}: {key} is {limit}, and {} advises {advised}",
                    agent.kind
                )),
                None => {}
            }
        }
    }
}

/// Returns where to get an agent.
fn source_of(kind: &Kind) -> Option<String> {
    let package = match kind {
        Kind::Ocf { provider, .. } => match provider.as_str() {
            "heartbeat" => "resource-agents",
            "pacemaker" => "pacemaker-resource-agents",
            _ => return None,
        },
        Kind::Heartbeat { script } => match script.as_str() {
            "drbddisk" => "drbd-utils",
            "ldirectord" => "ldirectord",
            // The package of heartbeat would start the old cluster manager for the same addresses.
            path if path.starts_with('/') => return None,
            _ => {
                let hint = "copy it from the old node to /etc/ha.d/resource.d; do not install \
                            heartbeat, which would start beside lifesign";
                return Some(hint.to_owned());
            }
        },
        Kind::Systemd { .. } | Kind::Lsb { .. } | Kind::BuiltIn(_) => return None,
    };
    Some(format!("install the package {package}"))
}

/// Returns the parameters of an OCF agent on `node` that its meta-data should list.
fn told_to(agent: &Agent, service: &Service, node: &str) -> Vec<Parameter> {
    /// The shell library of all agents reads these.
    const OF_LIBRARY: [&str; 3] = ["trace_ra", "trace_file", "trace_dir"];
    let secrets = service.start.secrets.iter().filter_map(|secret| {
        let name = secret.name.strip_prefix(ocf::PARAMETER)?.to_owned();
        Some(Parameter { name, value: String::new(), span: agent.span.clone() })
    });
    let open = agent.parameters.iter().chain(service.parameters_on(node)).cloned();
    open.chain(secrets).filter(|it| !OF_LIBRARY.contains(&&*it.name)).collect()
}

impl Inspector {
    /// Notes those of `told` that the agent of `owner` does not know, and what it needs besides.
    fn check_parameters(
        &mut self,
        (subject, owner): (&Subject<'_>, &str),
        told: &[&Parameter],
        metadata: &Metadata,
    ) {
        let mut note =
            |span: &Range<usize>, title: String, label: &str, hint: String| match self.misfit {
                Lack::Noted => self.advice.push(format!("{owner}: {title}: {label}; {hint}")),
                Lack::Refused => _ = self.mistakes.add(span.clone(), title).label(label).hint(hint),
            };
        let known: Vec<&str> = metadata.parameters.iter().map(|it| it.name.as_str()).collect();
        for Parameter { name, span, .. } in told.iter().filter(|it| !known.contains(&&*it.name)) {
            let hint = match did_you_mean(name, known.iter().copied()) {
                Some(meant) => meant,
                None if known.is_empty() => "it has none".to_owned(),
                None => format!("known: {}", known.join(", ")),
            };
            let label = format!("{} has no such parameter", subject.name);
            note(span, format!("unknown parameter `{name}`"), &label, hint);
        }
        let given: Vec<&str> = told.iter().map(|parameter| parameter.name.as_str()).collect();
        for missing in metadata.missing(&given) {
            let title = format!("the parameter `{missing}` is missing");
            note(subject.span, title, "this agent must have it", subject.example(missing));
        }
    }
}

/// Says which of `told` the agent would rather be told in another way; `name` is who tells it.
pub(super) fn deprecated(
    subject: &Subject<'_>,
    told: &[&Parameter],
    metadata: &Metadata,
    name: &str,
) -> Vec<String> {
    let is_old = |parameter: &&&Parameter| {
        let mut known = metadata.parameters.iter();
        known.any(|known| known.name == parameter.name && known.is_deprecated)
    };
    let old = told.iter().filter(is_old).map(|parameter| {
        let newer = metadata.parameters.iter();
        let mut newer = newer.filter(|known| known.obsoletes.as_ref() == Some(&parameter.name));
        let hint = newer.next().map(|known| format!(" in favour of `{}`", known.name));
        let hint = hint.unwrap_or_default();
        format!("{name}: {} deprecates `{}`{hint}", subject.name, parameter.name)
    });
    old.collect()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use lifesign_test_runner::files::Folder;

    use super::*;
    use crate::config::sample::EXAMPLE;
    use crate::process::agent::Places;

    const METADATA: &str = "#!/bin/sh\necho called >>$0.calls\n\
        [ \"$1 $__OCF_ACTION $OCF_RESOURCE_TYPE\" = \"meta-data meta-data thing\" ] || exit 2\n\
        cat <<END\n<resource-agent name=\"thing\"><parameters>\n\
        <parameter name=\"state\"/><parameter name=\"old\" deprecated=\"1\"/>\n\
        <parameter name=\"target\" required=\"1\"><content type=\"string\"/></parameter>\n\
        </parameters><actions><action name=\"start\" timeout=\"10\"/>\n\
        <action name=\"stop\" timeout=\"90s\"/></actions></resource-agent>\nEND\n";

    /// A machine with the agent `thing` of `own`, which is `script`.
    fn machine(script: &str, mode: u32) -> (Folder, Places) {
        let folder = Folder::new("inspect");
        let agents = folder.path.join("resource.d/own");
        fs::create_dir_all(&agents).unwrap();
        fs::write(agents.join("thing"), script).unwrap();
        fs::set_permissions(agents.join("thing"), fs::Permissions::from_mode(mode)).unwrap();
        let places = Places { ocf_root: folder.path.clone(), ..Places::default() };
        (folder, places)
    }

    /// Returns the example with `lines` in place of the service's commands.
    fn example(lines: &str) -> String {
        let begin = EXAMPLE.find("start = ").unwrap();
        format!("{}{lines}\n", &EXAMPLE[..begin])
    }

    /// Returns what is said of the example with `lines` in place of the service's commands.
    fn said(places: &Places, lines: &str, lack: Lack) -> Result<Vec<String>, String> {
        let source = example(lines);
        let parsed = Config::parse("test.toml", &source);
        let mut settings = parsed.unwrap_or_else(|mistakes| panic!("{mistakes}"));
        places.settle(&mut settings);
        let me = settings.node("alpha").unwrap();
        inspect(&mut settings, me, ("test.toml", &source), lack)
            .map_err(|mistakes| mistakes.to_string())
    }

    #[test]
    fn parameters_are_checked_where_they_stand() {
        let (_folder, places) = machine(METADATA, 0o755);
        let lines = "agent = \"ocf:own:thing\"\nparameters = { stat = \"1\", old = \"2\" }";
        let text = said(&places, lines, Lack::Noted).unwrap_err();
        for expected in [
            "error: unknown parameter `stat`\n  --> test.toml:32:16",
            "did you mean \"state\"?",
            "error: the parameter `target` is missing\n  --> test.toml:31:9",
            "add `parameters = { target = \"..\" }`",
        ] {
            assert!(text.contains(expected), "{expected} is not in\n{text}");
        }
    }

    #[test]
    fn limits_below_what_the_agent_advises_are_said() {
        let (folder, places) = machine(METADATA, 0o755);
        let lines = "agent = \"ocf:own:thing\"\nparameters = { old = \"1\", target = \"2\" }\n\
                     stop_limit = \"5s\"";
        let advice = said(&places, lines, Lack::Refused).unwrap();
        assert_eq!(
            advice,
            [
                "www/nginx: ocf:own:thing deprecates `old`",
                "www/nginx: stop_timeout is 5000 ms, and ocf:own:thing advises 90 s"
            ]
        );
        let calls = fs::read_to_string(folder.path.join("resource.d/own/thing.calls")).unwrap();
        assert_eq!(calls, "called\n");
    }

    #[test]
    fn limits_that_are_left_out_are_those_that_the_agent_advises() {
        let (_folder, places) = machine(METADATA, 0o755);
        let lines = "agent = \"ocf:own:thing\"\nparameters = { target = \"2\" }\n";
        for (guard, expected_s) in [("address", 90), ("stop", 5)] {
            let source =
                example(lines).replace("guard = \"address\"", &format!("guard = \"{guard}\""));
            let mut settings = Config::parse("test.toml", &source).unwrap();
            places.settle(&mut settings);
            let me = settings.node("alpha").unwrap();
            let digest = settings.digest();
            inspect(&mut settings, me, ("test.toml", &source), Lack::Refused).unwrap();
            let service = &settings.groups[0].services[0];
            let limits = [service.start_limit, service.stop_limit, service.monitor_limit];
            let expected = [10, expected_s, 5].map(|seconds| Duration::from_millis(1000 * seconds));
            assert_eq!(limits, expected, "{guard}");
            assert_eq!(settings.digest(), digest, "what all nodes agree on stays as it is");
        }
    }

    #[test]
    fn an_agent_that_is_not_there_is_a_mistake_where_it_would_run() {
        let (_folder, places) = machine(METADATA, 0o644);
        let missing = "agent = \"ocf:heartbeat:nginx\"";
        let text = said(&places, missing, Lack::Refused).unwrap_err();
        assert!(text.contains("this host has no agent ocf:heartbeat:nginx"), "{text}");
        assert!(text.contains("install the package resource-agents"), "{text}");
        let advice = said(&places, missing, Lack::Noted).unwrap();
        assert!(advice[0].ends_with("; install the package resource-agents"), "{advice:?}");
        let text = said(&places, "agent = \"ocf:own:thing\"", Lack::Refused).unwrap_err();
        assert!(text.contains("may not be executed"), "{text}");
    }

    #[test]
    fn scripts_of_linux_ha_come_without_its_cluster_manager() {
        for (script, expected) in [
            ("drbddisk", "install the package drbd-utils"),
            ("ldirectord", "install the package ldirectord"),
            ("web", "copy it from the old node"),
        ] {
            let hint = source_of(&Kind::Heartbeat { script: script.to_owned() }).unwrap();
            assert!(hint.starts_with(expected), "{script}: {hint}");
        }
    }

    #[test]
    fn an_agent_without_metadata_is_advised_against() {
        let (_folder, places) = machine("#!/bin/sh\nexit 3\n", 0o755);
        let lines = "agent = \"ocf:own:thing\"\nparameters = { any = \"1\" }";
        assert_eq!(
            said(&places, lines, Lack::Refused).unwrap(),
            ["www/nginx: the parameters are not checked, for ocf:own:thing meta-data: not \
              implemented (3)"]
        );
    }

    #[test]
    fn agents_of_other_nodes_are_not_looked_at() {
        let (_folder, places) = machine(METADATA, 0o755);
        let source = example("agent = \"lsb:/no/such\"");
        let source = source.replace("prefer = [\"alpha\", \"beta\"]", "prefer = [\"beta\"]");
        let mut settings = Config::parse("test.toml", &source).unwrap();
        places.settle(&mut settings);
        let mut look = |name: &str| {
            let me = settings.node(name).unwrap();
            inspect(&mut settings, me, ("test.toml", &source), Lack::Refused)
        };
        assert_eq!(look("alpha").unwrap(), Vec::<String>::new());
        assert!(look("beta").is_err());
    }
}
