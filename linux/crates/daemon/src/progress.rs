//! How far the `follow` of a built-in agent has come, for people. The agent writes a line to a
//! file, which the executor reads.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::{Config, Service};
use lifesign_host::process::commands::progress_file;
use lifesign_host::process::output::plain;
use lifesign_node::effect;
use lifesign_node::replica::Task;

use super::jobs::{Job, Jobs, Work};
use crate::order::Order;

const PERIOD: Duration = Duration::from_millis(500);
const MOST_LETTERS: usize = 80;

/// For each `follow` that runs: when its file is read next, and what it had.
#[derive(Debug, Default)]
pub(super) struct Progress(BTreeMap<GroupId, (Instant, String)>);

impl Progress {
    pub(super) fn line(&self, group: GroupId) -> Option<&str> {
        self.0.get(&group).map(|(_, line)| line.as_str()).filter(|line| !line.is_empty())
    }

    pub(super) fn look(&mut self, jobs: &mut Jobs, settings: &Config, now: Instant) {
        self.0.retain(|id, _| is_following(jobs, *id));
        for (id, group) in settings.groups() {
            if group.promotable().and_then(Service::database).is_none() || !is_following(jobs, id) {
                continue;
            }
            let (due, _) = self.0.entry(id).or_insert_with(|| (now + PERIOD, String::new()));
            if now.has_reached(*due) && jobs.find(|job| *job == Job::Progress(id)).is_none() {
                *due = now + PERIOD;
                let order = Order::Progress(progress_file(settings, id)).to_bytes();
                let _busy = jobs.submit_work(Job::Progress(id), Work::Order(order));
            }
        }
    }

    pub(super) fn handle_read(&mut self, group: GroupId, answer: &[u8]) {
        if let Some((_, line)) = self.0.get_mut(&group) {
            *line = String::from_utf8_lossy(answer).into_owned();
        }
    }
}

fn is_following(jobs: &Jobs, group: GroupId) -> bool {
    let is_it = |job: &Job| match job {
        Job::Node(_, effect::Job::Replica(id, Task::Follow, _)) => *id == group,
        _ => false,
    };
    jobs.find(is_it).is_some()
}

/// Returns the first line of the file, as the executor's work.
pub(super) fn read(path: &Path) -> Vec<u8> {
    let text = plain(&String::from_utf8_lossy(&fs::read(path).unwrap_or_default()));
    text.lines().next().unwrap_or_default().chars().take(MOST_LETTERS).collect::<String>().into()
}
