//! What has failed here lately, and what follows from it.
//!
//! A service that its monitor finds dead is restarted in place, so often within a span of time.
//! After that its group fails here, as it does when one of its services cannot be started: it goes
//! elsewhere. Where it has failed as often as is allowed, the node is penalised: it leaves the
//! group alone until the first of these failures is as old as that span.
//!
//! Each node counts for itself, and its share is the moves that the settings allow, divided by the
//! nodes that may hold the group. So a group that is served moves no more often than allowed,
//! though no node is told what another has counted. Addresses that cannot be taken do not count:
//! nothing was started then.
//!
//! A penalised node tries the group all the same if no other node is alive that could take it, once
//! within such a span: a service that may work is better than one that does not run. For the same
//! reason it tries whenever nobody has served the group for a while.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::time::{Duration, Instant};

use crate::service::action::Action;

/// For how long at most a penalty keeps a node from a group that nobody serves.
const LONGEST_BACK_OFF: Duration = Duration::from_millis(30_000);
/// The same after the end of a primary, which is never restarted in place.
const PRIMARY_BACK_OFF: Duration = Duration::from_millis(2000);

/// The service and the command that have failed, unless it was a route, and what they have said.
type Cause = (Option<(usize, Action)>, String);

/// How often a group may move away from one node because something has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Budget {
    pub(crate) window: Duration,
    pub(crate) share: usize,
}

impl Budget {
    /// Returns what each of so many `nodes` has of the `moves` that are allowed within `window`.
    #[must_use]
    pub fn new(window: Duration, moves: u32, nodes: usize) -> Self {
        Self { window, share: (count(moves) / nodes.max(1)).max(1) }
    }
}

/// What has failed of one group on this node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Failures {
    /// How long a failure counts.
    window: Duration,
    /// How often the group may fail here within the window before this node is penalised.
    share: usize,
    services: Vec<Restarts>,
    /// When the group failed here, the earliest first; at most `share` of them.
    failed: Vec<Instant>,
    /// What was seen to fail last.
    last: Option<Cause>,
    /// Whether a penalty was in force when that was last asked.
    was_penalised: bool,
    /// When the group was last tried in spite of a penalty, because nobody else was alive.
    tried_alone: Option<Instant>,
    /// Whether it is tried so, or up since: until it fails here again.
    is_reprieved: bool,
    /// When it is tried in spite of a penalty, unless somebody serves it by then.
    retry: Option<Instant>,
    /// When the primary ended here, while this node leaves the next turn to the others.
    primary_ended: Option<Instant>,
}

/// How often one service was restarted in place.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Restarts {
    /// How often that may be within the window.
    most: usize,
    /// When, the earliest first; at most `most` of them.
    at: Vec<Instant>,
}

/// What to do about a service that is dead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remedy {
    /// Stop it and start it again here.
    Restart,
    /// Give its group up.
    Move,
}

impl Failures {
    /// Returns the count of a group of which nothing has failed yet. Each of its services may be
    /// restarted in place so often as `restarts` says.
    #[must_use]
    pub fn new(budget: Budget, restarts: impl IntoIterator<Item = u32>) -> Self {
        let none = |most: u32| Restarts { most: count(most), at: Vec::new() };
        Self {
            window: budget.window,
            share: budget.share,
            services: restarts.into_iter().map(none).collect(),
            failed: Vec::new(),
            last: None,
            was_penalised: false,
            tried_alone: None,
            is_reprieved: false,
            retry: None,
            primary_ended: None,
        }
    }

    /// Counts by other limits from now on. Each of the `services` is how often it may be restarted,
    /// and its place among the earlier ones if it had one.
    pub fn set_limits(
        &mut self,
        budget: Budget,
        services: impl IntoIterator<Item = (u32, Option<usize>)>,
    ) {
        let counted = core::mem::take(&mut self.services);
        for (most, earlier) in services {
            let known = earlier.and_then(|at| counted.get(at)).map_or(&[][..], |it| &it.at);
            let at = known.iter().rev().take(count(most)).rev().copied().collect();
            self.services.push(Restarts { most: count(most), at });
        }
        (self.window, self.share) = (budget.window, budget.share);
        let surplus = self.failed.len().saturating_sub(self.share);
        self.failed.drain(..surplus);
    }

    /// Remembers the last cause: a command of a service, or a route.
    pub(crate) fn note(&mut self, command: Option<(usize, Action)>, said: &str) {
        self.last = Some((command, said.to_owned()));
    }

    /// Returns whether nothing has failed or was restarted within the window.
    pub(crate) fn is_clear(&self, now: Instant) -> bool {
        let restarts = self.services.iter().flat_map(|restarts| &restarts.at);
        !self.failed.iter().chain(restarts).any(|at| self.counts(*at, now))
    }

    /// Decides what becomes of a service that was found dead, and counts that.
    pub fn handle_dead(&mut self, service: usize, now: Instant) -> Remedy {
        self.forget_old(now);
        match self.services.get_mut(service) {
            Some(restarts) if restarts.at.len() < restarts.most => {
                restarts.at.push(now);
                Remedy::Restart
            }
            _ => Remedy::Move,
        }
    }

