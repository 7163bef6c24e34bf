//! Sends commands to a running daemon, and waits until groups have moved.

pub mod admin;
mod followers;
mod rehearsal;
mod restart;

pub use self::admin::{AdminCommand, run_admin_command};
pub use self::restart::restart;

use std::path::Path;

use lifesign_control::client::{ask, give_order};
use lifesign_control::protocol::{Command, Order, Picture, Request, Response};
use lifesign_control::report::evidence::{ConditionReport, State};
use lifesign_control::report::replication::Failover;
use lifesign_control::report::{CheckReport, GroupReport, GroupRole, PeerState, Status};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::rehearsal::condition::Kind;
use lifesign_os::clock;
use lifesign_os::text::{span, unknown};

/// The longest time to wait for an answer.
pub const LIMIT: Duration = Duration::from_millis(5000);
/// The interval at which the daemon is asked whether groups have moved.
const EACH: Duration = Duration::from_millis(10);

/// What is said if the daemon has taken a command, and then does not answer.
const ENDED: &str = "the command was taken, and its result is unknown; the daemon may have \
    exited, as after a failed stop with `fence_if_stuck`: see its log, and `lifesign status` on \
    another node";

/// The target of groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// To this node.
    Here,
    /// To any other node.
    Away,
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Whether every group is where it should be.
    pub has_moved: bool,
    /// Where the groups are, and how long it took: one line each.
    pub text: String,
}

/// Returns the status of the daemon or witness server at `control`.
pub fn status(control: &Path) -> Result<Picture, String> {
    answer(control, &Request::new(Command::Status, None), |response| match response {
        Response::Report { report } => Some(Picture::Report(report)),
        Response::Witness { report } => Some(Picture::Witness(report)),
        _ => None,
    })
}

/// Sends `request` to `control`, and returns the answer as converted by `understood`.
///
/// # Errors
/// Says why there is no answer, why the request was refused, or that the answer was unexpected.
pub(super) fn answer<T>(
    control: &Path,
    request: &Request,
    understood: impl FnOnce(Response) -> Option<T>,
) -> Result<T, String> {
    match ask(control, request, LIMIT).map_err(|error| error.to_string())? {
        Response::Refused { reason } => Err(reason),
        response => understood(response).ok_or_else(|| MISMATCH.to_owned()),
    }
}

/// Gives the daemon at `control` an order, and returns how long that can take.
pub(super) fn order(control: &Path, order: Order) -> Result<Duration, String> {
    match give_order(control, order, LIMIT).map_err(|error| error.to_string())? {
        Response::Refused { reason } => Err(reason),
        response => accepted(response).ok_or_else(|| MISMATCH.to_owned()),
    }
}

/// The error for an unexpected answer.
pub const MISMATCH: &str =
    "unexpected answer from the daemon; it may be another version of lifesign";

/// Returns the status of the daemon at `control`.
pub fn report(control: &Path) -> Result<Status, String> {
    match status(control)? {
        Picture::Report(report) => Ok(*report),
        Picture::Witness(_) => Err(format!(
            "{} belongs to a witness server, which holds no groups; use `lifesign status` there",
            control.display()
        )),
    }
}

/// Asks the daemon at `control` to move `group`, or all groups, and waits for the result as long as
/// the daemon says that it can take.
///
/// # Errors
/// Says why the daemon refused, or why the result is unknown.
pub fn relocate(control: &Path, group: Option<&str>, to: Move) -> Result<Outcome, String> {
    let before = report_after_joins(control, group)?;
    let command = match to {
        Move::Here => Command::Takeover,
        Move::Away => Command::Standby,
    };
    let start = clock::now();
    let request = Request::new(command, group.map(str::to_owned));
    let until = start + answer(control, &request, accepted)?;
    await_move(control, &before, (group, to), (start, until))
}

/// Has a stale replica of `group` promoted here, or lets the one here follow that was passed over.
pub fn lose_data(control: &Path, group: &str, to: Move) -> Result<Outcome, String> {
    let (before, start) = (report(control)?, clock::now());
    if to == Move::Away {
        order(control, Order::DiscardData { group: group.to_owned() })?;
        let text =
            format!("the replica of {group} on {} was asked to follow the primary", before.node);
        return Ok(Outcome { has_moved: true, text });
    }
    let until = start + order(control, Order::PromoteStale { group: group.to_owned() })?;
    await_move(control, &before, (Some(group), to), (start, until))
}

