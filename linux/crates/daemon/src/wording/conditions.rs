//! What people are told of the conditions of all nodes.

use std::collections::BTreeSet;

use lifesign_control::report::evidence::{
    ConditionReport, EvidenceReport, GroupEvidence, MOST_REPORTED, kind_name,
};
use lifesign_core::group::GroupId;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_host::config::Config;
use lifesign_host::precondition::label;
use lifesign_node::outlook;
use lifesign_node::rehearsal::condition::{Cause, Condition, Kind, State};

use crate::node::Node;

/// What is added where a condition fails only because it is known that it can hold.
const IF_MEANT: &str = "if that is meant, make it so on all nodes and reload lifesign";

/// Returns the evidence, with the conditions that hold if it `is_whole`.
pub(crate) fn report(node: &Node, is_whole: bool) -> EvidenceReport {
    let (table, settings) = (node.core.conditions(), &node.settings);
    let names = |all: NodeSet| all.iter().map(|member| settings.name_of(member)).collect();
    let told = table.conditions.iter().filter(|it| is_whole || it.0.state != State::Holds);
    let conditions = told.take(MOST_REPORTED).map(|(it, owner)| ConditionReport {
        node: settings.name_of(*owner),
        kind: it.kind,
        group: it.group.map(|id| node.group_name(id.index())),
        member: it.member.map(|member| settings.name_of(member)),
        subject: plain(&it.subject),
        state: it.state,
        reason: sentence(it, *owner, settings),
    });
    let standby = |group| {
        let all = table.conditions.iter().filter(|it| it.0.cause == Cause::Standby);
        names(all.filter(|it| it.0.group == group).map(|it| it.1).collect())
    };
    let groups = settings.groups().map(|(id, group)| GroupEvidence {
        name: group.name.clone(),
        unserved: table.unserved.contains(id),
        stuck: table
            .conditions
            .iter()
            .any(|it| it.0.group == Some(id) && it.0.cause == Cause::Stuck),
        checkpointing: node.core.is_checkpointing(id),
        changing: table.changing.contains(id),
        needs: names(node.core.needed_by_holder(id)),
        standby: standby(Some(id)),
        no_failover: settings.lack_of_failover(group, outlook::holder(node.engine(), id)),
    });
    EvidenceReport {
        advice: Vec::new(),
        passed: passed(&table.conditions, node.id),
        standby: standby(None),
        conditions: conditions.collect(),
        groups: groups.collect(),
        rehearsing: names(table.rehearsing),
    }
}

/// Returns the kinds whose conditions all hold on `node`.
fn passed(all: &[(Condition, NodeId)], node: NodeId) -> BTreeSet<Kind> {
    let kinds = |holds: bool| -> BTreeSet<Kind> {
        let meant = all.iter().filter(|it| it.1 == node && (it.0.state == State::Holds) == holds);
        meant.map(|it| it.0.kind).collect()
    };
    &kinds(true) - &kinds(false)
}

/// Returns why a group is not moved to any of `targets`, if the rehearsal of one is the reason.
pub(crate) fn refusal(
    id: GroupId,
    mut targets: impl Iterator<Item = NodeId>,
    node: &Node,
) -> Option<String> {
    let (target, failed) =
        targets.find_map(|it| Some((it, node.core.objection_to_move(id, it)?)))?;
    let why = sentence(&failed, target, &node.settings);
    Some(format!("the rehearsal has failed: {why}"))
}

/// Returns why a condition does not hold, with the name of its node.
pub(crate) fn sentence(condition: &Condition, node: NodeId, settings: &Config) -> String {
    let name = settings.name_of(node);
    let group = condition.group.and_then(|id| settings.groups.get(id.index()));
    let group = group.map_or("", |group| &group.name);
    match condition.cause {
        Cause::None => String::new(),
        Cause::Booting
        | Cause::Standby
        | Cause::Leaving
        | Cause::Unheard
        | Cause::OtherKeys
        | Cause::OtherServices(_)
        | Cause::Silent
        | Cause::EarlierRelease
        | Cause::Omitted(_)
        | Cause::OtherConfiguration => {
            format!("{name} {}", cause(condition, settings))
        }
        Cause::Starting | Cause::Stopping | Cause::Stuck => {
            format!("{group} {} on {name}", cause(condition, settings))
        }
        Cause::Unable => {
            format!("{name} would not take {group} now; see `lifesign why {group}` on {name}")
        }
        Cause::Unready => format!("health checks of {group} fail on {name}"),
        _ => format!("{name}: {}", text(condition, settings)),
    }
}

