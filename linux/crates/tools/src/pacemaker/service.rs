//! Writes a primitive as a service.

use std::collections::BTreeMap;

use lifesign_core::time::Duration;
use lifesign_host::config::redact::looks::{self, Look};

use super::pairs::Pairs;
use super::resource::{Mode, Resource};
use super::value::{self, INFINITY};
use super::write::Cluster;
use super::xml::Element;
use crate::import::account::{OPEN, open, settled};
use crate::import::text::{Text, inline, quoted};

/// Pacemaker's timeout for an operation that has none, whatever the agent advises.
const TIMEOUT: Duration = Duration::from_millis(20_000);
const MOST_RESTARTS: i64 = 1000;
/// Agents whose stop does nothing, because the next start overwrites their record.
const LEAVE_A_RECORD: [&str; 2] = ["aws-vpc-route53", "dnsupdate"];
/// How the names of agents begin that move an address at a cloud provider.
const OF_CLOUDS: [&str; 6] = ["aws", "gcp-", "azure-lb", "aliyun-", "ibm-cloud-", "powervs-"];

impl<'c> Resource<'c> {
    /// Takes the operation with this name; of several, the most frequent.
    pub(super) fn operation(&self, name: &str) -> Option<Element<'c>> {
        let interval = |it: &Element<'c>| it.peek("interval").and_then(value::timeout);
        let is_meant = |it: &Element<'c>| {
            it.peek("name").is_some_and(|it| it == name || (it, name) == ("status", "monitor"))
                && it.peek("enabled").and_then(value::boolean) != Some(false)
                && it.peek("role").is_none_or(|it| value::role(it).is_some())
                && (name != "monitor" || interval(it).is_some())
        };
        let found = self.operations().filter(is_meant).min_by_key(interval)?.take();
        let _taken = ["name", "interval", "role"].map(|name| found.get(name));
        Some(found)
    }

    /// Returns after how many failures it leaves a node.
    pub(super) fn threshold(&self) -> i64 {
        self.meta
            .get_if("migration-threshold", value::score)
            .filter(|it| *it > 0)
            .unwrap_or(INFINITY)
    }
}

impl<'c> Cluster<'c> {
    pub(super) fn timeout(&self, operation: Option<Element<'c>>) -> Duration {
        let defaults = Pairs::of(self.top.parts("op_defaults"), "meta_attributes");
        let all = [
            operation.and_then(|it| it.get_if("timeout", value::timeout)),
            Pairs::of(operation, "meta_attributes").get_if("timeout", value::timeout),
            defaults.get_if("timeout", value::timeout),
            self.properties.get_if("default-action-timeout", value::timeout),
        ];
        all.into_iter().flatten().next().unwrap_or(TIMEOUT)
    }

    pub(super) fn write_service(&self, text: &mut Text, it: &Resource<'c>) {
        text.table("[[group.service]]");
        text.key("name", &quoted(&value::name(it.element.id())));
        if it.mode == Mode::Promotable && write_built_in(text, it) {
            return;
        }
        self.write_agent(text, it);
        let monitor = it.operation("monitor");
        for (key, operation) in [
            ("start_timeout", it.operation("start")),
            ("stop_timeout", it.operation("stop")),
            ("monitor_timeout", monitor),
        ] {
            text.key(key, &value::written(self.timeout(operation)));
        }
        match monitor.and_then(|it| it.get_if("interval", value::timeout)) {
            Some(interval) => text.key("monitor_interval", &value::written(interval)),
            None => it.element.note(settled(
                "Pacemaker does not monitor these. lifesign does, and restarts them.",
            )),
        }
        let of_monitor = Pairs::of(monitor.filter(|_| it.class == "ocf"), "instance_attributes");
        if let Some(level @ 1..) = of_monitor.get_if("OCF_CHECK_LEVEL", value::score) {
            text.key("check_level", &level.to_string());
        }
        if it.mode == Mode::Promotable {
            it.take_operations();
            it.element.note(open(
                "These are promoted by `prefer`, not by their agents' scores: see replicas.md.",
            ));
            return text.key("promotable", "true");
        }
        let moves = |word| matches!(word, "standby" | "fence").then_some(());
        let leaving = monitor.filter(|it| it.get_if("on-fail", moves).is_some());
        leaving.iter().for_each(|it| {
            it.note(open("A failure here moves only its own group, and fences no node."));
        });
        let restarts = if leaving.is_some() { 0 } else { it.threshold() - 1 };
        text.key("restarts", &restarts.min(MOST_RESTARTS).to_string());
        if it.mode == Mode::Everywhere {
            text.key("everywhere", "true");
        }
    }

