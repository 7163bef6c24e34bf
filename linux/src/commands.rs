//! The released names below `lifesign::commands`.

pub mod advise {
    pub use crate::copies::displays::Observation;
    pub use lifesign_tools::advise::delays::Delays;
    pub use lifesign_tools::advise::{Advice, Row, Source, Timing};
}

pub mod agreed {
    pub use lifesign_tools::active_config::{Applied, InForce, apply, in_force};
}

pub mod check {
    pub use crate::copies::commands::{Check, missing_adapters};
    pub use lifesign_tools::check::bounds::{Bounds, Swap, longest_switchover};
    pub use lifesign_tools::check::{GroupCheck, Survives, Terms, expected};

    pub mod line {
        pub use lifesign_tools::check::line::LineCheck;
    }

    pub mod watchdog {
        pub use lifesign_tools::check::watchdog::WatchdogCheck;
    }

    pub mod witness {
        pub use lifesign_tools::check::witness::{WitnessCheck, WitnessedCheck};
    }
}

pub mod dongle {
    pub use lifesign_tools::dongle::{Absence, DongleError};

    pub mod client {
        pub use lifesign_tools::dongle::client::{Client, Received, Timed};
    }

    pub mod history {
        pub use crate::copies::dongle::History;
        pub use lifesign_tools::dongle::history::Entry;
    }

    pub mod line {
        pub use lifesign_tools::dongle::line::{COMMON_SPEEDS, Line, LineError, LineErrorKind};
    }

    pub mod measure {
        pub use lifesign_tools::dongle::measure::{Rate, Reading, Spans, step};
    }

    pub mod provision {
        pub use crate::copies::dongle::Provisioning;
        pub use lifesign_tools::dongle::provision::ProvisionOptions;
    }

    pub mod state {
        pub use crate::copies::dongle::DongleState;
        pub use lifesign_tools::dongle::state::{Port, Room, cause};
    }

    pub mod trial {
        pub use lifesign_tools::dongle::trial::{ClockTrial, Size, Trial, run};
    }

    pub mod try_reset {
        pub use crate::copies::dongle::ResetTest;
    }
}

pub mod drill {
    pub use lifesign_tools::drill::{Drill, Switchover, drill};

    pub mod schedule {
        pub use lifesign_tools::drill::schedule::{MONTHLY, commands, times};
    }
}

pub mod init {
    pub use lifesign_tools::init::answers::Question;
    pub use lifesign_tools::init::{
        Administrator, Given, InitError, KEY_FILE, OFFER_SPAN, Places, SETTINGS, WITNESS_SETTINGS,
    };

    pub mod facts {
        pub use lifesign_tools::init::facts::{Facts, Network};
    }

    pub mod first {
        pub use lifesign_tools::init::first::run;
    }

    pub mod join {
        pub use lifesign_tools::init::join::run;
    }

    pub mod plan {
        pub use lifesign_tools::init::plan::{End, Plan, Witness};
    }

    pub mod surroundings {
        pub use lifesign_tools::init::surroundings::{Here, Surroundings};
    }
}

pub mod keepalived {
    pub use lifesign_host::config::keepalived::Fault;
    pub use lifesign_tools::keepalived::{ImportError, import};
}

pub mod keygen {
    pub use lifesign_tools::keygen::{KeygenError, Task, run};
}

pub mod layers {
    pub use crate::copies::commands::Layers;
    pub use lifesign_tools::layers::{Caches, Client, GroupLayers, Keeps, Layer};
}

pub mod linux_ha {
    pub use crate::copies::commands::{Imported, import};
    pub use lifesign_tools::linux_ha::{Choices, ImportError, NodeAddress, Witness};

    pub use crate::settings::authkeys::fault;

    pub mod directive {
        pub use lifesign_tools::linux_ha::directive::{
            DIRECTIVES, Directive, Reader, Verdict, find, table,
        };
    }

    pub mod ha_cf {
        pub use lifesign_tools::linux_ha::ha_cf::{AutoFailback, HaCf, Located, Remark};
    }

    pub mod haresources {
        pub use lifesign_tools::linux_ha::haresources::{
            Resource, ResourceGroup, ResourceKind, parse,
        };

        pub mod address {
            pub use lifesign_tools::linux_ha::haresources::address::AddressText;
        }
    }

    pub mod line {
        pub use lifesign_tools::linux_ha::line::Line;
    }

    pub mod medium {
        pub use lifesign_tools::linux_ha::medium::{Delivery, Media, SerialMedium, UdpMedium};
    }

    pub mod respawn {
        pub use lifesign_tools::linux_ha::respawn::Respawned;
    }

    pub mod span {
        pub use lifesign_tools::linux_ha::span::{SPAN_HINT, boolean, span};
    }

    pub mod stonith {
        pub use lifesign_tools::linux_ha::stonith::Device;
    }

    pub mod surroundings {
        pub use lifesign_tools::linux_ha::surroundings::{Machine, Network, Surroundings};
    }

    pub mod tool {
        pub use crate::copies::displays::{cl_status, meant};
        pub use lifesign_tools::linux_ha::tool::ToolOutput;
    }
}

pub mod operate {
    pub use crate::copies::control::{report, status};
    pub use lifesign_tools::operate::admin::{AdminCommand, run_admin_command};
    pub use lifesign_tools::operate::{Move, Outcome, confirm, relocate};
}

pub mod replay {
    pub use lifesign_tools::replay::{Outcome, ReplayError, ReplayOptions, run};

    pub mod moment {
        pub use lifesign_tools::replay::moment::Moment;
    }

    pub mod player {
        pub use crate::copies::view::Player;
        pub use lifesign_tools::replay::player::{Counts, Difference, Step};
    }

    pub mod segment {
        pub use crate::copies::view::Segment;
        pub use lifesign_tools::replay::segment::{Ending, Entries, ReadError};
    }
}

pub mod status {
    pub use crate::copies::displays::{glance, render_status as render};

    pub use crate::control::verdict::{Health, judge};

    pub mod witness {
        pub use crate::copies::displays::render_witness as render;
    }
}

pub mod top {
    pub use crate::copies::displays::Top;
    pub use lifesign_tools::top::action::Action;
    pub use lifesign_tools::top::{Effect, Key};
}

pub mod why {
    pub use crate::copies::displays::render_why as render;
}
