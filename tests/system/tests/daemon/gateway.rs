//! Routes and policy rules of a group on real daemons.

use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use nix::sys::signal::Signal;

use crate::PROGRAM;

const ROUTING: &str = r#"routes = [
    "default via 192.0.2.1 dev wan",
    "198.51.100.0/24 via 192.0.2.3 src 192.0.2.2 metric 5 mtu 1400 table 1007",
    "203.0.113.0/24 via 172.16.0.1 dev wan onlink",
    "172.17.0.0/16 dev wan",
    "prohibit 172.18.0.0/16",
    "default via fe80::1 dev wan",
    "blackhole 2001:db8::/32 table 7",
]
rules = ["from 192.0.2.2 table 1007", "to 2001:db8::/32 iif eth0 fwmark 1/3 priority 9 table 7"]
"#;

/// What `ip` shows of it.
const SHOWN: [&str; 9] = [
    "default via 192.0.2.1 dev wan proto 77",
    "198.51.100.0/24 via 192.0.2.3 dev wan table 1007 proto 77 src 192.0.2.2 metric 5 mtu 1400",
    "203.0.113.0/24 via 172.16.0.1 dev wan proto 77 onlink",
    "172.17.0.0/16 dev wan proto 77 scope link",
    "prohibit 172.18.0.0/16 proto 77",
    "default via fe80::1 dev wan proto 77 metric 1024",
    "blackhole 2001:db8::/32 dev lo table 7 proto 77",
    "16383: from 192.0.2.2 lookup 1007 proto 77",
    "9: from all to 2001:db8::/32 fwmark 0x1/0x3 iif eth0 lookup 7 proto 77",
];

/// Gives both servers an interface `wan`, on which the group has the only IPv4 address, and a route
/// and a rule of their own that are like the group's. No daemon runs yet.
fn with_wan(services: &str, body: impl FnOnce(&mut Trial)) {
    let setup = Setup::patient_pair().with_services(&format!("{ROUTING}{services}"));
    trial::run(PROGRAM, setup, |trial| {
        for name in ["alpha", "beta"] {
            for line in [
                "ip link add wan type veth peer name isp",
                "ip link set isp up",
                "ip link set wan up",
                "ip route add default via 10.77.0.254 metric 100",
                "ip rule add from 192.0.2.2 table 1007 priority 16383",
            ] {
                trial.run_on(name, line);
            }
        }
        let text = changed(trial, "addresses = [\"10.77.0.100/24\"", "$, \"192.0.2.2/29@wan\"");
        trial.write("lifesign.toml", &text);
        body(trial);
    });
}

/// Returns the settings with `from` replaced; `$` in `to` stands for it.
fn changed(trial: &Trial, from: &str, to: &str) -> String {
    let text = fs::read_to_string(trial.settings()).unwrap();
    assert!(text.contains(from), "{text}");
    text.replacen(from, &to.replace('$', from), 1)
}

/// Returns the routes and rules of a server, without those that the kernel makes for addresses
/// and those that the lease has for ARP.
fn routing(trial: &mut Trial, name: &str) -> Vec<String> {
    let commands = ["ip -N route show table all", "ip -N -4 rule", "ip -N -6 rule"];
    let text = commands.map(|command| trial.run_on(name, command)).concat();
    let lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    // Numeric output does not depend on this machine's names of protocols.
    let named = |line: String| {
        let line = line.replace("scope 253", "scope link");
        let kinds = [("6 ", "blackhole"), ("8 ", "prohibit")];
        let kind = kinds.iter().find_map(|(code, kind)| Some((kind, line.strip_prefix(code)?)));
        kind.map_or_else(|| line.clone(), |(kind, rest)| format!("{kind} {rest}"))
    };
    lines
        .filter(|line| !line.contains("proto 2 ") && !line.contains("fwmark 0x4c000000 "))
        .map(named)
        .collect()
}

fn has_all(lines: &[String]) -> bool {
    SHOWN.iter().all(|shown| lines.iter().filter(|line| line.starts_with(shown)).count() == 1)
}

fn await_routing(trial: &mut Trial, name: &str, what: &str, is_met: impl Fn(&[String]) -> bool) {
    let begun_us = trial.lab().now_us();
    loop {
        let lines = routing(trial, name);
        if is_met(&lines) {
            return;
        }
        assert!(trial.lab().now_us() - begun_us < 60_000_000, "{what} on {name}: {lines:#?}");
        trial::pause(20);
    }
}

