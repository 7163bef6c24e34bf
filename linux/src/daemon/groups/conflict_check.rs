//! Decides when to probe for an address conflict: whenever no cluster node is known to have held
//! the address just before.

use lifesign_core::frame::Phase;
use lifesign_core::group::{GroupId, Reason, Role};
use lifesign_core::time::Instant;
use lifesign_node::lifecycle::Step;

use super::Groups;
use crate::daemon::journal::Alert;
use crate::daemon::node::Node;

impl Groups {
    /// Notes at the beginning of a claim whether a machine outside the cluster may have the
    /// addresses of a group, and that none has them while the group is held.
    ///
    /// A node that has just offered the group, or left, answered for them. A node that gave it up
    /// otherwise may never have: its own probe may have found another machine.
    pub(super) fn note_conflict_risk(
        &mut self,
        id: GroupId,
        role: Role,
        reason: Reason,
        node: &Node,
    ) {
        let is_given_up = match reason {
            Reason::Released(holder) => {
                let session = node.engine.member().peers.session(holder);
                session.is_some_and(|session| session.body.want(id).is_none())
            }
            _ => false,
        };
        let Some(group) = self.all.get_mut(id.index()) else { return };
        match role {
            Role::Claiming(_) => group.may_conflict |= is_given_up,
            Role::Holding { .. } => group.may_conflict = false,
            _ => {}
        }
    }

    /// Raises an alert that a machine outside the cluster has an address of a group, and ends a
    /// start of the group that has not taken its addresses.
    pub(in crate::daemon) fn handle_conflict(
        &mut self,
        at: usize,
        what: &str,
        node: &mut Node,
    ) -> Option<Step> {
        // Of many addresses in use, one is enough to know.
        let text = format!("{}: {what}", node.group_name(at));
        node.alert(Alert { condition: in_use(at, node), text });
        let group = self.all.get_mut(at)?;
        group.may_conflict = true;
        group.lifecycle.probed(false)
    }

    /// Goes on with the start of a group whose addresses are free.
    pub(in crate::daemon) fn handle_no_conflict(
        &mut self,
        at: usize,
        node: &mut Node,
    ) -> Option<Step> {
        node.journal.end_condition(&in_use(at, node));
        self.all.get_mut(at)?.lifecycle.probed(true)
    }

    /// Forgets the conflicts of groups that a peer has held for longer than its probe takes. The
    /// other machine is gone then, or it was that peer, which took over while this one was paused.
    pub(in crate::daemon) fn look_at_conflicts(&mut self, node: &mut Node, now: Instant) {
        for (id, group) in GroupId::all().zip(&mut self.all).filter(|(_, it)| it.may_conflict) {
            let sessions = node.engine.member().peers.sessions();
            let held = sessions
                .filter_map(|(_, session)| session.body.want(id))
                .find(|want| want.phase == Phase::Holding);
            let Some(held) = held else { continue };
            group.held_elsewhere.take_if(|(token, _)| *token != held.token);
            let (_, since) = *group.held_elsewhere.get_or_insert((held.token, now));
            let known = node.settings.groups.get(id.index());
            if known.is_some_and(|known| now.since(since) > known.conflict_probe.times(2)) {
                group.may_conflict = false;
                node.journal.end_condition(&in_use(id.index(), node));
            }
        }
    }

    /// Returns whether to probe before the addresses of a group are taken.
    pub(super) fn needs_probe(&self, id: GroupId, node: &Node) -> bool {
        let may_conflict = self.all.get(id.index()).is_some_and(|group| group.may_conflict);
        let is_unheld = node.engine.group(id).is_some_and(|state| state.last_holder().is_none());
        let known = node.settings.groups.get(id.index());
        let has_addresses = known.is_some_and(|group| !group.addresses.is_empty());
        (may_conflict || is_unheld) && has_addresses
    }
}

/// Returns the condition of the alert that another machine has an address of a group.
fn in_use(at: usize, node: &Node) -> String {
    format!("{}: in use elsewhere", node.group_name(at))
}
