//! The spare connection, by which the agent reaches a Redis at `maxclients`.
//!
//! Redis reserves no connection for its administrator or its replicas. So a process of ours keeps
//! one open, and relays the requests of one command at a time, over an abstract socket.

use std::io::{self, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{self, UnixListener, UnixStream};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use lifesign_host::config::model::built_in::{BuiltIn, Operation};
use lifesign_os::sys;
use nix::sys::socket::{getsockopt, sockopt};
use nix::unistd::geteuid;

use super::client::{Client, Info, NAME, array, read_values};
use super::{Config, Error, POLL, Request};

/// A request that is not relayed: let replicas connect until there are so many.
const ADMIT: &str = "LIFESIGN-ADMIT";
/// For how long that is tried. A replica connects once a second.
const ADMISSION: Duration = Duration::from_millis(1200);
/// How many connections Redis takes meanwhile. Waiting clients compete for them.
const ROOM: u64 = 512;
/// How often the connection is used, so that Redis's `timeout` does not close it.
const KEEP_ALIVE: Duration = Duration::from_millis(900);
/// How long Redis may be silent before the connection is given up.
const PATIENCE: Duration = Duration::from_secs(120);

fn address(config: &Config) -> io::Result<net::SocketAddr> {
    net::SocketAddr::from_abstract_name(format!("lifesign-redis-{}", config.port))
}

/// Anybody can connect to an abstract socket, or take its name.
fn of_own_user(stream: UnixStream) -> io::Result<UnixStream> {
    let is_own = getsockopt(&stream, sockopt::PeerCredentials)?.uid() == geteuid().as_raw();
    if is_own { Ok(stream) } else { Err(io::ErrorKind::PermissionDenied.into()) }
}

/// Returns a stream that behaves like a connection to Redis, and answers within `limit`.
pub(super) fn borrow(config: &Config, limit: Duration) -> io::Result<UnixStream> {
    let stream = of_own_user(UnixStream::connect_addr(&address(config)?)?)?;
    stream.set_read_timeout(Some(limit)).map(|()| stream)
}

/// Starts the process that keeps the connection, unless it runs.
pub(super) fn provide(config: &Config, request: &Request) -> io::Result<()> {
    if UnixStream::connect_addr(&address(config)?).is_ok() {
        return Ok(());
    }
    let call = BuiltIn::Redis.command(Operation::Spare, &request.parameters);
    let mut command = Command::new(call.program());
    command.args(&call.words[1..]).current_dir("/");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    sys::start_in_session(&mut command);
    command.spawn().map(drop)
}

/// Keeps the connection until Redis ends.
pub(super) fn keep(config: &Config) -> Result<(), Error> {
    let _named = nix::sys::prctl::set_name(c"lifesign-spare");
    let mut redis = Client::open(Ipv4Addr::LOCALHOST.into(), config, PATIENCE)?;
    // Another process has come first.
    let Ok(listener) = address(config).and_then(|it| UnixListener::bind_addr(&it)) else {
        return Ok(());
    };
    let (sender, commands) = mpsc::sync_channel(0);
    thread::spawn(move || {
        listener.incoming().flatten().flat_map(of_own_user).try_for_each(|it| sender.send(it))
    });
    loop {
        let outcome = match commands.recv_timeout(KEEP_ALIVE) {
            Ok(command) => relay(&mut redis, &command),
            Err(_) => redis.call(&["ECHO", NAME]).map(drop),
        };
        if let Err(error @ Error::Unreachable(..)) = outcome {
            return Err(error);
        }
    }
}

fn relay(redis: &mut Client, mut command: &UnixStream) -> Result<(), Error> {
    let (mut requests, mut is_queueing) = (BufReader::new(command), false);
    while let Ok(Ok(words)) = read_values(&mut requests) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        is_queueing = words == ["MULTI"] || is_queueing && words != ["DISCARD"];
        let answer = match words[..] {
            [ADMIT, count] => admit(redis, count.parse().unwrap_or_default()).map(|()| Vec::new()),
            _ => redis.call(&words),
        };
        let answer = match answer {
            Ok(values) => array(&values),
            Err(Error::Refused(_, said)) => format!("-{said}\r\n"),
            Err(error) => return Err(error),
        };
        let _ended = command.write_all(answer.as_bytes());
    }
    if is_queueing { redis.call(&["DISCARD"]).map(drop) } else { Ok(()) }
}

/// On a primary at `maxclients`: lets in the replicas that run and are not connected.
pub(super) fn admit_replicas(
    spare: &mut Client,
    info: &Info,
    config: &Config,
    request: &Request,
) -> Result<(), Error> {
    let runs =
        |ip| TcpStream::connect_timeout(&SocketAddr::new(ip, config.port), POLL * 10).is_ok();
    let others = request.servers()?.into_iter().filter(|it| it.0 != request.node);
    let missing =
        others.filter(|it| info.replicas(it.1, config).next().is_none() && runs(it.1)).count();
    if missing > 0 {
        spare.call(&[ADMIT, &(info.number("connected_slaves") + missing as u64).to_string()])?;
    }
    Ok(())
}

/// Raises `maxclients` for a moment, and then closes the connections that it would have refused.
/// This runs here because a command can be killed half-way.
fn admit(redis: &mut Client, replicas: u64) -> Result<(), Error> {
    let (limit, newest) = (redis.get("maxclients")?, clients(redis)?.pop());
    let raised = (connections(redis)? + ROOM).to_string();
    redis.set("maxclients", &raised)?;
    let end = Instant::now() + ADMISSION;
    while Instant::now() < end
        && redis.info().is_ok_and(|it| it.number("connected_slaves") < replicas)
    {
        thread::sleep(POLL);
    }
    // The operator may have set another limit meanwhile.
    if redis.get("maxclients")? == raised {
        redis.set("maxclients", &limit)?;
    }
    let surplus = connections(redis)?.saturating_sub(redis.info()?.number("maxclients"));
    let newcomers = clients(redis)?.into_iter().rev().take_while(|id| Some(*id) > newest);
    for id in newcomers.take(surplus.try_into().unwrap_or(usize::MAX)) {
        redis.call(&["CLIENT", "KILL", "ID", &id.to_string()])?;
    }
    Ok(())
}

fn connections(redis: &mut Client) -> Result<u64, Error> {
    let info = redis.info()?;
    Ok(info.number("connected_clients") + info.number("connected_slaves"))
}

/// Returns the IDs of the connections that are not ours, the newest last.
fn clients(redis: &mut Client) -> Result<Vec<u64>, Error> {
    let list = redis.call(&["CLIENT", "LIST"])?.concat();
    let ours = [format!(" name={NAME} "), format!(" user={NAME}-")];
    let others = list.lines().filter(|line| !ours.iter().any(|mark| line.contains(mark)));
    let id = |line: &str| line.strip_prefix("id=")?.split(' ').next()?.parse().ok();
    let mut all: Vec<u64> = others.filter_map(id).collect();
    all.sort_unstable();
    Ok(all)
}
