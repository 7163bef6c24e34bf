//! The part of a report on which the verdict rests: the conditions of all living nodes.

use std::collections::BTreeSet;

use lifesign_node::advice::Remedy;
pub use lifesign_node::rehearsal::condition::{Kind, State};
use serde::{Deserialize, Serialize};

/// The most conditions in a report, so that it fits the control socket. The worst come first.
pub const MOST_REPORTED: usize = 1000;

/// What all nodes have found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EvidenceReport {
    /// The worst first. Those that hold are listed only for `lifesign rehearse`.
    pub conditions: Vec<ConditionReport>,
    /// The kinds whose conditions all hold on the reporting node.
    pub passed: BTreeSet<Kind>,
    /// One for each group.
    pub groups: Vec<GroupEvidence>,
    /// The nodes that have tests of the last requested rehearsal left.
    pub rehearsing: Vec<String>,
    /// The nodes that are in standby mode for all groups.
    pub standby: Vec<String>,
    /// What an operator should do, in that order.
    pub advice: Vec<AdviceReport>,
}

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdviceReport {
    pub remedy: Remedy,
    /// Whom it is about, if not the reporting node.
    pub members: Vec<String>,
    /// A sentence, without a full stop.
    pub text: String,
}

/// One condition on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConditionReport {
    pub node: String,
    pub kind: Kind,
    pub group: Option<String>,
    /// The other member that it is about.
    pub member: Option<String>,
    /// What else it is about, such as a service; may be empty.
    pub subject: String,
    pub state: State,
    /// Why it does not hold: a sentence that names the node, without a full stop.
    pub reason: String,
}

/// What the evidence says of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupEvidence {
    pub name: String,
    /// Whether it has a holder that does not serve it.
    pub unserved: bool,
    /// Whether it has a holder that has not said that all its services have started.
    pub changing: bool,
    /// Whether its holder cannot stop it.
    pub stuck: bool,
    /// Whether a checkpoint runs that this node has ordered.
    pub checkpointing: bool,
    /// The members besides its holder whose failure would stop it.
    pub needs: Vec<String>,
    /// The nodes that are in standby mode for this group alone.
    pub standby: Vec<String>,
    /// Why the configuration does not let it survive every single failure.
    pub no_failover: Option<String>,
}

impl EvidenceReport {
    /// Returns the conditions that rule out GOOD.
    pub fn findings(&self) -> impl Iterator<Item = &ConditionReport> + Clone {
        self.conditions.iter().filter(|it| it.state.is_finding())
    }

    /// Returns the nodes that are in standby mode for a group, or for all.
    pub fn standbys(&self, group: &str) -> Vec<&str> {
        let single = self.groups.iter().filter(|it| it.name == group).flat_map(|it| &it.standby);
        let single = single.filter(|node| !self.standby.contains(node));
        self.standby.iter().chain(single).map(String::as_str).collect()
    }

    pub fn is_stuck(&self, group: &str) -> bool {
        self.groups.iter().any(|it| it.name == group && it.stuck)
    }

    pub fn is_unserved(&self, group: &str) -> bool {
        self.groups.iter().any(|it| it.name == group && it.unserved)
    }
}

impl ConditionReport {
    /// Returns its state for people.
    pub const fn word(&self) -> &'static str {
        match self.state {
            State::Fails => "fails",
            State::Unknown => "unknown",
            State::Unverified => "not verified",
            State::Holds => "holds",
        }
    }
}

/// Returns the name of a kind, as JSON has it.
pub fn kind_name(kind: Kind) -> String {
    format!("{kind:?}").to_lowercase()
}
