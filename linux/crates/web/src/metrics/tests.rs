//! The metrics of recorded reports.

mod promtool;

use lifesign_control::protocol::Picture;
use lifesign_control::report::sample::{good, held, peer};
use lifesign_control::report::witness::{ClusterReport, LivePromise, WitnessReport, WitnessedNode};
use lifesign_control::report::{
    GroupRole, HistoryReport, Lateness, OutagesReport, PeerKind, PeerState, Status,
};

use super::render;

/// Alpha holds `www` and has taken it from a lost server once; beta holds `mail`.
fn report() -> Status {
    let mut report = good();
    let taken = [("asked", 0), ("holder lost", 1), ("released", 2)];
    let buckets = vec![(Some(10_000), 0), (Some(1_000_000), 1), (None, 0)];
    report.groups[0].history = Some(HistoryReport {
        taken: taken.map(|(cause, count)| (cause.to_owned(), count)).into(),
        outages: OutagesReport { buckets, total_ms: 260.5 },
    });
    let mut mail = held("mail", "beta", GroupRole::Idle);
    (mail.authority_left_ms, mail.maintenance_left_ms) = (None, Some(90_500));
    report.groups.push(mail);
    report.links[0].rejected.insert("wrong tag".to_owned(), 3);
    report.links[0].rejected.insert("of a later release".to_owned(), 1);
    let buckets = vec![(Some(1000), 90), (Some(2000), 9), (Some(10_000_000), 0), (None, 1)];
    report.peers[0].links[0].lateness = Lateness { buckets, longest_gap_ms: 80.0 };
    report
}

fn quorum_server() -> WitnessReport {
    let node = |number, state: &str| WitnessedNode {
        number,
        name: None,
        address: "10.77.0.1:6940".to_owned(),
        state: state.to_owned(),
        is_favoured: true,
        hears: Vec::new(),
    };
    WitnessReport {
        version: 1,
        release: Some("0.1.0".to_owned()),
        uptime_ms: 61_000,
        longest_promise_ms: 10_000,
        strangers: 3,
        scheduling: String::new(),
        alerts: Vec::new(),
        clusters: vec![ClusterReport {
            name: "web".to_owned(),
            witness: 1,
            booting_ms: 1500,
            nodes: vec![node(0, "alive"), node(1, "lost")],
            promises: vec![LivePromise { group: 0, node: 0, token: 7, left_ms: 12.0 }],
            rejected: [("replayed".to_owned(), 2)].into(),
        }],
    }
}

fn rendered(report: Status) -> String {
    render(&Picture::Report(Box::new(report)))
}

/// Returns the value of a series, or `None` if there is no such series.
fn value<'t>(text: &'t str, series: &str) -> Option<&'t str> {
    text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))
}

/// Returns the value of a series of the server alpha; `own` are its labels beside the common ones.
fn of_alpha<'t>(text: &'t str, name: &str, own: &str) -> Option<&'t str> {
    value(text, &format!("{name}{{cluster=\"web\",node=\"alpha\"{own}}}"))
}

