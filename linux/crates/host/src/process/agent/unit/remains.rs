//! What is left of a unit that systemd is done with.
//!
//! `systemctl stop` succeeds also when systemd gives up: with `SendSIGKILL=no`, when a process
//! survives SIGKILL, or when `ExecStop` fails. It leaves processes alone if `KillMode` says so. And
//! it skips `ExecStop` unless the start has succeeded and the main process runs or has ended well.
//! But many a program that has stopped well leaves its unit `failed` too, by its exit status.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use lifesign_os::clock;

use super::{FOLDER, LONGEST, PATIENCE, Unstopped, child};
use crate::config::model::agent::SYSTEMCTL;

const PROPERTIES: &str = "--property=Id,ActiveState,SubState,Result,TasksCurrent,RemainAfterExit,\
    ExecStart,ExecStop,ExecStopPost,ExecMainCode,ExecMainStatus,ExecMainStartTimestampMonotonic,\
    ExecMainExitTimestampMonotonic,InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic,\
    ActiveExitTimestampMonotonic,NRestarts";
/// How long processes may outlive their unit before that is a failure.
const GRACE: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(100);
/// Programs that only watch a container, which runs on if they are killed.
const CLIENTS: [&str; 3] = ["/docker", "/docker-compose", "/podman"];
/// Their exit status when the engine has failed or refused, which says nothing of the container.
const ENGINE_FAILED: &str = "125";
/// After how long a client that was restarted has not been refused by its engine.
const ATTACHED: Duration = Duration::from_secs(1);
/// The line among the doubts that stands for units of which systemd has said nothing.
const UNANSWERED: &str = "(unanswered)";

/// What speaks against a stop of a unit and its parts, and what against a wait.
#[derive(Default)]
struct Look {
    /// Whether the unit has a start under way whose work only `ExecStop` takes back.
    is_starting: bool,
    /// The clients that have lost their containers, and are to be restarted.
    clients: Vec<String>,
    /// Whether systemd has left a question unanswered. That may hide such a client.
    is_incomplete: bool,
    /// Whether another member may run meanwhile.
    has_others: bool,
}

impl Look {
    fn at(unit: &str, members: Option<&[String]>) -> Self {
        let mut look = Self { is_incomplete: members.is_none(), ..Self::default() };
        for member in members.unwrap_or_default() {
            let Some(properties) = Properties::ask(member) else {
                look.is_incomplete = true;
                continue;
            };
            look.is_starting |= member == unit && properties.needs_whole_start();
            if properties.needs_restart(Duration::from_micros(clock::monotonic_us())) {
                look.clients.push(member.clone());
            } else {
                look.has_others |= !member.ends_with(".target");
            }
        }
        look.is_incomplete &= Path::new(FOLDER).is_dir();
        look
    }
}

/// Waits while a stop would skip an `ExecStop`: until a start of `unit` has ended whose work only
/// that takes back, and until systemd has restarted each client that has lost its container.
/// Returns all that `whole` has named meanwhile: the unit and its parts.
///
/// The clients hold up other units only for the time of `patience`. Then they are written into the
/// file `doubts`, because their stop will leave no trace. Else the caller's timeout ends the wait.
pub(super) fn await_stoppable(
    unit: &str,
    whole: impl Fn() -> Option<Vec<String>>,
    patience: Option<Duration>,
    doubts: &Path,
) -> BTreeSet<String> {
    let (begun, mut named) = (Instant::now(), BTreeSet::new());
    loop {
        let members = whole();
        let look = Look::at(unit, members.as_deref());
        named.extend(members.into_iter().flatten());
        let mut lines = look.clients;
        lines.extend(look.is_incomplete.then(|| UNANSWERED.to_owned()));
        let is_holding_up = look.has_others || look.is_incomplete;
        let is_overdue = is_holding_up && patience.is_some_and(|span| begun.elapsed() >= span);
        if !look.is_starting && (lines.is_empty() || is_overdue && doubt(&lines, doubts)) {
            return named;
        }
        thread::sleep(POLL);
    }
}

