//! Servers with Debian's PostgreSQL, set up as the manual prints it.
//!
//! Each has a disk of its own in memory, so a crash loses no page cache. This needs the machine's
//! own root, because PostgreSQL runs as its user. What cannot be done panics.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

pub mod archive;
pub mod client;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use lifesign::lab::machine::Process;
use lifesign_tests::needs;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use self::client::{Connection, Writer};
use crate::sandbox;
use crate::trial::{Setup, Trial, pause};

const PAGES: &str = concat!(
    include_str!("../../../linux/docs/postgres.md"),
    include_str!("../../../linux/docs/postgres-operations.md"),
    include_str!("../../../linux/docs/postgres-standbys.md")
);
/// How long anything may take that must come.
const PATIENCE: Duration = Duration::from_secs(120);
/// Spans that a machine keeps which is busy with databases.
pub const PATIENT: &str = "dead = \"2s\"\npromise = \"2400ms\"\nsettle = \"4s\"\n";
/// The rule of `pg_hba.conf` for the client.
pub const CLIENT_RULE: &str = "host postgres postgres 10.77.0.50/32 trust";
/// Makes the table that a [`Writer`] fills.
pub const TABLE: &str = "CREATE TABLE IF NOT EXISTS rows (number bigint)";

/// Returns the first block in `language` after a heading of the manual's pages.
#[must_use]
pub fn printed(heading: &str, language: &str) -> &'static str {
    let (_, section) = PAGES.split_once(&format!("# {heading}\n")).expect("the heading");
    let (_, rest) = section.split_once(&format!("```{language}\n")).expect("a block");
    rest.split_once("```").expect("its end").0
}

/// The servers, with a client.
#[derive(Debug)]
pub struct Site {
    /// Their daemons and network.
    pub trial: Trial,
    /// Their names.
    pub nodes: Vec<&'static str>,
    /// The major version that is installed.
    pub version: String,
    /// The index of the database's group. That of the readers comes next.
    group: usize,
    writers: Vec<Writer>,
}

impl Site {
    /// Builds two servers with a quorum server, or three, with the manual's settings and `spans`.
    /// Nothing is installed or started yet.
    #[must_use]
    pub fn build(program: &str, servers: usize, spans: &str) -> Self {
        let setup = if servers == 2 { Setup::pair() } else { Setup::three() };
        let setup = setup.with_group("read", &[]).with_spans(spans).with_longest_promise("5s");
        let site = Self::with_setup(program, setup, 0);
        site.configure("Setting it up");
        site
    }

    /// Builds the servers of `setup`, whose `group` is to be that of the database.
    #[must_use]
    pub fn with_setup(program: &str, setup: Setup, group: usize) -> Self {
        let path = needs::program("/usr/lib/postgresql/*/bin/postgres");
        let version = path.iter().nth(4).expect("a version").to_string_lossy().into_owned();
        sandbox::unshare_mounts();
        let mut trial = Trial::build(program, setup);
        trial.write_script("machine", include_str!("postgres/machine.sh"));
        fs::create_dir(trial.cluster().directory().join("srv")).expect("a folder");
        let wrapper = trial.cluster().directory().join("machine");
        trial.cluster_mut().set_wrapper(&wrapper);
        let nodes = trial.nodes().to_vec();
        let mut site = Self { trial, nodes, version, group, writers: Vec::new() };
        for node in site.nodes.clone() {
            let disk = site.disk(node);
            fs::create_dir(&disk).expect("a folder");
            mount(Some("disk"), &disk, Some("tmpfs"), MsFlags::empty(), Some("")).expect("a disk");
            for name in ["run/postgresql", "etc", "log", "lib"] {
                fs::create_dir_all(disk.join(name)).expect("a folder");
            }
            site.shell(
                node,
                "chown postgres: /run/postgresql /etc/postgresql /var/lib/postgresql /srv",
            );
        }
        site
    }

    /// Replaces the groups by those below a heading of the manual, at the watched addresses.
    pub fn configure(&self, heading: &str) {
        let text = fs::read_to_string(self.trial.settings()).expect("the settings");
        let (cluster, _) = text.split_once("[[group]]").expect("a group");
        let groups = printed(heading, "toml").replace("10.77.0.11", "10.77.0.10");
        self.trial.write("lifesign.toml", &format!("{cluster}{groups}"));
    }

    /// Adds lines to the group of the database.
    pub fn add_to_group(&self, lines: &str) {
        let name = "name = \"db\"\n";
        let _path = self.trial.write_changed("lifesign.toml", name, &format!("{name}{lines}\n"));
    }

    /// Plays the manual's commands on each server, and admits the client.
    pub fn install(&mut self) {
        // This is what the package does when it is installed.
        let package = "pg_createcluster 15 main --start";
        let recipe = printed("Setting it up", "sh").replace("apt install postgresql", package);
        for node in self.nodes.clone() {
            self.shell(node, &recipe);
            self.shell(node, &format!("echo {CLIENT_RULE} >> /etc/postgresql/15/main/pg_hba.conf"));
        }
    }

