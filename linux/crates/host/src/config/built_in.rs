//! The agents that are part of lifesign: their parameters, and their place in a group.

use lifesign_core::node::NodeId;
use lifesign_net::virtual_ip::ServiceAddress;
use toml::Spanned;
use toml::de::DeValue;

use super::members::Members;
use super::mistake::{Mistakes, did_you_mean};
use super::model::agent::{Agent, Kind, Parameter};
use super::model::built_in::dns::Plan;
use super::model::built_in::route::RoutePlan;
use super::model::built_in::{BuiltIn, Fault, Form, Rule};
use super::table::{Misfit, Table, parsed_of, printable, text_of, wrong_kind};
use super::{Service, agent, reservation, value};

/// Reads a service's `agent`, which is `built_in`, with its parameters in the order of their names.
pub(super) fn read(
    table: &mut Table<'_>,
    built_in: BuiltIn,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Agent {
    let span = table.value("agent").map(Spanned::span).unwrap_or_default();
    let mut parameters = read_parameters(table, built_in, members, mistakes);
    parameters.sort_by_cached_key(|it| format!("{}=", it.name));
    Agent { kind: Kind::BuiltIn(built_in), span, parameters, arguments: Vec::new() }
}

/// Reads the parameters of an agent. One that differs by node becomes one parameter for each.
pub(super) fn read_parameters(
    table: &mut Table<'_>,
    built_in: BuiltIn,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Vec<Parameter> {
    let Some(table) = table.table("parameters", mistakes) else { return Vec::new() };
    let (known, mut parameters) = (built_in.description().parameters, Vec::new());
    for (name, value) in table.named_values() {
        let Some(rule) = known.iter().find(|rule| rule.name == *name.get_ref()) else {
            let names = known.iter().map(|rule| rule.name);
            let all: Vec<&str> = names.clone().collect();
            let meant = did_you_mean(name.get_ref(), names);
            mistakes
                .add(name.span(), format!("unknown parameter `{}`", printable(name.get_ref())))
                .label(format!("{built_in} has no such parameter"))
                .hint(meant.unwrap_or_else(|| format!("known: {}", all.join(", "))));
            continue;
        };
        match value.get_ref() {
            DeValue::Table(each) if rule.is_per_node => {
                for (node, value) in each {
                    let owner = Spanned::new(node.span(), &**node.get_ref());
                    let text = text_of(value, name.get_ref(), mistakes);
                    let (Some(_), Some(text)) = (members.node(&owner, mistakes), text) else {
                        continue;
                    };
                    let name = format!("{}.{}", name.get_ref(), owner.get_ref());
                    add(&mut parameters, (rule, name), &text, mistakes);
                }
            }
            DeValue::String(_) => {
                if let Some(text) = text_of(value, name.get_ref(), mistakes) {
                    add(&mut parameters, (rule, rule.name.to_owned()), &text, mistakes);
                }
            }
            _ => {
                let what =
                    if rule.is_per_node { "a string, or one for each node" } else { "a string" };
                wrong_kind(value, name.get_ref(), what, mistakes);
            }
        }
    }
    agent::check_length(&parameters, table.span(), MOST_BYTES, mistakes);
    parameters
}

/// The most bytes that one service's parameters may have.
const MOST_BYTES: usize = 8 * 1024;

fn add(
    parameters: &mut Vec<Parameter>,
    (rule, name): (&Rule, String),
    text: &Spanned<&str>,
    mistakes: &mut Mistakes,
) {
    if text.get_ref().contains('\0') {
        mistakes.add(text.span(), format!("`{name}` has a NUL"));
        return;
    }
    parsed_of(text, rule.name, mistakes, |text| check_form(rule.form, text));
    parameters.push(Parameter { name, value: (*text.get_ref()).to_owned(), span: text.span() });
}

fn check_form(form: Form, text: &str) -> Result<(), Misfit> {
    match form {
        Form::Planned => Ok(()),
        Form::Disk => reservation::check_name(text),
        Form::Address => value::host(text).map(drop),
        Form::Path => value::path(text).map(drop),
        Form::Name if value::is_file_name(text) => Ok(()),
        Form::Name => {
            Err(Misfit::new("this is not a valid name", "use letters, digits and `_.+-`"))
        }
    }
}

/// Notes what our own agents among `services` cannot do, of a group with `addresses` that the nodes
/// `prefer` may hold.
pub(super) fn check(
    services: &[Service],
    addresses: &[ServiceAddress],
    members: &Members,
    prefer: &[NodeId],
    mistakes: &mut Mistakes,
) {
    for (at, service) in services.iter().enumerate() {
        let Some((built_in, agent)) = service.built_in().filter(|_| service.leads_clients()) else {
            continue;
        };
        let behind = services.get(at + 1..).unwrap_or_default();
        if let Some(other) = behind.iter().find(|other| !other.leads_clients()) {
            let other = &other.name;
            mistakes
                .add(agent.span.clone(), format!("{} comes before {other:?}", agent.kind))
                .label("it would direct clients to a service that has not started")
                .hint("move it to the end of the group: it starts last and stops first");
        }
        match built_in {
            BuiltIn::Dns => check_dns(agent, service, members, prefer, mistakes),
            BuiltIn::Route => check_route(agent, addresses, mistakes),
            _ => {}
        }
    }
}

fn check_dns(
    agent: &Agent,
    service: &Service,
    members: &Members,
    prefer: &[NodeId],
    mistakes: &mut Mistakes,
) {
    let plan = match Plan::read(&agent.parameters) {
        Ok(plan) => plan,
        Err(fault) => return blame(agent, &fault, mistakes),
    };
    for (id, name) in members.node_ids().filter(|(id, _)| prefer.contains(id)) {
        let _ = id;
        if plan.addresses_of(name).is_empty() {
            mistakes
                .add(agent.span.clone(), format!("{name:?} has no address for {}", plan.name))
                .label("this node may hold the group")
                .hint(format!("write `a` or `aaaa` for {name}"));
        }
    }
    let limits = [
        ("start_timeout", service.start_limit),
        ("stop_timeout", service.stop_limit),
        ("monitor_timeout", service.monitor_limit),
    ];
    if let Some((key, limit)) = limits.iter().find(|(_, limit)| *limit <= plan.patience) {
        let patience = plan.patience;
        mistakes
            .add(
                agent.span.clone(),
                format!("its `patience` of {patience} is not shorter than the action's timeout"),
            )
            .label(format!("{key} is {limit}"))
            .hint(format!(
                "lower `patience` or raise `{key}`, so that the agent can report its error"
            ));
    }
}

fn check_route(agent: &Agent, addresses: &[ServiceAddress], mistakes: &mut Mistakes) {
    let plan = match RoutePlan::read(&agent.parameters) {
        Ok(plan) => plan,
        Err(fault) => return blame(agent, &fault, mistakes),
    };
    if !addresses.iter().any(|address| address.ip == plan.ip) {
        let ip = plan.ip;
        let bits = if ip.is_ipv4() { 32 } else { 128 };
        mistakes
            .add(agent.span.clone(), format!("{ip} is not a virtual IP of this group"))
            .label("the kernel lease would not guard this address")
            .hint(format!("write it into the group, addresses = [\"{ip}/{bits}@lo\"]"));
    }
}

/// Notes `fault` where the settings have it.
fn blame(agent: &Agent, fault: &Fault, mistakes: &mut Mistakes) {
    let named = agent.parameters.iter().find(|other| Some(&other.name) == fault.name.as_ref());
    let span = named.map_or_else(|| agent.span.clone(), |parameter| parameter.span.clone());
    let title = match &fault.name {
        Some(name) => format!("`{name}` cannot be used: {}", fault.why),
        None => fault.why.clone(),
    };
    mistakes.add(span, title).hint(fault.hint.clone());
}
