//! Tries fence agents and shared disks without fencing anybody.

use std::path::PathBuf;
use std::sync::mpsc;
use std::thread;

use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::{Config, Group, host_name};
use lifesign_host::precondition::fence::Device;
use lifesign_host::process::agent::fence::{Fence, Kind, fences_of, has_line};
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
    if fence.kind == Kind::Dongle {
        return of_dongle();
    }
    let began = clock::now();
    let limit = fence.limit.min(PATIENCE);
    let said = Device::new(&Fence { limit, ..fence.clone() }, node).ask(&|| false);
    let took = span(clock::now().since(began).as_millis());
    let (is_good, said) = match said {
        Ok(answer) => (true, answer.sentence(node)),
        Err(why) => (false, format!("BAD: {why}")),
    };
    Attempt { is_good, text: format!("level {}, {}: {said}, in {took}", fence.level, fence.kind) }
}

/// The most that an agent is waited for when a person waits too.
const PATIENCE: Duration = Duration::from_millis(60_000);
const DISK_PATIENCE: std::time::Duration = std::time::Duration::from_secs(10);
