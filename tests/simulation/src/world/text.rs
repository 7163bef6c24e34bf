//! The [`File`] of a simulated server as TOML.

use std::fmt::Write;

use lifesign_core::group::{Failback, Guard};

use super::file::{Check, File, GroupFile, ServiceFile, Timing, member_name};
use super::programs::Slot;
use super::setup::{Replication, Setup, StorageFence, Wiring};
use crate::fault::Table;

/// The last byte of the first virtual IP.
pub(super) const FIRST_ADDRESS: u8 = 100;
/// The number of the virtual IP of the first filler.
const FIRST_FILLER: u8 = 8;
const SHORTEST_CHECK_MS: u64 = 100;

/// One table of a file.
#[derive(Debug)]
struct Section {
    table: Table,
    /// The group to which it belongs.
    group: Option<u8>,
    /// The values as TOML.
    values: Vec<(&'static str, String)>,
}

/// All tables of a file, in order. Keys go into the last one.
#[derive(Debug, Default)]
struct Sections(Vec<Section>);

impl Sections {
    fn begin(&mut self, table: Table, group: Option<u8>) -> &mut Self {
        self.0.push(Section { table, group, values: Vec::new() });
        self
    }

    fn put(&mut self, key: &'static str, value: impl ToString) -> &mut Self {
        self.0.last_mut().expect("a table").values.push((key, value.to_string()));
        self
    }

    fn word(&mut self, key: &'static str, word: impl AsRef<str>) -> &mut Self {
        self.put(key, format!("'{}'", word.as_ref()))
    }

    fn span(&mut self, key: &'static str, millis: u64) -> &mut Self {
        self.put(key, format!("'{millis}ms'"))
    }

    /// Puts a list in, unless it is empty.
    fn words(&mut self, key: &'static str, words: impl Iterator<Item = String>) -> &mut Self {
        let words: Vec<String> = words.collect();
        if words.is_empty() { self } else { self.put(key, format!("{words:?}")) }
    }
}

impl Section {
    fn write(&self, text: &mut String) {
        *text += match self.table {
            Table::Top => "",
            Table::Timing => "[timing]\n",
            Table::Watchdog => "[watchdog]\n",
            Table::FirstNode | Table::Node => "[[node]]\n",
            Table::Fence | Table::StorageFence => "[[node.fence]]\n",
            Table::Witness | Table::QuorumDisk => "[[witness]]\n",
            Table::Link | Table::Wire => "[[link]]\n",
            Table::Group => "[[group]]\n",
            Table::Ready => "[[group.ready]]\n",
            Table::Action => "[[group.action]]\n",
            Table::Service => "[[group.service]]\n",
        };
        for (key, value) in &self.values {
            let _ = writeln!(text, "{key} = {value}");
        }
    }
}

fn names(machines: &[u8]) -> impl Iterator<Item = String> {
    machines.iter().copied().map(member_name)
}

impl File {
    pub(super) fn text(&self, setup: &Setup) -> String {
        let mut sections = Sections::default();
        self.write_top(&mut sections, setup);
        self.write_members(&mut sections, setup);
        self.write_links(&mut sections, setup);
        for (number, group) in (0..).zip(&self.groups) {
            if group.is_present() {
                self.write_group(&mut sections, number, group, setup);
            }
            for filler in (0..self.fillers).filter(|_| number == 0) {
                sections.begin(Table::Group, None).word("name", format!("filler{filler}"));
                sections.words("addresses", [virtual_ip(FIRST_FILLER + filler)].into_iter());
            }
        }
        let mut text = format!("# {}\n", self.title);
        for mut section in sections.0 {
            let is_meant = |table, group| (table, group) == (section.table, section.group);
            for varied in self.varied.iter().filter(|it| is_meant(it.key.table(), it.group)) {
                varied.key.vary(&mut section.values);
            }
            section.write(&mut text);
        }
        text
    }

