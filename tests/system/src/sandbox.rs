//! Tests in namespaces of their own.
//!
//! The calling test is run once more in a new process, where [`enter`] returns. Whoever it is, is
//! known by the name of its thread, which the harness gives to each test.
//!
//! ```no_run
//! use lifesign_system_tests::sandbox;
//!
//! // #[test]
//! fn an_address_answers() {
//!     let Some(_) = sandbox::enter() else { return };
//!     // The process is alone with its own loopback adapter and every network capability.
//! }
//! ```

use std::process::Command;

use lifesign::lab::namespace::{self, Users};
use lifesign::net::address::lease::Enforcer;
use lifesign_tests::needs;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

pub use lifesign::lab::namespace::MAIN;

/// Returns the role to play in fresh namespaces, or nothing where the test has been done there:
/// [`MAIN`], or that of a [`player`].
///
/// A daemon's choice there is the [`enforcer`] under test: `bpf` is refused in a user namespace.
///
/// # Panics
/// Where the namespaces are refused, or the test failed in them.
#[must_use]
pub fn enter() -> Option<String> {
    let users = if enforcer() == Enforcer::Bpf { Users::Same } else { Users::New };
    let role = namespace::enter(&name(), users).unwrap_or_else(|error| panic!("{error}"))?;
    nix::unistd::alarm::set(TIMEOUT_SECONDS);
    Some(role)
}

/// How long a test with daemons may take. Each of its waits has a shorter limit, which says more.
const TIMEOUT_SECONDS: u32 = 500;

/// Returns the enforcer under test. `tests/suite.toml` names the tests that run with each.
#[must_use]
pub fn enforcer() -> Enforcer {
    if needs::is_bpf_under_test() { Enforcer::Bpf } else { Enforcer::Nftables }
}

/// Gives the calling thread, and the machines that it makes from here on, mounts of their own.
///
/// # Panics
/// Outside of a sandbox, for an ordinary user.
pub fn unshare_mounts() {
    unshare(CloneFlags::CLONE_NEWNS).expect("a mount namespace");
    // Without a user namespace, mounts would propagate to the host.
    let flags = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(None::<&str>, "/", None::<&str>, flags, None::<&str>).expect("private mounts");
}

/// Returns a command which runs the calling test in `role`, in the caller's namespaces.
///
/// # Panics
/// Where the path of the running program is unknown.
#[must_use]
pub fn player(role: &str) -> Command {
    namespace::player(&name(), role).expect("the path of this program")
}

/// Returns the full name of the calling test, as the harness prints it.
fn name() -> String {
    let thread = std::thread::current();
    let name = thread.name().filter(|name| *name != "main");
    name.expect("the thread on which the harness runs a test").to_owned()
}
