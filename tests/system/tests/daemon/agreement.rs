//! Real servers that agree on other settings while they run.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::{fs, thread};

use lifesign_control::report::AlertKind;
use lifesign_system_tests::sandbox;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use nix::sys::signal::Signal;

use super::impaired::mount;
use crate::PROGRAM;

/// Returns the text of a file without its table `[[group]]` with this name.
fn without_group(text: &str, name: &str) -> String {
    let tables: Vec<&str> = text.split("[[group]]\n").collect();
    let is_it = |table: &&&str| !table.starts_with(&format!("name = \"{name}\"\n"));
    tables.iter().filter(is_it).copied().collect::<Vec<_>>().join("[[group]]\n")
}

/// Installs a file on both servers, and has them read it.
fn install(trial: &Trial, text: &str) {
    trial.write("lifesign.toml", text);
    for name in ["alpha", "beta"] {
        trial.reload(name);
    }
}

pub(super) fn epoch(trial: &Trial, name: &str) -> u64 {
    trial.status(name)["settings"]["epoch"].as_u64().unwrap_or(0)
}

pub(super) fn await_good(trial: &Trial) {
    trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));
}

pub(super) fn await_epoch(trial: &Trial, epoch_: u64) {
    for name in ["alpha", "beta"] {
        trial.await_that(&format!("{name} has settings #{epoch_}"), |trial| {
            epoch(trial, name) == epoch_
        });
    }
}

#[test]
fn a_group_comes_and_goes_while_the_others_answer() {
    let setup = Setup::pair().with_group("mail", &["beta", "alpha"]);
    trial::run(PROGRAM, setup, |trial| {
        let both = fs::read_to_string(trial.settings()).unwrap();
        let one = without_group(&both, "mail");
        trial.write("lifesign.toml", &one);
        trial.start_all();
        trial.await_that("www is held", |trial| trial.holder(0).is_some());
        let holder = trial.holder(0).unwrap();
        let client = trial.client();
        trial.await_that("it is answered", |_| client.last_arrival_us().is_some());
        install(trial, &both);
        await_epoch(trial, 1);
        trial.await_that("mail is held", |trial| trial.holder(1).is_some());
        install(trial, &one);
        await_epoch(trial, 2);
        trial.await_that("nobody has mail", |trial| trial.lab().holders(1).is_empty());
        assert_eq!(trial.holder(0), Some(holder), "www did not move");
    });
}

#[test]
fn the_alerts_of_a_group_go_with_it() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let one = fs::read_to_string(trial.settings()).unwrap();
        let group = "\n[[group]]\nname = \"far\"\naddresses = [\"10.99.0.1/24\"]\n\
                     [[group.ready]]\ncommand = [\"/bin/false\"]\n";
        install(trial, &(one.clone() + group));
        trial.await_that("it has no interface, and fails its check", |trial| {
            trial.has_alert("alpha", AlertKind::InterfaceMissing, "far")
                && trial.has_alert("alpha", AlertKind::NotReady, "far")
        });
        install(trial, &one);
        await_epoch(trial, 2);
        await_good(trial);
    });
}

/// Returns the path of a server's own file, or of another one of the trial.
pub(super) fn path(trial: &Trial, name: &str) -> PathBuf {
    trial.cluster().directory().join(format!("{name}.toml"))
}

/// Gives a new file to a server for all, with these options, and returns what is said.
pub(super) fn apply(trial: &Trial, server: &str, text: &str, options: &[&str]) -> String {
    trial.write("new.toml", text);
    let new = path(trial, "new");
    trial.ask(server, &[&["apply"], options, &[new.to_str().unwrap()]].concat())
}

/// Starts both servers with a file of their own, as on two machines.
pub(super) fn start_apart(trial: &mut Trial, text: &str) {
    trial.start("quorum");
    for name in ["alpha", "beta"] {
        trial.write(&format!("{name}.toml"), text);
        let file = path(trial, name);
        trial.start_with(name, &file);
    }
    trial.await_that("www is held", |trial| trial.holder(0).is_some());
    for name in ["alpha", "beta"] {
        trial.await_that(&format!("{name} hears all"), |trial| trial.is_complete(name));
    }
}

