//! What is seen of a host from outside.

use lifesign_core::change::{Change, Digest, Version};
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_node::Node;
use lifesign_node::advice::Remedy;
use lifesign_node::verdict::Verdict;

use super::server::Server;
use super::{Member, Process, Tight};
use crate::GROUPS;
use crate::files::witness_id;
use crate::texts::{host_of, settings_of, witness_of};

impl Member {
    /// Returns the node of a server that runs.
    #[must_use]
    pub fn node(&self) -> Option<&Node<Tight>> {
        self.running_server().map(|server| &server.node)
    }

    fn running_server(&self) -> Option<&Server> {
        let Some(Process::Server(server)) = &self.process else { return None };
        Some(server)
    }

    /// Returns the names of the groups that a running server has.
    #[must_use]
    pub fn groups(&self) -> Vec<&str> {
        let groups = self.running_server().into_iter().flat_map(|it| it.config.groups());
        groups.map(|(_, group)| group.name.as_str()).collect()
    }

    /// Returns the file that a server runs with, and the one that it would start with.
    pub(crate) fn files(&self) -> impl Iterator<Item = usize> {
        let active = |it: &Server| settings_of(&it.agreement.in_force, self.guard).file;
        self.running_server().map(active).into_iter().chain([self.disk.file])
    }

    /// Returns whether its status is GOOD.
    #[must_use]
    pub fn says_good(&self) -> bool {
        self.node().is_some_and(|node| node.verdict() == Verdict::Good)
    }

    /// Returns what the status of a server advises, with the hosts that it names.
    #[must_use]
    pub fn advice(&self) -> Vec<(Remedy, Vec<usize>)> {
        let Some(Server { agreement, node, config, .. }) = self.running_server() else {
            return Vec::new();
        };
        let host =
            |it: NodeId| if it.is_witness() { witness_of(config) } else { host_of(config, it) };
        let all = agreement.advice(node).into_iter();
        all.map(|it| (it.remedy, it.members.iter().filter_map(host).collect())).collect()
    }

    /// Returns the file that `lifesign settings` prints.
    pub(crate) fn active_file(&self) -> Option<usize> {
        let server = self.running_server().filter(|it| it.node.engine().settings_in_force().1)?;
        Some(settings_of(&server.agreement.in_force, self.guard).file)
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn has_address(&self, server: &Server) -> bool {
        self.address.is_none() || self.address == server.link.as_ref().map(|link| link.0)
    }

    /// Returns whether its link is open, and exchanges frames with the `other` host.
    pub(crate) fn knows_address_of(&self, other: &Self) -> bool {
        self.running_server().is_none_or(|server| {
            let is_peer = |address| server.link.iter().any(|link| link.1.contains(&address));
            self.has_address(server) && other.address.is_none_or(is_peer)
        })
    }

    /// Returns whether its kernel answers for an address.
    pub(crate) fn answers(&self, address: usize) -> bool {
        let is_up = |(until, addresses): &(Instant, u8)| {
            *until > self.now() && addresses >> address & 1 == 1
        };
        self.leases.iter().any(is_up)
    }

    pub(crate) fn runs(&self, service: usize) -> bool {
        self.running.iter().any(|services| services >> service & 1 == 1)
            || service == 0 && self.database.is_promoted
    }

    /// Returns whether a quorum disk supports its claim of a group.
    #[must_use]
    pub fn has_vote_of_disk(&self, group: GroupId) -> bool {
        let Some(server) = self.running_server() else { return false };
        let engine = server.node.engine();
        let state = engine.group(group).filter(|it| it.role().token().is_some());
        let since = state.and_then(|it| it.support().of(witness_id()));
        let authority = engine.config().groups.get(group.index()).map(|it| it.authority);
        // What was sent before a change may count for less.
        let since = since.filter(|since| *since > server.agreed);
        let is_fresh = since.zip(authority).is_some_and(|(it, span)| self.now() < it + span);
        server.config.quorum_disk().is_some() && is_fresh
    }

    fn change(&self) -> Option<&Change> {
        Some(match self.process.as_ref()? {
            Process::Server(server) => &server.node.engine().member().change,
            Process::Witness(process) => &process.witness.member().change,
            Process::Dongle(dongle) => &dongle.firmware.witness()?.member().change,
        })
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.change().map(Change::version)
    }

    /// Returns the digest of the change that is under way.
    pub(crate) fn coming(&self) -> Option<Digest> {
        Some(self.change()?.latest()?.digest)
    }

    pub(crate) fn is_changing(&self) -> bool {
        self.coming().is_some()
    }

    /// Returns whether a server runs with a number that its configuration gives to another one.
    pub(crate) fn has_foreign_number(&self) -> bool {
        self.running_server().is_some_and(|server| {
            let owner = host_of(&server.config, server.node.engine().config().me);
            owner.is_some_and(|owner| owner != self.host)
        })
    }

    /// Returns whether it has the `latest` settings in force, and on its disk.
    #[must_use]
    pub fn is_settled(&self, latest: Version) -> bool {
        let has_text = self.disk.texts.iter().any(|text| text.digest == latest.digest);
        self.version() == Some(latest)
            && self.disk.record.is_some_and(|record| record.version == latest)
            && !self.is_changing()
            && self.node().is_none_or(|node| has_text && node.engine().settings_in_force().1)
    }

    /// Returns how it is, for people.
    pub(crate) fn told(&self) -> String {
        let groups = self.node().map(|node| {
            let engine = node.engine();
            let role = |id| (engine.group(id).map(|state| state.role()), engine.obstacle(id));
            let roles: Vec<_> = GroupId::all().take(GROUPS).map(role).collect();
            let alive: Vec<u8> = engine.member().peers.alive().iter().map(NodeId::number).collect();
            let bars: Vec<_> = GroupId::all().filter_map(|id| node.bar(id)).collect();
            let (digest, alerts) = (engine.config().digest, node.alerts());
            format!("runs with {digest}, hears {alive:?}, {roles:?} {bars:?} {alerts:?}")
        });
        let change =
            self.change().map(|it| (it.version(), it.latest(), it.has_accepted(), it.is_new()));
        let numbers = self.running_server().map(|server| {
            let (me, members) = (server.node.engine().config().me, server.config.members());
            format!(
                "is {me:?} of {:?}, ",
                members.map(|it| (it.0.number(), it.1)).collect::<Vec<_>>()
            )
        });
        let (numbers, groups) = (numbers.unwrap_or_default(), groups.unwrap_or_default());
        format!("{}: file {}, {change:?} {numbers}{groups}", self.host, self.disk.file)
    }
}
