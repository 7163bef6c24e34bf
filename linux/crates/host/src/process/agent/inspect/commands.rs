//! Whether a machine has the programs, the users and the secrets that commands name.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use lifesign_core::node::NodeId;
use nix::unistd::{AccessFlags, access};

use super::Inspector;
use crate::config::health_check::{Check, Probe};
use crate::config::model::command::Secret;
use crate::config::model::parameter::Parameter;
use crate::config::programs::Program;
use crate::config::webhook::Address;
use crate::config::{Config, Service};
use crate::process::executor::PATH;
use crate::process::executor::identity::Identity;
use crate::process::executor::secret::first_line;

impl Inspector {
    /// Looks at the commands of node `me`. The `settings` are those of the text `source`.
    pub(super) fn look_at_commands(&mut self, settings: &Config, me: NodeId, source: &str) {
        let name = settings.name_of(me);
        let (mut lacks, mut users, mut secrets) =
            (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for program in settings.programs().into_iter().filter(|it| it.concerns(me)) {
            if let Program::Check(group, Check { probe: Probe::Unit(unit), .. }) = program {
                self.look_at_checked_unit(unit, &group.name);
            }
            for command in program.commands().into_iter().filter(|it| it.runs_on(&name)) {
                // Agents and clients are looked at by themselves.
                if !matches!(
                    program,
                    Program::Service(_, Service { agent: Some(_), .. }) | Program::Client(_)
                ) {
                    // A program may come later, such as with a file system that its group mounts.
                    lacks.extend(lack(&command.words));
                    users.extend(command.user);
                }
                secrets.extend(command.secrets);
            }
            if let Some(Address { options, .. }) = program.url() {
                let missing = options.ca_file.iter().filter(|path| !path.is_file());
                lacks.extend(
                    missing.map(|it| format!("this host has no `ca_file` {}", it.display())),
                );
                secrets.extend(options.secrets.iter().cloned());
            }
        }
        self.advice.extend(lacks);
        // A directory of users that is out of reach must not keep a server from starting.
        for error in users.iter().filter_map(|user| Identity::find(user).err()) {
            self.advice.push(format!("{error}: its health checks and hooks fail until you add it"));
        }
        for Secret { name, path } in secrets {
            if let Err(why) = first_line(Path::new(&path)) {
                let span = source.find(&path).map_or(0..0, |at| at..at + path.len());
                self.lacks_secret(&Parameter { name, value: path, span }, &why);
            }
        }
    }
}

/// Returns why a command cannot be run on this machine, if it cannot.
fn lack(words: &[String]) -> Option<String> {
    let (program, path) = match words {
        [env, name, ..]
            if env == "/usr/bin/env" && !name.starts_with('-') && !name.contains(['=', '/']) =>
        {
            let mut paths = PATH.split(':').map(|folder| Path::new(folder).join(name));
            (name, paths.find(|path| path.is_file()))
        }
        [program, ..] => (program, Some(program.into()).filter(|it: &PathBuf| it.is_file())),
        [] => return None,
    };
    match (path, program.split_once(' ')) {
        (Some(path), _) if access(&path, AccessFlags::X_OK).is_ok() => None,
        (Some(path), _) => Some(format!("{0} may not be executed: chmod 755 {0}", path.display())),
        // The rest may be a password.
        (None, Some((first, _))) => Some(format!(
            "there is no program \"{first} ..\"; each argument is a string of its own: \
             [\"{first}\", \"..\"]"
        )),
        (None, None) => Some(format!("this host has no program {program}; install it")),
    }
}
