//! The recording of what the engine decides: how it begins, and alerts when parts of it are
//! missing.

use std::path::{Path, PathBuf};

use lifesign_control::report::RecordingReport;
use lifesign_host::config::Config;
use lifesign_host::state::recording::block::Origin;
use lifesign_host::state::recording::writer::Writer;
use lifesign_host::state::recording::{Health, Plan, Recorder};
use nix::errno::Errno;

use crate::alert::Alert;
use crate::node::Node;

/// Prepares a recording, which begins when the engine is given a bound.
pub(crate) fn open(
    settings: &Config,
    name: &str,
    file: &Path,
) -> Result<(Recorder, Writer), String> {
    let origin = Origin {
        program: env!("CARGO_PKG_VERSION").to_owned(),
        node: name.to_owned(),
        path: file.to_string_lossy().into_owned(),
        // The text may have passwords. Each segment gets the settings without them.
        settings: String::new(),
    };
    let plan = Plan {
        directory: lifesign_host::state::recording::directory(&settings.state_dir, name),
        bound: settings.record.unwrap_or_default(),
        origin,
    };
    let refuses = |error: Errno| format!("prepare to record: {}", error.desc().to_lowercase());
    lifesign_host::state::recording::open(plan).map_err(refuses)
}

/// What people were told of the recording last.
#[derive(Debug, Default)]
pub(crate) struct RecordingAlerts {
    /// How many entries were lost, and how often the disk had refused something.
    told: (u64, u32),
}

impl RecordingAlerts {
    /// Raises an alert when something more of the recording is missing.
    pub(crate) fn look(&mut self, node: &mut Node) {
        let Some(health) = node.engine().recording() else { return };
        let faults = node.engine().recording_faults();
        let before = std::mem::replace(&mut self.told, (health.lost, faults));
        if let Some(error) = health.error.filter(|_| faults != before.1) {
            let (what, directory) = (error.desc().to_lowercase(), directory(node));
            let text = format!("the recording in {} has gaps: {what}", directory.display());
            node.alert_event(Alert::RecordingGaps, text);
        }
        if health.lost > before.0 {
            let text = format!("the recording has lost {} entries: the disk is slow", health.lost);
            node.alert_event(Alert::RecordingLost, text);
        }
    }
}

fn directory(node: &Node) -> PathBuf {
    lifesign_host::state::recording::directory(&node.settings.state_dir, &node.name())
}

/// Returns what the status says of the recording, if there is one.
pub(crate) fn report(node: &Node) -> Option<RecordingReport> {
    let Health { lost, error } = node.engine().recording()?;
    Some(RecordingReport {
        directory: directory(node).display().to_string(),
        bound: node.settings.record.unwrap_or_default(),
        lost,
        error: error.map(|error| error.desc().to_lowercase()),
    })
}
