//! Whether this server is ready for its groups: the checks of the settings, tried all the time by
//! the executor.
//!
//! A check that has not answered is never tried a second time beside that. A check that was added
//! while the daemon runs changes nothing before its first answer.

use lifesign_core::group::{GroupId, Role};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::damping::{Damper, Health};

use super::groups::budget;
use super::jobs::{Job, Jobs};
use super::journal::Alert;
use super::loading::Order;
use super::node::Node;
use crate::control::report::{CheckReport, ReadinessReport};
use crate::process::agent::unit::has_answered;
use crate::process::executor::message::{Command, Outcome, Request, last_words};
use crate::process::probe::Try;
use crate::settings::Group;
use crate::settings::model::agent::SYSTEMCTL;
use crate::settings::ready::{Check, Probe};

/// How long a command may take to end once its time is over.
const GRACE: Duration = Duration::from_millis(100);
/// How much of a command's output is kept, in bytes.
const OUTPUT_LEN: u32 = 1024;
/// How long an answer may be on its way beyond the limit of its check.
const SLACK: Duration = Duration::from_millis(1000);

/// The checks of all groups.
#[derive(Debug)]
pub(super) struct Readiness {
    /// In the order of the settings.
    groups: Vec<GroupChecks>,
    /// The number that the last check got.
    last: u32,
}

/// The checks of one group.
#[derive(Debug)]
struct GroupChecks {
    checks: Vec<Tried>,
    is_ready: bool,
    damper: Damper,
}

/// One check, and what has come of it.
#[derive(Debug)]
struct Tried {
    check: Check,
    number: u32,
    /// Whether it is well; unknown before the first answer.
    verdict: Option<bool>,
    since: Instant,
    /// How many answers in a row have been against the verdict.
    against: u32,
    /// What the last answer has said.
    said: String,
    due: Instant,
    /// When it was asked, if it has not answered.
    asked: Option<Instant>,
    /// Whether systemd has not answered the last time.
    is_unanswered: bool,
}

impl Tried {
    const fn new(check: Check, number: u32, now: Instant) -> Self {
        let said = String::new();
        Self {
            check,
            number,
            verdict: None,
            since: now,
            against: 0,
            said,
            due: now,
            asked: None,
            is_unanswered: false,
        }
    }

    /// Returns how long a program that runs is watched before the next answer.
    fn watch(&self) -> Duration {
        let is_program = matches!(self.check.probe, Probe::Process(_));
        if is_program && self.against == 0 && self.verdict == Some(true) {
            self.check.interval
        } else {
            Duration::ZERO
        }
    }

    /// Returns when an answer is too late to be waited for.
    fn overdue(&self) -> Option<Instant> {
        Some(self.asked? + self.watch() + self.check.limit + GRACE + SLACK)
    }

    /// Takes in an answer, or that there is none.
    fn judge(&mut self, is_good: bool, said: String, now: Instant) {
        self.said = said;
        let needed = if is_good { self.check.rise } else { self.check.fall };
        self.against = if self.verdict == Some(is_good) { 0 } else { self.against + 1 };
        if self.verdict.is_none() || self.against >= needed {
            (self.verdict, self.against, self.since) = (Some(is_good), 0, now);
        }
    }

    fn handle_answer(&mut self, is_good: bool, said: String, now: Instant) {
        (self.asked, self.is_unanswered) = (None, false);
        self.judge(is_good, said, now);
        // A program that runs is watched without a pause.
        let pause =
            if self.watch() > Duration::ZERO { Duration::ZERO } else { self.check.interval };
        self.due = now + pause;
    }
}

impl GroupChecks {
    /// Returns the checks that have failed, with or without a weight.
    fn failed(&self, has_weight: bool) -> impl Iterator<Item = &Tried> {
        let failed = self.checks.iter().filter(|tried| tried.verdict == Some(false));
        failed.filter(move |tried| tried.check.weight.is_some() == has_weight)
    }

    /// Returns what those have said, if there are any.
    fn complaints(&self, has_weight: bool, node: &Node) -> Option<String> {
        let said = |tried: &Tried| format!("{}: {}", tried.check.probe.name(node.id), tried.said);
        self.failed(has_weight).map(said).reduce(|all, next| format!("{all}; {next}"))
    }

    /// Looks whether all checks without a weight are well. What is not known yet changes nothing.
    fn look(&mut self, now: Instant) {
        let has_failed = self.failed(false).next().is_some();
        if has_failed {
            self.is_ready = false;
        } else if self.checks.iter().all(|tried| tried.verdict.is_some()) {
            self.is_ready = true;
        }
        let health = if has_failed { Health::Unfit } else { Health::Serves(self.lost_weight()) };
        self.damper.handle_health(health, now);
    }

    fn lost_weight(&self) -> u16 {
        self.failed(true).filter_map(|tried| tried.check.weight).sum()
    }
}

