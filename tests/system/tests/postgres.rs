//! `lifesign:postgres` under real daemons, on the defaults of Debian's package.

#[path = "postgres/agent.rs"]
mod agent;
#[path = "postgres/backups.rs"]
mod backups;
#[path = "postgres/overload.rs"]
mod overload;
#[path = "postgres/routine.rs"]
mod routine;
#[path = "postgres/standbys.rs"]
mod standbys;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::postgres::{PATIENT, Site, TABLE, client, printed};
use lifesign_system_tests::sandbox;
use lifesign_tests::needs;
use nix::sys::signal::Signal;

use crate::PROGRAM;

/// Runs `body` with servers on which the manual's commands have been given.
fn installed(servers: usize, body: impl FnOnce(&mut Site)) {
    if !needs::is_bpf_under_test() {
        needs::skip("PostgreSQL needs the machine's users; set LIFESIGN_TEST_ENFORCER=bpf as root");
    }
    let Some(_) = sandbox::enter() else { return };
    let mut site = Site::build(PROGRAM, servers, PATIENT);
    site.install();
    body(&mut site);
}

fn await_holder(site: &mut Site, node: &str) {
    site.await_that("the group has moved", |it| it.trial.holder(0).as_deref() == Some(node));
}

/// Begins with data on alpha alone, which makes it the primary.
fn begin_on_alpha(site: &mut Site) {
    site.shell("beta", "rm -r /var/lib/postgresql/15/main/*");
    assert_eq!(site.begin(), "alpha");
}

fn move_to(site: &mut Site, node: &str) {
    site.trial.order(node, &["takeover", "db"]);
    assert_eq!(site.await_good(), node);
}

fn await_warning(site: &mut Site, node: &str, part: &str) {
    site.await_that(part, |site| site.trial.alert_says(node, AlertKind::ReplicaDegraded, part));
}

/// Returns whether alpha says that a failover would lose nothing.
fn is_lossless(site: &Site) -> bool {
    let status = site.trial.status("alpha");
    status["overview"]["replicas"].as_array().unwrap().iter().any(|it| it["failover"] == "lossless")
}

/// Returns a reader on beta for which its replay waits.
fn hold_replay(site: &mut Site) -> client::Connection {
    site.sql("alpha", "SET synchronous_commit = remote_apply; CREATE TABLE small (number int)");
    let mut reader = site.connect("beta").unwrap();
    reader.ask("BEGIN; TABLE small").unwrap();
    site.sql("alpha", "TRUNCATE small");
    reader
}

/// Runs the lines of a recipe where their comments say.
fn play(site: &mut Site, recipe: &str) {
    let recipe = recipe.replace("/etc/lifesign.toml", site.trial.settings().to_str().unwrap());
    for line in recipe.replace("\\\n", "").lines() {
        let (command, place) = line.split_once("# on ").unwrap();
        for node in site.nodes.clone().into_iter().filter(|it| [it, "both"].contains(&place)) {
            match &command.split_whitespace().collect::<Vec<_>>()[..] {
                ["lifesign", words @ ..] => site.trial.order(node, words),
                ["systemctl", "reload", "lifesign"] => site.trial.reload(node),
                _ => _ = site.shell(node, command),
            }
        }
    }
}

/// Ends a recipe that has given the service a new name.
fn replace_database(site: &mut Site, name: &str) {
    site.await_that("it is active", |site| site.trial.ask("alpha", &["settings"]).contains(name));
    site.trial.order("alpha", &["enable", "db"]);
    assert_eq!(site.await_good(), "alpha");
}

#[test]
fn the_recipe_makes_a_pair_that_bears_a_move_a_crash_and_a_hung_primary() {
    installed(2, |site| {
        assert!(printed("Setting it up", "toml").lines().count() <= 10);
        let first = site.begin();
        let second = site.other(first);
        assert_eq!(site.sql(first, "SELECT sync_state FROM pg_stat_replication"), "sync");
        site.trial.order(second, &["takeover", "db"]);
        assert_eq!(site.await_good(), second);
        site.trial.crash(second);
        site.audit();
        site.trial.repair(second);
        assert_eq!(site.await_good(), first);
        site.signal_database(first, Signal::SIGSTOP);
        await_holder(site, second);
        site.audit();
    });
}

