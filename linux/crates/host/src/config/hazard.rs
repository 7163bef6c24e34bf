//! Services that can damage data or their node as they are configured.
//!
//! These are no mistakes, because files that an earlier release ran have to run. `lifesign check`
//! does not call such a file safe, and the daemon raises an alert.

use core::fmt;
use core::net::IpAddr;

use lifesign_core::group::Guard;
use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};

use super::model::agent::{Agent, Kind};
use super::{Config, Group, Service};

/// Agents, scripts, units and programs for disks and what lies on them, in lower case. The second
/// part has databases and the third guests, which have disks of their own.
const WITH_DATA: &str = "\
    aoetarget clvm crypt cryptsetup datadisk drbd drbdadm drbddisk drbdupper evmsscc exportfs \
    filesystem gcp-pd-move icp iscsi iscsiadm iscsilogicalunit iscsitarget linuxscsi lvchange lvm \
    lvm-activate manageraid mdadm mdraid mount mpathpersist nfs-kernel-server nfs-server nfsserver \
    nvmet-namespace nvmet-port nvmet-subsystem openstack-cinder-volume oraasm raid1 \
    scsi2reservation serveraid sfex sg_persist vdo-vol vgchange zfs zfs-import zpool \
    \
    db2 edir88 galera ids mariadb mariadbd minio mongod mongodb mssql-server mysql mysqld \
    mysqld_safe oracle pg_ctl pg_ctlcluster pgsql pgsqlms postgres postgresql rabbitmq-cluster \
    rabbitmq-server rabbitmq-server-ha redis redis-server sapdatabase saphana saphanacontroller \
    sapinstance slapd sybasease valkey valkey-server was was6 \
    \
    lxc manageve virsh virtualdomain vmware xen xendomains";

/// OCF agents that kill their database or guest before the stop timeout is over, and how many
/// seconds before. `db2` and `Xen` keep a part of it back, which is this much where it matters.
const RESERVES: [(&str, u64); 9] = [
    ("db2", 3),
    ("galera", 5),
    ("lxc", 5),
    ("mariadb", 5),
    ("mysql", 5),
    ("pgsql", 10),
    ("sybaseASE", 5),
    ("VirtualDomain", 5),
    ("Xen", 5),
];
/// How many seconds a clean shutdown gets at least.
const SHUTDOWN: u64 = 10;

/// One such service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hazard {
    group: String,
    service: String,
    kind: HazardKind,
    /// The line that the file needs.
    write: String,
}

/// What is wrong with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum HazardKind {
    /// It has data, and nobody has chosen what keeps it from running twice.
    NoGuard,
    /// Its agent leaves it no time for a clean shutdown.
    ShortStop,
    /// It is `IPsrcaddr`.
    SourceAddress,
}

impl Hazard {
    /// Returns the name of its service, with that of the group.
    pub fn name(&self) -> String {
        format!("{}/{}", self.group, self.service)
    }
}

impl fmt::Display for Hazard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, service, write, .. } = self;
        write!(formatter, "{group}/{service}: ")?;
        match self.kind {
            HazardKind::NoGuard => write!(
                formatter,
                "it has data, and can run on two nodes at once; write {write} in the group, or \
                 guard = \"stop\" if the nodes share no storage"
            ),
            HazardKind::ShortStop => write!(
                formatter,
                "with so short a stop timeout its agent kills it at each stop; write {write} or \
                 more in the service"
            ),
            HazardKind::SourceAddress => write!(
                formatter,
                "IPsrcaddr costs a node its default route when the virtual IP goes; remove the \
                 service, and write {write} in the group, with such a route to its subnet too"
            ),
        }
    }
}

