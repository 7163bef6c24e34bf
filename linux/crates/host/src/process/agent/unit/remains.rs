//! What is left of a unit that has ended as `failed`.
//!
//! `systemctl stop` succeeds also when systemd gives up: with `SendSIGKILL=no`, when a process
//! survives SIGKILL, or when `ExecStop` fails. Many a program that has stopped well leaves its unit
//! `failed` too, by its exit status.

use std::fs;

use super::{PATIENCE, Unstopped, child};
use crate::config::model::agent::SYSTEMCTL;

const PROPERTIES: &str = "--property=Id,ActiveState,TasksCurrent,RemainAfterExit,ExecStop,\
                          ExecMainExitTimestampMonotonic,ActiveExitTimestampMonotonic";
/// How much systemd may say, in bytes. `ExecStop` has whole command lines.
const LONGEST: usize = 1 << 20;

/// Succeeds unless a unit that systemd is done with has left something behind.
pub(super) fn rule_out(unit: &str, is_guarded: bool) -> Result<(), Unstopped> {
    let answer =
        child::ask(&[SYSTEMCTL, "show", PROPERTIES, "--", unit], &[], b"", PATIENCE, LONGEST);
    let answer = answer.ok().filter(|answer| answer.status.success());
    judge(unit, &answer.ok_or(Unstopped::Unanswered)?.text, is_guarded, has_processes)
}

fn judge(
    unit: &str,
    properties: &str,
    is_guarded: bool,
    has_processes: impl Fn(&str) -> bool,
) -> Result<(), Unstopped> {
    let values = |name: &'static str| {
        properties.lines().filter_map(move |line| line.strip_prefix(name)?.strip_prefix('='))
    };
    if values("ActiveState").next().is_some_and(|state| state != "failed") {
        return Ok(());
    }
    // "Unknown" is `[not set]`, or the largest number.
    let has_tasks = |count: &str| count.parse::<u32>().is_ok_and(|count| count > 0);
    if values("TasksCurrent").any(has_tasks) || has_processes(values("Id").next().unwrap_or(unit)) {
        return Err(Unstopped::Processes);
    }
    let has_failed = |command: &str| {
        let status = command.rsplit_once("; status=").map(|(_, status)| status);
        command.contains("; ignore_errors=no ;") && status.is_some_and(|it| !it.starts_with('0'))
    };
    // The main process may be a mere client, as that of a container is. If it has ended the unit
    // by itself, `ExecStop` has probably failed only because there was nothing to stop.
    let moment = |name| values(name).find_map(|it| it.parse::<u64>().ok()).filter(|at| *at > 0);
    let ends = moment("ExecMainExitTimestampMonotonic").zip(moment("ActiveExitTimestampMonotonic"));
    let has_ended_first = ends.is_some_and(|(process, unit)| process <= unit);
    let runs_outside =
        values("RemainAfterExit").any(|value| value == "yes") || is_guarded && !has_ended_first;
    if runs_outside && values("ExecStop").any(has_failed) {
        return Err(Unstopped::StopCommand);
    }
    Ok(())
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

    #[test]
    fn a_failed_unit_has_stopped_only_if_nothing_is_left() {
        let stop = |ending: &str| {
            format!(
                "ActiveState=failed\nRemainAfterExit=yes\nExecStop={{ path=/bin/down ; \
                 argv[]=/bin/down ; {ending} }}"
            )
        };
        for (properties, is_stopped) in [
            ("ActiveState=inactive\nId=alive.service\nTasksCurrent=2".to_owned(), true),
            ("ActiveState=failed\nId=db.service\nTasksCurrent=[not set]".to_owned(), true),
            (format!("ActiveState=failed\nTasksCurrent={}", u64::MAX), true),
            ("ActiveState=failed\nId=db.service\nTasksCurrent=1".to_owned(), false),
            ("Id=alive.service".to_owned(), false),
            ("ActiveState=failed\nId=alive.service\nTasksCurrent=[not set]".to_owned(), false),
            (stop("ignore_errors=no ; pid=0 ; code=(null) ; status=0/0"), true),
            (stop("ignore_errors=yes ; pid=7 ; code=exited ; status=1"), true),
            (stop("ignore_errors=no ; pid=7 ; code=exited ; status=1"), false),
            (stop("ignore_errors=no ; pid=7 ; code=killed ; status=15/TERM"), false),
        ] {
            let judged = judge("db.service", &properties, false, |unit| unit == "alive.service");
            assert_eq!(judged.is_ok(), is_stopped, "{properties}");
        }
    }

    #[test]
    fn a_failed_stop_command_counts_against_a_guarded_unit_that_has_not_ended_by_itself() {
        let is_stopped = |is_guarded, process_end: u64| {
            let properties = format!(
                "ActiveState=failed\nExecStop={{ ; ignore_errors=no ; status=1 }}\n\
                 ExecMainExitTimestampMonotonic={process_end}\nActiveExitTimestampMonotonic=50"
            );
            judge("db.service", &properties, is_guarded, |_| false).is_ok()
        };
        assert_eq!([0, 49, 51].map(|end| is_stopped(true, end)), [false, true, false]);
        assert!(is_stopped(false, 51));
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
