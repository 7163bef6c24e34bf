//! Converts between the released [`Settings`] and the product's `Config`.
//!
//! | setting | where the released types have it |
//! |---|---|
//! | `user`, `secrets`, `nodes` | in front of a command: `/proc/self/exe run-as --user NAME --secret VARIABLE FILE --node NAME --` |
//! | an action | a [`Target`] without events, with `--trigger "GROUP PRIORITY STATE.."` there too |
//! | `copy`, `wait_for`, `caught_up`, their limits, `addresses_last` | JSON in a service's environment, under names that begin with `=` |
//! | `require_ready` | a health check with the weight 0 |
//! | the agents for replicated data and for a disk | the words of their commands |
//! | a quorum disk | the witness that no link reaches |
//!
//! They have no routes, no path of a quorum disk, no DNS names of witnesses, and no later setting.

use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::action::{Action, Trigger};
use lifesign_host::config::model::agent::{self, OURSELVES, Parameter};
use lifesign_host::config::model::built_in::{BuiltIn, CLUSTER, DISK, parameter_of};
use lifesign_host::config::model::command::Command;
use lifesign_host::config::model::{Witness, service};
use lifesign_host::config::{self, Config, health_check, reservation};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::agent::Agent;
use super::settings::{Check, Client, Group, Probe, Replica, Service, Settings, Target, Way};
use super::url::Address;

const RUN_AS: [&str; 2] = [OURSELVES, "run-as"];
const COMMANDS: &str = "=commands";
const LIMITS: &str = "=limits";
const EARLY: &str = "=early";
const STATE_DIR: &str = "=state_dir";
const REQUIRED: Option<u16> = Some(0);

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Commands {
    copy: Option<Vec<String>>,
    wait_for: Option<Vec<String>>,
    caught_up: Option<Vec<String>>,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Limits {
    follow: Option<Duration>,
    lag: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { follow: None, lag: Duration::from_millis(5000) }
    }
}

/// Returns the released words of a command, which is an action's if it has a `trigger`.
fn join(Command { words, user, secrets, nodes }: Command, trigger: Option<&str>) -> Vec<String> {
    let user = user.iter().flat_map(|user| ["--user", user]);
    let secrets = secrets.iter().flat_map(|it| ["--secret", &it.name, &it.path]);
    let nodes = nodes.iter().flat_map(|node| ["--node", node]);
    let trigger = trigger.into_iter().flat_map(|trigger| ["--trigger", trigger]);
    let options: Vec<&str> = user.chain(secrets).chain(nodes).chain(trigger).collect();
    let words = match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [OURSELVES, "agent", "reservation", action, disk, cluster] => {
            let [cluster, disk] =
                [cluster, disk].map(|it| it.split_once('=').unwrap_or_default().1);
            vec![OURSELVES, "reservation", action, "--", cluster, disk]
        }
        [OURSELVES, "agent", agent @ ("postgres" | "redis" | "drbd"), ref rest @ ..] => {
            [&[OURSELVES, "replica", agent], rest].concat()
        }
        ref words => words.to_vec(),
    };
    let prefix = if options.is_empty() { options } else { [&RUN_AS, &*options, &["--"]].concat() };
    prefix.into_iter().chain(words).map(str::to_owned).collect()
}

/// Returns the command that released words stand for, with its trigger.
fn split(words: &[String]) -> (Command, Option<&str>) {
    let (mut command, mut trigger) = (Command::default(), None);
    let call = words.split_first_chunk::<2>().filter(|(head, _)| **head == RUN_AS);
    let mut rest = call.map(|(_, rest)| rest).unwrap_or_default();
    loop {
        rest = match rest {
            [flag, user, rest @ ..] if flag == "--user" => {
                command.user = Some(user.clone());
                rest
            }
            [flag, name, path, rest @ ..] if flag == "--secret" => {
                command.secrets.push((name.clone(), path.clone()).into());
                rest
            }
            [flag, node, rest @ ..] if flag == "--node" => {
                command.nodes.push(node.clone());
                rest
            }
            [flag, text, rest @ ..] if flag == "--trigger" => {
                trigger = Some(text.as_str());
                rest
            }
            [flag, own @ ..] if flag == "--" => {
                return (Command { words: own.to_vec(), ..command }, trigger);
            }
            _ => return (Command::new(words), None),
        };
    }
}

