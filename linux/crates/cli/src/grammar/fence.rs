//! Arguments and help of `lifesign fence`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::ControlArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum FenceCommand {
    /// Test the fence agents and shared disks of a node, without switching anything
    ///
    /// Runs each agent on this host with the parameters in the configuration. Asks the agent
    /// whether its device answers and, if the agent can tell, whether the node has power. Tests
    /// from this host whether each disk of `lifesign:reservation` can fence. Exit status 0 means
    /// that all of them work.
    #[command(after_help = TEST_EXAMPLES)]
    Test(TestArgs),
    /// Confirm that a node is off, after you have switched it off yourself
    ///
    /// A group with `guard = "fence"` starts only when it is certain that no other node can still
    /// hold it. If no fence agent and no dongle can switch the node off, do it by hand: pull the
    /// plug, then run this command on the node that waits. If the node still runs, both nodes write
    /// to the same storage and destroy its data.
    ///
    /// The confirmation does not cover later boots of the node. It is refused if no group waits for
    /// the node.
    #[command(after_help = CONFIRM_EXAMPLES)]
    Confirm(ConfirmArgs),
    /// Fence a node now, even if it is alive, for a lock manager such as that of GFS2
    ///
    /// Runs the fence agents of the node as soon as this node holds the named group, and waits
    /// until one has succeeded. So if two nodes request each other's fencing, only one is fenced.
    /// Ending the command withdraws the request.
    #[command(after_help = NOW_EXAMPLES)]
    Now(NowArgs),
}

pub(super) const AFTER_HELP: &str = "\
Examples:
  lifesign fence test beta
  lifesign fence confirm beta";

const TEST_EXAMPLES: &str = "\
Examples:
  lifesign fence test beta
  lifesign fence test --settings lifesign.toml beta";

const CONFIRM_EXAMPLES: &str = "\
Examples:
  lifesign fence confirm beta
  lifesign fence confirm --yes beta        from a script that has switched beta off";

const NOW_EXAMPLES: &str = "\
Example:
  lifesign fence now --yes --holding dlm beta";

#[derive(Debug, Args)]
pub(crate) struct NowArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Name of the node to fence
    pub(crate) node: String,
    /// The group whose holder may fence; it has guard = "fence"
    #[arg(long, value_name = "GROUP")]
    pub(crate) holding: String,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

#[derive(Debug, Args)]
pub(crate) struct TestArgs {
    /// Name of the node that the agents switch off
    pub(crate) node: String,
    /// Configuration file
    #[arg(long, value_name = "FILE", default_value = "/etc/lifesign.toml")]
    pub(crate) settings: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct ConfirmArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Name of the node that is off
    pub(crate) node: String,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}
