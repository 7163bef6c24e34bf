//! Whether a fence device answers, and knows its node. Nothing is switched.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use lifesign_core::fence::{AgentAnswer, FenceAction};
use lifesign_core::time::Duration;
use lifesign_node::rehearsal::condition::{self, Impact};
use lifesign_node::rehearsal::schedule::Outcome;
use serde::{Deserialize, Serialize};

use super::{Precondition, Probe, Resource, Site};
use crate::config::Node;
use crate::config::model::fence::{Fence, Kind, KindExt};
use crate::process::agent::fence::{disable_timeouts, judge};
use crate::process::agent::metadata::Metadata;
use crate::process::executor::message::{self, last_words};
use crate::process::executor::run_unless;

/// A fence agent with the name of the node that it fences.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Device {
    fence: Fence,
    node: String,
}

/// What a device has said.
#[derive(Clone, Copy, Debug)]
pub enum Answer {
    /// Whether the agent has a `monitor`, and whether the node is on, if it has a `status`.
    Power { is_monitored: bool, is_on: Option<bool> },
    /// Whether the node is registered at the disks.
    Registered(bool),
    /// The node is among the hosts of a plug-in.
    Known,
}

/// Why a device is not known to work.
#[derive(Debug)]
pub enum Error {
    Metadata(String),
    /// An action has ended so, with this output.
    Action(&'static str, message::Outcome, String),
    /// It lacks this node, and has those.
    UnknownNode(String, Vec<String>),
}

impl Resource for Node {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition> {
        let member = site.settings.node(&self.name).filter(|node| *node != site.me);
        // The daemon hears a dongle all the time.
        let agents = self.fence.iter().filter(|it| member.is_some() && it.kind != Kind::Dongle);
        let precondition = |fence: &Fence| {
            let probe = Probe::Fence(Box::new(Device::new(fence, &self.name)));
            let kind = (condition::Kind::Fence, Impact::Verdict);
            let mut it = site.needs(kind, &fence.kind.to_string(), probe);
            it.condition.member = member;
            it
        };
        agents.map(precondition).collect()
    }
}

impl Device {
    pub fn new(fence: &Fence, node: &str) -> Self {
        Self { fence: fence.clone(), node: node.to_owned() }
    }

    /// Each of its two questions has as long as fencing has.
    pub(super) const fn timeout(&self) -> Duration {
        self.fence.limit.times(2)
    }

    pub(super) fn test(&self, is_cancelled: &dyn Fn() -> bool) -> Outcome {
        match self.ask(is_cancelled) {
            Ok(Answer::Power { is_monitored: false, is_on: None }) => {
                Outcome::Unverified("the agent has neither `monitor` nor `status`".to_owned())
            }
            // Fencing would succeed at once, and leave the node running.
            Ok(Answer::Power { is_on: Some(false), .. }) => Outcome::Fails(format!(
                "it says that {} is off; if that runs, switch this power supply on, or correct the \
                 agent's parameters",
                self.node
            )),
            Ok(_) => Outcome::Holds,
            Err(Error::Action(action, message::Outcome::Cancelled, _)) => Outcome::Unverified(
                format!("{action} takes long; `lifesign fence test` waits for it"),
            ),
            Err(error) => Outcome::Fails(error.to_string()),
        }
    }

    /// Asks whether the device answers, and for the node.
    pub fn ask(&self, is_cancelled: &dyn Fn() -> bool) -> Result<Answer, Error> {
        let mut fence = Fence { program: self.fence.kind.program(), ..self.fence.clone() };
        let metadata = match fence.kind {
            Kind::External(_) => Metadata::default(),
            _ if is_cancelled() => {
                return Err(Error::Action("metadata", message::Outcome::Cancelled, String::new()));
            }
            _ => metadata(&fence)?,
        };
        disable_timeouts(&mut fence, &metadata);
        let call = |word| run_unless(&fence.call(word, &self.node, fence.limit), is_cancelled);
        let good = |word| match call(word) {
            (message::Outcome::Exited(0), output) => Ok(output),
            (ended, output) => Err(Error::Action(word, ended, output)),
        };
        if let Kind::External(_) = fence.kind {
            good("status")?;
            let hosts: Vec<_> = good("gethosts")?.split_whitespace().map(str::to_owned).collect();
            let is_known = hosts.iter().any(|host| host.eq_ignore_ascii_case(&self.node));
            return is_known
                .then_some(Answer::Known)
                .ok_or_else(|| Error::UnknownNode(self.node.clone(), hosts));
        }
        let can = |word: &str| metadata.actions.iter().any(|action| action == word);
        // That of a storage fence only looks for what an unfencing has left on this machine.
        let is_monitored = can("monitor") && !fence.kind.is_storage();
        if is_monitored {
            good("monitor")?;
        }
        if !can("status") {
            return Ok(Answer::Power { is_monitored, is_on: None });
        }
        let (ended, output) = call("status");
        match judge(FenceAction::Status, &ended).0 {
            AgentAnswer::Done | AgentAnswer::Failed => Err(Error::Action("status", ended, output)),
            it if fence.kind.is_storage() => Ok(Answer::Registered(it == AgentAnswer::IsOn)),
            it => Ok(Answer::Power { is_monitored, is_on: Some(it == AgentAnswer::IsOn) }),
        }
    }
}

/// Returns the metadata of an agent. It is asked again only if its file has changed: fencing needs
/// no metadata, so a busy host must not fail the test by their timeout.
fn metadata(fence: &Fence) -> Result<Metadata, Error> {
    type Version = (PathBuf, Option<SystemTime>);
    static KNOWN: Mutex<BTreeMap<Version, Metadata>> = Mutex::new(BTreeMap::new());
    let known = || KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let version =
        (fence.program.clone(), fence.program.metadata().and_then(|it| it.modified()).ok());
    let remembered = known().get(&version).cloned();
    if let Some(metadata) = remembered {
        return Ok(metadata);
    }
    let metadata = Metadata::ask_fence(&fence.kind, &fence.program.to_string_lossy());
    let metadata = metadata.map_err(Error::Metadata)?;
    known().insert(version, metadata.clone());
    Ok(metadata)
}

impl Answer {
    pub fn sentence(self, node: &str) -> String {
        match self {
            Self::Power { is_monitored, is_on } => {
                let device = if is_monitored { "its device answers" } else { "it can be run" };
                let power =
                    is_on.map(|it| format!(", and {node} is {}", if it { "on" } else { "off" }));
                format!("{device}{}", power.unwrap_or_default())
            }
            Self::Registered(true) => format!("{node} is registered"),
            Self::Registered(false) => format!("{node} is not registered"),
            Self::Known => format!("its device answers, and it knows {node}"),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Metadata(why) => out.write_str(why),
            Self::Action(word, ended, output) => {
                write!(out, "{word}: {ended}{}", last_words(output))
            }
            Self::UnknownNode(node, hosts) => {
                write!(
                    out,
                    "its device answers, and it does not know {node}, but {}",
                    hosts.join(", ")
                )
            }
        }
    }
}
