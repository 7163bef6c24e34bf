//! `user`, `secrets` and `nodes` of a command.
//!
//! They are kept in front of its words, as a call of this program:
//!
//! ```text
//! /proc/self/exe run-as --user NAME --secret VARIABLE FILE --node NAME -- PROGRAM ARGUMENT..
//! ```
//!
//! So whatever copies, stores or compares a command cannot part it from them. The executor takes
//! all but the user out, and reads the secrets. `run-as` looks the user up, which may take long.

use toml::Spanned;

use super::client::{read_nodes, user_of};
use super::group::read_command;
use super::members::Members;
use super::mistake::Mistakes;
use super::model::agent::OURSELVES;
use super::table::{Table, printable};
use super::value;

const HEAD: [&str; 2] = [OURSELVES, "run-as"];
const USER: &str = "--user";
const SECRET: &str = "--secret";
const NODE: &str = "--node";
const TRIGGER: &str = "--trigger";
const END: &str = "--";
const WITHOUT_COMMAND: &str = "a table without `command`";
const INSTEAD: &str = "leave it out, or write a `command` that does the same";
/// The most bytes in the names and paths of one command's secrets.
const MOST_BYTES: usize = 2048;

/// How a command is run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Invocation<'w> {
    pub(crate) user: Option<&'w str>,
    /// Variables of its environment, each with the file that has the value.
    pub(crate) secrets: Vec<(&'w str, &'w str)>,
    /// The nodes that run it; all if there is none.
    pub(crate) nodes: Vec<&'w str>,
    /// When it runs, if it is an [action](super::action).
    pub(crate) trigger: Option<&'w str>,
}

impl<'w> Invocation<'w> {
    /// Returns how a command of the settings is run, and its own words.
    pub fn split(words: &'w [String]) -> (Self, &'w [String]) {
        let mut found = Self::default();
        let call = words.split_first_chunk::<2>().filter(|(head, _)| **head == HEAD);
        let mut rest = call.map(|(_, rest)| rest).unwrap_or_default();
        loop {
            rest = match rest {
                [flag, user, rest @ ..] if flag == USER => {
                    found.user = Some(user);
                    rest
                }
                [flag, name, file, rest @ ..] if flag == SECRET => {
                    found.secrets.push((name, file));
                    rest
                }
                [flag, node, rest @ ..] if flag == NODE => {
                    found.nodes.push(node);
                    rest
                }
                [flag, trigger, rest @ ..] if flag == TRIGGER => {
                    found.trigger = Some(trigger);
                    rest
                }
                [flag, own @ ..] if flag == END => return (found, own),
                _ => return (Self::default(), words),
            };
        }
    }

    /// Returns the command that runs `own` in this way.
    pub(crate) fn join(&self, own: &[String]) -> Vec<String> {
        if *self == Self::default() {
            return own.to_vec();
        }
        let user = self.user.into_iter().flat_map(|user| [USER, user]);
        let secrets = self.secrets.iter().flat_map(|(name, file)| [SECRET, name, file]);
        let nodes = self.nodes.iter().flat_map(|node| [NODE, node]);
        let trigger = self.trigger.into_iter().flat_map(|trigger| [TRIGGER, trigger]);
        let head = HEAD.into_iter().chain(user).chain(secrets).chain(nodes).chain(trigger);
        head.chain([END]).map(str::to_owned).chain(own.iter().cloned()).collect()
    }

    /// Returns the invocation that only changes the user.
    pub(crate) fn as_user(user: Option<&'w str>) -> Self {
        Self { user, ..Self::default() }
    }

    /// Returns the part that says where and when the command runs, which is no secret.
    pub(super) fn placement(self) -> Self {
        Self { user: None, secrets: Vec::new(), ..self }
    }

    pub(crate) fn runs_on(&self, node: &str) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }

    /// Reads `secrets`.
    pub(super) fn read_secrets(table: &mut Table<'w>, mistakes: &mut Mistakes) -> Self {
        let Some(table) = table.table("secrets", mistakes) else { return Self::default() };
        let mut secrets = Vec::new();
        for (name, file) in table.named_texts(mistakes) {
            if !is_variable(name.get_ref()) {
                mistakes
                    .add(
                        name.span(),
                        format!("`{}` is not a valid name for a secret", printable(name.get_ref())),
                    )
                    .hint("name a variable, as in PGPASSWORD; LIFESIGN_.. are lifesign's own");
            }
            check_secret_file(&file, mistakes);
            secrets.push((name.into_inner(), file.into_inner()));
        }
        if secrets.iter().map(|(name, file)| name.len() + file.len()).sum::<usize>() > MOST_BYTES {
            mistakes
                .add(table.span(), "`secrets` is too long")
                .label(format!("names and paths can have {MOST_BYTES} bytes"));
        }
        secrets.sort_unstable();
        Self { secrets, ..Self::default() }
    }
}