/// Adds `lines` to the `doubts`, and returns whether there is such a file now. On a full file
/// system it stays empty.
fn doubt(lines: &[String], doubts: &Path) -> bool {
    let _is_made = fs::create_dir_all(doubts.parent().unwrap_or(doubts));
    let file = fs::File::options().append(true).create(true).open(doubts);
    let text = lines.join("\n") + "\n";
    file.and_then(|mut file| file.write_all(text.as_bytes())).is_ok() || doubts.exists()
}

/// Succeeds unless a stop has left `doubts`, which only the operator can settle. A silence of
/// systemd has hidden nothing if none of the `members` is a client.
pub(super) fn rule_out_doubts(doubts: &Path, members: &BTreeSet<String>) -> Result<(), Unstopped> {
    let text = match fs::read_to_string(doubts) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read.unwrap_or_default(),
    };
    let mut clients: BTreeSet<&str> = text.lines().collect();
    if clients.remove(UNANSWERED) {
        for member in members {
            let properties = Properties::ask(member).ok_or(Unstopped::Unanswered)?;
            clients.extend(properties.is_client().then_some(member.as_str()));
        }
        if clients.is_empty() {
            let _is_judged_again = fs::remove_file(doubts);
            return Ok(());
        }
    }
    let names = Vec::from_iter(clients).join(", ");
    let clients = if names.is_empty() { "its parts".to_owned() } else { names };
    Err(Unstopped::Container { clients, doubts: doubts.to_owned() })
}

/// Waits until systemd is done with a unit that it stops. The caller's timeout ends the wait.
pub(super) fn await_stop(unit: &str) {
    let is_busy = |properties: Properties| {
        properties.values("ActiveState").any(|state| !["inactive", "failed"].contains(&state))
    };
    while Properties::ask(unit).is_none_or(is_busy) {
        thread::sleep(POLL);
    }
}

/// Succeeds unless a unit that systemd is done with has left something behind.
pub(super) fn rule_out(unit: &str, is_guarded: bool) -> Result<(), Unstopped> {
    let until = Instant::now() + GRACE;
    loop {
        let properties = Properties::ask(unit).ok_or(Unstopped::Unanswered)?;
        match properties.judge(unit, is_guarded, has_processes) {
            Err(Unstopped::Processes(_)) if Instant::now() < until => thread::sleep(POLL),
            Ok(()) if is_guarded && properties.is("ActiveState", "failed") => {
                // The next `daemon-reload` would take the proof away, and leave the failure.
                let reset = [SYSTEMCTL, "reset-failed", "--", unit];
                let _stays_failed = child::ask(&reset, &[], b"", PATIENCE, LONGEST);
                return Ok(());
            }
            judged => return judged,
        }
    }
}

/// What `systemctl show` says of a unit.
struct Properties(String);

impl Properties {
    fn ask(unit: &str) -> Option<Self> {
        let question = [SYSTEMCTL, "show", PROPERTIES, "--", unit];
        let answer = child::ask(&question, &[], b"", PATIENCE, LONGEST).ok()?;
        answer.status.success().then_some(Self(answer.text))
    }

    fn values(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.0.lines().filter_map(move |line| line.strip_prefix(name)?.strip_prefix('='))
    }

    fn is(&self, name: &'static str, value: &str) -> bool {
        self.values(name).any(|other| other == value)
    }

    /// Returns microseconds since the boot. Zero means never.
    fn moment(&self, name: &'static str) -> Option<u64> {
        self.values(name).find_map(|value| value.parse().ok())
    }

    fn needs_whole_start(&self) -> bool {
        let is_changing = self.is("ActiveState", "activating") || self.is("SubState", "reload");
        is_changing && self.is("RemainAfterExit", "yes") && self.rests_on_exec_stop()
    }

    /// `now` is the time since the boot.
    fn needs_restart(&self, now: Duration) -> bool {
        // Since version 254, several states have that in their names.
        if self.values("SubState").any(|state| state.contains("auto-restart")) {
            return self.has_lost_container() && !self.has_cleaned_up(true);
        }
        // How the run before has ended is forgotten by now, and this one may yet be refused.
        let began = self.moment("ExecMainStartTimestampMonotonic").map(Duration::from_micros);
        let is_young = began.is_some_and(|began| now.saturating_sub(began) < ATTACHED);
        let is_starting =
            self.is("ActiveState", "activating") || self.is("ActiveState", "active") && is_young;
        let is_restarted = self.values("NRestarts").any(|count| count != "0");
        self.is_client() && is_restarted && is_starting && self.rests_on_exec_stop()
    }

