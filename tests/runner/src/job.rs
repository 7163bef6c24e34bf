//! One run of one test, and its verdict.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fmt, thread};

use crate::listing::Test;
use crate::{CANNOT_RUN, ENFORCER, TWO_HOLDERS};

/// The enforcer under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Enforcer {
    /// In a user namespace.
    Nftables,
    /// As root.
    Bpf,
}

impl Enforcer {
    const fn name(self) -> &'static str {
        match self {
            Self::Nftables => "nftables",
            Self::Bpf => "bpf",
        }
    }
}

/// A test, and how it is run.
#[derive(Clone, Copy, Debug)]
pub struct Job<'t> {
    /// The test.
    pub test: &'t Test,
    /// None if the test does not depend on it.
    pub enforcer: Option<Enforcer>,
    /// Whether it needs a processor of its own.
    pub is_busy: bool,
    /// If it has not ended after this long, it hangs.
    pub timeout: Duration,
}

/// How a run has ended.
#[derive(Debug)]
pub enum Verdict {
    /// The test ran and passed.
    Passed,
    /// The machine cannot run the test.
    Skipped {
        /// What is missing, and how to get it.
        reason: String,
    },
    /// The test failed, crashed or hung.
    Failed {
        /// All that it printed.
        output: String,
    },
}

impl Job<'_> {
    /// Runs the test with its output in `log`: what a test leaves behind would keep a pipe open.
    ///
    /// # Errors
    /// The program cannot be started, or the log cannot be written.
    pub fn run(&self, log: &Path, environment: &[(&str, &OsStr)]) -> io::Result<Verdict> {
        let mut file = File::create(log)?;
        let mut child = Command::new(&self.test.program)
            .args(["--exact", &self.test.name, "--nocapture", "--color=never"])
            .current_dir(&self.test.folder)
            .env(ENFORCER, self.enforcer.unwrap_or(Enforcer::Nftables).name())
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file.try_clone()?)
            .spawn()?;
        let begun = Instant::now();
        while child.try_wait()?.is_none() {
            if begun.elapsed() > self.timeout {
                writeln!(file, "killed after {} s", self.timeout.as_secs())?;
                child.kill()?;
                break;
            }
            thread::sleep(Duration::from_millis(5));
        }
        let is_success = child.wait()?.success();
        Ok(Verdict::of(is_success, String::from_utf8_lossy(&fs::read(log)?).into_owned()))
    }
}

impl fmt::Display for Job<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.test.path)?;
        self.enforcer.map_or(Ok(()), |enforcer| write!(f, " [{}]", enforcer.name()))
    }
}

impl Verdict {
    fn of(is_success: bool, output: String) -> Self {
        // A program that has run no test, or was ended by the code under test, has status 0 too.
        if is_success && output.contains("test result: ok. 1 passed") {
            return Self::Passed;
        }
        match output.split_once(CANNOT_RUN) {
            Some((_, rest)) if !output.contains(TWO_HOLDERS) => {
                // An error that was unwrapped has the reason within a string literal.
                let reason = rest.split(['\n', '"', '\\']).next().unwrap_or_default();
                Self::Skipped { reason: reason.to_owned() }
            }
            _ => Self::Failed { output },
        }
    }
}
