//! The executor of a quorum server, which keeps the rights to its files when the server gives up
//! root. So keys and state stay root's, also in folders that are shared with a daemon.
//!
//! It does not trust the server. It writes the state of the clusters in the settings, reads their
//! keys, and writes log lines; it opens no other file and runs no program.

use std::collections::HashSet;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;
use std::{io, process, thread};

use lifesign_host::config::key;
use lifesign_host::config::witness::WitnessSettings;
use lifesign_host::process::executor::message::{Reply, Request};
use lifesign_host::process::executor::{Executor, MESSAGE_LEN_MAX, pair};
use lifesign_os::log::{self, Drain, Logger};
use lifesign_os::persist::persist;
use lifesign_os::{account, sys};
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv, send};
use serde::{Deserialize, Serialize};

/// How the state files of a cluster end.
const ENDINGS: [&str; 4] = ["tokens", "promises", "settings", "floors"];
/// How long the last log lines may take: nobody may be reading them.
const LAST_LINES: Duration = Duration::from_secs(1);

/// Asks for all keys. Each comes as a [`KeyText`], with the place of its cluster as id.
pub(super) const READ_KEYS: Request = Request::Work { id: 0, order: Vec::new() };

/// What has come of reading a key file.
#[derive(Serialize, Deserialize)]
pub(super) enum KeyText {
    Read(String),
    Unread { log_line: String },
}

/// Forks the executor, which ends with this process. Signals have to be blocked before.
pub(super) fn start(settings: &WitnessSettings) -> io::Result<(Executor, Logger)> {
    let (near, far) = pair()?;
    let (logger, drain) = log::channel("witness")?;
    if sys::fork()?.is_some() {
        return Ok((Executor::new(near), logger));
    }
    drop((near, logger));
    process::exit(Storage::new(settings).run(&far, drain).is_err().into())
}

/// The files that the server may have written and read.
struct Storage {
    state: HashSet<PathBuf>,
    keys: Vec<PathBuf>,
}

impl Storage {
    fn new(WitnessSettings { clusters, state_dir, .. }: &WitnessSettings) -> Self {
        let files = |name| ENDINGS.map(|ending| state_dir.join(format!("witness-{name}.{ending}")));
        Self {
            state: clusters.iter().flat_map(|cluster| files(&cluster.name)).collect(),
            keys: clusters.iter().map(|cluster| cluster.key_file.clone()).collect(),
        }
    }

    fn run(&self, socket: &OwnedFd, drain: Drain) -> io::Result<()> {
        nix::sys::prctl::set_name(c"lifesign-exec")?;
        account::keep_only_file_access()?;
        let (logging, logged) = mpsc::channel::<()>();
        thread::Builder::new().name("log".into()).spawn(move || {
            drain.run();
            drop(logging);
        })?;
        let served = self.serve(socket);
        let _ended = logged.recv_timeout(LAST_LINES);
        served
    }

    fn serve(&self, socket: &OwnedFd) -> io::Result<()> {
        let mut buffer = vec![0; MESSAGE_LEN_MAX];
        loop {
            let len = match recv(socket.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
                Ok(0) => return Ok(()),
                Err(Errno::EINTR) => continue,
                received => received?,
            };
            let request = postcard::from_bytes(&buffer[..len]).map_err(io::Error::other)?;
            for reply in self.answer(request) {
                let bytes = postcard::to_slice(&reply, &mut buffer).map_err(io::Error::other)?;
                send(socket.as_raw_fd(), bytes, MsgFlags::MSG_NOSIGNAL)?;
            }
        }
    }

    fn answer(&self, request: Request) -> Vec<Reply> {
        match request {
            Request::Persist { id, path, contents } => {
                let failure = match self.state.get(Path::new(&path)) {
                    Some(own) => persist(own, &contents).err(),
                    None => Some(format!("write {path}: not a file of this witness server")),
                };
                vec![Reply::Persisted { id, failure }]
            }
            Request::Work { .. } => self.keys.iter().zip(0..).map(read_key).collect(),
            _ => Vec::new(),
        }
    }
}

fn read_key((path, id): (&PathBuf, u32)) -> Reply {
    let text = match key::read_text(path) {
        Ok(text) => KeyText::Read(text),
        Err(error) => KeyText::Unread { log_line: error.to_string() },
    };
    let part = postcard::to_extend(&text, Vec::new()).unwrap_or_default();
    Reply::Worked { id, part, is_last: true }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_host::process::executor::message::Command;
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn only_the_state_of_its_clusters_is_written() {
        let folder = Folder::new("storage");
        let place = folder.path.display();
        let text = format!(
            "version = 1\nlisten = [\"127.0.0.1:6940\"]\nlongest_promise = \"1s\"\n\
             state_dir = \"{place}\"\n[[cluster]]\nname = \"web\"\nkey_file = \"{place}/key\"\n"
        );
        let storage = Storage::new(&WitnessSettings::parse("test.toml", &text).unwrap());
        let is_written = |name: &str| {
            let (path, contents) = (format!("{place}/{name}"), vec![1]);
            storage.answer(Request::Persist { id: 7, path, contents })
                == [Reply::Persisted { id: 7, failure: None }]
        };
        for name in ["alpha.tokens", "key", "witness-mail.tokens", "witness-web.key"] {
            assert!(!is_written(name), "{name}");
        }
        let arguments = vec!["touch".to_owned(), format!("{place}/run")];
        let command = Command { arguments, ..Command::default() };
        assert_eq!(storage.answer(Request::Run { id: 1, command }), []);
        assert_eq!(fs::read_dir(&folder.path).unwrap().count(), 0);
        assert!(is_written("witness-web.tokens"));
        assert_eq!(fs::read(folder.path.join("witness-web.tokens")).unwrap(), [1]);
    }
}
