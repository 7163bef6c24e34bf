//! The commands of the program, except for the daemon, the quorum server and the demonstration.
//!
//! | module | commands |
//! |---|---|
//! | [`init`] | `init`: the first settings, and the others that fetch them |
//! | [`check`] | `check`: the safety inequality and the longest outages, term by term |
//! | [`advise`] | `advise`: the timing that suits how late everything is |
//! | [`layers`] | `explain layers`: how clients find a new holder, and how long that takes |
//! | [`keygen`] | `keygen`: creates key files, and rotates their keys |
//! | [`status`], [`why`] | `status`, `why`: the report of a running daemon as text |
//! | [`top`] | `top`: the same on a screen that follows, with keys |
//! | [`active_config`] | `apply`, `settings`: the settings on which the servers agree |
//! | [`operate`] | `standby`, `takeover`, `maintenance`, `disable`, `enable`, `move` |
//! | [`drill`] | `drill`: moves a group there and back, and measures what clients notice |
//! | [`replay`] | `replay`: repeats the decisions of a recording |
//! | [`dongle`] | `dongle`: sets up, shows and tests a dongle |
//! | `quorum_disk` | `quorum-disk prepare`: labels an empty disk as the witness |
//! | [`linux_ha`] | `import`, and the tools of Linux-HA |
//! | [`keepalived`] | `import` for the files of keepalived |
//! | [`pacemaker`] | `import` for Pacemaker's CIB |
//! | `import` | how all three report and write |
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]

pub mod active_config;
pub mod advise;
pub mod check;
pub mod dongle;
pub mod drill;
mod import;
pub mod init;
pub mod keepalived;
pub mod keygen;
pub mod layers;
pub mod linux_ha;
pub mod notify;
pub mod operate;
pub mod pacemaker;
pub mod quorum_disk;
pub mod recover;
pub mod rehearse;
pub mod replay;
pub mod status;
pub mod top;
pub mod why;
