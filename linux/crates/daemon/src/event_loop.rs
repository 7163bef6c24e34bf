//! The loop of the decision thread: it waits, reads, and carries out the effects of the node.
//!
//! It knows every part, and hands on what comes out of one part to the others.

use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::node::LinkId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::process::SET_BACK;
use lifesign_net::config_transfer::is_text;
use lifesign_net::connections::note;
use lifesign_net::link::{self, Audience};
use lifesign_node::Wake;
use lifesign_node::effect::{Effect, Exit, Lease, LeaseStep};
use lifesign_node::input::{Input, Leased};
use lifesign_node::rehearsal::condition::Kind;
use lifesign_os::clock;
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};

use super::Daemon;
use super::alert::Alert;
use super::companions::connections::Connections;
use super::notes::Said;
use super::reachability::Reachability;
use super::wake_ups::{Ready, Source};
use super::{keepalived, wording};

/// How often counters are looked at for alerts.
const LOOK: Duration = Duration::from_millis(1000);

/// Why a daemon ends that cannot go on: a frame would say that it has given up an address.
const NOT_LOST: &str =
    "a virtual IP that the new configuration removes from this node cannot be taken down";

impl Daemon {
    /// Runs until the node has left gracefully, and returns why it is to start anew, if it is.
    ///
    /// # Errors
    /// This machine was set back to an earlier state, or cannot give up an address, and the
    /// supervisor cleans up.
    pub(super) fn run(&mut self) -> Result<Option<&'static str>, &'static str> {
        let (mut buffer, mut received) = ([0; MAX_FRAME_LEN], [0; MAX_FRAME_LEN + 1]);
        self.wake(Ready::ANYTHING);
        loop {
            let now = clock::now();
            // What each heartbeat needs stands apart, so that it touches few pages of memory.
            match self.node.core.poll(now, &mut buffer) {
                Effect::ReadLinks => self.read_links(&mut received),
                Effect::Lease(lease) => self.lease(lease, now),
                Effect::Send { link, len, is_for_witnesses } => {
                    let to = if is_for_witnesses { Audience::Everybody } else { Audience::Servers };
                    if let Some(open) = self.reachability.links.get_mut(link.index()) {
                        self.node.send((link, open), to, &buffer[..len], now);
                    }
                }
                Effect::Sleep(until) => self.sleep(until),
                Effect::Exit(exit) => return self.exit(exit),
                effect => self.carry_out(effect, now),
            }
        }
    }

    /// Carries out any other effect, at the moment `clock`.
    #[inline(never)]
    #[deny(clippy::wildcard_enum_match_arm, reason = "no effect may be dropped")]
    fn carry_out(&mut self, effect: Effect, clock: Instant) {
        let (node, links) = (&mut self.node, &mut self.reachability.links);
        match effect {
            Effect::ReadHost => self.read_host(),
            Effect::TendHost => self.tend_host(),
            Effect::ReadKernel => self.read_kernel(),
            Effect::Report => self.tell_all(),
            Effect::Note(note) => self.send_note(note),
            Effect::Reset(link, step, _) => {
                self.reachability.dongles.reset((link, step), links, node, clock);
            }
            Effect::Probe(group, window) => self.groups.probe(group, window, node, clock),
            Effect::Silence(group) => _ = self.groups.release(group, node),
            Effect::Release(group) => {
                let is_gone = self.groups.release(group, node);
                node.handle(Input::Released(group, is_gone));
                self.look_at_created_interface(group);
            }
            Effect::EndConnections(group) => Connections::end(group, node, &mut self.jobs),
            Effect::Supervise(group, what) => self.groups.supervise(group, what, node),
            Effect::Watchdog(limit, is_needed) => self.companions.watchdog.set(limit, is_needed),
            Effect::Run(id, job) => self.run_program(id, job),
            Effect::Cancel(id) => self.cancel_program(id),
            Effect::Test(order) => self.carry_out_test(order),
            Effect::Save(save) => self.disk.save(save, &self.agreement, node, &mut self.jobs),
            Effect::QuorumDisk(request, content) => node.ask_quorum_disk(request, &content),
            Effect::ReadKeys => {
                self.companions.manager.handle_reload();
                self.reload_keys();
            }
            Effect::ReadFile => self.read_file(),
            Effect::TakeUp { is_new } => self.take_up(is_new),
            Effect::Reloaded => self.companions.manager.handle_reloaded(),
            Effect::Agreed(version) => self.take_up_agreed(version),
            Effect::Narrow => {
                let is_gone = self.adopt();
                self.node.handle(Input::Narrowed(is_gone));
            }
            Effect::Fetch(file) => self.texts.fetch_offer(file, clock),
            Effect::Install(file) => self.install(file),
            Effect::Restore(file) => self.restore(file),
            Effect::Tell(news) => self.tell(news),
            // `run` carries these out itself.
            Effect::ReadLinks
            | Effect::Lease(_)
            | Effect::Send { .. }
            | Effect::Sleep(_)
            | Effect::Exit(_) => {}
        }
    }

