//! A service with `agent = "lifesign:reservation"`, and what follows from it for its group.

use lifesign_core::group::Guard;
use lifesign_core::time::Duration;

use super::health_check::{Check, Probe};
use super::members::Members;
use super::mistake::Mistakes;
use super::model::agent::{Agent, Parameter};
use super::model::built_in::{BuiltIn, CLUSTER, DISK, Operation, parameter};
use super::model::command::COMMAND_KEYS;
use super::table::{Misfit, Table};
use super::{Group, Service, built_in};
use crate::config::model::command::Command;

/// How often each server asks for the keys of a disk, and how long the answer may take.
const CHECK_INTERVAL: Duration = Duration::from_millis(3000);
const CHECK_LIMIT: Duration = Duration::from_millis(5000);
/// The names that udev makes of a disk's worldwide identifier.
const NAMES: [&str; 2] = ["/dev/disk/by-id/wwn-0x", "/dev/disk/by-id/dm-uuid-mpath-"];

const AGENT: BuiltIn = BuiltIn::Reservation;

/// Reads the keys of a service with an agent that fences, and returns that.
pub(super) fn read(
    table: &mut Table<'_>,
    fence: BuiltIn,
    (cluster, members): (&str, &Members),
    mistakes: &mut Mistakes,
) -> Agent {
    let others = ["arguments", "check_level", "promotable", "restarts"];
    for key in COMMAND_KEYS.into_iter().chain(others) {
        table.refuse(key, &format!("a service with {fence}"), "leave it out", mistakes);
    }
    let mut agent = built_in::read(table, fence, members, mistakes);
    for rule in fence.description().parameters {
        let (key, is_given) = (rule.name, parameter(&agent.parameters, rule.name, "").is_some());
        if let Some(example) = rule.required.filter(|_| !is_given) {
            mistakes
                .add(agent.span.clone(), format!("{fence} needs the parameter `{key}`"))
                .hint(format!("add `parameters = {{ {key} = {example:?} }}`"));
        }
    }
    agent.parameters.push(Parameter { name: CLUSTER.into(), value: cluster.into(), span: 0..0 });
    agent
}

/// Servers that agree on such a name mean the same disk.
pub(super) fn check_name(text: &str) -> Result<(), Misfit> {
    let id = NAMES.iter().find_map(|start| text.strip_prefix(start)).filter(|id| !id.is_empty());
    let Some(id) = id.filter(|id| id.chars().all(|it| it.is_ascii_graphic() && it != '/')) else {
        return Err(Misfit::new(
            "this name can refer to another disk on another node",
            format!("write its name that begins with {} or {}", NAMES[0], NAMES[1]),
        ));
    };
    if id.contains("-part") {
        return Err(Misfit::new("a partition cannot be reserved", "name the whole disk"));
    }
    Ok(())
}

/// Notes where reservations cannot guard a group, which `follows` another one or does not.
pub(super) fn check_group(
    table: &Table<'_>,
    (services, guard, follows): (&[Service], Guard, bool),
    earlier: &[Group],
    mistakes: &mut Mistakes,
) {
    let disks: Vec<&str> = services.iter().filter_map(Service::disk).collect();
    let is_taken = |(at, disk): &(usize, &&str)| {
        disks[..*at].contains(disk) || earlier.iter().flat_map(Group::disks).any(|it| it == **disk)
    };
    let (title, hint) = match disks.iter().enumerate().find(is_taken) {
        _ if disks.is_empty() => return,
        Some((_, disk)) if !disk.is_empty() => (
            format!("{disk:?} is reserved twice"),
            "put all services that use the disk into one group",
        ),
        _ if guard != Guard::Fence => {
            (format!("{AGENT} is the fence of this group"), "leave `guard` out")
        }
        _ if services.iter().any(|it| it.replica.is_some()) => (
            format!("{AGENT} cannot guard a promotable service"),
            "give that service a group of its own",
        ),
        _ if services[..disks.len()].iter().any(|it| it.disk().is_none()) => (
            format!("{AGENT} comes after another service"),
            "put it first: it guards the other services",
        ),
        _ if follows => (
            format!("{AGENT} is in a group that runs with another one"),
            "move the service to the group that this group follows",
        ),
        _ => return,
    };
    mistakes.add(table.span(), title).hint(hint);
}

