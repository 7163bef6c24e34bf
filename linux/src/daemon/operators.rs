//! Administrators: who asks and watches at the control socket, who is notified, and what was said
//! to the whole cluster.

pub(super) mod admin_state;
pub(super) mod notices;
pub(super) mod notifications;
mod outbox;

use lifesign_core::group::GroupSet;

use self::admin_state::SavedAdminState;
use self::notices::EventNotices;
use self::notifications::Notifications;
use super::node::Node;
use crate::control::server::Control;
use crate::settings::Settings;

/// The ways to administrators, and what they have said.
#[derive(Debug)]
pub(super) struct Operators {
    pub(super) control: Control,
    pub(super) notices: EventNotices,
    pub(super) notifications: Notifications,
    pub(super) admin_state: SavedAdminState,
    /// The groups that this node is to take over as soon as it can claim anything.
    pub(super) takeovers: GroupSet,
}

impl Operators {
    /// Begins with the `control` socket open and no notice sent.
    pub(super) fn new(control: Control, admin_state: SavedAdminState, settings: &Settings) -> Self {
        let notices = EventNotices::new(settings);
        Self {
            control,
            notices,
            notifications: Notifications::new(settings),
            admin_state,
            takeovers: GroupSet::EMPTY,
        }
    }

    /// Goes on with the settings that `node` has by now.
    pub(super) fn take_up(&mut self, node: &mut Node) {
        self.notifications.take_up(&node.settings.notify);
        self.notifications.look(node);
    }

    /// Takes the notices that wait in the journal to those who watch, and to the targets of the
    /// settings.
    pub(super) fn announce(&mut self, node: &mut Node) {
        while let Some(announced) = node.journal.poll_notice() {
            let notice = self.control.announce(announced.notice);
            if announced.is_for_targets {
                self.notifications.push(&notice);
            }
        }
    }
}