/// Returns the hazards of `settings`.
pub fn hazards(settings: &Config) -> Vec<Hazard> {
    let mut all = Vec::new();
    for group in &settings.groups {
        let unguarded = unguarded_service(group);
        for service in &group.services {
            let mut add = |kind, write| {
                all.push(Hazard {
                    group: group.name.clone(),
                    service: service.name.clone(),
                    kind,
                    write,
                });
            };
            if unguarded.is_some_and(|it| it.name == service.name) {
                add(HazardKind::NoGuard, "guard = \"fence\"".to_owned());
            }
            if let Some(seconds) = needed_stop(group, service) {
                add(HazardKind::ShortStop, format!("stop_timeout = \"{seconds}s\""));
            }
            if names(service).contains(&"IPsrcaddr") {
                let ip = service.agent.as_ref().and_then(source_address);
                let ip = ip.map_or_else(|| "ADDRESS".to_owned(), |ip| ip.to_string());
                let route = format!("routes = [\"default via GATEWAY src {ip} prepend\"]");
                add(HazardKind::SourceAddress, route);
            }
        }
    }
    all
}

/// Returns the first service of a group that has data, if nobody has chosen a guard for it.
pub fn unguarded_service(group: &Group) -> Option<&Service> {
    // The built-in agents have a stronger default.
    let lacks_guard = group.guard == Guard::Address && !group.is_guard_written;
    group.services.iter().find(|it| lacks_guard && names(it).into_iter().any(has_data))
}

