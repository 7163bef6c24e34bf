//! Writes down who holds each group, for the status page.

use lifesign_core::time::{Duration, Instant};
use lifesign_host::state::history::{self, Entry, History, Holder};
use lifesign_os::clock;

use crate::node::Node;

/// How long after a change the file is written: not during a failover, and once for all groups.
const SAVE_DELAY: Duration = Duration::from_millis(2000);
/// How often it is written otherwise, which bounds what a crash leaves unknown.
const SAVE_INTERVAL: Duration = Duration::from_millis(3_600_000);
/// The daemon looks at the holders every second. A pause longer than this is a gap in the history.
const LONGEST_PAUSE_MS: u64 = 5000;

#[derive(Debug)]
pub(crate) struct Timeline {
    history: History,
    save_at: Instant,
    /// When the daemon has last looked at the holders, by the wall clock.
    looked_ms: u64,
}

impl Timeline {
    /// Reads what earlier daemons have written down.
    pub(super) fn load(node: &Node) -> Self {
        let path = history::path(&node.settings.state_dir, &node.name());
        let (save_at, looked_ms) = (node.now + SAVE_INTERVAL, now_ms());
        Self { history: History::load(&path, looked_ms), save_at, looked_ms }
    }

    /// Notes that the daemon looks at the holders. Returns whether that ends a gap: the node has
    /// stalled, or the wall clock was set forward.
    pub(super) fn note_look(&mut self) -> bool {
        let before_ms = std::mem::replace(&mut self.looked_ms, now_ms());
        let is_gap = self.looked_ms.saturating_sub(before_ms) > LONGEST_PAUSE_MS;
        if is_gap {
            self.history.interrupt(before_ms);
        }
        is_gap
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
