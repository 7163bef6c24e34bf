//! Names in a zone that is a table, with others who come between.

use super::*;

/// A zone that is a table, in which somebody writes before each of the first changes.
#[derive(Default)]
struct Table {
    beside: Option<String>,
    addresses: Vec<IpAddr>,
    /// What others write, the last first.
    others: Vec<&'static str>,
    is_silent: bool,
    /// How many questions for the text it answers before it falls silent.
    answers: Option<usize>,
    /// How many answers after a change still have the old text, and those that are left.
    lag: usize,
    stale: Vec<Result<Option<String>, Failure>>,
    /// What those answers are instead, because of a wildcard.
    wildcard: Option<Result<Option<String>, Failure>>,
}

impl Zone for Table {
    fn beside(&mut self) -> Result<Option<String>, Failure> {
        if self.is_silent || self.answers == Some(0) {
            return Err(Failure::Silent("no answer".to_owned()));
        }
        self.answers = self.answers.map(|left| left - 1);
        self.stale.pop().unwrap_or_else(|| Ok(self.beside.clone()))
    }

    fn addresses(&mut self) -> Result<Vec<IpAddr>, Failure> {
        Ok(self.addresses.clone())
    }

    fn change(&mut self, change: &Change) -> Result<bool, Failure> {
        if let Some(text) = self.others.pop() {
            self.beside = Some(text.to_owned());
        }
        if self.beside != change.was {
            return Ok(false);
        }
        let old = self.beside.replace(change.becomes.clone());
        self.stale = vec![self.wildcard.clone().unwrap_or(Ok(old)); self.lag];
        self.addresses.clone_from(&change.addresses);
        Ok(true)
    }
}

fn holder(token: u32, node: &str) -> Holder {
    Holder { token: Token(token), node: node.to_owned() }
}

fn ip(text: &str) -> Vec<IpAddr> {
    vec![text.parse().unwrap()]
}

fn having(text: &str) -> Table {
    Table { beside: Some(text.to_owned()), addresses: ip("10.0.0.9"), ..Table::default() }
}

#[test]
fn only_a_larger_token_takes_a_name() {
    for (text, is_taken) in [
        ("token=41 node=beta", true),
        ("token=41 node=alpha", true),
        ("token=42 node=alpha", true),
        ("token=42 node=alpha stopped", true),
        ("token=42 node=beta", false),
        ("token=43 node=beta", false),
        ("token=43 node=alpha", false),
        ("token=43 node=beta stopped", false),
        ("token= node=beta", false),
        ("v=spf1", false),
        ("", false),
    ] {
        let mut zone = having(text);
        let taken = take(&mut zone, &holder(42, "alpha"), &ip("10.0.0.1"));
        assert_eq!(taken.is_ok(), is_taken, "{text}: {taken:?}");
        let there = if is_taken { ip("10.0.0.1") } else { ip("10.0.0.9") };
        assert_eq!(zone.addresses, there, "{text}");
        let expected = if is_taken { "token=42 node=alpha" } else { text };
        assert_eq!(zone.beside.as_deref(), Some(expected));
    }
    let mut empty = Table::default();
    assert_eq!(take(&mut empty, &holder(1, "alpha"), &ip("10.0.0.1")), Ok(String::new()));
    assert_eq!(empty.beside.as_deref(), Some("token=1 node=alpha"));
}

#[test]
fn who_comes_between_is_read_anew() {
    let mut zone = having("token=1 node=beta");
    zone.others = vec!["token=3 node=beta", "token=2 node=beta"];
    assert_eq!(take(&mut zone, &holder(42, "alpha"), &ip("10.0.0.1")), Ok(String::new()));
    let mut zone = having("token=1 node=beta");
    zone.others = vec!["token=43 node=beta"];
    assert_eq!(
        take(&mut zone, &holder(42, "alpha"), &ip("10.0.0.1")),
        Err("the name has a newer holder: token=43 node=beta".to_owned())
    );
    assert_eq!(zone.addresses, ip("10.0.0.9"));
    let mut zone = having("token=1 node=beta");
    zone.others =
        ["6", "5", "4", "3", "2"].map(|_| "token=2 node=gamma").into_iter().collect::<Vec<_>>();
    zone.others[4] = "token=3 node=gamma";
    zone.others[2] = "token=3 node=gamma";
    zone.others[0] = "token=3 node=gamma";
    assert_eq!(
        take(&mut zone, &holder(42, "alpha"), &[]),
        Err("other clients have changed the name 5 times meanwhile".to_owned())
    );
}

