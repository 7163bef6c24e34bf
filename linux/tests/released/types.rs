//! What a program uses that reads settings or asks a daemon, with its types.

mod settings {
    use lifesign::address::lease::EnforcerChoice;
    use lifesign::address::mac::GroupMac;
    use lifesign::address::{MacPlan, Seats, ServiceAddress};
    use lifesign::agent::Agent;
    use lifesign::agent::convention::Convention;
    use lifesign::agent::fence::Fence;
    use lifesign::link::LinkSpec;
    use lifesign::link::udp::{Delivery, UdpSpec};
    use lifesign::notice::Kind;
    use lifesign::settings::line::{LineLoad, Overload};
    use lifesign::settings::mistake::Mistakes;
    use lifesign::settings::profile::Profile;
    use lifesign::settings::safety::{Shortfall, UnsafeError};
    use lifesign::settings::{
        Callers, Client, EtherLinkSettings, Group, LONGEST_FILE, Link, LinkKind, LoadError,
        Network, Node, SerialLinkSettings, Service, Settings, Target, UdpLinkSettings, Watchdog,
        Way, host_name,
    };
    use lifesign::webhook::Address;
    use lifesign_core::config::{Config, Lease, Timing};
    use lifesign_core::frame::LinkClass;
    use lifesign_core::group::{Failback, GroupId, GroupSet, Guard};
    use lifesign_core::node::{LinkId, NodeId, NodeSet};
    use lifesign_core::quorum::Quorum;
    use lifesign_core::time::Duration;
    use std::net::IpAddr;
    use std::path::{Path, PathBuf};

    const _: fn(Callers) -> (Vec<IpAddr>, bool) = |it| (it.refresh, it.tickle);

    const _: fn(Client) -> (String, Vec<String>, Option<String>, Vec<NodeId>, Duration) =
        |it| (it.name, it.command, it.user, it.nodes, it.stop_limit);
    const _: fn(&Client, NodeId) -> bool = Client::runs_on;

    const _: fn(EtherLinkSettings) -> (Vec<String>, u16, Option<u16>, bool) =
        |it| (it.adapters, it.ethertype, it.vlan, it.broadcast);
    const _: fn(&EtherLinkSettings, NodeId) -> Option<&str> = EtherLinkSettings::adapter;

    const _: fn(SerialLinkSettings) -> (Vec<Vec<PathBuf>>, u32, bool, Option<NodeId>, NodeSet) =
        |it| (it.devices, it.speed, it.low_latency, it.witness, it.resets);
    const _: fn(&SerialLinkSettings, NodeId) -> &[PathBuf] = SerialLinkSettings::devices;
    const _: fn(&SerialLinkSettings, NodeId) -> bool = SerialLinkSettings::reaches;

    const _: fn(UdpLinkSettings) -> (Vec<String>, Delivery, u16, Vec<(NodeId, IpAddr)>) =
        |it| (it.adapters, it.delivery, it.port, it.members);
    const _: fn(&UdpLinkSettings, NodeId) -> Option<IpAddr> = UdpLinkSettings::address;
    const _: fn(&UdpLinkSettings, NodeId) -> Option<&str> = UdpLinkSettings::adapter;
    const _: fn(&UdpLinkSettings, NodeId) -> Option<UdpSpec> = UdpLinkSettings::spec;
    const _: fn(&UdpLinkSettings, NodeId) -> Option<(NodeId, IpAddr)> =
        |it, me| UdpLinkSettings::peers(it, me).next();
    const _: fn(&UdpLinkSettings) -> Option<(NodeId, IpAddr)> =
        |it| UdpLinkSettings::witnesses(it).next();

    const _: fn(Link) -> (String, LinkKind) = |it| (it.name, it.kind);
    const _: fn(&Link) -> LinkClass = Link::class;
    const _: fn(&Link) -> Option<&UdpLinkSettings> = Link::udp;
    const _: fn(&Link) -> Option<&EtherLinkSettings> = Link::ether;
    const _: fn(&Link) -> Option<&SerialLinkSettings> = Link::serial;
    const _: fn(&Link, NodeId) -> bool = Link::reaches;
    const _: fn(&Link, NodeId) -> Option<&str> = Link::adapter;
    const _: fn(&Link, NodeId) -> String = Link::place;