/// Has the replica of `group` on this node copied again.
pub fn reinit(control: &Path, group: &str) -> Result<Outcome, String> {
    order(control, Order::Reinit { group: group.to_owned() })?;
    let text = format!("a new copy of {group} is ordered; `lifesign status` shows its progress");
    Ok(Outcome { has_moved: true, text })
}

/// Returns a report once the primaries of `group`, or of all groups, have written their buffers.
fn report_after_checkpoints(
    control: &Path,
    group: Option<&str>,
    before: Status,
) -> Result<Status, String> {
    // A daemon without evidence is of a release that does not know the order.
    let primaries =
        before.overview.replicas.iter().filter(|it| it.promoted && before.evidence.is_some());
    let mut until = None;
    for primary in primaries.filter(|it| group.is_none_or(|name| it.group == name)) {
        let wait = order(control, Order::Checkpoint { group: primary.group.clone() })?;
        until = Some(clock::now() + wait);
    }
    let Some(until) = until else { return Ok(before) };
    loop {
        let report = report(control)?;
        let runs = report.evidence.iter().flat_map(|it| &it.groups).any(|it| it.checkpointing);
        if !runs || clock::now().has_reached(until) {
            return Ok(report);
        }
        std::thread::sleep(std::time::Duration::from_micros(EACH.as_micros()));
    }
}

/// Returns a report once no replica of `group` is just being taken in, as after each move. Those
/// whose lag is unknown are first asked to show that they are connected.
fn report_after_joins(control: &Path, group: Option<&str>) -> Result<Status, String> {
    let first = rehearsal::report_after_repair(control, group)?;
    let mut first = Some(report_after_checkpoints(control, group, first)?);
    let (until, mut has_asked) = (clock::now() + LIMIT.times(2), false);
    loop {
        let mut report = first.take().map_or_else(|| report(control), Ok)?;
        demand_known(&report, group)?;
        let replicas = &mut report.overview.replicas;
        replicas.retain(|it| group.is_none_or(|name| it.group == name));
        let is_first = !has_asked;
        let unknown = replicas.iter().filter(|it| it.failover == Some(Failover::Unknown));
        for replica in unknown.filter(|_| is_first) {
            order(control, Order::ProveReplicas { group: replica.group.clone() })?;
            has_asked = true;
        }
        let waits = (is_first && has_asked) || replicas.iter().any(|it| it.joining);
        if !waits || clock::now().has_reached(until) {
            return Ok(report);
        }
        std::thread::sleep(std::time::Duration::from_micros(EACH.as_micros()));
    }
}

/// Returns the health checks of a group's own services that run on every node.
fn checks_of_own_services(group: &GroupReport) -> Vec<&CheckReport> {
    let prefix = format!("service {}/", group.name);
    let checks = group.readiness.iter().flat_map(|it| &it.checks);
    checks.filter(|it| it.name.starts_with(&prefix)).collect()
}

/// Returns whether a group has a holder on which its services have started.
fn has_started(report: &Status, group: &GroupReport) -> bool {
    let mut evidence = report.evidence.iter().flat_map(|it| &it.groups);
    // A holder with an earlier release tells only of its replica.
    let holder = group.standings.iter().find(|it| Some(&it.node) == group.holder.as_ref());
    group.holder.is_some()
        && !evidence.any(|it| it.name == group.name && it.changing)
        && holder.and_then(|it| it.replica.as_deref()).is_none_or(|role| role == "promoted")
}

/// Returns whether a group has been stopped since `before` and has started on some node, or cannot
/// be stopped. A replica is stopped with more force after a first failure.
fn is_move_over(before: &Status, report: &Status, group: &GroupReport) -> bool {
    let is_new = |it: &GroupReport| has_started(before, it) && it.token < group.token;
    let has_replica = group.standings.iter().any(|it| it.replica.is_some());
    (is_stuck(report, group) && !has_replica)
        || (has_started(report, group) && chosen(before, Some(&group.name)).any(is_new))
}

