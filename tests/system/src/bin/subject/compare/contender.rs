//! The programs that are compared, and how each is set up for its fastest failover.

use std::io;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use lifesign::lab::cluster::Cluster;
use lifesign::lab::example::{KEY, PAIR, QUORUM_SERVER};
use lifesign::lab::stage::is_complete;
use lifesign::settings::profile::Profile;
use lifesign::system::realtime::{self, Scheduling};

/// The two servers.
pub(crate) const SERVERS: [&str; 2] = ["alpha", "beta"];

/// The quorum server; keepalived has none and leaves it idle.
pub(crate) const WITNESS: &str = "quorum";

/// A program that keeps an address alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contender {
    /// keepalived with the shortest interval it takes.
    Keepalived,
    /// The same with real-time priority.
    KeepalivedRealtime,
    /// The same with a MAC address that moves (`use_vmac`).
    KeepalivedMac,
    /// lifesign with the profile `fastest`.
    LifesignFastest,
    /// lifesign with the profile `fast`.
    LifesignFast,
    /// lifesign with the outage of keepalived after a crash.
    LifesignMatched,
    /// lifesign with the profile `standard`.
    LifesignStandard,
    /// lifesign with the profile `fast` and a MAC address that moves.
    LifesignMac,
    /// lifesign with the profile `fast` and a key that encrypts.
    LifesignEncrypted,
}

impl Contender {
    const ALL: [Self; 9] = [
        Self::Keepalived,
        Self::KeepalivedRealtime,
        Self::KeepalivedMac,
        Self::LifesignFastest,
        Self::LifesignFast,
        Self::LifesignMatched,
        Self::LifesignStandard,
        Self::LifesignMac,
        Self::LifesignEncrypted,
    ];

    /// Who competes where nobody is named.
    pub(crate) const USUAL: [Self; 3] =
        [Self::Keepalived, Self::LifesignFast, Self::LifesignStandard];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Keepalived => "keepalived",
            Self::KeepalivedRealtime => "keepalived-realtime",
            Self::KeepalivedMac => "keepalived-mac",
            Self::LifesignFastest => "lifesign-fastest",
            Self::LifesignFast => "lifesign-fast",
            Self::LifesignMatched => "lifesign-matched",
            Self::LifesignStandard => "lifesign-standard",
            Self::LifesignMac => "lifesign-mac",
            Self::LifesignEncrypted => "lifesign-encrypted",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|contender| contender.name() == name)
    }

    pub(crate) const fn is_keepalived(self) -> bool {
        matches!(self, Self::Keepalived | Self::KeepalivedRealtime | Self::KeepalivedMac)
    }

    /// Returns the interval between two heartbeats or adverts.
    pub(crate) fn heartbeat(self) -> Duration {
        Duration::from_micros(match self {
            _ if self.is_keepalived() => 10_000,
            Self::LifesignStandard => Profile::Standard.heartbeat().as_micros(),
            Self::LifesignMatched => 7_750,
            Self::LifesignFastest => 1_000,
            _ if is_realtime() => Profile::Fast.heartbeat().as_micros(),
            _ => 20_000,
        })
    }

    /// Starts what the quorum server runs.
    pub(crate) fn start_witness(self, cluster: &mut Cluster) -> io::Result<()> {
        if self.is_keepalived() {
            return Ok(());
        }
        let text = match self {
            Self::LifesignStandard => {
                QUORUM_SERVER.replace("\"fast\"", "\"standard\"").replace("\"400ms\"", "\"1s\"")
            }
            Self::LifesignMatched => format!("{QUORUM_SERVER}{MATCHED_PACE}"),
            _ if is_realtime() => QUORUM_SERVER.to_owned(),
            _ => format!("{QUORUM_SERVER}{CALM_PACE}"),
        };
        // Builds for `--before` may need the timing in this file, and may know no derived keys.
        let mut keygen = Command::new(cluster.program());
        keygen.args(["keygen", "--for-witness", "1", "--output"]);
        keygen.args(["derived", "key"].map(|file| cluster.directory().join(file)));
        let key = if keygen.output()?.status.success() { "/derived" } else { "/key" };
        let settings = write_with_place(cluster, "witness.toml", &text.replace("/key", key))?;
        cluster.start_witness(WITNESS, &settings)
    }

    /// Starts what the server `name` runs.
    pub(crate) fn start_server(self, cluster: &mut Cluster, name: &str) -> io::Result<()> {
        if self.is_keepalived() {
            return self.start_keepalived(cluster, name);
        }
        let keys = if self == Self::LifesignEncrypted { "[encrypting_keys]" } else { "[keys]" };
        cluster.write("key", &KEY.replace("[keys]", keys))?;
        let mac = if self == Self::LifesignMac { "mac = \"auto\"\n" } else { "" };
        let text = format!("{PAIR}{mac}{SECOND_NETWORK}");
        let text = match self {
            Self::LifesignFastest => text.replace("\"fast\"", "\"fastest\""),
            Self::LifesignStandard => text.replace("\"fast\"", "\"standard\""),
            Self::LifesignMatched => {
                let timing = format!("[timing]\n{MATCHED_PACE}promise = \"33ms\"\n[[node]]");
                text.replacen("[[node]]", &timing, 1)
            }
            _ if is_realtime() => text,
            _ => text.replacen("[[node]]", CALM_TIMING, 1),
        };
        let settings = write_with_place(cluster, "lifesign.toml", &text)?;
        cluster.start_node(name, &settings)
    }

    /// Moves the address from `holder` to `other` in good order, as an administrator does.
    pub(crate) fn hand_over(self, cluster: &Cluster, holder: &str, other: &str) -> io::Result<()> {
        if self.is_keepalived() {
            return cluster.stop(holder, STOP_LIMIT);
        }
        let said = cluster.ask(other, &["takeover"])?;
        if said.status.success() {
            return Ok(());
        }
        let words = [said.stdout, said.stderr].concat();
        Err(io::Error::other(String::from_utf8_lossy(&words).trim().to_owned()))
    }

    /// Returns whether both servers say that they are ready for a fault; keepalived says nothing.
    pub(crate) fn is_ready(self, cluster: &Cluster) -> bool {
        let is_ready = |name| cluster.status(name).is_some_and(|status| is_complete(&status));
        self.is_keepalived() || SERVERS.into_iter().all(is_ready)
    }

    fn start_keepalived(self, cluster: &mut Cluster, name: &str) -> io::Result<()> {
        let priority = if name == SERVERS[0] { "110" } else { "100" };
        let realtime = match self {
            Self::KeepalivedRealtime => "vrrp_rt_priority 50\n    vrrp_rlimit_rttime 1000000",
            _ => "",
        };
        let text = KEEPALIVED
            .replace("NAME", name)
            .replace("PRIORITY", priority)
            .replace("REALTIME", realtime);
        let text = if self == Self::KeepalivedMac {
            text.replace(" dev eth0", "").replace("    priority", "    use_vmac\n    priority")
        } else {
            text
        };
        let settings = cluster.write(&format!("{name}.conf"), &text)?;
        let file = |suffix: &str| settings.with_extension(suffix);
        let (id, child_id) = (file("pid"), file("vrrp.pid"));
        // A crash leaves them behind, and they would say that it still runs.
        for left in [&id, &child_id] {
            match std::fs::remove_file(left) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        let mut command = Command::new(KEEPALIVED_PROGRAM);
        command.args(["--dont-fork", "--log-console", "--no-syslog", "--vrrp", "--use-file"]);
        command.arg(&settings).arg("--pid").arg(id).arg("--vrrp_pid").arg(child_id);
        cluster.start(name, command)
    }
}

