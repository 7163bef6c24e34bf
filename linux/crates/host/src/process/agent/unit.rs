//! Units of systemd that belong to groups: when the machine goes down, they are left to lifesign.
//!
//! By itself systemd stops all units at the same moment, a database beside the program that uses
//! it. A drop-in file below `/run` (systemd.unit(5)) orders each unit of a group before the unit of
//! the daemon. What is ordered so is stopped in reverse: systemd waits until the daemon has ended,
//! and the daemon has stopped the units by then, in the order of their group.
//!
//! The same order would hold back what the daemon itself has stopped while its own unit is being
//! stopped. So [`stop`] has systemd ignore the order in that case.
//!
//! Systemd reads a drop-in when it reads all of its files again. By that it forgets for how much
//! time the daemon has asked, so the daemon's own unit gets a drop-in with that time.

mod remains;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::{fmt, fs, io};

use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_os::error_text;

use super::{Kind, child};
use crate::config::Config;
use crate::config::model::agent::SYSTEMCTL;
use crate::process::executor::message::Outcome;

/// Where drop-ins are that are forgotten when the machine goes down.
const FOLDER: &str = "/run/systemd/system";
/// The name of ours.
const FILE: &str = "50-lifesign.conf";
/// The file beside it that names parts whose containers may run. systemd reads only `*.conf`.
const DOUBTS: &str = "lifesign-doubts";
/// How long systemd may take to answer, or to read its files again.
const PATIENCE: Duration = Duration::from_millis(10_000);
/// How much it may say, in bytes. `ExecStop` has whole command lines.
const LONGEST: usize = 1 << 20;

/// Has systemd stop every unit that node `me` may run after the daemon, if that is a unit itself,
/// which may take so long to start or to stop.
///
/// # Errors
/// Why it does not, in one line.
pub fn claim(settings: &Config, me: NodeId, longest: Duration) -> Result<(), String> {
    let groups = settings.groups.iter().filter(|group| group.prefer.contains(&me));
    let agents = groups.flat_map(|group| group.all_services()).filter_map(|it| it.agent.as_ref());
    let units = agents.filter_map(|agent| match &agent.kind {
        Kind::Systemd { unit } => Some(unit.as_str()),
        _ => None,
    });
    let units: Vec<&str> = units.collect();
    let Some(own) = own_unit().filter(|_| !units.is_empty()) else { return Ok(()) };
    let failed = |error| {
        let units = units.join(", ");
        format!("{units}: stopped by systemd at shutdown, in no order: {error}")
    };
    let is_news = write(Path::new(FOLDER), &units, (&own, longest));
    if is_news.map_err(|error| failed(error_text(&error)))? {
        reload().map_err(failed)
    } else {
        Ok(())
    }
}

/// Returns whether systemd runs this host, and has a unit file for a service.
pub(super) fn is_installed(name: &str) -> bool {
    let has = |root| Path::new(root).join(format!("systemd/system/{name}.service")).exists();
    Path::new(FOLDER).is_dir()
        && ["/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib"].into_iter().any(has)
}

/// Why a unit is not known to have stopped.
#[derive(Debug)]
pub enum Unstopped {
    NotRun(io::Error),
    /// `systemctl stop` has failed, and has said why.
    Refused(ExitStatus),
    /// systemd does not say how the unit is.
    Unanswered,
    /// systemd is done with this unit, and processes of it live.
    Processes(String),
    /// What this unit has started may run outside of it, and no command is known to have ended it.
    StopCommand(String),
    /// These clients were stopped while they had lost their containers, as that file says.
    Container {
        clients: String,
        doubts: PathBuf,
    },
}

impl fmt::Display for Unstopped {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRun(error) => write!(formatter, "run {SYSTEMCTL}: {}", error_text(error)),
            Self::Refused(status) => write!(formatter, "{SYSTEMCTL} stop: {status}"),
            Self::Unanswered => formatter.write_str("systemd does not say whether it has stopped"),
            Self::Processes(unit) => {
                write!(formatter, "systemd has left processes of {unit} running; end them")
            }
            Self::StopCommand(unit) => write!(
                formatter,
                "no ExecStop has succeeded; stop by hand what the unit has started, and run \
                 `systemctl reset-failed {unit}`"
            ),
            Self::Container { clients, doubts } => write!(
                formatter,
                "a container of {clients} may still run; stop it by hand, and remove {}",
                doubts.display()
            ),
        }
    }
}

