//! The status page of a quorum server.

use core::fmt::Write;

use lifesign_control::report::witness::{ClusterReport, WitnessReport};
use lifesign_control::verdict::judge_witness;
use lifesign_host::config::witness::NO_LIMIT;
use lifesign_os::text::{Page, Paint, span};

/// Returns the page for `report`.
#[must_use]
pub fn render(report: &WitnessReport, page: Page) -> String {
    let mut text = String::new();
    let (health, why) = judge_witness(report);
    let is_booting = report.clusters.iter().any(|cluster| cluster.booting_ms > 0);
    let word = if is_booting { "BOOTING" } else { health.word() };
    let _ = writeln!(text, "{}: {why}", page.paint(health.paint(), word));
    let (up, longest) = (span(report.uptime_ms), span(report.longest_promise_ms));
    let _ = match report.longest_promise_ms == NO_LIMIT.as_millis() {
        true => writeln!(text, "witness server, up {up}"),
        false => writeln!(text, "witness server, up {up}, promises at most {longest}"),
    };
    for cluster in &report.clusters {
        text.push('\n');
        render_cluster(&mut text, cluster, page);
    }
    let _ = writeln!(text, "\nscheduling  {}", report.scheduling);
    if report.strangers > 0 {
        let _ = writeln!(text, "foreign     {} frames of other clusters", report.strangers);
    }
    text
}

fn render_cluster(text: &mut String, cluster: &ClusterReport, page: Page) {
    let heading = format!("CLUSTER {}, witness {}", cluster.name, cluster.witness);
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    if cluster.nodes.is_empty() {
        let _ = writeln!(text, "  no node has been in contact yet");
    }
    for node in &cluster.nodes {
        let hears: Vec<String> = node.hears.iter().map(u8::to_string).collect();
        let hears = if hears.is_empty() { "nobody".to_owned() } else { hears.join(", ") };
        let side = if node.is_favoured { "favoured" } else { "not favoured" };
        let (number, state, address) = (node.number, &node.state, &node.address);
        let _ =
            writeln!(text, "  node {number:<3} {state:<9} {side:<14} {address:<24} hears {hears}");
    }
    for promise in &cluster.promises {
        let (group, node, token) = (promise.group, promise.node, promise.token);
        let _ = writeln!(text, "  group {group} is promised to node {node} (token {token})");
    }
    if !cluster.rejected.is_empty() {
        let kinds: Vec<String> =
            cluster.rejected.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
        let _ = writeln!(text, "  rejected: {}", kinds.join(", "));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use lifesign_control::report::VERSION;
    use lifesign_control::report::witness::{LivePromise, WitnessedNode};

    use super::*;

    #[test]
    fn the_page_shows_sides_and_promises() {
        let node = |number, is_favoured, hears| WitnessedNode {
            number,
            address: format!("10.77.0.{}:6940", number + 1),
            state: "alive".to_owned(),
            is_favoured,
            hears,
        };
        let mut report = WitnessReport {
            version: VERSION,
            release: None,
            uptime_ms: 61_000,
            longest_promise_ms: 10_000,
            strangers: 3,
            scheduling: "real-time (FIFO 50)".to_owned(),
            clusters: vec![ClusterReport {
                name: "web".to_owned(),
                witness: 1,
                booting_ms: 0,
                nodes: vec![node(0, true, vec![16]), node(1, false, vec![])],
                promises: vec![LivePromise { group: 0, node: 0, token: 7, left_ms: 12.0 }],
                rejected: BTreeMap::from([("wrong tag".to_owned(), 2)]),
            }],
        };
        let expected = "\
GOOD: makes promises to 1 cluster
witness server, up 1 min 01 s, promises at most 10 s

CLUSTER web, witness 1
  node 0   alive     favoured       10.77.0.1:6940           hears 16
  node 1   alive     not favoured   10.77.0.2:6940           hears nobody
  group 0 is promised to node 0 (token 7)
  rejected: 2 wrong tag

scheduling  real-time (FIFO 50)
foreign     3 frames of other clusters
";
        assert_eq!(render(&report, Page::PLAIN), expected);
        report.clusters[0].nodes.iter_mut().for_each(|node| node.state = "lost".to_owned());
        assert!(
            render(&report, Page::PLAIN)
                .starts_with("DEGRADED: is in contact with no node of web\n")
        );
    }
}
