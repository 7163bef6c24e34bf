//! What the daemon does with the network.
//!
//! | module | what it is |
//! |---|---|
//! | [`link`] | heartbeats out and in: UDP, raw Ethernet, serial lines |
//! | [`virtual_ip`] | service addresses: installed, announced, defended, and under the kernel lease |
//! | `gateway` | routes and policy rules of groups: installed, repaired, removed |
//! | [`config_transfer`] | files of settings, from server to server |
//! | [`health_report`] | what servers tell each other of their checks and replicas |
//! | [`prober`], `echo` | whether an address answers, asked each millisecond, and how a machine is asked |
//! | [`namespace`] | a process alone with its network, for the demo and for tests |
//! | [`connections`] | TCP clients of a service address, reset when its server changes |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

pub mod config_transfer;
pub mod connections;
pub mod echo;
pub mod gateway;
pub mod health_report;
pub mod link;
pub mod namespace;
pub mod prober;
pub mod virtual_ip;
