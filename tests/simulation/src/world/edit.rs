//! An operator who edits the files.

use std::sync::Arc;

use lifesign_core::group::Failback;
use lifesign_core::time::Duration;
use lifesign_net::config_transfer::id_of;
use lifesign_node::apply;
use lifesign_node::input::Input;

use super::file::{File, ServiceFile, Text};
use super::host::Brain;
use super::programs::Slot;
use super::{Setup, World};
use crate::fault::{Delivery, Edit};
use crate::seen::Seen;

impl File {
    /// Makes an edit in a group, unless it has nothing of that kind.
    fn edit(&mut self, number: u8, edit: Edit, setup: &Setup) -> Option<()> {
        let (own, next) = (usize::from(number), usize::from((number + 1) % setup.groups));
        let group = self.groups.get_mut(own)?;
        let is_main =
            |service: &ServiceFile| matches!(service.program.slot(), Slot::Main | Slot::Extra);
        let at = group.services.iter().position(is_main);
        match edit {
            Edit::RenameGroup => group.is_renamed ^= true,
            Edit::Guard(guard) => group.guard = guard,
            Edit::FenceIfStuck => group.fences_if_stuck ^= true,
            Edit::AddressesLast => group.addresses_last ^= true,
            Edit::Prefer => group.home = (group.home + 1) % setup.nodes,
            Edit::Failback if group.failback == Failback::Off => {
                group.failback = Failback::After(Duration::from_millis(20 * setup.heartbeat_ms));
            }
            Edit::Failback => group.failback = Failback::Off,
            Edit::Promise if self.promise_ms == setup.promise_ms => self.promise_ms *= 3,
            Edit::Promise => self.promise_ms = setup.promise_ms,
            Edit::SwapAddresses => {
                let address = group.address;
                self.groups[own].address =
                    std::mem::replace(&mut self.groups[next].address, address);
            }
            Edit::MoveService => {
                let service = group.services.remove(at?);
                self.groups[next].services.push(service);
            }
            Edit::AddService => {
                let extra = ServiceFile::new(setup, number, Slot::Extra);
                let mut all = self.groups.iter().flat_map(|group| &group.services);
                all.all(|other| other.program.workload() != extra.program.workload())
                    .then_some(())?;
                self.groups[own].services.push(extra);
            }
            Edit::RemoveService => _ = group.services.remove(at?),
            _ => group.services[at?].edit(edit, setup),
        }
        Some(())
    }
}

impl ServiceFile {
    fn edit(&mut self, edit: Edit, setup: &Setup) {
        let first = Self::new(setup, 0, Slot::Main);
        let other = |present: u64, first: u64| if present == first { 10 * first } else { first };
        match edit {
            Edit::RenameService => self.is_renamed ^= true,
            Edit::Everywhere => self.is_everywhere ^= true,
            Edit::StartTimeout => self.start_ms = other(self.start_ms, first.start_ms),
            Edit::MonitorInterval => self.monitor_ms = other(self.monitor_ms, first.monitor_ms),
            Edit::StopTimeout => self.stop_ms = other(self.stop_ms, first.stop_ms),
            Edit::Successor => self.program = self.program.successor(),
            _ => {
                self.program = self.program.successor();
                self.stop_ms = self.stop_ms.div_ceil(2).max(setup.start_us / 1000 + 1);
            }
        }
    }
}

impl World {
    /// Edits the file of a server. Nobody delivers a file that `check` refuses.
    pub(super) fn edit(&mut self, number: u8, group: u8, edit: Edit, delivery: Delivery) {
        let setup = self.setup.clone();
        let files = self.hosts.get(number).and_then(|host| host.files.as_ref());
        let Some(mut file) =
            files.filter(|_| setup.has_agreement).map(|files| files.own.file.clone())
        else {
            return;
        };
        let Some(Ok(text)) = file.edit(group, edit, &setup).map(|()| self.load(file, &setup))
        else {
            return self.note("that edit is not possible".to_owned());
        };
        if !std::mem::replace(&mut self.is_edited, true) {
            self.see(Seen::Edited);
            for place in 0..usize::from(setup.nodes) {
                (0..setup.groups).for_each(|group| self.show(place, group));
            }
        }
        match delivery {
            Delivery::Saved => self.install(number, &text, false),
            Delivery::Reloaded => self.install(number, &text, true),
            Delivery::ReloadedOnAll => {
                (0..setup.nodes).for_each(|node| self.install(node, &text, true))
            }
            Delivery::Applied => self.begin_apply(number, &text),
        }
    }

    fn install(&mut self, number: u8, text: &Arc<Text>, reloads: bool) {
        let files = self.hosts.get_mut(number).and_then(|host| host.files.as_mut());
        files.into_iter().for_each(|files| files.own = Arc::clone(text));
        if reloads {
            self.command(number, |node, now| node.handle(Input::Reload, now));
        }
    }

    fn begin_apply(&mut self, number: u8, text: &Text) {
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
    }

    /// Returns the file on which the servers have agreed last.
    pub(super) fn latest_file(&self) -> &Arc<Text> {
        let servers = self.hosts.iter().take(self.setup.nodes.into());
        let files = servers.filter_map(|host| host.files.as_ref());
        &files.min_by_key(|files| std::cmp::Reverse(files.epoch)).expect("a server").active
    }

    /// Copies that file to all servers, and reboots those that had another. Returns whether there
    /// was one.
    pub(super) fn copy_latest_file(&mut self) -> bool {
        let latest = Arc::clone(self.latest_file());
        let is_other = |number: &u8| {
            let host = self.hosts.get(*number);
            let files = host.and_then(|host| host.files.as_ref());
            let reload = host.and_then(|host| host.process()?.reload.as_ref());
            files.is_some_and(|files| !Arc::ptr_eq(&files.own, &latest))
                || reload
                    .is_some_and(|reload| reload.is_waiting || !Arc::ptr_eq(&reload.file, &latest))
        };
        let others: Vec<u8> = (0..self.setup.nodes).filter(is_other).collect();
        for number in &others {
            self.install(*number, &latest, false);
            self.crash(*number);
            self.start(*number);
        }
        !others.is_empty()
    }
}
