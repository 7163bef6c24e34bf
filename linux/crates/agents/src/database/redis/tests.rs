//! The agent beside a real Redis that somebody else has started.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

use lifesign_test_runner::files::Folder;
use lifesign_test_runner::needs;

use super::*;

/// A Redis without a password, on a free port of the loopback interface.
struct Running {
    child: Child,
    folder: Folder,
    port: u16,
}

impl Running {
    fn start() -> Self {
        let folder = Folder::new("redis-running");
        let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let mut command = Command::new(needs::program("redis-server"));
        command.args(["--bind", "127.0.0.1", "--save", "", "--port", &port.to_string()]);
        let child = command.current_dir(&folder.path).stdout(Stdio::null()).spawn().unwrap();
        let (running, end) = (Self { child, folder, port }, Instant::now() + PATIENCE);
        while running.connect("").is_err() {
            assert!(Instant::now() < end, "Redis does not start");
            thread::sleep(POLL);
        }
        running
    }

    /// Returns its configuration with `more` lines. The agent then leaves `bind` alone.
    fn config(&self, more: &str) -> Config {
        let Self { port, folder, .. } = self;
        let text = format!("port {port}\nbind 127.0.0.1 -127.0.0.2\ndir {:?}\n{more}", folder.path);
        Config::of(&folder.path, &text)
    }

    fn connect(&self, more: &str) -> Result<Client, Error> {
        Client::local(&self.config(more), Instant::now() + PATIENCE)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}

const PATIENCE: Duration = Duration::from_secs(30);
const PASSWORD: &str = "requirepass sesame\n";

#[test]
fn nothing_but_the_configured_redis_is_sent_the_password_or_stopped() {
    let redis = Running::start();
    let other = format!("{PASSWORD}dir /");
    assert!(matches!(redis.connect(&other), Err(Error::Foreign { .. })));
    server::stop(&redis.config(&other), Instant::now() + PATIENCE).unwrap();
    let calls = redis.connect("").unwrap().call(&["INFO", "commandstats"]).unwrap().concat();
    assert!(!calls.contains("cmdstat_auth"), "{calls}");

    let program = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = format!("{PASSWORD}port {}", program.local_addr().unwrap().port());
    assert!(matches!(redis.connect(&port), Err(Error::Foreign { .. })));
    assert_eq!(std::io::read_to_string(program.accept().unwrap().0).unwrap(), "");
}

#[test]
fn only_the_configured_user_and_the_own_one_are_trusted() {
    let folder = Folder::new("redis-users");
    let (mut config, own) = (Config::of(&folder.path, ""), nix::unistd::geteuid().as_raw());
    config.user = "root".to_owned();
    assert_eq!([0, own, own + 1].map(|user| owner::is_trusted(user, &config)), [true, true, false]);
}

#[test]
fn a_user_that_has_lost_its_password_is_closed_and_its_clients_are_logged_out() {
    let redis = Running::start();
    let (mut agent, mut stranger) = (redis.connect(PASSWORD).unwrap(), redis.connect("").unwrap());
    stranger.call(&["ACL", "SETUSER", "lifesign-beta", "on", "nopass"]).unwrap();
    stranger.set("replica-read-only", "no").unwrap();
    settings::configure(&redis.config(PASSWORD), &mut agent).unwrap();
    assert!(stranger.info().is_err() && redis.connect("").is_err());
    assert_eq!(agent.call(&["ACL", "USERS"]).unwrap(), ["default"]);
    assert_eq!(agent.get("replica-read-only").unwrap(), "yes");
}

#[test]
fn a_replica_counts_only_as_the_one_user_of_its_node() {
    let redis = Running::start();
    let mut agent = redis.connect("").unwrap();
    let mut attached = Vec::new();
    for (user, counts) in [("backup", false), ("lifesign-beta", true), ("lifesign-beta", false)] {
        agent.call(&["ACL", "SETUSER", user, "on", "nopass", "+psync"]).unwrap();
        let mut stream = TcpStream::connect(("127.0.0.1", redis.port)).unwrap();
        stream.write_all(format!("AUTH {user} any\r\n").as_bytes()).unwrap();
        stream.read_exact(&mut [0; "+OK\r\n".len()]).unwrap();
        stream.write_all(b"PSYNC ? -1\r\n").unwrap();
        attached.push(stream);
        let end = Instant::now() + PATIENCE;
        while agent.info().unwrap().number("connected_slaves") < attached.len() as u64 {
            assert!(Instant::now() < end, "{user} is not attached");
            thread::sleep(POLL);
        }
        assert_eq!(agent.has_replica_of("beta").unwrap(), counts, "{user}");
    }
}

#[test]
fn a_redis_stays_the_configured_one_when_its_port_or_its_folder_is_edited() {
    let mut redis = Running::start();
    let file = redis.config("").path;
    let (text, request) =
        (std::fs::read_to_string(&file).unwrap(), [format!("config={}", file.display())]);
    let read = |more: &str, may_start| {
        std::fs::write(&file, text.clone() + more).unwrap();
        Config::of_running(&Request::of(&request), &redis.folder.path, may_start)
    };
    let config = |more| read(more, false).unwrap();
    let connect = |more| Client::local(&config(more), Instant::now() + PATIENCE);
    connect("").unwrap();
    let (edited, request) = ("port 1\ndir /", Request::of(&[]));
    for more in [edited, "port 0", "include /nowhere"] {
        connect(more).unwrap();
    }
    assert!(read("port 0", true).is_err());
    let gone = Err(Error::Foreign { port: redis.port, user: 0 });
    assert_eq!(monitor(&config(edited), gone, &request).code, ocf::FAILED_PROMOTED);
    server::stop(&config(edited), Instant::now() + PATIENCE).unwrap();
    assert_eq!(config(edited).port, 1, "the next one starts by the file");
    assert!(redis.child.wait().unwrap().success());
}

#[test]
fn a_replica_that_receives_nothing_from_the_holder_says_so() {
    let (redis, silent) = (Running::start(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (mut agent, holder) = (redis.connect("").unwrap(), silent.local_addr().unwrap());
    assert!(!agent.info().unwrap().is_cut_off_from(holder.ip()));
    agent.call(&["REPLICAOF", "127.0.0.1", &holder.port().to_string()]).unwrap();
    assert!(agent.info().unwrap().is_cut_off_from(holder.ip()));
}