#[test]
fn routes_and_rules_move_with_their_group_and_leave_the_host_as_it_was() {
    let service = "[[group.service]]\nname = \"nat\"\nstart = [\"DIRECTORY/look\"]\n\
                   stop = [\"DIRECTORY/look\"]\nstart_limit = \"30s\"\nstop_limit = \"30s\"\n";
    with_wan(service, |trial| {
        let look = "#!/bin/sh\nPATH=$PATH:/usr/sbin:/sbin\n\
                    ip route show default proto 77 >>DIRECTORY/seen\n";
        trial.write_script("look", look);
        let before = routing(trial, "alpha");
        trial.begin();
        await_routing(trial, "alpha", "all are there", has_all);
        assert_eq!(routing(trial, "beta"), before);
        let status = trial.ask("beta", &["status", "--verbose"]);
        assert!(status.contains("route     default via 192.0.2.1 dev wan\n"), "{status}");
        let checked = trial.run_program(&["check", trial.settings().to_str().unwrap()]);
        let checked = String::from_utf8(checked.stdout).unwrap();
        assert!(checked.contains("  rule from 192.0.2.2 table 1007 priority 16383\n"), "{checked}");
        assert!(checked.contains(trial.status("alpha")["digest"].as_str().unwrap()), "{checked}");
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        assert_eq!(routing(trial, "alpha"), before);
        assert!(has_all(&routing(trial, "beta")));
        let seen = fs::read_to_string(trial.cluster().directory().join("seen")).unwrap();
        assert_eq!(seen.matches("192.0.2.1").count(), 3, "at a start, a stop and a start");
        trial.stop("beta");
        assert_eq!(routing(trial, "beta"), before);
    });
}

#[test]
fn what_is_removed_is_put_back() {
    with_wan("", |trial| {
        trial.begin();
        // So that a link that is down for a moment does not move the group.
        trial.order("beta", &["standby"]);
        for lines in [
            &["ip -4 address flush dev wan"][..],
            &["ip link set wan down", "ip link set wan up"],
            &["ip route flush table 1007"],
            &["ip route flush dev wan"],
            &["ip -6 route flush table 7"],
            &["ip rule delete priority 16383 protocol 77"],
            &["ip -6 rule delete priority 9"],
            &[
                "ip link delete wan",
                "ip link add wan type veth peer name isp",
                "ip link set isp up",
                "ip link set wan up",
            ],
        ] {
            // A flush complains if what it has deleted is back before it looks again.
            lines.iter().for_each(|line| drop(trial.said_on("alpha", line)));
            await_routing(trial, "alpha", lines[0], has_all);
        }
        let decisions = trial.status("alpha")["decisions"].to_string();
        assert!(decisions.contains("priority 9 was removed; restored it"), "{decisions}");
        trial.await_that("no alert is left", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::RouteFailed, AlertKind::RouteLeft])
        });
    });
}

#[test]
fn nothing_stays_of_a_holder_that_is_cut_off_frozen_or_killed() {
    with_wan("", |trial| {
        let before = routing(trial, "alpha");
        trial.begin();
        trial.order("beta", &["standby"]);
        for frozen in [&["beta", WITNESS][..], &["alpha"]] {
            frozen.iter().for_each(|name| trial.signal(name, Signal::SIGSTOP));
            await_routing(trial, "alpha", "all are gone", |lines| lines == before);
            frozen.iter().for_each(|name| trial.signal(name, Signal::SIGCONT));
            await_routing(trial, "alpha", "all are back", has_all);
        }
        trial.kill("alpha");
        await_routing(trial, "alpha", "the supervisor deletes them", |lines| lines == before);
    });
}

#[test]
fn a_start_deletes_what_an_earlier_one_has_left() {
    with_wan("", |trial| {
        let before = routing(trial, "beta");
        for line in [
            "ip route add 10.9.0.0/16 via 10.77.0.254 table 9 proto 77",
            "ip route add blackhole 10.10.0.0/16 proto 77",
            "ip route add 2001:db8:9::/48 via fe80::9 dev wan proto 77",
            "ip rule add to 10.9.0.0/16 table 9 protocol 77",
        ] {
            trial.run_on("beta", line);
        }
        trial.start("beta");
        trial.await_running("beta");
        assert_eq!(routing(trial, "beta"), before);
    });
}

