//! Every directive of ha.cf, and what becomes of it.

use core::fmt;

use super::fault::Faults;
use super::ha_cf::{self, HaCf};
use super::line::{self, Line};
use super::{medium, respawn, stonith};

/// What lifesign does with a directive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// The directive has the same effect as in Linux-HA, or an equivalent one.
    Implemented,
    /// The directive is another name for one that is implemented.
    Aliased,
    /// The directive is read, but has no effect; a comment in the settings says so.
    Accepted,
    /// The directive is an error, because it asks for something that lifesign does not do.
    Refused,
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Implemented => "implemented",
            Self::Aliased => "alias",
            Self::Accepted => "accepted",
            Self::Refused => "refused",
        })
    }
}

/// Records the values of a line, or the faults in it.
pub type Reader = fn(&mut HaCf, &Line<'_>, &mut Faults);

/// A directive.
#[derive(Clone, Copy, Debug)]
pub struct Directive {
    /// Its name.
    pub name: &'static str,
    /// What becomes of it.
    pub verdict: Verdict,
    /// What the directive does, or why it has no effect, or why it is refused and what to do.
    pub help: &'static str,
    /// The function that reads its lines.
    pub read: Reader,
}

const fn implemented(name: &'static str, read: Reader, help: &'static str) -> Directive {
    Directive { name, verdict: Verdict::Implemented, help, read }
}

const fn alias(name: &'static str, read: Reader, help: &'static str) -> Directive {
    Directive { name, verdict: Verdict::Aliased, help, read }
}

const fn accepted(name: &'static str, read: Reader, help: &'static str) -> Directive {
    Directive { name, verdict: Verdict::Accepted, help, read }
}

const fn refused(name: &'static str, help: &'static str) -> Directive {
    Directive { name, verdict: Verdict::Refused, help, read: line::refuse }
}

/// Refused, with a message of its own instead of the help.
const fn unread(name: &'static str, read: Reader, help: &'static str) -> Directive {
    Directive { name, verdict: Verdict::Refused, help, read }
}

/// Returns the directive called `name`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Directive> {
    DIRECTIVES.iter().find(|directive| directive.name == name)
}

/// Returns the table as text, one line for each directive.
#[must_use]
pub fn table() -> String {
    let lines = DIRECTIVES
        .iter()
        .map(|Directive { name, verdict, help, .. }| format!("{name:<24} {verdict:<12} {help}"));
    lines.collect::<Vec<_>>().join("\n")
}

const NO_CRM: &str = "belongs to Pacemaker, which lifesign does not run; remove the line";
const NO_CLIENTS: &str = "lifesign has no client API; only root can use its control socket";
const LOGS: &str = "the log goes to standard error, and the service manager stores it";
const FRAMES: &str = "there is only one frame format, small and signed";
const MEMORY: &str = "the daemon locks all its memory and allocates none later";
const GENERATION: &str =
    "each run of the daemon has a random id, and tokens are stored in state_dir";

