//! `lifesign notify test`: sends a test to every `[[notify]]`, as the daemon would send an alert.

use lifesign_control::delivery::{self, Failure};
use lifesign_control::notice::Notice;
use lifesign_host::config::{Config, Target};
use lifesign_host::process::executor::run_to_end;
use lifesign_os::clock;
use lifesign_os::log::WallTime;

const TEXT: &str = "test of notifications, sent by `lifesign notify test`";

/// Raises an alert of `node` at `target` and ends it, so that no incident stays open.
pub fn test(target: &Target, settings: &Config, node: &str) -> Result<(), Failure> {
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