    const _: fn(UdpLinkSettings) -> LinkKind = LinkKind::Udp;
    const _: fn(EtherLinkSettings) -> LinkKind = LinkKind::Ether;
    const _: fn(SerialLinkSettings) -> LinkKind = LinkKind::Serial;

    const _: fn(Network) -> (String, Vec<LinkId>, Vec<IpAddr>, Vec<IpAddr>, bool) =
        |it| (it.name, it.links, it.ask, it.services, it.parts_taken);

    const _: fn(Target) -> (Way, Vec<Kind>, Duration) = |it| (it.way, it.events, it.limit);

    const _: fn(Vec<String>) -> Way = Way::Command;
    const _: fn(String) -> Way = Way::Mail;
    const _: fn(Address) -> Way = Way::Webhook;

    const _: fn(Watchdog) -> (Vec<Option<PathBuf>>, Duration, Duration, bool) =
        |it| (it.devices, it.timeout, it.reset_limit, it.required);
    const _: fn(&Watchdog, NodeId) -> Option<&Path> = Watchdog::device;
    const _: fn(&Watchdog) -> Duration = Watchdog::overshoot;

    const _: fn(
        Settings,
    ) -> (
        String,
        PathBuf,
        PathBuf,
        PathBuf,
        Option<u64>,
        Profile,
        EnforcerChoice,
        Quorum,
        Timing,
        u32,
        Vec<Node>,
        Vec<String>,
        Vec<Link>,
        Option<Watchdog>,
        Vec<IpAddr>,
        Vec<Network>,
        Vec<Group>,
        Vec<Target>,
        Vec<Client>,
    ) = |it| {
        (
            it.cluster,
            it.key_file,
            it.state_dir,
            it.control,
            it.record,
            it.profile,
            it.enforcer,
            it.quorum,
            it.timing,
            it.clock_error,
            it.nodes,
            it.witnesses,
            it.links,
            it.watchdog,
            it.ping,
            it.networks,
            it.groups,
            it.notify,
            it.clients,
        )
    };
    const _: fn(&Settings, &Link) -> Option<LineLoad> = Settings::line_load;
    const _: fn(&Settings) -> Result<(), Overload> = Settings::check_lines;
    const _: fn(&Settings) -> Duration = Settings::round_trip;
    const _: fn(&Settings) -> usize = Settings::longest_frame;
    const _: fn(&Settings) -> usize = Settings::longest_witness_frame;
    const _: fn(&Settings, &Network, NodeId) -> Vec<String> = Settings::adapters_on;
    const _: fn(&Settings, NodeId) -> Vec<Seats> = Settings::seats;
    const _: fn(&Settings, IpAddr) -> Option<&Network> = Settings::network_of;
    const _: fn(&Settings, &Group, Duration) -> Lease = Settings::lease;
    const _: for<'a> fn(&'a Settings, &Group) -> Option<&'a Watchdog> =
        Settings::enforcing_watchdog;
    const _: fn(&Settings, &Group, Duration) -> Lease = Settings::lease_without_watchdog;
    const _: fn(&Settings, &Group, Duration) -> Result<Duration, Shortfall> = Settings::authority;
    const _: fn(&Settings, NodeId, Duration) -> Result<Config, UnsafeError> =
        Settings::engine_config;
    const _: fn(&Settings) -> u32 = Settings::digest;
    const _: fn(&Settings) -> String = Settings::agreement;
    const _: fn(&Path) -> Result<Settings, LoadError> = Settings::load;
    const _: fn(&Path) -> Result<(Settings, String), LoadError> = Settings::load_with_source;
    const _: fn(&str, &str) -> Result<Settings, Mistakes> = Settings::parse;
    const _: fn(&Settings, &str) -> Option<NodeId> = Settings::node;
    const _: fn(&Settings, &str) -> Result<NodeId, String> = Settings::known_node;
    const _: fn(&Settings, &str) -> Result<GroupId, String> = Settings::known_group;
    const _: fn(&Settings, &str) -> Option<GroupId> = Settings::group;
    const _: fn(&Settings, &Link, NodeId) -> Option<LinkSpec> = Settings::spec_of;
    const _: fn(&Settings) -> MacPlan = Settings::mac_plan;
    const _: fn(&Settings, NodeId) -> String = Settings::name_of;
    const _: fn(&Settings) -> Option<(NodeId, &str)> = |it| Settings::members(it).next();
    const _: fn(&Settings) -> Option<(LinkId, &Link)> = |it| Settings::links(it).next();
    const _: fn(&Settings) -> Option<(GroupId, &Group)> = |it| Settings::groups(it).next();

    const _: fn(Node) -> (String, u8, Vec<Fence>) = |it| (it.name, it.votes, it.fence);

    const _: fn(
        Group,
    ) -> (
        String,
        Guard,
        bool,
        Vec<ServiceAddress>,
        Option<GroupMac>,
        Vec<NodeId>,
        Option<NodeId>,
        Failback,
        Duration,
        Duration,
        Duration,
        u32,
        Vec<Service>,
        Callers,
        Option<GroupId>,
        GroupSet,
    ) = |it| {
        (
            it.name,
            it.guard,
            it.watchdog,
            it.addresses,
            it.mac,
            it.prefer,
            it.home,
            it.failback,
            it.promise,
            it.conflict_probe,
            it.failure_window,
            it.moves,
            it.services,
            it.callers,
            it.with,
            it.apart,
        )
    };
    const _: fn(&Group) -> Duration = Group::stop_budget;
    const _: fn(&Group) -> Duration = Group::stop_time;

    const _: fn(
        Service,
    ) -> (
        String,
        Option<Agent>,
        Convention,
        Vec<(String, String)>,
        Vec<String>,
        Vec<String>,
        Option<Vec<String>>,
        Duration,
        Duration,
        Duration,
        Duration,
        u32,
    ) = |it| {
        (
            it.name,
            it.agent,
            it.convention,
            it.environment,
            it.start,
            it.stop,
            it.monitor,
            it.start_limit,
            it.stop_limit,
            it.monitor_limit,
            it.monitor_interval,
            it.restarts,
        )
    };
    const _: fn() -> String = host_name;

    const _: fn(Mistakes) -> LoadError = LoadError::Wrong;
    const _: fn(&LoadError, bool) -> String = LoadError::render;
    const _: u64 = LONGEST_FILE;
}

