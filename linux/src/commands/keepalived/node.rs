//! What keepalived.conf says to one node.

use core::net::IpAddr;

use lifesign_core::time::Duration;

use super::block::Statement;
use super::notify::Program;
use super::services::Route;
use super::source::{Fault, Place};
use crate::settings::value::adapter_said;

/// The part of a file that lifesign has counterparts for.
#[derive(Clone, Debug, Default)]
pub(super) struct Configuration {
    pub(super) router_id: Option<String>,
    pub(super) instances: Vec<Instance>,
    pub(super) scripts: Vec<Script>,
    pub(super) sync_groups: Vec<SyncGroup>,
    /// Who gets mail, with the line.
    pub(super) mails: Vec<(Place, String)>,
    /// Whether all instances send mail.
    pub(super) alerts: bool,
    /// The virtual servers, with their addresses if they have one.
    pub(super) balancers: Vec<(Place, Option<IpAddr>)>,
    /// What is left out and should be known.
    pub(super) remarks: Vec<String>,
}

/// An address, or several, and the node's part in them.
#[derive(Clone, Debug, Default)]
pub(super) struct Instance {
    pub(super) place: Place,
    pub(super) name: String,
    pub(super) adapter: String,
    pub(super) is_master: bool,
    pub(super) priority: u32,
    pub(super) stays: bool,
    pub(super) delay: Option<Duration>,
    /// The node's own address.
    pub(super) source: Option<IpAddr>,
    pub(super) peers: Vec<IpAddr>,
    pub(super) addresses: Vec<Address>,
    pub(super) routes: Vec<Route>,
    pub(super) tracked: Vec<(Place, Tracked)>,
    pub(super) programs: Vec<Program>,
    pub(super) has_mac: bool,
    pub(super) alerts: bool,
}

/// An address that moves.
#[derive(Clone, Debug)]
pub(super) struct Address {
    pub(super) place: Place,
    pub(super) ip: IpAddr,
    pub(super) prefix: Option<u8>,
    pub(super) adapter: Option<String>,
}

/// What decides whether a node is well.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Tracked {
    /// A `vrrp_script` or `vrrp_track_process` of this name.
    Script(String),
    Adapter(String),
}

/// A check.
#[derive(Clone, Debug, Default)]
pub(super) struct Script {
    pub(super) place: Place,
    pub(super) name: String,
    pub(super) command: String,
    /// The programs that have to run, in place of a command.
    pub(super) processes: Vec<String>,
    pub(super) interval: Option<Duration>,
    pub(super) limit: Option<Duration>,
    pub(super) rise: Option<u64>,
    pub(super) fall: Option<u64>,
    pub(super) weight: i64,
}

/// Instances that move together.
#[derive(Clone, Debug, Default)]
pub(super) struct SyncGroup {
    pub(super) name: String,
    pub(super) members: Vec<String>,
    pub(super) programs: Vec<Program>,
}

/// Keywords of an instance without which lifesign does the same.
const NEEDLESS: &[&str] = &[
    "accept",
    "advert_int",
    "authentication",
    "check_unicast_src",
    "debug",
    "garp_lower_prio_delay",
    "garp_lower_prio_repeat",
    "garp_master_delay",
    "garp_master_refresh",
    "garp_master_refresh_repeat",
    "garp_master_repeat",
    "higher_prio_send_advert",
    "native_ipv6",
    "preempt",
    "promote_secondaries",
    "skip_check_adv_addr",
    "strict_mode",
    "version",
    "virtual_router_id",
    "vmac_xmit_base",
    "vrrp_version",
    "dont_track_primary",
    "garp_interval",
    "gna_interval",
    "lower_prio_no_advert",
    "no_accept",
    "kernel_rx_buf_size",
    "unicast_ttl",
    "unicast_fault_no_peer",
];

impl Configuration {
    /// Reads the statements of a file.
    pub(super) fn read(statements: &[Statement], faults: &mut Vec<Fault>) -> Self {
        let mut whole = Self::default();
        for it in statements {
            match it.keyword() {
                "global_defs" => whole.read_global(it),
                "vrrp_instance" => {
                    let instance = whole.read_instance(it, faults);
                    whole.instances.push(instance);
                }
                "vrrp_script" | "vrrp_track_process" | "track_process" => {
                    let script = whole.read_script(it, faults);
                    whole.scripts.push(script);
                }
                "vrrp_sync_group" => whole.read_sync_group(it),
                "virtual_server" => {
                    whole.balancers.push((it.place.clone(), it.value().parse().ok()));
                }
                // Parts of virtual servers.
                "virtual_server_group" | "local_address_group" => {}
                "static_ipaddress" | "static_routes" | "static_rules" => whole.remark(
                    it,
                    "not converted: let the operating system set up what does not move",
                ),
                _ => whole.remark(it, "unknown, and left out as keepalived does"),
            }
        }
        whole
    }

