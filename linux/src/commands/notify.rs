//! `lifesign notify test`: sends a test to every `[[notify]]`, as the daemon would send an alert.

use crate::control::delivery::{self, Failure};
use crate::control::notice::Notice;
use crate::process::executor::run_to_end;
use crate::settings::action::Action;
use crate::settings::{Settings, Target};
use crate::system::clock;
use crate::system::log::WallTime;

const TEXT: &str = "test of notifications, sent by `lifesign notify test`";

/// Returns the targets of the settings.
pub(crate) fn targets(settings: &Settings) -> impl Iterator<Item = &Target> {
    settings.notify.iter().filter(|target| Action::of(target).is_none())
}

/// Raises an alert of `node` at `target` and ends it, so that no incident stays open.
pub(crate) fn test(target: &Target, settings: &Settings, node: &str) -> Result<(), Failure> {
    [("raised", TEXT.to_owned()), ("over", format!("over: {TEXT}"))].into_iter().try_for_each(
        |(state, text)| {
            let notice = Notice {
                subject: TEXT.to_owned(),
                state: state.to_owned(),
                text,
                node: node.to_owned(),
                cluster: settings.cluster.clone(),
                time: WallTime { micros: clock::wall_us() }.to_string(),
                ..Notice::default()
            };
            let (outcome, output) = run_to_end(&delivery::command(target, &notice));
            delivery::result(target, &outcome, &output)
        },
    )
}
