//! What the quorum disk needs to know of its server.

use crate::change::Version;
use crate::engine::Engine;
use crate::floor::GroupName;
use crate::frame::{Echo, Want};
use crate::group::{GroupConfig, GroupId, GroupSet};
use crate::node::{LinkSet, MemberName, NodeId};
use crate::peer::Session;
use crate::time::Duration;

/// One of two servers with one witness.
pub(super) struct Server<'e> {
    pub(super) engine: &'e Engine,
    pub(super) other: NodeId,
    pub(super) witness: NodeId,
    /// The own name, and that of the other.
    pub(super) names: [MemberName; 2],
}

impl<'e> Server<'e> {
    pub(super) fn of(engine: &'e Engine) -> Option<Self> {
        let (config, names) = (engine.config(), engine.member().names());
        let (servers, witnesses) = (config.quorum.nodes(), config.quorum.witness_ids());
        (servers.contains(config.me) && servers.len() == 2 && witnesses.len() == 1).then_some(())?;
        let other = servers.without(config.me).iter().next()?;
        let names = [names.own()?, names.name_of(other)?];
        Some(Self { engine, other, witness: witnesses.iter().next()?, names })
    }

    /// Returns the settings that it runs with, if the servers have agreed on them.
    pub(super) fn version(&self) -> Option<Version> {
        let (version, has_them) = self.engine.settings_in_force();
        (has_them && self.engine.has_agreed()).then_some(version)
    }

    /// Returns whether `version` is the end of the change whose votes it counts.
    pub(super) fn counts_next(&self, version: Version) -> bool {
        let counted = self.engine.member().change.counted();
        counted.version.epoch.checked_add(1) == Some(version.epoch)
            && counted.next == Some(version.digest)
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = (GroupId, &'e GroupConfig)> + use<'e> {
        GroupId::all().zip(&self.engine.config().groups)
    }

    pub(super) fn wants(&self) -> impl Iterator<Item = Want> {
        self.groups().filter_map(|(group, _)| self.engine.want(group))
    }

    pub(super) fn held(&self) -> GroupSet {
        self.wants().filter(|want| want.phase.is_held()).map(|want| want.group).collect()
    }

    /// Returns the names under which its replicated groups have their floors.
    pub(super) fn floor_names(&self) -> impl Iterator<Item = GroupName> {
        self.groups().filter_map(|(group, _)| Some(self.engine.floor(group)?.replicated().name))
    }

    /// Returns the echo of its newest frame.
    pub(super) fn echo(&self) -> Echo {
        let (node, sequence) = (self.engine.config().me, &self.engine.member().sequence);
        Echo { node, boot: sequence.boot(), sequence: sequence.newest(), links: LinkSet::EMPTY }
    }

    /// Returns the session of the other server, if that is heard.
    pub(super) fn peer(&self) -> Option<&'e Session> {
        self.engine.member().peers.session(self.other)
    }

    pub(super) const fn dead(&self) -> Duration {
        self.engine.config().timing.dead
    }

    pub(super) const fn pulse_interval(&self) -> Duration {
        self.dead().scaled(1, 3)
    }
}
