//! An operator who edits the files.

use std::sync::Arc;

use lifesign_core::group::{Failback, Guard};
use lifesign_core::time::Duration;
use lifesign_net::config_transfer::id_of;
use lifesign_node::apply;
use lifesign_node::input::Input;

use super::file::{Check, File, GroupFile, ServiceFile, Text, Varied};
use super::host::{Brain, Host};
use super::programs::Slot;
use super::queue::Happening;
use super::{Setup, World};
use crate::fault::{Delivery, Edit};
use crate::seen::Seen;

/// Takes `item` out of a list, or puts it in.
fn toggle<T: PartialEq>(list: &mut Vec<T>, item: T) {
    match list.iter().position(|other| *other == item) {
        Some(at) => _ = list.remove(at),
        None => list.push(item),
    }
}

impl File {
    /// Returns the file after an edit in a group, unless it is the same or `check` refuses it.
    pub(super) fn edited(&self, group: u8, edit: Edit, setup: &Setup) -> Option<Self> {
        let mut file = self.clone();
        match edit {
            Edit::Key(key) => {
                toggle(&mut file.varied, Varied { key, group: key.is_of_group().then_some(group) });
            }
            Edit::Watchdog if self.groups.iter().any(|group| group.guard == Guard::Stop) => {}
            Edit::Watchdog => file.has_watchdog ^= true,
            _ if edit.changes_members() => file.edit_members(edit, setup)?,
            _ => file.edit_group(group, edit, setup)?,
        }
        let is_other = file.text(setup) != self.text(setup);
        (is_other && file.clone().load(setup).is_ok()).then_some(file)
    }

    /// Returns whether each group has the same guard, virtual IPs and programs in both.
    fn has_same_groups(&self, other: &Self) -> bool {
        let essence = |group: &GroupFile| {
            let programs = Vec::from_iter(group.own_services().map(|service| service.program));
            (group.is_renamed, group.guard, group.addresses.clone(), programs)
        };
        self.groups.iter().map(essence).eq(other.groups.iter().map(essence))
    }

    fn edit_members(&mut self, edit: Edit, setup: &Setup) -> Option<()> {
        let spare = (0..setup.servers()).find(|server| !self.servers.contains(server));
        let (goes, comes) = match edit {
            Edit::AddNode => (None, Some(spare?)),
            Edit::RemoveNode if self.servers.len() > 2 => (self.servers.first().copied(), None),
            Edit::ReplaceNode => (self.servers.last().copied(), Some(spare?)),
            Edit::MoveWitness if setup.spare_witnesses > 0 => {
                *self.witnesses.first_mut()? ^= 1;
                (None, None)
            }
            _ => return None,
        };
        let prefers = self.groups.iter_mut().map(|group| &mut group.prefer);
        for servers in prefers.chain([&mut self.servers]) {
            servers.retain(|server| Some(*server) != goes);
            servers.extend(comes);
        }
        for group in &mut self.groups {
            group.remote.retain(|server| Some(*server) != goes);
        }
        Some(())
    }

