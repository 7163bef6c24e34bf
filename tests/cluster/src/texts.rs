//! The [files](crate::files) as TOML, and what the hosts, addresses and services of a parsed one
//! are in the simulation.

use std::net::IpAddr;
use std::sync::OnceLock;

use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::agreement::{Known, Loaded};
use lifesign_host::config::{Config, Group};

use super::files::{DEAD, FILES, File, HEARTBEAT, STOP_TIME, Settings, witness_id};
use super::{DONGLE, HOSTS, SERVERS};

pub(crate) const CLUSTER: &str = "simulated";
/// The names of the hosts in the files.
pub(crate) const NAMES: [&str; HOSTS] = ["a", "b", "c", "d", "witness", "witness", "witness"];
/// By how many parts in a million a clock can be wrong.
pub(crate) const CLOCK_ERROR: u32 = 30_000;
/// The shortest dead time that a file with a quorum disk may have, in milliseconds.
const DEAD_WITH_DISK: u64 = 300;
/// The last byte of the address of the first host, and of the first virtual IP.
const FIRST_HOST: usize = 1;
const FIRST_VIRTUAL_IP: usize = 100;
const FIRST_FILLER: usize = 8;

/// Returns all files with this guard, parsed.
pub(crate) fn parsed(guard: Guard) -> &'static [Loaded] {
    static PARSED: [OnceLock<Vec<Loaded>>; 3] = [const { OnceLock::new() }; 3];
    let parse = |file: &File| {
        let text = text(file, guard);
        let config = Config::parse(file.name, &text);
        let mut config = config.unwrap_or_else(|error| panic!("{error}\n{text}"));
        // The simulated quorum disk is faster than any that a file may count on.
        config.timing.dead = Duration::from_millis(file.dead * file.slowness);
        Loaded::new(config, text)
    };
    PARSED[guard as usize].get_or_init(|| FILES.iter().map(parse).collect())
}

/// Returns which file has this text.
pub(crate) fn file_with(text: &str, guard: Guard) -> usize {
    parsed(guard).iter().position(|it| it.source == text).expect("the text of a file")
}

/// Returns a file as its first server has it when the cluster is installed.
pub(crate) fn installed(file: usize, guard: Guard) -> Known {
    let me = (NodeId::at(0).expect("a first node"), NAMES[FILES[file].servers[0]]);
    Known::first(&parsed(guard)[file], me).expect("no names to look up")
}

/// Returns what a configuration is to the oracles.
pub(crate) fn settings_of(known: &Known, guard: Guard) -> Settings {
    let file = file_with(&known.file.source, guard);
    let names = known.numbered.numbers.mark.as_ref().map_or(&[][..], |mark| &mark.gone);
    let gone = Settings::of(file).members().filter(|it| names.iter().any(|n| n == NAMES[*it]));
    Settings { file, gone: gone.fold(0, |all, host| all | 1 << host) }
}

/// Returns the host that is the node with this number.
pub(crate) fn host_of(config: &Config, node: NodeId) -> Option<usize> {
    let name = &config.nodes.get(node.index())?.name;
    NAMES[..SERVERS].iter().position(|it| it == name)
}

/// Returns the host to which a node speaks as its witness.
pub(crate) fn witness_of(config: &Config) -> Option<usize> {
    if config.links().any(|(_, link)| link.serial().is_some()) {
        return Some(DONGLE);
    }
    let address = config.links().find_map(|(_, link)| link.udp()?.address(witness_id()))?;
    Some(last_byte(address) - FIRST_HOST)
}

/// Returns the numbers of the addresses that the link of the node `me` is opened with: its own, and
/// those of its peers.
pub(crate) fn link_of(config: &Config, me: NodeId) -> Option<(usize, Vec<usize>)> {
    let spec = config.links().find_map(|(_, link)| link.udp()?.spec(me))?;
    assert!(!spec.peers.contains(&spec.own), "no daemon starts with {spec:?}");
    let number = |address| last_byte(address) - FIRST_HOST;
    Some((number(spec.own), spec.peers.into_iter().map(number).collect()))
}

/// Returns the addresses of a group, one bit each.
pub(crate) fn addresses_of(group: &Group) -> u8 {
    let bits = group.addresses.iter().map(|it| last_byte(it.ip) - FIRST_VIRTUAL_IP);
    bits.filter(|bit| *bit < FIRST_FILLER).fold(0, |all, bit| all | 1 << bit)
}

