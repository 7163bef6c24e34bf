//! `lifesign advise`: which timing suits how late this machine, its network and its peers are.
//!
//! A running daemon has counted how late the frames of its peers were, and is asked for that.
//! Where none runs, a timer shows how late this machine is by itself.
//!
//! A peer counts as lost after a silence of `dead`. Of that, one heartbeat is silence that is
//! always there; what is left is the *tolerance*. Each delay beyond it would have been a needless
//! move.

pub mod delays;
mod timer;

use core::fmt;
use std::path::Path;

use lifesign_core::time::Duration;
use serde::Serialize;

pub use self::delays::Delays;
use lifesign_control::client::ask;
use lifesign_control::protocol::{Command, Request};
use lifesign_control::report::{PeerKind, PeerReport, Status, TimingReport};
use lifesign_host::config::profile::Profile;
use lifesign_os::text::span;

use super::operate;

/// What the advice is based on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    /// A daemon's peers: their machines, the network and this machine.
    Daemon,
    /// Timers of this machine alone.
    Machine,
}

/// How late everything was that moves groups when it is silent.
#[derive(Clone, Debug, PartialEq)]
pub struct Observation {
    source: Source,
    /// The delays on each link to each peer.
    peers: Vec<Vec<Delays>>,
    /// The timing in force, if a daemon runs.
    timing: Option<TimingReport>,
    /// Whether the witness is a disk, which the faster timings do not suit.
    has_quorum_disk: bool,
}

/// The three spans that decide how fast groups move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Timing {
    /// The profile that it is, or from which the other spans come.
    pub profile: &'static str,
    /// The interval between heartbeats.
    pub heartbeat_ms: u64,
    /// The silence after which a peer is lost.
    pub dead_ms: u64,
    /// How long a promise lasts.
    pub promise_ms: u64,
}

/// What a profile would have done.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Row {
    /// Its name; `now` for a timing in force that is no profile.
    pub profile: &'static str,
    /// The silence after which a peer is lost.
    pub dead_ms: u64,
    /// Needless moves to expect in a day.
    pub needless_moves_per_day: f64,
    /// Whether this timing is in force.
    pub in_force: bool,
}

/// The result of the command.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Advice {
    /// The version of this format: 1.
    pub version: u32,
    /// What it is based on.
    pub source: Source,
    /// For how long that was observed.
    pub observed_ms: u64,
    /// The profiles, the fastest first.
    pub profiles: Vec<Row>,
    /// The timing to use.
    pub recommended: Timing,
    /// The same as a sentence.
    pub recommendation: String,
}

impl Timing {
    const fn of(profile: Profile) -> Self {
        Self {
            profile: profile.word(),
            heartbeat_ms: profile.heartbeat().as_millis(),
            dead_ms: profile.dead().as_millis(),
            promise_ms: profile.promise().as_millis(),
        }
    }

    /// Returns `fast` with other spans.
    const fn custom([heartbeat_ms, dead_ms, promise_ms]: [u64; 3]) -> Self {
        Self { profile: Profile::Fast.word(), heartbeat_ms, dead_ms, promise_ms }
    }

    /// What can be recommended, the fastest first.
    pub const ALL: [Self; 5] = [
        Self::of(Profile::Fast),
        Self::custom([10, 60, 75]),
        Self::custom([20, 200, 250]),
        Self::of(Profile::Standard),
        Self::of(Profile::Slow),
    ];

    /// Returns whether the name of the profile says everything.
    fn is_profile(self) -> bool {
        Profile::ALL.into_iter().any(|profile| self == Self::of(profile))
    }
}

impl fmt::Display for Timing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { profile, heartbeat_ms, dead_ms, promise_ms } = self;
        if self.is_profile() {
            let spans = [*heartbeat_ms, *dead_ms, *promise_ms].map(span);
            let [heartbeat, dead, promise] = spans;
            return write!(
                f,
                "profile = \"{profile}\" (heartbeat {heartbeat}, dead {dead}, promise {promise})"
            );
        }
        write!(
            f,
            "profile = \"{profile}\" with heartbeat = \"{heartbeat_ms}ms\", dead = \"{dead_ms}ms\" \
             and promise = \"{promise_ms}ms\" in [timing]"
        )
    }
}

