//! The operator's lasting word: said to a server, saved by each, remembered after a start.

use std::sync::Arc;

use lifesign_core::admin::{AdminCommand, AdminState};
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_host::config::Config;

use super::clock::Clock;
use super::host::Hosts;
use super::{Micros, Server, World};
use crate::seen::Seen;

/// What the operator has said last, as a disk has it.
#[derive(Clone, Debug)]
pub(super) struct Word {
    pub(super) state: AdminState,
    /// In which life of the machine it was saved: moments of its clock mean nothing in another.
    pub(super) life: u32,
    /// The file has the names that these give the groups.
    pub(super) settings: Arc<Config>,
}

impl Word {
    /// Returns what a daemon makes of it that starts with `settings` in this `life`.
    pub(super) fn read(&self, settings: &Config, life: u32) -> AdminState {
        let by_name = |groups: GroupSet| {
            let saved = self.settings.groups().filter(|(id, _)| groups.contains(*id));
            saved.filter_map(|(_, group)| settings.group(&group.name)).collect()
        };
        let mut state = AdminState { disabled: by_name(self.state.disabled), ..self.state };
        state.maintenance.take_if(|_| life != self.life);
        state.maintenance.iter_mut().for_each(|lasting| lasting.groups = by_name(lasting.groups));
        state
    }
}

impl World {
    /// Says something to the whole cluster, on the server `number`. It may refuse to pass it on.
    pub fn say(&mut self, number: u8, saying: &AdminCommand) {
        let mut said = None;
        self.command(number, |node, now| said = Some(node.order_cluster(saying, now)));
        self.note(format!("{number} is told {saying:?}: {said:?}"));
    }

    /// Tells what the operator has said last, if that is news on this server.
    pub(super) fn tell_admin_state(&mut self, place: usize, engine: &Server) {
        let host = self.hosts.at(place);
        let Some(state) = engine.admin_state().filter(|it| host.told_stamp != Some(it.stamp))
        else {
            return;
        };
        host.told_stamp = Some(state.stamp);
        let (number, clock) = (host.number, host.clock);
        self.note(format!("{number} hears of {:?}", state.stamp));
        self.tell_word(number, state, clock);
    }

    fn tell_word(&mut self, number: u8, decree: &AdminState, clock: Clock) {
        // What is over has no end any more that could be told in true time.
        let now = clock.read(self.now);
        let lasting = decree.maintenance.filter(|it| !now.has_reached(it.until));
        if Hosts::is_own(number) {
            self.see(Seen::Decreed {
                host: number,
                stamp: (decree.stamp.number, decree.stamp.by.number()),
                disabled: decree.disabled,
                maintenance: lasting.map(|it| (it.groups, clock.when(it.until))),
            });
        }
    }

    /// Takes back what the operator has said: wherever a word still forbids anything, it is ended
    /// there, until nothing is forbidden anywhere. Who has just started cannot speak yet, and who
    /// is paused may know a word of which nobody else has heard. A word on a disk returns with the
    /// next start.
    pub(super) fn take_words_back(&mut self) {
        let heartbeat: Micros = self.setup.heartbeat_ms * 1000;
        for _ in 0..MOST_HEARTBEATS {
            let forbidding: Vec<u8> =
                self.numbers().into_iter().filter(|it| self.forbids(*it)).collect();
            let Some(first) = forbidding.first() else { return };
            let disabled = self.engine(*first).and_then(Server::decree).map(|it| it.disabled);
            for group in disabled.into_iter().flat_map(|disabled| disabled.iter()) {
                self.say(*first, &AdminCommand::Enable(group));
            }
            self.say(*first, &AdminCommand::Resume(None));
            self.run_for(2 * heartbeat);
        }
    }

    fn forbids(&self, number: u8) -> bool {
        let forbids = |engine: &Server| {
            let groups = || GroupId::all().take(engine.config().groups.len());
            groups().any(|it| engine.is_disabled(it) || engine.maintenance_end(it).is_some())
        };
        let saved = self.hosts.get(number).and_then(|host| host.disk.decree.as_ref());
        let is_listed = self.latest_file().file.servers.contains(&number);
        self.engine(number).is_some_and(forbids)
            || (is_listed && saved.is_some_and(|word| !word.state.disabled.is_empty()))
    }
}

/// For how many rounds of two heartbeats words are taken back at most.
const MOST_HEARTBEATS: u32 = 400;
