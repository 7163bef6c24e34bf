//! The released names below `lifesign::process`.

pub mod agent {
    pub use crate::copies::agent::{command, limit};
    pub use lifesign_host::process::agent::Call;
    pub use lifesign_node::service::Action;

    pub use crate::settings::model::agent::{Agent, Kind, Parameter, Places, instance};

    pub mod attempt {
        pub use crate::copies::commands::all;
        pub use lifesign_agents::fence_test::Attempt;
    }

    pub mod convention {
        pub use lifesign_host::process::agent::convention::{Judgement, Patience, judge};

        pub use crate::settings::model::agent::Convention;
    }

    pub mod fence {
        pub use lifesign_host::process::agent::fence::{deed_word, judge};

        pub use crate::settings::model::fence::{
            Fence, Kind, LINE_LIMIT, fences_of, has_line, means_against,
        };
    }

    pub mod inspect {
        pub use crate::copies::settings_methods::inspect;
        pub use lifesign_host::process::agent::inspect::Lack;
    }

    pub mod metadata {
        pub use lifesign_host::process::agent::metadata::{Known, Metadata};
    }

    pub mod ocf {
        pub use lifesign_host::process::agent::ocf::{DEGRADED, NOT_RUNNING, SUCCESS, call, name};

        pub use crate::settings::model::ocf::{environment, surroundings};
    }

    pub mod own {
        pub use crate::copies::agent::{Deed, run};

        pub use crate::settings::model::own::{Fault, Own};

        pub mod primary {
            pub use lifesign_host::process::agent::built_in::primary::Primary;
        }

        pub mod record {
            pub use lifesign_host::config::model::built_in::dns::domain_name::DomainName;
            pub use lifesign_host::process::agent::built_in::record::{
                Change, Failure, Holder, Zone, give_up, look, take,
            };

            pub use crate::settings::model::own::dns::Plan;
        }

        pub mod route {
            pub use crate::settings::model::own::route::RoutePlan;
        }

        pub mod secret {
            pub use lifesign_host::process::agent::built_in::secret::read;
            pub use lifesign_host::process::agent::built_in::tsig::{Algorithm, Key};
        }
    }
}

pub mod executor {
    pub use lifesign_host::process::executor::{
        Executor, GRACE, INPUT_LEN_MAX, MESSAGE_LEN_MAX, OUTPUT_LEN_MAX, PATH, Started,
        SubmitError, run_here, start, start_with,
    };

    pub use crate::system::socket_pair::pair;

    pub mod identity {
        pub use lifesign_host::process::executor::identity::{Identity, NoUser};
    }

    pub mod message {
        pub use lifesign_host::process::executor::message::{
            Command, Outcome, Place, Reply, Request, Secret, last_words,
        };
    }

    pub mod secret {
        pub use lifesign_host::process::executor::secret::first_line;
    }

    pub mod server {
        pub use lifesign_host::process::executor::server::{serve, serve_with};
    }

    pub mod work {
        pub use lifesign_host::process::executor::work::Work;
    }
}

pub mod probe {
    pub use crate::copies::probe::Try;
}

pub mod supervisor {
    pub use crate::copies::supervisor::{Parted, Post, Supervisor, Tools};
    pub use crate::copies::supervisor::{way, ways};
    pub use lifesign_host::process::supervisor::farewell::Way;
}

pub mod watchdog {
    pub use lifesign_host::process::watchdog::{Bowl, Limit};

    pub mod device {
        pub use lifesign_host::process::watchdog::device::{
            ANSWER_LEN, Call, DISABLE, Device, ENABLE, Info, MAGIC, MAGIC_CLOSE, holder, nowayout,
        };
    }

    pub mod feeder {
        pub use lifesign_host::process::watchdog::feeder::{
            Facts, Feeder, Feeding, Keeper, Parted, Plan, State, part,
        };
    }

    pub mod note {
        pub use lifesign_host::process::watchdog::note::{Note, Scribe, path, withdraw};
    }
}

pub mod webhook {
    pub use crate::copies::url::post;

    pub use crate::settings::webhook::Address;
}
