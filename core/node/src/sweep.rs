//! Finding and stopping the services of a group that run where the group is not: started by
//! somebody else, or left by a daemon that has kept no record of them.
//!
//! Services are asked from the last to the first, the order in which they stop.

pub(crate) mod finding;
pub(crate) mod stop;

use alloc::vec::Vec;

use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;

use crate::config::{GroupConfig, ServiceConfig, Site};
use crate::effect::ServiceCommand;
use crate::service::action::{Action, Probes};

pub use self::finding::{Fate, Finding};
use self::stop::Stop;

/// Why a sweep is made, which decides what counts as a reason to stop a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Occasion {
    /// The operator may be working on the services. They are asked, and nothing is stopped.
    Maintenance,
    /// The group is elsewhere. Only what says that it runs is stopped.
    Routine,
    /// The first daemon of this node starts. What gives no answer is stopped too.
    FirstStart,
    /// The group may have been up here. What cannot be asked is stopped too.
    Suspicion,
}

/// Which command of which service comes next.
#[derive(Clone, Debug, Hash)]
struct Sweep {
    occasion: Occasion,
    /// Those that are not done with, each with its place in the group. The last has its turn.
    services: Vec<(usize, Probes)>,
    /// Those that have been found, and could not be stopped.
    stuck: Vec<usize>,
    /// The stop of the one that has its turn, once it has been asked.
    stop: Option<Stop>,
}

impl Sweep {
    /// Begins a pass over `services`, which are in the order of their start.
    const fn new(occasion: Occasion, services: Vec<(usize, Probes)>) -> Self {
        Self { occasion, services, stuck: Vec::new(), stop: None }
    }

    /// Returns which command of which service is to run, until the pass is over.
    fn command(&self) -> Option<(usize, Action)> {
        self.services.last().map(|(at, _)| (*at, self.stop.map_or(Action::Look, Stop::action)))
    }

    /// Takes in what that command has shown, and returns what has become of its service.
    fn handle(&mut self, finding: Finding) -> Option<Fate> {
        let (at, probes) = self.services.last()?;
        let has_run = finding == Finding::Runs || self.stuck.contains(at);
        let is_suspect = self.is_suspect(finding.without_doubt(has_run));
        let fate = match &mut self.stop {
            Some(stop) => Some(stop.handle(finding)?),
            None if is_suspect => {
                self.stop = Some(Stop::new(*probes, has_run));
                return None;
            }
            None => None,
        };
        self.services.pop();
        self.stop = None;
        fate
    }

    /// Ends the pass, because the group is to start. A stop that has begun is brought to its end,
    /// and the start has to wait while there is a [`command`](Self::command).
    fn interrupt(&mut self) {
        let stopping = self.services.pop().filter(|_| self.stop.is_some());
        self.services = stopping.into_iter().collect();
    }

    fn is_suspect(&self, finding: Finding) -> bool {
        match finding {
            _ if self.occasion == Occasion::Maintenance => false,
            Finding::Runs => true,
            Finding::Unknown => self.occasion != Occasion::Routine,
            Finding::Mute => self.occasion == Occasion::Suspicion,
            _ => false,
        }
    }
}

/// One pass over the services of a group.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Pass {
    pub(crate) group: GroupId,
    sweep: Sweep,
    /// The services that cannot be asked.
    mute: Vec<usize>,
    /// When the present question, or the stop that is being verified, has begun.
    since: Instant,
}

impl Pass {
    /// Begins a pass over those services of a group that are on this machine and `is_swept`.
    pub(crate) fn new(
        group: GroupId,
        config: &GroupConfig,
        occasion: Occasion,
        is_swept: impl Fn(usize) -> bool,
    ) -> Self {
        let all = config.services.iter().enumerate();
        let swept = all.filter(|(at, service)| is_local(service) && is_swept(*at));
        let mute = swept.clone().filter(|(_, it)| !it.has_monitor).map(|(at, _)| at).collect();
        let sweep = Sweep::new(occasion, swept.map(|(at, it)| (at, it.probes)).collect());
        Self { group, sweep, mute, since: Instant::ZERO }
    }

    /// Has a failing monitor or a missing program prove nothing about these `stuck` services.
    pub(crate) fn distrusting(mut self, stuck: &[usize]) -> Self {
        self.sweep.stuck = stuck.into();
        self
    }

    pub(crate) const fn occasion(&self) -> Occasion {
        self.sweep.occasion
    }

    /// Returns the command that is to run now, until the pass is over.
    pub(crate) fn poll_command(&mut self, now: Instant) -> Option<ServiceCommand> {
        while self.asked().is_some_and(|service| self.mute.contains(&service)) {
            self.sweep.handle(Finding::Mute);
        }
        let (service, action) = self.sweep.command()?;
        if action != Action::Verify {
            self.since = now;
        }
        let elapsed = now.since(self.since);
        Some(ServiceCommand { group: self.group, service, action, elapsed, force: None })
    }

