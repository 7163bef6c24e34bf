//! The part of a report about settings that are not in force.

use serde::{Deserialize, Serialize};

/// Settings of the file that are not in force since the last reload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingReport {
    /// The file.
    pub file: String,
    /// The settings, in the order of the file.
    pub settings: Vec<PendingSettingReport>,
    /// What brings all of them into force: a sentence, without a full stop.
    pub remedy: String,
}

/// A setting that is not in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingSettingReport {
    /// The setting, such as `group www: addresses`.
    pub what: String,
    /// What it needs: `group-start`, `restart`, `agreement`, `outdated`, `restart-of-each` or
    /// `cluster-stop`.
    pub needs: String,
}

impl PendingReport {
    /// Returns the report as a sentence.
    #[must_use]
    pub fn sentence(&self) -> String {
        let names: Vec<&str> = self.settings.iter().map(|setting| setting.what.as_str()).collect();
        format!("{} is not fully active ({}); {}", self.file, names.join("; "), self.remedy)
    }
}