#[test]
fn a_running_database_is_copied_to_two_servers_and_all_show_the_progress() {
    installed(3, |site| {
        site.shell("alpha", "rm -r /var/lib/postgresql/15/main/*");
        site.shell("gamma", "pg_ctlcluster 15 main start");
        site.sql("gamma", &format!("{TABLE}; INSERT INTO rows VALUES (0)"));
        site.trial
            .run_on("gamma", "tc qdisc add dev eth0 root tbf rate 8mbit burst 64k latency 20ms");
        site.trial.start_all();
        for node in site.nodes.clone() {
            site.await_that("the copy is shown", |site| {
                site.trial.ask(node, &["status"]).contains("copying from gamma, ")
            });
        }
        site.trial.run_on("gamma", "tc qdisc del dev eth0 root");
        site.trial.crash("beta");
        site.trial.repair("beta");
        assert_eq!(site.await_good(), "gamma");
        site.write_to(client::ADDRESS);
        site.await_rows();
        site.trial.crash("gamma");
        site.audit();
        let holds = |node: &&str| site.trial.status(node)["groups"][0]["role"] == "holding";
        let holder = ["alpha", "beta"].into_iter().find(holds).unwrap();
        assert_eq!(site.sql(holder, "SELECT min(number) FROM rows"), "0");
    });
}

#[test]
fn the_audit_finds_what_a_forced_takeover_loses_and_the_manual_gets_it_back() {
    installed(2, |site| {
        let current = site.begin();
        let stale = site.other(current);
        site.trial.crash(stale);
        site.await_rows();
        site.trial.crash(current);
        site.trial.repair(stale);
        site.await_that("why names the way out", |site| {
            site.trial.ask(stale, &["why", "db"]).contains("--lose-data")
        });
        assert_eq!(site.trial.holder(0), None);
        site.trial.order(stale, &["takeover", "db", "--lose-data"]);
        let lost = site.lost_at(client::ADDRESS);
        assert!(!lost.is_empty());
        site.trial.repair(current);
        site.await_that("the loser asks", |site| {
            site.trial.has_alert(current, AlertKind::ReplicaOverruled, "db")
        });
        site.trial.order(current, &["standby", "db", "--lose-data"]);
        site.await_that("the loser follows", |site| site.trial.is_good(current));
        site.shell(current, printed("Data that is set aside", "sh"));
        let sql =
            format!("\\c - - - 5433\nSELECT count(*) FROM rows WHERE number = ANY('{lost:?}')");
        assert_eq!(site.sql(current, &sql), lost.len().to_string());
    });
}

#[test]
fn missing_data_and_a_lowered_commit_are_alerts_that_end_by_themselves() {
    installed(2, |site| {
        let primary = site.begin();
        let standby = site.other(primary);
        site.trial.crash(standby);
        // An earlier release has left only its stamps.
        let record =
            site.trial.cluster().directory().join(format!("{standby}/{standby}.db.volumes"));
        std::fs::remove_file(record).unwrap();
        site.shell(standby, "mv /var/lib/postgresql/15 /var/lib/postgresql/late");
        site.trial.repair(standby);
        let data = format!("/var/lib/postgresql/{}/main", site.version);
        site.await_that("it names the data", |site| {
            site.trial.alert_says(standby, AlertKind::ReplicaFailed, &data)
        });
        assert_eq!(site.shell(standby, "ls /var/lib/postgresql"), "late");
        site.shell(standby, "mv /var/lib/postgresql/late /var/lib/postgresql/15");
        assert_eq!(site.await_good(), primary);

        site.sql(primary, "ALTER DATABASE template1 SET synchronous_commit = off");
        for node in [primary, standby] {
            site.await_that("it names the setting", |site| {
                site.trial.alert_says(node, AlertKind::ReplicaDegraded, "template1")
            });
        }
        site.sql(primary, "ALTER DATABASE template1 RESET synchronous_commit");
        assert_eq!(site.await_good(), primary);
        site.audit();
    });
}

#[test]
fn a_replica_whose_route_gives_it_another_address_is_copied_and_stays_current() {
    installed(2, |site| {
        for node in site.nodes.clone() {
            let rule = "host all all 10.77.0.0/24 scram-sha-256";
            site.shell(node, &format!("echo {rule} >>/etc/postgresql/15/main/pg_hba.conf"));
        }
        site.trial.run_on("beta", "ip address add 10.77.0.22/24 dev eth0");
        site.trial.run_on("beta", "ip route add 10.77.0.1 dev eth0 src 10.77.0.22");
        begin_on_alpha(site);
        let senders = "SELECT host(client_addr), sync_state FROM pg_stat_replication";
        assert_eq!(site.sql("alpha", senders), "10.77.0.22|sync");
        site.sql("alpha", "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_replication");
        site.await_that("it is back", |site| site.sql("alpha", senders) == "10.77.0.22|sync");
        move_to(site, "beta");
        site.audit();
    });
}
