//! The part of a report about the checks of a group (`[[group.ready]]`).

use serde::{Deserialize, Serialize};

/// Whether the reporting node is ready for a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessReport {
    /// Whether it is; before the first answers it is not.
    pub ready: bool,
    /// The checks, in the order of the settings.
    pub checks: Vec<CheckReport>,
}

/// One check on the reporting node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckReport {
    /// What is looked at, such as `process haproxy`.
    pub name: String,
    /// Whether it is well; unknown before the first answer.
    pub ready: Option<bool>,
    /// What came of the last try.
    pub said: String,
    /// How long that has been so.
    pub since_ms: u64,
}

/// How well one node could serve a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandingReport {
    /// The node.
    pub node: String,
    /// Whether its checks without a weight are well.
    pub ready: bool,
    /// The weights of its checks that have failed, in sum.
    pub lost_weight: u16,
    /// How its replica is, if the group has a promotable service: `unknown`, `starting`, `down`,
    /// `unpromoted`, `promoting`, `promoted` or `demoting`.
    pub replica: Option<String>,
}

impl StandingReport {
    /// Returns the node and how it stands, in a few words.
    #[must_use]
    pub fn words(&self) -> String {
        let state = match (&self.replica, self.ready) {
            (None, true) => "ready".to_owned(),
            (None, false) => "not ready".to_owned(),
            (Some(role), true) => role.clone(),
            (Some(role), false) => format!("{role}, not ready"),
        };
        match self.lost_weight {
            0 => format!("{} {state}", self.node),
            lost => format!("{} {state}, has lost weight {lost}", self.node),
        }
    }
}

impl CheckReport {
    /// Returns the check as a sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        match self.ready {
            None => format!("{}: has not answered yet", self.name),
            Some(true) => format!("{}: passed, {}", self.name, self.said),
            Some(false) => format!("{}: failed, {}", self.name, self.said),
        }
    }
}

impl ReadinessReport {
    /// Returns whether the node is ready, and which checks say so, as a sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        let names = |checks: Vec<&CheckReport>| {
            let names: Vec<&str> = checks.iter().map(|check| check.name.as_str()).collect();
            names.join(", ")
        };
        let failed: Vec<&CheckReport> =
            self.checks.iter().filter(|check| check.ready == Some(false)).collect();
        let said = failed.iter().map(|check| format!("{}: {}", check.name, check.said));
        match (self.ready, said.reduce(|all, next| format!("{all}; {next}"))) {
            (true, None) => format!("yes ({})", names(self.checks.iter().collect())),
            (true, Some(said)) => format!("yes, but {said}"),
            (false, None) => "not known yet".to_owned(),
            (false, Some(said)) => format!("no: {said}"),
        }
    }
}