fn words(command: Command) -> Vec<String> {
    join(command, None)
}

fn command(words: &[String]) -> Command {
    split(words).0
}

/// Returns the built-in agent that a service has if this is one of its commands.
fn agent_of(command: &Command) -> Option<agent::Agent> {
    let named =
        |name: &str, value: &str| Parameter { name: name.into(), value: value.into(), span: 0..0 };
    let (built_in, parameters) =
        match command.words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [OURSELVES, "reservation", .., cluster, disk] => {
                (BuiltIn::Reservation, vec![named(DISK, disk), named(CLUSTER, cluster)])
            }
            [OURSELVES, "replica", agent, _, ref rest @ ..] => {
                (agent.parse().ok()?, rest.iter().filter_map(|word| parameter_of(word)).collect())
            }
            _ => return None,
        };
    let kind = agent::Kind::BuiltIn(built_in);
    Some(agent::Agent { kind, span: 0..0, parameters, arguments: Vec::new() })
}

fn entry<T: Default + PartialEq + Serialize>(name: &str, value: &T) -> Option<(String, String)> {
    let text = serde_json::to_string(value).ok().filter(|_| *value != T::default())?;
    Some((name.to_owned(), text))
}

impl Service {
    fn text(&self, name: &str) -> Option<&str> {
        self.environment.iter().find(|entry| entry.0 == name).map(|entry| &*entry.1)
    }

    fn entry<T: Default + DeserializeOwned>(&self, name: &str) -> T {
        self.text(name).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    pub(crate) fn is_early(&self) -> bool {
        self.entry(EARLY)
    }

    pub(crate) fn inner(&self) -> config::Service {
        let (stop, Commands { copy, wait_for, caught_up }, Limits { follow, lag }) =
            (command(&self.stop), self.entry(COMMANDS), self.entry(LIMITS));
        let test = |words| Command { words, ..stop.clone() };
        let replica = self.replica.as_ref().map(|it| service::Replica {
            start: command(&it.start),
            stop: command(&it.stop),
            follow: it.follow.as_deref().map(command),
            score: it.score.as_deref().map(command),
            copy: copy.map(test),
            wait_for: wait_for.map(test),
            caught_up: caught_up.map(test),
            follow_limit: follow,
            lag_limit: lag,
            state_dir: self.text(STATE_DIR).map(Into::into),
            ..service::Replica::default()
        });
        let limits = [self.start_limit, self.stop_limit, self.monitor_limit, self.monitor_interval];
        config::Service {
            agent: self.agent.as_ref().map(Agent::inner).or_else(|| agent_of(&stop)),
            convention: self.convention,
            environment: self
                .environment
                .iter()
                .filter(|it| !it.0.starts_with('='))
                .cloned()
                .collect(),
            start: command(&self.start),
            stop,
            monitor: self.monitor.as_deref().map(command),
            left_out: self.left_out,
            check_level: self.check_level,
            restarts: self.restarts,
            replica,
            ..config::Service::new(self.name.clone(), limits)
        }
    }

    pub(crate) fn from_inner(it: config::Service, is_early: bool) -> Self {
        let mut environment = it.environment;
        let replica = it.replica.map(|it| {
            let [copy, wait_for, caught_up] = [it.copy, it.wait_for, it.caught_up]
                .map(|test| test.map(|it| words(Command::new(it.words))));
            environment
                .extend(it.state_dir.map(|dir| (STATE_DIR.into(), dir.display().to_string())));
            environment.extend(entry(COMMANDS, &Commands { copy, wait_for, caught_up }));
            environment
                .extend(entry(LIMITS, &Limits { follow: it.follow_limit, lag: it.lag_limit }));
            Replica {
                start: words(it.start),
                stop: words(it.stop),
                follow: it.follow.map(words),
                score: it.score.map(words),
            }
        });
        environment.extend(entry(EARLY, &is_early));
        Self {
            name: it.name,
            agent: it.agent.and_then(Agent::from_inner),
            convention: it.convention,
            environment,
            start: words(it.start),
            stop: words(it.stop),
            monitor: it.monitor.map(words),
            start_limit: it.start_limit,
            stop_limit: it.stop_limit,
            monitor_limit: it.monitor_limit,
            left_out: it.left_out,
            monitor_interval: it.monitor_interval,
            check_level: it.check_level,
            restarts: it.restarts,
            replica,
        }
    }
}

impl Probe {
    pub(crate) fn inner(&self) -> health_check::Probe {
        match self.clone() {
            Self::Command(words) => match &words[..] {
                [program, word, .., disk] if program == OURSELVES && word == "reservation" => {
                    health_check::Probe::Disk(disk.clone())
                }
                words => health_check::Probe::Command(command(words)),
            },
            Self::Process(name) => health_check::Probe::Process(name),
            Self::Unit(unit) => health_check::Probe::Unit(unit),
            Self::Tcp(address) => health_check::Probe::Tcp(address),
            Self::Http(address) => health_check::Probe::Http(address.0),
            Self::File(path) => health_check::Probe::File(path),
            Self::Adapter(names) => health_check::Probe::Adapter(names),
        }
    }

