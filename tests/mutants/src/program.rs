//! The test programs that judge mutants.

use crate::mutant::Mutant;

#[derive(Debug)]
pub(crate) struct Program {
    /// How the names of its tests begin.
    pub(crate) prefix: &'static str,
    /// Its target, in cargo's words.
    pub(crate) target: &'static str,
    /// How the paths of the files begin whose mutants it may notice.
    files: &'static [&'static str],
}

/// The quickest come first.
pub(crate) const PROGRAMS: &[Program] = &[
    program("core/lib/", "-p lifesign-core --lib", &["core/src/"]),
    program("node/lib/", "-p lifesign-node --lib --features __internal", &["core/node/"]),
    program("firmware/lib/", "--manifest-path firmware/Cargo.toml --lib", &["firmware/"]),
    program(
        "firmware/stories/",
        "--manifest-path firmware/Cargo.toml --test stories",
        &["firmware/", "core/src/witness"],
    ),
    program("agents/lib/", "-p lifesign-agents --lib", &["linux/"]),
    program("control/lib/", "-p lifesign-control --lib", &["linux/"]),
    program("daemon/lib/", "-p lifesign-daemon --lib", &["linux/"]),
    program("host/lib/", "-p lifesign-host --lib", &["linux/"]),
    program("tools/lib/", "-p lifesign-tools --lib", &["linux/"]),
    program("net/lib/", "-p lifesign-net --lib", &["linux/crates/net/", "linux/crates/os/"]),
    program("os/lib/", "-p lifesign-os --lib", &["linux/crates/os/"]),
    program(
        "simulation/all/",
        "-p lifesign-tests --test all",
        &["core/", "firmware/", "linux/crates/host/"],
    ),
    // A search among these would take hours. They judge the mutants that name them.
    program("linux/dongle/", "-p lifesign --test dongle", &[]),
    program("linux/executor/", "-p lifesign --test executor", &[]),
    program("system/all/", "-p lifesign-system-tests --test all", &[]),
];

/// The same targets for as few calls of cargo as possible, so that they share their dependencies.
pub(crate) const ALL_TARGETS: [&str; 2] = [
    "--lib --test all -p lifesign-core -p lifesign-node -p lifesign-agents -p lifesign-control \
     -p lifesign-daemon -p lifesign-host -p lifesign-tools -p lifesign-net -p lifesign-tests \
     -p lifesign-os -p lifesign-system-tests -p lifesign --test executor \
     --test dongle",
    "--manifest-path firmware/Cargo.toml --lib --test stories",
];

/// These tests judge the text of the sources, and not what it does.
const OF_THE_TEXT: [&str; 2] = ["tidy::", "needs::"];

const fn program(
    prefix: &'static str,
    target: &'static str,
    files: &'static [&'static str],
) -> Program {
    Program { prefix, target, files }
}

impl Program {
    pub(crate) fn may_notice(&self, mutant: &Mutant) -> bool {
        mutant.changes.iter().any(|change| self.files.iter().any(|it| change.file.starts_with(it)))
    }

    /// Returns whether `test` is one of its tests that can judge a mutant.
    pub(crate) fn has(&self, test: &str) -> bool {
        let name = test.strip_prefix(self.prefix);
        name.is_some_and(|name| !OF_THE_TEXT.iter().any(|it| name.starts_with(it)))
    }
}
