//! What makes addresses fall silent, and how exact that is.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::super::error::Error;
use super::super::nftables::{self, Nftables};
use super::super::programs::Programs;
use super::SECOND_US;

/// What makes an address fall silent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Enforcer {
    /// A program on every interface, which compares the time with a deadline in shared memory.
    Bpf,
    /// A packet filter whose sets time out.
    Nftables,
    /// The kernel's own lifetime of addresses, in seconds.
    ValidLifetime,
}

impl Enforcer {
    /// Every enforcer, the most exact first.
    pub const ALL: [Self; 3] = [Self::Bpf, Self::Nftables, Self::ValidLifetime];

    /// Returns how long after its deadline an address may still answer, in microseconds.
    ///
    /// This is `K` of the inequality. Frames in flight are counted as 100 us. The length of a tick
    /// is asked of the kernel; a tick that a hypervisor withholds for longer than another one is
    /// not covered.
    #[must_use]
    pub fn overshoot_us(self) -> u64 {
        match self {
            Self::Bpf => 100,
            Self::Nftables => 2 * nftables::tick_us(),
            Self::ValidLifetime => SECOND_US,
        }
    }

    /// Returns the shortest lease that can be granted, in microseconds.
    #[must_use]
    pub fn least_us(self) -> u64 {
        match self {
            Self::Bpf => 1,
            Self::Nftables => nftables::tick_us().div_ceil(1000) * 1000,
            Self::ValidLifetime => SECOND_US,
        }
    }

    /// Finds out whether this enforcer works here, and changes nothing.
    ///
    /// # Errors
    /// Why it does not.
    pub fn check(self) -> Result<(), Error> {
        match self {
            Self::Bpf => Programs::check(),
            Self::Nftables => Nftables::check(),
            Self::ValidLifetime => Ok(()),
        }
    }
}

impl fmt::Display for Enforcer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bpf => "bpf",
            Self::Nftables => "nftables",
            Self::ValidLifetime => "valid_lft",
        })
    }
}

/// Which enforcer is to be used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum EnforcerChoice {
    /// The most exact that works.
    #[default]
    Auto,
    /// This one or none.
    Only(Enforcer),
}

/// An enforcer that was not used, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Which one.
    pub enforcer: Enforcer,
    /// What it ran into.
    pub reason: Error,
}
