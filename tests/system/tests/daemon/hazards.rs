//! A file with a service that is not safe as it is configured runs, but not silently.

use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup};

use crate::PROGRAM;

const MOUNT: &str = "[[group.service]]\nname = \"disk\"\n\
    start = [\"DIRECTORY/mount\"]\nstop = [\"DIRECTORY/mount\"]\n";

#[test]
fn a_mount_without_a_guard_runs_with_an_alert_until_one_is_written() {
    trial::run(PROGRAM, Setup::patient_pair().with_services(MOUNT), |trial| {
        trial.write_script("mount", "#!/bin/sh\n");
        let written = fs::read_to_string(trial.settings()).unwrap();
        trial.write("lifesign.toml", &written.replace("guard = \"address\"\n", ""));
        trial.start_all();
        trial.await_holder("alpha");
        for node in ["alpha", "beta"] {
            assert!(
                trial.has_alert(node, AlertKind::ServiceUnsafe, "www/disk") && !trial.is_good(node),
                "{node}"
            );
        }
        trial.write("lifesign.toml", &written);
        trial.reload("alpha");
        trial.await_that("the alert is over", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::ServiceUnsafe])
        });
    });
}