/// Returns the text of a server's own file.
pub(super) fn file_of(trial: &Trial, name: &str) -> String {
    fs::read_to_string(path(trial, name)).unwrap()
}

#[test]
fn one_command_brings_a_file_to_all_servers_or_to_none() {
    let setup = Setup::pair().with_group("mail", &["beta", "alpha"]);
    trial::run(PROGRAM, setup, |trial| {
        let both = fs::read_to_string(trial.settings()).unwrap();
        let one = without_group(&both, "mail");
        start_apart(trial, &one);
        let program = both.clone()
            + "[[group.service]]\nname = \"db\"\nstart = [\"/bin/true\"]\nstop = [\"/bin/true\"]\n";
        let said = apply(trial, "alpha", &program, &[]);
        assert!(
            said.contains(
                "beta: service db of group mail is not in that node's configuration file"
            ),
            "{said}"
        );
        assert!(said.contains("refused: nothing has changed"), "{said}");
        let foreign = both.replace("cluster = \"trial\"", "cluster = \"other\"");
        let said = apply(trial, "alpha", &foreign, &[]);
        assert!(said.contains("alpha: the name of the cluster can change only while"), "{said}");
        let said = apply(trial, "alpha", &both, &["--dry-run"]);
        assert!(said.contains("mail is new\nall live nodes accept the file"), "{said}");
        for name in ["alpha", "beta"] {
            assert_eq!(file_of(trial, name), one);
        }
        let said = apply(trial, "alpha", &both, &[]);
        assert!(said.contains("mail is new\nactive as configuration #1"), "{said}");
        trial.await_that("mail is held", |trial| trial.holder(1).is_some());
        for name in ["alpha", "beta"] {
            assert_eq!((file_of(trial, name), epoch(trial, name)), (both.clone(), 1));
        }
        assert_eq!(trial.ask("beta", &["settings"]).trim_end(), both.trim_end());
    });
}

/// An OCF agent that notes each call beside itself.
const NOTING_AGENT: &str = r#"#!/bin/sh
echo "$1 $OCF_RESKEY_word" >>"$0.calls"
[ "$1" = meta-data ] || exit 7
echo '<resource-agent><parameters><parameter name="word"/></parameters><actions/></resource-agent>'
"#;

/// Only beta may hold the group with the agent, so every call is its own.
#[test]
fn a_server_runs_no_agent_of_a_file_that_it_has_not_accepted() {
    trial::run(PROGRAM, Setup::pair().with_group("mail", &["beta"]), |trial| {
        let root = trial.cluster().directory().join("ocf");
        let agent = root.join("resource.d/trial/Note");
        fs::create_dir_all(agent.parent().unwrap()).unwrap();
        fs::write(&agent, NOTING_AGENT).unwrap();
        fs::set_permissions(&agent, fs::Permissions::from_mode(0o755)).unwrap();
        trial.cluster_mut().set_environment("OCF_ROOT", &root);
        trial.cluster_mut().set_environment("HA_RSCTMP", &root);
        let calls = || fs::read_to_string(agent.with_extension("calls")).unwrap_or_default();
        let both = fs::read_to_string(trial.settings()).unwrap();
        let with = |word: &str| {
            format!(
                "{both}[[group.service]]\nname = \"note\"\nagent = \"ocf:trial:Note\"\n\
                 parameters = {{ word = \"{word}\" }}\n"
            )
        };
        let beta = path(trial, "beta");
        let expect_refusal = |trial: &Trial, word: &str| {
            for options in [&["--dry-run"][..], &[]] {
                let said = apply(trial, "alpha", &with(word), options);
                assert!(said.contains("beta: service note of group mail is not in"), "{said}");
                assert!(!calls().contains(word), "{options:?}: {}", calls());
                assert!(!beta.with_extension("toml.new").exists());
            }
        };
        start_apart(trial, &without_group(&both, "mail"));
        expect_refusal(trial, "offered");

        trial.stop("beta");
        trial.await_that("alpha knows that beta has left", |trial| !trial.is_complete("alpha"));
        let said = apply(trial, "alpha", &with("agreed"), &[]);
        assert!(said.contains("active as configuration #1"), "{said}");
        // The second start finds what the first one has stored.
        for _ in 0..2 {
            trial.start_with("beta", &beta);
            trial.await_that("beta refuses what it has fetched", |trial| {
                trial.has_alert("beta", AlertKind::ConfigUnusable, "")
            });
            trial.await_diagnosis("beta", AlertKind::ConfigUnusable, "own file");
            trial.stop("beta");
            assert_eq!(calls(), "");
        }

        trial.write("beta.toml", &with("agreed"));
        trial.start_with("beta", &beta);
        trial.await_that("beta is back", |it| it.is_complete("alpha") && it.is_complete("beta"));
        assert!(calls().contains("meta-data agreed"), "{}", calls());
        expect_refusal(trial, "changed");
        let said = apply(trial, "alpha", &with("agreed"), &["--dry-run"]);
        assert!(said.contains("all live nodes accept the file"), "{said}");
    });
}

