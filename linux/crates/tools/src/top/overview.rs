//! The first screen: the verdict, who holds what, the next failure, members, and the last moves.

use lifesign_control::report::{GroupReport, GroupRole, Status};
use lifesign_control::summary::holding::holder_word;
use lifesign_control::summary::member::Member;
use lifesign_control::summary::{Holding, Summary};
use lifesign_os::text::{Page, Paint, span};

use super::line::{Line, wrapped};
use crate::status::members::{address_column, mark};
use crate::status::{column, evidence, holder_column};

/// The longest name of a group or member that is shown whole.
const NAME_LEN: usize = 16;

/// Returns the lines for `report`; `chosen` is the chosen group, counted from 1.
pub(super) fn lines(report: &Status, chosen: usize, page: Page, width: usize) -> Vec<Line> {
    let summary = Summary::new(report);
    let verdict = summary.verdict;
    let mut lines = wrapped(verdict.paint(), verdict.word(), &summary.why, width);
    let (cluster, node) = (&report.cluster, &report.node);
    let up = span(report.uptime_ms);
    lines.push(Line::painted(
        Paint::Heading,
        &format!("cluster {cluster}, seen from {node}, up {up}"),
    ));
    if !summary.calm.is_calm {
        lines.extend(wrapped(Paint::Warning, "RESTLESS", &summary.calm.text, width));
    }
    for change in &summary.under_way {
        lines.extend(wrapped(Paint::Warning, "NOW", change, width));
    }
    lines.push(Line::default());
    add_groups(&mut lines, report, chosen, page);
    if let Some(next) = &summary.next_failure {
        lines.push(Line::default());
        let paint = if next.survived { Paint::Good } else { Paint::Bad };
        let word = if next.survived { "SURVIVES" } else { "DOES NOT SURVIVE" };
        let mut line = Line::painted(paint, word);
        line.add(None, " the next failure");
        lines.push(line);
        lines.extend(next.effects.iter().map(|effect| Line::from(format!("  {effect}").as_str())));
    }
    lines.push(Line::default());
    add_members(&mut lines, report, page);
    if summary.calm.is_calm {
        lines.push(Line::painted(Paint::Heading, &format!("  calm: {}", summary.calm.text)));
    }
    if !report.alerts.is_empty() || report.open_conditions().next().is_some() {
        lines.push(Line::default());
    }
    for alert in &report.alerts {
        lines.extend(wrapped(Paint::Warning, "ALERT", &alert.text, width));
    }
    for it in report.open_conditions() {
        lines.extend(wrapped(evidence::paint(it), &it.word().to_uppercase(), &it.reason, width));
    }
    lines.push(Line::default());
    lines.push(Line::painted(Paint::Heading, "LATELY"));
    lines.extend(report.decisions.iter().map(|decision| {
        let ago = format!("{:>12} ago  ", span(decision.ago_ms));
        Line::from(format!("{ago}{}", decision.text).as_str())
    }));
    lines
}

fn add_groups(lines: &mut Vec<Line>, report: &Status, chosen: usize, page: Page) {
    let names = report.groups.iter().map(|group| group.name.as_str());
    let names = column("GROUP", names, NAME_LEN);
    let holders = holder_column(report, NAME_LEN);
    let heading = format!("  {:names$}{:holders$}{:14}WHY", "GROUP", "HOLDER", "SINCE");
    lines.push(Line::painted(Paint::Heading, &heading));
    for (number, group) in (1..).zip(&report.groups) {
        let mark = if number == chosen { "> " } else { "  " };
        let mut line = Line::from(format!("{mark}{}  ", page.fit(&group.name, names - 2)).as_str());
        let holder = holder_word(report, group);
        line.add(Some(paint(group)), page.fit(holder, holders - 2));
        let (since, why) = match Holding::new(report, group) {
            Some(known) => (known.since_ms.map(span).unwrap_or_default(), known.why.to_owned()),
            None => (String::new(), format!("{holder} knows")),
        };
        line.add(None, format!("  {since:14}{why}"));
        lines.push(line);
        if let Some(left) = group.maintenance_left_ms {
            let said = format!("    in maintenance for another {}", span(left));
            lines.push(Line::painted(Paint::Warning, &said));
        }
        for it in report.overview.nodes(group, &report.node) {
            lines.push(Line::from(&*format!("    on {}: {}", it.node, it.sentence())));
        }
        lines
            .extend(report.overview.replication(group).map(|it| Line::from(&*format!("    {it}"))));
    }
}

const fn paint(group: &GroupReport) -> Paint {
    match (&group.holder, group.role) {
        (_, GroupRole::Stuck) | (None, _) => Paint::Bad,
        (Some(_), _) => Paint::Good,
    }
}

fn add_members(lines: &mut Vec<Line>, report: &Status, page: Page) {
    let members = Member::all(report);
    let names = column("MEMBER", members.iter().map(|it| it.name), NAME_LEN);
    let (firsts, addresses) = address_column(&members);
    let links: Vec<usize> =
        report.links.iter().map(|link| link.name.chars().count().max(2) + 2).collect();
    let mut heading = format!("  {:names$}{:11}", "MEMBER", "STATE");
    for (link, width) in report.links.iter().zip(&links) {
        heading.push_str(&page.fit(&link.name, *width));
    }
    lines.push(Line::painted(Paint::Heading, &format!("{heading}{:addresses$}ROLE", "ADDRESS")));
    for (member, address) in members.iter().zip(firsts) {
        let mut line = Line::from(format!("  {}  ", page.fit(member.name, names - 2)).as_str());
        line.add(Some(member.health.paint()), format!("{:11}", member.state));
        for (link, width) in report.links.iter().zip(&links) {
            let mark = member.peer.map_or(' ', |peer| mark(peer, &link.name, page));
            line.add(None, page.fit(&mark.to_string(), *width));
        }
        line.add(None, format!("{address:addresses$}{}", member.role));
        lines.push(line);
    }
}
