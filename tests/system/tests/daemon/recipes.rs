//! The recipes for lost machines, for changes of members and for keys, played as the pages print
//! them. The nodes share one key file.

use std::fs;
use std::path::PathBuf;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, KEY, Setup, Trial, WITNESS};

use super::agreement::{
    apply, await_epoch, await_good, epoch, file_of, path, start_apart, without_node,
};
use crate::PROGRAM;

const RECOVERY: &str = include_str!("../../../../linux/docs/recovery.md");
const MEMBERS: &str = include_str!("../../../../linux/docs/members.md");
const KEYS: &str = include_str!("../../../../linux/docs/keys.md");

/// Returns the blocks of commands from a heading on.
pub(crate) fn blocks<'p>(page: &'p str, heading: &str) -> Vec<&'p str> {
    let (_, rest) = page.split_once(&format!("# {heading}\n")).unwrap();
    rest.split("```\n").skip(1).step_by(2).collect()
}

/// Returns where a file of a machine is in the trial.
fn place(trial: &Trial, machine: &str, file: &str) -> PathBuf {
    match file {
        "/etc/lifesign.toml" => path(trial, machine),
        "/etc/lifesign/key" if machine == WITNESS => place(trial, machine, "quorum.key"),
        "/etc/lifesign/key" => place(trial, machine, "key"),
        _ => trial.cluster().directory().join(file),
    }
}

/// Gives each command on the machine that its comment names, and returns all that is said.
fn play(trial: &mut Trial, block: &str) -> String {
    let mut said = String::new();
    for line in block.replace("tiebreak", WITNESS).lines() {
        let (command, on) = line.split_once("# on ").unwrap();
        match command.split_whitespace().collect::<Vec<_>>()[..] {
            ["lifesign", ref words @ ..] => said += &lifesign(trial, on, words),
            ["systemctl", "reload", _] => {
                let readings = |it: &Trial| it.cluster().journal(on).matches("signs with").count();
                let before = readings(trial);
                trial.reload(on);
                trial.await_that("it has read the keys", |it| readings(it) > before);
            }
            ["systemctl", "start", _] | ["systemctl", "enable", "--now", _] => start(trial, on),
            // The files of all machines are in the trial's folder.
            ["mkdir", .., "/etc/lifesign"] => {}
            ["scp", "-rp", "/etc/lifesign.toml", "/etc/lifesign", "beta:/etc"] => {
                trial.write("beta.toml", &file_of(trial, on));
            }
            ["scp", "-p", file, to] => {
                let (machine, target) = to.split_once(':').unwrap();
                let [from, to] = [place(trial, on, file), place(trial, machine, target)];
                assert!(from == to || fs::copy(from, to).is_ok(), "{line}");
            }
            _ => panic!("cannot play {line}"),
        }
    }
    said
}

