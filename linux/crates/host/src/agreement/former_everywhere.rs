//! A change that guards a service, while one that it no longer runs on every node may be running.
//!
//! Whatever their names are, the holder could start a second instance of it. No promise covers such
//! an instance, and a node runs it without a quorum. So each node has to consent, and does so only
//! once its record is free of such instances.

use lifesign_core::node::NodeId;

use crate::config::Config;
use crate::config::change::moves;
use crate::process::everywhere::started::StartedInstances;
use crate::state::active_config::Text;
use crate::state::started::Instance;

/// What such a change waits for on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// This node is absent.
    Absent(NodeId),
    /// This instance has not stopped.
    Running(Box<Instance>),
}

impl Obstacle {
    /// Says what it is and what to do, with the names of the active `settings`.
    pub fn remedy(&self, settings: &Config) -> String {
        match self {
            Self::Absent(node) => format!(
                "{} is absent, and may run a service with `everywhere` that this file guards: \
                 start lifesign there, or first remove that node in a change of its own",
                settings.name_of(*node)
            ),
            Self::Running(instance) => format!(
                "active once {} has stopped here, since this file may guard the same program",
                instance.name()
            ),
        }
    }
}

/// Returns an instance that has to stop before this node goes from the `active` settings to `next`.
pub(super) fn running(
    started: &StartedInstances,
    active: &Config,
    next: &Config,
) -> Option<Obstacle> {
    let former = started.running().find(|old| !moves::runs_everywhere(next, &old.service));
    let former = former.filter(|_| moves::guards_more(active, next));
    former.map(|instance| Obstacle::Running(Box::new(instance.clone())))
}

/// Takes such services out of this node's `own` settings, also from groups that `next` lacks. Their
/// health checks stay, so those groups leave first.
pub(super) fn give_up(own: &mut Config, active: &Config, next: &Config) {
    for group in own.groups.iter_mut().filter(|_| moves::guards_more(active, next)) {
        group.everywhere.retain(|service| moves::runs_everywhere(next, service));
    }
}

/// Returns whether one of the `offered` texts is such a change of the `active` one.
pub(super) fn is_among<'t>(mut offered: impl Iterator<Item = &'t Text>, active: &Text) -> bool {
    let parse = |text: &Text| Config::parse("", &text.source).ok();
    offered.any(|next| {
        let both = parse(active).zip(parse(next));
        both.is_some_and(|(active, next)| moves::guards_former_everywhere(&active, &next))
    })
}
