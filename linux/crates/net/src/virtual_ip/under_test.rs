//! What tests on a real kernel share. `tests/suite.toml` names those that run with each enforcer.

use std::cell::Cell;
use std::io::ErrorKind;
use std::net::{IpAddr, TcpStream};

use lifesign_os::sys::bpf;
use lifesign_test_runner::needs;

use super::lease::Enforcer;
use super::netlink::Netlink;
use super::netlink::steps::run;
use crate::namespace::{self, Users};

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

thread_local! {
    static IS_WITHOUT_TCX: Cell<bool> = const { Cell::new(false) };
}

/// Has leases that this thread opens behave as on a kernel without tcx, or not.
pub(super) fn forgo_tcx(is_without: bool) {
    IS_WITHOUT_TCX.set(is_without);
}

pub(super) fn is_without_tcx() -> bool {
    IS_WITHOUT_TCX.get()
}

pub(crate) use crate::namespace::cable::await_that;

/// Returns whether the machine with an address says within `millis` that nobody listens there.
pub(super) fn is_answered(ip: IpAddr, millis: u64) -> bool {
    let limit = std::time::Duration::from_millis(millis);
    let outcome = TcpStream::connect_timeout(&(ip, 9).into(), limit);
    outcome.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
}

/// Returns what the kernel has of all that a lease and its addresses may leave.
pub(super) fn traces() -> String {
    let lines = ["ip -br address show scope global", "ip route show table all", "ip rule"];
    let mut all: String = lines.into_iter().chain(["nft list tables"]).map(run).collect();
    // The kernel takes its time to notice carriers, and to make routes for link-local addresses.
    all = all.lines().filter(|line| !line.contains("fe80:") && !line.contains("ff00:")).collect();
    all =
        ["linkdown", "DOWN", "UP", "UNKNOWN", " "].iter().fold(all, |all, it| all.replace(it, ""));
    all.extend(run("tc qdisc").lines().filter(|line| line.contains("ffff:")));
    for interface in Netlink::open().unwrap().interfaces().unwrap() {
        let programs = [46, 47].map(|tcx| bpf::query(interface.index, tcx).unwrap_or_default());
        all += &format!("\n{}: {programs:?}", interface.name);
    }
    all
}