/// Stops a unit, and makes sure that nothing of it is left. One that `is_guarded` must not run
/// twice, so that a doubt counts against it. For the time of `patience`, its stop may wait for the
/// restart of a part.
///
/// # Errors
/// It may still run.
pub fn stop(unit: &str, is_guarded: bool, patience: Option<Duration>) -> Result<(), Unstopped> {
    let own = own_unit();
    let parts = |unit: &str| if is_guarded { related(unit, "ConsistsOf") } else { Some(vec![]) };
    let whole = || stop_order(unit, own.as_deref().unwrap_or_default(), &parts);
    let doubts = path(Path::new(FOLDER), unit).with_file_name(DOUBTS);
    let patience = patience.map(|span| std::time::Duration::from_micros(span.as_micros()));
    let before = is_guarded.then(|| remains::await_stoppable(unit, whole, patience, &doubts));
    let mut command = Command::new(SYSTEMCTL);
    command.arg("stop");
    let has_drop_in = path(Path::new(FOLDER), unit).exists();
    if let Some(own) = own.as_ref().filter(|own| has_drop_in && has_job(own)) {
        // In this mode systemd stops no other unit, so those that need this one are stopped here.
        const MODE: &str = "--job-mode=ignore-dependencies";
        let dependents = |unit: &str| related(unit, "RequiredBy,RequisiteOf,BoundBy,ConsistsOf");
        let order = stop_order(unit, own, &|unit| Some(dependents(unit).unwrap_or_default()));
        for other in order.iter().flatten().filter(|other| *other != unit) {
            let _ = Command::new(SYSTEMCTL).args(["stop", MODE, "--", other]).status();
        }
        command.arg(MODE);
    }
    let status = command.args(["--", unit]).status().map_err(Unstopped::NotRun)?;
    if !status.success() {
        return Err(Unstopped::Refused(status));
    }
    // systemd stops a unit's parts with it, but `systemctl` does not wait for them. It may have
    // loaded a part meanwhile, or forgotten one.
    let after = whole().ok_or(Unstopped::Unanswered)?;
    let members: BTreeSet<String> = before.into_iter().flatten().chain(after).collect();
    members.iter().filter(|member| *member != unit).for_each(|part| remains::await_stop(part));
    members.iter().try_for_each(|member| remains::rule_out(member, is_guarded))?;
    if is_guarded { remains::rule_out_doubts(&doubts, &members) } else { Ok(()) }
}

/// Returns a unit behind all that systemd would stop with it, except the daemon's `own`, if that is
/// known.
fn stop_order(
    unit: &str,
    own: &str,
    dependents: &dyn Fn(&str) -> Option<Vec<String>>,
) -> Option<Vec<String>> {
    let mut seen = BTreeSet::from([own.to_owned(), unit.to_owned()]);
    let (mut order, mut open) = (Vec::new(), vec![(unit.to_owned(), dependents(unit)?)]);
    while let Some((_, rest)) = open.last_mut() {
        match rest.pop() {
            Some(next) if seen.insert(next.clone()) => {
                open.push((next.clone(), dependents(&next)?));
            }
            Some(_) => {}
            None => order.extend(open.pop().map(|(unit, _)| unit)),
        }
    }
    Some(order)
}

/// Returns the units that these `properties` of a unit name, if systemd answers.
fn related(unit: &str, properties: &str) -> Option<Vec<String>> {
    let question = [SYSTEMCTL, "show", &format!("--property={properties}"), "--value", "--", unit];
    let answer = child::ask(&question, &[], b"", PATIENCE, LONGEST).ok()?;
    answer.status.success().then(|| names_in(&answer.text).collect())
}

