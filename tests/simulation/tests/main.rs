//! Everything that is tried in virtual time, one file a subject.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

mod beyond;
mod corpus;
mod exhaustive;
mod mechanisms;
mod needs;
mod places;
mod readiness;
mod rules;
mod scenarios;
mod simulation;
mod snapshot;
mod speed;
mod tidy;
mod wires;
