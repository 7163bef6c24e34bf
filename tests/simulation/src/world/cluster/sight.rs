//! What is seen of a [`Cluster`] and of its hosts.

use lifesign_core::change::{Change, Digest, Record};
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_host::state::active_config::Memory;
use lifesign_node::advice::Remedy;
use lifesign_node::verdict::Verdict;

use super::files::{FILES, Settings};
use super::{Cluster, GROUPS, HOSTS, SERVERS, machine};
use crate::world::Daemon;
use crate::world::epochs::Configuration;
use crate::world::file::{Text, member_name, server_named};
use crate::world::programs::ProgramId;
use crate::world::server::Process;

/// Returns which of the files a text is.
fn place_of(text: &Text) -> usize {
    FILES.iter().position(|shape| shape.name == text.file.title).expect("one of the files")
}

impl From<&Configuration> for Settings {
    fn from(Configuration { text, gone, .. }: &Configuration) -> Self {
        let name = |host: usize| member_name(machine(host.min(SERVERS)));
        let file = place_of(text);
        let hosts = Self::of(file).members().filter(|host| gone.contains(&name(*host)));
        Self { file, gone: hosts.fold(0, |all, host| all | 1 << host) }
    }
}

impl Cluster {
    /// Returns who answers for an address: the kernel does until the lease ends, whatever the
    /// process does.
    #[must_use]
    pub fn answering(&self, address: usize) -> Vec<usize> {
        let answers = |host: &usize| self.host(*host).answers(machine(address), self.world.now);
        (0..SERVERS).filter(answers).collect()
    }

    /// Returns who runs a service. A replica does while it is promoted.
    #[must_use]
    pub fn running(&self, service: usize) -> Vec<usize> {
        (0..SERVERS)
            .filter(|host| self.host(*host).works(ProgramId::main(machine(service))))
            .collect()
    }

    /// Returns whether the database of a server takes writes.
    #[must_use]
    pub fn is_promoted(&self, server: usize) -> bool {
        self.host(server).is_primary()
    }

    /// Returns how many writes it has.
    #[must_use]
    pub fn rows(&self, server: usize) -> usize {
        self.host(server).database.rows()
    }

    /// Returns how long ago it has ended a checkpoint.
    #[must_use]
    pub fn checkpoint_age(&self, server: usize) -> Option<u64> {
        self.host(server).database.checkpointed.map(|at| (self.world.now - at) / super::TICK)
    }

    /// Returns the configurations from the first one on, each with its epoch.
    pub(super) fn history(&self) -> impl Iterator<Item = (u32, Settings)> {
        self.world.epochs.all.iter().map(|(epoch, known)| (*epoch, known.into()))
    }

    /// Returns the latest one.
    pub(super) fn in_force(&self) -> Settings {
        (&self.world.epochs.all[&self.latest.epoch]).into()
    }

    /// Returns that of the change which is under way.
    pub(super) fn coming_settings(&self) -> Option<Settings> {
        let digest = self.in_force().members().find_map(|host| self.coming(host))?;
        self.world.hosts.iter().find_map(|host| host.offered.get(&digest)).map(Settings::from)
    }

    /// Returns whether all that a host remembers is a meeting with others outside the cluster.
    pub(super) fn is_foreign(&self, host: usize) -> bool {
        let version = self.record(host).map(|record| record.version);
        version.is_some_and(|it| it.epoch == 0 && it.digest != self.world.epochs.all[&0].digest)
    }

    /// Returns whether a server that starts with this file would be in a quorum of members that
    /// have never met the cluster, or whose disk is `lost`. They can begin another one: an
    /// exception of the guarantee.
    pub(super) fn would_found_a_cluster(
        &self,
        server: usize,
        file: usize,
        lost: Option<usize>,
    ) -> bool {
        let is_blank = |host: usize| Some(host) == lost || self.record(host).is_none();
        // Files that differ only in the address of the witness, for example, have one digest.
        let digest = |file: usize| self.style.written(file).installed.digest();
        let agrees = |host: usize| self.files(host).any(|own| digest(own) == digest(file));
        let runs = |host: usize| host == server || host >= SERVERS || agrees(host);
        let would_join = |host: usize| is_blank(host) && runs(host) || self.is_foreign(host);
        // Half of them are enough to teach those that have other files.
        let would_teach = || !Settings::of(file).is_quorum(|host| !would_join(host));
        is_blank(server)
            && Settings::of(file)
                .is_quorum(|host| would_join(host) || is_blank(host) && would_teach())
    }

    /// Returns whether all addresses and services of the latest file are up, and no others.
    #[must_use]
    pub fn is_served(&self) -> bool {
        let file = self.in_force().text();
        let count =
            |groups: [u8; GROUPS], at| groups.iter().filter(|bits| *bits >> at & 1 == 1).count();
        (0..GROUPS).all(|at| {
            self.answering(at).len() == count(file.addresses, at)
                && self.running(at).len() == count(file.services, at)
        })
    }

