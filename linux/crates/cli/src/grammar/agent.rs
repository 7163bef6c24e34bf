//! Arguments and help of the commands that the daemon's executor runs.

use clap::Args;
use lifesign_host::config::model::built_in::{BuiltIn, Operation};

pub(crate) const AGENT_EXAMPLE: &str = "\
Example:
  LIFESIGN_TOKEN=42 LIFESIGN_NODE=alpha lifesign agent dns monitor server=10.0.0.53 \\
    zone=example.org name=www.example.org a=10.0.0.100 key_file=/etc/lifesign/dns.key";

pub(crate) const STOP_UNIT_EXAMPLE: &str = "\
Example:
  lifesign stop-unit nginx.service";

pub(crate) const POST_EXAMPLE: &str = "\
Example:
  echo '{\"event\": \"test\"}' | lifesign post http://10.77.0.9:8080/hook";

#[derive(Debug, Args)]
pub(crate) struct UnitArgs {
    /// The unit
    pub(crate) unit: String,
    /// Fail if the unit's own stop command has failed
    #[arg(long)]
    pub(crate) guarded: bool,
    /// How long the restart of a container's client may hold up the stop of other units
    #[arg(long, value_name = "MS", requires = "guarded")]
    pub(crate) wait_ms: Option<u64>,
}

#[derive(Debug, Args)]
pub(crate) struct AgentArgs {
    /// The agent, without `lifesign:`
    pub(crate) agent: BuiltIn,
    /// The operation, such as start, stop, monitor or validate-all
    pub(crate) action: Operation,
    /// Parameters of the agent, as in the configuration
    #[arg(value_name = "NAME=VALUE")]
    pub(crate) parameters: Vec<String>,
}

pub(crate) const RUN_AS_EXAMPLE: &str = "\
Example:
  lifesign run-as --user nobody -- /usr/local/bin/check -q";

#[derive(Debug, Args)]
pub(crate) struct RunAsArgs {
    /// The user
    #[arg(long, value_name = "NAME")]
    pub(crate) user: String,
    /// The program and its arguments
    #[arg(required = true, last = true)]
    pub(crate) command: Vec<String>,
}

pub(crate) const REPLICA_EXAMPLE: &str = "\
Example:
  LIFESIGN_NODE=alpha lifesign replica postgres monitor cluster=main";

pub(crate) const RESERVATION_EXAMPLE: &str = "\
Example:
  LIFESIGN_NODE=alpha LIFESIGN_GROUP=files lifesign reservation check lab \\
    /dev/disk/by-id/wwn-0x6001405a1b2c3d4e";

#[derive(Debug, Args)]
pub(crate) struct ReservationArgs {
    /// The operation
    pub(crate) action: Operation,
    /// Name of the cluster
    pub(crate) cluster: String,
    /// The disk
    pub(crate) disk: String,
}

pub(crate) const IN_TURN_EXAMPLE: &str = "\
Example:
  lifesign in-turn /var/lib/lifesign/alpha.db -- /usr/local/sbin/db start";

#[derive(Debug, Args)]
pub(crate) struct InTurnArgs {
    /// First kill all processes that earlier commands have left running
    #[arg(long)]
    pub(crate) kill: bool,
    /// The path of the files that list the replica's processes, without their extensions
    pub(crate) stem: std::path::PathBuf,
    /// The program and its arguments
    #[arg(required = true, last = true)]
    pub(crate) command: Vec<String>,
}
