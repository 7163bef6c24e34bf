//! What keepalived moves besides addresses: routes and rules, and as services whatever the scripts
//! of an instance without addresses do, and keepalived's own load balancing.

use super::block::Statement;
use super::check::command_words;
use super::notify::Program;
use super::plan::GroupPlan;
use super::source::{Fault, Place};
use crate::commands::linux_ha::text::{Text, listed, quoted};
use crate::settings::routing::Candidates;

/// A route or a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) place: Place,
    is_rule: bool,
    /// As `ip` takes it.
    words: String,
    /// Commands for a shell, where settings cannot express it.
    add: String,
    delete: String,
}

impl Route {
    /// Reads a line of `virtual_routes`, or of `virtual_rules` if it `is_rule`. Its words are those
    /// of `ip route` and `ip rule`, with few exceptions.
    pub(super) fn read(line: &Statement, is_rule: bool, faults: &mut Vec<Fault>) -> Option<Self> {
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ".:/_-".contains(letter);
        let mut words: Vec<&str> = Vec::new();
        let mut rest = line.words.iter().map(String::as_str);
        while let Some(word) = rest.next() {
            match word {
                "or" | "nexthop" => {
                    let what = "a route with several gateways";
                    let remedy = "write one route for each, with a `metric`";
                    faults.push(Fault::new(&line.place, what, remedy));
                    return None;
                }
                "gw" => words.push("via"),
                "default6" => words.push("::/0"),
                "no_track" => {}
                "track_group" => drop(rest.next()),
                _ if word.chars().all(is_plain) => words.push(word),
                _ => {
                    let shown: String = word.chars().take(60).collect();
                    let what = format!("{shown:?} is no part of a route");
                    faults.push(Fault::new(&line.place, what, "write it as `ip route` takes it"));
                    return None;
                }
            }
        }
        let family = if words.iter().any(|word| word.contains(':')) { "-6 " } else { "" };
        let words = words.join(" ");
        let command =
            |object: &str, what: &str| format!("/sbin/ip {family}{object} {what} {words}");
        let (add, delete) = if is_rule {
            // Adding a rule twice makes two.
            let delete = command("rule", "del");
            (format!("{{ {delete} 2>/dev/null; {}; }}", command("rule", "add")), delete)
        } else {
            (command("route", "replace"), command("route", "del"))
        };
        Some(Self { place: line.place.clone(), is_rule, words, add, delete })
    }
}

/// Returns the commands that bring up what an instance without addresses stands for, and those that
/// take it down.
fn scripts<'p>(programs: impl Iterator<Item = &'p Program>) -> (Vec<String>, Vec<String>) {
    let (mut start, mut stop, mut others) = (Vec::new(), Vec::new(), Vec::new());
    for program @ Program { keyword, command, .. } in programs {
        match keyword.as_str() {
            "notify_master" => start.push(command.clone()),
            "notify_backup" => stop.push(command.clone()),
            "notify" => {
                start.push(program.called("MASTER"));
                stop.push(program.called("BACKUP"));
            }
            "notify_fault" | "notify_stop" => others.push(command.clone()),
            _ => {}
        }
    }
    // What is called after a fault undoes the same.
    others.truncate(1);
    (start, if stop.is_empty() { others } else { stop })
}

/// Returns whether scripts say what is to be done for a group without addresses.
pub(super) fn has_scripts(group: &GroupPlan<'_>) -> bool {
    !scripts(group.programs()).0.is_empty()
}

/// Writes `routes` and `rules` of a group if they can express all that it has, as one may need
/// another. Returns those that are left to a service.
pub(super) fn write_routing<'g>(
    text: &mut Text,
    group: &GroupPlan<'g>,
    candidates: &mut Candidates,
) -> Vec<&'g Route> {
    let all: Vec<&Route> = group.instances.iter().flat_map(|it| &it.routes).collect();
    let [routes, rules]: [Vec<&str>; 2] = [false, true].map(|is_rule| {
        all.iter().filter(|it| it.is_rule == is_rule).map(|it| it.words.as_str()).collect()
    });
    if !candidates.accept(&routes, &rules) {
        return all;
    }
    if !routes.is_empty() {
        text.remark("No server may have a route of its own with the same destination and metric.");
        text.key("routes", &listed(&routes));
    }
    if !rules.is_empty() {
        text.key("rules", &listed(&rules));
    }
    Vec::new()
}

