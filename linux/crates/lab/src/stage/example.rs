//! The settings files of the demonstration, made from the parts of
//! [`example`](crate::example).

use crate::example::{group, network, servers};

/// Stands for the servers' `[timing]`.
pub(super) const TIMING: &str = "TIMING";

/// Durations for daemons without real-time priority, for the servers and for the quorum server.
pub(super) const CALM: [&str; 2] = [
    "[timing]\nheartbeat = \"20ms\"\ndead = \"200ms\"\npromise = \"250ms\"",
    "heartbeat = \"20ms\"\ndead = \"200ms\"",
];

/// The settings of both servers, with `DIRECTORY` and [`TIMING`] to fill in.
pub(super) const SETTINGS: &str = concat!(
    r#"version = 1
cluster = "web"
key_file = "DIRECTORY/key"
profile = "fast"
quorum = ["majority", "witness"]
TIMING
"#,
    servers!(),
    "[[witness]]\nname = \"tiebreak\"\n",
    network!("lan", "eth0", r#"alpha = "10.77.0.1", beta = "10.77.0.2", tiebreak = "10.77.0.9""#),
    r#"[[link]]
name = "spare"
kind = "ether"
interface = "eth1"
[[network]]
name = "front"
links = ["lan", "spare"]
ask = ["10.77.0.50"]
"#,
    group!("www", "address", "10.77.0.100"),
);

/// Durations for the servers with a dongle, where daemons have no real-time priority.
pub(super) const DONGLE_CALM: [&str; 2] =
    ["[timing]\nheartbeat = \"100ms\"\ndead = \"600ms\"\npromise = \"800ms\"\nsettle = \"2s\"", ""];

/// Durations for the servers with a dongle that its lines can carry.
pub(super) const DONGLE_TIMING: &str =
    "[timing]\nheartbeat = \"50ms\"\ndead = \"300ms\"\npromise = \"400ms\"\nsettle = \"1s\"";

/// The settings of both servers with a dongle, with `DIRECTORY` and [`TIMING`] to fill in.
pub(super) const DONGLE_SETTINGS: &str = concat!(
    r#"version = 1
cluster = "web"
key_file = "DIRECTORY/key"
quorum = ["majority", "witness"]
ping = ["10.77.0.50"]
TIMING
"#,
    servers!(),
    "[[witness]]\nname = \"dongle\"\n",
    network!("lan", "eth0", r#"alpha = "10.77.0.1", beta = "10.77.0.2""#),
    network!("private", "eth1", r#"alpha = "10.78.0.1", beta = "10.78.0.2""#),
    r#"[[link]]
name = "wire"
kind = "serial"
device = { alpha = "DIRECTORY/alpha.tty", beta = "DIRECTORY/beta.tty" }
speed = 115200
witness = "dongle"
resets = ["alpha", "beta"]
"#,
    group!("www", "address", "10.77.0.100"),
    "conflict_probe = \"50ms\"\n",
    group!("disk", "fence", "10.77.0.101"),
    "conflict_probe = \"50ms\"\n",
);
