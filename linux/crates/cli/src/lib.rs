//! The command line: runs each command, and prints everything that a command says.
//!
//! The arguments and help texts are in `grammar`.
//!
//! Exit status: 0 success, 1 failure, 2 wrong usage or bad settings. `dongle` also has 3 (the
//! device cannot be used), 4 (no dongle answers) and 5 (the dongle has another cluster or version).
#![cfg(any(test, feature = "__internal"))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only the workspace uses this crate"
)]
#![expect(
    clippy::print_stderr,
    clippy::print_stdout,
    reason = "a command talks to whoever gave it"
)]

mod advise;
mod agent;
mod dongle;
mod drill;
mod explain;
mod fence;
mod grammar;
mod heartbeat;
mod init;
mod notify;
mod progress;
mod quorum_disk;
mod rehearse;
mod screen;
mod settings;
mod top;
mod usage;
mod watch;

use std::io::{self, BufRead, IsTerminal, Write};
use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use lifesign_control::protocol::Picture;
use lifesign_control::summary::Summarised;
use lifesign_core::node::NodeId;
use lifesign_daemon::program::{self, BAD_SETTINGS, Build, ended};
use lifesign_daemon::witness_server::{self, WitnessError};
use lifesign_host::config::witness::WitnessSettings;
use lifesign_host::config::{Config, LoadError, host_name};
use lifesign_host::process::http_helper::Method;
use lifesign_lab::demo::{self, DemoError};
use lifesign_lab::stage::{Arbiter, Family};
use lifesign_os::error_text;
use lifesign_os::text::Page;
use lifesign_tools::check::witness::WitnessCheck;
use lifesign_tools::check::{Check, expected};
use lifesign_tools::keygen::{self, Task};
use lifesign_tools::operate::{self, AdminCommand, Move, Outcome};
use lifesign_tools::replay::{self, ReplayOptions};
use lifesign_tools::{status, why};
use serde::Serialize;

use self::grammar::cluster::{ClusterCommand, GroupArgs, MaintenanceCommand, MoveToArgs};
use self::grammar::demo::DemoArgs;
use self::grammar::keygen::KeygenArgs;
use self::grammar::replay::ReplayArgs;
use self::grammar::run::RunArgs;
use self::grammar::{CheckArgs, Cli, Command, MoveArgs, StatusArgs, WhyArgs};

/// Runs the command of the command line, and returns the exit status. With the `build` of this
/// program, `run` may turn into `lifesign-daemon`.
#[must_use]
pub fn main(build: Option<Build>) -> ExitCode {
    let parsed = Cli::try_parse_from(heartbeat::words());
    match parsed.unwrap_or_else(|error| usage::with_useful_tips(error).exit()).command {
        Command::Init(args) => init::main(&args),
        Command::Run(args) => run(args, build),
        Command::Witness { file, state_dir, control } => {
            witness(witness_server::Options { file, state_dir, control })
        }
        Command::Check(args) => check(&args),
        Command::Clean { file } => ended(lifesign_daemon::clean(&file)),
        Command::Advise(args) => advise::main(&args),
        Command::Explain(command) => explain::main(&command),
        Command::Status(args) => status(&args),
        Command::Why(args) => why(&args),
        Command::Top(args) => top::main(&args),
        Command::Watch(args) => watch::main(&args),
        Command::Replay(args) => replay(args),
        Command::Standby(args) => move_groups(&args, Move::Away),
        Command::Takeover(args) => move_groups(&args, Move::Here),
        Command::Reinit { at, group } => print_outcome(operate::reinit(&at.control, &group)),
        Command::Restart { at, what } => {
            print_outcome(progress::shown(&at.control, || operate::restart(&at.control, &what)))
        }
        Command::Cluster(command) => run_cluster_command(command),
        Command::Rehearse(args) => rehearse::main(&args),
        Command::Drill(args) => drill::main(&args),
        Command::Apply(args) => settings::apply(&args),
        Command::Settings(args) => settings::show(&args),
        Command::Recover(args) => settings::recover(&args),
        Command::Keygen(args) => keygen(&args),
        Command::Import(args) => heartbeat::import(args),
        Command::ClStatus(args) => heartbeat::cl_status(&args),
        Command::HbStandby(args) => heartbeat::move_groups(&args, Move::Away),
        Command::HbTakeover(args) => heartbeat::move_groups(&args, Move::Here),
        Command::Demo(args) => run_demo(args),
        Command::Dongle(command) => dongle::main(command),
        Command::Fence(command) => fence::main(&command),
        Command::QuorumDisk(command) => quorum_disk::main(&command),
        Command::Notify(command) => notify::main(&command),
        Command::Get { address } => lifesign_web::client::request(Method::Get, &address),
        Command::Post { address } => lifesign_web::client::request(Method::Post, &address),
        Command::InTurn(args) => agent::in_turn(&args),
        Command::RunAs(args) => agent::run_as(&args),
        Command::Agent(args) => agent::main(&args),
        Command::Replica(args) => agent::replica(&args),
        Command::Reservation(args) => agent::reservation(&args),
        Command::StopUnit(args) => agent::stop_unit(&args),
        Command::Completions { shell } => print_completions(shell),
        Command::Manual { directory } => write_manual(&directory),
    }
}

