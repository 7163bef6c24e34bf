//! Arguments and help of `lifesign advise`.

use clap::Args;
use lifesign_core::time::Duration;
use lifesign_host::config::value::span_said;

use super::ControlArgs;

pub(super) const ADVISE_EXAMPLES: &str = "\
Examples:
  lifesign advise
  lifesign advise --for 1h          only what happens in the next hour
  lifesign advise --json | jq .recommended";

#[derive(Debug, Args)]
pub(crate) struct AdviseArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Observe for this duration, such as 10m [default: what the daemon has seen since its start;
    /// without a daemon, 1m]
    #[arg(long = "for", value_name = "DURATION", value_parser = span_said)]
    pub(crate) lasting: Option<Duration>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}
