//! Changed settings of groups that run: what is up is not touched, and does not notice.
//!
//! Limits, monitors and stop commands count from the next time they are used. Where a service is to
//! be started in another way, another program may be meant. Then what runs is watched and stopped
//! as it was started, and the next start is the first by the new settings.

use std::task::Poll;

use lifesign_core::group::GroupId;
use lifesign_host::config::Config;
use lifesign_net::virtual_ip::error::Error;
use lifesign_net::virtual_ip::{ServiceAddress, StagedChange};

use super::{Group, Groups};
use crate::alert::Alert;
use crate::node::Node;

fn alert_unchanged(id: GroupId, error: Option<&Error>, node: &mut Node) {
    let name = node.group_name(id.index());
    let text = error.map(|it| format!("{name}: {it}; restart lifesign on this node"));
    node.set_alert(Alert::AddressesUnchanged(id), text);
}

impl Groups {
    /// Goes on with the settings that `node` has by now in place of those `before`, and returns
    /// whether every address has gone that had to.
    pub(crate) fn take_up(&mut self, before: &Config, node: &mut Node) -> bool {
        let count = node.settings.groups_in_use().len().max(self.all.len());
        self.all.resize_with(count, Group::default);
        self.take_up_services(before, node);
        let known = before.groups.iter().zip(&node.settings.groups);
        let moved = GroupId::all().zip(known);
        let moved = moved.filter(|(_, (old, new))| old.addresses != new.addresses);
        let moved: Vec<GroupId> = moved.map(|(id, _)| id).collect();
        if moved.is_empty() {
            return true;
        }
        let all = node.settings.groups.iter().flat_map(|group| group.addresses.clone());
        self.supervisor.set_addresses(all.collect());
        let addresses = |settings: &Config, id: GroupId| {
            settings.groups.get(id.index()).map(|group| group.addresses.clone()).unwrap_or_default()
        };
        // An address that goes to another group leaves its own first.
        let mut has_gone = true;
        for id in &moved {
            let (mut kept, new) = (addresses(before, *id), addresses(&node.settings, *id));
            let count = kept.len();
            kept.retain(|address| new.contains(address));
            if kept.len() < count {
                has_gone &= self.change_addresses(*id, &kept, node);
            }
        }
        for id in &moved {
            self.change_addresses(*id, &addresses(&node.settings, *id), node);
            self.changing.insert(*id);
        }
        if let Err(error) = self.addresses.commit() {
            moved.iter().for_each(|id| alert_unchanged(*id, Some(&error), node));
        }
        self.take_new_addresses(node);
        self.look_at_adapters(node);
        has_gone
    }

    /// Has the kernel lease forget the addresses that have left, unless a change may yet add some.
    pub(crate) fn finish_change(&mut self, node: &Node) {
        if node.core.next_settings().is_none() {
            self.addresses.finish();
        }
    }

    /// Has held groups take their new addresses, once the kernel lease has answered.
    pub(crate) fn take_new_addresses(&mut self, node: &mut Node) {
        for id in self.changing.iter() {
            if let Poll::Ready(outcome) = self.addresses.poll_enforced(id.index()) {
                if let Err(error) = outcome {
                    alert_unchanged(id, Some(&error), node);
                }
                self.changing.remove(id);
                self.recover(id, node);
            }
        }
    }

    fn change_addresses(
        &mut self,
        id: GroupId,
        services: &[ServiceAddress],
        node: &mut Node,
    ) -> bool {
        let result = self.addresses.stage(id.index(), services);
        alert_unchanged(id, result.as_ref().err(), node);
        result.is_ok()
    }

    fn take_up_services(&mut self, before: &Config, node: &mut Node) {
        self.note_removed(before, node);
        let known = before.groups.iter().zip(&node.settings.groups);
        for (id, (old, new)) in GroupId::all().zip(known).filter(|(_, (old, new))| old != new) {
            let Some(group) = self.all.get_mut(id.index()) else { continue };
            if old.name != new.name {
                group.moves = Default::default();
                let events = [Alert::Disputed(id), Alert::Unguarded(id), Alert::Addresses(id)];
                node.journal.end(|alert| events.contains(alert));
            }
            self.started.take_up(id, &node.settings);
            self.tell_started();
            if old.callers.refresh != new.callers.refresh {
                // The group is there, as it has a number.
                let _known = self.addresses.refresh(id.index(), &new.callers.refresh);
            }
        }
    }
}
