//! `lifesign status`: a report as text that is easy to understand.
//!
//! The first line says GOOD, DEGRADED or DOWN, and why. Then come the groups with their holders,
//! the members with a mark for each link, the links, and everything that needs attention.

mod active_config;
mod admin_state;
pub(crate) mod evidence;
mod links;
pub mod witness;

use core::fmt::Write;

use lifesign_control::protocol::Picture;
use lifesign_control::report::{
    FailuresReport, GroupRole, IpSideReport, NodeState, PeerKind, PeerReport, PeerState,
    RecordingReport, RestartsReport, ServiceReport, ServiceReportExt, Status,
};
use lifesign_control::verdict::{HealthExt, judge_witness};
use lifesign_os::text::{Page, Paint, WIDTH, span, times, wrap};

use super::check::lateness;

pub use lifesign_control::verdict::{Health, judge};

/// Returns the exit status and the line of a monitoring plugin, as Nagios and its kin read them.
pub fn for_monitoring(answer: Result<Picture, impl std::fmt::Display>) -> (u8, String) {
    let (health, why) = match answer {
        Ok(Picture::Report(report)) => judge(&report),
        Ok(Picture::Witness(report)) => judge_witness(&report),
        Err(error) => return (3, format!("UNKNOWN: {error}")),
    };
    // Such programs take what follows a bar for figures.
    (health.number(), format!("{}: {}", health.word(), why.replace('|', "/")))
}

/// Returns `report` as a page.
pub fn render(report: &Status, page: Page) -> String {
    let mut text = head(report, page);
    text.push_str(&evidence::advice(report, page));
    write_members(&mut text, report, page);
    links::write(&mut text, report, page);
    write_rest(&mut text, report, page);
    text
}

/// Returns the beginning of the page: the state of the cluster, and the holders of groups.
#[must_use]
pub fn glance(report: &Status, page: Page) -> String {
    head(report, page)
}

/// Returns the verdict with its reason.
pub(crate) fn first_line(report: &Status, page: Page) -> String {
    let (health, why) = judge(report);
    let head = wrap(&format!("{}: ", health.word()), &why);
    head.replacen(health.word(), &page.paint(health.paint(), health.word()), 1)
}

fn head(report: &Status, page: Page) -> String {
    let mut text = first_line(report, page);
    let state = match report.state {
        NodeState::Booting => "booting",
        NodeState::Online => "online",
        NodeState::Standby => "standby",
        NodeState::Leaving => "leaving",
    };
    let seen = format!(
        "cluster {}, seen from {} ({state}, up {})",
        report.cluster,
        report.node,
        span(report.uptime_ms)
    );
    text.push_str(&wrap("", &seen));
    text.push_str(&admin_state::render(report, page));
    text.push('\n');
    write_groups(&mut text, report, page);
    text
}

/// Returns the width of a column for `words`, its heading and a gap, at most `most`.
pub(super) fn column<'a>(
    heading: &str,
    words: impl Iterator<Item = &'a str>,
    most: usize,
) -> usize {
    words.map(|word| word.chars().count()).fold(heading.len(), usize::max).min(most) + 2
}

fn write_groups(text: &mut String, report: &Status, page: Page) {
    if report.groups.is_empty() {
        return;
    }
    let names = column("GROUP", report.groups.iter().map(|group| group.name.as_str()), 16);
    let holders = report.groups.iter().filter_map(|group| group.holder.as_deref());
    let holders = column("HOLDER", holders, 16);
    let heading = format!("{:names$}{:holders$}{:14}ADDRESSES", "GROUP", "HOLDER", "SINCE");
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    for group in &report.groups {
        let name = page.fit(&group.name, names - 2);
        let holder = page.fit(group.holder.as_deref().unwrap_or("nobody"), holders - 2);
        let holder = match (&group.holder, group.role) {
            (_, GroupRole::Stuck) => page.paint(Paint::Bad, &holder),
            (None, _) => page.paint(Paint::Bad, &holder),
            (Some(_), _) => page.paint(Paint::Good, &holder),
        };
        let since = span(report.overview.last_move(group).map_or(group.since_ms, |it| it.ago_ms));
        let mut what = group.addresses.first().cloned().unwrap_or_default();
        if group.addresses.len() > 1 {
            let _ = write!(what, " and {} more", group.addresses.len() - 1);
        }
        if let Some((mac, _)) = group.mac.as_ref().and_then(|mac| mac.split_once(' ')) {
            let _ = write!(what, " at {mac}");
        }
        if !matches!(group.role, GroupRole::Idle | GroupRole::Holding) {
            let _ = write!(what, " ({} here)", group.role.word());
        }
        what.push_str(admin_state::mark(group));
        let indent = " ".repeat(names + holders + 14);
        let line =
            wrap(&indent, &what).replacen(&indent, &format!("{name}  {holder}  {since:14}"), 1);
        let _ = writeln!(text, "{}", line.trim_end());
        text.extend(evidence::standbys(report, &group.name));
        if let Some(failures) = &group.failures {
            text.push_str(&wrap("    failures  ", &failures_text(&group.name, failures)));
        }
        if let Some(readiness) = &group.readiness {
            text.push_str(&wrap("    ready     ", &readiness.sentence()));
        }
        if !group.standings.is_empty() {
            let all: Vec<String> = group.standings.iter().map(|it| it.words()).collect();
            text.push_str(&wrap("    nodes     ", &all.join("; ")));
        }
        text.extend(report.overview.replication(group).map(|it| wrap("    replica   ", &it)));
        let is_elsewhere = group.holder.as_ref().is_some_and(|holder| *holder != report.node);
        // That a service is stopped where its group is not goes without saying.
        let told = group
            .services
            .iter()
            .filter(|it| !is_elsewhere || it.state != "stopped" || it.as_routing().is_some());
        told.for_each(|service| write_service(text, service));
        for (server, states) in report.overview.others(group) {
            text.push_str(&wrap(&format!("    on {server}: "), &states));
        }
    }
    text.push('\n');
}

