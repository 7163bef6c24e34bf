//! Units of systemd: whether they are there, whether they start by themselves, and whether they are
//! the program that they seem to be.

use lifesign_core::time::Duration;
use lifesign_node::rehearsal::schedule::Outcome;

use super::{Agent, Inspector};
use crate::config::model::agent::SYSTEMCTL;
use crate::config::model::command::Command;
use crate::precondition::program;
use crate::process::agent::{child, unit};

/// How long systemd may take to answer.
pub(super) const PATIENCE: Duration = Duration::from_millis(10_000);
/// How much it may say, in bytes.
const LONGEST: usize = 64 * 1024;

/// What systemd is asked of a unit.
const PROPERTIES: &str = "--property=LoadState,UnitFileState,Type,ExecStart,ConsistsOf,User,\
                          DynamicUser,RootDirectory,RootImage";

impl Inspector {
    /// Notes if systemd does not know the unit of a health check of `group`.
    pub(super) fn look_at_checked_unit(&mut self, unit: &str, group: &str) {
        let words = [SYSTEMCTL, "show", "--property=LoadState", "--", unit];
        let answer = child::ask(&words, &[], b"", PATIENCE, LONGEST);
        if answer.is_ok_and(|it| Answer(&it.text).value("LoadState") == Some("not-found")) {
            self.advice
                .push(format!("group {group}: there is no unit {unit}, so its health check fails"));
        }
    }

    pub(super) fn ask_systemd(&mut self, agent: &Agent, unit: &str, name: &str) {
        let text = match show(unit) {
            Ok(text) => text,
            Err(why) => return self.lacks(&agent.subject(), &why, None),
        };
        let answer = Answer(&text);
        if let Some((why, hint)) = answer.lack(unit) {
            self.lacks(&agent.subject(), &why, hint);
        }
        if answer.starts_by_itself() {
            self.advice.push(format!(
                "{name}: {unit} is enabled, so it starts at boot on nodes that do not hold its \
                 group: systemctl disable {unit}"
            ));
        }
        self.advice.extend(answer.idle().map(|hint| {
            format!(
                "{name}: {unit} runs no program that could fail, so lifesign cannot detect when \
                 the service is dead: {hint}"
            )
        }));
    }
}

fn show(unit: &str) -> Result<String, String> {
    let answer =
        child::ask(&[SYSTEMCTL, "show", PROPERTIES, "--", unit], &[], b"", PATIENCE, LONGEST);
    let text = answer
        .and_then(|it| if it.status.success() { Ok(it.text) } else { Err(it.status.to_string()) });
    text.map_err(|why| format!("systemd does not answer (systemctl: {why})"))
}

/// Tests the precondition that a unit is loaded, and has its programs and its user.
pub(crate) fn test_unit(unit: &str) -> Outcome {
    let text = match show(unit) {
        Ok(text) => text,
        Err(why) => return Outcome::Unanswered(why),
    };
    let answer = Answer(&text);
    if let Some((why, hint)) = answer.lack(unit) {
        return Outcome::Fails(why + &hint.map(|hint| format!("; {hint}")).unwrap_or_default());
    }
    let value = |key| answer.value(key).filter(|it| !["", "no"].contains(it));
    if ["DynamicUser", "RootDirectory", "RootImage"].into_iter().any(|key| value(key).is_some()) {
        return Outcome::Holds;
    }
    // The unit may give its user more rights, so only ask whether that exists.
    let user = value("User").filter(|it| it.parse::<u32>().is_err()).map(str::to_owned);
    let programs = answer.programs().map(|program| Command::new([program]));
    let mut commands = programs.chain([Command { user, ..Command::default() }]);
    match commands.find_map(|command| program::look_at(&command).err()) {
        Some(lack) if lack.missing().is_some_and(program::may_be_mounted) => {
            Outcome::Unverified(lack.to_string())
        }
        Some(lack) => Outcome::Fails(lack.to_string()),
        None => Outcome::Holds,
    }
}

/// What `systemctl show` says of a unit.
struct Answer<'a>(&'a str);

impl<'a> Answer<'a> {
    fn value(&self, key: &str) -> Option<&'a str> {
        let lines = self.0.lines().filter_map(|line| line.split_once('='));
        lines.filter(|(other, _)| *other == key).map(|(_, value)| value).next_back()
    }

    fn programs(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let commands = self.0.lines().filter_map(|line| line.strip_prefix("ExecStart="));
        commands
            .filter_map(|command| Some(command.split_once("path=")?.1.split(';').next()?.trim()))
    }

    /// Returns whether the unit starts with the machine.
    fn starts_by_itself(&self) -> bool {
        self.value("UnitFileState") == Some("enabled")
    }

    /// Returns why the unit cannot be started, with a cure.
    fn lack(&self, unit: &str) -> Option<(String, Option<String>)> {
        match self.value("LoadState") {
            Some("loaded") => None,
            Some("not-found") => Some((format!("there is no unit {unit}"), None)),
            Some("masked") => {
                Some(("the unit is masked".to_owned(), Some(format!("systemctl unmask {unit}"))))
            }
            state => Some((format!("the unit is {}", state.unwrap_or("unknown")), None)),
        }
    }

    /// Returns what to name in place of a unit that does nothing itself and only stands for others,
    /// as Debian's `postgresql.service` does.
    fn idle(&self) -> Option<String> {
        let is_idle = self.value("Type") == Some("oneshot")
            && self.programs().all(|program| program.rsplit('/').next() == Some("true"));
        let parts = unit::names_in(self.value("ConsistsOf").unwrap_or_default());
        let parts: Vec<String> = parts.filter(|part| part.ends_with(".service")).collect();
        is_idle.then(|| match parts.as_slice() {
            [] => "name the unit that runs the program".to_owned(),
            parts => format!("name {}", parts.join(" or ")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_must_be_loaded_and_should_not_start_by_themselves() {
        assert!(Answer("UnitFileState=enabled\n").starts_by_itself());
        for (text, expected) in [
            ("LoadState=loaded\nUnitFileState=disabled\n", None),
            ("LoadState=not-found\nUnitFileState=\n", Some("there is no unit x")),
            ("LoadState=masked\nUnitFileState=masked\n", Some("the unit is masked")),
            ("LoadState=bad-setting\n", Some("the unit is bad-setting")),
            ("", Some("the unit is unknown")),
        ] {
            assert!(!Answer(text).starts_by_itself(), "{text}");
            let said = Answer(text).lack("x").map(|(why, _)| why);
            assert_eq!(said.as_deref(), expected, "{text}");
        }
    }

    /// As systemd 252 of Debian 12 answers.
    #[test]
    fn a_unit_that_only_stands_for_others_is_told_from_one_that_runs_a_program() {
        let command = |path: &str| {
            format!("ExecStart={{ path={path} ; argv[]={path} ; ignore_errors=no ; pid=0 }}\n")
        };
        let nothing = command("/bin/true");
        for (text, expected) in [
            (
                format!("Type=oneshot\n{nothing}ConsistsOf=postgresql@15-main.service\n"),
                Some("name postgresql@15-main.service"),
            ),
            (format!("Type=oneshot\n{nothing}"), Some("name the unit that runs the program")),
            (format!("Type=oneshot\n{nothing}{}", command("/usr/sbin/iptables")), None),
            (format!("Type=forking\n{}", command("/usr/sbin/nginx")), None),
        ] {
            assert_eq!(Answer(&text).idle().as_deref(), expected, "{text}");
        }
    }
}