    #[cold]
    #[inline(never)]
    fn exit(&mut self, exit: Exit) -> Result<Option<&'static str>, &'static str> {
        let why = match exit {
            Exit::Left(restart) => {
                self.leave();
                return Ok(restart.map(wording::restart));
            }
            Exit::SetBack => SET_BACK,
            Exit::AddressKept => NOT_LOST,
            Exit::Unkillable => {
                "a service cannot be stopped: the daemon exits so that this node is fenced"
            }
            Exit::ExecutorGone => "the executor is dead: the daemon exits to be started again",
            _ => "the daemon exits, and its supervisor stops the remaining services",
        };
        self.leave_to_supervisor(why);
        if exit == Exit::Stuck { Ok(None) } else { Err(why) }
    }

    /// Sleeps until a moment, or until there is something to read, and begins the next turn.
    fn sleep(&mut self, until: Instant) {
        let ready = self.wake_ups.wait(until).unwrap_or_else(|error| {
            let text = format!("cannot wait for events: {}", error.desc());
            self.node.alert_event(Alert::CannotWait, text);
            Ready::NOTHING
        });
        self.wake(ready);
    }

    fn wake(&mut self, ready: Ready) {
        (self.ready, self.node.now) = (ready, clock::now());
        let cause = if ready.is_from_links_or_timer() { Wake::Links } else { Wake::Host };
        self.node.core.wake(cause, self.node.now);
    }

    /// Reads frames, notes, and the answers of dongles.
    fn read_links(&mut self, buffer: &mut [u8]) {
        let now = self.node.now;
        for (link, id) in self.reachability.links.iter_mut().zip(LinkId::all()) {
            if !self.ready.has(Source::Link(id.number().into())) {
                continue;
            }
            let (node, connections) = (&mut self.node, &mut self.companions.connections);
            let (texts, dongles) = (&mut self.texts, &self.reachability.dongles);
            link.receive(buffer, now, &mut |frame, _| {
                if !note::is_note(frame) {
                    dongles.copy(id, frame);
                    return node.receive(id, frame);
                }
                if is_text(frame) {
                    return texts.handle_note(frame, node, &mut self.elsewhere);
                }
                node.handle(Input::Other);
                connections.handle_note(frame, node.engine(), now)
            });
        }
        self.node.now = now.max(self.node.engine().now());
        if self.node.witness_keys.users() != self.derived_key_users {
            self.share_witness_keys();
        }
        let (links, dongles) = (&mut self.reachability.links, &mut self.reachability.dongles);
        while let Some(answer) = dongles.poll_answer(links, now) {
            self.node.handle(Input::Reset(answer));
        }
    }

