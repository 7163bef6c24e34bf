//! A server that could not take over says so before anybody needs it.

use std::process::Command;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};

use crate::PROGRAM;

/// Waits until the status on `at` has a `verdict` because of what `name` says of itself.
fn await_told(trial: &Trial, at: &str, name: &str, verdict: &str) {
    trial.await_that("a peer tells of it", |trial| trial.peer(at, name)["impaired"] == true);
    assert!(!trial.is_good(at));
    trial.await_that("the verdict names it", |trial| {
        let summary = &trial.status(at)["summary"];
        summary["verdict"] == verdict && summary["why"].to_string().contains(name)
    });
}

fn is_well(trial: &Trial, at: &str, name: &str) -> bool {
    trial.peer(at, name)["impaired"] == false
}

/// Mounts something, as soon as those have ended who still write there.
pub(super) fn mount(words: &str) {
    let attempt = || Command::new("mount").args(words.split(' ')).output().unwrap();
    let mut output = attempt();
    for _ in 0..100 {
        if output.status.success() {
            return;
        }
        trial::pause(100);
        output = attempt();
    }
    panic!("mount {words}: {output:?}");
}

#[test]
fn a_standby_whose_disk_is_read_only_starts_and_every_node_knows() {
    let Some(_) = sandbox::enter() else { return };
    sandbox::unshare_mounts();
    let mut trial = Trial::build(PROGRAM, Setup::pair());
    // Where beta keeps its state.
    let disk = trial.cluster().directory().join("beta");
    std::fs::create_dir(&disk).unwrap();
    let disk = disk.to_string_lossy().into_owned();
    mount(&format!("-t tmpfs none {disk}"));
    trial.start("alpha");
    trial.start(WITNESS);
    trial.start("beta");
    trial.await_ready();
    trial.await_that("beta is well", |trial| is_well(trial, "alpha", "beta"));
    trial.stop("beta");
    mount(&format!("-o remount,ro {disk}"));
    trial.start("beta");
    await_told(&trial, "alpha", "beta", "DEGRADED");
    assert!(trial.has_alert("beta", AlertKind::StateUnsaved, "tokens"));
    mount(&format!("-o remount,rw {disk}"));
    trial.await_that("beta is well again", |trial| is_well(trial, "alpha", "beta"));
    trial.expect_one_holder_at_most();
}

#[test]
fn a_group_that_cannot_be_stopped_is_not_good_on_any_node() {
    let service = "[[group.service]]\nname = \"web\"\nstart = [\"/bin/true\"]\n\
                   stop = [\"/bin/false\"]\n";
    trial::run(PROGRAM, Setup::pair().with_services(service), |trial| {
        trial.begin();
        let _moved = trial.ask("alpha", &["standby", "www"]);
        await_told(trial, "beta", "alpha", "DOWN");
        let status = trial.ask("alpha", &["status"]);
        assert!(!status.starts_with("GOOD"), "{status}");
    });
}

#[test]
fn a_server_without_the_subnet_of_a_group_says_that_and_not_that_it_has_no_carrier() {
    let group = "\n[[group]]\nname = \"far\"\naddresses = [\"10.99.0.100/24\"]\n";
    trial::run(PROGRAM, Setup::pair().with_services(group), |trial| {
        trial.run_on("alpha", "ip address add 10.99.0.1/24 dev eth0");
        trial.begin();
        await_told(trial, "alpha", "beta", "DEGRADED");
        let why = trial.ask("beta", &["why", "far"]);
        let why = why.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in
            ["no interface of this node is in the subnet of 10.99.0.100/24", "lifesign:route"]
        {
            assert!(why.contains(part), "{why}");
        }
        assert!(!why.contains("carrier:"), "{why}");
        trial.run_on("beta", "ip address add 10.99.0.2/24 dev eth0");
        trial.await_that("beta can serve", |trial| is_well(trial, "alpha", "beta"));
    });
}

#[test]
fn nodes_that_first_meet_with_other_services_are_not_good() {
    let service =
        "[[group.service]]\nname = \"db\"\nstart = [\"/bin/true\"]\nstop = [\"/bin/true\"]\n";
    trial::run(PROGRAM, Setup::pair().with_services(service), |trial| {
        let without = trial.write_changed("without.toml", service, "");
        [WITNESS, "alpha"].into_iter().for_each(|name| trial.start(name));
        trial.start_with("beta", &without);
        trial.await_ready();
        for name in ["alpha", "beta"] {
            trial.await_that("it is told", |trial| {
                let worst = &trial.status(name)["evidence"]["conditions"][0];
                worst["kind"] == "configuration" && worst["member"].is_string()
            });
        }
        trial.stop("beta");
        std::fs::remove_file(trial.cluster().directory().join("beta/beta.settings")).unwrap();
        trial.start_again("beta");
        trial.await_that("that ends it", |trial| trial.is_good("alpha") && trial.is_good("beta"));
    });
}
