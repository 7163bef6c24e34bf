//! Programs as `cls_bpf` filters on the `clsact` qdisc of an interface.
//!
//! The filters have priority 1, since an earlier filter that accepts a packet would keep it from
//! ours. They never accept a packet themselves, so other people's filters see all that passes.
//! Filters of one priority must be of one kind; among `bpf` filters the newest runs first.
//!
//! The handle of a filter says whether lifesign has added the qdisc, so that a later life knows
//! whether to remove it.

use std::collections::BTreeMap;

use lifesign_os::sys::bpf::descriptor_number;
use nix::errno::Errno;

use super::super::bpf::Role;
use super::super::error::Error;
use super::super::interface::Interface;
use super::super::message::{Attributes, Message, Writer};
use super::super::netlink::Netlink;
use super::super::programs::{Program, Programs, name};
use super::super::routing::number;

/// The qdisc that takes filters for arriving packets; an interface has at most one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Qdisc {
    /// For both directions.
    Clsact,
    /// Somebody else's, without an egress hook.
    Ingress,
}

impl Qdisc {
    /// Returns the programs that go on it, each with its parent.
    const fn hooks(self) -> &'static [(Role, u32)] {
        match self {
            Self::Clsact => &[(Role::Egress, EGRESS), (Role::Ingress, INGRESS)],
            Self::Ingress => &[(Role::IngressOnly, INGRESS)],
        }
    }
}

/// A filter as the kernel lists it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Filter {
    handle: u32,
    /// The priority in the upper half, and the protocol.
    info: u32,
    /// Whether it is in the chain at which classification begins.
    is_in_first_chain: bool,
    /// The program, if it is a `bpf` filter.
    program: Option<u32>,
}

impl Filter {
    const fn is_ours(&self) -> bool {
        self.can_share() && self.handle & !(OWN_QDISC | SPARE) == HANDLE
    }

    /// Whether a filter of ours can have the same priority.
    const fn can_share(&self) -> bool {
        self.is_in_first_chain && self.info == INFO && self.program.is_some()
    }

    const fn is_in_the_way(&self) -> bool {
        self.is_in_first_chain && self.info >> 16 == INFO >> 16 && !self.can_share()
    }
}

impl Netlink {
    /// Returns the qdisc of each interface that has one.
    pub(super) fn qdiscs(&mut self) -> Result<BTreeMap<u32, Qdisc>, Error> {
        self.begin(libc::RTM_GETQDISC, libc::NLM_F_DUMP).put(&[0; HEADER_LEN]);
        Ok(self.dump("list qdiscs", libc::RTM_NEWQDISC, read_qdisc)?.into_iter().collect())
    }

    pub(super) fn add_clsact(&mut self, interface: &Interface) -> Result<(), Error> {
        let writer = self.begin(libc::RTM_NEWQDISC, libc::NLM_F_CREATE | libc::NLM_F_EXCL);
        put_header(writer, [interface.index, QDISC_HANDLE, QDISC_PARENT, 0]);
        writer.text(KIND, "clsact");
        self.request(|| format!("add a clsact qdisc to {}", interface.name))
            .map_err(|error| if error.is(Errno::ENOENT) { Error::NoClsact } else { error })
    }

    /// Makes `programs` the first filters of a qdisc, and the only ones of ours. `is_own` says
    /// whether lifesign has added the qdisc, and becomes true if an earlier life did.
    ///
    /// # Errors
    /// [`Error::ForeignFilter`], [`Error::NoClsact`], [`Error::Call`].
    pub(super) fn put_filters(
        &mut self,
        (interface, qdisc): (&Interface, Qdisc),
        programs: &Programs,
        is_own: &mut bool,
    ) -> Result<(), Error> {
        for (role, parent) in qdisc.hooks().iter().copied() {
            let mut there = self.filters(interface, parent)?;
            if there.iter().any(Filter::is_in_the_way) {
                return Err(Error::ForeignFilter { interface: interface.name.clone() });
            }
            let program = programs.of(role);
            let first = there.iter().find(|filter| filter.is_in_first_chain).copied();
            there.retain(Filter::is_ours);
            *is_own |= there.iter().any(|filter| filter.handle & OWN_QDISC != 0);
            let kept = first.filter(|first| first.is_ours() && first.program == Some(program.id));
            // One stays until the new one is in place.
            let kept = kept.or_else(|| there.first().copied());
            for filter in there.iter().filter(|filter| Some(**filter) != kept) {
                self.delete_filter(interface, parent, filter.handle)?;
            }
            if kept.is_some_and(|kept| Some(kept) == first && kept.program == Some(program.id)) {
                continue;
            }
            let spare = kept.map_or(0, |kept| !kept.handle & SPARE);
            let handle = HANDLE | spare | if *is_own { OWN_QDISC } else { 0 };
            self.add_filter(interface, (parent, handle), (role, program))?;
            if let Some(kept) = kept {
                self.delete_filter(interface, parent, kept.handle)?;
            }
        }
        Ok(())
    }

    /// Removes every filter of ours from a qdisc, also those of an earlier life, and the qdisc too
    /// if lifesign has added it and nobody else uses it.
    pub(super) fn remove_filters(
        &mut self,
        (interface, qdisc): (&Interface, Qdisc),
        mut is_own: bool,
    ) -> Result<(), Error> {
        let (mut ours, mut is_shared) = (Vec::new(), false);
        for (_, parent) in qdisc.hooks() {
            for filter in self.filters(interface, *parent)? {
                is_shared |= !filter.is_ours();
                is_own |= filter.is_ours() && filter.handle & OWN_QDISC != 0;
                ours.extend(filter.is_ours().then_some((*parent, filter.handle)));
            }
        }
        if is_own && !is_shared && qdisc == Qdisc::Clsact {
            let header = [interface.index, QDISC_HANDLE, QDISC_PARENT, 0];
            put_header(self.begin(libc::RTM_DELQDISC, 0), header);
            return self.request(|| format!("delete the clsact qdisc of {}", interface.name));
        }
        ours.into_iter().try_for_each(|(on, handle)| self.delete_filter(interface, on, handle))
    }

