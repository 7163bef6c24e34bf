//! A copy of the sources, and the tests run on it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use super::fixed::TestResult;
use super::manifest::reduced;
use super::{Change, LINUX_TESTS, Mutant};
use crate::scratch::Scratch;

/// Tests that are built and run together, the quickest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// The core's own tests.
    Units,
    /// Stories in virtual time.
    Scenarios,
    /// Stories and random faults on clusters with configuration files.
    Clusters,
    /// Random faults in virtual time, a bounded number of seeds.
    Swarm,
    /// Everything that can happen in small clusters, as far as that is quick.
    Exhaustive,
    /// The own tests of `core/node`.
    Node,
    /// The firmware's own tests, of its store above all.
    Firmware,
    /// The dongle's stories on its bench.
    Dongle,
    /// The own tests of a crate of `linux`.
    Linux(Crate),
}

/// A crate of `linux` whose tests judge mutants. Each may use those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "each is the crate of that name")]
pub enum Crate {
    Net,
    Host,
    Control,
    Agents,
    Daemon,
    Tools,
}

impl Crate {
    const ALL: [Self; 6] =
        [Self::Net, Self::Host, Self::Control, Self::Agents, Self::Daemon, Self::Tools];

    const fn targets(self) -> &'static [&'static str; 3] {
        match self {
            Self::Net => &["-p", "lifesign-net", "--lib"],
            Self::Host => &["-p", "lifesign-host", "--lib"],
            Self::Control => &["-p", "lifesign-control", "--lib"],
            Self::Agents => &["-p", "lifesign-agents", "--lib"],
            Self::Daemon => &["-p", "lifesign-daemon", "--lib"],
            Self::Tools => &["-p", "lifesign-tools", "--lib"],
        }
    }

    fn folder(self) -> &'static str {
        self.targets()[1].trim_start_matches("lifesign-")
    }

    /// Returns whether its tests may run the code in `file`, which is one of `linux`.
    fn may_use(self, file: &str) -> bool {
        let owner = Self::ALL.into_iter().find(|it| file.split('/').nth(2) == Some(it.folder()));
        owner <= Some(self)
    }
}

/// How the paths of those files of `linux` begin that decide which configuration is active.
const AGREEMENT: [&str; 3] = [
    "linux/crates/host/src/agreement",
    "linux/crates/host/src/config/change",
    "linux/crates/host/src/config/numbers",
];

impl Layer {
    /// The layers in their order.
    pub const ALL: [Self; 14] = [
        Self::Firmware,
        Self::Dongle,
        Self::Units,
        Self::Node,
        Self::Scenarios,
        Self::Clusters,
        Self::Swarm,
        Self::Exhaustive,
        Self::Linux(Crate::Net),
        Self::Linux(Crate::Host),
        Self::Linux(Crate::Control),
        Self::Linux(Crate::Agents),
        Self::Linux(Crate::Daemon),
        Self::Linux(Crate::Tools),
    ];

    /// Returns whether this layer can tell what a change in `file` does.
    #[must_use]
    pub fn knows(self, file: &str) -> bool {
        let (is_shell, is_node) = (file.starts_with("linux/"), file.starts_with("core/node/"));
        match self {
            Self::Linux(tested) => is_shell && tested.may_use(file),
            Self::Node => is_node,
            Self::Firmware => file.starts_with("firmware/"),
            Self::Dongle => file.starts_with("firmware/") || file.starts_with("core/src/witness"),
            Self::Clusters => !is_shell || AGREEMENT.iter().any(|path| file.starts_with(path)),
            Self::Scenarios | Self::Swarm => !is_shell,
            Self::Units | Self::Exhaustive => !is_shell && !is_node,
        }
    }

