//! The addresses of groups, and the leases under which they answer.

use lifesign_core::group::{GroupId, Role};
use lifesign_core::time::{Duration, Instant};
use lifesign_node::lifecycle::Step;

use super::Groups;
use crate::daemon::node::Node;
use crate::net::address::error::Error;
use crate::system::clock;

impl Groups {
    /// Returns whether the authority over a group or the lease of its addresses has ended.
    pub(super) fn has_lapsed(&self, id: GroupId, node: &Node) -> bool {
        let lease_end = self.all.get(id.index()).map(|group| group.lease_end);
        let end = node.engine.authority_end(id).zip(lease_end);
        end.is_none_or(|(authority, lease)| clock::now().has_reached(authority.min(lease)))
    }

    /// Gives the addresses of a group up for the rest of its stop, before its services are down.
    pub(super) fn silence(&mut self, id: GroupId, node: &mut Node) {
        if let Some(group) = self.all.get_mut(id.index()) {
            group.lifecycle.silenced();
        }
        // What fails is tried again at the end of the stop.
        self.release_addresses(id, node);
    }

    /// Returns whether the addresses of a group are to answer for as long as there is authority. A
    /// lease that has ended is opened again for a group that is held, but not for one that stops.
    pub(super) fn is_to_answer(&self, id: GroupId, node: &Node) -> bool {
        self.is_answering(id)
            && match node.engine.group(id).map(|state| state.role()) {
                Some(Role::Stopping(_)) => !self.has_lapsed(id, node),
                role => role.is_some_and(|role| role.needs_authority()),
            }
    }

    /// Asks on the wire whether another machine has the addresses of a group.
    pub(in crate::daemon) fn probe(
        &mut self,
        id: GroupId,
        node: &mut Node,
        now: Instant,
    ) -> Option<Step> {
        let at = id.index();
        let window =
            node.settings.groups.get(at).map(|group| group.conflict_probe).unwrap_or_default();
        if window == Duration::ZERO {
            return self.all.get_mut(at)?.lifecycle.probed(true);
        }
        match self.addresses.probe(at, window, now) {
            Ok(()) => None,
            Err(error) => {
                node.alert(format!("{}: {error}", node.group_name(at)));
                self.all.get_mut(at)?.lifecycle.probed(false)
            }
        }
    }

    /// Takes the addresses of a group until its authority ends, then its routes and rules, and
    /// returns whether that was possible. `None`: it is tried again at once, or the engine gives
    /// the group up.
    pub(in crate::daemon) fn take_addresses(
        &mut self,
        id: GroupId,
        node: &mut Node,
        now: Instant,
    ) -> Option<bool> {
        let at = id.index();
        // Without authority nothing is taken: the engine gives the group up at its next look.
        let end = node.engine.authority_end(id).filter(|end| now < *end)?;
        self.extend_routes(id, end, &node.settings, now);
        match self.acquire_until(id, end, node, now) {
            Ok(()) => {
                let group = self.all.get_mut(at)?;
                (group.lease_end, group.retry) = (end, None);
                let is_routed = self.install_routing(id, now);
                if !is_routed {
                    self.release_addresses(id, node);
                }
                Some(is_routed)
            }
            Err(Error::TooShort { .. } | Error::Stalled) => {
                // Too little authority is left to be worth the kernel's while, or this machine
                // stood still for as long as there was some; the next echo brings more.
                self.all.get_mut(at)?.retry = Some(now + Duration::from_millis(1));
                None
            }
            Err(error) => {
                node.alert(format!("{}: {error}", node.group_name(at)));
                Some(false)
            }
        }
    }

    /// Goes on with the start of a group whose addresses were taken, or ends it if they were not.
    pub(in crate::daemon) fn handle_acquired(
        &mut self,
        id: GroupId,
        is_taken: bool,
    ) -> Option<Step> {
        self.all.get_mut(id.index())?.lifecycle.acquired(is_taken)
    }

    /// Gives the addresses of a group up with its routes and rules, and returns whether all are
    /// gone.
    pub(in crate::daemon) fn release_addresses(&mut self, id: GroupId, node: &mut Node) -> bool {
        let is_unrouted = self.remove_routing(id, node);
        let result = self.addresses.release(id.index());
        if let Err(error) = &result {
            node.alert(format!("{}: {error}", node.group_name(id.index())));
        }
        result.is_ok() && is_unrouted
    }

    /// Ends the stop of a group whose addresses are gone, or could not be given up.
    pub(in crate::daemon) fn handle_released(
        &mut self,
        id: GroupId,
        is_gone: bool,
    ) -> Option<Step> {
        self.all.get_mut(id.index())?.lifecycle.released(is_gone)
    }

    /// Moves every lease to the end of its group's authority, if it has moved by enough to be worth
    /// the kernel's while.
    pub(in crate::daemon) fn renew_leases(&mut self, node: &mut Node) {
        let step = Duration::from_micros(node.settings.timing.heartbeat.as_micros() / 4);
        for id in GroupId::all().take(self.all.len()) {
            let at = id.index();
            let Some(group) = self.all.get(at).filter(|it| it.lifecycle.has_addresses()) else {
                continue;
            };
            let is_stopping = group.lifecycle.is_stopping();
            if !self.is_to_answer(id, node) {
                if is_stopping {
                    self.silence(id, node);
                }
                continue;
            }
            let Some(end) =
                node.engine.authority_end(id).filter(|end| end.since(group.lease_end) >= step)
            else {
                continue;
            };
            let now = clock::now();
            if now.has_reached(end) {
                continue;
            }
            self.extend_routes(id, end, &node.settings, now);
            match self.addresses.renew(at, end, now) {
                Ok(()) => {
                    if let Some(group) = self.all.get_mut(at) {
                        group.lease_end = end;
                    }
                }
                Err(Error::TooShort { .. }) => {}
                Err(Error::Expired | Error::Stalled) if is_stopping => self.silence(id, node),
                // The kernel was quicker than this thread; authority is there, so the lease is
                // opened anew.
                Err(_) => self.restore(id, node, now),
            }
        }
    }

    fn acquire_until(
        &mut self,
        id: GroupId,
        end: Instant,
        node: &Node,
        now: Instant,
    ) -> Result<(), Error> {
        let known = node.engine.config().groups.get(id.index());
        let authority = known.map(|group| group.authority).unwrap_or_default();
        self.addresses.know_authority(id.index(), authority);
        self.addresses.acquire(id.index(), end, now).map(drop)
    }

    /// Takes the addresses of a held group again: they were removed, or their lease ran out.
    pub(super) fn restore(&mut self, id: GroupId, node: &mut Node, now: Instant) {
        let end = node.engine.authority_end(id).filter(|end| now < *end);
        let Some(end) = end.filter(|_| self.is_to_answer(id, node)) else { return };
        self.extend_routes(id, end, &node.settings, now);
        match self.acquire_until(id, end, node, now) {
            Ok(()) => {
                if let Some(group) = self.all.get_mut(id.index()) {
                    group.lease_end = end;
                }
            }
            // The next renewal tries again.
            Err(Error::TooShort { .. } | Error::Stalled) => {}
            Err(error) => {
                node.alert(format!("{}: {error}", node.group_name(id.index())));
                self.set_retry(id, now);
            }
        }
    }
}
