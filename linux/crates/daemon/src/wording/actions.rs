//! What people are told of the actions of groups.

use lifesign_core::group::GroupId;
use lifesign_host::process::commands;
use lifesign_node::effect::Job;
use lifesign_node::input::{Outcome, Said};

use crate::alert::Alert;
use crate::node::Node;

pub(super) fn blocked(group: GroupId, node: &Node) -> String {
    format!(
        "{}: an action has not ended, and later ones wait for it; end it, or give it a `timeout`",
        node.group_name(group.index())
    )
}

pub(super) fn begun(job: Job, node: &Node) -> Option<String> {
    Some(format!("{} runs", name(job, node)?.1))
}

/// Raises an alert if `job` is an action that has failed.
pub(crate) fn tell_ended(job: Job, (outcome, said): (Outcome, &Said), node: &mut Node) {
    if let Some((group, name)) = name(job, node).filter(|_| outcome != Outcome::Good) {
        let text = format!("{name} has failed, and is not retried: {}{}", said.brief, said.rest);
        node.alert_event(Alert::ActionFailed(group), text);
    }
}

fn name(job: Job, node: &Node) -> Option<(GroupId, String)> {
    let Job::Action(id, action, state) = job else { return None };
    let program = commands::action(&node.settings, id, action)?.command.program();
    Some((id, format!("{}: the {} action {program}", node.group_name(id.index()), state.word())))
}
