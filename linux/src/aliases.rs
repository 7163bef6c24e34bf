//! The paths of late 0.1 that 0.2.0 has kept as aliases.

pub use crate::commands::{check, keygen, layers, status, why};
pub use crate::control::{explain, notice, view};
pub use crate::lab::{namespace, null_modem as wire};
pub use crate::net::{address, connections, link};
pub use crate::process::{agent, supervisor, watchdog, webhook};
pub use crate::state::{admin as decree, recording as record, tokens as reservation};
pub use crate::system::{clock, log, realtime, service_manager as notify, text as page};

pub mod demo {
    pub use crate::lab::demo::{DemoError, Options, run};
    pub use crate::lab::{
        client, cluster, demo, dongle, dongle_emulator, emulator, example, fabric, laboratory,
        laboratory as lab, machine, namespace, null_modem, observer, picture, question, scene,
        show, stage, switch, traffic, watchdog,
    };
    pub use crate::system::stopwatch;
}

pub mod dongle {
    pub use crate::commands::dongle::{
        Absence, DongleError, history, line, measure, state, trial, try_reset,
    };
    pub use crate::lab::dongle_emulator as emulate;

    pub mod client {
        pub use crate::commands::dongle::client::{Client, Received, Received as Heard, Timed};
    }

    pub mod picture {
        pub use crate::commands::dongle::state::{
            DongleState, DongleState as Picture, Port, Room, cause,
        };
    }

    pub mod provision {
        pub use crate::commands::dongle::provision::{
            ProvisionOptions, ProvisionOptions as Wish, Provisioning, Provisioning as Plan,
        };
    }
}

pub mod executor {
    pub use crate::process::executor::{
        Executor, GRACE, INPUT_LEN_MAX, MESSAGE_LEN_MAX, OUTPUT_LEN_MAX, PATH, Started,
        SubmitError, identity, message, run_here, secret, server, start, start_with, work,
    };
    pub use crate::system::persist;
    pub use crate::system::socket_pair::pair;
}

pub mod heartbeat {
    pub use crate::commands::linux_ha::{
        Choices, ImportError, Imported, NodeAddress, Witness, directive, haresources, import, line,
        respawn, span, stonith, surroundings,
    };
    pub use crate::settings::authkeys;
    pub use crate::settings::authkeys::fault;

    pub mod ha_cf {
        pub use crate::commands::linux_ha::ha_cf::{
            AutoFailback, HaCf, Located, Located as Said, Remark,
        };
    }

    pub mod medium {
        pub use crate::commands::linux_ha::medium::{
            Delivery, Delivery as Way, Media, SerialMedium, UdpMedium,
        };
    }

    pub mod tool {
        pub use crate::commands::linux_ha::tool::{
            ToolOutput, ToolOutput as Told, cl_status, meant,
        };
    }
}

pub mod operate {
    pub use crate::commands::operate::{
        AdminCommand, AdminCommand as Lasting, run_admin_command, run_admin_command as say,
    };

    pub use crate::commands::operate::{Move, Outcome, confirm, relocate, report, status};
}

pub mod replay {
    pub use crate::commands::replay::{
        Outcome, ReplayError, ReplayOptions, ReplayOptions as Question, moment, player, run,
        segment,
    };
}

pub mod report {
    pub use crate::control::report::{
        AdapterReport, AdapterReport as SeatReport, AdminStateReport,
        AdminStateReport as WordReport, AgreementReport, Alert, ApplyReport, ApplyStage,
        ChangeReport, CheckReport, ClientReport, ConnectionsReport, Decision, DongleReport,
        EnforcerReport, FailoverReport, FailuresReport, FenceReport, FencedReport, GroupReport,
        GroupRole, HistoryReport, IpSideReport, Lateness, LineErrorsReport, LinkReport,
        ModuleReport, NetworkReport, NodeState, OutagesReport, PeerKind, PeerLinkReport,
        PeerReport, PeerState, PendingReport, PendingSettingReport, PingReport, PortReport,
        QuorumReport, ReadinessReport, RecordingReport, RefusalReport, Report, RestartsReport,
        ServiceReport, StandingReport, TimingReport, VERSION, VoterReport, WatchdogReport,
        WatchdogResetReport, WatchdogResetReport as BiteReport, millis, witness,
    };
}