    fn remark(&mut self, it: &Statement, what: &str) {
        let keyword: String = it.keyword().chars().take(60).collect();
        self.remarks.push(format!("{}: {keyword}: {what}", it.place));
    }

    fn remark_on_user(&mut self, it: &Statement) {
        if it.value() != "root" {
            self.remark(it, "scripts run as root here: put `setpriv` before those that should not");
        }
    }

    fn read_global(&mut self, global: &Statement) {
        let bare = |word: &String| word.trim_matches(['[', ']']).to_owned();
        for it in global.inside() {
            match it.keyword() {
                "router_id" => self.router_id = Some(it.value().to_owned()),
                "notification_email" => {
                    let inside = it.inside().iter().flat_map(|line| {
                        line.words.iter().map(|word| (line.place.clone(), bare(word)))
                    });
                    let beside = it.words.iter().skip(1).map(|word| (it.place.clone(), bare(word)));
                    self.mails.extend(beside.chain(inside));
                }
                "script_user" => self.remark_on_user(it),
                "smtp_alert" | "smtp_alert_vrrp" => self.alerts = it.value() != "off",
                "vrrp_notify_fifo"
                | "notify_fifo"
                | "vrrp_notify_fifo_script"
                | "notify_fifo_script" => {
                    self.remark(it, "not converted: `lifesign watch --json` has every event");
                }
                _ => {}
            }
        }
    }

    fn read_sync_group(&mut self, group: &Statement) {
        let mut sync = SyncGroup { name: group.value().to_owned(), ..SyncGroup::default() };
        for it in group.inside() {
            match it.keyword() {
                "group" => {
                    let inside = it.inside().iter().flat_map(|line| &line.words);
                    sync.members.extend(it.words.iter().skip(1).chain(inside).cloned());
                }
                keyword if keyword.starts_with("notify") => {
                    sync.programs.push(Program::read(it, group));
                }
                "smtp_alert" | "global_tracking" | "sync_group_tracking_weight" => {}
                _ => self.remark(it, "left out"),
            }
        }
        if sync.members.is_empty() {
            self.remark(group, "without `group`, so nothing moves together");
        }
        self.sync_groups.push(sync);
    }

    fn read_script(&mut self, script: &Statement, faults: &mut Vec<Fault>) -> Script {
        let mut read = Script {
            place: script.place.clone(),
            name: script.value().to_owned(),
            ..Script::default()
        };
        faults.extend(reversed(script));
        for it in script.inside() {
            let number = |faults: &mut Vec<Fault>| number_of(it, faults);
            match it.keyword() {
                "script" => read.command = it.values(),
                "process" => read.processes.extend(it.words.iter().skip(1).take(1).cloned()),
                "interval" => read.interval = span_of(it, faults),
                "timeout" => read.limit = span_of(it, faults),
                "rise" => read.rise = number(faults),
                "fall" => read.fall = number(faults),
                "weight" => read.weight = it.value().parse().unwrap_or(0),
                "user" => self.remark_on_user(it),
                "init_fail" => {}
                "full_command" | "param_match" => self.remark(it, "left out: only the name counts"),
                _ => self.remark(it, "unknown, and left out as keepalived does"),
            }
        }
        read
    }

    fn read_instance(&mut self, instance: &Statement, faults: &mut Vec<Fault>) -> Instance {
        let mut read = Instance {
            place: instance.place.clone(),
            name: instance.value().to_owned(),
            priority: 100,
            alerts: self.alerts,
            ..Instance::default()
        };
        for it in instance.inside() {
            faults.extend(reversed(it));
            match it.keyword() {
                "interface" => read.adapter = adapter_of(it, it.value(), faults),
                "state" => read.is_master = it.value() == "MASTER",
                "priority" => {
                    let number = number_of(it, faults).unwrap_or(100);
                    read.priority = u32::try_from(number).unwrap_or(u32::MAX);
                }
                "nopreempt" => read.stays = true,
                "preempt_delay" => read.delay = span_of(it, faults),
                "unicast_src_ip" | "mcast_src_ip" => read.source = ip_of(it, it.value(), faults),
                "unicast_peer" => {
                    let lines = it.inside().iter();
                    read.peers.extend(lines.filter_map(|line| ip_of(line, line.keyword(), faults)));
                }
                "virtual_ipaddress" | "virtual_ipaddress_excluded" => {
                    let lines = it.inside().iter();
                    read.addresses.extend(lines.filter_map(|line| address_of(line, faults)));
                }
                "track_script" | "track_process" => {
                    let names = it.inside().iter().map(|line| (line.place.clone(), line.keyword()));
                    let tracked =
                        |(place, name): (Place, &str)| (place, Tracked::Script(name.to_owned()));
                    read.tracked.extend(names.map(tracked));
                }
                "track_interface" => {
                    for line in it.inside() {
                        let name = adapter_of(line, line.keyword(), faults);
                        read.tracked.push((line.place.clone(), Tracked::Adapter(name)));
                    }
                }
                "use_vmac" => read.has_mac = true,
                "smtp_alert" => read.alerts = it.value() != "off",
                keyword if keyword.starts_with("notify") => {
                    read.programs.push(Program::read(it, instance));
                }
                "virtual_routes" | "virtual_rules" => {
                    let is_rule = it.keyword() == "virtual_rules";
                    let lines = it.inside().iter();
                    read.routes.extend(lines.filter_map(|it| Route::read(it, is_rule, faults)));
                }
                "track_file" | "track_bfd" => faults.push(foreign(it)),
                "lvs_sync_daemon_interface" | "lvs_sync_daemon" => {
                    self.remark(it, "left out: lifesign knows no LVS");
                }
                keyword if NEEDLESS.contains(&keyword) => {}
                _ => self.remark(it, "unknown, and left out as keepalived does"),
            }
        }
        read
    }
}

