//! Sends commands to the whole cluster, and waits until all living nodes know them and have carried
//! them out.

use std::path::Path;

use lifesign_control::protocol::{Command, Request, Response};
use lifesign_control::report::{
    AdminStateReport, GroupReport, GroupRole, PeerKind, PeerReport, PeerState, Status,
};
use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_os::text::{list, span};

use super::{
    MISMATCH, Outcome, answer, await_outcome, demand_known, failure, followers, has_started,
    is_move_over, place, report, report_after_checkpoints, report_after_joins, unmoved,
};

/// What maintenance means for a group.
pub(crate) const MAINTENANCE_EFFECT: &str = "no service is restarted; a group fails over if it \
    loses its holder, or is not served for 10 s and its guard lets its services run twice";

/// A command for the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminCommand {
    /// Start maintenance for this duration.
    Maintain(Duration),
    /// End maintenance.
    Resume,
    /// Stop a group on all nodes, and keep it stopped.
    Disable,
    /// Allow a disabled group to start again.
    Enable,
    /// Move a group to the node with this name.
    Move(String),
}

impl AdminCommand {
    fn request(&self, group: Option<&str>) -> Request {
        let group = group.map(str::to_owned);
        match self {
            Self::Maintain(span) => Request::new(Command::Maintain, group).lasting(*span),
            Self::Resume => Request::new(Command::Resume, group),
            Self::Disable => Request::new(Command::Disable, group),
            Self::Enable => Request::new(Command::Enable, group),
            Self::Move(node) => Request::new(Command::Move, group).to(node.clone()),
        }
    }
}

/// Gives `command` for `group`, or for all groups, to the daemon at `control`. Waits until every
/// living node knows the command and it is carried out, as long as the daemon says that this can
/// take.
///
/// # Errors
/// Says why the command was refused, or that another command at the same time has replaced it.
pub fn run_admin_command(
    control: &Path,
    group: Option<&str>,
    command: &AdminCommand,
) -> Result<Outcome, String> {
    let is_move = matches!(command, AdminCommand::Move(_));
    let before = match command {
        AdminCommand::Move(_) => report_after_joins(control, group)?,
        AdminCommand::Disable => report_after_checkpoints(control, group, report(control)?)?,
        _ => report(control)?,
    };
    demand_known(&before, group)?;
    let start = clock::now();
    let (name, wait) = answer(control, &command.request(group), |response| match response {
        Response::Said { word, wait_ms } => Some((word, Duration::from_millis(wait_ms))),
        _ => None,
    })?;
    let until = start + wait;
    await_outcome(control, until, |report, now| {
        let Some(word) = &report.word else { return Err(MISMATCH.to_owned()) };
        if word.name != name && !is_in_force(command, group, report, word) {
            return Err(format!(
                "another command was given at the same time on {} and replaced this one; check \
                 `lifesign status`, and repeat the command if it is still needed",
                word.by
            ));
        }
        let is_known = word.saved && word.unheard_by.is_empty();
        let moved = named_group(report, group).filter(|_| is_move);
        let is_decided = is_done(command, group, report)
            || moved.is_some_and(|it| is_move_over(&before, report, it));
        let is_over = is_known && is_decided || now.has_reached(until);
        let outcome =
            is_over.then(|| outcome(command, group, (&before, report), word, now.since(start)));
        let (leader, is_late) = (group.filter(|_| is_move), now.has_reached(until));
        Ok(outcome.and_then(|it| followers::added(it, (&before, report), leader, is_late)))
    })
}

fn named_group<'a>(report: &'a Status, group: Option<&str>) -> Option<&'a GroupReport> {
    report.groups.iter().find(|known| Some(known.name.as_str()) == group)
}

/// Returns whether the command is still in force, perhaps as a part of a later one.
fn is_in_force(
    command: &AdminCommand,
    group: Option<&str>,
    report: &Status,
    word: &AdminStateReport,
) -> bool {
    let names = report.groups.iter().map(|known| &known.name);
    let mut meant = names.filter(|name| group.is_none_or(|group| group == name.as_str()));
    match command {
        AdminCommand::Maintain(_) => meant.all(|name| word.maintenance.contains(name)),
        AdminCommand::Resume => !meant.any(|name| word.maintenance.contains(name)),
        AdminCommand::Disable => meant.all(|name| word.disabled.contains(name)),
        AdminCommand::Enable => !meant.any(|name| word.disabled.contains(name)),
        // The position of the group shows the result, whatever commands came later.
        AdminCommand::Move(_) => true,
    }
}

