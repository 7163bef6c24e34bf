//! Arguments and help of the commands about the settings in force: `apply`, `settings` and
//! `recover`.

use std::path::PathBuf;

use clap::Args;

use super::ControlArgs;

pub(in crate::cli) const APPLY_EXAMPLES: &str = "\
Examples:
  lifesign apply --dry-run new.toml
  lifesign apply new.toml
  lifesign apply --cancel";

pub(in crate::cli) const RECOVER_EXAMPLES: &str = "\
Examples:
  lifesign recover beta quorum      both were lost with their site
  lifesign recover                  after all servers were restored from a backup";

pub(in crate::cli) const SETTINGS_EXAMPLES: &str = "\
Examples:
  lifesign settings > copy.toml
  lifesign settings --diff          how this server's file differs from it
  lifesign settings --write         put it into this server's file";

#[derive(Debug, Args)]
pub(in crate::cli) struct ApplyArgs {
    #[command(flatten)]
    pub(in crate::cli) at: ControlArgs,
    /// Only ask every living server what it thinks of the file, and say what would change
    #[arg(long)]
    pub(in crate::cli) dry_run: bool,
    /// Call off the file that this server is applying, and put the old files back
    #[arg(long, conflicts_with_all = ["dry_run", "file"])]
    pub(in crate::cli) cancel: bool,
    /// The new settings file
    #[arg(required_unless_present = "cancel")]
    pub(in crate::cli) file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct RecoverArgs {
    #[command(flatten)]
    pub(in crate::cli) at: ControlArgs,
    /// Names of the servers and witnesses that are gone
    #[arg(value_name = "MEMBER")]
    pub(in crate::cli) gone: Vec<String>,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(in crate::cli) yes: bool,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct SettingsArgs {
    #[command(flatten)]
    pub(in crate::cli) at: ControlArgs,
    /// Compare this server's settings file with the settings in force
    #[arg(long, conflicts_with = "write")]
    pub(in crate::cli) diff: bool,
    /// Put the settings in force into this server's settings file, and keep the old one beside it
    #[arg(long)]
    pub(in crate::cli) write: bool,
}