/// Writes a route or a rule, and a service unless it runs.
fn write_service(text: &mut String, service: &ServiceReport) {
    if let Some((noun, words)) = service.as_routing() {
        let failed = if service.state == "failed" { " (failed here)" } else { "" };
        text.push_str(&wrap(&format!("    {noun:10}"), &format!("{words}{failed}")));
    } else if service.state != "started" {
        text.push_str(&wrap("    service ", &format!("{}: {}", service.name, service.state)));
    }
}

fn write_members(text: &mut String, report: &Status, page: Page) {
    let names = report.peers.iter().map(|peer| peer.name.as_str()).chain([report.node.as_str()]);
    let names = column("MEMBER", names, 16);
    // The links share the rest of the page, less the word `witness`.
    let share = WIDTH.saturating_sub(names + 11 + 8) / report.links.len().max(1);
    let width = |link: &str| (link.chars().count() + 2).max(4).min(share.max(4));
    let mut heading = format!("{:names$}{:11}", "MEMBER", "");
    for link in &report.links {
        heading.push_str(&page.fit(&link.name, width(&link.name) - 2));
        heading.push_str("  ");
    }
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, heading.trim_end()));
    let _ = writeln!(text, "{}  this node", page.fit(&report.node, names - 2));
    let mut is_whole = true;
    for peer in &report.peers {
        let word = format!("{:11}", report.overview.word(peer));
        let paint = match peer.state {
            PeerState::Alive => Paint::Good,
            PeerState::Left => Paint::Warning,
            PeerState::Lost | PeerState::Unmet | PeerState::OneWay => Paint::Bad,
        };
        let mut line = format!("{}  {}", page.fit(&peer.name, names - 2), page.paint(paint, &word));
        for link in &report.links {
            let mark = mark(peer, &link.name, page);
            is_whole &= mark == mark_of(page).0 || mark == '-';
            line.push(mark);
            line.push_str(&" ".repeat(width(&link.name) - 1));
        }
        if peer.kind == PeerKind::Witness {
            line.push_str(if peer.is_disk() { "quorum disk" } else { "witness" });
        }
        let _ = writeln!(text, "{}", line.trim_end());
    }
    if !is_whole {
        let (both, one, none) = mark_of(page);
        let legend = format!("{both} heard both ways, {one} one way, {none} silent");
        let _ = writeln!(text, "{:names$}{}", "", page.paint(Paint::Heading, &legend));
    }
    text.push('\n');
}

/// Returns the marks for a link that works both ways, one way, and not at all.
const fn mark_of(page: Page) -> (char, char, char) {
    if page.is_ascii { ('*', '/', 'x') } else { ('●', '◐', '✗') }
}

pub(super) fn mark(peer: &PeerReport, link: &str, page: Page) -> char {
    let (both, one, none) = mark_of(page);
    match peer.links.iter().find(|other| other.link == link) {
        None => '-',
        Some(link) => match (link.heard, link.hears_us) {
            (true, true) => both,
            (true, false) | (false, true) => one,
            (false, false) => none,
        },
    }
}

