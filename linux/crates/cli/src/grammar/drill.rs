//! Arguments and help of `lifesign drill`.

use clap::Args;
use lifesign_host::config::value::name_said;
use lifesign_tools::drill::schedule::{MONTHLY, times};

use super::ControlArgs;

pub(super) const DRILL_EXAMPLES: &str = "\
Examples:
  lifesign drill www
  lifesign drill www --to gamma --json
  lifesign drill www --schedule | sh                    repeat on the first Sunday of each month
  lifesign drill www --schedule 'Mon *-*-* 05:00' | sh";

#[derive(Debug, Args)]
pub(crate) struct DrillArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Name of the group
    #[arg(value_parser = name_said)]
    pub(crate) group: String,
    /// The node that takes the group during the drill [default: the node that would take it if
    /// the holder failed]
    #[arg(long, value_name = "NODE")]
    pub(crate) to: Option<String>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(crate) json: bool,
    /// Move nothing; print shell commands that install a systemd timer for this drill
    #[arg(
        long,
        value_name = "CALENDAR",
        value_parser = times,
        num_args = 0..=1,
        default_missing_value = MONTHLY,
        conflicts_with_all = ["to", "json"]
    )]
    pub(crate) schedule: Option<String>,
}