/// Returns the program of a command: all of it that may be shown.
pub fn program(words: &[String]) -> &str {
    let first = Invocation::split(words).1.first();
    // A whole command line may have been written as one word.
    first.and_then(|first| first.split(' ').next()).unwrap_or_default()
}

/// Reads the `command` of a check or a hook with its `user` and `secrets`.
pub(super) fn read(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Option<Vec<String>> {
    let words = read_command(table, "command", mistakes);
    let user = table.parsed("user", mistakes, user_of).map(Spanned::into_inner);
    if !table.has("command") {
        table.refuse("user", WITHOUT_COMMAND, INSTEAD, mistakes);
        if !table.has("webhook") {
            table.refuse("secrets", WITHOUT_COMMAND, INSTEAD, mistakes);
        }
        let _known = table.value("secrets");
        return None;
    }
    let Invocation { secrets, .. } = Invocation::read_secrets(table, mistakes);
    Some(Invocation { secrets, ..Invocation::as_user(user.as_deref()) }.join(&words?))
}

/// Reads the same, and the `nodes` that run the command.
pub(super) fn read_with_nodes(
    table: &mut Table<'_>,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Option<Vec<String>> {
    let words = read(table, mistakes);
    let nodes = read_nodes(table, members, mistakes);
    if !table.has("command") {
        table.refuse("nodes", WITHOUT_COMMAND, INSTEAD, mistakes);
    }
    let (invocation, own) = Invocation::split(words.as_ref()?);
    let names = nodes.iter().filter_map(|node| members.nodes.get(node.index()));
    Some(Invocation { nodes: names.map(|it| it.name.as_str()).collect(), ..invocation }.join(own))
}

/// Notes if what stands for a secret is no path.
pub(super) fn check_secret_file(text: &Spanned<&str>, mistakes: &mut Mistakes) {
    if let Err(misfit) = value::path(text.get_ref()) {
        mistakes
            .add(text.span(), "a secret is the path of a file")
            .label(misfit.why)
            .hint("write the secret into a file of mode 600, and its absolute path here");
    }
}

fn is_variable(name: &str) -> bool {
    name.starts_with(|letter: char| !letter.is_ascii_digit())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
        && !name.starts_with("LIFESIGN_")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Settings;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn each_command_keeps_its_user_and_secrets() {
        let secrets = "secrets = { WORD = \"/word\" }\n";
        let own = format!("command = [\"/bin/own\", \"--user\", \"root\"]\n{secrets}");
        let text = format!(
            "{EXAMPLE}{secrets}[[group.ready]]\n{own}user = \"one\"\n\
             [[notify]]\n{own}user = \"two\"\n[[client]]\nname = \"mon\"\n{own}"
        );
        let mut settings = Settings::parse("test.toml", &text).unwrap();
        let mut users = Vec::new();
        for words in settings.commands_mut(None) {
            let (invocation, own) = Invocation::split(words);
            assert_eq!(invocation.secrets, [("WORD", "/word")]);
            assert_eq!(Invocation::split(own), (Invocation::default(), own));
            users.extend(invocation.user);
        }
        assert_eq!(users, ["one", "two"]);
    }

    #[test]
    fn what_would_have_no_effect_is_refused() {
        let hook = |line: &str| format!("[[notify]]\ncommand = [\"/hook\"]\n{line}");
        let agent = "[[group.service]]\nname = \"a\"\nagent = \"systemd:a\"\nsecrets = {}";
        for (text, part) in [
            ("[[group.ready]]\ntcp = \"80\"\nuser = \"a\"", "`user` does not belong here"),
            ("[[notify]]\nmail = \"a@b\"\nuser = \"a\"", "`user` does not belong here"),
            (agent, "`secrets` does not belong here"),
            (&hook("user = \"\""), "this is not a valid user name"),
            (&hook("secrets = { A = \"word\" }"), "the path of a file"),
            (&hook("secrets = { \"A=\" = \"/a\" }"), "is not a valid name for a secret"),
            (&hook("secrets = { LIFESIGN_TOKEN = \"/a\" }"), "is not a valid name for a secret"),
            (&hook(&format!("secrets = {{ {} = \"/a\" }}", "A".repeat(3000))), "too long"),
        ] {
            let said = Settings::parse("", &format!("{EXAMPLE}{text}")).unwrap_err().summary();
            assert!(said.contains(part), "{text}: {said}");
        }
    }
}
