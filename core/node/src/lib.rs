//! All that a server decides around the engine of [`lifesign_core`]. It may allocate, which the
//! engine may not, and it has neither I/O nor a clock.
//!
//! A [`Node`] takes [inputs](input) and time, and returns [effects](effect) in the order in which
//! they must be carried out. The daemon and the simulator run the same loop:
//!
//! ```text
//! loop {
//!     node.wake(cause, now)
//!     loop {
//!         match node.poll(clock, buffer) {
//!             Sleep(until) => break       wait for that moment, or for something to read
//!             effect => carry it out      and give the node its answer before the next poll
//!         }
//!     }
//! }
//! ```
//!
//! Any time may pass between two effects. The node knows groups, services and servers by their
//! numbers; texts in it are what programs have said, and decide nothing.
//!
//! | module | decides |
//! |---|---|
//! | [`lifecycle`] | in which order a group starts and stops |
//! | [`failures`] | whether a dead service is restarted, and when a server leaves a group alone |
//! | [`sweep`], [`first_sweep`] | which services are stopped because they run without their group |
//! | `teardown` | how the services are stopped that a dead daemon has started |
//! | `everywhere` | when the services start and stop that run on every node |
//! | [`checks`], [`damping`] | what health checks say, and when they flap too much to move a group |
//! | [`actions`] | which command runs next when the state of a group has changed |
//! | [`interface`] | whether clients can reach this server |
//! | [`standing`] | which server is the fittest |
//! | [`replica`], [`election`] | what is done with a replica, and which one is promoted |
//! | [`stamp`], [`succession`] | whether a replica has all data, and for whom its group waits |
//! | `primary`, [`replication`] | which replicas the holder waits for and stamps |
//! | `lag` | how far a replica is behind for its readers |
//! | `serial_notes` | which note a frame carries where no network does |
//! | [`fencing`], [`reset_line`] | by what a server is fenced, and whether that has worked |
//! | `reservation` | the order of the commands that keep one writer on a shared disk |
//! | [`watchdog`] | until when the machine is fed |
//! | [`reload`], [`apply`] | the steps by which a changed configuration becomes active |
//! | [`witness_keys`] | what counts under the derived key of a witness |
//! | `rehearsal` | which conditions hold on each node, so that GOOD is proved |
//! | [`alert`], [`outlook`], [`verdict`] | what is wrong, and what the next failure would do |
//! | `advice` | what an operator should do |

#![no_std]
#![forbid(unsafe_code)]
#![cfg_attr(
    not(feature = "__internal"),
    allow(unused, unreachable_pub, unnameable_types, reason = "what uses these is hidden")
)]

extern crate alloc;

pub mod actions;
#[cfg(feature = "__internal")]
pub mod advice;
pub mod alert;
pub mod apply;
pub mod checks;
pub mod config;
pub mod damping;
pub mod effect;
pub mod election;
pub mod engine;
#[cfg(feature = "__internal")]
pub mod everywhere;
#[cfg(not(feature = "__internal"))]
mod everywhere;
pub mod failures;
pub mod fencing;
mod fingerprint;
pub mod first_sweep;
pub mod input;
pub mod interface;
mod lag;
pub mod lifecycle;
mod node;
pub mod outlook;
mod primary;
#[cfg(feature = "__internal")]
pub mod rehearsal;
#[cfg(not(feature = "__internal"))]
mod rehearsal;
pub mod reload;
pub mod replica;
pub mod replication;
#[cfg(feature = "__internal")]
pub mod reservation;
pub mod reset_line;
mod serial_notes;
pub mod service;
pub mod stamp;
pub mod standing;
pub mod succession;
pub mod sweep;
#[cfg(feature = "__internal")]
pub mod teardown;
pub mod verdict;
pub mod watchdog;
pub mod witness_keys;

#[cfg(feature = "__internal")]
pub use self::node::RestartRefusal;
#[cfg(feature = "__internal")]
pub use self::node::checkpoint::LONGEST_CHECKPOINT;
#[cfg(feature = "__internal")]
pub use self::node::readers::Readable;
pub use self::node::{Group, Node, Refusal, Start, Wake};
