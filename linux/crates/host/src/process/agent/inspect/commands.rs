//! Whether a machine has the programs, the users and the secrets that commands name.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use lifesign_core::node::NodeId;
use nix::unistd::{AccessFlags, access};

use super::Inspector;
use crate::config::health_check::Probe;
use crate::config::invocation::Invocation;
use crate::config::webhook::Address;
use crate::config::{Settings, Way};
use crate::process::agent::Parameter;
use crate::process::executor::PATH;
use crate::process::executor::identity::Identity;
use crate::process::executor::secret::first_line;
use crate::process::http_helper;

impl Inspector {
    /// Looks at the commands of node `me`. The `settings` are those of the text `source`.
    pub(super) fn look_at_commands(&mut self, settings: &mut Settings, me: NodeId, source: &str) {
        self.look_at_programs(settings, me);
        let (mut users, mut secrets) = (BTreeSet::new(), BTreeSet::new());
        let webhooks: Vec<Address> = webhooks(settings).cloned().collect();
        for (name, file) in webhooks.iter().flat_map(|it| &it.options.secrets) {
            secrets.insert((name.as_str(), file.as_str()));
        }
        for words in settings.commands_mut(Some(me)) {
            let (invocation, _) = Invocation::split(words);
            users.extend(invocation.user);
            secrets.extend(invocation.secrets);
        }
        // A directory of users that is out of reach must not keep a server from starting.
        for error in users.into_iter().filter_map(|user| Identity::find(user).err()) {
            self.advice.push(format!("{error}: its health checks and hooks fail until you add it"));
        }
        for (name, file) in secrets {
            if let Err(why) = first_line(Path::new(file)) {
                let span = source.find(file).map_or(0..0, |at| at..at + file.len());
                self.lacks_secret(&Parameter { name: name.into(), value: file.into(), span }, &why);
            }
        }
    }

    /// Notes what is missing of the programs that no agent stands for. They may come later, such as
    /// with a file system that their group mounts.
    fn look_at_programs(&mut self, settings: &Settings, me: NodeId) {
        let (name, mut commands) = (settings.name_of(me), Vec::new());
        let mut urls: Vec<&Address> = webhooks(settings).collect();
        for group in settings.groups.iter().filter(|group| group.prefer.contains(&me)) {
            for mut service in group.services.iter().filter(|it| it.agent.is_none()).cloned() {
                commands.extend(service.commands_mut().into_iter().map(std::mem::take));
            }
            for check in group.checks_on(&name) {
                match &check.probe {
                    Probe::Command(words) => commands.push(words.clone()),
                    Probe::Http(address) => urls.push(address),
                    Probe::Unit(unit) => self.look_at_checked_unit(unit, &group.name),
                    _ => {}
                }
            }
        }
        commands.extend(settings.notify.iter().filter_map(|target| match &target.way {
            Way::Command(words) => Some(words.clone()),
            Way::Mail(_) => Some(vec!["/usr/sbin/sendmail".to_owned()]),
            Way::Webhook(_) => None,
        }));
        commands.retain(|words| Invocation::split(words).0.runs_on(&name));
        commands.extend(urls.first().map(|_| vec![http_helper::path().display().to_string()]));
        let mut lacks: BTreeSet<String> = commands.iter().filter_map(|it| lack(it)).collect();
        let ca_files = urls.iter().filter_map(|it| it.options.ca_file.as_ref());
        let missing = ca_files.filter(|path| !path.is_file());
        lacks.extend(missing.map(|it| format!("this host has no `ca_file` {}", it.display())));
        self.advice.extend(lacks);
    }
}

fn webhooks(settings: &Settings) -> impl Iterator<Item = &Address> {
    settings.notify.iter().filter_map(|target| match &target.way {
        Way::Webhook(address) => Some(address),
        Way::Command(_) | Way::Mail(_) => None,
    })
}

/// Returns why a command cannot be run on this machine, if it cannot.
fn lack(words: &[String]) -> Option<String> {
    let (program, path) = match Invocation::split(words).1 {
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
