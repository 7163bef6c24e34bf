//! Plays the scenes, and on a fresh stage again those that a stall of the machine has spoiled.

use std::path::PathBuf;
use std::{fs, io, mem};

use super::stalls::{StallMeter, now_us};
use super::verdict::{Attempt, MOST_ATTEMPTS, Verdict};
use super::{DemoError, Options};
use crate::scene::{Course, Outcome, Played, Report, Scene, microseconds, milliseconds};
use crate::show::Show;
use crate::stage::{Stage, StageError};

/// Plays `scenes` with files in `directory`, and shows their reports. Returns what the daemons
/// wrote if a scene has failed.
pub(super) fn play(
    options: &Options,
    scenes: &[Scene],
    directory: PathBuf,
) -> Result<Option<String>, DemoError> {
    let mut runner = Runner {
        options,
        scenes,
        directory,
        meter: StallMeter::start().map_err(DemoError::Start)?,
        show: Show::for_standard_output(options.json),
        stage: None,
        stages: 0,
        counted_us: 0,
        has_given_up: false,
        journals: None,
    };
    let reports = scenes.iter().map(|scene| runner.judge(*scene));
    let reports = reports.collect::<Result<Vec<_>, _>>()?;
    runner.stage.as_mut().map_or(&mut runner.show, Stage::show_mut).conclude_reports(&reports);
    Ok(runner.journals)
}

struct Runner<'a> {
    options: &'a Options,
    scenes: &'a [Scene],
    directory: PathBuf,
    meter: StallMeter,
    /// The output while no stage has it.
    show: Show,
    /// The stage, if the next scene can go on with it.
    stage: Option<Stage>,
    /// How many stages were built.
    stages: usize,
    /// How much time with two holders on this stage is in reports already.
    counted_us: u64,
    /// The machine stalls so much that further scenes would only wait for their timeouts.
    has_given_up: bool,
    journals: Option<String>,
}

impl Runner<'_> {
    /// Plays a scene until there is a verdict.
    fn judge(&mut self, scene: Scene) -> Result<Report, DemoError> {
        if self.has_given_up {
            let outcome = Outcome::unmeasured(scene, "not played".to_owned());
            return Ok(Report { outcome, judged: false, attempts: 0, stall_ms: 0.0 });
        }
        let (mut findings, mut stall_ms) = (Vec::new(), 0.0_f64);
        loop {
            let is_fresh = self.stage.is_none();
            let mut stage = self.stage.take().map_or_else(|| self.build(), Ok)?;
            let (attempt, outcome, error) = self.attempt(scene, &mut stage, is_fresh);
            let stalls = self.meter.stalls();
            findings.push(attempt.finding(&stalls));
            let longest_ms = milliseconds(attempt.longest_stall_us(&stalls));
            stall_ms = stall_ms.max(longest_ms);
            let (verdict, attempts) = (Verdict::of(&findings), findings.len());
            let judged = matches!(verdict, Verdict::Kept | Verdict::Failed);
            let report = Report { outcome, judged, attempts, stall_ms };
            match (verdict, error) {
                (Verdict::Failed, Some(error)) if attempt.two_holders_us == 0 => return Err(error),
                (Verdict::Failed, _) => *self.journals.get_or_insert_default() += &stage.journals(),
                (Verdict::NotJudged, _) => self.has_given_up = attempt.course == Course::Unfinished,
                (Verdict::Kept | Verdict::Again, _) => {}
            }
            stage.report(&report.to_string());
            if verdict != Verdict::Again && attempt.course == Course::AsPlanned {
                self.stage = Some(stage);
                return Ok(report);
            }
            self.show = mem::replace(stage.show_mut(), Show::Json);
            if verdict != Verdict::Again {
                return Ok(report);
            }
            self.show.note(&format!(
                "this host stalled for up to {longest_ms:.1} ms: {} is played again ({} of \
                 {MOST_ATTEMPTS})",
                scene.name(),
                attempts + 1
            ));
        }
    }

    /// Builds a stage whose daemons remember nothing.
    fn build(&mut self) -> Result<Stage, DemoError> {
        (self.stages, self.counted_us) = (self.stages + 1, 0);
        let directory = self.directory.join(self.stages.to_string());
        fs::create_dir(&directory).map_err(DemoError::Start)?;
        let program = std::env::current_exe().map_err(DemoError::Start)?;
        let show = mem::replace(&mut self.show, Show::Json);
        Stage::build(&program, &directory, show, self.options.arbiter, self.options.family)
            .map_err(DemoError::Stage)
    }

    /// Plays a scene once. Returns also what has kept it from its end, if anything.
    fn attempt(
        &mut self,
        scene: Scene,
        stage: &mut Stage,
        is_fresh: bool,
    ) -> (Attempt, Outcome, Option<DemoError>) {
        let mut begun_us = now_us();
        let started = if is_fresh { self.start(scene, stage) } else { Ok(()) };
        let played = started.and_then(|()| {
            begun_us = now_us();
            scene.measure(stage).map_err(|error| DemoError::Scene { scene, error })
        });
        let (Played { mut outcome, course, outage }, error) = match played {
            Ok(played) => (played, None),
            Err(error) => (aborted(scene, &error), Some(error)),
        };
        // Of the stage's whole life, so nothing is lost between scenes or by an error.
        let all_us = stage.two_holders_us(0, u64::MAX);
        let two_holders_us = all_us.saturating_sub(mem::replace(&mut self.counted_us, all_us));
        let two_holders_us = two_holders_us.max(microseconds(outcome.two_holders_ms));
        outcome.two_holders_ms = milliseconds(two_holders_us);
        outcome.kept &= two_holders_us == 0;
        let attempt = Attempt {
            time: begun_us..now_us(),
            course,
            outage,
            excess_us: outcome.excess_us(),
            two_holders_us,
            failover_us: microseconds(stage.bounds(0).crash_ms),
        };
        (attempt, outcome, error)
    }

    /// Starts the daemons of a fresh stage, and does the harm again that `scene` is to repair.
    fn start(&self, scene: Scene, stage: &mut Stage) -> Result<(), DemoError> {
        stage.start().map_err(DemoError::Stage)?;
        match scene.repairs().filter(|harm| self.scenes.contains(harm)) {
            Some(harm) => harm.restore(stage).map_err(|error| DemoError::Scene { scene, error }),
            None => Ok(()),
        }
    }
}

/// Returns what is known of a scene that an error has ended.
fn aborted(scene: Scene, error: &DemoError) -> Played {
    let course = match error {
        DemoError::Scene { error, .. } if error.kind() != io::ErrorKind::TimedOut => {
            Course::Unexpected
        }
        _ => Course::Unfinished,
    };
    let why = match error {
        DemoError::Stage(StageError::NotReady(_)) => "the nodes did not get ready".to_owned(),
        error => error.to_string(),
    };
    Played { outcome: Outcome::unmeasured(scene, why), course, outage: 0..0 }
}
