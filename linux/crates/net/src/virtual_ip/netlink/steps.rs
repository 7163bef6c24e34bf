//! Lets a test kill its process at a chosen netlink request, and examine what the kernel has.

use std::cell::Cell;
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use lifesign_test_runner::needs;
use nix::sys::signal::{Signal, raise};

use super::Netlink;
use crate::namespace::player;

thread_local! {
    static LEFT: Cell<i64> = const { Cell::new(i64::MAX) };
}

/// Kills the calling process instead of the request after the next `count`.
pub(in crate::virtual_ip) fn allow(count: i64) {
    LEFT.set(count);
}

/// Returns how many requests this thread has made.
pub(in crate::virtual_ip) fn taken() -> i64 {
    i64::MAX - LEFT.get()
}

/// Counts a request.
pub(super) fn take() {
    if LEFT.replace(LEFT.get() - 1) <= 0 {
        raise(Signal::SIGKILL).unwrap();
    }
}

/// Runs the test `name` in the role `step`, and returns whether it was killed there rather than
/// having come to its end.
pub(in crate::virtual_ip) fn is_killed_at(name: &str, step: i64) -> bool {
    let mut child = player(name, &step.to_string()).unwrap();
    let output = child.stdout(Stdio::piped()).stderr(Stdio::piped()).output().unwrap();
    if output.status.success() {
        return false;
    }
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.signal(), Some(Signal::SIGKILL as i32), "step {step}: {said}");
    true
}

/// Runs a program, which succeeds, and returns what it says.
pub(in crate::virtual_ip) fn run(line: &str) -> String {
    let output = needs::command(line).output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Returns what the machine is like as far as groups go: the adapters that are there and not of the
/// cable's far end, each with its hardware address, further names and whether it is switched on;
/// addresses; rules; and the routes of all tables but the kernel's own.
pub(in crate::virtual_ip) fn machine() -> String {
    let layers = Netlink::open().unwrap().layers().unwrap();
    let adapters = Netlink::open().unwrap().adapters().unwrap();
    let up: Vec<(String, bool)> = adapters.into_iter().map(|it| (it.name, it.up)).collect();
    let mut addresses: Vec<String> = Netlink::open()
        .unwrap()
        .addresses()
        .unwrap()
        .into_iter()
        .map(|address| address.ip.to_string())
        .collect();
    addresses.sort_unstable();
    let layers: Vec<_> = layers.into_iter().map(|it| (it.name, it.names, it.mac)).collect();
    let rules = ["-4", "-6"].map(|family| run(&format!("ip {family} rule show")));
    let routes = ["-4", "-6"].map(|family| run(&format!("ip {family} route show table all")));
    format!("{layers:?}\n{up:?}\n{addresses:?}\n{rules:?}\n{routes:?}")
}
