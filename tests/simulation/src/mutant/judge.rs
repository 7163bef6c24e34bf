//! A copy of the sources, and the tests run on it.

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use super::manifest::{of_library, reduced};
use super::{Change, Mutant};
use crate::scratch::Scratch;

/// Tests that are built and run together, the quickest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// The core's own tests.
    Units,
    /// Stories in virtual time.
    Scenarios,
    /// Random faults in virtual time, a bounded number of seeds.
    Swarm,
    /// Everything that can happen in small clusters, as far as that is quick.
    Exhaustive,
    /// The daemon's own tests of what it does around the core.
    Shell,
}

impl Layer {
    /// The layers in their order.
    pub const ALL: [Self; 5] =
        [Self::Units, Self::Scenarios, Self::Swarm, Self::Exhaustive, Self::Shell];

    /// Returns whether this layer can tell what a change in `file` does.
    #[must_use]
    pub fn knows(self, file: &str) -> bool {
        (self == Self::Shell) == file.starts_with("linux/")
    }

    const fn targets(self) -> &'static [&'static str] {
        match self {
            Self::Units => &["-p", "lifesign-core", "--lib"],
            Self::Scenarios | Self::Swarm | Self::Exhaustive => {
                &["-p", "lifesign-tests", "--test", "all"]
            }
            Self::Shell => &["-p", "lifesign", "--lib"],
        }
    }

    /// Returns how many tests run at a time, where that is not one a processor: those of the daemon
    /// wait more than they compute.
    const fn threads(self) -> Option<&'static str> {
        if matches!(self, Self::Shell) { Some("4") } else { None }
    }

    /// Returns how the tests begin that are run, all of them if there is nothing here.
    const fn tests(self) -> &'static [&'static str] {
        match self {
            Self::Units => &[],
            Self::Scenarios => &["scenarios::", "rules::", "wires::", "places::", "changes::"],
            Self::Swarm => &["simulation::"],
            Self::Exhaustive => &["exhaustive::"],
            Self::Shell => super::SHELL_TESTS,
        }
    }
}

impl fmt::Display for Layer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Units => "units",
            Self::Scenarios => "scenarios",
            Self::Swarm => "swarm",
            Self::Exhaustive => "exhaustive",
            Self::Shell => "shell",
        })
    }
}

/// How a judgement ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Every layer passed.
    Survived,
    /// A layer failed: which, the first test in it that did, and after how long a run of that
    /// layer's tests and of those before, without what building took.
    Caught(Layer, String, Duration),
}

/// Why nothing can be said.
#[derive(Debug)]
pub enum JudgeError {
    /// A file or a program could not be used.
    Io(String, io::Error),
    /// The text to change stands this often in the file, and not once.
    Text(&'static Change, usize),
    /// The copy does not build; the compiler's last words.
    Build(String),
}

impl fmt::Display for JudgeError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(what, error) => write!(formatter, "{what}: {error}"),
            Self::Text(change, count) => {
                write!(formatter, "{}: found {count} times: {}", change.file, change.find)
            }
            Self::Build(words) => write!(formatter, "does not build:\n{words}"),
        }
    }
}

impl std::error::Error for JudgeError {}

/// A copy of the core, of the dongle's firmware, of the tests in virtual time, and of the daemon,
/// which has tests of its own. Several threads may judge at a time: one builds, the others test.
#[derive(Debug)]
pub struct Copied {
    sources: PathBuf,
    copy: PathBuf,
    target: PathBuf,
    seeds: u64,
    /// Held while a mutant is built.
    building: Mutex<()>,
    /// The layers that were built without any change.
    unchanged: Mutex<Vec<Layer>>,
    /// Held as long as the copy is used, so that nobody else changes it meanwhile.
    _lock: File,
}

/// A test that has not ended after this long never will.
const PATIENCE: Duration = Duration::from_secs(240);

