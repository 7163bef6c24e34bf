//! Arguments and help of `lifesign quorum-disk`.

use std::path::PathBuf;

use clap::Subcommand;
use lifesign_tools::init::SETTINGS;

pub(super) const EXAMPLES: &str = "\
Examples:
  lifesign quorum-disk prepare                  the disk named in /etc/lifesign.toml
  lifesign quorum-disk prepare lifesign.toml";

#[derive(Debug, Subcommand)]
pub(crate) enum QuorumDiskCommand {
    /// Prepare the disk that the configuration names as its witness
    ///
    /// Run this once, on one node. It writes a label that identifies the cluster and its two nodes.
    /// A disk that contains other data is refused and left unchanged. If the disk is already
    /// prepared, the command changes nothing and exits with status 0.
    #[command(after_help = EXAMPLES)]
    Prepare {
        /// Configuration file
        #[arg(default_value = SETTINGS)]
        file: PathBuf,
    },
    /// Read and write the disk for the daemon, which runs this command
    #[command(hide = true, after_help = "Example:\n  lifesign quorum-disk serve")]
    Serve,
}