mod settings_key {
    use lifesign::settings::key::{KeyError, KeyFile, load};
    use lifesign_core::seal::{Keyring, KeyringError};
    use std::io;
    use std::path::Path;

    const _: fn(KeyFile) -> u8 = |it| it.sign;
    const _: fn([u8; 32]) -> KeyFile = KeyFile::new;
    const _: fn(u8, Vec<(u8, [u8; 32])>) -> Option<KeyFile> = KeyFile::of;
    const _: fn(&Path) -> Result<KeyFile, KeyError> = KeyFile::load;
    const _: fn(&Path, &str) -> Result<KeyFile, KeyError> = KeyFile::parse;
    const _: fn(&KeyFile) -> String = KeyFile::text;
    const _: fn(&mut KeyFile, [u8; 32]) -> Result<u8, KeyringError> = KeyFile::add;
    const _: fn(&mut KeyFile, u8) -> Result<(), KeyringError> = KeyFile::sign_with;
    const _: fn(&mut KeyFile, u8) -> Result<(), KeyringError> = KeyFile::remove;
    const _: fn(&KeyFile, &Path, bool) -> io::Result<()> = KeyFile::write;
    const _: fn(&KeyFile) -> Option<u8> = |it| KeyFile::ids(it).next();
    const _: fn(&KeyFile, &str) -> Result<Keyring, KeyringError> = KeyFile::keyring;
    const _: fn(&Path, &str) -> Result<Keyring, KeyError> = load;

