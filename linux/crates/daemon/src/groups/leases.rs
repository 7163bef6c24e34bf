//! The addresses of groups, and the leases under which they answer.

use std::task::Poll;

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_net::virtual_ip::StagedChange;
use lifesign_net::virtual_ip::error::Error;
use lifesign_node::effect::{Lease, LeaseStep};
use lifesign_node::input::{Input, Leased};

use super::Groups;
use crate::alert::Alert;
use crate::node::Node;

impl Groups {
    /// Asks on the wire whether another machine has the addresses of a group.
    pub(crate) fn probe(&mut self, id: GroupId, window: Duration, node: &mut Node, now: Instant) {
        if let Err(error) = self.addresses.probe(id.index(), window, now) {
            tell_error(id, &error, node);
            node.handle(Input::ProbeFailed(id));
        }
    }

    /// Has the addresses of a group answer until the end of a lease. With the first one come its
    /// routes and rules.
    pub(crate) fn lease(&mut self, lease: Lease, node: &mut Node, now: Instant) -> Leased {
        let Lease { group: id, until, step, .. } = lease;
        if now.has_reached(until) || (step == LeaseStep::Take && self.awaits_interface(id, node)) {
            return Leased::TooShort;
        }
        // By then this thread has looked at its authority anew, or it does not get on.
        self.supervisor.set_end(id, Some(until + node.settings.timing.heartbeat));
        let result = if step == LeaseStep::Renew {
            self.addresses.renew(id.index(), until, now)
        } else {
            let known = node.engine().config().groups.get(id.index());
            self.addresses
                .know_authority(id.index(), known.map(|it| it.authority).unwrap_or_default());
            match (step, self.addresses.poll_enforced(id.index())) {
                // A group starts with all of its addresses. The node asks again in a moment.
                (LeaseStep::Take, Poll::Pending) => return Leased::TooShort,
                (LeaseStep::Take, Poll::Ready(Err(error))) => Err(error),
                // One that is held keeps those it has.
                (_, Poll::Ready(Err(error))) => {
                    self.addresses.acquire(id.index(), until, now).and(Err(error))
                }
                _ => self.addresses.acquire(id.index(), until, now).map(drop),
            }
        };
        match result {
            Ok(()) if step == LeaseStep::Renew => Leased::Held,
            Ok(()) if step == LeaseStep::Take && !self.install_routing(id, node) => {
                self.release(id, node);
                Leased::Failed
            }
            Ok(()) => {
                node.set_alert(Alert::Addresses(id), None);
                Leased::Held
            }
            Err(Error::TooShort { .. }) => Leased::TooShort,
            Err(Error::Stalled) => Leased::Lapsed,
            Err(Error::Expired) if step == LeaseStep::Renew => Leased::Lapsed,
            Err(_) if step == LeaseStep::Renew => Leased::Failed,
            Err(error) => {
                tell_error(id, &error, node);
                Leased::Failed
            }
        }
    }

    /// Gives the addresses of a group up with its routes and rules, and returns whether all are
    /// gone.
    pub(crate) fn release(&mut self, id: GroupId, node: &mut Node) -> bool {
        let is_unrouted = self.remove_routing(id, node);
        let result = self.addresses.release(id.index());
        result.inspect_err(|error| tell_error(id, error, node)).is_ok() && is_unrouted
    }
}

fn tell_error(id: GroupId, error: &Error, node: &mut Node) {
    node.alert_event(Alert::Addresses(id), format!("{}: {error}", node.group_name(id.index())));
}
