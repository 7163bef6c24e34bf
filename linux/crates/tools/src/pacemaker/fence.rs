//! Fence devices and levels.

use std::collections::BTreeMap;

use lifesign_core::time::Duration;
use lifesign_host::config::model::fence::Kind as AgentKind;
use lifesign_host::process::agent::metadata::Metadata;

use super::location::Locations;
use super::pairs::Pairs;
use super::resource::{Kind, Resource, Resources};
use super::rule::{Attribute, Node};
use super::service::write_parameters;
use super::value;
use super::xml::Element;
use crate::import::account::{Remark, open, settled};
use crate::import::output::Output;
use crate::import::text::quoted;

/// How the names of agents begin whose device switches one machine, whatever it is asked for.
const OF_ONE_MACHINE: [&str; 12] = [
    "ipmi", "ilo", "idrac", "imm", "redfish", "rsa", "rsb", "amt", "alom", "riloe", "drac",
    "ibmrsa",
];
/// Parameters that lifesign sets itself, or replaces.
const OWN: [&str; 4] = ["action", "option", "nodename", "delay"];

const OFF: Remark<'_> =
    settled("Pacemaker does not use these fence devices: they, or all fencing, are disabled.");
const UNUSABLE: Remark<'_> = open(
    "lifesign has no such fence agent, or it switches nothing off, and so it is left out. Use one \
     of the package fence-agents.",
);
const UNPLACED: Remark<'_> = open(
    "The CIB does not tell which node each of these devices fences, and they are left out. Give \
     each a `pcmk_host_list` or `pcmk_host_map` with the right names, and import again. A device \
     with a fixed `plug` or `port`, or the controller of one machine, can have only one node.",
);
const SBD: Remark<'_> = open(
    "SBD ends with Pacemaker. In its place, a watchdog resets a node that does not stop its groups \
     in time; see fencing.md. Check `device`, and run `systemctl disable sbd`.",
);

/// One device against one node.
#[derive(Clone, Debug)]
struct Device<'c> {
    resource: usize,
    level: Option<&'c str>,
    /// The parameter that names the machine, unless the agent needs none.
    plug: Option<(&'c str, String)>,
}

#[derive(Debug)]
pub(super) struct Fencing<'c> {
    /// By node.
    devices: Vec<Vec<Device<'c>>>,
    pub(super) has_sbd: bool,
    stays_off: bool,
    timeout: Option<Duration>,
}

