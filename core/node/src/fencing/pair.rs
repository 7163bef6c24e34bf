//! Two nodes without a witness. Each is a quorum by itself, so fencing alone decides a split.
//!
//! 1. A node fences no peer that it has not heard since its own start. So one that was fenced and
//!    boots does not fence back.
//! 2. A node that serves a group fences its lost peer without a claim, before that fences it.
//! 3. They begin in different turns. The second node always has turn 1. The first has turn 0 if it
//!    serves at least half of the groups, and else turn 2. Only one node chooses, so the turns
//!    differ even if the split has cut a move in half.
//! 4. A node whose ping targets are silent in turn 0 or 1 waits for two more turns. The first node
//!    still has an even turn, and the second an odd one.
//!
//! That one node survives rests on agents that succeed within the delay. That no group has two
//! holders does not: a group starts only after its fencing has succeeded.

use lifesign_core::engine::{Condition, Engine};
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::time::{Duration, Instant};

use super::Start;

/// The `dispute` of its engines: no claim may outlast the objection of a live peer.
pub const PAIR_DISPUTE: Duration = Duration::from_millis(100 * 365 * 86_400_000);
/// The turns in which each node has had one.
const ROUND: u64 = 2;

/// Returns how long after the loss of the peer a turn begins. One node may notice a split later
/// than the other, and a short one heals.
fn turn(number: u64, delay: Duration, dead: Duration) -> Duration {
    dead + (delay + dead).times(number)
}

/// Returns how long a node of a fenced pair waits at most before it fences its lost peer.
#[must_use]
pub fn last_turn(delay: Duration, dead: Duration, has_ping_targets: bool) -> Duration {
    turn(ROUND + u64::from(has_ping_targets), delay, dead)
}

/// The loss of the peer.
#[derive(Clone, Copy, Debug, Hash)]
struct Loss {
    peer: (NodeId, BootId),
    since: Instant,
    /// The number of this node's turn.
    number: u64,
    /// When that begins, until it has.
    turn: Option<Instant>,
    /// A group that this node serves.
    served: Option<GroupId>,
    is_fenced: bool,
}

/// What a node of such a pair knows of a split.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Pair {
    /// How long a fencing may take. There is none in other clusters.
    pub(crate) delay: Option<Duration>,
    loss: Option<Loss>,
}

impl Pair {
    /// Looks whether the peer is lost. This node has `served` some of `all` groups.
    pub(crate) fn look(
        &mut self,
        engine: &Engine,
        served: GroupSet,
        all: GroupSet,
        is_cut_off: bool,
    ) {
        let (config, now) = (engine.config(), engine.now());
        let mut peers = config.quorum.nodes().without(config.me).iter();
        let lost = peers.find_map(|node| match engine.condition(node) {
            Condition::Lost(boot) => Some((node, boot)),
            _ => None,
        });
        self.loss = lost.zip(self.delay).map(|(peer, delay)| {
            let number = match served.len() * 2 >= all.len() {
                _ if peer.0 < config.me => 1,
                true => 0,
                false => ROUND,
            };
            let begin = |since: Instant, number| since + turn(number, delay, config.timing.dead);
            let turn = Some(begin(now, number));
            let new = Loss { peer, since: now, number, turn, served: None, is_fenced: false };
            let mut loss = self.loss.filter(|it| it.peer == peer).unwrap_or(new);
            let has_begun = loss.turn.take_if(|it| now.has_reached(*it)).is_some();
            if has_begun && is_cut_off && loss.number < ROUND {
                loss.number += ROUND;
                loss.turn = Some(begin(loss.since, loss.number));
            }
            Loss { served: served.iter().next(), ..loss }
        });
    }

    /// Returns the start that is to be fenced without a claim, and for which group.
    pub(super) fn rival(&self) -> Option<(Start, GroupId)> {
        let Loss { peer: (node, boot), served, .. } = self.loss.filter(|it| !it.is_fenced)?;
        Some(((node, Some(boot)), served?))
    }

    pub(crate) fn handle_fenced(&mut self, start: Start) {
        if let Some(loss) = &mut self.loss {
            loss.is_fenced |= (loss.peer.0, Some(loss.peer.1)) == start;
        }
    }

    /// Returns whether only the operator can vouch for this start.
    pub(crate) const fn is_unmet(&self, (_, boot): Start) -> bool {
        self.delay.is_some() && boot.is_none()
    }

    /// Returns when this node's turn begins, if it has not.
    pub(super) fn turn(&self) -> Option<Instant> {
        self.loss?.turn
    }
}
