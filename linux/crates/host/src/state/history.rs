//! Who has held each group in the last 30 days, as one server has seen it.
//!
//! The file is for people, and nothing is decided by it: a damaged one counts as empty.

use std::path::{Path, PathBuf};

use lifesign_os::foreign::foreign_text;
use serde::{Deserialize, Serialize};

/// How far the history reaches back.
pub const KEPT_MS: u64 = 30 * 24 * 3_600_000;
/// The most entries; the oldest go first.
const MOST_ENTRIES: usize = 1000;
/// The most bytes of a reason.
const LONGEST_REASON: usize = 200;
const VERSION: u32 = 1;

/// Who has a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Holder {
    Node(String),
    Nobody,
    /// This server was not running, or had no quorum.
    Unknown,
}

/// A change of the holder of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub group: String,
    /// Milliseconds since 1970.
    pub at_ms: u64,
    pub holder: Holder,
    pub why: String,
    /// For how long nobody had held the group before, if that is known.
    pub outage_ms: Option<u64>,
}

/// The changes of all groups, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// Differs after each change.
    pub revision: u64,
    pub entries: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct File {
    version: u32,
    /// When it was written: what came later is not known.
    until_ms: u64,
    entries: Vec<Entry>,
}

/// Returns the file of the node `name` in the directory `state`.
pub fn path(state: &Path, name: &str) -> PathBuf {
    state.join(format!("{name}.history"))
}

impl History {
    /// Reads the file at `path`, for a daemon that starts at `now_ms`.
    pub fn load(path: &Path, now_ms: u64) -> Self {
        let text = foreign_text(path).ok().flatten().unwrap_or_default();
        let file = serde_json::from_str::<File>(&text).ok().filter(|it| it.version == VERSION);
        let Some(File { until_ms, entries, .. }) = file else { return Self::default() };
        let mut history = Self { revision: now_ms, entries };
        history.interrupt(until_ms);
        history
    }

    /// Notes that the holders of all groups are not known from `at_ms` on.
    pub fn interrupt(&mut self, at_ms: u64) {
        let mut groups: Vec<String> = self.entries.iter().map(|it| it.group.clone()).collect();
        groups.sort();
        groups.dedup();
        for group in groups {
            let (holder, why) = (Holder::Unknown, String::new());
            self.add(Entry { group, at_ms, holder, why, outage_ms: None });
        }
    }

    /// Returns the contents of its file at `now_ms`.
    pub fn contents(&self, now_ms: u64) -> Vec<u8> {
        let file = File { version: VERSION, until_ms: now_ms, entries: self.entries.clone() };
        serde_json::to_vec(&file).unwrap_or_default()
    }

    /// Adds an entry. One with an outage replaces the entries without a holder that lie in it.
    pub fn add(&mut self, mut entry: Entry) {
        let last = |entries: &[Entry]| entries.iter().rposition(|it| it.group == entry.group);
        if let Some(outage_ms) = entry.outage_ms {
            while let Some(at) = last(&self.entries)
                && !matches!(self.entries[at].holder, Holder::Node(_))
                && self.entries[at].at_ms + outage_ms + 1000 >= entry.at_ms
            {
                self.entries.remove(at);
            }
        }
        if let Some(before) = last(&self.entries).map(|at| &self.entries[at]) {
            if before.holder == entry.holder && entry.outage_ms.is_none() {
                return;
            }
            // The wall clock may have been set back.
            entry.at_ms = entry.at_ms.max(before.at_ms);
        }
        entry.why.truncate(entry.why.floor_char_boundary(LONGEST_REASON));
        self.revision = entry.at_ms.max(self.revision + 1);
        self.forget(entry.at_ms.saturating_sub(KEPT_MS));
        self.entries.push(entry);
    }

    /// Removes what was over at `begin_ms`, and makes room for one entry.
    fn forget(&mut self, begin_ms: u64) {
        let old = self.entries.iter().take_while(|it| it.at_ms < begin_ms).count();
        let recent = self.entries.split_off(old);
        let mut lasting: Vec<Entry> = Vec::new();
        for entry in self.entries.drain(..).rev() {
            if !lasting.iter().any(|it| it.group == entry.group) {
                lasting.insert(0, entry);
            }
        }
        self.entries = [lasting, recent].concat();
        while self.entries.len() >= MOST_ENTRIES {
            // A group loses its first entry, or an earlier holder would seem to fill the gap. It
            // keeps its last one, which names the present holder.
            let all = &self.entries;
            let is_over = |at: &usize| all[at + 1..].iter().any(|it| it.group == all[*at].group);
            self.entries.remove((0..all.len()).find(is_over).unwrap_or(0));
        }
    }
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    fn entry(at_ms: u64, holder: Holder, outage_ms: Option<u64>) -> Entry {
        Entry { group: "www".to_owned(), at_ms, holder, why: "ä".repeat(150), outage_ms }
    }

    fn node(name: &str) -> Holder {
        Holder::Node(name.to_owned())
    }

    fn holders(history: &History) -> Vec<(u64, Holder)> {
        history.entries.iter().map(|it| (it.at_ms, it.holder.clone())).collect()
    }

    #[test]
    fn a_move_is_one_entry_and_a_restart_leaves_a_gap() {
        let (mut history, folder) = (History::default(), Folder::new("history"));
        history.add(entry(1000, node("a"), None));
        history.add(entry(5000, Holder::Nobody, None));
        history.add(entry(5300, node("b"), Some(300)));
        let path = path(&folder.path, "a");
        std::fs::write(&path, history.contents(9000)).unwrap();
        let expected = [(1000, node("a")), (5300, node("b")), (9000, Holder::Unknown)];
        assert_eq!(holders(&History::load(&path, 20_000)), expected);
        std::fs::write(&path, "{\"version\": 1").unwrap();
        assert_eq!(History::load(&path, 20_000), History::default());
    }

    #[test]
    fn it_keeps_thirty_days_within_a_bound() {
        let mut history = History::default();
        for at in 0..3000 {
            history.add(entry(at, node(if at % 2 == 0 { "a" } else { "b" }), Some(1)));
        }
        assert_eq!(history.entries.len(), MOST_ENTRIES);
        history.add(entry(KEPT_MS + 5000, node("c"), Some(1)));
        assert_eq!(holders(&history), [(2999, node("b")), (KEPT_MS + 5000, node("c"))]);
    }

    #[test]
    fn a_full_history_has_no_gap_and_keeps_a_quiet_group() {
        let mut history = History::default();
        history.add(entry(0, node("a"), None));
        history.add(Entry { group: "mail".to_owned(), ..entry(KEPT_MS, node("m"), None) });
        for at in 1..=2000 {
            history.add(entry(KEPT_MS + at, node("b"), Some(1)));
        }
        assert_eq!(holders(&history)[..2], [(KEPT_MS, node("m")), (KEPT_MS + 1002, node("b"))]);
    }
}
