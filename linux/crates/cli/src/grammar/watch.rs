//! Arguments and help of `lifesign watch`.

use clap::Args;

use super::ControlArgs;

pub(super) const WATCH_EXAMPLES: &str = "\
Examples:
  lifesign watch
  lifesign watch --json --reconnect
  lifesign watch --json --since 41 --start 9f0c2b51d4e86a37";

#[derive(Debug, Args)]
pub(crate) struct WatchArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
    /// Print JSON, for scripts: each line is a snapshot of the state, an event, a notice of skipped
    /// events, or the end of the stream
    #[arg(long)]
    pub(crate) json: bool,
    /// Continue after the event with this number, if the daemon still stores the later events
    #[arg(long, value_name = "NUMBER")]
    pub(crate) since: Option<u64>,
    /// The run of the daemon that --since refers to; copy it from the field `start` of the JSON
    /// snapshot
    #[arg(long, value_name = "START", requires = "since")]
    pub(crate) start: Option<String>,
    /// When the daemon exits, wait for it to start again and continue
    #[arg(long)]
    pub(crate) reconnect: bool,
}
