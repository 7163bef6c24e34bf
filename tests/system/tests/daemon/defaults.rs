//! Commands find the usual file and socket, and leave a true status behind.

use std::fs;

use lifesign_system_tests::trial::{self, Setup, WITNESS};

use crate::PROGRAM;

/// Has a file and a socket in their usual places, in a mount namespace of its own.
const USUAL: &str = "#!/bin/sh -e\nmount -t tmpfs none /etc\nmount -t tmpfs none /run\n\
                     mkdir /run/lifesign\ncp $2 /etc/$3\nln -s $4 /run/lifesign/$5\n\
                     $1 check >/dev/null\n$1 status --json\n";

#[test]
fn check_and_status_need_no_options_on_a_node_and_on_a_witness_server() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.write_script("usual", USUAL);
        let text =
            "version = 1\nlisten = ['0.0.0.0:6940']\n[[cluster]]\nname = 'a'\nkey_file = '/k'";
        trial.write("own.toml", text);
        let [script, own] = ["usual", "own.toml"].map(|it| trial.cluster().directory().join(it));
        for (host, file, name, socket, field) in [
            ("alpha", trial.settings().to_owned(), "lifesign.toml", "control", "\"groups\""),
            (WITNESS, own, "lifesign-witness.toml", "witness", "\"clusters\""),
        ] {
            let paths = [&script, &file, &trial.cluster().control(host)];
            let [script, file, control] = paths.map(|path| path.display());
            let words = format!("unshare -m {script} {PROGRAM} {file} {name} {control} {socket}");
            assert!(trial.run_on(host, &words).contains(field));
        }
    });
}

#[test]
fn nothing_is_pending_once_the_active_configuration_is_written() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let other = trial.write_changed("other.toml", "10.77.0.100", "10.77.0.101");
        fs::copy(other, trial.settings()).unwrap();
        trial.reload("beta");
        trial.await_that("the file waits", |it| !it.status("beta")["pending"].is_null());
        trial.order("beta", &["settings", "--write"]);
        trial.await_that("it waits no more", |it| it.status("beta")["pending"].is_null());
    });
}
