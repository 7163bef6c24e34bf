//! Arguments and help of `lifesign drill`.

use clap::Args;

use super::ControlArgs;
use crate::commands::drill::schedule::{MONTHLY, times};
use crate::settings::value::name_said;

pub(super) const DRILL_EXAMPLES: &str = "\
Examples:
  lifesign drill www
  lifesign drill www --to gamma --json
  lifesign drill www --schedule | sh                    repeat it on the first Sunday of a month
  lifesign drill www --schedule 'Mon *-*-* 05:00' | sh";

#[derive(Debug, Args)]
pub(in crate::cli) struct DrillArgs {
    #[command(flatten)]
    pub(in crate::cli) at: ControlArgs,
    /// Name of the group
    #[arg(value_parser = name_said)]
    pub(in crate::cli) group: String,
    /// The node that takes the group for a moment [default: the next that can hold it]
    #[arg(long, value_name = "NODE")]
    pub(in crate::cli) to: Option<String>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(in crate::cli) json: bool,
    /// Move nothing; print shell commands that install a systemd timer for this drill
    #[arg(
        long,
        value_name = "CALENDAR",
        value_parser = times,
        num_args = 0..=1,
        default_missing_value = MONTHLY,
        conflicts_with_all = ["to", "json"]
    )]
    pub(in crate::cli) schedule: Option<String>,
}