/// Every directive.
pub const DIRECTIVES: &[Directive] = &[
    implemented("node", ha_cf::node, "the nodes; names are converted to lower case"),
    implemented("cluster", ha_cf::cluster, "name of the cluster"),
    implemented("keepalive", ha_cf::keepalive, "interval between heartbeats"),
    implemented("deadtime", ha_cf::deadtime, "a node that is silent for this long counts as dead"),
    implemented(
        "warntime",
        ha_cf::warntime,
        "late heartbeats are counted for each link; see `lifesign status`",
    ),
    implemented("initdead", ha_cf::initdead, "how long a starting node waits for the others"),
    implemented("deadping", ha_cf::deadping, "replaced: the ping timeout follows from deadtime"),
    accepted("hopfudge", line::note_number, "a serial ring forwards each frame once"),
    implemented("udpport", medium::udp_port, "UDP port of the media on later lines"),
    implemented("baud", medium::baud, "speed of the serial lines on later lines"),
    implemented("bcast", medium::broadcast, "UDP broadcast on these interfaces"),
    implemented("mcast", medium::multicast, "UDP multicast on an interface"),
    implemented("mcast6", medium::multicast6, "UDP multicast over IPv6"),
    implemented("ucast", medium::unicast, "UDP unicast to a peer"),
    implemented("ucast6", medium::unicast6, "UDP unicast to a peer over IPv6"),
    implemented("serial", medium::serial, "null modem cables, also as a ring"),
    alias("udp", medium::udp, "same as bcast"),
    implemented("ping", ha_cf::ping, "hosts that show whether this node's network works"),
    alias("ping6", ha_cf::ping, "same as ping"),
    implemented("ping_group", ha_cf::ping_group, "same as ping; one answer is enough"),
    refused("hbaping", "pings over Fibre Channel are not supported; use ping, and a dongle"),
    refused("tipc", "is not supported; use mcast or ucast"),
    refused("rds", "is not supported; use mcast or ucast"),
    refused("openais", "is not supported; use mcast or ucast"),
    refused("ppp-udp", "is not supported; use serial, which needs no PPP"),
    implemented(
        "auto_failback",
        ha_cf::auto_failback,
        "whether groups return to their preferred node",
    ),
    alias(
        "nice_failback",
        ha_cf::nice_failback,
        "`on` is auto_failback off, `off` is auto_failback legacy",
    ),
    unread(
        "stonith",
        stonith::stonith,
        "its file is not read; the error message says what to write",
    ),
    implemented("stonith_host", stonith::stonith_host, "becomes `[[node.fence]]`"),
    implemented(
        "watchdog",
        ha_cf::watchdog,
        "resets a node that does not stop its services in time",
    ),
    implemented(
        "respawn",
        respawn::respawn,
        "each program becomes a `[[client]]`; ipfail is built in",
    ),
    implemented("failfast", respawn::failfast, "ipfail is built in; other programs are refused"),
    accepted("apiauth", line::note, NO_CLIENTS),
    accepted("env", line::note, NO_CLIENTS),
    accepted("logfacility", line::note, LOGS),
    accepted("logfile", line::note, LOGS),
    accepted("debugfile", line::note, LOGS),
    accepted("use_logd", line::note_boolean, LOGS),
    accepted("conn_logd_time", line::note_span, LOGS),
    accepted("syslogmsgfmt", line::note_boolean, LOGS),
    accepted(
        "debug",
        line::note_number,
        "use `record` in the configuration, which stores every detail",
    ),
    accepted("coredumps", line::note_boolean, "use LimitCORE of the service manager"),
    accepted("coreroot", line::note, "use core_pattern of the kernel"),
    accepted(
        "realtime",
        line::note_boolean,
        "the daemon uses real-time priority wherever it is allowed",
    ),
    accepted("rtprio", line::note_number, "the priority is fixed, below that of kernel threads"),
    accepted("memreserve", line::note_number, MEMORY),
    accepted("hbgenmethod", line::note, GENERATION),
    accepted("uuidfrom", line::note, "nodes are identified by their names"),
    implemented("autojoin", ha_cf::autojoin, "only the nodes that are listed are members"),
    accepted(
        "max_rexmit_delay",
        line::note_number,
        "nothing is sent again: each frame contains everything",
    ),
    accepted("msgfmt", line::note, FRAMES),
    accepted("compression", line::note, FRAMES),
    accepted("compression_threshold", line::note_number, FRAMES),
    accepted("traditional_compression", line::note_boolean, FRAMES),
    accepted(
        "log_badpack",
        line::note_boolean,
        "bad packets are always counted, and forged ones raise an alert",
    ),
    implemented(
        "quorum_server",
        ha_cf::quorum_server,
        "becomes the witness: run `lifesign witness` there",
    ),
    accepted("normalpoll", line::note_boolean, "there is only one way to poll"),
    implemented("use_apphbd", ha_cf::apphbd, "only off; use WatchdogSec of the service manager"),
    implemented("crm", ha_cf::crm, "only off"),
    alias("pacemaker", ha_cf::crm, "same as crm"),
    refused("crm_daemon_dir", NO_CRM),
    refused("crmd_spawns_pengine", NO_CRM),
    refused("record_config_changes", NO_CRM),
    refused("record_pengine_inputs", NO_CRM),
    refused("enable_config_writes", NO_CRM),
];