    fn write_agent(&self, text: &mut Text, it: &Resource<'c>) {
        if it.class != "ocf" {
            text.key("agent", &quoted(&format!("{}:{}", it.class, it.agent)));
            let numbered = (1..).take_while(|_| it.class == "heartbeat");
            let arguments: Vec<_> =
                numbered.map_while(|at: u32| it.parameters.get(&at.to_string())).collect();
            if !arguments.is_empty() {
                text.words("arguments", &arguments);
            }
            return;
        }
        text.key("agent", &quoted(&format!("ocf:{}:{}", it.provider, it.agent)));
        let value = |name| {
            let each: Vec<_> =
                (0..self.nodes.len()).map(|at| it.parameters.on_node(name, at)).collect();
            if each.iter().all(|it| *it == each[0]) {
                return Some((name, quoted(each[0]?)));
            }
            let each = self.nodes.iter().zip(each);
            Some((
                name,
                inline(each.filter_map(|(node, value)| Some((quoted(node.name), quoted(value?))))),
            ))
        };
        // No agent can read a variable with another name. Mostly a meta-attribute was meant.
        let is_variable =
            |name: &&str| name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
        let names = it.parameters.names().into_iter().filter(is_variable);
        write_parameters(text, it.element, names.filter_map(value).collect());
        if LEAVE_A_RECORD.contains(&it.agent) {
            text.key("verify_stop", "false");
        } else if OF_CLOUDS.iter().any(|name| it.agent.starts_with(name)) && !self.fencing.is_used()
        {
            it.element
                .note(open("The kernel lease does not guard what these move: add fence devices."));
        }
    }
}

/// Writes the built-in agent that replaces a promotable one, and returns whether there is one.
fn write_built_in(text: &mut Text, it: &Resource<'_>) -> bool {
    let (agent, renamed): (_, &[(&str, &str)]) = match it.agent {
        "drbd" => ("drbd", &[("drbd_resource", "resource")]),
        "redis" => ("redis", &[("config", "config"), ("user", "user")]),
        "pgsql" => ("postgres", &[("config", "config"), ("pgdba", "user")]),
        "pgsqlms" => ("postgres", &[("bindir", "programs"), ("system_user", "user")]),
        _ => return false,
    };
    let get = |name| it.parameters.get(name);
    let mut all: BTreeMap<_, _> =
        renamed.iter().filter_map(|(old, new)| Some((*new, quoted(get(old)?)))).collect();
    if let Some(data) = get("pgdata") {
        let option =
            it.parameters.peek("start_opts").and_then(|it| it.value.split_once("config_file="));
        let named = option.and_then(|it| it.1.split_whitespace().next()).map(quoted);
        all.entry("config")
            .or_insert_with(|| named.unwrap_or_else(|| quoted(&format!("{data}/postgresql.conf"))));
    }
    all.extend(
        get("pgctl").and_then(|it| it.rsplit_once('/')).map(|it| ("programs", quoted(it.0))),
    );
    let first = match agent {
        "drbd" => "It needs DRBD 8.4, one volume, and no handler that calls Pacemaker.",
        _ => "It sets up replication by itself, on the addresses of the first link.",
    };
    text.remark(&format!(
        "{OPEN} prepare the nodes as {agent}.md says. This agent replaces {}, and has its own \
         timeouts. {first}",
        it.agent
    ));
    text.key("agent", &quoted(&format!("lifesign:{agent}")));
    write_parameters(text, it.element, all);
    it.take_operations();
    true
}

/// Writes the parameters of `owner`, whose values are TOML. Passwords become paths in `secrets`.
pub(super) fn write_parameters(text: &mut Text, owner: Element<'_>, all: BTreeMap<&str, String>) {
    // Quotes and the names of nodes only part the words.
    let pairs: Vec<(&str, &str)> =
        all.iter().map(|(name, value)| (*name, value.trim_matches('"'))).collect();
    let found = looks::secrets(&[], &pairs).into_iter().filter(|found| found.look == Look::Likely);
    let secret: Vec<String> = found.map(|found| pairs[found.place].0.to_owned()).collect();
    // That is what `cibsecret` leaves.
    let is_hidden = |(name, value): &(&str, String)| {
        secret.iter().any(|other| other == name)
            || looks::is_secret(name)
            || value.contains("lrm://")
    };
    let key = |name: &str| {
        if value::name(name) == name && !name.contains('.') {
            name.to_owned()
        } else {
            quoted(name)
        }
    };
    let (hidden, plain): (Vec<_>, Vec<_>) = all.into_iter().partition(is_hidden);
    if !plain.is_empty() {
        text.key("parameters", &inline(plain.into_iter().map(|(name, value)| (key(name), value))));
    }
    if !hidden.is_empty() {
        text.remark(&format!(
            "{OPEN} on every node, write the value from the CIB into each of \
                              these files, with mode 0600."
        ));
        let path = |name| {
            quoted(&format!("/etc/lifesign/{}.{}", value::name(owner.id()), value::name(name)))
        };
        text.key("secrets", &inline(hidden.iter().map(|(name, _)| (key(name), path(name)))));
    }
}
