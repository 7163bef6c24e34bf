//! `[[group.ready]]`: what has to work on a server so that clients are served there.

use core::net::{Ipv4Addr, SocketAddr};
use core::ops::RangeInclusive;
use std::path::PathBuf;

use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};
use toml::Spanned;

use super::command::{self};
use super::members::Members;
use super::mistake::Mistakes;
use super::placement::Place;
use super::table::{Misfit, Table, usual_name};
use super::webhook::Address;
use super::{Group, http, link, value};
use crate::config::model::command::Command;

/// A check that is tried on every server which may have the group, all the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// What is looked at.
    pub probe: Probe,
    /// How often.
    pub interval: Duration,
    /// How long one try may take.
    pub limit: Duration,
    /// After how many good tries in a row it is well again.
    pub rise: u32,
    /// After how many bad tries in a row it has failed.
    pub fall: u32,
    /// How much its failure counts against a server. Without one, the server is not ready then.
    pub weight: Option<u16>,
}

impl Group {
    /// Returns the health checks that `node` runs.
    pub fn checks_on(&self, node: &str) -> Vec<&Check> {
        let is_run = |check: &&Check| match &check.probe {
            Probe::Command(command) => command.runs_on(node),
            _ => true,
        };
        self.ready.iter().filter(is_run).collect()
    }
}

impl Check {
    /// Returns whether it looks at a service on every node without which the group does not run.
    pub const fn is_of_needed_service(&self) -> bool {
        matches!(self.probe, Probe::Service { .. }) && self.weight.is_none()
    }
}

/// What a check looks at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// A command ends with status 0.
    Command(Command),
    /// This node could reserve the disk with this path.
    Disk(String),
    /// A program of this name runs.
    Process(String),
    /// A unit of systemd is active.
    Unit(String),
    /// Somebody accepts connections there.
    Tcp(SocketAddr),
    /// A web server answers as expected.
    Http(Address),
    /// There is such a file.
    File(PathBuf),
    /// The adapter of each node has a carrier, by the node's number.
    Adapter(Vec<String>),
    /// This node's replica of the group with this name is the primary, or lags less than that.
    Replica { group: String, max_lag: Duration },
    /// This service of that group, which runs on every node, is well on this one.
    Service { group: String, name: String },
}

impl Probe {
    /// Returns what is looked at on node `me`, for people: without arguments or the path of a URL,
    /// which may be secret.
    #[must_use]
    pub fn name(&self, me: NodeId) -> String {
        match self {
            Self::Command(command) => format!("command {}", command.program()),
            Self::Disk(disk) => format!("disk {disk}"),
            Self::Process(name) => format!("process {name}"),
            Self::Unit(unit) => format!("unit {unit}"),
            Self::Tcp(address) => format!("tcp {address}"),
            Self::Http(address) if address.path == "/" => address.server() + "/",
            Self::Http(address) => address.server(),
            Self::File(path) => format!("file {}", path.display()),
            Self::Adapter(names) => {
                format!("interface {}", names.get(me.index()).map_or("", String::as_str))
            }
            Self::Replica { group, .. } => format!("replica {group}"),
            Self::Service { group, name } => format!("service {group}/{name}"),
        }
    }

    /// Returns after how many bad tries it has failed if the settings do not say. What asks a
    /// program may fail once because the machine is busy.
    const fn fall(&self) -> u32 {
        match self {
            Self::Command(_) | Self::Disk(_) | Self::Tcp(_) | Self::Http(_) => 2,
            Self::Process(_)
            | Self::Unit(_)
            | Self::File(_)
            | Self::Adapter(_)
            | Self::Service { .. }
            | Self::Replica { .. } => 1,
        }
    }
}

/// The keys that say what is looked at, of which a check has one.
const SUBJECTS: [&str; 9] =
    ["command", "process", "unit", "tcp", "http", "file", "adapter", "replica", "service"];
