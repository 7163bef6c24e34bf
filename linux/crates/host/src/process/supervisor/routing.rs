//! Deletes the routes and policy rules of groups for a daemon that is dead or frozen.

use std::collections::BTreeMap;

use lifesign_core::time::Instant;
use lifesign_net::gateway::{Entry, Kernel};
use lifesign_os::log::{Level, Logger};

/// The routes and rules that groups may have in the kernel, by the index of the group.
#[derive(Debug, Default)]
pub(super) struct GroupRouting(BTreeMap<usize, Known>);

#[derive(Debug)]
struct Known {
    entries: Vec<Entry>,
    /// The end of authority after which they were last deleted.
    deleted_after: Option<Instant>,
}

impl GroupRouting {
    pub(super) fn set(&mut self, group: usize, entries: Vec<Entry>) {
        self.0.insert(group, Known { entries, deleted_after: None });
        self.0.retain(|_, known| !known.entries.is_empty());
    }

    /// Returns the groups that have any.
    pub(super) fn groups(&self) -> impl Iterator<Item = usize> {
        self.0.keys().copied()
    }

    /// Deletes those of the groups whose authority has `ended`, once for each end: a daemon that
    /// wakes up with authority puts them back.
    pub(super) fn delete_overdue(
        &mut self,
        ended: impl Fn(usize) -> Option<Instant>,
        log: &Logger,
    ) {
        for (group, known) in &mut self.0 {
            let end = ended(*group);
            if end.is_some() && std::mem::replace(&mut known.deleted_after, end) != end {
                delete(&known.entries, log);
            }
        }
    }

    pub(super) fn delete_all(&self, log: &Logger) {
        self.0.values().for_each(|known| delete(&known.entries, log));
    }
}

/// What stays is deleted by the next daemon, at its start.
fn delete(entries: &[Entry], log: &Logger) {
    let mut kernel = match Kernel::open() {
        Ok(kernel) => kernel,
        Err(error) => return log.write(Level::Error, format_args!("routes stay: {error}")),
    };
    for entry in entries.iter().rev() {
        if let Err(fault) = kernel.delete(entry, None) {
            log.write(Level::Error, format_args!("{fault}"));
        }
    }
}
