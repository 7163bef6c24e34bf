//! Selects from the settings what a dongle stores: its witness, reset lines, ports and keys.

use heapless::Vec as Fixed;
use lifesign_core::auth::{KEY_LEN, KeyId, Keyring};
use lifesign_core::dongle::settings::MAX_DONGLE_KEYS;
use lifesign_core::dongle::{Extension, MAX_PORTS, PortSettings};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_host::config::Config;
use lifesign_os::text::unknown;

use crate::dongle::state::short;

/// Returns which witness the dongle is: the witness `name`, else that of a serial link, else the
/// only one.
pub(super) fn witness(settings: &Config, name: Option<&str>) -> Result<NodeId, String> {
    let witnesses: Vec<(NodeId, &str)> =
        settings.members().filter(|(member, _)| member.is_witness()).collect();
    let names: Vec<&str> = witnesses.iter().map(|(_, name)| *name).collect();
    if names.is_empty() {
        return Err("the configuration has no witness: add a [[witness]] for the dongle".to_owned());
    }
    if let Some(name) = name {
        let found = witnesses.iter().find(|(_, known)| *known == name);
        let unknown = || unknown("witness", name, names.iter().copied());
        return found.map(|(id, _)| *id).ok_or_else(unknown);
    }
    let mut on_lines = settings.links.iter().filter_map(|link| link.serial()?.witness);
    match (on_lines.next(), on_lines.next(), witnesses.as_slice()) {
        (Some(one), other, _) if other.is_none_or(|other| other == one) => Ok(one),
        (None, _, [(only, _)]) => Ok(*only),
        _ => Err(format!(
            "it is not clear which witness the dongle is; use --witness with one of {}",
            names.join(", ")
        )),
    }
}

/// Returns the nodes that the dongle can reset: those in `names`, else those that the settings name
/// for its links.
pub(super) fn resets(settings: &Config, me: NodeId, names: &[String]) -> Result<NodeSet, String> {
    if names.is_empty() {
        let links = settings.links.iter().filter_map(|link| link.serial());
        let own = links.filter(|link| link.witness == Some(me));
        return Ok(own.fold(NodeSet::EMPTY, |all, link| all.union(link.resets)));
    }
    let nodes = names.iter().map(|name| settings.known_node(name));
    nodes.collect::<Result<Vec<_>, _>>().map(|nodes| nodes.into_iter().collect())
}

/// The node at each port, and whether the port has a reset line to it.
pub(super) type Named = Vec<Option<(String, bool)>>;

/// Returns the ports in order: the settings to store, and the names for the user.
pub(super) fn ports(
    settings: &Config,
    wanted: &[(u8, String)],
    mut resets: NodeSet,
) -> Result<(Fixed<PortSettings, MAX_PORTS>, Named), String> {
    let most = wanted.iter().map(|(number, _)| usize::from(*number)).max().unwrap_or(0);
    if most > MAX_PORTS || wanted.iter().any(|(number, _)| *number == 0) {
        return Err(format!("ports are numbered from 1 to {MAX_PORTS}"));
    }
    let mut ports: Fixed<PortSettings, MAX_PORTS> =
        core::iter::repeat_n(PortSettings::default(), most).collect();
    let mut named = vec![None; most];
    for (number, name) in wanted {
        let at = usize::from(*number) - 1;
        let id = settings.known_node(name)?;
        if named[at].is_some() {
            return Err(format!("port {number} is given twice"));
        }
        // The reset line of a node belongs to its first port.
        let is_reset = resets.contains(id);
        resets.remove(id);
        ports[at].name = short(name);
        ports[at].resets = is_reset.then_some(id);
        named[at] = Some((name.clone(), is_reset));
    }
    if let Some(left) = resets.iter().next() {
        return Err(format!(
            "the dongle is to reset {}, but no port leads to that node: add --port N={0}",
            settings.name_of(left)
        ));
    }
    Ok((ports, named))
}

/// The keys of a dongle.
pub(super) type Keys = Fixed<(KeyId, [u8; KEY_LEN]), MAX_DONGLE_KEYS>;

/// Returns the keys for the settings, and the extension with all others. An earlier firmware gets
/// only the former, so they are the key in use and the latest other one that signs.
pub(super) fn keys(keyring: &Keyring) -> (Keys, Extension) {
    let mut all: Vec<_> = keyring.secrets().map(|(id, secret)| (id, *secret)).collect();
    all.reverse();
    all.sort_by_key(|(id, _)| (*id != keyring.signer(), keyring.encrypts(*id)));
    let mut extension = Extension::default();
    extension.keys = all.iter().skip(MAX_DONGLE_KEYS).copied().collect();
    extension.encrypting = keyring.ids().filter(|id| keyring.encrypts(*id)).collect();
    (all.into_iter().take(MAX_DONGLE_KEYS).collect(), extension)
}
