//! The page of a server's daemon.

use core::fmt::Write;

use lifesign_control::report::evidence::EvidenceReport;
use lifesign_control::report::{Course, GroupReport, GroupRole, NodeStateExt, PeerReport, Status};
use lifesign_control::summary::holding::holder_word;
use lifesign_control::summary::member::Member;
use lifesign_control::summary::{Holding, Summary};
use lifesign_os::clock;
use lifesign_os::text::span;

use super::list::{self, Mark, SHOWN};
use super::text::Text;
use super::{Verdict, heading, history, rehearsal};

/// How many decisions the page has, and how many of them are shown without a click.
const MOST_DECISIONS: usize = 12;
const SHOWN_DECISIONS: usize = 3;
/// How many virtual IPs of a group are shown without a click.
const SHOWN_ADDRESSES: usize = 2;

/// Writes the state of a cluster.
pub(super) fn write(html: &mut String, report: &Status) {
    let summary = Summary::new(report);
    let state = report.state.words();
    let Status { cluster, node, .. } = report;
    let seen =
        format!("Cluster {cluster}, seen from {node} ({state}, up {})", span(report.uptime_ms));
    Verdict::new(summary.verdict, &summary.why)
        .write(html, &(seen + &report.overview.last_change()));
    let advice = report.evidence.iter().flat_map(|it| &it.advice).map(|it| &it.text);
    write_section(html, ("advice", "What to do"), &list::items(advice), SHOWN);
    let alerts = report
        .alerts
        .iter()
        .map(|it| Mark::Warning.item(&format!("{} (for {})", it.text, span(it.since_ms))));
    write_section(html, ("alerts", "Needs attention"), &alerts.collect::<Vec<String>>(), SHOWN);
    write_section(html, ("now", "Under way"), &list::items(&summary.under_way), SHOWN);
    write_groups(html, report);
    write_members(html, report);
    write_services(html, report);
    let replicas =
        report.overview.replicas.iter().map(|it| format!("{}: {}", it.group, it.sentence()));
    write_section(html, ("replicas", "Replication"), &list::items(replicas), SHOWN);
    html.push_str("<div class=\"beside\">");
    if let Some(next) = &summary.next_failure {
        heading(html, "next", "The next failure");
        let (mark, word) = match next.survived {
            true => (Mark::Good, "would be survived"),
            false => (Mark::Warning, "would not be survived"),
        };
        let _ = write!(html, "<p class=\"{}\">{mark} {word}</p>", mark.class());
        list::write(html, "next", &list::items(&next.effects), SHOWN);
        html.push_str("</section>");
    }
    rehearsal::write(html, report);
    html.push_str("</div>");
    if let Some(history) = report.overview.history.as_ref().filter(|it| !it.entries.is_empty()) {
        history::write(html, report, history, clock::wall_us() / 1000);
    }
    write_decisions(html, report);
    let mark = if summary.calm.is_calm { "Calm" } else { "Restless" };
    let _ = write!(html, "<footer><p>{mark}: {}.</p></footer>", Text(&summary.calm.text));
}

/// Writes a part of the page that is one list, unless that is empty.
fn write_section(html: &mut String, (id, title): (&str, &str), items: &[String], shown: usize) {
    if !items.is_empty() {
        heading(html, id, title);
        list::write(html, id, items, shown);
        html.push_str("</section>");
    }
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
        let has = |is: fn(&EvidenceReport, &str) -> bool| {
            report.evidence.iter().any(|it| is(it, &group.name))
        };
        let is_stuck = group.role == GroupRole::Stuck || has(EvidenceReport::is_stuck);
        let (mark, remark) = match group.holder {
            Some(_) if is_stuck => (Mark::Bad, " (stuck)"),
            Some(_) if has(EvidenceReport::is_unserved) => (Mark::Bad, " (not served)"),
            Some(_) => (Mark::Good, ""),
            None if group.disabled => (Mark::Warning, " (disabled)"),
            None => (Mark::Bad, ""),
        };
        let (class, holder) = (mark.class(), holder_word(report, group));
        let (since, why) = match Holding::new(report, group) {
            Some(known) => (known.since_ms, known.why.to_owned()),
            None => (None, format!("{holder} shows the reason on its own page")),
        };
        let since = since.map(|it| format!("for {}", span(it))).unwrap_or_default();
        let _ = write!(html, "<tr><th scope=\"row\">{}", Text(&group.name));
        if let Some(left) = group.maintenance_left_ms {
            let _ = write!(html, " <small>in maintenance for another {}</small>", span(left));
        }
        let key = format!("addresses {}", group.name);
        list::write(html, &key, &list::items(&group.addresses), SHOWN_ADDRESSES);
        let _ = write!(
            html,
            "</th><td class=\"{class}\"><b>{mark}&nbsp;{}{remark}</b> <small>{since}</small></td>\
             <td>{}{}</td></tr>",
            Text(holder),
            Text(&why),
            remedies(group),
        );
    }
    html.push_str("</tbody></table></section>");
}

/// Writes services and health checks, the worst first, so that a fold hides no failure.
fn write_services(html: &mut String, report: &Status) {
    let mut lines = Vec::new();
    for group in &report.groups {
        for on in report.overview.nodes(group, &report.node) {
            for (course, text) in on.parts {
                let mark = match course {
                    Course::Failed => Mark::Bad,
                    Course::Unsettled => Mark::Warning,
                    Course::Well => Mark::Good,
                    Course::Resting => Mark::Neutral,
                };
                lines.push((mark, mark.item(&format!("{} on {}: {text}", group.name, on.node))));
            }
        }
    }
    lines.sort_by_key(|(mark, _)| *mark);
    let failed = lines.partition_point(|(mark, _)| *mark == Mark::Bad);
    let items: Vec<String> = lines.into_iter().map(|(_, item)| item).collect();
    write_section(html, ("services", "Services and health checks"), &items, SHOWN.max(failed));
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
    html.push_str("</tr></thead><tbody>");
    for member in Member::all(report) {
        let _ = write!(html, "<tr><th scope=\"row\">{}", Text(member.name));
        let addresses = list::items(member.addresses.iter().map(ToString::to_string));
        list::write(html, &format!("member {}", member.name), &addresses, 1);
        let (mark, state, role) = (Mark::of(member.health), member.state, Text(&member.role));
        let _ = write!(
            html,
            "</th><td class=\"{}\">{mark}&nbsp;{state} <small>{role}</small></td>",
            mark.class()
        );
        html.extend(report.links.iter().map(|link| link_cell(member.peer, &link.name)));
        html.push_str("</tr>");
    }
    html.push_str("</tbody></table></section>");
}

fn link_cell(peer: Option<&PeerReport>, link: &str) -> String {
    let Some(peer) = peer else { return "<td></td>".to_owned() };
    match peer.links.iter().find(|it| it.link == link).map(|it| (it.heard, it.hears_us)) {
        None => "<td><small>not used</small></td>".to_owned(),
        Some((true, true)) => Mark::Good.cell("works"),
        Some((false, false)) => Mark::Bad.cell("silent"),
        Some(_) => Mark::Warning.cell("one way"),
    }
}

fn write_decisions(html: &mut String, report: &Status) {
    let items = report.decisions.iter().take(MOST_DECISIONS).map(|decision| {
        let (ago, text) = (span(decision.ago_ms), Text(&decision.text));
        format!("<li class=\"decision\"><small>{ago} ago</small> <span>{text}</span></li>")
    });
    write_section(html, ("moves", "Lately"), &items.collect::<Vec<String>>(), SHOWN_DECISIONS);
}
