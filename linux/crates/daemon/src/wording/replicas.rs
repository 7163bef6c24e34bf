//! What people are told of replicas and their elections.

use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_node::alert::Alert;
use lifesign_node::election::Objection;
use lifesign_node::replica::{Task, Verdict};
use lifesign_node::service::Action;

use super::replication;
use crate::node::Node;

/// Returns why the replica of a group could not be promoted, if it could not.
pub(crate) fn obstacle(id: GroupId, node: &Node) -> Option<String> {
    let Some(role) = node.core.group(id)?.replica()?.obstacle() else {
        return replication::bar(id, node).or_else(|| {
            let why = objection(node.core.objection(id)?, node)?;
            Some(format!("the replica {} here is not promoted: {why}", name(id, node)))
        });
    };
    Some(format!("the replica {} is {} here", name(id, node), role.word()))
}

pub(super) fn alert(alert: Alert, said: &str, node: &Node) -> Option<String> {
    let (group, what) = match alert {
        Alert::ReplicaFailed(group, task) => (group, format!("{} failed: {said}", task.word())),
        Alert::ReplicaPromoted(group) => (group, "is promoted without its group".to_owned()),
        Alert::ReplicaDown(group) => (group, "does not run".to_owned()),
        Alert::Objection(group, it) => {
            (group, format!("is not promoted: {}", objection(it, node)?))
        }
        _ => return None,
    };
    Some(format!("replica {}: {what}", name(group, node)))
}

pub(super) fn begun(
    id: GroupId,
    task: Task,
    promoted: Option<NodeId>,
    node: &Node,
) -> Option<String> {
    // What fails again and again is an alert.
    let is_routine = task.action() == Action::Monitor || task == Task::WaitFor;
    if is_routine || node.core.group(id)?.replica()?.is_failing() {
        return None;
    }
    let name = name(id, node);
    Some(match promoted {
        Some(server) => format!("has the replica {name} follow {}", node.settings.name_of(server)),
        None => format!("{}s the replica {name}", task.word()),
    })
}

pub(super) fn election(
    id: GroupId,
    own: Option<u64>,
    verdict: Verdict,
    node: &Node,
) -> Option<String> {
    let why = match verdict {
        Verdict::Promote => String::new(),
        Verdict::Unfit => ": it does not run, has no score, or is stale".to_owned(),
        Verdict::Yield(it) => format!(": {}", objection(it, node)?),
        _ => return None,
    };
    let verb = if verdict == Verdict::Promote { "promotes" } else { "does not promote" };
    let own = own.map(|own| format!(" with score {own}")).unwrap_or_default();
    Some(format!("{verb} {}{own}{why}", name(id, node)))
}

fn objection(objection: Objection, node: &Node) -> Option<String> {
    let server = |server| node.settings.name_of(server);
    Some(match objection {
        Objection::Unanswered(other) => {
            format!("it waits for {} to report the position of its replica", server(other))
        }
        Objection::Promoted(other) => {
            format!("it is still promoted on {}; stop it there", server(other))
        }
        Objection::Ahead(score, other) => format!("{} has {score}", server(other)),
        _ => return None,
    })
}

fn name(id: GroupId, node: &Node) -> String {
    node.settings.service_name(id, 0)
}
