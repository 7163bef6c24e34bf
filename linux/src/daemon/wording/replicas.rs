//! What people are told of replicas and their elections.

use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_node::alert::Alert;
use lifesign_node::election::Objection;
use lifesign_node::replica::{Task, Verdict};

use super::service_name;
use crate::daemon::node::Node;

/// Returns why the replica of a group could not be promoted, if it could not.
pub(in crate::daemon) fn obstacle(id: GroupId, node: &Node) -> Option<String> {
    let role = node.core.group(id)?.replica()?.obstacle()?;
    Some(format!("the replica {} is {} here", name(id, node), role.word()))
}

pub(super) fn alert(alert: Alert, said: &str, node: &Node) -> Option<String> {
    let (group, what) = match alert {
        Alert::ReplicaFailed(group, task) => (group, format!("{} failed: {said}", task.word())),
        Alert::ReplicaPromoted(group) => (group, "is promoted without its group".to_owned()),
        Alert::ReplicaDown(group) => (group, "does not run".to_owned()),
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
    if matches!(task, Task::Monitor | Task::Score) || node.core.group(id)?.replica()?.is_failing() {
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
    let server = |server| node.settings.name_of(server);
    let why = match verdict {
        Verdict::Promote => String::new(),
        Verdict::PromoteWithout(other) | Verdict::Yield(Objection::Unanswered(other)) => {
            format!(": {} has not said in time how its replica is", server(other))
        }
        Verdict::Unfit => ": it does not run, or has no score".to_owned(),
        Verdict::Yield(Objection::Promoted(other)) => {
            format!(": it is still promoted on {}; stop it there", server(other))
        }
        Verdict::Yield(Objection::Ahead(score, other)) => {
            format!(": {} has {score}", server(other))
        }
        _ => return None,
    };
    let is_elected = matches!(verdict, Verdict::Promote | Verdict::PromoteWithout(_));
    let verb = if is_elected { "promotes" } else { "does not promote" };
    let own = own.map(|own| format!(" with score {own}")).unwrap_or_default();
    Some(format!("{verb} {}{own}{why}", name(id, node)))
}

fn name(id: GroupId, node: &Node) -> String {
    service_name(id, 0, &node.settings)
}
