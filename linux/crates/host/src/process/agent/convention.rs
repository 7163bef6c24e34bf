//! What the exit codes and the output of a service's commands mean.
//!
//! | asked whether it runs | runs | changes | does not run | anything else |
//! |---|---|---|---|---|
//! | plain command | 0 | | | failed |
//! | OCF | 0, 190 | | 7 | failed |
//! | systemd | 0 | 3 with `activating`, `deactivating` | 3 with `inactive`, `failed` | failed |
//! | LSB | 0 | | 1, 2, 3 | failed |
//! | Linux-HA | text with `running` or `OK` | | text with `not running`, or none of these | |
//!
//! A unit that is on its way is well for as long as its start may take, and no longer. A change is
//! good with exit status 0. A script of Linux-HA may end a stop with any status, since
//! its text decides whether it has stopped. After another status than 0, the text has to say so.
//!
//! Scripts written at home may know no `status`. Then they say nothing, or how they are used: that
//! is [no answer](Judgement::is_no_answer), and what is known of the change before it counts.

use lifesign_core::time::{Duration, Instant};
use lifesign_node::service::Transition;

use super::{Action, ocf};
use crate::process::executor::message::Outcome;

pub use crate::config::model::agent::Convention;

impl Convention {
    /// Returns whether a service is asked before it is started, and left alone if it runs.
    #[must_use]
    pub const fn is_asked_first(self) -> bool {
        matches!(self, Self::Lsb | Self::Heartbeat)
    }

    /// Returns whether a service is asked after it was stopped, and must not run then.
    #[must_use]
    pub const fn is_verified(self) -> bool {
        !matches!(self, Self::Command)
    }

    /// Returns whether `action` is the first of those that make up a change.
    #[must_use]
    pub const fn begins_with(self, action: Action) -> bool {
        match action {
            Action::Look | Action::Stop => true,
            Action::Start => !self.is_asked_first(),
            Action::Verify | Action::Monitor => false,
        }
    }
}

/// What came of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judgement {
    /// Whether it is as it should be: a change has succeeded, the service is well, runs already
    /// before its start, or does not run after its stop.
    pub is_good: bool,
    /// Why it is not; of a service that is well, what else there is to say, mostly nothing.
    pub said: String,
    /// Whether the service is on its way from one state to the other, which is good for a while.
    pub is_changing: bool,
    /// Whether a script was asked how its service is and did not say: it may know no `status`.
    pub is_no_answer: bool,
    /// Whether nothing was done, because the program of the command or of the service is not here.
    pub is_missing: bool,
}

impl Judgement {
    fn new(is_good: bool, said: String) -> Self {
        Self { is_good, said, is_changing: false, is_no_answer: false, is_missing: false }
    }
}

/// How long a service has been on its way, by its regular answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Patience {
    transition: Transition,
}

impl Patience {
    /// Returns `judgement` of a regular answer, or a bad one if the service has been on its way for
    /// `limit`: one that dies again and again as it starts is not well.
    #[must_use]
    pub fn judge(&mut self, judgement: Judgement, limit: Duration, now: Instant) -> Judgement {
        if !self.transition.is_overdue(judgement.is_changing, limit, now) {
            return judgement;
        }
        Judgement::new(false, format!("still {} after {limit}", judgement.said))
    }
}

/// How a service is, by its own account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Running,
    /// It runs, and not as well as it should.
    Degraded,
    /// It is on its way from one to the other.
    Changing,
    Down,
    /// It does not say, and has stopped if its stop was good.
    Unsaid,
    Failed,
}

/// Judges what came of `action`.
#[must_use]
pub fn judge(convention: Convention, action: Action, outcome: &Outcome, output: &str) -> Judgement {
    let Outcome::Exited(code) = *outcome else {
        let is_missing = matches!(outcome, Outcome::NotStarted(_));
        return Judgement { is_missing, ..Judgement::new(false, outcome.to_string()) };
    };
    let is_missing = convention == Convention::Ocf && code == ocf::NOT_INSTALLED;
    if action.is_change() {
        let judgement = changed(convention, action, code);
        return Judgement { is_missing, is_no_answer: judgement.is_good && code != 0, ..judgement };
    }
    let (state, said) = state(convention, code, output);
    let is_vague = action == Action::Verify && is_vague(convention, output);
    let is_no_answer = state == State::Unsaid || is_vague;
    let judgement = judge_state(action, state, said);
    Judgement { is_missing, is_no_answer, ..judgement }
}

