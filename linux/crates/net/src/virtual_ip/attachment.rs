//! The lease's programs on every interface that is up: Linux answers for its addresses on all of
//! them, on tunnels and on loopback too.
//!
//! There are two hooks. [`tcx`] disturbs nobody, but needs Linux 6.6, and attaching waits for an
//! RCU grace period under the lock of all interfaces: some 15 ms. Filters on [`clsact`] are cheap,
//! but nobody can add an `ingress` qdisc beside that one. So tcx is used where there is one, except
//! for the interfaces of containers and guests beyond the first [`FEW`]. A new interface of that
//! kind gets its filters after [`HEAD_START`], in which its owner can add a qdisc.

pub(super) mod clsact;
mod tcx;

use std::collections::BTreeMap;

use lifesign_core::time::{Duration, Instant};
use nix::errno::Errno;

use self::clsact::Qdisc;
use super::error::Error;
use super::interface::Interface;
use super::netlink::Netlink;
use super::programs::Programs;

/// The interfaces of this host, and how the programs are attached to each.
#[derive(Debug)]
pub(super) struct Attachments {
    netlink: Netlink,
    has_tcx: bool,
    interfaces: BTreeMap<u32, Attachment>,
    /// The qdiscs as they were last listed, unless they may have changed.
    qdiscs: Option<BTreeMap<u32, Qdisc>>,
}

#[derive(Debug)]
struct Attachment {
    interface: Interface,
    hook: Option<Hook>,
    /// From when on it may get filters.
    ripe: Instant,
    /// Whether service addresses may be on it.
    is_home: bool,
    /// Whether lifesign has added its `clsact` qdisc.
    has_own_qdisc: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hook {
    Tcx,
    Filters,
}

impl Attachments {
    /// Lists the interfaces, and attaches nothing.
    pub(super) fn list() -> Result<Self, Error> {
        let (netlink, has_tcx) = (Netlink::open()?, tcx::is_available());
        let mut attachments = Self { netlink, has_tcx, interfaces: BTreeMap::new(), qdiscs: None };
        attachments.list_again(None)?;
        Ok(attachments)
    }

    /// Behaves as on a kernel without tcx from here on.
    #[cfg(test)]
    pub(super) const fn forgo_tcx(&mut self) {
        self.has_tcx = false;
    }

    /// Takes in the interfaces that are there; unknown ones came up at `now`, or long ago.
    pub(super) fn list_again(&mut self, now: Option<Instant>) -> Result<(), Error> {
        let listed = self.netlink.interfaces()?;
        let mut before = std::mem::take(&mut self.interfaces);
        for interface in listed {
            self.interfaces.extend(before.remove_entry(&interface.index));
            self.note(interface, now);
        }
        self.note_traffic_control();
        Ok(())
    }

    /// Takes in what an interface is like since `now`, or since long ago.
    pub(super) fn note(&mut self, interface: Interface, now: Option<Instant>) {
        let ripe = now.map_or(Instant::ZERO, |now| now + HEAD_START);
        if let Some(known) = self.interfaces.get_mut(&interface.index) {
            if !known.interface.is_up {
                known.ripe = ripe;
            }
            known.interface = interface;
        } else {
            let (is_home, has_own_qdisc) = (false, false);
            let new = Attachment { interface, hook: None, ripe, is_home, has_own_qdisc };
            self.interfaces.insert(new.interface.index, new);
        }
    }

    /// Forgets an interface that has gone.
    pub(super) fn forget(&mut self, index: u32) {
        self.interfaces.remove(&index);
    }

    /// Takes in that qdiscs may have changed.
    pub(super) fn note_traffic_control(&mut self) {
        self.qdiscs = None;
    }

    /// Notes that service addresses may be on an interface, which gets the programs at once, up or
    /// not, and in both directions.
    pub(super) fn make_home(&mut self, index: u32, now: Instant) -> Result<(), Error> {
        if !self.interfaces.contains_key(&index) {
            self.list_again(Some(now))?;
        }
        self.set_home(index, true);
        self.note_traffic_control();
        Ok(())
    }

    pub(super) fn set_home(&mut self, index: u32, is_home: bool) {
        self.interfaces.entry(index).and_modify(|known| known.is_home = is_home);
    }

    pub(super) fn indices(&self) -> Vec<u32> {
        self.interfaces.keys().copied().collect()
    }

    /// Returns the interfaces from which programs can go without an event.
    pub(super) fn with_tcx(&self) -> impl Iterator<Item = u32> {
        let attached = self.interfaces.iter().filter(|(_, it)| it.hook == Some(Hook::Tcx));
        attached.map(|(index, _)| *index)
    }

    pub(super) fn is_home(&self, index: u32) -> bool {
        self.interfaces.get(&index).is_some_and(|known| known.is_home)
    }

    pub(super) fn name(&self, index: u32) -> Option<&str> {
        self.interfaces.get(&index).map(|known| known.interface.name.as_str())
    }

