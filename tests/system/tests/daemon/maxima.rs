//! A cluster with as many groups, virtual IPs, services and health checks as a file may have.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;

use crate::PROGRAM;

const NODES: [&str; 16] = [
    "alpha", "beta", "n3", "n4", "n5", "n6", "n7", "n8", "n9", "n10", "n11", "n12", "n13", "n14",
    "n15", "n16",
];
const WITNESSES: usize = 3;
const LINKS: usize = 8;
const GROUPS: usize = 32;
const ADDRESSES: usize = 16;
const SERVICES: usize = 64;
const CHECKS: usize = 16;
const PATIENCE: Duration = Duration::from_secs(400);

/// A service that runs while it has a file. With `hangs.NODE` monitors and health checks never end,
/// and with `fails` they fail with all the output that is kept.
const SCRIPT: &str = r#"#!/bin/sh
cd DIRECTORY
me=runs/$LIFESIGN_GROUP.$LIFESIGN_SERVICE
case $LIFESIGN_ACTION in
start) : >$me.$LIFESIGN_NODE; echo $me >>starts
    if [ $LIFESIGN_GROUP = www ] && [ -e $me.alpha ] && [ -e $me.beta ]; then : >twice; fi
    exit 0 ;;
stop) exec rm -f $me.$LIFESIGN_NODE ;;
monitor) [ -e $me.$LIFESIGN_NODE ] || exit 1 ;;
esac
[ -e hangs.$LIFESIGN_NODE ] && echo >>hanging && exec sleep 1000
[ -e fails ] && echo $LIFESIGN_ACTION $LIFESIGN_GROUP >>fails &&
    printf '%4000s' "$1" | tr ' ' x && exit 1
exit 0
"#;

/// Returns all groups, each with all that it may have.
fn tables() -> String {
    let mut text = String::new();
    for group in 0..GROUPS {
        if group > 0 {
            // The laboratory's group has one address.
            let count = if group == 1 { 2 * ADDRESSES - 1 } else { ADDRESSES };
            let all: Vec<_> = (1..=count).map(|at| format!("10.80.{group}.{at}/16@eth0")).collect();
            let _ = writeln!(text, "[[group]]\nname = 'g{group}'\naddresses = {all:?}");
        }
        for check in 0..CHECKS {
            let _ = writeln!(
                text,
                "[[group.ready]]\ncommand = ['DIRECTORY/s', '{check}']\ninterval = '20s'\n\
                 timeout = '60s'\nweight = 1\nfall = 1"
            );
        }
        for service in 0..SERVICES {
            let _ = writeln!(
                text,
                "[[group.service]]\nname = 's{service}'\nstart = ['DIRECTORY/s']\n\
                 stop = ['DIRECTORY/s']\nmonitor = ['DIRECTORY/s']\nmonitor_interval = '30s'\n\
                 monitor_timeout = '90s'\nstop_timeout = '400ms'"
            );
        }
    }
    text
}

fn wait_while(mut find_obstacle: impl FnMut() -> Option<String>) {
    let begun = Instant::now();
    while let Some(obstacle) = find_obstacle() {
        assert!(begun.elapsed() < PATIENCE, "{obstacle}");
        trial::pause(2000);
    }
}

fn wait(what: &str, mut condition: impl FnMut() -> bool) {
    wait_while(|| (!condition()).then(|| format!("waited for: {what}")));
}

fn lines(trial: &Trial, file: &str) -> usize {
    fs::read_to_string(trial.cluster().directory().join(file)).unwrap_or_default().lines().count()
}

/// Returns the nodes on which a service runs.
fn holders(trial: &Trial) -> BTreeSet<String> {
    let files = fs::read_dir(trial.cluster().directory().join("runs")).unwrap();
    files.map(|file| file.unwrap().path().extension().unwrap().display().to_string()).collect()
}

fn ip(words: &str) {
    assert!(needs::command(&format!("ip {words}")).status().unwrap().success(), "ip {words}");
}

/// Connects the machines by a bridge of the kernel. The laboratory's switch is one thread, which
/// cannot keep up with the probes of sixteen nodes.
fn use_bridge(trial: &Trial) {
    trial.lab().switch().set_asking(false);
    ip("link add bridge0 up type bridge forward_delay 0");
    for name in NODES.into_iter().chain(["client"]) {
        trial.lab().set_cables(name, false);
        ip(&format!("link set port{} master bridge0", trial.lab().port(name, 0)));
    }
}

