//! What the kernel really gave, beside what the daemon believes that it got.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

use std::fs;
use std::process::Command;
use std::thread;
use std::time::Duration;

use lifesign::lab::namespace::{self, Users};
use lifesign::system::realtime::{PRIORITY, Scheduling, enter};
use lifesign_os::channel::channel;
use lifesign_os::sys::set_fifo_priority;
use lifesign_test_runner::needs;
use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

#[test]
fn what_is_reported_is_what_the_kernel_says() {
    let name = "what_is_reported_is_what_the_kernel_says";
    if std::env::var("LIFESIGN_TEST_ROLE").is_err() {
        // With whatever rights the caller has, and with none that count.
        let output = namespace::player(name, namespace::MAIN).unwrap().output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        namespace::enter(name, Users::New).unwrap();
        return;
    }
    let (_, _, inherited) = scheduling("/proc/thread-self/stat");
    let obtained = enter(PRIORITY);
    println!("OBTAINED {obtained}");
    let (policy, priority, nice) = scheduling("/proc/thread-self/stat");
    match &obtained.scheduling {
        Scheduling::Fifo { .. } => assert_eq!((policy, priority), (1, 50)),
        Scheduling::Nice { .. } => assert_eq!((policy, nice), (0, -20)),
        Scheduling::Ordinary { .. } => assert_eq!((policy, nice), (0, inherited)),
    }
    let output = Command::new("cat").arg("/proc/self/stat").output().unwrap();
    let child = String::from_utf8(output.stdout).unwrap();
    let (policy, priority, nice) = fields(&child);
    // Who got nothing hands on what it was started with.
    let is_ordinary = matches!(obtained.scheduling, Scheduling::Ordinary { .. });
    let least = if is_ordinary { inherited } else { 0 };
    assert!((policy, priority) == (0, 0) && nice >= least, "what it starts is ordinary: {child}");
    assert_eq!(obtained.memory.is_ok(), locked_kib() > 1000, "{obtained}");
    let slack = fs::read_to_string(format!("/proc/{}/timerslack_ns", nix::unistd::gettid()));
    let slack: u64 = slack.unwrap().trim().parse().unwrap();
    assert!(obtained.timers.is_ok() && slack <= 1, "{slack} ns");
    let score = fs::read_to_string("/proc/self/oom_score_adj").unwrap();
    assert_eq!(obtained.survival.is_ok(), score.trim() == "-1000", "{obtained}");
}

#[test]
fn a_receiver_that_preempts_its_sender_on_one_processor_gets_every_value() {
    const COUNT: usize = 100_000;
    let mut one = CpuSet::new();
    one.set(sched_getcpu().unwrap()).unwrap();
    sched_setaffinity(Pid::from_raw(0), &one).unwrap();
    if set_fifo_priority(3).is_err() {
        needs::skip("no real-time priority; run the tests as root");
    }
    let (sender, receiver) = channel();
    let reader = thread::spawn(move || {
        set_fifo_priority(2).unwrap();
        thread::spawn(move || {
            set_fifo_priority(1).unwrap();
            (0..COUNT).for_each(|value| sender.send(value));
        });
        let mut all = Vec::new();
        while all.len() < COUNT {
            thread::sleep(Duration::from_micros(50));
            all.extend(std::iter::from_fn(|| receiver.poll()));
        }
        all.into_iter().eq(0..COUNT) && receiver.wait().is_none()
    });
    let mut pauses = (0..1000).map(|_| thread::sleep(Duration::from_millis(10)));
    assert!(pauses.any(|()| reader.is_finished()), "the receiver spins");
    assert!(reader.join().unwrap());
}

fn scheduling(path: &str) -> (u32, u32, i32) {
    fields(&fs::read_to_string(path).unwrap())
}

/// Returns policy, real-time priority and nice value: fields 41, 40 and 19 of proc(5)'s stat.
fn fields(line: &str) -> (u32, u32, i32) {
    let after_name: Vec<_> = line.rsplit(')').next().unwrap().split_whitespace().collect();
    let field = |number: usize| after_name[number - 3];
    (field(41).parse().unwrap(), field(40).parse().unwrap(), field(19).parse().unwrap())
}

fn locked_kib() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmLck:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}