#[test]
fn a_route_of_the_host_is_never_replaced() {
    with_wan("", |trial| {
        trial.run_on("alpha", "ip route add default via fe80::7 dev wan");
        let before = routing(trial, "alpha");
        // Only the last node tries although its rehearsal fails.
        [WITNESS, "alpha"].iter().for_each(|name| trial.start(name));
        let alert = "route ::/0 via fe80::1 dev wan";
        trial.await_that("alpha says why", |trial| {
            trial.alert_says("alpha", AlertKind::RouteFailed, alert)
        });
        trial.await_diagnosis("alpha", AlertKind::RouteFailed, "the host has a route");
        trial.start("beta");
        trial.await_holder("beta");
        assert_eq!(routing(trial, "alpha"), before, "those before it were deleted again");
        assert!(!trial.run_on("alpha", "ip address").contains("192.0.2.2"));
        trial.await_that("beta knows", |trial| !trial.is_good("beta"));
        trial.run_on("alpha", "ip -6 route delete default via fe80::7");
        trial.order("alpha", &["takeover", "www"]);
        trial.await_that("the alert is over", |trial| {
            !trial.alert_says("alpha", AlertKind::RouteFailed, alert)
        });
        trial.run_on("alpha", "ip route replace default via 10.77.0.253");
        trial.await_holder("beta");
        assert!(trial.alert_says(
            "alpha",
            AlertKind::RouteFailed,
            "route default via 192.0.2.1 dev wan"
        ));
        assert!(trial.run_on("alpha", "ip route").contains("default via 10.77.0.253"));
    });
}

#[test]
fn a_group_leaves_a_server_that_loses_the_interface_of_a_route() {
    let setup = Setup::patient_pair().with_services("routes = [\"10.9.0.0/16 dev vpn\"]\n");
    trial::run(PROGRAM, setup, |trial| {
        for name in ["alpha", "beta"] {
            trial.run_on(name, "ip link add vpn type veth peer name far");
            trial.run_on(name, "ip link set far up");
            trial.run_on(name, "ip link set vpn up");
        }
        trial.begin();
        trial.run_on("alpha", "ip link set far down");
        trial.await_holder("beta");
        assert!(trial.alert_says("alpha", AlertKind::RouteFailed, "dev vpn"));
        trial.await_diagnosis("alpha", AlertKind::RouteFailed, "no carrier");
        trial.run_on("alpha", "ip link set far up");
        trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));
    });
}

#[test]
fn routes_change_while_the_group_is_held_wholly_or_not_at_all() {
    with_wan("", |trial| {
        // Each server has a file of its own, which `apply` replaces.
        let install = |trial: &Trial, text: &str| {
            ["alpha.toml", "beta.toml"].iter().for_each(|file| trial.write(file, text));
        };
        install(trial, &fs::read_to_string(trial.settings()).unwrap());
        trial.start(WITNESS);
        for name in ["alpha", "beta"] {
            trial.start_with(name, &trial.cluster().directory().join(format!("{name}.toml")));
            trial.await_running(name);
        }
        trial.await_ready();
        trial.await_holder("alpha");
        let token = trial.status("alpha")["groups"][0]["token"].clone();
        let before = routing(trial, "alpha");
        let gateway = "\"default via 192.0.2.1 dev wan\"";
        let wrong = changed(trial, gateway, "\"default via 192.0.2.4\", \"10.9.0.1 via 10.8.0.1\"");
        let good = changed(trial, gateway, "\"default via 192.0.2.5\"");
        let path = trial.cluster().directory().join("new.toml").display().to_string();
        trial.write("new.toml", &wrong);
        let said = trial.ask("alpha", &["apply", &path]);
        assert!(said.contains("10.9.0.1 via 10.8.0.1: the gateway is unreachable; give"), "{said}");
        assert!(said.contains("nothing has changed"), "{said}");
        install(trial, &wrong);
        ["alpha", "beta"].iter().for_each(|name| trial.reload(name));
        trial.await_that("alpha says why", |trial| {
            trial.has_alert("alpha", AlertKind::RouteFailed, "www")
        });
        trial.await_diagnosis("alpha", AlertKind::RouteFailed, "unreachable");
        trial.await_that("nobody says GOOD", |it| !it.is_good("alpha") && !it.is_good("beta"));
        await_routing(trial, "alpha", "the old ones stay", |lines| lines == before);
        trial.write("new.toml", &good);
        let said = trial.ask("alpha", &["apply", &path]);
        assert!(said.contains("www: route default via 192.0.2.5 is new"), "{said}");
        let after: Vec<_> = before.iter().map(|it| it.replace("192.0.2.1", "192.0.2.5")).collect();
        await_routing(trial, "alpha", "the gateway is another", |lines| lines == after);
        trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));
        assert_eq!(trial.status("alpha")["groups"][0]["token"], token);
        trial.kill("alpha");
        await_routing(trial, "alpha", "the supervisor knows the new ones", |lines| {
            lines.iter().all(|line| !line.contains("proto 77"))
        });
    });
}
