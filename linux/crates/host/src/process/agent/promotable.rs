//! The commands of a service that runs on every server, and what their answers mean.
//!
//! To its group such a service is like any other: its start promotes it, and its stop demotes it.
//! So guards, the watchdog and the supervisor need not know the difference. Everything else is a
//! [`Task`] of the replica.

use std::path::{self, Path};

pub(crate) use lifesign_node::replica::Found;
pub use lifesign_node::replica::Task;

use super::convention::Judgement;
use super::{Action, Call, Kind, ocf, pacemaker};
use crate::config::Service;
use crate::config::model::built_in::Operation;
use crate::process::executor::message::{Command, Outcome, invocation};
use crate::process::process_tracking::Turn;

/// Tells a promotable service where this machine keeps its state.
pub(super) fn settle(service: &mut Service, state_dir: &Path) {
    let state_dir = path::absolute(state_dir).unwrap_or_else(|_| state_dir.to_owned());
    let is_ocf = has_ocf_agent(service);
    let Some(replica) = &mut service.replica else { return };
    if is_ocf {
        service.environment.extend(pacemaker::environment(&state_dir));
        pacemaker::obey_veto(&mut replica.copy, &state_dir);
    }
    replica.state_dir = Some(state_dir);
}

pub(super) fn has_ocf_agent(service: &Service) -> bool {
    service.agent.as_ref().is_some_and(|agent| matches!(agent.kind, Kind::Ocf { .. }))
}

/// Returns the turn for which a command waits that changes the replica of `service`.
pub(super) fn turn(service: &Service, task: Option<Task>, call: &Call<'_>) -> Option<Turn> {
    let state_dir = service.replica.as_ref()?.state_dir.as_ref()?.display();
    let stem = format!("{state_dir}/{}.{}", call.node, call.group);
    Some(Turn { stem, kills: task == Some(Task::Kill) })
}

/// Returns what the monitor of a promotable service has found.
pub const fn found(outcome: &Outcome) -> Found {
    match *outcome {
        Outcome::Exited(ocf::NOT_RUNNING) => Found::Down,
        Outcome::Exited(ocf::SUCCESS | ocf::DEGRADED) => Found::Unpromoted,
        Outcome::Exited(ocf::PROMOTED | ocf::DEGRADED_PROMOTED) => Found::Promoted,
        Outcome::Exited(ocf::FAILED_PROMOTED) => Found::FailedPromoted,
        _ => Found::Failed,
    }
}

/// Returns whether the monitor has found it running, but with something wrong.
pub const fn is_degraded(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Exited(ocf::DEGRADED | ocf::DEGRADED_PROMOTED))
}

/// Returns the score in the last line of an output.
pub fn score(output: &str) -> Option<u64> {
    output.trim().lines().last()?.trim().parse().ok()
}

/// Returns what to run for `task` of `service`, if it has a command for it.
pub(super) fn command(service: &Service, task: Task, call: &Call<'_>) -> Option<Command> {
    let replica = service.replica.as_ref()?;
    let own = match task {
        Task::Copy => replica.copy.as_ref()?,
        Task::WaitFor => replica.wait_for.as_ref()?,
        Task::CaughtUp => replica.caught_up.as_ref()?,
        Task::Monitor => service.monitor.as_ref()?,
        Task::Start => &replica.start,
        Task::Stop | Task::Kill => &replica.stop,
        Task::Demote => &service.stop,
        Task::Follow => replica.follow.as_ref()?,
        Task::Score => replica.score.as_ref()?,
        Task::Discard => return built_in(service, Operation::Discard, call),
        _ => return None,
    };
    let Command { arguments, mut secrets, .. } = invocation(own);
    // The last means must not depend on a file that may be the reason why it is needed.
    secrets.retain(|_| task != Task::Kill);
    let mut command =
        Command { arguments, secrets, ..super::command(service, task.action(), call)? };
    if task == Task::Follow {
        command.limit_us = replica.follow_limit.map_or(u64::MAX, |limit| limit.as_micros());
    }
    let told = if task == Task::Kill { Task::Stop } else { task };
    name_action(&mut command.environment, told.word());
    Some(command)
}

/// Returns what to run for an operation that only built-in agents have.
pub fn built_in(service: &Service, operation: Operation, call: &Call<'_>) -> Option<Command> {
    let (built_in, agent) = service.database()?;
    let Command { arguments, .. } = invocation(&built_in.command(operation, &agent.parameters));
    let mut command = Command { arguments, ..super::command(service, Action::Start, call)? };
    name_action(&mut command.environment, operation.word());
    Some(command)
}

