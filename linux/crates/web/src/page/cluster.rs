//! The page of a server's daemon.

use core::fmt::Write;

use lifesign_control::report::{
    GroupReport, GroupRole, NodeState, PeerKind, PeerReport, PeerState, Status,
};
use lifesign_control::summary::{Holding, Summary};
use lifesign_os::clock;
use lifesign_os::text::span;

use super::text::Text;
use super::{Verdict, heading, history};

/// How many moves and alerts are shown.
const MOST_LINES: usize = 12;

/// Writes the state of a cluster.
pub(super) fn write(html: &mut String, report: &Status) {
    let summary = Summary::new(report);
    let state = match report.state {
        NodeState::Booting => "starting",
        NodeState::Online => "online",
        NodeState::Standby => "on standby",
        NodeState::Leaving => "leaving",
    };
    let Status { cluster, node, .. } = report;
    let seen =
        format!("Cluster {cluster}, seen from {node} ({state}, up {})", span(report.uptime_ms));
    Verdict::new(summary.verdict, &summary.why).write(html, &seen);
    if !summary.under_way.is_empty() {
        heading(html, "now", "Under way");
        write_list(html, "moving", &summary.under_way);
        html.push_str("</section>");
    }
    write_groups(html, report);
    write_services(html, report);
    write_replicas(html, report);
    if let Some(next) = &summary.next_failure {
        heading(html, "next", "The next failure");
        let (class, mark, word) = match next.survived {
            true => ("good", "✓", "would be survived"),
            false => ("degraded", "!", "would not be survived"),
        };
        let _ = write!(html, "<p class=\"{class}\"><i aria-hidden=\"true\">{mark}</i> {word}</p>");
        write_list(html, "", &next.effects);
        html.push_str("</section>");
    }
    let open: Vec<String> =
        report.open_conditions().map(|it| format!("{}: {}", it.word(), it.reason)).collect();
    if !open.is_empty() {
        heading(html, "conditions", "Conditions");
        write_list(html, "", &open);
        html.push_str("</section>");
    }
    write_members(html, report);
    write_alerts(html, report);
    if let Some(history) = report.overview.history.as_ref().filter(|it| !it.entries.is_empty()) {
        history::write(html, report, history, clock::wall_us() / 1000);
    }
    write_moves(html, report);
    let mark = if summary.calm.is_calm { "Calm" } else { "Restless" };
    let _ = write!(html, "<footer><p>{mark}: {}.</p></footer>", Text(&summary.calm.text));
}

fn write_list(html: &mut String, class: &str, lines: &[String]) {
    let _ = write!(html, "<ul class=\"{class}\">");
    for line in lines {
        let _ = write!(html, "<li>{}</li>", Text(line));
    }
    html.push_str("</ul>");
}

fn write_groups(html: &mut String, report: &Status) {
    heading(html, "groups", "Who holds what");
    if report.groups.is_empty() {
        html.push_str("<p>The configuration has no group.</p></section>");
        return;
    }
    html.push_str(
        "<table><thead><tr><th scope=\"col\">Group</th><th scope=\"col\">Holder</th>\
         <th scope=\"col\">Why</th></tr></thead><tbody>",
    );
    for group in &report.groups {
        let (class, holder) = match (&group.holder, group.role) {
            (Some(holder), GroupRole::Stuck) => ("down", holder.as_str()),
            (Some(holder), _) => ("good", holder.as_str()),
            (None, _) if group.disabled => ("degraded", "nobody (disabled)"),
            (None, _) => ("down", "nobody"),
        };
        let (since, why) = match Holding::new(report, group) {
            Some(known) => (format!("for {}", span(known.since_ms)), known.why.to_owned()),
            None => (String::new(), format!("{holder} shows the reason on its own page")),
        };
        let _ = write!(
            html,
            "<tr><th scope=\"row\">{} <small>{}</small></th>\
             <td class=\"{class}\"><b>{}</b> <small>{since}</small></td><td>{}{}</td></tr>",
            Text(&group.name),
            Text(&group.addresses.join(", ")),
            Text(holder),
            Text(&why),
            remedies(group),
        );
    }
    html.push_str("</tbody></table></section>");
}

