//! What would follow if one more member failed now, in words.

use lifesign_core::engine::Obstacle;
use lifesign_core::group::GroupId;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Instant;
use lifesign_node::outlook::{self, Doubt, Hindrance, Outlook, Prospects};
use lifesign_os::text::{list, span};

use super::View;
use crate::report::FailoverReport;

impl Prospects for View<'_> {
    fn standing(&self, group: GroupId, server: NodeId) -> Option<(bool, u16)> {
        let (name, all) = (self.settings.name_of(server), self.around.standings(group));
        all.iter().find(|it| it.node == name).map(|it| (it.ready, it.lost_weight))
    }

    fn is_stale(&self, group: GroupId, server: NodeId) -> bool {
        self.around.is_stale(group, server)
    }

    fn can_fence(&self, server: NodeId) -> bool {
        self.around.can_fence(server)
    }
}

impl View<'_> {
    /// Returns the living members of whom each one is needed for a quorum.
    pub(super) fn needed(&self) -> Vec<String> {
        self.member_names(outlook::needed(self.engine))
    }

    fn member_names(&self, members: NodeSet) -> Vec<String> {
        members.iter().map(|member| self.settings.name_of(member)).collect()
    }

    /// Returns who would take a group if its holder failed, or why nobody would.
    pub(super) fn failover(&self, id: GroupId, now: Instant) -> Option<FailoverReport> {
        self.failover_by(id, outlook::outlook(self.engine, id, self)?, now)
    }

    /// Returns an outlook in words.
    pub fn failover_by(
        &self,
        id: GroupId,
        outlook: Outlook,
        now: Instant,
    ) -> Option<FailoverReport> {
        let requires_ready = self.settings.groups.get(id.index())?.require_ready;
        let why = match outlook {
            Outlook::Successor(_, Some(Doubt::Unready)) if requires_ready => {
                "no other node is ready".to_owned()
            }
            Outlook::Successor(server, doubt) => {
                let name = self.settings.name_of(server);
                let obstacle = doubt.map(|doubt| match doubt {
                    Doubt::Unready => format!("{name} is not ready"),
                    Doubt::Unfenced => "only the operator can fence the holder".to_owned(),
                    _ => format!("{name} cannot serve or stop a group"),
                });
                return Some(FailoverReport { successor: Some(name), obstacle });
            }
            Outlook::NoQuorum(voters) => {
                let left = self.member_names(voters);
                let left: Vec<&str> = left.iter().map(String::as_str).collect();
                format!("too few votes for a quorum (members left: {})", list(&left))
            }
            Outlook::Nobody(hindered) if hindered.is_empty() => {
                "the configuration allows the group on no other node".to_owned()
            }
            Outlook::Nobody(hindered) => {
                if let Some(late) = hindered.iter().find_map(|it| self.after_pause(*it, now)) {
                    return Some(late);
                }
                let all = hindered.iter().map(|(server, it)| self.hindrance(id, *server, *it, now));
                all.collect::<Vec<String>>().join(", ")
            }
            _ => return None,
        };
        Some(FailoverReport { successor: None, obstacle: Some(why) })
    }

    /// Returns the failover to a node that only has to wait.
    fn after_pause(&self, (node, it): (NodeId, Hindrance), now: Instant) -> Option<FailoverReport> {
        let Hindrance::Own(Obstacle::Waiting(until)) = it else { return None };
        let left = span(until.since(now).as_millis());
        let why = format!("it has just given up the group, and waits for another {left}");
        Some(FailoverReport { successor: Some(self.settings.name_of(node)), obstacle: Some(why) })
    }

    fn hindrance(&self, id: GroupId, server: NodeId, it: Hindrance, now: Instant) -> String {
        let name = self.settings.name_of(server);
        let (group, holder) =
            (self.settings.groups.get(id.index()), outlook::holder(self.engine, id));
        match it {
            Hindrance::Stale if group.is_some_and(|it| it.is_remote(server, holder)) => {
                format!("the replica on {name} is remote")
            }
            Hindrance::Stale => format!("the replica on {name} is stale"),
            Hindrance::NoFloor => {
                format!("{name} would need the vote of a member that does not track stale replicas")
            }
            Hindrance::Booting => format!("{name} has just started"),
            Hindrance::Own(obstacle) => format!("{name}: {}", self.explained(id, &obstacle).what),
            Hindrance::Apart(first) => {
                format!("{} runs on {name} and has precedence", self.group_name(first))
            }
            _ => format!("{name} is {}", self.peer_report(server, now).state.word()),
        }
    }
}
