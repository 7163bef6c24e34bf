//! What `redis.conf` says, with the files that it includes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use super::accepted::Note;
use super::{Error, Request};

/// What a package calls its parts.
pub(super) struct Names {
    pub(super) program: &'static str,
    pub(super) user: &'static str,
    config: &'static str,
}

pub(super) const REDIS: Names =
    Names { program: "redis-server", user: "redis", config: "/etc/redis/redis.conf" };
pub(super) const VALKEY: Names =
    Names { program: "valkey-server", user: "valkey", config: "/etc/valkey/valkey.conf" };
const ENABLED: &str = "/etc/systemd/system/multi-user.target.wants";
/// The variable of `secrets`. `redis-cli` reads it too.
const SECRET: &str = "REDISCLI_AUTH";
const MOST_NESTED: usize = 8;

impl Names {
    /// Returns those of Valkey if that alone is installed.
    pub(super) fn find(request: &Request) -> &'static Self {
        let folders = env::var_os("PATH").unwrap_or_default();
        let is_there = |it: &Self| {
            env::split_paths(&folders).any(|folder| folder.join(it.program).exists())
                && (request.parameter("config").is_some() || Path::new(it.config).exists())
        };
        if is_there(&VALKEY) && !is_there(&REDIS) { &VALKEY } else { &REDIS }
    }
}

pub(super) struct Config {
    pub(super) names: &'static Names,
    pub(super) path: PathBuf,
    pub(super) port: u16,
    /// As whom Redis runs.
    pub(super) user: String,
    secret: Option<String>,
    /// The last arguments of each directive.
    pub(super) values: BTreeMap<String, String>,
    /// Where the process is noted that runs with this file.
    pub(super) note: Option<Note>,
}

impl Config {
    pub(super) fn read(request: &Request) -> Result<Self, Error> {
        let mut config = Self::unread(request);
        if config.path.try_exists().is_ok_and(|exists| !exists) {
            return Err(Error::NotInstalled(config.path));
        }
        include(&config.path, &mut config.values, 0)?;
        let port = config.values.get("port").map_or(Some(6379), |port| port.parse().ok());
        let port = port.filter(|port| *port != 0);
        Ok(Self { port: port.ok_or_else(|| Error::NoPort(config.path.clone()))?, ..config })
    }

    /// Does the same for the Redis that a note in `folder` names. While that runs, it keeps its
    /// port. If the file has become unusable, that Redis is still asked and stopped as before.
    pub(super) fn of_running(
        request: &Request,
        folder: &Path,
        may_start: bool,
    ) -> Result<Self, Error> {
        let unread = Self::unread(request);
        let note = Note::new(folder, &request.node, &unread.path);
        let config = match (Self::read(request), note.read()) {
            (Ok(config), Some(old)) if old.server().is_some() => Self { port: old.port, ..config },
            (Err(_), Some(old)) if !may_start => {
                Self { port: old.port, values: old.values, ..unread }
            }
            (read, _) => read?,
        };
        Ok(Self { note: Some(note), ..config })
    }

    fn unread(request: &Request) -> Self {
        let names = Names::find(request);
        Self {
            names,
            path: PathBuf::from(request.parameter("config").unwrap_or(names.config)),
            port: 0,
            user: request.parameter("user").unwrap_or(names.user).to_owned(),
            secret: env::var(SECRET).ok().map(|it| it.trim_start_matches('\u{feff}').to_owned()),
            values: BTreeMap::new(),
            note: None,
        }
    }

