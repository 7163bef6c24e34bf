//! What frames show of machines with which this node has no session.

use alloc::collections::BTreeMap;

use lifesign_core::engine::Engine;
use lifesign_core::frame::{self, MAX_ECHOES};
use lifesign_core::group::MAX_GROUPS;
use lifesign_core::member::{AcceptedFrame, Rejected};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::peer::Stale;
use lifesign_core::time::Instant;

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Strangers {
    /// From when to when frames of a second start of each member have kept arriving.
    other_starts: BTreeMap<NodeId, (Instant, Instant)>,
    /// When a witness has last supported a node that this one does not know.
    supported: Option<Instant>,
}

impl Strangers {
    pub(super) fn handle_frame(
        &mut self,
        (bytes, heard): (&[u8], &Result<AcceptedFrame, Rejected>),
        engine: &Engine,
    ) {
        match heard {
            Err(Rejected::Stale(Stale::OtherStart)) => self.note_other_start(bytes, engine),
            Ok(it) if it.from.is_witness() && !engine.settings_in_force().1 => {
                self.note_support(bytes, engine);
            }
            _ => {}
        }
    }

    #[cold]
    fn note_other_start(&mut self, bytes: &[u8], engine: &Engine) {
        let (peers, now) = (&engine.member().peers, engine.now());
        let member = frame::peek(bytes).map(|it| peers.by_start(it.boot).unwrap_or(it.sender));
        if let Some(member) = member.ok().filter(|member| peers.get(*member).is_some()) {
            let going_on = self.other_starts.get(&member).filter(|it| is_recent(it.1, engine));
            self.other_starts.insert(member, (going_on.map_or(now, |it| it.0), now));
        }
    }

    /// The engine drops what a frame says of unknown nodes, so it is read again.
    #[cold]
    #[inline(never)]
    fn note_support(&mut self, bytes: &[u8], engine: &Engine) {
        let (cluster, keys) = (engine.config().cluster, engine.member().keyring());
        let read = frame::read::<MAX_ECHOES, MAX_GROUPS>(bytes, cluster, keys);
        if read.is_ok_and(|frame| frame.body.words.iter().any(|status| status.to.is_some())) {
            self.supported = Some(engine.now());
        }
    }

    /// Returns the members of which a refused start has been sending for longer than after a quick
    /// restart.
    pub(super) fn doubled(&self, engine: &Engine) -> NodeSet {
        let lasts = |(first, last): (Instant, Instant)| {
            is_recent(last, engine) && last.since(first) > engine.config().timing.dead.times(2)
        };
        self.other_starts.iter().filter(|it| lasts(*it.1)).map(|it| *it.0).collect()
    }

    pub(super) fn are_supported(&self, engine: &Engine) -> bool {
        self.supported.is_some_and(|at| is_recent(at, engine))
    }
}

fn is_recent(at: Instant, engine: &Engine) -> bool {
    engine.now().since(at) < engine.config().timing.dead.times(2)
}
