//! The released names below `lifesign::control`.

pub use crate::control::protocol::{
    Command, Gap, LONGEST_REQUEST, LONGEST_RESPONSE, Picture, Request, Response, VERSION,
};

pub mod client {
    pub use lifesign_control::client::{
        AskError, Conversation, ReceivedLine, ReceivedLine as Heard, ask,
    };
}

pub mod explain {
    pub use lifesign_control::explain::{
        Explanation, Names, both, cut_off, maintenance, obstacle, penalised, reason, unguarded,
        unplaced, unsaid,
    };

    pub use crate::state::recording::entry::Penalty;
}

pub mod follow {
    pub use lifesign_control::follow::{Follower, Sight};
}

pub mod notice {
    pub use lifesign_control::notice::Notice;
    pub use lifesign_host::config::notify::EventKind as Kind;
}

pub mod protocol {
    pub use lifesign_control::protocol::{
        Command, Gap, LONGEST_REQUEST, LONGEST_RESPONSE, Picture, Request, Response, VERSION,
    };
}

pub mod report {
    pub use lifesign_control::report::active_config::{AgreementReport, ChangeReport};
    pub use lifesign_control::report::admin_state::AdminStateReport;
    pub use lifesign_control::report::apply::{ApplyReport, ApplyStage, RefusalReport};
    pub use lifesign_control::report::client::ClientReport;
    pub use lifesign_control::report::connections::ConnectionsReport;
    pub use lifesign_control::report::enforcer::EnforcerReport;
    pub use lifesign_control::report::failover::FailoverReport;
    pub use lifesign_control::report::failures::{FailuresReport, RestartsReport};
    pub use lifesign_control::report::fence::{FenceReport, FencedReport};
    pub use lifesign_control::report::history::{HistoryReport, OutagesReport};
    pub use lifesign_control::report::lateness::Lateness;
    pub use lifesign_control::report::line::{
        DongleReport, IpSideReport, LineErrorsReport, PingReport, PortReport,
    };
    pub use lifesign_control::report::network::{AdapterReport, NetworkReport};
    pub use lifesign_control::report::news::{Alert, Decision};
    pub use lifesign_control::report::peer::{PeerKind, PeerLinkReport, PeerReport, PeerState};
    pub use lifesign_control::report::pending::{PendingReport, PendingSettingReport};
    pub use lifesign_control::report::quorum::{ModuleReport, QuorumReport};
    pub use lifesign_control::report::readiness::{CheckReport, ReadinessReport, StandingReport};
    pub use lifesign_control::report::recording::RecordingReport;
    pub use lifesign_control::report::role::GroupRole;
    pub use lifesign_control::report::timing::TimingReport;
    pub use lifesign_control::report::watchdog::{WatchdogReport, WatchdogResetReport};
    pub use lifesign_control::report::{
        GroupReport, LinkReport, NodeState, Report, ServiceReport, VERSION, VoterReport, millis,
    };

    pub mod witness {
        pub use lifesign_control::report::witness::{
            ClusterReport, LivePromise, WitnessReport, WitnessedNode,
        };
    }
}

pub mod server {
    pub use lifesign_control::server::watchers::{MOST_WATCHERS, WATCHER_PATIENCE};
    pub use lifesign_control::server::{
        ConnectionId, Control, ControlError, MOST_CONNECTIONS, PATIENCE,
    };
}

pub mod summary {
    pub use lifesign_control::summary::holding::Holding;
    pub use lifesign_control::summary::lateness::Calm;
    pub use lifesign_control::summary::next_failure::NextFailure;
    pub use lifesign_control::summary::{Summarised, Summary};
}

pub mod verdict {
    pub use lifesign_control::verdict::{Health, judge};
}

pub mod view {
    pub use crate::copies::view::View;
    pub use lifesign_control::view::Surroundings;
}