    fn edit_group(&mut self, number: u8, edit: Edit, setup: &Setup) -> Option<()> {
        let (own, next) = (usize::from(number), (number + 1) % setup.groups);
        let extra = ServiceFile::new(setup, number, Slot::Extra);
        let mut all = self.groups.iter().flat_map(|group| &group.services);
        let has_extra = all.any(|other| other.program.workload() == extra.program.workload());
        let mut addresses = self.groups.iter().flat_map(|group| &group.addresses);
        let is_address_free = addresses.all(|address| *address != number);
        let group = self.groups.get_mut(own)?;
        match edit {
            Edit::RemoveGroup if group.is_present() => group.addresses.clear(),
            Edit::RemoveGroup if is_address_free => group.addresses.push(number),
            Edit::RenameGroup => group.is_renamed ^= true,
            Edit::Guard(guard) => {
                group.guard = guard;
                self.has_watchdog |= guard == Guard::Stop && setup.guard != Guard::Stop;
            }
            Edit::Prefer => group.prefer.rotate_left(1),
            Edit::Failback if group.failback == Failback::Off => {
                group.failback = Failback::After(Duration::from_millis(20 * setup.heartbeat_ms));
            }
            Edit::Failback => group.failback = Failback::Off,
            Edit::With => {
                group.with = group.with.xor(Some(next));
                group.check = group.with.is_none().then_some(Check::Process);
            }
            Edit::Apart => toggle(&mut group.apart, next),
            Edit::Avoid => toggle(&mut group.avoid, next),
            Edit::Remote => toggle(&mut group.remote, *self.servers.last()?),
            Edit::SwapAddresses => {
                let addresses = group.addresses.clone();
                self.groups[own].addresses =
                    std::mem::replace(&mut self.groups[usize::from(next)].addresses, addresses);
            }
            Edit::MoveService => {
                let service = group.services.remove(group.first_service()?);
                self.groups[usize::from(next)].services.push(service);
            }
            Edit::AddService if !has_extra => group.services.push(extra),
            Edit::RemoveService => _ = group.services.remove(group.first_service()?),
            _ => group.first_service().and_then(|at| group.services[at].edit(edit, setup))?,
        }
        Some(())
    }
}

impl GroupFile {
    /// Returns the place of the first service that it was given for its holder.
    fn first_service(&self) -> Option<usize> {
        self.services.iter().position(|it| matches!(it.program.slot(), Slot::Main | Slot::Extra))
    }
}

impl ServiceFile {
    fn edit(&mut self, edit: Edit, setup: &Setup) -> Option<()> {
        match edit {
            Edit::RenameService => self.is_renamed ^= true,
            Edit::Everywhere => self.is_everywhere ^= true,
            _ if self.replication.is_some() => return None,
            Edit::Successor => self.program = self.program.successor(),
            Edit::QuickSuccessor => {
                self.program = self.program.successor();
                self.stop_ms = self.stop_ms.div_ceil(2).max(setup.start_us / 1000 + 1);
            }
            _ => return None,
        }
        Some(())
    }
}

/// Returns whether a world fits, and a file can say what it is made of.
#[must_use]
pub fn can_write(setup: &Setup) -> bool {
    let needs_agreement = setup.has_quorum_disk || setup.data.is_some();
    (setup.has_agreement || !needs_agreement)
        && usize::from(setup.servers() + setup.witnesses) <= super::MEMBERS
        && File::new(setup, 0).load(setup).is_ok()
}

/// Returns whether an edit can be made in a group of the file with which a world is installed.
#[must_use]
pub fn can_edit(setup: &Setup, group: u8, edit: Edit) -> bool {
    File::new(setup, 0).edited(group, edit, setup).is_some()
}

impl World {
    /// Edits the file of a server. Nobody delivers a file that `check` refuses.
    pub(super) fn edit(&mut self, number: u8, group: u8, edit: Edit, delivery: Delivery) {
        self.has_other_members |= edit.changes_members();
        // Servers that have never met are an exception of the guarantee.
        let has_met = |member: u8| self.hosts.get(member).is_some_and(|it| it.record().is_some());
        let is_allowed = self.setup.has_agreement
            && (!edit.changes_members() || self.setup.first_members().all(has_met));
        let files = self.hosts.get(number).and_then(|host| host.files.as_ref());
        let file = files.filter(|_| is_allowed).map(|files| &files.own.file);
        let file = file.and_then(|file| file.edited(group, edit, &self.setup));
        let Some(Ok(text)) = file.map(|file| self.load(file)) else {
            return self.note("that edit is not possible".to_owned());
        };
        self.is_edited = true;
        if !text.file.has_same_groups(&File::new(&self.setup, number)) {
            self.forget_groups();
        }
        self.admit(&text);
        self.see(Seen::Written(edit));
        self.ledger.has_fixed_sites &= !(edit == Edit::Remote || edit.changes_members());
        match delivery {
            Delivery::Saved => self.install(number, &text, false),
            Delivery::Reloaded => self.install(number, &text, true),
            Delivery::ReloadedOnAll => {
                (0..self.setup.servers()).for_each(|server| self.install(server, &text, true));
            }
            Delivery::Applied => _ = self.begin_apply(number, &text),
        }
    }