impl Observation {
    /// Returns what the daemon at `control` has seen, since its start or during `lasting`; nothing
    /// if no daemon listens there.
    ///
    /// # Errors
    /// Says why there is no report.
    pub fn of_daemon(control: &Path, lasting: Option<Duration>) -> Result<Option<Self>, String> {
        let request = Request::new(Command::Status, None);
        if ask(control, &request, operate::LIMIT).is_err_and(|error| error.is_nobody()) {
            return Ok(None);
        }
        let mut report = operate::report(control)?;
        if let Some(lasting) = lasting {
            std::thread::sleep(std::time::Duration::from_micros(lasting.as_micros()));
            let before = report;
            report = operate::report(control)?;
            forget(&mut report, &before);
        }
        Ok(Some(Self::of_report(&report)))
    }

    /// Returns what a report says.
    #[must_use]
    pub fn of_report(report: &Status) -> Self {
        let spans = [report.timing.heartbeat_ms, report.uptime_ms].map(|ms| ms * 1_000);
        let [heartbeat_us, uptime_us] = spans;
        // A witness that is late moves nothing.
        let nodes = report.peers.iter().filter(|peer| peer.kind == PeerKind::Node);
        let peers = nodes.map(|peer| {
            let links = peer.links.iter();
            let links = links
                .map(|link| Delays::of_frames(&link.lateness.buckets, heartbeat_us, uptime_us));
            links.filter(|delays| delays.observed_ms() > 0).collect::<Vec<_>>()
        });
        let peers = peers.filter(|links| !links.is_empty()).collect();
        let has_quorum_disk = report.peers.iter().any(PeerReport::is_disk);
        Self { source: Source::Daemon, peers, timing: Some(report.timing), has_quorum_disk }
    }

    /// Measures for `lasting` how late this machine is by itself.
    ///
    /// # Errors
    /// What the kernel refused for the thread.
    pub fn of_machine(lasting: Duration) -> std::io::Result<Self> {
        let delays = timer::measure(lasting)?;
        let peers = vec![vec![delays]];
        Ok(Self { source: Source::Machine, peers, timing: None, has_quorum_disk: false })
    }

    /// Returns for how long was observed whoever was observed longest.
    #[must_use]
    pub fn observed_ms(&self) -> u64 {
        self.peers.iter().flatten().map(Delays::observed_ms).max().unwrap_or_default()
    }

    /// Returns how many needless moves a day `heartbeat_ms` and `dead_ms` would have brought.
    ///
    /// A peer is lost when it is silent on all links, so the best one counts; of all peers the
    /// worst.
    #[must_use]
    pub fn needless_moves_per_day(&self, heartbeat_ms: u64, dead_ms: u64) -> f64 {
        self.per_day(heartbeat_ms, dead_ms.saturating_sub(heartbeat_ms) * 1_000)
    }

    fn per_day(&self, heartbeat_ms: u64, delay_us: u64) -> f64 {
        let rate = |delays: &Delays| delays.per_day(heartbeat_ms * 1_000, delay_us);
        let of_peer = |links: &Vec<Delays>| links.iter().map(rate).reduce(f64::min);
        self.peers.iter().filter_map(of_peer).fold(0.0, f64::max)
    }

    /// Returns whether delays of half the tolerance of `timing` are rare: fewer than one a day.
    fn allows(&self, timing: Timing) -> bool {
        let tolerance_us = (timing.dead_ms - timing.heartbeat_ms) * 1_000;
        self.per_day(timing.heartbeat_ms, tolerance_us / 2) < 1.0
    }