    fn write_top(&self, to: &mut Sections, setup: &Setup) {
        to.begin(Table::Top, None).put("version", 1).word("cluster", self.cluster);
        to.word("key_file", "/key");
        match self.fence_delay_ms {
            _ if self.has_quorum_disk || !self.witnesses.is_empty() => {
                to.put("quorum", "['majority', 'witness']")
            }
            Some(delay) => to.put("quorum", "['majority', 'two-nodes']").span("fence_delay", delay),
            None => to.put("quorum", "['majority']"),
        };
        let Timing { heartbeat_ms, dead_ms, promise_ms, settle_ms, dispute_ms, offer_ms } =
            self.timing;
        let error = setup.written_clock_error();
        to.begin(Table::Timing, None)
            .span("heartbeat", heartbeat_ms)
            .span("dead", dead_ms)
            .span("promise", promise_ms)
            .span("settle", settle_ms)
            .span("dispute", dispute_ms)
            .span("offer", offer_ms)
            .word("clock_error", format!("{}.{:04}%", error / 10_000, error % 10_000));
        if self.has_watchdog {
            to.begin(Table::Watchdog, None)
                .word("device", "/dev/watchdog")
                .span("timeout", Setup::WATCHDOG_MS)
                .span("reset_timeout", Setup::RESET_MS);
        }
    }

    fn write_members(&self, to: &mut Sections, setup: &Setup) {
        let limit_ms = (setup.command_limit() + setup.fence_us.unwrap_or(0)) / 1000;
        for (at, server) in self.servers.iter().enumerate() {
            let table = if at == 0 { Table::FirstNode } else { Table::Node };
            to.begin(table, None).word("name", member_name(*server));
            if setup.has_fence_agents && setup.storage_fence != Some(StorageFence::Alone) {
                to.begin(Table::Fence, None).word("agent", "fence_power").span("timeout", limit_ms);
            }
            if setup.storage_fence.is_some() {
                to.begin(Table::StorageFence, None)
                    .word("agent", "fence_scsi")
                    .span("timeout", 5 * limit_ms)
                    .put("parameters", format!("{{ devices = '/dev/shared', key = 'a{server}' }}"));
            }
        }
        for number in (16..).take(self.witnesses.len()) {
            to.begin(Table::Witness, None).word("name", member_name(number));
        }
        if self.has_quorum_disk {
            to.begin(Table::QuorumDisk, None)
                .word("name", member_name(16))
                .word("disk", "/dev/sdq");
        }
    }

    fn write_links(&self, to: &mut Sections, setup: &Setup) {
        let servers = self.servers.iter().map(|server| (*server, self.address_of(*server)));
        let witnesses = (16..).zip(self.witnesses.iter().copied());
        let members: Vec<(u8, u8)> =
            servers.chain(witnesses.filter(|(_, machine)| !setup.is_dongle(*machine))).collect();
        for link in 0..self.networks {
            let entry = |(member, address): &(u8, u8)| {
                format!("{} = '10.0.{link}.{}'", member_name(*member), address + 1)
            };
            let entries: Vec<String> = members.iter().map(entry).collect();
            to.begin(Table::Link, None)
                .word("name", format!("lan{link}"))
                .word("interface", format!("eth{link}"))
                .put("members", format!("{{ {} }}", entries.join(", ")));
        }
        let Some(wiring) = setup.wiring.filter(|_| self.has_wire) else { return };
        // A line may be slower than its file says.
        to.begin(Table::Wire, None)
            .word("name", "wire")
            .word("kind", "serial")
            .put("speed", 4_000_000);
        match wiring {
            Wiring::NullModem => to.word("device", "/dev/ttyS0"),
            Wiring::Ring => to.put("device", "['/dev/ttyS0', '/dev/ttyS1']"),
            Wiring::Dongle => to.word("device", "/dev/ttyACM0").word("witness", member_name(16)),
        };
        // A spare dongle has no reset lines.
        if setup.is_dongle(16) {
            to.words("resets", names(&self.servers));
        }
    }

