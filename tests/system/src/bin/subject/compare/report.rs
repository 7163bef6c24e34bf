//! What is printed in the end: the contenders side by side, scene after scene.

use std::fmt;

use serde::Serialize;

use super::cost::Cost;
use super::scene::{Measured, Scene, milliseconds};

/// Everything that was measured.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Report {
    version: u32,
    /// The version of keepalived, if it competed.
    keepalived: Option<String>,
    /// The version of lifesign.
    lifesign: &'static str,
    rounds: u64,
    pub(crate) scenes: Vec<Entry>,
    pub(crate) costs: Vec<Cost>,
}

/// What came of all rounds of a scene with one contender.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Entry {
    scene: &'static str,
    contender: String,
    /// The longest outage of a round that is no better than half of them.
    median_outage_ms: f64,
    /// The mean of the rounds. It resolves less than the millisecond between two of the client's
    /// requests, which the median does not.
    mean_outage_ms: f64,
    /// The longest outage of all rounds.
    worst_outage_ms: f64,
    /// For how long two servers answered, in all rounds together.
    two_holders_ms: f64,
    /// How often the address moved, in all rounds together.
    moves: usize,
}

impl Report {
    pub(crate) const fn new(keepalived: Option<String>, rounds: u64) -> Self {
        let lifesign = env!("CARGO_PKG_VERSION");
        Self { version: 1, keepalived, lifesign, rounds, scenes: Vec::new(), costs: Vec::new() }
    }
}

impl Entry {
    /// Returns what came of `rounds`, of which there is one at least.
    pub(crate) fn new(scene: Scene, contender: &str, rounds: &[Measured]) -> Self {
        let mut outages_us: Vec<u64> = rounds.iter().map(|round| round.outage_us).collect();
        outages_us.sort_unstable();
        let two_holders_us = rounds.iter().map(|round| round.two_holders_us).sum();
        Self {
            scene: scene.name(),
            contender: contender.to_owned(),
            median_outage_ms: milliseconds(outages_us[outages_us.len() / 2]),
            mean_outage_ms: milliseconds(outages_us.iter().sum::<u64>() / rounds.len() as u64),
            worst_outage_ms: milliseconds(outages_us[outages_us.len() - 1]),
            two_holders_ms: milliseconds(two_holders_us),
            moves: rounds.iter().map(|round| round.moves).sum(),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "lifesign {}", self.lifesign)?;
        if let Some(version) = &self.keepalived {
            write!(f, ", keepalived {version}")?;
        }
        writeln!(f, "; rounds of each scene: {}", self.rounds)?;
        if !self.scenes.is_empty() {
            writeln!(f, "\n{:<22}{:>30}{:>15}", "", "longest outage, ms", "two holders,")?;
            let heads = ["median", "mean", "worst", "ms", "moves"];
            writeln!(
                f,
                "{:<22}{:>10}{:>10}{:>10}{:>15}{:>10}",
                "", heads[0], heads[1], heads[2], heads[3], heads[4]
            )?;
        }
        for scene in Scene::ALL {
            let mut entries = self.scenes.iter().filter(|it| it.scene == scene.name()).peekable();
            if entries.peek().is_some() {
                writeln!(f, "{}", scene.name())?;
            }
            for it in entries {
                writeln!(
                    f,
                    "  {:<20}{:>10.1}{:>10.1}{:>10.1}{:>15.1}{:>10}",
                    it.contender,
                    it.median_outage_ms,
                    it.mean_outage_ms,
                    it.worst_outage_ms,
                    it.two_holders_ms,
                    it.moves
                )?;
            }
        }
        if self.costs.is_empty() {
            return Ok(());
        }
        let heads = ["processor, %", "wake-ups/s", "frames/s", "memory, MiB"];
        writeln!(
            f,
            "\n{:<22}{:>14}{:>12}{:>12}{:>14}",
            "", heads[0], heads[1], heads[2], heads[3]
        )?;
        for part in ["holder", "standby"] {
            writeln!(f, "idle {part}")?;
            for it in self.costs.iter().filter(|it| it.part == part) {
                writeln!(
                    f,
                    "  {:<20}{:>14.3}{:>12.0}{:>12.0}{:>14.1}",
                    it.contender,
                    it.processor_percent,
                    it.wakeups_per_second,
                    it.frames_per_second,
                    it.memory_mib
                )?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_are_summed_up_and_printed_side_by_side() {
        let round = |outage_us, moves| Measured { outage_us, two_holders_us: 1_500, moves };
        let rounds = [round(40_000, 1), round(14_000, 0), round(30_000, 2)];
        let mut report = Report::new(Some("2.2.7".to_owned()), 3);
        for contender in ["keepalived", "lifesign-fast"] {
            report.scenes.push(Entry::new(Scene::Crash, contender, &rounds));
        }
        let entry = &report.scenes[0];
        assert_eq!((entry.median_outage_ms, entry.worst_outage_ms), (30.0, 40.0));
        assert_eq!((entry.two_holders_ms, entry.moves), (4.5, 3));
        let text = report.to_string();
        let lines: Vec<Vec<&str>> =
            text.lines().map(|line| line.split_whitespace().collect()).collect();
        let crash = lines.iter().position(|line| line == &["crash"]).unwrap();
        assert_eq!(lines[crash + 1], ["keepalived", "30.0", "28.0", "40.0", "4.5", "3"]);
        assert_eq!(lines[crash + 2][0], "lifesign-fast");
    }
}