/// Returns what is said of the lines in a block by which a check counts the other way round.
fn reversed(block: &Statement) -> impl Iterator<Item = Fault> {
    let is_it = |line: &&Statement| line.words.iter().skip(2).any(|word| word == "reverse");
    block.inside().iter().filter(is_it).map(|line| {
        let what = "reverse: a server is never better because a check fails".to_owned();
        Fault::new(&line.place, what, "write a script that succeeds where the address should be")
    })
}

/// Returns what is said of a block for which lifesign has nothing.
fn foreign(it: &Statement) -> Fault {
    let remedy = "write a vrrp_script that does, and take this block out of a copy of the file";
    Fault::new(&it.place, format!("{}: no check of lifesign reads this", it.keyword()), remedy)
}

fn number_of(it: &Statement, faults: &mut Vec<Fault>) -> Option<u64> {
    let number = it.value().parse().ok();
    if number.is_none() {
        let what = format!("{} has no number", it.keyword());
        faults.push(Fault::new(&it.place, what, "write one, or remove the line"));
    }
    number
}

/// Returns a time, which keepalived writes in seconds.
fn span_of(it: &Statement, faults: &mut Vec<Fault>) -> Option<Duration> {
    let span = crate::commands::linux_ha::span::span(&[it.value()]).ok();
    if span.is_none() {
        let what = format!("{} has no time in seconds", it.keyword());
        faults.push(Fault::new(&it.place, what, "write one, or remove the line"));
    }
    span
}

fn ip_of(it: &Statement, text: &str, faults: &mut Vec<Fault>) -> Option<IpAddr> {
    let ip = text.split('/').next().and_then(|text| text.parse().ok());
    if ip.is_none() {
        faults.push(no_value(it, text, "an IP address"));
    }
    ip
}

fn no_value(it: &Statement, text: &str, what: &str) -> Fault {
    let shown: String = text.chars().take(60).collect();
    let remedy = if text.contains('$') {
        "write its value in a line `$NAME=value` at the beginning of a copy of the file".to_owned()
    } else {
        format!("write {what}")
    };
    Fault::new(&it.place, format!("{shown:?} is not {what}"), remedy)
}

fn adapter_of(it: &Statement, text: &str, faults: &mut Vec<Fault>) -> String {
    // An alias such as eth0:1 is the adapter before the colon.
    let name = text.split(':').next().unwrap_or_default();
    if adapter_said(name).is_err() || name.contains('$') {
        faults.push(no_value(it, text, "the name of an adapter"));
    }
    name.to_owned()
}

/// Returns the address in a line such as `10.0.0.1/24 dev eth0 label eth0:1`.
fn address_of(line: &Statement, faults: &mut Vec<Fault>) -> Option<Address> {
    let text = line.keyword();
    let ip = ip_of(line, text, faults)?;
    let prefix = text.split_once('/').map(|(_, prefix)| prefix.parse::<u8>().ok());
    let most = if ip.is_ipv4() { 32 } else { 128 };
    if prefix.is_some_and(|prefix| prefix.is_none_or(|prefix| prefix > most)) {
        faults.push(no_value(line, text, "an address with its prefix, such as 10.0.0.1/24"));
        return None;
    }
    let at = line.words.iter().position(|word| word == "dev");
    let adapter = at.and_then(|at| line.words.get(at + 1));
    let adapter = adapter.map(|name| adapter_of(line, name, faults));
    Some(Address { place: line.place.clone(), ip, prefix: prefix.flatten(), adapter })
}
