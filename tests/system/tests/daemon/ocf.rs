//! What agents that were written for Pacemaker can expect, and services on every node.

use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;

use crate::PROGRAM;

/// While it runs, the file of its node and service has the exit status of its monitor.
const AGENT: &str = r#"#!/bin/sh
me=DIRECTORY/$LIFESIGN_NODE.$LIFESIGN_SERVICE
note() { echo "$LIFESIGN_SERVICE $1$OCF_RESKEY_word" >>DIRECTORY/$LIFESIGN_NODE.calls; }
case $1 in
start) note +; env >$me.environment; echo 0 >$me ;;
stop) note -; [ -n "$OCF_RESKEY_stays" ] || rm -f $me ;;
monitor) [ -e $me ] || exit 7
    echo "${OCF_EXIT_REASON_PREFIX}the cause"; echo noise; exit $(cat $me) ;;
meta-data) echo '<resource-agent><parameters><parameter name="word"/><parameter name="stays"/>
    <parameter name="password"/></parameters></resource-agent>' ;;
esac
"#;

fn service(name: &str, keys: &str) -> String {
    format!(
        "[[group.service]]\nname = '{name}'\nagent = 'ocf:own:it'\nmonitor_interval = \
         '300ms'\n{keys}\n"
    )
}

fn served(services: &str, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, Setup::patient_pair().with_services(services), |trial| {
        let place = trial.cluster().directory().to_owned();
        fs::create_dir_all(place.join("resource.d/own")).unwrap();
        trial.write_script("resource.d/own/it", AGENT);
        trial.write("password", "hunter22\n");
        trial.cluster_mut().set_environment("OCF_ROOT", &place);
        trial.cluster_mut().set_environment("HA_RSCTMP", &place);
        trial.start_all();
        await_good(trial);
        trial.order("alpha", &["takeover"]);
        await_good(trial);
        body(trial);
    });
}

fn await_good(trial: &Trial) {
    trial.await_that("all is good", |it| it.is_good("alpha") && it.is_good("beta"));
}

fn read(trial: &Trial, name: &str) -> String {
    fs::read_to_string(trial.cluster().directory().join(name)).unwrap_or_default()
}

/// Waits until these are the calls on alpha since the last time.
fn await_calls(trial: &Trial, calls: &[&str]) {
    trial.await_that(&calls.join(", "), |it| {
        read(it, "alpha.calls").lines().eq(calls.iter().copied())
    });
    trial.write("alpha.calls", "");
}

#[test]
fn an_agent_gets_its_values_and_a_stop_may_leave_a_record() {
    let keys = "parameters = { word = { alpha = 1, beta = 'two' }, stays = true, dropped = 3 }\n\
        secrets = { password = 'DIRECTORY/password' }\nverify_stop = false";
    served(&service("name", keys), |trial| {
        trial.order("alpha", &["move", "www", "beta"]);
        for (node, word) in [("alpha", "word=1"), ("beta", "word=two")] {
            let environment = read(trial, &format!("{node}.name.environment"));
            for value in [word, "stays=true", "dropped=3", "password=hunter22"] {
                assert!(environment.contains(&format!("OCF_RESKEY_{value}\n")), "{environment}");
            }
        }
    });
}

#[test]
fn degraded_is_an_alert_a_soft_error_a_restart_and_a_hard_error_a_move() {
    served(&service("db", ""), |trial| {
        trial.write("alpha.db", "190");
        trial.await_diagnosis("alpha", AlertKind::ServiceDegraded, "the cause");
        trial.write("alpha.db", "0");
        await_good(trial);
        trial.write("alpha.db", "1");
        await_calls(trial, &["db +", "db -", "db +"]);
        trial.await_that("it has started", |it| read(it, "alpha.db") == "0\n");
        trial.write("alpha.db", "6");
        trial.await_holder("beta");
        await_calls(trial, &["db -"]);
    });
}

