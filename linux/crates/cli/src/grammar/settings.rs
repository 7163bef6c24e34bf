//! Arguments and help of the commands about the settings in force: `apply`, `settings` and
//! `recover`.

use std::path::PathBuf;

use clap::Args;

use super::ControlArgs;

pub(crate) const APPLY_EXAMPLES: &str = "\
Examples:
  lifesign apply --dry-run new.toml
  lifesign apply new.toml
  lifesign apply --cancel";

pub(crate) const RECOVER_EXAMPLES: &str = "\
Examples:
  lifesign recover beta tiebreak    both were lost with their site
  lifesign recover                  after all nodes were restored from a backup";

pub(crate) const SETTINGS_EXAMPLES: &str = "\
Examples:
  lifesign settings > copy.toml
  lifesign settings --diff          compare this node's file with the active configuration
  lifesign settings --write         write the active configuration to this node's file";

#[derive(Debug, Args)]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Only validate the file on every live node, and show what would change
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Cancel the change that this node is applying, and restore the old files
    #[arg(long, conflicts_with_all = ["dry_run", "file"])]
    pub(crate) cancel: bool,
    /// The new configuration file
    #[arg(required_unless_present = "cancel")]
    pub(crate) file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Names of the nodes and witnesses that are permanently lost
    #[arg(value_name = "MEMBER")]
    pub(crate) gone: Vec<String>,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Compare this node's configuration file with the active configuration
    #[arg(long, conflicts_with = "write")]
    pub(crate) diff: bool,
    /// Write the active configuration to this node's configuration file, and reload the daemon; the
    /// old file is kept beside the new one
    #[arg(long)]
    pub(crate) write: bool,
}
