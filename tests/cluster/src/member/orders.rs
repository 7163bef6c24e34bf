//! What a person does on a server.

use lifesign_core::engine::{Engine, RecoveryRefusal};
use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_net::config_transfer::id_of;
use lifesign_node::input::Input;
use lifesign_node::{Node, apply};

use super::server::Server;
use super::{Member, Process, Tight};
use crate::HOSTS;
use crate::texts::NAMES;
use lifesign_tests::world::keyring;

impl Member {
    pub(super) fn server(&mut self) -> Option<&mut Server> {
        let Some(Process::Server(server)) = &mut self.process else { return None };
        Some(server)
    }

    /// Copies a file here, and has the process read it.
    pub fn reload(&mut self, file: usize) {
        self.disk.file = file;
        self.server().into_iter().for_each(|server| server.later(0, Input::Reload));
    }

    /// Gives the server a file for all servers, and returns whether it has begun with it.
    pub fn apply(&mut self, file: usize) -> bool {
        let (now, file) = (self.now(), self.parsed(file));
        self.server().is_some_and(|server| {
            let has_begun = server.node.begin_apply(false, now).is_ok();
            if has_begun {
                let read = server.judge(file).map(|()| id_of(&file.source));
                server.later(0, Input::Apply(apply::Input::Read(read)));
            }
            has_begun
        })
    }

    /// Gives the node an order about the first group, if it runs.
    pub fn order<T>(
        &mut self,
        order: impl FnOnce(&mut Node<Tight>, GroupId, Instant) -> T,
    ) -> Option<T> {
        let now = self.now();
        Some(order(&mut self.server()?.node, GroupId::new(0)?, now))
    }

    /// Runs `lifesign fence confirm`, and returns whether a group has waited for that.
    pub(crate) fn confirm_fenced(&mut self, host: usize, time_of_day: u64) -> bool {
        let now = self.now();
        let Some(server) = self.server() else { return false };
        let named = server.config.node(NAMES[host]);
        let node = &mut server.node;
        let awaited = named.filter(|it| node.fencing().awaited(*it, node.engine()).is_some());
        awaited.map(|it| node.confirm_fenced_at(it, time_of_day, now)).is_some()
    }

    /// Has the process leave in good order, and start again.
    pub fn leave(&mut self) {
        self.server().into_iter().for_each(|server| server.later(0, Input::Leave));
    }

    /// Has the process leave in good order, and not start again before a moment.
    pub fn leave_until(&mut self, until: u64) {
        self.server().into_iter().for_each(|server| server.returns = until);
        self.leave();
    }

    /// Calls an `apply` off, and returns whether it was in time.
    pub fn call_off(&mut self) -> bool {
        let now = self.now();
        self.server().is_some_and(|server| server.node.call_off_apply(now))
    }

    /// Declares hosts gone, one bit each.
    ///
    /// # Errors
    /// Why the node refuses that, if it is what does.
    pub fn recover(&mut self, gone: u8) -> Result<(), Option<RecoveryRefusal>> {
        let (now, file) = (self.now(), self.server().ok_or(None)?.file);
        let file = self.parsed(file);
        let server = self.server().ok_or(None)?;
        let is_gone = |name: &str| (0..HOSTS).any(|it| gone >> it & 1 == 1 && NAMES[it] == name);
        let members = || server.config.members().filter(|(_, name)| is_gone(name));
        let names: Vec<String> = members().map(|(_, name)| name.to_owned()).collect();
        if let Some(refusal) = server.node.recovery_refusal(members().map(|(id, _)| id).collect()) {
            return Err(Some(refusal));
        }
        let engine = server.node.engine();
        let known = server.agreement.recovered(&names, engine.settings_in_force().1, file);
        let known = known.map_err(|_| None)?;
        let (agreement, running) = server.agreeing(now);
        if agreement.offer(known.clone(), None, running) != Ok(true) {
            return Err(None);
        }
        server.node.recover(now);
        self.reveal(&known);
        Ok(())
    }

    /// Writes the state of a server as a recording does, and goes on with what is read of it.
    ///
    /// # Panics
    /// If anything is lost.
    pub(crate) fn remember(&mut self) {
        let Some(server) = self.server() else { return };
        let engine = server.node.engine_mut().0.get_mut();
        let parts = (&*engine, engine.supplement(), engine.agreement(), engine.floor_snapshot());
        let bytes = postcard::to_extend(&parts, Vec::new()).expect("a state can be written");
        let (read, supplement, agreement, floors): (Engine, _, _, _) =
            postcard::from_bytes(&bytes).expect("a state can be read");
        let read = read.with_keyring(keyring()).and_then(|read| read.with_supplement(supplement));
        let read = read.expect("the parts of a state fit together").with_lapses(true);
        let read = read.with_steadiness(engine.member().steadiness()).with_agreement(agreement);
        let read = read.with_impaired(engine.is_impaired()).with_floors(floors);
        let read = read.with_storage_fences(engine.has_storage_fences());
        assert!(read == *engine, "{read:#?} instead of {engine:#?}");
        *engine = read;
    }
}
