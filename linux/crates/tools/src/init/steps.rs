//! The commands that come next: the firewall, the unit, a look at the cluster.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use lifesign_host::config::model::agent::SYSTEMCTL;

use super::files::NewFile;
use super::plan::{Plan, Role};
use super::text::PORT;
use super::{Administrator, SETTINGS, WITNESS_SETTINGS, is_usual};

/// What filters the traffic of this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Firewall {
    Ufw,
    Firewalld,
    /// One with rules of its own, or none.
    Unknown,
}

impl Firewall {
    fn here() -> Self {
        let ufw = fs::read_to_string("/etc/ufw/ufw.conf").unwrap_or_default();
        if ufw.lines().any(|line| line.trim().eq_ignore_ascii_case("ENABLED=yes")) {
            Self::Ufw
        } else if Path::new("/sys/fs/cgroup/system.slice/firewalld.service").exists() {
            Self::Firewalld
        } else {
            Self::Unknown
        }
    }

    /// Returns the command that lets heartbeats in, and with `tcp` also those who fetch settings.
    fn opened(self, tcp: bool) -> String {
        match (self, tcp) {
            (Self::Ufw, true) => format!("ufw allow {PORT}"),
            (Self::Ufw, false) => format!("ufw allow {PORT}/udp"),
            (Self::Firewalld, _) => {
                let tcp = if tcp { format!(" --add-port={PORT}/tcp") } else { String::new() };
                format!(
                    "firewall-cmd --permanent --add-port={PORT}/udp{tcp} && firewall-cmd --reload"
                )
            }
            (Self::Unknown, true) => format!(
                "nft insert rule inet filter input meta l4proto {{ tcp, udp }} th dport {PORT} \
                 accept"
            ),
            (Self::Unknown, false) => {
                format!("nft insert rule inet filter input udp dport {PORT} accept")
            }
        }
    }
}

/// Returns how port 6940 is opened here: for heartbeats, and with `tcp` also for those who fetch
/// settings.
pub(super) fn firewall(tcp: bool) -> String {
    let firewall = Firewall::here();
    let why = if tcp { "UDP for heartbeats, TCP for this offer" } else { "UDP for heartbeats" };
    let (whose, rest) = match firewall {
        Firewall::Unknown => (
            "If a firewall runs here, open",
            "\nAdd the rule to /etc/nftables.conf too, or a reboot removes it.",
        ),
        Firewall::Ufw | Firewall::Firewalld => ("A firewall runs here. Open", ""),
    };
    format!("{whose} port {PORT} ({why}):\n  {}{rest}", firewall.opened(tcp))
}

/// Returns the commands that start lifesign with these settings and show it.
pub(super) fn start(file: &Path, role: Role) -> String {
    let (unit, command) = match role {
        Role::Server => ("lifesign", "run"),
        Role::QuorumServer => ("lifesign-witness", "witness"),
    };
    let start = if is_usual(file) && has_systemd() {
        format!("systemctl enable --now {unit}")
    } else {
        format!("lifesign {command} {}", file.display())
    };
    match role {
        Role::Server => {
            format!("  {start}\n  lifesign status                     # GOOD once all members run")
        }
        Role::QuorumServer => format!("  {start}"),
    }
}

/// Returns the command after which a quorum server serves one more cluster.
pub(super) fn restart() -> &'static str {
    "  systemctl restart lifesign-witness"
}

/// Returns the commands that bring files to the others without an offer.
pub(super) fn copies(plan: &Plan, file: &Path) -> String {
    let mut commands = Vec::new();
    let folder = plan.key_file.parent().unwrap_or_else(|| Path::new("/")).display();
    let above = plan.key_file.parent().and_then(Path::parent).unwrap_or_else(|| Path::new("/"));
    for (role, _, ip) in plan.others() {
        let host = if ip.is_ipv4() { ip.to_string() } else { format!("[{ip}]") };
        commands.push(match role {
            Role::Server => format!("  scp -rp {folder} root@{host}:{}", above.display()),
            Role::QuorumServer => format!(
                "  lifesign keygen --for-witness 1 {0} |\n    \
                 ssh root@{ip} 'umask 077 && mkdir -p {folder} && cat > {0}'",
                plan.key_file.display()
            ),
        });
        commands.push(match role {
            Role::Server => format!("  scp -p {0} root@{host}:{0}", file.display()),
            Role::QuorumServer => format!(
                "  ssh root@{ip} 'cat > {WITNESS_SETTINGS}' <<'END'\n{}END",
                plan.witness_text()
            ),
        });
    }
    commands.join("\n")
}

/// Starts lifesign with these settings if systemd can, and the administrator agrees.
pub(super) fn offer_start(file: &Path, administrator: &mut dyn Administrator) {
    let can_ask = is_usual(file) && has_systemd() && administrator.is_there();
    if can_ask && administrator.agrees("\nEnable and start lifesign on this node now") {
        let status = Command::new(SYSTEMCTL).args(["enable", "--now", "lifesign"]).status();
        administrator.say(match status {
            Ok(status) if status.success() => "lifesign runs.",
            _ => "lifesign has not started: see `journalctl -u lifesign`",
        });
    }
}

/// Returns the units for these settings that systemd lacks, if it runs here.
pub(super) fn missing_units(file: &Path) -> Vec<NewFile> {
    let is_witness = file == Path::new(WITNESS_SETTINGS);
    if !(is_witness || file == Path::new(SETTINGS)) || !has_systemd() {
        return Vec::new();
    }
    let units: &[_] = if is_witness { &[WITNESS_UNIT] } else { &UNITS };
    let is_there = |name| UNIT_FOLDERS.iter().any(|folder| Path::new(folder).join(name).exists());
    let program = env::current_exe().unwrap_or_else(|_| PathBuf::from(PROGRAM));
    let new = |(name, text): &(&str, &str)| NewFile {
        path: Path::new(UNIT_FOLDERS[0]).join(name),
        text: text.replace(PROGRAM, &program.display().to_string()),
        mode: 0o644,
        may_replace: false,
    };
    units.iter().filter(|(name, _)| !is_there(*name)).map(new).collect()
}

/// Returns whether systemd runs this machine, as `sd_booted(3)` finds out.
fn has_systemd() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

const UNITS: [(&str, &str); 3] = [
    ("lifesign.service", include_str!("../../../../systemd/lifesign.service")),
    ("lifesign-storage.target", include_str!("../../../../systemd/lifesign-storage.target")),
    (
        "mount.d/lifesign-storage.conf",
        include_str!("../../../../systemd/mount.d/lifesign-storage.conf"),
    ),
];
const WITNESS_UNIT: (&str, &str) =
    ("lifesign-witness.service", include_str!("../../../../systemd/lifesign-witness.service"));
/// Where systemd looks for units. The first is the administrator's.
const UNIT_FOLDERS: [&str; 4] = [
    "/etc/systemd/system",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
];
/// The program that the units run.
const PROGRAM: &str = "/usr/sbin/lifesign";
