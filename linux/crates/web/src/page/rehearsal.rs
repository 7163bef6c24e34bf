//! The rehearsal: the conditions that do not hold, and what each node has proved.

use lifesign_control::report::evidence::{
    ConditionReport, EvidenceReport, Kind, MOST_REPORTED, State, kind_name,
};
use lifesign_control::report::{PeerKind, Status};
use lifesign_control::summary::member::Member;
use lifesign_control::verdict::Health;

use super::heading;
use super::list::{self, Mark, SHOWN};
use super::text::Text;

pub(super) fn write(html: &mut String, report: &Status) {
    let Some(evidence) = &report.evidence else { return };
    heading(html, "conditions", "Rehearsal");
    html.push_str("<p><small>Each node keeps testing what a failover needs.</small></p>");
    let open: Vec<String> = report.open_conditions().map(item).collect();
    list::write(html, "conditions", &open, SHOWN);
    for member in Member::all(report) {
        if member.peer.is_none_or(|peer| peer.kind == PeerKind::Node) {
            write_node(html, &member, evidence);
        }
    }
    html.push_str("</section>");
}

/// Writes the result of a node, which unfolds to its conditions.
fn write_node(html: &mut String, node: &Member<'_>, evidence: &EvidenceReport) {
    let open = || evidence.conditions.iter().filter(|it| it.node == node.name);
    let is_known = node.health == Health::Good && evidence.conditions.len() < MOST_REPORTED;
    let (worst, result) = match open().map(|it| it.state).min() {
        Some(State::Fails) => (Mark::Bad, "a condition fails"),
        Some(State::Unknown) => (Mark::Warning, "a condition is unknown"),
        Some(State::Unverified) => (Mark::Warning, "a condition is not verified"),
        Some(State::Holds) | None if is_known => (Mark::Good, "all conditions hold"),
        Some(State::Holds) | None => (Mark::Warning, "no results"),
    };
    let mut items: String = open().map(item).collect();
    if node.peer.is_some() {
        // Nodes send each other the conditions that hold only during `lifesign rehearse`.
        items += &Mark::Neutral.item(&format!("the page of {} lists what holds", node.name));
    } else {
        let passed =
            evidence.passed.iter().map(|it| format!("{}: {}", kind_name(*it), meaning(*it)));
        items.extend(passed.map(|text| Mark::Good.item(&text)));
    }
    let (class, name) = (worst.class(), Text(node.name));
    let summary = format!("<span class=\"{class}\">{worst} {name}: {result}</span>");
    list::fold(html, &format!("rehearsal {}", node.name), &summary, &format!("<ul>{items}</ul>"));
}

fn item(condition: &ConditionReport) -> String {
    let mark = match condition.state {
        State::Fails => Mark::Bad,
        State::Unknown | State::Unverified => Mark::Warning,
        State::Holds => Mark::Good,
    };
    mark.item(&format!("{}: {}", condition.word(), condition.reason))
}

/// Returns what a node has proved if its conditions of this kind hold.
const fn meaning(kind: Kind) -> &'static str {
    match kind {
        Kind::Node => "the node is online",
        Kind::Keys => "the members use the same keys",
        Kind::Quorum => "the node is in contact with every member",
        Kind::Address => "the kernel can answer for the virtual IPs",
        Kind::Route => "the kernel accepts the routes, and would use them",
        Kind::Forwarding => "the kernel forwards packets",
        Kind::Program => "programs, users and secrets exist",
        Kind::Agent => "the agents accept their services",
        Kind::Replica => "the replicas have what a promotion needs",
        Kind::Disk => "the shared disks can be reserved",
        Kind::Fence => "the fence devices answer",
        Kind::Restart => "the daemon could start again",
        Kind::Alert => "the node has no alert",
        Kind::Configuration => "the node runs the active configuration",
        Kind::Clients => "only the holder answers for each virtual IP",
        Kind::Router => "the router answers, if there is one",
        Kind::Neighbours => "the neighbours have learned the virtual IPs",
        Kind::Group => "the node runs its groups, or could take them",
        Kind::Evidence | Kind::Other => "holds",
    }
}
