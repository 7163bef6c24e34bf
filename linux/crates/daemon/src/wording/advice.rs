//! What an operator should do, in words. The operator of the simulator does the same.

use std::path::Path;

use lifesign_control::report::evidence::AdviceReport;
use lifesign_host::config::Config;
use lifesign_node::advice::{Advice, Remedy};
use lifesign_os::text::list;

/// Other members answer a node no more once a copy has displaced it.
const AFTER_A_COPY: &str =
    "if a copy of this machine has run, switch that off and restart lifesign here";

/// Returns the advice of a node whose configuration is in `file`.
pub(crate) fn report(advice: Advice, settings: &Config, file: &Path) -> AdviceReport {
    let members: Vec<String> = advice.members.iter().map(|it| settings.name_of(it)).collect();
    let names = list(&members.iter().map(String::as_str).collect::<Vec<_>>());
    let (file, path) = (file.display(), path_check(settings));
    let text = match advice.remedy {
        Remedy::RepairLinks => format!(
            "no link of this node is up: repair its interface or address, or correct them in \
             {file} and reload lifesign"
        ),
        Remedy::StopOrAdd => "this node is not in the active configuration: if it was renamed, \
                              restart lifesign under the new name; else stop lifesign here; to add \
                              it again, empty its state_dir, and apply a file with it on a member"
            .to_owned(),
        Remedy::MendStop => format!(
            "a service does not stop on {names}: end it by hand, or correct its `stop` and reload \
             lifesign; the group goes on once that command succeeds, but after an interrupted \
             start not before `start_timeout` is over"
        ),
        Remedy::MendFence => format!(
            "a group cannot start here until {names} is fenced: repair the fence device; or make \
             sure that the machine is off, and run `lifesign fence confirm {}` here",
            members.first().map_or("NODE", String::as_str)
        ),
        Remedy::SwitchOffCopy => format!("a second machine runs as {names}: switch the copy off"),
        Remedy::Restart => format!(
            "a copy of {names} runs or has run: switch it off; if {names} is still lost after \
             that, restart lifesign there"
        ),
        Remedy::OpenFirewall => {
            format!(
                "heartbeats of {names} arrive, but answer none of this node: {path}; {AFTER_A_COPY}"
            )
        }
        Remedy::Reach => format!(
            "start lifesign on {names}, or on a replacement; if it runs, {path}, and that all \
             files have the right addresses and keys; {AFTER_A_COPY}"
        ),
        Remedy::FetchFile => format!(
            "if this node does not get the active configuration within some seconds, copy the \
             output of `lifesign settings` on another node to {file}, and restart lifesign here"
        ),
        Remedy::Reinstall => format!(
            "this node and {names} were installed with different files: on the wrong one, stop \
             lifesign, copy the right file, delete NODE.settings in {}, and start it",
            settings.state_dir.display()
        ),
        Remedy::ApplyFile => format!(
            "{file} waits for {names}: if it is the right file, run `lifesign apply {file}`; \
             if not, `lifesign settings --write`"
        ),
        Remedy::Readmit => format!(
            "give {names} a vote again: `lifesign settings --write`, then `lifesign apply {file}`"
        ),
        Remedy::Recover => recover(&members, &names),
        Remedy::Other => String::new(),
    };
    AdviceReport { remedy: advice.remedy, members, text }
}

fn recover(members: &[String], names: &str) -> String {
    if members.is_empty() {
        return "only if no node runs besides those that are listed as alive: `lifesign recover`"
            .to_owned();
    }
    let members = members.join(" ");
    format!(
        "only if {names} cannot be brought back and will stay off: `lifesign recover {members}`"
    )
}

fn path_check(settings: &Config) -> String {
    let ports = settings.links().filter_map(|(_, link)| Some(link.udp()?.port.to_string()));
    let mut ports: Vec<String> = ports.collect();
    ports.dedup();
    if ports.is_empty() {
        return "check the cables".to_owned();
    }
    format!("check that the network and all firewalls pass UDP port {}", ports.join(" and "))
}
