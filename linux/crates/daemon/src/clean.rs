//! `lifesign clean`: removes what a daemon has left in the kernel when all its processes were
//! killed.

use std::path::Path;

use lifesign_host::config::Config;
use lifesign_net::gateway::Gateway;
use lifesign_net::virtual_ip::lease::EnforcerChoice;
use lifesign_net::virtual_ip::{Addresses, MacPlan, ServiceAddress, take_down};

use super::options::{StartError, refused};
use super::preflight;
use super::single_instance::{SingleInstance, Wait};
use super::stop_time::longest_end;

/// Removes the addresses, MAC addresses, routes and kernel lease of the settings in `file`.
///
/// # Errors
/// A daemon is running here, the file cannot be read, or the kernel refuses.
pub fn clean(file: &Path) -> Result<(), StartError> {
    let settings = Config::load(file).map_err(StartError::Settings)?;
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
    addresses.remove_leftovers().and_then(|_| addresses.close()).map_err(refused)?;
    take_down::remove_remains();
    Ok(())
}
