//! Reads a command of the configuration, with its `user`, `secrets` and `nodes`.

use toml::Spanned;

use super::client::user_of;
use super::members::Members;
use super::mistake::Mistakes;
use super::table::{Table, printable};
use super::value;
use crate::config::model::command::{Command, Secret};

const WITHOUT_COMMAND: &str = "a table without `command`";
const INSTEAD: &str = "leave it out, or write a `command` that does the same";

/// The most bytes in the names and paths of one command's secrets.
const MOST_BYTES: usize = 2048;

// `lifesign-http` of 0.2.0 reads a pair.
/// Reads a command: an absolute path and arguments.
pub(super) fn read_command(
    table: &mut Table<'_>,
    key: &'static str,
    mistakes: &mut Mistakes,
) -> Option<Command> {
    let words = table.texts(key, mistakes)?;
    let Some(program) = words.get_ref().first() else {
        mistakes
            .add(words.span(), format!("`{key}` is empty"))
            .hint("write [\"/path/of/program\", \"argument\", ..]");
        return None;
    };
    if !program.get_ref().starts_with('/') {
        mistakes
            .add(program.span(), format!("`{key}` must begin with an absolute path"))
            .label("not absolute")
            .hint("commands run without a shell or a search path: write \"/usr/bin/..\"");
    }
    if let Some(word) = words.get_ref().iter().find(|word| word.get_ref().contains('\0')) {
        mistakes.add(word.span(), format!("`{key}` has a NUL"));
    }
    Some(Command::new(words.get_ref().iter().map(|word| *word.get_ref())))
}

/// Reads the `command` of a check or a hook with its `user` and `secrets`.
pub(super) fn read(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Option<Command> {
    let command = read_command(table, "command", mistakes);
    let user = table.parsed("user", mistakes, user_of).map(Spanned::into_inner);
    if !table.has("command") {
        table.refuse("user", WITHOUT_COMMAND, INSTEAD, mistakes);
        if !table.has("webhook") {
            table.refuse("secrets", WITHOUT_COMMAND, INSTEAD, mistakes);
        }
        let _known = table.value("secrets");
        return None;
    }
    let secrets = read_secrets(table, mistakes);
    Some(Command { user, secrets, ..command? })
}

/// Reads the same, and the `nodes` that run the command.
pub(super) fn read_with_nodes(
    table: &mut Table<'_>,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Option<Command> {
    let command = read(table, mistakes);
    let nodes = read_nodes(table, members, mistakes);
    if !table.has("command") {
        table.refuse("nodes", WITHOUT_COMMAND, INSTEAD, mistakes);
    }
    Some(Command { nodes, ..command? })
}

pub(super) fn read_nodes(
    table: &mut Table<'_>,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Vec<String> {
    let Some(names) = table.texts("nodes", mistakes) else { return Vec::new() };
    if names.get_ref().is_empty() {
        mistakes
            .add(names.span(), "`nodes` names no node")
            .hint("leave the key out if the command runs on all nodes");
    }
    let known = names.get_ref().iter().filter(|name| members.node(name, mistakes).is_some());
    known.map(|name| (*name.get_ref()).to_owned()).collect()
}

pub(super) fn read_secrets(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Vec<Secret> {
    let Some(table) = table.table("secrets", mistakes) else { return Vec::new() };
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
        secrets.push(Secret { name: name.into_inner().into(), path: file.into_inner().into() });
    }
    if secrets.iter().map(|it| it.name.len() + it.path.len()).sum::<usize>() > MOST_BYTES {
        mistakes
            .add(table.span(), "`secrets` is too long")
            .label(format!("names and paths can have {MOST_BYTES} bytes"));
    }
    secrets.sort_unstable();
    secrets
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
    use crate::config::Config;
    use crate::config::programs::Program;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn each_command_keeps_its_user_and_secrets() {
        let secrets = "secrets = { WORD = \"/word\" }\n";
        let own = format!("command = [\"/bin/own\", \"--user\", \"root\"]\n{secrets}");
        let text = format!(
            "{EXAMPLE}{secrets}[[group.ready]]\n{own}user = \"one\"\n\
             [[notify]]\n{own}user = \"two\"\n[[client]]\nname = \"mon\"\n{own}"
        );
        let settings = Config::parse("test.toml", &text).unwrap();
        let mut users = Vec::new();
        for command in settings.programs().into_iter().flat_map(Program::commands) {
            assert_eq!(command.secrets, [Secret { name: "WORD".into(), path: "/word".into() }]);
            users.extend(command.user);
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
            let said = Config::parse("", &format!("{EXAMPLE}{text}")).unwrap_err().summary();
            assert!(said.contains(part), "{text}: {said}");
        }
    }
}