fn print_completions(shell: clap_complete::Shell) -> ExitCode {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "lifesign", &mut script);
    print_text(String::from_utf8_lossy(&script).trim_end());
    ExitCode::SUCCESS
}

fn write_manual(directory: &Path) -> ExitCode {
    match clap_mangen::generate_to(Cli::command(), directory) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&format!("write to {}: {}", directory.display(), error_text(&error))),
    }
}

/// Returns the definition of the command line, with all commands and their help.
#[must_use]
pub fn command() -> clap::Command {
    Cli::command()
}

fn run(args: RunArgs, build: Option<Build>) -> ExitCode {
    let RunArgs { file, ha_d, choices, mut node, state_dir, control, record } = args;
    let mut text = None;
    let mut file = file.unwrap_or_default();
    if let Some(directory) = ha_d {
        match heartbeat::for_daemon(&directory, node, choices) {
            Ok(made) => (file, text, node) = (made.file, Some(made.text), Some(made.node)),
            Err(status) => return status,
        }
    } else if choices.is_some() {
        return fail_usage("--address, --witness, --accept-split-brain and --key-file need --ha-d");
    }
    program::run(lifesign_daemon::Options { file, text, node, state_dir, control, record }, build)
}

fn witness(options: witness_server::Options) -> ExitCode {
    match witness_server::run(options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(WitnessError::Settings(error)) => fail_to_load(&error),
        Err(WitnessError::Refused(why)) => fail(&why),
    }
}

fn check(args: &CheckArgs) -> ExitCode {
    if WitnessSettings::is_meant(&args.file) {
        return check_witness(args);
    }
    let (mut settings, source) = match Config::load_with_source(&args.file) {
        Ok(loaded) => loaded,
        Err(error) => return fail_to_load(&error),
    };
    let me = match this_node(&settings, args.node.as_deref()) {
        Ok(me) => me,
        Err(error) => return fail_usage(&error),
    };
    let path = args.file.to_string_lossy();
    if let Some(Err(mistakes)) = me.map(|_| settings.look_up_tables(&path, &source)) {
        return fail_to_load(&LoadError::Wrong(mistakes));
    }
    let mut check = Check::new(&settings, expected(settings.enforcer));
    if let Some(me) = me {
        check = match check.on_this_machine(&settings, me).with_agents(
            settings,
            me,
            (&path, &source),
        ) {
            Ok(check) => check,
            Err(mistakes) => return fail_to_load(&LoadError::Wrong(mistakes)),
        };
    }
    if args.json {
        print_json(&check);
        for error in &check.errors {
            eprintln!("error: {error}");
        }
    } else {
        print_text(&check.to_string());
    }
    match (check.accepted, check.has_hazards()) {
        (true, false) => ExitCode::SUCCESS,
        (true, true) => ExitCode::FAILURE,
        (false, _) => ExitCode::from(BAD_SETTINGS),
    }
}

fn check_witness(args: &CheckArgs) -> ExitCode {
    match WitnessSettings::load(&args.file) {
        Ok(settings) => {
            let check = WitnessCheck::new(&settings);
            if args.json {
                print_json(&check);
            } else {
                print_text(check.to_string().trim_end());
            }
            ExitCode::SUCCESS
        }
        Err(error) => fail_to_load(&error),
    }
}

