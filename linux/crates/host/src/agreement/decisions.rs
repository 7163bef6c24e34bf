//! What becomes of a file that a node has read, of a text from another node, and of a recovery.

use lifesign_core::change::Version;
use lifesign_core::engine::{Candidate, ChangeObstacle, Engine};
use lifesign_core::frame::Progress;
use lifesign_core::group::{GroupId, MAX_GROUPS};
use lifesign_core::node::{MAX_LINKS, NodeSet};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::Node;
use lifesign_node::advice::Advice;
use lifesign_node::apply::Refusal;
use lifesign_node::engine::Driven;
use lifesign_node::input::Input;
use lifesign_node::lifecycle::Lifecycle;
use lifesign_node::reload::Proposal;

use super::former_everywhere::{self, Obstacle};
use super::stop_time::WithStopTime;
use super::{Agreement, Known, Loaded, Markings, Unfit, names};
use crate::config::Config;
use crate::config::change::{Change, Circumstances, Needs, Waiting, moves, needs_stop, restart};
use crate::process::everywhere::Everywhere;
use crate::state::active_config::Text;
use crate::state::promises::LongestPromise;

/// What a decision changes besides the [`Agreement`].
pub struct Running<'a, E: Driven> {
    pub node: &'a mut Node<E>,
    pub promises: &'a mut LongestPromise,
    pub now: Instant,
}

/// Why a node has no configuration with which it could recover.
#[derive(Debug, PartialEq, Eq)]
pub enum Unrecoverable {
    Unfit(Unfit),
    /// Its file does not list it, or is that of another cluster.
    NotListed,
}

impl Agreement {
    /// Returns a file with numbers that follow those of the active configuration.
    pub fn numbered(&self, file: &Loaded) -> Result<Known, Unfit> {
        self.in_force.followed_by(file, self.me())
    }

    /// Returns why the cluster, as it is now, cannot take a file that is applied.
    pub fn judge(&self, file: &Known, node: &Node<impl Driven>) -> Result<(), Refusal> {
        let stop = needs_stop(&self.in_force.numbered.settings, &file.agreed);
        if let Some(what) = stop.filter(|_| file.digest() != self.in_force.digest()) {
            let why = format!("{what} can change only while lifesign is stopped on all nodes");
            return Err(Refusal::Said(why));
        }
        if let Some(name) = self.outlasting(file, node) {
            return Err(Refusal::Said(format!(
                "a service of {name} still runs as it was started: change only the service \
                 first, run `lifesign restart {name}`, and then change its stop_timeout or the guard"
            )));
        }
        let early = self.too_early_for(file, node);
        if let Some(why) = early.and_then(|early| early.remedy(&self.in_force.numbered.settings)) {
            return Err(Refusal::Said(why));
        }
        let candidate = file.candidate(self.me, self.overshoot).map_err(Refusal::Said)?;
        let obstacle = node.obstacle_to(self.in_force.compare(file), &candidate);
        let obstacle =
            obstacle.or_else(|| self.lack_of_renamed(&file.agreed, &candidate, node.engine()));
        obstacle.map_or(Ok(()), |obstacle| Err(Refusal::Cluster(obstacle)))
    }

    /// A new node stays silent while a living one has its address.
    fn lack_of_renamed(
        &self,
        next: &Config,
        candidate: &Candidate<MAX_GROUPS, MAX_LINKS>,
        engine: &Engine,
    ) -> Option<ChangeObstacle> {
        let (alive, active) = (engine.member().peers.alive().with(self.me), &self.in_force.agreed);
        let renamed = active.renamed_in(next).filter(|(old, _)| alive.contains(*old));
        let renamed: NodeSet = renamed.map(|(_, new)| new).collect();
        let new = next.quorum.members().difference(active.quorum.members());
        let has_quorum = next.quorum.is_met_by(alive.union(new).difference(renamed));
        (!renamed.is_empty() && !has_quorum)
            .then_some(ChangeObstacle::NoNextQuorum(renamed))
            .or_else(|| engine.fence_of_new_nodes(candidate, renamed))
    }