/// Returns whether the command is carried out. Some commands only need to be known.
fn is_done(command: &AdminCommand, group: Option<&str>, report: &Status) -> bool {
    let Some(group) = named_group(report, group) else { return true };
    match command {
        AdminCommand::Maintain(_) | AdminCommand::Resume => true,
        AdminCommand::Disable => group.holder.is_none() && !group.role.is_up(),
        AdminCommand::Enable => has_started(report, group),
        AdminCommand::Move(node) => {
            let is_up = *node != report.node || group.role == GroupRole::Holding;
            group.holder.as_ref() == Some(node) && is_up && has_started(report, group)
        }
    }
}

fn outcome(
    command: &AdminCommand,
    group: Option<&str>,
    (before, report): (&Status, &Status),
    word: &AdminStateReport,
    took: Duration,
) -> Outcome {
    let is_done = is_done(command, group, report);
    let mut text = match (command, named_group(report, group)) {
        (AdminCommand::Maintain(_) | AdminCommand::Resume, _) | (_, None) => maintenance_text(word),
        (_, Some(group)) => group_text(command, group, (before, report), &span(took.as_millis())),
    };
    for sentence in unconfirmed(report, word) {
        text.push('\n');
        text.push_str(&sentence);
    }
    let is_known = word.saved && word.unheard_by.is_empty();
    // `enable` has succeeded even if no node can start the group.
    Outcome { has_moved: is_known && (is_done || *command == AdminCommand::Enable), text }
}

fn maintenance_text(word: &AdminStateReport) -> String {
    match word.maintenance_left_ms {
        Some(left) => format!(
            "maintenance of {} for {}: {MAINTENANCE_EFFECT}; `lifesign maintenance off` ends \
             maintenance",
            joined(&word.maintenance),
            span(left)
        ),
        None => "no group is in maintenance".to_owned(),
    }
}

fn group_text(
    command: &AdminCommand,
    group: &GroupReport,
    (before, report): (&Status, &Status),
    took: &str,
) -> String {
    let (name, place, unmoved) = (&group.name, place(group), unmoved(before, group));
    let failure = failure(report, group);
    let why = failure.or(group.obstacle.as_ref()).unwrap_or(&group.reason);
    match (command, is_done(command, Some(name), report)) {
        (AdminCommand::Disable, true) if !super::checks_of_own_services(group).is_empty() => {
            format!(
                "{name} is disabled, after {took}. Each node now stops its services with \
                 `everywhere`; `lifesign status` has an alert if that fails"
            )
        }
        (AdminCommand::Disable, true) => {
            format!("{name} is disabled: stopped on all nodes, after {took}")
        }
        (AdminCommand::Disable, false) => {
            format!("{name} is disabled, but still {place} after {took}")
        }
        (AdminCommand::Enable, true) => format!("{name} is enabled, and {place}, after {took}"),
        (AdminCommand::Enable, false) => {
            format!("{name} is enabled, and {place} after {took}: {why}")
        }
        (_, true) => format!("{name} is {place}, after {took}"),
        (AdminCommand::Move(node), false) if *node != report.node && failure.is_none() => format!(
            "{name} is {unmoved} after {took}; to see why, run `lifesign why {name}` on {node}"
        ),
        (_, false) => format!("{name} is {unmoved} after {took}: {why}"),
    }
}

