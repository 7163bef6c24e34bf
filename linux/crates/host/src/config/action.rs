//! `[[group.action]]`: commands that run when the state of a group changes on a node.

use lifesign_core::time::Duration;
use lifesign_node::actions::State;
use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::DeValue;

use super::command::{self};
use super::members::Members;
use super::mistake::Mistakes;
use super::model::built_in::UnknownWord;
use super::table::{Table, parsed_of};
use super::value;
use crate::config::Group;
use crate::config::model::command::Command;
use crate::config::table::unknown_word;

/// The most actions of one group.
pub(crate) const MAX_ACTIONS: usize = 256;
/// The argument that stands for the new state.
pub const STATE: &str = "{state}";
/// The argument that stands for `priority` less the weights of the failed health checks.
pub const PRIORITY: &str = "{priority}";

/// One action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    pub command: Command,
    pub states: Vec<Trigger>,
    pub priority: u16,
    pub timeout: Option<Duration>,
}

/// A state in which an action runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "&str")]
pub struct Trigger(pub State);

impl From<Trigger> for &str {
    fn from(trigger: Trigger) -> Self {
        trigger.0.word()
    }
}

impl TryFrom<String> for Trigger {
    type Error = UnknownWord;

    fn try_from(word: String) -> Result<Self, UnknownWord> {
        state_of(&word).map(Self).ok_or_else(|| UnknownWord(State::ALL.map(State::word).into()))
    }
}

impl Action {
    /// Returns its command with the values for `{state}` and `{priority}`.
    pub fn command(&self, state: State, lost_weight: u16) -> Command {
        let filled = |word: &String| match word.as_str() {
            STATE => state.word().to_owned(),
            PRIORITY => self.priority.saturating_sub(lost_weight).max(1).to_string(),
            _ => word.clone(),
        };
        Command { words: self.command.words.iter().map(filled).collect(), ..self.command.clone() }
    }
}

impl Group {
    /// Returns the actions that `node` runs, in the order of the file.
    pub fn actions_on(&self, node: &str) -> impl Iterator<Item = &Action> {
        self.actions.iter().filter(move |action| action.command.runs_on(node))
    }
}

/// Reads the actions of a group.
pub(super) fn read(
    group: &mut Table<'_>,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Vec<Action> {
    let mut actions = Vec::new();
    for mut table in group.tables("action", MAX_ACTIONS, mistakes) {
        let states = read_states(&mut table, mistakes).into_iter().map(Trigger).collect();
        if !table.has("command") {
            table.missing("command", "[\"/usr/local/bin/..\"]", mistakes);
        }
        let command = command::read_with_nodes(&mut table, members, mistakes);
        let priority = table.integer("priority", 1..=255, mistakes);
        let priority = priority.and_then(|it| u16::try_from(it.into_inner()).ok()).unwrap_or(100);
        let timeout = table.parsed("limit", mistakes, value::span).map(Spanned::into_inner);
        table.finish(mistakes);
        actions.extend(command.map(|command| Action { command, states, priority, timeout }));
    }
    actions
}

/// Reads `on`: one state or several, and all if the key is not there.
fn read_states(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Vec<State> {
    let words = match table.value("on").map(Spanned::get_ref) {
        None => return State::ALL.into(),
        Some(DeValue::String(_)) => table.text("on", mistakes).into_iter().collect(),
        Some(_) => {
            let Some(words) = table.texts("on", mistakes) else { return Vec::new() };
            if table.len_of("on") == 0 {
                mistakes.add(words.span(), "`on` names no state").hint("write on = \"MASTER\"");
            }
            words.into_inner()
        }
    };
    let parse = |text: &str| {
        state_of(text).ok_or_else(|| unknown_word("state", text, &State::ALL.map(State::word)))
    };
    let states = words.iter().filter_map(|word| parsed_of(word, "on", mistakes, parse));
    states.map(Spanned::into_inner).collect()
}

fn state_of(text: &str) -> Option<State> {
    State::ALL.into_iter().find(|state| state.word().eq_ignore_ascii_case(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::config::change::{Change, Circumstances};
    use crate::config::sample::{EXAMPLE, example};

    fn parsed(keys: &str) -> Result<Config, String> {
        let text = format!("{EXAMPLE}[[group.action]]\n{keys}\n");
        Config::parse("test.toml", &text).map_err(|all| all.summary())
    }

    #[test]
    fn an_action_knows_where_and_when_it_runs() {
        let keys = "on = ['master', 'STOP']\nnodes = ['beta']\npriority = 102\nuser = 'db'\n\
                    command = ['/tell', '{state}', '{priority}', 'a {state}']";
        let settings = parsed(keys).unwrap();
        assert_eq!(settings.groups[0].actions_on("alpha").count(), 0);
        let action = settings.groups[0].actions_on("beta").next().unwrap();
        assert_eq!(action.states, [State::Master, State::Stop].map(Trigger));
        assert_eq!(action.timeout, None);
        let command = action.command(State::Master, 2);
        assert_eq!(command.user.as_deref(), Some("db"));
        assert_eq!(command.words, ["/tell", "MASTER", "100", "a {state}"]);
        assert_eq!(settings.digest(), example().digest());
        let unknown = settings.unknown_program([&example()].into_iter());
        assert_eq!(unknown.unwrap(), "an action of group www");
    }

    #[test]
    fn a_group_that_the_file_has_lost_keeps_its_actions() {
        let active = parsed("command = ['/tell']").unwrap();
        let renamed = Config::parse("", &EXAMPLE.replace("\"www\"", "\"web\"")).unwrap();
        let (me, up) = (active.node("alpha").unwrap(), active.groups().map(|it| it.0).collect());
        let here = Circumstances { me, up, overshoot: Duration::ZERO, authorities: &[] };
        for change in [Change::new, Change::agreed] {
            let running = change(&active, &renamed, &here).settings;
            assert_eq!(running.groups[0].actions, active.groups[0].actions);
        }
    }

    #[test]
    fn a_wrong_action_is_one_clear_line() {
        for (keys, part) in [
            ("on = 'MASTER'", "has no `command`"),
            ("command = ['/a']\non = 'primary'", "`on` cannot be"),
            ("command = ['/a']\non = []", "`on` names no state"),
            ("command = ['/a']\npriority = 0", "`priority` is out of range"),
        ] {
            assert!(parsed(keys).unwrap_err().contains(part), "{keys}");
        }
    }
}
