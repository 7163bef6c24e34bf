//! Which [advice](crate::advice) a node gives.

use alloc::vec::Vec;

use lifesign_core::engine::ChangeObstacle;
use lifesign_core::group::Role;
use lifesign_core::node::{NodeId, NodeSet};

use super::Node;
use crate::advice::{Advice, Remedy};
use crate::alert::Alert;
use crate::engine::Driven;
use crate::rehearsal::condition::Cause;

impl<E: Driven> Node<E> {
    /// Returns what an operator should do, in that order. This node `is_listed` if the
    /// configuration that it runs with has it.
    #[must_use]
    pub fn advice(&self, is_listed: bool) -> Vec<Advice> {
        let (engine, me) = (&*self.engine, self.me());
        let (quorum, peers) = (&engine.config().quorum, &engine.member().peers);
        let has_text = engine.settings_in_force().1;
        let others = match self.config.quorum_disk {
            Some(_) => quorum.nodes().without(me),
            None => quorum.members().without(me),
        };
        if has_text && !is_listed {
            return [Remedy::StopOrAdd.here()].into();
        } else if self.fencing.links_up.is_empty() && !others.is_empty() {
            return [Remedy::RepairLinks.here()].into();
        }
        let (alive, doubled) = (peers.alive(), self.strangers.doubled(engine));
        let absent = others.difference(alive).difference(doubled);
        let sends = |it: &NodeId| {
            peers.get(*it).is_some_and(|it| it.newcomer(peers.dead(), engine.now()).is_some())
        };
        let unlike = self.node_with_other_services().filter(|_| has_text);
        let unlike = unlike.into_iter().chain(engine.with_other_bindings().iter());
        let awaited = match engine.change_obstacle() {
            Some(ChangeObstacle::Absent(node) | ChangeObstacle::Unread(node)) => Some(node),
            _ => None,
        };
        let returned = engine.gone().intersection(alive.with(me)).intersection(quorum.nodes());
        let stuck = quorum.nodes().iter().filter(|node| self.has_stuck_group(*node));
        let unfenced = self.alerts().into_iter().filter_map(|(alert, _)| match alert {
            Alert::FenceFailed(_, node, _) | Alert::Unfenceable(_, node) => Some(node),
            _ => None,
        });
        let all = [
            Remedy::MendStop.about(stuck),
            Remedy::MendFence.about(unfenced.filter(|it| absent.contains(*it))),
            Remedy::SwitchOffCopy.about(doubled.intersection(alive).iter()),
            Remedy::Restart.about(doubled.difference(alive).iter()),
            Remedy::OpenFirewall.about(absent.iter().filter(sends)),
            Remedy::Reach.about(absent.iter().filter(|it| !sends(it))),
            (!has_text).then_some(Remedy::FetchFile.here()),
            Remedy::Reinstall.about(unlike),
            Remedy::ApplyFile.about(awaited),
            Remedy::Readmit.about(returned.iter()),
            self.possibly_gone().map(|members| Advice { remedy: Remedy::Recover, members }),
        ];
        all.into_iter().flatten().collect()
    }

    fn has_stuck_group(&self, node: NodeId) -> bool {
        let mut own = self.ids().filter_map(|id| self.engine.group(id));
        let is_stuck = match self.conditions_of(node) {
            _ if node == self.me() => own.any(|state| matches!(state.role(), Role::Stuck(_))),
            told => told.is_some_and(|it| it.1.iter().any(|it| it.cause == Cause::Stuck)),
        };
        is_stuck || self.ids().any(|id| self.has_stuck_stray(id, node))
    }

    /// Returns the members to declare gone, if that would help and nothing shows that they run. A
    /// node that has met nobody has lost nobody.
    fn possibly_gone(&self) -> Option<NodeSet> {
        let (engine, silent) = (&*self.engine, self.engine.silent_members());
        let is_open = (engine.has_agreed() || silent.is_empty())
            && !self.strangers.are_supported(engine)
            && self.strangers.doubled(engine).is_empty()
            && self.groups.iter().all(|group| !group.lifecycle.has_addresses())
            && engine.recovery_refusal(silent).is_none();
        is_open.then_some(silent)
    }
}
