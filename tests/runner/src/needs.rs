//! What a test needs of the machine. `tests/packages` lists the programs.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use crate::{CANNOT_RUN, ENFORCER};

/// Ends the calling test as skipped. `reason` says what is missing and how to get it.
///
/// # Panics
/// Always.
pub fn skip(reason: &str) -> ! {
    panic!("{CANNOT_RUN}{reason}");
}

/// Returns the programs in the list, each by its name or its path.
#[must_use]
pub fn listed() -> Vec<String> {
    programs().map(|(_, program)| program.to_owned()).collect()
}

/// Returns where a program is, or skips the calling test.
///
/// # Panics
/// If the program is not in the list, so that nobody would install it.
#[expect(clippy::must_use_candidate, reason = "some programs are started by others")]
pub fn program(name: &str) -> PathBuf {
    let Some((package, _)) = programs().find(|(_, program)| *program == name) else {
        panic!("{name} is not listed in tests/packages");
    };
    find(name).unwrap_or_else(|| {
        skip(&format!("no {name}; install {package}, or run 'tests/run full --install'"))
    })
}

/// Returns a command out of words that are parted by single blanks, or skips the calling test.
///
/// # Panics
/// As [`program`].
#[must_use]
pub fn command(words: &str) -> Command {
    let mut parts = words.split(' ');
    let mut command = Command::new(program(parts.next().unwrap_or_default()));
    command.args(parts);
    command
}

/// Skips the calling test unless a program that it starts can make user and network namespaces.
pub fn user_namespaces() {
    let probe = command("unshare --user --map-root-user --net true").output();
    if !probe.is_ok_and(|output| output.status.success()) {
        skip(NO_USER_NAMESPACES);
    }
}

/// The reason of a skip where the kernel refuses user namespaces.
pub const NO_USER_NAMESPACES: &str = "no user namespaces; allow them by the sysctl \
    user.max_user_namespaces, on Ubuntu by kernel.apparmor_restrict_unprivileged_userns=0";

/// Returns whether the enforcer under test is `bpf`, and skips the test if that cannot work here.
///
/// The product's own probe is not asked: a fault in it has to fail tests, not skip them.
///
/// # Panics
/// If [`ENFORCER`] names neither enforcer.
#[must_use]
pub fn is_bpf_under_test() -> bool {
    match env::var(ENFORCER).as_deref() {
        Ok("bpf") => {}
        Ok("nftables") | Err(_) => return false,
        Ok(other) => panic!("{ENFORCER} is '{other}'; write bpf or nftables"),
    }
    bpf();
    true
}

/// Skips the calling test unless this process can load BPF programs.
pub fn bpf() {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    if !is_host_root(&read("/proc/self/status"), &read("/proc/self/uid_map")) {
        skip("bpf needs root outside of a container; run the tests as root");
    }
    if !has_bpf(&read("/proc/sys/kernel/osrelease")) {
        skip("bpf needs Linux 5.8; run the tests on a newer kernel");
    }
}

/// Returns each program of the list after its package.
fn programs() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("../../packages").lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(':')).flat_map(|(package, programs)| {
        programs.split_whitespace().map(move |program| (package, program))
    })
}

/// Finds a program by its name, or by a path in which `*` stands for the folder of a version.
fn find(name: &str) -> Option<PathBuf> {
    if let Some((versions, rest)) = name.split_once("/*/") {
        let paths = fs::read_dir(versions).ok()?.flatten().map(|entry| entry.path().join(rest));
        return paths.filter(|path| path.is_file()).max();
    }
    let search = env::var_os("PATH").unwrap_or_default();
    // An absolute path replaces the folder.
    env::split_paths(&search).map(|folder| folder.join(name)).find(|path| path.is_file())
}

/// Returns whether a process has `CAP_NET_ADMIN` and `CAP_SYS_ADMIN` in the first user namespace.
fn is_host_root(status: &str, uid_map: &str) -> bool {
    const WANTED: u64 = 1 << 12 | 1 << 21;
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let effective = effective.and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok());
    effective.is_some_and(|bits| bits & WANTED == WANTED)
        && uid_map.split_whitespace().eq(["0", "0", "4294967295"])
}

fn has_bpf(release: &str) -> bool {
    release.split(['.', '-']).map_while(|number| number.parse::<u32>().ok()).ge([5, 8])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_of_a_container_is_not_root_of_the_host() {
        let (all, host) = ("CapEff:\t000001ffffffffff\n", "  0  0 4294967295\n");
        assert!(is_host_root(all, host));
        assert!(!is_host_root(all, "0 1000 1\n"));
        assert!(!is_host_root("CapEff:\t00000000a80425fb\n", host));
        assert!(!is_host_root("", ""));
    }

    #[test]
    fn kernel_releases_are_compared_as_numbers() {
        let releases = ["4.19.0-27-amd64", "5.4.0-91-generic", "5.15.0", "6.12.4+deb13", "7.0.1"];
        assert_eq!(releases.map(has_bpf), [false, false, true, true, true]);
    }

    #[test]
    fn programs_are_found_by_name_and_by_path() {
        assert!(find("sh").is_some_and(|path| path.ends_with("sh")));
        assert_eq!(find("/bin/sh"), Some("/bin/sh".into()));
        assert_eq!(find("lifesign-no-such-program"), None);
        let pattern = concat!(env!("CARGO_MANIFEST_DIR"), "/*/needs.rs");
        assert!(find(pattern).is_some_and(|path| path.ends_with("src/needs.rs")));
    }
}
