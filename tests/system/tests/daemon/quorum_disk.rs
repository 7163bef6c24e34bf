//! Real daemons whose witness is a disk. A file stands in for it; guests have a real one.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use lifesign::state::recording;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use nix::fcntl::OFlag;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::agreement::{apply, await_epoch, await_good, file_of, path, start_apart};
use crate::PROGRAM;

/// An empty disk.
struct Image(PathBuf);

impl Image {
    /// It is in memory where that has direct I/O: the disk of a busy machine is too slow.
    fn new(trial: &Trial, name: &str) -> Self {
        let own = trial.cluster().directory().file_name().unwrap().to_str().unwrap();
        let images = ["/dev/shm", env!("CARGO_TARGET_TMPDIR")].into_iter().filter_map(|folder| {
            let image = Self(Path::new(folder).join(format!("{own}.{name}")));
            let mut options = File::options();
            options.write(true).create(true).custom_flags(OFlag::O_DIRECT.bits());
            options.open(&image.0).and_then(|file| file.set_len(1 << 20)).ok().map(|()| image)
        });
        images.into_iter().next().expect("a folder with direct I/O")
    }

    fn path(&self) -> &str {
        self.0.to_str().unwrap()
    }

    /// Returns the trial's settings with this disk in place of the quorum server.
    fn settings(&self, trial: &Trial) -> String {
        let name = format!("name = \"{WITNESS}\"\n");
        let text = fs::read_to_string(trial.settings()).unwrap();
        let text = text.replace(&name, &format!("{name}disk = {:?}\n", self.path()));
        format!("ping = ['10.77.0.50']\n{}", text.replace(", quorum = \"10.77.0.9\"", ""))
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        let _gone = fs::remove_file(&self.0);
    }
}

/// Runs a command on a file with `text`, and returns whether it has succeeded and what it has said.
fn run_with(trial: &Trial, words: &[&str], text: &str) -> (bool, String) {
    trial.write("given.toml", text);
    let output = trial.run_program(&[words, &[path(trial, "given").to_str().unwrap()]].concat());
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.success(), said.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn prepare(trial: &Trial, text: &str) {
    let (is_done, said) = run_with(trial, &["quorum-disk", "prepare"], text);
    assert!(is_done && said.ends_with("is prepared for the cluster trial"), "{said}");
}

fn start(trial: &mut Trial, name: &str, text: &str) {
    trial.write(&format!("{name}.toml"), text);
    trial.start_with(name, &path(trial, name));
    trial.await_running(name);
}

/// Starts both servers on a new disk, and has alpha hold the group.
fn begin(trial: &mut Trial) -> Image {
    let image = Image::new(trial, "disk");
    let text = format!("record = '4MiB'\n{}", image.settings(trial));
    prepare(trial, &text);
    ["alpha", "beta"].into_iter().for_each(|name| start(trial, name, &text));
    await_good(trial);
    trial.order("alpha", &["takeover", "www"]);
    await_good(trial);
    image
}

fn token(trial: &Trial, name: &str) -> u64 {
    trial.status(name)["groups"][0]["token"].as_u64().expect("a token")
}

/// Returns the processes that have the disk open.
fn io_processes(image: &Image) -> Vec<Pid> {
    let has_it = |process: &fs::DirEntry| {
        let mut open = fs::read_dir(process.path().join("fd")).into_iter().flatten().flatten();
        open.any(|file| fs::read_link(file.path()).is_ok_and(|path| path == image.0))
    };
    let all = fs::read_dir("/proc").unwrap().flatten().filter(has_it);
    all.filter_map(|it| it.file_name().to_str()?.parse().ok().map(Pid::from_raw)).collect()
}

#[test]
fn the_disk_carries_the_survivor_of_a_crash_and_of_a_stop_and_all_is_replayed() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let _image = begin(trial);
        let (first, text) = (token(trial, "alpha"), file_of(trial, "alpha"));
        trial.crash("alpha");
        trial.await_holder("beta");
        assert!(token(trial, "beta") > first);
        trial.lab().set_cables("alpha", true);
        start(trial, "alpha", &text);
        await_good(trial);
        trial.stop("beta");
        trial.await_holder("alpha");
        let last = token(trial, "alpha");
        trial.expect_to_stay("alpha", 2000);
        assert_eq!(token(trial, "alpha"), last);
        trial.stop("alpha");
        let recorded = recording::directory(&trial.cluster().directory().join("beta"), "beta");
        let said = trial.run_program(&["replay", recorded.to_str().unwrap()]);
        assert!(String::from_utf8_lossy(&said.stdout).contains(": all as recorded"), "{said:?}");
    });
}

