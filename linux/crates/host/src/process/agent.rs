//! Service agents: programs that start, stop and monitor a service for a cluster manager.
//!
//! | kind | program | called with | said by |
//! |---|---|---|---|
//! | `ocf:PROVIDER:TYPE` | `$OCF_ROOT/resource.d/PROVIDER/TYPE` | `start` `stop` `monitor` | exit code |
//! | `systemd:UNIT` | `systemctl`; to stop, this one | `start` `stop` `is-active` | exit code and word |
//! | `lsb:SCRIPT` | `/etc/init.d/SCRIPT` | `start` `stop` `status` | exit code |
//! | `heartbeat:SCRIPT` | `/etc/ha.d/resource.d/SCRIPT`, `/etc/init.d/SCRIPT` | arguments, then the same | text |
//! | `lifesign:NAME` | this one, `agent NAME` | the operation, parameters | exit code |
//!
//! The settings name an [`Agent`] and turn it into the commands and the environment of a
//! [`Service`]; [`Places::settle`] lets them lead to where the program is on this machine.
//! [`command`] is what the daemon and its supervisor run, and [`convention::judge`] how both read
//! the outcome. A stop is believed when the agent, asked again, says that nothing runs.
//!
//! | file | what it is |
//! |---|---|
//! | [`convention`] | what exit codes and output mean |
//! | [`built_in`] | those that are part of lifesign |
//! | `database_protocol` | what the daemon and the agents for replicated data tell each other |
//! | [`ocf`] | the environment and the exit codes of OCF |
//! | `promotable` | the commands of a service that runs on every server, and their answers |
//! | `pacemaker` | what promotable OCF agents expect of Pacemaker |
//! | [`fence`] | the agents that make certain that a server is silent |
//! | [`inspect`] | whether a machine has its agents, and whether they know their parameters |
//! | [`metadata`] | what an OCF agent says of itself |
//! | `unit` | units of systemd, which leaves them to lifesign when the machine goes down |
//! | `child` | a program that is asked something, bounded in time and output |

pub mod built_in;
mod child;
pub mod convention;
pub mod database_protocol;
pub mod fence;
pub mod inspect;
pub mod metadata;
pub mod ocf;
pub mod pacemaker;
pub mod promotable;
pub mod unit;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use lifesign_core::group::Token;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::effect::ServiceCommand;
use lifesign_node::sweep::Finding;
use lifesign_os::error_text;

use self::convention::{Convention, Judgement};
use super::executor::message::{Run, ServiceName, Ties};
use crate::config::model::agent::OCF_ROOTS;
use crate::config::{Config, Group, Service};
use crate::process::executor::message::{Command, Outcome, invocation};
use crate::process::executor::{GRACE, OUTPUT_LEN_MAX};
use crate::state::started::Terms;

pub use lifesign_node::service::Action;

pub use crate::config::model::agent::{Agent, Kind, Parameter, Places, instance};

