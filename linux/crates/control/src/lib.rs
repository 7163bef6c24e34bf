//! The control socket of a running daemon: its protocol, and the reports and events that it sends.
//!
//! | module | what it is |
//! |---|---|
//! | [`protocol`] | requests and responses |
//! | [`server`], [`client`] | both ends of the socket |
//! | [`follow`] | the present state of a daemon, all the time |
//! | `relay` | a socket that passes on only what the web page may ask |
//! | [`report`] | the answer to `status`: the state of a daemon, its peers and its groups |
//! | [`summary`] | what a person wants to know first, for every display |
//! | [`verdict`] | what a report means: GOOD, DEGRADED or DOWN, and why |
//! | [`notice`] | one event, for hooks, webhooks and clients that watch |
//! | `incident` | which notices begin and end a problem |
//! | `delivery` | the command that takes a notice to a target |
//! | [`view`], [`explain`] | the engine's state and reasons as sentences, with the names of the settings |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

pub mod client;
mod connection;
pub mod delivery;
pub mod explain;
mod feed;
pub mod follow;
pub mod incident;
pub mod notice;
pub mod protocol;
pub mod relay;
pub mod report;
pub mod server;
pub mod summary;
pub mod verdict;
pub mod view;

pub use self::protocol::*;
