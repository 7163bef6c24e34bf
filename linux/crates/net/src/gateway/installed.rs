//! The routes and rules that one group has in the kernel.

use super::entry::Entry;
use super::events::Event;
use super::fault::Fault;
use super::interfaces::Interfaces;
use super::kernel::{Found, Kernel};

/// What was installed and not removed since, in the order of the settings.
#[derive(Debug, Default)]
pub(super) struct Installed {
    items: Vec<Item>,
}

#[derive(Clone, Debug)]
struct Item {
    entry: Entry,
    /// The interface that a route was last seen on, also if the kernel has chosen it.
    index: Option<u32>,
    /// Whether something has happened that may have removed it.
    is_suspect: bool,
}

impl Installed {
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.items.iter().map(|item| &item.entry)
    }

    /// Returns whether anything may be gone.
    pub(super) fn is_suspect(&self) -> bool {
        self.items.iter().any(|item| item.is_suspect)
    }

    pub(super) fn handle_event(&mut self, event: &Event) {
        self.items.iter_mut().for_each(|item| item.handle_event(event));
    }

    /// Changes to `wanted`, wholly or not at all. What is in both is not touched.
    pub(super) fn change(
        &mut self,
        wanted: &[Entry],
        kernel: &mut Kernel,
        interfaces: &Interfaces,
    ) -> Result<(), Fault> {
        let before = self.items.clone();
        let outcome = self.try_change(wanted, kernel, interfaces);
        if outcome.is_err() {
            let is_old = |entry: &Entry| before.iter().any(|item| item.entry == *entry);
            // What cannot be deleted stays listed, and goes with the group.
            let _ = self.remove_if(|entry| !is_old(entry), kernel);
            let added = self.items.drain(..).filter(|item| !is_old(&item.entry));
            let added: Vec<Item> = added.collect();
            let is_replaced = |old: &Entry| wanted.iter().any(|new| new.collides_with(old));
            for mut item in before {
                item.is_suspect |= is_replaced(&item.entry) && !wanted.contains(&item.entry);
                self.items.push(item);
            }
            self.items.extend(added);
            // What stays suspect is tried again.
            let _ = self.repair(kernel, interfaces, &mut Vec::new());
        }
        outcome
    }

    fn try_change(
        &mut self,
        wanted: &[Entry],
        kernel: &mut Kernel,
        interfaces: &Interfaces,
    ) -> Result<(), Fault> {
        for entry in wanted {
            if self.entries().all(|known| known != entry) {
                let index = interfaces.index(entry)?;
                self.remove_if(|old| old.collides_with(entry), kernel)?;
                kernel.ensure(entry, index)?;
                self.items.push(Item { entry: entry.clone(), index, is_suspect: false });
            }
        }
        self.remove_if(|entry| !wanted.contains(entry), kernel)?;
        self.items.sort_by_key(|item| wanted.iter().position(|entry| *entry == item.entry));
        Ok(())
    }

    /// Puts back what is gone and adds it to `restored`; returns the first fault.
    pub(super) fn repair(
        &mut self,
        kernel: &mut Kernel,
        interfaces: &Interfaces,
        restored: &mut Vec<Entry>,
    ) -> Result<(), Fault> {
        let mut first = Ok(());
        for item in self.items.iter_mut().filter(|item| item.is_suspect) {
            let found = interfaces.index(&item.entry).and_then(|index| {
                let found = kernel.ensure(&item.entry, index)?;
                item.index = index.or(item.index);
                Ok(found)
            });
            item.is_suspect = found.is_err();
            if found == Ok(Found::Missing) {
                restored.push(item.entry.clone());
            }
            if let Err(fault) = found {
                first = first.and(Err(fault));
            }
        }
        first
    }

    /// Deletes the entries that `is_meant`, the last first; returns the first fault.
    pub(super) fn remove_if(
        &mut self,
        is_meant: impl Fn(&Entry) -> bool,
        kernel: &mut Kernel,
    ) -> Result<(), Fault> {
        let mut first = Ok(());
        for at in (0..self.items.len()).rev() {
            let Some(item) = self.items.get(at).filter(|it| is_meant(&it.entry)) else { continue };
            // Metric zero matches any metric, so the request is as exact as it can be.
            match kernel.delete(&item.entry, item.entry.dev().and(item.index)) {
                Ok(_) => drop(self.items.remove(at)),
                Err(fault) => first = first.and(Err(fault)),
            }
        }
        first
    }
}

impl Item {
    /// IPv4 routes go without a notification when their interface goes down or loses its last
    /// address, or when their `src` is deleted. A route that is replaced goes without one, too.
    fn handle_event(&mut self, event: &Event) {
        let route = match &self.entry {
            Entry::Route(route) => route,
            Entry::Rule(rule) => {
                self.is_suspect |=
                    [Event::RuleDeleted(rule.priority), Event::Overrun].contains(event);
                return;
            }
        };
        let is_on = |index| route.reject.is_none() && self.index.is_none_or(|own| own == index);
        self.is_suspect |= match event {
            Event::RouteAdded(added) if added.key == route.key() && added.is_ours => {
                // Whatever came before is made good by that.
                (self.index, self.is_suspect) = (added.index.or(self.index), false);
                return;
            }
            Event::RouteAdded(other) | Event::RouteDeleted(other) => other.key == route.key(),
            Event::Link(interface) => !interface.up && is_on(interface.index),
            Event::LinkDeleted(index) => is_on(*index),
            Event::AddressDeleted(address) => {
                let is_ipv4 = address.ip.is_ipv4() && route.to.ip.is_ipv4();
                route.src == Some(address.ip) || (is_ipv4 && is_on(address.index))
            }
            Event::RuleDeleted(_) => false,
            Event::Overrun => true,
        };
    }
}
