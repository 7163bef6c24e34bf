//! Reports for tests.

use super::overview::Overview;
#[allow(clippy::wildcard_imports, reason = "it has a part of each kind")]
use super::*;
use crate::protocol::Picture;

/// Two nodes and a witness; alpha reports and holds `www`.
pub fn good() -> Status {
    Status {
        version: VERSION,
        node: "alpha".to_owned(),
        cluster: "web".to_owned(),
        release: Some(RELEASE.to_owned()),
        state: NodeState::Online,
        uptime_ms: 273_840_000,
        digest: "24687572".to_owned(),
        quorum: quorum(),
        groups: vec![held("www", "alpha", GroupRole::Holding)],
        peers: vec![
            peer("beta", PeerKind::Node, PeerState::Alive),
            peer("quorum", PeerKind::Witness, PeerState::Alive),
        ],
        links: vec![lan()],
        fencing: Vec::new(),
        fenced: Vec::new(),
        ip_side: None,
        networks: Vec::new(),
        at_us: 0,
        word: None,
        recording: None,
        settings: AgreementReport::default(),
        apply: None,
        pending: None,
        clients: Vec::new(),
        watchdog: None,
        connections: None,
        alerts: Vec::new(),
        evidence: None,
        timing: TimingReport { heartbeat_ms: 50, dead_ms: 200, settle_ms: 1000 },
        scheduling: "fifo 50, memory locked".to_owned(),
        enforcer: EnforcerReport { name: "bpf".to_owned(), overshoot_us: 100, refused: Vec::new() },
        overview: Overview::default(),
        decisions: vec![Decision {
            ago_ms: 7_380_000,
            text: "www: holding, because the group has started".to_owned(),
        }],
    }
}

fn lan() -> LinkReport {
    LinkReport {
        name: "lan".to_owned(),
        kind: udp(),
        state: "up".to_owned(),
        adapter: "eth0".to_owned(),
        speed: None,
        ports: Vec::new(),
        dongle: None,
        sent: 5_475_210,
        received: 5_474_988,
        bytes: 1_051_000_000,
        drops: 0,
        rejected: BTreeMap::new(),
    }
}

fn quorum() -> QuorumReport {
    QuorumReport {
        have: true,
        votes: 2,
        total: 2,
        survivable: Some(1),
        modules: vec![module("majority", "have"), module("witness", "not asked")],
        needed: Some(Vec::new()),
    }
}

pub(crate) fn module(name: &str, answer: &str) -> ModuleReport {
    ModuleReport { name: name.to_owned(), answer: answer.to_owned() }
}

pub fn held(name: &str, holder: &str, role: GroupRole) -> GroupReport {
    let voter = |name: &str, age_ms| VoterReport {
        name: name.to_owned(),
        supports: true,
        age_ms: Some(age_ms),
        why_not: None,
    };
    GroupReport {
        name: name.to_owned(),
        guard: "address".to_owned(),
        role,
        holder: Some(holder.to_owned()),
        token: 17,
        addresses: vec!["10.77.0.100/24".to_owned()],
        mac: None,
        nodes: vec!["alpha".to_owned(), "beta".to_owned()],
        with: None,
        apart: Vec::new(),
        reason: "the group has started".to_owned(),
        since_ms: 7_380_000,
        authority_left_ms: Some(20.3),
        voters: vec![voter("alpha", 0.4), voter("beta", 6.1), voter("quorum", 3.9)],
        obstacle: None,
        would_change: Vec::new(),
        failover: None,
        disabled: false,
        maintenance_left_ms: None,
        watched: false,
        failures: None,
        readiness: None,
        standings: Vec::new(),
        history: None,
        services: Vec::new(),
    }
}

pub fn peer(name: &str, kind: PeerKind, state: PeerState) -> PeerReport {
    let is_alive = state == PeerState::Alive;
    let is_heard = is_alive || state == PeerState::OneWay;
    PeerReport {
        name: name.to_owned(),
        kind,
        state,
        boot: is_heard.then(|| "00000000deadbeef".to_owned()),
        silent_ms: is_heard.then_some(4.2),
        links: vec![PeerLinkReport {
            link: "lan".to_owned(),
            heard_ms: is_heard.then_some(4.2),
            heard: is_heard,
            hears_us: is_alive,
            lateness: Lateness::default(),
        }],
        rejected_reported: 0,
        settings_agree: is_heard.then_some(true),
        waits: false,
        impaired: false,
    }
}

/// Returns a status with an overview that has something of each kind, and what a display has to say
/// of it.
pub fn with_overview(status: Status) -> (Picture, [&'static str; 4]) {
    let overview = serde_json::json!({
        "elsewhere": [{
            "node": "beta", "group": "www", "checks": [],
            "services": [{ "name": "db", "state": "stopping" }],
        }],
        "moves": [{
            "group": "www", "from": "beta", "to": "alpha", "ago_ms": 9, "why": "fire",
        }],
        "killed": ["beta"],
        "replicas": [{
            "group": "www", "node": "beta", "role": "unpromoted", "promoted": false,
            "joining": false, "lag_ms": 2000, "failover": "loses-recent",
        }],
    });
    let overview = serde_json::from_value(overview).expect("an overview");
    (
        Picture::Report(Box::new(Status { overview, ..status })),
        ["on beta: service db: stopping", "fire", "killed", "beta unpromoted, lag 2"],
    )
}
