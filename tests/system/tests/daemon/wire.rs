//! Real daemons on a wire that loses, repeats, reflects and lies, and with the wrong papers.

use lifesign::settings::safety::cluster_id;
use lifesign::settings::{Settings, key};
use lifesign_control::report::AlertKind;
use lifesign_core::frame::{self, Body, Echo, Header, LinkClass, MAX_FRAME_LEN};
use lifesign_core::node::{BootId, LinkId, LinkSet, NodeId};
use lifesign_system_tests::trial::{self, OTHER_KEY, Setup, Trial, WITNESS, pause};

use crate::PROGRAM;

fn with(setup: Setup, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, setup, body);
}

/// Tries a pair with a quorum server that is up and served by alpha.
fn pair(body: impl FnOnce(&mut Trial)) {
    with(Setup::pair(), |trial| {
        trial.begin();
        body(trial);
    });
}

const ALL_PPM: u32 = 1_000_000;

/// Loses everything from `from` to `to` until all is well; whoever serves, one alone does.
fn lose_one_way(trial: &Trial, from: &str, to: &str) {
    trial.lab().set_loss(from, to, ALL_PPM);
    trial.await_that("the deaf one notices", |trial| trial.peer(to, from)["state"] == "lost");
    trial.await_that("the unheard one notices", |trial| {
        let state = trial.peer(from, to)["state"].clone();
        state == "one-way" || state == "lost"
    });
    pause(1_000);
    trial.await_that("one serves", |trial| trial.holder(0).is_some());
    trial.lab().heal();
    trial.await_ready();
}

#[test]
fn what_the_holder_says_is_lost() {
    pair(|trial| lose_one_way(trial, "alpha", "beta"));
}

#[test]
fn what_the_holder_should_hear_is_lost() {
    pair(|trial| lose_one_way(trial, "beta", "alpha"));
}

#[test]
fn a_link_that_works_one_way_is_named() {
    let setup = Setup::pair().with_second_link();
    with(setup, |trial| {
        trial.begin();
        let since_us = trial.lab().now_us();
        let port = |name: &str| trial.lab().port(name, 1);
        trial.lab().switch().set_loss(port("alpha"), port("beta"), ALL_PPM);
        for (name, peer) in [("alpha", "beta"), ("beta", "alpha")] {
            trial.await_that("it is named", |trial| {
                trial.has_alert(name, AlertKind::OneWay, &format!("{peer}/lan1"))
            });
            trial.await_diagnosis(name, AlertKind::OneWay, "alpha to beta");
        }
        assert_eq!(trial.seen_since(since_us), [0], "the other link is enough");
        trial.lab().heal();
        trial.await_that("it is over", |trial| !trial.has_alert_of("alpha", &[AlertKind::OneWay]));
    });
}

#[test]
fn three_of_ten_frames_are_lost() {
    pair(|trial| {
        let names = ["alpha", "beta", WITNESS];
        for from in names {
            for to in names.into_iter().filter(|to| *to != from) {
                trial.lab().set_loss(from, to, 300_000);
            }
        }
        pause(6_000);
        trial.crash("alpha");
        trial.await_that("beta serves", |trial| trial.holder(0).as_deref() == Some("beta"));
        trial.lab().heal();
        trial.repair("alpha");
        trial.await_ready();
    });
}

/// Writes settings for beta that name another key file.
fn settings_with_other_key(trial: &Trial) -> std::path::PathBuf {
    trial.write("other-key", OTHER_KEY);
    trial.write_changed("beta.toml", "/key\"", "/other-key\"")
}

#[test]
fn one_node_has_the_wrong_key() {
    with(Setup::pair(), |trial| {
        let settings = settings_with_other_key(trial);
        trial.start("alpha");
        trial.start(WITNESS);
        trial.await_holder("alpha");
        trial.start_with("beta", &settings);
        trial.await_that("it is counted", |trial| trial.rejected("alpha", "wrong tag") > 20);
        trial.await_that("it is told", |trial| {
            trial.has_alert("alpha", AlertKind::WrongSignatures, "")
        });
        assert_eq!(trial.peer("alpha", "beta")["state"], "unmet");
        assert_eq!(trial.peer("beta", "alpha")["state"], "unmet");
        trial.expect_to_stay("alpha", 1_000);
        let told = trial.cluster().journal("alpha").matches("wrong signature arrive").count();
        assert_eq!(told, 1, "it goes on, and has been told");
    });
}

#[test]
fn the_alert_on_wrong_signatures_ends_a_minute_after_the_last() {
    with(Setup::pair(), |trial| {
        let settings = settings_with_other_key(trial);
        trial.start("alpha");
        trial.start(WITNESS);
        trial.start_with("beta", &settings);
        let is_told = |trial: &Trial| trial.has_alert("alpha", AlertKind::WrongSignatures, "");
        trial.await_that("it is told", is_told);
        trial.stop("beta");
        trial.expect_throughout(55_000, "it is still told", is_told);
        trial.await_that("it is over", |trial| !is_told(trial));
    });
}

