//! The report for the status: each part tells its own.

use lifesign_control::report::evidence::EvidenceReport;
use lifesign_control::report::overview::Overview;
use lifesign_control::report::{
    AdminStateReport, Alert, Decision, EnforcerReport, FailoverReport, GroupReport, NodeState,
    RELEASE, Status, VERSION,
};
use lifesign_core::admin::Stamp;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_node::alert::Alert::Conflict;
use lifesign_node::outlook::{Doubt, Outlook};

use super::alert::kind;
use super::companions::recording;
use super::{Daemon, wording};

/// Returns the name under which people know an admin state: its number, and on which node it was
/// said.
pub(super) fn stamp_name(stamp: Stamp, settings: &Config) -> String {
    format!("{} of {}", stamp.number, settings.name_of(stamp.by))
}

impl Daemon {
    /// Returns how things are, and records that somebody is told: a replay answers the same.
    pub(super) fn tell_report(&mut self, now: Instant) -> Status {
        self.note_surroundings();
        self.state_conditions();
        self.node.core.engine_mut().told(now);
        self.report(now)
    }

    /// Returns what goes with a report, and the history unless the client `knows` its revision.
    pub(super) fn overview(&mut self, knows: Option<u64>) -> Overview {
        let node = &self.node;
        self.groups.look_at_holders(node);
        let killed = node.settings.members().filter(|(member, _)| node.core.is_killed(*member));
        let addresses = node.settings.members().map(|(member, name)| {
            let all = node.settings.links.iter().filter_map(|link| link.udp()?.address(member));
            // A witness with a DNS name has the unspecified address until that is looked up.
            (name.to_owned(), all.filter(|ip| !ip.is_unspecified()).collect())
        });
        Overview {
            addresses: addresses.collect(),
            config_changed_ms: self.reload.changed.map(|at| node.now.since(at).as_millis()),
            elsewhere: self.elsewhere.report(node),
            moves: self.groups.move_reports(node),
            unheld_ms: self.groups.unheld_ms(node),
            killed: killed.map(|(member, _)| node.settings.name_of(member)).collect(),
            history: knows.and_then(|it| self.groups.timeline.unless_known(it)),
            apply: self.given.overview(node),
            replicas: wording::replication::reports(node),
            settings_saved: node.engine().has_agreed() && node.core.has_saved_settings(),
            derived_keys: node
                .settings
                .members()
                .filter(|(it, _)| self.derived_key_users.contains(*it))
                .map(|(_, name)| name.to_owned())
                .collect(),
        }
    }

    fn report(&self, now: Instant) -> Status {
        let (node, view) = (&self.node, self.view());
        let age = |since: Instant| now.since(since).as_millis();
        let others = node.settings.members().map(|(member, _)| member).filter(|it| *it != node.id);
        let alert = |(alert, since, text): (_, _, &str)| {
            let (kind, subject) = kind::of(alert, &node.settings);
            Alert { kind, subject, text: text.to_owned(), since_ms: age(since) }
        };
        let decision = |(at, text): (_, &str)| Decision { ago_ms: age(at), text: text.to_owned() };
        let (networks, addresses) = (&self.reachability.networks, &self.groups.addresses);
        let evidence = self.evidence(false);
        Status {
            version: VERSION,
            node: node.name(),
            cluster: node.settings.cluster.clone(),
            release: Some(RELEASE.to_owned()),
            state: self.state(),
            uptime_ms: age(node.started),
            digest: format!("{:08x}", node.engine().config().digest),
            quorum: view.quorum_report(),
            groups: self.group_reports(&evidence, now),
            peers: others.map(|peer| view.peer_report(peer, now)).collect(),
            links: self.reachability.link_reports(node, now),
            fencing: wording::fencing::reports(node),
            fenced: wording::fencing::attempt_reports(node),
            ip_side: self.reachability.ip_side.report(node, now),
            networks: networks.reports(addresses, &node.settings, now),
            at_us: now.as_micros(),
            word: self.admin_state_report(now),
            recording: recording::report(node),
            settings: view.agreement_report(),
            apply: self.given.report(node),
            pending: self.reload.report(node),
            clients: self.companions.clients.reports(now),
            watchdog: self.companions.watchdog.report(node, now),
            connections: self.companions.connections.report(&node.settings),
            alerts: node.journal.alerts().map(alert).collect(),
            evidence: Some(evidence),
            timing: (&node.settings.timing).into(),
            scheduling: node.scheduling.to_string(),
            enforcer: self.enforcer_report(),
            overview: Overview::default(),
            decisions: node.journal.decisions().map(decision).collect(),
        }
    }

