//! The released displays of a status.

use std::path::Path;

use lifesign_control::summary::{self, Calm, NextFailure};
use lifesign_control::verdict::{self, Health};
use lifesign_core::time::Duration;
use lifesign_os::text::Page;
use lifesign_tools::advise::{self, Advice};
use lifesign_tools::linux_ha::tool::{self, ToolOutput};
use lifesign_tools::operate::Outcome;
use lifesign_tools::top::{self, Effect, Key};
use lifesign_tools::{status, why};
use lifesign_web::metrics;
use serde::Serialize;

use super::control::Sight;
use super::report::{GroupReport, Picture, Report, WitnessReport, convert};

pub fn judge(report: &Report) -> (Health, String) {
    verdict::judge(&report.inner())
}

pub fn glance(report: &Report, page: Page) -> String {
    status::glance(&report.inner(), page)
}

pub fn render_status(report: &Report, page: Page) -> String {
    status::render(&report.inner(), page, status::Detail::Verbose)
}

#[must_use]
pub fn render_witness(report: &WitnessReport, page: Page) -> String {
    status::witness::render(&convert(report), page, status::Detail::Verbose)
}

pub fn render_why(report: &Report, group: Option<&str>, page: Page) -> Result<String, String> {
    why::render(&report.inner(), group, page)
}

pub fn render_metrics(picture: &Picture) -> String {
    metrics::render(&picture.inner())
}

pub fn meant(report: &Report, which: &str, gives: bool) -> Result<Vec<String>, String> {
    tool::meant(&report.inner(), which, gives)
}

pub fn cl_status(words: &[String], report: Result<&Report, &str>) -> ToolOutput {
    tool::cl_status(words, report.map(Report::inner).as_ref().map_err(|why| *why))
}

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
    pub fn new(report: &Report) -> Self {
        let summary::Summary { verdict, why, next_failure, under_way, calm } =
            summary::Summary::new(&report.inner());
        Self { verdict, why, next_failure, under_way, calm }
    }
}

/// A report with its summary, as `status --json` prints it.
#[derive(Debug, Serialize)]
pub struct Summarised<'r> {
    #[serde(flatten)]
    report: &'r Report,
    summary: Summary,
}

impl<'r> Summarised<'r> {
    pub fn new(report: &'r Report) -> Self {
        Self { report, summary: Summary::new(report) }
    }
}

/// What the reporting node knows of the last change of a holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holding<'r> {
    /// How long it has been so.
    pub since_ms: u64,
    /// Why: a sentence, without a full stop.
    pub why: &'r str,
}

impl<'r> Holding<'r> {
    pub fn new(report: &'r Report, group: &'r GroupReport) -> Option<Self> {
        let (status, inner) = (report.inner(), convert(group));
        let summary::Holding { since_ms, why } = summary::Holding::new(&status, &inner)?;
        let since_ms = since_ms.unwrap_or(group.since_ms);
        // The same words, where the report has them.
        let decisions = report.decisions.iter().map(|decision| &decision.text);
        let mut texts = [&group.reason].into_iter().chain(&group.obstacle).chain(decisions);
        let own = texts.find_map(|text| Some(&text[text.strip_suffix(why)?.len()..]));
        Some(Self { since_ms, why: own.unwrap_or(summary::holding::NEVER_HELD) })
    }
}

/// The screen of `lifesign top`.
#[derive(Debug, Default)]
pub struct Top(top::Top);

impl Top {
    pub fn see(&mut self, sight: Sight) {
        self.0.see(sight.inner());
    }

    pub fn finish(&mut self, result: Result<Outcome, String>) {
        self.0.finish(result);
    }

    pub const fn asks(&self) -> bool {
        self.0.asks()
    }

    pub fn press(&mut self, key: Key) -> Effect {
        self.0.press(key)
    }

    pub fn draw(&self, page: Page, width: usize, height: usize) -> Vec<String> {
        self.0.draw(page, width, height)
    }
}

/// How late a machine and its peers were.
#[derive(Clone, Debug, PartialEq)]
pub struct Observation(advise::Observation);

impl Observation {
    pub fn of_daemon(control: &Path, lasting: Option<Duration>) -> Result<Option<Self>, String> {
        advise::Observation::of_daemon(control, lasting).map(|it| it.map(Self))
    }

    pub fn of_report(report: &Report) -> Self {
        Self(advise::Observation::of_report(&report.inner()))
    }

    pub fn of_machine(lasting: Duration) -> std::io::Result<Self> {
        advise::Observation::of_machine(lasting).map(Self)
    }

    pub fn observed_ms(&self) -> u64 {
        self.0.observed_ms()
    }

    pub fn needless_moves_per_day(&self, heartbeat_ms: u64, dead_ms: u64) -> f64 {
        self.0.needless_moves_per_day(heartbeat_ms, dead_ms)
    }

    pub fn advise(&self) -> Result<Advice, String> {
        self.0.advise()
    }
}
