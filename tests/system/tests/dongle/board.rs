//! The real firmware is reset, hangs and comes back.
//!
//! Each test needs `qemu-system-arm` and the images that `firmware/build` makes.

use lifesign::lab::emulator::Board;
use lifesign::system::clock;
use lifesign_core::dongle::{Cause, Lock, What};
use lifesign_core::time::Duration;
use lifesign_system_tests::rig::{self, Rig, Speaker, pause};

use crate::PROGRAM;

fn provisioned(body: impl FnOnce(&mut Rig)) {
    rig::run(PROGRAM, Board::Mps2An385, 2, |rig| {
        rig.provision();
        body(rig);
    });
}

fn await_relay(rig: &mut Rig) {
    rig.await_that("frames are passed on", |rig| {
        rig.speakers[0].say();
        pause(50);
        let heard = rig.speakers[1].take_heard();
        !Speaker::numbers(&heard, &rig.speakers[0]).is_empty()
    });
}

/// How often QEMU told that the board was reset.
fn resets(rig: &mut Rig) -> usize {
    let events = rig.emulator().monitor().events().expect("QEMU");
    events.iter().filter(|event| event.name == "RESET").count()
}

#[test]
fn settings_and_events_outlive_a_reset() {
    provisioned(|rig| {
        await_relay(rig);
        let before = rig.info();
        rig.emulator().reset().unwrap();
        await_relay(rig);
        let after = rig.info();
        assert_eq!(after.member, before.member);
        assert_eq!((after.lock, after.starts), (Lock::Locked, before.starts + 1));
        assert_ne!(after.boot, before.boot, "it is another start");
        assert_ne!(after.challenge, before.challenge);
        assert!(after.uptime < before.uptime + Duration::from_millis(5_000));
        let log = rig.log();
        let starts = log.iter().filter(|what| matches!(what, What::Started(..))).count();
        assert_eq!(starts, 2, "{log:?}");
        assert!(log.contains(&What::Provisioned), "{log:?}");
        assert_eq!(rig.emulator().pulses(), [], "no line moves when the board is reset");
    });
}

#[test]
fn it_promises_only_after_the_longest_promise_has_run_out() {
    provisioned(|rig| {
        rig.await_that("it promises", |rig| rig.info().promises);
        for _ in 0..3 {
            rig.emulator().reset().unwrap();
            loop {
                // What it says of itself was true between asking and the answer.
                let info = rig.info();
                if info.promises {
                    assert!(info.uptime.as_micros() >= 2_500_000, "{info:?}");
                    break;
                }
                assert!(info.uptime.as_micros() < 3_500_000, "{info:?}");
                pause(20);
            }
        }
    });
}

#[test]
fn the_watchdog_bites_when_the_loop_hangs() {
    provisioned(|rig| {
        await_relay(rig);
        let (starts, was) = (rig.info().starts, resets(rig));
        let mut debugger = rig.debug();
        debugger.hang().unwrap();
        debugger.resume().unwrap();
        let hung = clock::now();
        rig.await_that("the board is reset", |rig| resets(rig) > was);
        let took = clock::now().since(hung);
        assert!(took.as_micros() > 300_000, "not by the watchdog: {took}");
        await_relay(rig);
        let info = rig.info();
        assert_eq!((info.starts, info.cause), (starts + 1, Cause::Watchdog), "{info:?}");
        assert!(!info.promises, "it waits as after every start");
        assert!(rig.log().iter().any(|what| matches!(what, What::Started(Cause::Watchdog, _))));
        assert_eq!(rig.emulator().pulses(), [], "no line moves");
    });
}

#[test]
fn a_busy_dongle_is_not_bitten() {
    provisioned(|rig| {
        await_relay(rig);
        let was = resets(rig);
        let mut heard = [Vec::new(), Vec::new()];
        for _ in 0..200 {
            let sent = [0, 1].map(|from| rig.speakers[from].say());
            pause(10);
            // QEMU's UART has no baud rate: after a stall it delivers its whole backlog at once,
            // which no line does. So each line has at most two frames in flight.
            for (from, heard) in heard.iter_mut().enumerate() {
                rig.await_that("the previous frame is relayed", |rig| {
                    heard.extend(rig.speakers[1 - from].take_heard());
                    let numbers = Speaker::numbers(heard, &rig.speakers[from]);
                    numbers.last().is_some_and(|last| last + 1 >= sent[from])
                });
            }
        }
        assert_eq!(resets(rig), was);
        let info = rig.info();
        let overruns: u32 = info.ports.iter().map(|port| port.overruns).sum();
        assert_eq!(overruns, 0, "{info:?}");
    });
}