#[test]
fn one_node_is_of_another_cluster() {
    with(Setup::pair(), |trial| {
        let settings = trial.write_changed("beta.toml", "\"trial\"", "\"error\"");
        trial.start("alpha");
        trial.start(WITNESS);
        trial.await_holder("alpha");
        trial.start_with("beta", &settings);
        trial.await_that("it is counted", |trial| trial.rejected("alpha", "other cluster") > 20);
        assert!(
            !trial.has_alert_of("alpha", &[AlertKind::WrongSignatures]),
            "a stranger is no intruder"
        );
        trial.expect_to_stay("alpha", 1_000);
    });
}

#[test]
fn frames_of_a_dead_node_are_sent_again() {
    pair(|trial| {
        // What alpha says in its last seconds comes once more when it is dead, and to all.
        for to in ["beta", WITNESS] {
            for delay_us in [1_500_000, 3_000_000] {
                trial.lab().repeat("alpha", to, delay_us);
            }
        }
        pause(1_600);
        trial.await_that("it is counted", |trial| trial.rejected("beta", "replayed") > 5);
        trial.crash("alpha");
        trial.await_holder("beta");
        let since_us = trial.lab().now_us();
        pause(2_000);
        assert_eq!(trial.peer("beta", "alpha")["state"], "lost", "old frames are no life");
        assert_eq!(trial.seen_since(since_us), [1]);
        trial.repair("alpha");
        trial.await_ready();
        trial.await_holder("beta");
    });
}

#[test]
fn a_dead_node_whose_last_frames_arrive_late_is_one_way_and_then_lost() {
    pair(|trial| {
        let state = |trial: &Trial| trial.peer("beta", "alpha")["state"].clone();
        trial.lab().repeat("alpha", "beta", 3_000_000);
        trial.lab().set_loss("alpha", "beta", ALL_PPM);
        trial.await_that("frames are held back", |trial| state(trial) == "lost");
        trial.crash("alpha");
        trial.await_holder("beta");
        let since_us = trial.lab().now_us();
        trial.await_that("they arrive", |trial| state(trial) == "one-way");
        trial.await_that("they are forgotten", |trial| state(trial) != "one-way");
        assert_eq!(state(trial), "lost");
        assert_eq!(trial.seen_since(since_us), [1]);
    });
}

#[test]
fn frames_come_back_to_their_sender() {
    pair(|trial| {
        let since_us = trial.lab().now_us();
        for name in ["alpha", "beta", WITNESS] {
            trial.lab().repeat(name, name, 0);
            trial.lab().repeat(name, name, 700_000);
        }
        trial.expect_throughout(2_000, "all is as it was", |trial| {
            trial.is_complete("alpha") && trial.is_complete("beta")
        });
        assert_eq!(trial.seen_since(since_us), [0]);
        trial.crash("alpha");
        trial.await_holder("beta");
    });
}

/// Changes the key file in these steps, and has each member read it after each.
fn change_keys(trial: &Trial, steps: &[&str]) {
    let key = trial.cluster().directory().join("key").display().to_string();
    for step in steps {
        let words: Vec<&str> = ["keygen"].into_iter().chain(step.split(' ')).collect();
        let said = trial.run_program(&[&words[..], &[&key]].concat());
        assert!(said.status.success(), "{said:?}");
        for name in ["beta", WITNESS, "alpha"] {
            trial.reload(name);
            // Longer than silence is suffered: who is not understood here is lost.
            trial.expect_throughout(500, "all understand each other", |trial| {
                trial.is_complete("alpha") && trial.is_complete("beta")
            });
        }
    }
}

#[test]
fn encryption_is_switched_on_and_off_without_a_gap() {
    pair(|trial| {
        let since_us = trial.lab().now_us();
        let token = trial.status("alpha")["groups"][0]["token"].clone();
        change_keys(trial, &["--add --encrypt", "--sign 2", "--remove 1"]);
        change_keys(trial, &["--add", "--sign 3", "--remove 2"]);
        assert_eq!(trial.seen_since(since_us), [0]);
        assert_eq!(trial.status("alpha")["groups"][0]["token"], token, "it was held throughout");
        assert_eq!(trial.rejected("alpha", "wrong tag") + trial.rejected("beta", "wrong tag"), 0);
        change_keys(trial, &["--add --encrypt", "--sign 4"]);
        trial.crash("alpha");
        trial.await_holder("beta");
    });
}

