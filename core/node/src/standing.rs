//! What servers tell each other of their checks and replicas, in notes beside the heartbeats. It
//! says which server should have a group, and never whether one may.
//!
//! A server says all of it whenever something changes, and again after a while. What is not
//! repeated is forgotten, so nothing is known of a server whose network links are down.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use lifesign_core::engine::Engine;
use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{BootId, NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};
use serde::{Deserialize, Serialize};

use crate::effect::Note;

const REPEAT: Duration = Duration::from_millis(1000);
const FORGET: Duration = Duration::from_millis(5000);

/// How well one server could serve one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Standing {
    /// The group.
    pub group: GroupId,
    /// Whether its checks without a weight are well.
    pub is_ready: bool,
    /// Whether it would take the group: it is ready and able, and not on standby.
    pub is_willing: bool,
    /// The weights of its checks that have failed, in sum.
    pub lost_weight: u16,
    /// How its replica is, if the group has a promotable service.
    pub replica: Option<ReplicaRole>,
    /// How advanced that was when a candidate last asked.
    pub score: Option<Score>,
}

/// How a replica is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ReplicaRole {
    /// It has not been asked yet.
    Unknown,
    /// It is being started for the first time.
    Starting,
    /// It is stopped, or has failed.
    Down,
    /// It runs, and could be promoted.
    Unpromoted,
    /// Its server has won the group under this token, and asks the others for their scores.
    Candidate(Token),
    /// It is promoted, and its group is up under this token.
    Promoted(Token),
    /// It may be promoted, and should not be.
    Demoting,
}

impl ReplicaRole {
    /// Returns the role for people.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Starting => "starting",
            Self::Down => "down",
            Self::Unpromoted => "unpromoted",
            Self::Candidate(_) => "promoting",
            Self::Promoted(_) => "promoted",
            Self::Demoting => "demoting",
        }
    }
}

/// How advanced a replica is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Score {
    /// It was measured after the group had been won under this token.
    pub token: Token,
    /// The larger, the more advanced; none if the replica does not say.
    pub value: Option<u64>,
}

/// Why a server leaves a group to another one that would take it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unready {
    /// Its checks have failed, or have not all answered yet.
    Checks,
    /// This other server has lost less weight, namely so much.
    Outweighed(NodeId, u16),
    /// Its checks have recovered less than `hold_off` ago.
    HoldOff,
    /// It holds this group, which the other one avoids.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Avoids(GroupId),
}

/// The standings of all servers.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Standings {
    own: Vec<Standing>,
    /// Who was alive when they were last told, and under which configuration.
    audience: (NodeSet, u32),
    /// When they are told again, if there are any.
    due: Option<Instant>,
    heard: BTreeMap<NodeId, Heard>,
}

/// What one server has said last.
#[derive(Clone, Debug, Hash)]
struct Heard {
    boot: BootId,
    digest: u32,
    at: Instant,
    groups: Vec<Standing>,
}

impl Standings {
    /// Takes in what a living server says.
    pub(crate) fn handle_heard(
        &mut self,
        from: NodeId,
        digest: u32,
        groups: Vec<Standing>,
        engine: &Engine,
        at: Instant,
    ) {
        let Some(session) = engine.member().peers.session(from) else { return };
        let before = self.heard.insert(from, Heard { boot: session.boot, digest, at, groups });
        if before.is_none_or(|before| before.boot != session.boot) {
            // It may not have known this server yet when it was told last.
            self.due = self.due.map(|_| at);
        }
    }

    /// Returns the standings of the other living servers for a group.
    pub(crate) fn of_others(&self, group: GroupId, engine: &Engine) -> Vec<(NodeId, Standing)> {
        let present = |(from, heard): (&NodeId, &Heard)| {
            let counts = engine.member().peers.session(*from)?.boot == heard.boot
                && heard.digest == engine.config().digest
                && engine.now().since(heard.at) < FORGET;
            Some((*from, *heard.groups.iter().find(|it| counts && it.group == group)?))
        };
        self.heard.iter().filter_map(present).collect()
    }

    /// Takes in this server's standings, and returns what the others are to be told now.
    pub(crate) fn set_own(
        &mut self,
        own: Vec<Standing>,
        engine: &Engine,
        now: Instant,
    ) -> Option<Note> {
        let digest = engine.config().digest;
        let audience = (engine.member().peers.alive(), digest);
        let is_due = self.due.is_some_and(|due| now.has_reached(due) || audience != self.audience);
        if own == self.own && !is_due {
            return None;
        }
        self.due = (!own.is_empty()).then_some(now + REPEAT);
        (self.own, self.audience) = (own.clone(), audience);
        Some(Note::Standings(digest, own))
    }

    /// Returns when the others are told again.
    pub(crate) const fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }
}
