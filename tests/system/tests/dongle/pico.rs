//! Real daemons with the Pico's real image as their only witness.

use std::fs;
use std::process::Output;

use lifesign::lab::dongle::{DONGLE, device};
use lifesign_firmware::store::{Area, MAX_SETTINGS_LEN, Medium, Store};
use lifesign_system_tests::pico::{self, Pico};
use lifesign_system_tests::trial::{self, Setup, Trial};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::PROGRAM;

const NODES: [&str; 2] = ["alpha", "beta"];
/// Longer than `dead` and `promise`, in milliseconds.
const A_WHILE: u64 = 2_500;

/// The emulator is some twenty times slower than the chip.
fn setup() -> Setup {
    let spans = "heartbeat = \"250ms\"\ndead = \"1500ms\"\npromise = \"2s\"\nsettle = \"3s\"\n";
    Setup::with_dongle(&NODES).with_spans(spans)
}

/// Tries a cluster that is GOOD, and served by alpha.
fn pair(setup: Setup, body: impl FnOnce(&mut Trial, &Pico)) {
    trial::run(PROGRAM, setup, |trial| {
        let pico = Pico::start(trial, &pico::image());
        expect_done(&provision(trial));
        trial.begin();
        await_vote(trial);
        body(trial, &pico);
    });
}

/// Runs `lifesign dongle COMMAND DEVICE WORDS` on `server`.
fn dongle(trial: &Trial, server: &str, command: &str, words: &str) -> Output {
    let device = device(trial.cluster().directory(), server);
    let (device, settings) = (device.display(), trial.settings().display());
    let line = format!("dongle {command} {device} {words} --settings {settings}");
    trial.cluster().ask(server, &line.split(' ').collect::<Vec<_>>()).unwrap()
}

fn provision(trial: &Trial) -> Output {
    dongle(trial, "alpha", "provision", "--port 3=alpha --port 1=beta --pulse 200ms --yes")
}

#[track_caller]
fn expect_done(output: &Output) {
    assert!(output.status.success(), "{output:?}");
}

/// Returns what the dongle says of itself through the daemon of beta, or null.
fn info(trial: &Trial) -> Value {
    serde_json::from_str(&trial.ask("beta", &["dongle", "info", "--json"])).unwrap_or_default()
}

/// Returns the last start of the dongle that `node` knows.
fn dongle_start(trial: &Trial, node: &str) -> Value {
    let status = trial.status(node);
    let mut peers = status["peers"].as_array().expect("a status").iter();
    peers.find(|peer| peer["name"] == DONGLE).expect("the dongle")["boot"].clone()
}

fn await_vote(trial: &Trial) {
    trial.await_that("the dongle votes", |trial| info(trial)["promises"] == true);
    trial.await_ready();
}

/// Demands that alpha keeps its group under one token through `accident`.
fn expect_kept(trial: &Trial, accident: impl FnOnce()) {
    let token = || trial.status("alpha")["groups"][0]["token"].clone();
    let before = token();
    accident();
    trial.expect_to_stay("alpha", A_WHILE);
    assert_eq!(token(), before);
}

fn expect_failover(trial: &mut Trial) {
    trial.await_that("all is well", |trial| NODES.iter().all(|name| trial.is_good(name)));
    trial.crash("alpha");
    trial.await_holder("beta");
}

/// Adds a group by `apply`, and returns what is said.
fn apply(trial: &Trial, number: u8) -> String {
    let text = fs::read_to_string(trial.settings()).unwrap();
    let group = format!("name = \"more{number}\"\naddresses = [\"10.77.0.11{number}/24\"]");
    let new = trial.cluster().write("new.toml", &format!("{text}\n[[group]]\n{group}\n")).unwrap();
    trial.ask("alpha", &["apply", new.to_str().unwrap()])
}

fn await_epoch(trial: &Trial, epoch: u8, said: &str) {
    trial.await_that(&format!("settings #{epoch} after: {said}"), |trial| {
        NODES.iter().all(|name| trial.status(name)["settings"]["epoch"] == epoch)
    });
}

#[test]
fn it_relays_without_a_network_and_breaks_a_tie() {
    pair(setup(), |trial, pico| {
        assert_eq!(pico.state()["isLit"], true);
        // Protocol 0 is "no AT commands": ModemManager does not probe such a port.
        assert_eq!(pico.state()["usb"]["classes"][0], json!([2, 2, 0]));
        expect_kept(trial, || trial.lab().cut("alpha", "beta"));
        assert!(trial.is_complete("alpha") && trial.is_complete("beta"));
        expect_kept(trial, || pico.cables[1].cut());
        pico.cables[0].cut();
        pico.cables[1].heal();
        trial.await_holder("beta");
        trial.expect_to_stay("beta", A_WHILE);
        assert_eq!(pico.state()["pulses"], json!([]));
    });
}

