//! In which state a group is for its actions, and when these run.

use lifesign_core::group::{GroupId, Role};

use super::Node;
use crate::actions::state::State;
use crate::effect::{Effect, Job, JobId};
use crate::engine::Driven;

impl<E: Driven> Node<E> {
    /// Notes the state that a group has with `role`. While it starts or stops, it keeps the last.
    pub(super) fn note_state(&mut self, id: GroupId, role: Role) {
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let has_answers = group.checks.all().iter().all(|check| check.verdict.is_some());
        let state = match role {
            _ if !group.is_ours && !group.actions.has_state() => return,
            Role::Holding { .. } => State::Master,
            _ if role.is_up() => return,
            _ if self.engine.is_leaving() => State::Stop,
            _ if group.checks.has_failed() => State::Fault,
            _ if !has_answers => return,
            _ if group.is_able => State::Backup,
            _ => State::Fault,
        };
        group.actions.handle_state(state, self.now);
    }

    /// Begins the next action of a group, if there is one and none runs.
    pub(super) fn run_actions(&mut self, id: GroupId) {
        let Some(role) = self.engine.group(id).map(|state| state.role()) else { return };
        self.note_state(id, role);
        let is_held = matches!(role, Role::Holding { .. });
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        if let Some((action, state)) = group.actions.poll(&group.config.actions, is_held) {
            self.out.run(Job::Action(id, action, state));
        }
    }

    /// Returns an action or a stop that is still to run after
    /// [`Exit::Left`](crate::effect::Exit::Left). Its end is an input as before.
    pub fn poll_last_action(&mut self) -> Option<(JobId, Job)> {
        self.ids().for_each(|id| self.run_actions(id));
        self.ids().for_each(|id| self.tend_everywhere(id));
        core::iter::from_fn(|| self.out.pop()).find_map(|effect| match effect {
            Effect::Run(id, job @ Job::Action(..)) => Some((id, job)),
            Effect::Run(id, job @ Job::Everywhere(_)) => Some((id, job)),
            _ => None,
        })
    }

    /// Returns whether all of those have ended.
    #[must_use]
    pub fn are_actions_done(&self) -> bool {
        if self.groups.iter().any(|group| !group.everywhere.has_ended()) {
            return false;
        }
        self.groups.iter().all(|group| group.actions.is_done())
    }
}
