//! Why a route or rule is not in the kernel, and the remedy.

use std::fmt;

use nix::errno::Errno;

use super::entry::{Entry, RouteKey};
use crate::virtual_ip::error::Error;

/// A route or rule that cannot be installed or removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub entry: Box<Entry>,
    pub(super) cause: Cause,
}

/// What is in its way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// The host has a route with the same destination, table and metric.
    Collision,
    /// This route of the host is used in its place.
    Shadowed(RouteKey),
    /// A rule of the host rejects its packets.
    Rejected,
    /// Its gateway is in no directly connected network.
    UnreachableGateway,
    /// Its interface does not exist.
    NoInterface,
    /// Its interface is down or has no carrier.
    InterfaceDown,
    /// Its preferred source is no address of the host.
    ForeignSource,
    /// Anything else that the kernel says.
    Kernel(Error),
}

impl Fault {
    pub(super) fn new(entry: &Entry, cause: Cause) -> Self {
        Self { entry: Box::new(entry.clone()), cause }
    }

    /// Returns what it means that the kernel has refused to add `entry`.
    pub(super) fn refused(entry: &Entry, error: Error) -> Self {
        let cause = match (entry, &error) {
            (Entry::Route(route), Error::Call { errno, .. }) => match errno {
                Errno::EEXIST => Cause::Collision,
                Errno::ENETUNREACH | Errno::EHOSTUNREACH => Cause::UnreachableGateway,
                Errno::ENODEV if route.dev.is_some() => Cause::NoInterface,
                Errno::ENETDOWN => Cause::InterfaceDown,
                Errno::EINVAL if route.src.is_some() => Cause::ForeignSource,
                _ => Cause::Kernel(error),
            },
            _ => Cause::Kernel(error),
        };
        Self::new(entry, cause)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: ", self.entry)?;
        formatter.write_str(match &self.cause {
            Cause::Collision => {
                "the host has a route with this destination and metric; delete that route, or give \
                 this route another `metric` or `table`"
            }
            Cause::UnreachableGateway => {
                "the gateway is unreachable; give the group or the host an address in its subnet, \
                 or add `dev` and `onlink`"
            }
            Cause::Shadowed(RouteKey { to, table, metric }) => {
                return write!(
                    formatter,
                    "the host's route to {}/{} with metric {metric} in table {table} is used in \
                     its place; delete that route, or let it come after this one",
                    to.ip, to.len
                );
            }
            Cause::Rejected => "a rule of the host rejects its packets; `ip rule` shows which",
            Cause::NoInterface => "there is no such interface; create it, or correct `dev`",
            Cause::InterfaceDown => "the interface is down or has no carrier; bring it up",
            Cause::ForeignSource => {
                "the kernel finds it invalid; `src` must be an address of the group or the host"
            }
            Cause::Kernel(error) => {
                let noun = self.entry.noun();
                return write!(formatter, "{error}; `ip {noun}` with the same arguments shows why");
            }
        })
    }
}

impl std::error::Error for Fault {}
