//! The metrics of real daemons and a real quorum server, after real failures.

use std::fs;

use lifesign::control::protocol::Picture;
use lifesign::web::metrics::render;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS, pause};
use lifesign_tests::needs;
use lifesign_tests::scratch::Scratch;

use crate::PROGRAM;

/// Returns the metrics of `name`, which Prometheus understands.
fn metrics(trial: &Trial, name: &str) -> String {
    let report = trial.status(name);
    let picture = if name == WITNESS {
        Picture::Witness(serde_json::from_value(report).unwrap())
    } else {
        Picture::Report(serde_json::from_value(report).unwrap())
    };
    let text = render(&picture);
    let scratch = Scratch::new("metrics");
    // Text that is not scraped has to say when it was so.
    let at = |line: &str| if line.starts_with('#') { "" } else { " 1700000000" };
    let dated: String = text.lines().map(|line| format!("{line}{}\n", at(line))).collect();
    fs::write(scratch.path().join("text"), dated).unwrap();
    let mut promtool = needs::command("promtool tsdb create-blocks-from openmetrics text data");
    let read = promtool.current_dir(scratch.path()).output().unwrap();
    assert!(read.status.success(), "{read:?}\n{text}");
    text
}

/// Returns the sum of all series that begin like this.
fn sum(text: &str, series: &str) -> f64 {
    let values = text.lines().filter(|line| line.starts_with(series));
    values.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}

fn moves(text: &str, reason: &str) -> f64 {
    let series = text.lines().filter(|line| line.contains(&format!("reason=\"{reason}\"")));
    series.map(|line| sum(line, "lifesign_group_moves_total")).sum()
}

/// Returns how many outages a server has counted, and how long they were in all, in milliseconds.
fn outages(text: &str) -> (f64, f64) {
    let of = |what| sum(text, &format!("lifesign_group_outage_seconds_{what}"));
    (of("count"), of("sum") * 1000.0)
}

/// Returns how many milliseconds ago something was.
#[expect(clippy::cast_precision_loss, reason = "a test takes a minute at most")]
fn since(trial: &Trial, then_us: u64) -> f64 {
    (trial.lab().now_us() - then_us) as f64 / 1000.0
}

#[test]
fn a_crash_is_one_move_and_one_outage_and_an_order_is_a_move_without() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let [alpha, beta] = ["alpha", "beta"].map(|name| metrics(trial, name));
        assert_eq!([&alpha, &beta].map(|text| sum(text, "lifesign_group_held")), [1.0, 0.0]);
        assert_eq!(sum(&beta, "lifesign_group_down"), 0.0);
        assert_eq!(sum(&beta, "lifesign_failures_survivable"), 1.0);
        assert_eq!(sum(&beta, "lifesign_peer_alive"), 2.0);
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        trial.order("alpha", &["takeover", "www"]);
        trial.await_holder("alpha");
        let text = metrics(trial, "beta");
        assert_eq!((moves(&text, "asked"), outages(&text)), (1.0, (0.0, 0.0)));

        let crashed_us = trial.lab().now_us();
        trial.crash("alpha");
        trial.await_holder("beta");
        let most = since(trial, crashed_us);
        let text = metrics(trial, "beta");
        assert_eq!((moves(&text, "holder lost"), sum(&text, "lifesign_group_held")), (1.0, 1.0));
        assert_eq!(sum(&text, "lifesign_failures_survivable"), 0.0);
        let (count, long) = outages(&text);
        let heartbeat = trial.status("beta")["timing"]["heartbeat_ms"].as_f64().unwrap();
        assert_eq!(count, 1.0);
        assert!(long > 0.0 && long < most + heartbeat * 2.0, "{long} of {most} ms");

        let text = metrics(trial, WITNESS);
        assert_eq!(sum(&text, "lifesign_witness_node_alive"), 1.0);
        assert_eq!(sum(&text, "lifesign_witness_promises"), 1.0);
    });
}

/// Beta hears alpha no more, but the witness does, and alpha serves on.
#[test]
fn an_outage_does_not_begin_while_the_witness_hears_the_holder() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.lab().cut("alpha", "beta");
        pause(8_000);
        trial.await_holder("alpha");
        let crashed_us = trial.lab().now_us();
        trial.crash("alpha");
        trial.await_holder("beta");
        let most = since(trial, crashed_us);
        let (count, long) = outages(&metrics(trial, "beta"));
        assert_eq!(count, 1.0);
        // The witness is asked once a second, and its promise may be as old as it lasts.
        assert!(long < most + 4_000.0, "{long} of {most} ms");
    });
}

#[test]
fn the_exit_status_of_a_check_is_the_verdict() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let says = |trial: &Trial, name: &str, status: i32, word: &str| {
            trial.await_that(word, |trial| {
                let output = trial.cluster().ask(name, &["status", "--check"]).unwrap();
                let line = String::from_utf8(output.stdout).unwrap();
                assert_eq!(line.lines().count(), 1, "{line}");
                output.status.code() == Some(status) && line.starts_with(word)
            });
        };
        says(trial, "beta", 0, "GOOD: alpha holds www");
        says(trial, WITNESS, 0, "GOOD: makes promises");
        trial.stop(WITNESS);
        says(trial, "beta", 1, "DEGRADED: ");
        trial.crash("alpha");
        says(trial, "beta", 2, "DOWN: no node holds www");
        says(trial, "alpha", 3, "UNKNOWN: ");
    });
}
