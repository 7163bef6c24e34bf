//! Which adapters may send ARP for addresses that can be on one of several adapters.
//!
//! An adapter that has just appeared answers for the addresses of all others, as Linux does by
//! default, until the daemon has put the lease in force on it and has set `arp_ignore`. A rule in
//! the kernel covers that time: ARP from such an address only leaves by adapters in a set, and a
//! new adapter is not in the set. The set contains all prepared adapters, so an address that moves
//! between them changes nothing here.
//!
//! Neighbour discovery needs no rule, since an adapter only answers for its own addresses.

use nix::errno::Errno;

use super::super::error::Error;
use super::super::subject::{InterfaceName, Subject};
use super::Nftables;
use super::batch::Batch;
use super::content::Finding;
use super::set::Family;

/// The adapters by which ARP may speak for some addresses, and the table that tells the kernel.
#[derive(Debug)]
pub(crate) struct ArpFilter {
    tables: Nftables,
    services: Vec<Subject>,
    /// Each with the name under which it is in the set.
    adapters: Vec<(u32, InterfaceName)>,
}

impl ArpFilter {
    /// Puts the table in place for `services` of IPv4, instead of that of an earlier life, with no
    /// adapter in it. Without services there is none.
    ///
    /// # Errors
    /// [`Error::Call`] where the kernel has no packet filters.
    pub(crate) fn open(services: Vec<Subject>) -> Result<Self, Error> {
        let tables = Nftables::connect("lifesign_adapters")?;
        let mut arp_filter = Self { tables, services, adapters: Vec::new() };
        match arp_filter.services.is_empty() {
            true => arp_filter.remove()?,
            false => arp_filter.install()?,
        }
        Ok(arp_filter)
    }

    /// Lets ARP leave by an adapter, which is prepared.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn allow(&mut self, index: u32) -> Result<(), Error> {
        if self.services.is_empty() {
            return Ok(());
        }
        let name = InterfaceName::of(index);
        if self.adapters.contains(&(index, name)) {
            return Ok(());
        }
        self.forget(index)?;
        self.adapters.push((index, name));
        let outcome = self.change("allow outgoing ARP on an interface", |it| it.add_speaker(name));
        if outcome.is_err() {
            // It is tried again.
            self.adapters.retain(|(known, _)| *known != index);
        }
        outcome
    }

    /// Takes in that an adapter has another name.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn rename(&mut self, index: u32) -> Result<(), Error> {
        let is_allowed = self.adapters.iter().any(|(known, _)| *known == index);
        if is_allowed { self.allow(index) } else { Ok(()) }
    }

    /// Puts the table back if somebody has deleted or altered it.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn keep(&mut self) -> Result<(), Error> {
        if self.services.is_empty() || self.tables.inspect() != Finding::Altered {
            return Ok(());
        }
        self.install()
    }

    /// Takes in that an adapter went: another one may come with its name.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn forget(&mut self, index: u32) -> Result<(), Error> {
        let gone = self.adapters.extract_if(.., |(known, _)| *known == index).last();
        let is_taken = |name: &InterfaceName| self.adapters.iter().any(|(_, other)| other == name);
        let Some(name) = gone.map(|(_, name)| name).filter(|name| !is_taken(name)) else {
            return Ok(());
        };
        self.change("block outgoing ARP on an interface", |it| it.delete_speaker(name))
    }

    /// Removes the table, if it is there.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn remove(&mut self) -> Result<(), Error> {
        self.tables.batch.begin();
        self.tables.batch.remove_tables(&[Family::Arp]);
        self.tables.send("remove the table of interfaces").map_err(|failure| failure.error)
    }

    /// Replaces the table by one with the adapters that are known.
    fn install(&mut self) -> Result<(), Error> {
        self.tables.replace_tables(&[Family::Arp], |tables| {
            let batch = &mut tables.batch;
            batch.begin();
            batch.remove_tables(&[Family::Arp]);
            batch.add_speakers(&self.services);
            self.adapters.iter().for_each(|(_, name)| batch.add_speaker(*name));
            tables.send("install the table of interfaces").map_err(|failure| failure.error)
        })
    }

    /// Sends a change of the set.
    fn change(&mut self, what: &str, write: impl FnOnce(&mut Batch)) -> Result<(), Error> {
        let outcome = self.tables.amend_tables(|tables| {
            tables.batch.begin();
            write(&mut tables.batch);
            tables.send(what).map_err(|failure| failure.error)
        });
        match outcome {
            // Someone flushed every table of this machine.
            Err(error) if error.is(Errno::ENOENT) => self.install(),
            outcome => outcome,
        }
    }
}
