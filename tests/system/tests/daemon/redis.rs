//! `lifesign:redis` as its page prints it, on the configuration of Debian's package.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use lifesign_control::report::AlertKind;
use lifesign_system_tests::brake::Brake;
use lifesign_system_tests::redis::{self, ask, path};
use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::floor::floors;
use crate::PROGRAM;

const SERVERS: [&str; 2] = ["alpha", "beta"];
const SERVICE: &str = "10.77.0.100";

/// Runs `body` before any daemon is started. Each server is given some commands before the recipe.
fn installed(before: [&str; 2], body: impl FnOnce(&mut Trial)) {
    needs::program("redis-server");
    needs::program("nft");
    if !needs::is_bpf_under_test() {
        needs::skip("a user namespace has no user redis; run `tests/run only redis::` as root");
    }
    let group = redis::group();
    let service = &group[group.find("[[group.service]]").unwrap()..];
    let setup = Setup::pair().with_guard("stop").with_longest_promise("5s");
    trial::run(PROGRAM, setup.with_services(service), |trial| {
        for (name, before) in SERVERS.into_iter().zip(before) {
            redis::install(trial, name, before);
        }
        body(trial);
    });
}

fn count(trial: &mut Trial) -> String {
    ask(trial, SERVICE, "incr n")
}

fn await_good(trial: &Trial) {
    trial.await_ready();
    trial.await_that("both are good", |trial| SERVERS.iter().all(|name| trial.is_good(name)));
}

/// Waits until both servers say this of a failover to `name`.
fn await_failover(trial: &Trial, name: &str, verdict: &str) {
    for server in SERVERS {
        trial.await_that(verdict, |trial| {
            let said = trial.ask(server, &["status", "--json"]);
            let status: serde_json::Value = serde_json::from_str(&said).unwrap_or_default();
            let mut replicas = status["overview"]["replicas"].as_array().into_iter().flatten();
            replicas.any(|it| it["node"] == name && it["failover"] == verdict)
        });
    }
}

/// Returns how often alpha has stored its score.
fn marks(trial: &Trial) -> usize {
    let files = fs::read_dir(path(trial, "alpha", "data/appendonlydir")).unwrap().flatten();
    let texts = files.filter_map(|file| fs::read_to_string(file.path()).ok());
    texts.map(|text| text.matches("lifesign_").count()).sum()
}

fn servers(trial: &mut Trial, name: &str) -> Vec<i32> {
    let all = trial.cluster_mut().lab_mut().machine(name).process_ids().unwrap();
    let program = |id: &i32| fs::read_to_string(format!("/proc/{id}/comm"));
    all.into_iter().filter(|id| program(id).is_ok_and(|it| it == "redis-server\n")).collect()
}

fn signal_redis(trial: &mut Trial, name: &str, signal: Signal) {
    for id in servers(trial, name) {
        let _gone = kill(Pid::from_raw(id), signal);
    }
}

fn cut_replication(trial: &mut Trial) {
    trial.run_on("beta", "nft add table ip cut");
    trial.run_on("beta", "nft add chain ip cut in { type filter hook input priority 0 ; }");
    trial.run_on("beta", "nft add rule ip cut in ip saddr 10.77.0.1 ip protocol tcp drop");
}

const ONE: &str = "redis-cli set n 1";

#[test]
fn keys_outlast_a_move_a_hang_and_a_crash() {
    installed(["", ONE], |trial| {
        trial.start_all();
        await_good(trial);
        assert_eq!(count(trial), "2");
        assert!(trial.said_on("client", "redis-cli -h 10.77.0.100 get n").starts_with("NOAUTH"));
        trial.order("alpha", &["takeover", "www"]);
        assert_eq!(count(trial), "3");
        assert!(ask(trial, "10.77.0.2", "incr n").starts_with("READONLY"));
        await_good(trial);
        signal_redis(trial, "alpha", Signal::SIGSTOP);
        trial.await_holder("beta");
        assert_eq!(count(trial), "4");
        await_failover(trial, "alpha", "loses-recent");
        let mut files = fs::read_dir(path(trial, "alpha", "data")).unwrap().flatten();
        assert!(files.any(|it| it.file_name().to_string_lossy().starts_with("dump.rdb.aside-")));
        trial.crash("beta");
        trial.await_holder("alpha");
        assert_eq!(count(trial), "5");
    });
}

