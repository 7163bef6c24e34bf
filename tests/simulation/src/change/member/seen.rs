//! What is seen of a host from outside.

use lifesign_core::change::Version;
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::{Member, Process};
use crate::change::GROUPS;
use crate::change::files::{FILES, file_of};

impl Member {
    /// Returns whether its kernel answers for an address.
    pub(in crate::change) fn answers(&self, address: usize) -> bool {
        let is_up = |(until, addresses): &(Instant, u8)| {
            *until > self.now() && addresses >> address & 1 == 1
        };
        self.leases.iter().any(is_up)
    }

    pub(in crate::change) fn version(&self) -> Option<(Version, bool)> {
        match self.process.as_ref()? {
            Process::Server(server) => Some(server.node.engine().settings_in_force()),
            Process::Witness(witness) => Some((witness.member().change.version(), true)),
        }
    }

    pub(in crate::change) fn is_changing(&self) -> bool {
        match &self.process {
            Some(Process::Server(server)) => server.node.engine().member().change.next().is_some(),
            Some(Process::Witness(witness)) => witness.member().change.next().is_some(),
            None => false,
        }
    }

    /// Returns whether it is no member by the latest settings, or has them in force.
    pub(in crate::change) fn is_settled(&self, latest: Version) -> bool {
        let Some((version, is_known)) = self.version() else { return false };
        let is_member = file_of(latest.digest).is_none_or(|file| FILES[file].has(self.host));
        !is_member || (version.epoch == latest.epoch && is_known && !self.is_changing())
    }

    /// Returns how it is, for people.
    pub(in crate::change) fn told(&self) -> String {
        let groups = match &self.process {
            Some(Process::Server(server)) => {
                let engine = server.node.engine();
                let roles = GroupId::all().take(GROUPS).map(|group| {
                    let role = engine.group(group).map(|state| state.role());
                    format!("{role:?} {:?}", engine.obstacle(group))
                });
                let roles = roles.collect::<Vec<_>>().join("; ");
                let (digest, member) = (engine.config().digest, engine.member());
                let alive: Vec<u8> = member.peers.alive().iter().map(NodeId::number).collect();
                format!("runs with {digest}, hears {alive:?}, {roles}")
            }
            _ => String::new(),
        };
        let change = match &self.process {
            Some(Process::Server(server)) => format!("{:?}", server.node.engine().member().change),
            Some(Process::Witness(witness)) => format!("{:?}", witness.member().change),
            None => "off".to_owned(),
        };
        format!("{}: read {:?}, {change}, {groups}", self.host, self.disk.read)
    }
}
