//! Programs that run on every server, and an address that goes to where they work.

use std::fs;
use std::process::{Child, Command};

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};

use crate::PROGRAM;

/// A check that fails while there is a file `bad.NODE`, and hangs while there is `hang.NODE`.
const CHECK: &str = "#!/bin/sh\ncd DIRECTORY\n\
    if [ -e hang.$LIFESIGN_NODE ]; then sleep 600 & echo $! >left; wait; fi\n\
    if [ -e bad.$LIFESIGN_NODE ]; then printf \"$LIFESIGN_GROUP has \\033[31mno backend\"; exit 1; fi\n";

/// A program that ends with its test.
struct Program(Child);

impl Program {
    fn kill(&mut self) {
        let _ended = self.0.kill();
        let _reaped = self.0.wait();
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.kill();
    }
}

fn checked(body: impl FnOnce(&mut Trial)) {
    checked_with("", body);
}

/// The same for a group with further `keys`.
fn checked_with(keys: &str, body: impl FnOnce(&mut Trial)) {
    let check = "[[group.ready]]\ncommand = [\"DIRECTORY/check\"]\ninterval = \"100ms\"\n\
                 limit = \"500ms\"\nrise = 1\nfall = 1\n";
    trial::run(PROGRAM, Setup::pair().with_services(&format!("{keys}{check}")), |trial| {
        trial.write_script("check", CHECK);
        trial.begin();
        for name in ["alpha", "beta"] {
            trial.await_that("it is ready", |trial| is_ready(trial, name));
        }
        body(trial);
    });
}

fn is_ready(trial: &Trial, name: &str) -> bool {
    trial.status(name)["groups"][0]["readiness"]["ready"] == true
}

fn remove(trial: &Trial, name: &str) {
    fs::remove_file(trial.cluster().directory().join(name)).unwrap();
}

#[test]
fn an_address_leaves_a_server_whose_program_was_killed() {
    let check = "[[group.ready]]\nprocess = \"serves-NODE\"\n";
    trial::run(PROGRAM, Setup::pair().with_services(check), |trial| {
        let begin = |trial: &Trial, name: &str| {
            let program = trial.cluster().directory().join(format!("serves-{name}"));
            let _copied = fs::copy("/bin/sleep", &program).unwrap();
            Program(Command::new(program).arg("600").spawn().unwrap())
        };
        let mut programs = ["alpha", "beta"].map(|name| begin(trial, name));
        trial.start(WITNESS);
        for name in ["alpha", "beta"] {
            let file = trial.write_changed(
                &format!("{name}.toml"),
                "serves-NODE",
                &format!("serves-{name}"),
            );
            trial.start_with(name, &file);
            trial.await_running(name);
        }
        trial.await_holder("alpha");
        trial.await_that("beta is ready", |trial| is_ready(trial, "beta"));
        programs[0].kill();
        trial.await_holder("beta");
        assert!(trial.alert_says("alpha", AlertKind::NotReady, "serves-alpha"));
        trial.await_diagnosis("alpha", AlertKind::NotReady, "not running");
        trial.await_that("beta tells of it", |trial| {
            trial.peer("beta", "alpha")["impaired"] == true
        });
        let refused = trial.ask("alpha", &["takeover", "www"]);
        assert!(refused.contains("this node is not ready"), "{refused}");
    });
}

#[test]
fn an_address_stays_while_no_server_is_ready() {
    checked(|trial| {
        trial.write("bad.beta", "");
        trial.await_that("beta is not ready", |trial| !is_ready(trial, "beta"));
        trial.await_that("alpha knows it", |trial| {
            trial.ask("alpha", &["status"]).contains("alpha ready; beta not ready")
        });
        for name in ["alpha", "beta"] {
            let next = &trial.status(name)["summary"]["next_failure"];
            let effect = "if alpha fails, beta is next in line for www, but beta is not ready";
            assert_eq!(next["effects"][0], effect);
            assert_eq!(next["survived"], false);
        }
        trial.write("bad.alpha", "");
        trial.await_that("people know", |trial| {
            trial.has_alert("alpha", AlertKind::NoReadyNode, "www")
        });
        trial.expect_throughout(1_000, "alpha keeps the group", |trial| {
            trial.status("beta")["groups"][0]["holder"] == "alpha"
        });
        let why = trial.ask("alpha", &["why", "www"]);
        assert!(why.contains("exit status 1") && why.contains("www has no backend"), "{why}");
        remove(trial, "bad.beta");
        trial.await_holder("beta");
        remove(trial, "bad.alpha");
        trial.await_that("nothing is wrong", |trial| {
            !trial.has_alert_of(
                "alpha",
                &[AlertKind::NotReady, AlertKind::NoReadyNode, AlertKind::MovesUsedUp],
            )
        });
        trial.expect_to_stay("beta", 500);
    });
}

