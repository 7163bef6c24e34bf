//! `lifesign clean`: removes what a daemon has left in the kernel when all its processes were
//! killed.

use std::path::Path;

use super::options::{StartError, refused};
use super::preflight;
use super::single_instance::{SingleInstance, Wait};
use super::stop_time::longest_end;
use crate::net::address::lease::EnforcerChoice;
use crate::net::address::{Addresses, MacPlan, ServiceAddress};
use crate::net::gateway::Gateway;
use crate::settings::Settings;

/// Removes the addresses, MAC addresses, routes and kernel lease of the settings in `file`.
///
/// # Errors
/// A daemon is running here, the file cannot be read, or the kernel refuses.
pub(crate) fn clean(file: &Path) -> Result<(), StartError> {
    let settings = Settings::load(file).map_err(StartError::Settings)?;
    preflight::check_rights().map_err(StartError::Refused)?;
    let mut wait = Wait { longest: longest_end(&settings), tell: &mut || () };
    let Ok(_instance @ SingleInstance::Yes(_)) = SingleInstance::claim(&mut wait) else {
        return Err(refused("lifesign is running on this host; stop it first"));
    };
    Gateway::open().and_then(|mut gateway| gateway.remove_leftovers()).map_err(refused)?;
    let groups: Vec<Vec<ServiceAddress>> =
        settings.groups.iter().map(|group| group.addresses.clone()).collect();
    let macs = MacPlan { groups: Vec::new(), ..settings.mac_plan() };
    // A lease of its own keeps the addresses silent until they are deleted.
    let mut addresses =
        Addresses::open_with_macs(&groups, Some(&macs), EnforcerChoice::Auto).map_err(refused)?;
    addresses.remove_leftovers().and_then(|_| addresses.close()).map_err(refused)
}
