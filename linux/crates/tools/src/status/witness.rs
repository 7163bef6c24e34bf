//! The status page of a quorum server.

use core::fmt::Write;

use lifesign_control::report::witness::{ClusterReport, WitnessReport};
use lifesign_control::verdict::judge_witness;
use lifesign_host::config::witness::NO_LIMIT;
use lifesign_os::text::{Page, Paint, span, wrap};

use super::{Detail, column, write_row};

/// Returns the page for `report`.
#[must_use]
pub fn render(report: &WitnessReport, page: Page, detail: Detail) -> String {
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
        render_cluster(&mut text, cluster, page, detail);
    }
    if detail.is_verbose() {
        let _ = write!(text, "\n{}", wrap("scheduling  ", &report.scheduling));
    }
    if report.strangers > 0 && detail.shows(report.clusters.iter().any(lacks_node)) {
        let _ = writeln!(text, "foreign     {} frames of other clusters", report.strangers);
    }
    text
}

/// Returns whether a node is missing. Rejected frames may then say why, as with a wrong key.
fn lacks_node(cluster: &ClusterReport) -> bool {
    cluster.nodes.len() < 2 || cluster.nodes.iter().any(|node| !node.is_alive())
}

fn write_nodes(text: &mut String, cluster: &ClusterReport, page: Page, detail: Detail) {
    let labels: Vec<String> = cluster.nodes.iter().map(|it| cluster.label(it.number)).collect();
    let names = column("NODE", labels.iter().map(String::as_str), usize::MAX);
    let addresses = column("ADDRESS", cluster.nodes.iter().map(|it| &*it.address), usize::MAX);
    let heading = format!("  {:names$}{:10}{:addresses$}HEARS", "NODE", "STATE", "ADDRESS");
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    for (node, label) in cluster.nodes.iter().zip(&labels) {
        let paint = if node.is_alive() { Paint::Good } else { Paint::Bad };
        let state = page.paint(paint, &format!("{:10}", node.state));
        let row = format!("  {label:names$}{state}{:addresses$}", node.address);
        write_row(text, (&row, names + addresses + 12), &cluster.heard_by(node));
        if detail.shows(node.is_alive() && !node.is_favoured) {
            let side = if node.is_favoured { "favoured" } else { "not favoured" };
            let _ = writeln!(text, "      {side} in a tie (node {})", node.number);
        }
    }
}

fn render_cluster(text: &mut String, cluster: &ClusterReport, page: Page, detail: Detail) {
    let heading = format!("CLUSTER {}, witness {}", cluster.name, cluster.witness);
    let _ = writeln!(text, "{}", page.paint(Paint::Heading, &heading));
    if cluster.nodes.is_empty() {
        let _ = writeln!(text, "  no node has been in contact yet");
    } else {
        write_nodes(text, cluster, page, detail);
    }
    for promise in &cluster.promises {
        let (group, node) = (promise.group, cluster.label(promise.node));
        let _ = write!(text, "  group {group} is promised to {node}");
        if detail.is_verbose() {
            let _ = write!(text, " (token {})", promise.token);
        }
        text.push('\n');
    }
    if !cluster.rejected.is_empty() && detail.shows(lacks_node(cluster)) {
        let kinds: Vec<String> =
            cluster.rejected.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
        let _ = writeln!(text, "  rejected since the start: {}", kinds.join(", "));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use lifesign_control::report::VERSION;
    use lifesign_control::report::witness::{LivePromise, WitnessedNode};

    use super::*;

    fn split() -> WitnessReport {
        let node = |number, is_favoured, hears| WitnessedNode {
            number,
            name: (number == 0).then(|| "alpha".to_owned()),
            address: format!("10.77.0.{}:6940", number + 1),
            state: "alive".to_owned(),
            is_favoured,
            hears,
        };
        WitnessReport {
            version: VERSION,
            release: None,
            uptime_ms: 61_000,
            longest_promise_ms: 10_000,
            strangers: 3,
            scheduling: "real-time (FIFO 50)".to_owned(),
            alerts: Vec::new(),
            clusters: vec![ClusterReport {
                name: "web".to_owned(),
                witness: 1,
                booting_ms: 0,
                nodes: vec![node(0, true, vec![16]), node(1, false, vec![])],
                promises: vec![LivePromise { group: 0, node: 0, token: 7, left_ms: 12.0 }],
                rejected: BTreeMap::from([("wrong tag".to_owned(), 2)]),
            }],
        }
    }

    #[test]
    fn the_page_shows_sides_and_promises() {
        let expected = "\
GOOD: makes promises to 1 cluster
witness server, up 1 min 01 s, promises at most 10 s

CLUSTER web, witness 1
  NODE       STATE     ADDRESS         HEARS
  alpha      alive     10.77.0.1:6940  this witness
      favoured in a tie (node 0)
  10.77.0.2  alive     10.77.0.2:6940  nobody
      not favoured in a tie (node 1)
  group 0 is promised to alpha (token 7)
  rejected since the start: 2 wrong tag

scheduling  real-time (FIFO 50)
foreign     3 frames of other clusters
";
        assert_eq!(render(&split(), Page::PLAIN, Detail::Verbose), expected);
    }

    #[test]
    fn the_brief_page_has_counters_only_while_a_node_is_missing() {
        let mut report = split();
        let text = render(&report, Page::PLAIN, Detail::Brief);
        assert!(text.contains("not favoured") && text.ends_with("promised to alpha\n"), "{text}");
        report.clusters[0].nodes.iter_mut().for_each(|node| node.state = "lost".to_owned());
        let text = render(&report, Page::PLAIN, Detail::Brief);
        assert!(text.starts_with("DEGRADED: is in contact with no node of web\n"), "{text}");
        assert!(text.contains("2 wrong tag") && text.contains("3 frames"), "{text}");
    }

    #[test]
    fn nodes_behind_one_address_differ_by_their_ports() {
        let mut cluster = split().clusters.remove(0);
        cluster.nodes[0].address = "10.77.0.2:1024".to_owned();
        assert_eq!(
            [1, 2, 17].map(|it| cluster.label(it)),
            ["10.77.0.2:6940", "node 2", "witness 2"]
        );
    }
}
