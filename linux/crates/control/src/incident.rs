//! Incidents: the problems that one event begins at a receiver, and another ends.

use serde::{Deserialize, Serialize};

use super::notice::{Kind, Notice};

/// What an event does to an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    Begins(Severity),
    Ends,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Critical,
    Error,
    Warning,
}

impl Turn {
    /// Returns that of an event with these fields.
    pub fn of(event: &str, state: &str, hook: &str) -> Option<Self> {
        match (event, state, hook) {
            ("peer", "lost", _) | ("group", "stuck", _) | (_, _, "network_down") => {
                Some(Self::Begins(Severity::Critical))
            }
            ("alert", "raised", _) => Some(Self::Begins(Severity::Error)),
            (_, _, "fail_standby") => Some(Self::Begins(Severity::Warning)),
            ("alert", "over", _)
            | ("peer", "alive", _)
            | ("peer", "left", "")
            | ("group", "idle", _)
            | (_, _, "network_up" | "join_standby") => Some(Self::Ends),
            _ => None,
        }
    }
}

/// What the beginning and the end of an incident have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    pub kind: Kind,
    pub subject: String,
    /// Empty unless it is about one interface of a network.
    pub interface: String,
}

impl Incident {
    pub fn begun_by(notice: &Notice) -> Option<Self> {
        matches!(turn(notice)?, Turn::Begins(_)).then(|| Self {
            kind: notice.kind,
            subject: notice.subject.clone(),
            interface: notice.adapter.clone(),
        })
    }

    pub fn is_ended_by(&self, notice: &Notice) -> bool {
        (self.kind, &self.subject, &self.interface)
            == (notice.kind, &notice.subject, &notice.adapter)
            && turn(notice) == Some(Turn::Ends)
    }

    /// Returns the notice that ends it where no event will.
    pub fn end(&self) -> Notice {
        let Self { kind, subject, interface } = self.clone();
        let (state, hook, text) = match kind {
            Kind::Alert => ("over", "", format!("over: {subject}")),
            Kind::Peer => ("left", "", format!("{subject} is no longer a member")),
            Kind::Group => ("idle", "", format!("{subject} is no longer stuck")),
            Kind::Network if interface.is_empty() => {
                ("up", "network_up", format!("network {subject} is no longer down on this node"))
            }
            Kind::Network => (
                "standby",
                "join_standby",
                format!("network {subject}: {interface} no longer fails"),
            ),
        };
        let state = state.to_owned();
        Notice { kind, subject, state, hook, text, adapter: interface, ..Notice::default() }
    }
}

fn turn(notice: &Notice) -> Option<Turn> {
    Turn::of(notice.kind.word(), &notice.state, notice.hook)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_incident_has_an_end_of_its_own() {
        let all = Kind::ALL.map(|kind| (kind, "")).into_iter().chain([(Kind::Network, "eth1")]);
        let all =
            all.map(|(kind, it)| Incident { kind, subject: "a".into(), interface: it.into() });
        for one in all.clone() {
            assert!(all.clone().all(|other| one.is_ended_by(&other.end()) == (one == other)));
        }
    }
}
