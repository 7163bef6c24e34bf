//! Advice from made-up histograms.

use lifesign_control::report::sample::good;
use lifesign_host::config::Config;
use lifesign_host::config::sample::EXAMPLE;

use super::*;

/// A daemon's histogram: frames on time, and those that were later by up to 10, 20, 50, 200, 1000
/// and 10000 ms.
fn buckets(on_time: u64, late: [u64; 6]) -> Vec<(Option<u64>, u64)> {
    let bounds = [10_000, 20_000, 50_000, 200_000, 1_000_000, 10_000_000];
    let late = bounds.into_iter().map(Some).zip(late);
    [(Some(1_000), on_time)].into_iter().chain(late).chain([(None, 3)]).collect()
}

/// What a daemon has seen in a day, with a heartbeat of 5 ms.
fn seen(late: [u64; 6]) -> Observation {
    let mut report = good();
    report.timing = TimingReport { heartbeat_ms: 5, dead_ms: 22, settle_ms: 200 };
    report.peers[0].links[0].lateness.buckets = buckets(DAY_OF_FRAMES, late);
    Observation::of_report(&report)
}

const DAY_OF_FRAMES: u64 = 86_400_000 / 5;

#[test]
fn delays_beyond_the_tolerance_are_needless_moves() {
    let observed = seen([0, 10, 5, 0, 2, 0]);
    let near = |moves: f64, expected: f64| (moves - expected).abs() < 0.01;
    // Of the ten between 10 and 20 ms three are later than 17 ms.
    assert!(near(observed.needless_moves_per_day(5, 22), 10.0), "3 + 5 + 2");
    assert!(near(observed.needless_moves_per_day(100, 700), 1.0), "half of two");
    assert!(near(observed.needless_moves_per_day(1_000, 8_000), 0.0));
}

#[test]
fn a_peer_is_lost_on_its_best_link_and_a_witness_does_not_count() {
    let mut report = good();
    report.timing.heartbeat_ms = 5;
    report.peers[1].links[0].lateness.buckets = buckets(DAY_OF_FRAMES, [0, 0, 0, 0, 0, 900]);
    assert!(Observation::of_report(&report).advise().unwrap_err().contains("heard"));
    let mut bad = report.peers[0].links[0].clone();
    report.peers[0].links[0].lateness.buckets = buckets(DAY_OF_FRAMES, [0; 6]);
    bad.lateness.buckets = buckets(DAY_OF_FRAMES, [0, 0, 700, 0, 0, 0]);
    report.peers[0].links.push(bad);
    assert!(Observation::of_report(&report).needless_moves_per_day(5, 22) < 0.01);
}

#[test]
fn nothing_is_recommended_that_a_quorum_disk_would_refuse() {
    let mut report = good();
    report.timing = TimingReport { heartbeat_ms: 50, dead_ms: 300, settle_ms: 1000 };
    report.peers[0].links[0].lateness.buckets = buckets(DAY_OF_FRAMES, [0; 6]);
    let recommended =
        |report: &Status| Observation::of_report(report).advise().unwrap().recommended;
    assert_eq!(recommended(&report), Timing::of(Profile::Fast));
    report.peers[1].links.clear();
    assert_eq!(recommended(&report), Timing::of(Profile::Standard));
}

#[test]
fn a_short_delay_that_a_slow_heartbeat_shows_counts_for_those_that_it_misses() {
    let slow = Delays::of_frames(&buckets(864_000, [0, 0, 0, 3, 0, 0]), 100_000, 86_400_000_000);
    assert!((slow.per_day(5_000, 17_000) - 60.0).abs() < 0.01, "twenty for each");
    assert!((slow.per_day(1_000_000, 17_000) - 3.0).abs() < 0.01);
}

