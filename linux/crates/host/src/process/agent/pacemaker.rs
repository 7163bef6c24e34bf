//! What promotable OCF agents expect of Pacemaker: variables that describe a clone, and tools that
//! say where it is promoted. One script stands for all of these tools. It keeps only the agent's
//! promotion score: one that is negative or was deleted is a veto.

use std::path::Path;
use std::{fs, io};

use lifesign_os::error_text;
use lifesign_os::persist::{with_ending, write_new};

use crate::config::model::command::Command;
use crate::process::executor::PATH;

const SCRIPT: &str = include_str!("pacemaker.sh");
const TOOLS: [&str; 5] = ["crm_master", "crm_attribute", "crm_mon", "cibadmin", UNLESS_VETOED];
/// Runs its arguments, or fails while the agent vetoes a promotion.
const UNLESS_VETOED: &str = "unless_vetoed";
/// Where they are in the state directory: programs in /run may not be executed.
const FOLDER: &str = "tools";

/// Returns what a promotable agent finds in its environment besides what every agent does.
pub(super) fn environment(state_dir: &Path) -> Vec<(String, String)> {
    let tools = state_dir.join(FOLDER).display().to_string();
    let clone = [
        ("promotable", "true"),
        ("notify", "true"),
        ("globally_unique", "false"),
        ("clone_node_max", "1"),
        ("promoted_max", "1"),
        ("promoted_node_max", "1"),
        ("master_max", "1"),
        ("master_node_max", "1"),
    ];
    let path = format!("{tools}:{PATH}");
    // The library of agents gives a line in the language of bash to `$SHELL`.
    let places = [("HA_SBIN_DIR", &*tools), ("PATH", &path), ("SHELL", "/bin/bash")];
    let places = places.map(|(name, value)| (name.to_owned(), value.to_owned()));
    clone.map(meta).into_iter().chain(places).collect()
}

/// Makes the command `copy` fail while the agent vetoes a promotion.
pub(super) fn obey_veto(copy: &mut Option<Command>, state_dir: &Path) {
    let tool = state_dir.join(FOLDER).join(UNLESS_VETOED).display().to_string();
    let words = &mut copy.get_or_insert_with(|| Command::new(["echo", "unnamed"])).words;
    if words.first() != Some(&tool) {
        words.insert(0, tool);
    }
}

/// Returns whether the script at `path` names tools by which its instances talk to each other.
pub(super) fn shares_attributes(path: &str) -> bool {
    names_any(path, &["attrd_updater", "crm_resource", "crm_node"])
}

/// Returns whether the agent `name` at `path` seems to need Pacemaker even if it is not promoted.
pub(super) fn calls_tools(name: &str, path: &str) -> bool {
    // These record utilisation or a hint with the tools, and go on if that fails.
    !["VirtualDomain", "Xen"].contains(&name)
        && !names_any(path, &["\"promote\""])
        && (shares_attributes(path) || names_any(path, &TOOLS))
}

fn names_any(path: &str, words: &[&str]) -> bool {
    let text = fs::read_to_string(path).unwrap_or_default();
    let mut code = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    code.any(|line| words.iter().any(|it| line.contains(it)))
}

/// Returns what to do in place of the OCF agent `name`, if that works only under Pacemaker.
pub fn replacement(name: &str) -> Option<&'static str> {
    Some(match name {
        "ping" | "pingd" => "write ping = [\"ROUTER\"] at the top of the file",
        "ethmonitor" | "ovsmonitor" | "ifspeed" => "write a `[[group.ready]]` with `interface`",
        "HealthCPU" | "HealthIOWait" | "HealthSMART" | "SysInfo" | "SystemHealth"
        | "storage-mon" | "azure-events" | "azure-events-az" => {
            "write a `[[group.ready]]` with a `command`"
        }
        "ClusterMon" => "write a `[[notify]]`, or use lifesign-web",
        "attribute" | "NodeUtilization" | "lxd-info" | "machine-info" => {
            "place the groups by `prefer`, `with`, `apart` and `avoid`"
        }
        "controld" | "o2cb" => "let systemd run the lock manager, as gfs2.md says",
        "openstack-info"
        | "openstack-floating-ip"
        | "openstack-virtual-ip"
        | "openstack-cinder-volume" => "write a service whose commands call `openstack`",
        "rabbitmq-cluster" | "rabbitmq-server-ha" | "galera" => {
            "let systemd run it on every node, and give the virtual IP a health check"
        }
        "remote" => "make that host a `[[node]]` with votes = 0",
        _ => return None,
    })
}

/// Returns the variable in which agents find one of Pacemaker's meta-attributes.
pub(super) fn meta((name, value): (&str, &str)) -> (String, String) {
    (format!("OCF_RESKEY_CRM_meta_{name}"), value.to_owned())
}

/// Writes the tools for `node`, unless they are there.
///
/// # Errors
/// Why one cannot be written, in one line.
pub(super) fn install(state_dir: &Path, node: &str) -> Result<(), String> {
    let folder = state_dir.join(FOLDER);
    let write = |path: &Path| -> io::Result<()> {
        if fs::read_to_string(path).is_ok_and(|text| text == SCRIPT) {
            return Ok(());
        }
        fs::create_dir_all(&folder)?;
        // An agent may be running the old one.
        let new = with_ending(path, &format!(".{node}"));
        write_new(&new, SCRIPT.as_bytes(), 0o755)?;
        fs::rename(new, path)
    };
    TOOLS.iter().map(|tool| folder.join(tool)).try_for_each(|path| {
        write(&path).map_err(|error| {
            format!("write {}: {}; promotable agents call it", path.display(), error_text(&error))
        })
    })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_negative_or_deleted_promotion_score_is_a_veto() {
        let folder = Folder::new("veto");
        install(&folder.path, "alpha").unwrap();
        let call = |node: &str, line: &str| {
            // Another thread's child may still have the script open, which forbids to execute it.
            let mut shell = Command::new("/bin/sh");
            shell.current_dir(&folder.path).env("LIFESIGN_NODE", node);
            shell.args(format!("{FOLDER}/{line}").split(' ')).output().unwrap()
        };
        for (line, is_allowed) in [
            ("crm_master -G", true),
            ("crm_master -Q -l reboot -v -INFINITY", false),
            ("crm_master -N beta -v 5", false),
            ("crm_master -N ALPHA -v 0", true),
            ("crm_master -QD", false),
            ("crm_attribute -p -v10", true),
            ("crm_attribute --name other --update=-1", true),
            ("crm_attribute --name=master-db --update=-1", false),
            ("crm_attribute --promotion --update 7", true),
        ] {
            call("alpha", line);
            assert_eq!(call("alpha", "unless_vetoed true").status.success(), is_allowed, "{line}");
            assert!(call("beta", "unless_vetoed true").status.success(), "{line}");
        }
        assert_eq!(call("alpha", "crm_master -G --quiet").stdout, b"7\n");
    }
}
