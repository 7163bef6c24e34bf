//! Stale replicas with real daemons, a real quorum server and their disks. The settings and the
//! commands are those of the page on replicas.

use std::fs;

use lifesign::state::recording;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use lifesign_tests::needs;
use serde_json::Value;

use super::promoted::{PAGE, crash, read, replicas, service_of_page};
use super::recipes::blocks;
use crate::PROGRAM;

/// Runs `body` with a pair whose promoted replica is on alpha. `more` goes behind its service.
fn pair(more: &str, body: impl FnOnce(&mut Trial)) {
    needs::program("ip");
    let services = format!("{}lag_limit = \"3s\"\n{more}", service_of_page());
    let setup =
        Setup::pair().with_guard("stop").with_longest_promise("4s").with_services(&services);
    trial::run(PROGRAM, setup, |trial| {
        let settings =
            trial.write_changed("lifesign.toml", "quorum = [", "record = \"8MiB\"\nquorum = [");
        trial.write_script("replica", include_str!("promoted/replica.sh"));
        trial.write("alpha.score", "2\n");
        trial.start_all_with(&settings);
        trial.await_holder("alpha");
        catch_up(trial, "beta", 2);
        body(trial);
        assert_eq!(read(trial, "wrong"), "");
    });
}

fn catch_up(trial: &Trial, name: &str, score: u64) {
    trial.write(&format!("{name}.score"), &format!("{score}\n"));
    trial.await_that("both say GOOD", |trial| trial.is_good("alpha") && trial.is_good("beta"));
}

/// Returns what `name` says of the replica on beta.
fn of_beta(trial: &Trial, name: &str) -> Value {
    replicas(trial, name)[1].clone()
}

/// Returns what the quorum server has saved.
pub(super) fn floors(trial: &Trial) -> Option<Vec<u8>> {
    let files = fs::read_dir(trial.cluster().directory()).unwrap();
    let mut paths = files.map(|file| file.unwrap().path());
    fs::read(paths.find(|path| path.extension().is_some_and(|it| it == "floors"))?).ok()
}

fn await_why(trial: &Trial, name: &str, part: &str) {
    trial.await_that(part, |trial| {
        trial
            .ask(name, &["why", "www"])
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
            .contains(part)
    });
}

fn play(trial: &Trial, block: &str) {
    for line in block.replace(" db ", " www ").lines() {
        let (command, on) = line.split_once("# on ").unwrap();
        trial.order(on, &command.split_whitespace().skip(1).collect::<Vec<_>>());
    }
}

#[test]
fn a_stale_replica_waits_until_a_person_gives_the_data_up() {
    pair("", |trial| {
        let before = floors(trial);
        crash(trial, "beta");
        trial.await_that("the floor is raised", |trial| floors(trial) != before);
        crash(trial, "alpha");
        trial.crash(WITNESS);
        trial.repair(WITNESS);
        trial.repair("beta");
        await_why(trial, "beta", "acknowledged writes, so the group waits for alpha");
        await_why(trial, "beta", "`lifesign takeover www --lose-data`");
        assert!(trial.ask("beta", &["takeover", "www"]).contains("is stale"));
        assert_eq!(read(trial, "beta.role"), "0\n");

        let recipes = blocks(PAGE, "If the current replica is lost for good");
        trial
            .await_that("the witness votes", |trial| trial.peer("beta", WITNESS)["waits"] == false);
        play(trial, recipes[0]);
        trial.await_holder("beta");
        trial.repair("alpha");
        trial.await_that("alpha keeps its data", |trial| {
            trial.has_alert("alpha", AlertKind::ReplicaOverruled, "www")
        });
        assert_eq!(read(trial, "alpha.follows"), "");
        play(trial, recipes[1]);
        trial.await_that("alpha is taken in, and only the loss is told", |trial| {
            let status = trial.status("alpha");
            status["summary"]["next_failure"]["survived"] == true
                && status["evidence"]["conditions"].as_array().is_some_and(|it| it.len() == 1)
                && trial.has_alert("beta", AlertKind::LossAccepted, "www")
        });

        trial.stop("beta");
        trial.await_holder("alpha");
        let recorded = recording::directory(&trial.cluster().directory().join("beta"), "beta");
        let replay = trial.run_program(&["replay", recorded.to_str().unwrap()]);
        assert!(
            String::from_utf8_lossy(&replay.stdout).contains(": all as recorded"),
            "{replay:?}"
        );
    });
}

#[test]
fn an_election_says_for_whose_replica_it_waits() {
    pair("start_limit = \"6s\"\n", |trial| {
        trial.write("alpha.slow", "");
        ["alpha", "beta"].iter().for_each(|name| crash(trial, name));
        ["alpha", "beta"].iter().for_each(|name| trial.repair(name));
        for role in ["starting", "idle"] {
            trial.await_that(&format!("beta says so while it is {role}"), |trial| {
                let group = &trial.status("beta")["groups"][0];
                group["role"] == role && group["obstacle"].to_string().contains("waits for alpha")
            });
        }
        await_why(trial, "beta", "waits for alpha to report the position of its replica");
        assert_eq!(read(trial, "beta.role"), "0\n");
    });
}

