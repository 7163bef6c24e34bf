//! Forgets the test of a reset line when the dongle or the machine at its end is another one.
//!
//! The shorter list of tested lines is saved before the new ends, so a crash between the two only
//! has the change noticed again.

use std::collections::BTreeMap;

use lifesign_core::frame::Progress;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_host::state::tested_lines::TestedLines;
use lifesign_host::state::tokens::StateError;
use lifesign_host::state::wiring::{Ends, Identity, Lines, WiringFile};
use lifesign_node::input::Input;
use lifesign_os::log::Level;

use super::Daemon;
use super::disk::write;
use super::jobs::{Job, RETRY};
use super::notes::Said;

/// How often this node says which machine it is.
const TELL: Duration = Duration::from_millis(2000);

#[derive(Debug)]
pub(super) struct Wiring {
    file: WiringFile,
    lines: Lines,
    /// What the disk has, unless that is damaged.
    saved: Option<Lines>,
    /// Why the file could not be read, until that is told.
    error: Option<StateError>,
    /// The nodes whose tests no longer hold, while the disk may still list them.
    pub(super) void: NodeSet,
    writing: Option<Writing>,
    next_write: Instant,
    own: Option<Identity>,
    next_note: Instant,
    /// What the other nodes have said of their machines.
    pub(super) machines: BTreeMap<String, Identity>,
    /// A number can pass to a node of another name.
    names: BTreeMap<NodeId, String>,
}

#[derive(Debug)]
enum Writing {
    /// The tested lines, without these.
    Tests(NodeSet),
    Ends(Lines),
}

impl Wiring {
    pub(super) fn load(settings: &Config, node: &str) -> Self {
        let file = WiringFile::new(&settings.state_dir, node);
        let loaded = file.load();
        Self {
            file,
            lines: loaded.as_ref().cloned().unwrap_or_default(),
            saved: loaded.as_ref().ok().cloned(),
            void: if loaded.is_ok() { NodeSet::EMPTY } else { settings.quorum.nodes() },
            error: loaded.err(),
            writing: None,
            next_write: Instant::ZERO,
            own: Identity::of_this_machine(),
            next_note: Instant::ZERO,
            machines: BTreeMap::new(),
            names: BTreeMap::new(),
        }
    }

    /// Handles that a file is written, or could not be.
    pub(super) fn handle_saved(&mut self, is_saved: bool, now: Instant) {
        match self.writing.take() {
            _ if !is_saved => self.next_write = now + RETRY,
            Some(Writing::Tests(nodes)) => self.void = self.void.difference(nodes),
            Some(Writing::Ends(lines)) => self.saved = Some(lines),
            None => {}
        }
    }
}

impl Daemon {
    /// Compares the ends of the reset lines with those that were noted.
    pub(super) fn review_wiring(&mut self, now: Instant) {
        let (node, wiring) = (&mut self.node, &mut self.disk.wiring);
        let mut reset = NodeSet::EMPTY;
        for (link, settings) in node.settings.links() {
            let resets = settings.serial().map(|serial| serial.resets).unwrap_or_default();
            for target in resets.difference(reset).without(node.id).iter() {
                let name = node.settings.name_of(target);
                let told = node.engine().member().peers.settings(target);
                let seen = Ends {
                    dongle: self.reachability.dongles.identity(link),
                    machine: wiring.machines.get(&name).copied(),
                    has_state: told.map(|(_, told)| !told.progress.has(Progress::NEW)),
                };
                let is_renamed =
                    wiring.names.insert(target, name.clone()).is_some_and(|old| old != name);
                if wiring.lines.entry(name).or_default().update(seen) || is_renamed {
                    wiring.void.insert(target);
                }
            }
            reset = reset.union(resets);
        }
        if let Some(error) = wiring.error.take() {
            node.journal.log(Level::Warning, format_args!("{error}"));
        }
        let tested = node.core.fencing().tested();
        if !tested.intersection(wiring.void).is_empty() {
            let names: Vec<String> = tested
                .intersection(wiring.void)
                .iter()
                .map(|id| node.settings.name_of(id))
                .collect();
            node.decided(format!(
                "forgets the test of the reset line of {}: the dongle or the machine is another one",
                names.join(", ")
            ));
            node.handle(Input::TestedLines(tested.difference(wiring.void)));
        }
        let is_due = reset.contains(node.id) && now.has_reached(wiring.next_note);
        if let Some(own) = wiring.own.filter(|_| is_due) {
            wiring.next_note = now + TELL;
            self.tell_servers(&Said::Machine(own), now);
        }
        self.save_wiring(now);
    }

    fn save_wiring(&mut self, now: Instant) {
        let (node, wiring) = (&self.node, &mut self.disk.wiring);
        if wiring.writing.is_some() || !now.has_reached(wiring.next_write) {
            return;
        }
        let file = if !wiring.void.is_empty() {
            let tested = node.core.fencing().tested().difference(wiring.void);
            let names: Vec<String> = tested.iter().map(|id| node.settings.name_of(id)).collect();
            wiring.writing = Some(Writing::Tests(wiring.void));
            TestedLines::new(&node.settings.state_dir, &node.name()).file(&names)
        } else if wiring.saved.as_ref() != Some(&wiring.lines) {
            wiring.writing = Some(Writing::Ends(wiring.lines.clone()));
            wiring.file.file(&wiring.lines)
        } else {
            return;
        };
        if !write(Job::SaveWiring, file, &mut self.jobs) {
            wiring.handle_saved(false, now);
        }
    }
}