/// Two administrators apply files at the same time: one of them comes into force, on all servers.
#[test]
fn of_two_files_at_once_one_is_refused() {
    let setup = Setup::pair().with_group("mail", &["beta", "alpha"]);
    trial::run(PROGRAM, setup, |trial| {
        let both = fs::read_to_string(trial.settings()).unwrap();
        let (mail, www) = (without_group(&both, "www"), without_group(&both, "mail"));
        start_apart(trial, &both);
        // Neither server gets its file read before both have taken the order.
        let orders = [("alpha", "first", &mail), ("beta", "second", &www)];
        let orders = orders.map(|(server, file, text)| {
            trial.write(&format!("{file}.toml"), text);
            trial.signal_executor(server, Signal::SIGSTOP);
            let mut command = Command::new(PROGRAM);
            command.arg("apply").arg(path(trial, file));
            command.arg("--control").arg(trial.cluster().control(server));
            let order = thread::spawn(move || command.output().unwrap());
            trial.await_that("the order is taken", |trial| {
                trial.status(server)["apply"]["stage"] == "reading"
            });
            order
        });
        // The first by name goes on, also if the other one has a head start.
        for server in ["beta", "alpha"] {
            trial.signal_executor(server, Signal::SIGCONT);
        }
        let said = orders.map(|order| {
            let output = order.join().unwrap();
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
        });
        assert!(said[0].contains("active as configuration #1"), "{said:?}");
        assert!(said[1].contains("at the same time\nrefused: nothing has changed"), "{said:?}");
        await_epoch(trial, 1);
        for name in ["alpha", "beta"] {
            assert_eq!(file_of(trial, name), mail, "{said:?}");
        }
    });
}

#[test]
fn a_file_for_which_one_disk_is_too_full_changes_no_server() {
    let Some(_) = sandbox::enter() else { return };
    sandbox::unshare_mounts();
    let mut trial = Trial::build(PROGRAM, Setup::pair().with_group("mail", &["beta", "alpha"]));
    let both = fs::read_to_string(trial.settings()).unwrap();
    let one = without_group(&both, "mail");
    let disk = trial.cluster().directory().join("disk");
    fs::create_dir(&disk).unwrap();
    mount(&format!("-t tmpfs -o size=64k none {}", disk.display()));
    trial.write("alpha.toml", &one);
    let [alpha, beta] = [path(&trial, "alpha"), disk.join("beta.toml")];
    fs::write(&beta, &one).unwrap();
    trial.start("quorum");
    trial.start_with("alpha", &alpha);
    trial.start_with("beta", &beta);
    trial.await_that("all is well", |trial| {
        trial.is_complete("alpha") && trial.is_complete("beta") && trial.holder(0).is_some()
    });
    let filler = disk.join("filler");
    fs::write(&filler, vec![0; 1 << 20]).expect_err("a disk that is too small");
    let said = apply(&trial, "alpha", &both, &[]);
    assert!(said.contains("beta: write") && said.contains("nothing has changed"), "{said}");
    assert_eq!((file_of(&trial, "alpha"), epoch(&trial, "alpha")), (one.clone(), 0));
    assert_eq!(fs::read_to_string(&beta).unwrap(), one);
    fs::remove_file(&filler).unwrap();
    let said = apply(&trial, "alpha", &both, &[]);
    assert!(said.contains("active as configuration #1"), "{said}");
    assert_eq!(fs::read_to_string(&beta).unwrap(), both);
    trial.expect_one_holder_at_most();
}

