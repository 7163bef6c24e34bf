//! The verdict on a cluster in words: GOOD, DEGRADED or DOWN, and why.

pub mod maintenance;

use std::collections::BTreeSet;

use lifesign_node::verdict::{Facts, GroupFacts, MemberFacts, Problem, Verdict};
use lifesign_os::text::{Paint, list, span};
use serde::Serialize;

use crate::report::evidence::{EvidenceReport, Kind, State};
use crate::report::witness::WitnessReport;
use crate::report::{GroupReport, GroupRole, IpSideReport, NodeState, PeerState, Status};
use crate::summary::holding::may_miss_holder;

/// The state of the cluster in one word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Health {
    /// Every group is served, and would be after any failure that the configuration can survive.
    Good,
    /// Something is missing or unknown.
    Degraded,
    /// A group is not served.
    Down,
}

impl Health {
    /// Returns the word, in capitals.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Good => "GOOD",
            Self::Degraded => "DEGRADED",
            Self::Down => "DOWN",
        }
    }

    /// Returns its colour on a terminal.
    #[must_use]
    pub const fn paint(self) -> Paint {
        match self {
            Self::Good => Paint::Good,
            Self::Degraded => Paint::Warning,
            Self::Down => Paint::Bad,
        }
    }
}

/// What [`Health`] offers to the inner crates alone.
pub trait HealthExt {
    /// Returns its number for monitoring programs.
    fn number(self) -> u8;
}

impl HealthExt for Health {
    fn number(self) -> u8 {
        match self {
            Self::Good => 0,
            Self::Degraded => 1,
            Self::Down => 2,
        }
    }
}

/// Returns the state of the cluster, and the reason as a sentence.
#[must_use]
pub fn judge(report: &Status) -> (Health, String) {
    let names = |groups: &[usize]| {
        list(&groups.iter().map(|at| report.groups[*at].name.as_str()).collect::<Vec<&str>>())
    };
    let (me, of_host) = (&report.node, findings(report));
    let is_unserved =
        |at: &usize| report.evidence.iter().any(|it| it.is_unserved(&report.groups[*at].name));
    let unserved = (0..report.groups.len()).filter(is_unserved).collect();
    // Planned work must not look like an accident.
    let down = |why: String| {
        let all: Vec<String> = [why].into_iter().chain(maintenance::sentence(report)).collect();
        (Health::Down, all.join("; "))
    };
    match facts(report, !of_host.is_empty()).judge_with(unserved) {
        Verdict::Good => (Health::Good, with_limits(good_text(report), report)),
        Verdict::Unknown(groups) => (
            Health::Degraded,
            format!("{me} has just started and knows no holder of {}", names(&groups)),
        ),
        Verdict::Down(groups) if is_unserved(&groups[0]) => {
            let GroupReport { name, holder, .. } = &report.groups[groups[0]];
            let holder = holder.as_ref().unwrap_or(me);
            let mut all = report.evidence.iter().flat_map(EvidenceReport::findings);
            let why =
                all.find(|it| it.node == *holder && it.group.as_ref().is_none_or(|it| it == name));
            let verb = if groups.len() == 1 { "is" } else { "are" };
            let why = why.map_or(holder, |it| &it.reason);
            down(format!("{} {verb} not served: {why}", names(&groups)))
        }
        Verdict::Down(mut groups) => {
            groups.retain(|at| !is_unserved(at));
            let first = &report.groups[groups[0]];
            let role = || format!(" ({me} is {})", first.role.word());
            let why = fencing_alert(report, first).or_else(|| first.obstacle.clone());
            let why = why.map_or_else(role, |it| format!(": {it}"));
            let doubt = may_miss_holder(report).then(|| format!(", as far as {me} can tell"));
            let why = doubt.unwrap_or_default() + &why;
            down(format!("no node holds {}{why}", names(&groups)))
        }
        Verdict::Degraded(problems) => {
            let mut all = Vec::new();
            for problem in problems {
                match problem {
                    Problem::Alerts => all.extend(of_host.iter().cloned()),
                    problem => all.extend(sentence(problem, report)),
                }
            }
            let mut known = BTreeSet::new();
            all.retain(|sentence| known.insert(sentence.clone()));
            let more = (all.len() > 2).then(|| format!("and {} more", all.len() - 2));
            all.truncate(2);
            all.extend(more);
            (Health::Degraded, all.join("; "))
        }
        _ => (Health::Degraded, String::new()),
    }
}

