//! Arguments and help of `lifesign replay`.

use std::path::PathBuf;

use clap::Args;
use lifesign_tools::replay::moment::Moment;

pub(super) const REPLAY_EXAMPLES: &str = "\
Examples:
  lifesign replay /var/lib/lifesign/alpha.record
  lifesign replay --from 2026-11-22T03:04:05Z --until 2026-11-22T03:05:00Z alpha.record
  lifesign replay --why www --at 12345.678901 alpha.record/00000017.record";

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// The recording: its directory, or one segment file in it
    pub(crate) path: PathBuf,
    /// Show only decisions from this time on. Give seconds since boot, such as 12345.678901, or
    /// UTC, such as 2026-11-22T03:04:05Z. The log shows both forms
    #[arg(long, value_name = "TIME")]
    pub(crate) from: Option<Moment>,
    /// Show only decisions up to this time, written as for --from
    #[arg(long, value_name = "TIME")]
    pub(crate) until: Option<Moment>,
    /// Explain this group as `lifesign why` would have done, instead of showing decisions
    #[arg(long, value_name = "GROUP")]
    pub(crate) why: Option<String>,
    /// The moment that --why explains, written as for --from [default: the end of the recording]
    #[arg(long, value_name = "TIME", requires = "why")]
    pub(crate) at: Option<Moment>,
    /// Print JSON, for scripts: one decision per line
    #[arg(long)]
    pub(crate) json: bool,
}
