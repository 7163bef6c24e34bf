//! The actions of a group: commands that run when its state on this node changes, as the notify
//! scripts of keepalived do.
//!
//! They run one at a time, in order, and once whatever comes of them. None is ended. An action for
//! [`State::Master`] begins only while the group is still held here.

pub(crate) mod state;

use alloc::collections::VecDeque;

use lifesign_core::time::{Duration, Instant};

use crate::config::ActionConfig;
use crate::fingerprint::Fingerprint;

pub use self::state::State;

/// The most changes that wait behind a slow action. Beyond that the oldest is dropped.
const MAX_WAITING: usize = 16;
/// After how long it is an alert that one action waits for another.
const BLOCKED: Duration = Duration::from_millis(10_000);

/// The changes of one group whose actions have not ended.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Actions {
    state: Option<State>,
    /// Changes of which no action has begun, each with its time.
    waiting: VecDeque<(State, Instant)>,
    /// The last change that has had its turn.
    current: Option<(State, Instant)>,
    /// Its actions that have not begun.
    rest: VecDeque<Fingerprint>,
    is_running: bool,
}

impl Actions {
    pub(crate) const fn has_state(&self) -> bool {
        self.state.is_some()
    }

    pub(crate) fn handle_state(&mut self, state: State, now: Instant) {
        if self.state.replace(state) != Some(state) {
            if self.waiting.len() == MAX_WAITING {
                self.waiting.pop_front();
            }
            self.waiting.push_back((state, now));
        }
    }

    /// Returns the action that is to begin now.
    pub(crate) fn poll(
        &mut self,
        configs: &[ActionConfig],
        is_held: bool,
    ) -> Option<(Fingerprint, State)> {
        while !self.is_running {
            let may_begin =
                |state, later: &VecDeque<_>| state != State::Master || is_held && later.is_empty();
            if let Some((state, _)) = self.current
                && let Some(action) = self.rest.pop_front()
            {
                self.is_running = may_begin(state, &self.waiting);
                if self.is_running {
                    return Some((action, state));
                }
                continue;
            }
            let (state, at) = self.waiting.pop_front()?;
            // Without the change between them, two equal states are no change.
            if may_begin(state, &self.waiting) && self.current.is_none_or(|it| it.0 != state) {
                let due = configs.iter().filter(|it| it.states.contains(&state));
                self.rest = due.map(|it| it.fingerprint).collect();
                self.current = Some((state, at));
            }
        }
        None
    }

    pub(crate) const fn handle_ended(&mut self) {
        self.is_running = false;
    }

    pub(crate) fn is_done(&self) -> bool {
        !self.is_running && self.rest.is_empty() && self.waiting.is_empty()
    }

    /// Returns whether something has long been waiting for the action that runs.
    pub(crate) fn is_blocked(&self, now: Instant) -> bool {
        let current = self.current.filter(|_| !self.rest.is_empty());
        let oldest = current.or_else(|| self.waiting.front().copied());
        self.is_running && oldest.is_some_and(|(_, since)| now.since(since) >= BLOCKED)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::State::{Backup, Fault, Master, Stop};
    use super::*;

    /// Returns two actions for every state.
    fn configs() -> [ActionConfig; 2] {
        [1, 2].map(|it| ActionConfig { fingerprint: it.into(), states: State::ALL.into() })
    }

    /// Lets the first action of `first` run through the `later` changes, and returns what follows.
    fn after(first: State, later: &[State], is_held: bool) -> Vec<State> {
        let mut actions = Actions::default();
        actions.handle_state(first, Instant::ZERO);
        assert_eq!(actions.poll(&configs(), true), Some((1.into(), first)));
        later.iter().for_each(|state| actions.handle_state(*state, Instant::ZERO));
        assert_eq!(actions.poll(&configs(), is_held), None, "one at a time");
        let next = || {
            actions.handle_ended();
            actions.poll(&configs(), is_held).map(|(_, state)| state)
        };
        let all = core::iter::from_fn(next).collect();
        assert!(actions.is_done());
        all
    }

    #[test]
    fn each_change_runs_its_actions_once_and_in_order() {
        let all = after(Backup, &[Backup, Fault, Backup, Master], true);
        assert_eq!(all, [Backup, Fault, Fault, Backup, Backup, Master, Master]);
    }

    #[test]
    fn no_action_for_master_begins_once_the_group_has_gone() {
        assert_eq!(after(Master, &[], false), []);
        assert_eq!(after(Master, &[Stop], false), [Stop, Stop]);
        assert_eq!(after(Backup, &[Master], false), [Backup]);
        assert_eq!(after(Backup, &[Master, Backup], false), [Backup]);
        assert_eq!(after(Master, &[Backup, Master], true), [Backup, Backup, Master, Master]);
    }

    #[test]
    fn what_waits_is_bounded_and_ends_with_the_last_state() {
        let flapping: Vec<State> = [Fault, Backup].repeat(1000).into_iter().chain([Stop]).collect();
        let all = after(Backup, &flapping, false);
        assert!(all.len() <= 2 * MAX_WAITING + 1 && all.last() == Some(&Stop), "{all:?}");
    }

    #[test]
    fn an_action_that_holds_others_up_is_noticed() {
        let (mut actions, later) = (Actions::default(), Instant::ZERO + BLOCKED);
        actions.handle_state(Backup, Instant::ZERO);
        actions.poll(&configs()[..1], false);
        assert!(!actions.is_blocked(later));
        actions.handle_state(Master, later);
        assert!(!actions.is_blocked(later) && actions.is_blocked(later + BLOCKED));
    }
}
