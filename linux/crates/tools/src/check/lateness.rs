//! Whether this machine and its peers are too late for the timing of the settings, as far as a
//! running daemon has seen.

use lifesign_control::client::ask;
use lifesign_control::protocol::{Command, Request, Response};
use lifesign_control::report::Status;
use lifesign_control::summary::Calm;
use lifesign_control::summary::lateness::CalmExt;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_os::text::span;

use crate::advise::Observation;

/// Returns a warning if the daemon of node `me`, which is this machine, has seen so many delays
/// that groups would move needlessly.
pub(super) fn warning(settings: &Config, me: NodeId) -> Option<String> {
    // Without a daemon, or without the right to ask it, there is nothing to judge by.
    let request = Request::new(Command::Status, None);
    let Ok(Response::Report { report }) = ask(&settings.control, &request, LIMIT) else {
        return None;
    };
    let is_ours = report.cluster == settings.cluster && report.node == settings.name_of(me);
    is_ours.then(|| judge(settings, &report))?
}

fn judge(settings: &Config, report: &Status) -> Option<String> {
    too_late(&Observation::of_report(report), settings.timing.heartbeat, settings.timing.dead)
}

/// Returns a warning if the delays in `report` are too long for the timing in force, or nearly so.
pub(crate) fn warning_in_force(report: &Status) -> Option<String> {
    let observed = Observation::of_report(report);
    let spans = [report.timing.heartbeat_ms, report.timing.dead_ms];
    let [heartbeat, dead] = spans.map(Duration::from_millis);
    too_late(&observed, heartbeat, dead).or_else(|| {
        let calm = Calm::new(report);
        (observed.observed_ms() >= ENOUGH_MS && !calm.is_calm).then_some(calm.text)
    })
}

fn too_late(observed: &Observation, heartbeat: Duration, dead: Duration) -> Option<String> {
    let moves = observed.needless_moves_per_day(heartbeat.as_millis(), dead.as_millis());
    (observed.observed_ms() >= ENOUGH_MS && moves >= 1.0).then(|| {
        format!(
            "heartbeats were too late for dead = {dead} in the last {}: expect {moves:.0} false \
             failovers a day; `lifesign advise` recommends a timing",
            span(observed.observed_ms())
        )
    })
}

/// How long the daemon has to answer.
const LIMIT: Duration = Duration::from_millis(1_000);

/// A single delay says little about a day before this time has passed.
const ENOUGH_MS: u64 = 3_600_000;

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::good;
    use lifesign_host::config::sample::{EXAMPLE, example};

    use super::*;

    #[test]
    fn many_late_heartbeats_are_a_warning_for_a_fast_profile_alone() {
        let fast = example();
        let standard = EXAMPLE.replace("\"fast\"", "\"standard\"");
        let standard = Config::parse("test.toml", &standard).unwrap();
        let mut report = good();
        report.timing.heartbeat_ms = 5;
        let lateness = &mut report.peers[0].links[0].lateness;
        lateness.buckets =
            vec![(Some(1_000), 720_000), (Some(20_000), 0), (Some(50_000), 12), (None, 1)];
        let said = judge(&fast, &report).unwrap();
        assert!(
            said.contains("in the last 1 h 00 min: expect 288 false failovers a day"),
            "{said}"
        );
        assert_eq!(judge(&standard, &report), None);
        report.peers[0].links[0].lateness.buckets[0].1 = 1_000;
        assert_eq!(judge(&fast, &report), None, "too short a time");
    }
}