impl Places {
    /// Returns those of this machine: `OCF_ROOT` and `HA_RSCTMP` of the environment, else the usual
    /// ones that are there.
    #[must_use]
    pub fn here() -> Self {
        let variable = |name: &str| {
            std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute())
        };
        let usual = || OCF_ROOTS.iter().map(PathBuf::from).find(|root| root.is_dir());
        let default = Self::default();
        Self {
            ocf_root: variable("OCF_ROOT").or_else(usual).unwrap_or(default.ocf_root),
            temporary: variable("HA_RSCTMP").unwrap_or(default.temporary),
        }
    }

    /// Lets every service with an agent run the program that is on this machine. What is nowhere
    /// keeps its best place.
    pub fn settle(&self, settings: &mut Config) {
        for group in &mut settings.groups {
            for service in group.everywhere.iter_mut().chain(&mut group.services) {
                let Some(mut agent) = service.agent.take() else { continue };
                if let (true, Kind::Systemd { unit }) = (service.is_unit_or_script, &agent.kind) {
                    let script = Kind::Lsb { script: unit.clone() };
                    if !unit::is_installed(unit)
                        && script.programs(self).iter().any(|it| it.is_file())
                    {
                        agent.kind = script;
                    }
                }
                let programs = agent.kind.programs(self);
                let there = programs.iter().find(|program| program.is_file());
                if let Some(program) = there.or_else(|| programs.first()) {
                    agent.equip(service, &group.name, program, self);
                }
                service.agent = Some(agent);
            }
            for service in group.services.iter_mut().filter(|it| it.replica.is_some()) {
                promotable::settle(service, &settings.state_dir);
            }
        }
    }

    /// Makes the folder in which agents keep what they remember, if node `me` may run one that
    /// wants it, and the tools that promotable ones call.
    ///
    /// # Errors
    /// Why it cannot be made, in one line.
    pub fn prepare(&self, settings: &Config, me: NodeId) -> Result<(), String> {
        let wants_folder = |service: &Service| {
            matches!(service.convention, Convention::Ocf | Convention::Heartbeat)
        };
        let mut own = settings.groups.iter().filter(|group| group.prefer.contains(&me));
        if own.clone().filter_map(Group::promotable).any(promotable::has_ocf_agent) {
            pacemaker::install(&settings.state_dir, &settings.name_of(me))?;
        }
        if self.temporary.is_dir() || !own.any(|group| group.all_services().any(wants_folder)) {
            return Ok(());
        }
        // As its package makes it: everybody may write there, and remove nothing of others.
        let made = DirBuilder::new().recursive(true).mode(0o1755).create(&self.temporary);
        made.map_err(|error| {
            let folder = self.temporary.display();
            format!(
                "create {folder}: {}; agents keep their state there, or where HA_RSCTMP says",
                error_text(&error)
            )
        })
    }
}

/// The circumstances under which a service's command runs.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// The name of its group.
    pub group: &'a str,
    /// The name of this node.
    pub node: &'a str,
    /// Under which the group is held.
    pub token: Token,
    /// How long it may run.
    pub limit: Duration,
}

/// Returns what to run for `action` of `service`, if it has a command for it.
#[must_use]
pub fn command(service: &Service, action: Action, call: &Call<'_>) -> Option<Command> {
    let command = match action {
        Action::Start => &service.start,
        Action::Stop => &service.stop,
        Action::Look | Action::Verify | Action::Monitor => service.monitor.as_ref()?,
    };
    let mut environment = service.environment.clone();
    if service.convention == Convention::Ocf {
        environment.extend(ocf::call(action, call.limit, service.monitor_interval));
        let own = service.parameters_on(call.node);
        environment.extend(own.map(|it| ([ocf::PARAMETER, &it.name].concat(), it.value.clone())));
        if action == Action::Monitor {
            environment.retain(|(name, _)| name != ocf::CHECK_LEVEL);
            environment.push((ocf::CHECK_LEVEL.to_owned(), service.check_level.to_string()));
        }
    }
    let own = [
        ("LIFESIGN_GROUP", call.group.to_owned()),
        ("LIFESIGN_SERVICE", service.name.clone()),
        ("LIFESIGN_ACTION", action.word().to_owned()),
        ("LIFESIGN_TOKEN", call.token.0.to_string()),
        ("LIFESIGN_NODE", call.node.to_owned()),
    ];
    environment.extend(own.map(|(name, value)| (name.to_owned(), value)));
    if service.replica.is_some() {
        promotable::adapt(&mut environment, action, call.node);
    }
    Some(Command {
        environment,
        limit_us: call.limit.as_micros(),
        grace_us: GRACE.as_micros(),
        output_len_max: OUTPUT_LEN,
        ..invocation(command)
    })
}

/// Returns what the executor runs for `action` of `service`, or else for a `task` of its replica.
pub fn run(
    service: &Service,
    action: Action,
    task: Option<promotable::Task>,
    call: &Call<'_>,
) -> Option<Run> {
    let (command, action) = match task {
        Some(task) => (promotable::command(service, task, call)?, task.action()),
        None => (command(service, action, call)?, action),
    };
    let name = || ServiceName { group: call.group.to_owned(), service: service.name.clone() };
    let turn = promotable::turn(service, task, call).filter(|_| action.is_change());
    let ties = Ties {
        stops: (action == Action::Stop).then(name).map(Box::new),
        // A command with a turn is ended by the next one.
        is_start: action == Action::Start && turn.is_none(),
        turn,
        ..Ties::default()
    };
    Some(Run { command, ties })
}

