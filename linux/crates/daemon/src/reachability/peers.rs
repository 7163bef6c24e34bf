//! Alerts on the other members: frames with a wrong tag, other settings, promises that are too
//! short, and peers that come and go.

use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_os::text::list;

use crate::alert::Alert;
use crate::node::Node;

/// For how long the loss of a peer counts.
const MINUTE: Duration = Duration::from_millis(60_000);
/// How many losses of a peer within a minute are worth an alert.
const MANY_LOSSES: usize = 5;

/// What the alerts were raised for.
#[derive(Debug, Default)]
pub(crate) struct PeerAlerts {
    /// How many frames with a wrong tag each member had counted, this node included.
    suspicious: Vec<(NodeId, u16)>,
    /// Which peers were lost within the last minute, and when.
    losses: Vec<(Instant, NodeId)>,
}

impl PeerAlerts {
    /// Counts the loss of a peer. One that comes and goes has a bad link, or sends too seldom for
    /// this cluster.
    pub(crate) fn handle_lost(&mut self, peer: NodeId, node: &mut Node) {
        let now = node.engine().now();
        self.forget_old(now);
        self.losses.push((now, peer));
        if self.losses.iter().filter(|(_, other)| *other == peer).count() >= MANY_LOSSES {
            let name = node.settings.name_of(peer);
            let why = if node.settings.quorum_disk() == Some(peer) {
                "the quorum disk is slow or fails at times; check the storage and the paths to it"
            } else {
                "its links lose frames, or its heartbeat is slower than this cluster's"
            };
            node.alert_event(Alert::Flapping(peer), format!("{name} is flapping: {why}"));
        }
    }

    fn forget_old(&mut self, now: Instant) {
        self.losses.retain(|(at, _)| now.since(*at) < MINUTE);
    }

    /// Raises and ends alerts by what every member says of itself.
    pub(crate) fn look(&mut self, node: &mut Node) {
        self.look_at_tags(node);
        look_at_settings(node);
        look_at_promises(node);
    }

    fn look_at_tags(&mut self, node: &mut Node) {
        let member = node.engine().member();
        let reported = member.peers.sessions().map(|(peer, it)| (peer, it.body.suspicious));
        let all = [(node.id, member.suspicious())].into_iter().chain(reported);
        let all: Vec<(NodeId, u16)> = all.filter(|(_, count)| *count != 0).collect();
        let is_news = all.iter().any(|one| !self.suspicious.contains(one));
        self.suspicious = all;
        if is_news {
            let counts = self.suspicious.iter();
            let counts: Vec<String> = counts
                .map(|(member, count)| format!("{count} at {}", node.settings.name_of(*member)))
                .collect();
            let counts: Vec<&str> = counts.iter().map(String::as_str).collect();
            let text = format!(
                "frames with a wrong signature arrive ({}): another key file on some member, or a \
                 possible break-in",
                list(&counts)
            );
            node.alert_event(Alert::WrongTags, text);
        }
    }
}

/// Has an alert for each node with other settings than this one.
fn look_at_settings(node: &mut Node) {
    let digest = node.engine().config().digest.to_le_bytes();
    let peers = &node.engine().member().peers;
    let is_about_to_follow = |peer| {
        peers
            .settings(peer)
            .is_some_and(|(_, told)| told.epoch < node.engine().settings_in_force().0.epoch)
    };
    let sessions = peers.sessions();
    let others = sessions.filter(|(peer, it)| {
        // Who has no digest is a witness of an earlier release, or has an alert of its own.
        let is_member = node.engine().config().quorum.members().contains(*peer);
        let is_outdated = !node.engine().settings_in_force().1;
        is_member
            && !is_outdated
            && ![digest, [0; 4]].contains(&it.body.digest)
            && !is_about_to_follow(*peer)
    });
    let alerts = others.map(|(peer, _)| {
        let name = node.settings.name_of(peer);
        let text =
            format!("{name} has another configuration: neither votes for a new claim of the other");
        (Alert::OtherSettings(peer), text)
    });
    let alerts = alerts.collect();
    node.replace_alerts(|alert| matches!(alert, Alert::OtherSettings(_)), alerts);
}

/// Has an alert for each voter that promises less than groups ask for, and so nothing at all.
fn look_at_promises(node: &mut Node) {
    let longest = node.settings.groups.iter().map(|group| group.promise.as_millis()).max();
    let alerts = node.engine().member().peers.sessions().filter_map(|(peer, session)| {
        let (name, most) = (node.settings.name_of(peer), session.body.longest_promise_ms);
        let longest = longest.filter(|longest| *longest > most.into())?;
        let text = format!(
            "{name} promises at most {most} ms, and a group asks for {longest} ms: raise \
             longest_promise there"
        );
        Some((Alert::ShortPromises(peer), text))
    });
    let alerts = alerts.collect();
    node.replace_alerts(|alert| matches!(alert, Alert::ShortPromises(_)), alerts);
}