    fn rests_on_exec_stop(&self) -> bool {
        self.values("ExecStop").next().is_some() && self.values("ExecStopPost").next().is_none()
    }

    fn judge(
        &self,
        unit: &str,
        is_guarded: bool,
        has_processes: impl Fn(&str) -> bool,
    ) -> Result<(), Unstopped> {
        let has_failed = self.values("ActiveState").all(|state| state == "failed");
        // "Unknown" is `[not set]`, or the largest number.
        let has_tasks = |count: &str| count.parse::<u32>().is_ok_and(|count| count > 0);
        if (has_failed || is_guarded)
            && (self.values("TasksCurrent").any(has_tasks)
                || has_processes(self.values("Id").next().unwrap_or(unit)))
        {
            return Err(Unstopped::Processes(unit.to_owned()));
        }
        if has_failed && self.may_run_outside(is_guarded) && !self.has_cleaned_up(is_guarded) {
            return Err(Unstopped::StopCommand(unit.to_owned()));
        }
        Ok(())
    }

    /// Returns whether its last start may have left work with another program.
    fn may_run_outside(&self, is_guarded: bool) -> bool {
        let began = self.moment("InactiveExitTimestampMonotonic");
        let was_active =
            self.moment("ActiveEnterTimestampMonotonic").is_none_or(|at| Some(at) >= began);
        if self.is("RemainAfterExit", "yes") {
            return was_active || self.moment("ExecMainStartTimestampMonotonic") != Some(0);
        }
        // The main process may be a mere client. If it has ended the unit by itself, there was
        // probably nothing left to stop.
        let process_end = self.moment("ExecMainExitTimestampMonotonic").filter(|at| *at > 0);
        let has_ended_first = self.is("Result", "watchdog")
            || self.is("Result", "oom-kill")
            || process_end.is_some() && process_end <= self.moment("ActiveExitTimestampMonotonic");
        is_guarded && (was_active && !has_ended_first || self.has_lost_container())
    }

    fn is_client(&self) -> bool {
        self.values("ExecStart").any(|command| {
            CLIENTS.iter().any(|name| command.contains(&format!("{name} ; argv[]=")))
        })
    }

    /// Returns whether its main process is a client that has ended, and its container may not have.
    fn has_lost_container(&self) -> bool {
        // `CLD_KILLED` and `CLD_DUMPED`.
        let is_killed = self.is("ExecMainCode", "2") || self.is("ExecMainCode", "3");
        self.is_client() && (is_killed || self.is("ExecMainStatus", ENGINE_FAILED))
    }

    /// Returns whether its commands for a stop have done their work. A guarded unit needs one that
    /// is known to have run: `daemon-reload` makes systemd forget those that have failed. Or its
    /// main process has reported an end by a signal, as Java and `docker run` do in a good stop.
    fn has_cleaned_up(&self, is_guarded: bool) -> bool {
        let commands = || self.values("ExecStop").chain(self.values("ExecStopPost"));
        let has_failed = |command: &str| {
            let status = command.rsplit_once("; status=").map(|(_, status)| status);
            command.contains("; ignore_errors=no ;")
                && status.is_some_and(|status| !status.starts_with('0'))
        };
        let has_run = |command: &str| !command.contains("; pid=0 ;");
        let has_reported_end = self.is("ExecMainCode", "1")
            && !self.is("RemainAfterExit", "yes")
            && ["130", "137", "143"].iter().any(|status| self.is("ExecMainStatus", status));
        let needs_none = commands().next().is_none() && !self.has_lost_container();
        let is_known = has_reported_end || needs_none || commands().any(has_run);
        !commands().any(has_failed) && (!is_guarded || is_known)
    }
}

