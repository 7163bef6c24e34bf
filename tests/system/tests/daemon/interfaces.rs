//! A group goes where clients can reach it: the interface that carries its address is judged, and
//! not any link. Ports fail here without losing their carrier.

use std::fs;

use lifesign::lab::fabric::ALL_PPM;
use lifesign::state::recording;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};

use crate::PROGRAM;

const SERVERS: [&str; 2] = ["alpha", "beta"];
/// The client, which stands in for a router in the subnet of `www`.
const PING_CLIENT: &str = "ping = [\"10.77.0.50\"]\n";
/// A machine that answers on the second network.
const PING_ELSEWHERE: &str = "ping = [\"10.78.0.254\"]\n";
/// A group on the second network.
const MAIL: &str = "\n[[group]]\nname = \"mail\"\naddresses = [\"10.78.0.100/24\"]\n\
    prefer = [\"alpha\", \"beta\"]\n";
const DOWN: &str = "this node's IP side is down on eth0";

/// Which links there are.
#[derive(Clone, Copy)]
enum Links {
    /// UDP in the clients' network, and a UDP cable between the servers alone.
    UdpCable,
    /// The same with a cable of raw Ethernet.
    EtherCable,
    /// UDP in the second network alone.
    NoneWithClients,
}

impl Links {
    /// Changes the settings of a setup with a second link.
    fn apply(self, text: &str) -> String {
        let mut tables: Vec<&str> = text.split("\n\n").collect();
        let place = |name| tables.iter().position(|table| table.contains(name)).unwrap();
        let (first, second) = (place("\"lan0\""), place("\"lan1\""));
        let cable = tables[second].replace(", quorum = \"10.78.0.9\"", "");
        match self {
            Self::UdpCable => tables[second] = &cable,
            Self::EtherCable => {
                tables[second] = "[[link]]\nname = \"lan1\"\nkind = \"ether\"\nadapter = \"eth1\"";
            }
            Self::NoneWithClients => tables[first] = "",
        }
        tables.join("\n\n")
    }
}

/// Runs `body` with alpha serving, and with `top` at the top of the settings.
fn with(setup: Setup, links: Links, top: &str, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, setup.with_second_link(), |trial| {
        if top.contains(PING_ELSEWHERE) {
            trial.run_on(WITNESS, "ip address add 10.78.0.254/24 dev eth1");
        }
        let text = links.apply(&fs::read_to_string(trial.settings()).unwrap());
        fs::write(trial.settings(), format!("{top}{text}")).unwrap();
        trial.begin();
        await_good(trial);
        body(trial);
    });
}

fn await_good(trial: &Trial) {
    for name in SERVERS {
        trial.await_that("all is well", |trial| trial.is_good(name));
    }
}

/// Lets the port of `name` in the clients' network forward, or not.
fn set_port(trial: &Trial, name: &str, forwards: bool) {
    trial.lab().set_cable(name, 0, forwards);
}

fn await_down(trial: &Trial, name: &str) {
    trial.await_that("the interface is down", |trial| {
        trial.has_alert(name, AlertKind::Unreachable, "eth0")
    });
}

/// Waits until alpha has offered `www` and has kept it.
fn await_kept(trial: &Trial) {
    trial.await_that("it is offered", |trial| {
        trial.cluster().journal("alpha").contains("offers www")
    });
    trial.await_that("it is kept", |trial| trial.status("alpha")["groups"][0]["role"] == "holding");
}

fn only_the_group_of_a_dead_port_moves(links: Links) {
    let top = format!("record = \"1MiB\"\n{PING_ELSEWHERE}");
    with(Setup::pair().with_services(MAIL), links, &top, |trial| {
        let mail = |trial: &Trial| trial.status("alpha")["groups"][1].clone();
        trial.await_that("alpha has both", |trial| mail(trial)["role"] == "holding");
        let token = mail(trial)["token"].clone();
        set_port(trial, "alpha", false);
        trial.await_holder("beta");
        for words in [&["status"][..], &["why", "www"]] {
            trial.await_that("it is told", |trial| trial.ask("alpha", words).contains(DOWN));
        }
        assert_eq!(trial.status("alpha")["ip_side"]["works"], false);
        assert_eq!(trial.status("beta")["ip_side"]["works"], true);
        set_port(trial, "alpha", true);
        await_good(trial);
        trial.await_holder("beta");
        assert_eq!(mail(trial)["role"], "holding");
        assert_eq!(mail(trial)["token"], token, "mail has not moved");
        trial.stop("alpha");
        let directory = recording::directory(&trial.cluster().directory().join("alpha"), "alpha");
        let output = trial.run_program(&["replay", directory.to_str().unwrap()]);
        let said = String::from_utf8_lossy(&output.stdout);
        assert!(said.contains(": all as recorded") && said.contains(DOWN), "{output:?}");
    });
}