/// Returns sentences about the nodes that do not know the command yet.
fn unconfirmed(report: &Status, word: &AdminStateReport) -> Vec<String> {
    let mut said = Vec::new();
    if !word.saved {
        said.push(format!("{} has not saved the command yet", report.node));
    }
    if !word.unheard_by.is_empty() {
        said.push(format!("{} did not confirm the command in time", joined(&word.unheard_by)));
    }
    let is_away = |peer: &&PeerReport| {
        let is_deaf = peer.state != PeerState::Alive || peer.settings_agree == Some(false);
        peer.kind == PeerKind::Node && is_deaf
    };
    let away: Vec<String> =
        report.peers.iter().filter(is_away).map(|peer| peer.name.clone()).collect();
    if !away.is_empty() {
        let verb = if away.len() == 1 { "is" } else { "are" };
        said.push(format!(
            "{} {verb} not in contact, and will get the command from the other nodes",
            joined(&away)
        ));
    }
    said
}

fn joined(names: &[String]) -> String {
    list(&names.iter().map(String::as_str).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::{good, held};

    use super::super::tests::served;
    use super::*;

    fn word(name: &str) -> AdminStateReport {
        AdminStateReport {
            name: name.to_owned(),
            by: "alpha".to_owned(),
            saved: true,
            unheard_by: Vec::new(),
            disabled: Vec::new(),
            maintenance: Vec::new(),
            maintenance_left_ms: None,
        }
    }

    fn with(word: AdminStateReport) -> Status {
        Status { word: Some(word), ..good() }
    }

    fn down(word: AdminStateReport) -> Status {
        let mut report = with(word);
        report.groups = vec![held("www", "beta", GroupRole::Idle)];
        report.groups[0].holder = None;
        report
    }

    fn said(reports: Vec<Status>, wait_ms: u64, command: &AdminCommand) -> Result<Outcome, String> {
        let response = Response::Said { word: "7 of alpha".to_owned(), wait_ms };
        served(reports, response, |path| run_admin_command(path, Some("www"), command))
    }

    #[test]
    fn a_word_is_said_when_every_living_node_knows_it_and_it_is_done() {
        let disabled = AdminStateReport { disabled: vec!["www".to_owned()], ..word("7 of alpha") };
        let late = AdminStateReport {
            unheard_by: vec!["beta".to_owned()],
            saved: false,
            ..disabled.clone()
        };
        let reports = vec![good(), with(late), with(disabled.clone()), down(disabled)];
        let outcome = said(reports, 60_000, &AdminCommand::Disable).unwrap();
        assert!(outcome.has_moved);
        let expected = "www is disabled: stopped on all nodes, after ";
        assert!(outcome.text.starts_with(expected), "{}", outcome.text);
    }

    #[test]
    fn the_loser_of_two_words_is_told() {
        let other = AdminStateReport { by: "beta".to_owned(), ..word("7 of beta") };
        let error = said(vec![good(), with(other)], 60_000, &AdminCommand::Disable).unwrap_err();
        assert!(error.starts_with("another command was given at the same time on beta"), "{error}");
        let later = AdminStateReport { disabled: vec!["www".to_owned()], ..word("8 of beta") };
        let outcome = said(vec![good(), down(later)], 60_000, &AdminCommand::Disable).unwrap();
        assert!(outcome.has_moved, "a later word has it in it: {}", outcome.text);
    }

    #[test]
    fn who_has_not_heard_is_named() {
        let unheard = AdminStateReport {
            unheard_by: vec!["beta".to_owned()],
            maintenance: vec!["www".to_owned()],
            maintenance_left_ms: Some(7_200_000),
            ..word("7 of alpha")
        };
        let hours = AdminCommand::Maintain(Duration::from_millis(7_200_000));
        let outcome = said(vec![good(), with(unheard)], 30, &hours).unwrap();
        assert!(!outcome.has_moved);
        assert!(outcome.text.starts_with("maintenance of www for 2 h 00 min"), "{}", outcome.text);
        assert!(
            outcome.text.ends_with("beta did not confirm the command in time"),
            "{}",
            outcome.text
        );
    }

    #[test]
    fn a_move_that_did_not_happen_says_where_to_ask() {
        let reports = vec![good(), with(word("7 of alpha"))];
        let outcome = said(reports, 30, &AdminCommand::Move("beta".to_owned())).unwrap();
        assert!(!outcome.has_moved);
        assert!(outcome.text.contains("run `lifesign why www` on beta"), "{}", outcome.text);
    }
}
