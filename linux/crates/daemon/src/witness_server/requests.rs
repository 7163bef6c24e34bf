//! The answers of the quorum server on its control socket.

use lifesign_control::protocol::{Command, Request, Response};
use lifesign_control::report::alert::{Alert, AlertKind};
use lifesign_control::report::witness::{ClusterReport, LivePromise, WitnessReport, WitnessedNode};
use lifesign_control::report::{RELEASE, VERSION, millis};
use lifesign_core::group::GroupId;
use lifesign_core::member::Rejected;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::peer::Ending;
use lifesign_core::time::Instant;
use lifesign_host::config::witness::{NodeNames, place_of_witness};
use lifesign_os::clock::Slew;

use super::Server;
use super::served::ServedCluster;

const NO_SERVER: &str = "this is a witness server, which holds no groups";

impl Server {
    /// Answers the requests on the control socket.
    pub(super) fn handle_requests(&mut self, now: Instant) {
        while let Some((connection, _)) = self.control.poll_order() {
            self.control.answer(connection, &Response::refused(NO_SERVER), now);
        }
        while let Some((connection, request)) = self.control.poll_request() {
            match self.answer(&request, now) {
                Some(response) => self.control.answer(connection, &response, now),
                None => self.control.watch(connection, &request, now),
            }
        }
    }

    /// Returns the answer to a request, or `None` for `watch`.
    fn answer(&self, request: &Request, now: Instant) -> Option<Response> {
        Some(match request.command {
            Command::Status => Response::Witness { report: Box::new(self.report(now)) },
            Command::Watch => return None,
            Command::Why
            | Command::Standby
            | Command::Takeover
            | Command::Confirm
            | Command::Maintain
            | Command::Resume
            | Command::Disable
            | Command::Enable
            | Command::Move
            | Command::Apply
            | Command::Judge
            | Command::Settings => Response::refused(NO_SERVER),
        })
    }

    pub(super) fn report(&self, now: Instant) -> WitnessReport {
        let mut clusters: Vec<ClusterReport> =
            self.clusters.all.iter().map(|served| served.report(&self.names, now)).collect();
        clusters.sort_by(|one, other| one.name.cmp(&other.name));
        let alert = |(slew, since): &(Slew, Instant)| Alert {
            kind: AlertKind::ClockSlewed,
            subject: String::new(),
            text: slew.to_string(),
            since_ms: now.since(*since).as_millis(),
        };
        WitnessReport {
            version: VERSION,
            release: Some(RELEASE.to_owned()),
            uptime_ms: now.since(self.started).as_millis(),
            longest_promise_ms: self.longest_promise.as_millis(),
            strangers: self.strangers,
            scheduling: self.obtained.to_string(),
            clusters,
            alerts: self.slewed.iter().map(alert).collect(),
        }
    }
}

impl ServedCluster {
    pub(super) fn report(&self, names: &NodeNames, now: Instant) -> ClusterReport {
        let member = self.witness.member();
        let count = |kind: usize| {
            let links = LinkId::all().map(|link| u64::from(member.counters(link).rejected[kind]));
            links.sum::<u64>()
        };
        let rejected = Rejected::names().into_iter().enumerate();
        let rejected = rejected.map(|(kind, name)| (name, count(kind))).filter(|it| it.1 > 0);
        let live = |group| {
            let promise = member.voter.promise(group, now)?;
            Some(LivePromise {
                group: group.number(),
                node: promise.to.node.number(),
                token: promise.to.token.0,
                left_ms: millis(promise.until.since(now).as_micros()),
            })
        };
        ClusterReport {
            name: self.settings.name.clone(),
            witness: place_of_witness(self.settings.witness),
            booting_ms: member.voter.ready().since(now).as_millis(),
            nodes: member.others().iter().filter_map(|node| self.node(node, names, now)).collect(),
            promises: GroupId::all().filter_map(live).collect(),
            rejected: rejected.map(|(name, count)| (name.to_owned(), count)).collect(),
        }
    }

    /// Returns the state of `node`, if a frame that may be its own has ever arrived.
    pub(super) fn state(&self, node: NodeId, now: Instant) -> Option<&'static str> {
        self.endpoints(node, now).next()?;
        let peer = self.witness.member().peers.get(node)?;
        Some(match (peer.session(), peer.ending()) {
            (Some(_), _) => "alive",
            (None, Some(Ending::Lost(_))) => "lost",
            (None, Some(Ending::Left(_))) => "left",
            (None, None) => {
                peer.echo(node, self.witness.member().peers.dead(), now).map(|_| "unproven")?
            }
        })
    }

    fn node(&self, node: NodeId, names: &NodeNames, now: Instant) -> Option<WitnessedNode> {
        let (_, ends) = self.endpoints(node, now).next()?;
        let state = self.state(node, now)?;
        let peer = self.witness.member().peers.get(node)?;
        let hears = peer.session().map(|session| session.body.hears()).unwrap_or_default();
        let hash = self.witness.member().names().name_of(node);
        Some(WitnessedNode {
            number: node.number(),
            name: hash.and_then(|it| names.get(it)).map(str::to_owned),
            address: ends.remote.to_string(),
            state: state.to_owned(),
            is_favoured: self.witness.favoured().contains(node),
            hears: hears.iter().map(NodeId::number).collect(),
        })
    }
}
