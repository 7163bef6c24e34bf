//! Who can be reached, by which links, adapters and lines.

pub(super) mod client_interfaces;
pub(super) mod dongle;
pub(super) mod interface_failover;
mod multicast;
pub(super) mod paths;
pub(super) mod peers;
mod ping;
pub(super) mod serial_ports;
mod tunnel;

use std::collections::BTreeMap;
use std::io;

use lifesign_control::report::LinkReport;
use lifesign_core::auth::Keyring;
use lifesign_core::member::Rejected;
use lifesign_core::node::{LinkId, LinkSet, NodeId};
use lifesign_core::time::Instant;
use lifesign_host::config::{self, Config, LinkKind};
use lifesign_net::link::serial::port::Port;
use lifesign_net::link::{self, Link};

use self::client_interfaces::IpSide;
use self::dongle::Dongles;
use self::interface_failover::Networks;
use self::multicast::Multicast;
use self::paths::OwnFrames;
use self::peers::PeerAlerts;
use super::alert::Alert;
use super::node::Node;

/// The ways to other machines, and what is known of them.
#[derive(Debug)]
pub(super) struct Reachability {
    /// In the order of the settings.
    pub(super) links: Vec<Link>,
    pub(super) dongles: Dongles,
    pub(super) ip_side: IpSide,
    pub(super) networks: Networks,
    pub(super) peers: PeerAlerts,
    multicast: Multicast,
    own_frames: OwnFrames,
}

impl Reachability {
    /// Begins with `links` that have carried nothing yet.
    ///
    /// # Errors
    /// As [`IpSide::new`].
    pub(super) fn new(
        links: Vec<Link>,
        (settings, me): (&Config, NodeId),
        keyring: &Keyring,
        now: Instant,
    ) -> io::Result<Self> {
        Ok(Self {
            links,
            dongles: Dongles::new(settings, keyring, now),
            ip_side: IpSide::new(settings, now)?,
            networks: Networks::new(settings, me),
            peers: PeerAlerts::default(),
            multicast: Multicast::default(),
            own_frames: OwnFrames::default(),
        })
    }

    /// Goes on with the settings that `node` has by now in place of those `before`, and returns the
    /// places of the links that are opened anew. All others carry on.
    pub(super) fn take_up(&mut self, before: &Config, node: &mut Node) -> Vec<LinkId> {
        let (settings, me, now) = (&node.settings, node.id, node.now);
        let both = || LinkId::all().zip(settings.links.iter().zip(&before.links));
        let specs = both().filter_map(|(id, (new, old))| {
            let spec = settings.spec_of(new, me)?;
            (before.spec_of(old, me).as_ref() != Some(&spec)).then_some((id, spec))
        });
        let gone = both().filter(|(_, (new, old))| new.name.is_empty() && !old.name.is_empty());
        let mut opened: Vec<LinkId> = gone.map(|(id, _)| id).collect();
        for id in &opened {
            if let Some(link) = self.links.get_mut(id.index()) {
                std::mem::replace(link, Link::vacant()).close();
            }
        }
        for (id, spec) in specs {
            let Some(link) = self.links.get_mut(id.index()) else { continue };
            match Link::closed(&spec, now) {
                Ok(new) => {
                    std::mem::replace(link, new).close();
                    opened.push(id);
                }
                Err(error) => {
                    let text = format!("link {}: {error}", spec.name);
                    node.journal.raise(Alert::LinkUnopened(id), text, now);
                }
            }
        }
        node.journal.end(|alert| matches!(alert, Alert::LinkUnopened(id) if opened.contains(id)));
        self.dongles.take_up(&node.settings, now);
        self.ip_side.take_up(now);
        opened
    }

    /// Raises and ends alerts on members, and on the ways to them.
    pub(super) fn look(&mut self, node: &mut Node, now: Instant) {
        self.peers.look(node);
        paths::look_for_adapters(&self.links, node);
        paths::look_at_directions(node);
        paths::look_at_redundancy(node);
        self.multicast.look(node);
        serial_ports::look_at_ports(&self.links, node, now);
        self.dongles.look(node);
        self.own_frames.look(node);
    }

    /// Returns a sentence for each link that is down, or does not work with a living member.
    pub(super) fn broken_links(&self, node: &Node) -> Vec<String> {
        let (peers, mut all) = (&node.engine().member().peers, Vec::new());
        for (id, link) in node.settings.links() {
            let state = self.links.get(id.index()).map(Link::state);
            let state = state.filter(|state| *state != link::State::Up);
            all.extend(state.map(|state| format!("link {} is {state}", link.name)));
            for (member, session) in peers.sessions().filter(|it| link.reaches(it.0)) {
                if !paths::working_with(member, session, node).contains(id) {
                    all.push(format!(
                        "link {} to {} is broken",
                        link.name,
                        node.settings.name_of(member)
                    ));
                }
            }
        }
        all
    }

    /// Returns the links that are up.
    pub(super) fn links_up(&self) -> LinkSet {
        let links = LinkId::all().zip(&self.links);
        links.filter(|(_, link)| link.state() == link::State::Up).map(|(id, _)| id).collect()
    }

    /// Returns why the dongle that is `witness` may not be heard, as far as its line tells.
    pub(super) fn why_unheard(&self, witness: NodeId, node: &Node) -> Option<String> {
        let is_it = |(_, link): &(LinkId, &config::Link)| {
            link.serial().is_some_and(|serial| serial.witness == Some(witness))
        };
        let (id, _) = node.settings.links().find(is_it)?;
        let now = node.engine().now();
        let ports = self.links.get(id.index())?.ports();
        let dongle = self.dongles.report(id, &node.settings, now);
        let fault = dongle.and_then(|dongle| dongle.faults.into_iter().next());
        let is_up = |port: &&Port| port.state() == link::State::Up;
        fault.or_else(|| match ports.iter().find(is_up) {
            None => ports.first().map(Port::to_string),
            Some(port) => Some(format!("{}: {}", port.device().display(), port.diagnosis(now))),
        })
    }

    /// Returns what the status says of each link.
    pub(super) fn link_reports(&self, node: &Node, now: Instant) -> Vec<LinkReport> {
        node.settings.links().map(|(id, link)| self.link_report(id, link, node, now)).collect()
    }

    fn link_report(
        &self,
        id: LinkId,
        settings: &config::Link,
        node: &Node,
        now: Instant,
    ) -> LinkReport {
        let counters = node.engine().member().counters(id);
        let kinds = Rejected::names().into_iter().zip(counters.rejected);
        let rejected: BTreeMap<String, u64> = kinds
            .filter(|(_, count)| *count > 0)
            .map(|(name, count)| (name.to_owned(), count.into()))
            .collect();
        let (state, statistics) = match self.links.get(id.index()) {
            Some(link) => (link.state().to_string(), link.statistics().clone()),
            None => ("closed".to_owned(), link::Statistics::default()),
        };
        LinkReport {
            name: settings.name.clone(),
            kind: match settings.kind {
                LinkKind::Udp(_) => "udp",
                LinkKind::Ether(_) => "ether",
                LinkKind::Serial(_) => "serial",
            }
            .to_owned(),
            state,
            adapter: settings.place(node.id),
            speed: settings.serial().map(|serial| serial.speed),
            ports: serial_ports::reports(&self.links, id, now),
            dongle: self.dongles.report(id, &node.settings, now),
            sent: statistics.sent,
            received: statistics.received,
            bytes: statistics.bytes_sent + statistics.bytes_received,
            drops: statistics.kernel_drops + statistics.send_failures.total(),
            rejected,
        }
    }
}