    /// Returns the evidence and the advice, with the conditions that hold if it `is_whole`.
    pub(super) fn evidence(&self, is_whole: bool) -> EvidenceReport {
        let (node, file) = (&self.node, &self.reload.options.file);
        let advice = self.agreement.advice(&node.core).into_iter();
        let advice = advice.map(|it| wording::advice::report(it, &node.settings, file)).collect();
        EvidenceReport { advice, ..wording::conditions::report(node, is_whole) }
    }

    fn group_reports(&self, evidence: &EvidenceReport, now: Instant) -> Vec<GroupReport> {
        let (view, settings) = (self.view(), &self.node.settings);
        let groups = settings.groups().filter_map(|(id, group)| {
            let services = wording::service_states(id, &self.node);
            let mut told = view.group_report(id, group, &services, now)?;
            let mut alerts = self.node.journal.alerts().filter(|_| told.holder.is_none());
            let conflict = alerts.find(|it| *it.0 == super::alert::Alert::Node(Conflict(id)));
            told.obstacle = conflict.map(|(.., text)| text.to_owned()).or(told.obstacle);
            if let Some(holder) = told.holder.as_ref().filter(|_| evidence.is_stuck(&group.name)) {
                told.obstacle = told.obstacle.map(|_| format!("{holder} cannot stop the group"));
                told.would_change.clear();
            }
            told.services.extend(self.groups.routing_reports(id));
            let failures = wording::failures::report(id, &self.node);
            let readiness = wording::checks::report(id, &self.node);
            let history = self.groups.history_report(id);
            Some(GroupReport {
                failover: self.failover(id, now),
                failures,
                readiness,
                history,
                ..told
            })
        });
        groups.collect()
    }

    /// Returns what would follow if the holder of a group failed, by the rehearsals of all nodes.
    fn failover(&self, id: GroupId, now: Instant) -> Option<FailoverReport> {
        let peers = self.node.engine().member().peers.alive().iter();
        let lacking =
            peers.filter(|it| self.elsewhere.lacks_service(id, *it, &self.node)).collect();
        let outlook = self.node.core.outlook_given(id, lacking)?;
        let why = match outlook {
            Outlook::Successor(peer, Some(Doubt::Unready)) if lacking.contains(peer) => {
                let name = self.node.settings.name_of(peer);
                let why =
                    format!("a service that the group needs is not reported healthy on {name}");
                return Some(FailoverReport { successor: None, obstacle: Some(why) });
            }
            Outlook::Successor(node, Some(Doubt::Impaired)) => {
                let worst = self.node.core.worst_condition(id, node);
                worst.map(|it| wording::conditions::sentence(&it, node, &self.node.settings))
            }
            _ => None,
        };
        let report = self.view().failover_by(id, outlook, now)?;
        Some(FailoverReport { obstacle: why.or(report.obstacle), ..report })
    }

    /// Returns what the status says of the admin state, if anything was ever said.
    fn admin_state_report(&self, now: Instant) -> Option<AdminStateReport> {
        let (node, engine) = (&self.node, self.node.engine());
        let state = engine.admin_state()?;
        let names =
            |groups: GroupSet| groups.iter().map(|it| node.group_name(it.index())).collect();
        let lasting = state.maintenance.filter(|lasting| !now.has_reached(lasting.until));
        let digest = engine.config().digest.to_le_bytes();
        let sessions = engine.member().peers.sessions();
        let listens =
            sessions.filter(|(peer, session)| !peer.is_witness() && session.body.digest == digest);
        let unheard = listens
            .map(|(peer, _)| peer)
            .filter(|peer| engine.admin_stamp_of(*peer) != Some(state.stamp));
        Some(AdminStateReport {
            name: stamp_name(state.stamp, &node.settings),
            by: node.settings.name_of(state.stamp.by),
            saved: node.core.is_saved(state.stamp),
            unheard_by: unheard.map(|peer| node.settings.name_of(peer)).collect(),
            disabled: names(state.disabled),
            maintenance: lasting.map(|lasting| names(lasting.groups)).unwrap_or_default(),
            maintenance_left_ms: lasting.map(|lasting| lasting.until.since(now).as_millis()),
        })
    }

    fn enforcer_report(&self) -> EnforcerReport {
        let enforcer = self.groups.addresses.enforcer();
        let refused = self.groups.addresses.refusals().iter();
        EnforcerReport {
            name: enforcer.to_string(),
            overshoot_us: enforcer.overshoot_us(),
            refused: refused
                .map(|refusal| format!("{}: {}", refusal.enforcer, refusal.reason))
                .collect(),
        }
    }

    fn state(&self) -> NodeState {
        let engine = self.node.engine();
        if engine.is_leaving() {
            NodeState::Leaving
        } else if self.node.core.is_booting() {
            NodeState::Booting
        } else if engine.is_standby() {
            NodeState::Standby
        } else {
            NodeState::Online
        }
    }
}
