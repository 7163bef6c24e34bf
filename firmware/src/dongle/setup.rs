//! Settings that were checked, and what follows from them.

use heapless::Vec;
use lifesign_core::auth::{Keyring, TAG_LEN};
use lifesign_core::dongle::{Extension, MAX_PORTS, NotProvisioned, PURPOSE, Settings};
use lifesign_core::frame::{self, LinkClass};
use lifesign_core::node::{ClusterId, MemberName, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::WitnessConfig;

use super::reset_lines::ResetLines;

/// Settings that can work on this dongle.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) settings: Settings,
    pub(super) extension: Extension,
    /// The keys of frames.
    pub(super) keys: Keyring,
    /// The keys of requests and replies.
    pub(super) control: Keyring,
    /// The servers whose names are known.
    names: Vec<(NodeId, MemberName), MAX_PORTS>,
}

impl Setup {
    /// Checks settings for a dongle that has `ports` ports and can hear `members` servers.
    pub(super) fn new(
        settings: Settings,
        extension: Extension,
        ports: usize,
        members: usize,
    ) -> Result<Self, NotProvisioned> {
        settings.check(ports)?;
        // A node that this dongle cannot hear would always seem dead to it.
        let mut targets = settings.ports.iter().filter_map(|port| port.resets);
        if targets.any(|node| node.index() >= members) {
            return Err(NotProvisioned::Ports);
        }
        let keys = extension.keyring(&settings).ok_or(NotProvisioned::Keys)?;
        let mut names = extension.servers.clone();
        // A port is named after its server, unless that name is too long for it.
        for port in settings.ports.iter().filter(|_| extension.servers.is_empty()) {
            let _room =
                port.resets.map(|node| names.push((node, MemberName::of(node, &port.name))));
        }
        Ok(Self { settings, extension, control: keys.derive(PURPOSE), keys, names })
    }

    pub(super) const fn member(&self) -> (ClusterId, NodeId) {
        (self.settings.cluster, self.settings.me)
    }

    pub(super) fn config(&self) -> WitnessConfig {
        let span = |millis: u32| Duration::from_millis(millis.into());
        WitnessConfig {
            cluster: self.settings.cluster,
            me: self.settings.me,
            class: LinkClass::Serial,
            longest_promise: span(self.settings.longest_promise_ms),
            heartbeat: span(self.settings.heartbeat_ms),
            dead: span(self.settings.dead_ms),
        }
    }

    pub(super) fn reset_lines(&self, now: Instant) -> ResetLines {
        let span = |millis: u16| Duration::from_millis(millis.into());
        ResetLines::new(span(self.settings.pulse_ms), span(self.settings.distance_ms), now)
    }

    /// Returns the frame in a `message`, without the tag that is for other servers.
    pub(super) fn frame_of<'m>(&self, message: &'m [u8]) -> &'m [u8] {
        let is_of_server = || frame::peek(message).is_ok_and(|header| !header.sender.is_witness());
        let parts = message.split_last_chunk::<TAG_LEN>();
        parts.filter(|_| self.extension.is_derived && is_of_server()).map_or(message, |it| it.0)
    }

    /// Returns whether only the keys differ, and the timing if the dongle `learns` that.
    pub(super) fn is_same_but_for_keys(&self, other: &Self, learns: bool) -> bool {
        let (keys, signer) = (self.settings.keys.clone(), self.settings.signer);
        let Settings { heartbeat_ms, dead_ms, longest_promise_ms, .. } =
            if learns { self } else { other }.settings;
        self.settings
            == Settings {
                heartbeat_ms,
                dead_ms,
                longest_promise_ms,
                keys,
                signer,
                ..other.settings.clone()
            }
    }

    /// Returns the number that the server called `name` has in these settings.
    pub(super) fn number(&self, name: Option<MemberName>) -> Option<NodeId> {
        self.names.iter().find(|(_, known)| Some(*known) == name).map(|(node, _)| *node)
    }

    /// Returns how many servers are connected.
    pub(super) fn servers(&self) -> usize {
        match self.extension.servers.len() {
            0 => self.settings.ports.iter().filter(|port| !port.name.is_empty()).count(),
            named => named,
        }
    }
}
