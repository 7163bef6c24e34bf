//! Ends the program behind the address on its holder, again and again, while a client asks that
//! program each millisecond.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use lifesign::lab::client::Client;
use lifesign::lab::namespace::Users;
use lifesign_system_tests::trial::{Setup, Trial, pause};
use socket2::{Domain, Socket, Type};

use crate::{Outcome, Tool, millis, tell};

const HELP: &str = "\
usage: proxies [ROUNDS]

  ROUNDS   how often the program of the holder ends (default 20)";

pub(crate) const TOOL: Tool =
    Tool { name: "proxies", help: HELP, users: Some(Users::New), run: play };

/// What stands before the name of a server to name its program.
const PREFIX: &str = "serves-";
const SERVICE: &str = "10.77.0.100:7777";

/// A program that sends datagrams back, on one server.
struct Proxy(Child);

impl Proxy {
    fn start(trial: &mut Trial, server: &str) -> std::io::Result<Self> {
        let program = place_of(trial, server);
        let machine = trial.cluster_mut().lab_mut().machine(server);
        let mut command = Command::new(program);
        command.arg(ECHO.name).stdin(Stdio::null());
        machine.within(|| command.spawn()).map(Self)
    }

    fn end(&mut self) {
        let _ended = self.0.kill();
        let _reaped = self.0.wait();
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.end();
    }
}

fn place_of(trial: &Trial, server: &str) -> PathBuf {
    trial.cluster().directory().join(format!("{PREFIX}{server}"))
}

fn play(words: &[String]) -> Outcome {
    let rounds: usize = words.first().map_or(Ok(20), |word| word.parse())?;
    let program = std::env::current_exe()?;
    let check = format!("[[group.ready]]\nprocess = \"{PREFIX}NODE\"\nrise = 1\n");
    let mut trial =
        Trial::build(&program.display().to_string(), Setup::pair().with_services(&check));
    trial.start("quorum");
    let mut proxies = Vec::new();
    for server in ["alpha", "beta"] {
        fs::copy(&program, place_of(&trial, server))?;
        proxies.push(Proxy::start(&mut trial, server)?);
        let own = format!("{PREFIX}{server}");
        let file = trial.write_changed(&format!("{server}.toml"), &format!("{PREFIX}NODE"), &own);
        trial.start_with(server, &file);
    }
    trial.await_ready();
    let service: SocketAddr = SERVICE.parse()?;
    let client = Client::start_datagrams(trial.cluster_mut().lab_mut().machine("client"), service)?;
    let mut outages = Vec::new();
    for _ in 0..rounds {
        trial.await_that("both are ready", |trial| {
            ["alpha", "beta"]
                .iter()
                .all(|server| trial.status(server)["groups"][0]["readiness"]["ready"] == true)
        });
        // Whoever has just given the group up rests for a while.
        pause(1500);
        let status = trial.status("alpha");
        let holder = status["groups"][0]["holder"].as_str().ok_or("nobody holds the group")?;
        let (at, other) = if holder == "alpha" { (0, "beta") } else { (1, "alpha") };
        let begun = trial.lab().now_us();
        proxies[at].end();
        trial.await_holder(other);
        pause(300);
        outages.push(millis(client.log().longest_outage_us(begun, trial.lab().now_us())));
        proxies[at] = Proxy::start(&mut trial, holder)?;
    }
    tell("without an answer after the end of the holder's program", &mut outages);
    trial.expect_one_holder_at_most();
    Ok(())
}

/// The program behind the address.
pub(crate) const ECHO: Tool =
    Tool { name: "echo", help: "usage: echo: sends datagrams back", users: None, run: echo };

fn echo(_: &[String]) -> Outcome {
    let service: SocketAddr = SERVICE.parse()?;
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    // The address comes and goes.
    socket.set_freebind_v4(true)?;
    socket.bind(&service.into())?;
    let socket = std::net::UdpSocket::from(socket);
    let mut bytes = [0; 64];
    loop {
        let (len, client) = socket.recv_from(&mut bytes)?;
        // While the address is elsewhere nobody asks.
        drop(socket.send_to(&bytes[..len], client));
    }
}
