//! What the page shows of a cluster, and what it folds.

use lifesign_control::report::sample::{good, with_overview};
use lifesign_control::report::{self, CheckReport, ReadinessReport};
use serde_json::json;

use super::*;

fn page(report: report::Status) -> String {
    state(&Sight::Picture(Picture::Report(Box::new(report))))
}

#[test]
fn the_page_shows_the_whole_cluster() {
    let (picture, parts) = with_overview(good());
    let html = state(&Sight::Picture(picture));
    assert!(parts.iter().all(|part| html.contains(part)), "{html}");
}

#[test]
fn a_failed_check_has_a_sign_and_is_never_folded() {
    let mut report = good();
    let checks = (0..30).map(|at| CheckReport {
        name: format!("c{at}"),
        ready: Some(at < 20),
        said: "<b>".to_owned(),
        since_ms: 1,
    });
    report.groups[0].readiness = Some(ReadinessReport { ready: false, checks: checks.collect() });
    let html = page(report);
    let (shown, folded) = html.split_once("<summary>20 more").unwrap();
    assert!(shown.contains("✗</i> www on alpha: check c29: failed, &lt;b&gt;"), "{shown}");
    assert!(folded.contains("✓</i> www on alpha: check c0: passed") && !folded.contains("failed"));
}

#[test]
fn a_group_in_maintenance_is_marked_with_the_time_left() {
    let mut report = good();
    report.groups[0].maintenance_left_ms = Some(61_000);
    let html = page(report);
    assert!(html.contains("maintenance") && html.contains("1 min 01 s"), "{html}");
}

#[test]
fn many_virtual_ips_fold_under_the_name_of_their_group() {
    let mut report = good();
    report.groups[0].name = "w\"w".to_owned();
    report.groups[0].addresses = (1..=16).map(|host| format!("10.0.0.{host}/24")).collect();
    let html = page(report);
    let fold = "<details data-key=\"addresses w&quot;w\"><summary>14 more";
    assert!(html.split_once(fold).is_some_and(|it| it.1.contains("10.0.0.16/24")), "{html}");
}

#[test]
fn the_rehearsal_shows_what_holds_and_what_fails() {
    let evidence = json!({
        "passed": ["node", "program"],
        "conditions": [{
            "node": "beta", "kind": "program", "subject": "", "state": "fails", "reason": "<gone>",
        }],
    });
    let html =
        page(report::Status { evidence: serde_json::from_value(evidence).unwrap(), ..good() });
    for part in [
        "✓</i> alpha: all conditions hold",
        "✗</i> beta: a condition fails",
        "✓</i> node: the node is online",
        "✗</i> fails: &lt;gone&gt;",
    ] {
        assert!(html.contains(part), "{part}: {html}");
    }
    assert!(!page(good()).contains("Rehearsal"), "an older daemon does not rehearse");
}

#[test]
fn only_a_living_node_without_findings_has_passed_its_rehearsal() {
    let mut report = good();
    report.evidence.get_or_insert_default();
    assert!(page(report.clone()).contains("beta: all conditions hold"));
    report.peers[0].state = report::PeerState::Lost;
    assert!(page(report).contains("beta: no results"));
}