/// Adds links and witnesses up to their maxima, and starts those on the machine `client`.
fn add_links_and_witnesses(trial: &mut Trial) {
    let folder = trial.cluster().directory().to_owned();
    let mut text = fs::read_to_string(folder.join("lifesign.toml")).unwrap();
    let nodes = NODES.iter().zip(1..).map(|(name, host)| format!("{name} = '10.77.0.{host}'"));
    let mut members: Vec<String> = nodes.collect();
    let mut script = "#!/bin/sh\ncd DIRECTORY\n".to_owned();
    for witness in 1..=WITNESSES {
        let (name, address) = (format!("w{witness}"), format!("10.77.0.{}", 50 + witness));
        trial.run_on("client", &format!("ip address add {address}/24 dev eth0"));
        let settings = format!(
            "version = 1\nlisten = ['{address}:{0}']\nstate_dir = '{1}/{name}'\n\
             control = '{1}/{name}.control'\n[[cluster]]\nname = 'trial'\nkey_file = '{1}/key'\n\
             witness = {witness}\nheartbeat = '3s'\ndead = '20s'\n",
            6940 + LINKS - 1,
            folder.display()
        );
        trial.write(&format!("{name}.toml"), &settings);
        let _ = writeln!(script, "mkdir {name}\n{} witness {name}.toml &", packaged());
        let _ = writeln!(text, "[[witness]]\nname = '{name}'");
        members.push(format!("{name} = '{address}'"));
    }
    for link in 1..LINKS {
        let count = if link == LINKS - 1 { members.len() } else { NODES.len() };
        let _ = writeln!(
            text,
            "[[link]]\nname = 'lan{link}'\ninterface = 'eth0'\nport = {}\nmembers = {{ {} }}",
            6940 + link,
            members[..count].join(", ")
        );
    }
    trial.write("lifesign.toml", &text.replace("[\"majority\"]", "['majority', 'witness']"));
    trial.write_script("witnesses", &(script + "wait\n"));
    trial.cluster_mut().start("client", Command::new(folder.join("witnesses"))).unwrap();
}

/// Returns the program as it is installed. One that is not optimised is too slow for the maxima.
fn packaged() -> String {
    let program = Path::new(PROGRAM).with_file_name("../dist/lifesign");
    if !program.exists() {
        needs::skip("there is no build with the profile `dist`; run `tests/run soak maxima`");
    }
    program.display().to_string()
}

/// Starts the nodes, and waits until they are GOOD.
fn begin(trial: &mut Trial, nodes: &[&str]) {
    trial.write_script("s", SCRIPT);
    fs::create_dir(trial.cluster().directory().join("runs")).unwrap();
    trial.start_all();
    wait_while(|| {
        nodes.iter().find_map(|name| {
            let status = trial.ask(name, &["status"]);
            (!status.starts_with("GOOD")).then(|| format!("{name} says: {status:.1000}"))
        })
    });
    assert_eq!(lines(trial, "starts"), GROUPS * SERVICES, "none was restarted");
}

fn guarded(setup: Setup, spans: &str, tables: &str) -> Setup {
    setup.with_spans(spans).with_longest_promise("60s").with_guard("stop").with_services(tables)
}

fn with_pair(body: impl FnOnce(&mut Trial)) {
    let spans = "heartbeat = '500ms'\ndead = '8s'\npromise = '10s'\nsettle = '20s'\n";
    trial::run(&packaged(), guarded(Setup::pair(), spans, &tables()), |trial| {
        begin(trial, &NODES[..2]);
        body(trial);
        assert!(!trial.cluster().directory().join("twice").exists());
    });
}

#[test]
fn thousands_of_hanging_questions_delay_no_stop() {
    with_pair(|trial| {
        trial.write("hangs.alpha", "");
        wait("all of them hang", || lines(trial, "hanging") >= GROUPS * (SERVICES + CHECKS));
        trial.lab().set_cables("alpha", false);
        wait("beta has started all", || lines(trial, "starts") == 2 * GROUPS * SERVICES);
    });
}

#[test]
fn the_status_answers_while_everything_fails() {
    with_pair(|trial| {
        trial.write("fails", "");
        let mut failed = BTreeSet::new();
        wait("every group has failed", || {
            for status in ["alpha", "beta"].map(|name| trial.status(name)) {
                let alerts = status["alerts"].as_array().expect("an answer").iter();
                let alerts = alerts.filter(|alert| alert["kind"] == "service-failed");
                let subjects =
                    alerts.filter_map(|alert| alert["subject"].as_str()?.split_once('/'));
                failed.extend(subjects.map(|(group, _)| group.to_owned()));
            }
            failed.len() == GROUPS
        });
    });
}

#[test]
fn sixteen_nodes_outlast_a_crash_and_answer_while_everything_fails() {
    let spans = "heartbeat = '3s'\ndead = '20s'\npromise = '25s'\nsettle = '40s'\n";
    // Standbys run the monitors too. One round of all 32,768 takes two slow processors 90 s.
    let tables = tables().replace("'20s'", "'5m'").replace("'30s'", "'5m'\nstart_timeout = '2m'");
    trial::run(&packaged(), guarded(Setup::of(&NODES), spans, &tables), |trial| {
        // Three long waits take more than a sandbox allows.
        nix::unistd::alarm::set(1500);
        use_bridge(trial);
        add_links_and_witnesses(trial);
        begin(trial, &NODES);
        // If the voters are late, alpha withdraws its first claims and others get those groups.
        let holders = holders(trial);
        holders.iter().for_each(|name| trial.crash(name));
        wait("others have started all", || lines(trial, "starts") == 2 * GROUPS * SERVICES);
        trial.write("fails", "");
        wait("a monitor of each group has failed", || {
            let failed = fs::read_to_string(trial.cluster().directory().join("fails")).unwrap();
            let groups = failed.lines().filter_map(|line| line.strip_prefix("monitor "));
            groups.collect::<BTreeSet<_>>().len() == GROUPS
        });
        // Each node has an eighth of a processor, so one question may time out.
        for name in NODES.into_iter().filter(|name| !holders.contains(*name)) {
            wait("it tells of failures", || {
                let status = trial.status(name);
                status["summary"]["verdict"].as_str().is_some_and(|verdict| verdict != "GOOD")
            });
        }
    });
}
