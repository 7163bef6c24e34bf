//! Each server shows the whole cluster.

use lifesign_system_tests::trial::{self, Setup, Trial};
use nix::sys::signal::Signal;

use crate::PROGRAM;

/// A service that is always well, and a check that fails while there is a file `bad.NODE`.
const GROUP: &str = "[[group.service]]\nname = \"db\"\nstart = [\"/bin/true\"]\n\
    stop = [\"/bin/true\"]\n[[group.ready]]\ncommand = [\"DIRECTORY/check\"]\n\
    interval = \"100ms\"\nlimit = \"5s\"\nrise = 1\nfall = 1\n";
/// A service that runs while there is a file `NODE.up`, and does not start beside `NODE.broken`.
const SERVICE: &str = "[[group.service]]\nname = \"db\"\nmonitor_interval = \"200ms\"\n\
    start = ['/bin/sh', '-c', 'N=DIRECTORY/$LIFESIGN_NODE; [ ! -e $N.broken ] && :>$N.up']\n\
    stop = ['/bin/sh', '-c', 'rm -f DIRECTORY/$LIFESIGN_NODE.up']\n\
    monitor = ['/bin/sh', '-c', 'test -e DIRECTORY/$LIFESIGN_NODE.up']\n";
const CHECK: &str =
    "#!/bin/sh\nif [ -e DIRECTORY/bad.$LIFESIGN_NODE ]; then echo no backend; exit 1; fi\n";

/// Waits until a command on `name` says all of `parts`, wherever its lines are broken.
fn await_said(trial: &Trial, name: &str, command: &str, parts: &[&str]) {
    trial.await_that(&format!("{command} on {name} says {parts:?}"), |trial| {
        let words: Vec<&str> = command.split(' ').collect();
        let said = trial.ask(name, &words).split_whitespace().collect::<Vec<_>>().join(" ");
        parts.iter().all(|part| said.contains(part))
    });
}

#[test]
fn a_server_shows_the_services_and_checks_of_its_peer() {
    trial::run(PROGRAM, Setup::pair().with_services(GROUP), |trial| {
        trial.write_script("check", CHECK);
        trial.begin();
        let parts = ["GOOD", "on alpha: service db: started; check "];
        await_said(trial, "beta", "status --verbose", &parts);
        assert!(!trial.ask("beta", &["status"]).contains("service db"));
        assert!(!trial.ask("beta", &["status", "--verbose"]).contains("stopped"));
        trial.write("bad.beta", "");
        let parts = ["DEGRADED: health checks of www fail on beta", "on beta: ", "no backend"];
        await_said(trial, "alpha", "status", &parts);
        // The verdict and the list of checks come in notes of their own.
        trial.await_that("the check is listed with its reason", |trial| {
            let json = trial.ask("alpha", &["status", "--json"]);
            let json: serde_json::Value = serde_json::from_str(&json).unwrap();
            let check = &json["overview"]["elsewhere"][0]["checks"][0];
            check["ready"] == false && check.to_string().contains("no backend")
        });
        trial.crash("beta");
        trial.await_that("what a lost server has said is not shown", |trial| {
            !trial.ask("alpha", &["status", "--verbose"]).contains("on beta: ")
        });
    });
}

#[test]
fn both_servers_know_the_reason_of_a_handover() {
    trial::run(PROGRAM, Setup::pair().with_services(GROUP), |trial| {
        trial.write_script("check", CHECK);
        trial.begin();
        trial.order("beta", &["takeover"]);
        for name in ["alpha", "beta"] {
            await_said(trial, name, "why", &["ago: the operator asked beta to take the group"]);
        }
        trial.write("bad.beta", "");
        for name in ["alpha", "beta"] {
            await_said(trial, name, "why", &["ago: beta is not ready", "no backend"]);
        }
    });
}

#[test]
fn a_killed_daemon_is_told_from_one_that_was_stopped_and_from_a_crash() {
    trial::run(PROGRAM, Setup::patient_pair(), |trial| {
        trial.begin();
        trial.kill("alpha");
        let why = "the daemon on alpha was killed or has crashed";
        await_said(trial, "beta", "why", &["last move: from alpha to beta", why]);
        await_said(trial, "beta", "status", &["alpha killed"]);
        trial.start_again("alpha");
        trial.await_that("the alert is over", |trial| trial.is_good("beta"));

        trial.stop("beta");
        let why = "the daemon on beta was stopped gracefully";
        await_said(trial, "alpha", "why", &["last move: from beta to alpha", why]);
        await_said(trial, "alpha", "status", &["beta left"]);
        trial.start_again("beta");
        trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));

        trial.crash("alpha");
        await_said(trial, "beta", "why", &["from alpha to beta", "alpha fell silent"]);
    });
}

