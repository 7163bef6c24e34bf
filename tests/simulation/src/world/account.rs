//! The state of a world in words, for whoever has to explain a broken promise.

use lifesign_core::engine::Group;
use lifesign_node::rehearsal::condition::State;

use super::World;
use super::host::Host;

impl World {
    /// Returns the last notes, and then what each server makes of the cluster.
    #[must_use]
    pub fn account(&self) -> String {
        let file = format!("the latest active file is {:?}", self.latest_file().file);
        let lines = [file].into_iter().chain(self.servers().flat_map(Host::account));
        lines.fold(self.told(), |all, line| all + "\n    " + &line)
    }
}

impl Host {
    fn account(&self) -> Vec<String> {
        let (number, disk) = (self.number, &self.disk);
        let saved = format!("{number} has saved {:?} and {:?}", disk.stamps, disk.floors);
        let Some(node) = self.process().map(|process| &process.node) else {
            return vec![format!("{number} has no daemon"), saved];
        };
        let engine = node.engine();
        let mut unmet = node.conditions().conditions;
        unmet.retain(|(condition, _)| condition.state != State::Holds);
        let mut lines = vec![
            format!("{number} says {:?} with {:?}", node.verdict(), node.alerts()),
            format!("{number} misses {unmet:?}"),
            format!("{number} has {:?}: {:?}", engine.member().change, engine.change_obstacle()),
            saved,
        ];
        lines.extend(node.groups().map(|(id, _)| {
            let role = engine.group(id).map(Group::role);
            let (obstacle, bar) = (engine.obstacle(id), node.bar(id));
            format!("{number} has {id:?} as {role:?}, with {obstacle:?} and {bar:?}")
        }));
        lines
    }
}
