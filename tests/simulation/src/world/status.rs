//! Whether what servers say of the cluster is true. Each trial runs on a clone of the world.

use lifesign_core::engine::Obstacle;
use lifesign_core::group::Guard;
use lifesign_node::alert::Alert;
use lifesign_node::everywhere::Trouble;
use lifesign_node::outlook::{self, Outlook};
use lifesign_node::succession::Bar;
use lifesign_node::verdict::Verdict;

use super::file::{Check, GroupFile, Text, member_name};
use super::host::Host;
use super::liveness::BACK_OFF;
use super::programs::read;
use super::{Daemon, Micros, World};
use crate::fault::{Fault, Order};
use crate::oracle::{Rule, Wrong};

/// How long it may take until peers know how a server is, and their alerts have ended.
const NEWS: Micros = 2_200_000;

impl World {
    /// Returns whether clients are served: a server answers for the group, its service runs, and
    /// what its health check asks for works.
    #[must_use]
    pub fn is_served(&self, group: u8) -> bool {
        !self.latest_file().file.groups[usize::from(group)].is_present()
            || self.serving_hosts(group).any(|host| self.is_well(host, group))
    }

    fn is_well(&self, host: &Host, group: u8) -> bool {
        let check = self.latest_file().file.groups[usize::from(group)].check;
        check != Some(Check::Process) || host.sites[usize::from(group)].is_well(self.now)
    }

    /// Returns the hosts that serve the group, whatever its health check says. A service that is
    /// added to a group which is held waits for its next start.
    pub(super) fn serving_hosts(&self, group: u8) -> impl Iterator<Item = &Host> {
        let written = &self.latest_file().file.groups[usize::from(group)];
        self.servers().filter(move |host| {
            let id = host.ids[usize::from(group)];
            let running =
                host.process().zip(id).map(|(process, id)| &process.settings.groups[id.index()]);
            let works = match running {
                Some(running) => {
                    let programs = running.services.iter().filter_map(|it| read(&it.start.words));
                    programs.into_iter().all(|(program, _)| host.works(program))
                }
                None => written.own_services().all(|service| host.works(service.program)),
            };
            works
                && written.addresses.iter().all(|address| host.answers(*address, self.now))
                && self.is_reachable(host.number, group)
        })
    }

    /// Lets a clone settle with a whole network and honest agents; what is dead, unready, unable or
    /// ordered stays so. Where a server says GOOD then, all must say so, and every group must be
    /// served. So it must be after the crash of a holder, if a server says that this is survived or
    /// the configuration can survive it.
    pub fn try_status(&mut self) {
        let mut settled = self.clone();
        settled.calm_down();
        settled.run_for(settled.lasting_pause() + NEWS);
        settled.run_until(self.convergence() + NEWS, |world| !world.has_news());
        if let Some(what) = settled.stale_plan() {
            return self.blame(Rule::FreshPlan, format!("{what}:{}", settled.account()));
        }
        if let Some(what) = settled.unshown_instance() {
            return self.blame(Rule::RunsOnce, format!("{what}:{}", settled.account()));
        }
        let good: Vec<&Daemon> =
            settled.daemons().filter(|it| it.verdict() == Verdict::Good).collect();
        let groups = || 0..self.setup.groups;
        let unserved = groups().find(|group| !good.is_empty() && !settled.is_served(*group));
        let mut wrong = unserved
            .map(|group| format!("group {group} is not served under GOOD:{}", settled.account()));
        // Frames of version 1 have no room for evidence.
        let has_way = self.setup.links > 0 || self.setup.has_names || self.setup.has_agreement;
        let is_proved = !good.is_empty() && self.setup.without_rehearsal.is_empty() && has_way;
        if is_proved && good.len() < settled.daemons().count() {
            let what = format!("only some servers say GOOD:{}", settled.account());
            return self.blame(Rule::GoodIsServed, what);
        }
        let is_promised = is_proved && settled.has_failover();
        for holder in 0..self.setup.servers() {
            let is_survived =
                |group: &u8| settled.is_called_survivable(holder, *group, is_promised);
            let survived: Vec<u8> = groups().filter(is_survived).collect();
            wrong = wrong.or_else(|| settled.lost_with(holder, &survived));
        }
        if let Some(what) = wrong {
            self.blame(Rule::GoodIsServed, what);
        }
    }

    /// Returns whether a daemon has just started, taken up a change, or had a node rebooted.
    fn has_news(&self) -> bool {
        let running = self.servers().filter(|host| host.has_daemon());
        running.filter_map(Host::process).any(|process| {
            process.node.engine().now().since(process.agreed).as_micros() < NEWS
                || has_fenced_within(&process.node, self.setup.boot_us + NEWS)
        })
    }

    /// Returns whether a server that says GOOD takes `holder` for the holder of a group, and says
    /// that its crash would be survived. GOOD alone says so where that `is_promised`.
    fn is_called_survivable(&self, holder: u8, group: u8, is_promised: bool) -> bool {
        self.servers().any(|host| {
            let (Some(process), Some(id)) = (host.process(), host.ids[usize::from(group)]) else {
                return false;
            };
            let held_by = outlook::holder(process.node.engine(), id);
            process.node.verdict() == Verdict::Good
                && held_by == process.settings.node(&member_name(holder))
                && held_by.is_some()
                && (is_promised
                    || matches!(process.node.outlook(id), Some(Outlook::Successor(_, None))))
        })
    }