#[test]
fn a_server_tells_what_it_holds_and_whom_it_hears() {
    let text = rendered(report());
    for (name, own, expected) in [
        ("lifesign_build_info", concat!(",version=\"", env!("CARGO_PKG_VERSION"), "\""), "1"),
        ("lifesign_verdict", "", "0"),
        ("lifesign_quorum", "", "1"),
        ("lifesign_failures_survivable", "", "1"),
        ("lifesign_settings_agree", "", "1"),
        ("lifesign_alerts", "", "0"),
        ("lifesign_group_held", ",group=\"www\"", "1"),
        ("lifesign_group_held", ",group=\"mail\"", "0"),
        ("lifesign_group_down", ",group=\"mail\"", "0"),
        ("lifesign_group_moves_total", ",group=\"www\",reason=\"holder lost\"", "1"),
        ("lifesign_group_moves_total", ",group=\"www\",reason=\"asked\"", "0"),
        ("lifesign_group_outage_seconds_bucket", ",group=\"www\",le=\"0.01\"", "0"),
        ("lifesign_group_outage_seconds_bucket", ",group=\"www\",le=\"1.0\"", "1"),
        ("lifesign_group_outage_seconds_bucket", ",group=\"www\",le=\"+Inf\"", "1"),
        ("lifesign_group_outage_seconds_count", ",group=\"www\"", "1"),
        ("lifesign_group_outage_seconds_sum", ",group=\"www\"", "0.2605"),
        ("lifesign_authority_remaining_seconds", ",group=\"www\"", "0.0203"),
        ("lifesign_maintenance_seconds", ",group=\"www\"", "0.0"),
        ("lifesign_maintenance_seconds", ",group=\"mail\"", "90.5"),
        ("lifesign_peer_alive", ",peer=\"beta\",kind=\"node\"", "1"),
        ("lifesign_peer_alive", ",peer=\"quorum\",kind=\"witness\"", "1"),
        ("lifesign_link_up", ",link=\"lan\",peer=\"beta\"", "1"),
        ("lifesign_frames_rejected_total", ",link=\"lan\",reason=\"wrong tag\"", "3"),
        ("lifesign_frames_rejected_total", ",link=\"lan\",reason=\"loop\"", "0"),
        ("lifesign_frames_rejected_total", ",link=\"lan\",reason=\"of a later release\"", "1"),
    ] {
        assert_eq!(of_alpha(&text, name, own), Some(expected), "{name} {own}: {text}");
    }
    let late = |bound| {
        let own = format!(",link=\"lan\",peer=\"beta\",le=\"{bound}\"");
        of_alpha(&text, "lifesign_heartbeat_lateness_seconds_bucket", &own)
    };
    let counts = ["0.001", "0.002", "10.0", "+Inf"].map(late);
    assert_eq!(counts, [Some("90"), Some("99"), Some("99"), Some("100")]);
    assert!(!text.contains("lateness_seconds_count"), "without a sum there is no count");
    assert!(text.ends_with("\n# EOF\n"));
}

#[test]
fn the_verdict_is_that_of_the_status() {
    let mut report = good();
    report.peers[0].impaired = true;
    assert_eq!(of_alpha(&rendered(report.clone()), "lifesign_verdict", ""), Some("1"));
    (report.groups[0].holder, report.groups[0].role) = (None, GroupRole::Idle);
    assert_eq!(of_alpha(&rendered(report), "lifesign_verdict", ""), Some("2"));
}

#[test]
fn what_an_earlier_release_does_not_say_is_left_out() {
    let mut report = good();
    (report.release, report.quorum.survivable) = (None, None);
    let text = rendered(report);
    for name in ["build", "failures_survivable", "group_moves", "group_outage", "lateness"] {
        assert!(!text.contains(name), "{name}: {text}");
    }
    assert_eq!(of_alpha(&text, "lifesign_quorum", ""), Some("1"));
}

#[test]
fn a_group_is_down_where_its_holder_cannot_serve_it() {
    for (role, holder, disabled, expected) in [
        (GroupRole::Holding, Some("alpha"), false, ["1", "0"]),
        (GroupRole::Offering, Some("alpha"), false, ["1", "0"]),
        (GroupRole::Starting, Some("alpha"), false, ["0", "1"]),
        (GroupRole::Stuck, Some("alpha"), false, ["0", "1"]),
        (GroupRole::Idle, Some("beta"), false, ["0", "0"]),
        (GroupRole::Claiming, None, false, ["0", "1"]),
        (GroupRole::Idle, None, true, ["0", "0"]),
    ] {
        let mut report = good();
        let group = &mut report.groups[0];
        (group.role, group.disabled) = (role, disabled);
        group.holder = holder.map(str::to_owned);
        let text = rendered(report);
        let of = |name| of_alpha(&text, name, ",group=\"www\"").unwrap();
        let seen = ["lifesign_group_held", "lifesign_group_down"].map(of);
        assert_eq!(seen, expected, "{role:?} {holder:?}");
    }
}