/// Returns the alert of a node that cannot start `group` because a silent node is not fenced.
/// While this node does not claim the group, its own obstacle only says why it does not.
fn fencing_alert(report: &Status, group: &GroupReport) -> Option<String> {
    if group.guard != "fence" || group.role != GroupRole::Idle || !report.quorum.have {
        return None;
    }
    let silent = report.peers.iter().filter(|it| it.state != PeerState::Alive);
    let subjects: Vec<String> = silent.map(|it| format!("{}/{}", group.name, it.name)).collect();
    let mut all = report.evidence.as_ref()?.findings();
    let alert = all.find(|it| it.kind == Kind::Alert && subjects.contains(&it.subject))?;
    Some(shortened(&alert.reason))
}

/// Returns the state of a quorum server, and the reason as a sentence without a subject.
pub fn judge_witness(report: &WitnessReport) -> (Health, String) {
    let count = report.clusters.len();
    let clusters = format!("{count} cluster{}", if count == 1 { "" } else { "s" });
    let left = report.clusters.iter().map(|it| it.booting_ms).max().unwrap_or(0);
    let gone = report.clusters.iter().filter(|cluster| {
        !cluster.nodes.is_empty() && cluster.nodes.iter().all(|node| !node.is_alive())
    });
    let gone: Vec<&str> = gone.map(|cluster| cluster.name.as_str()).collect();
    if left > 0 {
        (Health::Degraded, format!("makes no promises for another {} to {clusters}", span(left)))
    } else if let Some(alert) = report.alerts.first() {
        (Health::Degraded, alert.text.clone())
    } else if gone.is_empty() {
        (Health::Good, format!("makes promises to {clusters}"))
    } else {
        (Health::Degraded, format!("is in contact with no node of {}", list(&gone)))
    }
}

/// Returns what the verdict rests on. The reporting server is member 0, and its peers follow.
fn facts(report: &Status, has_alerts: bool) -> Facts {
    let member = |name: &String| {
        let peer = report.peers.iter().position(|peer| peer.name == *name);
        peer.map(|at| at + 1).or_else(|| (*name == report.node).then_some(0))
    };
    let group = |name: &String| report.groups.iter().position(|group| group.name == *name);
    let (mut facts, mut me) = (Facts::default(), MemberFacts::default());
    (me.is_alive, me.is_booting) = (true, report.state == NodeState::Booting);
    facts.members.push(me);
    facts.members.extend(report.peers.iter().map(|peer| {
        let mut it = MemberFacts::default();
        (it.is_alive, it.is_booting) = (peer.state == PeerState::Alive, peer.waits);
        let mut standings = report.groups.iter().flat_map(|group| &group.standings);
        it.is_impaired =
            peer.impaired || standings.any(|it| it.node == peer.name && it.lost_weight > 0);
        it.disagrees = peer.settings_agree == Some(false);
        it
    }));
    facts.groups.extend(report.groups.iter().map(|told| {
        let mut it = GroupFacts::default();
        it.holder =
            told.holder.as_ref().and_then(member).or_else(|| told.role.is_up().then_some(0));
        it.is_changing = matches!(told.role, GroupRole::Starting | GroupRole::Stopping);
        (it.is_stuck, it.is_disabled) = (told.role == GroupRole::Stuck, told.disabled);
        it.nodes = told.nodes.iter().filter_map(member).collect();
        it.with = told.with.as_ref().and_then(group);
        it.apart = told.apart.iter().filter_map(group).collect();
        it
    }));
    (facts.has_quorum, facts.has_alerts) = (report.quorum.have, has_alerts);
    facts.has_maintenance = maintenance::sentence(report).is_some();
    facts.is_standby = report.state == NodeState::Standby;
    facts.is_leaving = report.state == NodeState::Leaving;
    facts
}

/// Adds to the sentence of GOOD what the configuration cannot do, and what could not be verified.
fn with_limits(mut text: String, report: &Status) -> String {
    let Some(evidence) = &report.evidence else { return text };
    if let Some(why) = evidence.groups.iter().find_map(|group| group.no_failover.as_ref()) {
        text = format!("no failover: {why}; {text}");
    }
    match evidence.conditions.iter().filter(|it| it.state == State::Unverified).count() {
        0 => text,
        1 => text + "; 1 condition is not verified",
        count => format!("{text}; {count} conditions are not verified"),
    }
}

/// Returns what is wrong on any node, or on this one if its daemon knows no more.
fn findings(report: &Status) -> Vec<String> {
    let Some(evidence) = &report.evidence else { return host_problems(report) };
    let all = evidence.findings().filter(|it| !report.is_absent_for_all(it));
    all.map(|it| shortened(&it.reason)).collect()
}

/// An agent may say much. The list of alerts and conditions has the rest.
fn shortened(reason: &str) -> String {
    const MOST_CHARACTERS: usize = 320;
    let end = reason.char_indices().nth(MOST_CHARACTERS);
    end.map_or_else(|| reason.to_owned(), |(end, _)| format!("{}..", &reason[..end]))
}

