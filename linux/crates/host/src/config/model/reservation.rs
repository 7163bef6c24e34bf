//! The service that reserves a shared disk. It is recognised by the words of its commands:
//!
//! ```text
//! /proc/self/exe reservation ACTION CLUSTER DISK
//! ```

use clap::ValueEnum;
use lifesign_core::group::Guard;

use super::agent::OURSELVES;
use super::{Group, Service};

/// How the settings call the agent.
pub(crate) const AGENT: &str = "lifesign:reservation";
const COMMAND: &str = "reservation";

/// What the agent is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Operation {
    Start,
    Stop,
    Monitor,
    /// The health check, which changes nothing.
    Check,
}

impl Operation {
    pub(crate) fn command(self, cluster: &str, disk: &str) -> Vec<String> {
        let value = self.to_possible_value();
        let action = value.as_ref().map(|value| value.get_name()).unwrap_or_default();
        [OURSELVES, COMMAND, action, "--", cluster, disk].map(str::to_owned).into()
    }
}

/// Returns the disk that a command of the agent is about.
pub(crate) fn disk(words: &[String]) -> Option<&str> {
    let [program, command, .., disk] = words else { return None };
    (program == OURSELVES && command == COMMAND).then_some(disk)
}

impl Service {
    /// Returns the disk that it reserves, if it does.
    pub(crate) fn disk(&self) -> Option<&str> {
        disk(&self.start)
    }
}

impl Group {
    /// Returns the disks that it reserves.
    pub fn disks(&self) -> impl Iterator<Item = &str> {
        self.services.iter().filter_map(Service::disk)
    }

    /// Returns whether it starts only when a server that could hold it is fenced as a whole.
    pub fn fences_servers(&self) -> bool {
        self.guard == Guard::Fence && self.disks().next().is_none()
    }

    /// Returns the guard by which engine and node go. A reservation fences in the group's own
    /// start, so they wait for the old holder's promises alone: as for a stop that takes no time.
    pub fn effective_guard(&self) -> Guard {
        if self.disks().next().is_some() { Guard::Stop } else { self.guard }
    }
}
