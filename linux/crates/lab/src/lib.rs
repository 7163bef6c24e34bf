//! Everything that stands in for machines, cables and hardware: the demonstration and the tests
//! run real daemons on it.
//!
//! | module | what it is |
//! |---|---|
//! | [`demo`] | `lifesign demo`: scenes, played and judged |
//! | [`scene`], [`stage`] | what is done to the servers, and the servers to which it is done |
//! | [`picture`], [`show`] | the demonstration on a terminal, in a pipe and as JSON |
//! | [`laboratory`] | machines in namespaces, connected to a switch |
//! | [`machine`], [`cluster`], [`watchdog`] | one machine, the daemons on all of them, and what resets one |
//! | [`switch`], [`fabric`] | the Ethernet switch, and which frame leaves by which port |
//! | [`question`], [`observer`] | what the switch asks servers, and for how long two of them answered |
//! | [`example`] | settings of small clusters, as text |
//! | [`client`], [`traffic`] | clients that ask each millisecond, and what they have noticed |
//! | [`dongle`], [`emulator`] | the demonstration's dongle, and its firmware in QEMU |
//! | [`dongle_emulator`] | `lifesign dongle emulate`: the firmware in this process |
//! | [`null_modem`] | a serial cable with the speed and the faults of a real one |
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
pub mod cluster;
pub mod demo;
pub mod dongle;
pub mod dongle_emulator;
pub mod emulator;
pub mod example;
pub mod fabric;
pub mod laboratory;
pub mod machine;
pub mod null_modem;
pub mod observer;
pub mod picture;
pub mod question;
pub mod scene;
pub mod show;
pub mod stage;
pub mod switch;
pub mod traffic;
pub mod watchdog;
