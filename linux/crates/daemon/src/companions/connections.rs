//! Clients that are connected with service addresses: listed here while this node has an address,
//! told to the other nodes in notes, and tickled by the node that takes the address over. When an
//! address has gone from here, the executor ends what is left of its connections.

use std::net::IpAddr;

use lifesign_control::report::ConnectionsReport;
use lifesign_core::auth::Keyring;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::ClusterId;
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_host::config::safety::cluster_id;
use lifesign_host::process::executor::message::Request;
use lifesign_host::state::recording::Recorded;
use lifesign_net::connections::destroy::Destroyed;
use lifesign_net::connections::note::{self, Heard, NoteError, Origin};
use lifesign_net::connections::tickle::{Tickler, Tickling};
use lifesign_net::connections::{Connection, EVERY, Known, MOST_LISTED, Own};
use lifesign_net::link::{Audience, Link, Verdict};
use lifesign_os::clock;

use crate::alert::Alert;
use crate::jobs::{Job, Jobs};
use crate::node::Node;

/// What is known of clients' connections, and what is done for them.
#[derive(Debug)]
pub(crate) struct Connections {
    cluster: ClusterId,
    keys: Keyring,
    /// Those with addresses that are here.
    own: Own,
    /// Those with addresses that are elsewhere, or were.
    known: Known,
    /// The number of the last note.
    number: u64,
    heard: Heard,
    /// Notes that did not count.
    rejected: u64,
    /// When connections are listed next.
    due: Instant,
    is_listing: bool,
    /// Whether there are more than are listed.
    is_cut: bool,
    /// For each group, the clients that are told.
    tickling: Vec<Tickling>,
    tickler: Tickler,
    tickled: u64,
    unsent: u64,
    destroyed: u64,
}

impl Connections {
    /// Returns what is known at the start: nothing.
    pub(crate) fn new(settings: &Config, keyring: &Keyring, now: Instant) -> Self {
        Self {
            cluster: cluster_id(&settings.cluster),
            keys: note::keys(keyring),
            own: Own::default(),
            known: Known::default(),
            number: 0,
            heard: Heard::default(),
            rejected: 0,
            due: now,
            is_listing: false,
            is_cut: false,
            tickling: settings.groups.iter().map(|_| Tickling::default()).collect(),
            tickler: Tickler::default(),
            tickled: 0,
            unsent: 0,
            destroyed: 0,
        }
    }

    /// Takes other keys from now on.
    pub(crate) fn set_keyring(&mut self, keyring: &Keyring) {
        self.keys = note::keys(keyring);
    }

    /// Learns connections from a note, if it is the next one of a start that is alive.
    pub(crate) fn handle_note(&mut self, bytes: &[u8], engine: &Recorded, now: Instant) -> Verdict {
        let result = note::decode(bytes, self.cluster, &self.keys);
        let (origin, connections) = match result {
            Ok(read) => read,
            Err(error) => {
                self.rejected += 1;
                return match error {
                    NoteError::Form => Verdict::Damaged,
                    NoteError::Foreign => Verdict::Foreign,
                };
            }
        };
        // The number in the note is that by which the sender names itself.
        let peers = &engine.member().peers;
        let session = peers.by_start(origin.boot).and_then(|sender| peers.session(sender));
        let is_alive = session.is_some_and(|session| session.boot == origin.boot);
        if !is_alive || !self.heard.counts(&origin) {
            // A copy on another link, or of an earlier time.
            return Verdict::Authentic;
        }
        self.known.learn(&connections, now);
        Verdict::Authentic
    }

    /// Tickles the clients that are due, and has connections listed when it is time; `here` are the
    /// groups whose addresses are up on this node.
    pub(crate) fn handle_timeout(
        &mut self,
        here: GroupSet,
        node: &mut Node,
        jobs: &mut Jobs,
        now: Instant,
    ) {
        self.tickle_due(node);
        if self.is_listing || !now.has_reached(self.due) {
            return;
        }
        self.due = now.next_tick(EVERY);
        self.known.forget(now);
        let services: Vec<IpAddr> = addresses(here, &node.settings).collect();
        if services.is_empty() {
            self.own = Own::default();
            return node.set_alert(Alert::ConnectionsUnlisted, None);
        }
        let sent = jobs.submit(Job::ListConnections, |id| Request::List { id, services });
        // An executor that is busy is asked again.
        self.is_listing = sent.is_ok();
    }

    /// Returns when there is something to do, while the addresses of `here` are up on this node.
    pub(crate) fn poll_timeout(&self, here: GroupSet, settings: &Config) -> Option<Instant> {
        let is_listed = !self.is_listing && addresses(here, settings).next().is_some();
        let tickling = self.tickling.iter().filter_map(Tickling::poll_timeout);
        tickling.chain(is_listed.then_some(self.due)).min()
    }

