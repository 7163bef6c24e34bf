//! One wake-up: authority first, frames before timers, decisions before sleep.
//!
//! The event loop knows every part, and hands on what comes out of one part to the others.

use lifesign_core::engine::{Condition, Event};
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::{Reason, Role};
use lifesign_core::member::Rejected;
use lifesign_core::node::LinkId;
use lifesign_core::time::{Duration, Instant};

use super::Daemon;
use super::fencing;
use super::reachability::Reachability;
use super::reload::NOT_LOST;
use super::wake_ups::{Ready, Source};
use crate::net::connections::note;
use crate::net::link::{self, Audience};
use crate::net::texts::is_text;
use crate::process::SET_BACK;
use crate::system::clock;

/// How often counters are looked at for alerts.
const LOOK: Duration = Duration::from_millis(1000);
/// For how long a steady cluster's heartbeats go out without a look at the other parts.
const REST: Duration = Duration::from_millis(100);

/// What has come in over the links, as far as the event loop has to know.
#[derive(Clone, Copy, Debug, Default)]
struct Received {
    /// A frame proves that this machine was set back.
    is_set_back: bool,
    /// There was more than frames.
    has_more: bool,
}

impl Daemon {
    /// Runs until the node has left in good order.
    ///
    /// # Errors
    /// This machine was set back to an earlier state, or cannot give up an address, and the
    /// supervisor cleans up. Or the daemon has to start anew with other numbers.
    pub(super) fn run(&mut self) -> Result<(), &'static str> {
        let mut ready = Ready::ANYTHING;
        loop {
            let now = clock::now();
            // Nothing may be held a moment too long, whatever waits to be read.
            self.node.engine.check_authority(now);
            let received = self.receive(ready, now);
            if received.is_set_back {
                self.leave_to_supervisor(SET_BACK);
                return Err(SET_BACK);
            }
            if ready.is_from_links_or_timer()
                && !received.has_more
                && let Some(due) = self.keep_beating(now)
            {
                ready = self.wait(due);
                continue;
            }
            self.handle_ready(ready, now);
            self.handle_timeouts(now);
            self.handle_requests(ready, now);
            self.carry_out(now);
            if self.weigh_fitness(now) {
                self.carry_out(now);
            }
            self.fence(now);
            self.groups.renew_leases(&mut self.node);
            let here = self.groups.here();
            self.companions.watchdog.guard(here, &self.node, now);
            if !self.give_up_lost_addresses(now) {
                self.leave_to_supervisor(NOT_LOST);
                return Err(NOT_LOST);
            }
            self.send();
            self.tell_standings(now);
            self.strays.handle_timeout(here.up, &self.node, &mut self.jobs, now);
            self.look(now);
            self.companions.clients.handle_timeout(&mut self.node, &mut self.jobs, now);
            let connections = &mut self.companions.connections;
            connections.handle_timeout(here.answering, &self.node, &mut self.jobs, now);
            self.notify(now);
            self.tell_watchers(now);
            self.companions.manager.handle_timeout(now);
            if self.node.engine.has_said_farewell() {
                self.leave();
                return self.reload.starts_anew.map_or(Ok(()), Err);
            }
            if self.cannot_leave() {
                self.leave_to_supervisor("the daemon leaves what it cannot stop to its supervisor");
                return Ok(());
            }
            ready = self.sleep();
        }
    }

    /// Does what heartbeats alone demand, and returns until when to sleep; `None` if there is more
    /// to do.
    ///
    /// Most wake-ups bring nothing but time. The processor's caches are cold at each of them, so
    /// even a look at parts that have nothing to do takes as long as all the rest.
    fn keep_beating(&mut self, now: Instant) -> Option<Instant> {
        // Also if nothing is due: only this decides what follows from frames.
        self.node.engine.handle_timeout(now);
        let due = self.next_due();
        let is_due = now.has_reached(due);
        if self.carry_out_decisions(now) || (is_due && !self.may_rest(now)) {
            return None;
        }
        self.groups.renew_leases(&mut self.node);
        if !is_due {
            return Some(due);
        }
        if self.node.settings.watchdog.is_some() {
            self.companions.watchdog.guard(self.groups.here(), &self.node, now);
        }
        self.send();
        Some(self.next_due())
    }

    /// Returns whether a heartbeat can go out without a look at the other parts.
    fn may_rest(&self, now: Instant) -> bool {
        let engine = &self.node.engine;
        engine.member().is_steady()
            // A frame may tell of a change only after `give_up_lost_addresses`.
            && engine.member().change.next().is_none()
            && !engine.is_leaving()
            && now.since(self.parts_asked) < REST
            && self.parts_due.is_none_or(|due| now < due)
    }

    /// Reads frames, notes on connections, and the answers of dongles.
    fn receive(&mut self, ready: Ready, now: Instant) -> Received {
        let mut buffer = [0; MAX_FRAME_LEN + 1];
        let mut received = Received::default();
        for (link, id) in self.reachability.links.iter_mut().zip(LinkId::all()) {
            if !ready.has(Source::Link(id.number().into())) {
                continue;
            }
            let (engine, connections) = (&mut self.node.engine, &mut self.companions.connections);
            let texts = &mut self.texts;
            link.receive(&mut buffer, now, &mut |frame, _| {
                received.has_more |= note::is_note(frame);
                if note::is_note(frame) && is_text(frame) {
                    return texts.handle_note(frame, engine);
                }
                if note::is_note(frame) {
                    return connections.handle_note(frame, engine, now);
                }
                // The engine counts the frames that it rejects.
                let heard = engine.handle_frame(id, frame, now);
                received.is_set_back |= heard == Err(Rejected::SetBack);
                link::Verdict::of(&heard)
            });
        }
        let (links, dongles) = (&mut self.reachability.links, &mut self.reachability.dongles);
        while let Some(answer) = dongles.poll_answer(links, now) {
            received.has_more = true;
            self.fencing.handle_answer(&answer, &mut self.node, now);
        }
        received
    }

    /// Reads from every other source that is ready.
    fn handle_ready(&mut self, ready: Ready, now: Instant) {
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
        if ready.has(Source::Executor) {
            self.handle_jobs(now);
        }
        if ready.has(Source::Watchdog) {
            self.handle_watchdog(now);
        }
        if ready.has(Source::Signals) {
            self.handle_signals(now);
        }
        if ready.has(Source::Pings) {
            self.reachability.ip_side.pinger.handle_readable(now);
        }
    }

    /// Does what is due by now.
    fn handle_timeouts(&mut self, now: Instant) {
        self.node.engine.handle_timeout(now);
        self.groups.addresses.handle_timeout(now);
        for (at, link) in self.reachability.links.iter_mut().enumerate() {
            if link.poll_timeout().is_some_and(|due| now.has_reached(due))
                && link.handle_timeout(now)
            {
                self.wake_ups.watch_link(at, link);
            }
        }
        self.tokens.handle_timeout(&self.node, &mut self.jobs, now);
        self.agreement.handle_timeout(&mut self.jobs, now);
        self.handle_texts(now);
        self.handle_apply(now);
        self.operators.admin_state.handle_timeout(&self.node, &mut self.jobs, now);
        self.retry_steps(now);
        self.groups.monitor(&mut self.node, &mut self.jobs, now);
        self.end_penalties(now);
        self.readiness.handle_timeout(&self.node, &mut self.jobs, now);
        self.reachability.ip_side.pinger.handle_timeout(now);
        self.look_at_ip_side(now);
        self.look_at_networks(now);
        let (links, settings) = (&mut self.reachability.links, &self.node.settings);
        self.reachability.dongles.handle_timeout(links, settings, now);
    }

    /// Carries out what the engine has decided and what happened to addresses, until neither has
    /// more.
    fn carry_out(&mut self, now: Instant) {
        self.carry_out_decisions(now);
        while let Some(event) = self.groups.addresses.poll_event() {
            self.handle_address_event(event, now);
        }
        // After the addresses are back, through which gateways are reached.
        self.groups.repair_routing(&mut self.node, now);
        self.look_at_routing(now);
        // Answers to the engine may have led to further decisions.
        self.carry_out_decisions(now);
    }

    /// Returns whether there was any.
    fn carry_out_decisions(&mut self, now: Instant) -> bool {
        let mut has_decided = false;
        while let Some(event) = self.node.engine.poll_event() {
            has_decided = true;
            self.tell(&event);
            match event {
                Event::Group { group, role, reason } => {
                    self.reachability.ip_side.handle_role((group, role, reason), now);
                    self.count_move(group, (role, reason), now);
                    self.tell_able(group, now);
                    let step = self.groups.handle_role(group, (role, reason), &mut self.node);
                    self.take_steps(group.index(), step, now);
                }
                Event::Reserve(token) => self.tokens.reserve(token, &mut self.jobs, now),
                Event::Save(record) => self.agreement.save(record, &mut self.jobs, now),
                Event::Settings(version) => self.take_up_agreed(version, now),
                Event::Decreed(_) => {
                    self.operators.admin_state.save(&self.node, &mut self.jobs, now);
                    self.take_moved_group(now);
                }
                Event::FenceNeeded { group, node: server, boot } => {
                    let up = self.reachability.links_up();
                    let fencing = &mut self.fencing;
                    fencing.handle_needed(group, (server, boot), up, &mut self.node, now);
                }
                _ => {}
            }
        }
        has_decided
    }

    /// Tells people what the engine has decided.
    fn tell(&mut self, event: &Event) {
        if let Some(text) = self.view().event_text(event) {
            let reason = match event {
                Event::Group { group, reason, .. } => self.view().reason_text(*group, *reason),
                _ => String::new(),
            };
            let notices = &mut self.operators.notices;
            notices.handle_event(event, (text.clone(), reason), &mut self.node);
            self.node.decided(text);
        }
        match event {
            Event::Group { group, role, reason } => {
                if !matches!(role, Role::Claiming(_)) {
                    fencing::forget_alerts(*group, &mut self.node);
                }
                if let Reason::Disputed(peer) = reason {
                    let name = self.node.group_name(group.index());
                    let peer = self.node.settings.name_of(*peer);
                    self.node.alert(format!(
                        "{name}: taken by quorum alone; {peer} withheld its consent"
                    ));
                }
            }
            Event::Peer { node: peer, condition: Condition::Lost(_) } => {
                self.reachability.peers.handle_lost(*peer, &mut self.node);
            }
            _ => {}
        }
    }

    /// Goes on with the servers that are being fenced.
    fn fence(&mut self, now: Instant) {
        self.fencing.handle_timeout(&mut self.node, &mut self.jobs, now);
        while let Some((link, request)) = self.fencing.poll_transmit(now) {
            let links = &mut self.reachability.links;
            self.reachability.dongles.ask((link, &request), links, now);
        }
        self.fencing.look(&mut self.node, now);
    }

    fn send(&mut self) {
        let mut buffer = [0; MAX_FRAME_LEN];
        let now = clock::now();
        // If this process has stood still in the middle of its turn, the next turn must find the
        // heartbeat overdue, or it takes the lapse for a loss. An earlier date only shortens
        // authority.
        let engine = &self.node.engine;
        let date = now.min(engine.now() + engine.config().timing.heartbeat.scaled(1, 2));
        while let Some(transmit) = self.node.engine.poll_transmit(date, &mut buffer) {
            if let Some(link) = self.reachability.links.get_mut(transmit.link.index()) {
                let is_for_all = self.node.engine.is_for_witnesses(transmit.link);
                let audience = if is_for_all { Audience::Everybody } else { Audience::Servers };
                link.send_to(audience, &buffer[..transmit.len], now);
            }
        }
    }

    /// Has every part look once a second whether people should know of something.
    fn look(&mut self, now: Instant) {
        if now.since(self.last_look) < LOOK {
            return;
        }
        self.last_look = now;
        self.reachability.look(&mut self.node, now);
        self.fencing.look_at_lines(&mut self.node, &mut self.jobs);
        self.note_surroundings();
        self.tell_peers();
        self.readiness.look(&mut self.node, now);
        self.strays.look(&mut self.node);
        self.replicas.look(&mut self.node);
        self.companions.recording.look(&mut self.node);
        self.groups.look_at_failures(&mut self.node, now);
        self.groups.look_at_conflicts(&mut self.node, now);
        self.groups.look_at_supervisor(&mut self.node);
        self.groups.look_at_silent_holders(&self.node, now);
        self.companions.watchdog.look(&mut self.node, now);
        self.node.journal.look_at_log(now);
    }

    /// Hands over to the executor what targets are to be notified of.
    pub(super) fn notify(&mut self, now: Instant) {
        self.operators.announce(&mut self.node);
        let notifications = &mut self.operators.notifications;
        notifications.handle_timeout(&mut self.node, &mut self.jobs, now);
    }

    /// Asks every part when it has something to do, and sleeps until then.
    fn sleep(&mut self) -> Ready {
        let (node, answering) = (&self.node, self.groups.here().answering);
        let Reachability { links, dongles, ip_side, networks, .. } = &self.reachability;
        let dues = [
            self.groups.addresses.poll_timeout(),
            self.groups.gateway.poll_timeout(),
            self.groups.poll_timeout(),
            self.strays.poll_timeout(),
            self.readiness.poll_timeout(),
            self.standings.poll_timeout(),
            self.tokens.poll_timeout(),
            self.agreement.poll_timeout(),
            self.texts.poll_timeout(),
            self.apply.poll_timeout(),
            self.fencing.poll_timeout(),
            dongles.poll_timeout(),
            ip_side.pinger.poll_timeout(),
            networks.poll_timeout(&self.groups.addresses, node),
            self.operators.control.poll_timeout(),
            self.operators.admin_state.poll_timeout(),
            self.operators.notifications.poll_timeout(node.engine.now()),
            self.companions.clients.poll_timeout(node),
            self.companions.connections.poll_timeout(answering, &node.settings),
            self.companions.manager.poll_timeout(),
        ];
        let links = links.iter().filter_map(link::Link::poll_timeout);
        self.parts_due = dues.into_iter().flatten().chain(links).min();
        self.parts_asked = node.engine.now();
        self.wait(self.next_due())
    }

    /// Returns when the engine or a part has something to do, as far as the parts have said so.
    fn next_due(&self) -> Instant {
        self.parts_due.into_iter().fold(self.node.engine.poll_timeout(), Instant::min)
    }

    /// Sleeps until `due`, or until there is something to read.
    fn wait(&mut self, due: Instant) -> Ready {
        self.wake_ups.wait(due).unwrap_or_else(|error| {
            self.node.alert(format!("cannot wait for events: {}", error.desc()));
            Ready::NOTHING
        })
    }
}