/// The most checks of one group.
pub(super) const MOST: usize = 16;
/// How the names of units end that are whole.
const KINDS_OF_UNIT: [&str; 11] = [
    ".service",
    ".socket",
    ".target",
    ".mount",
    ".automount",
    ".swap",
    ".timer",
    ".path",
    ".device",
    ".slice",
    ".scope",
];
/// How often a check is tried.
const INTERVAL: Duration = Duration::from_millis(1000);
const INTERVALS: RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_millis(3_600_000);
/// How long one try may take.
const LIMIT: Duration = Duration::from_millis(1000);
const LIMITS: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_millis(60_000);
/// After how many good tries a check is well again.
const RISE: u32 = 2;
/// From which lag on a standby serves no readers. A failover takes less.
pub const MAX_LAG: Duration = Duration::from_millis(10_000);
/// Lag is measured in whole seconds.
const MAX_LAGS: RangeInclusive<Duration> =
    Duration::from_millis(1000)..=Duration::from_millis(86_400_000);

/// Reads the checks and `require_ready` of a group, and notes in `place` which groups they name.
pub(super) fn read(
    group: &mut Table<'_>,
    place: &mut Place,
    members: &Members,
    mistakes: &mut Mistakes,
) -> (Vec<Check>, bool) {
    let mut checks = Vec::new();
    let is_required = group.boolean("require_ready", false, mistakes);
    let mut can_be_unready = false;
    for mut table in group.tables("ready", MOST, mistakes) {
        if place.follows() {
            mistakes
                .add(
                    table.span(),
                    "a group that runs with another one has no health checks of its own",
                )
                .hint("move this `[[group.ready]]` to the group that it follows");
        }
        let probe = read_probe(&mut table, members, mistakes);
        let probe = read_replica(&mut table, place, mistakes).or(probe);
        let probe = read_service(&mut table, place, mistakes).or(probe);
        let interval = read_span(&mut table, "interval", INTERVALS, mistakes);
        let limit = read_span(&mut table, "limit", LIMITS, mistakes);
        let [rise, fall] = ["rise", "fall"].map(|key| {
            let count = table.integer(key, 1..=100, mistakes)?;
            u32::try_from(count.into_inner()).ok()
        });
        let weight = table.integer("weight", 1..=1000, mistakes);
        can_be_unready |= !table.has("weight");
        table.finish(mistakes);
        let weight = weight.and_then(|weight| u16::try_from(weight.into_inner()).ok());
        checks.extend(probe.map(|probe| Check {
            interval: interval.unwrap_or(INTERVAL),
            limit: limit.unwrap_or(LIMIT),
            rise: rise.unwrap_or(if matches!(probe, Probe::Replica { .. }) { 1 } else { RISE }),
            fall: fall.unwrap_or_else(|| probe.fall()),
            weight,
            probe,
        }));
    }
    if is_required && !can_be_unready {
        let hint = "add a `[[group.ready]]` without a `weight`, or remove this key";
        group.refuse("require_ready", "a group whose nodes are always ready", hint, mistakes);
    }
    (checks, is_required)
}

fn read_replica(
    table: &mut Table<'_>,
    place: &mut Place,
    mistakes: &mut Mistakes,
) -> Option<Probe> {
    let Some(name) = table.text("replica", mistakes) else {
        table.refuse("max_lag", "a health check without `replica`", "leave it out", mistakes);
        return None;
    };
    let group = (*name.get_ref()).to_owned();
    place.replicas.push(Spanned::new(name.span(), group.clone()));
    refuse_pace(table, "replica", mistakes);
    let max_lag = read_span(table, "max_lag", MAX_LAGS, mistakes).unwrap_or(MAX_LAG);
    Some(Probe::Replica { group, max_lag })
}

fn read_service(
    table: &mut Table<'_>,
    place: &mut Place,
    mistakes: &mut Mistakes,
) -> Option<Probe> {
    let text = table.text("service", mistakes)?;
    place.services.push(Spanned::new(text.span(), (*text.get_ref()).to_owned()));
    refuse_pace(table, "service", mistakes);
    let (group, name) = text.get_ref().split_once('/')?;
    Some(Probe::Service { group: group.to_owned(), name: name.to_owned() })
}

/// Refuses the keys that mean nothing to a check which follows its `subject` without a test.
fn refuse_pace(table: &mut Table<'_>, subject: &str, mistakes: &mut Mistakes) {
    let hint = format!("leave it out: the result follows the {subject} at once");
    for key in ["interval", "limit", "rise", "fall"] {
        table.refuse(key, &format!("a health check of a {subject}"), &hint, mistakes);
    }
}

