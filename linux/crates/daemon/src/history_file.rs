//! Has the executor write who has held the groups.

use lifesign_host::state::history;
use lifesign_os::log::Level;

use super::Daemon;
use super::jobs::Job;
use super::node::Node;
use crate::order::read_reply;

impl Daemon {
    /// Has the file written, if it is time.
    pub(super) fn save_history_if_due(&mut self) {
        let is_under_way = self.jobs.find(|job| *job == Job::SaveHistory).is_some();
        if self.groups.timeline.is_due(self.node.now) && !is_under_way {
            self.save_history();
        }
    }

    pub(super) fn save_history(&mut self) {
        let path = history::path(&self.node.settings.state_dir, &self.node.name());
        if self.jobs.submit_file(Job::SaveHistory, path, self.groups.timeline.contents()).is_ok() {
            self.groups.timeline.note_saved(self.node.now);
        }
    }
}

pub(super) fn handle_saved(reply: &[u8], node: &Node) {
    if let Err(error) = read_reply::<Result<(), String>>(reply).flatten() {
        node.journal.log(Level::Warning, format_args!("the history is not saved: {error}"));
    }
}
