//! Where a group goes in a drill, and whether this is the moment for one.

use std::net::IpAddr;

use lifesign_control::report::{GroupReport, ServiceReportExt, Status};
use lifesign_core::time::Duration;
use lifesign_os::text::unknown;

use crate::check::longest_switchover;
use crate::status::{Health, judge};

/// What a drill does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Plan {
    /// The node that holds the group.
    pub(super) home: String,
    /// The node that it visits.
    pub(super) away: String,
    /// Its addresses, which are asked.
    pub(super) addresses: Vec<IpAddr>,
    /// The longest time without an answer, unless services have to stop and start.
    pub(super) promised: Option<Duration>,
}

/// How many addresses are asked. More would only cost time of the processor.
const MOST_ASKED: usize = 4;

impl Plan {
    /// Plans to move `group` to the node `to`, or to the one that a failover would choose.
    ///
    /// # Errors
    /// Says why there is no drill now.
    pub(super) fn new(report: &Status, group: &str, to: Option<&str>) -> Result<Self, String> {
        let names = report.groups.iter().map(|known| known.name.as_str());
        let found = report.groups.iter().find(|known| known.name == group);
        let found = found.ok_or_else(|| unknown("group", group, names))?;
        let (health, why) = judge(report);
        if health != Health::Good {
            return Err(format!(
                "no drill unless the cluster is healthy; {}: {why}",
                health.word()
            ));
        }
        let Some(home) = found.holder.clone() else {
            return Err(format!("no node holds {group}; `lifesign why {group}` says why"));
        };
        if let Some(leader) = &found.with {
            return Err(format!("{group} goes where {leader} goes: try `lifesign drill {leader}`"));
        }
        let mut others = found.nodes.iter().filter(|node| **node != home);
        let away = match to {
            None => {
                successor(report, found).ok_or_else(|| format!("no other node can hold {group}"))?
            }
            Some(to) if to == home => return Err(format!("{to} holds {group} already")),
            Some(to) => others.find(|node| *node == to).ok_or_else(|| {
                unknown("other node for this group", to, found.nodes.iter().map(String::as_str))
            })?,
        };
        let address = |text: &String| text.split(['/', '@']).next()?.parse().ok();
        let addresses: Vec<IpAddr> =
            found.addresses.iter().filter_map(address).take(MOST_ASKED).collect();
        if addresses.is_empty() {
            return Err(format!("{group} has no virtual IP to ping"));
        }
        let heartbeat = Duration::from_millis(report.timing.heartbeat_ms);
        let moved = report.groups.iter().filter(|it| goes_with(report, it, group));
        let has_no_service = moved.flat_map(|it| &it.services).all(|it| it.as_routing().is_some());
        let promised = has_no_service.then(|| longest_switchover(heartbeat));
        Ok(Self { home, away: away.clone(), addresses, promised })
    }
}

/// Returns the successor of the forecast. Where a failover would lack a quorum, a move still works:
/// then it is the first other node that is not remote.
fn successor<'r>(report: &Status, group: &'r GroupReport) -> Option<&'r String> {
    let is_remote = |node: &String| {
        let mut replicas = report.overview.replicas.iter();
        replicas.any(|it| it.group == group.name && it.node == *node && it.remote)
    };
    let mut others = group.nodes.iter().filter(|it| Some(*it) != group.holder.as_ref());
    let foretold = group.failover.as_ref().and_then(|it| it.successor.as_ref());
    foretold.or_else(|| others.find(|it| !is_remote(it)))
}

/// Returns whether `group` is `leader`, or follows it directly or through other groups.
fn goes_with(report: &Status, group: &GroupReport, leader: &str) -> bool {
    let chain = std::iter::successors(Some(group), |follower| {
        report.groups.iter().find(|it| Some(&it.name) == follower.with.as_ref())
    });
    chain.take(report.groups.len()).any(|it| it.name == leader)
}

#[cfg(test)]
mod tests {
    use lifesign_control::report::sample::{good, held};
    use lifesign_control::report::{FailoverReport, GroupRole, ServiceReport};

    use super::*;

    #[test]
    fn a_group_visits_the_next_node() {
        let plan = Plan::new(&good(), "www", None).unwrap();
        assert_eq!((plan.home.as_str(), plan.away.as_str()), ("alpha", "beta"));
        assert_eq!(plan.addresses, ["10.77.0.100".parse::<IpAddr>().unwrap()]);
        assert_eq!(Plan::new(&good(), "www", Some("beta")), Ok(plan));
    }

    #[test]
    fn a_group_visits_the_node_of_the_forecast() {
        let mut report = good();
        report.groups[0].nodes.push("gamma".to_owned());
        let successor = Some("gamma".to_owned());
        report.groups[0].failover = Some(FailoverReport { successor, obstacle: None });
        assert_eq!(Plan::new(&report, "www", None).unwrap().away, "gamma");
        assert_eq!(Plan::new(&report, "www", Some("beta")).unwrap().away, "beta");
    }

    #[test]
    fn no_outage_is_promised_if_a_follower_has_a_service() {
        let mut report = good();
        report.groups[0].services.clear();
        report.groups.extend(["mail", "log"].map(|it| held(it, "alpha", GroupRole::Holding)));
        report.groups[1].with = Some("www".to_owned());
        report.groups[2]
            .services
            .push(ServiceReport { name: "it".into(), state: "started".into() });
        assert!(Plan::new(&report, "www", None).unwrap().promised.is_some());
        report.groups[2].with = Some("mail".to_owned());
        assert_eq!(Plan::new(&report, "www", None).unwrap().promised, None);
    }

    #[test]
    fn there_is_no_drill_unless_all_is_well() {
        let refused = |report: &Status, to| Plan::new(report, "www", to).unwrap_err();
        let mut report = good();
        report.groups[0].holder = None;
        report.groups[0].role = GroupRole::Idle;
        assert!(
            refused(&report, None)
                .starts_with("no drill unless the cluster is healthy; DOWN: no node")
        );
        report.groups[0].disabled = true;
        assert!(
            refused(&report, None).contains("no drill unless the cluster is healthy; DEGRADED: ")
        );
        let report = good();
        assert_eq!(refused(&report, Some("alpha")), "alpha holds www already");
        assert!(refused(&report, Some("gamma")).contains("gamma"));
        assert!(Plan::new(&report, "ww", None).unwrap_err().contains("www"));
        let mut report = good();
        report.groups[0].nodes = vec!["alpha".to_owned()];
        assert_eq!(refused(&report, None), "no other node can hold www");
        report.groups.push(held("mail", "alpha", GroupRole::Holding));
        report.groups[1].with = Some("www".to_owned());
        let why = Plan::new(&report, "mail", None).unwrap_err();
        assert_eq!(why, "mail goes where www goes: try `lifesign drill www`");
    }
}