    /// Takes in what that command has shown, and returns what has become of its service.
    pub(crate) fn handle(&mut self, finding: Finding) -> Option<(usize, Fate)> {
        let (service, _) = self.sweep.command()?;
        let is_unverifiable = |it| it == (service, Action::Verify) && self.mute.contains(&service);
        let mut fate = self.sweep.handle(finding);
        if self.sweep.command().is_some_and(is_unverifiable) {
            fate = self.sweep.handle(Finding::Mute);
        }
        Some((service, fate?))
    }

    /// Returns the service that is being asked whether it runs, before any stop.
    pub(crate) fn asked(&self) -> Option<usize> {
        self.sweep.command().filter(|(_, action)| *action == Action::Look).map(|(at, _)| at)
    }

    pub(crate) const fn is_stopping(&self) -> bool {
        self.sweep.stop.is_some()
    }

    /// Runs nothing more than the rest of a stop that has begun.
    pub(crate) fn interrupt(&mut self) {
        self.sweep.interrupt();
    }

    /// Runs nothing more.
    pub(crate) fn clear(&mut self) {
        self.sweep.services.clear();
    }
}

/// Returns whether a service can run on this machine without its group.
pub(crate) fn is_local(service: &ServiceConfig) -> bool {
    service.site == Site::Local
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    const AGENT: Probes = Probes::new(false, true);
    const PLAIN: Probes = Probes::new(false, false);

    /// Returns the fate of one service that gives these answers, all of which are asked for.
    fn fate(occasion: Occasion, probes: Probes, findings: &[Finding]) -> Option<Fate> {
        let mut sweep = Sweep::new(occasion, vec![(0, probes)]);
        let mut fate = None;
        for (finding, action) in findings.iter().zip([Action::Look, Action::Stop, Action::Verify]) {
            assert_eq!(sweep.command(), Some((0, action)));
            fate = sweep.handle(*finding);
        }
        assert_eq!(sweep.command(), None);
        fate
    }

    #[test]
    fn no_answer_is_no_good_news_at_a_start_and_no_verdict_on_a_standby() {
        let stop = |first| [first, Finding::Down, Finding::Down];
        for (occasion, stopped, spared) in [
            (Occasion::Routine, Finding::Runs, Finding::Unknown),
            (Occasion::FirstStart, Finding::Unknown, Finding::Mute),
            (Occasion::Suspicion, Finding::Mute, Finding::Down),
        ] {
            assert_eq!(fate(occasion, AGENT, &stop(stopped)), Some(Fate::Stopped));
            assert_eq!(fate(occasion, AGENT, &[spared]), None);
        }
    }

    #[test]
    fn what_does_not_stop_is_never_called_stopped() {
        let after = |probes, findings: &[_]| fate(Occasion::Routine, probes, findings).unwrap();
        assert_eq!(after(PLAIN, &[Finding::Runs, Finding::Unknown]), Fate::Stuck);
        assert_eq!(after(AGENT, &[Finding::Runs, Finding::Down, Finding::Runs]), Fate::Stuck);
        assert_eq!(after(AGENT, &[Finding::Runs, Finding::Down, Finding::Unknown]), Fate::Stuck);
        assert_eq!(after(PLAIN, &[Finding::Runs, Finding::Down, Finding::Runs]), Fate::AlwaysWell);
    }

    #[test]
    fn a_doubt_counts_against_a_service_that_has_run() {
        let doubt = Finding::Doubtful;
        assert_eq!(fate(Occasion::Suspicion, PLAIN, &[doubt]), None);
        let never_here = [Finding::Mute, doubt, Finding::Mute];
        assert_eq!(fate(Occasion::Suspicion, PLAIN, &never_here), Some(Fate::Stopped));
        assert_eq!(fate(Occasion::Routine, PLAIN, &[Finding::Runs, doubt]), Some(Fate::Stuck));
        let mut again =
            Sweep { stuck: vec![0], ..Sweep::new(Occasion::Suspicion, vec![(0, PLAIN)]) };
        again.handle(doubt);
        assert_eq!(again.command(), Some((0, Action::Stop)));
    }

    #[test]
    fn a_stop_and_a_question_that_both_tell_nothing_prove_nothing() {
        let after =
            |answer| fate(Occasion::Routine, AGENT, &[Finding::Runs, Finding::Mute, answer]);
        assert_eq!(
            [Finding::Mute, Finding::Down].map(after),
            [Some(Fate::Stuck), Some(Fate::Stopped)]
        );
    }

    #[test]
    fn a_start_waits_for_a_stop_and_not_for_a_question() {
        let mut sweep = Sweep::new(Occasion::Routine, vec![(0, AGENT), (1, AGENT), (3, AGENT)]);
        assert_eq!(sweep.command(), Some((3, Action::Look)));
        sweep.handle(Finding::Down);
        let mut asking = sweep.clone();
        asking.interrupt();
        assert_eq!(asking.command(), None);
        sweep.handle(Finding::Runs);
        for action in [Action::Stop, Action::Verify] {
            sweep.interrupt();
            assert_eq!(sweep.command(), Some((1, action)));
            sweep.handle(Finding::Down);
        }
        assert_eq!(sweep.command(), None);
    }
}
