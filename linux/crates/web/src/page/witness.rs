//! The page of a quorum server.

use core::fmt::Write;

use lifesign_control::report::witness::{ClusterReport, WitnessReport};
use lifesign_control::verdict::judge_witness;
use lifesign_os::text::span;

use super::list::Mark;
use super::text::Text;
use super::{Verdict, heading};

/// Writes the state of a quorum server.
pub(super) fn write(html: &mut String, report: &WitnessReport) {
    let (health, why) = judge_witness(report);
    let why = format!("this witness server {why}");
    let seen = format!("Witness server, up {}", span(report.uptime_ms));
    Verdict::new(health, &why).write(html, &seen);
    for (number, cluster) in report.clusters.iter().enumerate() {
        write_cluster(html, number, cluster);
    }
}

fn write_cluster(html: &mut String, number: usize, cluster: &ClusterReport) {
    heading(html, &format!("cluster{number}"), &format!("Cluster {}", cluster.name));
    html.push_str(
        "<table><thead><tr><th scope=\"col\">Node</th><th scope=\"col\">State</th><th \
         scope=\"col\">Hears</th><th scope=\"col\">Has promises for</th></tr></thead><tbody>",
    );
    for node in &cluster.nodes {
        let mark = if node.is_alive() { Mark::Good } else { Mark::Bad };
        let promises = cluster.promises.iter().filter(|promise| promise.node == node.number);
        let groups: Vec<String> =
            promises.map(|promise| format!("group {}", promise.group)).collect();
        let groups = if groups.is_empty() { "nothing".to_owned() } else { groups.join(", ") };
        let _ = write!(
            html,
            "<tr><th scope=\"row\">{} <small>{}</small></th>{}<td>{}</td><td>{groups}</td></tr>",
            Text(&cluster.label(node.number)),
            Text(&node.address),
            mark.cell(&node.state),
            Text(&cluster.heard_by(node)),
        );
    }
    html.push_str("</tbody></table>");
    if cluster.nodes.is_empty() {
        html.push_str("<p>No node has been in contact yet.</p>");
    }
    html.push_str("</section>");
}
