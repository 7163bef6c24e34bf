//! Writes down who holds each group, for the status page.

use lifesign_core::time::{Duration, Instant};

use crate::daemon::jobs::{Job, Jobs, Work};
use crate::daemon::loading::{Order, read_reply};
use crate::daemon::node::Node;
use crate::state::history::{self, Entry, History, Holder};
use crate::system::clock;
use crate::system::log::Level;

/// How long after a change the file is written: not during a failover, and once for all groups.
const SAVE_DELAY: Duration = Duration::from_millis(2000);
/// How often it is written otherwise, which bounds what a crash leaves unknown.
const SAVE_INTERVAL: Duration = Duration::from_millis(3_600_000);

#[derive(Debug)]
pub(in crate::daemon) struct Timeline {
    history: History,
    save_at: Instant,
}

impl Timeline {
    /// Reads what earlier daemons have written down.
    pub(super) fn load(node: &Node) -> Self {
        let path = history::path(&node.settings.state_dir, &node.name());
        Self { history: History::load(&path, now_ms()), save_at: node.now + SAVE_INTERVAL }
    }

    /// Notes that `group` has had `holder` since `at`.
    pub(super) fn note(
        &mut self,
        group: String,
        (holder, at): (Holder, Instant),
        (why, outage): (String, Option<Duration>),
        node: &Node,
    ) {
        let at_ms = now_ms().saturating_sub(node.now.since(at).as_millis());
        let outage_ms = outage.map(Duration::as_millis);
        self.history.add(Entry { group, at_ms, holder, why, outage_ms });
        self.save_at = self.save_at.min(node.now + SAVE_DELAY);
    }

    /// Returns the history unless it has the revision that the client knows.
    pub(in crate::daemon) fn unless_known(&self, revision: u64) -> Option<History> {
        (revision != self.history.revision).then(|| self.history.clone())
    }

    /// Has the file written, if it is time.
    pub(in crate::daemon) fn look(&mut self, node: &Node, jobs: &mut Jobs) {
        if node.now.has_reached(self.save_at) && jobs.find(|it| *it == Job::SaveHistory).is_none() {
            self.save(node, jobs);
        }
    }

    pub(in crate::daemon) fn save(&mut self, node: &Node, jobs: &mut Jobs) {
        let path = history::path(&node.settings.state_dir, &node.name());
        let order = Order::Save(path, self.history.contents(now_ms()));
        if jobs.submit_work(Job::SaveHistory, Work::Order(order.to_bytes())).is_ok() {
            self.save_at = node.now + SAVE_INTERVAL;
        }
    }

    pub(in crate::daemon) fn handle_saved(reply: &[u8], node: &Node) {
        if let Err(error) = read_reply::<Result<(), String>>(reply).flatten() {
            node.journal.log(Level::Warning, format_args!("the history is not saved: {error}"));
        }
    }
}

fn now_ms() -> u64 {
    clock::wall_us() / 1000
}
