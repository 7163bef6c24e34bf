//! What an operator orders.

use lifesign_core::admin::{AdminCommand, Stamp};
use lifesign_core::engine::{CommandRefusal, Obstacle};
use lifesign_core::fence::FenceMethod;
use lifesign_core::group::{GroupId, Reason, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use super::Node;
use crate::effect::News;
use crate::engine::{Call, Driven};
use crate::outlook;
use crate::replica::task::Task;

/// For how long a person's consent to a loss of data holds, beyond the wait for promises.
const FORCE_LIMIT: Duration = Duration::from_millis(60_000);

/// Why an order is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// The server is leaving.
    Leaving,
    /// The group follows this one, which would have to go.
    Follows(GroupId),
    /// The server is on standby as a whole.
    Standby,
    /// What is meant is in maintenance until this moment.
    Maintenance(Instant),
    /// The order is taken, and this keeps the server from the group.
    Obstacle(Obstacle),
    /// The group would go to a replica that has not caught up.
    NotCaughtUp,
    /// The group has no replica here that runs and answers.
    NoReplica,
    /// This server holds the group.
    Held(NodeId),
    /// The replica has no writes that were given up.
    NotOverruled,
    /// The group has another guard than the fencing of servers.
    NotFenced,
    /// The server is this one, or has no agent that switches it off, or has a storage fence.
    NoAgent,
}

impl<E: Driven> Node<E> {
    /// Has this server give a group away, or all groups.
    ///
    /// # Errors
    /// Why nothing is done.
    pub fn order_standby(&mut self, group: Option<GroupId>, now: Instant) -> Result<(), Refusal> {
        self.begin_input(now);
        if self.engine.is_leaving() {
            return Err(Refusal::Leaving);
        }
        if let Some(leader) = group.and_then(|id| self.group(id)?.config.with) {
            return Err(Refusal::Follows(leader));
        }
        self.refuse_in_maintenance(group)?;
        let is_alone = |id| {
            self.engine
                .floor(id)
                .is_some_and(|it| it.is_leading() && it.replicated().successors.is_empty())
        };
        if group.is_some_and(is_alone) {
            return Err(Refusal::NotCaughtUp);
        }
        if self.ids().any(|id| group.is_none_or(|group| group == id) && self.lacks_successor(id)) {
            return Err(Refusal::Obstacle(Obstacle::Unready));
        }
        self.call(Call::Standby(group));
        Ok(())
    }

    /// Has this server take a group, or all groups, whatever has failed here. Returns whether that
    /// has to wait until the server can claim anything.
    ///
    /// # Errors
    /// Why nothing is done, or what stands in the way.
    pub fn order_takeover(
        &mut self,
        group: Option<GroupId>,
        now: Instant,
    ) -> Result<bool, Refusal> {
        self.begin_input(now);
        if self.engine.is_leaving() {
            return Err(Refusal::Leaving);
        } else if group.is_some() && self.engine.is_standby() {
            return Err(Refusal::Standby);
        }
        self.refuse_in_maintenance(group)?;
        if group.is_some_and(|id| !self.may_move(id, self.me())) {
            return Err(Refusal::NotCaughtUp);
        }
        let is_meant = |id: &GroupId| group.is_none_or(|group| group == *id);
        for id in self.ids().filter(is_meant) {
            self.family(id).iter().for_each(|member| self.forgive(member));
            self.clear_damping(id);
        }
        self.call(Call::Takeover(group));
        // That ends the pause after a failure.
        for follower in group.map(|id| self.family(id).without(id)).unwrap_or_default().iter() {
            self.call(Call::Takeover(Some(follower)));
        }
        for id in self.ids().filter(is_meant) {
            let waits = self.is_outranked(id) || (group.is_none() && self.is_too_early(id));
            if let Some(it) = self.groups.get_mut(id.index()) {
                it.is_asked_for = waits || (it.is_asked_for && group.is_some());
            }
        }
        // A single group that is not even claimed now has something of its own in the way.
        let is_idle =
            |id: &GroupId| self.engine.group(*id).is_some_and(|it| it.role() == Role::Idle);
        let unclaimed = group.filter(|id| is_idle(id) && !self.is_outranked(*id));
        match unclaimed.and_then(|id| self.engine.obstacle(id)) {
            Some(obstacle) => Err(Refusal::Obstacle(obstacle)),
            None => Ok(self.groups.iter().any(|group| group.is_asked_for)),
        }
    }