#[test]
fn a_split_moves_nothing_and_a_holder_that_the_router_does_not_answer_gives_way() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let _image = begin(trial);
        trial.lab().cut("alpha", "beta");
        trial.expect_to_stay("alpha", 3000);
        let why = trial.ask("beta", &["why", "www"]);
        assert!(why.contains("it has promised the group to alpha"), "{why}");
        trial.lab().cut("alpha", "client");
        trial.await_holder("beta");
        trial.expect_to_stay("beta", 4000);
        trial.lab().heal();
        await_good(trial);
    });
}

#[test]
fn a_disk_that_hangs_is_gone_or_is_another_is_reported_and_costs_nothing() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let image = begin(trial);
        let (before, text) = (token(trial, "alpha"), file_of(trial, "beta"));
        let expect = |trial: &Trial, name: &str, words: &str| {
            trial.await_that(words, |trial| trial.alert_says(name, AlertKind::QuorumDisk, words));
        };
        let signal = |signal| io_processes(&image).iter().for_each(|it| kill(*it, signal).unwrap());
        signal(Signal::SIGSTOP);
        ["alpha", "beta"].iter().for_each(|name| expect(trial, name, "does not answer in time"));
        signal(Signal::SIGCONT);
        await_good(trial);
        let other = Image::new(trial, "other");
        let others = text.replace(image.path(), other.path());
        trial.write("beta.toml", &others);
        trial.reload("beta");
        expect(trial, "beta", "is not prepared");
        expect(trial, "alpha", "beta does not write to it");
        assert!(fs::read(&other.0).unwrap().iter().all(|byte| *byte == 0));
        prepare(trial, &others);
        expect(trial, "beta", "has no vote until alpha has used it");
        drop(other);
        expect(trial, "beta", "does not exist");
        trial.write("beta.toml", &text);
        trial.reload("beta");
        await_good(trial);
        signal(Signal::SIGKILL);
        expect(trial, "alpha", "its I/O process has ended");
        assert!(!trial.has_alert_of("alpha", &[AlertKind::ExecutorDead]));
        assert_eq!(token(trial, "alpha"), before);
    });
}

#[test]
fn a_disk_takes_the_place_of_a_quorum_server_by_restarts_and_leaves_by_apply() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let (image, old) =
            (Image::new(trial, "disk"), fs::read_to_string(trial.settings()).unwrap());
        let text = image.settings(trial);
        start_apart(trial, &old);
        await_good(trial);
        let (_, said) = run_with(trial, &["check", "--node", "alpha"], &text);
        assert!(said.contains("is not prepared") && said.contains("quorum disk"), "{said}");
        prepare(trial, &text);
        let said = apply(trial, "alpha", &text, &[]);
        assert!(said.contains("a quorum disk needs a restart"), "{said}");
        for name in ["beta", "alpha"] {
            trial.stop(name);
            start(trial, name, &text);
            trial.await_that("it is back", |trial| trial.is_complete(name));
        }
        await_epoch(trial, 1);
        trial.stop(WITNESS);
        await_good(trial);
        trial.order("alpha", &["takeover", "www"]);
        trial.stop("beta");
        trial.await_holder("alpha");
        trial.expect_to_stay("alpha", 1500);
        let said = apply(trial, "alpha", &text.replace("600ms", "700ms"), &[]);
        assert!(
            said.contains("a quorum disk has no vote on the configuration: start beta"),
            "{said}"
        );
        start(trial, "beta", &text);
        trial.start(WITNESS);
        await_good(trial);
        let said = apply(trial, "alpha", &old, &[]);
        assert!(said.contains("active as configuration #2"), "{said}");
        await_good(trial);
        trial.crash("alpha");
        trial.await_holder("beta");
    });
}
