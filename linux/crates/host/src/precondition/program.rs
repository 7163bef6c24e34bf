//! Whether a host has the programs, interpreters, users and secrets that commands name.

use std::fmt;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use lifesign_node::rehearsal::condition::{Impact, Kind};
use lifesign_node::rehearsal::schedule::Outcome;
use lifesign_os::program::OURSELVES;
use nix::unistd::{AccessFlags, access};
use serde::{Deserialize, Serialize};

use super::{Precondition, Probe, Resource, Role, Site, TIMEOUT};
use crate::config::model::command::Command;
use crate::config::programs::Program;
use crate::process::executor::identity::{Identity, NoUser};
use crate::process::executor::secret::first_line;
use crate::process::executor::{PATH, message, run_here};

/// Programs whose first argument, if it is a path, is a script that they read.
const INTERPRETERS: [&str; 6] = ["sh", "bash", "dash", "perl", "python", "python3"];
/// How much of a script's first line Linux reads, and how many interpreters it follows.
const FIRST_LINE_LEN: u64 = 256;
const MOST_DEPTH: usize = 4;
/// The most bytes of a command. Linux runs none with a longer argument.
const LONGEST_COMMAND: usize = 128 * 1024;

/// The commands of one service, health check, action, hook or client.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Programs {
    commands: Vec<Command>,
    ca_file: Option<PathBuf>,
    /// Whether services run before them, which may mount their file system.
    come_late: bool,
}

/// Why a command cannot be run.
#[derive(Debug)]
pub(crate) enum Lack {
    Program(PathBuf),
    Permission(PathBuf),
    Interpreter(PathBuf, Box<Self>),
    User(NoUser),
    Access(PathBuf, String),
    /// The command of this program is too long.
    Room(PathBuf),
}

impl Resource for Program<'_> {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition> {
        let (impact, subject, come_late) = match self {
            Self::Service(group, it) => {
                let is_first =
                    group.all_services().next().is_some_and(|first| first.name == it.name);
                (Impact::Start, it.name.as_str(), !is_first || group.with.is_some())
            }
            Self::Action(group, _) => (Impact::Verdict, "action", !group.services.is_empty()),
            Self::Check(..) => (Impact::Verdict, "health check", false),
            Self::Target(_) => (Impact::Verdict, "notify", false),
            Self::Client(client) => (Impact::Verdict, client.name.as_str(), false),
        };
        let (mut commands, options) = (self.commands(), self.url().map(|url| &url.options));
        commands.retain(|command| command.runs_on(&site.settings.name_of(site.me)));
        commands.extend(
            options.map(|it| Command { secrets: it.secrets.clone(), ..Command::default() }),
        );
        if commands.is_empty() {
            return Vec::new();
        }
        let programs =
            Programs { commands, ca_file: options.and_then(|it| it.ca_file.clone()), come_late };
        vec![site.needs((Kind::Program, impact), subject, Probe::Programs(programs))]
    }
}

impl Programs {
    pub(super) fn test(&self, role: Role) -> Outcome {
        let mut secrets = self.commands.iter().flat_map(|command| &command.secrets);
        let secret = secrets
            .find_map(|it| Some((Path::new(&it.path), first_line(Path::new(&it.path)).err()?)));
        let may_come = |path| self.come_late && role != Role::Holder && may_be_mounted(path);
        let lacks: Vec<Lack> = self.commands.iter().filter_map(|it| look_at(it).err()).collect();
        let lacks = lacks.iter().map(|it| (it.missing().is_some_and(may_come), it.to_string()));
        let ca_file = self.ca_file.iter().filter(|path| !path.is_file());
        let ca_file =
            ca_file.map(|it| (false, format!("this host has no `ca_file` {}", it.display())));
        let all = lacks.chain(ca_file).chain(secret.map(|(path, why)| (may_come(path), why)));
        match all.min_by_key(|(may_come, _)| *may_come) {
            Some((false, why)) => Outcome::Fails(why),
            Some((true, why)) => {
                Outcome::Unverified(format!("{why}, unless an earlier service mounts it"))
            }
            None => Outcome::Holds,
        }
    }
}

/// Returns whether a missing file could come with a file system. It could not if its directory is
/// there, and has other files.
pub(crate) fn may_be_mounted(path: &Path) -> bool {
    path.is_absolute()
        && !path.parent().is_some_and(|it| fs::read_dir(it).is_ok_and(|mut it| it.next().is_some()))
}

