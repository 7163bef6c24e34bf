//! The outcome of a scene.

use std::fmt;
use std::ops::Range;

use serde::Serialize;

use super::Scene;
use crate::client::PERIOD_US;

/// What was measured in a scene.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Outcome {
    /// The scene's name.
    pub scene: &'static str,
    /// The longest time without an answer, in milliseconds.
    pub outage_ms: f64,
    /// For how long two servers answered, in milliseconds.
    pub two_holders_ms: f64,
    /// What was promised for the outage, in milliseconds.
    pub bound_ms: f64,
    /// Whether both promises were kept and the service was there at the end.
    pub kept: bool,
    /// What else was seen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub observed: Vec<String>,
}

/// How a scene went, whatever its times were.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Course {
    AsPlanned,
    /// Something else happened than the scene is to show.
    Unexpected,
    /// The servers did not get ready, before it or after it.
    Unfinished,
}

/// A scene that was played once.
#[derive(Clone, Debug)]
pub(crate) struct Played {
    pub(crate) outcome: Outcome,
    pub(crate) course: Course,
    /// When the longest outage was, in microseconds.
    pub(crate) outage: Range<u64>,
}

/// The outcome of the last attempt at a scene, with what the machine did meanwhile.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Report {
    #[serde(flatten)]
    pub(crate) outcome: Outcome,
    /// Whether the machine was calm enough to tell if the times were kept.
    pub(crate) judged: bool,
    pub(crate) attempts: usize,
    /// The longest stall in any attempt, in milliseconds.
    pub(crate) stall_ms: f64,
}

impl Outcome {
    /// Returns the outcome of `scene` from `measured_us`: the longest outage and two holders.
    pub(super) fn new(scene: Scene, measured_us: [u64; 2], bound_ms: f64, settled: bool) -> Self {
        let [outage_ms, two_holders_ms] = measured_us.map(milliseconds);
        let in_time = excess_us(outage_ms, bound_ms) == 0;
        Self {
            scene: scene.name(),
            outage_ms,
            two_holders_ms,
            bound_ms,
            kept: settled && in_time && measured_us[1] == 0,
            observed: Vec::new(),
        }
    }

    /// Returns the outcome of a scene that did not come to its end, with the reason.
    pub(crate) fn unmeasured(scene: Scene, why: String) -> Self {
        Self::new(scene, [0, 0], 0.0, false).with_observed(vec![why])
    }

    /// Returns by how much the outage was longer than promised, in microseconds.
    pub(crate) fn excess_us(&self) -> u64 {
        excess_us(self.outage_ms, self.bound_ms)
    }

    /// Returns the outcome with what else was seen.
    pub(super) fn with_observed(mut self, observed: Vec<String>) -> Self {
        self.observed = observed;
        self
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, verdict: &str) -> fmt::Result {
        write!(
            f,
            "{}: outage {:.1} of {:.1} ms, two holders {:.1} ms: {verdict}",
            self.scene, self.outage_ms, self.bound_ms, self.two_holders_ms
        )?;
        self.observed.iter().try_for_each(|told| write!(f, "; {told}"))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, if self.kept { "kept" } else { "NOT KEPT" })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.judged { self.outcome.fmt(f) } else { self.outcome.write(f, "not judged") }
    }
}

/// A client that asks once in a period sees up to one period more than there was.
fn excess_us(outage_ms: f64, bound_ms: f64) -> u64 {
    microseconds(outage_ms).saturating_sub(microseconds(bound_ms) + PERIOD_US)
}

/// Returns milliseconds as microseconds.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "short durations")]
pub(crate) fn microseconds(ms: f64) -> u64 {
    (ms * 1_000.0).round() as u64
}

/// Returns microseconds as milliseconds.
#[expect(clippy::cast_precision_loss, reason = "times are far below 2^53 microseconds")]
pub(crate) fn milliseconds(us: u64) -> f64 {
    us as f64 / 1_000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promise_is_kept_within_the_clients_resolution() {
        let kept = |outage_us, two_us, settled| {
            Outcome::new(Scene::Switchover, [outage_us, two_us], 2.0, settled).kept
        };
        assert!(kept(3_000, 0, true));
        assert!(!kept(3_001, 0, true));
        assert!(!kept(1_000, 1, true));
        assert!(!kept(1_000, 0, false));
    }

    #[test]
    fn an_outcome_in_json_has_the_agreed_fields() {
        let outcome = Outcome::new(Scene::LinkCut, [1_250, 0], 5.0, true);
        let text = serde_json::to_string(&outcome).unwrap();
        let expected = r#"{"scene":"link-cut","outage_ms":1.25,"two_holders_ms":0.0,"bound_ms":5.0,"kept":true}"#;
        assert_eq!(text, expected);
    }
}
