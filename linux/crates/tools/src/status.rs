//! `lifesign status`: a report as text that is easy to understand.
//!
//! The first line says GOOD, DEGRADED or DOWN, and why. Then come the groups with their holders,
//! the members, the forecast, and everything that needs attention. Links, counters and whatever
//! else is in order come only with [`Detail::Verbose`].

mod active_config;
mod admin_state;
pub(crate) mod evidence;
mod links;
pub(crate) mod members;
pub mod witness;

use core::fmt::Write;
use std::collections::BTreeSet;

use lifesign_control::protocol::Picture;
use lifesign_control::report::{
    Course, FailuresReport, GroupReport, GroupRole, IpSideReport, NodeStateExt, RecordingReport,
    RestartsReport, ServiceReportExt, Status,
};
use lifesign_control::summary::holding::{Holding, holder_word};
use lifesign_control::verdict::{HealthExt, judge_witness};
use lifesign_os::text::{Page, Paint, WIDTH, span, times, wrap, wrap_to};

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

/// How much a page says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Verdict, groups, members, forecast, and whatever is wrong or under way.
    Brief,
    Verbose,
}

impl Detail {
    fn is_verbose(self) -> bool {
        self == Self::Verbose
    }

    /// Returns whether a line is shown that the brief page has only if it `needs_attention`.
    fn shows(self, needs_attention: bool) -> bool {
        self.is_verbose() || needs_attention
    }
}

/// Returns `report` as a page.
pub fn render(report: &Status, page: Page, detail: Detail) -> String {
    let mut text = head(report, page, detail);
    let advice = evidence::advice(report, page);
    if !advice.is_empty() {
        let _ = writeln!(text, "{}", advice.trim_start());
    }
    members::write(&mut text, report, page, detail);
    if detail.is_verbose() {
        links::write(&mut text, report, page);
    }
    text.push_str(&evidence::forecast(report));
    if !detail.is_verbose() {
        links::write_faults(&mut text, report);
    }
    write_node(&mut text, report, detail);
    write_companions(&mut text, report, detail);
    write_findings(&mut text, report, page);
    if detail.is_verbose() {
        write_decisions(&mut text, report, page);
    }
    text
}

/// Returns the beginning of the page: the state of the cluster, and the holders of groups.
#[must_use]
pub fn glance(report: &Status, page: Page) -> String {
    head(report, page, Detail::Verbose)
}

/// Returns the verdict with its reason.
pub(crate) fn first_line(report: &Status, page: Page) -> String {
    let (health, why) = judge(report);
    let head = wrap(&format!("{}: ", health.word()), &why);
    head.replacen(health.word(), &page.paint(health.paint(), health.word()), 1)
}

fn head(report: &Status, page: Page, detail: Detail) -> String {
    let mut text = first_line(report, page);
    let state = report.state.words();
    let seen = format!(
        "cluster {}, seen from {} ({state}, up {})",
        report.cluster,
        report.node,
        span(report.uptime_ms)
    );
    text.push_str(&wrap("", &(seen + &report.overview.last_change())));
    text.push_str(&admin_state::render(report, page));
    text.push('\n');
    write_groups(&mut text, report, page, detail);
    text
}

/// Returns the width of a column for `words`, its heading and a gap. Words are cut to `most`,
/// unless two of them would then look alike.
pub(super) fn column<'a>(
    heading: &str,
    words: impl Iterator<Item = &'a str>,
    most: usize,
) -> usize {
    let words: BTreeSet<&str> = words.collect();
    let long = || words.iter().filter(|word| word.chars().count() > most);
    let cut: BTreeSet<String> = long().map(|word| Page::PLAIN.fit(word, most)).collect();
    let widest = words.iter().map(|word| word.chars().count()).fold(heading.len(), usize::max);
    2 + if cut.len() < long().count() { widest } else { widest.min(most) }
}

/// Returns the width of the column of holders, in which any node of a group may stand.
pub(super) fn holder_column(report: &Status, most: usize) -> usize {
    let nodes = report.groups.iter().flat_map(|group| &group.nodes).map(String::as_str);
    column("HOLDER", report.groups.iter().map(|it| holder_word(report, it)).chain(nodes), most)
}