fn read_span(
    table: &mut Table<'_>,
    key: &'static str,
    range: RangeInclusive<Duration>,
    mistakes: &mut Mistakes,
) -> Option<Duration> {
    let span = table.parsed(key, mistakes, |text| {
        let span = value::span(text)?;
        let (least, most) = (range.start(), range.end());
        let misfit = || Misfit { why: format!("must be {least} to {most}"), hint: None };
        range.contains(&span).then_some(span).ok_or_else(misfit)
    });
    span.map(Spanned::into_inner)
}

fn read_probe(table: &mut Table<'_>, members: &Members, mistakes: &mut Mistakes) -> Option<Probe> {
    let present = SUBJECTS.into_iter().filter(|key| table.has(key));
    let present: Vec<&str> = present.map(|key| table.spelling(key)).collect();
    if present.len() != 1 {
        let title = match present.as_slice() {
            [first, second, ..] => format!("this health check has both `{first}` and `{second}`"),
            _ => "this health check does not say what to test".to_owned(),
        };
        let keys = SUBJECTS.map(usual_name).join("`, `");
        mistakes.add(table.span(), title).hint(format!("write one of `{keys}`"));
    }
    let command = command::read_with_nodes(table, members, mistakes).map(Probe::Command);
    let mut parsed = |key, parse: fn(&str) -> Result<Probe, Misfit>| {
        table.parsed(key, mistakes, parse).map(Spanned::into_inner)
    };
    let process = parsed("process", process_of);
    let unit = parsed("unit", unit_of);
    let file = parsed("file", |text| value::path(text).map(Probe::File));
    let tcp = table.parsed_plain("tcp", mistakes, tcp_of).map(|it| Probe::Tcp(it.into_inner()));
    let http = http::read_check(table, mistakes).map(Probe::Http);
    // Noted as a key even where there is none.
    let _key = table.value("adapter");
    let adapter = table.has("adapter").then(|| link::interface::read(table, members, mistakes));
    let all = [command, process, unit, tcp, http, file, adapter.map(Probe::Adapter)];
    all.into_iter().flatten().next()
}

fn process_of(text: &str) -> Result<Probe, Misfit> {
    if text.contains('/') {
        let name = text.rsplit('/').next().unwrap_or_default();
        return Err(Misfit::new(
            "not a path",
            format!("write its name, as `ps -A` does: {name:?}"),
        ));
    }
    let is_wrong = text.trim().is_empty() || text.contains(char::is_control) || text.len() > 255;
    let misfit =
        || Misfit::new("this is not a valid program name", "write its name, such as \"haproxy\"");
    (!is_wrong).then(|| Probe::Process(text.to_owned())).ok_or_else(misfit)
}

fn unit_of(text: &str) -> Result<Probe, Misfit> {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || ":-_.\\@".contains(letter);
    let is_unit = text.len() <= 255 && text.chars().all(is_letter) && !text.starts_with('-');
    if !is_unit || text.is_empty() {
        return Err(Misfit::new(
            "this is not a valid unit name",
            "write it as in \"nginx.service\"",
        ));
    }
    let is_whole = KINDS_OF_UNIT.iter().any(|kind| text.ends_with(kind));
    Ok(Probe::Unit(if is_whole { text.to_owned() } else { format!("{text}.service") }))
}

