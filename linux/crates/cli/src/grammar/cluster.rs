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
    /// Run this on any node that is in contact with the target node. The command waits for the
    /// result, then prints where the group is and how long the move took. Exit status 1 means that
    /// the group is not on the target node.
    ///
    /// The group stays on the target node, even with `failback = "on"`. Failback applies again
    /// after a more preferred node has left the cluster and returned.
    #[command(after_help = MOVE_EXAMPLES)]
    Move(MoveToArgs),
    /// Suspend automatic restarts and moves for a limited time, for one group or all groups
    ///
    /// Maintenance applies to all nodes. During maintenance, lifesign restarts no service, and does
    /// not move a group as long as its holder serves it. Maintenance ends by itself when its time
    /// is over, even if the node on which you started it is dead. You can end it earlier on any
    /// node.
    ///
    /// Maintenance never makes the cluster less safe. A holder still stops its groups when it loses
    /// the quorum, or when its daemon exits. A group without a holder still starts on a node that
    /// can serve it. A group also moves if its holder has not served it for 10 s.
    ///
    /// In a group with `guard = "stop"` or `"fence"`, you can stop the services by hand for longer
    /// than that. Such a group stays on its holder as long as clients can reach that node. To keep
    /// a group stopped on all nodes, use `lifesign disable`.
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
    /// Waits until the group's services have started. Exit status 0 means that every live node
    /// knows that the group is enabled, even if no node has been able to start it yet.
    #[command(after_help = DISABLE_EXAMPLES)]
    Enable(GroupArgs),
}

/// Starts or ends maintenance.
#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Start maintenance: restart no service, and move no group that is served
    ///
    /// Maintenance ends by itself, on every node. All groups in maintenance share one end time. To
    /// change that time, run the command again for all of these groups.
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