    const _: Option<KeyError> = None;
}

mod settings_safety {
    use lifesign::settings::line::Overload;
    use lifesign::settings::safety::{ROUND_TRIP, Shortfall, UnsafeError, cluster_id};
    use lifesign_core::config::{ConfigError, Lease};
    use lifesign_core::node::ClusterId;
    use lifesign_core::time::Duration;

    const _: Duration = ROUND_TRIP;
    const _: fn(&str) -> ClusterId = cluster_id;

    const _: fn(
        Shortfall,
    ) -> (String, Duration, Duration, Duration, Option<Duration>, Lease, Duration) = |it| {
        (it.group, it.authority, it.needed, it.heartbeat, it.watchdog, it.lease, it.sufficient)
    };

    const _: fn(Shortfall) -> UnsafeError = UnsafeError::Shortfall;
    const _: fn(Overload) -> UnsafeError = UnsafeError::Line;
    const _: fn(ConfigError) -> UnsafeError = UnsafeError::Config;
    const _: &[UnsafeError] = &[UnsafeError::TooManyGroups];
}

mod settings_witness {
    use lifesign::settings::LoadError;
    use lifesign::settings::mistake::Mistakes;
    use lifesign::settings::witness::{WitnessSettings, WitnessedCluster, place_of_witness};
    use lifesign_core::node::NodeId;
    use lifesign_core::time::Duration;
    use std::net::SocketAddr;
    use std::path::{Path, PathBuf};

    const _: fn(
        WitnessSettings,
    ) -> (Vec<SocketAddr>, Duration, PathBuf, PathBuf, Vec<WitnessedCluster>) =
        |it| (it.listen, it.longest_promise, it.control, it.state_dir, it.clusters);
    const _: fn(&Path) -> Result<WitnessSettings, LoadError> = WitnessSettings::load;
    const _: fn(&Path) -> bool = WitnessSettings::is_meant;
    const _: fn(&str, &str) -> Result<WitnessSettings, Mistakes> = WitnessSettings::parse;

    const _: fn(WitnessedCluster) -> (String, PathBuf, NodeId, Duration, Duration) =
        |it| (it.name, it.key_file, it.witness, it.heartbeat, it.dead);
    const _: fn(NodeId) -> u8 = place_of_witness;
}

mod settings_profile {
    use lifesign::settings::profile::Profile;
    use lifesign_core::time::Duration;

    const _: &[Profile] = &[Profile::Fast, Profile::Standard, Profile::Slow];
    const _: [Profile; 3] = Profile::ALL;
    const _: fn(Profile) -> &'static str = Profile::word;
    const _: fn(Profile) -> Duration = Profile::heartbeat;
    const _: fn(Profile) -> Duration = Profile::dead;
    const _: fn(Profile) -> Duration = Profile::promise;
    const _: fn(Profile) -> Duration = Profile::settle;
    const _: fn(Profile) -> Duration = Profile::conflict_probe;
    const _: u32 = Profile::CLOCK_ERROR;
}

mod control {
    use lifesign::control::{
        Command, Gap, LONGEST_REQUEST, LONGEST_RESPONSE, Picture, Request, Response, VERSION,
    };
    use lifesign::report::Report;
    use lifesign::report::witness::WitnessReport;
    use lifesign_core::time::Duration;

    const _: u32 = VERSION;
    const _: usize = LONGEST_REQUEST;
    const _: usize = LONGEST_RESPONSE;

