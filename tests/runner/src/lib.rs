//! What tests and the programs `run-tests` and `mutants` have in common.
//!
//! Rust's harness knows no test that is skipped at run time. So a test whose [`needs`] are not met
//! fails with [`CANNOT_RUN`] and a reason, and `run-tests` counts that as skipped.

pub mod error;
pub mod files;
pub mod job;
pub mod listing;
pub mod needs;
pub mod sources;
pub mod suite;

/// What a test prints before the reason why this machine cannot run it.
pub const CANNOT_RUN: &str = "cannot run here: ";

/// What a test prints that has seen two holders. It has failed then, whatever it lacks afterwards.
pub const TWO_HOLDERS: &str = "two servers answered";

/// The environment variable that names the enforcer under test: `bpf` or `nftables`.
pub const ENFORCER: &str = "LIFESIGN_TEST_ENFORCER";
