//! Administrators: who asks and watches at the control socket, and who is notified.

mod incidents;
pub(super) mod notices;
pub(super) mod notifications;
mod outbox;

use lifesign_control::server::Control;

use self::incidents::Incidents;
use self::notices::EventNotices;
use self::notifications::Notifications;
use super::node::Node;

/// The ways to administrators.
#[derive(Debug)]
pub(super) struct Operators {
    pub(super) control: Control,
    pub(super) notices: EventNotices,
    pub(super) notifications: Notifications,
    pub(super) incidents: Incidents,
}

impl Operators {
    /// Begins with the `control` socket open and no notice sent.
    pub(super) fn new(control: Control, node: &mut Node) -> Self {
        let (notices, incidents) = (EventNotices::new(&node.settings), Incidents::load(node));
        let notifications = Notifications::new(&node.settings, &incidents.saved);
        // A group that was stuck is idle now, and may be taken before the first look.
        incidents::end_those_over(&notifications, node, |_, _| true);
        Self { control, notices, notifications, incidents }
    }

    /// Ends the incidents that no event will end.
    pub(super) fn look(&mut self, node: &mut Node, is_unproven: impl Fn(&str, &str) -> bool) {
        self.announce(node);
        incidents::end_those_over(&self.notifications, node, is_unproven);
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
