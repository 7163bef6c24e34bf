//! Everything that is tried in virtual time, one file a subject.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

mod beyond;
mod changes;
mod corpus;
mod data;
mod disks;
mod exhaustive;
mod mechanisms;
mod needs;
mod places;
mod quorum_disk;
mod readiness;
mod reservation;
mod rules;
mod scenarios;
mod services;
mod simulation;
mod snapshot;
mod speed;
mod tidy;
mod wires;