/// Returns whether daemons get real-time priority here.
pub(crate) fn is_realtime() -> bool {
    // A thread of its own, because the priority stays with the thread that asks.
    let asked = std::thread::spawn(|| realtime::hurry(1)).join();
    matches!(asked, Ok(Scheduling::Fifo { .. }))
}

/// Returns the version of the keepalived that is installed, or says what to install.
pub(crate) fn keepalived_version() -> Result<String, String> {
    let said = Command::new(KEEPALIVED_PROGRAM).arg("--version").output();
    let said = said.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => "keepalived is missing: apt-get install keepalived".to_owned(),
        _ => format!("start keepalived: {error}"),
    })?;
    // "Keepalived v2.2.7 (01/16,2022)" stands alone on the first line.
    let text = String::from_utf8_lossy(&[said.stderr, said.stdout].concat()).into_owned();
    let version = text.split_whitespace().find_map(|word| word.strip_prefix('v'));
    version.map(str::to_owned).ok_or_else(|| "keepalived does not say its version".to_owned())
}

fn write_with_place(cluster: &Cluster, name: &str, text: &str) -> io::Result<PathBuf> {
    let place = cluster.directory().display().to_string();
    cluster.write(name, &text.replace("DIRECTORY", &place))
}

const KEEPALIVED_PROGRAM: &str = "/usr/sbin/keepalived";

/// How long keepalived may take to end.
const STOP_LIMIT: Duration = Duration::from_secs(10);

/// Spans for the profile `fast` where daemons wait for a processor like everybody else, and the
/// same for the quorum server.
const CALM_TIMING: &str =
    "[timing]\nheartbeat = \"20ms\"\ndead = \"200ms\"\npromise = \"250ms\"\n[[node]]";
const CALM_PACE: &str = "heartbeat = \"20ms\"\ndead = \"200ms\"\n";

/// The slowest heartbeat at which a cluster with the outage of keepalived becomes steady.
const MATCHED_PACE: &str = "heartbeat = \"7750us\"\ndead = \"31ms\"\n";

/// A link over the second network, which only the servers have.
const SECOND_NETWORK: &str = r#"[[link]]
name = "private"
adapter = "eth1"
members = { alpha = "10.78.0.1", beta = "10.78.0.2" }
"#;

/// An instance speaks on one network: that of the address.
const KEEPALIVED: &str = "global_defs {
    router_id NAME
    vrrp_version 3
    REALTIME
}
vrrp_instance www {
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 51
    priority PRIORITY
    advert_int 0.01
    virtual_ipaddress {
        10.77.0.100/24 dev eth0
    }
}
";