#[test]
fn keys_are_changed_without_a_gap() {
    pair(|trial| {
        let since_us = trial.lab().now_us();
        let token = trial.status("alpha")["groups"][0]["token"].clone();
        change_keys(trial, &["--add", "--sign 2", "--remove 1"]);
        assert_eq!(trial.seen_since(since_us), [0]);
        assert_eq!(trial.status("alpha")["groups"][0]["token"], token, "it was held throughout");
        assert_eq!(trial.rejected("alpha", "wrong tag") + trial.rejected("beta", "wrong tag"), 0);
        // The old key is worth nothing any more.
        trial.write("old-key", trial::KEY);
        let settings = trial.write_changed("beta.toml", "/key\"", "/old-key\"");
        trial.stop("beta");
        trial.start_with("beta", &settings);
        trial.await_that("it is refused", |trial| trial.rejected("alpha", "unknown key") > 5);
    });
}

/// Sends alpha a frame in beta's name, which says that beta has heard a frame of alpha's present
/// start that alpha has yet to send.
fn tell_of_the_future(trial: &mut Trial) -> std::io::Result<usize> {
    let settings = Settings::load(trial.settings()).expect("settings");
    let (keyring, cluster) =
        (key::load_for(&settings).expect("keys"), cluster_id(&settings.cluster));
    let boot = trial.peer("beta", "alpha")["boot"].as_str().expect("a boot id").to_owned();
    let boot = BootId::new(u64::from_str_radix(&boot, 16).expect("hexadecimal digits"));
    let [alpha, beta] = [0, 1].map(|number| NodeId::new(number).expect("a node"));
    let echo = Echo { node: alpha, boot, sequence: u64::from(u32::MAX), links: LinkSet::first(1) };
    let echoes = [echo].into_iter().collect();
    let header = Header {
        class: LinkClass::Udp,
        link: LinkId::new(0).expect("the first link"),
        sender: beta,
        key: keyring.signer(),
        cluster,
        boot: BootId::new(1),
        sequence: 1,
    };
    let mut buffer = [0; MAX_FRAME_LEN];
    let body: Body = Body { echoes, ..Body::default() };
    let len = frame::encode(&header, &body, &keyring, &mut buffer);
    trial.cluster_mut().lab_mut().machine("beta").within(|| {
        let socket = std::net::UdpSocket::bind("10.77.0.2:0")?;
        socket.send_to(&buffer[..len], "10.77.0.1:6940")
    })
}

#[test]
fn a_server_that_was_set_back_to_a_snapshot_ends_and_starts_anew() {
    pair(|trial| {
        tell_of_the_future(trial).expect("it is sent");
        trial.await_holder("beta");
        let journal = trial.cluster().journal("alpha");
        assert!(journal.contains("this host was rolled back to an earlier state"), "{journal}");
        trial.start_again("alpha");
        trial.await_ready();
    });
}

#[test]
fn two_nodes_have_different_settings() {
    with(Setup::pair(), |trial| {
        let settings = trial.write_changed("beta.toml", "\"600ms\"", "\"601ms\"");
        trial.start("alpha");
        trial.start_with("beta", &settings);
        trial.start(WITNESS);
        for (name, peer) in [("alpha", "beta"), ("beta", "alpha")] {
            trial.await_that("it is noticed", |trial| {
                trial.peer(name, peer)["settings_agree"] == false
                    && trial.has_alert_of(name, &[AlertKind::ConfigDiffers])
            });
        }
        trial.lab().cut("alpha", "beta");
        pause(1_500);
        trial.lab().heal();
        trial.stop("beta");
        trial.start("beta");
        trial.await_ready();
        assert_eq!(trial.peer("alpha", "beta")["settings_agree"], true);
    });
}

#[test]
fn nobody_claims_where_no_majority_has_the_same_settings() {
    with(Setup::three(), |trial| {
        trial.start("alpha");
        for (name, promise) in [("beta", "\"601ms\""), ("gamma", "\"602ms\"")] {
            let settings = trial.write_changed(&format!("{name}.toml"), "\"600ms\"", promise);
            trial.start_with(name, &settings);
        }
        for name in ["alpha", "beta", "gamma"] {
            trial.await_that("all are alive", |trial| trial.is_complete(name));
        }
        trial.expect_throughout(2_500, "nobody claims", |trial| trial.lab().holders(0).is_empty());
        trial.stop("gamma");
        trial.start("gamma");
        trial.await_that("two agree", |trial| trial.holder(0).is_some());
        trial.stop("beta");
        trial.start("beta");
        trial.await_ready();
    });
}

/// Cuts the holder off in one direction alone, from everybody; the other takes over.
fn isolate_one_way(trial: &Trial, ways: [(&str, &str); 2]) {
    for (from, to) in ways {
        trial.lab().set_loss(from, to, ALL_PPM);
    }
    trial.await_holder("beta");
    trial.lab().heal();
    trial.await_ready();
}

#[test]
fn a_holder_that_nobody_hears_lets_go() {
    pair(|trial| {
        isolate_one_way(trial, [("alpha", "beta"), ("alpha", WITNESS)]);
    });
}

#[test]
fn a_holder_that_hears_nobody_lets_go() {
    pair(|trial| {
        isolate_one_way(trial, [("beta", "alpha"), (WITNESS, "alpha")]);
    });
}
