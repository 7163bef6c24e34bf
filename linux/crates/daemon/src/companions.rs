//! What runs along with the groups: client programs, what is known of clients' connections, the
//! watchdog, the recording, and the service manager.

pub(super) mod clients;
pub(super) mod connections;
pub(super) mod recording;
pub(super) mod service_manager;
pub(super) mod watchdog;

use lifesign_core::auth::Keyring;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::agreement::Users;
use lifesign_host::config::Config;
use lifesign_os::service_manager::Notifier;

use self::clients::{Clients, find_users};
use self::connections::Connections;
use self::recording::RecordingAlerts;
use self::service_manager::ServiceManager;
use self::watchdog::Watchdog;
use super::jobs::Jobs;
use super::node::Node;

/// The companions. None of them knows another.
#[derive(Debug)]
pub(super) struct Companions {
    pub(super) clients: Clients,
    pub(super) connections: Connections,
    pub(super) watchdog: Watchdog,
    pub(super) recording: RecordingAlerts,
    pub(super) manager: ServiceManager,
}

impl Companions {
    /// Returns the companions of node `me` at its start. Asks the machine's user database.
    pub(super) fn new(
        (settings, me): (&Config, NodeId),
        keyring: &Keyring,
        (watchdog, notifier): (Watchdog, Option<Notifier>),
        now: Instant,
    ) -> Self {
        Self {
            clients: Clients::new(settings, me, &find_users(settings, me), now),
            connections: Connections::new(settings, keyring, now),
            watchdog,
            recording: RecordingAlerts::default(),
            manager: ServiceManager::new(notifier, now),
        }
    }

    /// Goes on with the settings that `node` has by now; `users` are those that its clients name.
    pub(super) fn take_up(&mut self, node: &Node, users: &Users, jobs: &mut Jobs, now: Instant) {
        self.clients.take_up(node, users, jobs, now);
    }
}
