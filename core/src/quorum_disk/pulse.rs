//! The pulse of each server, and which of them writes the ticket of a group.
//!
//! Servers that hear each other leave a ticket to the holder. If they have lost each other and both
//! pulses go on, each keeps what it holds unless only the other can serve it, and a free group goes
//! to the first server of the label. A server whose pulse has stopped loses all tickets. A machine
//! that was suspended still takes itself for the holder, and yields to one that the disk supports.

use serde::{Deserialize, Serialize};

use super::layout::Place;
use super::server::Server;
use crate::group::{GroupId, GroupSet};
use crate::node::BootId;
use crate::peer::Ending;
use crate::time::Instant;

/// What a server writes again and again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Pulse {
    pub(super) boot: BootId,
    pub(super) number: u64,
    pub(super) state: State,
}

/// What a pulse says of its server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct State {
    /// The number of its newest record.
    pub(super) record: u64,
    pub(super) wanted: GroupSet,
    held: GroupSet,
    /// The groups that it could serve.
    fit: GroupSet,
    /// Those for which the disk supports it.
    pub(super) supported: GroupSet,
}

impl State {
    pub(super) fn of(
        server: &Server<'_>,
        record: u64,
        supported: GroupSet,
        has_vote: bool,
    ) -> Self {
        let groups = server.groups().map(|(group, _)| group);
        let fit = groups.filter(|group| server.engine.is_fit(*group)).collect();
        // A server that gets no vote must not keep the other from a ticket.
        let wanted = server.wants().map(|want| want.group).filter(|_| has_vote).collect();
        Self { record, wanted, held: server.held(), fit, supported }
    }

    const fn rank(&self, group: GroupId) -> [bool; 4] {
        let is_held = self.held.contains(group);
        [self.wanted.contains(group), self.fit.contains(group), is_held, self.is_backed(group)]
    }

    const fn is_backed(&self, group: GroupId) -> bool {
        self.held.contains(group) && self.supported.contains(group)
    }
}

/// The pulse of the other server, as reads have shown it.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Watch {
    pulse: Option<Pulse>,
    /// When the read was answered that has shown the last change, and when the last one was sent.
    changed: Instant,
    looked: Instant,
    /// Whether it has stood still while that server had the vote of a disk.
    is_elsewhere: bool,
}

impl Watch {
    pub(super) const fn new(now: Instant) -> Self {
        Self { pulse: None, changed: now, looked: now, is_elsewhere: false }
    }

    /// Handles what a read has found; a torn pulse is none.
    pub(super) fn handle_read(
        &mut self,
        pulse: Option<Pulse>,
        server: &Server<'_>,
        (sent, answered): (Instant, Instant),
    ) {
        // The disk may have stood still for both servers.
        if sent.since(self.looked) >= server.dead() {
            self.changed = answered;
        }
        self.looked = sent;
        if pulse.is_some() && pulse != self.pulse {
            *self = Self { pulse, changed: answered, looked: sent, is_elsewhere: false };
        }
        let echo = server.peer().and_then(|peer| peer.body.echo_of(server.witness));
        self.is_elsewhere |= echo.is_some() && self.is_missing(server);
    }

    pub(super) const fn is_elsewhere(&self) -> bool {
        self.is_elsewhere
    }

    /// Returns whether the other server has long been alive without a pulse.
    pub(super) fn is_missing(&self, server: &Server<'_>) -> bool {
        let since = server.peer().map(|peer| peer.since.max(self.changed));
        since.is_some_and(|since| self.looked.since(since) >= server.dead().times(4))
    }

    /// Returns the last pulse.
    pub(super) const fn last(&self) -> Option<Pulse> {
        self.pulse
    }

    /// Returns the last pulse, unless it has stopped.
    pub(super) fn living(&self, server: &Server<'_>) -> Option<Pulse> {
        self.pulse.filter(|_| !self.has_stopped(server))
    }

    fn has_stopped(&self, server: &Server<'_>) -> bool {
        let ending = server.engine.member().peers.get(server.other).and_then(|it| it.ending());
        self.pulse.is_some_and(|pulse| ending == Some(Ending::Left(pulse.boot)))
            || self.looked.since(self.changed) >= server.dead()
    }

    /// Returns whether the other server is dead. Then tickets are written before the claims, so
    /// that a group which follows another does not wait twice.
    pub(super) fn is_dead(&self, server: &Server<'_>) -> bool {
        server.peer().is_none() && self.has_stopped(server)
    }

    /// Returns whether the server with the state `own` may overwrite the ticket of `group`.
    pub(super) fn may_write(
        &self,
        group: GroupId,
        (own, place): (&State, Place),
        server: &Server<'_>,
    ) -> bool {
        let is_wanted = own.wanted.contains(group);
        if let Some(peer) = server.peer() {
            let is_own = own.held.contains(group) || (is_wanted && peer.body.want(group).is_none());
            return is_own && !self.living(server).is_some_and(|it| it.state.is_backed(group));
        }
        let comes_first = |theirs: Pulse| {
            (own.rank(group), place == Place::First) > (theirs.state.rank(group), false)
        };
        self.has_stopped(server) || (is_wanted && self.pulse.is_some_and(comes_first))
    }
}