/// Returns which node this machine is: the node `name`, else the node with the host name, if there
/// is one.
fn this_node(settings: &Config, name: Option<&str>) -> Result<Option<NodeId>, String> {
    match name {
        Some(name) => settings.known_node(name).map(Some),
        None => Ok(settings.node_of_host(&host_name())),
    }
}

fn run_demo(args: DemoArgs) -> ExitCode {
    let DemoArgs { json, scenes, unprivileged, dongle, ipv6 } = args;
    let arbiter = if dongle { Arbiter::Dongle } else { Arbiter::QuorumServer };
    let family = if ipv6 { Family::Ipv6 } else { Family::Ipv4 };
    match demo::run(&demo::Options { json, unprivileged, scenes, arbiter, family }) {
        Ok(status) => ExitCode::from(status),
        Err(error @ DemoError::NoScene { .. }) => fail_usage(&error.to_string()),
        Err(error) => fail(&error.to_string()),
    }
}

fn keygen(args: &KeygenArgs) -> ExitCode {
    let task = match (args.add, args.sign, args.remove) {
        (true, _, _) if args.encrypt => Task::AddEncrypting,
        (true, _, _) => Task::Add,
        (_, Some(id), _) => Task::Sign(id),
        (_, _, Some(id)) => Task::Remove(id),
        _ if args.encrypt => Task::CreateEncrypting { may_replace: args.force },
        _ => Task::Create { may_replace: args.force },
    };
    let done = match args.for_witness.and_then(|number| NodeId::witness(number - 1)) {
        Some(_) if args.output.is_none() && io::stdout().is_terminal() => {
            return fail_usage("a key is not printed on a terminal: use --output FILE, or a pipe");
        }
        Some(witness) => keygen::for_witness(&args.path, witness, args.output.as_deref()),
        None => keygen::run(Path::new(&args.path), task),
    };
    match done {
        Ok(done) => {
            print_text(&done);
            ExitCode::SUCCESS
        }
        Err(error) => fail(&error.to_string()),
    }
}

/// Prints `text` and a line end. It is no error if the reader, such as `head`, has closed the pipe.
fn print_text(text: &str) {
    let _ = writeln!(io::stdout().lock(), "{text}");
}

