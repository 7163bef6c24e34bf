//! The manifest of the copy in which mutants are built.

use super::judge::Build;

/// Returns the workspace's manifest without lints, because a mutant may leave a name unused, and
/// without the optimisation of our crates unless `build` wants it.
pub(super) fn reduced(manifest: &str, build: Build) -> String {
    let mut kept = String::from("[workspace.lints.rust]\nunused = \"allow\"\n");
    let mut keep = true;
    for line in manifest.lines() {
        if line.starts_with('[') {
            let optimises = line.starts_with("[profile.dev.package.lifesign");
            keep =
                !line.starts_with("[workspace.lints") && (!optimises || build == Build::Optimised);
        }
        if keep {
            kept.push_str(line);
            kept.push('\n');
        }
    }
    kept
}