/// Asks the kernel, because systemd counts tasks only with `TasksAccounting`, and some of its
/// versions forget the control group of a unit that has failed.
fn has_processes(unit: &str) -> bool {
    let Ok(processes) = fs::read_dir("/proc") else { return true };
    let groups = |entry: fs::DirEntry| fs::read_to_string(entry.path().join("cgroup")).ok();
    processes.flatten().filter_map(groups).any(|groups| is_in(&groups, unit))
}

/// Returns whether one of a process's control `groups` is that of a unit of this system, and not of
/// a container or a user.
fn is_in(groups: &str, unit: &str) -> bool {
    groups.lines().filter_map(|line| line.splitn(3, ':').nth(2)).any(|path| {
        let first = path.split('/').find(|name| !name.is_empty() && !name.ends_with(".slice"));
        // systemd puts an underscore before a name that could be one of the kernel's files.
        first.is_some_and(|name| name == unit || name.strip_prefix('_') == Some(unit))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SKIPPED: &str = "{ ; ignore_errors=no ; pid=0 ; code=(null) ; status=0/0 }";
    const GOOD: &str = "{ ; ignore_errors=no ; pid=7 ; code=exited ; status=0 }";
    const BAD: &str = "{ ; ignore_errors=no ; pid=7 ; code=exited ; status=1 }";

    /// Returns whether it has stopped without a guard, and with one.
    fn has_stopped(properties: &str) -> [bool; 2] {
        let properties = Properties(properties.to_owned());
        let has_processes = |unit: &str| unit == "alive.service";
        [false, true].map(|guard| properties.judge("db.service", guard, has_processes).is_ok())
    }

    #[test]
    fn a_failed_unit_has_stopped_only_if_nothing_is_left() {
        for (properties, expected) in [
            ("ActiveState=inactive\nId=alive.service", [true, false]),
            ("ActiveState=inactive\nTasksCurrent=2", [true, false]),
            ("ActiveState=failed\nId=db.service\nTasksCurrent=[not set]", [true, true]),
            (&format!("ActiveState=failed\nTasksCurrent={}", u64::MAX), [true, true]),
            ("ActiveState=failed\nId=db.service\nTasksCurrent=1", [false, false]),
            ("Id=alive.service", [false, false]),
            ("ActiveState=failed\nId=alive.service\nTasksCurrent=[not set]", [false, false]),
        ] {
            assert_eq!(has_stopped(properties), expected, "{properties}");
        }
    }

    #[test]
    fn a_unit_without_a_process_has_stopped_only_by_a_command() {
        let never_began = "InactiveExitTimestampMonotonic=9\nActiveEnterTimestampMonotonic=0\n\
                           ExecMainStartTimestampMonotonic=0";
        for (commands, expected) in [
            (String::new(), [true, true]),
            (format!("ExecStop={GOOD}"), [true, true]),
            (format!("ExecStop={}", BAD.replace("=no", "=yes")), [true, true]),
            (format!("ExecStop={BAD}\nExecStopPost={GOOD}"), [false, false]),
            (format!("ExecStop={}", BAD.replace("=1", "=15/TERM")), [false, false]),
            (format!("ExecStopPost={BAD}"), [false, false]),
            (format!("ExecStop={SKIPPED}"), [true, false]),
            (format!("ExecStop={SKIPPED}\nExecStopPost={GOOD}"), [true, true]),
            (format!("ExecStop={SKIPPED}\n{never_began}"), [true, true]),
        ] {
            let properties = format!("ActiveState=failed\nRemainAfterExit=yes\n{commands}");
            assert_eq!(has_stopped(&properties), expected, "{commands}");
        }
    }

    #[test]
    fn a_failed_stop_command_counts_against_a_guarded_unit_that_has_not_ended_by_itself() {
        let killed = |program| format!("ExecMainCode=2\nExecStart={{ path={program} ; argv[]=x }}");
        for (process_end, command, more, is_stopped) in [
            (0, BAD, "", false),
            (49, BAD, "", true),
            (51, BAD, "", false),
            (51, SKIPPED, "", false),
            (51, SKIPPED, "InactiveExitTimestampMonotonic=50", true),
            (51, SKIPPED, "Result=watchdog", true),
            (51, SKIPPED, "ExecMainCode=1\nExecMainStatus=143", true),
            (51, BAD, "ExecMainCode=1\nExecMainStatus=143", false),
            (49, SKIPPED, &killed("/usr/sbin/nginx"), true),
            (49, SKIPPED, &killed("/usr/bin/docker"), false),
        ] {
            let properties = format!(
                "ActiveState=failed\nExecStop={command}\nActiveEnterTimestampMonotonic=9\n\
                 ExecMainExitTimestampMonotonic={process_end}\nActiveExitTimestampMonotonic=50\n\
                 {more}"
            );
            assert_eq!(has_stopped(&properties), [true, is_stopped], "{properties}");
        }
    }

    #[test]
    fn a_start_is_left_to_end_if_nothing_else_would_take_its_work_back() {
        let starting = format!("ActiveState=activating\nRemainAfterExit=yes\nExecStop={SKIPPED}");
        let is_awaited = |text: String| Properties(text).needs_whole_start();
        assert!(!is_awaited(format!("{starting}\nExecStopPost={SKIPPED}")));
        assert!(!is_awaited(starting.replace("Exit=yes", "Exit=no")));
        assert!(is_awaited(starting));
    }

    const CLIENT: &str = "ExecStart={ path=/bin/docker ; argv[]=x }";

    #[test]
    fn a_client_that_has_lost_its_container_has_stopped_only_by_a_command() {
        let crashed = "ActiveEnterTimestampMonotonic=9\nExecMainExitTimestampMonotonic=49\n\
                       ActiveExitTimestampMonotonic=50";
        let never_active = "InactiveExitTimestampMonotonic=9\nActiveEnterTimestampMonotonic=0";
        for end in ["ExecMainCode=2", "ExecMainCode=1\nExecMainStatus=125", "ExecMainCode=1"] {
            for (commands, is_cleaned_up) in [
                (String::new(), false),
                (format!("ExecStop={SKIPPED}"), false),
                (format!("ExecStopPost={BAD}"), false),
                (format!("ExecStop={SKIPPED}\nExecStopPost={GOOD}"), true),
            ] {
                let is_over = is_cleaned_up || end == "ExecMainCode=1";
                let unit = format!("{CLIENT}\n{end}\n{commands}");
                for course in [crashed, never_active] {
                    let failed = format!("ActiveState=failed\n{unit}\n{course}");
                    assert_eq!(has_stopped(&failed), [true, is_over], "{failed}");
                }
                let waiting = Properties(format!("SubState=auto-restart\n{unit}"));
                assert_eq!(waiting.needs_restart(Duration::ZERO), !is_over, "{unit}");
            }
        }
    }

    #[test]
    fn a_restarted_client_is_stopped_once_its_engine_can_no_longer_refuse_it() {
        let unit = format!("{CLIENT}\nExecStop={SKIPPED}\nExecMainStartTimestampMonotonic=5000000");
        for (state, now_ms, is_awaited) in [
            ("ActiveState=activating\nNRestarts=1", 9000, true),
            ("ActiveState=active\nNRestarts=1", 5500, true),
            ("ActiveState=active\nNRestarts=1", 6000, false),
            ("ActiveState=active\nNRestarts=0", 5500, false),
            ("ActiveState=failed\nNRestarts=1", 5500, false),
        ] {
            let properties = Properties(format!("{unit}\n{state}"));
            let now = Duration::from_millis(now_ms);
            assert_eq!(properties.needs_restart(now), is_awaited, "{state}");
        }
    }

    #[test]
    fn a_unit_of_the_same_name_in_a_container_is_another() {
        for (groups, expected) in [
            ("0::/system.slice/db.service\n", true),
            ("1:name=systemd:/a.slice/a-b.slice/db.service/worker\n0::/\n", true),
            ("0::/machine.slice/machine-c.scope/system.slice/db.service\n", false),
            ("0::/user.slice/user@0.service/app.slice/db.service\n", false),
        ] {
            assert_eq!(is_in(groups, "db.service"), expected, "{groups}");
        }
    }
}
