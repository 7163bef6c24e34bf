//! Arguments and help of `lifesign run`.

use std::path::PathBuf;

use clap::Args;
use lifesign_host::config::value::record_bound_said;

use super::heartbeat::ChoiceArgs;
use super::whole_path;

pub(super) const RUN_EXAMPLES: &str = "\
Examples:
  lifesign run /etc/lifesign.toml
  lifesign run --node alpha /etc/lifesign.toml
  lifesign run --ha-d /etc/ha.d --witness tiebreak=10.0.0.9";

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// Configuration file
    #[arg(required_unless_present = "ha_d", conflicts_with = "ha_d")]
    pub(crate) file: Option<PathBuf>,
    /// Run from the files of Linux-HA heartbeat in this directory, instead of a configuration file
    ///
    /// Reads ha.cf, authkeys and haresources in the same way as `lifesign import`, and uses
    /// authkeys as the key file.
    #[arg(long, value_name = "DIR")]
    pub(crate) ha_d: Option<PathBuf>,
    /// Name of this node in the configuration [default: the host name]
    #[arg(long, value_name = "NAME")]
    pub(crate) node: Option<String>,
    /// Directory for state that must survive a restart, instead of `state_dir` in the configuration
    #[arg(long, value_name = "DIR", value_parser = whole_path())]
    pub(crate) state_dir: Option<PathBuf>,
    /// Control socket, instead of `control` in the configuration
    #[arg(long, value_name = "PATH")]
    pub(crate) control: Option<PathBuf>,
    /// Keep a recording for `lifesign replay` of at most this size, such as 16MiB
    ///
    /// Overrides `record` in the configuration. The size can be 1MiB to 64GiB. The recording is
    /// written to the directory `NODE.record` in `state_dir`. It contains no keys.
    #[arg(long, value_name = "SIZE", value_parser = record_bound_said)]
    pub(crate) record: Option<u64>,
    // Last, because the heading holds for all options after it.
    #[command(flatten, next_help_heading = "Options with --ha-d")]
    pub(crate) choices: ChoiceArgs,
}
