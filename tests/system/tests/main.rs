//! Everything that is tried on a real kernel, one file a subject.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

mod address;
mod bounds;
mod compare;
mod daemon;
mod demo;
mod differential;
mod dongle;
mod import;
mod keepalived;
mod laboratory;
mod mac;
mod names;
mod pacemaker;
mod plans;
mod postgres;

/// The program that is tried.
const PROGRAM: &str = env!("CARGO_BIN_EXE_subject");
