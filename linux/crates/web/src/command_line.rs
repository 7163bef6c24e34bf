//! The command line of `lifesign-web`.
//!
//! Exit status: 1 failure, 2 wrong usage.
#![expect(clippy::print_stderr, reason = "a command talks to whoever gave it")]

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::ExitCode;
use std::{io, process, thread};

use clap::Parser;
use lifesign_control::follow::Follower;
use lifesign_control::relay::{Access, Relay};
use lifesign_os::account::Account;
use lifesign_os::error_text;
use socket2::{Domain, Socket, Type};

use super::actions::Actions;
use super::origin::Names;
use super::server::Server;
use super::site::Site;
use super::token::Token;

/// The port of the page.
pub const PORT: u16 = 6941;

/// Serve a web page that shows which node holds each group, and what the next failure would do
///
/// Gets the state from the daemon or witness server on this machine. The page is read-only unless
/// you give --token-file.
#[derive(Debug, Parser)]
#[command(name = "lifesign-web", version, max_term_width = 100, after_help = EXAMPLES)]
struct Arguments {
    /// Control socket of the daemon or witness server
    #[arg(long, value_name = "PATH", default_value = "/run/lifesign/control")]
    control: PathBuf,
    /// Where to listen; may be repeated [default: port 6941 of localhost]
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Vec<SocketAddr>,
    /// Allow --listen on addresses other than localhost; everybody who can reach them sees the
    /// state
    #[arg(long)]
    read_only_to_all: bool,
    /// Enable the buttons that move groups and start maintenance, for users who know the access
    /// token in this file
    ///
    /// If the file is missing, it is created so that only its owner can read it. Browsers on other
    /// hosts need a tunnel or a proxy, because the access token must not cross a network
    /// unencrypted.
    #[arg(long, value_name = "FILE", conflicts_with = "read_only_to_all")]
    token_file: Option<PathBuf>,
    /// Host name under which browsers may open the page, such as a proxy's name; may be repeated
    ///
    /// `localhost` and IP addresses always work.
    #[arg(long, value_name = "HOST")]
    name: Vec<String>,
}

const EXAMPLES: &str = "\
Examples:
  lifesign-web                                    then open http://localhost:6941
  lifesign-web --control /run/lifesign/witness
  lifesign-web --token-file /var/lib/lifesign-web/token
  lifesign-web --listen 10.77.0.1:6941 --read-only-to-all

If root starts lifesign-web, it switches to the user in the environment variable LIFESIGN_USER.

Exit status: 1 failure, 2 wrong usage.";

/// Runs the program, and returns its exit status.
#[must_use]
pub fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let open = arguments.listen.iter().find(|address| !address.ip().is_loopback());
    if let Some(address) = open.filter(|_| !arguments.read_only_to_all) {
        eprintln!(
            "error: other hosts can reach {address}; add --read-only-to-all if they may see the \
             state"
        );
        return ExitCode::from(2);
    }
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("error: {why}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: Arguments) -> Result<(), String> {
    let account = Account::wanted().map_err(|error| error.to_string())?;
    let token = arguments.token_file.map(|path| {
        let path = std::path::absolute(&path).unwrap_or(path);
        Token::load(&path)
    });
    let token = token.transpose()?;
    let access = if token.is_some() { Access::Act } else { Access::Read };
    // Before the ports are opened, which it would inherit.
    let relay = account.map(|_| Relay::start(&arguments.control, access)).transpose();
    let relay = relay.map_err(|error| format!("start the relay: {}", error_text(&error)))?;
    let listeners = listen(&arguments.listen)?;
    account.map(Account::enter).transpose().map_err(|error| error.to_string())?;
    let control = relay.as_ref().map_or(&arguments.control, |relay| &relay.path);
    let failed = |error| format!("start a thread: {}", error_text(&error));
    let follower = Follower::start(control).map_err(failed)?;
    let actions = Actions::start(control).map_err(failed)?;
    relay.map(end_with).transpose().map_err(failed)?;
    for listener in &listeners {
        if let Ok(address) = listener.local_addr() {
            eprintln!("listening at http://{address}");
        }
    }
    let site = Site::new(Names::new(arguments.name), token);
    let server = Server::new(listeners, follower, actions, site);
    server.run().map_err(|errno| format!("wait for browsers: {}", errno.desc()))
}

/// Ends the program when its relay ends: only root can start another one.
fn end_with(relay: Relay) -> io::Result<()> {
    let wait = || {
        relay.await_end();
        eprintln!("error: the relay to the daemon has ended; start lifesign-web again");
        process::exit(1)
    };
    thread::Builder::new().name("relay".into()).spawn(wait).map(drop)
}

/// How many clients may wait in the kernel's queue: a flood of them is no reason to keep a browser
/// waiting.
const BACKLOG: i32 = 1024;

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

/// Listens at all of `addresses`, or at the loopback addresses that this machine has.
fn listen(addresses: &[SocketAddr]) -> Result<Vec<TcpListener>, String> {
    let bind = |address: &SocketAddr| {
        bind(*address).map_err(|error| {
            (error.raw_os_error(), format!("listen at {address}: {}", error_text(&error)))
        })
    };
    if !addresses.is_empty() {
        return addresses.iter().map(bind).collect::<Result<_, _>>().map_err(|(_, why)| why);
    }
    let usual: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let mut listeners = Vec::new();
    let mut missing = String::new();
    for ip in usual {
        match bind(&SocketAddr::new(ip, PORT)) {
            Ok(listener) => listeners.push(listener),
            // A machine may have only one of the families.
            Err((Some(libc::EADDRNOTAVAIL | libc::EAFNOSUPPORT), why)) => missing = why,
            Err((_, why)) => return Err(why),
        }
    }
    if listeners.is_empty() { Err(missing) } else { Ok(listeners) }
}