fn is_stuck(report: &Status, group: &GroupReport) -> bool {
    report.evidence.iter().any(|evidence| evidence.is_stuck(&group.name))
}

fn is_about_service(condition: &ConditionReport, group: &GroupReport) -> bool {
    condition.subject.split_once('/').is_some_and(|(name, _)| name == group.name)
}

/// Returns why the holder of a group has not started or stopped it, or else what another node says
/// has failed of it.
fn failure<'r>(report: &'r Status, group: &GroupReport) -> Option<&'r String> {
    let mut findings = report.evidence.as_ref()?.findings();
    let is_held_up = group.holder.is_some() && !has_started(report, group);
    let failed = findings.find(|it| {
        (it.state == State::Fails || (is_held_up && it.kind == Kind::Group))
            && (Some(&it.node) == group.holder.as_ref()) == (is_held_up || is_stuck(report, group))
            && (it.group.as_ref() == Some(&group.name) || is_about_service(it, group))
    });
    failed.map(|it| &it.reason)
}

/// Returns why no other node can take a group that this one holds.
fn lack_of_successor(report: &Status, group: &GroupReport) -> Option<&'static str> {
    let peers = report.peers.iter().filter(|it| group.nodes.contains(&it.name));
    let mut running = peers.filter(|it| it.state == PeerState::Alive).peekable();
    let is_standby =
        |name: &str| report.evidence.iter().any(|it| it.standbys(&group.name).contains(&name));
    if group.role != GroupRole::Holding {
        None
    } else if running.peek().is_none() {
        Some("no other node is running")
    } else {
        running
            .all(|it| is_standby(&it.name))
            .then_some("all other running nodes are in standby mode")
    }
}

fn await_move(
    control: &Path,
    before: &Status,
    (group, to): (Option<&str>, Move),
    (start, until): (Instant, Instant),
) -> Result<Outcome, String> {
    await_outcome(control, until, |report, now| {
        let is_decided = |group| {
            has_moved(before, report, group, to)
                || is_move_over(before, report, group)
                || (to == Move::Away && lack_of_successor(report, group).is_some())
        };
        let is_over = chosen(report, group).all(is_decided) || now.has_reached(until);
        let outcome = is_over.then(|| outcome(before, report, group, to, now.since(start)));
        Ok(outcome
            .and_then(|it| followers::added(it, (before, report), group, now.has_reached(until))))
    })
}

/// Returns how long an accepted move can take.
pub(super) fn accepted(response: Response) -> Option<Duration> {
    match response {
        Response::Accepted { wait_ms } => Some(Duration::from_millis(wait_ms)),
        _ => None,
    }
}

/// Asks the daemon at `control` for reports until `judged` returns a result; at least once after
/// `until` is reached.
fn await_outcome(
    control: &Path,
    until: Instant,
    mut judged: impl FnMut(&Status, Instant) -> Result<Option<Outcome>, String>,
) -> Result<Outcome, String> {
    loop {
        let report = report(control).map_err(|error| format!("{ENDED}: {error}"))?;
        let now = clock::now();
        if let Some(outcome) = judged(&report, now)? {
            rehearsal::await_results(control);
            return Ok(outcome);
        }
        let span = EACH.min(until.since(now));
        std::thread::sleep(std::time::Duration::from_micros(span.as_micros()));
    }
}

/// Confirms to the daemon at `control` that `node`, in its start `boot`, is off.
///
/// # Errors
/// Says why the confirmation was refused.
pub fn confirm(control: &Path, node: &str, boot: &str) -> Result<(), String> {
    answer(control, &Request::confirm(node, boot), accepted).map(|_| ())
}

/// Has `node` fenced by the holder of a group, and waits for as long as that takes.
pub fn fence(control: &Path, node: &str, holding: &str) -> Result<(), String> {
    // The daemon has had the request for at least as long as its first answer is old.
    let mut answered = None;
    loop {
        let waited_ms = answered.map_or(0, |at| clock::now().since(at).as_millis());
        let (node, holding) = (node.to_owned(), holding.to_owned());
        let pause = order(control, Order::Fence { node, holding, waited_ms })?;
        if pause.as_millis() == 0 {
            return Ok(());
        }
        answered.get_or_insert_with(clock::now);
        std::thread::sleep(std::time::Duration::from_millis(pause.as_millis()));
    }
}

