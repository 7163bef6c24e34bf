//! What the configuration file of a simulated server says. [`text`](super::text) writes it down.

use std::sync::Arc;

use lifesign_core::group::{Failback, Guard};
use lifesign_core::time::Duration;
use lifesign_host::agreement::Loaded;
use lifesign_host::config::Config;

use super::World;
use super::programs::{ProgramId, Slot};
use super::queue::Happening;
use super::setup::{Replication, Setup};
use crate::fault::Key;

/// What can differ between two files of one world. All else follows from its [`Setup`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct File {
    /// The comment in its first line.
    pub(super) title: &'static str,
    pub(super) cluster: &'static str,
    /// The machines that are nodes, in the order of the file.
    pub(super) servers: Vec<u8>,
    /// Those that are witnesses.
    pub(super) witnesses: Vec<u8>,
    pub(super) has_quorum_disk: bool,
    /// That of a fenced pair.
    pub(super) fence_delay_ms: Option<u64>,
    pub(super) timing: Timing,
    /// How many links it has on the network.
    pub(super) networks: u8,
    pub(super) has_wire: bool,
    pub(super) has_watchdog: bool,
    pub(super) moved: Option<Moved>,
    /// By their numbers in the world, which no change alters.
    pub(super) groups: Vec<GroupFile>,
    /// How many groups, of which nothing is judged, follow the first.
    pub(super) fillers: u8,
    /// The keys that have another value than all this gives them.
    pub(super) varied: Vec<Varied>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timing {
    pub(super) heartbeat_ms: u64,
    pub(super) dead_ms: u64,
    pub(super) promise_ms: u64,
    pub(super) settle_ms: u64,
    pub(super) dispute_ms: u64,
    pub(super) offer_ms: u64,
}

/// A server whose address has another number than its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Moved {
    pub(super) server: u8,
    pub(super) address: u8,
}

/// A key, and the group in which it is meant if it stands in one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Varied {
    pub(super) key: Key,
    pub(super) group: Option<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupFile {
    pub(super) is_renamed: bool,
    /// The numbers of its virtual IPs. Without any, the file does not have the group.
    pub(super) addresses: Vec<u8>,
    pub(super) guard: Guard,
    pub(super) prefer: Vec<u8>,
    pub(super) remote: Vec<u8>,
    pub(super) failback: Failback,
    pub(super) failure_window: Duration,
    pub(super) with: Option<u8>,
    pub(super) apart: Vec<u8>,
    pub(super) avoid: Vec<u8>,
    pub(super) check: Option<Check>,
    pub(super) services: Vec<ServiceFile>,
}

/// What the health check of a group asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Check {
    Process,
    /// That the replica of the first group keeps up.
    Replica,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ServiceFile {
    pub(super) program: ProgramId,
    pub(super) is_renamed: bool,
    pub(super) is_everywhere: bool,
    pub(super) replication: Option<Replication>,
    pub(super) start_ms: u64,
    pub(super) stop_ms: u64,
    pub(super) monitor_ms: u64,
}

/// A file that the daemon's parser has read.
#[derive(Debug)]
pub(super) struct Text {
    pub(super) file: File,
    pub(super) loaded: Loaded,
}

/// Returns the name of a node or a witness in the files.
pub(super) fn member_name(number: u8) -> String {
    if number < 16 { format!("n{number}") } else { format!("w{}", number - 16) }
}

/// Returns the number of the server with this name.
pub(super) fn server_named(name: &str) -> Option<u8> {
    name.strip_prefix('n')?.parse().ok()
}

impl ServiceFile {
    pub(super) fn new(setup: &Setup, group: u8, slot: Slot) -> Self {
        let limit_ms = setup.command_limit() / 1000;
        let is_everywhere = matches!(slot, Slot::First | Slot::Second);
        let program = ProgramId::new(group, slot);
        let without_data =
            (setup.has_replicas && slot == Slot::Main).then_some(Replication::Scored);
        Self {
            program,
            is_renamed: false,
            is_everywhere,
            replication: setup.data.filter(|_| program == ProgramId::DATABASE).or(without_data),
            start_ms: limit_ms,
            stop_ms: if setup.guard == Guard::Stop && !is_everywhere {
                setup.stop_ms
            } else {
                limit_ms
            },
            monitor_ms: setup.heartbeat_ms * 8,
        }
    }
}

impl GroupFile {
    fn new(setup: &Setup, group: u8, is_bare: bool) -> Self {
        let has_everywhere = setup.has_everywhere && setup.leader_of(group).is_none();
        let everywhere = [Slot::First, Slot::Second].into_iter().filter(|_| has_everywhere);
        let slots = everywhere.chain((!is_bare).then_some(Slot::Main));
        let others = setup.apart.iter().filter(|(one, _)| *one == group);
        let (with, has_readers) = (setup.leader_of(group), setup.has_readers && group == 1);
        Self {
            is_renamed: false,
            addresses: vec![group],
            guard: setup.guard,
            prefer: (0..setup.nodes).map(|at| (group + at) % setup.nodes).collect(),
            remote: Vec::from_iter((setup.has_remote && group == 0).then_some(setup.nodes - 1)),
            failback: setup.failback,
            failure_window: setup.failure_window(),
            with,
            apart: others.map(|(_, other)| *other).collect(),
            avoid: Vec::from_iter(has_readers.then_some(0)),
            check: with.is_none().then_some(if has_readers {
                Check::Replica
            } else {
                Check::Process
            }),
            services: slots.map(|slot| ServiceFile::new(setup, group, slot)).collect(),
        }
    }

