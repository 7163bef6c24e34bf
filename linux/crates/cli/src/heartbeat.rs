//! The commands for users of Linux-HA heartbeat.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use lifesign_os::error_text;
use lifesign_os::text::Page;
use lifesign_tools::linux_ha::fault::File;
use lifesign_tools::linux_ha::surroundings::Machine;
use lifesign_tools::linux_ha::{self, Choices, Imported, directive, tool};
use lifesign_tools::operate::{self, Move};
use lifesign_tools::{keepalived, pacemaker};

use super::grammar::heartbeat::{ChoiceArgs, ClStatusArgs, ImportArgs, SetArgs};
use super::{BAD_SETTINGS, fail, print_text};

/// Prints the settings that are converted from a directory of Linux-HA.
pub(super) fn import(args: ImportArgs) -> ExitCode {
    let ImportArgs { directory, others, node, choices, key, force, directives } = args;
    if directives {
        print_text(&directive::table());
        return ExitCode::SUCCESS;
    }
    let is_xml = directory.extension().is_some_and(|it| it == "xml");
    if !others.is_empty() || directory.metadata().map_or(is_xml, |it| !it.is_dir()) {
        let paths: Vec<PathBuf> = [vec![directory], others].concat();
        return import_files(&paths, key.is_some(), &choices.choices(node));
    }
    let choices = Choices { keys_into: key.clone(), ..choices.choices(node) };
    let Ok(imported) = imported(&directory, &choices) else { return ExitCode::from(BAD_SETTINGS) };
    // The key file is written first, so that the printed settings never name a missing file.
    if let (Some(path), Some(keys)) = (key, imported.keys) {
        match keys.write(&path, force) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                return fail(&format!("{}: file exists; --force replaces it", path.display()));
            }
            Err(error) => {
                return fail(&format!("write {}: {}", path.display(), error_text(&error)));
            }
        }
    }
    print_text(imported.printable.trim_end());
    ExitCode::SUCCESS
}

/// Prints the settings that are converted from files of keepalived or Pacemaker.
fn import_files(paths: &[PathBuf], has_key: bool, choices: &Choices) -> ExitCode {
    if has_key {
        return fail(
            "only Linux-HA has keys to convert: leave --key out, and run `lifesign keygen`",
        );
    }
    let imported = pacemaker::import(paths, choices, &Machine);
    match imported.unwrap_or_else(|| keepalived::import(paths, choices, &Machine)) {
        Ok(text) => {
            print_text(text.trim_end());
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(BAD_SETTINGS)
        }
    }
}

/// The settings of a daemon, converted from a directory of Linux-HA.
pub(super) struct ForDaemon {
    /// The file that messages name as the source.
    pub(super) file: PathBuf,
    /// The settings.
    pub(super) text: String,
    /// Which node this machine is.
    pub(super) node: String,
}

/// Converts the files in `directory`. After an error, which is printed, returns the exit status.
pub(super) fn for_daemon(
    directory: &Path,
    node: Option<String>,
    choices: ChoiceArgs,
) -> Result<ForDaemon, ExitCode> {
    let imported = imported(directory, &choices.choices(node));
    let imported = imported.map_err(|()| ExitCode::from(BAD_SETTINGS))?;
    let Imported { text, node, .. } = imported;
    Ok(ForDaemon { file: directory.join(File::HaCf.name()), text, node })
}

/// Converts the files in `directory`, and prints warnings and errors.
fn imported(directory: &Path, choices: &Choices) -> Result<Imported, ()> {
    let imported = linux_ha::import(directory, choices, &Machine).map_err(|error| {
        let is_coloured = Page::of(&io::stderr()).is_coloured;
        eprintln!("{}", error.render(directory, is_coloured));
    })?;
    for warning in &imported.warnings {
        eprintln!("warning: {}: {warning}", directory.display());
    }
    Ok(imported)
}

/// Returns the words of the command line. If the program is called by the name of a Linux-HA tool,
/// that name becomes the command.
pub(super) fn words() -> Vec<OsString> {
    let mut words: Vec<OsString> = std::env::args_os().collect();
    let name = words.first().and_then(|first| Path::new(first).file_name());
    if let Some(tool) = name.filter(|name| TOOLS.iter().any(|tool| *name == *tool)) {
        words.insert(1, tool.to_owned());
    }
    words
}

const TOOLS: [&str; 3] = ["cl_status", "hb_standby", "hb_takeover"];

/// Answers like `cl_status`.
pub(super) fn cl_status(args: &ClStatusArgs) -> ExitCode {
    let report = operate::report(&args.at.control);
    let output = tool::cl_status(&args.words, report.as_ref().map_err(String::as_str));
    if output.is_answer {
        print_text(&output.text);
    } else {
        eprintln!("{}", output.text);
    }
    ExitCode::from(output.code)
}

/// Moves a set of groups, one after the other.
pub(super) fn move_groups(args: &SetArgs, to: Move) -> ExitCode {
    let gives = to == Move::Away;
    let report = operate::report(&args.at.control);
    let groups = match report.and_then(|report| tool::meant(&report, &args.set, gives)) {
        Ok(groups) => groups,
        Err(error) => return fail(&error),
    };
    if gives {
        print_text(&format!("Going standby [{}].", args.set));
    }
    let mut all = true;
    for group in &groups {
        match operate::relocate(&args.at.control, Some(group), to) {
            Ok(outcome) => {
                print_text(&outcome.text);
                all &= outcome.has_moved;
            }
            Err(error) => return fail(&error),
        }
    }
    if all { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
