//! The protocol of the control socket, by which commands ask a running daemon.
//!
//! A Unix stream socket with mode 0600. The client writes one line of JSON, a [`Request`] of at
//! most [`LONGEST_REQUEST`] bytes. The server answers with one line, a [`Response`] of at most
//! [`LONGEST_RESPONSE`] bytes. The next request may follow on the same connection. Only `watch` has
//! many answers, until the client disconnects: a snapshot, then every event with its number, and
//! after a gap another snapshot.
//!
//! ```text
//! > {"version":1,"command":"takeover","group":"www"}
//! < {"version":1,"answer":"accepted","wait_ms":1000}
//!
//! > {"version":1,"command":"watch"}
//! < {"version":1,"answer":"snapshot","start":"9f0c2b51d4e86a37","sequence":41,"report":{...}}
//! < {"version":1,"answer":"event","event":"group","group":"www",...,"sequence":42,...}
//! ```
//!
//! `{"version":1,"dongle":"LINK"}` asks for the dongle on a serial link. Once it is accepted, the
//! connection is like a line to that dongle: it takes requests, and carries replies and frames.
//!
//! `{"version":1,"order":"cancel_apply"}` and
//! `{"version":1,"order":{"recover":{"gone":["beta"],"dry_run":false}}}` are accepted or refused.
//! So are the orders `{"promote_stale":{"group":"db"}}` and `{"discard_data":{"group":"db"}}`.
//! So are `{"restart":{"group":"db","service":null}}` and `"reload"`, and `checkpoint` and
//! `reinit` with a `group`.
//! `{"rehearse":{"begin":true}}` is answered with a report.
//!
//! The [`server`](super::server) is made for an event loop that never waits. The
//! [`client`](super::client) waits, with a limit. All clients that watch share one `feed` of the
//! last events, and each has its own position in it.

use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::report::Status;
use crate::report::witness::WitnessReport;

/// The version of requests and responses.
pub const VERSION: u32 = 1;
/// The longest request, with its line end, in bytes.
pub const LONGEST_REQUEST: usize = 4096;
/// The longest response, with its line end, in bytes. It has room for the status of the largest
/// cluster while everything fails.
pub const LONGEST_RESPONSE: usize = 32 << 20;

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    pub(super) version: u32,
    /// What to do.
    pub command: Command,
    /// The group; all groups if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// For `watch`: the number of the last event that the client knows. The answer continues after
    /// it, or begins with a snapshot if those events are no longer stored. For `status`: the
    /// revision of the history that the client has; without one, no history is sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// For `watch`: the start of the daemon to which that number belongs, from a snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// For `confirm`, the node that is off; for `move`, the node that takes the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// For `confirm`: the start of that node, from a report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<String>,
    /// For `maintain`: how long maintenance lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub for_ms: Option<u64>,
    /// For `apply` and `judge`: the file of settings, as an absolute path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

impl Request {
    /// Returns the request to do `command` for `group`, or for all groups.
    #[must_use]
    pub const fn new(command: Command, group: Option<String>) -> Self {
        Self {
            version: VERSION,
            command,
            group,
            since: None,
            start: None,
            node: None,
            boot: None,
            for_ms: None,
            file: None,
        }
    }

    /// Returns the request to watch, after the event `since` of the daemon's start `start` if they
    /// are given.
    #[must_use]
    pub fn watch(since: Option<u64>, start: Option<String>) -> Self {
        Self { since, start, ..Self::new(Command::Watch, None) }
    }

    /// Returns the operator's confirmation that `node`, in its start `boot`, is off.
    #[must_use]
    pub fn confirm(node: &str, boot: &str) -> Self {
        let (node, boot) = (Some(node.to_owned()), Some(boot.to_owned()));
        Self { node, boot, ..Self::new(Command::Confirm, None) }
    }

    /// Returns the request with the target of a move.
    #[must_use]
    pub fn to(self, node: String) -> Self {
        Self { node: Some(node), ..self }
    }

    /// Returns the request with a file.
    #[must_use]
    pub fn with_file(self, file: String) -> Self {
        Self { file: Some(file), ..self }
    }

    /// Returns the request with a duration.
    #[must_use]
    pub fn lasting(self, span: Duration) -> Self {
        Self { for_ms: Some(span.as_millis()), ..self }
    }
}

/// The request to make the connection a line to the dongle on a link.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TunnelRequest {
    pub(super) version: u32,
    pub(super) dongle: String,
}

/// A request for which [`Command`], being released, has no variant.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OrderRequest {
    pub(super) version: u32,
    pub(super) order: Order,
}

/// What such a request asks for.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Order {
    /// Call off the file that is being applied.
    CancelApply,
    /// Declare members gone for good, or only say whether that would be refused.
    Recover { gone: Vec<String>, dry_run: bool },
    /// Take a group although its replica here is stale.
    PromoteStale { group: String },
    /// Let the replica of a group follow, although it has writes that the holder lacks.
    DiscardData { group: String },
    /// Have the replicas of a group show that they are connected, if their lag is unknown.
    ProveReplicas { group: String },
    /// Have the primary of a group write its buffers, before it is moved or disabled.
    Checkpoint { group: String },
    /// Replace the replica of a group by a new copy.
    Reinit { group: String },
    /// Restart a service of a group in place with those after it, or all its services.
    Restart { group: String, service: Option<String> },
    /// Read the configuration and the keys again.
    Reload,
    /// Return a report with all conditions of all nodes; if it is to `begin`, have them test anew.
    Rehearse { begin: bool },
    /// Fence a node once this one holds a group, unless that was done within the time waited. It
    /// is accepted with the time after which to ask again, and with none when it is done.
    Fence { node: String, holding: String, waited_ms: u64 },
}

