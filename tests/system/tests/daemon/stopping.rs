//! The virtual IP of a group whose services take long to stop.

use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use nix::sys::signal::Signal;

use crate::PROGRAM;

const SERVICE: &str = "[[group.service]]\nname = \"slow\"\nstart = [\"/bin/sh\", \"-c\", \":\"]\n\
                       stop = [\"DIRECTORY/stop\"]\nstop_limit = \"120s\"\n";

/// Runs `body` while alpha hands the group over, and its service has not stopped yet.
fn while_stopping(body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, Setup::patient_pair().with_services(SERVICE), |trial| {
        let script = "#!/bin/sh\n: >DIRECTORY/stopping\n\
                      until [ -e DIRECTORY/done ]; do sleep 0.1; done\n";
        trial.write_script("stop", script);
        trial.begin();
        trial.signal("alpha", Signal::SIGTERM);
        trial.await_that("the service is being stopped", |trial| {
            trial.cluster().directory().join("stopping").exists()
        });
        body(trial);
        trial.write("done", "");
        trial.await_holder("beta");
    });
}

fn alpha_answers(trial: &Trial) -> bool {
    trial.lab().holders(0).contains(&"alpha")
}

#[test]
fn the_address_answers_until_the_services_have_stopped() {
    while_stopping(|trial| {
        // Longer than a lease and the lifetime of an address.
        trial::pause(9000);
        trial.await_that("alpha still answers", alpha_answers);
        let decisions = trial.status("alpha")["decisions"].to_string();
        assert!(decisions.contains("leaving"), "{decisions}");
        assert!(!decisions.contains("restoring it"), "it was gone meanwhile: {decisions}");
    });
}

#[test]
fn an_address_that_was_silenced_during_a_stop_stays_silent() {
    while_stopping(|trial| {
        let voters = ["beta", WITNESS];
        voters.iter().for_each(|name| trial.signal(name, Signal::SIGSTOP));
        trial.await_nobody();
        voters.iter().for_each(|name| trial.signal(name, Signal::SIGCONT));
        trial.await_that("alpha has a quorum again", |trial| {
            trial.status("alpha")["quorum"]["have"] == true
        });
        trial.expect_throughout(5000, "alpha is silent", |trial| !alpha_answers(trial));
        assert!(!trial.run_on("alpha", "ip address").contains("10.77.0.100"));
    });
}

#[test]
fn with_addresses_last_no_service_starts_or_stops_behind_the_address() {
    let note = "[\"/bin/sh\", \"-c\", \"echo $LIFESIGN_NODE $LIFESIGN_ACTION \
                $(ip -o address show to 10.77.0.100) >>DIRECTORY/calls\"]";
    let service =
        |name| format!("[[group.service]]\nname = '{name}'\nstart = {note}\nstop = {note}\n");
    let services = format!("addresses_last = true\n{}{}", service("one"), service("two"));
    lifesign_tests::needs::program("ip");
    trial::run(PROGRAM, Setup::patient_pair().with_services(&services), |trial| {
        trial.begin();
        trial.write("calls", "");
        trial.order("alpha", &["move", "www", "beta"]);
        trial.await_holder("beta");
        let calls = std::fs::read_to_string(trial.cluster().directory().join("calls")).unwrap();
        assert_eq!(calls, "alpha stop\nalpha stop\nbeta start\nbeta start\n");
    });
}
