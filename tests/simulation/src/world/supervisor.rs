//! The supervisor of a simulated server. Its [`Cleanup`] and its [`Stops`] are the real ones.

use lifesign_core::group::MAX_GROUPS;
use lifesign_core::node::LinkId;
use lifesign_host::process::supervisor::cleanup::{Cleanup, Left, Step};
use lifesign_host::process::teardown::stops::Stops;
use lifesign_host::process::watchdog::feeder::decisions::Verdict;
use lifesign_host::state::started::{Found, Started};
use lifesign_node::input::Input;

use super::executor::{Client, Executor, Reply};
use super::file::member_name;
use super::host::Hosts;
use super::network::Audience;
use super::{Server, World};
use crate::fault::Helper;
use crate::seen::{End, Seen};

#[derive(Clone, Debug)]
pub(super) struct Supervisor {
    /// What the daemon has told of its groups.
    pub(super) groups: Vec<Started>,
    /// The leave message for each link of the network.
    farewells: Vec<Vec<u8>>,
    /// Whether the daemon has ended in good order.
    pub(super) is_dismissed: bool,
    work: Option<Work>,
}

#[derive(Clone, Debug)]
struct Work {
    cleanup: Cleanup,
    stops: Stops,
}

impl Supervisor {
    pub(super) fn new() -> Self {
        let groups = vec![Started::default(); MAX_GROUPS];
        Self { groups, farewells: Vec::new(), is_dismissed: false, work: None }
    }
}

impl World {
    pub(super) fn leave_farewells(&mut self, place: usize, engine: &Server) {
        let Some(supervisor) = &mut self.hosts.at(place).supervisor else { return };
        let farewell = |link| {
            let len = engine.farewell(link, &mut self.buffer);
            self.buffer[..len].to_vec()
        };
        let links = if engine.has_network() { self.setup.links } else { 0 };
        supervisor.farewells = LinkId::all().take(links.into()).map(farewell).collect();
    }

    pub(super) fn run_supervisor(&mut self, place: usize) {
        let host = self.hosts.at(place);
        let waits = host.is_stalled(Helper::Supervisor, self.now) || host.has_daemon();
        let Some(mut supervisor) = host.supervisor.take_if(|_| !waits) else { return };
        if supervisor.is_dismissed {
            return self.tell_feeder(place, Verdict::Disarm);
        }
        let (mut cleanup, mut step) = match supervisor.work.take() {
            Some(mut work) => {
                if !self.go_on_stopping(place, Client::Supervisor, &mut work.stops) {
                    supervisor.work = Some(work);
                    self.hosts.at(place).supervisor = Some(supervisor);
                    return;
                }
                let is_gone = self.hosts.at(place).executor.is_none();
                let step = work.cleanup.handle_stopped(&work.stops, is_gone);
                (work.cleanup, step)
            }
            None => {
                self.release_all(place);
                let mut cleanup = Cleanup::new(std::mem::take(&mut supervisor.groups));
                let step = cleanup.begin();
                (cleanup, step)
            }
        };
        loop {
            let host = self.hosts.at(place);
            step = match step {
                Step::Read => {
                    cleanup.handle_record(Found { groups: host.record.clone(), ..Found::default() })
                }
                Step::Stop(groups) => {
                    host.executor.get_or_insert_with(Executor::default);
                    host.stalled[Helper::Executor as usize] = 0;
                    let stops = Stops::new(groups, &member_name(host.name % 32));
                    supervisor.work = Some(Work { cleanup, stops });
                    host.supervisor = Some(supervisor);
                    return host.wake_machine(self.now);
                }
                Step::End(left) => return self.end_cleanup(place, &supervisor, &left),
            };
        }
    }

    fn end_cleanup(&mut self, place: usize, supervisor: &Supervisor, left: &Left) {
        let number = self.hosts.at(place).number;
        self.note(format!("the supervisor of {number} is done: {left:?}"));
        if left.is_nothing() && Hosts::is_own(number) {
            self.see(Seen::Ended { host: number, how: End::Left });
            for (link, farewell) in (0..).zip(&supervisor.farewells) {
                self.buffer[..farewell.len()].copy_from_slice(farewell);
                self.send(number, Audience::Everybody, link, farewell.len());
            }
        }
        self.tell_feeder(place, left.verdict());
    }

    pub(super) fn end_supervisor(&mut self, place: usize) {
        let host = self.hosts.at(place);
        host.stalled[Helper::Supervisor as usize] = 0;
        if host.supervisor.take().is_some() {
            self.reply(place, Client::Daemon, Reply::Input(Input::SupervisorGone));
        }
    }
}
