//! Converts the fence devices of Linux-HA to the `[[node.fence]]` of nodes.
//!
//! A line names a plug-in of cluster-glue and its parameters, in the order in which the plug-in
//! lists their names. The last parameter gets the rest of the line. If a plug-in needs a password,
//! the line is refused with a hint what to write, because settings contain no passwords. No message
//! shows a password.

use lifesign_host::config::fence::is_refused;
use lifesign_host::config::redact::looks::is_secret;

use super::fault::{Faults, Place, shown};
use super::ha_cf::{HaCf, Located};
use super::line::Line;
use crate::import::text::{Text, quoted};

/// A fence device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// The only machine that can use the device, if there is just one.
    pub from: Option<String>,
    /// The nodes that the device can fence.
    pub hosts: Vec<String>,
    /// The fence agent; a person if there is none.
    pub agent: Option<String>,
    /// The names and values of its parameters.
    pub parameters: Vec<(String, String)>,
}

/// A plug-in.
struct PlugIn {
    /// Its name, without `external/`.
    name: &'static str,
    /// The names of its parameters, in the order of its lines.
    names: &'static [&'static str],
    /// The equivalent in lifesign.
    same: Same,
}

/// The equivalent of a plug-in in lifesign.
enum Same {
    /// The plug-in itself. Its first parameter lists the nodes that it can fence.
    Itself,
    /// A plug-in with this name and the same parameters.
    PlugIn(&'static str),
    /// A person.
    Person,
    /// Another agent: its name, and the name that each parameter has there, empty if there is none.
    Agent(&'static str, &'static [&'static str]),
    /// Nothing; with a hint.
    Nothing(&'static str),
}

use Same::{Agent, Itself, Nothing, Person};

const fn plug_in(name: &'static str, names: &'static [&'static str], same: Same) -> PlugIn {
    PlugIn { name, names, same }
}

const SERIAL: &str = "use a dongle with a reset line instead: write `resets` in its `[[link]]`";
const SILENT: &str = "it does not switch anything off; use a device that does";

/// The plug-ins of cluster-glue 1.0.12 that are scripts (`external/`).
const EXTERNAL: &[PlugIn] = &[
    plug_in("drac5", &["hostname", "ipaddr", "userid"], Itself),
    plug_in("hetzner", &["hostname", "remote_ip"], Itself),
    plug_in("hmchttp", &["hostlist", "hmc_ipaddr", "user", "password"], Itself),
    plug_in("ibmrsa", &["hostname", "ipaddr", "userid", "passwd", "type"], Itself),
    plug_in("ipmi", &["hostname", "ipaddr", "userid", "passwd", "interface"], Itself),
    plug_in("kdumpcheck", &["hostlist", "identity_file"], Nothing(SILENT)),
    plug_in("libvirt", &["hostlist", "hypervisor_uri", "reboot_method"], Itself),
    plug_in("rackpdu", &["hostlist", "pduip", "community"], Itself),
    plug_in("riloe", &["hostlist", "ilo_hostname", "ilo_user", "ilo_password"], Itself),
    plug_in("ssh", &["hostlist"], Itself),
    plug_in("xen0", &["hostlist", "dom0"], Itself),
    plug_in("xen0-ha", &["hostlist", "dom0_cluster_ip", "timeout"], Itself),
];

/// The plug-ins that are written in C.
const IN_C: &[PlugIn] = &[
    plug_in("meatware", &["hostlist"], Person),
    plug_in("ssh", &["hostlist"], Same::PlugIn("external/ssh")),
    plug_in("null", &["hostlist"], Nothing(SILENT)),
    plug_in(
        "suicide",
        &[],
        Nothing("an unreachable node cannot switch itself off; use another device"),
    ),
    plug_in("apcmaster", &["ipaddr", "login", "password"], APC),
    plug_in("apcmastersnmp", &["ipaddr", "port", "community"], APC_SNMP),
    plug_in("drac3", &["host", "login", "password"], DRAC),
    plug_in(
        "ipmilan",
        &["hostname", "ipaddr", "port", "auth", "priv", "login", "password"],
        Agent("fence_ipmilan", &["", "ip", "ipport", "auth", "privlvl", "username", "password"]),
    ),
    plug_in("wti_nps", &["ipaddr", "password"], Agent("fence_wti", &["ip", "password", "plug"])),
    plug_in("apcsmart", &["ttydev", "hostlist"], Nothing(SERIAL)),
    plug_in("nw_rpc100s", &["ttydev", "hostlist"], Nothing(SERIAL)),
    plug_in("rcd_serial", &["hostlist", "ttydev", "dtr_rts", "msduration"], Nothing(SERIAL)),
    plug_in("rps10", &["serial_to_targets"], Nothing(SERIAL)),
];

const APC: Same = Agent("fence_apc", &["ip", "username", "password", "plug"]);
const APC_SNMP: Same = Agent("fence_apc_snmp", &["ip", "udpport", "community", "plug"]);
const DRAC: Same = Agent("fence_drac", &["ip", "username", "password"]);

const NO_SUCH: &str = "add a `[[node.fence]]` to each node, with an agent of this host: \
    \"fence_NAME\" or \"external/NAME\"; `lifesign check` lists its parameters";

/// Returns the plug-in with the name `kind`.
fn find(kind: &str) -> Option<&'static PlugIn> {
    match kind.strip_prefix("external/") {
        Some(name) => EXTERNAL.iter().find(|plug_in| plug_in.name == name),
        None => IN_C.iter().find(|plug_in| plug_in.name == kind),
    }
}

pub(super) fn stonith_host(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let rest = line.text.split_once(char::is_whitespace).map_or("", |(_, rest)| rest);
    let Some((from, rest)) = word(rest) else {
        return line.wrong(faults, "host and type are missing", "remove the line");
    };
    let Some((kind, rest)) = word(rest) else {
        return line.wrong(faults, "the type is missing", "remove the line");
    };
    let from = (from != "*").then(|| from.to_lowercase());
    add(ha, line, (from, kind, Some(rest)), faults);
}

/// The parameters are in a file that is not read, because it applies only to this machine.
pub(super) fn stonith(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    match line.text.split_whitespace().nth(1) {
        Some(kind) => add(ha, line, (None, kind, None), faults),
        None => line.wrong(faults, "the type is missing", "remove the line"),
    }
}

/// Returns the first word of a text, and the rest.
fn word(text: &str) -> Option<(&str, &str)> {
    let text = text.trim();
    let end = text.find(char::is_whitespace).unwrap_or(text.len());
    (!text.is_empty()).then(|| text.split_at(end))
}

/// Records a device, with its parameters if they are known.
fn add(
    ha: &mut HaCf,
    line: &Line<'_>,
    (from, kind, told): (Option<String>, &str, Option<&str>),
    faults: &mut Faults,
) {
    // The words after the type may contain a password.
    let mut wrong = |what: &str, hint: &str| {
        let line_said = format!("{} {}", line.directive.name, shown(kind));
        faults.add(line.place, format!("{line_said}: {what}"), hint);
    };
    let Some(plug_in) = find(kind) else {
        return wrong("the parameters of this device type are unknown", NO_SUCH);
    };
    let parameters = told.map(|told| named(plug_in.names, told)).unwrap_or_default();
    let agent = match &plug_in.same {
        Nothing(hint) => return wrong("it cannot be converted", hint),
        Agent(name, names) => {
            return wrong(
                "lifesign uses another agent for this device",
                &hint(name, names, plug_in, &parameters),
            );
        }
        Person => None,
        Itself => Some(kind.to_owned()),
        Same::PlugIn(name) => Some((*name).to_owned()),
    };
    let is_whole = parameters.iter().any(|(_, value)| !value.is_empty());
    if plug_in.names.iter().any(|name| is_refused(name)) || !is_whole {
        let what =
            if is_whole { "it needs a password" } else { "its parameters are in another file" };
        let agent = agent.as_deref().unwrap_or("a person");
        return wrong(what, &hint(agent, plug_in.names, plug_in, &parameters));
    }
    let hosts = hosts_of(parameters.first().map_or("", |(_, value)| value.as_str()));
    let value = Device { from, hosts, agent, parameters };
    ha.devices.push(Located { value, place: line.place });
}

/// Returns each parameter with its name. The last one gets the rest of the text.
fn named(names: &[&str], told: &str) -> Vec<(String, String)> {
    let mut rest = told;
    let mut parameters = Vec::new();
    for (at, name) in names.iter().enumerate() {
        let Some((value, after)) = word(rest) else { break };
        let is_last = at + 1 == names.len();
        let value = if is_last { rest.trim() } else { value };
        parameters.push(((*name).to_owned(), value.to_owned()));
        rest = after;
    }
    parameters
}

/// Returns the machines in a list such as `one,two:domain`.
fn hosts_of(list: &str) -> Vec<String> {
    let hosts = list.split([',', ' ', '\t']).filter(|host| !host.is_empty());
    hosts.map(|host| host.split(':').next().unwrap_or(host).to_lowercase()).collect()
}

/// Returns what to write instead of a line, with the parameters of the plug-in under the names
/// `names`.
fn hint(agent: &str, names: &[&str], plug_in: &PlugIn, told: &[(String, String)]) -> String {
    let value = |name: &&str| told.iter().find(|(other, _)| other == *name).map(|(_, value)| value);
    let mut parameters = Vec::new();
    let mut secrets = Vec::new();
    for (at, name) in names.iter().enumerate().filter(|(_, name)| !name.is_empty()) {
        if is_secret(name) {
            secrets.push(format!("{name} = \"/etc/lifesign/NODE.{name}\""));
        } else {
            let known = plug_in.names.get(at).and_then(value).map_or("..", String::as_str);
            parameters.push(format!("{name} = {}", quoted(known)));
        }
    }
    let parameters = parameters.join(", ");
    let (secrets, file) = match secrets.as_slice() {
        [] => (String::new(), ""),
        secrets => (
            format!(", secrets = {{ {} }}", secrets.join(", ")),
            ", and write the password to that file, mode 0600",
        ),
    };
    let agent = quoted(agent);
    format!(
        "import without this line, then add to the `[[node]]` that the device switches off: fence \
         = [{{ agent = {agent}, parameters = {{ {parameters} }}{secrets} }}]{file}"
    )
}

/// Records faults: a device for an unknown node, a node without a device, or a device that not all
/// other nodes can use.
pub(super) fn check(ha: &HaCf, faults: &mut Faults) {
    // Missing nodes are a fault of their own.
    if ha.nodes.is_empty() {
        return;
    }
    let nodes = || ha.nodes.iter().map(|node| &node.value);
    for Located { value: device, place } in &ha.devices {
        let strangers = device.hosts.iter().chain(&device.from);
        for host in strangers.filter(|host| !nodes().any(|node| node == *host)) {
            let what = format!("unknown node {}", shown(host));
            faults.add(*place, what, "use a name from `node`");
        }
    }
    let Some(first) = ha.devices.first() else { return };
    for target in nodes() {
        let others = || nodes().filter(|node| *node != target);
        let cut = |said: &&Located<Device>| said.value.hosts.contains(target);
        if !ha.devices.iter().any(|said| cut(&said)) {
            let what = format!("nothing fences {target}, but other nodes are fenced");
            faults.add(
                first.place,
                what,
                format!("add a line for {target}, or remove all stonith_host lines"),
            );
        }
        for Located { value: device, place } in ha.devices.iter().filter(cut) {
            let has = |node: &String| {
                let like = |said: &&Located<Device>| {
                    let other = &said.value;
                    other.agent == device.agent && other.parameters == device.parameters
                };
                let mut same = ha.devices.iter().filter(like);
                same.any(|said| said.value.from.as_ref().is_none_or(|from| from == node))
            };
            if let Some(without) = others().find(|node| !has(node)) {
                faults.add(
                    *place,
                    format!("{without} cannot use this device, but must be able to fence {target}"),
                    "write * instead of the host if every node can reach the device",
                );
            }
        }
    }
}

/// Writes the fence devices of `node`, each device once.
pub(super) fn write(text: &mut Text, node: &str, devices: &[Located<Device>]) {
    let mut written: Vec<&Device> = Vec::new();
    for Located { value: device, place } in devices {
        let is_same =
            |other: &&Device| other.agent == device.agent && other.parameters == device.parameters;
        if !device.hosts.iter().any(|host| host == node) || written.iter().any(is_same) {
            continue;
        }
        written.push(device);
        write_device(text, node, *place, device);
    }
}

fn write_device(text: &mut Text, node: &str, place: Place, device: &Device) {
    let Some(agent) = &device.agent else {
        text.remark(&format!(
            "{place}: switch the node off by hand, then run `lifesign fence confirm {node}`"
        ));
        return;
    };
    text.table("[[node.fence]]");
    text.remark(&format!("{place}"));
    text.key("agent", &quoted(agent));
    let told: Vec<_> = device.parameters.iter().map(|(name, value)| (&**name, &**value)).collect();
    let named = told.iter().map(|(name, _)| name).zip(text.clean(&[], &told));
    let pairs: Vec<String> =
        named.map(|(name, value)| format!("{} = {}", quoted(name), quoted(&value))).collect();
    text.key("parameters", &format!("{{ {} }}", pairs.join(", ")));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_parameter_has_all_the_rest() {
        let pairs = named(&["hostlist", "dom0"], " one,two   a b\tc ");
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        assert_eq!(pairs, [pair("hostlist", "one,two"), pair("dom0", "a b\tc")]);
        assert_eq!(named(&["hostlist"], "one two"), [pair("hostlist", "one two")]);
        assert_eq!(named(&["a", "b"], "x"), [pair("a", "x")]);
        assert_eq!(hosts_of("One, two:domain"), ["one", "two"]);
    }
}