/// Returns the holder, the reason and the outage of each entry in the history of `name`.
fn history(trial: &Trial, name: &str) -> Vec<(serde_json::Value, String, Option<u64>)> {
    use std::io::{BufRead, BufReader, Write};
    let mut socket =
        std::os::unix::net::UnixStream::connect(trial.cluster().control(name)).unwrap();
    socket.write_all(b"{\"version\":1,\"command\":\"status\",\"since\":1}\n").unwrap();
    let line = BufReader::new(socket).lines().next().unwrap().unwrap();
    let answer: serde_json::Value = serde_json::from_str(&line).unwrap();
    let entries = answer["overview"]["history"]["entries"].as_array().unwrap().iter();
    entries
        .map(|it| (it["holder"].clone(), it["why"].to_string(), it["outage_ms"].as_u64()))
        .collect()
}

#[test]
fn a_move_is_one_entry_of_the_history_and_outlives_a_restart() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.await_that("beta knows the holder", |it| {
            history(it, "beta").last().is_some_and(|last| last.0["node"] == "alpha")
        });
        let before = history(trial, "beta").len();
        trial.crash("alpha");
        trial.await_holder("beta");
        let moves = history(trial, "beta").split_off(before);
        let [(holder, why, Some(outage_ms))] = &moves[..] else { panic!("{moves:?}") };
        assert!(holder["node"] == "beta" && why.contains("alpha fell silent"), "{moves:?}");
        assert!(*outage_ms >= 500, "it is not shorter than the promise: {outage_ms} ms");
        trial.stop("beta");
        trial.start("beta");
        trial.await_running("beta");
        assert_eq!(history(trial, "beta")[before], moves[0]);
    });
}

#[test]
fn an_outage_without_a_quorum_has_no_length_in_the_history() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.await_that("alpha knows that it holds", |it| {
            history(it, "alpha").last().is_some_and(|last| last.0["node"] == "alpha")
        });
        let before = history(trial, "alpha").len();
        for (one, other) in [("alpha", "beta"), ("alpha", trial::WITNESS), ("beta", trial::WITNESS)]
        {
            trial.lab().cut(one, other);
        }
        trial.await_that("it has lost sight", |it| history(it, "alpha").len() > before);
        trial.lab().heal();
        trial.await_that("a holder is back", |it| {
            history(it, "alpha").last().is_some_and(|last| last.0["node"].is_string())
        });
        let entries = history(trial, "alpha").split_off(before);
        assert!(entries.iter().all(|(.., outage_ms)| outage_ms.is_none()), "{entries:?}");
    });
}

#[test]
fn a_stall_is_a_gap_in_the_history() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let is_last = |trial: &Trial, holder: &str| {
            history(trial, "alpha").last().is_some_and(|last| last.0["node"] == holder)
        };
        trial.await_that("alpha knows that it holds", |it| is_last(it, "alpha"));
        let before = history(trial, "alpha").len();
        trial.signal("alpha", Signal::SIGSTOP);
        trial.await_holder("beta");
        trial.expect_to_stay("beta", 5_500);
        trial.signal("alpha", Signal::SIGCONT);
        trial.await_that("alpha knows the new holder", |it| is_last(it, "beta"));
        assert_eq!(history(trial, "alpha")[before].0, "unknown");
    });
}

#[test]
fn a_holder_that_has_stalled_gives_the_outage_no_length() {
    trial::run(PROGRAM, Setup::pair().with_services(SERVICE), |trial| {
        trial.begin();
        for (stalls, takes, lasting_ms) in [("alpha", "beta", 200), ("beta", "alpha", 5_500)] {
            let last = |trial: &Trial| history(trial, stalls).pop().unwrap_or_default();
            trial.await_that("all is well", |it| it.is_good("alpha") && it.is_good("beta"));
            trial.await_that("it knows that it holds", |it| last(it).0["node"] == stalls);
            trial.signal(stalls, Signal::SIGSTOP);
            trial.await_holder(takes);
            trial.expect_to_stay(takes, lasting_ms);
            trial.signal(stalls, Signal::SIGCONT);
            trial.await_that("it knows the new holder", |it| last(it).0["node"] == takes);
            assert_eq!(last(trial).2, None, "{:?}", history(trial, stalls));
        }
    });
}

