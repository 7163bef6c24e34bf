//! Whether the servers are ready for other settings, and what this one says of that.

use super::{ChangeObstacle, Engine, Wish};
use crate::change::{Digest, Next};
use crate::config::Config;
use crate::frame::{Progress, SettingsMessage};
use crate::group::{GroupId, Token};
use crate::node::{NodeId, NodeSet};

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns the settings that this server has read last and that are not in force, if it wants
    /// them to be, and the living servers that have not read them.
    #[must_use]
    pub fn wanted_settings(&self) -> Option<(Digest, NodeSet)> {
        let digest = self.new_settings()?.digest.to_le_bytes();
        let alive = self.member.peers.alive();
        Some((digest, alive.iter().filter(|node| self.is_behind(*node, digest)).collect()))
    }

    /// Returns the settings that this server has read since the last change, if they say something
    /// else than those in force.
    fn new_settings(&self) -> Option<&Config<GROUPS, LINKS>> {
        let (read, epoch) = self.settings.read.as_ref()?;
        let version = self.member.change.version();
        let is_other = read.config.digest.to_le_bytes() != version.digest;
        (*epoch >= version.epoch && is_other).then_some(&read.config)
    }

    /// Returns whether `node` is a server of the settings in force that has not read those with
    /// this digest.
    fn is_behind(&self, node: NodeId, digest: Digest) -> bool {
        let told = self.member.peers.settings(node);
        let read = told.map(|(in_force, told)| told.next.map_or(in_force, |next| next.digest));
        self.config.quorum.nodes().contains(node) && read != Some(digest)
    }

    /// Returns whether quorums by both settings have accepted the change that is under way.
    pub(super) fn is_change_over(&self) -> bool {
        let accepted = self.member.accepted();
        let next = self.member.change.next().and_then(|next| self.known(next.digest));
        let by_next = self.with_all_floors(accepted).difference(self.terms.read.replaced);
        next.is_some_and(|next| {
            next.0.quorum.is_met_by(by_next) && self.unfenced_by(next).is_empty()
        }) && self.has_settings()
            && accepted.covers(self.needed_acceptors())
            && self.config.quorum.is_met_by(accepted)
    }

    /// Returns the settings that all who are concerned have read, and which are not in force.
    pub(super) fn wish(&self) -> Option<Digest> {
        let new = self.new_settings().filter(|_| self.terms.wish != Wish::Consent)?;
        // A frame of version 1 does not say what its sender has read.
        let is_told =
            self.member.peers.alive().iter().all(|it| self.member.peers.settings(it).is_some());
        (is_told && self.change_obstacle().is_none()).then(|| new.digest.to_le_bytes())
    }

    /// Returns why the settings that this server has read do not come into force, if it wants any.
    /// Servers that leave have to read them too. What a new server has read does not matter: it has
    /// nothing, and gets what comes into force.
    #[must_use]
    pub fn change_obstacle(&self) -> Option<ChangeObstacle> {
        let (next, _) = self.new_settings().and(self.settings.read.as_ref())?;
        let (digest, terms) = (next.config.digest.to_le_bytes(), &self.terms.read);
        let (alive, quorum) = (self.member.peers.alive(), &next.config.quorum);
        let silent = self.silent_members().intersection(self.config.quorum.nodes());
        let (absent, voters) = match self.terms.wish {
            Wish::Without(excused) => {
                (silent.difference(excused), quorum.members().difference(terms.replaced))
            }
            Wish::Consent | Wish::Living => (NodeSet::EMPTY, alive),
        };
        let unread = alive.iter().find(|node| self.is_behind(*node, digest));
        (!self.has_settings())
            .then_some(ChangeObstacle::Outdated)
            .or_else(|| unread.map(ChangeObstacle::Unread))
            .or_else(|| self.short_promise(&next.config, voters))
            .or_else(|| self.lack(next, terms, NodeSet::EMPTY))
            .or_else(|| absent.iter().next().map(ChangeObstacle::Absent))
    }

    /// Returns what this server says of the settings, if it speaks version 2 now.
    pub(super) fn settings_message(&self) -> Option<SettingsMessage> {
        let told = self.member.settings_message(self.now)?;
        let read =
            self.settings.read.as_ref().map_or(self.config.digest, |(it, _)| it.config.digest);
        let read = Next { ballot: Token(0), digest: read.to_le_bytes() };
        let is_other = read.digest != self.member.change.version().digest;
        Some(SettingsMessage {
            next: told.next.or_else(|| is_other.then_some(read)),
            lock: self.lock_want().map(|want| (want.token, want.promise_ms)),
            progress: told
                .progress
                .with_if(Progress::INFORMED, self.is_informed())
                .with_if(Progress::OUTSIDE, self.is_outside()),
            ..told.with_earlier_token(self.last_earlier_token())
        })
    }

    /// Returns whether this server can hold nothing and has no vote.
    pub(super) fn is_outside(&self) -> bool {
        let me = self.config.me;
        let has_vote = self.config.quorum.count(NodeSet::EMPTY.with(me)) > 0;
        let groups = GroupId::all().zip(&self.config.groups);
        let mut present = groups.filter(|(id, _)| !self.settings.absent.contains(*id));
        let mut may_hold = || present.any(|(_, group)| group.rank(me).is_some());
        !self.has_settings() || !(has_vote || may_hold())
    }
}
