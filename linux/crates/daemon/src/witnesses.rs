//! Frames to and from witnesses with [derived keys](lifesign_node::witness_keys), and the lookup of
//! witnesses that have DNS names.

use lifesign_core::member::Rejected;
use lifesign_core::node::{LinkId, NodeSet};
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::LinkKind;
use lifesign_net::link::{Audience, Link, LinkExt, Verdict};
use lifesign_node::witness_keys::{Arrival, Room};
use lifesign_os::clock;

use super::Daemon;
use super::jobs::{Job, Work};
use super::node::Node;
use crate::order::{Order, read_reply};

/// How often the name of a silent witness is looked up.
const LOOKUP: Duration = Duration::from_millis(10_000);

impl Node {
    /// Gives the node a frame that has come over a link. The engine counts those that it rejects.
    pub(super) fn receive(&mut self, link: LinkId, bytes: &[u8]) -> Verdict {
        let mut room = Room::new();
        let arrival = self.witness_keys.open(bytes, self.core.engine(), &mut room);
        // What a derived key may not say is under no key that the engine knows.
        let frame = if arrival == Arrival::Opened { &room } else { bytes };
        let heard = self.core.handle_frame(link, frame, clock::now());
        self.witness_keys.note((bytes, arrival), &heard, self.core.engine());
        if heard == Err(Rejected::OwnId) {
            self.namesakes.note(link, frame, self.core.engine());
        }
        Verdict::of(&heard)
    }

    /// Sends a frame of the node over a link, to each witness under its kind of key.
    pub(super) fn send(
        &self,
        (id, link): (LinkId, &mut Link),
        to: Audience,
        frame: &[u8],
        now: Instant,
    ) {
        let (keys, engine, mut room) = (&self.witness_keys, self.engine(), Room::new());
        let derived =
            if to == Audience::Everybody { keys.receivers(engine) } else { NodeSet::EMPTY };
        match self.settings.links.get(id.index()).map(|it| &it.kind).filter(|_| !derived.is_empty())
        {
            Some(LinkKind::Udp(udp)) => {
                link.send_to(Audience::Servers, frame, now);
                for (witness, ip) in udp.witnesses() {
                    let user = Some(witness).filter(|it| derived.contains(*it));
                    let sealed = user.and_then(|it| keys.seal(frame, it, engine, &mut room));
                    link.send_to_member(ip, sealed.unwrap_or(frame));
                }
            }
            Some(LinkKind::Serial(serial)) => {
                let user = serial.witness.filter(|it| derived.contains(*it));
                link.send(
                    user.and_then(|it| keys.seal(frame, it, engine, &mut room)).unwrap_or(frame),
                    now,
                );
            }
            Some(LinkKind::Ether(_)) | None => link.send_to(to, frame, now),
        }
    }
}

impl Daemon {
    /// Has the parts that speak to witnesses themselves use the keys that these have now.
    #[cold]
    pub(super) fn share_witness_keys(&mut self) {
        let keys = &self.node.witness_keys;
        self.derived_key_users = keys.users();
        let used = keys.users().iter().filter_map(|witness| Some((witness, keys.of(witness)?)));
        self.reachability.dongles.set_derived_keys(used);
        self.groups.leave_farewells(&mut self.node);
    }

    /// Has the names of the witnesses looked up again while one is silent: it may have moved.
    pub(super) fn look_up_witnesses(&mut self, now: Instant) {
        let (file, alive) = (&self.reload.file, self.node.engine().member().peers.alive());
        let is_needed = file.names.iter().any(|name| !alive.contains(name.witness))
            && file.source == self.agreement.in_force.file.source;
        if is_needed
            && now.has_reached(self.reload.next_lookup)
            && self.jobs.find(|job| *job == Job::LookUp).is_none()
        {
            self.reload.next_lookup = now + LOOKUP;
            let order = Order::LookUp(file.names.clone()).to_bytes();
            // It is tried again in time.
            let _busy = self.jobs.submit_work(Job::LookUp, Work::Order(order));
        }
    }

    /// Proposes another address of a witness to the other servers, if its name has one.
    pub(super) fn handle_looked_up(&mut self, said: &[u8]) {
        if let Some(names) = read_reply(said).ok().filter(|it| *it != self.reload.file.names) {
            self.reload.file.names = names;
            self.take_up(false);
        }
    }
}