/// Fails if a command cannot be run.
pub(crate) fn look_at(command: &Command) -> Result<(), Lack> {
    let words: Vec<&str> = command.words.iter().map(String::as_str).collect();
    if words.iter().map(|word| word.len() + 1).sum::<usize>() > LONGEST_COMMAND {
        return Err(Lack::Room(command.program().into()));
    }
    let (path, Some(user)) = (find(&words, 0)?, &command.user) else { return Ok(()) };
    let (identity @ Some(_), Some(path)) = (Identity::find(user).map_err(Lack::User)?, path) else {
        return Ok(());
    };
    // Only the kernel knows what modes, access lists and mount options allow together.
    let arguments = ["test", "-x", &path.to_string_lossy()].map(str::to_owned).into();
    let limit_us = TIMEOUT.as_micros();
    match run_here(&message::Command { arguments, identity, limit_us, ..Default::default() }).0 {
        message::Outcome::Exited(1) => Err(Lack::Access(path, user.clone())),
        _ => Ok(()),
    }
}

/// Returns the file that `words` run, unless that is lifesign itself.
fn find(words: &[&str], depth: usize) -> Result<Option<PathBuf>, Lack> {
    let (program, arguments) = match words {
        ["/usr/bin/env", name, rest @ ..] if !name.starts_with('-') && !name.contains('=') => {
            (name, rest)
        }
        [] | [OURSELVES, ..] => return Ok(None),
        [program, rest @ ..] => (program, rest),
    };
    // An absolute path takes the place of the folder.
    let mut paths = PATH.split(':').map(|folder| Path::new(folder).join(program));
    let path = paths.find(|path| path.is_file()).ok_or_else(|| Lack::Program(program.into()))?;
    access(&path, AccessFlags::X_OK).map_err(|_| Lack::Permission(path.clone()))?;
    let script = arguments.first().map(Path::new).filter(|it| it.is_absolute() && !it.exists());
    if let Some(script) = script.filter(|_| INTERPRETERS.iter().any(|it| path.ends_with(it))) {
        return Err(Lack::Program(script.into()));
    }
    let mut head = Vec::new();
    // A program need not be readable.
    let _read = File::open(&path).and_then(|file| file.take(FIRST_LINE_LEN).read_to_end(&mut head));
    let head = String::from_utf8_lossy(&head);
    let line =
        head.strip_prefix("#!").and_then(|it| it.split('\n').next()).filter(|_| depth < MOST_DEPTH);
    let interpreter =
        line.into_iter().flat_map(|it| it.split([' ', '\t'])).filter(|it| !it.is_empty());
    match find(&interpreter.collect::<Vec<_>>(), depth + 1) {
        Ok(_) => Ok(Some(path)),
        Err(lack) => Err(Lack::Interpreter(path, Box::new(lack))),
    }
}

impl Lack {
    /// Returns the file that does not exist, if that is what is wrong.
    pub(crate) fn missing(&self) -> Option<&Path> {
        match self {
            Self::Program(path) => Some(path),
            Self::Interpreter(_, lack) => lack.missing(),
            Self::Permission(_) | Self::User(_) | Self::Access(..) | Self::Room(_) => None,
        }
    }
}

impl fmt::Display for Lack {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Program(path) => {
                match (path.to_string_lossy(), path.to_string_lossy().split_once(' ')) {
                    // The rest may be a password.
                    (_, Some((first, _))) => write!(
                        out,
                        "there is no program \"{first} ..\"; each argument is a string of its own: \
                     [\"{first}\", \"..\"]"
                    ),
                    (name, None) if name.ends_with('\r') => {
                        out.write_str("its line ends with CRLF; save it with LF")
                    }
                    (name, None) => write!(out, "this host has no program {name}; install it"),
                }
            }
            Self::Permission(path) => {
                write!(out, "{0} may not be executed: chmod 755 {0}", path.display())
            }
            Self::Interpreter(path, lack) => {
                write!(out, "the interpreter of {}: {lack}", path.display())
            }
            Self::Room(path) => write!(
                out,
                "a command of {} has more than {LONGEST_COMMAND} bytes; put it into a script",
                path.display()
            ),
            Self::User(error) => write!(out, "{error}: its commands fail until you add it"),
            Self::Access(path, user) => {
                write!(out, "user {user} may not execute {}; `namei -l` shows why", path.display())
            }
        }
    }
}