fn has_findings(node: &str, report: &Status) -> bool {
    let mut all = report.evidence.iter().flat_map(EvidenceReport::findings);
    all.any(|it| it.node == node && !report.is_absent_for_all(it))
}

fn good_text(report: &Status) -> String {
    let all = "all members are alive";
    match report.groups.as_slice() {
        [] => format!("{all}, and no group is configured"),
        [group] => {
            format!("{} holds {}, {all}", group.holder.as_deref().unwrap_or("somebody"), group.name)
        }
        _ => format!("every group is held, {all}"),
    }
}

fn sentence(problem: Problem, report: &Status) -> Option<String> {
    let me = &report.node;
    let group = |at: usize| report.groups.get(at);
    let peer = |at: usize| report.peers.get(at.checked_sub(1)?);
    Some(match problem {
        Problem::Maintenance => maintenance::sentence(report)?,
        Problem::Disabled(at) => format!("{} is disabled", group(at)?.name),
        Problem::Stuck(at) => format!("{} could not be stopped on {me}", group(at)?.name),
        Problem::Changing(at) => {
            format!("{} is {} on {me}", group(at)?.name, group(at)?.role.word())
        }
        Problem::Displaced(at) => {
            let GroupReport { name, with, apart, .. } = group(at)?;
            let firsts: Vec<&str> = with.iter().chain(apart).map(String::as_str).collect();
            format!("{name} is stopped to make room for {}", list(&firsts))
        }
        Problem::NoQuorum => format!("{me} has no quorum"),
        Problem::Absent(at) => absent(peer(at)?.state, report),
        Problem::Waiting(at) if peer(at)?.is_disk() => {
            format!("{} does not vote for the holder of every group yet", peer(at)?.name)
        }
        Problem::Waiting(at) => {
            format!("{} has just started and makes no promises yet", peer(at)?.name)
        }
        Problem::Impaired(at) => impaired(&peer(at)?.name, report)?,
        Problem::Disagrees(at) => format!("{} has another configuration", peer(at)?.name),
        Problem::Leaving => format!("{me} is leaving the cluster"),
        Problem::Booting => format!("{me} has just started"),
        Problem::Standby => format!("{me} is in standby mode"),
        _ => return None,
    })
}

/// Returns what is known here of why a server says that it is impaired.
fn impaired(server: &str, report: &Status) -> Option<String> {
    let unready = report.groups.iter().filter(|group| {
        group.standings.iter().any(|it| it.node == server && (!it.ready || it.lost_weight > 0))
    });
    Some(match unready.map(|group| group.name.as_str()).collect::<Vec<&str>>().as_slice() {
        // Its own conditions say more.
        [] if has_findings(server, report) => return None,
        [] => format!("{server} cannot serve or stop a group: `lifesign status` there says why"),
        groups => format!("health checks of {} fail on {server}", list(groups)),
    })
}

/// Returns one sentence on all members that are absent in the same way.
fn absent(state: PeerState, report: &Status) -> String {
    let these = report.peers.iter().filter(|peer| peer.state == state);
    let names: Vec<&str> = these.map(|peer| peer.name.as_str()).collect();
    let (one, many) = match state {
        PeerState::OneWay => ("does not receive our heartbeats", "do not receive our heartbeats"),
        PeerState::Unmet => ("has not been in contact yet", "have not been in contact yet"),
        PeerState::Left => ("has left the cluster", "have left the cluster"),
        PeerState::Lost | PeerState::Alive => ("is lost", "are lost"),
    };
    format!("{} {}", list(&names), if names.len() == 1 { one } else { many })
}

/// Returns what is wrong with the network and the links of the reporting server, and its alerts.
fn host_problems(report: &Status) -> Vec<String> {
    let mut problems: Vec<String> = report.ip_side.iter().filter_map(|it| it.why.clone()).collect();
    for link in report.links.iter().filter(|link| !link.is_up()) {
        problems.push(format!("link {} is {}", link.name, link.state));
    }
    for peer in report.peers.iter().filter(|peer| peer.state == PeerState::Alive) {
        for link in peer.links.iter().filter(|link| !(link.heard && link.hears_us)) {
            problems.push(format!("link {} to {} is broken", link.link, peer.name));
        }
    }
    let is_new = |text: &str| !report.ip_side.iter().any(|side| repeats(side, text));
    problems
        .extend(report.alerts.iter().map(|alert| alert.text.clone()).filter(|text| is_new(text)));
    problems
}

/// Returns whether an alert repeats what the report says about the IP network.
fn repeats(side: &IpSideReport, alert: &str) -> bool {
    side.why.as_ref().is_some_and(|why| alert.starts_with(why.as_str()))
}
