//! The files of settings that this server has read, and what the status says of them.

use std::path::PathBuf;

use lifesign_control::report::overview::{ApplyOverview, Outcome, ServerOutcome};
use lifesign_control::report::{
    ApplyReport, ApplyStage, PendingReport, PendingSettingReport, RefusalReport,
};
use lifesign_core::engine::{ChangeObstacle, Wish};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::agreement::{Loaded, Obstacle};
use lifesign_host::config::Config;
use lifesign_host::config::change::{Needs, Waiting};
use lifesign_net::config_transfer::{FileId, id_of};
use lifesign_node::apply::{self, Refusal, Stage};

use super::node::Node;
use super::options::Options;
use super::wording::change;

/// What is known of the file of settings since the last reload.
#[derive(Debug)]
pub(super) struct Reload {
    pub(super) options: Options,
    /// The file, which the next settings on which the servers agree are compared with.
    pub(super) file: Box<Loaded>,
    /// What the executor has read since.
    pub(super) newer: Option<Box<Loaded>>,
    /// What is not in force.
    pub(super) waiting: Vec<Waiting>,
    /// What a change of services with `everywhere` waits for.
    pub(super) obstacle: Option<Obstacle>,
    /// Whether the file cannot follow the active configuration, not even after a stop.
    pub(super) is_unfit: bool,
    /// Its witnesses are not looked up again before.
    pub(super) next_lookup: Instant,
    /// When this daemon has last gone on with another configuration.
    pub(super) changed: Option<Instant>,
}

impl Reload {
    /// Begins with the file that the `options` name.
    pub(super) fn new(options: Options, file: Loaded) -> Self {
        Self {
            options,
            file: Box::new(file),
            newer: None,
            waiting: Vec::new(),
            obstacle: None,
            is_unfit: false,
            next_lookup: Instant::ZERO,
            changed: None,
        }
    }

    /// Returns what the status says of settings that are not in force, if there are any.
    pub(super) fn report(&self, node: &Node) -> Option<PendingReport> {
        let needs = self.waiting.iter().map(|waiting| waiting.needs).max()?;
        let setting = |waiting: &Waiting| PendingSettingReport {
            what: waiting.what.clone(),
            needs: waiting.needs.word().to_owned(),
        };
        let engine = node.engine();
        let remedy = match (needs, engine.change_obstacle()) {
            _ if self.is_unfit => "correct the file, and reload lifesign".to_owned(),
            (Needs::Agreement, None) if engine.present_wish() == Wish::Consent => {
                "active once `lifesign apply` has sent it to all nodes".to_owned()
            }
            (Needs::Agreement, Some(obstacle))
                if !matches!(obstacle, ChangeObstacle::Unread(_)) =>
            {
                change::obstacle(obstacle, &node.settings)
            }
            (Needs::Outdated, _) if !engine.gone().is_empty() => {
                "members were declared gone: `lifesign apply` gives them their votes back"
                    .to_owned()
            }
            _ if engine.has_agreed() && self.file.settings.cluster != node.settings.cluster => {
                format!(
                    "{needs}; while they are stopped, delete NODE.settings in state_dir, and \
                     write the name into the file of the witness"
                )
            }
            _ => needs.to_string(),
        };
        let is_unread = matches!(engine.change_obstacle(), None | Some(ChangeObstacle::Unread(_)));
        let own = self
            .obstacle
            .filter(|own| needs == Needs::Agreement && (is_unread || *own != Obstacle::Others));
        Some(PendingReport {
            file: self.options.file.display().to_string(),
            settings: self.waiting.iter().map(setting).collect(),
            remedy: own.and_then(|obstacle| obstacle.remedy(&node.settings)).unwrap_or(remedy),
        })
    }
}

/// The last file that was given to this server.
#[derive(Debug, Default)]
pub(super) struct Given {
    pub(super) path: PathBuf,
    pub(super) source: String,
    pub(super) effects: Vec<String>,
    /// Settings that have the members before it and after it.
    pub(super) members: Option<Config>,
    /// The text of the last file that another server has offered and this one has found good.
    pub(super) offered: String,
}

impl Given {
    pub(super) fn new(path: PathBuf, settings: &Config) -> Self {
        Self { path, members: Some(settings.clone()), ..Self::default() }
    }

    fn name_of(&self, server: NodeId) -> String {
        self.members.as_ref().map(|settings| settings.name_of(server)).unwrap_or_default()
    }

    /// Returns what has become of it on each server, if there is one.
    pub(super) fn overview(&self, node: &Node) -> Option<ApplyOverview> {
        let own = node.core.application()?;
        let server = |(server, outcome): &(NodeId, apply::Outcome)| ServerOutcome {
            node: self.name_of(*server),
            outcome: match outcome {
                apply::Outcome::Absent => Outcome::Absent,
                apply::Outcome::Unchanged => Outcome::Unchanged,
                apply::Outcome::Installed => Outcome::Installed,
                apply::Outcome::InForce => Outcome::InForce,
                apply::Outcome::Removed => Outcome::Removed,
                _ => Outcome::Unknown,
            },
        };
        Some(ApplyOverview {
            begun_us: own.since.as_micros(),
            age_ms: node.now.since(own.since).as_millis(),
            is_over: own.is_over(),
            servers: own.outcomes.iter().map(server).collect(),
        })
    }

    /// Returns its text, if it is this file.
    pub(super) fn source_of(&self, file: FileId) -> Option<&str> {
        Some(self.source.as_str()).filter(|source| id_of(source) == file)
    }

    /// Returns how far it has come, if there is one.
    pub(super) fn report(&self, node: &Node) -> Option<ApplyReport> {
        let own = node.core.application()?;
        let refusal = |(server, why): &(_, Refusal)| RefusalReport {
            node: self.name_of(*server),
            why: change::refusal(why, self.members.as_ref().unwrap_or(&node.settings)),
        };
        Some(ApplyReport {
            file: self.path.display().to_string(),
            stage: match own.stage {
                Stage::Reading => ApplyStage::Reading,
                Stage::Judging => ApplyStage::Judging,
                Stage::Installing | Stage::Withdrawing => ApplyStage::Installing,
                Stage::Agreeing | Stage::Unfinished => ApplyStage::Agreeing,
                Stage::Done => ApplyStage::Done,
                _ => ApplyStage::Refused,
            },
            waiting: own.waiting().iter().map(|server| self.name_of(server)).collect(),
            refusals: own.refusals.iter().map(refusal).collect(),
            effects: self.effects.clone(),
        })
    }
}
