//! Services that run on every server and are promoted on one: by commands, and by Debian's agents.

use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;
use serde_json::Value;

use crate::PROGRAM;

pub(super) const PAGE: &str = include_str!("../../../../linux/docs/replicas.md");
const SERVERS: [&str; 3] = ["alpha", "beta", "gamma"];

pub(super) fn read(trial: &Trial, name: &str) -> String {
    fs::read_to_string(trial.cluster().directory().join(name)).unwrap_or_default()
}

/// Returns what `name` says of all replicas.
pub(super) fn replicas(trial: &Trial, name: &str) -> Value {
    let status = serde_json::from_str::<Value>(&trial.ask(name, &["status", "--json"]));
    status.unwrap_or_default()["overview"]["replicas"].clone()
}

/// Returns the service with commands that the page prints, with shorter limits.
pub(super) fn service_of_page() -> String {
    let service = PAGE[PAGE.find("[[group.service]]").unwrap()..].split("```").next().unwrap();
    let service = service.replace("/usr/local/sbin/db", "DIRECTORY/replica");
    format!("moves = 1000\n{service}monitor_interval = \"300ms\"\nstop_limit = \"1s\"\n")
}

/// Runs `body` with three servers, of which alpha has the promoted replica.
fn replicated(body: impl FnOnce(&mut Trial)) {
    needs::program("ip");
    let service = service_of_page();
    let setup = Setup::three().with_timing("offer = \"500ms\"").with_guard("stop");
    trial::run(PROGRAM, setup.with_services(&service), |trial| {
        trial.write_script("replica", include_str!("promoted/replica.sh"));
        trial.begin();
        assert_eq!(await_followed(trial), "alpha");
        body(trial);
        assert_eq!(read(trial, "wrong"), "");
    });
}

/// Waits until the holder's replica is promoted and the others follow it, and returns the holder.
fn await_followed(trial: &Trial) -> String {
    let mut holder = String::new();
    trial.await_that("one is promoted, and the others follow", |trial| {
        holder = trial.holder(0).unwrap_or_default();
        SERVERS.iter().all(|name| {
            let [role, follows] =
                ["role", "follows"].map(|it| read(trial, &format!("{name}.{it}")));
            let shown = || replicas(trial, name).to_string();
            let is_right = if *name == holder { role == "8\n" } else { follows == holder };
            is_right && trial.is_complete(name) && shown().matches("loses-recent").count() == 2
        })
    });
    holder
}

pub(super) fn crash(trial: &mut Trial, name: &str) {
    trial.crash(name);
    trial.write(&format!("{name}.role"), "7\n");
}

#[test]
fn whatever_happens_to_the_holder_no_two_are_promoted() {
    replicated(|trial| {
        for round in 0..5 {
            let holder = &await_followed(trial);
            let other = SERVERS.iter().filter(|name| *name != holder).nth(round % 2).unwrap();
            match round {
                0 => trial.order(other, &["takeover", "www"]),
                1 => trial.kill(holder),
                2 => trial.lab().set_cables(holder, false),
                3 => crash(trial, holder),
                _ => trial.write(&format!("{holder}.role"), "7\n"),
            }
            trial.await_that("another one holds", |trial| {
                trial.holder(0).is_some_and(|new| new != *holder)
            });
            trial.lab().set_cables(holder, true);
            trial.start_again(holder);
        }
        await_followed(trial);
    });
}

#[test]
fn the_most_advanced_replica_is_promoted() {
    replicated(|trial| {
        trial.write("beta.score", "41\n");
        trial.write("gamma.score", "42\n");
        crash(trial, "alpha");
        trial.await_holder("gamma");
        trial.await_that("beta follows", |trial| read(trial, "beta.follows") == "gamma");
        let _refused = trial.ask("beta", &["takeover", "www"]);
        trial.await_holder("gamma");
        let journal = trial.cluster().journal("beta");
        assert!(journal.contains("does not promote www/db with score 41: gamma has 42"));
        assert!(!journal.contains("promotes www/db with score 41"), "{journal}");
    });
}

#[test]
fn what_cannot_be_demoted_is_stopped() {
    replicated(|trial| {
        trial.write("stubborn", "");
        trial.write("gamma.role", "8\n");
        trial.await_that("gamma starts anew", |trial| read(trial, "gamma.role") == "0\n");
        let _slow = trial.ask("alpha", &["standby", "www"]);
        trial.await_that("alpha starts anew", |trial| read(trial, "alpha.role") == "0\n");
        assert_ne!(await_followed(trial), "alpha");
    });
}

