//! Writes down who holds each group, for the status page.

use lifesign_core::time::{Duration, Instant};
use lifesign_host::state::history::{self, Entry, History, Holder};
use lifesign_os::clock;

use crate::node::Node;

/// How long after a change the file is written: not during a failover, and once for all groups.
const SAVE_DELAY: Duration = Duration::from_millis(2000);
/// How often it is written otherwise, which bounds what a crash leaves unknown.
const SAVE_INTERVAL: Duration = Duration::from_millis(3_600_000);

#[derive(Debug)]
pub(crate) struct Timeline {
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
    pub(crate) fn unless_known(&self, revision: u64) -> Option<History> {
        (revision != self.history.revision).then(|| self.history.clone())
    }

    /// Returns whether its file is to be written.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        now.has_reached(self.save_at)
    }

    pub(crate) fn contents(&self) -> Vec<u8> {
        self.history.contents(now_ms())
    }

    pub(crate) fn note_saved(&mut self, now: Instant) {
        self.save_at = now + SAVE_INTERVAL;
    }
}

fn now_ms() -> u64 {
    clock::wall_us() / 1000
}
