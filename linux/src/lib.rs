//! The names that lifesign's releases up to 0.2.0 have made public, and no others.
//!
//! The product is in the crates below `linux/crates`, and uses nothing of this one. Each name is
//! listed here: as a re-export while the inner type still has its released shape, and as a copy
//! with conversions once that has changed. `docs/internals.md` has the rules.

#![allow(missing_docs, reason = "modules are lists of names; their items have documentation")]

mod aliases;
pub mod cli;
pub mod commands;
pub mod control;
mod copies;
pub mod daemon;
pub mod lab;
pub mod net;
pub mod process;
pub mod settings;
pub mod state;
pub mod system;
pub mod web;
pub mod witness;

#[doc(hidden)]
pub use self::aliases::{
    address, agent, check, clock, connections, decree, demo, dongle, executor, explain, heartbeat,
    keygen, layers, link, log, namespace, notice, notify, operate, page, realtime, record, replay,
    report, reservation, status, supervisor, view, watchdog, webhook, why, wire,
};