    /// Returns whether besides all members have that configuration active and on their disks.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.is_served() && self.in_force().members().all(|host| self.is_settled(host))
    }

    /// Returns whether a host has it active and on its disk.
    #[must_use]
    pub fn is_settled(&self, host: usize) -> bool {
        let has_text = self.host(host).files.iter().all(|files| match &files.memory {
            Memory::Agreed(agreed) => {
                agreed.texts.iter().any(|text| text.digest == self.latest.digest)
            }
            Memory::Empty | Memory::Unagreed => false,
        });
        self.host(host).change().map(Change::version) == Some(self.latest)
            && self.record(host).is_some_and(|record| record.version == self.latest)
            && self.coming(host).is_none()
            && has_text
            && self.node(host).is_none_or(|node| node.engine().settings_in_force().1)
    }

    fn process(&self, host: usize) -> Option<&Process> {
        self.host(host).process().filter(|process| !process.has_ended)
    }

    /// Returns the node of a server that runs.
    #[must_use]
    pub fn node(&self, host: usize) -> Option<&Daemon> {
        self.process(host).map(|process| &process.node)
    }

    /// Returns whether the status of a server says that its file is active but for a part that
    /// needs a restart.
    pub(super) fn waits_for_restart(&self, server: usize) -> bool {
        let reload = self.process(server).and_then(|process| process.reload.as_ref());
        reload.is_some_and(|reload| reload.is_waiting && reload.agreement.read.is_none())
    }

    pub(super) fn is_running(&self, host: usize) -> bool {
        self.host(host).has_daemon()
    }

    /// Returns whether its status is GOOD.
    #[must_use]
    pub fn says_good(&self, host: usize) -> bool {
        self.node(host).is_some_and(|node| node.verdict() == Verdict::Good)
    }

    /// Returns how many groups a running server has.
    #[must_use]
    pub fn groups(&self, server: usize) -> usize {
        self.process(server).map_or(0, |process| process.settings.groups().count())
    }

    /// Returns the file on the disk of a server.
    ///
    /// # Panics
    /// If it is no server.
    #[must_use]
    pub fn file(&self, server: usize) -> usize {
        place_of(&self.host(server).files.as_ref().expect("a server").own)
    }

    /// Returns the file that a server runs with, and the one that it would start with.
    pub(super) fn files(&self, server: usize) -> impl Iterator<Item = usize> {
        let files = self.host(server).files.as_ref().filter(|_| self.node(server).is_some());
        files.map(|files| place_of(&files.active)).into_iter().chain([self.file(server)])
    }

    /// Returns the file that `lifesign settings` prints.
    pub(super) fn active_file(&self, server: usize) -> Option<usize> {
        self.node(server).filter(|node| node.engine().settings_in_force().1)?;
        self.files(server).next()
    }

    pub(super) fn record(&self, host: usize) -> Option<Record> {
        self.host(host).record()
    }

    /// Returns whether a host has lost its disk, and has agreed on nothing since.
    pub(super) fn is_amnesic(&self, host: usize) -> bool {
        self.host(host).disk.is_lost && self.record(host).is_none()
    }

    /// Returns the digest of the change that is under way on a host.
    pub(super) fn coming(&self, host: usize) -> Option<Digest> {
        Some(self.host(host).change()?.latest()?.digest)
    }

    /// Returns what the status of a server advises, with the hosts that it names.
    #[must_use]
    pub fn advice(&self, server: usize) -> Vec<(Remedy, Vec<usize>)> {
        let Some(Process { node, settings, reload: Some(reload), .. }) = self.process(server)
        else {
            return Vec::new();
        };
        let host = |member: NodeId| match settings
            .links()
            .find_map(|(_, link)| link.udp()?.address(member))
        {
            _ if !member.is_witness() => server_named(&settings.name_of(member)).map(usize::from),
            Some(address) => (SERVERS..HOSTS)
                .find(|host| address.to_string().ends_with(&format!(".{}", machine(*host) + 1))),
            None => settings.quorum_disk().is_none().then_some(super::DONGLE),
        };
        let all = reload.agreement.advice(node).into_iter();
        all.map(|advice| (advice.remedy, advice.members.iter().filter_map(host).collect()))
            .collect()
    }

    /// Returns how the hosts are and what has happened last, for people.
    #[must_use]
    pub fn told(&self) -> String {
        let hosts: Vec<String> = (0..HOSTS).map(|host| self.told_of(host)).collect();
        let (now, style, in_force, latest) =
            (self.now, self.style.guard, self.in_force(), self.latest);
        let (hosts, trace) = (hosts.join("\n"), self.world.told());
        format!("at tick {now} with {style:?}, {in_force:?} and {latest:?}:\n{hosts}{trace}")
    }

    fn told_of(&self, host: usize) -> String {
        let change = self.host(host).change();
        let change = change.map(|it| (it.version(), it.latest(), it.has_accepted(), it.is_new()));
        let Some(Process { node, settings, .. }) = self.process(host) else {
            return format!("{host}: {change:?}");
        };
        let engine = node.engine();
        let role =
            |id| (engine.group(id).map(|state| state.role()), engine.obstacle(id), node.bar(id));
        let roles: Vec<_> = GroupId::all().take(GROUPS).map(role).collect();
        let alive: Vec<u8> = engine.member().peers.alive().iter().map(NodeId::number).collect();
        let members: Vec<_> = settings.members().map(|(id, name)| (id.number(), name)).collect();
        format!(
            "{host}: file {}, {change:?}, is {:?} of {members:?}, hears {alive:?}, {roles:?} {:?} {:?}",
            self.file(host),
            engine.config().me,
            node.verdict(),
            node.alerts(),
        )
    }
}