    /// Reads from every other source that is ready.
    fn read_host(&mut self) {
        let (ready, now) = (self.ready, self.node.now);
        if ready.has(Source::Addresses) && self.groups.addresses.handle_readable(now) {
            for (at, link) in self.reachability.links.iter_mut().enumerate() {
                if link.handle_adapter_change(now) {
                    self.wake_ups.watch_link(at, link);
                }
            }
        }
        if ready.has(Source::Routing) {
            self.groups.gateway.handle_readable(now);
        }
        let is_due = self.jobs.poll_timeout(now).is_some() || !self.groups.started.are_saved();
        if ready.has(Source::Executor) || is_due {
            self.handle_jobs();
        }
        if ready.has(Source::QuorumDisk) {
            self.node.read_quorum_disk();
        }
        if ready.has(Source::Watchdog) {
            self.companions.watchdog.handle_readable(&mut self.node);
        }
        while let Some(signal) =
            ready.has(Source::Signals).then(|| self.wake_ups.poll_signal()).flatten()
        {
            match signal {
                Signal::SIGTERM | Signal::SIGINT => self.node.handle(Input::Leave),
                Signal::SIGHUP => self.node.handle(Input::Reload),
                Signal::SIGCHLD => self.reap(),
                _ => {}
            }
        }
        if ready.has(Source::Tunnels)
            && self.reachability.dongles.read_tunnels(&mut self.reachability.links, now)
        {
            self.reload_tested_lines();
        }
        if ready.has(Source::Pings) {
            self.reachability.ip_side.pinger.handle_readable(now);
        }
    }

