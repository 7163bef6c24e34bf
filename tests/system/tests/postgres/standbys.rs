//! Readers, a load balancer, another node and a second site, as printed.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::Command;

use lifesign_system_tests::postgres::archive::CAREFUL;
use lifesign_system_tests::postgres::client::{ADDRESS, Connection};
use lifesign_system_tests::postgres::{Site, TABLE, printed};
use lifesign_tests::needs;
use nix::sys::signal::Signal;
use serde_json::Value;

use super::{await_holder, begin_on_alpha, hold_replay, installed, move_to, play};
use crate::PROGRAM;

/// Starts `lifesign-web` on each node, and the load balancer beside the client.
fn start_balancer(site: &mut Site) {
    for node in site.nodes.clone() {
        let line = printed("Load balancers", "sh").replace("10.77.0.1", &site.address(node));
        let (mut web, mut words) = (Command::new(PROGRAM), line.split_whitespace());
        web.arg0(words.next().unwrap()).args(words);
        web.arg("--control").arg(site.trial.cluster().control(node));
        site.trial.cluster_mut().lab_mut().machine(node).start(web).unwrap();
    }
    site.trial.write("haproxy.cfg", printed("Load balancers", "text"));
    let mut haproxy = Command::new(needs::program("/usr/sbin/haproxy"));
    haproxy.args(["-q", "-f"]).arg(site.trial.cluster().directory().join("haproxy.cfg"));
    let client = site.trial.cluster_mut().lab_mut().machine("client");
    client.boot().and_then(|()| client.start(haproxy)).unwrap();
}

/// Waits until writers reach one node by the balancer, and readers the other, by both ways.
fn await_clients(site: &mut Site, primary: &str, readers: &str) {
    site.await_readers(readers != primary);
    for (port, node) in [(5000, primary), (5001, readers)] {
        let address = site.address(node);
        site.await_that("HAProxy follows", |site| {
            let ask =
                || Connection::open_port("10.77.0.50", port)?.ask("SELECT inet_server_addr()");
            let client = site.trial.cluster_mut().lab_mut().machine("client");
            // Its servers take turns.
            (0..4).all(|_| client.within(ask).is_ok_and(|it| it == [address.as_str()]))
        });
    }
}

/// Returns what the node `asked` says of the replica on another one.
fn replica(site: &Site, asked: &str, node: &str) -> Value {
    let status = site.trial.status(asked);
    let mut all = status["overview"]["replicas"].as_array().into_iter().flatten();
    all.find(|it| it["node"] == node).cloned().unwrap_or_default()
}

#[test]
fn readers_follow_a_standby_that_keeps_up_and_fall_back_to_the_primary() {
    installed(2, |site| {
        site.configure("Readers");
        site.set("beta", "max_standby_streaming_delay = -1");
        begin_on_alpha(site);
        start_balancer(site);
        await_clients(site, "alpha", "beta");
        let reader = hold_replay(site);
        await_clients(site, "alpha", "alpha");
        let lagging = replica(site, "alpha", "beta");
        assert!(lagging["lag_ms"].as_u64() >= Some(10_000), "{lagging}");
        assert!(lagging["failover"] == "lossless" && !site.trial.is_good("alpha"), "{lagging}");
        drop(reader);
        move_to(site, "beta");
        await_clients(site, "beta", "alpha");
        site.trial.crash("alpha");
        await_clients(site, "beta", "beta");
        site.audit();
    });
}

/// Returns a text in which the manual's files are those of the trial.
fn with_own_files(site: &Site, text: &str) -> String {
    let folder = site.trial.cluster().directory().display();
    let text = text.replace("/root/", &format!("{folder}/"));
    text.replace("/etc/lifesign.toml", &format!("{folder}/alpha.toml"))
}

fn start_with_own_file(site: &mut Site, node: &str, text: &str) {
    let name = format!("{node}.toml");
    site.trial.write(&name, text);
    site.trial.start_with(node, &site.trial.cluster().directory().join(name));
}