#[test]
fn lag_is_shown_on_both_servers_and_no_move_is_begun() {
    pair("", |trial| {
        assert_eq!(of_beta(trial, "beta")["failover"], "loses-recent");
        trial.write("alpha.score", "9\n");
        for name in ["alpha", "beta"] {
            trial
                .await_that("beta is stale", |trial| of_beta(trial, name)["failover"] == "refused");
            assert!(of_beta(trial, name)["lag_ms"].as_u64() >= Some(3000) && !trial.is_good(name));
            let refused = trial.cluster().ask(name, &["move", "www", "beta"]).unwrap();
            assert!(
                !refused.status.success() && format!("{refused:?}").contains("has not caught up")
            );
        }
        assert!(!trial.cluster().journal("alpha").contains("stops www"));
        catch_up(trial, "beta", 9);
        for name in ["beta", "alpha"] {
            trial.order("alpha", &["move", "www", name]);
            assert_eq!(read(trial, &format!("{name}.role")), "8\n");
        }
    });
}

#[test]
fn a_follow_outlasts_start_limit_and_bars_its_replica_until_it_ends() {
    pair("start_limit = \"3s\"\n", |trial| {
        trial.write("copying", "");
        trial.write("beta.role", "7\n");
        trial.await_that("beta copies", |trial| read(trial, "copying") == "beta\n");
        trial.expect_throughout(5000, "it goes on", |trial| read(trial, "copying") == "beta\n");
        crash(trial, "alpha");
        await_why(
            trial,
            "beta",
            "has not completed its `follow` action, so the group waits for alpha",
        );
        assert_eq!(read(trial, "beta.role"), "0\n");
    });
}

#[test]
fn a_group_returns_whose_other_service_fails_after_the_promotion() {
    let application = "[[group.service]]\nname = \"app\"\nstop = [\"/bin/true\"]\n\
        stop_limit = \"1s\"\nstart = [\"/bin/sh\", \"-c\", \"test $LIFESIGN_NODE = alpha\"]\n";
    pair(application, |trial| {
        let _failed = trial.ask("beta", &["takeover", "www"]);
        assert!(trial.cluster().journal("beta").contains("promotes www/db"));
        trial.await_holder("alpha");
    });
}

#[test]
fn data_can_be_given_up_while_a_follow_is_being_ended() {
    pair("", |trial| {
        trial.write("copying", "");
        trial.write("beta.role", "7\n");
        trial.await_that("beta copies", |trial| read(trial, "copying") == "beta\n");
        trial.stop("alpha");
        trial.await_that("nobody holds", |it| it.status("beta")["groups"][0]["holder"].is_null());
        trial.order("beta", &["takeover", "www", "--lose-data"]);
        assert_eq!(read(trial, "beta.role"), "8\n");
    });
}

/// The primary's score is frozen, so a replica that is cut off looks like one with nothing to do.
#[test]
fn with_unknown_lag_a_move_depends_on_another_follow() {
    pair("", |trial| {
        let await_doubt = |trial: &Trial, name| {
            trial.await_that("lag is unknown", |it| {
                it.alert_says(name, AlertKind::ReplicaBehind, "nothing shows that")
            });
        };
        trial.write("beta.score", "5\n");
        await_doubt(trial, "alpha");
        trial.write("cut", "");
        assert!(trial.ask("alpha", &["move", "www", "beta"]).contains("has not caught up"));
        assert!(!trial.cluster().journal("alpha").contains("stops www"));
        fs::remove_file(trial.cluster().directory().join("cut")).unwrap();
        await_doubt(trial, "beta");
        trial.order("beta", &["takeover", "www"]);
        assert_eq!(read(trial, "beta.role"), "8\n");
    });
}

#[test]
fn a_dongle_as_the_only_link_carries_stamps_and_keeps_the_floor() {
    let setup = Setup::with_dongle(&["alpha", "beta"]).with_guard("stop");
    trial::run(PROGRAM, setup.with_services(&service_of_page()), |trial| {
        let text = fs::read_to_string(trial.settings()).unwrap();
        let network = &text[text.find("[[link]]").unwrap()..text.rfind("[[link]]").unwrap()];
        fs::write(trial.settings(), text.replace(network, "")).unwrap();
        trial.write_script("replica", include_str!("promoted/replica.sh"));
        trial.write("alpha.score", "2\n");
        let _dongle = trial.start_dongle();
        trial.start_all();
        trial.await_holder("alpha");
        let await_beta = |trial: &Trial, verdict| {
            trial.await_that(verdict, |trial| of_beta(trial, "beta")["failover"] == verdict);
        };
        trial.write("beta.score", "2\n");
        await_beta(trial, "loses-recent");
        trial.write("alpha.score", "9\n");
        await_beta(trial, "refused");
        trial.stop("alpha");
        crash(trial, "beta");
        trial.repair("beta");
        await_why(trial, "beta", "acknowledged writes, so the group waits for alpha");
        trial.start_again("alpha");
        trial.await_holder("alpha");
        trial.write("beta.score", "9\n");
        await_beta(trial, "loses-recent");
        crash(trial, "alpha");
        trial.await_holder("beta");
        assert_eq!(read(trial, "wrong"), "");
    });
}
