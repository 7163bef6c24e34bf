//! The released names below `lifesign::settings`.

pub use crate::copies::settings::Client;
pub use crate::copies::settings::{Target, Way};
pub use lifesign_host::config::callers::Callers;
pub use lifesign_host::config::link::ether::EtherLinkSettings;
pub use lifesign_host::config::link::serial::SerialLinkSettings;
pub use lifesign_host::config::link::udp::UdpLinkSettings;
pub use lifesign_host::config::link::{Link, LinkKind};
pub use lifesign_host::config::network::Network;
pub use lifesign_host::config::notify::EventKind;
pub use lifesign_host::config::watchdog::Watchdog;
pub use lifesign_host::config::{LONGEST_FILE, LoadError, host_name};

pub use crate::settings::model::{Group, Node, Service, Settings};

pub mod authkeys {
    pub use lifesign_host::config::authkeys::Authkeys;

    pub mod fault {
        pub use lifesign_host::config::authkeys::fault::{Fault, Faults, File, Place, shown};
    }
}

pub mod change {
    pub use crate::copies::settings_methods::Change;
    pub use crate::copies::settings_methods::effects;
    pub use crate::copies::settings_methods::needs_stop;
    pub use lifesign_host::config::change::needs::Needs;
    pub use lifesign_host::config::change::{Circumstances, Waiting};
}

pub mod key {
    pub use crate::copies::settings_methods::load_for;
    pub use lifesign_host::config::key::{
        KeyError, KeyFile, Kind, load, load as load_for_dongle, verb,
    };
}

pub mod line {
    pub use lifesign_host::config::line::{LineLoad, MOST_PERCENT, Overload, SPEEDS};
}

pub mod mistake {
    pub use lifesign_host::config::mistake::{Mistake, Mistakes};
}

pub mod model {
    pub use crate::copies::settings::{Group, Replica, Service, Settings};
    pub use lifesign_host::config::model::Node;
    pub use lifesign_host::config::model::service::LeftOut;

    pub mod agent {
        pub use crate::copies::agent::{Agent, Kind, Places};
        pub use lifesign_host::config::model::agent::{Convention, Parameter, instance};
    }

    pub mod fence {
        pub use crate::copies::settings_methods::{fences_of, has_line, means_against};
        pub use lifesign_host::config::model::fence::{Fence, Kind, LINE_LIMIT};
    }

    pub mod ocf {
        pub use crate::copies::agent::{environment, surroundings};
    }

    pub mod own {
        pub use crate::copies::agent::Own;
        pub use lifesign_host::config::model::built_in::Fault;

        pub mod dns {
            pub use lifesign_host::config::model::built_in::dns::Plan;
            pub use lifesign_host::config::model::built_in::dns::domain_name::DomainName;
        }

        pub mod route {
            pub use crate::copies::agent::RoutePlan;
        }
    }
}

pub mod numbers {
    pub use crate::copies::numbers::{Numbered, Numbers};
    pub use lifesign_host::config::numbers::{MOST_GROUPS, member_name};
}

pub mod profile {
    pub use lifesign_host::config::profile::Profile;
}

pub mod ready {
    pub use crate::copies::settings::{Check, Probe};
}

pub mod routing {
    pub use crate::copies::numbers::Routing;
}

pub mod safety {
    pub use lifesign_host::config::safety::{ROUND_TRIP, Shortfall, UnsafeError, cluster_id};
}

pub mod value {
    pub use lifesign_host::config::value::{LEAST_BOUND, MOST_BOUND};
}

pub mod webhook {
    pub use crate::copies::url::Address;
}

pub mod witness {
    pub use lifesign_host::config::witness::{WitnessSettings, WitnessedCluster, place_of_witness};
}