impl<'c> Fencing<'c> {
    pub(super) fn read(
        top: Element<'c>,
        (resources, locations): (&Resources<'c>, &Locations),
        nodes: &[Node<'c>],
        properties: &Pairs<'c>,
    ) -> Self {
        let is_on =
            properties.any(&["fencing-enabled", "stonith-enabled"], value::boolean) != Some(false);
        let action = properties.any(&["fencing-action", "stonith-action"], Some);
        let watchdog =
            properties.any(&["fencing-watchdog-timeout", "stonith-watchdog-timeout"], Some);
        let mut fencing = Self {
            devices: vec![Vec::new(); nodes.len()],
            has_sbd: is_on
                && watchdog.is_some_and(|it| value::duration(it) != Some(Duration::ZERO)),
            stays_off: action.is_some_and(|it| it.ends_with("off")),
            timeout: properties.any(&["fencing-timeout", "stonith-timeout"], value::timeout),
        };
        if fencing.has_sbd {
            top.note_option("stonith-watchdog-timeout", SBD);
        }
        let mut plug_names = BTreeMap::new();
        for (at, it) in resources.all.iter().enumerate().filter(|it| it.1.kind == Kind::Fence) {
            it.take_operations();
            match short_name(it) {
                _ if !is_on || it.is_stopped => it.element.set_aside(OFF),
                Some("sbd" | "watchdog") => {
                    fencing.has_sbd = true;
                    it.element.set_aside(SBD);
                }
                None | Some("heuristics_ping" | "ack_manual" | "legacy") => {
                    it.element.set_aside(UNUSABLE);
                }
                Some(_) => {
                    let usual = *plug_names.entry(it.agent).or_insert_with(|| plug_name(it));
                    fencing.add((at, it), usual, nodes, &locations.of(&[at]));
                }
            }
        }
        fencing.order_by_levels(top, &resources.all, nodes);
        let lacking = nodes.iter().zip(&fencing.devices).filter(|it| it.1.is_empty());
        for (node, _) in lacking.filter(|_| is_on && (fencing.is_used() || !fencing.has_sbd)) {
            let remark =
                "Fencing is enabled, and no device fences these nodes. Add a `[[node.fence]]`.";
            node.element.note_option(node.name, open(remark));
        }
        fencing
    }

    /// Gives a device to the nodes that it fences. `usual` is the parameter that names a machine.
    fn add(
        &mut self,
        (at, it): (usize, &Resource<'c>),
        usual: Option<&'c str>,
        nodes: &[Node<'c>],
        scores: &[i64],
    ) {
        let get = |name| it.parameters.get(name);
        let map = host_map(get("pcmk_host_map").unwrap_or_default());
        let fixed = get("plug").or_else(|| get("port")).filter(|_| usual.is_some());
        let has_one = fixed.is_some() || has_one_machine(it);
        let list = get("pcmk_host_list").or_else(|| get("hostlist")).or_else(|| get("hostname"));
        let listed: Vec<_> = list
            .iter()
            .flat_map(|it| it.split([' ', ',', ';', '\t']))
            .chain(map.iter().map(|it| it.0))
            .collect();
        let is_target = |node: &usize| match () {
            () if !listed.is_empty() => listed.iter().any(|name| nodes[*node].is(name)),
            () if has_one => fixed.is_some_and(|it| nodes[*node].is(it)) || scores[*node] < 0,
            () => true,
        };
        let targets: Vec<usize> = (0..nodes.len()).filter(is_target).collect();
        if targets.is_empty() || (has_one && targets.len() > 1) {
            return it.element.set_aside(UNPLACED);
        } else if listed.is_empty() {
            it.element.note(open(
                "GUESS: These devices name no nodes. They are taken to know each by its name, or \
                 to fence the one that they must not run on. Check that, and run `lifesign fence \
                 test`.",
            ));
        }
        let _replaced = get("pcmk_host_check");
        let name = get("pcmk_host_argument").or(usual).filter(|it| *it != "none" && !has_one);
        for node in targets {
            let mapped = map.iter().find(|it| nodes[node].is(it.0)).map(|it| it.1.clone());
            let plug = match it.agent {
                "fence_scsi" => Some(("key", format!("{:x}", 0xa1 + node))),
                "fence_mpath" => mapped.map(|key| ("key", key)),
                _ if name.is_none() && mapped.is_some() && !has_one => {
                    let remark =
                        "These agents are told the names of nodes, not those of `pcmk_host_map`.";
                    it.element.note(open(&format!("{remark} Run `lifesign fence test`.")));
                    None
                }
                _ => name.map(|name| (name, mapped.unwrap_or_else(|| nodes[node].name.to_owned()))),
            };
            self.devices[node].push(Device { resource: at, level: None, plug });
        }
    }

    /// Where levels name a node, only their devices fence it.
    fn order_by_levels(&mut self, top: Element<'c>, all: &[Resource<'c>], nodes: &[Node<'c>]) {
        let levels: Vec<_> =
            top.parts("fencing-topology").flat_map(|it| it.named("fencing-level")).collect();
        for (node, devices) in nodes.iter().zip(&mut self.devices) {
            let own = levels.iter().filter(|it| names_node(**it, node, nodes));
            let (mut ordered, mut has_levels) = (Vec::new(), false);
            for element in own.take_while(|it| it.spend(devices.len())) {
                let level = element.take().get("index").filter(|it| it.parse::<u8>().is_ok());
                let ids = element.get("devices").unwrap_or_default().split(',');
                let find = |id| devices.iter().find(|it| all[it.resource].element.id() == id);
                let found: Option<Vec<_>> =
                    ids.map(|id| Some(Device { level, ..find(id)?.clone() })).collect();
                if found.is_none() {
                    element.note(open(
                        "These levels are left out, because one of their devices is, or does not \
                         fence that node. If the others are enough, write them as \
                         `[[node.fence]]`.",
                    ));
                }
                ordered.extend(found.into_iter().flatten());
                has_levels = true;
            }
            if has_levels {
                *devices = ordered;
            }
        }
    }

    pub(super) fn is_used(&self) -> bool {
        self.devices.iter().any(|it| !it.is_empty())
    }

    /// Returns whether each node has devices, and all of them switch its power.
    pub(super) fn switches_all(&self, all: &[Resource<'c>]) -> bool {
        self.devices
            .iter()
            .all(|own| !own.is_empty() && !own.iter().any(|it| is_storage(&all[it.resource])))
    }

    /// Writes the devices against the node with this index.
    pub(super) fn write(&self, output: &mut Output, node: usize, all: &[Resource<'c>]) {
        for Device { resource, level, plug } in &self.devices[node] {
            let it = &all[*resource];
            let text = output.from(&it.element.place());
            text.table("[[node.fence]]");
            text.remark(it.element.id());
            text.key("agent", &quoted(it.agent));
            let is_off = |word| matches!(word, "off" | "reboot").then_some(word == "off");
            let [new, old] =
                ["pcmk_reboot_action", "action"].map(|name| it.parameters.get_if(name, is_off));
            if self.stays_off || new.or(old) == Some(true) || it.agent == "fence_kdump" {
                text.key("action", &quoted("off"));
            }
            level.iter().for_each(|level| text.key("level", level));
            let [off, reboot] = ["pcmk_off_timeout", "pcmk_reboot_timeout"]
                .map(|name| it.parameters.get_if(name, value::timeout));
            let timeout = if self.stays_off { off } else { reboot };
            timeout
                .or(self.timeout)
                .iter()
                .for_each(|it| text.key("timeout", &value::written(*it)));
            let names = it.parameters.names().into_iter();
            let names = names.filter(|name| {
                !name.starts_with("pcmk_") && !name.starts_with("stonith-") && !OWN.contains(name)
            });
            let mut all: BTreeMap<_, _> = plug.iter().map(|it| (it.0, quoted(&it.1))).collect();
            all.extend(names.filter_map(|name| Some((name, quoted(it.parameters.get(name)?)))));
            write_parameters(text, it.element, all);
            if is_storage(it) {
                it.element.note(open(
                    "Pacemaker's registrations stay on the disks. Remove them once it has stopped, \
                     and check the keys: see shared-disks.md.",
                ));
            }
        }
    }
}

/// Returns whether a level is one of `node`. A pattern that is not understood refuses the CIB: its
/// devices may have to act together.
fn names_node<'c>(level: Element<'c>, node: &Node<'c>, nodes: &[Node<'c>]) -> bool {
    if let Some(pattern) = level.get("target-pattern") {
        let plain = pattern.trim_start_matches(".*").trim_end_matches(".*");
        let text = plain.trim_start_matches('^');
        if !text.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it)) {
            level.fault("this pattern is not understood", "write a level for each node");
        }
        return if text == plain { node.name.contains(text) } else { node.name.starts_with(text) };
    }
    let attribute = level.get("target-attribute").zip(level.get("target-value"));
    attribute.is_some_and(|(name, value)| node.attribute(name, nodes) == Attribute::Is(value))
        || level.get("target").is_some_and(|name| node.is(name))
}

fn short_name<'c>(it: &Resource<'c>) -> Option<&'c str> {
    let name = it.agent.strip_prefix("fence_").or_else(|| it.agent.strip_prefix("external/"));
    name.filter(|name| value::name(name) == *name)
}