/// Returns the names of what a service starts, without their directories.
fn names(service: &Service) -> Vec<&str> {
    let Some(agent) = &service.agent else {
        let words = service.start.words.iter().map(|word| file_name(word));
        let is_launcher = |program| ["systemctl", "service", "runuser", "sudo"].contains(&program);
        let count = if words.clone().next().is_some_and(is_launcher) { usize::MAX } else { 1 };
        return words.take(count).collect();
    };
    match &agent.kind {
        Kind::Ocf { name, .. } | Kind::Systemd { unit: name } => vec![name],
        Kind::Lsb { script } | Kind::Heartbeat { script } => vec![file_name(script)],
        Kind::BuiltIn(_) => Vec::new(),
    }
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns whether this is a mount unit or one of `WITH_DATA`, also with an instance or a
/// version as in `postgresql@15-main.service` and `postgresql-16`.
pub fn has_data(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_suffix = |rest: &str| {
        let rest = rest.strip_prefix('-').unwrap_or(rest);
        rest.chars().next().is_none_or(|next| "@.".contains(next) || next.is_ascii_digit())
    };
    name.rsplit_once('.').is_some_and(|(_, kind)| kind == "mount")
        || WITH_DATA.split_whitespace().any(|known| name.strip_prefix(known).is_some_and(is_suffix))
}

/// Returns the stop timeout in seconds that a service needs, if it has less.
fn needed_stop(group: &Group, service: &Service) -> Option<u64> {
    let agent = service.agent.as_ref()?;
    let Kind::Ocf { name, .. } = &agent.kind else { return None };
    let (_, reserve) = RESERVES.iter().find(|(known, _)| known == name)?;
    let seconds = |count: u64| Duration::from_millis(count.saturating_mul(1000));
    // `pgsql` waits for as long as this parameter says, if the timeout is longer.
    let chosen = agent.parameters.iter().find(|it| it.name == "stop_escalate");
    let chosen = chosen.and_then(|it| it.value.parse::<u64>().ok()).map(|it| it.saturating_add(1));
    let needed = chosen.unwrap_or(u64::MAX).min(reserve + SHUTDOWN);
    let is_advised = service.left_out.stop && group.guard != Guard::Stop;
    (!is_advised && service.stop_limit < seconds(needed)).then_some(reserve + SHUTDOWN)
}

fn source_address(agent: &Agent) -> Option<IpAddr> {
    let given = agent.parameters.iter().find(|it| it.name == "ipaddress").map(|it| &it.value);
    given.or_else(|| agent.arguments.first())?.split('/').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::HazardKind::{NoGuard, ShortStop, SourceAddress};
    use super::*;
    use crate::config::sample::EXAMPLE;

    const STOP: &str = "guard = 'stop'";

    fn text(group: &str, service: &str) -> String {
        format!(
            "{EXAMPLE}[[group]]\nname = 'db'\naddresses = ['10.77.0.222/24']\n{group}\n\
             [[group.service]]\nname = 'db'\n{service}\n"
        )
    }

    fn found(group: &str, service: &str) -> Vec<Hazard> {
        let text = text(group, service);
        hazards(&Config::parse("test.toml", &text).unwrap())
    }

    fn kinds(group: &str, service: &str) -> Vec<HazardKind> {
        found(group, service).iter().map(|it| it.kind).collect()
    }

    #[test]
    fn what_has_data_needs_a_written_guard() {
        for service in [
            "agent = 'ocf:heartbeat:Filesystem'",
            "agent = 'ocf:heartbeat:LVM-activate'",
            "agent = 'ocf:heartbeat:mysql'",
            "agent = 'ocf:linbit:drbd'",
            "agent = 'heartbeat:/etc/ha.d/resource.d/drbddisk'",
            "agent = 'lsb:postgresql-9.6'",
            "agent = 'systemd:postgresql@15-main.service'",
            "agent = 'systemd:srv-data.mount'",
            "start = ['/bin/mount', '/srv']\nstop = ['/bin/umount', '/srv']",
            "start = ['/bin/systemctl', 'start', 'mariadb']\nstop = ['/a']\nsecrets = { A = '/a' }",
        ] {
            assert_eq!(kinds("", service), [NoGuard], "{service}");
            assert_eq!(kinds("with = 'www'", service), [NoGuard], "{service}");
            assert_eq!(kinds(&found("", service)[0].write, service), [], "{service}");
            assert_eq!(kinds("guard = 'address'", service), [], "{service}");
        }
        for agent in ["ocf:heartbeat:nginx", "ocf:heartbeat:mysql-proxy", "lifesign:postgres"] {
            assert_eq!(kinds("", &format!("agent = '{agent}'")), [], "{agent}");
        }
    }

    #[test]
    fn a_stop_timeout_leaves_time_for_a_clean_shutdown() {
        for name in ["mysql", "pgsql", "VirtualDomain"] {
            let agent = format!("agent = 'ocf:heartbeat:{name}'");
            let with = |line: &str| format!("{agent}\n{line}");
            assert_eq!(kinds(STOP, &agent), [ShortStop], "{name}");
            assert_eq!(kinds(STOP, &with(&found(STOP, &agent)[0].write)), [], "{name}");
            assert_eq!(kinds("guard = 'fence'", &agent), [], "{name}");
            assert_eq!(
                kinds("guard = 'fence'", &with("stop_limit = '10s'")),
                [ShortStop],
                "{name}"
            );
        }
        let chosen =
            "agent = 'ocf:heartbeat:pgsql'\nparameters.stop_escalate = '8'\nstop_timeout =";
        assert_eq!(kinds(STOP, &format!("{chosen} '8500ms'")), [ShortStop]);
        assert_eq!(kinds(STOP, &format!("{chosen} '10s'")), []);
    }

    #[test]
    fn ipsrcaddr_is_answered_with_the_route_that_replaces_it() {
        for service in [
            "agent = 'ocf:heartbeat:IPsrcaddr'\nparameters.ipaddress = '10.77.0.222'",
            "agent = 'heartbeat:IPsrcaddr'\narguments = ['10.77.0.222/24']",
        ] {
            assert_eq!(kinds(STOP, service), [SourceAddress], "{service}");
            let line = found(STOP, service)[0].write.replace("GATEWAY", "10.77.0.254");
            assert!(line.contains("src 10.77.0.222"), "{line}");
            assert_eq!(kinds(&line, "agent = 'lsb:a'"), []);
        }
    }
}
