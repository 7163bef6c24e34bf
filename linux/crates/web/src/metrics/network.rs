//! What the daemon of a server reports of other members and of the links to them.

use std::collections::BTreeMap;

use lifesign_control::report::{PeerKind, PeerReport, PeerState, Status};
use lifesign_core::member::Rejected;

use super::exposition::{Family, Histogram};
use super::node::labels;

/// Returns the metrics of members and links.
pub(super) fn families<'r>(report: &'r Status) -> [Family<'r>; 4] {
    let peers = || report.peers.iter();
    let of_peer =
        |peer: &'r PeerReport| labels(report, [("peer", &peer.name), ("kind", word(peer.kind))]);
    let ways = || {
        let of_link = |peer: &'r PeerReport| {
            let of = |link| labels(report, [("link", link), ("peer", &peer.name)]);
            peer.links.iter().map(move |way| (of(&way.link), way))
        };
        peers().flat_map(of_link)
    };
    let frames = report.links.iter().flat_map(|link| {
        let of = |reason| labels(report, [("link", &link.name), ("reason", reason)]);
        rejected(&link.rejected).map(move |(reason, count)| (of(reason), count))
    });
    [
        Family::gauge(
            "lifesign_peer_alive",
            "Whether heartbeats go both ways between this node and another member.",
            peers().map(|peer| (of_peer(peer), (peer.state == PeerState::Alive).into())),
        ),
        Family::gauge(
            "lifesign_link_up",
            "Whether a link carries heartbeats both ways between this node and another member.",
            ways().map(|(labels, way)| (labels, (way.heard && way.hears_us).into())),
        ),
        Family::counter(
            "lifesign_frames_rejected",
            "How many frames this node has rejected on a link, by reason.",
            frames,
        ),
        Family::histogram(
            "lifesign_heartbeat_lateness_seconds",
            "How much later than expected heartbeats of another member have arrived on a link.",
            ways().map(|(labels, way)| {
                let buckets = way.lateness.buckets.clone();
                (labels, Histogram { buckets, sum: None })
            }),
        ),
    ]
}

/// Returns how many frames were rejected for each reason. A report leaves out what never happened;
/// but only a counter that begins with 0 shows the first time.
pub(super) fn rejected(counts: &BTreeMap<String, u64>) -> impl Iterator<Item = (&str, u64)> {
    let known = Rejected::names().map(|reason| (reason, counts.get(reason).copied().unwrap_or(0)));
    let is_new = |reason: &str| !Rejected::names().contains(&reason);
    let later = counts.iter().filter(move |(reason, _)| is_new(reason));
    known.into_iter().chain(later.map(|(reason, count)| (reason.as_str(), *count)))
}

const fn word(kind: PeerKind) -> &'static str {
    match kind {
        PeerKind::Node => "node",
        PeerKind::Witness => "witness",
    }
}