impl Copied {
    /// Copies the sources at `sources` to `place`, where they are also built. The swarm runs
    /// `seeds` seeds.
    ///
    /// # Errors
    /// Says which file could not be read or written.
    pub fn new(sources: &Path, place: &Path, seeds: u64) -> Result<Self, JudgeError> {
        let (copy, target) = (place.join("copy"), place.join("target"));
        fs::create_dir_all(&target).map_err(io_at(&target))?;
        let lock = place.join("lock");
        let held = File::create(&lock).map_err(io_at(&lock))?;
        held.lock().map_err(io_at(&lock))?;
        let (sources, building, unchanged) = (sources.into(), Mutex::default(), Mutex::default());
        let copied = Self { sources, copy, target, seeds, building, unchanged, _lock: held };
        copied.write("Cargo.toml", &reduced(&copied.read("Cargo.toml")?))?;
        copied.write("Cargo.lock", &copied.read("Cargo.lock")?)?;
        copied.write("core/Cargo.toml", &copied.read("core/Cargo.toml")?)?;
        copied.write("firmware/Cargo.toml", &copied.read("firmware/Cargo.toml")?)?;
        copied.write("firmware/build.rs", &copied.read("firmware/build.rs")?)?;
        copied.copy_tree(Path::new("firmware/src"))?;
        copied.write("linux/Cargo.toml", &of_library(&copied.read("linux/Cargo.toml")?))?;
        let manifest = "tests/simulation/Cargo.toml";
        copied.write(manifest, &copied.read(manifest)?)?;
        // Tests of the daemon read its pages and units.
        for tree in [
            "core/src",
            "linux/src",
            "linux/docs",
            "linux/systemd",
            "tests/simulation/src",
            "tests/simulation/tests",
            "tests/plans",
        ] {
            copied.copy_tree(Path::new(tree))?;
        }
        Ok(copied)
    }

    /// Runs the layers that can tell on the copy with `mutant`'s changes made.
    ///
    /// # Errors
    /// Says why nothing can be said: a text that is not there once, or a copy that does not build.
    pub fn judge(&self, mutant: &Mutant) -> Result<Outcome, JudgeError> {
        self.run_layers(mutant.changes, mutant.changes.iter())
    }

    /// Runs the layers that can tell of `mutants` on the unchanged copy.
    ///
    /// # Errors
    /// As [`judge`](Self::judge).
    pub fn judge_unchanged(&self, mutants: &[&Mutant]) -> Result<Outcome, JudgeError> {
        self.run_layers(&[], mutants.iter().flat_map(|mutant| mutant.changes))
    }

    /// Returns whether a test that has caught a mutant passes without any change.
    ///
    /// # Errors
    /// As [`judge`](Self::judge).
    pub fn passes_unchanged(&self, layer: Layer, test: &str) -> Result<bool, JudgeError> {
        let place = self.target.join(format!("unchanged-{layer}"));
        let mut built = self.unchanged.lock().unwrap_or_else(PoisonError::into_inner);
        if !built.contains(&layer) {
            fs::create_dir_all(&place).map_err(io_at(&place))?;
            self.build_changed(layer, &[], &place)?;
            built.push(layer);
        }
        let scratch = Scratch::new("judge");
        let program = place.join("program");
        let mut command = self.command(&program, scratch.path());
        let status = command.args(["--exact", test]).stdout(Stdio::null()).status();
        Ok(status.map_err(io_at(&program))?.success())
    }

