//! `[[group.action]]`: commands that run when the state of a group changes on a node.
//!
//! The released [`Group`](super::Group) has no field for them. So each is kept as a [`Target`]
//! without events, whose [invocation](super::invocation) says when it runs.

use lifesign_core::time::Duration;
use lifesign_node::actions::State;
use toml::Spanned;
use toml::de::DeValue;

use super::document::unknown_word;
use super::invocation::{self, Invocation};
use super::members::Members;
use super::mistake::Mistakes;
use super::table::{Table, parsed_of};
use super::{Settings, Target, Way, value};

/// The most actions of one group.
pub(crate) const MAX_ACTIONS: usize = 256;
/// The argument that stands for the new state.
pub const STATE: &str = "{state}";
/// The argument that stands for `priority` less the weights of the failed health checks.
pub const PRIORITY: &str = "{priority}";

/// One action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action<'s> {
    pub(crate) group: &'s str,
    pub states: Vec<State>,
    priority: u16,
    /// Its command, with user, secrets and nodes.
    pub words: &'s [String],
    pub timeout: Option<Duration>,
}

impl<'s> Action<'s> {
    /// Returns the action that `target` stands for.
    pub fn of(target: &'s Target) -> Option<Self> {
        let Way::Command(words) = &target.way else { return None };
        let mut trigger = Invocation::split(words).0.trigger?.split(' ');
        let (group, priority) = (trigger.next()?, trigger.next()?.parse().ok()?);
        let timeout = Some(target.limit).filter(|limit| *limit != Duration::ZERO);
        Some(Self {
            group,
            states: trigger.filter_map(state_of).collect(),
            priority,
            words,
            timeout,
        })
    }

    /// Returns its command with the values for `{state}` and `{priority}`.
    pub fn command(&self, state: State, lost_weight: u16) -> Vec<String> {
        let filled = |word: &String| match word.as_str() {
            STATE => state.word().to_owned(),
            PRIORITY => self.priority.saturating_sub(lost_weight).max(1).to_string(),
            _ => word.clone(),
        };
        self.words.iter().map(filled).collect()
    }
}

impl Settings {
    /// Returns the actions of `group` that `node` runs, in the order of the file.
    pub fn actions(&self, group: &str, node: &str) -> Vec<Action<'_>> {
        let all = self.notify.iter().filter_map(Action::of);
        all.filter(|it| it.group == group && Invocation::split(it.words).0.runs_on(node)).collect()
    }
}

/// Reads the actions of the group called `name`.
pub(super) fn read(
    group: &mut Table<'_>,
    name: &str,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Vec<Target> {
    let mut targets = Vec::new();
    for mut table in group.tables("action", MAX_ACTIONS, mistakes) {
        let states = read_states(&mut table, mistakes);
        if !table.has("command") {
            table.missing("command", "[\"/usr/local/bin/..\"]", mistakes);
        }
        let words = invocation::read_with_nodes(&mut table, members, mistakes);
        let priority =
            table.integer("priority", 1..=255, mistakes).map_or(100, Spanned::into_inner);
        let limit = table.parsed("limit", mistakes, value::span).map(Spanned::into_inner);
        table.finish(mistakes);
        let Some(words) = words else { continue };
        let states: Vec<&str> = states.into_iter().map(State::word).collect();
        let trigger = format!("{name} {priority} {}", states.join(" "));
        let (invocation, own) = Invocation::split(&words);
        let way = Way::Command(Invocation { trigger: Some(&trigger), ..invocation }.join(own));
        targets.push(Target { way, events: Vec::new(), limit: limit.unwrap_or(Duration::ZERO) });
    }
    targets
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
    use crate::config::sample::{EXAMPLE, example};

    fn parsed(keys: &str) -> Result<Settings, String> {
        let text = format!("{EXAMPLE}[[group.action]]\n{keys}\n");
        Settings::parse("test.toml", &text).map_err(|all| all.summary())
    }

    #[test]
    fn an_action_knows_where_and_when_it_runs() {
        let keys = "on = ['master', 'STOP']\nnodes = ['beta']\npriority = 102\nuser = 'db'\n\
                    command = ['/tell', '{state}', '{priority}', 'a {state}']";
        let settings = parsed(keys).unwrap();
        assert_eq!(settings.actions("www", "alpha"), []);
        let [action] = settings.actions("www", "beta").try_into().unwrap();
        assert_eq!((&action.states[..], action.timeout), (&[State::Master, State::Stop][..], None));
        let command = action.command(State::Master, 2);
        let (invocation, own) = Invocation::split(&command);
        assert_eq!(invocation.user, Some("db"));
        assert_eq!(own, ["/tell", "MASTER", "100", "a {state}"]);
        assert_eq!(settings.digest(), example().digest());
        let unknown = settings.unknown_program([&example()].into_iter());
        assert_eq!(unknown.unwrap(), "an action of group www");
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
