//! What outlives the daemon, in its `state_dir`.
//!
//! | module | what it is |
//! |---|---|
//! | [`active_config`] | the settings on which the servers have agreed |
//! | [`tokens`] | the largest token that may have been used |
//! | [`promises`] | the longest promise that may have been made |
//! | `floors` | which replicas have all data |
//! | [`tested_lines`] | the reset lines that were seen to work |
//! | [`wiring`] | the dongle and the machine at the ends of those lines |
//! | [`admin`] | maintenance, disabled groups and moves |
//! | `standby` | whether this node is on standby |
//! | `started` | the services that may run; it ends with the boot, and lies elsewhere |
//! | `history` | who has held each group in the last 30 days |
//! | [`recording`] | what went into the engine and came out of it, in a bounded ring |

pub mod active_config;
pub mod admin;
pub mod floors;
pub mod history;
pub mod promises;
pub mod recording;
pub mod standby;
pub mod started;
pub mod tested_lines;
pub mod tokens;
pub mod wiring;