/// Writes how well the kernel, the daemon and the peers keep time.
fn write_timekeeping(text: &mut String, report: &Status) {
    let enforcer = &report.enforcer;
    let micros = enforcer.overshoot_us;
    let lease =
        format!("{}, at most {} ms late", enforcer.name, lifesign_control::report::millis(micros));
    text.push_str(&wrap("lease       ", &lease));
    for refused in &enforcer.refused {
        text.push_str(&wrap("            without ", refused));
    }
    text.push_str(&wrap("scheduling  ", &report.scheduling));
    if let Some(warning) = lateness::warning_in_force(report) {
        text.push_str(&wrap("timing      ", &warning));
    }
}

fn write_rest(text: &mut String, report: &Status, page: Page) {
    let quorum = &report.quorum;
    let modules: Vec<String> =
        quorum.modules.iter().map(|module| format!("{} {}", module.name, module.answer)).collect();
    let quorum = format!(
        "{}, {} of {} votes ({})",
        if quorum.have { "yes" } else { "no" },
        quorum.votes,
        quorum.total,
        modules.join(", ")
    );
    text.push_str(&evidence::forecast(report));
    text.push_str(&wrap("quorum      ", &quorum));
    if let Some(side) = &report.ip_side {
        text.push_str(&wrap("IP side     ", &ip_side_text(side)));
    }
    write_timekeeping(text, report);
    text.push_str(&wrap("config      ", &active_config::settings_text(report)));
    if let Some(recording) = &report.recording {
        text.push_str(&wrap("recording   ", &recording_text(recording)));
    }
    if let Some(watchdog) = &report.watchdog {
        let said = format!("{}: {}", watchdog.device, watchdog.sentence());
        text.push_str(&wrap("watchdog    ", &said));
        let bite = watchdog.last_bite.as_ref().map(|bite| wrap("last reset  ", &bite.sentence()));
        text.push_str(&bite.unwrap_or_default());
    }
    for fenced in &report.fenced {
        text.push_str(&wrap("last fence  ", &fenced.sentence()));
    }
    for client in &report.clients {
        text.push_str(&wrap("client      ", &client.sentence()));
    }
    let conditions = evidence::conditions(report, page);
    if !report.alerts.is_empty() || !report.fencing.is_empty() || !conditions.is_empty() {
        text.push('\n');
    }
    for fence in &report.fencing {
        let line = wrap("FENCE ", &format!("{}: {}", fence.group, fence.text));
        text.push_str(&line.replacen("FENCE", &page.paint(Paint::Warning, "FENCE"), 1));
    }
    for alert in &report.alerts {
        let line = wrap("ALERT ", &format!("{} (since {})", alert.text, span(alert.since_ms)));
        text.push_str(&line.replacen("ALERT", &page.paint(Paint::Warning, "ALERT"), 1));
    }
    text.push_str(&conditions);
    if !report.decisions.is_empty() {
        let _ = writeln!(text, "\n{}", page.paint(Paint::Heading, "LATELY"));
    }
    for decision in report.decisions.iter().take(5) {
        let ago = format!("{:>12} ago  ", span(decision.ago_ms));
        text.push_str(&wrap(&ago, &decision.text));
    }
}

/// Returns the failures of a group as a sentence.
fn failures_text(group: &str, failures: &FailuresReport) -> String {
    let mut said: Vec<String> = Vec::new();
    if failures.count > 0 {
        said.push(format!("failed here {}", times(failures.count)));
    }
    for restarts in &failures.restarts {
        let RestartsReport { service, count, most } = restarts;
        said.push(format!("{service} was restarted {count} of {most} times"));
    }
    let mut said = format!("{} within {}", said.join(", "), span(failures.window_ms));
    if let Some(next) = failures.next_attempt_ms {
        let next = span(next);
        let _ = write!(
            said,
            "; next attempt in {next}, or by `lifesign takeover {group}` on this node"
        );
    }
    said
}

/// Returns the place of a recording and its losses as a sentence.
fn recording_text(recording: &RecordingReport) -> String {
    let RecordingReport { directory, bound, lost, error } = recording;
    let mut said = format!("{directory}, at most {} MiB", bound >> 20);
    if *lost > 0 {
        let _ = write!(said, ", {lost} entries were lost");
    }
    if let Some(error) = error {
        let _ = write!(said, ", disk error: {error}");
    }
    said
}

/// Returns whether the IP network of the node works, with the answers to its pings, as a sentence.
fn ip_side_text(side: &IpSideReport) -> String {
    let mut said = if side.works { "works".to_owned() } else { "down".to_owned() };
    for ping in &side.pings {
        let _ = match (ping.answered_ms, &ping.failure) {
            (_, Some(failure)) => write!(said, ", {}: {failure}", ping.address),
            (None, None) => write!(said, ", {} has not answered", ping.address),
            (Some(ago), None) => write!(said, ", {} answered {ago:.0} ms ago", ping.address),
        };
    }
    said
}

#[cfg(test)]
mod tests;
