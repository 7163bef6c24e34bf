//! `lifesign notify test`: sends a test to every `[[notify]]`, as the daemon would send an alert.

use lifesign_control::delivery::{self, Failure};
use lifesign_control::notice::Notice;
use lifesign_host::config::action::Action;
use lifesign_host::config::{Settings, Target};
use lifesign_host::process::executor::run_to_end;
use lifesign_os::clock;
use lifesign_os::log::WallTime;

const TEXT: &str = "test of notifications, sent by `lifesign notify test`";

/// Returns the targets of the settings.
pub fn targets(settings: &Settings) -> impl Iterator<Item = &Target> {
    settings.notify.iter().filter(|target| Action::of(target).is_none())
}

/// Raises an alert of `node` at `target` and ends it, so that no incident stays open.
pub fn test(target: &Target, settings: &Settings, node: &str) -> Result<(), Failure> {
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
