//! The files of settings that this server has read, and what the status says of them.

use std::path::PathBuf;

use lifesign_node::apply::{Refusal, Stage};

use super::loading::Loaded;
use super::node::Node;
use super::options::Options;
use super::wording::refusal_text;
use crate::control::report::{
    ApplyReport, ApplyStage, PendingReport, PendingSettingReport, RefusalReport,
};
use crate::net::texts::{FileId, id_of};
use crate::settings::change::Waiting;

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
}

impl Reload {
    /// Begins with the file that the `options` name.
    pub(super) fn new(options: Options, file: Loaded) -> Self {
        Self { options, file: Box::new(file), newer: None, waiting: Vec::new() }
    }

    /// Returns what the status says of settings that are not in force, if there are any.
    pub(super) fn report(&self) -> Option<PendingReport> {
        let needs = self.waiting.iter().map(|waiting| waiting.needs).max()?;
        let setting = |waiting: &Waiting| PendingSettingReport {
            what: waiting.what.clone(),
            needs: waiting.needs.word().to_owned(),
        };
        Some(PendingReport {
            file: self.options.file.display().to_string(),
            settings: self.waiting.iter().map(setting).collect(),
            remedy: needs.to_string(),
        })
    }
}

/// The last file that was given to this server.
#[derive(Debug, Default)]
pub(super) struct Given {
    pub(super) path: PathBuf,
    pub(super) source: String,
    pub(super) effects: Vec<String>,
}

impl Given {
    /// Returns its text, if it is this file.
    pub(super) fn source_of(&self, file: FileId) -> Option<&str> {
        Some(self.source.as_str()).filter(|source| id_of(source) == file)
    }

    /// Returns how far it has come, if there is one.
    pub(super) fn report(&self, node: &Node) -> Option<ApplyReport> {
        let own = node.core.application()?;
        let refusal = |(server, why): &(_, Refusal)| RefusalReport {
            node: node.settings.name_of(*server),
            why: refusal_text(why).to_owned(),
        };
        Some(ApplyReport {
            file: self.path.display().to_string(),
            stage: match own.stage {
                Stage::Reading => ApplyStage::Reading,
                Stage::Judging => ApplyStage::Judging,
                Stage::Installing => ApplyStage::Installing,
                Stage::Agreeing => ApplyStage::Agreeing,
                Stage::Done => ApplyStage::Done,
                _ => ApplyStage::Refused,
            },
            waiting: own.waiting().iter().map(|server| node.settings.name_of(server)).collect(),
            refusals: own.refusals.iter().map(refusal).collect(),
            effects: self.effects.clone(),
        })
    }
}