/// Writes a row of a table: `cells` that take `width` columns, and a `last` one that is wrapped.
fn write_row(text: &mut String, (cells, width): (&str, usize), last: &str) {
    /// Long names and IPv6 addresses may widen the page, so that the last cell has this room.
    const LEAST_ROOM: usize = 24;
    let indent = " ".repeat(width);
    let row = wrap_to(WIDTH.max(width + LEAST_ROOM), &indent, last).replacen(&indent, cells, 1);
    let _ = writeln!(text, "{}", row.trim_end());
}

fn write_groups(text: &mut String, report: &Status, page: Page, detail: Detail) {
    if report.groups.is_empty() {
        return;
    }
    let names = column("GROUP", report.groups.iter().map(|group| group.name.as_str()), 16);
    let holders = holder_column(report, 16);
    let heading = format!("{:names$}{:holders$}{:14}ADDRESSES", "GROUP", "HOLDER", "SINCE");
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    for group in &report.groups {
        let name = page.fit(&group.name, names - 2);
        let holder = page.fit(holder_word(report, group), holders - 2);
        let holder = match (&group.holder, group.role) {
            (_, GroupRole::Stuck) => page.paint(Paint::Bad, &holder),
            (None, _) => page.paint(Paint::Bad, &holder),
            (Some(_), _) => page.paint(Paint::Good, &holder),
        };
        let since = Holding::new(report, group).and_then(|it| it.since_ms);
        let since = since.map_or_else(|| "-".to_owned(), span);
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
        write_row(text, (&format!("{name}  {holder}  {since:14}"), names + holders + 14), &what);
        write_below_group(text, report, group, detail);
    }
    text.push('\n');
}

/// Writes the failures, health checks, replicas and services of a group.
fn write_below_group(text: &mut String, report: &Status, group: &GroupReport, detail: Detail) {
    if detail.is_verbose() && group.addresses.len() > 1 {
        text.push_str(&wrap("    addresses ", &group.addresses.join(", ")));
    }
    text.extend(evidence::standbys(report, &group.name));
    if let Some(failures) = &group.failures {
        text.push_str(&wrap("    failures  ", &failures_text(&group.name, failures)));
    }
    if let Some(own) = &group.readiness
        && detail.shows(!own.ready || own.checks.iter().any(|it| it.ready != Some(true)))
    {
        text.push_str(&wrap("    ready     ", &own.sentence()));
    }
    let is_impaired = group.standings.iter().any(|it| !it.ready || it.lost_weight > 0);
    if !group.standings.is_empty() && detail.shows(is_impaired) {
        let all: Vec<String> = group.standings.iter().map(|it| it.words()).collect();
        text.push_str(&wrap("    nodes     ", &all.join("; ")));
    }
    text.extend(report.overview.replication(group).map(|it| wrap("    replica   ", &it)));
    for service in &group.services {
        let course = service.course(group.holder.as_ref() == Some(&report.node));
        if let Some((noun, words)) = service.as_routing() {
            let failed = if course == Course::Failed { " (failed here)" } else { "" };
            if detail.shows(course == Course::Failed) {
                text.push_str(&wrap(&format!("    {noun:10}"), &format!("{words}{failed}")));
            }
            continue;
        }
        // That a service is stopped while another node holds its group goes without saying.
        let is_obvious =
            service.state == "started" || (course == Course::Resting && group.holder.is_some());
        if !is_obvious && detail.shows(course.needs_attention()) {
            text.push_str(&wrap("    service ", &format!("{}: {}", service.name, service.state)));
        }
    }
    for mut other in report.overview.nodes(group, &report.node) {
        other.parts.retain(|(course, _)| detail.shows(course.needs_attention()));
        if other.node != report.node && !other.parts.is_empty() {
            text.push_str(&wrap(&format!("    on {}: ", other.node), &other.sentence()));
        }
    }
}