    /// Tells the oracles that a group's services may be anywhere from now on.
    fn forget_groups(&mut self) {
        if !std::mem::replace(&mut self.has_other_groups, true) {
            self.see(Seen::GroupsEdited);
            for place in 0..usize::from(self.setup.servers()) {
                (0..self.setup.groups).for_each(|group| self.show(place, group));
            }
        }
    }

    /// Tells them that a machine may have any name from now on.
    pub(super) fn mix_names(&mut self) {
        (self.is_edited, self.has_other_members, self.has_mixed_names) = (true, true, true);
        self.forget_groups();
        self.see(Seen::NamesMixed);
    }

    /// Puts a file on a server. One that its last file did not list is started with it.
    pub(super) fn install(&mut self, number: u8, text: &Arc<Text>, reloads: bool) {
        let Some(host) = self.hosts.get_mut(number) else { return };
        let Some(files) = &mut host.files else { return };
        if !std::mem::replace(&mut files.own, Arc::clone(text)).file.servers.contains(&host.name) {
            self.queue.push(self.now, Happening::Boot { node: number });
        }
        if reloads {
            self.tell_daemon(number, Input::Reload);
        }
    }

    /// Gives a server a file for all servers, and returns whether it has begun with it.
    pub(super) fn begin_apply(&mut self, number: u8, text: &Text) -> bool {
        let mut has_begun = false;
        self.command(number, |node, now| has_begun = node.begin_apply(false, now).is_ok());
        let brain = self.hosts.get_mut(number).and_then(|host| host.brain.as_mut());
        if let Some(Brain::Server(process)) = brain.filter(|_| has_begun)
            && let Some(reload) = &process.reload
        {
            let read =
                reload.judge(&text.loaded, &process.node).map(|()| id_of(&text.loaded.source));
            process.replies.push(Input::Apply(apply::Input::Read(read)));
        }
        has_begun
    }

    /// Returns the file on which the servers have agreed last.
    pub(super) fn latest_file(&self) -> &Arc<Text> {
        let files = self.servers().filter_map(|host| host.files.as_ref());
        &files.min_by_key(|files| std::cmp::Reverse(files.epoch)).expect("a server").active
    }

    /// Copies that file to all servers, or that of a change which is under way, and reboots those
    /// that had another. A quorum disk is prepared for its nodes.
    pub(super) fn copy_latest_file(&mut self) {
        let active = Arc::clone(self.latest_file());
        if let ([one, other], true) = (&active.file.servers[..], active.file.has_quorum_disk) {
            self.disks.prepare_for([*one, *other]);
        }
        let coming = |host: &Host| host.offered.get(&host.change()?.latest()?.digest).cloned();
        let coming = self.members().find_map(coming).map(|configuration| configuration.text);
        let latest = coming.unwrap_or_else(|| Arc::clone(&active));
        for number in 0..self.setup.servers() {
            let host = self.hosts.at(number.into());
            let reload = host.process().and_then(|process| process.reload.as_ref());
            let is_listed = latest.file.servers.contains(&number);
            let is_other = host.files.iter().any(|files| !Arc::ptr_eq(&files.own, &latest))
                || host.has_daemon() != is_listed
                || reload.is_some_and(|it| it.is_waiting || !Arc::ptr_eq(&it.file, &latest));
            if !is_listed && active.file.servers.contains(&number) {
                // A node that goes is needed until it has gone.
                self.install(number, &active, false);
                self.boot(number);
            } else if is_other {
                self.install(number, &latest, false);
                self.crash(number);
                self.start(number);
            }
        }
    }
}
