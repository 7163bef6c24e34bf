//! `creates`: the interfaces that exist only while a service runs.

use toml::Spanned;

use super::mistake::Mistakes;
use super::model::agent::Kind;
use super::table::{Table, parsed_of};
use super::{Service, value};

/// Returns the interfaces that the key names, or else those that `service` is seen to create.
pub(super) fn read(
    table: &mut Table<'_>,
    group: &mut Table<'_>,
    service: &Service,
    mistakes: &mut Mistakes,
) -> Vec<String> {
    let Some(names) = table.texts("creates", mistakes) else { return recognised(service) };
    if group.value("addresses_last").and_then(|it| it.get_ref().as_bool()) != Some(true) {
        let hint = "write addresses_last = true in the group";
        table.refuse("creates", "a service that starts after the virtual IPs", hint, mistakes);
    }
    let names = names.get_ref().iter();
    let names = names.filter_map(|it| parsed_of(it, "creates", mistakes, value::adapter));
    names.map(Spanned::into_inner).collect()
}

fn recognised(service: &Service) -> Vec<String> {
    let Some(agent) = &service.agent else { return added_links(&service.start.words.join(" ")) };
    let value = |name| agent.parameters.iter().find(|it| it.name == name).map(|it| &*it.value);
    let name = match &agent.kind {
        Kind::Ocf { name, .. } if name == "iface-vlan" => value("vlan_name")
            .map(str::to_owned)
            .or_else(|| Some([value("vlan_interface")?, value("vlan_id")?].join("."))),
        Kind::Ocf { name, .. } if name == "iface-bridge" => value("bridge_name").map(str::to_owned),
        Kind::Ocf { name, .. } if name == "iface-macvlan" => value("name").map(str::to_owned),
        Kind::Systemd { unit } => {
            unit.strip_prefix("wg-quick@").map(|it| it.trim_end_matches(".service").to_owned())
        }
        _ => None,
    };
    name.into_iter().collect()
}

/// Returns the name in each `ip link add [link PARENT] [name | dev] NAME` of a command line.
fn added_links(line: &str) -> Vec<String> {
    let name = |rest: &str| {
        let words: Vec<&str> = rest.split_whitespace().take(4).collect();
        let (["link", _, words @ ..] | words) = &words[..];
        words.iter().find(|it| !["name", "dev"].contains(it)).map(|it| (*it).to_owned())
    };
    line.split("ip link add ").skip(1).filter_map(name).collect()
}