    /// Has the replica of a group replaced by a new copy.
    ///
    /// # Errors
    /// Why nothing is done: [`Refusal::NotCaughtUp`] if no other node is known to serve all writes.
    #[cfg(feature = "__internal")]
    pub fn order_reinit(&mut self, id: GroupId, now: Instant) -> Result<(), Refusal> {
        self.begin_input(now);
        self.replica(id).filter(|it| it.1.has_upkeep).ok_or(Refusal::NoReplica)?;
        self.refuse_in_maintenance(Some(id))?;
        if outlook::holder(&self.engine, id) == Some(self.me()) {
            return Err(Refusal::Held(self.me()));
        }
        let holder = self.holder_report(id).filter(|it| !it.is_ending && !self.is_overruled(id));
        let token = holder.ok_or(Refusal::NotCaughtUp)?.token;
        self.replica_mut(id).into_iter().for_each(|replica| replica.reinit = Some(token));
        Ok(())
    }

    /// Has this server take a group that nobody holds, whatever its replica lacks.
    ///
    /// # Errors
    /// Why nothing is done.
    pub fn order_lossy_takeover(&mut self, id: GroupId, now: Instant) -> Result<bool, Refusal> {
        self.begin_input(now);
        let is_electing = self.group(id).is_some_and(|it| it.lifecycle.awaits_promotion());
        if let Some(holder) = outlook::holder(&self.engine, id).filter(|_| !is_electing) {
            return Err(Refusal::Held(holder));
        }
        let (replica, config) = self.replica(id).ok_or(Refusal::NoReplica)?;
        let is_unmeasured = replica.copy.data(&config).is_none();
        // A follow ends with its holder, and the replica is then asked anew.
        let will_answer = replica.obstacle().is_none()
            && replica.failure.as_ref().is_none_or(|it| it.0 == Task::Follow);
        if is_unmeasured && !will_answer {
            return Err(Refusal::NoReplica);
        }
        let promise = self.engine.config().timing.longest_promise;
        self.set_forced(id, Some(self.now + promise + FORCE_LIMIT));
        match self.order_takeover(Some(id), now) {
            Err(Refusal::Obstacle(_)) if is_unmeasured => Ok(true),
            result => result.inspect_err(|_| self.set_forced(id, None)),
        }
    }

    /// Lets the replica of a group follow although it has writes that were given up.
    ///
    /// # Errors
    /// It has none.
    pub fn order_discard(&mut self, id: GroupId, now: Instant) -> Result<(), Refusal> {
        self.begin_input(now);
        let is_overruled = self.is_overruled(id);
        let replica = self.replica_mut(id).filter(|_| is_overruled).ok_or(Refusal::NotOverruled)?;
        replica.copy.erase_stamp();
        Ok(())
    }

    fn set_forced(&mut self, id: GroupId, until: Option<Instant>) {
        self.replica_mut(id).into_iter().for_each(|replica| replica.forced = until);
        self.assess(id);
    }

    /// Passes on an order for the whole cluster.
    ///
    /// # Errors
    /// Why it is not passed on.
    pub fn order_cluster(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.begin_input(now);
        self.turn.has_events = true;
        self.engine.handle_command(command, self.now)
    }

    /// Requests that `server` is fenced once this one holds a group, and returns whether that has
    /// happened within the last `waited`. If not, the request counts for
    /// [`REQUEST_LIFE`](crate::fencing::REQUEST_LIFE).
    ///
    /// # Errors
    /// Why it never will be.
    pub fn order_fence(
        &mut self,
        (id, server): (GroupId, NodeId),
        waited: Duration,
        now: Instant,
    ) -> Result<bool, Refusal> {
        self.begin_input(now);
        // A server would unfence itself with a mount that no group knows of.
        let has_agent = self.config.fences.get(server.index()).is_some_and(|it| {
            it.storage.is_empty() && it.devices.iter().any(|it| it.manner != FenceMethod::Line)
        });
        if !self.has_fence_guard(id) {
            return Err(Refusal::NotFenced);
        } else if !has_agent || server == self.me() {
            return Err(Refusal::NoAgent);
        }
        let last = self.fencing.attempts().iter().find(|it| it.server == server && it.is_fenced);
        let is_done = last.is_some_and(|it| self.now.since(it.at) < waited);
        if !is_done {
            self.fencing.handle_request((id, server), (&self.engine, &self.config));
        }
        Ok(is_done)
    }

