//! What a machine must have before a daemon starts on it.

use std::fs::{self, File};
use std::path::Path;

use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::{Config, LoadError};
use lifesign_host::process::agent::inspect::{Lack, inspect_with, longest_inspection};
use lifesign_host::process::agent::{Places, unit};
use lifesign_os::log::{self, Level};
use lifesign_os::service_manager::Notifier;
use nix::fcntl::Flock;

use super::options::StartError;
use super::single_instance::{self, SingleInstance, Wait};
use super::stop_time::longest_end;

/// Finds the program of every agent on this machine, which is node `me`, and returns warnings about
/// them. The `settings` are those of a file: its path and its text.
///
/// # Errors
/// An agent is not here, or agents could not keep their state.
pub(super) fn prepare_agents(
    settings: &mut Config,
    me: NodeId,
    file: (&str, &str),
    manager: Option<&mut Notifier>,
) -> Result<Vec<String>, StartError> {
    if let Some(manager) = manager {
        manager.extend(longest_inspection(settings));
    }
    let advice = inspect_agents(settings, me, file, (Lack::Refused, Lack::Noted))?;
    Places::here().prepare(settings, me).map_err(StartError::Refused)?;
    Ok(advice)
}

/// Does the part of that which writes nothing.
pub(super) fn inspect_agents(
    settings: &mut Config,
    me: NodeId,
    file: (&str, &str),
    lack: (Lack, Lack),
) -> Result<Vec<String>, StartError> {
    Places::here().settle(settings);
    inspect_with(settings, me, file, lack)
        .map_err(|mistakes| StartError::Settings(LoadError::Wrong(mistakes)))
}

/// Refuses to start beside Linux-HA heartbeat, which could have the same addresses. `run` is where
/// it notes its process, and `processes` is /proc.
///
/// # Errors
/// In one line, that it is running.
fn look_for_heartbeat(run: &Path, processes: &Path) -> Result<(), String> {
    let noted = fs::read_to_string(run.join("heartbeat.pid")).unwrap_or_default();
    let process = noted.trim();
    let name = fs::read_to_string(processes.join(process).join("comm")).unwrap_or_default();
    // The note of one that was killed may name any process by now.
    if process.is_empty() || name.trim() != "heartbeat" {
        return Ok(());
    }
    Err(format!(
        "Linux-HA heartbeat is running here (process {process}) and could hold the same virtual \
         IPs: stop and disable heartbeat.service on all nodes, then start lifesign"
    ))
}

/// Keeps every other daemon away: of node `me`, and on this machine. One that ends is waited for,
/// which people and the service manager are told of. Returns warnings as well.
///
/// # Errors
/// In one line, that another daemon is running, or what the kernel refused.
pub(super) fn await_others_end(
    settings: &Config,
    me: NodeId,
    mut manager: Option<&mut Notifier>,
) -> Result<(Flock<File>, SingleInstance, Vec<String>), String> {
    look_for_heartbeat(Path::new("/run"), Path::new("/proc"))?;
    super::keepalived::refuse(settings)?;
    let name = &settings.name_of(me);
    let mut is_told = false;
    let mut tell = || {
        if let Some(manager) = &mut manager {
            manager.extend(MORE_TIME);
        }
        if !is_told {
            let text = "waits for the previous lifesign, which is still stopping its groups";
            log::write_directly(name, Level::Info, text);
        }
        is_told = true;
    };
    let mut wait = Wait { longest: longest_end(settings), tell: &mut tell };
    let lock = single_instance::lock(&settings.state_dir, name, &mut wait)?;
    let instance = SingleInstance::claim(&mut wait)?;
    // Only now: whoever stops a unit takes away what this leaves.
    let unclaimed = unit::claim(settings, me, longest_end(settings)).err();
    let warnings = instance.warning().map(str::to_owned).into_iter().chain(unclaimed).collect();
    Ok((lock, instance, warnings))
}

/// How much time the service manager is asked for at once while this daemon waits for another.
const MORE_TIME: Duration = Duration::from_millis(30_000);

/// Checks that this user may change addresses and send frames from them.
pub(super) fn check_rights() -> Result<(), String> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    // Where the kernel does not tell, what is refused later says so itself.
    let Some(rights) = effective.and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok()) else {
        return Ok(());
    };
    let needed = [(CAP_NET_ADMIN, "CAP_NET_ADMIN"), (CAP_NET_RAW, "CAP_NET_RAW")];
    match needed.into_iter().find(|(number, _)| rights >> number & 1 == 0) {
        Some((_, name)) => Err(format!(
            "this user may not change addresses: {name} is missing; run lifesign as root"
        )),
        None => Ok(()),
    }
}

/// The right to change addresses, adapters and packet filters.
const CAP_NET_ADMIN: u32 = 12;
/// The right to speak in any protocol.
const CAP_NET_RAW: u32 = 13;

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_running_heartbeat_is_told_from_a_note_that_was_left() {
        let folder = Folder::new("heartbeat");
        let look = || look_for_heartbeat(&folder.path, &folder.path);
        look().unwrap();
        fs::write(folder.path.join("heartbeat.pid"), "  4711\n").unwrap();
        look().unwrap();
        fs::create_dir(folder.path.join("4711")).unwrap();
        let comm = folder.path.join("4711/comm");
        fs::write(&comm, "nginx\n").unwrap();
        look().unwrap();
        fs::write(&comm, "heartbeat\n").unwrap();
        let said = look().unwrap_err();
        assert!(said.contains("heartbeat is running here (process 4711)"), "{said}");
    }
}
