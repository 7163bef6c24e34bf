//! Arguments and help of the commands that hold for the whole cluster: `move`, `maintenance`,
//! `disable` and `enable`.

use clap::{Args, Subcommand};
use lifesign_core::time::Duration;
use lifesign_host::config::value::span_said;

use super::ControlArgs;

/// A command that holds for every node.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Move a group to the node that you name, in a graceful switchover
    ///
    /// Works on any node that is in contact with the target node. Waits for the result, then prints
    /// where the group is and how long it took. Exit status 1 means that the group is not there.
    ///
    /// The group stays there, even with `failback = "on"`, until a node that it prefers has been
    /// away and is back.
    #[command(after_help = MOVE_EXAMPLES)]
    Move(MoveToArgs),
    /// Suspend automatic actions on all nodes for a while, for all groups or one
    ///
    /// During maintenance no service is restarted, and a group stays on a holder that serves it.
    /// Maintenance ends by itself when its time is over, even if the node where it was started is
    /// dead. It can be ended earlier on any node.
    ///
    /// Maintenance never makes the cluster less safe. A node that loses its authority over a group
    /// (the promises of a quorum) still stops the group. A daemon that exits still stops its
    /// groups. A group without a holder starts again, on whichever node can serve it. So does one
    /// that its holder has not served for 10 s.
    ///
    /// Services with `guard = "stop"` or `"fence"` are left to you: while they are stopped on a
    /// holder that clients can reach, their group does not move. To keep any group stopped
    /// everywhere, use `lifesign disable`.
    #[command(subcommand, after_help = MAINTENANCE_EXAMPLES)]
    Maintenance(MaintenanceCommand),
    /// Stop a group on all nodes, and keep it stopped until `lifesign enable`
    ///
    /// Works on any node. The group stays disabled when daemons or the whole cluster restart.
    ///
    /// Waits until the group has stopped and every live node knows that it must stay down. Exit
    /// status 1 means that this took too long.
    #[command(after_help = DISABLE_EXAMPLES)]
    Disable(GroupArgs),
    /// Allow a disabled group to start again
    ///
    /// Waits until its services have started. Exit status 0 means that every live node knows that
    /// the group is enabled, even if none could start it yet.
    #[command(after_help = DISABLE_EXAMPLES)]
    Enable(GroupArgs),
}

/// Starts or ends maintenance.
#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Start maintenance: restart no service, and move no group that is served
    ///
    /// Maintenance ends by itself, on every node. To change the remaining time, give the command
    /// again for everything that is in maintenance.
    #[command(after_help = MAINTENANCE_EXAMPLES)]
    On {
        #[command(flatten)]
        at: ControlArgs,
        /// How long maintenance lasts, such as 30m or 2h; at most 168h (a week)
        #[arg(long = "for", value_name = "DURATION", value_parser = span_said)]
        duration: Duration,
        /// Name of the group [default: all groups]
        group: Option<String>,
    },
    /// End maintenance now
    #[command(after_help = MAINTENANCE_EXAMPLES)]
    Off {
        #[command(flatten)]
        at: ControlArgs,
        /// Name of the group [default: all groups]
        group: Option<String>,
    },
}

/// One group.
#[derive(Debug, Args)]
pub(crate) struct GroupArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Name of the group
    pub(crate) group: String,
}

/// One group, and the node that it moves to.
#[derive(Debug, Args)]
pub(crate) struct MoveToArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Name of the group
    pub(crate) group: String,
    /// Name of the node that takes the group
    pub(crate) node: String,
}

const MAINTENANCE_EXAMPLES: &str = "\
Examples:
  lifesign maintenance on --for 2h         before you update the services by hand
  lifesign maintenance on --for 20m www
  lifesign maintenance off";

const DISABLE_EXAMPLES: &str = "\
Examples:
  lifesign disable www
  lifesign enable www";

const MOVE_EXAMPLES: &str = "\
Example:
  lifesign move www beta";
