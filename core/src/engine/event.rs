//! What the engine reports to its caller.

use super::{Engine, Obstacle, pair};
use crate::admin::Stamp;
use crate::change::{LOCK, Record, Version};
use serde::{Deserialize, Serialize};

use crate::floor::Revision;
use crate::group::{GroupId, Reason, Role, Token};
use crate::node::{BootId, NodeId, NodeSet};
use crate::peer::Ending;
use crate::promise;

/// The condition of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Condition {
    /// This start has not heard it yet.
    Unmet,
    /// It hears this node and is heard, in this start of its own.
    Alive(BootId),
    /// It was alive in this start, and has fallen silent on every link.
    Lost(BootId),
    /// It has left in good order in this start.
    Left(BootId),
}

impl Condition {
    /// Returns the start of the peer that could still hold groups: `None` if there is none, and
    /// `Some(None)` if it could be any start, because none was heard.
    #[must_use]
    pub const fn start_to_fence(self) -> Option<Option<BootId>> {
        match self {
            Self::Unmet => Some(None),
            Self::Alive(boot) | Self::Lost(boot) => Some(Some(boot)),
            Self::Left(_) => None,
        }
    }
}

/// Something that the caller must do or may want to log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Event {
    /// This node has another role for a group. With `Starting` and `Stopping`, the caller must
    /// start or stop the group and report the result.
    Group {
        /// The group.
        group: GroupId,
        /// The role.
        role: Role,
        /// Why it has changed.
        reason: Reason,
    },
    /// The condition of a peer has changed.
    Peer {
        /// The peer.
        node: NodeId,
        /// Its condition.
        condition: Condition,
    },
    /// The admin state has changed. The caller must save it, so that it outlives this process.
    Decreed(Stamp),
    /// The caller must save that tokens up to this one are used, before this node can use them.
    Reserve(Token),
    /// A group can start only once this node is fenced.
    FenceNeeded {
        /// The group.
        group: GroupId,
        /// The node.
        node: NodeId,
        /// The start to fence; `None` if none is known.
        boot: Option<BootId>,
    },
    /// The caller must save this of the settings, so that it outlives this process.
    Save(Record),
    /// Other settings are in force.
    Settings(Version),
    /// The caller must save the [floors](crate::floor::Floors::all), which have this revision.
    SaveFloors(Revision),
    /// Something has changed of the [floor](Engine::floor) of a group.
    Floors,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns the next change since the last report, or `None`.
    #[must_use]
    pub fn poll_event(&mut self) -> Option<Event> {
        // A command comes before its effects.
        if let Some(stamp) = self.admin.poll() {
            return Some(Event::Decreed(stamp));
        }
        // What is said of groups is meant by the settings in force.
        if let Some(version) = self.poll_settings() {
            return Some(Event::Settings(version));
        }
        for (group, state) in GroupId::all().zip(&mut self.groups) {
            if state.reported != (state.role, state.reason) {
                state.reported = (state.role, state.reason);
                return Some(Event::Group { group, role: state.role, reason: state.reason });
            }
        }
        for node in self.member.others().iter() {
            let condition = self.condition(node);
            let place = self.member.others().place(node);
            let reported = place.and_then(|place| self.conditions.get_mut(place));
            if let Some(reported) = reported.filter(|reported| **reported != condition) {
                *reported = condition;
                return Some(Event::Peer { node, condition });
            }
        }
        let may_save = self.member.voter.is_lock_saved() || self.has_rules_of_0_3;
        if may_save && let Some(record) = self.member.change.poll_record() {
            self.member.founding.has_record = self.member.founding.is_on;
            return Some(Event::Save(record));
        }
        self.poll_reserve().or_else(|| self.poll_floors()).or_else(|| self.poll_fence())
    }

    /// Returns the condition of `node`.
    #[must_use]
    pub fn condition(&self, node: NodeId) -> Condition {
        let Some(peer) = self.member.peers.get(node) else {
            return Condition::Unmet;
        };
        match (peer.session(), peer.ending()) {
            (Some(session), _) => Condition::Alive(session.boot),
            (None, Some(Ending::Lost(boot))) => Condition::Lost(boot),
            (None, Some(Ending::Left(boot))) => Condition::Left(boot),
            (None, None) => Condition::Unmet,
        }
    }

    fn poll_reserve(&mut self) -> Option<Event> {
        let groups = self.groups.iter().map(|state| state.largest);
        let learned = (!self.has_rules_of_0_3).then(|| self.member.voter.largest_token(LOCK));
        let largest = groups.chain([self.settings.lock.largest()]).chain(learned).max()?;
        let ahead = if self.is_fenced_pair() { pair::TOKENS_AHEAD } else { promise::AHEAD };
        self.member.voter.poll_reserve_of(ahead, largest).map(Event::Reserve)
    }

    fn poll_fence(&mut self) -> Option<Event> {
        // Claims end and nodes return also while nobody may be fenced yet.
        let may_fence = self.now.has_reached(self.fence_from());
        if !may_fence && self.has_rules_of_0_3 {
            return None;
        }
        for group in GroupId::all().take(self.groups.len()) {
            // No node is fenced for a claim that lacks a quorum, or that a living node objects to.
            let is_claimed = matches!(self.group(group)?.role, Role::Claiming(_));
            if !is_claimed || !matches!(self.obstacle(group), Some(Obstacle::Unfenced(_))) {
                self.with(group, |state| state.fence_asked = NodeSet::EMPTY);
                continue;
            }
            // A node that came back and was lost again must be fenced again.
            let present: NodeSet = self.unfenced(group).map(|(node, _)| node).collect();
            let asked = self.group(group)?.fence_asked.intersection(present);
            self.with(group, |state| state.fence_asked = asked);
            let unasked = self.unfenced(group).find(|(node, _)| !asked.contains(*node));
            let Some((node, boot)) = unasked.filter(|_| may_fence) else { continue };
            self.with(group, |state| state.fence_asked.insert(node));
            return Some(Event::FenceNeeded { group, node, boot });
        }
        None
    }
}
