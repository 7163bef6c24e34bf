//! The Pico's real image in the emulator of `tests/pico`, with alpha on USB and beta on a UART.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a test fails")]

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use lifesign::lab::dongle::{DONGLE, device};
use lifesign::lab::null_modem::{End, Wire};
use lifesign_tests::{needs, sources};
use serde_json::Value;

use crate::trial::Trial;

/// An emulated board that runs.
#[derive(Debug)]
pub struct Pico {
    control: UnixStream,
    /// The cables of alpha and beta.
    pub cables: [Wire; 2],
}

/// Returns the image that `firmware/build` has made, or skips the calling test.
#[must_use]
pub fn image() -> PathBuf {
    let image = sources().join("firmware/target/images/lifesign-dongle-rp2040.uf2");
    if !image.is_file() {
        needs::skip("no image for the Pico; run firmware/build");
    }
    image
}

impl Pico {
    /// Starts a blank board with `image`, and waits until USB has found it.
    #[must_use]
    pub fn start(trial: &mut Trial, image: &Path) -> Self {
        let modules = sources().join("target/tools/node_modules");
        if !modules.join("rp2040js").is_dir() {
            needs::skip("no rp2040js; run 'tests/run full --install'");
        }
        let directory = trial.cluster().directory().to_owned();
        let sockets = directory.join("pico");
        fs::create_dir(&sockets).expect("a directory");
        let mut command = needs::command("node");
        command.arg(sources().join("tests/pico/run.js")).arg(image).arg(&sockets);
        command.env("NODE_PATH", modules);
        trial.cluster_mut().start(DONGLE, command).expect("the emulator");
        let connect = || UnixStream::connect(sockets.join("control"));
        trial.await_that("the emulator listens", |_| connect().is_ok());
        let cables = [("alpha", "port3"), ("beta", "port1")].map(|(server, port)| {
            let near = End::Terminal(device(&directory, server));
            // The emulator takes the time of the line itself.
            let wire = Wire::join(near, End::Socket(sockets.join(port)), None).expect("a cable");
            wire.stay_fresh();
            wire
        });
        let pico = Self { control: connect().expect("the emulator"), cables };
        trial.await_that("USB finds it", |_| !pico.state()["usb"].is_null());
        pico
    }

    /// Carries out one of the commands of `tests/pico/run.js`.
    pub fn order(&self, command: &str) {
        self.exchange(command);
    }

    /// Returns what can be seen of the board from outside.
    #[must_use]
    pub fn state(&self) -> Value {
        self.exchange("state")
    }

    fn exchange(&self, command: &str) -> Value {
        let mut answer = String::new();
        (&self.control).write_all(format!("{command}\n").as_bytes()).expect("the emulator");
        BufReader::new(&self.control).read_line(&mut answer).expect("the emulator");
        serde_json::from_str(&answer).expect("an emulator that has not ended")
    }
}
