//! Converts the programs that Linux-HA kept running to companion programs.

use lifesign_host::config::client::{MOST, is_user};

use super::fault::{Faults, Place};
use super::ha_cf::{HaCf, Located};
use super::line::Line;
use crate::import::text::{Text, quoted};

/// A program that is kept running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Respawned {
    /// A unique name.
    pub name: String,
    /// The user as whom the program runs.
    pub user: String,
    /// Its absolute path and its arguments.
    pub command: Vec<String>,
}

const IPFAIL: &str = "built in: with `ping` and a serial link, a node that has lost its network \
    hands its groups to a node that clients can reach";

/// Programs of Linux-HA itself, with their replacements. They need the API of Linux-HA, which
/// lifesign does not have.
const KNOWN: [(&str, &str); 9] = [
    (
        "dopd",
        "it marks the peer's copy as outdated, and without that stale data could be promoted: keep \
         `fencing` and a fence-peer handler in drbd.conf, with one that needs no heartbeat, such \
         as `drbdadm outdate` by SSH; then remove the line. guard = \"fence\" does not replace it",
    ),
    ("ccm", "membership is built in; remove the line"),
    ("cib", NO_PACEMAKER),
    ("crmd", NO_PACEMAKER),
    ("pingd", "use `ping` lines, and remove this line"),
    ("stonithd", "add a `[[node.fence]]` to each node, and remove the line"),
    ("lha-snmpagent", "let the SNMP agent run `lifesign status --json`, and remove the line"),
    ("hbagent", "let the SNMP agent run `lifesign status --json`, and remove the line"),
    ("mgmtd", NO_PACEMAKER),
];

const NO_PACEMAKER: &str = "it belongs to Pacemaker; remove the line";

/// Returns the user and the words of the command. Only white space separates these words.
fn words<'t>(line: &Line<'t>) -> Vec<&'t str> {
    line.text.split_whitespace().skip(1).collect()
}

fn program<'t>(words: &[&'t str]) -> Option<&'t str> {
    words.get(1).and_then(|path| path.rsplit('/').next())
}

pub(super) fn respawn(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let words = words(line);
    let (Some(program), [user, command @ ..]) = (program(&words), words.as_slice()) else {
        return line.wrong(faults, "user or path is missing", "remove the line");
    };
    if program == "ipfail" {
        return line.remark(ha, IPFAIL);
    }
    if let Some((_, hint)) = KNOWN.iter().find(|(name, _)| *name == program) {
        let what = format!("{program} needs Linux-HA, which does not run");
        return line.wrong(faults, &what, *hint);
    }
    if !is_user(user) {
        return line.wrong(faults, "this is not a user name", "write the user before the path");
    }
    if !command.first().is_some_and(|path| path.starts_with('/')) {
        return line.wrong(faults, "the path is not absolute", "write the absolute path");
    }
    if ha.clients.len() == MOST {
        let what = format!("there are already {MOST} clients");
        return line.wrong(faults, &what, "make the program a unit of the service manager");
    }
    let value = Respawned {
        name: name_for(program, &ha.clients),
        user: (*user).to_owned(),
        command: command.iter().map(|word| (*word).to_owned()).collect(),
    };
    ha.clients.push(Located { value, place: line.place });
}

/// Returns a name for `program` that is not taken.
fn name_for(program: &str, taken: &[Located<Respawned>]) -> String {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let plain: String = program.chars().filter(|letter| is_letter(*letter)).take(50).collect();
    let plain = plain.trim_start_matches(['-', '.', '_']);
    let plain = if plain.is_empty() { "client" } else { plain };
    let is_free = |name: &String| !taken.iter().any(|other| other.value.name == *name);
    let numbered = (2..).map(|number| format!("{plain}-{number}"));
    let mut names = core::iter::once(plain.to_owned()).chain(numbered);
    names.find(is_free).unwrap_or_default()
}

pub(super) fn failfast(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    match program(&words(line)) {
        Some("ipfail") => line.remark(ha, IPFAIL),
        Some(_) => line.wrong(
            faults,
            "lifesign does not restart a host because a program has died",
            "make the program a service of a group, which moves when the service fails, or use \
             `respawn`",
        ),
        None => line.wrong(faults, "user or path is missing", "remove the line"),
    }
}

/// Writes the clients.
pub(super) fn write(text: &mut Text, clients: &[Located<Respawned>]) {
    for Located { value: Respawned { name, user, command }, place } in clients {
        text.table("[[client]]");
        remark(text, *place);
        text.key("name", &quoted(name));
        text.words("command", command);
        text.key("user", &quoted(user));
    }
}

fn remark(text: &mut Text, place: Place) {
    text.remark(&format!(
        "{place}: started again when it ends, except after exit status 100; the API of Linux-HA \
         is missing"
    ));
}