    /// Returns the filters of one direction in the order in which they run.
    fn filters(&mut self, interface: &Interface, parent: u32) -> Result<Vec<Filter>, Error> {
        let writer = self.begin(libc::RTM_GETTFILTER, libc::NLM_F_DUMP);
        put_header(writer, [interface.index, 0, parent, 0]);
        self.dump("list traffic control filters", libc::RTM_NEWTFILTER, read_filter)
    }

    fn add_filter(
        &mut self,
        interface: &Interface,
        (parent, handle): (u32, u32),
        (role, program): (Role, &Program),
    ) -> Result<(), Error> {
        let writer = self.begin(libc::RTM_NEWTFILTER, libc::NLM_F_CREATE | libc::NLM_F_EXCL);
        put_header(writer, [interface.index, handle, parent, INFO]);
        writer.text(KIND, "bpf");
        writer.nest(OPTIONS, |options| {
            options.attribute(BPF_FD, &descriptor_number(&program.descriptor).to_ne_bytes());
            options.attribute(BPF_NAME, name(role).to_bytes_with_nul());
            options.attribute(BPF_FLAGS, &DIRECT_ACTION.to_ne_bytes());
            // An offloading driver could refuse the program, and could not run it.
            options.attribute(BPF_FLAGS_GENERAL, &SKIP_HARDWARE.to_ne_bytes());
        });
        self.request(|| format!("add a BPF filter to {}", interface.name))
            .map_err(|error| if error.is(Errno::ENOENT) { Error::NoClsact } else { error })
    }

    fn delete_filter(&mut self, from: &Interface, parent: u32, handle: u32) -> Result<(), Error> {
        let writer = self.begin(libc::RTM_DELTFILTER, 0);
        put_header(writer, [from.index, handle, parent, INFO]);
        writer.text(KIND, "bpf");
        self.request(|| format!("delete a BPF filter from {}", from.name))
    }
}

/// Returns the interface that a message about a qdisc or a filter names.
pub(in crate::virtual_ip) fn interface_of(message: &Message<'_>) -> Option<u32> {
    read_header(message).map(|[index, ..]| index)
}

/// Writes `struct tcmsg`: interface, handle, parent and info.
fn put_header(writer: &mut Writer, fields: [u32; 4]) {
    writer.put(&[0; 4]);
    fields.iter().for_each(|field| writer.put(&field.to_ne_bytes()));
}

fn read_header(message: &Message<'_>) -> Option<[u32; 4]> {
    let field = |at: usize| number(message.body.get(at..at + 4)?);
    Some([field(4)?, field(8)?, field(12)?, field(16)?])
}

fn read_qdisc(message: &Message<'_>) -> Option<(u32, Qdisc)> {
    let [index, ..] = read_header(message)?;
    match message.attributes(HEADER_LEN).value(KIND)? {
        b"clsact\0" => Some((index, Qdisc::Clsact)),
        b"ingress\0" => Some((index, Qdisc::Ingress)),
        _ => None,
    }
}

/// Reads a filter; nothing for the line without a handle that heads the `bpf` filters of a
/// priority.
fn read_filter(message: &Message<'_>) -> Option<Filter> {
    let [_, handle, _, info] = read_header(message)?;
    let attributes = message.attributes(HEADER_LEN);
    let is_bpf = attributes.value(KIND) == Some(b"bpf\0");
    if is_bpf && handle == 0 {
        return None;
    }
    let options = Attributes::new(attributes.value(OPTIONS).unwrap_or(&[]));
    let id = options.value(BPF_ID).and_then(number);
    let is_in_first_chain = attributes.value(CHAIN).and_then(number).unwrap_or(0) == 0;
    Some(Filter { handle, info, is_in_first_chain, program: is_bpf.then(|| id.unwrap_or(0)) })
}

const HEADER_LEN: usize = 20;
const QDISC_HANDLE: u32 = 0xffff_0000;
/// `TC_H_CLSACT`, and its two classes.
const QDISC_PARENT: u32 = 0xffff_fff1;
const INGRESS: u32 = 0xffff_fff2;
const EGRESS: u32 = 0xffff_fff3;
/// Priority 1, and all protocols (`ETH_P_ALL` in network order).
const INFO: u32 = 1 << 16 | 3_u16.to_be() as u32;
/// The handle of our filters, apart from these two bits.
const HANDLE: u32 = 0x4c53_0000;
const OWN_QDISC: u32 = 2;
/// Tells a filter from the one that it replaces.
const SPARE: u32 = 1;

// `TCA_*` of linux/rtnetlink.h, and `TCA_BPF_*` of linux/pkt_cls.h.
const KIND: u16 = 1;
const OPTIONS: u16 = 2;
const CHAIN: u16 = 11;
const BPF_FD: u16 = 6;
const BPF_NAME: u16 = 7;
const BPF_FLAGS: u16 = 8;
const BPF_FLAGS_GENERAL: u16 = 9;
const BPF_ID: u16 = 11;
const DIRECT_ACTION: u32 = 1;
const SKIP_HARDWARE: u32 = 1;
