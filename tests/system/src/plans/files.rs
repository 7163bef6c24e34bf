//! The configuration file of a shape, and the operator's edits of it.

use std::collections::BTreeSet;
use std::path::Path;

use super::plan::Edit;
use super::scenery::{APP, DISK, WWW, services_of};
use super::shape::{Database, Shape, Voters};
use super::{database, fences};
use crate::postgres::PATIENT;
use crate::trial::Setup;

/// Spans that a busy machine keeps, at which a failover still takes but seconds.
const SPANS: &str = "dead = \"1s\"\npromise = \"1500ms\"\nsettle = \"2s\"\n";

/// Every limit, with much room for a machine that does other things.
const LIMITS: &str = "start_limit = \"15s\"\nstop_limit = \"3s\"\nmonitor_limit = \"15s\"\n\
    monitor_interval = \"1500ms\"\nrestarts = 9\n";

/// A failure of one round is forgotten in the next.
const WINDOW: &str = "failure_window = \"5s\"\n";

/// Returns what the trial is built from: two networks, and a group for each way to serve.
pub(super) fn setup(shape: Shape) -> Setup {
    let nodes = shape.nodes();
    let is_fenced = shape.voters == Voters::FencedPair;
    let guard = |usual| if is_fenced { "fence" } else { usual };
    let has_long_promises = shape.has_watchdog || shape.database.is_some();
    let setup = Setup::of(nodes)
        .with_witness(shape.has_witness())
        .with_longest_promise(if has_long_promises { "12s" } else { "8s" })
        .with_second_link()
        .with_spans(if shape.database.is_some() { PATIENT } else { SPANS })
        .with_timing("heartbeat = \"100ms\"\noffer = \"1s\"")
        .with_each(fences::TABLE)
        .with_group(APP, nodes)
        .with_group(DISK, nodes)
        .with_table(WWW, guard("address"), &services(WWW))
        .with_table(APP, guard("stop"), &services(APP))
        .with_table(DISK, "fence", &services(DISK));
    match shape.database {
        None => setup,
        Some(Database::Redis) => setup.with_group("db", nodes),
        Some(_) => setup.with_group("db", nodes).with_group("read", nodes),
    }
}

/// Returns the services of a group: OCF agents for one, and commands for the others. All are the
/// same script, which is told what it serves, since their names may change.
fn services(group: &str) -> String {
    let service = |name: &&str| {
        let command = |action| {
            format!("{action} = [\"DIRECTORY/service\", \"{action}\", \"{group}.{name}\"]\n")
        };
        let program = if group == APP {
            format!("agent = \"ocf:own:service\"\nparameters = {{ serves = \"{group}.{name}\" }}\n")
        } else {
            ["start", "stop", "monitor"].map(command).concat()
        };
        format!("[[group.service]]\nname = \"{name}\"\n{program}{LIMITS}")
    };
    format!("{WINDOW}{}", services_of(group).iter().map(service).collect::<String>())
}

/// Returns the file of a shape after these `edits`.
pub(super) fn text(shape: Shape, edits: &BTreeSet<Edit>, directory: &Path) -> String {
    let mut text = setup(shape).text(directory);
    if let Some(database) = shape.database {
        text.truncate(text.find("[[group]]\nname = \"db\"").expect("its group"));
        text += &database::groups(database);
    }
    if shape.voters == Voters::FencedPair {
        text =
            text.replace("[\"majority\"]", "[\"majority\", \"two-nodes\"]\nfence_delay = \"2s\"");
    }
    let votes = if shape.voters == Voters::Weighted { [3, 2] } else { [1, 1] };
    for (name, votes) in shape.nodes().iter().zip(votes) {
        let line = format!("name = \"{name}\"\n");
        text = text.replace(&line, &format!("{line}votes = {votes}\n"));
    }
    if shape.has_watchdog {
        let device = |name: &&str| format!("{name} = \"{}/{name}.watchdog\"", directory.display());
        let devices: Vec<String> = shape.nodes().iter().map(device).collect();
        text += &format!(
            "\n[watchdog]\ndevice = {{ {} }}\ntimeout = \"1s\"\nreset_timeout = \"300ms\"\n\
             required = true\n",
            devices.join(", ")
        );
    }
    edits.iter().fold(text, |text, edit| edit.change(&text))
}

impl Edit {
    fn change(self, text: &str) -> String {
        let exchange = |text: &str, one: &str, other: &str| {
            text.replacen(one, "\0", 1).replacen(other, one, 1).replace('\0', other)
        };
        let rename = |names: [&str; 2]| {
            names.iter().fold(text.to_owned(), |text, name| {
                text.replace(&format!("name = \"{name}\""), &format!("name = \"{name}2\""))
            })
        };
        match self {
            Self::Votes => exchange(text, "\"alpha\"\nvotes = 3", "\"alpha\"\nvotes = 1"),
            Self::Promise => {
                let text = text.replace("promise = \"1500ms\"", "promise = \"1200ms\"");
                text.replace("promise = \"2400ms\"", "promise = \"2200ms\"")
            }
            Self::StopTimeout => text.replace("stop_limit = \"3s\"", "stop_limit = \"2500ms\""),
            Self::Guard => {
                text.replacen("guard = \"stop\"\nconflict", "guard = \"fence\"\nconflict", 1)
            }
            Self::Failback => {
                text.replace(WINDOW, &format!("{WINDOW}failback = \"on\"\nhold_off = \"1s\"\n"))
            }
            Self::SwapAddresses => exchange(text, "10.77.0.100/", "10.77.0.101/"),
            Self::RenameGroups => rename([APP, DISK]),
            Self::RenameServices => rename(["two", "data"]),
            Self::RemoveService => {
                let from = text.find("[[group.service]]\nname = \"two").expect("the service");
                let (before, rest) = text.split_at(from);
                format!("{before}{}", &rest[rest.find("[[group]]").expect("the next group")..])
            }
            Self::Successor => text.replace("/service\", ", "/successor\", "),
        }
    }
}

#[cfg(test)]
mod tests {
    use lifesign_host::config::Config;

    use super::super::draw::edits_of;
    use super::*;

    #[test]
    fn each_edit_makes_another_file_that_is_valid() {
        for voters in [Voters::Three, Voters::Pair, Voters::FencedPair, Voters::Weighted] {
            let shape = Shape { has_watchdog: true, ..Shape::of(voters) };
            let file =
                |edits: &[Edit]| text(shape, &edits.iter().copied().collect(), Path::new("/a"));
            for edit in edits_of(shape) {
                assert_ne!(file(&[edit]), file(&[]), "{edit:?}");
                Config::parse("edited", &file(&[edit])).unwrap();
            }
            Config::parse("edited", &file(&edits_of(shape))).unwrap();
        }
    }
}