#[test]
fn a_replica_that_is_cut_off_is_never_good_and_never_promoted() {
    installed([ONE, ""], |trial| {
        cut_replication(trial);
        trial.start_all();
        trial.await_holder("alpha");
        trial.await_that("it says why", |trial| {
            trial.alert_says("beta", AlertKind::ReplicaFailed, "is that port open?")
        });
        assert!(!trial.is_good("alpha"));
        assert!(!trial.cluster().ask("beta", &["takeover", "www"]).unwrap().status.success());
        assert_eq!(count(trial), "2");
        trial.run_on("beta", "nft delete table ip cut");
        await_good(trial);

        cut_replication(trial);
        assert_eq!(count(trial), "3");
        let before = marks(trial);
        await_failover(trial, "beta", "refused");
        trial.await_that("alpha has saved that it is ahead", |trial| marks(trial) > before);
        trial.crash("alpha");
        trial.run_on("beta", "nft delete table ip cut");
        trial.await_that("it waits", |trial| trial.ask("beta", &["why"]).contains("--lose-data"));
        trial.repair("alpha");
        trial.await_holder("alpha");
        await_failover(trial, "beta", "loses-recent");
        assert_eq!(count(trial), "4");
    });
}

#[test]
fn a_primary_that_comes_back_empty_wipes_nothing() {
    installed([ONE, ""], |trial| {
        trial.start_all();
        await_good(trial);
        let before = floors(trial);
        trial.stop("beta");
        trial.await_that("it is dropped", |trial| floors(trial) != before);
        trial.crash("alpha");
        fs::remove_dir_all(path(trial, "alpha", "data")).unwrap();
        fs::create_dir(path(trial, "alpha", "data")).unwrap();
        trial.repair("alpha");
        trial.await_running("alpha");
        trial.start_again("beta");
        trial.await_that("it gives way", |trial| {
            trial.alert_says("alpha", AlertKind::ReplicaBarred, "no other replica is known")
        });
        trial.await_that("it waits", |trial| {
            trial.alert_says("beta", AlertKind::ReplicaBarred, "here is stale")
        });
        trial.order("beta", &["takeover", "www", "--lose-data"]);
        assert_eq!(count(trial), "2");
    });
}

#[test]
fn unrelated_keys_are_left_alone() {
    installed([ONE, "redis-cli set n 7"], |trial| {
        trial.start_all();
        trial.await_that("it waits", |trial| {
            trial.alert_says("alpha", AlertKind::ReplicaBarred, "unrelated databases")
        });
        trial.order("alpha", &["takeover", "www", "--lose-data"]);
        trial.await_that("it refuses", |trial| {
            trial.alert_says("beta", AlertKind::ReplicaFailed, "keys here are unrelated")
        });
        assert_eq!(count(trial), "2");
        assert_eq!(ask(trial, "10.77.0.2", "get n"), "7");
    });
}

#[test]
fn a_full_disk_ends_a_copy_with_an_alert() {
    let large = "redis-cli config set rdbcompression no; redis-cli setrange large 1000000 x";
    installed([large, "mount -t tmpfs -o size=64k small /var/lib/redis"], |trial| {
        trial.start_all();
        trial.await_holder("alpha");
        trial.await_that("it says why", |trial| {
            trial.alert_says("beta", AlertKind::ReplicaFailed, "/var/lib/redis full?")
        });
        assert!(!trial.is_good("alpha"));
        assert_eq!(count(trial), "1");
    });
}