#[test]
fn why_shows_a_failure_and_no_display_hides_the_maintenance() {
    trial::run(PROGRAM, Setup::pair().with_services(SERVICE), |trial| {
        trial.begin();
        let stop_by_hand = |trial: &Trial| {
            trial.await_that("it has started", |it| {
                it.status("alpha")["groups"][0]["services"][0]["state"] == "started"
            });
            std::fs::remove_file(trial.cluster().directory().join("alpha.up")).unwrap();
        };
        trial.await_that("all is well", |it| it.is_good("alpha"));
        stop_by_hand(trial);
        await_said(trial, "alpha", "why", &["failures: db was restarted 1 of"]);
        trial.order("alpha", &["maintenance", "on", "--for", "20m"]);
        stop_by_hand(trial);
        await_said(trial, "beta", "status --check", &["DOWN", "maintenance of www"]);
        await_said(trial, "beta", "why", &["FAILS alpha: www"]);
        await_said(trial, "alpha", "status --verbose", &["on beta: service db: not monitored"]);
    });
}

#[test]
fn why_gives_advice_that_can_be_run_and_names_failback() {
    let setup = Setup::pair().with_table("www", "address", "failback = \"on\"\n");
    trial::run(PROGRAM, setup, |trial| {
        trial.begin();
        trial.await_that("all is well", |it| it.is_good("alpha") && it.is_good("beta"));
        assert!(!trial.ask("beta", &["why"]).contains("failback"));
        trial.order("alpha", &["move", "www", "beta"]);
        await_said(trial, "alpha", "why", &["held by beta", "failback"]);
        trial.order("alpha", &["disable", "www"]);
        await_said(trial, "alpha", "why", &["`lifesign enable www`"]);
        await_said(trial, "alpha", "move www beta", &["`lifesign enable www`"]);
        trial.order("alpha", &["enable", "www"]);
        trial.await_that("it is held", |it| it.holder(0).is_some());
    });
}

#[test]
fn both_nodes_foretell_the_failover_to_a_node_that_pauses_after_a_failure() {
    let setup = Setup::pair().with_services(SERVICE).with_timing("offer = \"3s\"");
    trial::run(PROGRAM, setup, |trial| {
        trial.begin();
        trial.await_that("all is well", |it| it.is_good("alpha") && it.is_good("beta"));
        trial.write("alpha.broken", "");
        std::fs::remove_file(trial.cluster().directory().join("alpha.up")).unwrap();
        trial.await_holder("beta");
        let failover = |it: &Trial, name| it.status(name)["groups"][0]["failover"].take();
        trial.await_that("alpha says that it would wait", |it| {
            let own = failover(it, "alpha");
            own["successor"] == "alpha" && own["obstacle"].to_string().contains("waits")
        });
        trial.await_that("beta has the same doubt", |it| {
            let told = failover(it, "beta");
            told["successor"] == "alpha" && told["obstacle"].is_string()
        });
    });
}

#[test]
fn a_node_does_not_guess_since_when_a_peer_holds() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.stop("beta");
        trial.start_again("beta");
        await_said(trial, "beta", "status", &["www alpha - 10.77.0.100"]);
    });
}

fn last_move(trial: &Trial, name: &str) -> serde_json::Value {
    trial.status(name)["overview"]["moves"][0].clone()
}

#[test]
fn a_standby_that_was_cut_off_reports_no_move_and_no_outage() {
    trial::run(PROGRAM, Setup::patient_pair(), |trial| {
        trial.begin();
        trial.await_that("all is well", |it| it.is_good("beta"));
        let before = history(trial, "beta").len();
        trial.lab().set_cables("beta", false);
        trial.await_that("it is cut off", |it| it.peer("beta", "alpha")["state"] == "lost");
        trial.lab().heal();
        trial.await_that("it is back", |it| it.status("beta")["groups"][0]["holder"] == "alpha");
        assert_eq!(last_move(trial, "beta"), serde_json::Value::Null);
        let entries = history(trial, "beta").split_off(before);
        assert!(entries.iter().all(|(.., outage_ms)| outage_ms.is_none()), "{entries:?}");
    });
}