    fn from_inner(probe: health_check::Probe, cluster: &str) -> Option<Self> {
        Some(match probe {
            health_check::Probe::Command(command) => Self::Command(words(command)),
            health_check::Probe::Disk(disk) => {
                Self::Command(words(reservation::check(cluster, &disk)))
            }
            health_check::Probe::Process(name) => Self::Process(name),
            health_check::Probe::Unit(unit) => Self::Unit(unit),
            health_check::Probe::Tcp(address) => Self::Tcp(address),
            health_check::Probe::Http(address) => Self::Http(Address(address)),
            health_check::Probe::File(path) => Self::File(path),
            health_check::Probe::Adapter(names) => Self::Adapter(names),
            health_check::Probe::Replica { .. } | health_check::Probe::Service { .. } => {
                return None;
            }
        })
    }
}

impl Group {
    /// Returns it without its actions.
    pub(crate) fn inner(&self) -> config::Group {
        let it = self.clone();
        let check = |it: &Check| health_check::Check {
            probe: it.probe.inner(),
            interval: it.interval,
            limit: it.limit,
            rise: it.rise,
            fall: it.fall,
            weight: it.weight.filter(|_| it.weight != REQUIRED),
        };
        config::Group {
            name: it.name,
            guard: it.guard,
            is_guard_written: true,
            watchdog: it.watchdog,
            addresses: it.addresses,
            addresses_last: it.services.iter().any(Service::is_early),
            mac: it.mac,
            prefer: it.prefer,
            home: it.home,
            failback: it.failback,
            conflict_probe: it.conflict_probe,
            failure_window: it.failure_window,
            moves: it.moves,
            services: it.services.iter().map(Service::inner).collect(),
            ready: it.ready.iter().map(check).collect(),
            require_ready: it.ready.iter().any(|check| check.weight == REQUIRED),
            callers: it.callers,
            with: it.with,
            apart: it.apart,
            ..config::Group::vacant(it.promise)
        }
    }

    fn from_inner(it: config::Group, cluster: &str) -> Self {
        let early = it.early_services();
        let check = |own: health_check::Check| {
            let is_required =
                it.require_ready && !matches!(own.probe, health_check::Probe::Disk(_));
            Some(Check {
                probe: Probe::from_inner(own.probe, cluster)?,
                interval: own.interval,
                limit: own.limit,
                rise: own.rise,
                fall: own.fall,
                weight: own.weight.or_else(|| REQUIRED.filter(|_| is_required)),
            })
        };
        let service = |(at, service)| Service::from_inner(service, at < early);
        Self {
            name: it.name,
            guard: it.guard,
            watchdog: it.watchdog,
            addresses: it.addresses,
            mac: it.mac,
            prefer: it.prefer,
            home: it.home,
            failback: it.failback,
            promise: it.promise,
            conflict_probe: it.conflict_probe,
            failure_window: it.failure_window,
            moves: it.moves,
            services: it.services.into_iter().enumerate().map(service).collect(),
            ready: it.ready.into_iter().filter_map(check).collect(),
            callers: it.callers,
            with: it.with,
            apart: it.apart,
        }
    }
}

impl Target {
    /// Returns the action that it stands for, with the name of the group.
    fn action(&self) -> Option<(&str, Action)> {
        let Way::Command(words) = &self.way else { return None };
        let (command, trigger) = split(words);
        let mut trigger = trigger?.split(' ');
        let (group, priority) = (trigger.next()?, trigger.next()?.parse().ok()?);
        let states = trigger.filter_map(|word| Trigger::try_from(word.to_owned()).ok()).collect();
        let timeout = Some(self.limit).filter(|limit| *limit != Duration::ZERO);
        Some((group, Action { command, states, priority, timeout }))
    }

