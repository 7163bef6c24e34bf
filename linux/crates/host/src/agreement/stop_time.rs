//! The time that running services need to stop, where a configuration gives them less.
//!
//! A shorter `stop_timeout` is believed of the program that it is written for. If the service is to
//! be started in another way, the program that runs keeps its timeout, and the voters have to go on
//! waiting for that long. Nor is a new guard believed of programs that it is not written for.

use lifesign_core::group::{GroupId, GroupSet, Guard};
use lifesign_node::Node;
use lifesign_node::engine::Driven;

use crate::config::{Config, Service};

/// A configuration with the timeouts that the services on this node need.
pub(super) struct WithStopTime {
    pub(super) settings: Config,
    /// The groups that got more time than the configuration has.
    pub(super) longer: Vec<GroupId>,
    /// The groups that get a guard while a program runs that the configuration lacks.
    pub(super) uncovered: Vec<GroupId>,
}

impl WithStopTime {
    /// Compares `wanted` with the `active` configuration, by which `node` runs.
    pub(super) fn new(wanted: &Config, active: &Config, node: &Node<impl Driven>) -> Self {
        let (mut settings, mut longer, mut uncovered) = (wanted.clone(), Vec::new(), Vec::new());
        for (id, old) in active.groups() {
            let running = node.group(id).map(|group| group.running_services()).unwrap_or_default();
            let new = settings.groups.get_mut(id.index()).filter(|new| new.name == old.name);
            let Some(new) = new else { continue };
            let is_written = |old: &Service| {
                new.services
                    .iter()
                    .any(|new| new.name == old.name && new.program() == old.program())
            };
            let mut pairs = old.services.iter().zip(running);
            if old.guard == Guard::Address
                && new.guard != Guard::Address
                && pairs.any(|(old, state)| state.is_outdated() || !is_written(old))
            {
                uncovered.push(id);
            }
            for service in &mut new.services {
                let mut pairs = old.services.iter().zip(running);
                let Some((old, state)) = pairs.find(|(old, _)| old.name == service.name) else {
                    continue;
                };
                let is_other = state.is_outdated() || old.program() != service.program();
                if is_other && service.stop_limit < old.stop_limit {
                    service.stop_limit = old.stop_limit;
                    longer.push(id);
                }
            }
        }
        longer.dedup();
        Self { settings, longer, uncovered }
    }

    /// Returns the name of a group that could start elsewhere before its services have stopped. The
    /// change itself stops those that are `restarted`.
    pub(super) fn outlasting(&self, restarted: GroupSet) -> Option<&str> {
        let group = |id: &GroupId| self.settings.groups.get(id.index());
        let slow = self.longer.iter().filter_map(group).filter(|group| group.guard == Guard::Stop);
        let uncovered = self.uncovered.iter().filter(|id| !restarted.contains(**id));
        slow.chain(uncovered.filter_map(group)).map(|group| group.name.as_str()).next()
    }
}
