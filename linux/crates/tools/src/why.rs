//! `lifesign why`: why a group is where it is, why not elsewhere, and what would change that.

use core::fmt::Write;

use lifesign_control::report::{
    GroupReport, GroupRole, PeerState, Status, VoterReport, WatchdogResetReport,
};
use lifesign_os::text::{Page, Paint, list, span, unknown, wrap};

use crate::operate::admin::MAINTENANCE_EFFECT;
use crate::status::{evidence, failures_text};

/// Returns why `group`, or each group, is where it is.
pub fn render(report: &Status, group: Option<&str>, page: Page) -> Result<String, String> {
    let chosen: Vec<&GroupReport> = report
        .groups
        .iter()
        .filter(|known| group.is_none_or(|group| known.name == group))
        .collect();
    if chosen.is_empty() {
        return Err(match group {
            Some(group) => unknown("group", group, report.groups.iter().map(|it| it.name.as_str())),
            None => "the configuration has no group".to_owned(),
        });
    }
    let texts: Vec<String> = chosen.iter().map(|group| one(report, group, page)).collect();
    Ok(texts.join("\n") + &evidence::advice(report, page))
}

fn holding(me: &str, group: &GroupReport) -> String {
    match (&group.holder, group.role) {
        (_, GroupRole::Stuck) => {
            format!("could not be stopped on {me}, so no other node may start it")
        }
        (Some(holder), GroupRole::Offering) => {
            format!("is held by {holder} (token {}) and offered to other nodes", group.token)
        }
        (Some(holder), _) => format!("is held by {holder} (token {})", group.token),
        (None, GroupRole::Idle) => {
            format!("is not held by any node that {me} is in contact with")
        }
        (None, role) => format!("is not held yet: {me} is {}", role.word()),
    }
}

fn one(report: &Status, group: &GroupReport, page: Page) -> String {
    let me = &report.node;
    let painted = match (&group.holder, group.role) {
        (_, GroupRole::Stuck) | (None, _) => page.paint(Paint::Bad, &group.name),
        (Some(_), _) => page.paint(Paint::Good, &group.name),
    };
    let head = wrap(&format!("{} ", group.name), &holding(me, group));
    let mut text = head.replacen(&group.name, &painted, 1);
    let (role, since) = (group.role.word(), span(group.since_ms));
    text.push_str(&wrap("  ", &format!("{me} has been {role} for {since}: {}", group.reason)));
    text.extend(
        report.overview.last_move(group).map(|last| wrap("  last move: ", &last.sentence())),
    );
    if !group.addresses.is_empty() {
        text.push_str(&wrap("  addresses: ", &group.addresses.join(", ")));
    }
    write_place(&mut text, report, group);
    text.extend(report.overview.replication(group).map(|it| wrap("  replica: ", &it)));
    if let Some(left) = group.maintenance_left_ms {
        let left = span(left);
        let said = format!("the group is in maintenance for another {left}: {MAINTENANCE_EFFECT}");
        text.push_str(&wrap("  ", &said));
    }
    write_faults(&mut text, report, group, page);
    if group.role != GroupRole::Idle {
        write_voters(&mut text, me, group, page);
    }
    if let Some(left) = group.authority_left_ms {
        let _ =
            writeln!(text, "  without new promises, the authority of {me} ends in {left:.1} ms");
    }
    write_elsewhere(&mut text, report, group);
    if let Some(watchdog) = report.watchdog.as_ref().filter(|_| group.watched) {
        text.push_str(&wrap("  watchdog: ", &watchdog.sentence()));
        let bite = watchdog.last_bite.as_ref().map(WatchdogResetReport::sentence);
        text.push_str(&bite.map(|bite| wrap("  last reset: ", &bite)).unwrap_or_default());
    }
    for fenced in report.fenced.iter().filter(|fenced| fenced.group == group.name) {
        text.push_str(&wrap("  last fence: ", &fenced.sentence()));
    }
    if !group.would_change.is_empty() {
        text.push_str("\n  what would change that\n");
    }
    for change in &group.would_change {
        text.push_str(&wrap("    - ", change));
    }
    text
}

fn write_place(text: &mut String, report: &Status, group: &GroupReport) {
    let follows = |other: &&GroupReport| other.with.as_ref() == Some(&group.name);
    let followers: Vec<&str> =
        report.groups.iter().filter(follows).map(|other| other.name.as_str()).collect();
    let firsts: Vec<&str> = group.apart.iter().map(String::as_str).collect();
    if let Some(mac) = &group.mac {
        text.push_str(&wrap("  MAC address: ", mac));
    }
    if let Some(leader) = &group.with {
        text.push_str(&wrap("  runs with: ", leader));
    }
    if !followers.is_empty() {
        text.push_str(&wrap("  followed by: ", &list(&followers)));
    }
    if !firsts.is_empty() {
        text.push_str(&wrap("  runs apart from: ", &list(&firsts)));
    }
    for check in group.readiness.iter().flat_map(|readiness| &readiness.checks) {
        text.push_str(&wrap("  check ", &check.sentence()));
    }
}

/// Writes the failures of a group on this node, and its conditions that do not hold on any node.
fn write_faults(text: &mut String, report: &Status, group: &GroupReport, page: Page) {
    if let Some(failures) = &group.failures {
        text.push_str(&wrap("  failures: ", &failures_text(&group.name, failures)));
        text.extend(failures.last.iter().map(|last| wrap("  last failure: ", last)));
    }
    let own = report.open_conditions().filter(|it| it.group.as_ref() == Some(&group.name));
    text.extend(own.map(|it| evidence::condition("  ", it, page)));
}

