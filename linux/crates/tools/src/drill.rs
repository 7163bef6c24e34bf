//! `lifesign drill`: moves a group to another node and back, and measures what its clients notice.
//!
//! The addresses of the group are asked each millisecond from this machine. That is a client like
//! any other as long as another node holds the group, and one that needs no network while this one
//! does.

mod plan;
pub mod schedule;

use core::fmt;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::thread::sleep;

use lifesign_control::report::Status;
use lifesign_core::time::{Duration, Instant};
use lifesign_net::prober::{Log, Prober, Questions};
use lifesign_os::clock;
use lifesign_os::error_text;
use serde::Serialize;

use self::plan::Plan;
use super::operate::{AdminCommand, report, run_admin_command};
use super::status::{Health, judge};

/// What a drill has shown.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Drill {
    /// The group that was moved.
    pub group: String,
    /// Its addresses that were asked.
    pub addresses: Vec<IpAddr>,
    /// The node that has asked them.
    pub asked_by: String,
    /// The moves, there and back.
    pub moves: Vec<Switchover>,
    /// The state of the cluster afterwards, as `lifesign status` says it.
    pub state: String,
    /// Whether the group is back, every move kept its promise, and all is well.
    pub good: bool,
}

/// One move of the group.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Switchover {
    /// The node that was to take the group.
    pub to: String,
    /// What came of the move, as `lifesign move` says it.
    pub outcome: String,
    /// The longest time without an answer, of the address that was silent for longest.
    pub outage_ms: f64,
    /// That address.
    pub address: IpAddr,
    /// The longest time that the settings promise, unless services have to stop and start.
    pub promised_ms: Option<f64>,
    /// Whether the group has moved, and the promise was kept.
    pub good: bool,
}

/// Moves `group` to the node `to`, or to the first that can have it, and back again. Tells by
/// `tell` what is done next.
///
/// # Errors
/// Says why the drill was not begun, or why it is not known how it went.
pub fn drill(
    control: &Path,
    group: &str,
    to: Option<&str>,
    tell: &mut dyn FnMut(&str),
) -> Result<Drill, String> {
    let before = report(control)?;
    let plan = Plan::new(&before, group, to)?;
    let Plan { home, away, addresses, promised } = &plan;
    let probers = Probers::start(addresses)?;
    if let Some(address) = probers.await_answers(clock::now()) {
        return Err(format!(
            "{address} does not answer ping from {}, so nothing can be measured: does a firewall \
             drop echo requests?",
            before.node
        ));
    }
    let mut moves = Vec::new();
    for node in [away, home] {
        tell(&format!("{group} moves to {node}"));
        let moved = probers.measure(control, group, node, *promised)?;
        let has_moved = moved.good;
        moves.push(moved);
        await_well(control)?;
        if !has_moved && report_holder(control, group)?.as_deref() != Some(away) {
            break;
        }
    }
    let after = report(control)?;
    let (health, why) = judge(&after);
    let is_back = holder_of(&after, group) == Some(home);
    let good = is_back && health == Health::Good && moves.iter().all(|moved| moved.good);
    Ok(Drill {
        group: group.to_owned(),
        addresses: plan.addresses,
        asked_by: before.node,
        moves,
        state: format!("{}: {why}", health.word()),
        good,
    })
}

fn holder_of<'a>(report: &'a Status, group: &str) -> Option<&'a String> {
    report.groups.iter().find(|known| known.name == group)?.holder.as_ref()
}

fn report_holder(control: &Path, group: &str) -> Result<Option<String>, String> {
    Ok(holder_of(&report(control)?, group).cloned())
}

/// Waits until all is well again, but not for ever: the report at the end says what is not.
fn await_well(control: &Path) -> Result<(), String> {
    let until = clock::now() + PATIENCE;
    while judge(&report(control)?).0 != Health::Good && !clock::now().has_reached(until) {
        sleep(EACH);
    }
    Ok(())
}

/// For how long an answer, or a cluster in which all is well, is waited for.
const PATIENCE: Duration = Duration::from_millis(10_000);
const EACH: std::time::Duration = std::time::Duration::from_millis(20);
/// For how long addresses have to answer before a move, and after it.
const CALM: Duration = Duration::from_millis(200);
/// The real-time priority of who asks: below the daemon's.
const PRIORITY: i32 = 20;

/// Who asks the addresses of the group.
struct Probers(Vec<(IpAddr, Prober)>);

impl Probers {
    fn start(addresses: &[IpAddr]) -> Result<Self, String> {
        let start = |address: &IpAddr| {
            let prober = Prober::start(Questions::for_address(*address)?, PRIORITY)?;
            Ok((*address, prober))
        };
        let probers: io::Result<Vec<_>> = addresses.iter().map(start).collect();
        probers.map(Self).map_err(|error| format!("ping the virtual IPs: {}", error_text(&error)))
    }

    /// Waits until every address has answered for a while after `since`, and returns one that does
    /// not.
    fn await_answers(&self, since: Instant) -> Option<IpAddr> {
        let (calm, until) = ((since + CALM).as_micros(), since + PATIENCE);
        let answers = |prober: &Prober| prober.last_arrival_us().is_some_and(|at| at > calm);
        while let Some((address, _)) = self.0.iter().find(|(_, prober)| !answers(prober)) {
            if clock::now().has_reached(until) {
                return Some(*address);
            }
            sleep(EACH);
        }
        None
    }

    /// Moves the group to `node`, and returns what it cost.
    fn measure(
        &self,
        control: &Path,
        group: &str,
        node: &str,
        promised: Option<Duration>,
    ) -> Result<Switchover, String> {
        let start = clock::now();
        let command = AdminCommand::Move(node.to_owned());
        let outcome = run_admin_command(control, Some(group), &command)?;
        // An address that stays silent is a long outage, and shown as that.
        let _silent = self.await_answers(clock::now());
        let logs = self.0.iter().map(|(address, prober)| (*address, prober.log()));
        let longest = logs.map(|(address, log)| (outage_us(&log, start), address)).max();
        let (outage_us, address) = longest.ok_or("the group has no virtual IP")?;
        let promised_us = promised.map(|promised| promised.as_micros());
        Ok(Switchover {
            to: node.to_owned(),
            outcome: outcome.text,
            outage_ms: millis(outage_us),
            address,
            promised_ms: promised_us.map(millis),
            good: outcome.has_moved && promised_us.is_none_or(|promised| outage_us <= promised),
        })
    }
}

/// Returns the longest time without an answer since `start`.
fn outage_us(log: &Log, start: Instant) -> u64 {
    log.longest_outage_us(start.as_micros(), clock::now().as_micros())
}

#[expect(clippy::cast_precision_loss, reason = "no outage has 2^52 microseconds")]
fn millis(us: u64) -> f64 {
    us as f64 / 1000.0
}

impl fmt::Display for Drill {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for moved in &self.moves {
            let (to, outage_ms, address) = (&moved.to, moved.outage_ms, moved.address);
            write!(formatter, "to {to}: {address} did not answer for {outage_ms:.1} ms")?;
            match moved.promised_ms {
                Some(promised) => writeln!(formatter, " ({promised:.0} ms promised)")?,
                None => writeln!(formatter, ", including the services' stop and start")?,
            }
            if !moved.good {
                writeln!(formatter, "  {}", moved.outcome)?;
            }
        }
        writeln!(formatter, "{}", self.state)
    }
}
