//! What is on its way to the disk, and tried again until it is there.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem::discriminant;

use lifesign_core::admin::Stamp;
use lifesign_core::engine::FloorInput;
use lifesign_core::group::GroupSet;
use lifesign_core::time::Instant;

use super::Node;
use crate::alert::Alert;
use crate::effect::{Effect, Save};
use crate::engine::{Call, Driven};

/// The latest of each kind that is not known to be on the disk.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Saving {
    pending: Vec<Pending>,
    /// The groups that the engine may hold under tokens that are not saved.
    unsaved: GroupSet,
    /// The standby that was loaded, or saved last.
    pub(super) standby: (bool, GroupSet),
}

#[derive(Clone, Debug, Hash)]
struct Pending {
    save: Save,
    /// How many equal ones are being written before it. The texts that go with a record may differ.
    earlier: u32,
    retry: Option<Instant>,
    /// Why the last attempt of this kind has failed.
    error: Option<String>,
}

impl Saving {
    pub(super) fn tokens_error(&self) -> Option<&str> {
        self.pending.iter().find(|it| matches!(it.save, Save::Tokens(_)))?.error.as_deref()
    }

    pub(super) fn has_record(&self) -> bool {
        self.pending.iter().any(|it| matches!(it.save, Save::Record(_)))
    }

    pub(super) fn has_stamps(&self) -> bool {
        self.pending.iter().any(|it| it.save == Save::Stamps)
    }

    pub(super) fn alerts(&self) -> impl Iterator<Item = (Alert, &str)> {
        let mut raised = Vec::new();
        self.pending.iter().filter_map(move |pending| {
            let alert = match pending.save {
                Save::Tokens(_) => Alert::TokensUnsaved,
                Save::Record(_) => Alert::RecordUnsaved,
                Save::AdminState(_) => Alert::AdminStateUnsaved,
                Save::Standby(..) => Alert::AdminStateUnsaved,
                Save::TestedLines(_) => Alert::LinesUnsaved,
                Save::Floors(_) => Alert::FloorsUnsaved,
                Save::Stamps => Alert::StampsUnsaved,
            };
            // Two files share an alert, which would change its text in every turn.
            let error = pending.error.as_deref().filter(|_| !raised.contains(&alert))?;
            raised.push(alert);
            Some((alert, error))
        })
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.pending.iter().filter_map(|pending| pending.retry).min()
    }

    fn of_kind(&mut self, save: Save) -> Option<&mut Pending> {
        self.pending.iter_mut().find(|it| discriminant(&it.save) == discriminant(&save))
    }
}

impl<E: Driven> Node<E> {
    /// Returns whether the admin state with this stamp, which is the engine's, is on the disk.
    #[must_use]
    pub fn is_saved(&self, stamp: Stamp) -> bool {
        self.saving.pending.iter().all(|pending| pending.save != Save::AdminState(stamp))
    }

    pub(super) fn save(&mut self, save: Save) {
        match self.saving.of_kind(save) {
            Some(pending) => {
                let is_again = pending.save == save && pending.retry.is_none();
                pending.earlier = if is_again { pending.earlier.saturating_add(1) } else { 0 };
                (pending.save, pending.retry) = (save, None);
            }
            None => {
                self.saving.pending.push(Pending { save, earlier: 0, retry: None, error: None });
            }
        }
        self.out.push(Effect::Save(save));
    }

    pub(super) fn handle_saved(&mut self, save: Save, result: Result<(), String>) {
        match (save, &result) {
            (Save::Tokens(token), Ok(())) => self.call(Call::Reserved(token)),
            (Save::Record(record), Ok(())) => self.call(Call::SavedRecord(record)),
            (Save::Floors(revision), Ok(())) => self.call(Call::Floor(FloorInput::Saved(revision))),
            _ => {}
        }
        if let Some(pending) = self.saving.of_kind(save).filter(|it| it.save == save) {
            match result {
                _ if pending.earlier > 0 => pending.earlier = pending.earlier.saturating_sub(1),
                Ok(()) => self.saving.pending.retain(|pending| pending.save != save),
                Err(error) => {
                    (pending.retry, pending.error) =
                        (Some(self.now + self.config.retry), Some(error));
                }
            }
        }
        self.allow_unsaved_tokens();
    }

    /// Returns whether this node is on standby for all groups, and for which single ones.
    pub(super) fn standby(&self) -> (bool, GroupSet) {
        let is_standby = |id: &_| self.engine.group(*id).is_some_and(|it| it.is_standby());
        (self.engine.is_standby(), self.ids().filter(is_standby).collect())
    }

    pub(super) fn save_standby(&mut self) {
        let standby = self.standby();
        if core::mem::replace(&mut self.saving.standby, standby) != standby {
            self.rehearsing.is_touched = true;
            self.save(Save::Standby(standby.0, standby.1));
        }
    }

    pub(super) fn retry_saving(&mut self) {
        for pending in &mut self.saving.pending {
            if pending.retry.take_if(|due| self.now.has_reached(*due)).is_some() {
                self.out.push(Effect::Save(pending.save));
            }
        }
    }

    /// While tokens cannot be saved, groups without services go on without that. No service is
    /// given their tokens, and that they have one holder does not rest on the disk.
    pub(super) fn allow_unsaved_tokens(&mut self) {
        let is_failing = self.saving.tokens_error().is_some();
        let groups = self.groups().filter(|(_, group)| {
            is_failing && !group.config.nodes.is_empty() && group.config.services.is_empty()
        });
        let groups = groups.map(|(id, _)| id).collect();
        if core::mem::replace(&mut self.saving.unsaved, groups) != groups {
            self.call(Call::AllowUnsaved(groups));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_files_that_cannot_be_written_raise_their_alert_once() {
        let failed = |save| Pending { save, earlier: 0, retry: None, error: Some("full".into()) };
        let stamp = Stamp { number: 1, by: lifesign_core::node::NodeId::new(0).unwrap() };
        let saves = [Save::Standby(true, GroupSet::EMPTY), Save::AdminState(stamp)];
        let saving = Saving { pending: saves.map(failed).into(), ..Saving::default() };
        assert_eq!(saving.alerts().collect::<Vec<_>>(), [(Alert::AdminStateUnsaved, "full")]);
    }
}
