//! `lifesign run` from its options on, and the program `lifesign-daemon`.
//!
//! The daemon locks its whole program in memory. So `lifesign run` turns into `lifesign-daemon`,
//! which has no other command, if that stands beside it and is of the same build. Process id, name
//! and command line stay. Otherwise the daemon runs in `lifesign` itself.
#![expect(clippy::print_stderr, clippy::print_stdout, reason = "there is no log yet, or no more")]

use std::env;
use std::ffi::CString;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use lifesign_os::text::Page;
use lifesign_os::{error_text, program};
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::prctl;
use serde::{Deserialize, Serialize};

use crate::restart::Restarter;
use crate::{Options, StartError, startup};

const PROGRAM: &str = "lifesign-daemon";

/// The variable with the descriptor of the [`Handover`].
const HANDOVER: &str = "LIFESIGN_HANDOVER";

/// What two programs have in common only if they were built from the same sources.
#[derive(Clone, Copy, Debug)]
pub struct Build(pub &'static str);

/// What `lifesign run` leaves for `lifesign-daemon`.
#[derive(Serialize, Deserialize)]
struct Handover {
    options: Options,
    /// The program `lifesign`: open, and where its next release would be.
    full: (RawFd, PathBuf),
    /// The name of the process.
    name: CString,
}

/// Runs the daemon for `lifesign run`, and returns the exit status.
pub fn run(options: Options, build: Option<Build>) -> ExitCode {
    let full = env::current_exe().ok();
    if let Some((full, build)) = full.as_deref().zip(build) {
        let _stays_here = turn_into_daemon(&options, full, build);
    }
    run_here(&options, full)
}

/// Returns only if that cannot be done.
fn turn_into_daemon(options: &Options, full: &Path, Build(build): Build) -> io::Result<()> {
    // By its descriptor, so that the program that is asked is the one that is run.
    let small = File::open(full.with_file_name(PROGRAM))?;
    let path = format!("/proc/self/fd/{}", small.as_raw_fd());
    let said = Command::new(&path).arg("--build").env_clear().stderr(Stdio::null()).output()?;
    if said.stdout.trim_ascii() != build.as_bytes() {
        return Ok(());
    }
    let own = File::open(program::OURSELVES)?;
    fcntl(&own, FcntlArg::F_SETFD(FdFlag::empty()))?;
    let (options, full) = (options.clone(), (own.as_raw_fd(), full.to_owned()));
    let handover = Handover { options, full, name: prctl::get_name()? };
    let mut file = File::from(memfd_create("handover", MFdFlags::empty())?);
    file.write_all(&postcard::to_extend(&handover, Vec::new()).map_err(io::Error::other)?)?;
    let (mut command, mut words) = (Command::new(path), env::args_os());
    command.arg0(words.next().unwrap_or_default()).args(words);
    Err(command.env(HANDOVER, file.as_raw_fd().to_string()).exec())
}

/// Runs the program `lifesign-daemon`, and returns its exit status.
pub fn main(Build(build): Build) -> ExitCode {
    if env::args_os().skip(1).eq(["--build"]) {
        println!("{build}");
        return ExitCode::SUCCESS;
    }
    let Some(number) = env::var(HANDOVER).ok().and_then(|text| text.parse().ok()) else {
        eprintln!("error: {PROGRAM} is a part of `lifesign run`; run that");
        return ExitCode::from(BAD_SETTINGS);
    };
    match take_over(number) {
        Ok((options, full)) => run_here(&options, Some(full)),
        Err(error) => fail(&format!("take over from lifesign: {}", error_text(&error))),
    }
}

/// Reads the [`Handover`], and closes the descriptors that services would inherit.
fn take_over(number: RawFd) -> io::Result<(Options, PathBuf)> {
    let path = |number: RawFd| format!("/proc/self/fd/{number}");
    let Handover { options, full: (full, place), name } =
        postcard::from_bytes(&fs::read(path(number))?).map_err(io::Error::other)?;
    program::set_full(File::open(path(full))?);
    [number, full].into_iter().try_for_each(nix::unistd::close)?;
    prctl::set_name(&name)?;
    Ok((options, place))
}

/// Runs the daemon in this process. A new start takes the program at `full`.
fn run_here(options: &Options, full: Option<PathBuf>) -> ExitCode {
    let restarter = Restarter::new(full);
    match (startup::run_once(options), restarter) {
        (Ok(Some(why)), Some(restarter)) => {
            fail(&format!("{why}: {}", error_text(&restarter.run())))
        }
        (Ok(Some(why)), None) => fail(why),
        (outcome, _) => ended(outcome.map(drop)),
    }
}

/// Says why a daemon has ended, if that is an error, and returns the exit status.
pub fn ended(outcome: Result<(), StartError>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(StartError::Settings(error)) => {
            eprintln!("{}", error.render(Page::of(&io::stderr()).is_coloured));
            ExitCode::from(BAD_SETTINGS)
        }
        Err(StartError::Refused(why)) => fail(&why),
    }
}

/// The exit status after wrong usage or a wrong configuration.
pub const BAD_SETTINGS: u8 = 2;

fn fail(why: &str) -> ExitCode {
    eprintln!("error: {why}");
    ExitCode::FAILURE
}