    /// Tells which of the daemon's processes have ended.
    fn reap(&mut self) {
        while let Ok(status) = waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            let (alert, text) = match status.pid() {
                _ if status == WaitStatus::StillAlive => return,
                pid if pid == Some(self.groups.supervisor.process()) => (
                    Alert::SupervisorDead,
                    "the supervisor is dead: if the daemon is killed too, only the kernel lease \
                     silences its virtual IPs",
                ),
                pid if pid == Some(self.jobs.process) => (
                    Alert::ExecutorDead,
                    "the executor is dead: no service can be started or stopped, no token saved; \
                     the daemon exits once other nodes can serve its groups, or else restart it",
                ),
                // The sockets of the others tell it as well.
                _ => continue,
            };
            if alert == Alert::SupervisorDead {
                self.node.handle(Input::SupervisorGone);
            }
            self.node.set_alert(alert, Some(text.to_owned()));
        }
    }

    /// Does what is due by now, looks at the interfaces, and answers requests.
    fn tend_host(&mut self) {
        let now = self.node.now;
        self.groups.addresses.handle_timeout(now);
        for (at, link) in self.reachability.links.iter_mut().enumerate() {
            if link.poll_timeout().is_some_and(|due| now.has_reached(due))
                && link.handle_timeout(now)
            {
                self.wake_ups.watch_link(at, link);
            }
        }
        self.node.handle(Input::Links(self.reachability.links_up()));
        self.disk.handle_timeout(&self.node, &mut self.jobs);
        self.handle_texts(now);
        let Reachability { links, dongles, ip_side, .. } = &mut self.reachability;
        ip_side.look((links, &self.groups.addresses), &mut self.node);
        dongles.handle_timeout(links, &self.node.settings, now);
        self.look_at_networks(now);
        self.handle_requests(now);
    }

    /// Reads what has happened to addresses and routes.
    fn read_kernel(&mut self) {
        while let Some(event) = self.groups.addresses.poll_event() {
            for group in self.groups.handle_address_event(event, &mut self.node).iter() {
                self.node.core.retest(Kind::Clients, self.node.now);
                self.tell_equipped(group);
                self.groups.recover(group, &mut self.node);
            }
        }
        self.groups.take_new_addresses(&mut self.node);
        self.look_at_routing();
    }

    /// Has the addresses of a group answer, and tells their clients if they are new here.
    fn lease(&mut self, lease: Lease, clock: Instant) {
        let result = self.groups.lease(lease, &mut self.node, clock);
        if (lease.step, result) == (LeaseStep::Take, Leased::Held) {
            self.companions.connections.tickle(lease.group, &mut self.node, clock);
        }
        self.node.handle(Input::Leased(lease, result));
    }

    /// Does what no frame waits for, and tells the node when there is more to do.
    fn tell_all(&mut self) {
        let (now, answering) = (self.node.now, self.node.answering());
        self.groups.save_records(&mut self.jobs, now);
        // After the addresses are back, through which gateways are reached.
        self.groups.repair_routing(&mut self.node, now);
        self.look_at_routing();
        self.review_wiring(now);
        wording::update_alerts(&mut self.node);
        while let Some((group, reason)) = self.groups.poll_reason(&self.node) {
            self.tell_servers(&Said::Reason(group, reason), now);
        }
        self.groups.look_at_holders(&self.node);
        for group in self.elsewhere.poll_own(&self.node) {
            self.tell_servers(&Said::Group(group), now);
        }
        // Not twice in a moment: some alerts are raised by what two looks in a row have found.
        if now.has_reached((self.last_look + LOOK.scaled(1, 2)).next_tick(LOOK)) {
            self.last_look = now;
            self.look(now);
            self.groups.ids().iter().for_each(|group| self.look_at_created_interface(group));
            self.node.journal.progress.look(&mut self.jobs, &self.node.settings, now);
        }
        self.companions.clients.handle_timeout(&mut self.node, &mut self.jobs, now);
        self.companions.connections.handle_timeout(answering, &mut self.node, &mut self.jobs, now);
        self.state_conditions();
        self.notify(now);
        self.tell_watchers(now);
        self.companions.manager.handle_timeout(now);
        if self.jobs.is_gone() {
            self.wake_ups.forget(&self.jobs);
            self.node.handle(Input::ExecutorGone);
        }
        let due = self.poll_timeout();
        self.node.core.set_host_timeout(due);
    }

    /// Has every part look whether people should know of something.
    fn look(&mut self, now: Instant) {
        self.reachability.look(&mut self.node, now);
        self.look_up_witnesses(now);
        self.note_surroundings();
        self.companions.recording.look(&mut self.node);
        self.companions.watchdog.look(&mut self.node);
        self.groups.look_at_supervisor(&mut self.node);
        self.groups.look_at_absent_tables(&mut self.node);
        self.groups.look_at_silent_holders(&self.node, now);
        self.save_history_if_due();
        keepalived::look(&self.node, &mut self.jobs);
        if self.companions.manager.is_listening() {
            self.companions.manager.set_status(wording::status_line(&self.node));
        }
        self.node.journal.look(now);
        self.operators.look(&mut self.node, |network, interface| {
            self.reachability.networks.is_unproven(network, interface, &self.groups.addresses)
        });
    }

    /// Hands over to the executor what targets are to be notified of.
    pub(super) fn notify(&mut self, now: Instant) {
        self.operators.announce(&mut self.node);
        let notifications = &mut self.operators.notifications;
        notifications.handle_timeout(&mut self.node, &mut self.jobs, now);
        self.operators.incidents.save(notifications, &self.node, &mut self.jobs);
    }

    /// Returns when a part next has something to do.
    fn poll_timeout(&self) -> Option<Instant> {
        let node = &self.node;
        let Reachability { links, dongles, ip_side, networks, .. } = &self.reachability;
        let dues = [
            self.groups.addresses.poll_timeout(),
            self.groups.gateway.poll_timeout(),
            self.jobs.poll_timeout(node.now),
            self.texts.poll_timeout(),
            self.elsewhere.poll_timeout(),
            dongles.poll_timeout(),
            ip_side.pinger.poll_timeout(),
            networks.poll_timeout(&self.groups.addresses, node),
            self.operators.control.poll_timeout(),
            self.operators.notifications.poll_timeout(node.now),
            self.companions.clients.poll_timeout(node),
            self.companions.connections.poll_timeout(node.answering(), &node.settings),
            self.companions.manager.poll_timeout(),
        ];
        let links = links.iter().filter_map(link::Link::poll_timeout);
        dues.into_iter().flatten().chain(links).min()
    }
}
