//! What a node has on its host: the configuration, the stored state, and the processes beside the
//! daemon.
//!
//! | module | what it is |
//! |---|---|
//! | [`config`] | the configuration files, checked in full before anything is touched |
//! | [`agreement`] | which configuration is active, decided without I/O |
//! | [`node_config`] | what the node has to know of a configuration |
//! | [`precondition`] | what the host needs for its groups, tested without a change |
//! | [`state`] | what outlives the daemon, on disk |
//! | [`process`] | processes beside the decision thread, and the programs that they run |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

pub mod agreement;
pub mod config;
pub mod node_config;
pub mod precondition;
pub mod process;
pub mod state;