fn lifesign(trial: &Trial, on: &str, words: &[&str]) -> String {
    let here = |word: &&str| match word.contains(['.', '/']) {
        true => place(trial, on, word).display().to_string(),
        false => (*word).to_owned(),
    };
    let words: Vec<String> = words.iter().map(here).collect();
    let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[0] {
        "why" => trial.await_that("why names the way out", |trial| {
            trial.ask(on, &words).contains("`lifesign recover")
        }),
        "recover" => words.push("--yes"),
        _ => {}
    }
    let output = match words[0] {
        "keygen" => trial.run_program(&words),
        _ => trial.cluster().ask(on, &words).unwrap(),
    };
    assert!(output.status.success(), "{words:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn start(trial: &mut Trial, name: &str) {
    trial.lab().set_cables(name, true);
    trial.start_with(name, &path(trial, name));
    trial.await_running(name);
    if name == "beta" {
        trial.await_that("it is heard", |trial| trial.peer("alpha", name)["state"] == "alive");
        trial.await_that("it takes part", |trial| trial.status(name)["state"] == "online");
    }
}

/// Starts a cluster whose quorum server has a folder of its own, and a copy of the cluster's key.
fn begin(trial: &mut Trial) -> String {
    let folder = trial.cluster().directory().display();
    let witness = format!(
        "version = 1\nlisten = ['0.0.0.0:6940']\nstate_dir = '{folder}/quorum'\n\
         [[cluster]]\nname = 'trial'\nkey_file = '{folder}/quorum.key'\n"
    );
    trial.write("witness.toml", &witness);
    trial.write("quorum.key", KEY);
    let text = fs::read_to_string(trial.settings()).unwrap();
    start_apart(trial, &text);
    await_good(trial);
    text
}

fn change(trial: &Trial, text: &str) {
    let said = apply(trial, "alpha", &text.replace("[timing]", "[timing]\noffer = '3s'"), &[]);
    assert!(said.contains("active as configuration #1,"), "{said}");
}

fn destroy(trial: &mut Trial, name: &str) {
    trial.crash(name);
    trial.await_that("it is missed", |trial| trial.peer("alpha", name)["state"] != "alive");
    fs::remove_dir_all(place(trial, name, name)).unwrap();
}

/// Demands that beta and the witness have their votes.
fn expect_failover(trial: &mut Trial) {
    await_good(trial);
    trial.order("alpha", &["takeover"]);
    trial.crash("alpha");
    trial.await_holder("beta");
}

#[test]
fn a_server_and_then_the_witness_are_replaced() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let text = begin(trial);
        destroy(trial, "beta");
        change(trial, &text);
        play(trial, blocks(RECOVERY, "Replace a node")[0]);
        await_good(trial);
        destroy(trial, WITNESS);
        trial.cluster_mut().lab_mut().machine(WITNESS).boot().unwrap();
        trial.run_on(WITNESS, "ip address del 10.77.0.9/24 dev eth0");
        trial.run_on(WITNESS, "ip address add 10.77.0.8/24 dev eth0");
        trial.write("new.toml", &text.replace("10.77.0.9", "10.77.0.8"));
        let said = play(trial, blocks(RECOVERY, "Replace the witness")[0]);
        assert!(said.contains("quorum moves to another host"), "{said}");
        // Its first frames do not say that it has no vote yet.
        let known = place(trial, WITNESS, "quorum/witness-trial.settings");
        trial.await_that("the new witness has learned the configuration", |_| {
            fs::read_to_string(&known).is_ok_and(|text| text.contains("\"epoch\":2"))
        });
        expect_failover(trial);
    });
}

/// Nothing can fence here, so the group would stay down if it had to start after the change.
#[test]
fn the_holder_is_renamed_without_fencing() {
    trial::run(PROGRAM, Setup::pair().with_guard("fence"), |trial| {
        let text = begin(trial);
        trial.order("beta", &["takeover"]);
        trial.await_holder("beta");
        let said = apply(trial, "alpha", &text.replace("beta", "gamma"), &[]);
        assert!(epoch(trial, "alpha") == 0 && said.contains("`lifesign standby`"), "{said}");
        play(trial, blocks(MEMBERS, "Rename a node")[0].trim_end());
        assert_eq!(trial.peer("alpha", "gamma")["state"], "unmet");
        trial.await_holder("alpha");
        trial.expect_to_stay("alpha", 1000);
    });
}

fn without_witness(text: &str) -> String {
    text.replace(", \"witness\"", "")
        .replace("[[witness]]\nname = \"quorum\"\n", "")
        .replace(", quorum = \"10.77.0.9\"", "")
}

#[test]
fn the_witness_is_removed() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let text = begin(trial);
        let since = trial.lab().now_us();
        apply(trial, "alpha", &without_witness(&text), &[]);
        await_epoch(trial, 1);
        trial.stop(WITNESS);
        await_good(trial);
        assert_eq!(trial.status("alpha")["summary"]["next_failure"]["survived"], false);
        assert_eq!(trial.seen_since(since).len(), 1, "the group has stayed");
    });
}

