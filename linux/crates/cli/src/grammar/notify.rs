//! Arguments and help of `lifesign notify`.

use std::path::PathBuf;

use clap::Subcommand;
use lifesign_tools::init::SETTINGS;

pub(super) const EXAMPLES: &str = "\
Examples:
  lifesign notify test                          test the targets in /etc/lifesign.toml
  lifesign notify test new.toml";

#[derive(Debug, Subcommand)]
pub(crate) enum NotifyCommand {
    /// Send a test alert, then its resolution, to every hook, mail address and webhook
    ///
    /// Needs no running daemon. Prints one line for each target. Exit status 1 means that delivery
    /// to at least one target has failed.
    #[command(after_help = EXAMPLES)]
    Test {
        /// Configuration file
        #[arg(default_value = SETTINGS)]
        file: PathBuf,
    },
}