    /// Counts that the group has failed here. If it comes back, its services are restarted as
    /// often as before.
    pub fn handle_failed(&mut self, now: Instant) {
        self.forget_old(now);
        self.services.iter_mut().for_each(|restarts| restarts.at.clear());
        if self.failed.len() >= self.share {
            self.failed.remove(0);
        }
        self.failed.push(now);
        self.is_reprieved = false;
        self.was_penalised = self.penalised_until(now).is_some();
    }

    pub(crate) const fn handle_primary_ended(&mut self, now: Instant) {
        self.primary_ended = Some(now);
    }

    /// Ends the pause after the end of a primary, once the others have had the time of an `offer`.
    pub(crate) fn end_pause(&mut self, offer: Duration, now: Instant) {
        self.primary_ended.take_if(|at| now.since(*at) >= offer.min(PRIMARY_BACK_OFF));
    }

    /// Returns whether that pause lasts. It replaces the engine's, which is ten times as long, and
    /// which a node is spared that is neither ready nor able when it releases its group.
    pub(crate) const fn is_pausing(&self) -> bool {
        self.primary_ended.is_some()
    }

    /// Forgets everything, because the operator says so.
    pub fn clear(&mut self) {
        self.primary_ended = None;
        self.services.iter_mut().for_each(|restarts| restarts.at.clear());
        self.failed.clear();
        self.was_penalised = false;
        (self.tried_alone, self.is_reprieved) = (None, false);
    }

    /// Forgets what is too old, and returns whether a penalty has ended since this was last asked.
    pub fn handle_timeout(&mut self, now: Instant) -> bool {
        self.forget_old(now);
        let is_penalised = self.penalised_until(now).is_some();
        core::mem::replace(&mut self.was_penalised, is_penalised) && !is_penalised
    }

    /// Lets this node try the group in spite of a penalty, because nobody else is alive who could
    /// take it, and returns whether it does: once within the window.
    pub fn reprieve(&mut self, now: Instant) -> bool {
        let may = self.tried_alone.is_none_or(|at| !self.counts(at, now));
        if !may || self.penalised_until(now).is_none() {
            return false;
        }
        self.tried_alone = Some(now);
        (self.is_reprieved, self.was_penalised) = (true, false);
        true
    }

    /// Takes in whether the group is down while this node is penalised. Returns whether that has
    /// lasted for so long that this node tries it. The group `has_replica` as its first service.
    pub(crate) fn handle_down(&mut self, is_down: bool, has_replica: bool, now: Instant) -> bool {
        let has_ended = matches!(self.last, Some((Some((0, Action::Monitor)), _)));
        let back_off = if has_replica && has_ended { PRIMARY_BACK_OFF } else { LONGEST_BACK_OFF };
        self.retry = is_down.then(|| self.retry.unwrap_or(now + back_off));
        let is_due = self.retry.take_if(|due| now.has_reached(*due)).is_some();
        if is_due {
            (self.is_reprieved, self.was_penalised) = (true, false);
        }
        is_due
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) has something to do.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let first = self.failed.first().filter(|_| self.was_penalised)?;
        Some(*first + self.window)
    }

    /// Returns until when this node leaves the group alone, if it does.
    #[must_use]
    pub fn penalised_until(&self, now: Instant) -> Option<Instant> {
        if self.is_reprieved {
            return None;
        }
        let counted = self.failed.len().checked_sub(self.share)?;
        let until = *self.failed.get(counted)? + self.window;
        (!now.has_reached(until)).then(|| self.retry.map_or(until, |retry| retry.min(until)))
    }

    /// Returns how often the group has failed here within the window.
    #[must_use]
    pub fn count(&self, now: Instant) -> usize {
        self.failed.iter().filter(|at| self.counts(**at, now)).count()
    }

    /// Returns whether that is twice or more, or as often as it may.
    pub(crate) fn are_repeated(&self, now: Instant) -> bool {
        self.count(now) >= self.share.min(2)
    }

    /// Returns how often it may.
    #[must_use]
    pub const fn share(&self) -> usize {
        self.share
    }

    /// Returns how often a service was restarted in place within the window, and how often it may
    /// be.
    #[must_use]
    pub fn restarts(&self, service: usize, now: Instant) -> (usize, usize) {
        self.services.get(service).map_or((0, 0), |restarts| {
            (restarts.at.iter().filter(|at| self.counts(**at, now)).count(), restarts.most)
        })
    }

    /// Returns how long a failure counts.
    #[must_use]
    pub const fn window(&self) -> Duration {
        self.window
    }

    /// Returns what was seen to fail last: the service and its command unless it was a route, and
    /// what was said.
    #[must_use]
    pub fn last(&self) -> Option<(Option<(usize, Action)>, &str)> {
        self.last.as_ref().map(|(command, said)| (*command, said.as_str()))
    }

    fn counts(&self, at: Instant, now: Instant) -> bool {
        !now.has_reached(at + self.window)
    }

    fn forget_old(&mut self, now: Instant) {
        let window = self.window;
        let is_fresh = |at: &Instant| !now.has_reached(*at + window);
        self.failed.retain(is_fresh);
        // What is counted from here on is counted as ever.
        self.is_reprieved &= self.failed.len() >= self.share;
        self.services.iter_mut().for_each(|restarts| restarts.at.retain(is_fresh));
    }
}

fn count(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests;
