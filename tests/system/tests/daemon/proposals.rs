//! Files that do not suit the cluster as it is, that come by a restart, or that move a witness or a
//! service.

use std::fs;
use std::net::UdpSocket;
use std::process::{Command, Stdio};

use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};

use super::agreement::{apply, await_epoch, await_good, epoch, file_of, path, start_apart};
use super::impaired::mount;
use crate::PROGRAM;

/// Starts a cluster, and returns the file on which it has agreed.
fn begin(trial: &mut Trial) -> String {
    let text = fs::read_to_string(trial.settings()).unwrap();
    start_apart(trial, &text);
    for name in ["alpha", "beta"] {
        let file = trial.cluster().directory().join(format!("{name}/{name}.settings"));
        trial.await_that("it has agreed", |_| file.exists());
    }
    await_good(trial);
    text
}

fn restart_with(trial: &mut Trial, name: &str, text: &str) {
    trial.stop(name);
    trial.write(&format!("{name}.toml"), text);
    trial.start_with(name, &path(trial, name));
    trial.await_that("it is back", |trial| trial.is_complete(name));
}

#[test]
fn a_file_that_comes_by_a_restart_waits_for_the_other_server() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let heavy = begin(trial).replace("name = \"beta\"", "name = \"beta\"\nvotes = 3");
        restart_with(trial, "beta", &heavy);
        trial.await_holder("alpha");
        ["alpha", WITNESS].iter().for_each(|other| trial.lab().cut("beta", other));
        trial.expect_to_stay("alpha", 2000);
        trial.lab().heal();
        await_good(trial);
        trial.stop("alpha");
        trial.await_holder("beta");
        trial.expect_throughout(1500, "absence is no consent", |it| epoch(it, "beta") == 0);
        trial.write("alpha.toml", &heavy);
        trial.start_with("alpha", &path(trial, "alpha"));
        await_epoch(trial, 1);
    });
}

#[test]
fn groups_with_a_mac_address_change_by_a_stop_of_the_cluster() {
    trial::run(PROGRAM, Setup::pair().with_table("www", "address", "mac = 'auto'\n"), |trial| {
        let one = begin(trial);
        let two =
            format!("{one}[[group]]\nname = 'mail'\nmac = 'auto'\naddresses = ['10.77.0.101/24']");
        for (text, number) in [&two, &two.replace(".101", ".102"), &one].into_iter().zip(1..) {
            let said = apply(trial, "alpha", text, &[]);
            assert!(said.contains("only while lifesign is stopped"), "{said}");
            ["beta", "alpha"].iter().for_each(|name| trial.stop(name));
            // The first one serves by the old settings until the second is there.
            for name in ["alpha", "beta"] {
                trial.write(&format!("{name}.toml"), text);
                trial.start_with(name, &path(trial, name));
                trial.await_that("www is held", |trial| trial.holder(0).is_some());
            }
            await_epoch(trial, number);
            await_good(trial);
            let there = ["alpha", "beta"].map(|name| trial.run_on(name, "ip -o address")).concat();
            for address in ["10.77.0.101", "10.77.0.102"] {
                assert_eq!(there.contains(address), text.contains(address), "{there}");
            }
        }
    });
}

#[test]
fn neither_a_dry_run_nor_a_file_that_would_not_work_writes_anything() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let text = begin(trial);
        let files = |trial: &Trial| {
            let folder = trial.cluster().directory();
            let own = ["N.toml", "N.toml.new", "N.toml.old", "N/N.promises", "N/N.settings"];
            let of = |name| own.map(|file| fs::read(folder.join(file.replace('N', name))).ok());
            ["alpha", "beta"].map(of)
        };
        let before = files(trial);
        for (old, new, why) in [
            ("10.77.0.2", "10.77.0.22", "beta: link lan0: this node has no address 10.77.0.22"),
            ("10.77.0.9", "10.77.0.8", "no witness of this cluster answers at 10.77.0.8"),
            ("eth0", "eth7", "this node has no interface eth7"),
            ("600ms", "2s", "remove or raise longest_promise"),
        ] {
            let said = apply(trial, "alpha", &text.replace(old, new), &[]);
            assert!(said.contains(why) && said.contains("nothing has changed"), "{said}");
        }
        let said = apply(trial, "alpha", &text.replace("600ms", "900ms"), &["--dry-run"]);
        assert!(said.contains("all live nodes accept the file"), "{said}");
        assert_eq!(files(trial), before);
    });
}

#[test]
fn a_file_that_waits_is_called_off_or_replaced() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let text = begin(trial);
        let third = text
            .replace("[[witness]]", "[[node]]\nname = 'gamma'\nvotes = 4\n[[witness]]")
            .replace("members = {", "members = { gamma = '10.77.0.3',");
        trial.write("third.toml", &third);
        // More than one message to the executor has room for.
        let long = text.replace("600ms", "700ms") + &"# a remark\n".repeat(5000);
        for end in [&text, &long] {
            let mut command = Command::new(PROGRAM);
            command.arg("apply").arg(path(trial, "third")).stdout(Stdio::null());
            command.arg("--control").arg(trial.cluster().control("alpha"));
            let mut waiting = command.stderr(Stdio::null()).spawn().unwrap();
            trial.await_that("it waits", |it| it.status("alpha")["apply"]["stage"] == "agreeing");
            let said = apply(trial, "beta", &long, &[]);
            assert!(said.contains("another file is being applied on alpha"), "{said}");
            if end == &text {
                trial.order("alpha", &["apply", "--cancel"]);
            } else {
                trial::pause(3000);
                let said = apply(trial, "alpha", &long, &[]);
                assert!(said.contains("beta: installed and active"), "{said}");
            }
            assert!(!waiting.wait().unwrap().success());
            assert!(["alpha", "beta"].iter().all(|name| file_of(trial, name) == *end));
        }
        await_epoch(trial, 1);
    });
}

