//! A quorum server with several addresses answers from the one that the servers know.

use std::fs;

use lifesign_system_tests::trial::{self, Setup, WITNESS};

use crate::PROGRAM;

/// With broadcast delivery it gets each heartbeat twice: as a broadcast, and at its address.
#[test]
fn a_quorum_server_is_heard_at_its_second_address() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.run_on(WITNESS, "ip address add 10.77.0.19/24 dev eth0");
        let text = fs::read_to_string(trial.settings()).unwrap();
        let multicast = "delivery = \"multicast\"\nmulticast = \"239.255.76.83\"";
        let text = text.replace(multicast, "delivery = \"broadcast\"");
        fs::write(trial.settings(), text.replace("10.77.0.9", "10.77.0.19")).unwrap();
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("beta"));
        trial.crash("alpha");
        trial.await_holder("beta");
    });
}
