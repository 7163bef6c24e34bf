//! The report on another member.

use lifesign_core::engine::Condition;
use lifesign_core::frame::Flags;
use lifesign_core::node::{BootId, LinkId, NodeId};
use lifesign_core::time::Instant;

use super::View;
use crate::report::{PeerKind, PeerLinkReport, PeerReport, PeerState, millis};

impl View<'_> {
    /// Returns the report on a member.
    #[must_use]
    pub fn peer_report(&self, node: NodeId, now: Instant) -> PeerReport {
        let member = self.engine.member();
        let (peer, session) = (member.peers.get(node), member.peers.session(node));
        let (state, boot) = match self.engine.condition(node) {
            Condition::Unmet => (PeerState::Unmet, None),
            Condition::Alive(boot) => (PeerState::Alive, Some(boot)),
            Condition::Lost(boot) => (PeerState::Lost, Some(boot)),
            Condition::Left(boot) => (PeerState::Left, Some(boot)),
        };
        let dead = member.peers.dead();
        // A peer is still echoed after it has fallen silent.
        let heard_unproven = session.is_none()
            && peer.is_some_and(|it| {
                it.echo(node, dead, now).is_some() && it.newcomer(dead, now).is_some()
            });
        let heard = LinkId::all().filter_map(|link| peer?.link(link)?.expectation.heard()).max();
        let hears = session
            .and_then(|session| session.body.echo_of(self.me()))
            .map(|echo| echo.links)
            .unwrap_or_default();
        let ways = self.settings.links().filter(|(_, link)| link.reaches(node));
        let links = ways.filter_map(|(id, link)| {
            let seen = peer?.link(id)?.expectation;
            Some(PeerLinkReport {
                link: link.name.clone(),
                heard_ms: seen.heard().map(|heard| millis(now.since(heard).as_micros())),
                heard: seen.is_fresh(dead, now),
                // A witness numbers its links differently, but answers over the link on which it
                // hears.
                hears_us: hears.contains(id)
                    || (node.is_witness() && !hears.is_empty() && seen.is_fresh(dead, now)),
                lateness: seen.lateness().into(),
            })
        });
        let digest = self.engine.config().digest.to_le_bytes();
        PeerReport {
            name: self.settings.name_of(node),
            kind: if node.is_witness() { PeerKind::Witness } else { PeerKind::Node },
            state: if heard_unproven && state != PeerState::Left {
                PeerState::OneWay
            } else {
                state
            },
            boot: boot.map(|boot: BootId| format!("{:016x}", boot.bits())),
            silent_ms: heard.map(|heard| millis(now.since(heard).as_micros())),
            links: links.collect(),
            rejected_reported: session.map_or(0, |session| session.body.suspicious.into()),
            settings_agree: session
                .filter(|_| !node.is_witness())
                .map(|session| session.body.digest == digest),
            waits: session.is_some_and(|session| session.body.flags.has(Flags::BOOTING)),
            impaired: session.is_some_and(|session| session.body.flags.has(Flags::IMPAIRED)),
        }
    }
}
