//! The words and the user of a script.
//!
//! keepalived splits the line into words, and then the first value once more: that is the command.
//! No shell sees it (`notify_script_init` and `set_script_params_array` in `lib/notify.c`).

use lifesign_host::config::client::is_user;
use lifesign_host::config::keepalived::{Fault, FaultExt, Statement, words};

use crate::import::account::{Account, Remark, open, settled};
use crate::import::text::{Text, quoted};
use crate::linux_ha::surroundings::Surroundings;

/// As whom keepalived runs scripts if there is such a user and the file names none.
const USUAL_USER: &str = "keepalived_script";

const IGNORED: Remark<'_> = open(
    "keepalived never runs this script, and it is left out: a quote is not closed, or what follows \
     the command is no user. Arguments belong into the quotes of the command.",
);
const SHELL: Remark<'_> = open(
    "keepalived runs no shell, so the program gets these words as arguments, as it does here. \
     Write [\"/bin/sh\", \"-c\", \"..\"] if a shell was meant.",
);
const USER: Remark<'_> = open(
    "keepalived takes the word after a command for a user, and never runs the script if there is \
     no such user. This host has none. If it was meant as an argument, move it into `command`.",
);
const SECURITY: Remark<'_> = open(
    "With this, keepalived runs scripts as the user keepalived_script, and not at all without that \
     user. This host has none: create it on the nodes, or remove `user` to run them as root.",
);
const UNGUARDED: Remark<'_> = settled(
    "keepalived does not run a script as root that another user can change. lifesign does, and \
     `lifesign check` warns of each such script.",
);
const GROUP: Remark<'_> =
    open("A script runs with the groups of its user here, not with this one.");

/// A program with its arguments, and who runs it unless root does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Command {
    pub(super) words: Vec<String>,
    pub(super) user: Option<String>,
}

/// Who runs the scripts of a file that name nobody.
#[derive(Debug)]
pub(super) struct Users<'f, 's> {
    here: &'s dyn Surroundings,
    /// The line `script_user`.
    named: Option<&'f Statement>,
    /// The line `enable_script_security`.
    security: Option<&'f Statement>,
}

impl<'f, 's> Users<'f, 's> {
    pub(super) const fn new(here: &'s dyn Surroundings) -> Self {
        Self { here, named: None, security: None }
    }

    /// Takes `script_user` or `enable_script_security`.
    pub(super) fn read(&mut self, line: &'f Statement, account: &mut Account) {
        if line.take_words().first() == Some(&"script_user") {
            self.named = Some(line);
        } else {
            account.note(&line.place, line.keyword(), UNGUARDED);
            self.security = Some(line);
        }
    }

    /// Returns the user of a script whose own line `user` is this.
    pub(super) fn of(&self, own: Option<&Statement>, account: &mut Account) -> Option<String> {
        let Some(line) = own.or(self.named).filter(|line| line.len() > 1) else {
            let is_here = self.here.has_user(USUAL_USER);
            if let Some(line) = self.security.filter(|_| !is_here) {
                account.note(&line.place, line.keyword(), SECURITY);
            }
            return (is_here || self.security.is_some()).then(|| USUAL_USER.to_owned());
        };
        line.take_words();
        user_of(line, line.peek(1), line.peek(2), account)
    }
}

fn user_of(line: &Statement, user: &str, group: &str, account: &mut Account) -> Option<String> {
    if !group.is_empty() && group != user {
        account.note(&line.place, group, GROUP);
    }
    (user != "root").then(|| user.to_owned())
}

impl Command {
    /// Takes the line `script` of a check, and returns its command without a user.
    pub(super) fn of_check(line: &Statement, account: &mut Account) -> Option<Self> {
        let (words, rest) = split(line, account)?;
        if !rest.is_empty() {
            let remark = "keepalived ignores these words, and they are left out. Arguments belong \
                          into the quotes of the command.";
            account.note(&line.place, &rest.join(" "), open(remark));
        }
        Some(Self { words, user: None })
    }

    /// Takes a line such as `notify_master "COMMAND" [USER [GROUP]]`.
    pub(super) fn of_notify(
        line: &Statement,
        users: &Users<'_, '_>,
        account: &mut Account,
    ) -> Option<Self> {
        let (words, rest) = split(line, account)?;
        let user = match rest.as_slice() {
            [] => users.of(None, account),
            [user, ..] if !is_user(user) || !user.starts_with(|it: char| !it.is_ascii_digit()) => {
                account.set_aside(line, IGNORED);
                return None;
            }
            [user, rest @ ..] => {
                if user != "root" && !users.here.has_user(user) {
                    account.note(&line.place, user, USER);
                }
                user_of(line, user, &rest.join(" "), account)
            }
        };
        Some(Self { words, user })
    }

    pub(super) fn write(&self, text: &mut Text) {
        text.words("command", &self.words);
        self.user.iter().for_each(|user| text.key("user", &quoted(user)));
    }
}

/// Takes a line, and returns the words of its command and those that follow it.
fn split(line: &Statement, account: &mut Account) -> Option<(Vec<String>, Vec<String>)> {
    line.take_words();
    if line.peek(1).starts_with(['“', '”', '„', '‘', '’']) {
        let what = "typographic quotes, which keepalived takes for letters";
        account.fault(Fault::new(&line.place, what, "write plain ones: \""));
    }
    let outer = words::quoted(&line.text).unwrap_or_default();
    let command = outer.get(1).and_then(|it| words::quoted(it)).filter(|it| !it.is_empty());
    let Some(mut command) = command else {
        account.set_aside(line, IGNORED);
        return None;
    };
    let is_of_shell = |word: &&String| {
        ["|", "||", "&&", ";", "&", "[", "[[", "if"].contains(&word.as_str())
            || [">", "2>", "&>", "1>", "`", "$("].iter().any(|it| word.starts_with(it))
    };
    match command[0].chars().next() {
        // The one thing that keepalived gives to a shell: whether a file can be opened.
        Some('<') => command = vec!["/bin/sh".to_owned(), "-c".to_owned(), command.join(" ")],
        _ => {
            if let Some(word) = command.iter().find(is_of_shell) {
                account.note(&line.place, word, SHELL);
            }
            if !command[0].contains('/') {
                command.insert(0, "/usr/bin/env".to_owned());
            } else if !command[0].starts_with('/') {
                // keepalived works in the root directory.
                command[0] = format!("/{}", command[0].trim_start_matches("./"));
            }
        }
    }
    super::script::inspect(&line.place, &command, account);
    Some((command, outer[2..].to_vec()))
}