    /// Returns the advice that follows.
    ///
    /// # Errors
    /// Says that nothing was observed.
    pub fn advise(&self) -> Result<Advice, String> {
        let observed_ms = self.observed_ms();
        if observed_ms == 0 {
            return Err("no other node has been heard yet, so there is nothing to measure".into());
        }
        let is_in_force = |heartbeat_ms, dead_ms| {
            let now = self.timing.map(|timing| (timing.heartbeat_ms, timing.dead_ms));
            now == Some((heartbeat_ms, dead_ms))
        };
        let row = |profile, heartbeat_ms, dead_ms| Row {
            profile,
            dead_ms,
            needless_moves_per_day: self.needless_moves_per_day(heartbeat_ms, dead_ms),
            in_force: is_in_force(heartbeat_ms, dead_ms),
        };
        let profiles = Profile::ALL.map(Timing::of);
        let mut profiles: Vec<Row> =
            profiles.iter().map(|it| row(it.profile, it.heartbeat_ms, it.dead_ms)).collect();
        if let Some(timing) = self.timing
            && !profiles.iter().any(|row| row.in_force)
        {
            profiles.push(row("now", timing.heartbeat_ms, timing.dead_ms));
            profiles.sort_by_key(|row| row.dead_ms);
        }
        // What is rare is not seen in a short time, so that speaks for nothing faster.
        let is_long = observed_ms >= DAY_MS;
        let standard_ms = Profile::Standard.dead().as_millis();
        let now_ms = self.timing.map_or(standard_ms, |timing| timing.dead_ms);
        let least_ms = if is_long && !self.has_quorum_disk { 0 } else { now_ms.min(standard_ms) };
        let mut candidates = Timing::ALL.into_iter().filter(|timing| timing.dead_ms >= least_ms);
        let calm = candidates.find(|timing| self.allows(*timing));
        let recommended = calm.unwrap_or_else(|| Timing::of(Profile::Slow));
        let but = match (calm, self.source) {
            (None, _) => ", and find out what stalls this host or its network for seconds",
            (_, Source::Machine) => {
                ", and ask again once lifesign has run for a day: the network and the other nodes \
                 were not measured"
            }
            (_, Source::Daemon) if is_long => "",
            (_, Source::Daemon) => ", and ask again once lifesign has run for a day",
        };
        let recommendation = format!("Use {recommended}{but}.");
        Ok(Advice {
            version: 1,
            source: self.source,
            observed_ms,
            profiles,
            recommended,
            recommendation,
        })
    }
}

/// How long delays must have been counted to recommend what is faster than usual.
const DAY_MS: u64 = 86_400_000;

/// Takes out of `report` what was counted `before`.
fn forget(report: &mut Status, before: &Status) {
    if report.uptime_ms < before.uptime_ms {
        // Another daemon has counted anew.
        return;
    }
    report.uptime_ms -= before.uptime_ms;
    for peer in &mut report.peers {
        let Some(old) = before.peers.iter().find(|old| old.name == peer.name) else { continue };
        for link in &mut peer.links {
            let Some(old) = old.links.iter().find(|old| old.link == link.link) else { continue };
            for (bucket, old) in link.lateness.buckets.iter_mut().zip(&old.lateness.buckets) {
                bucket.1 = bucket.1.saturating_sub(old.1);
            }
        }
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.source {
            Source::Daemon => "the heartbeats of the other nodes",
            Source::Machine => "this host alone",
        };
        writeln!(f, "observed for {}: {what}\n", span(self.observed_ms))?;
        writeln!(f, "{:<10}{:>8}  false failovers a day", "profile", "dead")?;
        for row in &self.profiles {
            let count = match row.needless_moves_per_day {
                0.0 => "none".to_owned(),
                few if few < 0.1 => "less than 0.1".to_owned(),
                some if some < 10.0 => format!("{some:.1}"),
                many => format!("{many:.0}"),
            };
            let mark = if row.in_force { "  (active)" } else { "" };
            writeln!(f, "{:<10}{:>8}  {count}{mark}", row.profile, span(row.dead_ms))?;
        }
        write!(f, "\n{}", self.recommendation)
    }
}

#[cfg(test)]
mod tests;