    /// Starts the daemons, and a client that writes to the service address. Returns the primary.
    pub fn begin(&mut self) -> &'static str {
        self.trial.start_all();
        self.begin_writing()
    }

    /// Does the same with daemons that have been started.
    pub fn begin_writing(&mut self) -> &'static str {
        let primary = self.await_good();
        self.sql(primary, TABLE);
        self.write_to(&self.service_address());
        self.await_rows();
        primary
    }

    /// Returns where the files of a server are for this process.
    #[must_use]
    pub fn disk(&self, node: &str) -> PathBuf {
        self.trial.cluster().directory().join(format!("disk-{node}"))
    }

    /// Returns a script as a command for a server. It names the version as the manual does.
    #[must_use]
    pub fn command(&self, node: &str, script: &str) -> Command {
        let script = script.replace("postgresql/15", &format!("postgresql/{}", self.version));
        let script = script.replace(" 15 main", &format!(" {} main", self.version));
        let mut command = Command::new(self.trial.cluster().directory().join("machine"));
        command.env("MACHINE", node).env("LC_ALL", "C").args(["sh", "-ec", &script]);
        command
    }

    /// Runs a script on a server, and returns what it wrote.
    pub fn shell(&mut self, node: &str, script: &str) -> String {
        let path = self.trial.cluster().directory().join("said");
        let (mut command, file) =
            (self.command(node, script), File::create(&path).expect("a file"));
        command.stdout(file.try_clone().expect("a file")).stderr(file);
        let machine = self.trial.cluster_mut().lab_mut().machine(node);
        let process: Process =
            machine.boot().and_then(|()| machine.start(command)).expect("a shell");
        let status = process.wait(PATIENCE).expect("its end");
        let said = fs::read_to_string(path).expect("its output");
        assert!(status.is_some_and(|it| it.success()), "{script} on {node}: {said}");
        said.trim().to_owned()
    }

    /// Runs statements on a server, and returns the rows.
    pub fn sql(&mut self, node: &str, sql: &str) -> String {
        let psql = "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1";
        self.shell(node, &format!("{psql} <<'END'\n{sql}\nEND"))
    }

    /// Adds lines to the settings of a server.
    pub fn set(&mut self, node: &str, lines: &str) {
        let file = "/etc/postgresql/15/main/conf.d/test.conf";
        self.shell(node, &format!("cat >>{file} <<'END'\n{lines}\nEND"));
    }

    /// Connects the client to a server, if that lets it.
    pub fn connect(&mut self, node: &str) -> Option<Connection> {
        self.connect_to(&self.address(node))
    }

    /// Does the same for an address.
    pub fn connect_to(&mut self, address: &str) -> Option<Connection> {
        let client = self.trial.cluster_mut().lab_mut().machine("client");
        client.within(|| Connection::open_at(address)).ok()
    }

    /// Waits until the readers' address leads to a standby, or to the primary, which has the rows
    /// that were acknowledged last.
    pub fn await_readers(&mut self, is_standby: bool) {
        let mut rows = self.acknowledged();
        rows.sort_unstable_by_key(|row| row.at_us);
        // WAL is replayed in order, and a query for all rows would outlast the client's timeout.
        let rows: Vec<u64> = rows.iter().rev().take(1000).map(|row| row.number).collect();
        let sql = format!(
            "SELECT pg_is_in_recovery() = {is_standby} \
             AND NOT EXISTS (SELECT unnest('{{{}}}'::bigint[]) EXCEPT TABLE rows)",
            format!("{rows:?}").trim_matches(['[', ']'])
        );
        self.await_that("the readers are served", |site| {
            let answer =
                site.connect_to(&site.readers_address()).and_then(|mut it| it.ask(&sql).ok());
            answer.is_some_and(|it| it == ["t"])
        });
    }

    /// Takes all connections that a server has left.
    pub fn use_up_connections(&mut self, node: &str) -> Vec<Connection> {
        std::iter::from_fn(|| self.connect(node)).collect()
    }

    fn service_address(&self) -> String {
        format!("10.77.0.{}", 100 + self.group)
    }

    /// Returns the virtual IP of the readers.
    #[must_use]
    pub fn readers_address(&self) -> String {
        format!("10.77.0.{}", 101 + self.group)
    }

    /// Returns the address of a server.
    #[must_use]
    pub fn address(&self, node: &str) -> String {
        format!("10.77.0.{}", self.nodes.iter().position(|it| *it == node).expect("a node") + 1)
    }

    /// Returns the first server that is not `node`.
    #[must_use]
    pub fn other(&self, node: &str) -> &'static str {
        self.nodes.iter().find(|it| **it != node).expect("another server")
    }

    /// Drops the replication between `node` and the others, or lets it pass again.
    pub fn block(&mut self, node: &str, is_blocked: bool) {
        let rule = "add rule ip lag in ip saddr 10.77.0.1-10.77.0.3 tcp";
        let mut rules = "add table ip lag ; flush table ip lag".to_owned();
        if is_blocked {
            rules += " ; add chain ip lag in { type filter hook input priority 0 ; }";
            rules += &format!(" ; {rule} sport 5432 drop ; {rule} dport 5432 drop");
        }
        self.trial.run_on(node, &format!("nft {rules}"));
    }

    /// Returns the processes of a machine whose command line has `part`.
    pub fn processes(&mut self, node: &str, part: &str) -> Vec<i32> {
        let all =
            self.trial.cluster_mut().lab_mut().machine(node).process_ids().expect("processes");
        let title = |id: &i32| fs::read_to_string(format!("/proc/{id}/cmdline"));
        all.into_iter().filter(|id| title(id).is_ok_and(|it| it.contains(part))).collect()
    }

    /// Sends a signal to them.
    pub fn signal(&mut self, node: &str, part: &str, signal: Signal) {
        for id in self.processes(node, part) {
            let _ended = kill(Pid::from_raw(id), signal);
        }
    }

    /// Sends a signal to every process of a server's PostgreSQL.
    pub fn signal_database(&mut self, node: &str, signal: Signal) {
        self.signal(node, "bin/postgres", signal);
        self.signal(node, "postgres: ", signal);
    }

    /// Waits until `condition` holds.
    pub fn await_that(&mut self, what: &str, mut condition: impl FnMut(&mut Self) -> bool) {
        let begun = Instant::now();
        while !condition(self) {
            assert!(begun.elapsed() < PATIENCE, "waited for: {what}");
            pause(100);
        }
    }

    /// Returns the server that holds the group, if all say GOOD.
    fn good_primary(&self) -> Option<&'static str> {
        let holder = self.trial.holder(self.group)?;
        let is_good = self.nodes.iter().all(|node| self.trial.is_good(node));
        self.nodes.iter().copied().find(|node| is_good && *node == holder)
    }

    /// Waits until all servers say GOOD, and returns the primary.
    pub fn await_good(&mut self) -> &'static str {
        let mut primary = None;
        self.await_that("all say GOOD", |site| {
            primary = site.good_primary();
            primary.is_some()
        });
        primary.expect("a primary")
    }

    /// Starts one more client that writes rows.
    pub fn write_to(&mut self, address: &str) {
        let first = (self.writers.len() as u64) << 32;
        let client = self.trial.cluster_mut().lab_mut().machine("client");
        self.writers
            .push(client.within(|| Ok(Writer::start_at(address, first))).expect("a client"));
    }

    /// Returns the rows that have been acknowledged to any client.
    #[must_use]
    pub fn acknowledged(&self) -> Vec<client::Acknowledged> {
        self.writers.iter().flat_map(Writer::acknowledged).collect()
    }

    /// Waits until some more rows have been acknowledged.
    pub fn await_rows(&mut self) {
        let goal = self.acknowledged().len() + 20;
        self.await_that("rows are acknowledged", |site| site.acknowledged().len() >= goal);
    }

    /// Returns the acknowledged rows that the primary at `address` lacks.
    pub fn lost_at(&mut self, address: &str) -> BTreeSet<u64> {
        let mut lost: BTreeSet<u64> = self.acknowledged().iter().map(|row| row.number).collect();
        self.await_that("the rows are read", |site| {
            let client = site.trial.cluster_mut().lab_mut().machine("client");
            let read = client.within(|| {
                Connection::open_at(address)?.ask("BEGIN READ WRITE; SELECT number FROM rows; END")
            });
            for row in read.iter().flatten() {
                lost.remove(&row.parse().expect("a number"));
            }
            read.is_ok()
        });
        lost
    }

    /// Demands that rows are written, and that none is lost.
    pub fn audit(&mut self) {
        self.await_rows();
        let lost = self.lost_at(&self.service_address());
        assert!(lost.is_empty(), "{} acknowledged rows are lost: {lost:?}", lost.len());
        self.trial.expect_one_holder_at_most();
    }
}

impl Drop for Site {
    #[expect(clippy::print_stderr, reason = "whoever looks for the reason needs the logs")]
    fn drop(&mut self) {
        for node in &self.nodes {
            if std::thread::panicking() {
                let path = format!("log/postgresql-{}-main.log", self.version);
                let log = fs::read_to_string(self.disk(node).join(path)).unwrap_or_default();
                let lines: Vec<_> = log.lines().filter(|it| !it.contains("postgres@")).collect();
                let last = lines[lines.len().saturating_sub(60)..].join("\n");
                eprintln!("--- PostgreSQL on {node}\n{last}");
            }
            let _left = umount2(&self.disk(node), MntFlags::MNT_DETACH);
        }
    }
}