    /// Returns the services that run on its holder alone.
    pub(super) fn own_services(&self) -> impl Iterator<Item = &ServiceFile> {
        self.services.iter().filter(|service| !service.is_everywhere)
    }

    pub(super) const fn is_present(&self) -> bool {
        !self.addresses.is_empty()
    }
}

impl File {
    /// Returns the file with which the server `number` is installed.
    pub(super) fn new(setup: &Setup, number: u8) -> Self {
        let is_bare = setup.is_bare || setup.without_services.contains(&number);
        Self {
            title: "A simulated cluster",
            cluster: "simulated",
            servers: (0..setup.nodes).collect(),
            witnesses: (16..16 + setup.witnesses).collect(),
            has_quorum_disk: setup.has_quorum_disk,
            fence_delay_ms: setup.fence_delay_ms,
            timing: Timing {
                heartbeat_ms: setup.heartbeat_ms,
                dead_ms: setup.dead_ms,
                promise_ms: setup.promise_ms,
                settle_ms: 40 * setup.heartbeat_ms,
                dispute_ms: 15 * setup.heartbeat_ms,
                offer_ms: 200 * setup.heartbeat_ms,
            },
            networks: setup.links,
            has_wire: setup.wiring.is_some(),
            has_watchdog: setup.has_watchdog(),
            moved: None,
            groups: (0..setup.groups).map(|group| GroupFile::new(setup, group, is_bare)).collect(),
            fillers: 0,
            varied: Vec::new(),
        }
    }

    pub(super) fn group_name(&self, group: u8) -> String {
        let letter = if self.groups[usize::from(group)].is_renamed { 'h' } else { 'g' };
        format!("{letter}{group}")
    }

    /// Returns the number of the address of a machine.
    pub(super) fn address_of(&self, machine: u8) -> u8 {
        self.moved.filter(|moved| moved.server == machine).map_or(machine, |moved| moved.address)
    }

    /// Returns the group that runs a program, or its successor, on its holder alone.
    pub(super) fn group_with(&self, program: ProgramId) -> Option<&GroupFile> {
        let is_it = |service: &ServiceFile| service.program.workload() == program.workload();
        self.groups.iter().find(|group| group.is_present() && group.own_services().any(is_it))
    }

    /// Returns whether a program must not run on two nodes.
    pub(super) fn guards(&self, program: ProgramId) -> bool {
        self.group_with(program).is_some_and(|group| group.guard != Guard::Address)
    }

    /// Returns whether it lets a program run on two nodes.
    pub(super) fn exposes(&self, program: ProgramId) -> bool {
        let mut services =
            self.groups.iter().filter(|it| it.is_present()).flat_map(|it| &it.services);
        services.any(|service| service.program.workload() == program.workload())
            && !self.guards(program)
    }

    /// Returns it as the daemon reads it, or what the daemon says is wrong with it.
    pub(super) fn load(self, setup: &Setup) -> Result<Text, String> {
        let text = self.text(setup);
        let settings = Config::parse("lifesign.toml", &text).map_err(|why| why.to_string())?;
        for node in settings.quorum.nodes().iter().take(1) {
            settings.engine_config(node, Duration::ZERO).map_err(|why| why.to_string())?;
        }
        Ok(Text { file: self, loaded: Loaded::new(settings, text) })
    }
}

impl World {
    /// Returns a file as the daemon reads it, unless it is wrong.
    pub(super) fn load(&mut self, file: File) -> Result<Arc<Text>, String> {
        if let Some(known) = self.texts.iter().find(|text| text.file == file) {
            return Ok(Arc::clone(known));
        }
        let text = Arc::new(file.load(&self.setup)?);
        self.publish(&text);
        Ok(text)
    }

    /// Takes note that a file was written. The spare witnesses that it names are switched on.
    pub(super) fn publish(&mut self, text: &Arc<Text>) {
        for node in text.file.witnesses.clone() {
            if !self.is_in_use(node) {
                self.queue.push(self.now, Happening::Boot { node });
            }
        }
        if !self.texts.iter().any(|known| Arc::ptr_eq(known, text)) {
            self.texts.push(Arc::clone(text));
        }
    }

    /// Returns whether a machine is anything but a spare witness that no file has named.
    pub(super) fn is_in_use(&self, number: u8) -> bool {
        !(16 + self.setup.witnesses..32).contains(&number)
            || self.texts.iter().any(|text| text.file.witnesses.contains(&number))
    }

    /// Returns the file that has this text.
    pub(super) fn text_with(&self, source: &str) -> Arc<Text> {
        let text = self.texts.iter().find(|text| text.loaded.source == source);
        Arc::clone(text.expect("a text that somebody has written"))
    }
}