/// A server that was off while the others agreed learns it from them, whatever its file says.
#[test]
fn who_was_off_returns_to_what_the_others_have_agreed_on() {
    let setup = Setup::pair().with_group("mail", &["beta", "alpha"]);
    trial::run(PROGRAM, setup, |trial| {
        let both = fs::read_to_string(trial.settings()).unwrap();
        let one = without_group(&both, "mail");
        start_apart(trial, &one);
        trial.stop("beta");
        let [alpha, beta] = ["alpha", "beta"].map(|name| path(trial, name));
        let said = apply(trial, "alpha", &both, &[]);
        assert!(said.contains("active as configuration #1"), "{said}");
        trial.await_holder_of(1, "alpha");
        trial.start_with("beta", &beta);
        trial.await_that("beta knows it", |trial| {
            trial.status("beta")["settings"]["known"] == true && epoch(trial, "beta") == 1
        });
        assert_eq!(file_of(trial, "beta"), one);
        trial.await_that("beta takes part", |trial| trial.is_complete("beta"));
        trial.order("beta", &["takeover", "mail"]);
        trial.await_holder_of(1, "beta");
        assert_eq!(trial.status("beta")["pending"]["settings"][0]["needs"], "outdated");
        let said = trial.ask("beta", &["settings", "--diff"]);
        assert!(said.contains("-name = \"mail\""), "{said}");
        trial.order("beta", &["settings", "--write"]);
        trial.reload("beta");
        trial.await_that("nothing waits", |trial| trial.status("beta")["pending"].is_null());
        trial.stop("beta");
        trial.stop("alpha");
        trial.start_with("alpha", &alpha);
        trial.await_that("mail is held again", |trial| trial.holder(1).is_some());
        assert_eq!(epoch(trial, "alpha"), 1);
    });
}

/// Returns the text of a file without a server.
pub(super) fn without_node(text: &str, name: &str) -> String {
    let address = text.split(&format!("{name} = \"")).nth(1).unwrap().split('"').next().unwrap();
    text.replace(&format!("\n[[node]]\nname = \"{name}\"\n"), "")
        .replace(&format!(", {name} = \"{address}\""), "")
        .replace(&format!(", \"{name}\""), "")
}

#[test]
fn a_server_joins_with_two_commands_and_another_one_leaves() {
    trial::run(PROGRAM, Setup::three(), |trial| {
        let three = fs::read_to_string(trial.settings()).unwrap();
        let two = without_node(&three, "gamma");
        for (name, text) in [("alpha", &two), ("beta", &two), ("gamma", &three)] {
            trial.write(&format!("{name}.toml"), text);
        }
        for name in ["alpha", "beta"] {
            let file = path(trial, name);
            trial.start_with(name, &file);
        }
        trial.await_that("it is held", |trial| trial.holder(0).is_some());
        let said = apply(trial, "alpha", &three, &[]);
        assert!(said.contains("gamma becomes a member\nactive as configuration #1"), "{said}");
        let gamma = path(trial, "gamma");
        trial.start_with("gamma", &gamma);
        for name in ["alpha", "beta", "gamma"] {
            trial.await_that(&format!("{name} hears all"), |trial| trial.is_complete(name));
        }
        trial.order("gamma", &["takeover"]);
        trial.await_holder("gamma");
        let said = apply(trial, "gamma", &without_node(&three, "beta"), &[]);
        assert!(said.contains("beta is no longer a member\nactive as configuration #2"), "{said}");
        trial.await_that("beta knows that it is out", |trial| {
            trial.status("beta")["evidence"]["advice"][0]["remedy"] == "stop-or-add"
        });
        let said = trial.ask("beta", &["disable", "www"]);
        assert_eq!(trial.status("beta")["groups"][0]["disabled"], false, "{said}");
        trial.stop("beta");
        trial.crash("gamma");
        trial.expect_throughout(1500, "alpha is no quorum", |trial| trial.holder(0).is_none());
        trial.repair("gamma");
        trial.await_that("it is held again", |trial| trial.holder(0).is_some());
    });
}