/// Returns whether the answer to a question says only that the service does not work. It may hang,
/// or have left processes behind.
pub fn is_unwell(convention: Convention, outcome: &Outcome, output: &str) -> bool {
    let Outcome::Exited(code) = *outcome else { return false };
    let (state, _) = state(convention, code, output);
    match convention {
        Convention::Command => state == State::Failed,
        Convention::Ocf => false,
        Convention::Systemd => state == State::Down && output.trim_end().ends_with("failed"),
        Convention::Lsb => state == State::Down && code != LSB_NOT_RUNNING,
        Convention::Heartbeat => is_vague(convention, output),
    }
}

const LSB_NOT_RUNNING: i32 = 3;

/// Returns whether a script of Linux-HA counts as stopped only for lack of another word.
fn is_vague(convention: Convention, output: &str) -> bool {
    let lower = output.to_ascii_lowercase();
    convention == Convention::Heartbeat
        && heartbeat(output).0 == State::Down
        && !["not running", "stopped", "inactive"].iter().any(|word| lower.contains(word))
}

fn judge_state(action: Action, state: State, said: String) -> Judgement {
    match action {
        Action::Verify => match state {
            State::Down | State::Unsaid => Judgement::new(true, String::new()),
            State::Running => Judgement::new(false, format!("still {said}")),
            State::Degraded | State::Changing | State::Failed => Judgement::new(false, said),
        },
        Action::Look => Judgement::new(matches!(state, State::Running | State::Degraded), said),
        Action::Monitor | Action::Start | Action::Stop => match state {
            State::Running => Judgement::new(true, String::new()),
            State::Degraded => Judgement::new(true, said),
            State::Changing => Judgement { is_changing: true, ..Judgement::new(true, said) },
            State::Down | State::Unsaid | State::Failed => Judgement::new(false, said),
        },
    }
}

fn changed(convention: Convention, action: Action, code: i32) -> Judgement {
    let is_told_by_status = convention == Convention::Heartbeat && action == Action::Stop;
    if code == 0 || is_told_by_status {
        let said = if code == 0 { String::new() } else { Outcome::Exited(code).to_string() };
        return Judgement::new(true, said);
    }
    let said = if convention == Convention::Ocf {
        ocf::name(code)
    } else {
        Outcome::Exited(code).to_string()
    };
    Judgement::new(false, said)
}

fn state(convention: Convention, code: i32, output: &str) -> (State, String) {
    match convention {
        Convention::Command => {
            let state = if code == 0 { State::Running } else { State::Failed };
            (state, Outcome::Exited(code).to_string())
        }
        Convention::Ocf => {
            let state = match code {
                ocf::SUCCESS => State::Running,
                ocf::DEGRADED => State::Degraded,
                ocf::NOT_RUNNING => State::Down,
                _ => State::Failed,
            };
            (state, ocf::name(code))
        }
        Convention::Systemd => systemd(code, output),
        Convention::Lsb => lsb(code, output),
        Convention::Heartbeat => heartbeat(output),
    }
}

fn systemd(code: i32, output: &str) -> (State, String) {
    let word = output.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default();
    let state = match (code, word) {
        (0, _) => State::Running,
        (3, "activating" | "deactivating" | "reloading" | "refreshing") => State::Changing,
        (3, "inactive" | "failed") => State::Down,
        _ => State::Failed,
    };
    let said = match (state, code, word) {
        (State::Running, ..) => "running (0)".to_owned(),
        (_, 4, _) => "no such unit (4)".to_owned(),
        (_, _, "") => format!("exit status {code}"),
        (_, 3, word) => word.to_owned(),
        (_, code, word) => format!("{word} ({code})"),
    };
    (state, said)
}

fn lsb(code: i32, output: &str) -> (State, String) {
    if is_usage(output) {
        return (State::Unsaid, format!("{UNSAID} ({code})"));
    }
    let (state, name) = match code {
        0 => (State::Running, "running"),
        1 => (State::Down, "dead, but its PID file exists"),
        2 => (State::Down, "dead, but its lock file exists"),
        3 => (State::Down, "not running"),
        4 => (State::Failed, "in an unknown state"),
        _ => return (State::Failed, Outcome::Exited(code).to_string()),
    };
    (state, format!("{name} ({code})"))
}

