//! Actions of real daemons: once, in order, and to their end.

use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, pause};

use crate::PROGRAM;

/// Waits while there is a file for its node, and fails.
const ACTION: &str = "#!/bin/sh\n\
    cd DIRECTORY || exit 9\n\
    echo $1 >> calls.$LIFESIGN_NODE\n\
    while [ -e slow.$LIFESIGN_NODE ]; do sleep 0.05; done\n\
    echo end >> calls.$LIFESIGN_NODE\n\
    exit 1\n";

fn calls(trial: &Trial, node: &str) -> String {
    let text = fs::read_to_string(trial.cluster().directory().join(format!("calls.{node}")));
    text.unwrap_or_default().replace('\n', " ")
}

#[test]
fn a_slow_action_that_fails_runs_once_and_to_its_end() {
    let action = "[[group.action]]\ncommand = [\"DIRECTORY/action\", \"{state}\"]\n";
    trial::run(PROGRAM, Setup::pair().with_services(action), |trial| {
        trial.write_script("action", ACTION);
        trial.begin();
        trial.await_that("both have run", |it| calls(it, "alpha").ends_with("MASTER end "));
        trial.await_that("beta is a backup", |it| calls(it, "beta") == "BACKUP end ");
        assert!(trial.has_alert("alpha", AlertKind::ActionFailed, "www"));
        trial.write("slow.beta", "");
        for node in ["beta", "alpha", "beta", "alpha"] {
            trial.order(node, &["takeover"]);
            trial.await_holder(node);
        }
        pause(500);
        assert_eq!(calls(trial, "beta"), "BACKUP end MASTER ");
        fs::remove_file(trial.cluster().directory().join("slow.beta")).unwrap();
        trial.stop("beta");
        assert_eq!(calls(trial, "beta"), "BACKUP end MASTER end BACKUP end STOP end ");
    });
}
