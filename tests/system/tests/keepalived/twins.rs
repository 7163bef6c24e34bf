//! Two laboratories that go through the same events: one runs keepalived, and the other lifesign
//! with the imported settings.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use lifesign::lab::machine::Process;
use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{Setup, Trial, pause};
use lifesign_tests::needs;
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::Signal;

use super::{NODES, import, start_keepalived};
use crate::PROGRAM;

/// Finds out on which node a script runs.
const ME: &str = "#!/bin/sh\nPATH=/usr/sbin:/usr/bin:/sbin:/bin\ncd DIRECTORY || exit 9\nme=beta\n\
                  ip -o address show dev eth0 | grep -q ' 10.77.0.1/' && me=alpha\n";
/// Passes unless there is a file for its node and its argument.
const CHECK: &str = "test ! -e \"broken.$me.$1\"\n";
/// Writes down its arguments in the list that the first one names, and fails. keepalived starts the
/// scripts of one change at once, so only the order within a list is certain.
const TELL: &str =
    "list=$1; shift; echo \"$(printf '[%s]' \"$@\")\" >> \"calls.$me.$list\"; exit 1\n";

/// How long both must agree: longer than a health check and a preemption take.
const CALM: Duration = Duration::from_millis(2500);

/// What happens to a node.
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Start(&'static str),
    Stop(&'static str),
    Crash(&'static str),
    /// The health check with this argument fails, or passes again.
    Break(&'static str, &'static str),
    Mend(&'static str, &'static str),
    /// Its `eth1` has a carrier, or has none.
    Carrier(&'static str, bool),
}

/// What can be seen of the living nodes: addresses, routes, rules, and the calls of scripts.
type Sight = BTreeMap<String, Vec<String>>;

pub(super) struct Twins {
    keepalived: Trial,
    lifesign: Trial,
    /// The network namespaces of their switches.
    switches: [File; 2],
    running: BTreeMap<&'static str, Process>,
    crashed: Vec<&'static str>,
    settings: PathBuf,
    /// What `import` has printed.
    pub(super) imported: String,
}

impl Twins {
    /// Builds both laboratories for the `files` of alpha and beta, or for one file that both have.
    pub(super) fn build(files: &[String]) -> Option<Self> {
        // keepalived calls setgroups before each script, which a user namespace refuses.
        if !needs::is_bpf_under_test() {
            needs::skip("keepalived needs root; run this as root with LIFESIGN_TEST_ENFORCER=bpf");
        }
        sandbox::enter()?;
        let [(keepalived, first), (mut lifesign, second)] = [(); 2].map(|()| {
            // The ports of a laboratory's switch are in the namespace of whoever builds it.
            unshare(CloneFlags::CLONE_NEWNET).unwrap();
            let trial = Trial::build(PROGRAM, Setup::pair().with_second_link());
            trial.write_script("check", &format!("{ME}{CHECK}"));
            trial.write_script("tell", &format!("{ME}{TELL}"));
            trial.write_script("who", "#!/bin/sh\nexec DIRECTORY/tell \"$(id -un)\" \"$@\"\n");
            fs::set_permissions(trial.cluster().directory(), Permissions::from_mode(0o1777))
                .unwrap();
            for (node, text) in NODES.into_iter().zip(files.iter().cycle()) {
                let place = trial.cluster().directory().display().to_string();
                trial.write(&format!("{node}.conf"), &text.replace("DIRECTORY", &place));
            }
            (trial, File::open("/proc/thread-self/ns/net").unwrap())
        });
        let (settings, imported) =
            import(&mut lifesign, &["alpha.conf", "beta.conf"][..files.len()]);
        keepalived.lab().switch().set_asking(false);
        let (running, crashed) = Default::default();
        Some(Self {
            keepalived,
            lifesign,
            switches: [first, second],
            running,
            crashed,
            settings,
            imported,
        })
    }

    /// Runs a command on both nodes of both laboratories.
    pub(super) fn run(&mut self, words: &str) {
        for trial in [&mut self.keepalived, &mut self.lifesign] {
            for node in NODES {
                trial.run_on(node, words);
            }
        }
    }

    pub(super) fn apply(&mut self, event: Event) {
        match event {
            Event::Start(node) => {
                self.running.insert(node, start_keepalived(&mut self.keepalived, node));
                self.lifesign.start_with(node, &self.settings);
            }
            Event::Stop(node) => {
                self.running[node].signal(Signal::SIGTERM).unwrap();
                self.lifesign.stop(node);
                self.running[node].wait(Duration::from_secs(30)).unwrap().unwrap();
            }
            Event::Crash(node) => self.crashed.push(node),
            _ => {}
        }
        for (trial, switch) in
            [&mut self.keepalived, &mut self.lifesign].into_iter().zip(&self.switches)
        {
            setns(switch, CloneFlags::CLONE_NEWNET).unwrap();
            let mark =
                |node, check| trial.cluster().directory().join(format!("broken.{node}.{check}"));
            match event {
                Event::Crash(node) => trial.crash(node),
                Event::Break(node, check) => fs::write(mark(node, check), "").unwrap(),
                Event::Mend(node, check) => fs::remove_file(mark(node, check)).unwrap(),
                Event::Carrier(node, is_up) => trial.lab().set_carrier(node, 1, is_up).unwrap(),
                Event::Start(_) | Event::Stop(_) => {}
            }
        }
    }

    /// After each event, demands that its node alone has 10.77.0.100, or nobody if it is empty, and
    /// that everything else is the same in both laboratories.
    pub(super) fn play(&mut self, steps: &[(Event, &str)]) {
        for (event, holder) in steps {
            self.apply(*event);
            self.expect(&format!("{event:?}"), |one, other| {
                holders(one) == *holder && one == other
            });
        }
    }

    /// Demands that the programs have these different holders after `event`, and that the import
    /// has said so in a `remark`.
    pub(super) fn differ(&mut self, event: Event, expected: [&str; 2], remark: &str) {
        let remarks = self.imported.replace("\n#   ", " ");
        assert!(remarks.contains(remark), "{remark}:\n{remarks}");
        self.apply(event);
        self.expect(&format!("{event:?}"), |one, other| [one, other].map(holders) == expected);
    }

    /// Returns the calls of scripts in a list, which are the same in both laboratories.
    pub(super) fn calls(&mut self, node: &str, list: &str) -> Vec<String> {
        let all = sight(&mut self.lifesign, &self.crashed);
        all.get(&format!("calls.{node}.{list}")).cloned().unwrap_or_default()
    }

    /// Waits until `condition` has held for a while of what keepalived and lifesign show.
    fn expect(&mut self, after: &str, condition: impl Fn(&Sight, &Sight) -> bool) {
        let (begun, mut since) = (Instant::now(), None);
        loop {
            let one = sight(&mut self.keepalived, &self.crashed);
            let other = sight(&mut self.lifesign, &self.crashed);
            since = condition(&one, &other).then(|| since.unwrap_or_else(Instant::now));
            if since.is_some_and(|since| since.elapsed() >= CALM) {
                return self.lifesign.expect_one_holder_at_most();
            }
            let is_in_time = begun.elapsed() < Duration::from_secs(30);
            assert!(is_in_time, "after {after}:\nkeepalived {one:#?}\nlifesign {other:#?}");
            pause(400);
        }
    }
}

fn holders(sight: &Sight) -> String {
    let has = |node: &&str| {
        sight.get(*node).is_some_and(|all| all.iter().any(|it| it.contains("address 10.77.0.100 ")))
    };
    NODES.into_iter().filter(has).collect::<Vec<_>>().join(" and ")
}

fn sight(trial: &mut Trial, crashed: &[&str]) -> Sight {
    let mut sight = Sight::new();
    let batch = trial.cluster().write("batch", "address\nroute show table all\nrule\n").unwrap();
    for node in NODES.into_iter().filter(|node| !crashed.contains(node)) {
        let said = trial.run_on(node, &format!("ip -oneline -batch {}", batch.display()));
        let mut lines: Vec<String> = said.lines().filter_map(essence).collect();
        // The order of routes matters, and that of addresses does not.
        lines.sort_by_key(|line| line.starts_with("address").then(|| line.clone()));
        sight.insert(node.to_owned(), lines);
    }
    for entry in fs::read_dir(trial.cluster().directory()).unwrap().flatten() {
        let name = entry.file_name().into_string().unwrap();
        if name.starts_with("calls.") {
            let text = fs::read_to_string(entry.path()).unwrap();
            sight.insert(name, text.lines().map(str::to_owned).collect());
        }
    }
    sight
}

/// Returns a line of `ip` without what tells which program has added it.
fn essence(line: &str) -> Option<String> {
    let mut words: Vec<&str> = line.split_whitespace().collect();
    if line.contains("fe80::") || line.contains("table local") || line.contains("link/") {
        return None;
    }
    // As the import says, lifesign adds an address alone, and a route of last resort to its subnet.
    if let [_, interface, "inet" | "inet6", address, ..] = words[..] {
        return Some(format!("address {} {interface}", address.split('/').next()?));
    }
    if line.contains("metric 76000") || line.starts_with("fd77:") {
        return None;
    }
    for (word, len) in [("proto", 2), ("expires", 2)] {
        if let Some(at) = words.iter().position(|it| *it == word) {
            words.drain(at..at + len);
        }
    }
    Some(words.join(" "))
}
