//! One try of a check that needs no program: what listens, what runs, what is there.
//!
//! It may wait, so it is done in a thread of the executor.

mod program;

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::{fs, time};

use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_net::virtual_ip::netlink::Netlink;
use lifesign_os::{clock, error_text};
use serde::{Deserialize, Serialize};

use crate::config::health_check::Probe;

/// What is to be looked at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Try {
    /// Where to look.
    pub probe: Probe,
    /// On which node.
    pub me: NodeId,
    /// How long an answer may take.
    pub limit: Duration,
    /// How long a program that runs is watched: the try ends before that if the program does.
    pub watch: Duration,
}

impl Try {
    /// Looks, and returns what there is to say, or what does not work.
    pub fn run(&self) -> Result<String, String> {
        let end = clock::now() + self.limit;
        match &self.probe {
            Probe::Process(name) => program::watch(name, clock::now() + self.watch),
            Probe::Tcp(address) => connect(*address, end).map(|_| "accepts connections".to_owned()),
            Probe::File(path) => look_for(path),
            Probe::Adapter(names) => {
                look_at_adapter(names.get(self.me.index()).map_or("", String::as_str))
            }
            Probe::Command(_) | Probe::Disk(_) | Probe::Unit(_) | Probe::Http(_) => {
                Err("this health check needs a program".to_owned())
            }
            Probe::Replica { .. } | Probe::Service { .. } => {
                Err("this health check needs the daemon".to_owned())
            }
        }
    }
}

fn connect(address: SocketAddr, end: Instant) -> Result<TcpStream, String> {
    let stream = TcpStream::connect_timeout(&address, left(end)?);
    stream.map_err(|error| format!("connect: {}", said(&error)))
}

/// Returns how much time there is before `end`.
fn left(end: Instant) -> Result<time::Duration, String> {
    match end.since(clock::now()).as_micros() {
        0 => Err("no answer in time".to_owned()),
        micros => Ok(time::Duration::from_micros(micros)),
    }
}

fn said(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => "no answer in time".to_owned(),
        _ => error_text(error),
    }
}

fn look_for(path: &Path) -> Result<String, String> {
    match fs::metadata(path) {
        Ok(_) => Ok("exists".to_owned()),
        Err(error) => Err(error_text(&error)),
    }
}

/// `/sys` shows the interfaces of whoever mounted it, which may be another network namespace.
fn look_at_adapter(name: &str) -> Result<String, String> {
    let all = Netlink::open().and_then(|mut netlink| netlink.adapters());
    match all.map_err(|error| error.to_string())?.iter().find(|it| it.name == name) {
        Some(interface) if interface.carrier => Ok("has a carrier".to_owned()),
        Some(_) => Err("has no carrier".to_owned()),
        None => Err("there is no such interface".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn tried(probe: Probe) -> Result<String, String> {
        let limit = Duration::from_millis(500);
        let me = NodeId::at(0).unwrap();
        Try { probe, me, limit, watch: Duration::ZERO }.run()
    }

    #[test]
    fn what_listens_and_what_is_there_is_well() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        assert!(tried(Probe::Tcp(address)).is_ok());
        drop(listener);
        assert_eq!(tried(Probe::Tcp(address)).unwrap_err(), "connect: connection refused");
        assert!(tried(Probe::File("/proc/self/stat".into())).is_ok());
        assert!(tried(Probe::File("/proc/self/nothing".into())).is_err());
        let adapter = |name: &str| tried(Probe::Adapter(vec![name.to_owned()]));
        assert_eq!(adapter("none0").unwrap_err(), "there is no such interface");
    }
}
