//! The released names below `lifesign::settings`.

pub use lifesign_host::config::callers::Callers;
pub use lifesign_host::config::client::Client;
pub use lifesign_host::config::link::ether::EtherLinkSettings;
pub use lifesign_host::config::link::serial::SerialLinkSettings;
pub use lifesign_host::config::link::udp::UdpLinkSettings;
pub use lifesign_host::config::link::{Link, LinkKind};
pub use lifesign_host::config::network::Network;
pub use lifesign_host::config::notify::{EventKind, Target, Way};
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
    pub use lifesign_host::config::change::active::needs_stop;
    pub use lifesign_host::config::change::effects::effects;
    pub use lifesign_host::config::change::needs::Needs;
    pub use lifesign_host::config::change::{Change, Circumstances, Waiting};
}

pub mod key {
    pub use lifesign_host::config::key::{
        KeyError, KeyFile, Kind, load, load as load_for_dongle, load_for, verb,
    };
}

pub mod line {
    pub use lifesign_host::config::line::{LineLoad, MOST_PERCENT, Overload, SPEEDS};
}

pub mod mistake {
    pub use lifesign_host::config::mistake::{Mistake, Mistakes};
}

pub mod model {
    pub use lifesign_host::config::model::{Group, LeftOut, Node, Replica, Service, Settings};

    pub mod agent {
        pub use lifesign_host::config::model::agent::{
            Agent, Convention, Kind, Parameter, Places, instance,
        };
    }

    pub mod fence {
        pub use lifesign_host::config::model::fence::{
            Fence, Kind, LINE_LIMIT, fences_of, has_line, means_against,
        };
    }

    pub mod ocf {
        pub use lifesign_host::config::model::ocf::{environment, surroundings};
    }

    pub mod own {
        pub use lifesign_host::config::model::built_in::{Fault, Own};

        pub mod dns {
            pub use lifesign_host::config::model::built_in::dns::Plan;
            pub use lifesign_host::config::model::built_in::dns::domain_name::DomainName;
        }

        pub mod route {
            pub use lifesign_host::config::model::built_in::route::RoutePlan;
        }
    }
}

pub mod numbers {
    pub use lifesign_host::config::numbers::{MOST_GROUPS, Numbered, Numbers, member_name};
}

pub mod profile {
    pub use lifesign_host::config::profile::Profile;
}

pub mod ready {
    pub use lifesign_host::config::health_check::{Check, Probe};
}

pub mod routing {
    pub use lifesign_host::config::routing::Routing;
}

pub mod safety {
    pub use lifesign_host::config::safety::{ROUND_TRIP, Shortfall, UnsafeError, cluster_id};
}

pub mod value {
    pub use lifesign_host::config::value::{LEAST_BOUND, MOST_BOUND};
}

pub mod webhook {
    pub use lifesign_host::config::webhook::Address;
}

pub mod witness {
    pub use lifesign_host::config::witness::{WitnessSettings, WitnessedCluster, place_of_witness};
}
