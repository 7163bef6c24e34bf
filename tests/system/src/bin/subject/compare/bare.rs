//! The least that an answered heartbeat can cost on this machine: one datagram there and one back,
//! at the pace of the profile `fast`, by programs that do nothing else.

use std::net::UdpSocket;
use std::path::PathBuf;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use lifesign::lab::cluster::Cluster;
use lifesign::settings::profile::Profile;

use super::contender::SERVERS;
use super::cost::Idle;
use super::course::{self, Failure};
use crate::{Outcome, Tool};

const NAME: &str = "bare-exchange";
const HELP: &str = "usage: bare-exchange OWN [PEER]    asks PEER, or answers; `compare` starts it";
const ADDRESSES: [&str; 2] = ["10.77.0.1:6940", "10.77.0.2:6940"];

pub(crate) const TOOL: Tool = Tool { name: NAME, help: HELP, users: None, run: exchange };

/// Starts the exchange in a laboratory in `directory`.
pub(super) fn start(directory: PathBuf) -> Result<Idle, Failure> {
    let program = std::env::current_exe()?;
    let lab = course::build_lab()?;
    lab.switch().set_asking(false);
    let mut cluster = Cluster::new(lab, program.clone(), directory);
    for (at, server) in SERVERS.into_iter().enumerate() {
        let mut command = Command::new(&program);
        command.arg(NAME).args(&ADDRESSES[at..]);
        cluster.start(server, command)?;
    }
    Ok(Idle { name: NAME.to_owned(), cluster, holder: SERVERS[0] })
}

fn exchange(words: &[String]) -> Outcome {
    let socket = UdpSocket::bind(words.first().ok_or(HELP)?)?;
    let mut datagram = [0; 90];
    let Some(peer) = words.get(1) else {
        loop {
            let (_, from) = socket.recv_from(&mut datagram)?;
            socket.send_to(&datagram, from)?;
        }
    };
    socket.connect(peer)?;
    // It does not even wake up for the answer.
    socket.set_nonblocking(true)?;
    let mut due = Instant::now();
    loop {
        // The peer may not listen yet. The frames that are counted show what went out.
        let _or_lost = (socket.recv(&mut datagram), socket.send(&datagram));
        due += Duration::from_micros(Profile::Fast.heartbeat().as_micros());
        sleep(due.saturating_duration_since(Instant::now()));
    }
}
