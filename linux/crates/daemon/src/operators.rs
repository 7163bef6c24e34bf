//! Administrators: who asks and watches at the control socket, and who is notified.

pub(super) mod notices;
pub(super) mod notifications;
mod outbox;

use lifesign_control::server::Control;
use lifesign_host::config::Config;

use self::notices::EventNotices;
use self::notifications::Notifications;
use super::node::Node;

/// The ways to administrators.
#[derive(Debug)]
pub(super) struct Operators {
    pub(super) control: Control,
    pub(super) notices: EventNotices,
    pub(super) notifications: Notifications,
}

impl Operators {
    /// Begins with the `control` socket open and no notice sent.
    pub(super) fn new(control: Control, settings: &Config) -> Self {
        let notices = EventNotices::new(settings);
        Self { control, notices, notifications: Notifications::new(settings) }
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