#[test]
fn a_quorum_server_learns_longer_spans_and_keeps_them_through_a_restart() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let unlimited = file_of(trial, "witness").replace("longest_promise = \"1s\"\n", "");
        trial.write("witness.toml", &unlimited);
        let text = begin(trial).replace("600ms", "4s").replace("\"500ms", "\"3s");
        let said = apply(trial, "alpha", &text.replace("100ms", "700ms"), &[]);
        assert!(said.contains("active as configuration #1"), "{said}");
        trial.stop("beta");
        trial.await_holder("alpha");
        trial.expect_throughout(5000, "the witness carries alpha", |trial| {
            trial.status("alpha")["groups"][0]["role"] == "holding"
        });
        ["alpha", WITNESS].iter().for_each(|name| trial.stop(name));
        trial.start(WITNESS);
        trial.await_running(WITNESS);
        let status = trial.status(WITNESS);
        let spans = [&status["uptime_ms"], &status["clusters"][0]["booting_ms"]];
        assert!(spans.iter().map(|it| it.as_u64().unwrap()).sum::<u64>() > 3900, "{status}");
    });
}

#[test]
fn a_witness_with_a_name_is_followed_and_outlasts_the_name_server() {
    let Some(_) = sandbox::enter() else { return };
    sandbox::unshare_mounts();
    let scratch = lifesign_tests::scratch::Scratch::new("hosts");
    let [hosts, _] = [("hosts", "10.77.0.9 vote.test\n"), ("nsswitch.conf", "hosts: files\n")].map(
        |(name, text)| {
            let file = scratch.path().join(name);
            fs::write(&file, text).unwrap();
            mount(&format!("--bind {} /etc/{name}", file.display()));
            file
        },
    );
    let trial = &mut Trial::build(PROGRAM, Setup::pair());
    let file = trial.write_changed("lifesign.toml", "10.77.0.9", "vote.test");
    assert!(trial.run_program(&["check", file.to_str().unwrap()]).status.success());
    let text = begin(trial);
    let said = apply(trial, "alpha", &text.replace("vote.", "typo."), &[]);
    assert!(said.contains("typo.test has no IPv4 address"), "{said}");
    fs::write(&hosts, "10.77.0.8 vote.test\n").unwrap();
    trial.run_on(WITNESS, "ip address del 10.77.0.9/24 dev eth0");
    trial.run_on(WITNESS, "ip address add 10.77.0.8/24 dev eth0");
    await_epoch(trial, 1);
    await_good(trial);
    fs::write(&hosts, "").unwrap();
    restart_with(trial, "beta", &text);
    await_good(trial);
    trial.crash("alpha");
    trial.await_holder("beta");
    trial.expect_one_holder_at_most();
}

#[test]
fn no_text_of_settings_arrives_at_the_witness() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let text = begin(trial);
        trial.stop(WITNESS);
        let socket = trial.cluster_mut().lab_mut().machine(WITNESS).within(|| {
            let socket = UdpSocket::bind("0.0.0.0:6940")?;
            socket.join_multicast_v4(&[239, 255, 76, 83].into(), &[10, 77, 0, 9].into())?;
            socket.set_nonblocking(true).map(|()| socket)
        });
        let said = apply(trial, "alpha", &text.replace("600ms", "700ms"), &[]);
        assert!(said.contains("active as configuration #1"), "{said}");
        let (socket, mut buffer, mut heard) = (socket.unwrap(), [0; 1500], String::new());
        while let Ok(len) = socket.recv(&mut buffer) {
            heard += &String::from_utf8_lossy(&buffer[..len]);
        }
        assert!(!heard.is_empty() && !heard.contains("key_file"));
    });
}

/// Notes its start at once, and its stop after a while.
const DATABASE: &str = r#"[[group.service]]
name = "db"
start = ["/bin/sh", "-c", "touch $0.$LIFESIGN_NODE; echo start >>$0", "DIRECTORY/db"]
stop = ["/bin/sh", "-c", "rm $0.$LIFESIGN_NODE || exit 0; sleep 1; echo stop >>$0", "DIRECTORY/db"]
"#;

#[test]
fn a_service_has_stopped_before_another_group_starts_it() {
    let setup = Setup::pair().with_guard("fence").with_group("mail", &["beta"]);
    trial::run(PROGRAM, setup.with_table("www", "fence", DATABASE), |trial| {
        let text = fs::read_to_string(trial.settings()).unwrap();
        let text = text.replace("[\"alpha\", \"beta\"]", "[\"alpha\"]");
        start_apart(trial, &text);
        let folder = trial.cluster().directory().to_owned();
        let service = DATABASE.replace("DIRECTORY", folder.to_str().unwrap());
        let said = apply(trial, "alpha", &(text.replace(&service, "") + &service), &[]);
        assert!(said.contains("www stops, with its virtual IPs, and starts again"), "{said}");
        trial.await_that("beta runs it", |_| folder.join("db.beta").exists());
        trial.await_holder_of(1, "beta");
        trial.await_holder("alpha");
        assert_eq!(fs::read_to_string(folder.join("db")).unwrap(), "start\nstop\nstart\n");
    });
}
