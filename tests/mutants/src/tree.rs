//! A copy of the sources in which mutants are built.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use lifesign_test_runner::listing::{self, Test};

use crate::error::Error;
use crate::mutant::Change;

/// Texts by their paths from the top of the sources.
pub(crate) type Files = BTreeMap<&'static str, String>;

/// How our own crates are compiled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// As in the sources: for one build and many tests.
    Optimised,
    /// For many builds with one test each.
    Unoptimised,
}

#[derive(Debug)]
pub(crate) struct Tree {
    top: PathBuf,
    profile: Profile,
    /// Keeps another run from changing the copy.
    _lock: File,
}

impl Tree {
    /// Copies the sources to `target/mutants/NAME`, with some files `replaced`.
    pub(crate) fn new(name: &str, profile: Profile, replaced: &Files) -> Result<Self, Error> {
        let top = crate::sources().join("target/mutants").join(name);
        let lock = fs::create_dir_all(&top).and_then(|()| File::open(&top));
        let lock = lock.and_then(|it| it.lock().map(|()| it)).map_err(Error::at(&top))?;
        let tree = Self { top, profile, _lock: lock };
        let manifest = read(&crate::sources().join("Cargo.toml"))?;
        tree.write("Cargo.toml", reduced(&manifest, profile))?;
        for path in ["Cargo.lock", "README.md", "core", "firmware", "linux", "tests"] {
            tree.copy(Path::new(path), replaced)?;
        }
        Ok(tree)
    }

    /// Builds cargo's `targets` with `changes`, and takes those back. The tests are valid until the
    /// next build.
    pub(crate) fn build(
        &self,
        targets: &str,
        changes: &'static [Change],
    ) -> Result<Vec<Test>, Error> {
        let originals = changes.iter().map(|it| Ok((it.file, read(&self.top.join(it.file))?)));
        let originals = originals.collect::<Result<Files, Error>>()?;
        let changed = changes.iter().try_for_each(|it| self.change(it));
        let tests = changed.and_then(|()| self.compile(targets));
        originals.iter().try_for_each(|(file, text)| self.write(file, text))?;
        tests
    }

    fn change(&self, change: &'static Change) -> Result<(), Error> {
        let changed = change.apply(&read(&self.top.join(change.file))?);
        self.write(change.file, changed.map_err(|count| Error::Text(change, count))?)
    }

    fn compile(&self, targets: &str) -> Result<Vec<Test>, Error> {
        let output = Command::new("cargo")
            .args(["test", "--locked", "--no-run", "--color=never", "--target-dir=target"])
            .arg("--message-format=json-render-diagnostics,json-diagnostic-short")
            .args(targets.split(' '))
            .current_dir(&self.top)
            // An incremental build inlines little, so that seeds take three times as long.
            .env("CARGO_INCREMENTAL", if self.profile == Profile::Optimised { "0" } else { "1" })
            .stdin(Stdio::null())
            .output()
            .map_err(Error::at(Path::new("cargo")))?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            let errors =
                said.lines().filter(|it| it.starts_with("error") || it.contains(": error"));
            return Err(Error::Build(errors.collect::<Vec<_>>().join("\n")));
        }
        Ok(listing::tests(&String::from_utf8_lossy(&output.stdout))?)
    }

    fn copy(&self, path: &Path, replaced: &Files) -> Result<(), Error> {
        let source = crate::sources().join(path);
        if let Some(text) = path.to_str().and_then(|it| replaced.get(it)) {
            self.write(path, text)?;
        } else if !source.is_dir() {
            self.write(path, fs::read(&source).map_err(Error::at(&source))?)?;
        } else if !path.ends_with("target") && !path.ends_with("tests/simulation/src/bin") {
            for entry in fs::read_dir(&source).map_err(Error::at(&source))? {
                self.copy(&path.join(entry.map_err(Error::at(&source))?.file_name()), replaced)?;
            }
        }
        Ok(())
    }

    /// Writes a file unless it has this content already, which cargo would build again.
    fn write(&self, file: impl AsRef<Path>, content: impl AsRef<[u8]>) -> Result<(), Error> {
        let path = self.top.join(file);
        if fs::read(&path).is_ok_and(|present| present == content.as_ref()) {
            return Ok(());
        }
        let folder = path.parent().map_or(Ok(()), fs::create_dir_all);
        folder.and_then(|()| fs::write(&path, content)).map_err(Error::at(&path))
    }
}

pub(crate) fn read(path: &Path) -> Result<String, Error> {
    fs::read_to_string(path).map_err(Error::at(path))
}

/// Returns the workspace's manifest for `profile`, and without lints: a mutant may leave a name
/// unused.
fn reduced(manifest: &str, profile: Profile) -> String {
    let mut kept = String::from("[workspace.lints.rust]\nunused = \"allow\"\n");
    let mut keep = true;
    for line in manifest.lines() {
        if line.starts_with('[') {
            let optimises = line.starts_with("[profile.dev.package.lifesign");
            keep = !line.starts_with("[workspace.lints")
                && (!optimises || profile == Profile::Optimised);
        }
        if keep {
            kept.push_str(line);
            kept.push('\n');
        }
    }
    kept
}