    /// Takes a person's word that the start of `server` is off whose fencing is
    /// [awaited](crate::fencing::Fencing::awaited).
    pub fn confirm_fenced(&mut self, server: NodeId, now: Instant) {
        self.begin_input(now);
        let fenced = self.fencing.confirm(server, &self.engine, &mut self.out);
        self.tell_fenced(fenced);
    }

    /// Does the same at a time of day, in seconds since 1970. The other node of a pair may have
    /// served since this one last heard it, under tokens that nobody can tell.
    #[cfg(feature = "__internal")]
    pub fn confirm_fenced_at(&mut self, server: NodeId, time_of_day: u64, now: Instant) {
        self.begin_input(now);
        let fenced = self.fencing.confirm(server, &self.engine, &mut self.out);
        if fenced.is_some_and(|start| self.fencing.pair.is_unmet(start)) {
            self.raise_tokens(time_of_day, now);
        }
        self.tell_fenced(fenced);
    }

    /// Has tokens go on from the time of day, in seconds since 1970, because no voter is left that
    /// knows the last ones.
    #[cfg(feature = "__internal")]
    pub fn raise_tokens(&mut self, time_of_day: u64, now: Instant) {
        /// The beginning of 2025.
        const ORIGIN: u64 = 1_735_689_600;
        const PER_SECOND: u64 = 2;
        /// A clock that is far ahead must not use up the tokens.
        const MOST: u32 = 4_000_000_000;
        self.begin_input(now);
        let least = u32::try_from(time_of_day.saturating_sub(ORIGIN).saturating_mul(PER_SECOND));
        if let Some(least) = least.ok().filter(|least| *least <= MOST) {
            self.call(Call::RaiseTokens(lifesign_core::group::Token(least)));
        }
    }

    pub(super) fn leave(&mut self) {
        if !self.engine.is_leaving() {
            self.out.tell(News::Leaving(self.reload.restart));
        }
        self.call(Call::Leave);
    }

    /// Carries out what was too early of a takeover, unless a standby has come since.
    pub(super) fn resume_takeover(&mut self, id: GroupId) {
        let is_asked_for = self.group(id).is_some_and(|group| group.is_asked_for);
        if !is_asked_for || self.is_too_early(id) || self.is_outranked(id) {
            return;
        }
        self.groups.get_mut(id.index()).into_iter().for_each(|group| group.is_asked_for = false);
        if self.engine.group(id).is_some_and(|state| !state.is_standby()) {
            self.call(Call::Takeover(Some(id)));
        }
    }

    /// Returns whether a group is in maintenance, and has started on a holder.
    pub(super) fn is_pinned(&self, id: GroupId) -> bool {
        let has_started = |holder| !self.rehearsing.is_on || self.has_started(id, holder);
        self.engine.maintenance_end(id).is_some()
            && outlook::holder(&self.engine, id).is_some_and(has_started)
    }

    fn refuse_in_maintenance(&self, group: Option<GroupId>) -> Result<(), Refusal> {
        let mut meant = self.ids().filter(|id| group.is_none_or(|group| group == *id));
        let end = meant.find_map(|id| self.engine.maintenance_end(id));
        end.map_or(Ok(()), |until| Err(Refusal::Maintenance(until)))
    }

    /// Returns whether this server cannot claim a group yet because it has just started.
    fn is_too_early(&self, id: GroupId) -> bool {
        match self.engine.obstacle(id) {
            // With a disk that fails, the takeover would come when nobody expects it any more.
            Some(Obstacle::Unreserved(_)) => self.saving.tokens_error().is_none(),
            obstacle => matches!(obstacle, Some(Obstacle::Settling(_))),
        }
    }

    /// Returns whether this server has just withdrawn its claim for that of another one. That one
    /// may hold the group already, and say so only with its next heartbeat.
    fn is_outranked(&self, id: GroupId) -> bool {
        let recent = self.engine.config().timing.heartbeat.times(2);
        let withdrawn = self.engine.group(id).map(|state| state.reason());
        matches!(withdrawn, Some((Reason::BetterClaim(_), at)) if self.now.since(at) < recent)
            && matches!(self.engine.obstacle(id), Some(Obstacle::ClaimedBy(_)))
    }
}