    fn of_action(group: &str, action: Action) -> Self {
        let states: Vec<&str> = action.states.into_iter().map(Into::into).collect();
        let trigger = format!("{group} {} {}", action.priority, states.join(" "));
        let way = Way::Command(join(action.command, Some(&trigger)));
        Self { way, events: Vec::new(), limit: action.timeout.unwrap_or_default() }
    }

    fn inner(&self) -> config::Target {
        let way = match self.way.clone() {
            Way::Command(words) => config::Way::Command(command(&words)),
            Way::Mail(address) => config::Way::Mail(address),
            Way::Webhook(address) => config::Way::Webhook(address.0),
        };
        config::Target { way, events: self.events.clone(), limit: self.limit }
    }

    fn from_inner(it: config::Target) -> Self {
        let way = match it.way {
            config::Way::Command(command) => Way::Command(words(command)),
            config::Way::Mail(address) => Way::Mail(address),
            config::Way::Webhook(address) => Way::Webhook(Address(address)),
        };
        Self { way, events: it.events, limit: it.limit }
    }
}

impl Settings {
    pub(crate) fn inner(&self) -> Config {
        let it = self.clone();
        let group = |group: &Group| {
            let actions = self.notify.iter().filter_map(Target::action);
            let actions = actions.filter(|(name, _)| *name == group.name).map(|(_, it)| it);
            config::Group { actions: actions.collect(), ..group.inner() }
        };
        let client = |it: Client| {
            let nodes = it.nodes.iter().map(|node| self.name_of(*node)).collect();
            let command = Command { user: it.user, nodes, ..command(&it.command) };
            config::Client { name: it.name, command, stop_limit: it.stop_limit }
        };
        let witnesses = (0..).map_while(NodeId::witness).zip(it.witnesses);
        Config {
            fence_delay: None,
            witnesses: witnesses.map(|(id, name)| Witness::on_links(name, id, &it.links)).collect(),
            cluster: it.cluster,
            key_file: it.key_file,
            state_dir: it.state_dir,
            control: it.control,
            record: it.record,
            profile: it.profile,
            enforcer: it.enforcer,
            quorum: it.quorum,
            timing: it.timing,
            clock_error: it.clock_error,
            nodes: it.nodes,
            links: it.links,
            watchdog: it.watchdog,
            ping: it.ping,
            networks: it.networks,
            groups: it.groups.iter().map(group).collect(),
            notify: it
                .notify
                .iter()
                .filter(|it| it.action().is_none())
                .map(Target::inner)
                .collect(),
            clients: it.clients.into_iter().map(client).collect(),
        }
    }

    pub(crate) fn from_inner(it: Config) -> Self {
        let client = |own: &config::Client| {
            let Command { words: command, user, secrets, nodes } = own.command.clone();
            Client {
                name: own.name.clone(),
                command: words(Command { secrets, ..Command::new(command) }),
                user,
                nodes: nodes.iter().filter_map(|name| it.node(name)).collect(),
                stop_limit: own.stop_limit,
            }
        };
        let clients = it.clients.iter().map(client).collect();
        let actions = it.groups.iter().flat_map(|group| {
            group.actions.iter().map(|action| Target::of_action(&group.name, action.clone()))
        });
        Self {
            notify: it.notify.into_iter().map(Target::from_inner).chain(actions).collect(),
            groups: it
                .groups
                .into_iter()
                .map(|group| Group::from_inner(group, &it.cluster))
                .collect(),
            clients,
            cluster: it.cluster,
            key_file: it.key_file,
            state_dir: it.state_dir,
            control: it.control,
            record: it.record,
            profile: it.profile,
            enforcer: it.enforcer,
            quorum: it.quorum,
            timing: it.timing,
            clock_error: it.clock_error,
            nodes: it.nodes,
            witnesses: it.witnesses.into_iter().map(|witness| witness.name).collect(),
            links: it.links,
            watchdog: it.watchdog,
            ping: it.ping,
            networks: it.networks,
        }
    }

    /// Changes them as `change` does the inner ones.
    pub(crate) fn change<T>(&mut self, change: impl FnOnce(&mut Config) -> T) -> T {
        let mut config = self.inner();
        let result = change(&mut config);
        *self = Self::from_inner(config);
        result
    }
}
