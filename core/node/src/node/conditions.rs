//! The conditions of this node, their summary, and the table of all nodes.

use alloc::vec::Vec;

use lifesign_core::group::{GroupId, GroupSet, Role};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Duration;

use super::{Group, Node};
use crate::engine::Driven;
use crate::lifecycle::Progress;
use crate::outlook;
use crate::rehearsal::clients::{Answers, Reach, Sight};
use crate::rehearsal::condition::{Cause, Condition, Impact, Kind, State, Table};
use crate::rehearsal::evidence::{Known, Summary};
use crate::rehearsal::schedule::{Lane, Outcome};
use crate::service::Service;

/// After how long a group that starts or stops counts as down.
const LONGEST_CHANGE: Duration = Duration::from_millis(2000);

impl<E: Driven> Node<E> {
    /// Returns the conditions of all living nodes.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn conditions(&self) -> Table {
        self.table()
    }

    /// Returns whether an alert that is missing since the start is good news: all is proved well,
    /// or this node has had its time and has a result of each of its tests.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn has_settled_alerts(&self) -> bool {
        /// How long after a start an alert may take to be raised again.
        const SETTLING: Duration = Duration::from_millis(60_000);
        let (all, is_late) = (self.table().conditions, self.now.since(self.started) >= SETTLING);
        let mut findings = all.iter().filter(|it| it.0.state.is_finding());
        !all.is_empty()
            && findings.all(|(it, of)| is_late && (*of != self.me() || it.cause != Cause::Untested))
    }

    pub(super) fn table(&self) -> Table {
        let mut table = Table::default();
        if !self.rehearsing.is_on {
            return table;
        }
        for node in self.engine.config().quorum.nodes().iter() {
            let Some((told, own)) = self.conditions_of(node) else { continue };
            if let Some(summary) =
                told.or_else(|| (node == self.me()).then(|| self.summarise(&own)))
            {
                let is_held = |id: &GroupId| outlook::holder(&self.engine, *id) == Some(node);
                summary.unserved.iter().filter(is_held).for_each(|id| table.unserved.insert(id));
                summary.unconfirmed.iter().filter(is_held).for_each(|id| table.changing.insert(id));
                if summary.round < self.rehearsing.round || !summary.is_done {
                    table.rehearsing.insert(node);
                }
            }
            table.conditions.extend(own.into_iter().map(|condition| (condition, node)));
        }
        let is_changing = |id: &GroupId| {
            outlook::holder(&self.engine, *id).is_some_and(|it| !self.has_started(*id, it))
        };
        self.ids().filter(is_changing).for_each(|id| table.changing.insert(id));
        table.conditions.sort_unstable();
        table
    }

    /// Returns the conditions of a living node, the worst first, with the summary of another one.
    pub(super) fn conditions_of(&self, node: NodeId) -> Option<(Option<Summary>, Vec<Condition>)> {
        if node == self.me() {
            return Some((None, self.own_conditions()));
        }
        let evidence = |state, cause| Condition::new(Kind::Evidence, None).with(state, cause);
        Some(match self.rehearsing.evidence.of(node, &self.engine)? {
            Known::Fresh(summary, told) => {
                let mut all: Vec<Condition> = told.iter().flatten().cloned().collect();
                let omitted = summary.findings.saturating_sub(findings(&all));
                all.extend((omitted > 0).then(|| evidence(State::Fails, Cause::Omitted(omitted))));
                (Some(*summary), all)
            }
            Known::Foreign => (None, [evidence(State::Unknown, Cause::OtherConfiguration)].into()),
            Known::Silent => (None, [evidence(State::Unknown, Cause::Silent)].into()),
            Known::EarlierRelease => {
                (None, [evidence(State::Unverified, Cause::EarlierRelease)].into())
            }
        })
    }

    /// Returns the conditions of this node, the worst first.
    pub(super) fn own_conditions(&self) -> Vec<Condition> {
        let mut all = self.rehearsing.of_host.clone();
        self.add_membership(&mut all);
        self.add_keys(&mut all);
        let forwarded = self.elsewhere(|it| it.forwarded);
        let validated = self.elsewhere(|it| it.validated);
        let entries = self.rehearsing.schedule.entries.iter();
        all.extend(entries.filter(|it| it.test.lane() != Lane::Network).filter_map(|entry| {
            let Condition { kind, group, .. } = entry.test.condition;
            let elsewhere = match kind {
                Kind::Forwarding => forwarded,
                Kind::Agent => validated,
                _ => GroupSet::EMPTY,
            };
            entry.condition(group.is_some_and(|it| elsewhere.contains(it)), self.now)
        }));
        for (id, group) in self.groups().filter(|it| it.1.is_ours || it.1.lifecycle.is_up()) {
            all.extend(self.of_group(id, group));
            all.extend(self.of_missing_services(id));
            all.extend(group.strays.condition(id));
            all.extend(self.of_stray_elsewhere(id));
            all.extend(self.of_clients(id, group));
            all.extend(self.of_router(id, group));
        }
        all.sort_unstable();
        all
    }

    fn add_membership(&self, all: &mut Vec<Condition>) {
        let engine = &self.engine;
        let states = [
            (engine.is_leaving(), Cause::Leaving),
            (self.is_booting(), Cause::Booting),
            (engine.is_standby(), Cause::Standby),
        ];
        let state = states.into_iter().find(|it| it.0).map(|it| it.1);
        all.push(Condition::new(Kind::Node, None).unless(state));
        // It still takes such a group if it is the last, so this is only shown.
        let shown = |id| Condition::new(Kind::Node, Some(id)).with(State::Holds, Cause::Standby);
        all.extend(self.standby().1.iter().map(shown));
        let differs = !engine.settings_in_force().1 || !engine.with_other_bindings().is_empty();
        let differs = differs.then_some(Cause::OtherConfiguration);
        let unlike = self.of_other_services();
        let blank = Condition::new(Kind::Configuration, None);
        all.push(unlike.filter(|_| differs.is_none()).unwrap_or_else(|| blank.unless(differs)));
        let quorum = || Condition::new(Kind::Quorum, None);
        let alive = engine.member().peers.alive().with(self.me());
        let unheard = engine.config().quorum.members().difference(alive);
        all.extend(unheard.iter().map(|it| quorum().about(it).with(State::Fails, Cause::Unheard)));
        all.extend(unheard.is_empty().then(quorum));
    }

    fn add_keys(&self, all: &mut Vec<Condition>) {
        let (own, keyring, before) = (&self.rehearsing, self.engine.member().keyring(), all.len());
        for member in self.engine.config().quorum.members().without(self.me()).iter() {
            let signer = own.signers.get(member.index()).copied().flatten();
            let (state, cause) = match (signer, own.evidence.of(member, &self.engine)) {
                (Some(it), _) if it != keyring.signer() => {
                    (State::Fails, Cause::OtherSigner(it.0, keyring.signer().0))
                }
                (_, Some(Known::Fresh(it, _))) if it.keys != own.keys => {
                    (State::Fails, Cause::OtherKeys)
                }
                (Some(_), _) if member.is_witness() && keyring.ids().count() > 1 => {
                    (State::Unverified, Cause::UntoldKeys)
                }
                _ => continue,
            };
            all.push(Condition::new(Kind::Keys, None).about(member).with(state, cause));
        }
        all.extend((all.len() == before).then(|| Condition::new(Kind::Keys, None)));
    }

    fn of_group(&self, id: GroupId, group: &Group) -> Option<Condition> {
        let (blank, role) = (Condition::new(Kind::Group, Some(id)), self.engine.group(id)?.role());
        let is_unready = group.checks.has_failed();
        if !role.is_up() {
            let holder = outlook::holder(&self.engine, id);
            return Some(match holder.filter(|it| !self.has_started(id, *it)) {
                _ if self.engine.is_disabled(id) => return None,
                _ if is_unready => blank.with(State::Fails, Cause::Unready),
                _ if !group.is_able => blank.with(State::Fails, Cause::Unable),
                _ if self.pauses(id) => blank.with(State::Fails, Cause::Unable),
                Some(holder) => blank.about(holder).with(State::Unknown, Cause::Unconfirmed),
                None if !group.checks.is_ready() => blank.with(State::Unknown, Cause::Untested),
                None if group.rehearsal.has_failed_start => {
                    blank.with(State::Unverified, Cause::FailedStart)
                }
                None => blank,
            });
        }
        let cause = match (role, group.lifecycle.progress()) {
            (Role::Stuck(_), _) => Cause::Stuck,
            (Role::Stopping(_), _) => Cause::Stopping,
            (_, Progress::Up) if !group.is_equipped || group.retry.is_some() => Cause::Incomplete,
            (_, Progress::Up) if is_unready => Cause::Unready,
            (_, Progress::Up) if group.services.iter().any(Service::is_dead) => Cause::Dead,
            (_, Progress::Up) => {
                let unconfirmed = group.unconfirmed().map(|said| Cause::NotYetRunning(said.into()));
                let untested = (!group.checks.is_ready()).then_some(Cause::Untested);
                return Some(match unconfirmed.or(untested) {
                    Some(cause) => blank.with(State::Unknown, cause),
                    None => blank,
                });
            }
            _ => Cause::Starting,
        };
        let is_brief = matches!(cause, Cause::Starting | Cause::Stopping)
            && group.rehearsal.changing_since.is_none_or(|it| self.now.since(it) < LONGEST_CHANGE);
        let is_meant = is_brief || self.engine.is_disabled(id);
        let impact = if is_meant { Impact::Verdict } else { Impact::Service };
        Some(Condition { impact, ..blank.with(State::Fails, cause) })
    }

    /// Returns whether this node would wait longer to claim a group than it does after any move. It
    /// does after a failure, even one that raises no alert because it happened in maintenance.
    fn pauses(&self, id: GroupId) -> bool {
        let after_move = self.engine.config().timing.dead.times(2);
        self.engine.group(id).is_some_and(|it| it.pause_end().since(self.now) > after_move)
    }

    /// Returns what the answers for a group prove, if they are fresh and about its present holder.
    fn sight(&self, id: GroupId) -> Option<&Sight> {
        let (question, mut entries) = (self.question(id)?, self.rehearsing.schedule.entries.iter());
        entries.find(|it| it.test.lane() == Lane::Network && !it.is_overdue(self.now))?;
        let sight = self.group(id)?.rehearsal.sight.as_ref();
        sight.filter(|it| {
            (it.question.holder, it.question.token) == (question.holder, question.token)
        })
    }

    fn of_clients(&self, id: GroupId, group: &Group) -> Option<Condition> {
        let blank = Condition { impact: Impact::Start, ..Condition::new(Kind::Clients, Some(id)) };
        let question = self.question(id);
        // One standby that reaches the holder refutes all that do not.
        let is_accused = |set| {
            question.is_some_and(|it| it.holder == self.me())
                && self.elsewhere(set).difference(self.elsewhere(|it| it.reached)).contains(id)
        };
        // A bad port stays bad when the holder changes.
        let last = group.rehearsal.sight.as_ref().filter(|_| group.config.has_addresses);
        if let Some(own) = last.filter(|it| it.reach == Reach::OwnPort) {
            let impact =
                if is_accused(|it| it.suspected) { Impact::Service } else { Impact::Start };
            return Some(Condition { impact, ..own.condition.clone() });
        } else if is_accused(|it| it.filtered) {
            let filtered = blank.with(State::Fails, Cause::Filtered);
            return Some(Condition { impact: Impact::Service, ..filtered });
        } else if group.rehearsal.filtered.is_some() && !group.lifecycle.is_up() {
            return Some(blank.with(State::Fails, Cause::WasFiltered));
        } else if group.rehearsal.filtered.is_some()
            && !self.elsewhere(|it| it.reached).contains(id)
        {
            let unrefuted = blank.with(State::Fails, Cause::WasFiltered);
            return Some(Condition { impact: Impact::Service, ..unrefuted });
        }
        question?;
        let fresh = self.sight(id).map(|sight| sight.condition.clone());
        fresh.or_else(|| Some(blank.with(State::Unknown, Cause::Untested)))
    }

    fn of_router(&self, id: GroupId, group: &Group) -> Option<Condition> {
        let (answers, history) = (&group.rehearsal.answers, &self.rehearsing.history.routed);
        // Of several interfaces, one usually has the router.
        let is_routed = self.elsewhere(|it| it.routed).contains(id);
        let is_needed = is_routed && answers.iter().all(|it| !history.contains(&it.ip));
        let is_unreached = group.lifecycle.is_up() && !self.elsewhere(|it| it.reached).contains(id);
        let all = answers.iter().filter_map(|own @ Answers { ip, router: outcome, .. }| {
            let impact = match outcome {
                _ if !history.contains(ip) => Impact::Verdict,
                Outcome::Absent(_) => Impact::Service,
                // A silent router alone may be restarting, and then no node is better.
                Outcome::Suspect(_) if is_unreached && own.is_isolated() => Impact::Service,
                Outcome::Suspect(_) if is_routed => Impact::Start,
                _ => Impact::Verdict,
            };
            let blank = Condition { impact, ..Condition::new(Kind::Router, Some(id)) };
            outcome.judge(blank, is_needed || history.contains(ip))
        });
        // A failure stands when the holder changes.
        let stands = |it: &Condition| it.state == State::Fails && group.config.has_addresses;
        all.min().filter(|it| stands(it) || self.sight(id).is_some())
    }

    /// Returns the groups for which this node would need a fence device that fails.
    fn unfenced(&self, conditions: &[Condition]) -> GroupSet {
        let engine = &self.engine;
        let fences =
            conditions.iter().filter(|it| (it.kind, it.state) == (Kind::Fence, State::Fails));
        let unfenceable: NodeSet = fences.filter_map(|it| it.member).collect();
        // Any node that is silent has to be fenced, so the last holder still counts.
        let threats = |id| match outlook::holder(engine, id) {
            Some(holder) => unfenceable.intersection(NodeSet::EMPTY.with(holder)),
            None => unfenceable.difference(engine.member().peers.alive()),
        };
        self.ids().filter(|id| self.has_fence_guard(*id) && !threats(*id).is_empty()).collect()
    }

    /// Returns what other nodes decide by.
    pub(super) fn summarise(&self, conditions: &[Condition]) -> Summary {
        let (own, engine) = (&self.rehearsing, &self.engine);
        let having = |is_meant: &dyn Fn(&Condition) -> bool| -> GroupSet {
            conditions.iter().filter(|it| is_meant(it)).filter_map(|it| it.group).collect()
        };
        let groups = |is_meant: &dyn Fn(GroupId, &Group) -> bool| -> GroupSet {
            self.groups().filter(|(id, group)| is_meant(*id, group)).map(|it| it.0).collect()
        };
        let holding = |kind| {
            having(&|it| it.kind == kind)
                .difference(having(&|it| it.kind == kind && it.state != State::Holds))
        };
        let held = groups(&|id, _| engine.group(id).is_some_and(|it| it.role().is_up()));
        let seen = |reach| {
            groups(&|id, _| {
                !held.contains(id) && self.sight(id).is_some_and(|it| it.reach == reach)
            })
        };
        let unserved = having(&|it| (it.state, it.impact) == (State::Fails, Impact::Service));
        let is_needed = |it: &Condition| it.impact != Impact::Verdict;
        let open = having(&|it| it.state.is_finding() && (is_needed(it) || it.kind == Kind::Group));
        let lost = groups(&|_, it| engine.is_leaving() || !it.is_able).union(unserved);
        let proved = groups(&|_, it| it.is_ours).difference(open);
        Summary {
            digest: engine.config().digest.to_le_bytes(),
            keys: own.keys,
            services: self.service_names(),
            findings: findings(conditions).max((!self.alerts().is_empty()).into()),
            voters: outlook::voting(engine),
            informed: own.evidence.informed(engine),
            started: groups(&|_, it| it.lifecycle.progress() == Progress::Up),
            unconfirmed: groups(&|_, it| it.unconfirmed().is_some()),
            unserved: unserved.intersection(held),
            abandoned: lost.intersection(held),
            unfit: having(&|it| {
                it.state == State::Fails && is_needed(it) && it.kind != Kind::Group
            }),
            unfenced: self.unfenced(conditions),
            proved,
            withheld: groups(&|id, _| self.is_withheld(id, proved, conditions)),
            unready: groups(&|_, it| it.checks.has_failed()),
            unswept: groups(&|_, it| it.strays.is_unswept()),
            reached: seen(Reach::Reached),
            suspected: seen(Reach::Suspect),
            filtered: seen(Reach::Filtered),
            routed: holding(Kind::Router),
            forwarded: holding(Kind::Forwarding),
            validated: holding(Kind::Agent),
            round: own.round,
            is_done: own.schedule.is_done(self.now)
                && self
                    .groups
                    .iter()
                    .flat_map(|it| &it.services)
                    .all(|it| !it.awaits_early_answer()),
            wants_table: own.wants_table_until.is_some_and(|until| self.now < until),
        }
    }
}

fn findings(conditions: &[Condition]) -> u16 {
    conditions.iter().filter(|it| it.state.is_finding()).count().try_into().unwrap_or(u16::MAX)
}