/// Has the check fail on `from` until the group is on `to`, and recover.
fn flap(trial: &Trial, from: &str, to: &str) {
    trial.write(&format!("bad.{from}"), "");
    trial.await_holder(to);
    remove(trial, &format!("bad.{from}"));
    trial.await_that("it has recovered", |trial| is_ready(trial, from));
}

#[test]
fn checks_move_a_group_no_more_often_than_allowed() {
    checked_with("moves = 2\n", |trial| {
        flap(trial, "alpha", "beta");
        flap(trial, "beta", "alpha");
        trial.write("bad.alpha", "");
        trial.await_that("people know", |trial| {
            trial.has_alert("alpha", AlertKind::MovesUsedUp, "www")
        });
        trial.expect_to_stay("alpha", 1_000);
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        trial.await_that("that is over", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::MovesUsedUp])
        });
    });
}

#[test]
fn a_group_does_not_return_to_a_server_whose_check_flaps() {
    checked_with("failback = \"on\"\nhold_off = \"3s\"\n", |trial| {
        flap(trial, "alpha", "beta");
        // Longer than `hold_off` in all, and well for most of the time.
        for _ in 0..12 {
            trial.write("bad.alpha", "");
            trial.await_that("it fails", |trial| !is_ready(trial, "alpha"));
            remove(trial, "bad.alpha");
            trial.expect_to_stay("beta", 600);
        }
        trial.await_holder("alpha");
    });
}

#[test]
fn hold_off_keeps_a_group_neither_from_the_operator_nor_on_a_worse_holder() {
    checked_with("failback = \"on\"\nhold_off = \"1h\"\nmoves = 100\n", |trial| {
        for (name, words) in
            [("alpha", &["takeover", "www"][..]), ("beta", &["move", "www", "alpha"])]
        {
            flap(trial, "alpha", "beta");
            let waits = |trial: &Trial| trial.ask("alpha", &["why", "www"]).contains("hold_off");
            trial.await_that("it waits", waits);
            trial.order(name, words);
            trial.await_holder("alpha");
        }
        flap(trial, "alpha", "beta");
        flap(trial, "beta", "alpha");
    });
}

#[test]
fn a_check_that_hangs_has_failed_and_leaves_nothing_behind() {
    checked(|trial| {
        trial.write("hang.alpha", "");
        trial.await_holder("beta");
        assert!(trial.has_alert("alpha", AlertKind::NotReady, "www"), "{}", trial.status("alpha"));
        trial.await_diagnosis("alpha", AlertKind::NotReady, "timeout");
        remove(trial, "hang.alpha");
        trial.await_that("alpha is ready again", |trial| is_ready(trial, "alpha"));
        assert_eq!(trial.noted_process("alpha", "left"), None);
    });
}