/// Returns why the places of other groups keep `group` from `node`, if they do.
fn misplaced(report: &Status, group: &GroupReport, node: &str) -> Option<String> {
    let is_there = |name: &String| {
        let other = report.groups.iter().find(|other| other.name == *name);
        other.is_some_and(|other| other.holder.as_deref() == Some(node))
    };
    if let Some(leader) = group.with.as_ref().filter(|leader| !is_there(leader)) {
        return Some(format!("the group runs with {leader}, which is not on {node}"));
    }
    let first = group.apart.iter().find(|first| is_there(first))?;
    Some(format!("{first} runs there and has precedence"))
}

fn write_voters(text: &mut String, me: &str, group: &GroupReport, page: Page) {
    let _ = writeln!(text, "\n  promises to {me}; a quorum of them is needed");
    let width = group.voters.iter().map(|voter| voter.name.chars().count()).max().unwrap_or(0);
    for voter in &group.voters {
        let VoterReport { name, supports, age_ms, why_not } = voter;
        let name = page.fit(name, width.min(20));
        let said = match (supports, age_ms, why_not) {
            (true, Some(age), _) => format!("yes, {age:.1} ms old"),
            (true, None, _) => "yes".to_owned(),
            (false, _, Some(why_not)) => format!("no: {why_not}"),
            (false, Some(age), None) => format!("expired, {age:.1} ms old"),
            (false, None, None) => "no".to_owned(),
        };
        text.push_str(&wrap(&format!("    {name}  "), &said));
    }
}

fn write_elsewhere(text: &mut String, report: &Status, group: &GroupReport) {
    let me = report.node.as_str();
    if let Some(obstacle) = &group.obstacle {
        text.push('\n');
        text.push_str(&wrap(&format!("  why not on {me}: "), obstacle));
    }
    let holder = group.holder.as_deref();
    let is_other = |name: &&String| name.as_str() != me && Some(name.as_str()) != holder;
    let mut is_first = group.obstacle.is_none();
    for name in group.nodes.iter().filter(is_other) {
        let Some(peer) = report.peers.iter().find(|peer| peer.name == *name) else { continue };
        let why = match peer.state {
            PeerState::Alive if group.disabled => "the group is disabled".to_owned(),
            PeerState::Alive => misplaced(report, group, name).unwrap_or_else(|| match holder {
                Some(holder) => format!("{holder} holds the group and is alive"),
                None => format!("run `lifesign why {}` on {name} to see", group.name),
            }),
            PeerState::Left => format!("{name} has left the cluster"),
            PeerState::Unmet => format!("{name} has not been in contact yet"),
            state => format!("{name} is {}", state.word()),
        };
        if core::mem::take(&mut is_first) {
            text.push('\n');
        }
        text.push_str(&wrap(&format!("  why not on {name}: "), &why));
    }
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::good;

    use super::*;

    #[test]
    fn a_holder_shows_what_it_rests_on() {
        let expected = "\
www is held by alpha (token 17)
  alpha has been holding for 2 h 03 min: the group has started
  addresses: 10.77.0.100/24

  promises to alpha; a quorum of them is needed
    alpha   yes, 0.4 ms old
    beta    yes, 6.1 ms old
    quorum  yes, 3.9 ms old
  without new promises, the authority of alpha ends in 20.3 ms

  why not on beta: alpha holds the group and is alive
";
        assert_eq!(render(&good(), Some("www"), Page::PLAIN).unwrap(), expected);
    }

    #[test]
    fn a_node_that_may_not_says_why_and_what_would_help() {
        let mut report = good();
        let group = &mut report.groups[0];
        group.holder = None;
        group.role = GroupRole::Claiming;
        group.since_ms = 1200;
        group.reason = "the holder beta fell silent on every link".to_owned();
        group.authority_left_ms = None;
        for voter in &mut group.voters[1..] {
            voter.supports = false;
            voter.age_ms = None;
        }
        group.voters[1].why_not = Some("it is lost".to_owned());
        group.voters[2].why_not = Some("it favours the other half of the cluster".to_owned());
        group.obstacle =
            Some("the claim has no quorum: it lacks the vote of beta and quorum".to_owned());
        group.would_change = vec!["enough of beta and quorum answer".to_owned()];
        report.peers[0].state = PeerState::Lost;
        let expected = "\
www is not held yet: alpha is claiming
  alpha has been claiming for 1.2 s: the holder beta fell silent on every link
  addresses: 10.77.0.100/24

  promises to alpha; a quorum of them is needed
    alpha   yes, 0.4 ms old
    beta    no: it is lost
    quorum  no: it favours the other half of the cluster

  why not on alpha: the claim has no quorum: it lacks the vote of beta and
                    quorum
  why not on beta: beta is lost

  what would change that
    - enough of beta and quorum answer
";
        assert_eq!(render(&report, None, Page::PLAIN).unwrap(), expected);
    }

    #[test]
    fn groups_that_are_not_there_are_named() {
        let mut report = good();
        assert_eq!(
            render(&report, Some("mail"), Page::PLAIN).unwrap_err(),
            "there is no group \"mail\"; known: www"
        );
        report.groups.clear();
        assert_eq!(
            render(&report, None, Page::PLAIN).unwrap_err(),
            "the configuration has no group"
        );
    }
}