    const fn targets(self) -> &'static [&'static str] {
        match self {
            Self::Units => &["-p", "lifesign-core", "--lib"],
            Self::Scenarios | Self::Swarm | Self::Exhaustive => {
                &["-p", "lifesign-tests", "--test", "all"]
            }
            Self::Clusters => &["-p", "lifesign-cluster-tests", "--test", "all"],
            Self::Node => &["-p", "lifesign-node", "--lib"],
            Self::Firmware => &["--manifest-path", "firmware/Cargo.toml", "--lib"],
            Self::Dongle => &["--manifest-path", "firmware/Cargo.toml", "--test", "stories"],
            Self::Linux(tested) => tested.targets(),
        }
    }

    /// Returns how many tests run at a time, where that is not one a processor: those of the daemon
    /// wait more than they compute.
    const fn threads(self) -> Option<&'static str> {
        if matches!(self, Self::Linux(_)) { Some("4") } else { None }
    }

    /// Returns how the tests begin that are run, all of them if there is nothing here.
    pub(super) fn tests(self) -> Vec<&'static str> {
        match self {
            Self::Units | Self::Node | Self::Firmware | Self::Dongle | Self::Clusters => Vec::new(),
            Self::Scenarios => vec!["scenarios::", "rules::", "wires::", "places::", "readiness::"],
            Self::Swarm => vec!["simulation::"],
            Self::Exhaustive => vec!["exhaustive::"],
            Self::Linux(tested) => {
                LINUX_TESTS.iter().filter(|it| it.0 == tested).map(|it| it.1).collect()
            }
        }
    }
}

impl fmt::Display for Layer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Units => "units",
            Self::Scenarios => "scenarios",
            Self::Clusters => "clusters",
            Self::Swarm => "swarm",
            Self::Exhaustive => "exhaustive",
            Self::Node => "node",
            Self::Firmware => "firmware",
            Self::Dongle => "dongle",
            Self::Linux(tested) => tested.folder(),
        })
    }
}

/// How the copy is built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Build {
    /// As the sources are: whole layers spend their time in the simulator.
    Optimised,
    /// Single tests spend theirs in the compiler.
    Unoptimised,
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

/// What is not copied: large, or built for nothing.
const LEFT_OUT: [&str; 3] = ["target", "tests/fuzz", "tests/simulation/src/bin"];

/// A test that has not ended after this long never will.
const PATIENCE: Duration = Duration::from_secs(240);

impl Copied {
    /// Copies the sources at `sources` to `place`, where they are also built. The swarm runs
    /// `seeds` seeds.
    ///
    /// # Errors
    /// Says which file could not be read or written.
    pub fn new(sources: &Path, place: &Path, seeds: u64, build: Build) -> Result<Self, JudgeError> {
        let (copy, target) = (place.join("copy"), place.join("target"));
        fs::create_dir_all(&target).map_err(io_at(&target))?;
        let lock = place.join("lock");
        let held = File::create(&lock).map_err(io_at(&lock))?;
        held.lock().map_err(io_at(&lock))?;
        let (sources, building, unchanged) = (sources.into(), Mutex::default(), Mutex::default());
        let copied = Self { sources, copy, target, seeds, building, unchanged, _lock: held };
        copied.write("Cargo.toml", reduced(&copied.read("Cargo.toml")?, build))?;
        copied.write("Cargo.lock", copied.read("Cargo.lock")?)?;
        for tree in ["core", "firmware", "linux", "tests"] {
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
        // A run that hung or crashed names no test, and so there is none to ask.
        Ok(matches!(self.test_unchanged(layer, test)?, TestResult::Passed | TestResult::Missing))
    }

    /// Runs one test on the unchanged copy.
    pub(super) fn test_unchanged(
        &self,
        layer: Layer,
        test: &str,
    ) -> Result<TestResult, JudgeError> {
        let place = self.target.join(format!("unchanged-{layer}"));
        let mut built = self.unchanged.lock().unwrap_or_else(PoisonError::into_inner);
        if !built.contains(&layer) {
            fs::create_dir_all(&place).map_err(io_at(&place))?;
            self.build_changed(layer.targets(), &[], &place)?;
            built.push(layer);
        }
        self.run_one(&place.join("program"), test)
    }

    /// Runs one test on the copy with `mutant`'s changes made.
    pub(super) fn test_mutant(
        &self,
        mutant: &Mutant,
        layer: Layer,
        test: &str,
    ) -> Result<TestResult, JudgeError> {
        let scratch = Scratch::within(&self.target, "judge");
        self.run_one(&self.build_changed(layer.targets(), mutant.changes, scratch.path())?, test)
    }

    /// Compiles the uses of the core's released items with `changes` made.
    pub(super) fn build_api(&self, changes: &'static [Change]) -> Result<(), JudgeError> {
        let scratch = Scratch::within(&self.target, "judge");
        let targets = ["-p", "lifesign-core", "--test", "api"];
        self.build_changed(&targets, changes, scratch.path()).map(drop)
    }

    fn run_one(&self, program: &Path, test: &str) -> Result<TestResult, JudgeError> {
        let scratch = Scratch::new("judge");
        let log = scratch.path().join("log");
        let mut command = self.command(program, scratch.path());
        command.args(["--exact", test, "--show-output"]).env_remove("RUST_TEST_NOCAPTURE");
        let file = File::create(&log).map_err(io_at(&log))?;
        command.stderr(file.try_clone().map_err(io_at(&log))?).stdout(file);
        let (mut child, begun) = (command.spawn().map_err(io_at(program))?, Instant::now());
        while child.try_wait().map_err(io_at(program))?.is_none() {
            if begun.elapsed() > PATIENCE {
                child.kill().map_err(io_at(program))?;
            }
            thread::sleep(Duration::from_millis(20));
        }
        Ok(TestResult::read(&String::from_utf8_lossy(&fs::read(&log).map_err(io_at(&log))?)))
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
            let program = self.build_changed(layer.targets(), changes, scratch.path())?;
            let begun = Instant::now();
            let failed = self.run(&program, layer)?;
            spent += begun.elapsed();
            if let Some(test) = failed {
                return Ok(Outcome::Caught(layer, test, spent));
            }
        }
        Ok(Outcome::Survived)
    }

