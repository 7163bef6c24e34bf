//! The settings on which the servers agree, and the change that is under way.

use lifesign_core::change::Digest;
use lifesign_core::node::NodeSet;

use super::View;
use crate::report::{AgreementReport, ChangeReport};

impl View<'_> {
    /// Returns which settings are in force, and how far a change has come.
    #[must_use]
    pub fn agreement_report(&self) -> AgreementReport {
        let (version, known) = self.engine.settings_in_force();
        let unread = self.engine.wanted_settings().map(|(_, behind)| behind).unwrap_or_default();
        AgreementReport {
            epoch: version.epoch,
            digest: written(version.digest),
            known,
            change: self.change_report(),
            unread: self.names_of(unread),
        }
    }

    /// Returns the command that declares all silent members gone.
    pub fn recover_command(&self) -> String {
        let names = self.names_of(self.engine.silent_members());
        names.iter().fold("lifesign recover".to_owned(), |command, name| command + " " + name)
    }

    fn change_report(&self) -> Option<ChangeReport> {
        let member = self.engine.member();
        let next = member.change.latest()?;
        let accepted = member.accepted();
        let waiting = member.peers.alive().with(self.me()).difference(accepted);
        let digest = written(next.digest);
        Some(ChangeReport {
            digest,
            accepted: self.names_of(accepted),
            waiting: self.names_of(waiting),
        })
    }

    fn names_of(&self, members: NodeSet) -> Vec<String> {
        members.iter().map(|member| self.settings.name_of(member)).collect()
    }
}

/// Returns a digest as people see it.
fn written(digest: Digest) -> String {
    format!("{:08x}", u32::from_le_bytes(digest))
}