/// Returns the same for a `command` of a group with these `terms`. They decide how strictly the
/// stop of a unit is judged: the service may be from a file with a guard that is not in force.
pub fn run_on_terms(
    service: &Service,
    command: ServiceCommand,
    terms: &Terms,
    call: &Call<'_>,
) -> Option<Run> {
    let mut run = run(service, command.action, command.force, call)?;
    let stops_unit = service.convention == Convention::Systemd && command.action == Action::Stop;
    let words = &mut run.command.arguments;
    let options_end = words.iter().rposition(|word| word == "--");
    if let Some(at) = options_end.filter(|_| stops_unit && terms.is_guarded) {
        words.insert(at, "--guarded".to_owned());
        // The other half is for the stop itself.
        words.insert(at, format!("--wait-ms={}", call.limit.as_millis() / 2));
    }
    Some(run)
}

/// Returns whether `action` has nothing to do: a reservation stays until another node takes it.
pub fn is_empty(service: &Service, action: Action) -> bool {
    action == Action::Stop && service.disk().is_some()
}

/// Judges what came of `action` of `service`.
pub fn judge(service: &Service, action: Action, how: (&Outcome, &str)) -> Judgement {
    let mut judgement = convention::judge(service.convention, action, how.0, how.1);
    // What is not installed cannot run. What has only lost the file of a secret can.
    judgement.is_missing &= service.stop.secrets.is_empty();
    if service.replica.is_some() { promotable::judge(judgement, action, how.0) } else { judgement }
}

/// Returns what the end of a command shows of a service whose group is not up.
pub fn finding(service: &Service, action: Action, how: (&Outcome, &str)) -> Finding {
    let is_stop = action == Action::Stop;
    let down = judge(service, if is_stop { Action::Stop } else { Action::Verify }, how);
    let is_unwell = convention::is_unwell(service.convention, how.0, how.1);
    match action {
        _ if !is_stop && judge(service, Action::Monitor, how).is_good => Finding::Runs,
        Action::Look if is_unwell && service.convention == Convention::Systemd => Finding::Unknown,
        Action::Look if is_unwell => Finding::Doubtful,
        _ if down.is_no_answer => Finding::Mute,
        _ if down.is_good => Finding::Down,
        _ if down.is_missing || (is_unwell && !is_stop) => Finding::Doubtful,
        _ => Finding::Unknown,
    }
}

/// Returns how long `action` of `service` may run, if the change that it is part of began
/// `elapsed` ago: a change and the question that belongs to it share one limit.
#[must_use]
pub fn limit(service: &Service, action: Action, elapsed: Duration) -> Duration {
    let left = |limit: Duration| limit.checked_sub(elapsed).unwrap_or_default();
    match action {
        Action::Look => service.monitor_limit.min(left(service.start_limit)),
        Action::Start => left(service.start_limit),
        Action::Stop | Action::Verify => left(service.stop_limit),
        Action::Monitor => service.monitor_limit,
    }
}

/// How much of a command's output is kept, in bytes: what a script of Linux-HA says of its state is
/// in it.
const OUTPUT_LEN: u32 = 4096;

