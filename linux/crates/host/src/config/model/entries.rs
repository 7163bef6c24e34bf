//! What the settings say of a service for which the released [`Service`] has no fields.
//!
//! That is kept in entries of the service's environment, under names that no variable can have. So
//! it is copied and compared with the service.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Service;

pub(super) const COMMANDS: &str = "=commands";
pub(super) const LIMITS: &str = "=limits";
const EARLY: &str = "=early";

impl Service {
    /// Returns whether it starts before the addresses of its group, and stops after them.
    pub fn is_early(&self) -> bool {
        self.entry(EARLY)
    }

    pub(crate) fn set_early(&mut self, is_early: bool) {
        self.set_entry(EARLY, &is_early);
    }

    /// Returns the variables that its commands get.
    pub(crate) fn variables(&self) -> Vec<(String, String)> {
        self.environment.iter().filter(|(name, _)| !name.starts_with('=')).cloned().collect()
    }

    /// Returns the part of its environment that says which programs are run.
    pub(crate) fn program_environment(&self) -> Vec<&(String, String)> {
        self.environment.iter().filter(|(name, _)| name != LIMITS && name != EARLY).collect()
    }

    pub(super) fn entry<T: Default + DeserializeOwned>(&self, name: &str) -> T {
        let entry = self.environment.iter().find(|entry| entry.0 == name);
        entry.and_then(|(_, text)| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    pub(super) fn set_entry<T: Default + PartialEq + Serialize>(&mut self, name: &str, value: &T) {
        self.environment.retain(|entry| entry.0 != name);
        let text = serde_json::to_string(value).ok().filter(|_| *value != T::default());
        self.environment.extend(text.map(|text| (name.to_owned(), text)));
    }
}
