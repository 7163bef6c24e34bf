//! Other daemons whose frames bear this node's name or number.
//!
//! The first frames of a new member carry no name, only its position in its file. That position may
//! be this node's number. So a sender gets the dead time to become known as a peer.

use lifesign_core::engine::Engine;
use lifesign_core::frame;
use lifesign_core::node::{BootId, LinkId, MAX_LINKS};
use lifesign_core::time::Instant;

/// For each link, one such sender and when it was first heard.
#[derive(Debug, Default)]
pub(crate) struct Namesakes([Option<(BootId, Instant)>; MAX_LINKS]);

impl Namesakes {
    /// Notes a frame that the engine has rejected for bearing this node's name or number.
    #[cold]
    pub(crate) fn note(&mut self, link: LinkId, bytes: &[u8], engine: &Engine) {
        if let Some(header) = frame::peek(bytes).ok().filter(|it| !is_peer(it.boot, engine)) {
            self.0[link.index()].get_or_insert_with(|| (header.boot, engine.now()));
        }
    }

    /// Returns whether a sender on `link` has failed to become known, and forgets that sender.
    pub(crate) fn take_impostor(&mut self, link: LinkId, engine: &Engine) -> bool {
        let dead = engine.config().timing.dead;
        let sender = self.0[link.index()].take_if(|(_, at)| engine.now().since(*at) >= dead);
        sender.is_some_and(|(boot, _)| !is_peer(boot, engine))
    }
}

fn is_peer(boot: BootId, engine: &Engine) -> bool {
    engine.member().peers.by_start(boot).is_some()
}