    const _: fn(
        Request,
    ) -> (
        Command,
        Option<String>,
        Option<u64>,
        Option<String>,
        Option<String>,
        Option<String>,
        Option<u64>,
    ) = |it| (it.command, it.group, it.since, it.start, it.node, it.boot, it.for_ms);
    const _: fn(Command, Option<String>) -> Request = Request::new;
    const _: fn(Option<u64>, Option<String>) -> Request = Request::watch;
    const _: fn(&str, &str) -> Request = Request::confirm;
    const _: fn(Request, String) -> Request = Request::to;
    const _: fn(Request, Duration) -> Request = Request::lasting;

    const _: &[Command] = &[
        Command::Status,
        Command::Why,
        Command::Standby,
        Command::Takeover,
        Command::Confirm,
        Command::Watch,
        Command::Maintain,
        Command::Resume,
        Command::Disable,
        Command::Enable,
        Command::Move,
    ];

    const _: fn(Gap) -> Response = Response::Gap;

    const _: fn(Box<Report>) -> Picture = Picture::Report;
    const _: fn(Box<WitnessReport>) -> Picture = Picture::Witness;

    const _: fn(Gap) -> (Option<u64>, String) = |it| (it.missed, it.text);
}

mod control_client {
    use lifesign::control::client::{AskError, Conversation, Heard, ask};
    use lifesign::control::{Request, Response};
    use lifesign_core::time::{Duration, Instant};
    use std::path::Path;

    const _: fn(&Path, &Request, Duration) -> Result<Response, AskError> = ask;

    const _: Option<Conversation> = None;
    const _: fn(&Path, &Request, Duration) -> Result<Conversation, AskError> = Conversation::begin;
    const _: fn(&mut Conversation, Option<Instant>) -> Result<Heard, AskError> = Conversation::hear;

    const _: fn(Heard) -> (String, Response) = |it| (it.line, it.response);

    const _: Option<AskError> = None;
    const _: fn(&AskError) -> bool = AskError::has_hung_up;
    const _: fn(&AskError) -> bool = AskError::is_nobody;
}

mod notice {
    use lifesign::notice::{Kind, Notice};
    use serde_json::{Map, Value};

    const _: &[Kind] = &[Kind::Group, Kind::Peer, Kind::Network, Kind::Alert];
    const _: [Kind; 4] = Kind::ALL;
    const _: fn(Kind) -> &'static str = Kind::word;

    const _: fn(
        Notice,
    ) -> (
        Kind,
        String,
        &'static str,
        String,
        String,
        String,
        String,
        Option<u32>,
        String,
        String,
        String,
        u64,
        u32,
    ) = |it| {
        (
            it.kind,
            it.subject,
            it.hook,
            it.adapter,
            it.state,
            it.text,
            it.reason,
            it.token,
            it.node,
            it.cluster,
            it.time,
            it.sequence,
            it.merged,
        )
    };
    const _: fn(&Notice) -> Vec<(String, String)> = Notice::environment;
    const _: fn(&Notice) -> Map<String, Value> = Notice::object;
    const _: fn(&Notice) -> String = Notice::json;
    const _: fn(&Notice, &str) -> String = Notice::mail;
}

mod webhook {
    use lifesign::webhook::{Address, post};

    const _: Option<Address> = None;
    const _: fn(&Address, &str) -> Result<(), String> = post;
}

mod keygen {
    use lifesign::keygen::{KeygenError, Task, run};
    use std::path::Path;

    const _: fn(u8) -> Task = Task::Sign;
    const _: fn(u8) -> Task = Task::Remove;
    const _: &[Task] = &[Task::Add];
    const _: fn(&Path, Task) -> Result<String, KeygenError> = run;

    const _: Option<KeygenError> = None;
}

mod reservation {
    use lifesign::reservation::{Reservation, StateError};
    use lifesign_core::group::Token;
    use std::path::Path;

    const _: Option<Reservation> = None;
    const _: fn(&Path, &str) -> Reservation = Reservation::new;
    const _: fn(&Reservation) -> Result<Token, StateError> = Reservation::load;
    const _: fn(&Reservation, Token) -> (String, Vec<u8>) = Reservation::file;
}