#[test]
fn a_line_is_tested_through_the_daemon_and_then_resets_a_frozen_holder() {
    pair(setup().with_guard("fence"), |trial, pico| {
        trial.order("beta", &["takeover"]);
        trial.await_holder("beta");
        let directory = trial.cluster().directory();
        let mut test = std::process::Command::new(PROGRAM);
        test.args(["dongle", "try-reset"]).arg(device(directory, "beta"));
        test.args(["alpha", "--node", "beta", "--yes", "--settings"]).arg(trial.settings());
        test.arg("--state-dir").arg(directory.join("beta"));
        let mut test = test.arg("--control").arg(trial.cluster().control("beta")).spawn().unwrap();
        trial.await_that("a pulse", |_| pico.state()["pulses"][0]["port"] == 3);
        trial.crash("alpha");
        trial.repair("alpha");
        assert!(test.wait().unwrap().success());
        trial.order("alpha", &["takeover"]);
        trial.await_holder("alpha");
        trial.signal("alpha", Signal::SIGSTOP);
        trial.await_that("another pulse", |trial| {
            let has_started = trial.status("beta")["groups"][0]["role"] == "holding";
            let is_reset = pico.state()["pulses"][1]["port"] == 3;
            assert!(is_reset || !has_started);
            is_reset
        });
        trial.crash("alpha");
        trial.await_holder("beta");
        let pulses = pico.state()["pulses"].as_array().cloned().unwrap();
        let is_whole = |pulse: &Value| (195..210).contains(&pulse["ms"].as_u64().unwrap());
        assert!(pulses.len() == 2 && pulses.iter().all(is_whole), "{pulses:?}");
    });
}

#[test]
fn settings_are_applied_though_power_is_cut_while_it_saves_them() {
    pair(setup(), |trial, pico| {
        // Each server installs a file of its own.
        let own = trial.write_changed("beta.toml", "", "");
        trial.stop("beta");
        trial.start_with("beta", &own);
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        expect_kept(trial, || {
            await_epoch(trial, 1, &apply(trial, 1));
            // In the first copy of an entry, and in the second.
            for (epoch, bytes) in [(2, 10), (3, 27)] {
                await_vote(trial);
                pico.order(&format!("cut-after {bytes}"));
                await_epoch(trial, epoch, &apply(trial, epoch));
                trial.await_that("power is cut", |_| {
                    pico.state()["starts"][usize::from(epoch) - 1] == "cut"
                });
            }
        });
        expect_failover(trial);
        assert_eq!(pico.state()["pulses"], json!([]));
    });
}

#[test]
fn a_cluster_without_a_network_link_agrees_on_a_reloaded_file() {
    trial::run(PROGRAM, setup(), |trial| {
        let text = fs::read_to_string(trial.settings()).unwrap();
        let tables = text.split("[[link]]").filter(|table| !table.contains("lan0"));
        let text = tables.collect::<Vec<_>>().join("[[link]]");
        trial.write("lifesign.toml", &text);
        let _pico = Pico::start(trial, &pico::image());
        expect_done(&provision(trial));
        trial.begin();
        assert!(apply(trial, 1).contains("copy the file to every node"));
        expect_kept(trial, || {
            fs::rename(trial.cluster().directory().join("new.toml"), trial.settings()).unwrap();
            NODES.iter().for_each(|name| trial.reload(name));
            await_epoch(trial, 1, "a reload");
        });
        expect_failover(trial);
    });
}

#[test]
fn encryption_is_switched_on_while_it_is_the_only_link() {
    pair(setup(), |trial, pico| {
        let key = trial.cluster().directory().join("key").display().to_string();
        expect_kept(trial, || {
            trial.lab().cut("alpha", "beta");
            let steps = [["--add", "--encrypt"], ["--sign", "2"], ["--remove", "1"]];
            for (done, step) in steps.iter().enumerate() {
                expect_done(&trial.run_program(&["keygen", step[0], step[1], &key]));
                for name in NODES {
                    trial.reload(name);
                    trial.await_that("the keys are read", |trial| {
                        trial.cluster().journal(name).matches("accepts the keys").count() > done
                    });
                }
                expect_done(&provision(trial));
            }
        });
        trial.lab().heal();
        pico.order("power-cycle");
        await_vote(trial);
        expect_failover(trial);
        trial.expect_to_stay("beta", A_WHILE);
    });
}

#[test]
fn a_group_stays_when_both_servers_stand_still() {
    pair(setup(), |trial, _| {
        expect_kept(trial, || {
            NODES.iter().for_each(|name| trial.signal(name, Signal::SIGSTOP));
            trial::pause(A_WHILE);
            NODES.iter().for_each(|name| trial.signal(name, Signal::SIGCONT));
        });
    });
}