    fn write_group(&self, to: &mut Sections, number: u8, group: &GroupFile, setup: &Setup) {
        let group_names = |groups: &[u8]| -> Vec<String> {
            let present =
                groups.iter().filter(|other| self.groups[usize::from(**other)].is_present());
            present.map(|other| self.group_name(*other)).collect()
        };
        to.begin(Table::Group, Some(number))
            .word("name", self.group_name(number))
            .words("addresses", group.addresses.iter().copied().map(virtual_ip))
            .word("guard", format!("{:?}", group.guard).to_lowercase())
            .word("conflict_probe", "off")
            .span("failure_window", group.failure_window.as_millis())
            .put("moves", setup.moves.unwrap_or(2 * setup.nodes))
            .words("apart", group_names(&group.apart).into_iter())
            .words("avoid", group_names(&group.avoid).into_iter())
            .words("remote", names(&group.remote));
        if setup.fences_if_stuck && group.guard == Guard::Fence {
            to.put("fence_if_stuck", true);
        }
        match group.with {
            Some(leader) => to.word("with", self.group_name(leader)),
            None => to.words("prefer", names(&group.prefer)),
        };
        if let (Failback::After(span), None) = (group.failback, group.with) {
            to.word("failback", "on").span("hold_off", span.as_millis());
        }
        if let Some(check) = group.check {
            self.write_check(to, number, check, setup);
        }
        if setup.action_us.is_some() {
            to.begin(Table::Action, Some(number)).put("command", "['/action']");
        }
        group.services.iter().for_each(|service| service.write(to, number, setup));
    }

    fn write_check(&self, to: &mut Sections, group: u8, check: Check, setup: &Setup) {
        if check == Check::Process {
            to.put("require_ready", setup.requires_ready);
        }
        to.begin(Table::Ready, Some(group));
        match check {
            Check::Process => to
                .word("process", format!("c{group}"))
                .span("interval", (8 * setup.heartbeat_ms).max(SHORTEST_CHECK_MS))
                .put("rise", 1)
                .put("fall", 1),
            Check::Replica => {
                to.word("replica", self.group_name(0)).span("max_lag", 4 * setup.lag_limit_ms())
            }
        };
        if let Some(weight) = setup.weight {
            to.put("weight", weight);
        }
    }
}

fn virtual_ip(number: u8) -> String {
    format!("10.9.0.{}/24@eth0", FIRST_ADDRESS + number)
}

impl ServiceFile {
    fn write(self, to: &mut Sections, group: u8, setup: &Setup) {
        let Self { program, is_everywhere, replication, start_ms, stop_ms, monitor_ms, .. } = self;
        let letter = if self.is_renamed { 't' } else { 's' };
        to.begin(Table::Service, Some(group))
            .word("name", format!("{letter}{}", program.workload()))
            .put("everywhere", is_everywhere)
            .span("start_timeout", start_ms)
            .span("stop_timeout", stop_ms)
            .span("monitor_interval", monitor_ms);
        let command = |verb: &str| format!("['/programs/{program}', '{verb}']");
        let verbs: &[&'static str] = match replication {
            Some(Replication::Synchronous) => {
                to.word("agent", "lifesign:postgres");
                to.put("parameters", format!("{{ config = '/programs/{program}' }}"));
                &[]
            }
            Some(Replication::Asynchronous) => {
                &["promote", "demote", "follow", "score", "copy", "caught_up"]
            }
            Some(Replication::Scored) => &["promote", "demote", "follow", "score"],
            None if setup.has_agents || matches!(program.slot(), Slot::First | Slot::Second) => {
                to.word("agent", format!("ocf:programs:{program}"));
                &[]
            }
            None => &["start", "stop", "monitor"],
        };
        verbs.iter().for_each(|verb| _ = to.put(verb, command(verb)));
        if replication.is_none() {
            to.put("restarts", 1);
            return;
        }
        if !verbs.is_empty() {
            to.put("start", command("launch")).put("stop", command("end"));
            to.put("monitor", command("role")).put("promotable", true);
        }
        to.span("follow_timeout", start_ms).span("lag_limit", setup.lag_limit_ms());
    }
}
