//! Rules about who may do and see what: users, secrets, and a server's own file.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "page-acts-without-token",
        "A web page without actions can only read.",
        &[Change {
            file: "linux/crates/control/src/relay.rs",
            find: "=> self == Self::Act,",
            replace: "=> true,",
        }],
    ),
    caught(
        "page-applies-settings",
        "No web page reads or applies settings.",
        &[Change {
            file: "linux/crates/control/src/relay.rs",
            find: "_ => false,",
            replace: "_ => self == Self::Act,",
        }],
    ),
    caught(
        "relay-serves-everybody",
        "The relay serves only the process that has started it.",
        &[Change {
            file: "linux/crates/control/src/relay.rs",
            find: "!= self.client.as_raw()",
            replace: "== -self.client.as_raw()",
        }],
    ),
    caught(
        "witness-writes-any-file",
        "A quorum server can have only its own state written.",
        &[Change {
            file: "linux/crates/daemon/src/witness_server/storage.rs",
            find: "self.state.get(Path::new(&path))",
            replace: "self.state.get(Path::new(&path)).or(Some(&PathBuf::from(&path)))",
        }],
    ),
    caught(
        "unknown-user-is-root",
        "A check or hook of an unknown user does not run.",
        &[Change {
            file: "linux/crates/host/src/process/executor/identity.rs",
            find: "Err(unknown) => return io::Error::other(unknown),",
            replace: "Err(_) => {}",
        }],
    ),
    caught(
        "unsought-user-is-root",
        "A client whose user was not looked up does not run.",
        &[Change {
            file: "linux/crates/daemon/src/companions/clients.rs",
            find: "None if name.is_none() => None,",
            replace: "None if name.is_none() || users.is_empty() => None,",
        }],
    ),
    caught(
        "user-parted-from-command",
        "The user is part of the command, which others cannot change.",
        &[Change {
            file: "linux/crates/host/src/config/command.rs",
            find: "Command { user, secrets, ..command? }",
            replace: "Command { user: user.and(None), secrets, ..command? }",
        }],
    ),
    caught(
        "fence-under-any-node",
        "A fence agent stays under the node that has it in a server's own file.",
        &[Change {
            file: "linux/crates/host/src/config/programs.rs",
            find: "any(|own| own.name == node.name)",
            replace: "any(|_| true)",
        }],
    ),
    caught(
        "paths-from-others",
        "Folders and devices come from a server's own file.",
        &[Change {
            file: "linux/crates/host/src/config/programs.rs",
            find: "!known.contains(path)",
            replace: "!known.contains(path) && known.is_empty()",
        }],
    ),
    caught(
        "lost-secret-is-a-stop",
        "A service whose secret cannot be read does not count as stopped.",
        &[Change {
            file: "linux/crates/host/src/process/agent.rs",
            find: "judgement.is_missing &= service.stop.secrets.is_empty();",
            replace: "judgement.is_missing &= true;",
        }],
    ),
    caught(
        "answer-hidden",
        "What is taken out of a program's output is never its state or score.",
        &[Change {
            file: "linux/crates/host/src/process/executor/secret.rs",
            find: "&& !is_answer(value)",
            replace: "|| is_answer(value)",
        }],
    ),
    caught(
        "secret-repeated",
        "A password that a program repeats is taken out of its output.",
        &[Change {
            file: "linux/crates/host/src/process/executor/secret.rs",
            find: "const SHORTEST: usize = 4;",
            replace: "const SHORTEST: usize = 400;",
        }],
    ),
    caught(
        "secret-quoted",
        "A mistake quotes its line without secrets.",
        &[Change {
            file: "linux/crates/host/src/config/mistake.rs",
            find: "self.source = redacted(&self.source);",
            replace: "drop(redacted(&self.source));",
        }],
    ),
    caught(
        "secret-recorded",
        "A recording has no parameters of agents.",
        &[Change {
            file: "linux/crates/host/src/config/fields/service.rs",
            find: "environment.clear();",
            replace: "",
        }],
    ),
    caught(
        "webhook-path-shown",
        "Of a URL only the server is shown, or put on a command line.",
        &[Change {
            file: "linux/crates/host/src/config/webhook.rs",
            find: "format!(\"{}://{}\", self.scheme(), self.authority)",
            replace: "self.to_string()",
        }],
    ),
    caught(
        "cifs-login-is-no-secret",
        "The password in a login of CIFS is a secret.",
        &[Change {
            file: "linux/crates/host/src/config/redact/looks.rs",
            find: "runs(&[\"cifs\", \"smb\"])",
            replace: "runs(&[])",
        }],
    ),
    caught(
        "kg-key-is-no-secret",
        "The Kg key of IPMI is a secret.",
        &[Change {
            file: "linux/crates/host/src/config/redact/looks.rs",
            find: "\"hexadecimal_kg\",",
            replace: "\"pass\",",
        }],
    ),
];
