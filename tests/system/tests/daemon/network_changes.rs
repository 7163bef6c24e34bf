//! What people do to the network of a server that holds a group: it goes on answering, by the
//! group's address and by its own.

use lifesign_system_tests::figures;
use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

/// What is done on the holder.
const CHANGES: [(&str, &[&str]); 4] = [
    (
        "the host's own address goes and comes back",
        &["ip address delete 10.77.0.1/24 dev eth0", "ip address add 10.77.0.1/24 dev eth0"],
    ),
    (
        "all addresses go, and the host's own comes back",
        &["ip address flush dev eth0", "ip address add 10.77.0.1/24 dev eth0"],
    ),
    ("the firewall is flushed", &["nft flush ruleset"]),
    ("the service address is deleted", &["ip address delete 10.77.0.100/32 dev eth0"]),
];

/// Returns the host's own addresses and routes.
fn own(trial: &mut Trial) -> String {
    let addresses = trial.run_on("alpha", "ip -4 -o address show dev eth0");
    let mut lines: Vec<&str> = addresses.lines().filter(|it| !it.contains("10.77.0.100")).collect();
    let routes = trial.run_on("alpha", "ip -4 route");
    lines.extend(routes.lines());
    lines.sort_unstable();
    lines.join("\n")
}

#[test]
fn a_holder_answers_on_whatever_is_done_to_its_network() {
    trial::run(PROGRAM, Setup::patient_pair(), |trial| {
        trial.begin();
        trial.await_holder("alpha");
        let client = trial.client();
        trial.await_that("the client is served", |_| client.last_arrival_us().is_some());
        let before = own(trial);
        let token = trial.status("alpha")["groups"][0]["token"].clone();
        for (what, lines) in CHANGES {
            let begun_us = trial.lab().now_us();
            lines.iter().for_each(|line| drop(trial.run_on("alpha", line)));
            trial::pause(1500);
            let now_us = trial.lab().now_us();
            trial.await_that(what, |_| client.last_arrival_us() > Some(now_us));
            let outage_us = client.log().longest_outage_us(begun_us, now_us);
            figures::note(&format!("{what}: {} ms without an answer", outage_us / 1000));
            assert_eq!(trial.status("alpha")["groups"][0]["token"], token, "{what}: a new claim");
            assert_eq!(own(trial), before, "{what}");
            trial.run_on("client", "ping -c 1 -W 20 10.77.0.1");
            trial.expect_one_holder_at_most();
            assert_eq!(trial.holder(0).as_deref(), Some("alpha"), "{what}");
        }
    });
}