/// What a daemon can be asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Command {
    /// Return a report.
    Status,
    /// Return a report, for the explanation of a group.
    Why,
    /// Hand a group, or all groups, to other nodes.
    Standby,
    /// Take a group, or all groups; ends standby.
    Takeover,
    /// Accept the operator's confirmation that a node is off.
    Confirm,
    /// Return a report, and then every event.
    Watch,
    /// Start maintenance of a group, or of all groups, on all nodes.
    Maintain,
    /// End maintenance.
    Resume,
    /// Stop a group on all nodes, and keep it stopped.
    Disable,
    /// Allow a disabled group to start again.
    Enable,
    /// Move a group to a node.
    Move,
    /// Bring a file of settings to all servers, and into force.
    Apply,
    /// Have all servers judge a file of settings.
    Judge,
    /// Return the settings in force as text.
    Settings,
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "lowercase")]
pub enum Response {
    /// To `status` and `why`.
    Report {
        /// The report.
        #[serde(flatten, with = "with_overview")]
        report: Box<Status>,
    },
    /// To `status`, from a quorum server.
    Witness {
        /// The report.
        report: Box<WitnessReport>,
    },
    /// To `settings`: what is in force.
    Settings {
        /// How often the servers have changed it while the cluster ran.
        epoch: u32,
        /// The file of this server.
        file: String,
        /// The text.
        text: String,
    },
    /// The command is being carried out; `status` shows the result.
    Accepted {
        /// How long that can take.
        wait_ms: u64,
    },
    /// To `watch`, at first and after a gap: the state after the event `sequence`, or later.
    Snapshot {
        /// Identifies this start of the daemon.
        start: String,
        /// The number of the last event since that start.
        sequence: u64,
        /// The report.
        #[serde(flatten)]
        picture: Picture,
    },
    /// To `watch`: an event.
    Event {
        /// The fields of a [`Notice`](crate::notice::Notice).
        #[serde(flatten)]
        fields: Map<String, Value>,
    },
    /// To `watch`: events were left out; a snapshot follows.
    Gap(Gap),
    /// To `watch`: the last message, because the daemon ends.
    End {
        /// The event as a sentence.
        text: String,
    },
    /// The command was passed to the whole cluster; `status` shows which nodes know it, and the
    /// result.
    Said {
        /// The name of the command in reports.
        word: String,
        /// How long the command can take.
        wait_ms: u64,
    },
    /// The command is refused, and nothing changes.
    Refused {
        /// The reason: a sentence, without a full stop.
        reason: String,
    },
}

impl Response {
    /// Returns a refusal with `reason`.
    #[must_use]
    pub fn refused(reason: impl Into<String>) -> Self {
        Self::Refused { reason: reason.into() }
    }
}

/// The report of a daemon or of a quorum server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Picture {
    /// The daemon of a node.
    Report(Box<Status>),
    /// A quorum server.
    Witness(Box<WitnessReport>),
}

/// Events that a client that watches has not got.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// How many events, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed: Option<u64>,
    /// A sentence with the reason.
    pub text: String,
}

/// A message, preceded by the version.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Versioned<T> {
    pub(super) version: u32,
    #[serde(flatten)]
    pub(super) message: T,
}

/// Returns a response as a line with its end, or `None` if it is too long.
pub(super) fn line(response: &impl Serialize) -> Option<String> {
    let message = Versioned { version: VERSION, message: response };
    let line = serde_json::to_string(&message).ok().filter(|line| line.len() < LONGEST_RESPONSE);
    line.map(|line| line + "\n")
}

/// The format of a status in a response: its overview stands beside it.
mod with_overview {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::report::Status;
    use crate::report::overview::Overview;

    #[derive(Serialize, Deserialize)]
    struct Parts<R, O> {
        report: R,
        /// A daemon of 0.1 has none.
        overview: Option<O>,
    }

    pub(super) fn serialize<S: Serializer>(report: &Status, out: S) -> Result<S::Ok, S::Error> {
        Parts { report, overview: Some(&report.overview) }.serialize(out)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(text: D) -> Result<Box<Status>, D::Error> {
        let Parts { report, overview } = Parts::<Status, Overview>::deserialize(text)?;
        Ok(Box::new(Status { overview: overview.unwrap_or_default(), ..report }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_are_the_documented_ones() {
        let request = Request::new(Command::Takeover, Some("www".to_owned()));
        let line = r#"{"version":1,"command":"takeover","group":"www"}"#;
        assert_eq!(serde_json::to_string(&request).unwrap(), line);
        let request = Request::new(Command::Move, Some("www".to_owned())).to("beta".to_owned());
        let line = r#"{"version":1,"command":"move","group":"www","node":"beta"}"#;
        assert_eq!(serde_json::to_string(&request).unwrap(), line);
        let request = Request::new(Command::Maintain, None).lasting(Duration::from_millis(7));
        let line = r#"{"version":1,"command":"maintain","for_ms":7}"#;
        assert_eq!(serde_json::to_string(&request).unwrap(), line);
        let response =
            Versioned { version: VERSION, message: Response::Accepted { wait_ms: 1000 } };
        let line = r#"{"version":1,"answer":"accepted","wait_ms":1000}"#;
        assert_eq!(serde_json::to_string(&response).unwrap(), line);
    }
}
