//! The interfaces that routes name by `dev`, as notifications tell of them.

use super::entry::Entry;
use super::fault::{Cause, Fault};
use crate::virtual_ip::netlink::Adapter;

/// The named interfaces, and what is known of those that exist.
#[derive(Debug, Default)]
pub(super) struct Interfaces {
    names: Vec<String>,
    present: Vec<Adapter>,
}

impl Interfaces {
    /// Returns those that `entries` name, of which none is known to exist yet.
    pub(super) fn named_by(entries: &[&Entry]) -> Self {
        let names = entries.iter().filter_map(|entry| entry.dev()).map(str::to_owned);
        Self { names: names.collect(), present: Vec::new() }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Takes in a list of all interfaces.
    pub(super) fn set_all(&mut self, all: Vec<Adapter>) {
        self.present = all.into_iter().filter(|it| self.names.contains(&it.name)).collect();
    }

    /// Takes in an interface that is new, renamed or changed.
    pub(super) fn update(&mut self, interface: &Adapter) {
        self.remove(interface.index);
        if self.names.contains(&interface.name) {
            self.present.retain(|it| it.name != interface.name);
            self.present.push(interface.clone());
        }
    }

    pub(super) fn remove(&mut self, index: u32) {
        self.present.retain(|it| it.index != index);
    }

    /// Returns the index of the `dev` of an entry, if it has one.
    pub(super) fn index(&self, entry: &Entry) -> Result<Option<u32>, Fault> {
        Ok(self.of(entry)?.map(|interface| interface.index))
    }

    /// Returns why the `dev` of an entry cannot carry packets, if it cannot.
    pub(super) fn fault(&self, entry: &Entry) -> Option<Fault> {
        match self.of(entry) {
            Ok(interface) => {
                interface.filter(|it| !it.carrier).map(|_| Fault::new(entry, Cause::InterfaceDown))
            }
            Err(fault) => Some(fault),
        }
    }

    pub(super) fn of(&self, entry: &Entry) -> Result<Option<&Adapter>, Fault> {
        let Some(name) = entry.dev() else { return Ok(None) };
        let found = self.present.iter().find(|interface| interface.name == name);
        found.map(Some).ok_or_else(|| Fault::new(entry, Cause::NoInterface))
    }
}
