//! Real keepalived, and lifesign with what `import` has made of its files.

mod cut_over;
mod pairs;
mod twins;

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use lifesign_system_tests::trial::{Trial, WITNESS};
use lifesign_tests::needs;

const NODES: [&str; 2] = ["alpha", "beta"];

/// Starts keepalived on `node`, with the file `NODE.conf`.
fn start_keepalived(trial: &mut Trial, node: &str) -> lifesign::lab::machine::Process {
    let file = |suffix: &str| trial.cluster().directory().join(format!("{node}.{suffix}"));
    let mut command = Command::new(needs::program("/usr/sbin/keepalived"));
    command.args(["--dont-fork", "--log-console", "--no-syslog", "--vrrp", "--config-id", node]);
    command.arg("--use-file").arg(file("conf"));
    for (option, suffix) in [("--pid", "pid"), ("--vrrp_pid", "vrrp.pid")] {
        drop(fs::remove_file(file(suffix)));
        command.arg(option).arg(file(suffix));
    }
    let path = trial.cluster().journal_path(node);
    let journal = fs::File::options().create(true).append(true).open(path).unwrap();
    command.stdout(journal.try_clone().unwrap()).stderr(journal);
    let machine = trial.cluster_mut().lab_mut().machine(node);
    machine.boot().unwrap();
    machine.start(command).unwrap()
}

/// Imports the `files` of the trial, and starts the witness. Returns the path and the text of the
/// settings.
fn import(trial: &mut Trial, files: &[&str]) -> (PathBuf, String) {
    let place = |name: &str| trial.cluster().directory().join(name).display().to_string();
    let options = format!(
        "--node alpha --address alpha=10.77.0.1 --address beta=10.77.0.2 --witness \
         {WITNESS}=10.77.0.9 --key-file {}",
        place("key")
    );
    let files: Vec<String> = files.iter().map(|name| place(name)).collect();
    let words = ["import"].into_iter().chain(files.iter().map(String::as_str));
    let output = trial.run_program(&words.chain(options.split(' ')).collect::<Vec<_>>());
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    let cluster = text.lines().find_map(|line| line.strip_prefix("cluster = ")).unwrap();
    let witness = format!(
        "version = 1\nlisten = ['0.0.0.0:6940']\nstate_dir = '{}'\n[[cluster]]\nname = {cluster}\n\
         key_file = '{}'\n",
        place(WITNESS),
        place("key")
    );
    trial.write("witness.toml", &witness);
    trial.start(WITNESS);
    (trial.cluster().write("imported.toml", &text).unwrap(), text)
}
