//! Converts Pacemaker's CIB, as `cibadmin --query` prints it.
//!
//! Nothing is lost in silence: whatever converts an element or an attribute *takes* it, and
//! `unread` reports all that is left. The rules are those of "Pacemaker Explained" 1.1 to 3.0.
//!
//! | file | what it is |
//! |---|---|
//! | `input` | which text is a CIB, and its limits |
//! | `xml`, `value` | elements that know whether they were taken; scores, times and booleans |
//! | `pairs`, `rule` | sets of names and values; the nodes for which a rule holds |
//! | `resource` | the primitives, with what they inherit |
//! | `constraint`, `location` | colocation and order between primitives; their scores on nodes |
//! | `family` | which primitives move together, and in which order they start |
//! | `fence` | fence devices and levels |
//! | `write`, `group`, `placement`, `address`, `service` | the text of the configuration |
//! | `unread` | what is said of the rest |

mod address;
mod constraint;
mod family;
mod fence;
mod group;
mod input;
mod location;
mod pairs;
mod placement;
mod resource;
mod rule;
mod service;
mod unread;
mod value;
mod write;
mod xml;

use std::path::PathBuf;

use lifesign_core::node::MAX_NODES;
use lifesign_host::config::keepalived::{Fault, FaultExt, Place};

use self::constraint::Constraints;
use self::fence::Fencing;
use self::location::Locations;
use self::pairs::Pairs;
use self::resource::Resources;
use self::rule::Node;
use self::write::Cluster;
use self::xml::{Cib, Element};
use crate::import::account::ImportError;
use crate::import::output::Output;
use crate::linux_ha::Choices;
use crate::linux_ha::surroundings::Surroundings;

/// Converts the first of `paths`, unless that file has nothing to do with Pacemaker.
pub fn import(
    paths: &[PathBuf],
    choices: &Choices,
    here: &dyn Surroundings,
) -> Option<Result<String, ImportError>> {
    let place = Place { file: paths.first()?.to_string_lossy().into(), line: 1 };
    let text = input::read(paths.first()?, &place)?.and_then(|text| match paths.len() {
        1 => Ok(text),
        _ => Err(Fault::new(&place, "a CIB describes all nodes", "give only this file")),
    });
    Some(text.map_err(refusal).and_then(|text| convert(&text, &place.file, choices, here)))
}

/// Converts the `text` of a CIB from the `file` with this name.
pub fn convert(
    text: &str,
    file: &str,
    choices: &Choices,
    here: &dyn Surroundings,
) -> Result<String, ImportError> {
    let place = &Place { file: file.into(), line: 1 };
    let text = input::configuration(text, place).map_err(refusal)?;
    let cib = Cib::parse(&text, place).map_err(refusal)?;
    let top = cib.root().take();
    let nodes = read_nodes(top, choices);
    cib.check()?;
    let properties = Pairs::of(top.parts("crm_config"), "cluster_property_set");
    let mut resources = Resources::read(top, &nodes);
    cib.check()?;
    let constraints = Constraints::read(top, &resources);
    cib.check()?;
    let locations = Locations::read(top, &resources, &nodes, &properties);
    let fencing = Fencing::read(top, (&resources, &locations), &nodes, &properties);
    let families = family::all(top, &mut resources, &constraints, &locations);
    cib.check()?;
    let (networks, resources) = (here.networks(), resources.all);
    let cluster = Cluster {
        top,
        nodes,
        properties,
        resources,
        constraints,
        locations,
        fencing,
        families,
        choices,
        here,
        networks,
    };
    let mut output = Output::default();
    cluster.write(&mut output);
    unread::report(top);
    cib.check()?;
    cib.write_remarks(&mut output.text);
    output.finish()
}

fn refusal(fault: Fault) -> ImportError {
    ImportError::Faults(vec![fault])
}

/// Returns the nodes by name, which is the order in which Pacemaker takes equal ones.
fn read_nodes<'c>(top: Element<'c>, choices: &Choices) -> Vec<Node<'c>> {
    let mut nodes: Vec<Node<'c>> = Vec::new();
    for element in top.parts("nodes").flat_map(|it| it.parts("node")) {
        let name = element.get("uname").unwrap_or_else(|| element.id());
        if matches!(element.get("type"), Some("remote" | "ping")) {
            element.leave("lifesign has no remote nodes");
        } else if nodes.len() == MAX_NODES {
            element.leave(&format!("lifesign has {MAX_NODES} nodes at most"));
            break;
        } else if nodes.iter().all(|it| it.name != name) {
            nodes.push(Node {
                element,
                name,
                attributes: Pairs::of([element], "instance_attributes"),
            });
        }
    }
    nodes.sort_by_key(|it| it.name.to_lowercase());
    let mut addresses = choices.addresses.iter();
    if nodes.is_empty() {
        top.fault("it has no nodes", input::EXPORT);
    } else if let Some(it) = addresses.find(|it| !nodes.iter().any(|node| node.is(&it.node))) {
        let names: Vec<_> = nodes.iter().map(|it| it.name).collect();
        top.fault(
            &format!("--address names {}", it.node),
            &format!("the nodes are {}", names.join(", ")),
        );
    }
    nodes
}

#[cfg(test)]
mod tests;