fn has_one_machine(it: &Resource<'_>) -> bool {
    let is_known =
        short_name(it).is_some_and(|name| OF_ONE_MACHINE.iter().any(|it| name.starts_with(it)));
    is_known && it.parameters.peek("port_as_ip").is_none() && it.agent != "fence_ilo_moonshot"
}

fn is_storage(it: &Resource<'_>) -> bool {
    matches!(it.agent, "fence_scsi" | "fence_mpath")
}

/// Returns the parameter in which Pacemaker names the machine. The agent tells, if it is installed.
fn plug_name(it: &Resource<'_>) -> Option<&'static str> {
    let kind = AgentKind::Rhcs(it.agent.to_owned());
    match it.agent.strip_prefix("fence_")? {
        _ if has_one_machine(it) || is_storage(it) => None,
        "kdump" => None,
        "xvm" | "virt" => Some("port"),
        _ => Metadata::ask_fence(&kind, &kind.program().to_string_lossy()).map_or(
            Some("plug"),
            |it| {
                ["plug", "port"]
                    .into_iter()
                    .find(|name| it.parameters.iter().any(|it| it.name == *name))
            },
        ),
    }
}

/// Reads `NODE:PLUG;NODE:PLUG,PLUG`. A backslash keeps a blank in the name of a plug.
fn host_map(text: &str) -> Vec<(&str, String)> {
    let mut is_escaped = false;
    let entries = text.split(|letter| {
        !core::mem::replace(&mut is_escaped, letter == '\\') && "; \t".contains(letter)
    });
    entries
        .filter_map(|it| it.split_once([':', '=']))
        .map(|(node, plug)| (node, plug.replace('\\', "")))
        .collect()
}