/// Begins with alpha and beta, and adds gamma as the remote node.
fn add_remote_node(site: &mut Site) {
    site.add_to_group("remote = ['gamma']");
    let three = fs::read_to_string(site.trial.settings()).unwrap();
    let own = ["[[node]]\nname = \"gamma\"\n", ", gamma = \"10.77.0.3\"", "remote = ['gamma']"];
    let two = own.iter().fold(three.clone(), |text, part| text.replace(part, ""));
    site.shell("beta", "rm -r /var/lib/postgresql/15/main/*");
    ["alpha", "beta"].into_iter().for_each(|node| start_with_own_file(site, node, &two));
    site.await_that("the pair is GOOD", |site| site.trial.is_good("alpha"));
    site.sql("alpha", TABLE);
    site.write_to(ADDRESS);
    site.trial.write("new.toml", &three);
    let (apply, start) = printed("Adding a node", "sh").split_once('\n').unwrap();
    play(site, &with_own_files(site, apply));
    assert!(start.starts_with("systemctl enable --now lifesign") && start.contains("gamma"));
    start_with_own_file(site, "gamma", &three);
    assert_eq!(site.await_good(), "alpha");
}

fn await_senders(site: &mut Site, primary: &str, expected: &str) {
    let sql =
        "SELECT string_agg(sync_state, ' ' ORDER BY application_name) FROM pg_stat_replication";
    site.await_that(expected, |site| site.sql(primary, sql) == expected);
}

#[test]
fn a_node_is_added_as_remote_and_only_a_person_moves_the_primary_there() {
    installed(3, |site| {
        add_remote_node(site);
        await_senders(site, "alpha", "sync async");
        assert_eq!(replica(site, "beta", "gamma")["remote"], true);
        let refused = site.trial.cluster().ask("alpha", &["move", "db", "gamma"]).unwrap();
        assert_eq!(refused.status.code(), Some(1));
        let recipe = with_own_files(site, printed("Moving to the other site", "sh"));
        let (first, rest) = recipe.split_at(recipe.find("lifesign move").unwrap());
        play(site, first);
        site.await_that("it is current", |it| {
            replica(it, "alpha", "gamma")["failover"] == "lossless"
        });
        play(site, rest);
        await_senders(site, "gamma", "async async");
        assert_eq!(site.await_good(), "gamma");
        let status = site.trial.status("beta");
        assert!(status["evidence"]["groups"][0]["no_failover"].is_string(), "{status}");
        site.audit();
        site.trial.crash("gamma");
        site.trial.await_nobody();
        site.trial.expect_throughout(7000, "none is promoted", |it| it.holder(0).is_none());
    });
}

/// The remote replica has missed a promotion, whose timeline is in the archive.
#[test]
fn the_second_site_takes_over_when_the_first_is_lost() {
    installed(3, |site| {
        site.archive_by(CAREFUL);
        add_remote_node(site);
        site.back_up("alpha");
        site.await_rows();
        let last = site.acknowledged().pop().unwrap().number;
        let has_row = format!("SELECT number FROM rows WHERE number = {last}");
        site.await_that("the row has arrived", |site| !site.sql("gamma", &has_row).is_empty());
        site.trial.lab().set_cables("gamma", false);
        site.await_rows();
        site.signal_database("alpha", Signal::SIGKILL);
        site.trial.await_nobody();
        site.await_rows();
        let holder = site.trial.holder(0).unwrap();
        site.await_archive(&holder);
        ["alpha", "beta"].into_iter().for_each(|node| site.trial.crash(node));
        site.trial.lab().set_cables("gamma", true);
        site.await_that("it may recover", |site| {
            site.trial.ask("gamma", &["why", "db"]).contains("`lifesign recover")
        });
        let recipe = printed("If the primary's site is lost", "sh");
        play(site, &recipe.replace("recover ", "recover --yes "));
        await_holder(site, "gamma");
        site.await_rows();
        let lost = site.lost_at(ADDRESS);
        assert!(lost.iter().all(|row| *row > last));
        assert!(site.lost_in_archive("gamma").iter().eq(&lost));
    });
}
