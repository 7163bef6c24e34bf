//! Arguments and help of `lifesign advise`.

use clap::Args;
use lifesign_core::time::Duration;

use super::ControlArgs;
use crate::settings::value::span_said;

pub(super) const ADVISE_EXAMPLES: &str = "\
Examples:
  lifesign advise
  lifesign advise --for 1h          only what happens in the next hour
  lifesign advise --json | jq .recommended";

#[derive(Debug, Args)]
pub(in crate::cli) struct AdviseArgs {
    #[command(flatten)]
    pub(in crate::cli) at: ControlArgs,
    /// Observe for this duration, such as 10m [default: what the daemon has seen since its start;
    /// without a daemon, 1m]
    #[arg(long = "for", value_name = "DURATION", value_parser = span_said)]
    pub(in crate::cli) lasting: Option<Duration>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(in crate::cli) json: bool,
}
