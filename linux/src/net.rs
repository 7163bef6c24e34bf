//! The released names below `lifesign::net`.

pub mod address {
    pub use lifesign_net::virtual_ip::Addresses;
    pub use lifesign_net::virtual_ip::counters::{Counters, MAX_ADDRESSES, Taken};
    pub use lifesign_net::virtual_ip::interface_choice::{AdapterStatus, AdapterStatus as Seat};
    pub use lifesign_net::virtual_ip::interface_set::{NetworkAdapters, NetworkAdapters as Seats};
    pub use lifesign_net::virtual_ip::neighbour_questions::Learned;
    pub use lifesign_net::virtual_ip::place::ServiceAddress;
    pub use lifesign_net::virtual_ip::take_down::TakeDown;

    pub use crate::net::address::mac::MacPlan;

    pub mod error {
        pub use lifesign_net::virtual_ip::error::Error;
    }

    pub mod event {
        pub use lifesign_net::virtual_ip::event::AddressEvent;
    }

    pub mod lease {
        pub use lifesign_net::virtual_ip::lease::enforcer::{Enforcer, EnforcerChoice, Refusal};
    }

    pub mod mac {
        pub use lifesign_net::virtual_ip::mac::{GroupMac, MacOn, MacPlan, written};
    }

    pub mod monitor {
        pub use lifesign_net::virtual_ip::monitor::{Change, Monitor};
    }

    pub mod netlink {
        pub use lifesign_net::virtual_ip::netlink::Netlink;
        pub use lifesign_net::virtual_ip::netlink::listed::{Adapter, Installed, Neighbour};
    }

    pub mod route {
        pub use lifesign_net::virtual_ip::route::{HostRoute, PROTOCOL};
    }
}

pub mod connections {
    pub use lifesign_net::connections::{
        Connection, EVERY, Known, MAX_CONNECTION_LEN, MEMORY, MOST_KNOWN, MOST_LISTED, Own,
    };

    pub mod destroy {
        pub use lifesign_net::connections::destroy::{Destroyed, destroy};
    }

    pub mod list {
        pub use lifesign_net::connections::list::connections;
    }

    pub mod note {
        pub use lifesign_net::connections::note::{
            Heard, MARK, MAX_NOTE_LEN, NoteError, Origin, ROOM, decode, encode, is_note, keys,
        };
    }

    pub mod tickle {
        pub use lifesign_net::connections::tickle::{BURST, Tickler, Tickling, V6_READY};
    }
}

pub mod link {
    pub use lifesign_net::link::state::{State, Statistics};
    pub use lifesign_net::link::{Audience, BATCH, Link, LinkSpec, Source, Specification, Verdict};

    pub mod backoff {
        pub use lifesign_net::link::backoff::BackOff;
    }

    pub mod ether {
        pub use lifesign_net::link::ether::{ETHERTYPE, EtherSpec, VLANS, judge_ethertype};
    }

    pub mod failure {
        pub use lifesign_net::link::failure::{Failure, Failures, OpenError};
    }

    pub mod filter {
        pub use lifesign_net::link::filter::{Instruction, cluster_frames, member_frames};
    }

    pub mod serial {
        pub use lifesign_net::link::serial::{
            Answer, MAX_PORTS, SPEED, SPEEDS, SerialLink, SerialSpec, line_time,
        };

        pub mod diagnosis {
            pub use lifesign_net::link::serial::diagnosis::Diagnosis;
        }

        pub mod port {
            pub use lifesign_net::link::serial::port::{GarbageCounts, Port, PortStatistics};
        }

        pub mod terminal {
            pub use lifesign_net::link::serial::terminal::{
                LineErrors, LowLatency, Refused, Terminal,
            };
        }
    }

    pub mod udp {
        pub use lifesign_net::link::udp::{Delivery, UdpSpec};
    }
}

pub mod prober {
    pub use lifesign_net::prober::{Log, PERIOD_US, Prober, Questions};
}

pub mod standing {
    pub use lifesign_node::standing::{ReplicaRole, Score, Standing};
}

pub mod texts {
    pub use lifesign_net::config_transfer::{
        FileId, Message, PIECE_LEN, PIECES, What, decode, encode, id_of, is_text, keys,
    };
}
