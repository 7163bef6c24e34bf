//! The released names below `lifesign::lab`.

pub use crate::system::stopwatch;

pub mod client {
    pub use lifesign_lab::client::Client;

    pub use crate::net::prober::{Log, PERIOD_US};
}

pub mod cluster {
    pub use lifesign_lab::cluster::{Cluster, ClusterError};
}

pub mod demo {
    pub use lifesign_lab::demo::{DemoError, Options, run};
}

pub mod dongle {
    pub use lifesign_lab::dongle::{DONGLE, Dongle, PULSE_MS, device, vouch_for_lines};
}

pub mod dongle_emulator {
    pub use lifesign_lab::dongle_emulator::{Happening, Options, run};
}

pub mod emulator {
    pub use lifesign_lab::emulator::{Board, Emulator, Missing, command, image};

    pub mod monitor {
        pub use lifesign_lab::emulator::monitor::{Event, Monitor};
    }

    pub mod trace {
        pub use lifesign_lab::emulator::trace::{Pulse, pulses};
    }
}

pub mod example {
    pub use lifesign_lab::example::{KEY, PAIR, QUORUM_SERVER, WITH_DONGLE};
}

pub mod fabric {
    pub use lifesign_lab::fabric::{ALL_PPM, EthernetAddress, Fabric, MAX_PORTS, PortSet};
}

pub mod laboratory {
    pub use lifesign_lab::laboratory::plan::{MachinePlan, Plan, Role};
    pub use lifesign_lab::laboratory::{Lab, LabError};
}

pub mod machine {
    pub use lifesign_lab::machine::{
        FIRST_PROCESS, Machine, Process, ROLE, play_role, serve_as_first_process,
    };
}

pub mod namespace {
    pub use lifesign_net::namespace::{
        Error, MAIN, TIME_LIMIT_SECONDS, Users, end_with_starter, enter, isolate, player,
        raise_loopback,
    };

    pub mod cable {
        pub use lifesign_net::namespace::cable::{
            give, index_of, lay, remove, rename, send, settle, silence, switch,
        };
    }

    pub mod elsewhere {
        pub use lifesign_net::namespace::elsewhere::Elsewhere;
    }
}

pub mod null_modem {
    pub use lifesign_lab::null_modem::{End, FLOOD_SPEED, Faults, Side, Traffic, Wire};
}

pub mod observer {
    pub use lifesign_lab::observer::{Observer, ROUND_US, SILENCE_US, Span, UNANSWERED_ROUNDS};
}

pub mod picture {
    pub use lifesign_lab::picture::{
        Health, Look, MachineView, Picture, Screen, View, draw, shortened,
    };
}

pub mod question {
    pub use lifesign_lab::question::{ASKER, asker_of, asker_reply, questions, speaks_for};
}

pub mod scene {
    pub use lifesign_lab::scene::Scene;
    pub use lifesign_lab::scene::outcome::Outcome;
}

pub mod show {
    pub use lifesign_lab::show::Show;
}

pub mod stage {
    pub use lifesign_lab::stage::answer::{Bounds, is_complete};
    pub use lifesign_lab::stage::error::StageError;
    pub use lifesign_lab::stage::family::Family;
    pub use lifesign_lab::stage::witness::Arbiter;
    pub use lifesign_lab::stage::{PATIENCE_US, SERVERS, Stage};
}

pub mod switch {
    pub use lifesign_lab::switch::{Counters, PortPlan, Record, Server, Switch, Watched};
}

pub mod traffic {
    pub use lifesign_lab::traffic::{Calls, Traffic};
}

pub mod watchdog {
    pub use lifesign_lab::watchdog::{Dial, Kind, Watchdog};
}
