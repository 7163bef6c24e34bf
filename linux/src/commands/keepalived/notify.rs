//! The notify scripts of keepalived as hooks.

use super::block::Statement;
use super::source::Place;
use crate::commands::linux_ha::text::{Text, listed};

/// A program that is told of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Program {
    pub(super) place: Place,
    /// `notify`, `notify_master` and so on.
    pub(super) keyword: String,
    pub(super) command: String,
    /// `INSTANCE` or `GROUP`, its name, and its priority.
    pub(super) owner: (&'static str, String, u32),
}

impl Program {
    /// Reads the line `it` of an instance or a sync group.
    pub(super) fn read(it: &Statement, block: &Statement) -> Self {
        // A user and a group may follow a command in quotes.
        let is_quoted = it.value().contains(' ');
        let command = if is_quoted { it.value().to_owned() } else { it.values() };
        let priority = block.inside().iter().rfind(|line| line.keyword() == "priority");
        let (kind, priority) = match block.keyword() {
            "vrrp_sync_group" => ("GROUP", 0),
            _ => ("INSTANCE", priority.and_then(|line| line.value().parse().ok()).unwrap_or(100)),
        };
        let owner = (kind, block.value().to_owned(), priority);
        Self { place: it.place.clone(), keyword: it.keyword().to_owned(), command, owner }
    }

    /// Returns the line for a shell that tells a `notify` script of `state`.
    pub(super) fn called(&self, state: &str) -> String {
        let (kind, name, priority) = &self.owner;
        format!("{} {kind} '{}' {state} {priority}", self.command, name.replace('\'', r"'\''"))
    }
}

/// Writes the table that has the programs of a group called as keepalived called them.
pub(super) fn write_programs(text: &mut Text, group: &str, programs: &[&Program]) {
    let (mut holding, mut idle) = (Vec::new(), Vec::new());
    let mut is_written = Vec::new();
    for program in programs {
        let Program { place, keyword, command, .. } = program;
        match keyword.as_str() {
            "notify_master" => holding.push(command.clone()),
            "notify_backup" => idle.push(command.clone()),
            "notify" => {
                holding.push(program.called("MASTER"));
                idle.push(program.called("BACKUP"));
            }
            _ => {
                text.remark(&format!(
                    "{place}: {keyword} is left out: `idle` follows after a fault and after a stop, \
                     too"
                ));
                continue;
            }
        }
        is_written.push(place.to_string());
    }
    if holding.is_empty() && idle.is_empty() {
        return;
    }
    text.table("[[notify]]");
    text.remark(&format!(
        "{}: called when {group} has come to a server or has left it. If a program starts or stops \
         a service, write a [[group.service]] instead: lifesign waits for that",
        is_written.join(", ")
    ));
    let case = |state, commands: &[String]| {
        if commands.is_empty() {
            String::new()
        } else {
            format!("{state}) {};; ", commands.join("; "))
        }
    };
    let script = format!(
        "[ \"$LIFESIGN_GROUP\" = \"{group}\" ] || exit 0; case $LIFESIGN_STATE in {}{}esac",
        case("holding", &holding),
        case("idle", &idle)
    );
    text.key("command", &listed(&["/bin/sh", "-c", script.as_str()]));
    text.key("events", "[\"group\"]");
}
