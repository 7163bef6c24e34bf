//! From a blank Pico to a tested reset line, by `lifesign init` at a terminal.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use lifesign::lab::dongle::device;
use lifesign_system_tests::pico::{self, Pico};
use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{Setup, Trial};
use lifesign_tests::needs;

use crate::PROGRAM;

fn mount(words: &str) {
    assert!(needs::command(&format!("mount {words}")).status().unwrap().success(), "{words}");
}

/// Gives this test a `/dev` and `/run` of its own, and returns the drive of a Pico.
fn mount_own_directories() -> &'static Path {
    sandbox::unshare_mounts();
    mount("-t tmpfs none /run");
    for directory in ["dev/pts", "dev/serial/by-id", "RPI-RP2"] {
        fs::create_dir_all(format!("/run/{directory}")).unwrap();
    }
    for name in ["null", "urandom"] {
        File::create(format!("/run/dev/{name}")).unwrap();
        mount(&format!("--bind /dev/{name} /run/dev/{name}"));
    }
    mount("-t devpts -o ptmxmode=666 none /run/dev/pts");
    symlink("pts/ptmx", "/run/dev/ptmx").unwrap();
    mount("--rbind /run/dev /dev");
    mount("-t tmpfs none /run/RPI-RP2");
    fs::write("/run/RPI-RP2/INFO_UF2.TXT", "Board-ID: RPI-RP2\n").unwrap();
    Path::new("/run/RPI-RP2")
}

/// Returns the words of `lifesign init` on the server `name`, and the file that it writes.
fn init(trial: &Trial, name: &str, answers: &str) -> (String, PathBuf) {
    let at = trial.cluster().directory().display();
    let file = format!("{at}/{name}/lifesign.toml");
    let words = format!("{PROGRAM} init {answers} --key-file {at}/{name}/key {file}");
    (format!("unshare --uts {at}/named {name} {words}"), file.into())
}

/// Waits until `init` on alpha has said `text`, and returns the rest of that line.
#[expect(clippy::print_stdout, reason = "a failure needs the dialogue")]
fn await_said(trial: &Trial, text: &str) -> String {
    let said = || fs::read_to_string("/run/said").unwrap();
    println!("{}", said());
    trial.await_that(text, |_| said().contains(text));
    said().split(text).nth(1).unwrap().lines().next().unwrap_or_default().to_owned()
}

/// Pulls the USB cable twice: without power from beta, and with it.
fn test_power(trial: &Trial, pico: &Pico, mut keyboard: &File, by_id: &str) {
    let count = |text| fs::read_to_string("/run/said").unwrap().matches(text).count();
    for (round, outcome) in [(1, "has restarted"), (2, "It ran on")] {
        keyboard.write_all(b"now\n").unwrap();
        trial.await_that("the cable is to be pulled", |_| count("Pull the") == round);
        fs::rename(by_id, "/dev/unplugged").unwrap();
        pico.order("host dead");
        trial.await_that("it is to be plugged in", |_| count("Plug it") == round);
        if round == 1 {
            pico.order("power-cycle");
        }
        pico.order("host reading");
        trial.await_that("USB finds it", |_| !pico.state()["usb"].is_null());
        fs::rename("/dev/unplugged", by_id).unwrap();
        await_said(trial, outcome);
    }
}

#[test]
fn init_flashes_a_blank_board_provisions_it_and_tests_a_reset_line() {
    needs::program("hostname");
    let image = fs::read(pico::image()).unwrap();
    let Some(_) = sandbox::enter() else { return };
    let copy = mount_own_directories().join("LIFESIGN.UF2");
    let trial = &mut Trial::build(PROGRAM, Setup::with_dongle(&["alpha", "beta"]));
    trial.write_script("named", "#!/bin/sh\nhostname \"$1\" && shift && exec \"$@\"\n");
    let (words, alpha) = init(trial, "alpha", "--offer");
    let (terminal, said) = (nix::pty::openpty(None, None).unwrap(), File::create("/run/said"));
    let (mut keyboard, said) = (File::from(terminal.master), said.unwrap());
    let mut command = needs::command(&words);
    command.stdin(terminal.slave).stdout(said.try_clone().unwrap()).stderr(said);
    let machine = trial.cluster_mut().lab_mut().machine("alpha");
    let mut dialogue = machine.within(|| command.spawn()).unwrap();
    keyboard.write_all(b"beta=10.77.0.2\n10.77.0.100\ndongle\n").unwrap();

    // What the boot ROM and udev would do.
    trial.await_that("the image is copied", |_| fs::read(&copy).is_ok_and(|it| it == image));
    let pico = Pico::start(trial, &copy);
    let (directory, name) = (trial.cluster().directory(), &pico.state()["usb"]["name"]);
    let by_id = format!("/dev/serial/by-id/usb-{}-if00", name.as_str().unwrap());
    symlink(device(directory, "alpha"), &by_id).unwrap();
    symlink(device(directory, "beta"), "/dev/ttyUSB0").unwrap();

    let code = await_said(trial, "The code is ");
    let (join, beta) = init(trial, "beta", &format!("--join 10.77.0.1 --code {code}"));
    let (state, control) = (directory.join("alpha"), trial.cluster().control("alpha"));
    let text = fs::read_to_string(&alpha).unwrap();
    fs::write(&alpha, format!("state_dir = {state:?}\ncontrol = {control:?}\n{text}")).unwrap();
    trial.run_on("beta", &join);
    test_power(trial, &pico, &keyboard, &by_id);
    await_said(trial, "Test the reset line");
    trial.start_with("alpha", &alpha);
    trial.await_holder("alpha");
    trial.start_with("beta", &beta);
    trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));

    keyboard.write_all(b"reset\n").unwrap();
    trial.await_that("a pulse", |_| pico.state()["pulses"][0]["port"] == 1);
    trial.crash("beta");
    trial.lab().set_cables("beta", true);
    trial.start_with("beta", &beta);
    await_said(trial, "beta was reset and is back");
    assert!(dialogue.wait().unwrap().success());
    assert!(fs::read_to_string(state.join("alpha.lines")).unwrap().contains("tested beta"));
    await_said(trial, "lifesign dongle try-reset /dev/ttyUSB0 alpha");
    trial.expect_one_holder_at_most();
}
