//! The lease as the supervisor has it, for when the daemon is dead.

use std::sync::Arc;

use super::super::attachment::Attachments;
use super::super::bpf::word::Field;
use super::super::error::Error;
use super::super::nftables::Nftables;
use super::super::programs::Records;
use super::super::subject::Subject;
use super::{Lease, Mechanism, PLACES};

/// A hold on a lease that cannot open it.
#[derive(Debug)]
pub(crate) enum Closer {
    Bpf(Arc<Records>),
    Nftables { tables: Box<Nftables>, has_macs: bool },
    ValidLifetime,
}

impl Lease {
    /// Returns another hold on the same lease, good for closing, that a forked process may use.
    ///
    /// # Errors
    /// [`Error::Call`] where no further socket can be opened.
    pub(crate) fn closer(&self) -> Result<Closer, Error> {
        Ok(match &self.mechanism {
            Mechanism::Bpf(records, _) => Closer::Bpf(Arc::clone(records)),
            Mechanism::Nftables(_) => {
                let has_macs = self.subjects.iter().any(Subject::is_mac);
                Closer::Nftables { tables: Box::new(Nftables::join()?), has_macs }
            }
            Mechanism::ValidLifetime => Closer::ValidLifetime,
        })
    }
}

impl Closer {
    /// Closes every address at once.
    pub(crate) fn close(&mut self) -> Result<(), Error> {
        match self {
            Self::Bpf(records) => {
                (0..PLACES).for_each(|place| records.set(place, Field::Deadline, 0));
                Ok(())
            }
            Self::Nftables { tables, has_macs } => tables.revoke_all(*has_macs),
            Self::ValidLifetime => Ok(()),
        }
    }

    /// Takes the enforcer away, once every address is deleted.
    pub(crate) fn remove(&mut self) -> Result<(), Error> {
        match self {
            Self::Bpf(records) => {
                (0..PLACES).for_each(|place| records.vacate(place));
                Attachments::list()?.detach_all()
            }
            Self::Nftables { tables, .. } => tables.remove(),
            Self::ValidLifetime => Ok(()),
        }
    }
}
