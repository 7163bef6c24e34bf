//! The verdict on a cluster, from what all nodes know. Every display has it from here, by way of a
//! server's report, and so has the simulator, which tries whether GOOD is true.

use alloc::vec::Vec;

/// What a verdict rests on. Groups are named by their indices here, and so are members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Facts {
    /// This server, then the other members.
    pub members: Vec<MemberFacts>,
    /// The groups.
    pub groups: Vec<GroupFacts>,
    /// Whether the living members have a quorum.
    pub has_quorum: bool,
    /// Whether a group is in maintenance.
    pub has_maintenance: bool,
    /// Whether this server is on standby.
    pub is_standby: bool,
    /// Whether this server is leaving.
    pub is_leaving: bool,
    /// Whether there is an alert, or any node has a condition that fails or is unknown.
    pub has_alerts: bool,
}

/// One member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberFacts {
    /// Whether it and this server hear each other.
    pub is_alive: bool,
    /// Whether it has just started.
    pub is_booting: bool,
    /// Whether it says that it cannot serve or stop a group, or that a health check fails.
    pub is_impaired: bool,
    /// Whether it has another configuration.
    pub disagrees: bool,
}

/// One group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupFacts {
    /// The member that holds it.
    pub holder: Option<usize>,
    /// Whether this server is starting or stopping it.
    pub is_changing: bool,
    /// Whether this server could not stop it.
    pub is_stuck: bool,
    /// Whether the operator has disabled it.
    pub is_disabled: bool,
    /// The members that may hold it.
    pub nodes: Vec<usize>,
    /// The group that it follows.
    pub with: Option<usize>,
    /// The groups apart from which it runs, and which have precedence.
    pub apart: Vec<usize>,
}

/// The verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verdict {
    /// Every group is served, and nothing is missing.
    Good,
    /// Every group is held, but these things are missing, the worst first.
    Degraded(Vec<Problem>),
    /// This server has just started, and knows no holder of these groups.
    Unknown(Vec<usize>),
    /// Nobody serves these groups.
    Down(Vec<usize>),
}

/// What is missing; the earlier, the worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Problem {
    /// A group is in maintenance.
    Maintenance,
    /// This group is disabled.
    Disabled(usize),
    /// This group could not be stopped here.
    Stuck(usize),
    /// This group is stopped to make room for others.
    Displaced(usize),
    /// This server has no quorum.
    NoQuorum,
    /// This member is not alive.
    Absent(usize),
    /// This other member has just started.
    Waiting(usize),
    /// This member cannot serve or stop a group.
    Impaired(usize),
    /// This member has another configuration.
    Disagrees(usize),
    /// This server is leaving.
    Leaving,
    /// This server has just started.
    Booting,
    /// This server is on standby.
    Standby,
    /// There are alerts.
    Alerts,
    /// This group is being started or stopped here, so it does not serve.
    Changing(usize),
}

impl Verdict {
    pub(crate) fn with_unserved(self, unserved: Vec<usize>) -> Self {
        match self {
            Self::Down(unheld) => Self::Down([unheld, unserved].concat()),
            verdict if unserved.is_empty() => verdict,
            _ => Self::Down(unserved),
        }
    }
}

impl Facts {
    /// Returns the verdict.
    #[must_use]
    pub fn judge(&self) -> Verdict {
        let is_booting = self.members.first().is_some_and(|me| me.is_booting) && !self.is_leaving;
        let groups = || self.groups.iter().enumerate();
        let unheld = groups().filter(|(_, it)| it.holder.is_none() && !it.is_disabled);
        let unheld: Vec<usize> = unheld.filter(|it| !self.makes_way(it.1)).map(|it| it.0).collect();
        if !unheld.is_empty() {
            return if is_booting { Verdict::Unknown(unheld) } else { Verdict::Down(unheld) };
        }
        let own = [
            (self.has_maintenance, Problem::Maintenance),
            (!self.has_quorum, Problem::NoQuorum),
            (self.is_leaving, Problem::Leaving),
            (is_booting, Problem::Booting),
            (self.is_standby, Problem::Standby),
            (self.has_alerts, Problem::Alerts),
        ];
        let of_groups = groups().flat_map(|(at, group)| {
            [
                (group.is_disabled, Problem::Disabled(at)),
                (group.is_stuck, Problem::Stuck(at)),
                (self.makes_way(group), Problem::Displaced(at)),
                (group.is_changing, Problem::Changing(at)),
            ]
        });
        let of_peers = self.members.iter().enumerate().skip(1).flat_map(|(at, peer)| {
            [
                (!peer.is_alive, Problem::Absent(at)),
                (peer.is_booting, Problem::Waiting(at)),
                (peer.is_impaired, Problem::Impaired(at)),
                (peer.disagrees, Problem::Disagrees(at)),
            ]
        });
        let all = own.into_iter().chain(of_groups).chain(of_peers);
        let mut problems: Vec<Problem> = all.filter(|it| it.0).map(|it| it.1).collect();
        problems.sort_unstable();
        if problems.is_empty() { Verdict::Good } else { Verdict::Degraded(problems) }
    }

    /// Returns the verdict if these groups have a holder that does not serve them.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn judge_with(&self, unserved: Vec<usize>) -> Verdict {
        self.judge().with_unserved(unserved)
    }

    /// Returns whether nobody holds a group because groups with precedence run on all living
    /// servers that may hold it, or one that it follows.
    fn makes_way(&self, group: &GroupFacts) -> bool {
        let is_displaced = |group: &GroupFacts| {
            let is_alive = |at: &&usize| self.members.get(**at).is_some_and(|it| it.is_alive);
            let holds =
                |first: &usize, at| self.groups.get(*first).is_some_and(|it| it.holder == at);
            let mut alive = group.nodes.iter().filter(is_alive).peekable();
            alive.peek().is_some()
                && alive.all(|at| group.apart.iter().any(|it| holds(it, Some(*at))))
        };
        let leaders = core::iter::successors(Some(group), |it| self.groups.get(it.with?));
        leaders.take(self.groups.len()).take_while(|it| it.holder.is_none()).any(is_displaced)
    }
}
