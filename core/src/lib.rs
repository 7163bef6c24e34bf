//! The part of lifesign that decides: heartbeats, promises and authority.
//!
//! Nothing here reads a clock, draws random numbers, allocates memory or does I/O. The caller
//! passes in bytes and moments, and gets back bytes and decisions. So the same code runs in the
//! Linux daemon, in the quorum server, in the firmware of the dongle and in a simulator.
//!
//! # The modules
//!
//! A module imports only modules on lower floors. To read the crate, begin at the bottom.
//!
//! | floor | module | what is in it |
//! |---|---|---|
//! | 9 | [`fence`] | fencing a server by agents, device after device |
//! | 9 | [`quorum_disk`] | a shared disk as the witness of two servers |
//! | 8 | [`engine`] | one server of a cluster: which groups it claims, holds and gives up |
//! | 8 | [`witness`] | a voter that holds nothing, and is asked only in a tie |
//! | 8 | [`vectors`] | frozen bytes and small cases that every build must answer alike |
//! | 7 | [`member`] | what servers and witnesses have in common: sessions, promises, counters |
//! | 7 | [`relay`] | passing frames on between serial ports |
//! | 6 | [`peer`] | which peers are alive, by frames that prove to be recent |
//! | 6 | [`promise`] | whom a voter supports for each group, and until when |
//! | 6 | [`config`] | checked settings, and the inequality that keeps two nodes from one group |
//! | 6 | [`stream`] | where a message on a serial line begins and ends |
//! | 5 | [`frame`] | the messages between members: layout, encoding and decoding |
//! | 5 | [`dongle`] | the messages between a dongle and a server on its line |
//! | 4 | [`admin`] | what the administrator has decided for the whole cluster |
//! | 4 | [`change`] | changing the settings of a running cluster, and whose votes count |
//! | 4 | [`authority`] | how old the support of a quorum is, counted from sending |
//! | 4 | [`floor`] | which replicas have all acknowledged writes |
//! | 4 | [`reset`] | resetting a dead server by a dongle, in two steps |
//! | 3 | [`group`] | groups of resources, and the role of this node for each |
//! | 3 | [`quorum`] | votes, and the chain of modules that counts them |
//! | 3 | [`steady`] | fewer frames while nothing is lost, late or new |
//! | 3 | [`partition`] | which part of a divided cluster a witness supports |
//! | 3 | [`network`] | several adapters on one network: which has failed, which carries addresses |
//! | 2 | [`node`] | ids of nodes, of their starts, of clusters and of links |
//! | 2 | [`arrival`] | when frames arrive on one link, and how late |
//! | 2 | [`send_schedule`] | when a member sends frames |
//! | 2 | [`watchdog`] | how long a machine that holds a group may feed its watchdog |
//! | 1 | [`auth`] | keys and tags |
//! | 1 | [`time`] | moments and spans, in microseconds |
//! | 1 | [`numbered`] | types for small numbers, and sets of them |
//! | 1 | `array` | serialization of arrays of any length |
//!
//! # The path of a frame
//!
//! 1. The caller passes the bytes to [`Engine::handle_frame`](engine::Engine::handle_frame), and
//!    the engine to its [`member`].
//! 2. [`frame`] decodes them once [`auth`] has found the tag right.
//! 3. [`peer`] judges whether the frame is recent, and opens, renews or ends the sender's session.
//! 4. [`promise`] judges the groups that the sender wants, and promises them or refuses.
//! 5. The engine records what the sender has promised to this node as support for its own groups,
//!    by [`authority`].
//! 6. [`Engine::handle_timeout`](engine::Engine::handle_timeout) decides what follows, and
//!    [`Engine::poll_event`](engine::Engine::poll_event) tells the caller.
//! 7. [`Engine::poll_transmit`](engine::Engine::poll_transmit) writes this node's next frame when
//!    [`send_schedule`] says that one is due.
#![no_std]
#![forbid(unsafe_code)]

#[cfg(test)]
extern crate std;

pub mod admin;
mod array;
pub mod arrival;
pub mod auth;
pub mod authority;
pub mod change;
pub mod config;
pub mod dongle;
pub mod engine;
pub mod fence;
pub mod floor;
pub mod frame;
pub mod group;
pub mod member;
pub mod network;
pub mod node;
pub mod numbered;
pub mod partition;
pub mod peer;
pub mod promise;
pub mod quorum;
pub mod quorum_disk;
pub mod relay;
mod released;
pub mod reset;
pub mod send_schedule;
pub mod steady;
pub mod stream;
pub mod time;
pub mod vectors;
pub mod watchdog;
pub mod witness;

#[doc(hidden)]
pub use released::{cadence, deadline, decree, seal, side};