fn heartbeat(output: &str) -> (State, String) {
    let lower = output.to_ascii_lowercase();
    if lower.contains("not running") {
        (State::Down, "not running".to_owned())
    } else if lower.contains("running") || output.contains("OK") {
        (State::Running, "running".to_owned())
    } else if output.trim().is_empty() || is_usage(output) {
        (State::Unsaid, UNSAID.to_owned())
    } else {
        (
            State::Down,
            "not running, because its status prints neither \"running\" nor \"OK\"".to_owned(),
        )
    }
}

/// What is said of a script that does not say how its service is.
const UNSAID: &str = "not running, or the script has no `status` action";

/// Returns whether a script has said how it is used, as it does when it is told a word that it does
/// not know.
fn is_usage(output: &str) -> bool {
    output.lines().any(|line| {
        let line = line.trim_start().to_ascii_lowercase();
        line.starts_with("usage") && line.contains("start")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUESTIONS: [Action; 3] = [Action::Look, Action::Monitor, Action::Verify];

    /// Returns whether each question is answered well.
    fn answers(convention: Convention, code: i32, output: &str) -> [bool; 3] {
        QUESTIONS.map(|action| judge(convention, action, &Outcome::Exited(code), output).is_good)
    }

    const RUNNING: [bool; 3] = [true, true, false];
    const CHANGING: [bool; 3] = [false, true, false];
    const DOWN: [bool; 3] = [false, false, true];
    const FAILED: [bool; 3] = [false, false, false];

    #[test]
    fn every_ocf_code_is_read_as_the_standard_says() {
        for code in 0..=255 {
            let expected = match code {
                0 | 190 => RUNNING,
                7 => DOWN,
                _ => FAILED,
            };
            assert_eq!(answers(Convention::Ocf, code, ""), expected, "{code}");
        }
    }

    #[test]
    fn every_code_of_an_init_script_is_read_as_the_standard_says() {
        for code in 0..=255 {
            let expected = match code {
                0 => RUNNING,
                1..=3 => DOWN,
                _ => FAILED,
            };
            assert_eq!(answers(Convention::Lsb, code, "running OK"), expected, "{code}");
        }
    }

    #[test]
    fn a_script_that_knows_no_status_gives_no_answer() {
        let usage = "Usage: /etc/init.d/old {start|stop}";
        for (convention, code, output, expected) in [
            (Convention::Lsb, 0, usage, true),
            (Convention::Lsb, 64, usage, true),
            (Convention::Lsb, 3, "", false),
            (Convention::Lsb, 0, "usage of memory: 3 MB", false),
            (Convention::Heartbeat, 1, usage, true),
            (Convention::Heartbeat, 0, "\n", true),
            (Convention::Heartbeat, 0, "stopped", false),
            (Convention::Heartbeat, 0, "usage: running", false),
            (Convention::Command, 1, usage, false),
        ] {
            for action in QUESTIONS {
                let judgement = judge(convention, action, &Outcome::Exited(code), output);
                assert_eq!(judgement.is_no_answer, expected, "{convention:?} {code} {output}");
                if expected {
                    assert_eq!(judgement.is_good, action == Action::Verify, "its stop was good");
                }
            }
        }
    }

    #[test]
    fn what_is_not_here_has_done_nothing() {
        let missing =
            |convention, action, outcome| judge(convention, action, &outcome, "").is_missing;
        for action in [Action::Start, Action::Stop].into_iter().chain(QUESTIONS) {
            assert!(missing(Convention::Ocf, action, Outcome::Exited(5)));
            assert!(missing(Convention::Command, action, Outcome::NotStarted(String::new())));
            assert!(!missing(Convention::Ocf, action, Outcome::Exited(1)));
            assert!(!missing(Convention::Command, action, Outcome::Exited(5)));
            assert!(!missing(Convention::Ocf, action, Outcome::TimedOut));
        }
    }

    #[test]
    fn units_on_their_way_are_no_failure_and_not_stopped() {
        for (code, word, expected) in [
            (0, "active\n", RUNNING),
            (0, "reloading\n", RUNNING),
            (3, "activating\n", CHANGING),
            (3, "deactivating\n", CHANGING),
            (3, "inactive\n", DOWN),
            (3, "failed\n", DOWN),
            (3, "maintenance\n", FAILED),
            (3, "", FAILED),
            (4, "inactive\n", FAILED),
            (1, "Failed to connect to bus: No such file or directory\n", FAILED),
            (127, "", FAILED),
        ] {
            assert_eq!(answers(Convention::Systemd, code, word), expected, "{code} {word}");
        }
    }

    #[test]
    fn the_text_of_a_script_of_linux_ha_decides_and_its_exit_code_does_not() {
        for (text, expected) in [
            ("running", RUNNING),
            ("nginx is Running as 7", RUNNING),
            ("OK", RUNNING),
            ("broken", DOWN),
            ("not running", DOWN),
            ("NOT RUNNING", DOWN),
            ("Not running, last OK", DOWN),
            ("stopped", DOWN),
            ("", DOWN),
        ] {
            for code in [0, 1, 3, 7, 255] {
                assert_eq!(answers(Convention::Heartbeat, code, text), expected, "{text} {code}");
            }
        }
    }

    #[test]
    fn a_change_is_good_with_status_0() {
        for convention in [
            Convention::Command,
            Convention::Ocf,
            Convention::Systemd,
            Convention::Lsb,
            Convention::Heartbeat,
        ] {
            for action in [Action::Start, Action::Stop] {
                assert!(judge(convention, action, &Outcome::Exited(0), "").is_good);
                let is_told_by_status =
                    convention == Convention::Heartbeat && action == Action::Stop;
                let judgement = judge(convention, action, &Outcome::Exited(1), "running");
                assert_eq!(judgement.is_good, is_told_by_status, "{convention:?} {action:?}");
            }
        }
    }

    #[test]
    fn what_did_not_end_by_itself_is_never_good() {
        for outcome in [
            Outcome::TimedOut,
            Outcome::Cancelled,
            Outcome::Signalled(9),
            Outcome::Unkillable,
            Outcome::NotStarted("no such file".to_owned()),
        ] {
            for action in [Action::Start, Action::Stop].into_iter().chain(QUESTIONS) {
                for convention in [Convention::Command, Convention::Ocf, Convention::Heartbeat] {
                    let judgement = judge(convention, action, &outcome, "not running");
                    assert!(!judgement.is_good, "{convention:?} {action:?} {outcome}");
                    assert_eq!(judgement.said, outcome.to_string());
                }
            }
        }
    }

    #[test]
    fn what_is_wrong_has_a_name() {
        let said = |convention, action, code, output: &str| {
            judge(convention, action, &Outcome::Exited(code), output).said
        };
        use Action::{Monitor, Start, Verify};
        assert_eq!(said(Convention::Ocf, Monitor, 7, ""), "not running (7)");
        assert_eq!(said(Convention::Ocf, Monitor, 190, ""), "degraded (190)");
        assert_eq!(said(Convention::Ocf, Start, 5, ""), "not installed (5)");
        assert_eq!(said(Convention::Ocf, Verify, 0, ""), "still running (0)");
        assert_eq!(said(Convention::Ocf, Monitor, 8, ""), "promoted unexpectedly (8)");
        assert_eq!(said(Convention::Systemd, Monitor, 3, "failed\n"), "failed");
        assert_eq!(said(Convention::Systemd, Monitor, 4, "inactive\n"), "no such unit (4)");
        assert_eq!(said(Convention::Heartbeat, Verify, 0, "running"), "still running");
        assert_eq!(said(Convention::Command, Monitor, 3, ""), "exit status 3");
        assert_eq!(said(Convention::Ocf, Monitor, 0, ""), "");
    }

    #[test]
    fn a_service_that_never_arrives_is_not_well() {
        let at = |ms: u64| Instant::from_micros(1_000_000 + ms * 1000);
        let limit = Duration::from_millis(100);
        let answer = |word: &str| {
            let code = if word == "active" { 0 } else { 3 };
            judge(Convention::Systemd, Action::Monitor, &Outcome::Exited(code), word)
        };
        let mut patience = Patience::default();
        for (word, ms, is_good) in [
            ("activating", 0, true),
            ("activating", 99, true),
            ("active", 100, true),
            ("activating", 150, true),
            ("activating", 249, true),
            ("activating", 250, false),
            ("activating", 251, true),
        ] {
            let judgement = patience.judge(answer(word), limit, at(ms));
            assert_eq!(judgement.is_good, is_good, "{word} at {ms}");
            let expected = if is_good { word } else { "still activating after 100 ms" };
            assert!(judgement.said == expected || word == "active", "{judgement:?}");
        }
    }
}
