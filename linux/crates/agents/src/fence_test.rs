//! Tries fence agents and shared disks without fencing anybody.

use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;

use lifesign_core::fence::{AgentAnswer, FenceAction};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::model::fence::KindExt;
use lifesign_host::config::{Config, Group, host_name};
use lifesign_host::process::agent::fence::{Fence, Kind, fences_of, has_line, judge};
use lifesign_host::process::agent::metadata::Metadata;
use lifesign_host::process::executor;
use lifesign_host::process::executor::message::{Outcome, last_words};
use lifesign_os::clock;
use lifesign_os::text::span;

use crate::reservation::{self, Owner};

/// What came of trying one means against a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// Whether it would probably work.
    pub is_good: bool,
    /// What was asked and answered, in a line.
    pub text: String,
}

/// Tries everything that `settings` name against `node`, on this machine. Nothing is switched.
#[must_use]
pub fn all(settings: &Config, node: NodeId) -> Vec<Attempt> {
    let name = settings.name_of(node);
    let named = fences_of(settings, node).iter();
    let mut attempts: Vec<Attempt> = named.map(|fence| attempt(fence, &name)).collect();
    let is_placed = fences_of(settings, node).iter().any(|fence| fence.kind == Kind::Dongle);
    if has_line(settings, node) && !is_placed {
        attempts.insert(0, of_dongle());
    }
    for group in settings.groups.iter().filter(|group| group.prefer.contains(&node)) {
        attempts.extend(group.disks().map(|disk| of_disk(settings, group, disk)));
    }
    attempts
}

/// A disk may hang, so it is tried by a thread that nobody waits for in the end.
fn of_disk(settings: &Config, group: &Group, disk: &str) -> Attempt {
    let (path, owner) = (PathBuf::from(disk), Owner::new(&settings.cluster, &group.name));
    let nodes: Vec<String> = group.prefer.iter().map(|node| settings.name_of(*node)).collect();
    let me = settings.node_of_host(&host_name()).map(|me| settings.name_of(me));
    let (sender, answer) = mpsc::channel();
    thread::spawn(move || sender.send(reservation::prove((&path, owner), me.as_deref(), &nodes)));
    let (is_good, said) = match answer.recv_timeout(DISK_PATIENCE) {
        Ok(Ok(proof)) => (true, proof.to_string()),
        Ok(Err(error)) => (false, format!("BAD: {error}")),
        Err(_) => (false, format!("BAD: no answer within {DISK_PATIENCE:?}; see `dmesg`")),
    };
    Attempt { is_good, text: format!("group {}, disk {disk}: {said}", group.name) }
}

fn of_dongle() -> Attempt {
    let text =
        "dongle: see `lifesign dongle info`, which lists the nodes that it can reset".to_owned();
    Attempt { is_good: true, text }
}

fn attempt(fence: &Fence, node: &str) -> Attempt {
    let mut fence = fence.clone();
    fence.program = fence.kind.program();
    let program = fence.program.display().to_string();
    let began = clock::now();
    let said = match &fence.kind {
        Kind::Dongle => return of_dongle(),
        Kind::Rhcs(_) => Metadata::ask_fence(&fence.kind, &program)
            .and_then(|metadata| agent(&fence, node, &metadata.actions)),
        Kind::External(_) => plug_in(&fence, node),
    };
    let took = span(clock::now().since(began).as_millis());
    let (is_good, said) = match said {
        Ok(said) => (true, said),
        Err(why) => (false, format!("BAD: {why}")),
    };
    Attempt { is_good, text: format!("level {}, {}: {said}, in {took}", fence.level, fence.kind) }
}

/// Asks an agent of Red Hat's cluster whether its device answers, and for the node's power.
fn agent(fence: &Fence, node: &str, actions: &[String]) -> Result<String, String> {
    let can = |word: &str| actions.iter().any(|action| action == word);
    let mut said = "it can be run".to_owned();
    // That of a storage fence only looks for what an unfencing has left on this machine.
    if can("monitor") && !fence.kind.is_storage() {
        good(fence, "monitor", node)?;
        "its device answers".clone_into(&mut said);
    }
    if !can("status") {
        return Ok(said);
    }
    let (outcome, output) = run(fence, "status", node);
    match judge(FenceAction::Status, &outcome).0 {
        AgentAnswer::IsOn if fence.kind.is_storage() => Ok(format!("{node} is registered")),
        AgentAnswer::IsOff if fence.kind.is_storage() => Ok(format!("{node} is not registered")),
        AgentAnswer::IsOn => Ok(format!("{said}, and {node} is on")),
        AgentAnswer::IsOff => Ok(format!("{said}, and {node} is off")),
        AgentAnswer::Done | AgentAnswer::Failed => {
            Err(format!("status: {outcome}{}", last_words(&output)))
        }
    }
}

/// Asks a plug-in of cluster-glue whether its device answers, and whether it knows the node.
fn plug_in(fence: &Fence, node: &str) -> Result<String, String> {
    good(fence, "status", node)?;
    let hosts = good(fence, "gethosts", node)?;
    let hosts: Vec<&str> = hosts.split_whitespace().collect();
    if hosts.iter().any(|host| host.eq_ignore_ascii_case(node)) {
        return Ok(format!("its device answers, and it knows {node}"));
    }
    Err(format!("its device answers, and it does not know {node}, but {}", hosts.join(", ")))
}

fn good(fence: &Fence, word: &str, node: &str) -> Result<String, String> {
    match run(fence, word, node) {
        (Outcome::Exited(0), output) => Ok(output),
        (outcome, output) => Err(format!("{word}: {outcome}{}", last_words(&output))),
    }
}

fn run(fence: &Fence, word: &str, node: &str) -> (Outcome, String) {
    executor::run_here(&fence.call(word, node, fence.limit.min(PATIENCE)))
}

/// The most that an agent is waited for when a person waits too.
const PATIENCE: Duration = Duration::from_millis(60_000);
const DISK_PATIENCE: std::time::Duration = std::time::Duration::from_secs(10);
