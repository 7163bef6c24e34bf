//! The report for the status: each part tells its own.

use lifesign_core::time::Instant;

use super::Daemon;
use super::companions::recording;
use crate::control::report::{
    Alert, Decision, EnforcerReport, GroupReport, NodeState, RELEASE, Report, VERSION,
};

impl Daemon {
    /// Returns how things are, and records that somebody is told: a replay answers the same.
    pub(super) fn tell_report(&mut self, now: Instant) -> Report {
        self.note_surroundings();
        self.node.engine.told(now);
        self.report(now)
    }

    fn report(&self, now: Instant) -> Report {
        let (node, view) = (&self.node, self.view());
        let age = |since: Instant| now.since(since).as_millis();
        let others = node.settings.members().map(|(member, _)| member).filter(|it| *it != node.id);
        let alert =
            |(since, text): (_, &str)| Alert { text: text.to_owned(), since_ms: age(since) };
        let decision = |(at, text): (_, &str)| Decision { ago_ms: age(at), text: text.to_owned() };
        let (networks, addresses) = (&self.reachability.networks, &self.groups.addresses);
        Report {
            version: VERSION,
            node: node.name(),
            cluster: node.settings.cluster.clone(),
            release: Some(RELEASE.to_owned()),
            state: self.state(),
            uptime_ms: age(node.started),
            digest: format!("{:08x}", node.engine.config().digest),
            quorum: view.quorum_report(),
            groups: self.group_reports(now),
            peers: others.map(|peer| view.peer_report(peer, now)).collect(),
            links: self.reachability.link_reports(node, now),
            fencing: self.fencing.reports(node, now),
            fenced: self.fencing.attempt_reports(node, now),
            ip_side: self.reachability.ip_side.report(node, now),
            networks: networks.reports(addresses, &node.settings, now),
            at_us: now.as_micros(),
            word: self.operators.admin_state.report(node, now),
            recording: recording::report(node),
            settings: view.agreement_report(),
            apply: self.apply.report(node),
            pending: self.reload.report(),
            clients: self.companions.clients.reports(now),
            watchdog: self.companions.watchdog.report(node, now),
            connections: self.companions.connections.report(&node.settings),
            alerts: node.journal.alerts().map(alert).collect(),
            timing: (&node.settings.timing).into(),
            scheduling: node.scheduling.to_string(),
            enforcer: self.enforcer_report(),
            decisions: node.journal.decisions().map(decision).collect(),
        }
    }

    fn group_reports(&self, now: Instant) -> Vec<GroupReport> {
        let (view, settings) = (self.view(), &self.node.settings);
        let groups = settings.groups().filter_map(|(id, group)| {
            let mut services = self.groups.service_texts(id);
            if let Some((text, role)) = services.first_mut().zip(self.replicas.role(id, &self.node))
            {
                role.word().clone_into(text);
            }
            let mut told = view.group_report(id, group, &services, now)?;
            told.services.extend(self.groups.routing_reports(id));
            let failures = self.groups.failures_report(id, settings, now);
            let readiness = self.readiness.report(id, &self.node, now);
            let history = self.groups.history_report(id);
            Some(GroupReport { failures, readiness, history, ..told })
        });
        groups.collect()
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
        let (engine, now) = (&self.node.engine, self.node.engine.now());
        let settled = self.node.started + self.node.settings.timing.settle;
        if engine.is_leaving() {
            NodeState::Leaving
        } else if !now.has_reached(engine.member().voter.ready().max(settled))
            || engine.member().change.is_new()
        {
            NodeState::Booting
        } else if engine.is_standby() {
            NodeState::Standby
        } else {
            NodeState::Online
        }
    }
}