#[test]
fn a_udp_cable_and_a_ping_over_it_do_not_hide_a_dead_port() {
    only_the_group_of_a_dead_port_moves(Links::UdpCable);
}

#[test]
fn an_ethernet_cable_and_a_ping_over_it_do_not_hide_a_dead_port() {
    only_the_group_of_a_dead_port_moves(Links::EtherCable);
}

#[test]
fn a_port_that_only_receives_is_dead() {
    with(Setup::pair(), Links::UdpCable, "", |trial| {
        for other in ["beta", WITNESS, "client"] {
            let (from, to) = (trial.lab().port("alpha", 0), trial.lab().port(other, 0));
            trial.lab().switch().set_loss(from, to, ALL_PPM);
        }
        trial.await_holder("beta");
    });
}

#[test]
fn nothing_moves_when_the_network_fails_for_all_or_the_witness_or_the_peer_goes() {
    with(Setup::pair(), Links::UdpCable, "", |trial| {
        let since_us = trial.lab().now_us();
        SERVERS.iter().for_each(|name| set_port(trial, name, false));
        await_down(trial, "alpha");
        // While the offer stands.
        trial.lab().heal();
        await_good(trial);
        trial.crash(WITNESS);
        trial.expect_throughout(3_000, "the peer is enough", |trial| {
            !trial.has_alert("alpha", AlertKind::Unreachable, "eth0")
        });
        trial.repair(WITNESS);
        await_good(trial);
        trial.crash("beta");
        trial.expect_throughout(3_000, "nobody is better", |trial| {
            !trial.has_alert("alpha", AlertKind::Unreachable, "eth0")
        });
        assert_eq!(trial.seen_since(since_us), [0]);
    });
}

#[test]
fn a_group_that_nobody_took_goes_to_the_first_server_whose_network_returns() {
    with(Setup::pair(), Links::UdpCable, "", |trial| {
        let since_us = trial.lab().now_us();
        SERVERS.iter().for_each(|name| set_port(trial, name, false));
        await_kept(trial);
        trial.await_that("beta says that it could not serve", |trial| {
            trial.peer("alpha", "beta")["impaired"] == true
        });
        assert_eq!(trial.seen_since(since_us), [0]);
        set_port(trial, "beta", true);
        trial.await_holder("beta");
    });
}

#[test]
fn an_interface_without_a_link_is_judged_by_a_ping_in_its_subnet() {
    with(Setup::pair(), Links::NoneWithClients, PING_CLIENT, |trial| {
        set_port(trial, "alpha", false);
        trial.await_holder("beta");
        await_down(trial, "alpha");
    });
}

#[test]
fn an_interface_of_which_nothing_can_be_known_is_not_blamed() {
    with(Setup::pair(), Links::NoneWithClients, PING_ELSEWHERE, |trial| {
        set_port(trial, "alpha", false);
        trial.expect_throughout(7_000, "nothing happens", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::Unreachable])
                && !trial.has_alert_of("beta", &[AlertKind::Unreachable])
        });
        trial.await_holder("alpha");
    });
}

#[test]
fn a_ping_target_that_is_gone_moves_nothing_and_prevents_no_failover() {
    with(Setup::three(), Links::NoneWithClients, PING_CLIENT, |trial| {
        let since_us = trial.lab().now_us();
        set_port(trial, "client", false);
        ["alpha", "beta", "gamma"].iter().for_each(|name| await_down(trial, name));
        await_kept(trial);
        assert_eq!(trial.seen_since(since_us), [0]);
        trial.crash("alpha");
        trial.await_that("another one serves", |trial| {
            trial.holder(0).is_some_and(|holder| holder != "alpha")
        });
    });
}
