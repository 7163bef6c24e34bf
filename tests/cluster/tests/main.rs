//! Everything that is tried on clusters with configuration files, one file a subject.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

mod changes;
mod data;
mod disks;
mod quorum_disk;
mod reservation;
mod services;