    /// Returns the one with this `text`, which it writes into `folder`.
    #[cfg(test)]
    pub(super) fn of(folder: &Path, text: &str) -> Self {
        let path = folder.join("redis.conf");
        fs::write(&path, text).unwrap();
        Self::read(&Request::of(&[format!("config={}", path.display())])).unwrap()
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    fn says(&self, name: &str, word: &str) -> bool {
        self.value(name).is_some_and(|value| value.eq_ignore_ascii_case(word))
    }

    pub(super) fn password(&self) -> Option<&str> {
        self.secret.as_deref().or_else(|| self.value("requirepass"))
    }

    /// Returns whether Redis would listen on loopback addresses alone.
    pub(super) fn is_local(&self) -> bool {
        self.bound().all(|it| ["127.0.0.1", "::1", "localhost"].contains(&it))
    }

    fn bound(&self) -> impl Iterator<Item = &str> {
        self.value("bind").unwrap_or("*").split(' ').map(|word| word.trim_start_matches('-'))
    }

    /// Returns where Redis listens once it is configured, with wildcards as addresses.
    pub(super) fn listening(&self) -> Vec<&str> {
        if self.is_local() || self.value("bind").is_none() {
            return vec!["0.0.0.0", "::"];
        }
        let plain = |word| match word {
            "*" => "0.0.0.0",
            "::*" => "::",
            _ => word,
        };
        self.bound().map(plain).collect()
    }

    /// Fails if this agent, or the other machines, could not reach Redis.
    pub(super) fn check_access(&self) -> Result<(), Error> {
        if !self.bound().any(|it| ["*", "0.0.0.0", "127.0.0.1", "localhost"].contains(&it)) {
            return Err(Error::NoPort(self.path.clone()));
        }
        let is_open = !self.is_local() && self.says("protected-mode", "no");
        if is_open || self.password().is_some() { Ok(()) } else { Err(Error::NoPassword) }
    }

    pub(super) fn advice(&self) -> Vec<String> {
        // Debian names the unit after the program, and Red Hat after the user.
        let is_enabled = |unit: &&str| Path::new(&format!("{ENABLED}/{unit}.service")).exists();
        let unit = [self.names.program, self.names.user].into_iter().find(is_enabled);
        let disable = format!("run `systemctl disable --now {}`", unit.unwrap_or_default());
        let unwise = [
            (
                !self.says("appendonly", "yes"),
                "without `appendonly yes`, a restart of all current replicas loses everything \
                 since the last snapshot",
            ),
            (
                self.value("min-replicas-to-write").is_some_and(|count| count != "0"),
                "with `min-replicas-to-write`, nothing is written while a node is down",
            ),
            (
                !self.is_local() && !self.bound().any(|it| ["*", "0.0.0.0"].contains(&it)),
                "Redis may not answer at the virtual IP; write `bind * -::*`",
            ),
            (
                self.path == Path::new(self.names.config) && unit.is_some(),
                &format!("systemd starts Redis as a primary; {disable}"),
            ),
        ];
        let unwise = unwise.iter().filter(|(is_so, _)| *is_so);
        let lines = unwise.map(|(_, text)| format!("{}: {text}", self.path.display()));
        self.check_access().err().iter().map(Error::to_string).chain(lines).collect()
    }
}

fn include(path: &Path, values: &mut BTreeMap<String, String>, depth: usize) -> Result<(), Error> {
    let read =
        if depth < MOST_NESTED { fs::read(path) } else { Err(io::Error::from(nix::Error::ELOOP)) };
    for line in String::from_utf8_lossy(&read.map_err(Error::file(path))?).lines() {
        let Some((name, rest)) = line.trim().split_once([' ', '\t']) else { continue };
        let (name, value) = (name.to_ascii_lowercase(), arguments(rest));
        if name == "include" {
            // Redis changes its directory as soon as it reads `dir`.
            let pattern = Path::new(values.get("dir").map_or("/", String::as_str)).join(value);
            matching(&pattern).iter().try_for_each(|path| include(path, values, depth + 1))?;
        } else {
            values.insert(name, value);
        }
    }
    Ok(())
}

/// Returns the files for a path that may have one `*` in its last part.
fn matching(pattern: &Path) -> Vec<PathBuf> {
    let parts = pattern.file_name().and_then(|name| name.to_str()?.split_once('*'));
    let Some(((start, end), folder)) = parts.zip(pattern.parent()) else {
        return vec![pattern.to_owned()];
    };
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let fits = |name: &String| name.starts_with(start) && name.ends_with(end);
    let mut paths: Vec<_> = names.filter(fits).map(|name| folder.join(name)).collect();
    paths.sort();
    paths
}

/// Returns the arguments of a directive without quotes and escapes, with one blank between them.
fn arguments(text: &str) -> String {
    let (mut plain, mut quote, mut rest) = (Vec::new(), None, text.trim().as_bytes());
    while let [byte, tail @ ..] = rest {
        rest = tail;
        let hex =
            tail.get(1..3).and_then(|it| u8::from_str_radix(str::from_utf8(it).ok()?, 16).ok());
        let (meant, used) = match (quote, *byte, tail.first(), hex) {
            (Some(b'"'), b'\\', Some(b'x'), Some(byte)) => (byte, 3),
            (Some(b'"'), b'\\', Some(next), _) => {
                let control = b"abtnr".iter().zip(b"\x07\x08\t\n\r").find(|(it, _)| *it == next);
                (*control.map_or(next, |(_, byte)| byte), 1)
            }
            (Some(b'\''), b'\\', Some(b'\''), _) => (b'\'', 1),
            (_, b'"' | b'\'', ..) if quote.is_none_or(|open| open == *byte) => {
                quote = quote.xor(Some(*byte));
                continue;
            }
            (None, b' ' | b'\t', ..) => (b' ', tail.len() - tail.trim_ascii_start().len()),
            _ => (*byte, 0),
        };
        plain.push(meant);
        rest = &tail[used..];
    }
    String::from_utf8_lossy(&plain).into_owned()
}

/// Returns `text` as one argument of a directive.
pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.as_bytes().escape_ascii())
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn text_stays_text() {
        for text in ["a  b", "\"'\\x41", "ä\t#\n"] {
            assert_eq!(arguments(&quoted(text)), text);
        }
        assert_eq!(arguments("  'it\\'s \\n' \t -::1"), "it's \\n -::1");
    }

    #[test]
    fn the_last_directive_counts_in_whatever_file() {
        let folder = Folder::new("redis");
        let main = format!("port 1\r\ndir {:?}\r\ninclude *.conf\r\n# port 5\r\n", folder.path);
        for (name, text) in [("main", &*main), ("a.conf", "port 2"), ("b.conf", " PORT\t3")] {
            fs::write(folder.path.join(name), text).unwrap();
        }
        let mut values = BTreeMap::new();
        include(&folder.path.join("main"), &mut values, 0).unwrap();
        assert_eq!(values["port"], "3");
    }
}
