//! The built-in agents. Each command is a process of its own, and may block.
//!
//! | module | what it is |
//! |---|---|
//! | [`database`] | the agents for replicated data |
//! | [`reservation`] | the agent for a shared disk |
//! | [`fence_test`] | tries fence agents and shared disks without harm |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

pub mod database;
pub mod fence_test;
pub mod reservation;
