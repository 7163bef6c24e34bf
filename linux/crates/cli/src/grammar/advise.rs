//! Arguments and help of `lifesign advise`.

use clap::Args;
use lifesign_core::time::Duration;
use lifesign_host::config::value::span_said;

use super::ControlArgs;

pub(super) const ADVISE_EXAMPLES: &str = "\
Examples:
  lifesign advise
  lifesign advise --for 1h          observe the next hour
  lifesign advise --json | jq .recommended";

#[derive(Debug, Args)]
pub(crate) struct AdviseArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Observe for this duration, such as 10m [default: use the delays since the daemon started;
    /// without a daemon, observe for 1m]
    #[arg(long = "for", value_name = "DURATION", value_parser = span_said)]
    pub(crate) lasting: Option<Duration>,
    /// Print JSON, for scripts
    #[arg(long)]
    pub(crate) json: bool,
}
