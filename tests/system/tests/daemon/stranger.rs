//! Real daemons, and a machine that is none of theirs with the service address.

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

fn with_pair(body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, Setup::pair(), body);
}

#[test]
fn an_address_that_a_stranger_has_is_taken_by_nobody() {
    with_pair(|trial| {
        trial.run_on("client", "ip address add 10.77.0.100/24 dev eth0");
        trial.start_all();
        for name in ["alpha", "beta"] {
            trial.await_that("it is told", |trial| {
                trial.has_alert(name, AlertKind::AddressConflict, "www")
            });
        }
        trial.expect_throughout(3_000, "nobody takes it", |trial| trial.holder(0).is_none());
        trial.run_on("client", "ip address delete 10.77.0.100/24 dev eth0");
        trial.await_that("somebody takes it", |trial| trial.holder(0).is_some());
        for name in ["alpha", "beta"] {
            trial.await_that("the alert is over", |trial| {
                !trial.has_alert_of(name, &[AlertKind::AddressConflict])
            });
        }
    });
}

#[test]
fn an_address_that_is_stolen_stays_where_it_is_and_that_is_told() {
    with_pair(|trial| {
        trial.begin();
        trial.run_on("client", "ip address add 10.77.0.100/24 dev eth0");
        // The kernel announces what an adapter has when it is switched on.
        trial.run_on("client", "sysctl -qw net.ipv4.conf.eth0.arp_notify=1");
        trial.run_on("client", "ip link set eth0 down");
        trial.run_on("client", "ip link set eth0 up");
        trial.await_that("it is told", |trial| {
            trial.has_alert("alpha", AlertKind::AddressConflict, "www")
        });
        trial.expect_to_stay("alpha", 1_000);
    });
}

#[test]
fn the_setting_that_the_alert_names_starts_a_group_whose_probes_are_answered() {
    with_pair(|trial| {
        let setting = "conflict_probe = \"off\"";
        trial.run_on("client", "ip address add 10.77.0.100/24 dev eth0");
        trial.start_all();
        trial.await_diagnosis("alpha", AlertKind::AddressConflict, &setting.replace('"', "\\\""));
        let _ = trial.write_changed("lifesign.toml", "conflict_probe = \"50ms\"", setting);
        ["alpha", "beta"].iter().for_each(|name| trial.reload(name));
        trial.await_that("somebody takes it", |trial| trial.holder(0).is_some());
    });
}
