//! The health checks of a group on this server.
//!
//! A check that has not answered is never run a second time beside that. A check that was added
//! while the daemon runs changes nothing before its first answer.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};

use crate::config::{CheckConfig, Fingerprint};
use crate::damping::{Damper, Health};
use crate::effect::{Effects, Job, JobId};
use crate::input::Outcome;

/// The checks of one group.
#[derive(Clone, Debug, Default, Hash)]
pub struct Checks {
    all: Vec<Check>,
    is_ready: bool,
    pub(crate) damper: Damper,
}

/// One check, and what has come of it.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub struct Check {
    /// Its configuration.
    pub config: CheckConfig,
    /// Whether it is well; unknown before the first answer.
    pub verdict: Option<bool>,
    /// Since when that is so.
    pub since: Instant,
    /// What the last answer has said, and while the check counts as failed, the last bad one.
    /// Nothing if an answer is overdue.
    pub said: Option<String>,
    /// How many answers in a row have been against the verdict.
    against: u32,
    due: Instant,
    /// Its job, and when that is overdue.
    running: Option<(JobId, Instant)>,
    pub(crate) is_unanswered: bool,
}

impl Check {
    const fn new(config: CheckConfig, now: Instant) -> Self {
        Self {
            config,
            verdict: None,
            since: now,
            said: Some(String::new()),
            against: 0,
            due: now,
            running: None,
            is_unanswered: false,
        }
    }

    /// Returns how long it watches before its next answer.
    fn watch(&self) -> Duration {
        let watches = self.config.can_watch && self.against == 0 && self.verdict == Some(true);
        if watches { self.config.interval } else { Duration::ZERO }
    }

    fn judge(&mut self, is_good: bool, now: Instant) {
        let needed = if is_good { self.config.rise } else { self.config.fall };
        let agrees = self.verdict == Some(is_good);
        self.against = if agrees { 0 } else { self.against.saturating_add(1) };
        if self.verdict.is_none() || self.against >= needed {
            (self.verdict, self.against, self.since) = (Some(is_good), 0, now);
        }
    }

    fn next(&self) -> Option<Instant> {
        let next = self.running.map_or(self.due, |(_, overdue)| overdue.max(self.due));
        (self.config.replica.is_none() && self.config.service.is_none()).then_some(next)
    }
}

impl Checks {
    /// Goes on with these checks. Those that have not changed stay as they are.
    pub(crate) fn configure(&mut self, configs: &[CheckConfig], out: &mut Effects, now: Instant) {
        let mut known = core::mem::take(&mut self.all);
        for config in configs {
            let same = known.iter().position(|check| check.config == *config);
            self.all.push(same.map_or_else(|| Check::new(*config, now), |at| known.remove(at)));
        }
        out.abandon(|id, _| known.iter().any(|it| it.running.is_some_and(|(job, _)| job == id)));
        self.sum_up(now);
    }

    /// Runs the checks of `group` whose time has come.
    pub(crate) fn handle_timeout(&mut self, group: GroupId, out: &mut Effects, now: Instant) {
        for (at, check) in self.all.iter_mut().enumerate() {
            if !check.next().is_some_and(|next| now.has_reached(next)) {
                continue;
            }
            if check.running.is_some() {
                check.judge(false, now);
                (check.said, check.due) = (None, now + check.config.interval);
            } else {
                let job = out.run(Job::Check(group, at, check.watch()));
                check.running = Some((job, now + check.watch() + check.config.timeout));
            }
        }
        self.sum_up(now);
    }

    /// Takes in an answer. Where the check was not run or the service manager has not answered, the
    /// verdict stays.
    pub(crate) fn handle_ended(&mut self, id: JobId, outcome: Outcome, said: String, now: Instant) {
        let is_it = |check: &&mut Check| check.running.is_some_and(|(job, _)| job == id);
        let Some(check) = self.all.iter_mut().find(is_it) else { return };
        (check.running, check.due) = (None, now + check.config.interval);
        if outcome == Outcome::Refused {
            return;
        }
        check.is_unanswered = outcome == Outcome::Unanswered;
        if !check.is_unanswered {
            check.judge(outcome == Outcome::Good, now);
            if check.watch() > Duration::ZERO {
                check.due = now;
            }
        }
        if outcome != Outcome::Good || check.verdict == Some(true) {
            check.said = Some(said);
        }
        self.sum_up(now);
    }