    /// Makes `changes` and runs the layers that know the files of `told`.
    fn run_layers<'c>(
        &self,
        changes: &'static [Change],
        told: impl Iterator<Item = &'c Change> + Clone,
    ) -> Result<Outcome, JudgeError> {
        let scratch = Scratch::within(&self.target, "judge");
        let mut spent = Duration::ZERO;
        let knows = |layer: &Layer| told.clone().any(|change| layer.knows(change.file));
        for layer in Layer::ALL.into_iter().filter(knows) {
            let program = self.build_changed(layer, changes, scratch.path())?;
            let begun = Instant::now();
            let failed = self.run(&program, layer)?;
            spent += begun.elapsed();
            if let Some(test) = failed {
                return Ok(Outcome::Caught(layer, test, spent));
            }
        }
        Ok(Outcome::Survived)
    }

    /// Builds a layer with `changes`, puts the copy right again, and returns the program, which
    /// stands in `place`.
    fn build_changed(
        &self,
        layer: Layer,
        changes: &'static [Change],
        place: &Path,
    ) -> Result<PathBuf, JudgeError> {
        let _alone = self.building.lock().unwrap_or_else(PoisonError::into_inner);
        // What people write into the sources meanwhile is not for this run.
        let before = changes.iter().map(|it| Ok((it.file, self.copy_of(it.file)?)));
        let before = before.collect::<Result<Vec<_>, JudgeError>>()?;
        let built = changes
            .iter()
            .try_for_each(|change| self.change(change))
            .and_then(|()| self.build(layer));
        before.iter().try_for_each(|(file, text)| self.write(file, text))?;
        let (built, program) = (built?, place.join("program"));
        fs::copy(&built, &program).map_err(io_at(&built))?;
        Ok(program)
    }

    fn change(&self, change: &'static Change) -> Result<(), JudgeError> {
        let source = self.copy_of(change.file)?;
        let changed = change.apply(&source).map_err(|count| JudgeError::Text(change, count))?;
        self.write(change.file, &changed)
    }

    fn copy_of(&self, file: &str) -> Result<String, JudgeError> {
        let path = self.copy.join(file);
        fs::read_to_string(&path).map_err(io_at(&path))
    }

    /// Builds a layer and returns its program.
    fn build(&self, layer: Layer) -> Result<PathBuf, JudgeError> {
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let output = Command::new(cargo)
            .args(["test", "--offline", "--no-run", "--color", "never"])
            .args(layer.targets())
            .current_dir(&self.copy)
            .env("CARGO_TARGET_DIR", &self.target)
            .env("CARGO_PROFILE_DEV_DEBUG", "false")
            .stdin(Stdio::null())
            .output()
            .map_err(|error| JudgeError::Io("run cargo".into(), error))?;
        let words = String::from_utf8_lossy(&output.stderr);
        let program = words.lines().find_map(|line| {
            let line = line.trim_start().strip_prefix("Executable ")?;
            Some(self.copy.join(line.rsplit_once('(')?.1.strip_suffix(')')?))
        });
        program.filter(|_| output.status.success()).ok_or_else(|| {
            let errors = words.lines().skip_while(|line| !line.starts_with("error")).take(20);
            JudgeError::Build(errors.collect::<Vec<_>>().join("\n"))
        })
    }

    /// Returns the command that runs tests which write to `place`.
    fn command(&self, program: &Path, place: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(&self.copy)
            .envs([("LIFESIGN_SEEDS", self.seeds.to_string()), ("RUST_BACKTRACE", "0".into())])
            .env_remove("LIFESIGN_SEED")
            .env("TMPDIR", place)
            .stdin(Stdio::null())
            .stderr(Stdio::null());
        command
    }

    /// Runs those tests of a program of a layer that are meant, and returns the first that failed.
    fn run(&self, program: &Path, layer: Layer) -> Result<Option<String>, JudgeError> {
        // What they leave goes with it, should they be ended early. Names of sockets must be short.
        let scratch = Scratch::new("judge");
        let told = scratch.path().join("told");
        let out = File::create(&told).map_err(io_at(&told))?;
        let mut child = self
            .command(program, scratch.path())
            .args(layer.tests())
            .envs(layer.threads().map(|count| ("RUST_TEST_THREADS", count)))
            .stdout(out)
            .spawn()
            .map_err(io_at(program))?;
        let begun = Instant::now();
        loop {
            let status = child.try_wait().map_err(io_at(program))?;
            // One that fails is enough: the others are not waited for.
            let failed = match first_failed(&told)? {
                None if begun.elapsed() > PATIENCE => Some("never ends".into()),
                failed => failed,
            };
            match (status, failed) {
                (Some(status), None) if status.success() => return Ok(None),
                (Some(status), None) => {
                    return Ok(Some(format!("{} ended early: {status}", program.display())));
                }
                (status, Some(test)) => {
                    if status.is_none() {
                        child.kill().and_then(|()| child.wait()).map_err(io_at(program))?;
                    }
                    return Ok(Some(test));
                }
                (None, None) => thread::sleep(Duration::from_millis(20)),
            }
        }
    }

    fn copy_tree(&self, folder: &Path) -> Result<(), JudgeError> {
        let path = self.sources.join(folder);
        for entry in fs::read_dir(&path).map_err(io_at(&path))? {
            let entry = entry.map_err(io_at(&path))?;
            let inner = folder.join(entry.file_name());
            // Programs would be built for nothing.
            if inner.ends_with("src/bin") {
                continue;
            }
            if entry.path().is_dir() {
                self.copy_tree(&inner)?;
            } else {
                let name = inner.to_string_lossy();
                self.write(&name, &self.read(&name)?)?;
            }
        }
        Ok(())
    }

    fn read(&self, file: &str) -> Result<String, JudgeError> {
        let path = self.sources.join(file);
        fs::read_to_string(&path).map_err(io_at(&path))
    }

    /// Writes a file of the copy, unless it is so already: what has not changed is not built again.
    fn write(&self, file: &str, text: &str) -> Result<(), JudgeError> {
        let path = self.copy.join(file);
        if fs::read_to_string(&path).is_ok_and(|present| present == text) {
            return Ok(());
        }
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder).map_err(io_at(folder))?;
        }
        fs::write(&path, text).map_err(io_at(&path))
    }
}

/// Returns the first test that has failed, as far as a run has told.
fn first_failed(told: &Path) -> Result<Option<String>, JudgeError> {
    let told = fs::read_to_string(told).map_err(io_at(told))?;
    let failed =
        |line: &str| line.strip_prefix("test ")?.strip_suffix(" ... FAILED").map(String::from);
    Ok(told.lines().find_map(failed))
}

fn io_at(path: &Path) -> impl FnOnce(io::Error) -> JudgeError {
    let path = path.display().to_string();
    move |error| JudgeError::Io(path, error)
}
