//! What a quorum server reports of the clusters that it serves. It knows their servers only by
//! their numbers.

use lifesign_control::report::witness::{ClusterReport, WitnessReport, WitnessedNode};

use super::exposition::{Family, Labels, Number};
use super::network::rejected;

/// Returns the metrics of a report.
pub(super) fn families<'r>(report: &'r WitnessReport) -> [Family<'r>; 6] {
    let clusters = || report.clusters.iter();
    let nodes = || {
        let each = |cluster: &'r ClusterReport| cluster.nodes.iter().map(move |it| (cluster, it));
        clusters().flat_map(each)
    };
    let frames = clusters().flat_map(|cluster| {
        let of = |reason: &'r str| [of(cluster), vec![("reason", reason.into())]].concat();
        rejected(&cluster.rejected).map(move |(reason, count)| (of(reason), count))
    });
    [
        Family::info(
            "lifesign_build",
            "The release of lifesign that runs.",
            report.release.iter().map(|release| vec![("version", release.into())]),
        ),
        Family::gauge(
            "lifesign_witness_node_alive",
            "Whether heartbeats go both ways between this witness server and the node with this \
             number.",
            nodes().map(|(cluster, node)| (of_node(cluster, node), (node.state == "alive").into())),
        ),
        Family::gauge(
            "lifesign_witness_promises",
            "How many groups this witness server promises to a node now.",
            nodes().map(|(cluster, node)| (of_node(cluster, node), promises(cluster, node))),
        ),
        Family::gauge(
            "lifesign_witness_starting_seconds",
            "How much longer this witness server makes no promises after starting.",
            clusters().map(|cluster| (of(cluster), Number::millis(cluster.booting_ms))),
        ),
        Family::counter(
            "lifesign_witness_frames_rejected",
            "How many frames of a cluster this witness server has rejected, by reason.",
            frames,
        ),
        Family::counter(
            "lifesign_witness_frames_unserved",
            "How many frames have come from clusters that this witness server does not serve.",
            [(Vec::new(), report.strangers)].into_iter(),
        ),
    ]
}

fn of(cluster: &ClusterReport) -> Labels<'_> {
    vec![("cluster", cluster.name.as_str().into())]
}

fn of_node<'r>(cluster: &'r ClusterReport, node: &WitnessedNode) -> Labels<'r> {
    [of(cluster), vec![("number", node.number.to_string().into())]].concat()
}

fn promises(cluster: &ClusterReport, node: &WitnessedNode) -> Number {
    Number::of(cluster.promises.iter().filter(|promise| promise.node == node.number).count())
}