/// Writes the services of a group, the first for `routes`. `balancer` is where a virtual server of
/// its addresses stands.
pub(super) fn write(
    text: &mut Text,
    group: &GroupPlan<'_>,
    routes: &[&Route],
    balancer: Option<&Place>,
) {
    if let Some(first) = routes.first() {
        text.table("[[group.service]]");
        text.remark(&format!(
            "{}: `routes` and `rules` cannot express all of these, so `ip` adds them. Nothing puts \
             them back when they are removed.",
            first.place
        ));
        text.key("name", &quoted("routes"));
        let add: Vec<&str> = routes.iter().map(|it| it.add.as_str()).collect();
        let delete: Vec<&str> = routes.iter().rev().map(|it| it.delete.as_str()).collect();
        write_command(text, "start", &add.join(" && "));
        write_command(text, "stop", &format!("{{ {}; }} 2>/dev/null; true", delete.join("; ")));
    }
    if !group.has_addresses() {
        write_scripts(text, group);
    }
    if let Some(place) = balancer {
        text.table("[[group.service]]");
        text.remark(&format!(
            "{place}: keepalived goes on as load balancer where the addresses are, with its own \
             file and without VRRP. Let nobody else start it: `systemctl disable --now keepalived`"
        ));
        text.key("name", &quoted("balancer"));
        let pid = format!("--pid={BALANCER}");
        text.key("start", &listed(&["/usr/sbin/keepalived", "--check", pid.as_str()]));
        let stop = format!(
            "pid=$(cat {BALANCER}) || exit 0; while kill $pid; do sleep 0.1; done 2>/dev/null; true"
        );
        write_command(text, "stop", &stop);
        write_command(text, "monitor", &format!("kill -0 $(cat {BALANCER})"));
    }
}

/// Writes the service that calls the scripts of a group without addresses.
fn write_scripts(text: &mut Text, group: &GroupPlan<'_>) {
    let (start, stop) = scripts(group.programs());
    text.table("[[group.service]]");
    text.remark(
        "Without an address the scripts do everything, so they are a service here: lifesign waits \
         until they have ended, and starts the group elsewhere once `stop` has succeeded.",
    );
    text.key("name", &quoted("scripts"));
    write_command(text, "start", &start.join("; "));
    if stop.is_empty() {
        text.remark("No script of keepalived undoes this.");
        text.key("stop", &listed(&["/bin/true"]));
    } else {
        write_command(text, "stop", &stop.join("; "));
    }
}

fn write_command(text: &mut Text, key: &str, command: &str) {
    text.key(key, &listed(&command_words(command)));
}

/// Where the load balancer writes its number.
const BALANCER: &str = "/run/keepalived-balancer.pid";

#[cfg(test)]
mod tests {
    use super::*;

    fn route(text: &str, is_rule: bool) -> Result<Route, String> {
        let words = text.split(' ').map(str::to_owned).collect();
        let line = Statement { words, ..Statement::default() };
        let mut faults = Vec::new();
        let read = Route::read(&line, is_rule, &mut faults);
        read.ok_or_else(|| faults.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn routes_become_commands_that_can_be_repeated() {
        let read = route("10.2.0.0/16 gw 10.1.0.1 dev eth0 no_track", false).unwrap();
        assert_eq!(read.add, "/sbin/ip route replace 10.2.0.0/16 via 10.1.0.1 dev eth0");
        assert_eq!(read.delete, "/sbin/ip route del 10.2.0.0/16 via 10.1.0.1 dev eth0");
        let read = route("from fd00::1/128 table 1", true).unwrap();
        assert_eq!(read.delete, "/sbin/ip -6 rule del from fd00::1/128 table 1");
        assert!(read.add.ends_with("/sbin/ip -6 rule add from fd00::1/128 table 1; }"));
        assert!(route("10.2.0.0/16 via 10.1.0.1 or 10.1.0.2", false).is_err());
        assert!(route("10.2.0.0/16;reboot", false).unwrap_err().contains("no part of a route"));
    }

    #[test]
    fn scripts_are_called_as_keepalived_did() {
        let program = |keyword: &str, command: &str| Program {
            place: Place::default(),
            keyword: keyword.to_owned(),
            command: command.to_owned(),
            owner: ("INSTANCE", "web".to_owned(), 100),
        };
        let called = |programs: &[Program]| scripts(programs.iter());
        let (start, stop) = called(&[program("notify", "/x")]);
        assert_eq!(start, ["/x INSTANCE 'web' MASTER 100"]);
        assert_eq!(stop, ["/x INSTANCE 'web' BACKUP 100"]);
        let both = [program("notify_master", "/up"), program("notify_fault", "/down")];
        assert_eq!(called(&both), (vec!["/up".to_owned()], vec!["/down".to_owned()]));
        assert_eq!(called(&both[..1]).1, Vec::<String>::new());
    }
}