#[test]
fn it_comes_back_from_a_hang_a_fault_and_half_an_update_and_resets_nobody() {
    pair(setup(), |trial, pico| {
        expect_kept(trial, || {
            for (accident, cause) in [("hang", "watchdog"), ("fault", "fault")] {
                pico.order(accident);
                trial.await_that(cause, |trial| info(trial)["cause"].to_string().contains(cause));
            }
            pico.order("flash 200");
            pico.order("flash");
            await_vote(trial);
        });
        let starts = json!(["power", "watchdog", "watchdog", "boot mode", "power"]);
        assert_eq!([&pico.state()["starts"], &pico.state()["pulses"]], [&starts, &json!([])]);
        expect_failover(trial);
    });
}

#[test]
fn a_usb_host_that_is_deaf_floods_or_is_dead_holds_up_no_other_port() {
    pair(setup(), |trial, pico| {
        pico.order("host deaf");
        trial.crash("alpha");
        trial.await_holder("beta");
        let token = trial.status("beta")["groups"][0]["token"].clone();
        for mode in ["deaf", "flooding", "dead"] {
            pico.order(&format!("host {mode}"));
            trial.expect_to_stay("beta", A_WHILE);
            assert_eq!(pico.state()["isPulledUp"], mode != "dead");
        }
        assert_eq!(trial.status("beta")["groups"][0]["token"], token);
        pico.order("host reading");
        trial.repair("alpha");
        trial.await_that("USB works", |trial| trial.peer("alpha", DONGLE)["state"] == "alive");
        assert_eq!(pico.state()["starts"], json!(["power"]));
    });
}

#[test]
fn a_worn_flash_is_told_in_one_line_and_it_still_relays() {
    pair(setup(), |trial, pico| {
        pico.order("wear-out");
        let refused = provision(trial);
        let said = String::from_utf8_lossy(&refused.stderr);
        assert!(said.lines().count() == 1 && said.contains("flash"), "{refused:?}");
        let before = NODES.map(|name| dongle_start(trial, name));
        pico.order("power-cycle");
        // Until `dead` is over, the nodes still show the start that has ended.
        trial.await_that("both hear its next start", |trial| {
            NODES.iter().all(|name| !before.contains(&dongle_start(trial, name)))
        });
        trial.await_that("the status tells", |trial| {
            let status = trial.ask("alpha", &["status"]);
            !status.starts_with("GOOD") && status.contains("flash")
        });
        trial.await_ready();
        expect_kept(trial, || trial.lab().cut("alpha", "beta"));
    });
}

/// The emulated flash takes 6.4 s for an area: longer than a promise, and than the watchdog waits.
#[test]
fn a_flash_full_of_other_data_is_erased_and_a_later_erase_costs_the_holder_nothing() {
    trial::run(PROGRAM, setup(), |trial| {
        let pico = Pico::start(trial, &pico::image());
        pico.order("litter");
        pico.order("power-cycle");
        trial.await_that("USB finds it", |_| !pico.state()["usb"].is_null());
        expect_done(&provision(trial));
        trial.begin();
        await_vote(trial);
        expect_kept(trial, || {
            let before = pico.state()["erases"].clone();
            while pico.state()["erases"] == before {
                let output = provision(trial);
                assert!(output.status.success() || pico.state()["erases"] != before, "{output:?}");
            }
            await_vote(trial);
        });
        assert_eq!(pico.state()["starts"], json!(["power", "power"]));
        expect_failover(trial);
    });
}

/// The two areas of a Pico's store.
struct Areas([Vec<u32>; 2]);

impl Medium for &mut Areas {
    fn area_len(&self) -> usize {
        self.0[0].len() * 4
    }

    fn read(&self, area: Area, offset: usize) -> u32 {
        self.0[area as usize].get(offset / 4).copied().unwrap_or(u32::MAX)
    }

    fn erase(&mut self, area: Area) {
        self.0[area as usize].fill(u32::MAX);
    }

    fn program(&mut self, area: Area, offset: usize, word: u32) {
        self.0[area as usize][offset / 4] &= word;
    }
}

#[test]
fn it_starts_with_both_areas_of_its_journal_full_of_short_entries() {
    trial::run(PROGRAM, setup(), |trial| {
        let mut areas = Areas([0, 1].map(|_| vec![u32::MAX; 16 << 10]));
        let mut store = Store::open(&mut areas);
        store.save_settings(&[1; MAX_SETTINGS_LEN], 0).unwrap();
        while store.count_start().unwrap() < 3900 {}
        assert!(areas.0.iter().all(|words| words[14 << 10] != u32::MAX));
        let bytes: Vec<u8> = areas.0.iter().flatten().flat_map(|it| it.to_le_bytes()).collect();
        let pico = Pico::start(trial, &pico::image());
        fs::write(trial.cluster().directory().join("pico/journal"), bytes).unwrap();
        pico.order("store journal");
        pico.order("power-cycle");
        // The emulator takes a minute for it on a busy machine. A board that hangs is reset.
        while pico.state()["usb"].is_null() {
            assert_eq!(pico.state()["starts"], json!(["power", "power"]));
            trial::pause(100);
        }
    });
}
