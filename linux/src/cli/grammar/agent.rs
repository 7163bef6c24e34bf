//! Arguments and help of the commands that the daemon's executor runs.

use clap::Args;

use crate::process::agent::own::{Deed, Own};
use crate::settings::model::database::{Database, Operation};
use crate::settings::model::reservation;

pub(in crate::cli) const AGENT_EXAMPLE: &str = "\
Example:
  LIFESIGN_TOKEN=42 LIFESIGN_NODE=alpha lifesign agent dns monitor server=10.0.0.53 \\
    zone=example.org name=www.example.org a=10.0.0.100 key_file=/etc/lifesign/dns.key";

pub(in crate::cli) const STOP_UNIT_EXAMPLE: &str = "\
Example:
  lifesign stop-unit nginx.service";

pub(in crate::cli) const POST_EXAMPLE: &str = "\
Example:
  echo '{\"event\": \"test\"}' | lifesign post http://10.77.0.9:8080/hook";

#[derive(Debug, Args)]
pub(in crate::cli) struct UnitArgs {
    /// The unit
    pub(in crate::cli) unit: String,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct AgentArgs {
    /// The agent: dns or route
    pub(in crate::cli) own: Own,
    /// The action: start, stop or monitor
    pub(in crate::cli) deed: Deed,
    /// Parameters of the agent, as in the configuration
    #[arg(value_name = "NAME=VALUE")]
    pub(in crate::cli) parameters: Vec<String>,
}

pub(in crate::cli) const RUN_AS_EXAMPLE: &str = "\
Example:
  lifesign run-as --user nobody -- /usr/local/bin/check -q";

#[derive(Debug, Args)]
pub(in crate::cli) struct RunAsArgs {
    /// The user
    #[arg(long, value_name = "NAME")]
    pub(in crate::cli) user: String,
    /// The program and its arguments
    #[arg(required = true, last = true)]
    pub(in crate::cli) command: Vec<String>,
}

pub(in crate::cli) const REPLICA_EXAMPLE: &str = "\
Example:
  LIFESIGN_NODE=alpha lifesign replica postgres monitor cluster=main";

#[derive(Debug, Args)]
pub(in crate::cli) struct ReplicaArgs {
    /// The agent
    pub(in crate::cli) agent: Database,
    /// The action
    pub(in crate::cli) action: Operation,
    /// Parameters of the agent, as in the configuration
    #[arg(value_name = "NAME=VALUE")]
    pub(in crate::cli) parameters: Vec<String>,
}

pub(in crate::cli) const RESERVATION_EXAMPLE: &str = "\
Example:
  LIFESIGN_NODE=alpha LIFESIGN_GROUP=files lifesign reservation check lab \\
    /dev/disk/by-id/wwn-0x6001405a1b2c3d4e";

#[derive(Debug, Args)]
pub(in crate::cli) struct ReservationArgs {
    /// The action
    pub(in crate::cli) action: reservation::Operation,
    /// Name of the cluster
    pub(in crate::cli) cluster: String,
    /// The disk
    pub(in crate::cli) disk: std::path::PathBuf,
}

pub(in crate::cli) const IN_TURN_EXAMPLE: &str = "\
Example:
  lifesign in-turn /var/lib/lifesign/alpha.db -- /usr/local/sbin/db start";

#[derive(Debug, Args)]
pub(in crate::cli) struct InTurnArgs {
    /// First kill all processes that earlier commands have left running
    #[arg(long)]
    pub(in crate::cli) kill: bool,
    /// The path of the files that list the replica's processes, without their extensions
    pub(in crate::cli) stem: std::path::PathBuf,
    /// The program and its arguments
    #[arg(required = true, last = true)]
    pub(in crate::cli) command: Vec<String>,
}
