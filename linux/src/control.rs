//! The released names below `lifesign::control`.

pub use crate::control::protocol::{
    Command, Gap, LONGEST_REQUEST, LONGEST_RESPONSE, Picture, Request, Response, VERSION,
};

pub mod client {
    pub use crate::copies::control::{Conversation, ReceivedLine, ReceivedLine as Heard, ask};
    pub use lifesign_control::client::AskError;
}

pub mod explain {
    pub use lifesign_control::explain::{
        Explanation, Names, both, cut_off, maintenance, obstacle, penalised, reason, unguarded,
        unplaced, unsaid,
    };

    pub use crate::state::recording::entry::Penalty;
}

pub mod follow {
    pub use crate::copies::control::{Follower, Sight};
}

pub mod notice {
    pub use lifesign_control::notice::Notice;
    pub use lifesign_host::config::notify::EventKind as Kind;
}

pub mod protocol {
    pub use crate::copies::report::{Picture, Response};
    pub use lifesign_control::protocol::{
        Command, Gap, LONGEST_REQUEST, LONGEST_RESPONSE, Request, VERSION,
    };
}

pub mod report {
    pub use crate::copies::report::Alert;
    pub use crate::copies::report::PeerReport;
    pub use crate::copies::report::QuorumReport;
    pub use crate::copies::report::{GroupReport, Report};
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
    pub use lifesign_control::report::news::Decision;
    pub use lifesign_control::report::peer::{PeerKind, PeerLinkReport, PeerState};
    pub use lifesign_control::report::pending::{PendingReport, PendingSettingReport};
    pub use lifesign_control::report::quorum::ModuleReport;
    pub use lifesign_control::report::readiness::{CheckReport, ReadinessReport, StandingReport};
    pub use lifesign_control::report::recording::RecordingReport;
    pub use lifesign_control::report::role::GroupRole;
    pub use lifesign_control::report::timing::TimingReport;
    pub use lifesign_control::report::watchdog::{WatchdogReport, WatchdogResetReport};
    pub use lifesign_control::report::{
        LinkReport, NodeState, ServiceReport, VERSION, VoterReport, millis,
    };

    pub mod witness {
        pub use crate::copies::report::{ClusterReport, WitnessReport, WitnessedNode};
        pub use lifesign_control::report::witness::LivePromise;
    }
}

pub mod server {
    pub use crate::copies::control::Control;
    pub use lifesign_control::server::watchers::{MOST_WATCHERS, WATCHER_PATIENCE};
    pub use lifesign_control::server::{ConnectionId, ControlError, MOST_CONNECTIONS, PATIENCE};
}

pub mod summary {
    pub use crate::copies::displays::Holding;
    pub use crate::copies::displays::{Summarised, Summary};
    pub use lifesign_control::summary::lateness::Calm;
    pub use lifesign_control::summary::next_failure::NextFailure;
}

pub mod verdict {
    pub use crate::copies::displays::judge;
    pub use lifesign_control::verdict::Health;
}

pub mod view {
    pub use crate::copies::view::View;
    pub use lifesign_control::view::Surroundings;
}
