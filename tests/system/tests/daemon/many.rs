//! Real daemons with as many addresses as hosters have.

use std::fmt::Write as _;

use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

/// Five groups with 250 addresses, beside that of the laboratory.
const GROUPS: usize = 5;
const ADDRESSES: usize = 50;

fn text() -> String {
    let mut text = String::new();
    for group in 0..GROUPS {
        let all: Vec<String> =
            (1..=ADDRESSES).map(|at| format!("10.80.{group}.{at}/16@eth0")).collect();
        let _ = write!(text, "\n[[group]]\nname = \"g{group}\"\naddresses = {all:?}\n");
        text += "prefer = [\"alpha\", \"beta\"]\nconflict_probe = \"50ms\"\n";
    }
    text
}

/// Returns how many of the addresses are installed on a server.
fn installed(trial: &mut Trial, name: &str) -> usize {
    trial.run_on(name, "ip -o address show dev eth0").matches("inet 10.80.").count()
}

/// Waits until all are installed on a server.
fn await_installed(trial: &mut Trial, name: &str) {
    for _ in 0..200 {
        if installed(trial, name) == GROUPS * ADDRESSES {
            return;
        }
        trial::pause(50);
    }
    panic!("{} are installed on {name}: {}", installed(trial, name), trial.status(name));
}

#[test]
fn two_hundred_and_fifty_addresses_in_five_groups_are_checked_served_and_moved() {
    trial::run(PROGRAM, Setup::patient_pair().with_services(&text()), |trial| {
        let file = trial.settings().to_string_lossy().into_owned();
        let checked = trial.run_program(&["check", &file]);
        assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stdout));
        trial.begin();
        let is_whole = |trial: &Trial, name: &str| {
            let status = trial.status(name);
            let groups = status["groups"].as_array().cloned().unwrap_or_default();
            groups.len() == GROUPS + 1 && groups.iter().all(|group| group["holder"] == name)
        };
        trial.await_that("alpha serves all", |trial| is_whole(trial, "alpha"));
        await_installed(trial, "alpha");
        // Somebody takes all of them away at once.
        trial.run_on("alpha", "ip address flush dev eth0 to 10.80.0.0/16");
        await_installed(trial, "alpha");
        trial.crash("alpha");
        trial.await_that("beta serves all", |trial| is_whole(trial, "beta"));
        await_installed(trial, "beta");
        let journal = trial.cluster().journal("beta");
        assert!(journal.lines().count() < 100, "{journal}");
    });
}
