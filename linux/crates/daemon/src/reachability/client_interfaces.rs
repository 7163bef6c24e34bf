//! Whether anybody answers on the interfaces of this node's virtual IPs. The
//! [node](lifesign_node::interface) decides what follows from that.

mod report;
mod scope;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;

use lifesign_core::node::LinkId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_net::link::failure::Failure;
use lifesign_net::link::{self, Link};
use lifesign_net::virtual_ip::Addresses;
use lifesign_node::input::Input;
use lifesign_node::interface::InterfaceConfig;

use self::scope::{Scope, Survey};
use super::ping::Pinger;
use crate::node::Node;

/// The least time between two pings of one machine.
const LEAST_PING: Duration = Duration::from_millis(100);
/// How often it is looked up which interfaces the addresses and links are on.
const SURVEY: Duration = Duration::from_millis(1000);

/// This node's interfaces, and by what each is judged.
#[derive(Debug)]
pub(crate) struct IpSide {
    scopes: Vec<Scope>,
    pub(crate) pinger: Pinger,
    next_survey: Instant,
}

impl IpSide {
    /// Prepares to look whether clients can reach this node.
    ///
    /// # Errors
    /// Out of descriptors, or of random numbers.
    pub(crate) fn new(settings: &Config, now: Instant) -> io::Result<Self> {
        Ok(Self {
            scopes: Vec::new(),
            pinger: Pinger::new(&[], ping_interval(settings), now)?,
            next_survey: now,
        })
    }

    /// Goes by new settings from the next look on. What was seen until now still counts.
    pub(super) const fn take_up(&mut self, now: Instant) {
        self.next_survey = now;
    }

    /// Tells the node on which interfaces somebody answers.
    pub(crate) fn look(&mut self, (links, addresses): (&[Link], &Addresses), node: &mut Node) {
        let now = node.now;
        self.pinger.handle_timeout(now);
        if now.has_reached(self.next_survey) {
            self.next_survey = now + SURVEY;
            self.scopes =
                Survey { settings: &node.settings, me: node.id, links, addresses }.scopes();
            let probes = self.scopes.iter().flat_map(|scope| scope.probes.iter().copied());
            self.pinger.take_up(&probes.collect::<Vec<_>>(), ping_interval(&node.settings));
            node.handle(Input::Interfaces(self.scopes.iter().map(|it| self.config(it)).collect()));
        }
        for (at, scope) in self.scopes.iter().enumerate() {
            let mut own = LinkId::all().zip(links).filter(|(id, _)| scope.links.contains(*id));
            let is_answered = own.any(|(id, link)| is_answered(id, link, node, now))
                || scope.probes.iter().any(|probe| self.pinger.is_answered(*probe, now));
            node.handle(Input::Answered(at, is_answered));
        }
        self.update_alerts(node);
    }

    fn config(&self, scope: &Scope) -> InterfaceConfig {
        let (mut config, mut name) = (InterfaceConfig::default(), DefaultHasher::new());
        scope.subject.hash(&mut name);
        (config.name, config.groups) = (name.finish().into(), scope.groups);
        if !scope.probes.is_empty() {
            config.ping_timeout = self.pinger.patience();
        }
        config
    }
}

fn ping_interval(settings: &Config) -> Duration {
    settings.timing.heartbeat.times(10).max(LEAST_PING)
}

/// Returns whether a link works in both directions with some member.
fn is_answered(id: LinkId, link: &Link, node: &Node, now: Instant) -> bool {
    let peers = &node.engine().member().peers;
    // Without its own address a link cannot send, and yet a virtual IP can.
    let is_mute = link.state() == link::State::Down(Failure::AddressMissing);
    peers.sessions().any(|(member, session)| {
        let is_heard =
            peers.get(member).is_some_and(|it| it.heard_on(peers.dead(), now).contains(id));
        // A witness numbers its own links, and answers only on those on which it hears this node.
        let hears = session.body.echo_of(node.id).is_some_and(|echo| echo.links.contains(id));
        is_heard && (hears || member.is_witness() || is_mute)
    })
}