#[test]
fn the_next_failure_is_one_too_many_without_a_second_server_for_a_group() {
    let survivable = |change: fn(&mut Status)| {
        let mut report = good();
        change(&mut report);
        let text = rendered(report);
        of_alpha(&text, "lifesign_failures_survivable", "").unwrap().to_owned()
    };
    assert_eq!(survivable(|_| {}), "1");
    assert_eq!(survivable(|it| it.quorum.survivable = Some(0)), "0");
    assert_eq!(survivable(|it| it.peers[0].impaired = true), "0", "beta cannot serve");
    let lost = |it: &mut Status| it.peers[0] = peer("beta", PeerKind::Node, PeerState::Lost);
    assert_eq!(survivable(lost), "0");
    let tied = |it: &mut Status| it.groups[0].nodes.truncate(1);
    assert_eq!(survivable(tied), "1", "a group that is to run on alpha alone");
}

#[test]
fn a_server_says_whether_it_is_ready_for_the_groups_that_it_is_to_serve() {
    let ready = |change: fn(&mut Status)| {
        let mut report = good();
        change(&mut report);
        let text = rendered(report);
        of_alpha(&text, "lifesign_group_ready", ",group=\"www\"").map(str::to_owned)
    };
    let failed = |it: &mut Status| {
        let readiness =
            lifesign_control::report::ReadinessReport { ready: false, checks: Vec::new() };
        it.groups[0].readiness = Some(readiness);
    };
    assert_eq!(ready(|_| {}).as_deref(), Some("1"), "it has no checks");
    assert_eq!(ready(failed).as_deref(), Some("0"));
    assert_eq!(ready(|it| it.groups[0].disabled = true), None);
    assert_eq!(ready(|it| it.groups[0].nodes = vec!["beta".to_owned()]), None);
}

#[test]
fn settings_differ_if_one_server_has_others() {
    let mut report = good();
    report.peers[0].settings_agree = Some(false);
    assert_eq!(of_alpha(&rendered(report), "lifesign_settings_agree", ""), Some("0"));
}

#[test]
fn a_quorum_server_tells_whom_it_hears_and_to_whom_it_promises() {
    let text = render(&Picture::Witness(Box::new(quorum_server())));
    for (series, expected) in [
        ("lifesign_build_info{version=\"0.1.0\"}", "1"),
        ("lifesign_witness_node_alive{cluster=\"web\",number=\"0\"}", "1"),
        ("lifesign_witness_node_alive{cluster=\"web\",number=\"1\"}", "0"),
        ("lifesign_witness_promises{cluster=\"web\",number=\"0\"}", "1"),
        ("lifesign_witness_promises{cluster=\"web\",number=\"1\"}", "0"),
        ("lifesign_witness_starting_seconds{cluster=\"web\"}", "1.5"),
        ("lifesign_witness_frames_rejected_total{cluster=\"web\",reason=\"replayed\"}", "2"),
        ("lifesign_witness_frames_unserved_total{}", "3"),
    ] {
        assert_eq!(value(&text, series), Some(expected), "{series}: {text}");
    }
}

#[test]
fn a_replica_has_role_lag_and_what_a_failover_would_lose() {
    let text = render(&lifesign_control::report::sample::with_overview(report()).0);
    let values = ["promoted", "lag_seconds", "current", "lossless"].map(|name| {
        let value =
            of_alpha(&text, &format!("lifesign_replica_{name}"), ",group=\"www\",replica=\"beta\"");
        value.and_then(|value| value.parse::<f64>().ok())
    });
    assert_eq!(values, [0.0, 2.0, 1.0, 0.0].map(Some), "{text}");
}