    /// Notes the connections that were listed, and tells the other nodes of them over `links`.
    pub(crate) fn handle_listed(
        &mut self,
        result: Result<(Vec<Connection>, bool), String>,
        links: &mut [Link],
        node: &mut Node,
    ) {
        self.is_listing = false;
        match result {
            Ok((list, is_cut)) => {
                self.own.replace(list);
                self.is_cut = is_cut;
                let why = format!("{UNLISTED}more than {MOST_LISTED} clients are connected");
                node.set_alert(Alert::ConnectionsUnlisted, is_cut.then_some(why));
            }
            Err(error) => {
                return node
                    .set_alert(Alert::ConnectionsUnlisted, Some(format!("{UNLISTED}{error}")));
            }
        }
        self.send_notes(links, node);
    }

    fn send_notes(&mut self, links: &mut [Link], node: &Node) {
        let now = clock::now();
        let (sender, boot) = (node.id, node.engine().member().sequence.boot());
        for _ in 0..NOTES {
            let waiting = self.own.waiting();
            if waiting.is_empty() {
                return;
            }
            self.number += 1;
            let origin = Origin { sender, boot, number: self.number };
            let (bytes, count) = note::encode(&origin, self.cluster, waiting, &self.keys);
            self.own.told(count);
            for link in links.iter_mut().filter(|link| link.is_network()) {
                link.send_to(Audience::Servers, &bytes, now);
            }
        }
    }

    /// Has the connections ended that clients have with the addresses of a group.
    pub(crate) fn end(group: GroupId, node: &mut Node, jobs: &mut Jobs) {
        let services: Vec<IpAddr> =
            addresses(GroupSet::EMPTY.with(group), &node.settings).collect();
        if services.is_empty() {
            return;
        }
        let sent = jobs.submit(Job::EndConnections, |id| Request::Destroy { id, services });
        if let Err(error) = sent {
            node.alert_event(Alert::ConnectionsLeft, format!("{UNENDED}{error}"));
        }
    }

    /// Notes the connections that were ended.
    pub(crate) fn handle_ended(
        &mut self,
        result: Result<Destroyed, String>,
        node: &mut Node,
        now: Instant,
    ) {
        let Destroyed { count, connections } = match result {
            Ok(destroyed) => destroyed,
            Err(error) => {
                return node.alert_event(Alert::ConnectionsLeft, format!("{UNENDED}{error}"));
            }
        };
        node.set_alert(Alert::ConnectionsLeft, None);
        self.destroyed += count;
        // If the address comes back here, it is this node that tells their clients.
        self.known.learn(&connections, now);
        if count > 0 {
            node.decided(format!(
                "has closed {count} connections to virtual IPs that have moved away"
            ));
        }
    }

    /// Begins to tickle the clients of a group whose addresses have just come here.
    pub(crate) fn tickle(&mut self, group: GroupId, node: &mut Node, now: Instant) {
        let services: Vec<IpAddr> =
            addresses(GroupSet::EMPTY.with(group), &node.settings).collect();
        let clients = self.known.of(&services, now);
        if clients.is_empty() {
            return;
        }
        node.decided(format!(
            "{}: sent tickle ACKs to the clients of {} connections, so that they reconnect",
            node.group_name(group.index()),
            clients.len()
        ));
        if let Some(tickling) = self.tickling.get_mut(group.index()) {
            tickling.begin(clients, now);
        }
        self.tickle_due(node);
    }

    /// Sends the segments that are due, each while its group's authority lasts.
    fn tickle_due(&mut self, node: &Node) {
        let all = GroupId::all().zip(&mut self.tickling);
        for (group, tickling) in all.filter(|(_, it)| it.poll_timeout().is_some()) {
            // Between the wake-up and here this process may have been stopped.
            let now = clock::now();
            let until = node.engine().authority_end(group).unwrap_or(now);
            for connection in tickling.poll(now, until) {
                let is_sent = self.tickler.send(&connection).is_ok();
                *if is_sent { &mut self.tickled } else { &mut self.unsent } += 1;
            }
        }
    }

    /// Returns what the status says of connections, where clients are to be tickled at all.
    pub(crate) fn report(&self, settings: &Config) -> Option<ConnectionsReport> {
        let is_wanted = settings.groups.iter().any(|group| group.callers.tickle);
        is_wanted.then(|| ConnectionsReport {
            own: self.own.count() as u64,
            has_more: self.is_cut,
            known: self.known.count() as u64,
            dropped: self.known.dropped(),
            rejected: self.rejected,
            tickled: self.tickled,
            unsent: self.unsent,
            destroyed: self.destroyed,
        })
    }
}

/// Returns the addresses of `groups` whose clients are to be tickled.
fn addresses(groups: GroupSet, settings: &Config) -> impl Iterator<Item = IpAddr> {
    let groups = settings.groups().filter(move |(id, _)| groups.contains(*id));
    let tickled = groups.filter(|(_, group)| group.callers.tickle);
    tickled.flat_map(|(_, group)| group.addresses.iter().map(|address| address.ip))
}

/// How the alert begins that connections cannot be listed.
const UNLISTED: &str = "some clients would hang after a takeover: ";
/// How the alert begins that connections cannot be ended.
const UNENDED: &str =
    "connections to virtual IPs that have moved away wait here for their timeouts: ";
/// The most notes of one turn.
const NOTES: usize = 4;