#[test]
fn a_slow_systemd_is_no_verdict() {
    let tables = "[[group.ready]]\nunit = \"proxy.service\"\ninterval = \"100ms\"\n\
        limit = \"500ms\"\n[[group.service]]\nname = \"db\"\nagent = \"systemd:db.service\"\n\
        monitor_interval = \"100ms\"\nmonitor_limit = \"500ms\"\n";
    let systemctl = "#!/bin/sh\ncd DIRECTORY\ncase $1 in\n\
        start) echo >>starts; : >runs.$LIFESIGN_NODE;;\nstop) rm -f runs.$LIFESIGN_NODE;;\n\
        is-active) [ -e slow.$LIFESIGN_NODE ] && sleep 600\n\
        case $* in *proxy*) ! [ -e bad.$LIFESIGN_NODE ];; *) [ -e runs.$LIFESIGN_NODE ];; esac ||\n\
        { echo inactive; exit 3; };;\nshow) echo LoadState=loaded;;\nesac\n";
    trial::run(PROGRAM, Setup::pair().with_services(tables), |trial| {
        let place = trial.cluster().directory().to_owned();
        fs::create_dir(place.join("sbin")).unwrap();
        trial.write_script("sbin/systemctl", systemctl);
        // The first folder of the fixed `PATH` of commands, for this daemon alone.
        let wrapper = "#!/bin/sh\nexec unshare --mount sh -c \
            'mount --bind DIRECTORY/sbin /usr/local/sbin && exec \"$@\"' sh \"$@\"\n";
        trial.write_script("machine", wrapper);
        trial.cluster_mut().set_wrapper(&place.join("machine"));
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        trial.write("slow.alpha", "");
        trial.await_that("both are told", |trial| {
            trial.has_alert("alpha", AlertKind::CheckUnanswered, "www")
                && trial.has_alert("alpha", AlertKind::ServiceUnanswered, "www/db")
        });
        trial.expect_to_stay("alpha", 1_500);
        remove(trial, "slow.alpha");
        trial.await_that("all is well again", |trial| trial.is_good("alpha"));
        let starts = fs::read_to_string(trial.cluster().directory().join("starts")).unwrap();
        assert_eq!(starts, "\n", "it was not restarted");
        trial.write("bad.alpha", "");
        trial.await_holder("beta");
    });
}

#[test]
fn a_reload_takes_up_checks_and_moves_nothing() {
    checked(|trial| {
        let path = trial.settings();
        let text = fs::read_to_string(path).unwrap();
        let more = text.replace(
            "[[group.ready]]",
            "[[group.ready]]\nfile = \"/proc/self/stat\"\n[[group.ready]]",
        );
        trial.write("lifesign.toml", &more);
        trial.reload("alpha");
        let checks = |trial: &Trial| {
            trial.status("alpha")["groups"][0]["readiness"]["checks"].as_array().map(Vec::len)
        };
        trial.await_that("there are two checks", |trial| checks(trial) == Some(2));
        trial.expect_to_stay("alpha", 500);
        trial.write("lifesign.toml", &more.replace("/proc/self/stat", "/proc/self/nothing"));
        trial.reload("alpha");
        trial.await_holder("beta");
    });
}

#[test]
fn a_group_goes_where_the_least_weight_is_lost() {
    let checks = [10, 30].map(|weight| {
        format!(
            "[[group.ready]]\ncommand = [\"DIRECTORY/check\", \"{weight}\"]\nweight = {weight}\n\
             interval = \"100ms\"\nlimit = \"10s\"\n"
        )
    });
    trial::run(PROGRAM, Setup::pair().with_services(&checks.concat()), |trial| {
        trial.write_script("check", "#!/bin/sh\n! [ -e DIRECTORY/$LIFESIGN_NODE.$1 ]\n");
        trial.begin();
        trial.await_that("the rehearsal has passed", |trial| trial.is_good("beta"));
        let fail = |trial: &Trial, file: &str, shown: &str| {
            trial.write(file, "");
            trial.await_that(shown, |trial| trial.ask("alpha", &["status"]).contains(shown));
        };
        fail(trial, "beta.10", "beta ready, has lost weight 10");
        assert!(trial.ask("alpha", &["status"]).contains("health checks of www fail on beta"));
        assert_eq!(trial.status("beta")["summary"]["next_failure"]["survived"], true);
        fail(trial, "alpha.10", "alpha ready, has lost weight 10");
        trial.expect_to_stay("alpha", 500);
        fail(trial, "alpha.30", "alpha ready, has lost weight 40");
        trial.await_holder("beta");
        trial.crash("beta");
        trial.await_holder("alpha");
    });
}