const _: () = assert!(OUTPUT_LEN as usize <= OUTPUT_LEN_MAX, "the executor keeps as much");

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::EXAMPLE;

    /// Returns the first service of the example with `lines` in place of its commands.
    fn service(lines: &str) -> Service {
        let begin = EXAMPLE.find("start = ").unwrap();
        let source = format!("{}{lines}\n", &EXAMPLE[..begin]);
        let settings = Config::parse("test.toml", &source);
        settings.unwrap_or_else(|mistakes| panic!("{mistakes}")).groups[0].services[0].clone()
    }

    fn environment(service: &Service, action: Action) -> Vec<(String, String)> {
        let limit = Duration::from_millis(1500);
        let call = Call { group: "www", node: "alpha", token: Token(7), limit };
        command(service, action, &call).unwrap().environment
    }

    #[test]
    fn each_kind_of_agent_becomes_three_commands() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<String>>();
        for (lines, program, arguments, asked) in [
            (
                "agent = \"ocf:heartbeat:nginx\"",
                "/usr/lib/ocf/resource.d/heartbeat/nginx",
                "",
                "monitor",
            ),
            ("agent = \"lsb:nginx\"", "/etc/init.d/nginx", "", "status"),
            ("agent = \"lsb:/opt/nginx\"", "/opt/nginx", "", "status"),
            ("agent = \"heartbeat:db\"", "/etc/ha.d/resource.d/db", "", "status"),
            (
                "agent = \"heartbeat:/opt/db\"\narguments = [\"10.0.0.1\", \"x\"]",
                "/opt/db",
                "10.0.0.1 x ",
                "status",
            ),
        ] {
            let service = service(lines);
            assert_eq!(
                service.start.words,
                words(&format!("{program} {arguments}start")),
                "{lines}"
            );
            assert_eq!(service.stop.words, words(&format!("{program} {arguments}stop")), "{lines}");
            let monitor = words(&format!("{program} {arguments}{asked}"));
            assert_eq!(service.monitor.unwrap().words, monitor, "{lines}");
        }
        let unit = service("agent = \"systemd:nginx.service\"");
        assert_eq!(unit.start.words, ["systemctl", "start", "--", "nginx.service"]);
        assert_eq!(unit.stop.words, ["/proc/self/exe", "stop-unit", "--", "nginx.service"]);
        assert_eq!(unit.monitor.unwrap().words, ["systemctl", "is-active", "--", "nginx.service"]);
    }

    #[test]
    fn an_ocf_agent_is_told_its_parameters_and_what_the_standard_wants() {
        let service = service(
            "agent = \"ocf:heartbeat:nginx\"\nparameters = { port = \"80\", options = \"\" }\n\
             monitor_interval = \"3s\"",
        );
        let environment = environment(&service, Action::Monitor);
        let said = |name: &str| {
            let mut values = environment.iter().filter(|(other, _)| other == name);
            let value = values.next().map(|(_, value)| value.as_str());
            assert_eq!(values.next(), None, "{name} is there once");
            value
        };
        for (name, value) in [
            ("OCF_ROOT", "/usr/lib/ocf"),
            ("OCF_RA_VERSION_MAJOR", "1"),
            ("OCF_RA_VERSION_MINOR", "1"),
            ("OCF_RESOURCE_INSTANCE", "www_nginx"),
            ("OCF_RESOURCE_TYPE", "nginx"),
            ("OCF_RESOURCE_PROVIDER", "heartbeat"),
            ("OCF_RESKEY_port", "80"),
            ("OCF_RESKEY_options", ""),
            ("OCF_RESKEY_CRM_meta_timeout", "1500"),
            ("OCF_RESKEY_CRM_meta_interval", "3000"),
            ("OCF_RESKEY_CRM_meta_name", "monitor"),
            ("__OCF_ACTION", "monitor"),
            ("HA_RSCTMP", "/run/resource-agents"),
            ("HA_LOGFACILITY", "none"),
            ("LIFESIGN_GROUP", "www"),
            ("LIFESIGN_SERVICE", "nginx"),
            ("LIFESIGN_ACTION", "monitor"),
            ("LIFESIGN_TOKEN", "7"),
            ("LIFESIGN_NODE", "alpha"),
        ] {
            assert_eq!(said(name), Some(value), "{name}");
        }
    }

    #[test]
    fn only_the_regular_question_is_as_deep_as_the_settings_say() {
        let service = service("agent = \"ocf:heartbeat:nginx\"\ncheck_level = 10");
        for action in [Action::Start, Action::Stop, Action::Verify, Action::Monitor] {
            let environment = environment(&service, action);
            let levels = environment.iter().filter(|(name, _)| name == "OCF_CHECK_LEVEL");
            let levels: Vec<&str> = levels.map(|(_, level)| level.as_str()).collect();
            assert_eq!(levels, [if action == Action::Monitor { "10" } else { "0" }], "{action:?}");
        }
    }

    #[test]
    fn a_question_before_or_after_a_change_is_none_of_the_regular_ones() {
        let service = service("agent = \"ocf:heartbeat:nginx\"");
        for action in [Action::Look, Action::Start, Action::Stop, Action::Verify] {
            let environment = environment(&service, action);
            let interval = ("OCF_RESKEY_CRM_meta_interval".to_owned(), "0".to_owned());
            assert!(environment.contains(&interval), "{action:?}");
        }
    }

    #[test]
    fn plain_commands_are_told_what_lifesign_knows_and_nothing_else() {
        let service = service("start = [\"/bin/a\"]\nstop = [\"/bin/b\"]");
        let environment = environment(&service, Action::Stop);
        assert!(environment.iter().all(|(name, _)| name.starts_with("LIFESIGN_")));
        assert_eq!(environment.len(), 5);
        let call =
            Call { group: "www", node: "alpha", token: Token(7), limit: Duration::from_millis(1) };
        assert_eq!(command(&service, Action::Monitor, &call), None);
    }

    #[test]
    fn a_change_and_its_question_share_one_limit() {
        let service = service(
            "agent = \"lsb:x\"\nstart_limit = \"3s\"\nstop_limit = \"2s\"\nmonitor_limit = \"1s\"",
        );
        for (action, elapsed_ms, expected_ms) in [
            (Action::Look, 0, 1000),
            (Action::Look, 2500, 500),
            (Action::Start, 1000, 2000),
            (Action::Stop, 0, 2000),
            (Action::Verify, 1900, 100),
            (Action::Verify, 5000, 0),
            (Action::Monitor, 5000, 1000),
        ] {
            let left = limit(&service, action, Duration::from_millis(elapsed_ms));
            assert_eq!(left, Duration::from_millis(expected_ms), "{action:?} after {elapsed_ms}");
        }
    }

    #[test]
    fn a_question_that_fails_is_no_proof_and_neither_is_a_stop_that_tells_nothing() {
        let plain = "start = ['/up']\nstop = ['/down']\nmonitor = ['/ping']";
        let (lsb, unit) = ("agent = 'lsb:db'", "agent = 'systemd:db'");
        let (ocf, script) = ("agent = 'ocf:own:db'", "agent = 'heartbeat:db'");
        for (lines, action, code, output, expected) in [
            (plain, Action::Look, 1, "", Finding::Doubtful),
            (lsb, Action::Look, 1, "", Finding::Doubtful),
            (lsb, Action::Look, 3, "", Finding::Down),
            (lsb, Action::Verify, 1, "", Finding::Down),
            (unit, Action::Look, 3, "failed", Finding::Unknown),
            (unit, Action::Look, 3, "inactive", Finding::Down),
            (ocf, Action::Look, 7, "", Finding::Down),
            (ocf, Action::Stop, 5, "", Finding::Doubtful),
            (script, Action::Stop, 1, "", Finding::Mute),
            (script, Action::Verify, 1, "cannot connect", Finding::Mute),
            (script, Action::Verify, 3, "db is stopped", Finding::Down),
        ] {
            let found = finding(&service(lines), action, (&Outcome::Exited(code), output));
            assert_eq!(found, expected, "{lines} {action} {code}");
        }
    }

    #[test]
    fn a_lost_secret_does_not_show_that_a_service_is_down() {
        let is_missing = |more: &str| {
            let service = service(&format!("start = [\"/up\"]\nstop = [\"/down\"]\n{more}"));
            judge(&service, Action::Stop, (&Outcome::NotStarted(String::new()), "")).is_missing
        };
        assert!(is_missing(""));
        assert!(!is_missing("secrets = { WORD = \"/word\" }"));
    }
}
