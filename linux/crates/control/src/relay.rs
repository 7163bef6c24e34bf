//! A control socket that passes on only some requests, for a process that gives up root.
//!
//! The relay is a child of that process and stays root. The daemon knows nothing of it, so it also
//! works with a daemon that still runs the program from before an upgrade.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::{process, thread};

use lifesign_core::time::Duration;
use lifesign_os::{account, clock, sys};
use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};
use nix::unistd::Pid;

use super::client::{AskError, Conversation, Unanswered};
use super::protocol::{Command, LONGEST_REQUEST, Request, Response, line};

/// How many connections are served at once. That leaves the daemon room for administrators.
const THREADS: usize = 4;
/// How long the daemon has to answer: less than the client waits, which so learns who is late.
const LIMIT: Duration = Duration::from_millis(4500);

/// What may be asked through a relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Reports and events.
    Read,
    /// Besides, moves and maintenance.
    Act,
}

impl Access {
    fn allows(self, command: Command) -> bool {
        use Command::{Maintain, Move, Resume, Standby, Status, Takeover, Watch};
        match command {
            Status | Watch => true,
            Standby | Takeover | Move | Maintain | Resume => self == Self::Act,
            _ => false,
        }
    }
}

/// A running relay, which ends when this is dropped.
#[derive(Debug)]
pub struct Relay {
    /// What stands for the control socket: an abstract address, which needs no folder.
    pub path: PathBuf,
    /// Nothing is sent here. Each side sees the end of the other.
    lifeline: UnixStream,
    /// Keeps others from taking the address if the relay is killed.
    _listener: UnixListener,
}

impl Relay {
    /// Forks a relay to the daemon at `control`, which serves this process alone.
    pub fn start(control: &Path, access: Access) -> io::Result<Self> {
        let random = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
        let name = format!("lifesign-relay-{random:016x}");
        let listener = UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name)?)?;
        let (lifeline, far) = UnixStream::pair()?;
        let gate = Gate { control: control.to_owned(), access, client: Pid::this() };
        if sys::fork()?.is_some() {
            let path = format!("\0{name}").into();
            return Ok(Self { path, lifeline, _listener: listener });
        }
        drop(lifeline);
        process::exit(gate.run(&listener, far).is_err().into())
    }

    /// Returns once the relay has ended.
    pub fn await_end(mut self) {
        let _ended = self.lifeline.read_exact(&mut [0]);
    }
}

/// Who may ask what of which daemon.
#[derive(Clone)]
struct Gate {
    control: PathBuf,
    access: Access,
    client: Pid,
}

impl Gate {
    fn run(&self, listener: &UnixListener, mut lifeline: UnixStream) -> io::Result<()> {
        nix::sys::prctl::set_name(c"lifesign-relay")?;
        account::keep_only_file_access()?;
        for _ in 0..THREADS {
            let (gate, listener) = (self.clone(), listener.try_clone()?);
            thread::Builder::new().spawn(move || {
                while let Ok((stream, _)) = listener.accept() {
                    // A client that has gone needs no answer.
                    let _served = gate.serve(&stream);
                }
                process::exit(1)
            })?;
        }
        io::copy(&mut lifeline, &mut io::sink()).map(drop)
    }

    /// Serves one request. The daemon gets what was understood here, never the client's bytes.
    fn serve(&self, mut stream: &UnixStream) -> io::Result<()> {
        if getsockopt(stream, PeerCredentials)?.pid() != self.client.as_raw() {
            return Ok(());
        }
        let mut text = Vec::new();
        BufReader::new(stream.take(LONGEST_REQUEST as u64)).read_until(b'\n', &mut text)?;
        let request = serde_json::from_slice::<Request>(&text).ok();
        let last = match request.filter(|request| self.access.allows(request.command)) {
            None => line(&Response::refused("the web page may not make this request")),
            Some(request) => match self.pass_on(&request, stream) {
                Ok(()) => None,
                Err(error) => line(&Unanswered { message: error.to_string() }),
            },
        };
        stream.write_all(last.unwrap_or_default().as_bytes())
    }

    fn pass_on(&self, request: &Request, mut client: &UnixStream) -> Result<(), AskError> {
        let until = (request.command != Command::Watch).then(|| clock::now() + LIMIT);
        let mut daemon = Conversation::begin(&self.control, request, LIMIT)?;
        loop {
            let answer = daemon.receive(until)?;
            let is_last = until.is_some()
                || matches!(answer.response, Response::Refused { .. } | Response::End { .. });
            if writeln!(client, "{}", answer.line).is_err() || is_last {
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    /// Returns the answer of a relay that has no daemon.
    fn answer(access: Access, client: Pid, fields: &str) -> String {
        let folder = Folder::new("relay");
        let (mut near, far) = UnixStream::pair().unwrap();
        writeln!(near, "{{\"version\":1,{fields}}}").unwrap();
        Gate { control: folder.path.join("control"), access, client }.serve(&far).unwrap();
        far.shutdown(std::net::Shutdown::Write).unwrap();
        io::read_to_string(near).unwrap()
    }

    #[test]
    fn only_what_the_page_needs_is_passed_on() {
        let all = "status watch standby takeover move maintain resume \
                   confirm disable enable apply judge settings";
        for (access, count) in [(Access::Read, 2), (Access::Act, 7)] {
            let commands = all.split(' ').map(|word| format!("\"command\":\"{word}\""));
            for (at, fields) in commands.chain(["\"dongle\":\"line\"".to_owned()]).enumerate() {
                let said = answer(access, Pid::this(), &fields);
                let expected =
                    if at < count { "no lifesign daemon" } else { "may not make this request" };
                assert!(said.contains(expected), "{access:?}, {fields}: {said}");
            }
        }
    }

    #[test]
    fn another_process_gets_no_answer() {
        assert_eq!(answer(Access::Act, Pid::parent(), "\"command\":\"status\""), "");
    }
}