#[test]
fn a_holder_that_loses_its_quorum_gives_that_as_the_reason() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let expect_reason = |trial: &Trial, to: &str| {
            trial.await_that("it reports the move", |it| last_move(it, "alpha")["to"] == to);
            let moved = last_move(trial, "alpha");
            assert!(moved["why"].to_string().contains("quorum"), "{moved}");
        };
        trial.begin();
        trial.crash("beta");
        trial.crash(trial::WITNESS);
        trial.await_that("the group has stopped", |it| it.holder(0).is_none());
        // Its claims go unanswered meanwhile.
        trial::pause(3_000);
        trial.repair(trial::WITNESS);
        expect_reason(trial, "alpha");

        trial.repair("beta");
        trial.await_ready();
        trial.signal("alpha", Signal::SIGSTOP);
        trial.await_holder("beta");
        trial.signal("alpha", Signal::SIGCONT);
        expect_reason(trial, "beta");
    });
}

#[test]
fn the_last_move_names_a_node_that_was_removed() {
    trial::run(PROGRAM, Setup::three(), |trial| {
        trial.begin();
        trial.await_that("all is well", |it| it.is_good("alpha") && it.is_good("gamma"));
        trial.order("gamma", &["takeover"]);
        trial.await_that("alpha has seen it", |it| last_move(it, "alpha")["to"] == "gamma");
        trial.stop("gamma");
        let _same = trial.write_changed("lifesign.toml", "gamma", "delta");
        trial.reload("alpha");
        trial.reload("beta");
        trial.await_that("the change is active", |it| it.peer("alpha", "gamma").is_null());
        trial.await_that("it reports the move", |it| last_move(it, "alpha").is_object());
        assert_eq!(last_move(trial, "alpha")["from"], "gamma");
    });
}

#[test]
fn the_time_without_a_holder_counts_from_the_end_of_the_last_holder() {
    trial::run(PROGRAM, Setup::patient_pair(), |trial| {
        let unheld_ms = |it: &Trial| it.status("beta")["overview"]["unheld_ms"]["www"].as_u64();
        trial.begin();
        trial.await_that("all is well", |it| it.is_good("beta"));
        let disabled_us = trial.lab().now_us();
        trial.order("alpha", &["disable", "www"]);
        trial.await_that("beta has seen the end", |it| unheld_ms(it).is_some());
        assert!(unheld_ms(trial).unwrap() <= (trial.lab().now_us() - disabled_us) / 1000);
        trial.stop("beta");
        trial.start_again("beta");
        trial
            .expect_throughout(5_000, "a new daemon has not seen it", |it| unheld_ms(it).is_none());
        await_said(trial, "beta", "status", &["www nobody - 10.77.0.100"]);
    });
}

#[test]
fn members_are_shown_with_address_role_and_rehearsal() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let has_passed = |trial: &Trial| trial.status("beta")["evidence"]["passed"][0] == "node";
        await_said(trial, "alpha", "status", &["GOOD", "beta alive 10.77.0.2 standby for www"]);
        trial.await_that("beta is online", has_passed);
        trial.order("beta", &["standby"]);
        await_said(trial, "alpha", "status", &["beta alive 10.77.0.2 standby mode"]);
        assert!(!has_passed(trial));
    });
}

#[test]
fn the_witness_server_calls_a_node_by_its_name_or_else_by_its_address() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let file = std::fs::read_to_string(trial.cluster().directory().join("witness.toml"));
        trial.write("witness.toml", &(file.unwrap() + "nodes = [\"alpha\"]\n"));
        trial.begin();
        await_said(trial, trial::WITNESS, "status", &["promised to alpha", "10.77.0.2 alive"]);
        trial.crash("alpha");
        trial.await_that("its log has the name", |trial| {
            let log = trial.cluster().journal(trial::WITNESS);
            log.lines().any(|line| line.contains("alpha of ") && line.ends_with("is lost"))
        });
    });
}

#[test]
fn removing_a_group_ends_its_history_and_is_shown_as_a_change() {
    trial::run(PROGRAM, Setup::pair().with_group("mail", &["alpha", "beta"]), |trial| {
        trial.begin();
        trial.await_holder_of(1, "alpha");
        trial.await_that("all is well", |it| it.is_good("alpha") && it.is_good("beta"));
        let before = history(trial, "alpha").len();
        let text = std::fs::read_to_string(trial.settings()).unwrap();
        assert!(trial.status("beta")["overview"]["config_changed_ms"].is_null());
        trial.write("lifesign.toml", &text[..text.rfind("[[group]]").unwrap()]);
        trial.reload("alpha");
        trial.reload("beta");
        await_said(trial, "beta", "status", &["; configuration changed "]);
        trial.await_that("its holder is not known", |it| {
            history(it, "alpha")[before..].iter().any(|entry| entry.0 == "unknown")
        });
    });
}
