//! Arguments and help of `lifesign quorum-disk`.

use std::path::PathBuf;

use clap::Subcommand;

use crate::commands::init::SETTINGS;

pub(super) const EXAMPLES: &str = "\
Examples:
  lifesign quorum-disk prepare                  the disk of /etc/lifesign.toml
  lifesign quorum-disk prepare lifesign.toml";

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum QuorumDiskCommand {
    /// Prepare the disk that the settings name as witness; once, on one server
    ///
    /// Writes a label with the cluster and its two servers. A disk that holds anything else is
    /// refused and left as it is. So is one that is prepared already, with exit status 0.
    #[command(after_help = EXAMPLES)]
    Prepare {
        /// Settings file
        #[arg(default_value = SETTINGS)]
        file: PathBuf,
    },
    /// Read and write the disk for the daemon, which starts this
    #[command(hide = true, after_help = "Example:\n  lifesign quorum-disk serve")]
    Serve,
}