fn tcp_of(text: &str) -> Result<SocketAddr, Misfit> {
    let port = text.strip_prefix("localhost:").unwrap_or(text);
    let here = port.parse().map(|port| SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port));
    let address = here.ok().or_else(|| text.parse().ok());
    address.filter(|address| address.port() != 0).ok_or_else(|| {
        Misfit::new(
            "not an address with a port",
            "write \"10.0.0.1:80\", \"[fd00::1]:80\", or \"80\" for this host",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::config::sample::{EXAMPLE, example};

    /// Returns the check that `keys` make, or what is wrong with them.
    fn checked(keys: &str) -> Result<Check, String> {
        let text = format!("{EXAMPLE}[[group.ready]]\n{keys}\n");
        let settings = Config::parse("test.toml", &text).map_err(|all| all.summary())?;
        Ok(settings.groups[0].ready[0].clone())
    }

    #[test]
    fn each_check_looks_at_one_thing() {
        for (keys, name, fall) in [
            ("command = [\"/bin/look\", \"-q\"]", "command /bin/look", 2),
            ("process = \"haproxy\"", "process haproxy", 1),
            ("unit = \"nginx\"", "unit nginx.service", 1),
            ("unit = \"php8.4-fpm\"", "unit php8.4-fpm.service", 1),
            ("tcp = \"53\"", "tcp 127.0.0.1:53", 2),
            ("tcp = 80", "tcp 127.0.0.1:80", 2),
            ("tcp = \"localhost:80\"", "tcp 127.0.0.1:80", 2),
            ("unit = \"srv.automount\"", "unit srv.automount", 1),
            ("http = \"http://localhost/\"", "http://localhost/", 2),
            ("http = \"https://[::1]/up\"", "https://[::1]", 2),
            ("interface = \"eth1\"", "interface eth1", 1),
            ("tcp = \"[::1]:53\"", "tcp [::1]:53", 2),
            ("http = \"http://localhost:81/up\"", "http://localhost:81", 2),
            ("file = \"/run/ready\"", "file /run/ready", 1),
            ("adapter = \"eth1\"", "interface eth1", 1),
            ("adapter = { alpha = \"eth2\", beta = \"eth3\" }", "interface eth2", 1),
        ] {
            let check = checked(keys).unwrap();
            assert_eq!(
                (check.probe.name(NodeId::at(0).unwrap()).as_str(), check.fall),
                (name, fall)
            );
            assert_eq!((check.interval, check.limit, check.rise), (INTERVAL, LIMIT, 2));
        }
    }

    #[test]
    fn a_mistake_is_one_clear_line() {
        for (keys, part) in [
            ("", "does not say what to test"),
            ("process = \"a\"\nfile = \"/b\"", "has both `process` and `file`"),
            ("process = \"/usr/sbin/haproxy\"", "`process` cannot be"),
            ("unit = \"a b\"", "`unit` cannot be"),
            ("tcp = \"0\"", "`tcp` cannot be"),
            ("tcp = \"host:80\"", "`tcp` cannot be"),
            ("http = \"ftp://127.0.0.1/\"", "`http` cannot be"),
            ("process = \"a\"\nnodes = [\"beta\"]", "`nodes` does not belong here"),
            ("command = [\"/a\"]\nnodes = [\"delta\"]", "delta"),
            ("process = \"a\"\ntimeout = \"2m\"", "`timeout` cannot be"),
            ("process = \"a\"\ntimeout = \"1s\"\nlimit = \"1s\"", "are the same key"),
            ("http = \"http://web.example/\"", "`http` cannot be"),
            ("file = \"run\"", "`file` cannot be"),
            ("command = [\"look\"]", "must begin with an absolute path"),
            ("process = \"a\"\ninterval = \"1ms\"", "`interval` cannot be"),
            ("process = \"a\"\nlimit = \"2m\"", "`limit` cannot be"),
            ("process = \"a\"\nrise = 0", "`rise` is out of range"),
            ("process = \"a\"\nevery = 0", "unknown key `every`"),
        ] {
            let said = checked(keys).unwrap_err();
            assert!(said.contains(part) && !said.contains('\n'), "{keys}: {said}");
        }
    }

    #[test]
    fn a_check_runs_on_its_nodes_and_may_be_required() {
        let (head, rest) = EXAMPLE.split_once("guard = ").unwrap();
        let parsed = |checks: &str| {
            let text = format!("{head}require_ready = true\nguard = {rest}{checks}");
            Config::parse("test.toml", &text).map(|it| it.redacted().groups[0].clone())
        };
        let weighted = "[[group.ready]]\ntcp = 80\nweight = 5\n";
        let own = "[[group.ready]]\ncommand = ['/a']\nnodes = ['beta']\n";
        let group = parsed(&format!("{weighted}{own}")).unwrap();
        assert_eq!(["alpha", "beta"].map(|node| group.checks_on(node).len()), [1, 2]);
        assert!(group.require_ready && !example().groups[0].require_ready);
        let weights: Vec<_> = group.ready.iter().map(|check| check.weight).collect();
        assert_eq!(weights, [Some(5), None]);
        assert!(parsed(weighted).unwrap_err().summary().contains("`require_ready`"));
    }

    #[test]
    fn servers_need_not_agree_on_checks() {
        let text = format!("{EXAMPLE}[[group.ready]]\nprocess = \"haproxy\"\n");
        let with = Config::parse("test.toml", &text).unwrap();
        assert_eq!(with.digest(), example().digest());
        let own = example();
        let unknown = with.unknown_program([&own].into_iter());
        assert_eq!(unknown.as_deref(), Some("a health check of group www"));
    }
}