mod decree {
    use lifesign::decree::{Keep, Kept, machine};
    use lifesign::reservation::StateError;
    use lifesign::settings::Settings;
    use lifesign_core::decree::Decree;
    use std::io;
    use std::path::Path;

    const _: Option<Keep> = None;
    const _: fn(&Path, &str, &str) -> Keep = Keep::new;
    const _: fn(&Keep, &Settings) -> Result<Kept, StateError> = Keep::load;
    const _: fn(&Keep, &Decree, &Settings) -> (String, Vec<u8>) = Keep::file;

    const _: fn(Kept) -> (Option<Decree>, Vec<String>) = |it| (it.decree, it.unknown);
    const _: fn() -> io::Result<String> = machine;
}

mod check {
    use lifesign::address::lease::{Enforcer, EnforcerChoice};
    use lifesign::check::line::LineCheck;
    use lifesign::check::watchdog::WatchdogCheck;
    use lifesign::check::{
        Bounds, Check, GroupCheck, Survives, Swap, Terms, expected, missing_adapters,
    };
    use lifesign::settings::Settings;
    use lifesign::settings::mistake::Mistakes;
    use lifesign_core::node::NodeId;

    const _: fn(Bounds) -> (f64, Vec<(&'static str, f64)>, f64, f64, f64, Option<Swap>, f64) =
        |it| {
            (
                it.crash_ms,
                it.crash_terms,
                it.daemon_killed_ms,
                it.switchover_ms,
                it.isolated_silent_ms,
                it.swap,
                it.services_start_ms,
            )
        };

    const _: fn(Swap) -> (f64, f64) = |it| (it.no_carrier_ms, it.silent_ms);

    const _: fn(
        Check,
    ) -> (
        u32,
        String,
        bool,
        bool,
        String,
        f64,
        f64,
        String,
        Vec<GroupCheck>,
        Vec<LineCheck>,
        Option<u64>,
        Vec<String>,
        Vec<String>,
        Vec<String>,
    ) = |it| {
        (
            it.version,
            it.cluster,
            it.accepted,
            it.safe,
            it.enforcer,
            it.heartbeat_ms,
            it.dead_ms,
            it.digest,
            it.groups,
            it.lines,
            it.record_bytes,
            it.assumptions,
            it.warnings,
            it.errors,
        )
    };
    const _: fn(&Settings, Enforcer) -> Check = Check::new;
    const _: fn(Check, &Settings, NodeId) -> Check = Check::on_this_machine;
    const _: fn(Check, Settings, NodeId, (&str, &str)) -> Result<Check, Mistakes> =
        Check::with_agents;

    const _: fn(
        GroupCheck,
    ) -> (
        String,
        &'static str,
        Vec<String>,
        Option<String>,
        Terms,
        Option<WatchdogCheck>,
        Survives,
        Option<Bounds>,
    ) = |it| (it.name, it.guard, it.nodes, it.mac, it.terms, it.watchdog, it.survives, it.bounds);

    const _: fn(Terms) -> (f64, f64, f64, f64, f64, u32, f64) = |it| {
        (
            it.authority_ms,
            it.stop_ms,
            it.granularity_ms,
            it.overshoot_ms,
            it.promise_ms,
            it.clock_error_ppm,
            it.secured_ms,
        )
    };

    const _: fn(Survives) -> (u64, u64) = |it| (it.dead, it.authority);
    const _: fn(&Settings, NodeId) -> Vec<&str> = missing_adapters;
    const _: fn(EnforcerChoice) -> Enforcer = expected;
}

mod record {
    use lifesign::record::{Recorded, Recorder};
    use lifesign_core::decree::{Saying, Stamp};
    use lifesign_core::engine::{CommandRefusal, Engine};
    use lifesign_core::time::Instant;

    const fn _new(engine: Engine, recorder: Option<Recorder>) -> Recorded {
        Recorded::new(engine, recorder)
    }

    const _: fn(&mut Recorded, &Saying, Instant) -> Result<Stamp, CommandRefusal> =
        Recorded::handle_saying;
}
