//! The report on an engine, as far as the engine and its settings know the facts.

use lifesign_core::quorum::{Answer, Module};
use lifesign_core::time::Instant;

use super::View;
use super::survivable::survivable;
use crate::report::overview::Overview;
use crate::report::{EnforcerReport, ModuleReport, NodeState, QuorumReport, Status, VERSION};

impl View<'_> {
    /// Returns the report at `now`. Everything that only a running daemon knows is left empty, such
    /// as links, services and alerts.
    #[must_use]
    pub fn report(&self, now: Instant) -> Status {
        let (settings, engine) = (self.settings, self.engine);
        let others = settings.members().filter(|(node, _)| *node != self.me());
        Status {
            version: VERSION,
            node: settings.name_of(self.me()),
            cluster: settings.cluster.clone(),
            release: None,
            state: if engine.is_leaving() {
                NodeState::Leaving
            } else if engine.is_standby() {
                NodeState::Standby
            } else {
                NodeState::Online
            },
            uptime_ms: 0,
            digest: format!("{:08x}", engine.config().digest),
            quorum: self.quorum_report(),
            groups: settings
                .groups()
                .filter_map(|(id, group)| self.group_report(id, group, &[], now))
                .collect(),
            peers: others.map(|(node, _)| self.peer_report(node, now)).collect(),
            links: Vec::new(),
            fencing: Vec::new(),
            fenced: Vec::new(),
            ip_side: None,
            networks: Vec::new(),
            at_us: now.as_micros(),
            word: None,
            recording: None,
            settings: self.agreement_report(),
            apply: None,
            pending: None,
            clients: Vec::new(),
            watchdog: None,
            connections: None,
            alerts: Vec::new(),
            evidence: None,
            timing: (&settings.timing).into(),
            scheduling: String::new(),
            enforcer: EnforcerReport::default(),
            overview: Overview::default(),
            decisions: Vec::new(),
        }
    }

    /// Returns whether the members that this node sees alive have a quorum.
    #[must_use]
    pub fn quorum_report(&self) -> QuorumReport {
        let quorum = &self.settings.quorum;
        let alive = self.engine.member().peers.alive().with(self.me());
        let mut is_decided = false;
        let modules = quorum.modules().iter().map(|module| {
            let answer = match quorum.ask(*module, alive) {
                _ if is_decided => "not asked",
                Answer::Have => "have",
                Answer::No => "no",
                Answer::Tie => "tie",
            };
            is_decided |= answer == "have" || answer == "no";
            let name = match module {
                Module::Majority => "majority",
                Module::Witness => "witness",
                Module::TwoNodes => "two-nodes",
            };
            ModuleReport { name: name.to_owned(), answer: answer.to_owned() }
        });
        QuorumReport {
            survivable: Some(survivable(quorum, alive)),
            modules: modules.collect(),
            have: lifesign_node::outlook::has_quorum(self.engine),
            votes: quorum.count(alive),
            total: quorum.total(),
            needed: Some(self.needed()),
        }
    }
}
