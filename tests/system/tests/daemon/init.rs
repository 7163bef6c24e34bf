//! The first run: settings from three answers, fetched by the others, tried at once.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use lifesign_tests::needs;

use crate::PROGRAM;

/// Runs its arguments after the first, which becomes the host name.
const NAMED: &str = "#!/bin/sh\nhostname \"$1\" && shift && exec \"$@\"\n";

/// Returns where the settings of a machine are: all of them share one disk here.
fn settings(trial: &Trial, name: &str) -> PathBuf {
    trial.cluster().directory().join(name).join("lifesign.toml")
}

/// Returns the words of `lifesign init` on a machine that is called `name`.
fn words(trial: &Trial, name: &str, answers: &str) -> String {
    let directory = trial.cluster().directory();
    let [named, key] = ["named", &format!("{name}/key")].map(|it| directory.join(it));
    let (named, key, file) = (named.display(), key.display(), settings(trial, name));
    format!(
        "unshare --uts {named} {name} {PROGRAM} init {answers} --key-file {key} {}",
        file.display()
    )
}

/// Starts the offer on alpha, and returns its code.
fn offer(trial: &mut Trial) -> String {
    let answers = "--peer other=10.77.0.2 --address 10.77.0.100 --witness 10.77.0.9 --offer";
    let command = needs::command(&words(trial, "alpha", answers));
    trial.cluster_mut().lab_mut().machine("alpha").boot().unwrap();
    trial.cluster_mut().start("alpha", command).unwrap();
    let code = |trial: &Trial| {
        let journal = trial.cluster().journal("alpha");
        journal.lines().find_map(|line| line.strip_prefix("The code is ").map(str::to_owned))
    };
    trial.await_that("the code", |trial| code(trial).is_some());
    code(trial).unwrap()
}

#[test]
fn two_servers_and_a_quorum_server_fetch_their_settings_and_survive_a_crash() {
    needs::program("hostname");
    trial::run(PROGRAM, Setup::pair().with_second_link(), |trial| {
        let named = trial.cluster().directory().join("named");
        fs::write(&named, NAMED).unwrap();
        fs::set_permissions(&named, fs::Permissions::from_mode(0o755)).unwrap();
        let code = offer(trial);
        for name in ["beta", WITNESS] {
            let join = words(trial, name, &format!("--join 10.77.0.1 --code {code}"));
            let said = trial.run_on(name, &join);
            assert!(said.contains("Next:") && !said.contains("warning"), "{said}");
        }
        trial.await_that("the offer is over", |trial| !trial.cluster().is_running("alpha"));
        let [alpha, beta, quorum] = ["alpha", "beta", WITNESS].map(|name| settings(trial, name));
        let read = |path: &Path| fs::read_to_string(path).unwrap();
        assert!(read(&alpha).contains("members = { alpha = \"10.78.0.1\", beta = \"10.78.0.2\" }"));
        assert_eq!(read(&alpha).replace("/alpha/key", "/beta/key"), read(&beta));
        assert!(read(&trial.cluster().directory().join("quorum/key")).contains("key of witness 1"));
        trial.start_with("alpha", &alpha);
        trial.start_with("beta", &beta);
        start_quorum_server(trial, &quorum);
        trial.await_ready();
        let holder = trial.holder(0).unwrap();
        let other = if holder == "alpha" { "beta" } else { "alpha" };
        // A quorum server that has just started makes no promises yet.
        let await_good = |trial: &Trial| {
            let is_good = |name: &&str| trial.is_good(name);
            trial.await_that("all is well", |_| ["alpha", "beta"].iter().all(is_good));
        };
        await_good(trial);
        // The second link does not keep the address where no client reaches it.
        trial.lab().set_cable(&holder, 0, false);
        trial.await_holder(other);
        trial.lab().heal();
        await_good(trial);
        trial.crash(other);
        trial.await_holder(&holder);
    });
}

#[test]
fn an_offer_in_a_running_cluster_ends_when_the_missing_node_has_it() {
    needs::program("hostname");
    trial::run(PROGRAM, Setup::three(), |trial| {
        trial.write_script("named", NAMED);
        trial.begin();
        trial.stop("gamma");
        let control = format!("control = {:?}\n", trial.cluster().control("alpha"));
        let text = control + &fs::read_to_string(trial.settings()).unwrap();
        fs::write(settings(trial, "alpha"), text).unwrap();
        let offer = words(trial, "alpha", "--offer --wait 1m");
        trial.write_script(
            "offer",
            &format!("#!/bin/sh\n({offer}; echo ended $?) >$0.log 2>&1 &\n"),
        );
        let script = trial.cluster().directory().join("offer");
        trial.run_on("alpha", &format!("sh {}", script.display()));
        let said = |start: &str| {
            let log = fs::read_to_string(script.with_extension("log")).ok()?;
            log.lines().find_map(|line| line.strip_prefix(start).map(str::to_owned))
        };
        trial.await_that("the code", |_| said("The code is ").is_some());
        let join = format!("--join 10.77.0.1 --force --code {}", said("The code is ").unwrap());
        trial.run_on("gamma", &words(trial, "gamma", &join));
        trial.await_that("the offer has succeeded", |_| said("ended ").is_some_and(|it| it == "0"));
    });
}

fn start_quorum_server(trial: &mut Trial, settings: &Path) {
    let state = trial.cluster().directory().join("quorum-state");
    fs::create_dir(&state).unwrap();
    let mut command = Command::new(PROGRAM);
    command.arg("witness").arg(settings).arg("--state-dir").arg(state);
    command.arg("--control").arg(trial.cluster().control(WITNESS));
    trial.cluster_mut().lab_mut().machine(WITNESS).boot().unwrap();
    trial.cluster_mut().start(WITNESS, command).unwrap();
}