impl Readiness {
    /// Begins with the checks of this node, of which none has answered.
    pub(super) const fn new() -> Self {
        Self { groups: Vec::new(), last: 0 }
    }

    /// Goes on with the settings that `node` has by now: checks that have not changed stay as they
    /// are.
    pub(super) fn take_up(&mut self, node: &Node, jobs: &mut Jobs, now: Instant) {
        let is_start = self.groups.is_empty();
        let ours = |group: &Group| -> Vec<Check> {
            let is_ours = group.prefer.contains(&node.id);
            if is_ours { group.ready.clone() } else { Vec::new() }
        };
        let mut before = std::mem::take(&mut self.groups).into_iter();
        for group in &node.settings.groups {
            let checks = ours(group);
            let mut known = before.next().unwrap_or_else(|| GroupChecks {
                checks: Vec::new(),
                is_ready: !is_start || checks.is_empty(),
                damper: Damper::default(),
            });
            let mut tried = Vec::new();
            for check in checks {
                let same = known.checks.iter().position(|tried| tried.check == check);
                tried.push(same.map(|at| known.checks.swap_remove(at)).unwrap_or_else(|| {
                    self.last = self.last.wrapping_add(1);
                    Tried::new(check, self.last, now)
                }));
            }
            let mut group = GroupChecks { checks: tried, ..known };
            group.look(now);
            self.groups.push(group);
        }
        let numbers: Vec<u32> = self.all().map(|tried| tried.number).collect();
        jobs.abandon(|job| matches!(job, Job::Check(number) if !numbers.contains(number)));
    }

    fn all(&self) -> impl Iterator<Item = &Tried> {
        self.groups.iter().flat_map(|group| &group.checks)
    }