    /// Returns what an operator should do.
    pub fn advice(&self, node: &Node<impl Driven>) -> Vec<Advice> {
        node.advice(self.is_listed(node))
    }

    /// Returns whether the configuration has this node.
    pub fn is_listed(&self, node: &Node<impl Driven>) -> bool {
        // Nobody tells a removed node that the change is over, and the others need not wait until
        // it has accepted the change.
        let member = node.engine().member();
        let last = member.change.latest().filter(|_| member.peers.alive().is_empty());
        let next = last.and_then(|last| self.read.as_ref().filter(|it| it.digest() == last.digest));
        next.unwrap_or(&self.in_force).file.settings.node(&self.name).is_some()
    }

    /// Returns the configuration of a text with its numbers, if it has the digest that it claims.
    pub fn received(&self, text: &Text, loaded: &Loaded) -> Option<Known> {
        let known = Known::new(loaded, text.numbers.clone(), self.me());
        (known.digest() == text.digest).then_some(known)
    }

    /// Has this node's file get a mark once another node proposes it so, or has it active. Returns
    /// whether the file is to be taken up again.
    pub fn mark_like_others(&mut self, engine: &Engine) -> bool {
        // A node that has missed a change marks its file by a configuration that is over.
        let (member, epoch) = (engine.member(), engine.member().change.version().epoch);
        let told = member.peers.all_settings().map(|(_, told)| told);
        // It tells the new epoch before it has the text, and is outside meanwhile.
        let current =
            told.filter(|told| told.epoch >= epoch && !told.progress.has(Progress::OUTSIDE));
        let wishes = current.filter_map(|told| told.next);
        let mut digests = wishes.map(|next| next.digest).chain(engine.missing_settings());
        let Some(wished) = digests.find(|digest| self.markings.possible.contains(digest)) else {
            return false;
        };
        self.markings = Markings { chosen: Some(wished), possible: Vec::new() };
        true
    }

    /// Takes this node's own part of its file, proposes the rest, and returns what waits. A removed
    /// group is forgotten once it is down, even if the whole file has to wait.
    pub fn take_up_own(
        &mut self,
        file: Result<Known, Waiting>,
        everywhere: &mut Everywhere,
        mut to: Running<'_, impl Driven>,
    ) -> Vec<Waiting> {
        let up = to.node.groups_that(Lifecycle::is_up);
        let has_removed_groups = self.in_force.forget_removed_groups(up);
        let is_withheld = file.as_ref().is_ok_and(|file| self.outlasting(file, to.node).is_some());
        let merged = file.map(|file| self.merge_own(file, to.node));
        self.obstacle =
            merged.as_ref().ok().and_then(|(file, _)| self.step_towards(file, everywhere, &mut to));
        let is_early = self.obstacle.is_some_and(Obstacle::holds_offer);
        let mut waiting = merged.iter().flat_map(|(_, waiting)| waiting);
        let waits = has_removed_groups || waiting.any(|it| it.needs == Needs::GroupStart);
        to.node.set_waits_for_consent(self.obstacle.is_some());
        to.node.handle(Input::WaitsForGroup(waits), to.now);
        let mut waiting = match merged {
            Ok((file, waiting)) if is_withheld => {
                // No daemon can take it up while the group runs, so an earlier proposal ends too.
                let mut withheld = self.in_force.compare(&file);
                withheld.needs_stop = true;
                to.node.propose(withheld);
                waiting.into_iter().filter(|waiting| waiting.needs < Needs::Agreement).collect()
            }
            Ok((file, waiting)) if is_early => {
                // It is offered when the file is taken up again, once that is over.
                to.node.propose(self.in_force.compare(&file));
                let is_outdated = self.obstacle == Some(Obstacle::Outdated);
                let needs = if is_outdated { Needs::Outdated } else { Needs::Agreement };
                let settle = |part: Waiting| Waiting { needs: part.needs.min(needs), ..part };
                waiting.into_iter().map(settle).collect()
            }
            Ok((file, waiting)) => self.propose(file, waiting, to),
            Err(whole_file) => vec![whole_file],
        };
        if self.obstacle == Some(Obstacle::Withdrawn) {
            let what = "services with `everywhere`".to_owned();
            waiting.push(Waiting { what, needs: Needs::Agreement });
        }
        waiting
    }