/// Returns the units in a `list` of `systemctl show`, which quotes a name with a backslash as for
/// a shell.
pub(super) fn names_in(list: &str) -> impl Iterator<Item = String> {
    let words = list.split_whitespace().filter(|word| word.contains('.') && !word.contains('='));
    words.map(|word| word.trim_matches('"').replace(r"\\", r"\"))
}

/// Returns whether `systemctl is-active` has told how a unit is. It has not if systemd was too busy
/// to answer in time, or could not be reached: that says nothing of the unit.
pub const fn has_answered(outcome: &Outcome) -> bool {
    // Active, not active, no such unit. A missing `systemctl` will not answer later either.
    matches!(outcome, Outcome::Exited(0 | 3 | 4) | Outcome::NotStarted(_))
}

/// Writes the drop-ins of `units` and of the daemon's `own` unit, and returns whether any is new.
fn write(folder: &Path, units: &[&str], (own, longest): (&str, Duration)) -> io::Result<bool> {
    let order = format!(
        "# Written by lifesign, which stops this unit itself, in the order of its group.\n[Unit]\n\
         Before={own}\n"
    );
    let seconds = longest.as_millis().div_ceil(1000);
    let time = format!(
        "# Written by lifesign: as long as its services may take to stop.\n[Service]\n\
         TimeoutStartSec={}\nTimeoutStopSec={seconds}\n",
        // A start may wait for the end of the daemon before it.
        seconds + START_S
    );
    let orders = units.iter().map(|unit| (*unit, &order));
    let mut is_news = false;
    for (unit, text) in orders.chain([(own, &time)]) {
        let path = path(folder, unit);
        if fs::read_to_string(&path).is_ok_and(|known| known == *text) {
            continue;
        }
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(&path, text)?;
        is_news = true;
    }
    Ok(is_news)
}

/// How long a start may take besides, in seconds: what systemd allows by itself.
const START_S: u64 = 90;

/// Returns where the drop-in of a unit is. A name without a type is that of a service.
fn path(folder: &Path, unit: &str) -> PathBuf {
    let has_type = TYPES.iter().any(|kind| unit.ends_with(kind));
    let kind = if has_type { "" } else { ".service" };
    folder.join(format!("{unit}{kind}.d")).join(FILE)
}

/// How the names of units end that can be started and stopped.
const TYPES: [&str; 8] =
    [".service", ".socket", ".target", ".mount", ".automount", ".swap", ".timer", ".path"];

/// Returns the unit that this process belongs to, if it is a service.
fn own_unit() -> Option<String> {
    unit_of(&fs::read_to_string("/proc/self/cgroup").ok()?)
}

/// Returns the service that is named last in what the kernel says of a process's control groups.
fn unit_of(groups: &str) -> Option<String> {
    let mut names = groups.lines().filter_map(|line| line.rsplit('/').next());
    names.find(|name| name.ends_with(".service")).map(str::to_owned)
}

/// Returns whether systemd is about to stop or restart a unit.
fn has_job(unit: &str) -> bool {
    let question = [SYSTEMCTL, "show", "--property=Job", "--value", "--", unit];
    let answer = child::ask(&question, &[], b"", PATIENCE, LONGEST);
    answer.is_ok_and(|answer| !matches!(answer.text.trim(), "" | "0"))
}

/// Has systemd read its files again.
fn reload() -> Result<(), String> {
    let answer = child::ask(&[SYSTEMCTL, "daemon-reload"], &[], b"", PATIENCE, LONGEST)?;
    answer.good(|code| format!("systemctl daemon-reload: exit status {code}")).map(drop)
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn a_drop_in_orders_a_unit_before_the_daemon_and_is_written_once() {
        let folder = Folder::new("units");
        let units = ["postgresql@15-main.service", "nginx"];
        let own = ("lifesign.service", Duration::from_millis(70_500));
        assert!(write(&folder.path, &units, own).unwrap());
        assert!(!write(&folder.path, &units, own).unwrap());
        for unit in ["postgresql@15-main.service.d", "nginx.service.d"] {
            let text = fs::read_to_string(folder.path.join(unit).join(FILE)).unwrap();
            assert!(text.ends_with("\n[Unit]\nBefore=lifesign.service\n"), "{text}");
        }
        let text = fs::read_to_string(path(&folder.path, own.0)).unwrap();
        let expected = "\n[Service]\nTimeoutStartSec=161\nTimeoutStopSec=71\n";
        assert!(text.ends_with(expected), "{text}");
        assert!(write(&folder.path, &units, ("other.service", own.1)).unwrap());
    }

    #[test]
    fn what_needs_a_unit_stops_before_it_and_only_once() {
        let dependents = |unit: &str| {
            let all: &[&str] = match unit {
                "db" => &["app", "lifesign", "backup"],
                "app" => &["proxy", "db"],
                "backup" => &["app"],
                _ => &[],
            };
            Some(all.iter().map(|&it| it.to_owned()).collect())
        };
        let order = stop_order("db", "lifesign", &dependents).unwrap();
        assert_eq!(order, ["proxy", "app", "backup", "db"]);
    }

    #[test]
    fn only_a_service_of_systemd_is_a_unit() {
        for (groups, expected) in [
            ("0::/system.slice/lifesign.service\n", Some("lifesign.service")),
            ("1:name=systemd:/system.slice/lifesign.service\n0::/\n", Some("lifesign.service")),
            ("0::/user.slice/user-0.slice/session-3.scope\n", None),
            ("0::/user.slice/user@0.service/app.slice/term.scope\n", None),
            ("0::/\n", None),
        ] {
            assert_eq!(unit_of(groups).as_deref(), expected, "{groups}");
        }
    }
}