/// Asks the question `what` on the terminal, and returns whether the answer is yes.
///
/// # Errors
/// Standard input is not a terminal.
fn is_confirmed(what: &str) -> Result<bool, String> {
    if !io::stdin().is_terminal() {
        return Err("not a terminal; use --yes to confirm".to_owned());
    }
    print!("{what}? [y/N] ");
    // Without an answer nothing is done, so neither error does harm.
    let _ = io::stdout().flush();
    let mut answer = String::new();
    let _ = io::stdin().lock().read_line(&mut answer);
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Prints `value` as JSON.
fn print_json(value: &impl Serialize) {
    match serde_json::to_string_pretty(value) {
        Ok(text) => print_text(&text),
        Err(error) => eprintln!("error: write JSON: {error}"),
    }
}

/// Prints why the settings could not be loaded.
fn fail_to_load(error: &LoadError) -> ExitCode {
    eprintln!("{}", error.render(Page::of(&io::stderr()).is_coloured));
    ExitCode::from(BAD_SETTINGS)
}

fn fail_usage(why: &str) -> ExitCode {
    eprintln!("error: {why}");
    ExitCode::from(BAD_SETTINGS)
}

fn fail(why: &str) -> ExitCode {
    eprintln!("error: {why}");
    ExitCode::FAILURE
}

fn status(args: &StatusArgs) -> ExitCode {
    if args.check {
        let (status, line) = status::for_monitoring(operate::status(&args.at.control));
        print_text(&line);
        return ExitCode::from(status);
    }
    let page = Page::of(&io::stdout());
    let detail = if args.verbose { status::Detail::Verbose } else { status::Detail::Brief };
    loop {
        let report = match operate::status(&args.at.control) {
            Ok(report) => report,
            Err(error) if !args.watch => return fail(&error),
            Err(error) => {
                if !redraw(&format!("{error}\n")) {
                    return ExitCode::SUCCESS;
                }
                std::thread::sleep(REFRESH_INTERVAL);
                continue;
            }
        };
        if args.json {
            match &report {
                Picture::Report(report) => print_json(&Summarised::new(report)),
                Picture::Witness(report) => print_json(report),
            }
            return ExitCode::SUCCESS;
        }
        let text = match &report {
            Picture::Report(report) => status::render(report, page, detail),
            Picture::Witness(report) => status::witness::render(report, page, detail),
        };
        if !args.watch {
            print_text(text.trim_end());
            return ExitCode::SUCCESS;
        }
        if !redraw(&text) {
            return ExitCode::SUCCESS;
        }
        std::thread::sleep(REFRESH_INTERVAL);
    }
}

/// The interval at which `status --watch` refreshes the page.
const REFRESH_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

/// Replaces the page on the terminal by `text`, and returns whether the output is still open.
fn redraw(text: &str) -> bool {
    let mut stdout = io::stdout().lock();
    let clear = if stdout.is_terminal() { "\x1b[H\x1b[2J" } else { "" };
    writeln!(stdout, "{clear}{text}").and_then(|()| stdout.flush()).is_ok()
}

fn why(args: &WhyArgs) -> ExitCode {
    let page = Page::of(&io::stdout());
    let report = operate::report(&args.at.control);
    let group = args.group.as_deref();
    match report.and_then(|report| why::render(&report, group, page)) {
        Ok(text) => {
            print_text(text.trim_end());
            ExitCode::SUCCESS
        }
        Err(error) => fail(&error),
    }
}

fn replay(args: ReplayArgs) -> ExitCode {
    let ReplayArgs { path, from, until, why, at, json } = args;
    let page = Page::of(&io::stdout());
    let is_explained = why.is_some();
    let question = ReplayOptions { from, until, why, at, json, page };
    let outcome = match replay::run(&path, &question, &mut print_text) {
        Ok(outcome) => outcome,
        Err(error) => return fail(&error.to_string()),
    };
    if !outcome.is_good() {
        return fail(&outcome.to_string());
    }
    if !is_explained {
        print_text(&if json { outcome.to_json() } else { outcome.to_string() });
    }
    ExitCode::SUCCESS
}

fn move_groups(args: &MoveArgs, to: Move) -> ExitCode {
    print_outcome(progress::shown(&args.at.control, || match args.group.as_deref() {
        Some(group) if args.lose_data => operate::lose_data(&args.at.control, group, to),
        group => operate::relocate(&args.at.control, group, to),
    }))
}

fn run_cluster_command(command: ClusterCommand) -> ExitCode {
    let (at, group, what) = match command {
        ClusterCommand::Move(MoveToArgs { at, group, node }) => {
            (at, Some(group), AdminCommand::Move(node))
        }
        ClusterCommand::Maintenance(MaintenanceCommand::On { at, duration, group }) => {
            (at, group, AdminCommand::Maintain(duration))
        }
        ClusterCommand::Maintenance(MaintenanceCommand::Off { at, group }) => {
            (at, group, AdminCommand::Resume)
        }
        ClusterCommand::Disable(GroupArgs { at, group }) => {
            (at, Some(group), AdminCommand::Disable)
        }
        ClusterCommand::Enable(GroupArgs { at, group }) => (at, Some(group), AdminCommand::Enable),
    };
    let run = || operate::run_admin_command(&at.control, group.as_deref(), &what);
    print_outcome(progress::shown(&at.control, run))
}

/// Prints the result of a command.
fn print_outcome(outcome: Result<Outcome, String>) -> ExitCode {
    match outcome {
        Ok(outcome) => {
            print_text(&outcome.text);
            if outcome.has_moved { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => fail(&error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grammar_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_has_help_with_an_example() {
        let grammar = Cli::command();
        let top = grammar.get_subcommands();
        for command in top.flat_map(|command| command.get_subcommands().chain([command])) {
            assert!(command.get_about().is_some(), "{}", command.get_name());
            assert!(command.get_after_help().is_some(), "{}", command.get_name());
        }
    }
}
