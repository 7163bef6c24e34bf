//! Services of guarded groups that run here while their group does not: each [`Sweep`] of them, by
//! jobs of the executor.
//!
//! The first sweep comes before the first frame, which says that this server holds nothing.

use std::os::fd::AsFd;

use lifesign_core::group::{GroupId, GroupSet, Guard, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::sweep::{Fate, Finding, Occasion, Sweep};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::jobs::{Job, Jobs};
use super::leaving::longest_end;
use super::node::Node;
use crate::process::agent::convention::Convention;
use crate::process::agent::{self, Action, Call};
use crate::process::executor::message::{Outcome, Reply, Request};
use crate::settings::{Group, Service, Settings};
use crate::system::clock;
use crate::system::log::{Level, Logger};

/// The sweeps of all groups, in the order of the settings.
#[derive(Debug)]
pub(super) struct Strays(Vec<Watched>);

#[derive(Debug, Default)]
struct Watched {
    /// When the next sweep begins. There is none while the group is up, or one is under way.
    due: Option<Instant>,
    pass: Option<Pass>,
    /// The services that the last sweep could not stop.
    stuck: Vec<String>,
    /// Those whose monitor succeeds whether or not they run.
    always_well: Vec<Service>,
}

/// A sweep that is under way, with the settings by which it has begun.
#[derive(Debug)]
struct Pass {
    sweep: Sweep,
    id: GroupId,
    group: Group,
    node: String,
    /// When the present question, or the stop that is being verified, has begun.
    since: Instant,
    fates: Vec<(usize, Fate)>,
}

impl Strays {
    /// Stops what runs, and waits for that. This server has used tokens up to `reserved`.
    ///
    /// # Errors
    /// A service of a group with the guard `fence` may still run. Others would take a frame of this
    /// server for proof that it does not.
    pub(super) fn stop_all(
        (settings, me): (&Settings, NodeId),
        reserved: Token,
        jobs: &mut Jobs,
        logger: &Logger,
    ) -> Result<Self, String> {
        let occasion = if reserved > Token(0) { Occasion::Suspicion } else { Occasion::FirstStart };
        let mut all: Vec<Watched> = settings.groups.iter().map(|_| Watched::default()).collect();
        let mut groups: Vec<_> = settings.groups().zip(&mut all).collect();
        groups.sort_by_key(|((_, group), _)| std::cmp::Reverse(leaders(group, settings)));
        for ((id, group), watched) in groups {
            let mut pass = Pass::new(occasion, (id, group), (settings, me), &[]);
            while pass.submit(jobs, clock::now()) {
                pass.handle_ended(await_end(jobs).as_ref().map(|(it, text)| (it, text.as_str())));
            }
            for text in watched.take_in(&pass) {
                logger.write(Level::Warning, format_args!("{text}"));
            }
            if let Some(service) = watched.stuck.first().filter(|_| group.guard == Guard::Fence) {
                let name = &group.name;
                return Err(format!(
                    "{name}/{service} may run here and cannot be stopped: stop it by hand, or mend \
                     its agent, and start lifesign again"
                ));
            }
        }
        Ok(Self(all))
    }

    /// Begins the sweeps whose time has come, of the groups that are not `up` here.
    pub(super) fn handle_timeout(
        &mut self,
        up: GroupSet,
        node: &Node,
        jobs: &mut Jobs,
        now: Instant,
    ) {
        self.0.resize_with(node.settings.groups.len(), Watched::default);
        for ((id, group), watched) in node.settings.groups().zip(&mut self.0) {
            let is_left_alone =
                node.engine.maintenance_end(id).is_some() || node.engine.is_leaving();
            let intervals = swept(group, node.id).map(|(_, service)| service.monitor_interval);
            let is_idle = !up.contains(id) && watched.pass.is_none() && !is_left_alone;
            let next = intervals.min().filter(|_| is_idle).map(|interval| now + interval);
            watched.due = next.map(|next| watched.due.map_or(next, |due| due.min(next)));
            let is_swept = |name: &String| swept(group, node.id).any(|(_, it)| it.name == *name);
            watched.stuck.retain(|name| !up.contains(id) && is_swept(name));
            if watched.due.take_if(|due| now.has_reached(*due)).is_some() {
                let is_clean = watched.stuck.is_empty();
                let occasion = if is_clean { Occasion::Routine } else { Occasion::Suspicion };
                let here = (&node.settings, node.id);
                let mut pass = Pass::new(occasion, (id, group), here, &watched.always_well);
                watched.pass = pass.submit(jobs, now).then_some(pass);
            }
        }
    }

    /// Goes on with a sweep after its command has ended.
    pub(super) fn handle_ended(
        &mut self,
        id: GroupId,
        how: (&Outcome, &str),
        node: &mut Node,
        jobs: &mut Jobs,
    ) {
        let Some(watched) = self.0.get_mut(id.index()) else { return };
        let Some(mut pass) = watched.pass.take() else { return };
        pass.handle_ended(Some(how));
        if pass.submit(jobs, node.engine.now()) {
            watched.pass = Some(pass);
        } else {
            watched.take_in(&pass).into_iter().for_each(|text| node.decided(text));
        }
    }

    /// Ends the sweep of a group that is to start, and returns whether the start has to wait.
    pub(super) fn holds_up(&mut self, id: GroupId, jobs: &mut Jobs) -> bool {
        let Some(Watched { pass: known, .. }) = self.0.get_mut(id.index()) else { return false };
        known.iter_mut().for_each(|pass| pass.sweep.interrupt());
        if known.take_if(|pass| pass.sweep.command().is_none()).is_some() {
            jobs.abandon(|job| *job == Job::Sweep(id));
        }
        known.is_some()
    }

    /// Returns whether a service could not be stopped.
    pub(super) fn is_any_stuck(&self) -> bool {
        self.0.iter().any(|watched| !watched.stuck.is_empty())
    }

    /// Has an alert for each service that could not be stopped.
    pub(super) fn look(&self, node: &mut Node) {
        let mut alerts = Vec::new();
        for (at, watched) in self.0.iter().enumerate() {
            let group = node.group_name(at);
            alerts.extend(watched.stuck.iter().map(|name| format!("{STUCK}{group}/{name}")));
        }
        node.replace_alerts(STUCK, alerts);
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.0.iter().filter_map(|watched| watched.due).min()
    }
}

impl Watched {
    /// Takes in a sweep that is over, and returns what people are to be told.
    fn take_in(&mut self, pass: &Pass) -> Vec<String> {
        let (was_stuck, mut told) = (std::mem::take(&mut self.stuck), Vec::new());
        for (at, fate) in &pass.fates {
            let Some(service) = pass.group.services.get(*at) else { continue };
            let name = format!("{}/{}", pass.group.name, service.name);
            match fate {
                Fate::Stopped => told.push(format!("stopped {name}: its group is not up here")),
                Fate::AlwaysWell => {
                    self.always_well.push(service.clone());
                    told.push(format!(
                        "the monitor of {name} succeeds after its stop, so it is asked only where \
                         its group is"
                    ));
                }
                _ => {
                    self.stuck.push(service.name.clone());
                    told.extend(was_stuck.is_empty().then(|| format!("could not stop {name}")));
                }
            }
        }
        told
    }
}

impl Pass {
    fn new(
        occasion: Occasion,
        (id, group): (GroupId, &Group),
        (settings, me): (&Settings, NodeId),
        spared: &[Service],
    ) -> Self {
        let services = swept(group, me).filter(|(_, service)| !spared.contains(service));
        let services = services.map(|(at, service)| (at, service.convention.probes()));
        let (sweep, node) = (Sweep::new(occasion, services.collect()), settings.name_of(me));
        Self { sweep, id, group: group.clone(), node, since: Instant::ZERO, fates: Vec::new() }
    }

    /// Has the next command run, and returns whether there is one.
    fn submit(&mut self, jobs: &mut Jobs, now: Instant) -> bool {
        while let Some((at, action)) = self.sweep.command() {
            let Some(service) = self.group.services.get(at) else { return false };
            if action != Action::Verify {
                self.since = now;
            }
            let limit = agent::limit(service, action, now.since(self.since));
            let call = Call { group: &self.group.name, node: &self.node, token: Token(0), limit };
            let Some(command) = agent::command(service, action, &call) else {
                self.take_in(Finding::Mute);
                continue;
            };
            if jobs.submit(Job::Sweep(self.id), |id| Request::Run { id, command }).is_ok() {
                return true;
            }
            self.take_in(Finding::Unknown);
        }
        false
    }

    /// Takes in how the command has ended, if that is known.
    fn handle_ended(&mut self, how: Option<(&Outcome, &str)>) {
        let Some((at, action)) = self.sweep.command() else { return };
        let known = self.group.services.get(at).zip(how);
        self.take_in(known.map_or(Finding::Unknown, |(it, how)| finding(it, action, how)));
    }

    fn take_in(&mut self, finding: Finding) {
        let at = self.sweep.command().map(|(at, _)| at);
        self.fates.extend(at.zip(self.sweep.handle(finding)));
    }
}

/// Returns how long it can take to ask and stop all services.
pub(super) fn longest_sweep(settings: &Settings) -> Duration {
    let services = settings.groups.iter().flat_map(|group| &group.services);
    services.fold(longest_end(settings), |sum, service| sum + service.monitor_limit)
}

/// Returns the services of a group that must not run on `me` without it. Replicas run everywhere,
/// and names and routes are not on this machine.
fn swept(group: &Group, me: NodeId) -> impl Iterator<Item = (usize, &Service)> {
    let is_guarded = group.guard != Guard::Address && group.prefer.contains(&me);
    let is_own = |service: &Service| {
        service.agent.as_ref().is_some_and(|it| matches!(it.kind, agent::Kind::Lifesign(_)))
    };
    let services = group.services.iter().enumerate();
    services.filter(move |(_, it)| is_guarded && it.replica.is_none() && !is_own(it))
}

/// Returns what the end of a command shows.
fn finding(service: &Service, action: Action, how: (&Outcome, &str)) -> Finding {
    let as_if = |action| agent::judge(service, action, how);
    if action == Action::Stop {
        let stop = as_if(action);
        return if stop.is_good || stop.is_missing { Finding::Down } else { Finding::Unknown };
    }
    let (up, down) = (as_if(Action::Monitor), as_if(Action::Verify));
    // The monitor of plain commands has only one way to say no.
    let has_failed =
        service.convention == Convention::Command && matches!(how.0, Outcome::Exited(_));
    if up.is_good {
        Finding::Runs
    } else if up.is_no_answer {
        Finding::Mute
    } else if down.is_good || down.is_missing || has_failed {
        Finding::Down
    } else {
        Finding::Unknown
    }
}

/// Returns how many groups a group follows, one after the other.
fn leaders(group: &Group, settings: &Settings) -> usize {
    let leader = |it: &&Group| settings.groups.get(it.with?.index());
    std::iter::successors(Some(group), leader).skip(1).take(settings.groups.len()).count()
}

/// Waits for the only job. The executor ends it at its time limit.
fn await_end(jobs: &mut Jobs) -> Option<(Outcome, String)> {
    loop {
        if let Some((_, Reply::Done { outcome, output, .. })) = jobs.poll_ended() {
            return Some((outcome, output));
        }
        if jobs.is_gone() {
            return None;
        }
        let _events = poll(&mut [PollFd::new(jobs.as_fd(), PollFlags::POLLIN)], PollTimeout::NONE);
    }
}

/// How the alerts begin.
const STUCK: &str = "may run here without its group, and cannot be stopped: ";