    /// Builds tests with `changes`, puts the copy right again, and returns the program, which
    /// stands in `place`.
    fn build_changed(
        &self,
        targets: &[&str],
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
            .and_then(|()| self.build(targets));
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

    /// Builds tests and returns its program.
    fn build(&self, targets: &[&str]) -> Result<PathBuf, JudgeError> {
        let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
        let output = Command::new(cargo)
            .args(["test", "--offline", "--no-run", "--color", "never"])
            .args(["--message-format", "short"])
            .args(targets)
            .current_dir(&self.copy)
            .env("CARGO_TARGET_DIR", &self.target)
            .env("CARGO_INCREMENTAL", "1")
            .stdin(Stdio::null())
            .output()
            .map_err(|error| JudgeError::Io("run cargo".into(), error))?;
        let words = String::from_utf8_lossy(&output.stderr);
        let program = words.lines().find_map(|line| {
            let line = line.trim_start().strip_prefix("Executable ")?;
            Some(self.copy.join(line.rsplit_once('(')?.1.strip_suffix(')')?))
        });
        program.filter(|_| output.status.success()).ok_or_else(|| {
            let errors = words
                .lines()
                .skip_while(|line| !line.starts_with("error") && !line.contains(": error"))
                .take(20);
            JudgeError::Build(errors.collect::<Vec<_>>().join("\n"))
        })
    }

    /// Returns the command that runs tests which write to `place`.
    fn command(&self, program: &Path, place: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(&self.copy)
            .env("LIFESIGN_CHANGES", "600")
            // Without optimisation, the copies of engines take more than the default of 2 MiB.
            .env("RUST_MIN_STACK", (8_usize << 20).to_string())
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
            if LEFT_OUT.iter().any(|name| inner.ends_with(name)) {
                continue;
            }
            if entry.path().is_dir() {
                self.copy_tree(&inner)?;
            } else {
                let bytes = fs::read(entry.path()).map_err(io_at(&inner))?;
                self.write(&inner.to_string_lossy(), bytes)?;
            }
        }
        Ok(())
    }

    fn read(&self, file: &str) -> Result<String, JudgeError> {
        let path = self.sources.join(file);
        fs::read_to_string(&path).map_err(io_at(&path))
    }

    /// Writes a file of the copy, unless it is so already: what has not changed is not built again.
    fn write(&self, file: &str, text: impl AsRef<[u8]>) -> Result<(), JudgeError> {
        let path = self.copy.join(file);
        if fs::read(&path).is_ok_and(|present| present == text.as_ref()) {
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