/// Returns the health checks by which each server finds out early whether it could use the disks.
pub(super) fn checks(services: &[Service]) -> impl Iterator<Item = Check> {
    services.iter().filter_map(Service::disk).map(|disk| Check {
        probe: Probe::Disk(disk.to_owned()),
        interval: CHECK_INTERVAL,
        limit: CHECK_LIMIT,
        rise: 1,
        fall: 2,
        weight: None,
    })
}

/// Returns the command of such a health check.
pub fn check(cluster: &str, disk: &str) -> Command {
    let told = [(DISK, disk), (CLUSTER, cluster)];
    let told =
        told.map(|(name, value)| Parameter { name: name.into(), value: value.into(), span: 0..0 });
    AGENT.command(Operation::Check, &told)
}

#[cfg(test)]
mod tests {
    use lifesign_core::node::NodeId;

    use super::*;
    use crate::config::Config;
    use crate::config::change::moves::restarted_groups;
    use crate::config::sample::EXAMPLE;

    const DISK: &str = "/dev/disk/by-id/wwn-0x6001";
    const MOUNT: &str = "[[group.service]]\nname = 'mount'\nstart = ['/a']\nstop = ['/b']\n";

    fn reserve(name: &str, disk: &str) -> String {
        format!(
            "[[group.service]]\nname = '{name}'\nagent = '{AGENT}'\nparameters.disk = '{disk}'\n"
        )
    }

    fn read(rest: &str) -> Result<Config, String> {
        let text = format!("{EXAMPLE}[[group]]\nname = 'files'\n{rest}");
        Config::parse("test.toml", &text).map_err(|all| all.summary())
    }

    #[test]
    fn a_reservation_is_the_fence_of_its_group_and_is_checked_everywhere() {
        let settings = read(&(reserve("disk", DISK) + MOUNT)).unwrap();
        let (group, me) = (settings.groups.last().unwrap(), NodeId::at(0).unwrap());
        assert_eq!((group.guard, group.stop_budget()), (Guard::Fence, Duration::ZERO));
        let engine = settings.engine_config(me, Duration::ZERO).unwrap();
        assert_eq!(engine.groups.last().unwrap().guard, Guard::Stop);
        assert_eq!(group.ready[0].probe.name(me), format!("disk {DISK}"));
    }

    #[test]
    fn servers_agree_on_the_disk_and_the_group_stops_for_another_one() {
        let with = |disk: &str| read(&(reserve("disk", disk) + MOUNT)).unwrap();
        let (old, new) = (with(DISK), with(&format!("{DISK}1")));
        let without = read(&format!("guard = 'fence'\n{MOUNT}")).unwrap();
        for (old, new) in [(&old, &new), (&without, &new)] {
            assert_ne!(old.digest(), new.digest());
            assert!(restarted_groups(old, new).contains(new.group("files").unwrap()));
        }
    }

    #[test]
    fn a_mistake_is_one_clear_line() {
        let disk = reserve("disk", DISK);
        for (rest, part) in [
            (reserve("disk", "/dev/sdb"), "`disk` cannot be"),
            (reserve("disk", &format!("{DISK}-part1")), "`disk` cannot be"),
            (reserve("disk", &format!("{DISK}/../../../sdb")), "`disk` cannot be"),
            (disk.replace("parameters", "#"), "needs the parameter `disk`"),
            (format!("{disk}start = ['/a']"), "`start` does not belong"),
            (format!("guard = 'stop'\n{disk}"), "is the fence of this group"),
            (format!("{MOUNT}{disk}"), "comes after another service"),
            (format!("with = 'www'\n{disk}"), "runs with another one"),
            (disk.clone() + &reserve("again", DISK), "is reserved twice"),
            (format!("{disk}[[group]]\nname = 'more'\n{disk}"), "is reserved twice"),
        ] {
            let said = read(&rest).unwrap_err();
            assert!(said.contains(part) && !said.contains('\n'), "{rest}: {said}");
        }
    }
}