/// Beta gets another number than its file suggests, so its daemon has to restart itself.
#[test]
fn a_server_joins_though_its_program_was_deleted() {
    trial::run(PROGRAM, Setup::three(), |trial| {
        let three = fs::read_to_string(trial.settings()).unwrap();
        for name in ["alpha", "gamma"] {
            trial.write(&format!("{name}.toml"), &without_node(&three, "beta"));
            let file = path(trial, name);
            trial.start_with(name, &file);
        }
        trial.await_that("it is held", |trial| trial.holder(0).is_some());
        apply(trial, "alpha", &three, &[]);
        assert_eq!(epoch(trial, "alpha"), 1);
        let script = "#!/bin/sh\ncp \"$1\" \"$0.copy\" && exec 9<\"$0.copy\" && rm \"$0.copy\"\n\
                      shift\nexec /proc/self/fd/9 \"$@\"\n";
        trial.write_script("deleted", script);
        let wrapper = trial.cluster().directory().join("deleted");
        trial.cluster_mut().set_wrapper(&wrapper);
        trial.start("beta");
        trial.await_that("it is back, with the active configuration", |trial| {
            trial.status("beta")["settings"]["known"] == true && epoch(trial, "beta") == 1
        });
        trial.await_ready();
    });
}

/// Beta's position in its file is the number that gamma has.
#[test]
fn a_new_node_is_no_impostor() {
    trial::run(PROGRAM, Setup::three(), |trial| {
        let three = fs::read_to_string(trial.settings()).unwrap();
        for name in ["alpha", "gamma"] {
            trial.write(&format!("{name}.toml"), &without_node(&three, "beta"));
            trial.start_with(name, &path(trial, name));
        }
        trial.await_that("it is held", |trial| trial.holder(0).is_some());
        apply(trial, "alpha", &three, &[]);
        trial.start("beta");
        trial.await_that("beta has the configuration", |trial| epoch(trial, "beta") == 1);
        trial.expect_throughout(4000, "gamma sees no impostor", |trial| {
            !trial.has_alert_of("gamma", &[AlertKind::Impostor])
        });
    });
}

#[test]
fn another_machine_with_the_name_of_a_node_is_an_impostor() {
    trial::run(PROGRAM, Setup::three(), |trial| {
        trial.start("alpha");
        let two = without_node(&fs::read_to_string(trial.settings()).unwrap(), "gamma");
        trial.write("gamma.toml", &two.replace("\"10.77.0.1\"", "\"10.77.0.3\""));
        let script = "#!/bin/sh\nexec \"$1\" run \"$3\" --node alpha \"$6\" \"$7\" \"$8\" \"$9\"\n";
        trial.write_script("as-alpha", script);
        let wrapper = trial.cluster().directory().join("as-alpha");
        trial.cluster_mut().set_wrapper(&wrapper);
        trial.start_with("gamma", &path(trial, "gamma"));
        trial.await_that("alpha notices", |it| it.has_alert_of("alpha", &[AlertKind::Impostor]));
    });
}

#[test]
fn a_quorum_server_that_promises_too_little_is_told_until_it_is_corrected() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let path = trial.cluster().directory().join("witness.toml");
        let text = fs::read_to_string(path).unwrap();
        let short = text.replace("longest_promise = \"1s\"", "longest_promise = \"100ms\"");
        assert_ne!(short, text);
        trial.write("witness.toml", &short);
        trial.start_all();
        trial.await_that("alpha tells of it", |trial| {
            trial.has_alert("alpha", AlertKind::ShortPromises, "quorum")
        });
        trial.write("witness.toml", &text);
        trial.stop(WITNESS);
        trial.start(WITNESS);
        trial.await_that("all is well", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::ShortPromises])
        });
    });
}