fn write_services(html: &mut String, report: &Status) {
    let mut lines = Vec::new();
    for group in &report.groups {
        let servers = report.overview.servers(group, &report.node).into_iter();
        lines.extend(
            servers.map(|(server, states)| format!("{} on {server}: {states}", group.name)),
        );
    }
    if !lines.is_empty() {
        heading(html, "services", "Services and health checks");
        write_list(html, "", &lines);
        html.push_str("</section>");
    }
}

fn write_replicas(html: &mut String, report: &Status) {
    let lines: Vec<String> = report
        .overview
        .replicas
        .iter()
        .map(|it| format!("{}: {}", it.group, it.sentence()))
        .collect();
    if !lines.is_empty() {
        heading(html, "replicas", "Replication");
        write_list(html, "", &lines);
        html.push_str("</section>");
    }
}

/// Returns what would bring a group back that nobody holds.
fn remedies(group: &GroupReport) -> String {
    let remedies = group.would_change.iter().filter(|_| group.holder.is_none());
    let said: Vec<String> = remedies.map(|text| Text(text).to_string()).collect();
    if said.is_empty() {
        return String::new();
    }
    format!("<small>until {}</small>", said.join(", or "))
}

fn write_members(html: &mut String, report: &Status) {
    heading(html, "members", "Members and links");
    html.push_str("<table><thead><tr><th scope=\"col\">Member</th><th scope=\"col\">State</th>");
    for link in &report.links {
        let (class, mark) = if link.is_up() {
            ("", String::new())
        } else {
            ("down", format!(" ✗ {}", link.state))
        };
        let _ = write!(
            html,
            "<th scope=\"col\" class=\"{class}\">{}{}</th>",
            Text(&link.name),
            Text(&mark)
        );
    }
    let _ = write!(
        html,
        "</tr></thead><tbody><tr><th scope=\"row\">{}</th><td>this node</td>{}</tr>",
        Text(&report.node),
        "<td></td>".repeat(report.links.len())
    );
    for peer in &report.peers {
        let class = match peer.state {
            PeerState::Alive => "good",
            PeerState::Left => "degraded",
            PeerState::Lost | PeerState::Unmet | PeerState::OneWay => "down",
        };
        let kind = if peer.kind == PeerKind::Witness { " <small>witness</small>" } else { "" };
        let _ = write!(
            html,
            "<tr><th scope=\"row\">{}{kind}</th><td class=\"{class}\">{}</td>",
            Text(&peer.name),
            report.overview.word(peer)
        );
        for link in &report.links {
            html.push_str(link_cell(peer, &link.name));
        }
        html.push_str("</tr>");
    }
    html.push_str("</tbody></table></section>");
}

fn link_cell(peer: &PeerReport, link: &str) -> &'static str {
    let Some(link) = peer.links.iter().find(|other| other.link == link) else {
        return "<td><small>not used</small></td>";
    };
    match (link.heard, link.hears_us) {
        (true, true) => "<td class=\"good\"><i aria-hidden=\"true\">✓</i> works</td>",
        (true, false) | (false, true) => {
            "<td class=\"degraded\"><i aria-hidden=\"true\">!</i> one way</td>"
        }
        (false, false) => "<td class=\"down\"><i aria-hidden=\"true\">✗</i> silent</td>",
    }
}

fn write_alerts(html: &mut String, report: &Status) {
    if report.alerts.is_empty() {
        return;
    }
    heading(html, "alerts", "Needs attention");
    html.push_str("<ul class=\"alerts\">");
    for alert in report.alerts.iter().take(MOST_LINES) {
        let (text, since) = (Text(&alert.text), span(alert.since_ms));
        let _ = write!(html, "<li>{text} <small>for {since}</small></li>");
    }
    html.push_str("</ul></section>");
}

fn write_moves(html: &mut String, report: &Status) {
    heading(html, "moves", "Lately");
    html.push_str("<ol class=\"moves\">");
    for decision in report.decisions.iter().take(MOST_LINES) {
        let (ago, text) = (span(decision.ago_ms), Text(&decision.text));
        let _ = write!(html, "<li><small>{ago} ago</small> <span>{text}</span></li>");
    }
    html.push_str("</ol></section>");
}
