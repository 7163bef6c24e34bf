//! The laboratory in which a contender competes: two servers on two networks, a quorum server and a
//! client.

use std::error::Error;
use std::net::IpAddr;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use lifesign::lab::client::Client;
use lifesign::lab::cluster::Cluster;
use lifesign::lab::laboratory::{Lab, MachinePlan, Plan, Role};
use lifesign::net::address::netlink::Netlink;
use nix::sched::{CloneFlags, unshare};

use super::contender::{Contender, SERVERS, WITNESS};
use super::cost::{Idle, sent_frames};
use super::scene::Measured;

/// Why a course was not finished.
pub(crate) type Failure = Box<dyn Error>;

/// A contender in its laboratory.
pub(crate) struct Course {
    pub(crate) contender: Contender,
    pub(crate) cluster: Cluster,
    client: Client,
}

impl Course {
    /// Builds the laboratory in `directory`, and waits until one server serves.
    pub(crate) fn set(
        contender: Contender,
        program: PathBuf,
        directory: PathBuf,
    ) -> Result<Self, Failure> {
        let mut lab = build_lab()?;
        let client = Client::start(lab.machine("client"), ADDRESS.parse::<IpAddr>()?)?;
        let mut cluster = Cluster::new(lab, program, directory);
        for name in SERVERS {
            contender.start_server(&mut cluster, name)?;
        }
        contender.start_witness(&mut cluster)?;
        let course = Self { contender, cluster, client };
        course.await_ready()?;
        Ok(course)
    }

    /// Returns what was seen since `begun_us`, when `holder` held the address.
    pub(crate) fn measure(&self, begun_us: u64, holder: &str) -> Measured {
        let lab = self.cluster.lab();
        let now_us = lab.now_us();
        let record = lab.switch().record(0).on_wire;
        let begun = record.spans().iter().filter(|span| span.first_us > begun_us);
        let mut last = lab.index_of(holder);
        let is_move = |server: usize| std::mem::replace(&mut last, server) != server;
        Measured {
            outage_us: self.client.log().longest_outage_us(begun_us, now_us),
            two_holders_us: record.two_holders_us(begun_us, now_us),
            moves: begun.map(|span| span.server).map(is_move).filter(|is_move| *is_move).count(),
        }
    }

    /// Stops questions and echo requests, which whichever process runs meanwhile would pay for.
    pub(super) fn into_idle(self, name: String) -> Result<Idle, Failure> {
        let holder = self.holder().ok_or("nobody or more than one holds the address")?;
        self.cluster.lab().switch().set_asking(false);
        Ok(Idle { name, cluster: self.cluster, holder })
    }

    /// Waits until `share` of a heartbeat has passed since one of `holder`. The outage depends on
    /// that, so all builds of lifesign get the same shares. With keepalived it is left to chance.
    pub(crate) fn await_phase(&mut self, holder: &str, share: f64) -> Result<(), Failure> {
        if !self.contender.is_keepalived() {
            self.cluster.lab_mut().machine(holder).within(await_heartbeat)?;
        }
        thread::sleep(self.contender.heartbeat().mul_f64(share));
        Ok(())
    }

    /// Boots a crashed server as after a loss of power: nothing is left of its addresses.
    pub(crate) fn bring_back(&mut self, name: &str) -> Result<(), Failure> {
        let service: IpAddr = ADDRESS.parse()?;
        self.cluster.lab_mut().machine(name).within(|| {
            let mut netlink = Netlink::open().map_err(std::io::Error::other)?;
            let addresses = netlink.addresses().map_err(std::io::Error::other)?;
            for address in addresses.into_iter().filter(|address| address.ip == service) {
                netlink.delete_address(address).map_err(std::io::Error::other)?;
            }
            Ok(())
        })?;
        self.cluster.lab_mut().machine(name).boot()?;
        self.cluster.lab().set_cables(name, true);
        Ok(self.contender.start_server(&mut self.cluster, name)?)
    }

    /// Waits until one server serves, and the other could take over.
    pub(crate) fn await_ready(&self) -> Result<(), Failure> {
        self.await_holder(READY_US, true)
    }

    /// Waits until one server serves.
    pub(crate) fn await_settled(&self) -> Result<(), Failure> {
        self.await_holder(SETTLED_US, false)
    }

    /// Waits until one server has held the address and the client was answered for `span_us`.
    fn await_holder(&self, span_us: u64, is_to_be_ready: bool) -> Result<(), Failure> {
        let begun_us = self.cluster.lab().now_us();
        let mut since_us = begun_us;
        loop {
            let now_us = self.cluster.lab().now_us();
            let last_us = self.client.last_arrival_us();
            let answered = last_us.is_some_and(|at| at + ANSWERED_US >= now_us);
            if self.holder().is_none() || !answered {
                since_us = now_us;
            }
            let is_ready = || !is_to_be_ready || self.contender.is_ready(&self.cluster);
            if now_us - since_us >= span_us && is_ready() {
                return Ok(());
            }
            if now_us - begun_us > PATIENCE_US {
                let said = SERVERS.map(|name| last_lines(&self.cluster.journal(name))).join("\n");
                return Err(format!("the service does not settle:\n{said}").into());
            }
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Returns the server that alone answers on the wire.
    pub(crate) fn holder(&self) -> Option<&'static str> {
        let lab = self.cluster.lab();
        let holders = lab.switch().record(0).on_wire.holders(lab.now_us());
        let [holder] = holders[..] else {
            return None;
        };
        SERVERS.into_iter().find(|name| lab.index_of(name) == holder)
    }
}

/// Waits for a frame to leave on the second network, which carries nothing but heartbeats.
fn await_heartbeat() -> std::io::Result<()> {
    let (before, begun) = (sent_frames("eth1")?, Instant::now());
    while sent_frames("eth1")? == before {
        if begun.elapsed() > Duration::from_micros(PATIENCE_US) {
            return Err(std::io::Error::other("the holder sends no heartbeat"));
        }
        thread::sleep(Duration::from_micros(100));
    }
    Ok(())
}

/// Builds a laboratory with its switch in a new network namespace, beside the earlier ones.
pub(super) fn build_lab() -> Result<Lab, Failure> {
    unshare(CloneFlags::CLONE_NEWNET)?;
    Ok(Lab::build(&std::env::current_exe()?, &plan())?)
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
}

/// How much of what a daemon wrote is shown when the service does not settle.
const LAST_LINES: usize = 10;

const ADDRESS: &str = "10.77.0.100";

/// How old the last answer may be for the client to be served, in microseconds.
const ANSWERED_US: u64 = 20_000;

/// How long the service has to be settled before the next harm, in microseconds.
const READY_US: u64 = 1_500_000;

/// How long it has to be settled after a harm before that is repaired, in microseconds.
const SETTLED_US: u64 = 300_000;

/// How long one waits for either, in microseconds.
const PATIENCE_US: u64 = 30_000_000;

fn plan() -> Plan {
    let server = |name, number| {
        let machine = MachinePlan::new(name, Role::Server);
        let machine = machine.with_cable(0, &format!("10.77.0.{number}/24"));
        machine.with_cable(1, &format!("10.78.0.{number}/24"))
    };
    Plan::new()
        .with_machine(server(SERVERS[0], 1))
        .with_machine(server(SERVERS[1], 2))
        .with_machine(MachinePlan::new(WITNESS, Role::Witness).with_cable(0, "10.77.0.9/24"))
        .with_machine(MachinePlan::new("client", Role::Client).with_cable(0, "10.77.0.50/24"))
        .with_watched(0, ADDRESS)
}