    /// Makes `programs` the only ones of ours on an interface. Returns when to try again if the
    /// interface is too new.
    ///
    /// # Errors
    /// [`Error::ForeignFilter`], [`Error::ForeignQdisc`], [`Error::NoClsact`], [`Error::Call`].
    pub(super) fn attach(
        &mut self,
        index: u32,
        programs: &Programs,
        now: Instant,
    ) -> Result<Option<Instant>, Error> {
        let Some(known) = self.interfaces.get(&index) else { return Ok(None) };
        let Attachment { ref interface, hook, ripe, is_home, .. } = *known;
        if hook.is_none() && !interface.is_up && !is_home {
            return Ok(None);
        }
        let is_of_guest = interface.is_of_guest && !is_home;
        let attached = self.interfaces.values().filter(|it| it.hook.is_some());
        let is_in_crowd = is_of_guest && attached.take(FEW).count() == FEW;
        let wanted = match hook {
            Some(hook) => hook,
            None if self.has_tcx && !is_in_crowd => Hook::Tcx,
            None if now < ripe && (is_in_crowd || is_of_guest && interface.is_port) => {
                return Ok(Some(ripe));
            }
            None => Hook::Filters,
        };
        let outcome = match wanted {
            Hook::Tcx => self.attach_tcx(index, programs),
            Hook::Filters => match self.attach_filters(index, programs) {
                Err(_) if self.has_tcx => self.attach_tcx(index, programs),
                outcome => outcome,
            },
        };
        unless_gone(outcome).map(|()| None)
    }

    /// Removes every program of ours from every interface, also those of an earlier life.
    ///
    /// # Errors
    /// The first failure; everything else has been tried all the same.
    pub(super) fn detach_all(&mut self) -> Result<(), Error> {
        let mut first = self.list_again(None);
        for index in self.indices() {
            let detached = self.detach(index);
            first = first.and(detached);
        }
        first
    }

    /// Removes every program of ours from an interface that needs none.
    pub(super) fn detach_if_unused(&mut self, index: u32) -> Result<(), Error> {
        let is_unused = self.interfaces.get(&index).is_some_and(|known| known.hook.is_none());
        if is_unused { self.detach(index) } else { Ok(()) }
    }

    fn detach(&mut self, index: u32) -> Result<(), Error> {
        self.interfaces.entry(index).and_modify(|known| known.hook = None);
        let [tcx, filters] = [self.detach_tcx(index), self.detach_filters(index)].map(unless_gone);
        tcx.and(filters)
    }

    fn attach_tcx(&mut self, index: u32, programs: &Programs) -> Result<(), Error> {
        tcx::attach(index, programs).map_err(|errno| self.failed("attach", index, errno))?;
        if self.set_hook(index, Hook::Tcx) { self.detach_filters(index) } else { Ok(()) }
    }

    fn attach_filters(&mut self, index: u32, programs: &Programs) -> Result<(), Error> {
        let there = self.qdisc(index)?;
        let Some(known) = self.interfaces.get_mut(&index) else { return Ok(()) };
        let interface = &known.interface;
        // Whoever has a tcx program that accepts packets keeps them from all filters.
        let is_bypassed = self.has_tcx && tcx::has_foreign(index).unwrap_or(true);
        if is_bypassed || (there == Some(Qdisc::Ingress) && (known.is_home || self.has_tcx)) {
            return Err(Error::ForeignQdisc { interface: interface.name.clone() });
        }
        if there.is_none() {
            self.netlink.add_clsact(interface)?;
            known.has_own_qdisc = true;
            self.qdiscs.get_or_insert_default().insert(index, Qdisc::Clsact);
        }
        let on = (interface, there.unwrap_or(Qdisc::Clsact));
        self.netlink.put_filters(on, programs, &mut known.has_own_qdisc)?;
        if self.set_hook(index, Hook::Filters) { self.detach_tcx(index) } else { Ok(()) }
    }

    fn detach_tcx(&self, index: u32) -> Result<(), Error> {
        let outcome = if self.has_tcx { tcx::detach(index) } else { Ok(()) };
        outcome.map_err(|errno| self.failed("detach", index, errno))
    }

    fn detach_filters(&mut self, index: u32) -> Result<(), Error> {
        let (Some(qdisc), Some(known)) = (self.qdisc(index)?, self.interfaces.get_mut(&index))
        else {
            return Ok(());
        };
        let is_own = std::mem::take(&mut known.has_own_qdisc);
        self.netlink.remove_filters((&known.interface, qdisc), is_own)
    }

    /// Notes which hook an interface has, and returns whether that is news.
    fn set_hook(&mut self, index: u32, hook: Hook) -> bool {
        self.interfaces.get_mut(&index).is_some_and(|known| known.hook.replace(hook) != Some(hook))
    }

    fn qdisc(&mut self, index: u32) -> Result<Option<Qdisc>, Error> {
        if self.qdiscs.is_none() {
            self.qdiscs = Some(self.netlink.qdiscs()?);
        }
        Ok(self.qdiscs.as_ref().and_then(|qdiscs| qdiscs.get(&index).copied()))
    }

    fn failed(&self, verb: &str, index: u32, errno: Errno) -> Error {
        Error::call(format!("{verb} BPF on {}", self.name(index).unwrap_or_default()))(errno)
    }
}

/// An interface that has gone meanwhile needs nothing.
fn unless_gone(outcome: Result<(), Error>) -> Result<(), Error> {
    outcome.or_else(|error| if error.is(Errno::ENODEV) { Ok(()) } else { Err(error) })
}

/// Up to how many interfaces tcx is fast enough.
const FEW: usize = 12;
const HEAD_START: Duration = Duration::from_millis(1000);

#[cfg(test)]
mod tests;