/// Returns why a condition of this node does not hold.
pub(crate) fn text(condition: &Condition, settings: &Config) -> String {
    plain(&(label(condition, settings) + &cause(condition, settings)))
}

/// What another node has sent must not steer a terminal.
fn plain(text: &str) -> String {
    text.replace(lifesign_os::text::is_steering, " ")
}

fn cause(condition: &Condition, settings: &Config) -> String {
    let (subject, kind) = (&condition.subject, kind_name(condition.kind));
    let member = condition.member.map(|member| settings.name_of(member)).unwrap_or_default();
    match &condition.cause {
        Cause::Said(said) => said.clone(),
        Cause::Regressed(said) => format!("{said}; {IF_MEANT}"),
        Cause::Untested => format!("the condition `{kind}` has no fresh result yet"),
        Cause::Overdue => format!("the test of the condition `{kind}` is overdue"),
        Cause::Unheard => format!("is not in contact with {member}"),
        Cause::OtherKeys => format!("has other keys than {member}: copy the key file, and reload"),
        Cause::MissingServices => {
            format!("the file lacks a service that {member} has run: copy that node's file")
        }
        Cause::NotYetRunning(said) if said.is_empty() => NOT_YET_RUNNING.to_owned(),
        Cause::NotYetRunning(said) => format!("{NOT_YET_RUNNING}: {said}"),
        Cause::RunsElsewhere => format!("it cannot start until {member} has stopped its instance"),
        Cause::FailedStop => FAILED_STOP.to_owned(),
        Cause::OtherServices(_) => format!("has other services than {member}: compare the files"),
        Cause::OtherSigner(theirs, ours) => format!(
            "{member} has last signed with key {theirs}, and this node signs with key {ours}: give \
             all members the same keys, and reload them"
        ),
        Cause::UntoldKeys => format!("{member} is a witness, and does not say which keys it has"),
        Cause::Unconfirmed => format!("{member} holds it, and does not report that it runs"),
        Cause::Loss(answered, asked) => {
            format!("{subject} on {member} answers {answered} of {asked} requests")
        }
        Cause::PortLoss(answered, asked) => format!(
            "other hosts in the network of {subject} answer {answered} of {asked} requests; check \
             the cable, the switch port and the VLAN of this node"
        ),
        Cause::NoAnswers => format!(
            "nobody answers when this node asks for {subject}: it is routed, or in another network"
        ),
        Cause::AllAnswered => format!("a proxy answers for {subject}, as for any address"),
        Cause::NoEthernet => format!("{subject} cannot be asked for: it is not on Ethernet"),
        Cause::Omitted(count) => {
            format!("has findings ({count}) that `lifesign status` there shows")
        }
        Cause::None => String::new(),
        Cause::Booting => "has just started".to_owned(),
        Cause::Standby => "is in standby mode".to_owned(),
        Cause::Leaving => "is leaving the cluster".to_owned(),
        Cause::OtherConfiguration => "does not have the configuration of all others".to_owned(),
        Cause::Starting => "is starting".to_owned(),
        Cause::Stopping => "is stopping".to_owned(),
        Cause::Stuck => "could not be stopped".to_owned(),
        Cause::Incomplete => "an interface, a route or a virtual IP is missing or down".to_owned(),
        Cause::Dead => "the monitor of a service fails".to_owned(),
        Cause::Unready => "its health checks fail".to_owned(),
        Cause::Unable => "this node would not take it now".to_owned(),
        Cause::Filtered => FILTERED.to_owned(),
        Cause::WasFiltered => format!("as the holder, {FILTERED}; `lifesign takeover` tries again"),
        Cause::FailedStart => {
            "its last start here failed; `lifesign takeover` here tries one".to_owned()
        }
        Cause::Silent => "has not reported its conditions lately".to_owned(),
        Cause::EarlierRelease => "runs an earlier release, which does not rehearse".to_owned(),
    }
}

const NOT_YET_RUNNING: &str = "a service was started, and its monitor has not succeeded since";
const FAILED_STOP: &str = "a service could not be stopped here; correct its `stop`, and if this \
                           node holds the group, try that with `lifesign restart`";
const FILTERED: &str = "this node answers for its own address and not for a virtual IP; look for \
                        an ARP filter here or in the switch";
