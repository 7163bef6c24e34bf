//! Recorded facts from outside a replayed engine.

use lifesign_control::explain::Penalty;
use lifesign_control::view::Surroundings;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::state::recording::entry::Note;

/// The facts from outside the engine that explanations need, as the daemon has recorded them.
#[derive(Debug)]
pub(super) struct Notes {
    list: Vec<Note>,
}

impl Notes {
    /// Returns these notes.
    pub(super) const fn new(list: Vec<Note>) -> Self {
        Self { list }
    }

    /// Records a fact, which replaces an earlier one about the same matter.
    pub(super) fn record(&mut self, note: &Note) {
        self.list.retain(|other| !note.replaces(other));
        self.list.push(note.clone());
    }
}

impl Notes {
    /// Returns whether peers are told that something is wrong on this node.
    pub(super) fn is_impaired(&self) -> bool {
        self.list.contains(&Note::Impaired(true))
    }

    /// Returns whether the engine goes on after a lapse.
    pub(super) fn has_lapses(&self) -> bool {
        self.list.contains(&Note::Lapses)
    }

    /// Returns the groups for which this node is not ready.
    pub(super) fn unready_groups(&self) -> GroupSet {
        let unready = self.list.iter().filter_map(|note| match note {
            Note::Unready(group, Some(_)) => Some(*group),
            _ => None,
        });
        unready.collect()
    }
}

impl Surroundings for Notes {
    fn unplaced(&self, group: GroupId) -> Option<String> {
        self.list.iter().find_map(|note| match note {
            Note::Unplaced(other, text) if *other == group => text.clone(),
            _ => None,
        })
    }

    fn unready(&self, group: GroupId) -> Option<String> {
        self.list.iter().find_map(|note| match note {
            Note::Unready(other, text) if *other == group => text.clone(),
            _ => None,
        })
    }

    fn unpromotable(&self, group: GroupId) -> Option<String> {
        self.list.iter().find_map(|note| match note {
            Note::Unpromotable(other, text) if *other == group => text.clone(),
            _ => None,
        })
    }

    fn ip_side(&self, _: Instant) -> Option<String> {
        self.list.iter().find_map(|note| match note {
            Note::IpSide(text) => text.clone(),
            _ => None,
        })
    }

    fn penalty(&self, group: GroupId) -> Option<Penalty> {
        self.list.iter().find_map(|note| match note {
            Note::Penalty(other, penalty) if *other == group => penalty.clone(),
            _ => None,
        })
    }

    fn unguarded(&self, group: GroupId) -> Option<String> {
        self.list.iter().find_map(|note| match note {
            Note::Unguarded(other, text) if *other == group => text.clone(),
            _ => None,
        })
    }

    fn unheard(&self, member: NodeId) -> Option<String> {
        self.list.iter().find_map(|note| match note {
            Note::Unheard(other, text) if *other == member => text.clone(),
            _ => None,
        })
    }

    fn reset(&self, group: GroupId, node: NodeId) -> String {
        let known = self.list.iter().find_map(|note| match note {
            Note::Reset(at, target, text) if (*at, *target) == (group, node) => Some(text.clone()),
            _ => None,
        });
        known.unwrap_or_default()
    }
}