#[test]
fn services_on_every_node_carry_their_group_through_changes() {
    let proxy = service("proxy", "everywhere = true\nparameters = { word = 'old' }");
    served(&[service("base", "everywhere = true"), proxy, service("top", "")].concat(), |trial| {
        await_calls(trial, &["base +", "proxy +old", "top +"]);
        assert!(read(trial, "beta.proxy.environment").contains("CRM_meta_clone=1\n"));
        trial.order("alpha", &["restart", "www/proxy"]);
        await_calls(trial, &["top -", "proxy -old", "proxy +old"]);
        trial.await_holder("beta");
        let why = trial.ask("beta", &["why"]);
        assert!(!why.contains("interface"), "no interface has failed: {why}");
        let _same = trial.write_changed("lifesign.toml", "'old'", "'new'");
        trial.reload("alpha");
        await_calls(trial, &["proxy -old", "proxy +new"]);
        trial.write("alpha.base", "1");
        await_calls(trial, &["proxy -new", "base -", "base +", "proxy +new"]);
        assert!(trial.has_alert("alpha", AlertKind::ServiceRestarted, "www/base"));
        trial.stop("alpha");
        await_calls(trial, &["proxy -new", "base -"]);
        trial.write("beta.base", "6");
        trial.await_that("the service is named as the obstacle", |it| {
            it.status("beta")["groups"][0]["obstacle"].to_string().contains("www/base")
        });
    });
}

#[test]
fn a_node_without_a_needed_service_is_no_successor() {
    let check =
        "[[group.ready]]\ncommand = ['/bin/sh', '-c', '! test -e DIRECTORY/$LIFESIGN_NODE.ill']\n";
    served(&(service("proxy", "everywhere = true") + check), |trial| {
        let await_forecast = |successor: Option<&str>| {
            for name in ["alpha", "beta"] {
                trial.await_that(&format!("{name} foretells {successor:?}"), |it| {
                    let failover = &it.status(name)["groups"][0]["failover"];
                    failover["successor"].as_str() == successor && failover["obstacle"].is_string()
                });
            }
        };
        trial.write("beta.ill", "");
        await_forecast(Some("beta"));
        trial.write("beta.proxy", "6");
        await_forecast(None);
    });
}

#[test]
fn a_group_creates_the_interface_of_its_address() {
    let group = "[[group]]\nname = 'inside'\naddresses = ['10.88.0.1/24@inside0']\n\
        addresses_last = true\n[[group.service]]\nname = 'interface'\n\
        start = ['/bin/sh', '-c', 'ip link add link eth0 name inside0 up type macvlan']\n\
        stop = ['/bin/sh', '-c', '! ip link show inside0 || ip link del inside0']\n";
    served(group, |trial| {
        for (holder, standby) in [("beta", "alpha"), ("alpha", "beta")] {
            trial.order("alpha", &["move", "inside", holder]);
            await_good(trial);
            assert!(trial.run_on(holder, "ip address show inside0").contains("10.88.0.1"));
            assert!(!trial.run_on(standby, "ip link").contains("inside0"));
        }
        // A node takes no group back at once.
        trial::pause(5000);
        trial.order("alpha", &["restart", "inside"]);
        trial.await_that("its address is back", |it| it.is_good("alpha"));
        assert!(trial.run_on("alpha", "ip address show inside0").contains("10.88.0.1"));
        trial.run_on("alpha", "ip link del inside0");
        trial.await_that("beta has it", |it| it.status("beta")["groups"][1]["role"] == "holding");
    });
}

#[test]
fn a_service_without_a_unit_is_its_init_script() {
    let Some(_) = sandbox::enter() else { return };
    sandbox::unshare_mounts();
    let service = "[[group.service]]\nname = 'old'\nagent = 'service:unit-less'\n";
    let mut trial = Trial::build(PROGRAM, Setup::patient_pair().with_services(service));
    let place = trial.cluster().directory().to_owned();
    trial
        .write_script("unit-less", &AGENT.replace("monitor", "status").replace("exit 7", "exit 3"));
    assert!(
        needs::command("mount --bind").arg(place).arg("/etc/init.d").status().unwrap().success()
    );
    trial.start_all();
    await_good(&trial);
    trial.order("alpha", &["takeover"]);
    await_calls(&trial, &["old +"]);
}

#[test]
fn what_a_health_check_has_started_lives_on() {
    let program = "(sleep 0.3; echo ready; touch DIRECTORY/lives) &";
    served(&format!("[[group.ready]]\ncommand = ['/bin/sh', '-c', '{program}']\n"), |trial| {
        trial.await_that("it lives", |it| it.cluster().directory().join("lives").exists());
    });
}
