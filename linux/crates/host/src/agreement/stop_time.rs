//! The time that running services need to stop, where a configuration gives them less.
//!
//! A shorter `stop_timeout` is believed of the program that it is written for. If the service is to
//! be started in another way, the program that runs keeps its timeout, and the voters have to go on
//! waiting for that long.

use lifesign_core::group::{GroupId, Guard};
use lifesign_node::Node;
use lifesign_node::engine::Driven;

use crate::config::Config;

/// A configuration with the timeouts that the services on this node need.
pub(super) struct WithStopTime {
    pub(super) settings: Config,
    /// The groups that got more time than the configuration has.
    pub(super) longer: Vec<GroupId>,
}

impl WithStopTime {
    /// Compares `wanted` with the `active` configuration, by which `node` runs.
    pub(super) fn new(wanted: &Config, active: &Config, node: &Node<impl Driven>) -> Self {
        let (mut settings, mut longer) = (wanted.clone(), Vec::new());
        for (id, old) in active.groups() {
            let running = node.group(id).map(|group| group.running_services()).unwrap_or_default();
            let new = settings.groups.get_mut(id.index()).filter(|new| new.name == old.name);
            for service in new.into_iter().flat_map(|new| &mut new.services) {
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
        Self { settings, longer }
    }

    /// Returns the name of a group whose promise would end before its services have stopped.
    pub(super) fn outlasting(&self) -> Option<&str> {
        let mut groups = self.longer.iter().filter_map(|id| self.settings.groups.get(id.index()));
        groups.find(|group| group.guard == Guard::Stop).map(|group| group.name.as_str())
    }
}