/// Returns the variables that name the `servers` which a task is about.
pub fn about(task: Task, servers: &[String]) -> Vec<(String, String)> {
    let names = servers.join(" ");
    match task {
        Task::Follow => promoted_on(&names).collect(),
        Task::WaitFor | Task::CaughtUp => vec![("LIFESIGN_REPLICAS".to_owned(), names)],
        _ => Vec::new(),
    }
}

/// Returns the variables that tell a replica that the one on `node` is promoted.
fn promoted_on(node: &str) -> impl Iterator<Item = (String, String)> {
    let notification = [
        ("notify_type", "post"),
        ("notify_operation", "promote"),
        ("notify_promote_uname", node),
        ("notify_master_uname", node),
    ];
    let own = ("LIFESIGN_PROMOTED".to_owned(), node.to_owned());
    notification.map(pacemaker::meta).into_iter().chain([own])
}

/// Makes the environment for `action` on `node` that of a promotable service.
pub(super) fn adapt(environment: &mut Vec<(String, String)>, action: Action, node: &str) {
    environment.push(pacemaker::meta(("on_node", node)));
    match action {
        Action::Start => name_action(environment, "promote"),
        Action::Stop => name_action(environment, "demote"),
        Action::Look | Action::Verify | Action::Monitor => {}
    }
}

pub(crate) fn name_action(environment: &mut [(String, String)], word: &str) {
    let names = ["LIFESIGN_ACTION", "__OCF_ACTION", "OCF_RESKEY_CRM_meta_name"];
    for (_, value) in environment.iter_mut().filter(|(name, _)| names.contains(&name.as_str())) {
        word.clone_into(value);
    }
}

/// Judges what came of `action`, which would be `plain` if the service had one role.
pub(super) fn judge(plain: Judgement, action: Action, outcome: &Outcome) -> Judgement {
    let (is_good, said) = match (action, found(outcome)) {
        // What has died cannot be demoted, and need not be: the monitor decides.
        (Action::Stop, _) if matches!(outcome, Outcome::Exited(_)) => (true, ""),
        (Action::Verify, Found::Unpromoted) | (Action::Monitor, Found::Promoted) => (true, ""),
        (Action::Verify, Found::Promoted) => (false, "still promoted"),
        (Action::Monitor, Found::Unpromoted) => (false, "not promoted"),
        _ => return plain,
    };
    Judgement { is_good, said: said.to_owned(), ..plain }
}

#[cfg(test)]
mod tests {
    use super::super::convention::{self, Convention};
    use super::*;
    use crate::config::Config;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn follow_has_no_limit_but_its_own() {
        let limit_us = |keys: &str| {
            let head = &EXAMPLE[..EXAMPLE.find("start = ").unwrap()];
            let text = format!("{head}promotable = true\nagent = 'ocf:heartbeat:redis'\n{keys}");
            let service = &Config::parse("test.toml", &text).unwrap().groups[0].services[0];
            let (token, limit) = (Default::default(), service.start_limit);
            let call = Call { group: "www", node: "alpha", token, limit };
            command(service, Task::Follow, &call).unwrap().limit_us
        };
        assert_eq!(["", "follow_limit = '99s'"].map(limit_us), [u64::MAX, 99_000_000]);
    }

    #[test]
    fn a_kill_needs_no_secret() {
        let head = &EXAMPLE[..EXAMPLE.find("start = ").unwrap()];
        let text = format!("{head}promotable = true\nagent = 'ocf:own:db'\nsecrets.WORD = '/word'");
        let service = &Config::parse("test.toml", &text).unwrap().groups[0].services[0];
        let (token, limit) = (Default::default(), service.stop_limit);
        let call = Call { group: "www", node: "alpha", token, limit };
        let secrets = |task| command(service, task, &call).unwrap().secrets.len();
        assert_eq!([Task::Stop, Task::Kill].map(secrets), [1, 0]);
    }

    #[test]
    fn only_the_monitor_says_that_a_service_is_demoted() {
        let good = |action| -> Vec<i32> {
            let is_good = |code: &i32| {
                let outcome = Outcome::Exited(*code);
                let plain = convention::judge(Convention::Ocf, action, &outcome, "");
                judge(plain, action, &outcome).is_good
            };
            (0..256).filter(is_good).collect()
        };
        assert_eq!(good(Action::Start), [0]);
        assert_eq!(good(Action::Monitor), [8, 191]);
        assert_eq!(good(Action::Stop).len(), 256);
        assert_eq!(good(Action::Verify), [0, 7, 190]);
    }

    #[test]
    fn a_score_is_the_whole_number_in_the_last_line() {
        assert_eq!(["a warning\n 100\r\n", "much", ""].map(score), [Some(100), None, None]);
    }
}
