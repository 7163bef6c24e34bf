//! An enforcer in the kernel: put in place of whatever an earlier life has left, and closed.

use std::sync::Arc;

use super::super::attachment::Attachments;
use super::super::attachment_thread::Guard;
use super::super::bpf::translated_priority;
use super::super::bpf::word::Field;
use super::super::error::Error;
use super::super::nftables::Nftables;
use super::super::nftables::nat::Covered;
use super::super::programs::{Programs, Records};
use super::super::subject::{InterfaceName, Subject};
use super::{Enforcer, Leftover, PLACES};

/// An enforcer at work.
#[derive(Debug)]
pub(super) enum Mechanism {
    Bpf(Arc<Records>, Box<Guard>),
    Nftables(Box<Nftables>),
    ValidLifetime,
}

impl Mechanism {
    /// Puts an enforcer in place and removes what another one left.
    pub(super) fn start(
        enforcer: Enforcer,
        subjects: &[Subject],
        left: &[Leftover],
        home: &[u32],
    ) -> Result<Self, Error> {
        match enforcer {
            Enforcer::Bpf => {
                let records = Records::new()?;
                for Leftover { place, interface } in left.iter().copied() {
                    records.set(place, Field::Installed, u64::MAX);
                    records.set(place, Field::Seat, interface.into());
                }
                let guard = Guard::open(Programs::load(&records, subjects)?, home)?;
                clear_tables();
                Ok(Self::Bpf(Arc::new(records), Box::new(guard)))
            }
            Enforcer::Nftables => {
                let located = |left: &Leftover| match *subjects.get(left.place)? {
                    Subject::LinkLocal(ip, _) => {
                        Some(Subject::LinkLocal(ip, InterfaceName::of(left.interface)))
                    }
                    subject => Some(subject),
                };
                let left: Vec<Subject> = left.iter().filter_map(located).collect();
                let tables = Nftables::open(subjects, &left, home)?;
                clear_programs();
                Ok(Self::Nftables(Box::new(tables)))
            }
            Enforcer::ValidLifetime if subjects.iter().any(Subject::is_mac) => {
                Err(Error::NoMacLease)
            }
            Enforcer::ValidLifetime => {
                clear_programs();
                clear_tables();
                Ok(Self::ValidLifetime)
            }
        }
    }

    /// Returns what the table for NAT has to know of `subjects`.
    pub(super) fn covered(&self, subjects: &[Subject]) -> Vec<Covered> {
        let priority = |place| matches!(self, Self::Bpf(..)).then(|| translated_priority(place));
        let covered = |(place, subject): (usize, &Subject)| match *subject {
            Subject::Ip(ip, _) => Some(Covered { ip, priority: priority(place) }),
            Subject::LinkLocal(..) | Subject::Mac(_) | Subject::Vacant => None,
        };
        subjects.iter().enumerate().filter_map(covered).collect()
    }

    /// Closes subjects, given by place and by value.
    pub(super) fn close(&mut self, slots: &[usize], subjects: &[Subject]) -> Result<(), Error> {
        match self {
            Self::Bpf(records, _) => {
                slots.iter().for_each(|slot| records.set(*slot, Field::Deadline, 0));
                Ok(())
            }
            Self::Nftables(tables) => tables.revoke(subjects),
            // Deleting the address is what closes it.
            Self::ValidLifetime => Ok(()),
        }
    }

    /// Takes in that subjects, given by place and by value, are not installed.
    pub(super) fn vacate(&mut self, slots: &[usize], subjects: &[Subject]) -> Result<(), Error> {
        match self {
            Self::Bpf(records, _) => {
                slots.iter().for_each(|slot| records.vacate(*slot));
                Ok(())
            }
            Self::Nftables(tables) => tables.vacate(subjects),
            Self::ValidLifetime => Ok(()),
        }
    }

    pub(super) fn vacate_all(&mut self) -> Result<(), Error> {
        match self {
            Self::Nftables(tables) => tables.vacate_all(),
            _ => self.vacate(&(0..PLACES).collect::<Vec<_>>(), &[]),
        }
    }
}

/// Removes programs of an earlier life; who may not, finds none that it could have left.
fn clear_programs() {
    let _ = Attachments::list().and_then(|mut attachments| attachments.detach_all());
}

/// Removes tables of an earlier life; a kernel without nftables has none.
fn clear_tables() {
    let _ = Nftables::join().and_then(|mut tables| tables.remove_if_there());
}