/// Returns an error if there is no such group.
fn demand_known(report: &Status, group: Option<&str>) -> Result<(), String> {
    let known = report.groups.iter().map(|group| group.name.as_str());
    match group {
        Some(name) if !known.clone().any(|known| known == name) => {
            Err(unknown("group", name, known))
        }
        _ => Ok(()),
    }
}

fn chosen<'a>(report: &'a Status, group: Option<&'a str>) -> impl Iterator<Item = &'a GroupReport> {
    report.groups.iter().filter(move |known| group.is_none_or(|group| known.name == group))
}

/// Returns whether a group is where it should be. A group that this node may not hold need not come
/// here, and one that it did not hold need not leave.
fn has_moved(before: &Status, report: &Status, group: &GroupReport, to: Move) -> bool {
    let is_here = group.holder.as_ref() == Some(&report.node);
    let was_elsewhere =
        before.groups.iter().any(|known| known.name == group.name && !known.role.is_up());
    match to {
        Move::Here => {
            (is_here && group.role == GroupRole::Holding && has_started(report, group))
                || !group.nodes.contains(&report.node)
        }
        Move::Away => {
            !is_here && !group.role.is_up() && (has_started(report, group) || was_elsewhere)
        }
    }
}

fn place(group: &GroupReport) -> String {
    format!("held by {}", group.holder.as_deref().unwrap_or("nobody"))
}

/// Returns the place of a group that a move has not brought where it should be.
fn unmoved(before: &Status, group: &GroupReport) -> String {
    let earlier = chosen(before, Some(&group.name)).find(|it| it.holder == group.holder);
    match earlier.zip(group.holder.as_ref()) {
        Some((it, holder)) if it.token < group.token => format!("back on {holder}"),
        Some(_) => format!("still {}", place(group)),
        None => place(group),
    }
}