/// Returns a connection to alpha, unless Redis refuses it or closes it at once.
fn connect(trial: &mut Trial) -> Option<TcpStream> {
    let client = trial.cluster_mut().lab_mut().machine("client");
    let mut stream = client.within(|| TcpStream::connect(("10.77.0.1", 6379))).ok()?;
    is_done(&mut stream, "AUTH 'a long password of your own'").then_some(stream)
}

fn is_done(stream: &mut TcpStream, command: &str) -> bool {
    let mut answer = [0; 99];
    let sent = stream.write_all(format!("{command}\r\n").as_bytes());
    sent.and_then(|()| stream.read(&mut answer)).is_ok() && answer.starts_with(b"+OK")
}

/// Lets clients take every connection that alpha offers, until `condition` holds.
fn crowd(trial: &mut Trial, all: &mut Vec<TcpStream>, mut condition: impl FnMut(&Trial) -> bool) {
    let end = Instant::now() + Duration::from_secs(60);
    while !condition(trial) {
        assert!(Instant::now() < end, "{}", trial.ask("alpha", &["status", "--verbose"]));
        all.extend(std::iter::from_fn(|| connect(trial)).take(20));
        all.retain_mut(|stream| is_done(stream, "SELECT 0"));
    }
}

fn play_maxclients(trial: &mut Trial) {
    trial.start_all();
    await_good(trial);
    let mut all = vec![connect(trial).unwrap()];
    assert!(is_done(&mut all[0], "CONFIG SET maxclients 9"));
    let is_current = |trial: &Trial| {
        let status = trial.status("alpha");
        let mut replicas = status["overview"]["replicas"].as_array().into_iter().flatten();
        replicas.any(|it| it["failover"] == "loses-recent")
    };
    crowd(trial, &mut all, |it| it.alert_says("alpha", AlertKind::ReplicaDegraded, "maxclients"));
    let beyond_lag_limit = Instant::now() + Duration::from_secs(8);
    crowd(trial, &mut all, |trial| {
        assert!(is_current(trial));
        Instant::now() > beyond_lag_limit
    });
    trial.crash("beta");
    crowd(trial, &mut all, |trial| !is_current(trial));
    assert!(is_done(&mut all[0], "SET n 7"), "an old client has lost its connection");
    trial.repair("beta");
    crowd(trial, &mut all, is_current);
    all.extend(std::iter::from_fn(|| connect(trial)).take(20));
    assert!(all.len() < 9, "{} clients are connected", all.len());
    trial.order("beta", &["takeover", "www"]);
    assert_eq!(count(trial), "8");
    assert!(is_done(&mut all[0], "SELECT 0"), "it was stopped, and not demoted");
}

#[test]
fn a_primary_at_maxclients_keeps_its_clients_and_its_replica_and_lets_that_return() {
    installed([ONE, ""], play_maxclients);
}

#[test]
fn slow_syncs_and_a_long_load_end_no_server() {
    let keys = "for key in $(seq 300); do echo set $key $key$key$key$key; done | redis-cli\n";
    let slow = "redis-cli config set key-load-delay 30000 \
                loading-process-events-interval-bytes 1024\n";
    installed([keys, slow], |trial| {
        trial.start_all();
        let info = |trial: &mut Trial, host| ask(trial, host, "info");
        let end = Instant::now() + Duration::from_secs(60);
        while !info(trial, "10.77.0.2").contains("\nloading:1") {
            assert!(Instant::now() < end, "beta loads nothing");
            trial::pause(100);
        }
        let loading = servers(trial, "beta");
        await_good(trial);
        let brake = Brake::new(&servers(trial, "alpha"), "fsync,fdatasync", "7s");
        for _ in 0..15 {
            count(trial);
            trial.expect_to_stay("alpha", 1000);
        }
        assert!(!info(trial, SERVICE).contains("aof_delayed_fsync:0"), "the disk is not slow");
        drop(brake);
        await_good(trial);
        assert_eq!(count(trial), "16");
        assert!(servers(trial, "beta").iter().any(|it| loading.contains(it)));
    });
}

