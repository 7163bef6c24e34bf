//! Arguments and help of `lifesign fence`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::ControlArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum FenceCommand {
    /// Test the fence agents and shared disks of a node, without switching anything off
    ///
    /// Runs each agent on this host with the parameters in the configuration. Asks the agent
    /// whether its device answers and, if the agent can tell, whether the node has power. Also
    /// tests, from this host, whether each disk of a `lifesign:reservation` service can be used for
    /// fencing. Exit status 0 means that all agents and disks work.
    #[command(after_help = TEST_EXAMPLES)]
    Test(TestArgs),
    /// Confirm that a node is off, after you have switched it off yourself
    ///
    /// A group with `guard = "fence"` starts only when it is certain that no other node can still
    /// hold it. If no fence agent and no dongle can switch a silent node off, pull its plug
    /// yourself. Then run this command on the node that is waiting to start the group.
    ///
    /// If you confirm while the node is still running, both nodes write to the same storage and
    /// destroy its data.
    ///
    /// The confirmation no longer counts once the node has started again. The command is refused if
    /// no group is waiting for the node to be fenced.
    #[command(after_help = CONFIRM_EXAMPLES)]
    Confirm(ConfirmArgs),
    /// Fence a node now, even if it is alive, for a lock manager such as that of GFS2
    ///
    /// Waits until this node holds the group named by --holding. Then runs the fence agents of the
    /// target node, and waits until fencing has succeeded. A group has only one holder, so if two
    /// nodes ask to fence each other, only one is fenced. Interrupting the command withdraws the
    /// request.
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
    /// The group that this node must hold before it fences; the group must have guard = "fence"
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
