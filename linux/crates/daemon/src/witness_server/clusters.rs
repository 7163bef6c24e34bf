//! All clusters of a quorum server, and which of them have something to do.
//!
//! A wake-up costs time for the clusters that it concerns, however many others there are.

use std::collections::{BTreeSet, HashMap};

use lifesign_core::node::ClusterId;
use lifesign_core::time::Instant;
use lifesign_host::config::safety::cluster_id;
use lifesign_host::config::witness::WitnessSettings;

use super::WitnessError;
use super::served::ServedCluster;

/// The clusters, each known by its place in the settings.
pub(super) struct Clusters {
    pub(super) all: Vec<ServedCluster>,
    pub(super) agenda: Agenda,
    places: HashMap<ClusterId, usize>,
}

impl Clusters {
    /// Begins to serve the clusters of `settings`.
    pub(super) fn new(settings: &WitnessSettings, now: Instant) -> Result<Self, WitnessError> {
        // Memory is locked, so none is taken in reserve.
        let mut all = Vec::with_capacity(settings.clusters.len());
        for cluster in settings.clusters.iter().zip(0..) {
            all.push(ServedCluster::new(settings, cluster, now)?);
        }
        let places = settings.clusters.iter().map(|it| cluster_id(&it.name)).zip(0..).collect();
        Ok(Self { agenda: Agenda::new(all.len(), now), all, places })
    }

    /// Returns the place of the cluster with this id.
    pub(super) fn place_of(&self, id: ClusterId) -> Option<usize> {
        self.places.get(&id).copied()
    }

    /// Returns a cluster to which something happens, and has it looked at afterwards.
    pub(super) fn touch(&mut self, place: usize) -> Option<&mut ServedCluster> {
        self.agenda.touched.push(place);
        self.all.get_mut(place)
    }
}

/// When each cluster is looked at next.
pub(super) struct Agenda {
    by_place: Vec<Instant>,
    by_time: BTreeSet<(Instant, usize)>,
    /// Those that are looked at now, whatever their time.
    touched: Vec<usize>,
}

impl Agenda {
    fn new(count: usize, now: Instant) -> Self {
        Self {
            by_place: vec![now; count],
            by_time: (0..count).map(|it| (now, it)).collect(),
            touched: Vec::new(),
        }
    }

    /// Has the cluster at `place` looked at when `due`, and no longer when it was to be.
    pub(super) fn set(&mut self, place: usize, due: Instant) {
        let Some(before) = self.by_place.get_mut(place).filter(|it| **it != due) else { return };
        self.by_time.remove(&(std::mem::replace(before, due), place));
        self.by_time.insert((due, place));
    }

    /// Returns the places of the clusters that were touched since the last call, or whose time has
    /// come.
    pub(super) fn due(&mut self, now: Instant) -> Vec<usize> {
        let timed = self.by_time.range(..=(now, usize::MAX)).map(|(_, place)| *place);
        let mut places: Vec<usize> = self.touched.drain(..).chain(timed).collect();
        places.sort_unstable();
        places.dedup();
        places
    }

    /// Returns when the first one is due.
    pub(super) fn next(&self) -> Option<Instant> {
        self.by_time.first().map(|(due, _)| *due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cluster_is_due_at_the_time_that_was_set_last() {
        let at = Instant::from_micros;
        let mut agenda = Agenda::new(3, at(1));
        assert_eq!(agenda.due(at(1)), [0, 1, 2]);
        for (place, due) in [(0, 5), (1, 9), (2, 3), (1, 4), (2, 6), (3, 0)] {
            agenda.set(place, at(due));
        }
        assert_eq!((agenda.next(), agenda.due(at(5))), (Some(at(4)), vec![0, 1]));
        agenda.touched.extend([2, 1, 2]);
        assert_eq!([agenda.due(at(4)), agenda.due(at(4))], [vec![1, 2], vec![1]]);
    }
}