#[test]
fn real_valkey_does_the_same() {
    let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/valkey");
    if !program.exists() {
        needs::skip("no Valkey; `tests/install soak` gets it with micromamba");
    }
    installed([ONE, ""], |trial| {
        // Its user may not be able to enter the project's folder.
        let script = redis::MACHINE.replace(
            "systemctl() {",
            &format!(
                "mkdir /run/valkey; mount --bind {} /run/valkey\n\
                 printf '#!/bin/sh\\nexec /run/valkey/bin/valkey-server \"$@\"' >/run/server\n\
                 chmod 755 /run/server; mount --bind /run/server /usr/bin/redis-server\n\
                 systemctl() {{",
                program.display()
            ),
        );
        trial.write_script("machine", &script);
        play_maxclients(trial);
        assert!(ask(trial, SERVICE, "info server").contains("valkey_version:9"));
    });
}

#[test]
fn valkey_is_found_by_the_name_of_its_program() {
    installed([""; 2], |trial| {
        let folder = trial.cluster().directory().to_owned();
        std::os::unix::fs::symlink(needs::program("redis-server"), folder.join("valkey-server"))
            .unwrap();
        trial.write("valkey.conf", &format!("requirepass a\ndir {folder:?}\npidfile pid\n"));
        for (operation, status) in [("start", 0), ("monitor", 0), ("stop", 0), ("monitor", 7)] {
            let mut command = std::process::Command::new(PROGRAM);
            command.args(["agent", "redis", operation, "user=root"]);
            command.arg(format!("config={}/valkey.conf", folder.display()));
            command.env("PATH", &folder).env("LIFESIGN_NODE", "alpha");
            let ended = trial.cluster_mut().lab_mut().machine("alpha").within(|| command.status());
            assert_eq!(ended.unwrap().code(), Some(status), "{operation}");
        }
    });
}

fn until(trial: &mut Trial, what: &str, mut condition: impl FnMut(&mut Trial) -> bool) {
    let end = Instant::now() + Duration::from_secs(60);
    while !condition(trial) {
        assert!(Instant::now() < end, "{what}: {}", trial.ask("alpha", &["status"]));
        trial::pause(100);
    }
}

/// Starts another Redis on beta as `user`. It needs no directory of its own.
fn start_stranger(trial: &mut Trial, user: &str, options: &str) {
    let plain = "--dir / --daemonize yes --protected-mode no --repl-diskless-load swapdb";
    trial.run_on("beta", &format!("setpriv --reuid {user} redis-server {plain} {options}"));
}

#[test]
fn a_redis_of_another_user_or_directory_is_sent_nothing_and_left_running() {
    installed([ONE, ""], |trial| {
        trial.start_all();
        await_good(trial);
        for user in ["nobody", "redis"] {
            trial.stop("beta");
            signal_redis(trial, "beta", Signal::SIGKILL);
            until(trial, "it has ended", |trial| servers(trial, "beta").is_empty());
            start_stranger(trial, user, "--port 6379");
            until(trial, "it listens", |trial| ask(trial, "10.77.0.2", "ping") == "PONG");
            trial.run_on("beta", "redis-cli config resetstat");
            trial.start_again("beta");
            trial.await_that("it says why", |trial| {
                trial.alert_says("beta", AlertKind::ReplicaFailed, "port 6379")
            });
            let info = trial.said_on("beta", "redis-cli info everything");
            assert!(info.contains("role:master") && !info.contains("cmdstat_auth"), "{info}");
            assert!(!trial.is_good("alpha"));
            trial.run_on("beta", "redis-cli shutdown nosave");
            await_good(trial);
        }
    });
}

/// Listens on Redis's port, agrees to all but a copy, and notes what it is sent.
const LISTENER: &str = "import os, socket
server = socket.create_server(('', 6379))
if os.fork(): exit()
os.closerange(0, 3)
while True:
    client = server.accept()[0]
    try:
        while (sent := client.recv(999)) and b'PSYNC' not in sent:
            print(sent, file=open('DIRECTORY/sent', 'a'), flush=True)
            client.send(b'+OK\\r\\n' * (sent.count(b'\\n*') + 1))
    except OSError: pass
    client.close()