#[test]
fn the_fastest_timing_with_twice_the_tolerance_is_recommended() {
    let recommended = |late| seen(late).advise().unwrap().recommended;
    assert_eq!(recommended([50, 0, 0, 0, 0, 0]).dead_ms, 60, "nine are later than 8.5 ms");
    assert_eq!(recommended([0; 6]), Timing::of(Profile::Fast));
    assert_eq!(recommended([0, 0, 9, 0, 0, 0]).dead_ms, 200);
    assert_eq!(recommended([0, 0, 0, 9, 0, 0]), Timing::of(Profile::Standard));
    assert_eq!(recommended([0, 0, 0, 0, 9, 0]), Timing::of(Profile::Slow));
    let advice = seen([0, 0, 0, 0, 0, 9]).advise().unwrap();
    assert!(
        advice.recommendation.contains("\"slow\"") && advice.recommendation.contains("find out")
    );
}

#[test]
fn a_short_time_speaks_for_nothing_faster_than_what_is_usual_or_in_force() {
    let mut report = good();
    report.peers[0].links[0].lateness.buckets = buckets(1_000, [0; 6]);
    let mut recommended = |heartbeat_ms, dead_ms| {
        report.timing = TimingReport { heartbeat_ms, dead_ms, settle_ms: 200 };
        let advice = Observation::of_report(&report).advise().unwrap();
        assert!(advice.recommendation.ends_with("has run for a day."), "{advice}");
        advice.recommended.dead_ms
    };
    assert_eq!(
        (recommended(5, 22), recommended(100, 700), recommended(1_000, 8_000)),
        (22, 700, 700)
    );
}

#[test]
fn what_is_recommended_is_accepted_by_the_slowest_enforcer_that_auto_can_lead_to() {
    use crate::check::{Check, expected};

    for timing in Timing::ALL {
        let Timing { profile, heartbeat_ms, dead_ms, promise_ms } = timing;
        let spans = format!(
            "[timing]\nheartbeat = \"{heartbeat_ms}ms\"\ndead = \"{dead_ms}ms\"\n\
             promise = \"{promise_ms}ms\"\n"
        );
        let text = EXAMPLE.replace("\"fast\"", &format!("\"{profile}\""));
        let text = text.replacen("[[node]]", &format!("{spans}[[node]]"), 1);
        let settings = Config::parse("test.toml", &text).unwrap();
        assert_eq!(settings.timing.dead.as_millis(), dead_ms);
        let check = Check::new(&settings, expected(settings.enforcer));
        assert!(check.accepted, "{timing}: {:?}", check.errors);
    }
}

#[test]
fn the_page_is_a_short_table_and_a_sentence() {
    let text = seen([0, 0, 9, 0, 0, 0]).advise().unwrap().to_string();
    let page = "\
observed for 1 day 0 h: the heartbeats of the other nodes

profile       dead  false failovers a day
fast         22 ms  9.0  (active)
standard    700 ms  none
slow         8.0 s  none

Use profile = \"fast\" with heartbeat = \"20ms\", dead = \"200ms\" and promise = \"250ms\" in \
[timing].";
    assert_eq!(text, page);
}

#[test]
fn what_was_counted_before_is_forgotten() {
    let mut before = good();
    before.timing.heartbeat_ms = 5;
    before.peers[0].links[0].lateness.buckets = buckets(1_000, [0, 0, 9, 0, 0, 0]);
    let mut report = before.clone();
    report.peers[0].links[0].lateness.buckets[0].1 = 3_000;
    report.uptime_ms += 9_000;
    forget(&mut report, &before);
    let observed = Observation::of_report(&report);
    assert_eq!(observed.observed_ms(), 9_000, "no longer than between the reports");
    assert!(observed.needless_moves_per_day(5, 22) < 0.01);
}

#[test]
fn this_machine_alone_is_measured_without_a_daemon() {
    let observed = Observation::of_machine(Duration::from_millis(50)).unwrap();
    assert!((1..10_000).contains(&observed.observed_ms()), "{}", observed.observed_ms());
    let advice = observed.advise().unwrap();
    assert_eq!((advice.source, advice.profiles.len()), (Source::Machine, 3));
    assert!(!advice.profiles.iter().any(|row| row.in_force));
}
