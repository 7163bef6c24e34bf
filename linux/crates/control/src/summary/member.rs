//! The members of a cluster, as every display lists them.

use std::net::IpAddr;

use lifesign_os::text::list;

use crate::report::{GroupReport, NodeState, PeerKind, PeerReport, PeerState, Status};
use crate::verdict::Health;

/// More groups than this are counted, not named.
const MOST_NAMED: usize = 3;

/// One member, as the reporting node sees it.
#[derive(Debug)]
pub struct Member<'r> {
    pub name: &'r str,
    /// Its report, unless it is the reporting node.
    pub peer: Option<&'r PeerReport>,
    pub state: &'static str,
    pub health: Health,
    /// In the order of the links. An older daemon reports none.
    pub addresses: &'r [IpAddr],
    /// Such as `holds www; standby for mail`. It is empty for an absent node.
    pub role: String,
}

impl<'r> Member<'r> {
    /// Returns the reporting node, and then its peers.
    pub fn all(report: &'r Status) -> Vec<Self> {
        let peers = report.peers.iter().map(Some);
        [None].into_iter().chain(peers).map(|peer| Self::new(report, peer)).collect()
    }

    fn new(report: &'r Status, peer: Option<&'r PeerReport>) -> Self {
        let name = peer.map_or(&report.node, |peer| &peer.name);
        let health = match peer.map(|peer| peer.state) {
            None | Some(PeerState::Alive) => Health::Good,
            Some(PeerState::Left) => Health::Degraded,
            Some(PeerState::Lost | PeerState::Unmet | PeerState::OneWay) => Health::Down,
        };
        let role = match peer {
            Some(peer) if peer.is_disk() => "quorum disk".to_owned(),
            Some(peer) if peer.kind == PeerKind::Witness => "witness".to_owned(),
            _ if health == Health::Good => role(report, name),
            _ => String::new(),
        };
        let state = peer.map_or("this node", |peer| report.overview.word(peer));
        let addresses = report.overview.addresses.get(name).map_or(&[][..], Vec::as_slice);
        Self { name, peer, state, health, addresses, role }
    }
}

/// Returns what a living node is to the groups.
fn role(report: &Status, node: &String) -> String {
    let part = |words: &str, is_meant: &dyn Fn(&GroupReport) -> bool| {
        let groups = report.groups.iter().filter(|group| is_meant(group));
        let names: Vec<&str> = groups.map(|group| group.name.as_str()).collect();
        match names.len() {
            0 => None,
            1..=MOST_NAMED => Some(format!("{words} {}", list(&names))),
            count => Some(format!("{words} {count} groups")),
        }
    };
    let holds = |group: &GroupReport| group.holder.as_ref() == Some(node);
    let has_mode = |group: &GroupReport| {
        report.evidence.iter().any(|it| it.standbys(&group.name).contains(&node.as_str()))
    };
    let has_mode_for_all = report.evidence.iter().any(|it| it.standby.contains(node))
        || (*node == report.node && report.state == NodeState::Standby);
    let mut parts = Vec::from_iter(part("holds", &holds));
    if has_mode_for_all {
        parts.push("standby mode".to_owned());
    } else {
        let is_standby = |it: &GroupReport| it.nodes.contains(node) && !holds(it) && !has_mode(it);
        parts.extend(part("standby for", &is_standby));
        parts.extend(part("standby mode for", &has_mode));
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::GroupRole;
    use crate::report::evidence::GroupEvidence;
    use crate::report::sample::{good, held};

    #[test]
    fn a_standby_is_told_from_standby_mode() {
        let beta = |report: &Status| Member::all(report).remove(1).role;
        let mut report = good();
        report.groups.push(held("mail", "beta", GroupRole::Idle));
        assert_eq!(beta(&report), "holds mail; standby for www");
        let (name, standby) = ("www".to_owned(), vec!["beta".to_owned()]);
        let www = GroupEvidence { name, standby, ..GroupEvidence::default() };
        report.evidence.get_or_insert_default().groups.push(www);
        assert_eq!(beta(&report), "holds mail; standby mode for www");
        report.evidence.get_or_insert_default().standby.push("beta".to_owned());
        report.groups.extend(["a", "b", "c"].map(|name| held(name, "beta", GroupRole::Idle)));
        assert_eq!(beta(&report), "holds 4 groups; standby mode");
        report.peers[0].state = PeerState::Lost;
        assert_eq!(beta(&report), "");
    }
}