#[test]
fn two_nodes_get_a_witness_later() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let with_witness = fs::read_to_string(trial.settings()).unwrap();
        let without = without_witness(&with_witness);
        for name in ["alpha", "beta"] {
            trial.write(&format!("{name}.toml"), &without);
            start(trial, name);
        }
        let survives = |it: &Trial| it.status("beta")["summary"]["next_failure"]["survived"].take();
        await_good(trial);
        assert_eq!(survives(trial), false);

        let (_, section) = MEMBERS.split_once("# Add a witness later\n").unwrap();
        let recipe: Vec<&str> = section.split("```").skip(1).step_by(2).collect();
        let [key, state] = ["/etc/lifesign/key", WITNESS].map(|it| place(trial, WITNESS, it));
        let file = recipe[0].strip_prefix("toml\n").unwrap().replace("\"web\"", "\"trial\"");
        let file = file.replace("/etc/lifesign/key", key.to_str().unwrap());
        trial.write("witness.toml", &format!("state_dir = '{}'\n{file}", state.display()));
        trial.write("new.toml", &with_witness);
        let since = trial.lab().now_us();
        let said = play(trial, recipe[2].trim_start());
        assert!(said.contains("active as configuration #1"), "{said}");
        let known = state.join("witness-trial.settings");
        trial.await_that("the witness has learned the configuration", |_| {
            fs::read_to_string(&known).is_ok_and(|text| text.contains("\"epoch\":1"))
        });
        trial.await_that("a failure would be survived", |trial| survives(trial) == true);
        assert_eq!(trial.seen_since(since).len(), 1, "the group has stayed");
        expect_failover(trial);
    });
}

#[test]
fn both_servers_come_from_a_backup_that_is_one_change_old() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let text = begin(trial);
        let files = ["alpha.toml", "beta.toml", "alpha/alpha.settings", "beta/beta.settings"];
        let files = files.map(|file| place(trial, "", file));
        trial.await_that("they have agreed", |_| files.iter().all(|file| file.exists()));
        let backup = files.map(|file| (fs::read(&file).unwrap(), file));
        change(trial, &text);
        let known = place(trial, WITNESS, "quorum/witness-trial.settings");
        trial.await_that("the witness has saved it", |_| {
            fs::read_to_string(&known).is_ok_and(|text| text.contains("\"epoch\":1"))
        });
        ["alpha", "beta"].iter().for_each(|name| trial.stop(name));
        backup.iter().for_each(|(bytes, file)| fs::write(file, bytes).unwrap());
        let said = play(trial, blocks(RECOVERY, "Restore from a backup")[0]);
        assert!(said.contains("alpha will activate its own file"), "{said}");
        expect_failover(trial);
    });
}

#[test]
fn the_survivor_of_a_lost_site_serves_and_the_site_comes_back() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        begin(trial);
        let said = trial.ask("alpha", &["recover", "--yes", "beta", "quorum"]);
        assert!(said.contains("beta still sends heartbeats"), "{said}");
        ["beta", WITNESS].iter().for_each(|name| trial.crash(name));
        trial.await_nobody();
        trial.await_that("it tells the risk, and asks", |trial| {
            trial.ask("alpha", &["recover", "beta", "quorum"]).contains("two holders")
        });
        assert_eq!(epoch(trial, "alpha"), 0);
        let recipes = blocks(RECOVERY, "Lose a site");
        assert!(play(trial, recipes[0]).contains("`lifesign recover beta quorum`"));
        trial.await_holder("alpha");
        let token = trial.status("alpha")["groups"][0]["token"].as_u64().unwrap();
        assert!(token > 1_000_000, "the lost site may have counted on from {token}");
        trial.stop("alpha");
        start(trial, "alpha");
        trial.await_holder("alpha");
        let (starts, last) = recipes[1].trim_end().rsplit_once('\n').unwrap();
        play(trial, starts);
        trial.await_that("beta knows", |trial| trial.has_alert("beta", AlertKind::NoVote, "beta"));
        trial.await_diagnosis("beta", AlertKind::NoVote, "declared gone");
        trial.expect_to_stay("alpha", 1000);
        assert_eq!(epoch(trial, "alpha"), 1000);
        play(trial, last);
        expect_failover(trial);
    });
}