    /// Activates this node's own part of its file. Returns the file to propose, and what waits.
    fn merge_own(&mut self, mut file: Known, node: &Node<impl Driven>) -> (Known, Vec<Waiting>) {
        let mut marked = file.markings(self.me());
        let chosen = self.markings.chosen;
        if let Some(place) = marked.iter().position(|marked| Some(marked.digest()) == chosen) {
            file = marked.drain(..=place).next_back().unwrap_or(file);
        } else {
            self.markings.chosen = None;
        }
        self.markings.possible = marked.iter().map(Known::digest).collect();
        let (own, moved) = moves::without_moves(&file.agreed, &self.in_force.agreed);
        let Change { mut settings, mut waiting } = self.change(&own, node, Change::new);
        former_everywhere::keep(&mut settings, &self.in_force.agreed, &file.agreed);
        let needed = self.with_stop_time(&own, node);
        for (key, groups) in [("stop_timeout", &needed.longer), ("guard", &needed.uncovered)] {
            let groups = groups.iter().filter_map(|id| own.groups.get(id.index()));
            let what = groups.map(|group| format!("group {}: {key}", group.name));
            waiting.extend(what.map(|what| Waiting { what, needs: Needs::GroupStart }));
        }
        self.in_force.numbered.settings = settings;
        waiting.extend(moved.into_iter().map(|what| Waiting { what, needs: Needs::RestartOfEach }));
        if file.digest() == self.in_force.digest() {
            self.forget_texts_before(&file.agreed, node);
            (self.in_force.agreed, self.in_force.file) = (file.agreed.clone(), file.file.clone());
        }
        (file, waiting)
    }

    /// Returns the name of a group whose services here would outlast the promise of a changed file.
    pub(super) fn outlasting(&self, file: &Known, node: &Node<impl Driven>) -> Option<String> {
        let needed = self.with_stop_time(&file.agreed, node);
        let group = needed.outlasting(self.in_force.compare(file).terms.restarted);
        group.filter(|_| file.digest() != self.in_force.digest()).map(str::to_owned)
    }

    fn with_stop_time(&self, wanted: &Config, node: &Node<impl Driven>) -> WithStopTime {
        WithStopTime::new(wanted, &self.in_force.numbered.settings, node)
    }

