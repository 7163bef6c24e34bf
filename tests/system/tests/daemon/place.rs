//! Real daemons whose groups follow each other, or are kept apart.

use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

const WWW: usize = 0;
const OTHER: usize = 1;

/// Returns a pair with a second group, in whose table `line` stands.
fn pair(name: &'static str, nodes: &[&'static str], line: &str) -> Setup {
    Setup::pair().with_timing("offer = \"1s\"").with_group(name, nodes).with_services(line)
}

fn tried(setup: Setup, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, setup, |trial| {
        trial.begin();
        body(trial);
        trial.expect_one_holder_at_most();
    });
}

/// Returns a page as one line.
fn unwrapped(page: &str) -> String {
    page.split_whitespace().collect::<Vec<&str>>().join(" ")
}

fn await_both(trial: &Trial, www: &str, other: Option<&str>) {
    trial.await_that(&format!("www on {www}, the other on {other:?}"), |trial| {
        trial.holder(WWW).as_deref() == Some(www) && trial.holder(OTHER).as_deref() == other
    });
}

#[test]
fn a_group_goes_where_the_one_goes_that_it_follows() {
    let setup = pair("web", &[], "with = \"www\"\n");
    tried(setup, |trial| {
        await_both(trial, "alpha", Some("alpha"));
        let text = trial.ask("beta", &["takeover", "web"]);
        assert!(text.contains("the group runs with www, which is not on this node"), "{text}");
        let text = trial.ask("alpha", &["standby", "web"]);
        assert!(text.contains("`lifesign standby www` moves both groups away"), "{text}");
        let text = unwrapped(&trial.ask("beta", &["why", "web"]));
        assert!(text.contains("runs with: www"), "{text}");
        assert!(
            text.contains("`lifesign takeover www` on this node, which brings both groups"),
            "{text}"
        );
        assert!(trial.ask("alpha", &["why", "www"]).contains("followed by: web"));
        trial.order("beta", &["takeover", "www"]);
        await_both(trial, "beta", Some("beta"));
        trial.await_that("alpha sees it", |trial| trial.is_complete("alpha"));
        trial.crash("beta");
        await_both(trial, "alpha", Some("alpha"));
        assert_eq!(trial.status("alpha")["groups"][OTHER]["with"], "www");
    });
}

#[test]
fn on_the_last_server_one_makes_way() {
    let setup = pair("test", &["beta", "alpha"], "apart = [\"www\"]\n");
    tried(setup, |trial| {
        await_both(trial, "alpha", Some("beta"));
        let text = trial.ask("alpha", &["takeover", "test"]);
        assert!(
            text.contains("the group runs apart from www, which is or will be on this node"),
            "{text}"
        );
        trial.crash("alpha");
        trial.await_holder_of(WWW, "beta");
        let rests = |trial: &Trial| trial.lab().holders(OTHER).is_empty();
        trial.await_that("the other makes way", rests);
        trial.expect_throughout(1_500, "nobody answers for the other", rests);
        let text = unwrapped(&trial.ask("beta", &["status"]));
        assert!(
            text.contains("DEGRADED") && text.contains("test is stopped to make room for www"),
            "{text}"
        );
        let text = unwrapped(&trial.ask("beta", &["why", "test"]));
        assert!(
            text.contains("the group runs apart from www, which is or will be on this node"),
            "{text}"
        );
        trial.repair("alpha");
        await_both(trial, "beta", Some("alpha"));
        trial.order("alpha", &["takeover", "www"]);
        await_both(trial, "alpha", Some("beta"));
    });
}

#[test]
fn a_fenced_follower_delays_a_failback_while_a_node_is_missing() {
    let setup = Setup::of(&["alpha", "beta", "gamma", "delta", "omega"])
        .with_group("web", &[])
        .with_table("www", "address", "failback = \"on\"\nhold_off = \"1s\"\nmoves = 100\n")
        .with_table("web", "fence", "with = \"www\"\n");
    tried(setup, |trial| {
        await_both(trial, "alpha", Some("alpha"));
        trial.stop("omega");
        trial.stop("alpha");
        await_both(trial, "beta", Some("beta"));
        trial.start("alpha");
        trial.expect_to_stay("beta", 5000);
        trial.order("beta", &["disable", "web"]);
        await_both(trial, "alpha", None);
    });
}