    /// Lets the health checks of a repaired clone pass. Soon every group must be served and every
    /// server say GOOD, unless one names the command that it waits for.
    pub fn try_recovery(&mut self) {
        let mut world = self.clone();
        for host in 0..self.setup.servers() {
            world.apply(&Fault::Order { host, group: None, order: Order::Ready });
        }
        let asks_operator = |node: &Daemon| {
            node.alerts().iter().any(|(alert, _)| match alert {
                Alert::Unfenceable(..) => true,
                Alert::Barred(id) => {
                    matches!(node.bar(*id), Some(Bar::Renamed))
                        || self.lacks_last_primary()
                        || self.has_doubted_replica()
                }
                _ => false,
            })
        };
        let is_good = |world: &Self| {
            // Groups that cannot all run are the configuration's wish.
            let is_content = |node: &Daemon| match node.verdict() {
                Verdict::Degraded(problems) => problems.iter().all(is_displacement),
                verdict => {
                    verdict == Verdict::Good && (0..self.setup.groups).all(|it| world.is_served(it))
                }
            };
            world.daemons().all(is_content)
                || world.daemons().any(asks_operator)
                || world.replicas_kept_apart().next().is_some()
        };
        let has_recovered = world.run_until(self.convergence() + NEWS, is_good)
            || world.daemons().any(delays_a_restart)
                && world.run_until(BACK_OFF + self.convergence() + NEWS, is_good);
        if !has_recovered {
            self.blame(Rule::Recovers, format!("not GOOD after all faults:{}", world.account()));
        } else if !world.ends_if_all_leave() {
            self.blame(Rule::Leaves, format!("a daemon does not end:{}", world.account()));
        }
    }

    fn ends_if_all_leave(&mut self) -> bool {
        for host in 0..self.setup.servers() {
            self.apply(&Fault::Order { host, group: None, order: Order::Leave });
        }
        self.run_until(self.convergence(), |world| !world.servers().any(Host::has_daemon))
    }

    /// Returns the nodes that could promote a database that is down, and hold a group from which
    /// it is kept apart. That is an exception of `safety.md`.
    pub(super) fn replicas_kept_apart(&self) -> impl Iterator<Item = &Host> {
        let is_kept_apart = |host: &Host| {
            let Some(process) = host.process().filter(|_| host.has_replica()) else { return false };
            let mut groups = process.settings.groups();
            groups.any(|(id, group)| {
                group.promotable().is_some()
                    && process.node.bar(id).is_none()
                    && matches!(process.node.engine().obstacle(id), Some(Obstacle::Apart(_)))
            })
        };
        let is_down = self.setup.data.is_some() && !self.servers().any(Host::is_primary);
        self.servers().filter(move |host| is_down && is_kept_apart(host))
    }

    /// Returns whether the configuration lets every group survive the crash of any server.
    fn has_failover(&self) -> bool {
        let Text { file, loaded } = &**self.latest_file();
        let witnesses = file.witnesses.len() + usize::from(file.has_quorum_disk);
        let is_free = |group: &GroupFile| group.apart.is_empty() && group.remote.is_empty();
        file.servers.len() > 1
            && file.servers.len() + witnesses > 2
            && loaded.settings.nodes.iter().all(|node| node.votes == 1)
            && file.groups.iter().all(is_free)
            && (self.setup.has_fence_agents
                || file.groups.iter().all(|it| it.guard != Guard::Fence))
    }

    /// Says which of `groups` is not served in time after a clone has lost `host`.
    fn lost_with(&self, host: u8, groups: &[u8]) -> Option<String> {
        groups.first()?;
        let mut world = self.clone();
        world.crash(host);
        let lost = |world: &Self| groups.iter().copied().find(|it| !world.is_served(*it));
        world.run_until(self.convergence() + NEWS, |world| lost(world).is_none());
        let group = lost(&world)?;
        Some(format!("group {group} is lost with {host}, against the status:{}", world.account()))
    }

    /// Runs until something is so, for `bound` at most, and returns whether it is.
    pub(super) fn run_until(&mut self, bound: Micros, is_so: impl Fn(&Self) -> bool) -> bool {
        let end = self.now + bound;
        while !is_so(self) && self.now < end {
            self.run_for(self.setup.heartbeat_ms * 4000);
        }
        is_so(self)
    }

    /// Returns how long it takes until no process is paused and no machine stands still.
    pub(super) fn lasting_pause(&self) -> Micros {
        let ends = self.hosts.iter().filter_map(|host| host.held_until(self.now));
        ends.max().map_or(0, |end| end - self.now) + self.convergence_without_failures()
    }

    pub(super) fn daemons(&self) -> impl Iterator<Item = &Daemon> {
        self.latest_file().file.servers.iter().filter_map(|number| self.daemon(*number))
    }

    pub(super) fn blame(&mut self, rule: Rule, what: String) {
        self.convict(Wrong { rule, at: self.now, host: None, group: None, what, beyond: None });
    }
}

const fn is_displacement(problem: &lifesign_node::verdict::Problem) -> bool {
    matches!(problem, lifesign_node::verdict::Problem::Displaced(_))
}

/// Returns whether a service on every node has failed, after which `services.md` gives it a pause.
fn delays_a_restart(daemon: &Daemon) -> bool {
    daemon
        .alerts()
        .iter()
        .any(|(alert, _)| matches!(alert, Alert::Everywhere(_, Trouble::Failed(_))))
}

fn has_fenced_within(daemon: &Daemon, span: Micros) -> bool {
    let mut done = daemon.fencing().attempts().iter().filter(|it| it.is_fenced);
    done.any(|it| daemon.engine().now().since(it.at).as_micros() < span)
}