    /// Compares a configuration with the active one on this node, by `compare`.
    fn change(
        &self,
        with: &Config,
        node: &Node<impl Driven>,
        compare: impl Fn(&Config, &Config, &Circumstances<'_>) -> Change,
    ) -> Change {
        let groups = node.engine().config().groups.iter();
        let authorities: Vec<Duration> = groups.map(|group| group.authority).collect();
        let active = &self.in_force.numbered.settings;
        let is_exchanged = |id: GroupId| {
            let (old, new) = (active.groups.get(id.index())?, with.groups.get(id.index())?);
            let kept = node.kept_services(id).filter(|_| old.name == new.name)?;
            Some(restart::is_exchangeable(kept, (&old.services, &new.services)))
        };
        let up = node.groups_that(Lifecycle::is_up).iter();
        let here = Circumstances {
            me: self.me,
            up: up.filter(|id| is_exchanged(*id) != Some(true)).collect(),
            overshoot: self.overshoot,
            authorities: &authorities,
        };
        compare(active, &self.with_stop_time(with, node).settings, &here)
    }

    /// Has the nodes agree on a file that this one has read, if it differs from the active
    /// configuration. Returns for what the rest of it is `waiting`.
    fn propose(
        &mut self,
        file: Known,
        waiting: Vec<Waiting>,
        to: Running<'_, impl Driven>,
    ) -> Vec<Waiting> {
        let proposal = to.node.propose(self.in_force.compare(&file));
        let Proposal::Offer { epoch, is_outdated, is_other } = proposal else { return waiting };
        if let Err(what) = self.offer(file, Some(epoch), to) {
            return vec![Waiting { what, needs: Needs::ClusterStop }];
        }
        let needs = if is_outdated { Needs::Outdated } else { Needs::Agreement };
        let settle = |it: Waiting| Waiting { needs: it.needs.min(needs), ..it };
        let rest = waiting.into_iter().filter(|it| is_other || it.needs < Needs::Agreement);
        rest.map(settle).collect()
    }

    /// Offers a configuration from another node, unless the cluster has left it behind while it was
    /// loaded.
    pub fn offer_received(
        &mut self,
        known: Known,
        to: Running<'_, impl Driven>,
    ) -> Result<bool, String> {
        if to.node.engine().missing_settings() != Some(known.digest()) {
            return Ok(false);
        }
        self.offer(known, None, to)
    }

    /// Gives the node a configuration that it has read first in an `epoch`, or got from another
    /// node. Returns whether it has taken it. If that gives the members other numbers than this
    /// process does, the node starts again instead.
    pub fn offer(
        &mut self,
        known: Known,
        epoch: Option<u32>,
        to: Running<'_, impl Driven>,
    ) -> Result<bool, String> {
        let numbers = &known.numbered.numbers;
        if !self.in_force.numbered.numbers.fit(numbers) || !numbers.leave_to(self.me()) {
            self.read = Some(known);
            to.node.renumber(to.now);
            return Ok(false);
        }
        let candidate = known.candidate(self.me, self.overshoot)?;
        to.promises.raise(known.numbered.settings.timing.longest_promise)?;
        let file = self.in_force.compare(&known);
        let before = self.read.replace(known);
        let names = names(&self.running(None), self.me);
        let result = to.node.offer(file, (names, candidate), epoch, to.now);
        match result {
            Ok(true) => before.iter().for_each(|before| self.keep(before)),
            Ok(false) => self.read = before,
            Err(_) => self.read = None,
        }
        result.map_err(|_| {
            "the old and the new configuration together have more members or groups than a cluster \
             can have"
                .to_owned()
        })
    }

    /// Activates the configuration on which the nodes have agreed. Returns whether it was known.
    pub fn activate(&mut self, version: Version, node: &Node<impl Driven>) -> bool {
        let Some(known) = self.read.take_if(|read| read.digest() == version.digest) else {
            return false;
        };
        let Change { settings, .. } = self.change(&known.numbered.settings, node, Change::agreed);
        (self.in_force, self.spare, self.markings) = (known, Vec::new(), Markings::default());
        self.consents.clear();
        self.in_force.numbered.settings = settings;
        true
    }

    /// Returns the active configuration without the members that are `gone`. A node that lacks its
    /// text, or is not in it, takes its own `file` instead.
    pub fn recovered(
        &self,
        gone: &[String],
        has_text: bool,
        file: &Loaded,
    ) -> Result<Known, Unrecoverable> {
        if has_text && self.in_force.file.settings.node(&self.name).is_some() {
            return Ok(self.in_force.marked(gone, self.me()));
        }
        let known = self.numbered(file).map_err(Unrecoverable::Unfit)?;
        if file.settings.node(&self.name).is_none() || self.in_force.compare(&known).is_renamed {
            return Err(Unrecoverable::NotListed);
        }
        Ok(known.marked(gone, self.me()))
    }
}
