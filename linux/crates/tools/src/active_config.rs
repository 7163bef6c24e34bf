//! Commands about the settings on which the servers agree: brings a file into force on all of them,
//! and shows what is in force.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command as Program, Stdio};

use lifesign_control::protocol::{Command, Order, Request, Response};
use lifesign_control::report::overview::{ApplyOverview, Outcome, ServerOutcome};
use lifesign_control::report::{ApplyReport, ApplyStage, Status};
use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_os::error_text;
use lifesign_os::persist;
use lifesign_os::text::{list, span};

use super::operate::{accepted, answer, order, report};

/// How often the daemon is asked how far a file has come.
const EACH: std::time::Duration = std::time::Duration::from_millis(50);

/// A file that has been under way for so long is stuck, and the next one replaces it. Before that,
/// two people are at work.
const REPLACEABLE_MS: u64 = 3000;

const RELOADING: Duration = Duration::from_millis(3000);

/// What to do where the end is not known.
const LOOK: &str = "`lifesign settings --diff` shows the active configuration on each node";

/// What has become of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// Whether it is in force, or would be.
    pub is_good: bool,
    /// What has happened, or would.
    pub text: String,
}

/// Brings the file at `path` into force on all servers by the daemon at `control`, or only asks all
/// what they think of it. Tells by `tell` for whom it waits.
///
/// # Errors
/// Says why the file was refused before anybody was asked.
pub fn apply(
    control: &Path,
    path: &Path,
    is_trial: bool,
    tell: &mut dyn FnMut(&str),
) -> Result<Applied, String> {
    let whole = fs::canonicalize(path)
        .map_err(|error| format!("read {}: {}", path.display(), error_text(&error)))?;
    let Some(file) = whole.to_str() else {
        return Err(format!("{} is not a UTF-8 path", whole.display()));
    };
    let before = report(control)?.overview;
    if !is_trial && before.apply.is_some_and(|it| !it.is_over && it.age_ms >= REPLACEABLE_MS) {
        let ended = call_off(control, tell)?;
        tell(&ended.text);
    }
    let command = if is_trial { Command::Judge } else { Command::Apply };
    let request = Request::new(command, None).with_file(file.to_owned());
    let wait = answer(control, &request, accepted)?;
    follow(control, wait, is_trial, tell).map(|(applied, _)| applied)
}

/// Calls off the file that the daemon at `control` is applying. It is good if that has worked.
pub fn call_off(control: &Path, tell: &mut dyn FnMut(&str)) -> Result<Applied, String> {
    let (applied, stage) = follow(control, order(control, Order::CancelApply)?, false, tell)?;
    Ok(Applied { is_good: stage == ApplyStage::Refused, ..applied })
}

/// Waits for the end of the file that is being applied, and returns it.
fn follow(
    control: &Path,
    wait: Duration,
    is_trial: bool,
    tell: &mut dyn FnMut(&str),
) -> Result<(Applied, ApplyStage), String> {
    let (start, mut told, mut first) = (clock::now(), String::new(), None);
    loop {
        let report = report(control).map_err(|why| why + "; " + LOOK)?;
        let applied =
            report.apply.as_ref().ok_or_else(|| format!("the daemon has restarted; {LOOK}"))?;
        let more = report.overview.apply.clone().unwrap_or_default();
        if *first.get_or_insert(more.begun_us) != more.begun_us {
            return Err(format!("another file has been applied since; {LOOK}"));
        } else if applied.stage.is_over() || more.is_over || clock::now().since(start) >= wait {
            let took = span(clock::now().since(start).as_millis());
            return Ok((outcome(&report, (applied, &more), is_trial, &took), applied.stage));
        }
        let stage = progress(applied);
        if stage != told {
            tell(&stage);
            told = stage;
        }
        std::thread::sleep(EACH);
    }
}

/// Returns for what a file waits, in a sentence.
fn progress(applied: &ApplyReport) -> String {
    let names: Vec<&str> = applied.waiting.iter().map(String::as_str).collect();
    let whom =
        if names.is_empty() { String::new() } else { format!(", waiting for {}", list(&names)) };
    match applied.stage {
        ApplyStage::Reading | ApplyStage::Judging => format!("the nodes read the file{whom}"),
        ApplyStage::Installing if !applied.refusals.is_empty() => {
            format!("the nodes restore their old files{whom}")
        }
        ApplyStage::Installing => format!("the nodes install the file{whom}"),
        _ => format!("the nodes agree on the file{whom}"),
    }
}

