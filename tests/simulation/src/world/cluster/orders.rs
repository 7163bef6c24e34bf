//! What a person does on a server of a [`Cluster`].

use lifesign_core::engine::{Engine, RecoveryRefusal};
use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_node::input::Input;

use super::{Cluster, HOSTS, SERVERS, TICK_MS, machine};
use crate::fault::Fault;
use crate::seen::Seen;
use crate::world::file::member_name;
use crate::world::hands::TIME_OF_DAY;
use crate::world::{Daemon, Replication, keyring};

impl Cluster {
    /// Copies a file to a server.
    pub fn write_file(&mut self, server: usize, file: usize) {
        let text = self.text(file);
        self.world.install(machine(server), &text, false);
    }

    /// Copies a file to a server, and has its daemon read it.
    pub fn reload(&mut self, server: usize, file: usize) {
        let text = self.text(file);
        self.world.install(machine(server), &text, true);
    }

    /// Gives a server a file for all servers, and returns whether it has begun with it.
    pub fn apply(&mut self, server: usize, file: usize) -> bool {
        let text = self.text(file);
        self.node(server).is_some() && self.world.begin_apply(machine(server), &text)
    }

    /// Calls an `apply` off, and returns whether it was in time.
    pub fn call_off(&mut self, server: usize) -> bool {
        self.order(server, |node, _, now| node.call_off_apply(now)).unwrap_or(false)
    }

    /// Gives a node an order about the first group, if it runs.
    pub fn order<T>(
        &mut self,
        server: usize,
        order: impl FnOnce(&mut Daemon, GroupId, Instant) -> T,
    ) -> Option<T> {
        let (group, mut answer) = (self.node(server).and(GroupId::new(0))?, None);
        self.world.command(machine(server), |node, now| answer = Some(order(node, group, now)));
        answer
    }

    /// Runs `lifesign fence confirm` for `host`, and returns whether a group has waited for that.
    pub fn confirm_fenced(&mut self, server: usize, host: usize) -> bool {
        let seconds = TIME_OF_DAY + self.now * TICK_MS / 1000;
        let settings = self.host(server).process().map(|process| &process.settings);
        let named = settings.and_then(|settings| settings.node(&member_name(machine(host))));
        let confirmed = self.order(server, |node, _, now| {
            let awaited = named.filter(|id| node.fencing().awaited(*id, node.engine()).is_some());
            awaited.map(|id| node.confirm_fenced_at(id, seconds, now))
        });
        confirmed.flatten().is_some()
    }

    /// Declares hosts gone, one bit each. Their tokens are gone with them.
    ///
    /// # Errors
    /// Why the node refuses that, if it is what does.
    pub fn recover(&mut self, server: usize, gone: u8) -> Result<(), Option<RecoveryRefusal>> {
        let hosts = (0..HOSTS).filter(|host| gone >> host & 1 == 1);
        let names: Vec<String> = hosts.map(|host| member_name(self.host(host).name)).collect();
        self.node(server).ok_or(None)?;
        self.world.recover(machine(server), &names)?;
        self.world.see(Seen::Fault(Fault::LoseState { host: machine(server) }));
        Ok(())
    }

    /// Has all servers reload their files with another second site, one bit for each server.
    pub fn set_remote(&mut self, remote: u8) {
        self.style.remote = remote;
        (0..SERVERS).for_each(|server| self.reload(server, self.file(server)));
    }

    /// Has the files that are written from now on say that the database is replicated so.
    pub const fn write_with(&mut self, mode: Replication) {
        self.style.data = Some(mode);
    }

    /// Gives the database on a server other names, at once if its node runs.
    pub fn rename_database(&mut self, server: usize, floor_name: u32) {
        self.quirks(server).floor_name = Some(floor_name);
        self.reconfigure(server);
    }

    /// Has a node take up what was changed of its quirks.
    pub fn reconfigure(&mut self, server: usize) {
        let Some(process) = self.host(server).process() else { return };
        let config = self.world.node_config(machine(server), &process.settings, process.me());
        self.world.tell_daemon(machine(server), Input::Config(config));
    }

    /// Writes the state of a server as a recording does, and goes on with what is read of it.
    ///
    /// # Panics
    /// If anything is lost.
    pub(super) fn remember(&mut self, server: usize) {
        self.world.order(machine(server), |engine, _| {
            let parts =
                (&*engine, engine.supplement(), engine.agreement(), engine.floor_snapshot());
            let bytes = postcard::to_extend(&parts, Vec::new()).expect("a state can be written");
            let (read, supplement, agreement, floors): (Engine, _, _, _) =
                postcard::from_bytes(&bytes).expect("a state can be read");
            let read =
                read.with_keyring(keyring()).and_then(|read| read.with_supplement(supplement));
            let read = read.expect("the parts of a state fit together").with_lapses(true);
            let read = read.with_steadiness(engine.member().steadiness()).with_agreement(agreement);
            let read = read.with_impaired(engine.is_impaired()).with_floors(floors);
            let read = read.with_storage_fences(engine.has_storage_fences());
            let read =
                read.with_unready(GroupId::all().filter(|id| engine.is_unready(*id)).collect());
            assert!(read == *engine, "{read:#?} instead of {engine:#?}");
            *engine = read;
        });
    }
}
