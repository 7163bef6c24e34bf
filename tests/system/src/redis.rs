//! Servers with Debian's Redis, set up as the manual prints it, and a client that writes to it.
//!
//! This needs the machine's own root, because Redis runs as its user. What cannot be done panics.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use lifesign::system::clock;
use lifesign_tests::needs;

use crate::trial::{Trial, pause};

const PAGE: &str = include_str!("../../../linux/docs/redis.md");
const PASSWORD: &str = "a long password of your own";
/// What starts a daemon with the folders of its machine.
pub const MACHINE: &str = include_str!("redis/machine.sh");

fn printed(block: usize) -> String {
    let text = PAGE.split("```").nth(1 + 2 * block).expect("a block");
    text.trim_start_matches("toml").replace("/etc/lifesign/redis", "/etc/redis/password")
}

/// Returns the group that the manual prints.
#[must_use]
pub fn group() -> String {
    printed(1)
}

/// Returns where a file of a server is for this process.
#[must_use]
pub fn path(trial: &Trial, server: &str, name: &str) -> PathBuf {
    trial.cluster().directory().join(format!("of-{server}/{name}"))
}

/// Has a server follow the manual's recipe when its daemon first starts, with some commands
/// `before` that.
pub fn install(trial: &mut Trial, server: &str, before: &str) {
    for folder in ["etc", "data", "log"] {
        fs::create_dir_all(path(trial, server, folder)).expect("a folder");
    }
    fs::copy("/etc/redis/redis.conf", path(trial, server, "etc/redis.conf")).expect("the package");
    fs::write(path(trial, server, "recipe"), format!("{before}{}", printed(0))).expect("a file");
    trial.write_script("machine", MACHINE);
    let wrapper = trial.cluster().directory().join("machine");
    trial.cluster_mut().set_wrapper(&wrapper);
}

/// Returns what `host` answers the client.
pub fn ask(trial: &mut Trial, host: &str, words: &str) -> String {
    let mut command = needs::command(&format!("redis-cli -h {host} {words}"));
    command.env("REDISCLI_AUTH", PASSWORD);
    let output = trial.cluster_mut().lab_mut().machine("client").within(|| command.output());
    String::from_utf8_lossy(&output.expect("a command").stdout).trim().to_owned()
}

#[derive(Clone, Copy, Debug)]
struct Acknowledged {
    number: u64,
    at_us: u64,
    /// Counts the connections. Each has had one primary.
    connection: u64,
}

/// A client that adds numbers to a set until it is dropped.
#[derive(Debug)]
pub struct Writer {
    address: Ipv4Addr,
    rows: Arc<Mutex<Vec<Acknowledged>>>,
}

impl Writer {
    /// Starts writing on the client's machine.
    pub fn start(trial: &mut Trial, address: Ipv4Addr) -> Self {
        let rows = Arc::default();
        let kept = Arc::downgrade(&rows);
        let start = || std::thread::Builder::new().spawn(move || write_rows(address, &kept));
        trial.cluster_mut().lab_mut().machine("client").within(start).expect("a client");
        Self { address, rows }
    }

    /// Waits until more is acknowledged. Returns the longest time, in microseconds, over which one
    /// primary has acknowledged writes that are lost by now.
    pub fn longest_loss_us(&self, trial: &mut Trial) -> u64 {
        let rows = || self.rows.lock().expect("no panic in the client").clone();
        let goal = rows().len() + 20;
        trial.await_that("rows are acknowledged", |_| rows().len() >= goal);
        let rows = rows();
        let found = ask(trial, &self.address.to_string(), "smembers rows");
        let found: BTreeSet<u64> = found.lines().map(|row| row.parse().expect(row)).collect();
        let mut first_us = BTreeMap::new();
        let lost = rows.iter().filter(|row| !found.contains(&row.number));
        let spans =
            lost.map(|row| row.at_us - *first_us.entry(row.connection).or_insert(row.at_us));
        spans.max().unwrap_or(0)
    }
}

fn write_rows(address: Ipv4Addr, kept: &Weak<Mutex<Vec<Acknowledged>>>) {
    let mut number = 0;
    for connection in (0..).take_while(|_| kept.strong_count() > 0) {
        let _has_ended = connect(address).and_then(|mut stream| {
            while let Some(rows) = kept.upgrade() {
                number += 1;
                order(&mut stream, &format!("SADD rows {number}"))?;
                let row = Acknowledged { number, at_us: clock::now().as_micros(), connection };
                rows.lock().expect("no panic in the test").push(row);
                pause(10);
            }
            Ok(())
        });
        pause(20);
    }
}

fn connect(address: Ipv4Addr) -> io::Result<BufReader<TcpStream>> {
    let stream = TcpStream::connect_timeout(&(address, 6379).into(), Duration::from_millis(200))?;
    stream.set_read_timeout(Some(Duration::from_secs(3)))?;
    let mut stream = BufReader::new(stream);
    order(&mut stream, &format!("AUTH '{PASSWORD}'")).map(|()| stream)
}

/// Succeeds if Redis has carried a command out.
fn order(stream: &mut BufReader<TcpStream>, command: &str) -> io::Result<()> {
    stream.get_mut().write_all(format!("{command}\r\n").as_bytes())?;
    let mut answer = String::new();
    stream.read_line(&mut answer)?;
    if answer.starts_with(['+', ':']) { Ok(()) } else { Err(io::Error::other(answer)) }
}