#[test]
fn a_node_that_returns_from_a_recovery_of_its_own_follows_the_holder() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        begin(trial);
        trial.crash(WITNESS);
        for (survivor, gone) in [("beta", "alpha"), ("alpha", "beta")] {
            trial.crash(gone);
            if survivor == "alpha" {
                start(trial, survivor);
            }
            trial.await_nobody();
            trial.await_that("it is recovered", |trial| {
                let words = ["recover", "--yes", gone, WITNESS];
                trial.cluster().ask(survivor, &words).unwrap().status.success()
            });
            trial.await_holder(survivor);
            assert_eq!(epoch(trial, survivor), 1000);
        }
        let since = trial.lab().now_us();
        let (starts, last) =
            blocks(RECOVERY, "Lose a site")[1].trim_end().rsplit_once('\n').unwrap();
        play(trial, starts);
        trial.await_that("both have one configuration", |trial| {
            trial.status("alpha")["settings"] == trial.status("beta")["settings"]
        });
        trial.expect_to_stay("alpha", 1000);
        assert_eq!(trial.seen_since(since), [trial.lab().index_of("alpha")]);
        play(trial, last);
        expect_failover(trial);
    });
}

/// While alpha is off, gamma replaces beta. Then alpha hears only the witness.
#[test]
fn a_node_that_does_not_know_the_holder_is_refused_a_recovery_and_gets_the_file() {
    trial::run(PROGRAM, Setup::three_and_witness(), |trial| {
        let three = fs::read_to_string(trial.settings()).unwrap();
        let three = three.replace("[timing]", "[timing]\noffer = '3s'");
        start_apart(trial, &without_node(&three, "gamma"));
        await_good(trial);
        trial.stop("alpha");
        trial.await_holder("beta");
        trial.write("gamma.toml", &three);
        start(trial, "gamma");
        for (on, text) in [("beta", &three), ("gamma", &without_node(&three, "beta"))] {
            let said = apply(trial, on, text, &[]);
            assert!(said.contains("active as configuration"), "{said}");
            trial.await_that("gamma takes part", |it| it.status("gamma")["state"] == "online");
        }
        trial.stop("beta");
        trial.await_holder("gamma");
        trial.run_on("alpha", "nft add table ip cut");
        trial.run_on("alpha", "nft add chain ip cut in { type filter hook input priority 0 ; }");
        trial.run_on("alpha", "nft add rule ip cut in ip saddr 10.77.0.3 drop");
        start(trial, "alpha");
        trial.await_that("the refusal names the witness", |trial| {
            let output = trial.cluster().ask("alpha", &["recover", "--yes", "beta"]).unwrap();
            assert!(!output.status.success(), "{output:?}");
            String::from_utf8_lossy(&output.stderr).contains("witness")
        });
        trial.expect_to_stay("gamma", 1000);
        trial.run_on("alpha", "nft delete table ip cut");
        trial.write("alpha.toml", &file_of(trial, "gamma"));
        trial.stop("alpha");
        start(trial, "alpha");
        trial.await_that("both are GOOD", |it| it.is_good("alpha") && it.is_good("gamma"));
        trial.crash("gamma");
        trial.await_holder("alpha");
    });
}

#[test]
fn one_rotation_leaves_the_witness_a_key_that_no_server_takes() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        begin(trial);
        let is_warned = |trial: &Trial| {
            let said = trial.run_program(&["check", path(trial, "witness").to_str().unwrap()]);
            String::from_utf8_lossy(&said.stdout).contains("can command the nodes")
        };
        assert!(is_warned(trial));
        let (recipe, since) = (blocks(KEYS, "Key rotation"), trial.lab().now_us());
        for step in recipe[0].lines() {
            play(trial, &format!("{step}\n{}", recipe[1]));
            trial::pause(700);
            await_good(trial);
        }
        assert_eq!((is_warned(trial), trial.seen_since(since).len()), (false, 1));
        let wrong = trial.write_changed("wrong.toml", "/key", "/quorum.key");
        let start = trial.run_program(&["run", wrong.to_str().unwrap(), "--node", "beta"]);
        let applied = apply(trial, "alpha", &file_of(trial, "wrong"), &[]);
        for said in [String::from_utf8(start.stderr).unwrap(), applied] {
            assert!(said.contains("this is the key of witness 1"), "{said}");
        }
        trial.order("alpha", &["takeover"]);
        trial.kill("alpha");
        trial.await_holder("beta");
        assert_eq!(trial.status(WITNESS)["clusters"][0]["nodes"][0]["state"], "left");
        assert!(
            !trial.has_alert_of("beta", &[AlertKind::WrongSignatures]),
            "{}",
            trial.ask("beta", &["status"])
        );
    });
}
