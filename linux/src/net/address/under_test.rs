//! The enforcer with which a test runs. `tests/suite.toml` names the tests that run with each.

use lifesign_test_runner::needs;

use super::lease::Enforcer;
use crate::lab::namespace::{self, Users};

/// Returns the enforcer under test within namespaces in which it works, or nothing where the test
/// has been done there.
pub(super) fn enter(test: &str) -> Option<Enforcer> {
    let (enforcer, users) = if needs::is_bpf_under_test() {
        (Enforcer::Bpf, Users::Same)
    } else {
        (Enforcer::Nftables, Users::New)
    };
    namespace::enter(test, users).unwrap().map(|_| enforcer)
}
