//! The few facts of a report that a person wants to know first: `lifesign top`, the web page and
//! the JSON of `status` have them from here.

pub mod holding;
pub mod lateness;
pub mod member;
pub mod next_failure;
mod under_way;

use serde::Serialize;

pub use self::holding::Holding;
pub use self::lateness::Calm;
pub use self::next_failure::NextFailure;
use crate::report::Status;
use crate::report::overview::Overview;
use crate::summary::lateness::CalmExt;
use crate::verdict::{Health, judge};

/// The state of a cluster in a few sentences, without full stops.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Summary {
    /// How the cluster is.
    pub verdict: Health,
    /// Why.
    pub why: String,
    /// What the next failure would do, if groups are held and the daemon says so.
    pub next_failure: Option<NextFailure>,
    /// What is changing at this moment.
    pub under_way: Vec<String>,
    /// Whether heartbeats come in time.
    pub calm: Calm,
}

impl Summary {
    /// Returns the summary of `report`.
    #[must_use]
    pub fn new(report: &Status) -> Self {
        let (verdict, why) = judge(report);
        Self {
            verdict,
            why,
            next_failure: NextFailure::new(report),
            under_way: under_way::sentences(report),
            calm: Calm::new(report),
        }
    }
}

/// A report with its summary, as `lifesign status --json` prints it.
#[derive(Debug, Serialize)]
pub struct Summarised<'r> {
    #[serde(flatten)]
    report: &'r Status,
    summary: Summary,
    overview: &'r Overview,
}

impl<'r> Summarised<'r> {
    /// Adds its summary to `report`.
    #[must_use]
    pub fn new(report: &'r Status) -> Self {
        Self { report, summary: Summary::new(report), overview: &report.overview }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample::good;

    #[test]
    fn the_summary_stands_beside_the_fields_of_the_report() {
        let report = good();
        let value = serde_json::to_value(Summarised::new(&report)).unwrap();
        assert_eq!(value["summary"]["verdict"], "GOOD");
        assert_eq!(value["summary"]["why"], "alpha holds www, all members are alive");
        assert_eq!(value["groups"][0]["holder"], "alpha");
        assert_eq!(serde_json::from_value::<Status>(value).unwrap(), report);
    }
}
