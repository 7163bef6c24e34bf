//! The operating system, as the other crates see it.
//!
//! | module | what it is |
//! |---|---|
//! | [`clock`] | the only place where a clock is read |
//! | [`log`] | log lines that never make the daemon wait |
//! | [`program`] | the program that has all commands |
//! | [`realtime`] | real-time priority and locked memory |
//! | `open_files` | the limit on open files |
//! | `account` | giving up root |
//! | [`service_manager`] | readiness and watchdog messages to systemd |
//! | `persist`, `private` | files that survive a crash whole, and files that hold secrets |
//! | `error_text` | an error of the system, as it stands in messages |
//! | `foreign` | configuration files of other programs |
//! | [`socket_pair`] | two connected sockets for two processes |
//! | [`stopwatch`] | boot time beside the kernel's stamps on packets |
//! | [`text`] | text for terminals: widths, tables, suggestions |
//! | `worker` | a thread for system calls that may wait |
//! | `channel` | how such a thread and the decision thread pass values |
//! | `sys` | every call without a safe wrapper; the only unsafe code |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

pub mod account;
pub mod channel;
pub mod clock;
mod error_text;
pub mod foreign;
pub mod log;
pub mod open_files;
pub mod persist;
pub mod private;
pub mod program;
pub mod realtime;
pub mod service_manager;
pub mod socket_pair;
pub mod stopwatch;
pub mod sys;
pub mod text;
pub mod worker;

pub use self::error_text::error_text;
