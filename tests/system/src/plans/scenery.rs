//! The groups with services that every plan has, and the script that plays those.

use std::fs;
use std::net::Ipv4Addr;

use super::fences;
use super::ledger::{Listed, Protection};
use super::shape::{Shape, Voters};
use crate::trial::Trial;

/// The group whose address alone counts; its services are commands.
pub(super) const WWW: &str = "www";

/// The group that has to have stopped before it starts elsewhere; its services are OCF agents.
pub(super) const APP: &str = "app";

/// The group that never starts while another node could still run it.
pub(super) const DISK: &str = "disk";

/// The groups, in the order in which they are watched.
pub(super) const GROUPS: [&str; 3] = [WWW, APP, DISK];

/// Returns the virtual IP of the group with this index.
pub(super) fn address_of(group: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, 100 + u8::try_from(group).expect("few groups"))
}

/// Returns the services of a group, in the order of their start.
pub(super) fn services_of(group: &str) -> &'static [&'static str] {
    match group {
        WWW => &["cache", "web"],
        APP => &["one", "two"],
        _ => &["data"],
    }
}

/// Returns whose records are read, and which laws they keep.
pub(super) fn listed(shape: Shape) -> Vec<Listed> {
    let protection = |name| match name {
        _ if shape.voters == Voters::FencedPair => Protection::Always,
        WWW => Protection::None,
        APP if !shape.has_watchdog => Protection::WhileAble,
        _ => Protection::Always,
    };
    let listed = |name| Listed {
        name,
        services: services_of(name),
        protection: protection(name),
        is_fenced: name == DISK || shape.voters == Voters::FencedPair,
    };
    GROUPS.map(listed).into()
}

/// Writes the scripts, where commands and agents are looked for.
pub(super) fn write_services(trial: &mut Trial) {
    let place = trial.cluster().directory().to_owned();
    for folder in ["fences", "ocf/resource.d/own"] {
        fs::create_dir_all(place.join(folder)).expect("a folder");
    }
    for name in ["service", "successor", "ocf/resource.d/own/service"] {
        trial.write_script(name, include_str!("service.sh"));
    }
    trial.write_script("fence_lab", fences::AGENT);
    trial.cluster_mut().set_environment("OCF_ROOT", &place.join("ocf"));
    trial.cluster_mut().set_environment("HA_RSCTMP", &place.join("temporary"));
}
