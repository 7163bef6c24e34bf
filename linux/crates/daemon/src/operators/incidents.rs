//! The incidents that are open at the targets. They are kept in `NODE.incidents`, and ended here if
//! their cause has gone without an event: while the daemon was down, or with a changed file.

use std::path::PathBuf;
use std::{fs, io};

use lifesign_control::incident::Incident;
use lifesign_control::notice::Kind;
use lifesign_core::group::Role;
use lifesign_core::time::{Duration, Instant};
use lifesign_os::log::Level;

use super::notifications::Notifications;
use crate::jobs::{Job, Jobs};
use crate::node::Node;

/// The file's first line. The incidents follow in postcard's format.
const HEADER: &[u8] = b"lifesign incidents, version 1\n";
/// When a write that has failed is repeated.
const RETRY: Duration = Duration::from_millis(60_000);

#[derive(Debug, Default)]
pub(crate) struct Incidents {
    /// What was last read or written.
    pub(super) saved: Vec<Incident>,
    retry: Option<Instant>,
}

impl Incidents {
    /// A file that cannot be read keeps no daemon from starting.
    pub(super) fn load(node: &Node) -> Self {
        let saved = match fs::read(path(node)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Some(Vec::new()),
            read => read.ok().and_then(|it| postcard::from_bytes(it.strip_prefix(HEADER)?).ok()),
        };
        let retry = saved.is_none().then_some(node.now);
        if saved.is_none() {
            let path = path(node);
            let text =
                format_args!("{} is unreadable; resolve old incidents by hand", path.display());
            node.journal.log(Level::Warning, text);
        }
        Self { saved: saved.unwrap_or_default(), retry }
    }

    /// Has the file written if it is out of date.
    pub(crate) fn save(&mut self, notifications: &Notifications, node: &Node, jobs: &mut Jobs) {
        let open = notifications.open();
        let is_due =
            open.iter().copied().ne(&self.saved) || self.retry.is_some_and(|at| node.now >= at);
        if is_due && jobs.find(|job| *job == Job::SaveIncidents).is_none() {
            let contents = postcard::to_extend(&open, HEADER.to_vec()).unwrap_or_default();
            if jobs.submit_file(Job::SaveIncidents, path(node), contents).is_ok() {
                *self = Self { saved: open.into_iter().cloned().collect(), retry: None };
            }
        }
    }

    pub(crate) fn handle_saved(&mut self, outcome: Result<(), String>, node: &Node) {
        let Err(why) = outcome else { return };
        node.journal.log(Level::Warning, format_args!("the open incidents are not saved: {why}"));
        self.retry = Some(node.now + RETRY);
    }
}

fn path(node: &Node) -> PathBuf {
    node.settings.state_dir.join(format!("{}.incidents", node.name()))
}

/// Announces the end of each open incident whose cause is seen to be gone. `is_unproven` is asked
/// about a network and its interface.
pub(super) fn end_those_over(
    notifications: &Notifications,
    node: &mut Node,
    is_unproven: impl Fn(&str, &str) -> bool,
) {
    let mut settled = None;
    for incident in notifications.open().into_iter().filter(|it| !notifications.is_ending(it)) {
        let (Incident { kind, subject, interface }, settings) = (incident, &node.settings);
        let is_over = match kind {
            Kind::Peer => {
                settings.quorum.members().iter().all(|it| settings.name_of(it) != *subject)
            }
            Kind::Group => {
                let state = settings.group(subject).and_then(|id| node.engine().group(id));
                state.is_none_or(|it| it.role() == Role::Idle)
            }
            Kind::Alert => {
                !node.journal.has_alert(subject)
                    && *settled.get_or_insert_with(|| node.core.has_settled_alerts())
            }
            Kind::Network => !is_unproven(subject, interface),
        };
        if is_over {
            node.journal.announce(incident.end(), true);
        }
    }
}