    /// Takes in the result of a check that runs no job.
    pub(crate) fn handle_result(&mut self, at: usize, is_good: bool, now: Instant) {
        self.all.get_mut(at).into_iter().for_each(|check| check.judge(is_good, now));
        self.sum_up(now);
    }

    /// Takes in how the service of a check is, and returns whether that is news.
    pub(crate) fn set_verdict(&mut self, at: usize, verdict: Option<bool>, now: Instant) -> bool {
        let changed = self.all.get_mut(at).filter(|check| check.verdict != verdict);
        let Some(check) = changed else { return false };
        (check.verdict, check.since) = (verdict, now);
        self.sum_up(now);
        true
    }

    /// Returns the checks of the services without which the group does not run.
    pub(crate) fn of_needed_services(&self) -> impl Iterator<Item = &Check> {
        self.all.iter().filter(|it| it.config.service.is_some() && it.config.weight.is_none())
    }

    /// Returns whether the service with this name is one of those.
    pub(crate) fn needs(&self, name: Fingerprint) -> bool {
        self.of_needed_services().any(|it| it.config.service.is_some_and(|it| it.1 == name))
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.all.iter().filter_map(Check::next).min()
    }

    /// Returns the checks, in the order of the configuration.
    #[must_use]
    pub fn all(&self) -> &[Check] {
        &self.all
    }

    /// Returns the checks that have failed, with or without a weight, each with its index.
    pub fn failed(&self, has_weight: bool) -> impl Iterator<Item = (usize, &Check)> {
        self.all.iter().enumerate().filter(move |(_, check)| {
            check.verdict == Some(false) && check.config.weight.is_some() == has_weight
        })
    }

    /// Returns whether all checks without a weight are well.
    #[must_use]
    pub const fn is_ready(&self) -> bool {
        self.is_ready
    }

    /// Returns whether that would be so if the services that have not answered yet were well.
    pub(crate) fn is_ready_but_for_services(&self) -> bool {
        let is_known = |check: &Check| check.verdict.is_some() || check.config.service.is_some();
        !self.has_failed() && self.all.iter().all(is_known)
    }

    /// Returns whether a check without a weight has failed.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.failed(false).next().is_some()
    }

    /// Returns the weights of the failed checks, in sum.
    #[must_use]
    pub fn lost_weight(&self) -> u16 {
        self.failed(true).filter_map(|(_, check)| check.config.weight).fold(0, u16::saturating_add)
    }

    /// What is not known yet changes nothing.
    fn sum_up(&mut self, now: Instant) {
        let has_failed = self.has_failed();
        if has_failed || self.all.iter().all(|check| check.verdict.is_some()) {
            self.is_ready = !has_failed;
        }
        let health = if has_failed { Health::Unfit } else { Health::Serves(self.lost_weight()) };
        self.damper.handle_health(health, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::effect::Effect;

    #[test]
    fn a_failed_check_keeps_its_complaint_until_it_has_risen() {
        let (mut checks, mut out, now) = (Checks::default(), Effects::default(), Instant::ZERO);
        checks.configure(&[CheckConfig { rise: 2, ..CheckConfig::default() }], &mut out, now);
        for (outcome, said, shown) in [
            (Outcome::Bad, "inactive", "inactive"),
            (Outcome::Good, "active", "inactive"),
            (Outcome::Good, "active", "active"),
        ] {
            checks.handle_timeout(GroupId::new(0).unwrap(), &mut out, now);
            let Some(Effect::Run(id, _)) = out.pop() else { panic!("no check is run") };
            checks.handle_ended(id, outcome, said.into(), now);
            assert_eq!(checks.all()[0].said.as_deref(), Some(shown));
        }
    }
}
