//! `lifesign quorum-disk`: runs its commands.

use std::path::Path;
use std::process::ExitCode;

use lifesign_host::config::Config;
use lifesign_host::process::quorum_disk::serve;
use lifesign_tools::quorum_disk::{self, Prepared};

use super::grammar::quorum_disk::QuorumDiskCommand;
use super::{fail, fail_to_load, fail_usage, print_text};

/// Runs `command`, and returns the exit status.
pub(super) fn main(command: &QuorumDiskCommand) -> ExitCode {
    match command {
        QuorumDiskCommand::Prepare { file } => prepare(file),
        QuorumDiskCommand::Serve => {
            serve();
            ExitCode::SUCCESS
        }
    }
}

fn prepare(file: &Path) -> ExitCode {
    let settings = match Config::load(file) {
        Ok(loaded) => loaded,
        Err(error) => return fail_to_load(&error),
    };
    let Some(disk) = settings.quorum_disk_path() else {
        let file = file.display();
        return fail_usage(&format!("{file} names no quorum disk: add `disk` to its [[witness]]"));
    };
    let when = match quorum_disk::prepare(disk, &settings) {
        Ok(Prepared::Now) => "is prepared",
        Ok(Prepared::Before) => "was prepared already",
        Err(refusal) => return fail(&refusal.sentence(disk, &settings)),
    };
    print_text(&format!("{} {when} for the cluster {}", disk.display(), settings.cluster));
    ExitCode::SUCCESS
}