/// Runs `body` with two servers whose replicas are run by one of Debian's agents. In the `config`
/// of each, `HERE` and `THERE` stand for the addresses of both, and `OWN` for its folder.
fn by_agent(agent: &str, parameters: &str, config: &str, body: impl FnOnce(&mut Trial)) {
    needs::program("/usr/lib/ocf/resource.d/heartbeat/Dummy");
    let service = format!(
        "[[group.service]]\nname = \"db\"\npromotable = true\nagent = \"ocf:heartbeat:{agent}\"\n\
         parameters = {{ config = \"DIRECTORY/local/config\"{parameters} }}\n"
    );
    trial::run(PROGRAM, Setup::pair().with_services(&service), |trial| {
        let place = trial.cluster().directory().to_owned();
        fs::create_dir(place.join("local")).unwrap();
        for (name, here, there) in [("alpha", 1, 2), ("beta", 2, 1)] {
            let own = place.join(format!("of-{name}"));
            let config = config.replace("THERE", &format!("10.77.0.{there}"));
            let config = config.replace("HERE", &format!("10.77.0.{here}"));
            fs::create_dir(&own).unwrap();
            fs::write(own.join("config"), config.replace("OWN", own.to_str().unwrap())).unwrap();
        }
        trial.write("hosts", "10.77.0.1 alpha\n10.77.0.2 beta\n192.0.2.1 no-such-master\n");
        trial.write_script("su", "#!/bin/sh\nshift 2\nexec \"$@\"\n");
        trial.write_script("machine", include_str!("promoted/machine.sh"));
        trial.cluster_mut().set_wrapper(&place.join("machine"));
        trial.cluster_mut().set_environment("HA_RSCTMP", &place.join("local/temporary"));
        trial.start_all();
        trial.await_ready();
        body(trial);
    });
}

/// Returns the server of a pair that holds the group, and the other one.
fn roles(trial: &Trial) -> [&'static str; 2] {
    trial.await_ready();
    if trial.status("alpha")["groups"][0]["holder"] == "alpha" {
        ["alpha", "beta"]
    } else {
        ["beta", "alpha"]
    }
}

fn await_said(trial: &mut Trial, machine: &str, command: &str, part: &str) {
    let is_said = (0..300).any(|_| {
        trial::pause(100);
        trial.said_on(machine, command).contains(part)
    });
    assert!(is_said, "{command} on {machine}: {}", trial.said_on(machine, command));
}

#[test]
fn redis_keeps_its_keys_through_a_move_and_a_crash() {
    needs::program("redis-server");
    let config = "dir OWN\nprotected-mode no\nrepl-diskless-sync-delay 0\n";
    by_agent("redis", ", user = \"root\", rundir = \"DIRECTORY/local\"", config, |trial| {
        let [first, second] = roles(trial);
        let count = |trial: &mut Trial| trial.run_on("client", "redis-cli -h 10.77.0.100 incr n");
        assert_eq!(count(trial), "1\n");
        await_said(trial, second, "redis-cli get n", "1\n");
        trial.order(second, &["takeover", "www"]);
        assert_eq!(count(trial), "2\n");
        await_said(trial, first, "redis-cli get n", "2\n");
        assert!(trial.said_on(first, "redis-cli incr n").starts_with("READONLY"));
        trial.await_that("the follow has ended", |it| {
            it.alert_says(first, AlertKind::ReplicaBehind, "nothing shows that")
        });
        assert!(!trial.is_good(first), "it has no score");
        trial.crash(second);
        trial.await_holder(first);
        assert_eq!(count(trial), "3\n");
    });
}

#[test]
fn a_firewall_knows_the_connections_of_the_one_before_it() {
    needs::program("conntrackd");
    let config = "Sync {\nMode FTFW {\n}\nUDP {\nIPv4_address HERE\nIPv4_Destination_Address THERE\n\
        Port 3780\nInterface eth0\n}\n}\nGeneral {\nSystemd off\n\
        LogFile OWN/log\nLockFile OWN/lock\n\
        UNIX {\nPath OWN/control\n}\n}\n";
    by_agent("conntrackd", "", config, |trial| {
        let [first, second] = roles(trial);
        let connection = "-p tcp -s 192.0.2.1 -d 192.0.2.2 --sport 4711 --dport 80";
        trial.run_on(first, &format!("conntrack -I {connection} --state ESTABLISHED -t 600"));
        let place = trial.cluster().directory().display();
        let foreign = format!("conntrackd -C {place}/of-{second}/config -e");
        await_said(trial, second, &foreign, "sport=4711");
        assert!(!trial.run_on(second, "conntrack -L").contains("sport=4711 "));
        trial.await_that("the follow has ended", |trial| trial.is_good(second));
        trial.crash(first);
        trial.await_holder(second);
        assert!(trial.run_on(second, "conntrack -L").contains("sport=4711 "));
    });
}
