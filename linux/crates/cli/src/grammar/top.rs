//! Arguments and help of `lifesign top`.

use clap::Args;

use super::ControlArgs;

pub(super) const TOP_EXAMPLES: &str = "\
Keys:
  up, down   choose a group, or all groups
  s, t       run standby or takeover for the chosen groups
  m          start maintenance for an hour, or end it
  w          explain why the group runs where it does
  ?, q       help, quit

Examples:
  lifesign top
  lifesign top --control /run/lifesign/witness            show a witness server";

#[derive(Debug, Args)]
pub(crate) struct TopArgs {
    #[command(flatten)]
    pub(crate) at: ControlArgs,
}