";

#[test]
fn a_program_that_takes_the_port_of_a_stopped_primary_is_told_no_usable_password() {
    installed([ONE, ""], |trial| {
        trial.start_all();
        await_good(trial);
        trial.order("alpha", &["maintenance", "on", "--for", "1h"]);
        signal_redis(trial, "alpha", Signal::SIGKILL);
        until(trial, "it has ended", |trial| servers(trial, "alpha").is_empty());
        trial.write_script("listener", LISTENER);
        let folder = trial.cluster().directory().to_owned();
        trial.run_on("alpha", &format!("python3 {}/listener", folder.display()));
        let sent = || fs::read_to_string(folder.join("sent")).unwrap_or_default();
        until(trial, "the replica keeps coming", |_| sent().matches("lifesign-beta").count() > 5);
        assert!(!sent().contains("a long password"), "{}", sent());
    });
}

#[test]
fn a_redis_whose_file_was_edited_since_its_start_is_still_known() {
    installed([ONE, ""], |trial| {
        trial.start_all();
        await_good(trial);
        let (file, before) = (path(trial, "alpha", "etc/redis.conf"), servers(trial, "alpha"));
        fs::write(&file, fs::read_to_string(&file).unwrap() + "\ndir /var/log/redis\n").unwrap();
        trial.order("beta", &["takeover", "www"]);
        assert!(ask(trial, "10.77.0.1", "incr n").starts_with("READONLY"));
        await_good(trial);
        assert!(servers(trial, "alpha").iter().any(|id| before.contains(id)));
    });
}

#[test]
fn a_second_replica_on_the_machine_of_the_standby_acknowledges_nothing() {
    installed([ONE, ""], |trial| {
        trial.start_all();
        await_good(trial);
        ask(trial, SERVICE, "acl setuser backup on nopass +psync +replconf +ping");
        let login = "--masteruser backup --masterauth any --replica-announce-port 6379";
        let options = format!("--port 6380 --replicaof 10.77.0.1 6379 {login}");
        start_stranger(trial, "nobody", &options);
        until(trial, "both replicate", |trial| {
            ask(trial, SERVICE, "info replication").matches("state=online").count() == 2
        });
        // lifesign's replica is logged out, and comes back only by a `follow`.
        ask(trial, SERVICE, "acl deluser lifesign-beta");
        assert_eq!(count(trial), "2");
        until(trial, "it has followed anew", |trial| {
            ask(trial, SERVICE, "client list type replica").contains("user=lifesign-beta")
        });
        await_good(trial);
        assert_eq!(ask(trial, "10.77.0.2", "get n"), "2");
        trial.run_on("beta", "redis-cli -p 6380 shutdown nosave");
    });
}

#[test]
fn a_password_or_a_setting_that_was_undone_is_set_again() {
    installed([ONE, ""], |trial| {
        trial.start_all();
        await_good(trial);
        ask(trial, "10.77.0.2", "config set replica-read-only no");
        let mut logged_in = connect(trial).unwrap();
        for host in ["10.77.0.1", "10.77.0.2"] {
            assert_eq!(ask(trial, host, "acl setuser default nopass"), "OK");
        }
        for host in ["10.77.0.1", "10.77.0.2"] {
            let read = format!("redis-cli -h {host} get n");
            until(trial, "it is closed", |trial| {
                trial.said_on("client", &read).starts_with("NOAUTH")
            });
        }
        until(trial, "its clients log in anew", |_| !is_done(&mut logged_in, "SELECT 0"));
        until(trial, "the replica takes no writes", |trial| {
            ask(trial, "10.77.0.2", "config get replica-read-only").ends_with("yes")
        });
        await_good(trial);
    });
}