/// Writes how well the kernel, the daemon and the peers keep time.
fn write_timekeeping(text: &mut String, report: &Status, detail: Detail) {
    let warning = lateness::warning_in_force(report);
    if !detail.shows(warning.is_some()) {
        return;
    }
    let enforcer = &report.enforcer;
    let micros = enforcer.overshoot_us;
    let lease =
        format!("{}, at most {} ms late", enforcer.name, lifesign_control::report::millis(micros));
    text.push_str(&wrap("lease       ", &lease));
    for refused in &enforcer.refused {
        text.push_str(&wrap("            without ", refused));
    }
    text.push_str(&wrap("scheduling  ", &report.scheduling));
    if let Some(warning) = warning {
        text.push_str(&wrap("timing      ", &warning));
    }
}

/// Writes the quorum, the network, the timekeeping and the configuration of the reporting node.
fn write_node(text: &mut String, report: &Status, detail: Detail) {
    let quorum = &report.quorum;
    let modules: Vec<String> =
        quorum.modules.iter().map(|module| format!("{} {}", module.name, module.answer)).collect();
    let is_deciding =
        quorum.have && quorum.modules.last().is_some_and(|it| matches!(&*it.answer, "tie" | "no"));
    let quorum = format!(
        "{}, {} of {} votes ({})",
        if quorum.have { "yes" } else { "no" },
        quorum.votes,
        quorum.total,
        if is_deciding { "deciding vote".to_owned() } else { modules.join(", ") }
    );
    if detail.shows(!report.quorum.have || is_deciding) {
        text.push_str(&wrap("quorum      ", &quorum));
    }
    if let Some(side) = &report.ip_side {
        let is_silent =
            side.pings.iter().any(|it| it.failure.is_some() || it.answered_ms.is_none());
        if detail.shows(!side.works || is_silent) {
            text.push_str(&wrap("IP side     ", &ip_side_text(side)));
        }
    }
    write_timekeeping(text, report, detail);
    if detail.shows(active_config::is_unsettled(report)) {
        text.push_str(&wrap("config      ", &active_config::settings_text(report)));
    }
}

/// Writes the recording, the watchdog, past fencing and the companion programs.
fn write_companions(text: &mut String, report: &Status, detail: Detail) {
    // A past reset may explain what is wrong now.
    let shows_past = detail.shows(judge(report).0 != Health::Good);
    if let Some(recording) = &report.recording
        && detail.shows(recording.lost > 0 || recording.error.is_some())
    {
        text.push_str(&wrap("recording   ", &recording_text(recording)));
    }
    if let Some(watchdog) = &report.watchdog {
        if detail.shows(watchdog.why.is_some() || watchdog.fed_for_ms == Some(0)) {
            let said = format!("{}: {}", watchdog.device, watchdog.sentence());
            text.push_str(&wrap("watchdog    ", &said));
        }
        let reset = watchdog.last_bite.as_ref().filter(|_| shows_past);
        text.extend(reset.map(|it| wrap("last reset  ", &it.sentence())));
    }
    for fenced in report.fenced.iter().filter(|_| shows_past) {
        text.push_str(&wrap("last fence  ", &fenced.sentence()));
    }
    for client in report.clients.iter().filter(|it| detail.shows(it.state != "running")) {
        text.push_str(&wrap("client      ", &client.sentence()));
    }
}

/// Writes fencing that is under way, alerts, and the conditions that do not hold.
fn write_findings(text: &mut String, report: &Status, page: Page) {
    let conditions: String =
        report.open_conditions().map(|it| evidence::condition("", it, page)).collect();
    let has_any = !report.alerts.is_empty() || !report.fencing.is_empty() || !conditions.is_empty();
    if has_any && !text.ends_with("\n\n") {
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
}

fn write_decisions(text: &mut String, report: &Status, page: Page) {
    if !report.decisions.is_empty() {
        let _ = writeln!(text, "\n{}", page.paint(Paint::Heading, "LATELY"));
    }
    for decision in report.decisions.iter().take(5) {
        let ago = format!("{:>12} ago  ", span(decision.ago_ms));
        text.push_str(&wrap(&ago, &decision.text));
    }
}

/// Returns the failures of a group as a sentence.
pub(crate) fn failures_text(group: &str, failures: &FailuresReport) -> String {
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