    /// Returns when a check is to be tried, or has not answered for too long.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.all().map(|tried| tried.overdue().unwrap_or(tried.due).max(tried.due)).min()
    }

    /// Tries the checks whose time has come.
    pub(super) fn handle_timeout(&mut self, node: &Node, jobs: &mut Jobs, now: Instant) {
        for (group, settings) in self.groups.iter_mut().zip(&node.settings.groups) {
            for tried in group.checks.iter_mut().filter(|tried| now.has_reached(tried.due)) {
                if let Some(overdue) = tried.overdue() {
                    if now.has_reached(overdue) {
                        tried.judge(false, "does not end".to_owned(), now);
                        tried.due = now + tried.check.interval;
                    }
                    continue;
                }
                let request = |id| request(id, tried, &settings.name, node);
                match jobs.submit(Job::Check(tried.number), request) {
                    Ok(()) => tried.asked = Some(now),
                    // Nothing is known by that: the executor is busy, or has an alert of its own.
                    Err(_) => tried.due = now + tried.check.interval,
                }
            }
            group.look(now);
        }
    }

    /// Takes in what has come of a check: whether it is well, and what it has said.
    pub(super) fn handle_answer(&mut self, number: u32, how: (bool, String), now: Instant) {
        let is_it = |tried: &Tried| tried.number == number;
        let Some(group) = self.groups.iter_mut().find(|it| it.checks.iter().any(is_it)) else {
            return;
        };
        if let Some(tried) = group.checks.iter_mut().find(|tried| is_it(tried)) {
            tried.handle_answer(how.0, how.1, now);
        }
        group.look(now);
    }

    /// Takes in how the command of a check has ended. Where systemd has not told how a unit is, the
    /// verdict stays.
    pub(super) fn handle_ended(&mut self, number: u32, how: (&Outcome, &str), now: Instant) {
        let (outcome, output) = how;
        let said = format!("{outcome}{}", last_words(output));
        let mut all = self.groups.iter_mut().flat_map(|group| &mut group.checks);
        match all.find(|tried| tried.number == number) {
            Some(tried)
                if matches!(tried.check.probe, Probe::Unit(_)) && !has_answered(outcome) =>
            {
                (tried.said, tried.asked, tried.is_unanswered) = (said, None, true);
                tried.due = now + tried.check.interval;
            }
            _ => self.handle_answer(number, (outcome.is_success(), said), now),
        }
    }

    /// Returns whether this server is ready for a group.
    pub(super) fn is_ready(&self, group: GroupId) -> bool {
        self.groups.get(group.index()).is_none_or(|group| group.is_ready)
    }

    /// Returns whether a check of a group has failed that has no weight.
    pub(super) fn has_failed(&self, group: GroupId) -> bool {
        self.groups.get(group.index()).is_some_and(|group| group.failed(false).next().is_some())
    }

    /// Returns the weights of the checks of a group that have failed, in sum.
    pub(super) fn lost_weight(&self, group: GroupId) -> u16 {
        self.groups.get(group.index()).map_or(0, GroupChecks::lost_weight)
    }

    /// Returns what the checks of a group have lately done here.
    pub(super) fn damper(&self, group: GroupId) -> Option<&Damper> {
        self.groups.get(group.index()).map(|group| &group.damper)
    }

    pub(super) fn damper_mut(&mut self, group: GroupId) -> Option<&mut Damper> {
        self.groups.get_mut(group.index()).map(|group| &mut group.damper)
    }

    /// Returns whether this server holds a group that its checks have moved away too often.
    pub(super) fn keeps(&self, id: GroupId, node: &Node) -> bool {
        let role = node.engine.group(id).map(|state| state.role());
        let known = self.damper(id).zip(node.settings.groups.get(id.index()));
        let until = known.and_then(|(it, group)| it.keeps_until(budget(group), node.engine.now()));
        matches!(role, Some(Role::Starting(_) | Role::Holding { .. })) && until.is_some()
    }

    /// Returns why this server is not ready for a group, if it is not.
    pub(super) fn lacking(&self, id: GroupId, node: &Node) -> Option<String> {
        let group = self.groups.get(id.index()).filter(|group| !group.is_ready)?;
        let unanswered = || "its checks have not all answered yet".to_owned();
        Some(group.complaints(false, node).unwrap_or_else(unanswered))
    }

    /// Lets people know which groups this server is not ready for, and which of them it has all the
    /// same.
    pub(super) fn look(&self, node: &mut Node, now: Instant) {
        for (id, group) in GroupId::all().zip(&self.groups) {
            let name = node.group_name(id.index());
            let silent = format!("{name}: systemd gives no answer for ");
            let unanswered = group.checks.iter().filter(|tried| tried.is_unanswered);
            let alerts = unanswered.map(|it| format!("{silent}{}", it.check.probe.name(node.id)));
            let alerts: Vec<String> = alerts.collect();
            node.replace_alerts(&silent, alerts);
            let lighter = format!("{name}: has lost weight here: ");
            let alert = group.complaints(true, node).map(|why| Alert::about(&lighter, &why));
            node.replace_alerts(&lighter, alert.into_iter().collect());
            let (unready, stays) = (format!("{name}: not ready here: "), format!("{name}: stays "));
            let lacking = group.complaints(false, node);
            let alert = lacking.as_ref().map(|why| Alert::about(&unready, why));
            node.replace_alerts(&unready, alert.into_iter().collect());
            let state = node.engine.group(id);
            let is_held = state.is_some_and(|it| matches!(it.role(), Role::Holding { .. }));
            let is_long = state.is_some_and(|it| now.since(it.reason().1) >= SLACK);
            let is_ailing = lacking.is_some() || group.lost_weight() > 0;
            let alert = if is_ailing && self.keeps(id, node) {
                Some(format!(
                    "{stays}on this server: failed checks have moved it as often as `moves` allows; \
                     `lifesign takeover` on another server moves it"
                ))
            } else {
                let text = "on this server, which is not ready: no other one takes it";
                (lacking.is_some() && is_held && is_long).then(|| format!("{stays}{text}"))
            };
            node.replace_alerts(&stays, alert.into_iter().collect());
        }
    }

    /// Returns the report on the checks of a group, if it has any here.
    pub(super) fn report(&self, id: GroupId, node: &Node, now: Instant) -> Option<ReadinessReport> {
        let group = self.groups.get(id.index()).filter(|group| !group.checks.is_empty())?;
        let check = |tried: &Tried| CheckReport {
            name: tried.check.probe.name(node.id),
            ready: tried.verdict,
            said: tried.said.clone(),
            since_ms: now.since(tried.since).as_millis(),
        };
        Some(ReadinessReport {
            ready: group.is_ready,
            checks: group.checks.iter().map(check).collect(),
        })
    }
}

/// Returns the request to try a check of `group`.
fn request(id: u32, tried: &Tried, group: &str, node: &Node) -> Request {
    let Check { probe, limit, .. } = &tried.check;
    let arguments = match probe {
        Probe::Command(words) => words.clone(),
        Probe::Unit(unit) => [SYSTEMCTL, "is-active", "--", unit].map(str::to_owned).into(),
        Probe::Process(_) | Probe::Tcp(_) | Probe::Http(_) | Probe::File(_) | Probe::Adapter(_) => {
            let (probe, me, watch) = (probe.clone(), node.id, tried.watch());
            let order = Order::Try(Try { probe, me, limit: *limit, watch });
            let order = order.to_bytes();
            return Request::Work { id, order };
        }
    };
    let environment = [("LIFESIGN_GROUP", group.to_owned()), ("LIFESIGN_NODE", node.name())];
    let command = Command {
        arguments,
        environment: environment.map(|(name, value)| (name.to_owned(), value)).into(),
        limit_us: limit.as_micros(),
        grace_us: GRACE.as_micros(),
        output_len_max: OUTPUT_LEN,
        ends_all: true,
        ..Command::default()
    };
    Request::Run { id, command }
}
