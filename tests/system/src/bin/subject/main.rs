//! The program that these tests start: `lifesign` as they were built with it, and what measures it.
//!
//! `cargo run --release -p lifesign-system-tests -- TOOL --help` says what a tool takes. Words that
//! begin with none of their names are for `lifesign`. Called as `lifesign-web`, it is that.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a program for the terminal")]

mod changes;
mod compare;
mod dongle_figures;
mod forwarding;
mod fuzz;
mod patroni;
mod plans;
mod proxies;
mod record_cost;
mod scale;
mod upgrades;

use std::error::Error;
use std::process::{Command, ExitCode};

use lifesign::lab::machine::{self, ROLE};
use lifesign::lab::namespace::{self, Users};

/// What came of a tool.
type Outcome = Result<(), Box<dyn Error>>;

/// Something that this program does besides what `lifesign` does.
struct Tool {
    name: &'static str,
    help: &'static str,
    /// Whether it runs in namespaces of its own, and with whose users.
    users: Option<Users>,
    run: fn(&[String]) -> Outcome,
}

const TOOLS: [Tool; 15] = [
    plans::TOOL,
    plans::ONE,
    compare::TOOL,
    compare::bare::TOOL,
    patroni::TOOL,
    scale::TOOL,
    forwarding::TOOL,
    record_cost::TOOL,
    dongle_figures::TOOL,
    fuzz::TOOL,
    upgrades::TOOL,
    upgrades::postgres::TOOL,
    changes::TOOL,
    proxies::TOOL,
    proxies::ECHO,
];

fn main() -> ExitCode {
    if let Some(played) = machine::play_role() {
        return if played.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if std::env::args().next().is_some_and(|name| name == "lifesign-web") {
        return lifesign::web::command_line::main();
    }
    let words: Vec<String> = std::env::args().skip(1).collect();
    let called = |tool: &&Tool| words.first().is_some_and(|word| word == tool.name);
    let Some(tool) = TOOLS.iter().find(called) else { return lifesign::cli::main() };
    if words.iter().any(|word| word == "--help" || word == "-h") {
        println!("{}", tool.help);
        return ExitCode::SUCCESS;
    }
    let is_outside = std::env::var_os(ROLE).is_none();
    let outcome = match tool.users {
        Some(users) if is_outside => match run_inside(users) {
            Ok(code) => return code,
            Err(error) => Err(error.into()),
        },
        Some(_) => begin_inside().and_then(|()| (tool.run)(&words[1..])),
        None => (tool.run)(&words[1..]),
    };
    if let Err(error) = outcome {
        eprintln!("{}: {error}", tool.name);
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Makes this process one of a laboratory, which ends with whoever started it.
fn begin_inside() -> Outcome {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)?;
    Ok(namespace::raise_loopback()?)
}

/// Runs this program once more in namespaces of its own, where it says by itself what has failed.
fn run_inside(users: Users) -> std::io::Result<ExitCode> {
    let start = |users| {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(std::env::args_os().skip(1)).env(ROLE, "inner");
        namespace::isolate(&mut command, users);
        command.status()
    };
    let status = match start(users) {
        // With the machine's users only root gets namespaces.
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => start(Users::New)?,
        outcome => outcome?,
    };
    match status.code() {
        Some(0) => Ok(ExitCode::SUCCESS),
        Some(_) => Ok(ExitCode::FAILURE),
        None => Err(std::io::Error::other(format!("in its namespaces: {status}"))),
    }
}

fn millis(micros: u64) -> f64 {
    f64::from(u32::try_from(micros).unwrap_or(u32::MAX)) / 1000.0
}

fn tell(what: &str, figures: &mut [f64]) {
    figures.sort_by(f64::total_cmp);
    if let (Some(median), Some(most)) = (figures.get(figures.len() / 2), figures.last()) {
        println!("{what}: median {median:.1} ms, most {most:.1} ms, {} times", figures.len());
    }
}