fn outcome(
    report: &Status,
    (applied, more): (&ApplyReport, &ApplyOverview),
    is_trial: bool,
    took: &str,
) -> Applied {
    let mut lines: Vec<String> = Vec::new();
    for refusal in &applied.refusals {
        lines.push(format!("{}: {}", refusal.node, refusal.why));
    }
    let is_good = applied.stage == ApplyStage::Done;
    let is_untouched =
        |it: &ServerOutcome| matches!(it.outcome, Outcome::Absent | Outcome::Unchanged);
    let is_unchanged = more.servers.iter().all(is_untouched);
    let told = more.servers.iter().filter(|it| !is_unchanged || it.outcome == Outcome::Absent);
    lines.extend(told.map(|it| format!("{}: {}", it.node, it.outcome.sentence())));
    if applied.refusals.is_empty() {
        let nothing = ["nothing changes for clients".to_owned()];
        let effects = if applied.effects.is_empty() { &nothing[..] } else { &applied.effects };
        lines.extend(effects.iter().cloned());
    }
    lines.push(match (applied.stage, is_trial) {
        (ApplyStage::Refused, _) if is_unchanged => "refused: nothing has changed".to_owned(),
        (ApplyStage::Refused, _) => format!("not active; {LOOK}"),
        (ApplyStage::Agreeing, _) if more.is_over => {
            format!("not active after {took}, and a vote has begun: see `lifesign status`")
        }
        (ApplyStage::Done, true) => "all live nodes accept the file".to_owned(),
        (ApplyStage::Done, false) => {
            format!("active as configuration #{}, after {took}", report.settings.epoch)
        }
        _ => format!(
            "after {took}, {}; the change continues, and `lifesign status` shows it",
            progress(applied)
        ),
    });
    Applied { is_good, text: lines.join("\n") }
}

/// The settings in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InForce {
    /// The file of the server.
    pub file: String,
    /// The text.
    pub text: String,
}

/// Returns the settings in force at the daemon at `control`.
///
/// # Errors
/// Says why there is no answer.
pub fn in_force(control: &Path) -> Result<InForce, String> {
    answer(control, &Request::new(Command::Settings, None), |response| match response {
        Response::Settings { file, text, .. } => Some(InForce { file, text }),
        _ => None,
    })
}

/// Has the daemon at `control` read its file again, and waits a moment for that.
pub fn reload(control: &Path) {
    // An earlier release does not know the order, and notices the file at its next reload.
    let until = order(control, Order::Reload).map(|_| clock::now() + RELOADING);
    while until.as_ref().is_ok_and(|until| clock::now() < *until)
        && report(control).is_ok_and(|report| report.pending.is_some())
    {
        std::thread::sleep(EACH);
    }
}

impl InForce {
    /// Puts the settings into the server's file, and returns what was done.
    ///
    /// # Errors
    /// What the file system has refused.
    pub fn write(&self) -> Result<String, String> {
        let path = Path::new(&self.file);
        if fs::read(path).is_ok_and(|own| own == self.text.as_bytes()) {
            return Ok(format!("{} already has the active configuration", self.file));
        }
        persist::prepare(path, self.text.as_bytes())?;
        persist::install(path)?;
        Ok(format!("written to {0}; the previous file is in {0}.old", self.file))
    }

    /// Returns how the server's file differs, as `diff -u` shows it, or nothing if it does not.
    ///
    /// # Errors
    /// What `diff` says of the file, or that there is none.
    pub fn diff(&self) -> Result<String, String> {
        let failed = |error: io::Error| format!("run diff: {}", error_text(&error));
        let labels = ["--label", "active", "--label", &self.file];
        let mut diff = Program::new("diff");
        diff.arg("-u").args(labels).args(["-", &self.file]);
        diff.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut diff = diff.spawn().map_err(failed)?;
        if let Some(mut input) = diff.stdin.take() {
            // Whoever does not read to the end says why.
            let _ended = input.write_all(self.text.as_bytes());
        }
        let output = diff.wait_with_output().map_err(failed)?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end().to_owned();
        match output.status.code() {
            Some(0 | 1) => Ok(text(&output.stdout)),
            _ => Err(text(&output.stderr)),
        }
    }
}