fn outcome(
    before: &Status,
    report: &Status,
    group: Option<&str>,
    to: Move,
    took: Duration,
) -> Outcome {
    let mut lines = Vec::new();
    let mut all = true;
    for group in chosen(report, group) {
        let has_moved = has_moved(before, report, group, to);
        all &= has_moved;
        let (name, place) = (&group.name, place(group));
        let unmoved = unmoved(before, group);
        let took = span(took.as_millis());
        lines.push(match (has_moved, &group.obstacle) {
            (true, _) => format!("{name} is {place}, after {took}"),
            (false, obstacle) => {
                let why = failure(report, group).or(obstacle.as_ref()).unwrap_or(&group.reason);
                let why = lack_of_successor(report, group).unwrap_or(why);
                format!("{name} is {unmoved} after {took}: {why}")
            }
        });
    }
    if lines.is_empty() {
        lines.push("there is no group".to_owned());
    }
    Outcome { has_moved: all, text: lines.join("\n") }
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::{good, held};
    use lifesign_control::server::Control;
    use lifesign_test_runner::files::Folder;

    use super::*;

    fn operated(
        reports: Vec<Status>,
        response: Response,
        group: Option<&str>,
        to: Move,
    ) -> Result<Outcome, String> {
        served(reports, response, |path| relocate(path, group, to))
    }

    /// Answers each `status` of `asks` with the next of `reports`, the last one repeatedly, and
    /// everything else with `response`.
    pub(crate) fn served(
        mut reports: Vec<Status>,
        response: Response,
        asks: impl FnOnce(&Path) -> Result<Outcome, String> + Send,
    ) -> Result<Outcome, String> {
        let folder = Folder::new("operate");
        let path = folder.path.join("control");
        let mut control = Control::bind(&path).unwrap();
        std::thread::scope(|scope| {
            let client = scope.spawn(|| asks(&path));
            while !client.is_finished() {
                control.handle_ready(clock::now());
                while let Some((id, request)) = control.poll_request() {
                    let answer = match request.command {
                        Command::Status => {
                            let report = Box::new(reports[0].clone());
                            if reports.len() > 1 {
                                reports.remove(0);
                            }
                            Response::Report { report }
                        }
                        _ => response.clone(),
                    };
                    control.answer(id, &answer, clock::now());
                }
                std::thread::yield_now();
            }
            client.join().unwrap()
        })
    }

    /// Returns the text without the time it took.
    fn untimed(outcome: &Outcome) -> String {
        let words = outcome.text.split(' ');
        words
            .filter(|word| !word.ends_with("ms") && word.parse::<f64>().is_err())
            .collect::<Vec<_>>()
            .join(" ")
    }

    fn patient() -> Response {
        Response::Accepted { wait_ms: 60_000 }
    }

    #[test]
    fn a_move_is_waited_for() {
        let mut between = good();
        between.groups = vec![held("www", "beta", GroupRole::Stopping)];
        let mut after = good();
        after.groups = vec![held("www", "beta", GroupRole::Idle)];
        let reports = vec![good(), good(), between, after];
        let outcome = operated(reports, patient(), Some("www"), Move::Away).unwrap();
        assert!(outcome.has_moved);
        assert!(untimed(&outcome).starts_with("www is held by beta, after"), "{}", outcome.text);
    }

    #[test]
    fn a_move_that_does_not_happen_is_told_with_its_obstacle() {
        let mut report = good();
        report.groups = vec![held("www", "beta", GroupRole::Claiming)];
        report.groups[0].obstacle = Some("it has no quorum".to_owned());
        let answer = Response::Accepted { wait_ms: 30 };
        let outcome = operated(vec![report], answer, None, Move::Here).unwrap();
        assert!(!outcome.has_moved);
        assert!(outcome.text.starts_with("www is still held by beta after "), "{}", outcome.text);
        assert!(outcome.text.ends_with(": it has no quorum"), "{}", outcome.text);
    }

    #[test]
    fn a_group_that_has_left_and_returned_is_not_said_to_have_stayed() {
        let (before, mut back) = (good(), good());
        back.groups[0].token += 2;
        let [stayed, returned] = [&before, &back].map(|it| unmoved(&before, &it.groups[0]));
        assert_ne!(stayed, returned);
    }

    #[test]
    fn the_last_server_waits_for_no_successor() {
        let mut report = good();
        report.peers[0].state = PeerState::Left;
        let for_ever = Response::Accepted { wait_ms: 1 << 40 };
        let outcome = operated(vec![report], for_ever, None, Move::Away).unwrap();
        assert!(!outcome.has_moved);
        assert!(outcome.text.ends_with(": no other node is running"), "{}", outcome.text);
    }

    #[test]
    fn what_this_node_may_not_hold_is_not_waited_for() {
        let mut report = good();
        report.groups.push(held("mail", "beta", GroupRole::Idle));
        report.groups[1].nodes = vec!["beta".to_owned()];
        let outcome = operated(vec![report], patient(), None, Move::Here).unwrap();
        assert!(outcome.has_moved);
        assert_eq!(outcome.text.lines().count(), 2);
    }

    #[test]
    fn what_nobody_has_taken_has_not_moved() {
        let mut dropped = good();
        dropped.groups[0].holder = None;
        dropped.groups[0].role = GroupRole::Idle;
        let answer = Response::Accepted { wait_ms: 30 };
        let outcome = operated(vec![good(), dropped.clone()], answer, None, Move::Away).unwrap();
        assert!(!outcome.has_moved, "{}", outcome.text);
        assert!(outcome.text.starts_with("www is held by nobody after "), "{}", outcome.text);
        let outcome = operated(vec![dropped], patient(), None, Move::Away).unwrap();
        assert!(outcome.has_moved, "it was not here to begin with: {}", outcome.text);
    }

    #[test]
    fn a_refusal_and_an_unknown_group_are_told_at_once() {
        let refused = Response::refused("this node has just started");
        let error = operated(vec![good()], refused, None, Move::Here).unwrap_err();
        assert_eq!(error, "this node has just started");
        let error = operated(vec![good()], patient(), Some("mail"), Move::Away).unwrap_err();
        assert_eq!(error, "there is no group \"mail\"; known: www");
    }
}
