//! The configuration file of a simulated server: what it says, and its text.

use std::fmt::Write;
use std::sync::Arc;

use lifesign_core::group::{Failback, Guard};
use lifesign_host::agreement::Loaded;
use lifesign_host::config::Config;

use super::World;
use super::programs::{ProgramId, Slot};
use super::setup::{Setup, Wiring};

/// What can differ between two files of one world. All else follows from its [`Setup`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct File {
    pub(super) cluster: &'static str,
    pub(super) promise_ms: u64,
    /// By their numbers in the world, which no change alters.
    pub(super) groups: Vec<GroupFile>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupFile {
    pub(super) is_renamed: bool,
    /// The number of its virtual IP.
    pub(super) address: u8,
    pub(super) addresses_last: bool,
    pub(super) guard: Guard,
    pub(super) fences_if_stuck: bool,
    /// The node that it prefers. The others follow in a circle.
    pub(super) home: u8,
    pub(super) failback: Failback,
    pub(super) services: Vec<ServiceFile>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ServiceFile {
    pub(super) program: ProgramId,
    pub(super) is_renamed: bool,
    pub(super) is_everywhere: bool,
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

impl ServiceFile {
    pub(super) fn new(setup: &Setup, group: u8, slot: Slot) -> Self {
        let limit_ms = setup.command_limit() / 1000;
        let is_everywhere = matches!(slot, Slot::First | Slot::Second);
        Self {
            program: ProgramId::new(group, slot),
            is_renamed: false,
            is_everywhere,
            start_ms: limit_ms,
            stop_ms: if setup.guard == Guard::Stop && !is_everywhere {
                setup.stop_ms
            } else {
                limit_ms
            },
            monitor_ms: setup.heartbeat_ms * 8,
        }
    }

    fn write(self, text: &mut String, setup: &Setup) {
        let Self { program, is_renamed, is_everywhere, start_ms, stop_ms, monitor_ms } = self;
        let letter = if is_renamed { 't' } else { 's' };
        let _ = writeln!(
            text,
            "[[group.service]]\nname = '{letter}{}'\neverywhere = {is_everywhere}\n\
             start_timeout = '{start_ms}ms'\nstop_timeout = '{stop_ms}ms'\n\
             monitor_interval = '{monitor_ms}ms'",
            program.workload(),
        );
        let command =
            |(key, verb): &(&str, &str)| format!("{key} = ['/programs/{program}', '{verb}']\n");
        if setup.has_replicas && program.slot() == Slot::Main {
            let verbs = [("start", "launch"), ("stop", "end"), ("monitor", "role")];
            let more = ["promote", "demote", "follow", "score"].map(|verb| (verb, verb));
            text.extend(verbs.iter().chain(&more).map(command));
            *text += "promotable = true\n";
        } else if setup.has_agents || matches!(program.slot(), Slot::First | Slot::Second) {
            let _ = writeln!(text, "agent = 'ocf:programs:{program}'\nrestarts = 1");
        } else {
            text.extend(["start", "stop", "monitor"].map(|verb| (verb, verb)).iter().map(command));
            *text += "restarts = 1\n";
        }
    }
}

impl GroupFile {
    /// Returns the services that run on its holder alone.
    pub(super) fn own_services(&self) -> impl Iterator<Item = &ServiceFile> {
        self.services.iter().filter(|service| !service.is_everywhere)
    }
}

impl File {
    /// Returns the file with which the server `number` is installed.
    pub(super) fn new(setup: &Setup, number: u8) -> Self {
        let is_bare = setup.is_bare || setup.without_services.contains(&number);
        let group = |group: u8| {
            let everywhere =
                [Slot::First, Slot::Second].into_iter().filter(|_| setup.has_everywhere);
            let slots = everywhere.chain((!is_bare).then_some(Slot::Main));
            GroupFile {
                is_renamed: false,
                address: group,
                addresses_last: false,
                guard: setup.guard,
                fences_if_stuck: setup.fences_if_stuck,
                home: group % setup.nodes,
                failback: setup.failback,
                services: slots.map(|slot| ServiceFile::new(setup, group, slot)).collect(),
            }
        };
        let groups = (0..setup.groups).map(group).collect();
        Self { cluster: "simulated", promise_ms: setup.promise_ms, groups }
    }

    pub(super) fn group_name(&self, group: u8) -> String {
        let letter = if self.groups[usize::from(group)].is_renamed { 'h' } else { 'g' };
        format!("{letter}{group}")
    }

    /// Returns whether a program must not run on two nodes.
    pub(super) fn guards(&self, program: ProgramId) -> bool {
        let guarded = self.groups.iter().filter(|group| group.guard != Guard::Address);
        let mut services = guarded.flat_map(GroupFile::own_services);
        services.any(|service| service.program.workload() == program.workload())
    }

    /// Returns it as the daemon reads it, or what the daemon says is wrong with it.
    pub(super) fn load(self, setup: &Setup) -> Result<Text, String> {
        let mut text = self.top(setup) + &members(setup) + &links(setup);
        (0..setup.groups).for_each(|group| self.write_group(&mut text, group, setup));
        let settings = Config::parse("lifesign.toml", &text).map_err(|why| why.to_string())?;
        Ok(Text { file: self, loaded: Loaded::new(settings, text) })
    }

    fn top(&self, setup: &Setup) -> String {
        let tie = match setup.fence_delay_ms {
            _ if setup.witnesses > 0 => ", 'witness']".to_owned(),
            Some(delay) => format!(", 'two-nodes']\nfence_delay = '{delay}ms'"),
            None => "]".to_owned(),
        };
        let (heartbeat, error) = (setup.heartbeat_ms, setup.written_clock_error());
        let mut text = format!(
            "version = 1\ncluster = '{}'\nkey_file = '/key'\nquorum = ['majority'{tie}\n\
             [timing]\nheartbeat = '{heartbeat}ms'\ndead = '{}ms'\npromise = '{}ms'\n\
             settle = '{}ms'\ndispute = '{}ms'\noffer = '{}ms'\nclock_error = '{}.{:04}%'\n",
            self.cluster,
            setup.dead_ms,
            self.promise_ms,
            40 * heartbeat,
            15 * heartbeat,
            200 * heartbeat,
            error / 10_000,
            error % 10_000,
        );
        if setup.has_watchdog() {
            let (timeout, reset) = (Setup::WATCHDOG_MS, Setup::RESET_MS);
            let _ = writeln!(
                text,
                "[watchdog]\ndevice = '/dev/watchdog'\ntimeout = '{timeout}ms'\n\
                 reset_timeout = '{reset}ms'"
            );
        }
        text
    }

    fn write_group(&self, text: &mut String, number: u8, setup: &Setup) {
        let group = &self.groups[usize::from(number)];
        let _ = writeln!(
            text,
            "[[group]]\nname = '{}'\naddresses = ['10.9.0.{}/24@eth0']\naddresses_last = {}\n\
             guard = '{}'\nconflict_probe = 'off'\nfailure_window = '{}ms'",
            self.group_name(number),
            FIRST_ADDRESS + group.address,
            group.addresses_last,
            format!("{:?}", group.guard).to_lowercase(),
            setup.failure_window().as_millis(),
        );
        // It may leave each node twice within its window.
        let _ = writeln!(text, "moves = {}", 2 * setup.nodes);
        if group.fences_if_stuck && group.guard == Guard::Fence {
            *text += "fence_if_stuck = true\n";
        }
        let others = setup.apart.iter().filter(|(one, _)| *one == number);
        let apart: Vec<String> = others.map(|(_, other)| self.group_name(*other)).collect();
        if !apart.is_empty() {
            let _ = writeln!(text, "apart = {apart:?}");
        }
        match setup.leader_of(number) {
            Some(leader) => _ = writeln!(text, "with = '{}'", self.group_name(leader)),
            None => write_placement(text, number, group, setup),
        }
        if setup.action_us.is_some() {
            *text += "[[group.action]]\ncommand = ['/action']\n";
        }
        group.services.iter().for_each(|service| service.write(text, setup));
    }
}

/// The last byte of the first virtual IP.
pub(super) const FIRST_ADDRESS: u8 = 100;

/// Writes where a group runs that follows no other.
fn write_placement(text: &mut String, number: u8, group: &GroupFile, setup: &Setup) {
    let nodes = (0..setup.nodes).map(|at| member_name((group.home + at) % setup.nodes));
    let prefer: Vec<String> = nodes.collect();
    let _ = writeln!(text, "prefer = {prefer:?}");
    if let Failback::After(span) = group.failback {
        let _ = writeln!(text, "failback = 'on'\nhold_off = '{}ms'", span.as_millis());
    }
    let _ = writeln!(
        text,
        "require_ready = {}\n[[group.ready]]\nprocess = 'c{number}'\ninterval = '{}ms'\n\
         rise = 1\nfall = 1",
        setup.requires_ready,
        (8 * setup.heartbeat_ms).max(SHORTEST_CHECK_MS),
    );
    text.extend(setup.weight.map(|weight| format!("weight = {weight}\n")));
}

const SHORTEST_CHECK_MS: u64 = 100;

fn members(setup: &Setup) -> String {
    let mut text = String::new();
    for node in 0..setup.nodes {
        let _ = writeln!(text, "[[node]]\nname = '{}'", member_name(node));
        if setup.has_fence_agents {
            let limit = (setup.command_limit() + setup.fence_us.unwrap_or(0)) / 1000;
            let _ = writeln!(text, "[[node.fence]]\nagent = 'fence_power'\ntimeout = '{limit}ms'");
        }
    }
    for witness in 0..setup.witnesses {
        let _ = writeln!(text, "[[witness]]\nname = '{}'", member_name(16 + witness));
    }
    text
}

fn links(setup: &Setup) -> String {
    let mut text = String::new();
    let members = (0..setup.nodes).chain(16..16 + setup.witnesses);
    for link in 0..setup.links {
        let _ =
            writeln!(text, "[[link]]\nname = 'lan{link}'\ninterface = 'eth{link}'\n[link.members]");
        for member in members.clone().filter(|member| !setup.is_dongle(*member)) {
            let _ = writeln!(text, "{} = '10.0.{link}.{}'", member_name(member), member + 1);
        }
    }
    // A line may be slower than its file says.
    if let Some(wiring) = setup.wiring {
        text += "[[link]]\nname = 'wire'\nkind = 'serial'\nspeed = 4000000\n";
        let nodes: Vec<String> = (0..setup.nodes).map(member_name).collect();
        text += &match wiring {
            Wiring::NullModem => "device = '/dev/ttyS0'\n".to_owned(),
            Wiring::Ring => "device = ['/dev/ttyS0', '/dev/ttyS1']\n".to_owned(),
            Wiring::Dongle => {
                format!("device = '/dev/ttyACM0'\nwitness = 'w0'\nresets = {nodes:?}\n")
            }
        };
    }
    text
}

impl World {
    /// Returns a file as the daemon reads it, unless it is wrong.
    pub(super) fn load(&mut self, file: File, setup: &Setup) -> Result<Arc<Text>, String> {
        if let Some(known) = self.texts.iter().find(|text| text.file == file) {
            return Ok(Arc::clone(known));
        }
        let text = Arc::new(file.load(setup)?);
        self.texts.push(Arc::clone(&text));
        Ok(text)
    }

    /// Returns the file that has this text.
    pub(super) fn text_with(&self, source: &str) -> Arc<Text> {
        let text = self.texts.iter().find(|text| text.loaded.source == source);
        Arc::clone(text.expect("a text that somebody has written"))
    }
}