/// Returns the bit of each service of a group.
pub(crate) fn services_of(group: &Group) -> impl Iterator<Item = u8> {
    group.services.iter().map(|it| 1 << it.name.parse::<u8>().expect("a number as its name"))
}

fn last_byte(address: IpAddr) -> usize {
    let IpAddr::V4(address) = address else { panic!("{address} is in no file") };
    address.octets()[3].into()
}

fn text(file: &File, guard: Guard) -> String {
    let (heartbeat, settle) = (HEARTBEAT * file.slowness, DEAD * file.slowness);
    let dead = if file.has_disk { DEAD_WITH_DISK } else { settle };
    let wait = file.promise + if guard == Guard::Stop { STOP_TIME + 2 } else { 0 };
    let (name, promise, error) = (file.name, file.promise, CLOCK_ERROR / 10_000);
    let (tie, delay) = if file.is_fenced_pair && guard == Guard::Fence {
        (", 'two-nodes'", "fence_delay = '10ms'\n")
    } else {
        (if file.has_witness() { ", 'witness'" } else { "" }, "")
    };
    let top = format!(
        "# {name}\nversion = 1\ncluster = '{CLUSTER}'\nkey_file = '/key'\n\
         quorum = ['majority'{tie}]\n{delay}\
         [timing]\nheartbeat = '{heartbeat}ms'\ndead = '{dead}ms'\nsettle = '{settle}ms'\n\
         promise = '{promise}ms'\ndispute = '{wait}ms'\noffer = '{wait}ms'\n\
         clock_error = '{error}%'\n"
    );
    top + &members(file, guard) + &groups(file, guard)
}

/// Returns the tables of the nodes, the witness and the links.
fn members(file: &File, guard: Guard) -> String {
    let fence = if guard == Guard::Fence { "[[node.fence]]\nagent = 'fence_reset'\n" } else { "" };
    let node = |host: &usize| format!("[[node]]\nname = '{}'\n{fence}", NAMES[*host]);
    let mut text: String = file.servers.iter().map(node).collect();
    if file.has_witness() {
        text += "[[witness]]\nname = 'witness'\n";
        text += if file.has_disk { "disk = '/dev/quorum'\n" } else { "" };
    }
    text += "[[link]]\nname = 'lan'\ninterface = 'eth0'\n[link.members]\n";
    for host in file.servers.iter().chain(&file.witness).filter(|host| **host != DONGLE) {
        text += &format!("{} = '10.0.0.{}'\n", NAMES[*host], FIRST_HOST + file.address_of(*host));
    }
    if file.witness == Some(DONGLE) {
        text += "[[link]]\nname = 'wire'\nkind = 'serial'\ndevice = '/dev/ttyACM0'\n\
                 speed = 4000000\nwitness = 'witness'\n";
    }
    text
}

/// Returns the tables of the groups that have an address. The second prefers the last server.
fn groups(file: &File, guard: Guard) -> String {
    let each = |bits: u8| (0..8).filter(move |at| bits >> at & 1 == 1);
    let mut prefer: Vec<&str> = file.servers.iter().map(|host| NAMES[*host]).collect();
    let mut text = String::new();
    for (at, name) in ["first", "second"].into_iter().enumerate() {
        let address = |bit: usize| format!("10.0.0.{}/24", FIRST_VIRTUAL_IP + bit);
        let addresses: Vec<String> = each(file.addresses[at]).map(address).collect();
        if !addresses.is_empty() {
            let guard = if file.services[at] == 0 { Guard::Address } else { guard };
            let guard = format!("{guard:?}").to_lowercase();
            text += &format!(
                "[[group]]\nname = '{name}'\nguard = '{guard}'\naddresses = {addresses:?}\n\
                 prefer = {prefer:?}\n"
            );
            text.extend(each(file.services[at]).map(|bit| {
                format!(
                    "[[group.service]]\nname = '{bit}'\nstart = ['/start', '{bit}']\n\
                     stop = ['/stop', '{bit}']\nstop_timeout = '{STOP_TIME}ms'\n"
                )
            }));
        }
        for filler in (0..file.fillers).filter(|_| at == 0) {
            let address = address(FIRST_FILLER + filler);
            text += &format!("[[group]]\nname = 'g{filler}'\naddresses = ['{address}']\n");
        }
        prefer.reverse();
    }
    text
}