#[test]
fn a_stop_takes_away_what_is_ours_and_leaves_the_token() {
    let mut zone = having("token=42 node=alpha");
    assert_eq!(give_up(&mut zone, &holder(42, "alpha")), Ok(String::new()));
    assert_eq!(zone.beside.as_deref(), Some("token=42 node=alpha stopped"));
    assert_eq!(zone.addresses, Vec::<IpAddr>::new());
    for text in ["token=43 node=beta", "token=42 node=beta", "token=41 node=alpha", "other"] {
        let mut zone = having(text);
        let said = give_up(&mut zone, &holder(42, "alpha")).unwrap();
        assert!(said.ends_with(text), "{said}");
        assert_eq!((zone.beside.as_deref(), zone.addresses), (Some(text), ip("10.0.0.9")));
    }
    let mut silent = having("token=42 node=alpha");
    silent.is_silent = true;
    assert_eq!(give_up(&mut silent, &holder(42, "alpha")), Ok("no answer".to_owned()));
    assert_eq!(take(&mut silent, &holder(42, "alpha"), &[]), Err("no answer".to_owned()));
}

#[test]
fn a_look_tells_what_is_there_in_place_of_it() {
    let own = holder(42, "alpha");
    let mut zone = having("token=42 node=alpha");
    assert_eq!(look(&mut zone, &own, &ip("10.0.0.9")), Ok(String::new()));
    assert_eq!(
        look(&mut zone, &own, &ip("10.0.0.1")),
        Err("the name resolves to 10.0.0.9, not to 10.0.0.1".to_owned())
    );
    for text in ["token=43 node=beta", "token=42 node=alpha stopped"] {
        let said = look(&mut having(text), &own, &ip("10.0.0.9"));
        assert_eq!(said, Err(format!("the name is not ours: {text}")));
    }
    zone.is_silent = true;
    assert_eq!(look(&mut zone, &own, &ip("10.0.0.9")), Ok("no answer".to_owned()));
}

#[test]
fn a_start_ends_only_when_the_answers_show_it() {
    let (mut zone, own) = (Table { lag: 3, ..having("token=1 node=beta") }, holder(2, "alpha"));
    take(&mut zone, &own, &ip("10.0.0.1")).unwrap();
    look(&mut zone, &own, &ip("10.0.0.1")).unwrap();
}

#[test]
fn a_change_that_never_shows_fails_a_start() {
    let mut zone = Table { lag: 100, ..having("token=1 node=beta") };
    take(&mut zone, &holder(2, "alpha"), &ip("10.0.0.1")).unwrap_err();
}

#[test]
fn silence_after_an_update_fails_a_start_and_no_stop() {
    for answers in [Some(1), Some(2)] {
        let zone = || Table { lag: 3, answers, ..having("token=1 node=beta") };
        take(&mut zone(), &holder(2, "alpha"), &ip("10.0.0.1")).unwrap_err();
        give_up(&mut zone(), &holder(1, "beta")).unwrap();
    }
}

#[test]
fn a_first_start_waits_while_a_wildcard_still_answers() {
    for answer in [Ok(Some("v=spf1".to_owned())), Err(Failure::Said("two texts".to_owned()))] {
        let mut zone = Table { lag: 3, wildcard: Some(answer), ..Table::default() };
        take(&mut zone, &holder(1, "alpha"), &ip("10.0.0.1")).unwrap();
        look(&mut zone, &holder(1, "alpha"), &ip("10.0.0.1")).unwrap();
    }
}
