//! Changes of an example, each with what is in force after it and what waits.

use super::*;
use crate::config::sample::EXAMPLE;

const OVERSHOOT: Duration = Duration::from_micros(100);

fn parse(source: &str) -> Config {
    Config::parse("test.toml", source).unwrap_or_else(|mistakes| panic!("{mistakes}\n{source}"))
}

/// Returns what comes of the change from `before` to `after` on alpha, where these groups are up.
fn change(before: &str, after: &str, up: GroupSet) -> Change {
    let in_force = parse(before);
    let me = in_force.node("alpha").unwrap();
    let authority = |group: &Group| in_force.authority(group, OVERSHOOT).unwrap();
    let authorities: Vec<Duration> = in_force.groups.iter().map(authority).collect();
    let here = Circumstances { me, up, overshoot: OVERSHOOT, authorities: &authorities };
    let change = Change::new(&in_force, &parse(after), &here);
    assert_eq!(change.settings.agreement(), in_force.agreement(), "{after}");
    change
}

/// Returns what waits after `from` has become `to` in the example.
fn waiting(from: &str, to: &str) -> Vec<(String, Needs)> {
    assert!(EXAMPLE.contains(from), "{from}");
    let change = change(EXAMPLE, &EXAMPLE.replace(from, to), GroupSet::first(1));
    change.waiting.into_iter().map(|waiting| (waiting.what, waiting.needs)).collect()
}

#[test]
fn what_is_this_servers_own_is_in_force_at_once() {
    let more = "[[notify]]\ncommand = [\"/bin/hook\"]\n[[client]]\nname = \"mon\"\n\
        command = [\"/bin/mon\"]\n";
    for (from, to) in [
        ("key_file = \"/etc/lifesign/key\"", "key_file = \"/etc/other\""),
        ("profile = \"fast\"", "profile = \"fast\"\nping = [\"10.77.0.254\"]"),
        ("version = 1", "version = 1\nrecord = \"64MiB\""),
        ("adapter = \"eth0\"", "adapter = \"eth1\""),
        ("0.100/24", "0.100/24@eth1"),
        ("alpha = \"10.77.0.1\"", "alpha = \"10.77.0.3\""),
        ("\"nginx\", \"stop\"", "\"nginx\", \"halt\""),
        (
            "failback = \"off\"",
            "failback = \"off\"\nconflict_probe = \"80ms\"\nrefresh = [\"10.77.0.8\"]",
        ),
        ("[[group.service]]", "[[group.service]]\nstop_limit = \"70s\""),
        ("\"stop\"]\n", &format!("\"stop\"]\n{more}")),
    ] {
        let after = EXAMPLE.replace(from, to);
        assert_ne!(after, EXAMPLE, "{from}");
        let change = change(EXAMPLE, &after, GroupSet::first(1));
        assert_eq!(change, Change { settings: parse(&after), waiting: Vec::new() }, "{to}");
    }
}

#[test]
fn a_removed_group_keeps_its_services_while_it_is_up() {
    let second = "[[group]]\nname = \"db\"\naddresses = [\"10.77.0.101/24\"]\n\
        [[group.service]]\nname = 'proxy'\nagent = 'lsb:proxy'\neverywhere = true\n\
        [[group.service]]\nname = \"db\"\nstart = [\"/bin/up\"]\nstop = [\"/bin/down\"]\n";
    let (in_force, next) = (parse(&format!("{EXAMPLE}{second}")), parse(EXAMPLE));
    let groups = |up: GroupSet| {
        let me = in_force.node("alpha").unwrap();
        let here = Circumstances { me, up, overshoot: OVERSHOOT, authorities: &[] };
        Change::agreed(&in_force, &next, &here).settings.groups
    };
    assert_eq!(groups(GroupSet::first(1)), next.groups);
    let (addresses, everywhere) = Default::default();
    let kept = Group { addresses, everywhere, ..in_force.groups[1].clone() };
    assert_eq!(groups(GroupSet::first(2)), [next.groups[0].clone(), kept]);
}

#[test]
fn what_all_must_agree_upon_stays_and_is_named_with_what_it_needs() {
    use Needs::{ClusterStop, Restart, RestartOfEach};
    let another = "[[group]]\nname = \"db\"\naddresses = [\"10.77.0.101/24\"]\n[[group]]\n\
        name = \"www\"";
    for (from, to, what, needs) in [
        ("0.100/24", "0.101/24", "group www: addresses", RestartOfEach),
        ("failback = \"off\"", "failback = \"on\"", "group www: failback", RestartOfEach),
        ("[\"alpha\", \"beta\"]", "[\"beta\", \"alpha\"]", "group www: prefer", RestartOfEach),
        ("[[group]]\nname = \"www\"", another, "the list of groups", ClusterStop),
        ("votes = 1", "votes = 2", "node alpha: votes", ClusterStop),
        ("version = 1", "version = 1\nstate_dir = \"/srv\"", "state_dir", Restart),
        ("profile = \"fast\"", "profile = \"standard\"", "timing", RestartOfEach),
    ] {
        let waiting = waiting(from, to);
        assert!(waiting.contains(&(what.to_owned(), needs)), "{to}: {waiting:?}");
    }
    let tied = EXAMPLE.replace("prefer = ", "mac = \"auto\"\nprefer = ");
    let moved = change(&tied, &tied.replace("0.100/24", "0.100/24@eth1"), GroupSet::EMPTY);
    assert_eq!(moved.waiting[0].what, "group www: the interface of a virtual IP");
    let renamed = EXAMPLE.replace("beta", "gamma");
    let change = change(EXAMPLE, &renamed, GroupSet::EMPTY);
    assert_eq!(change.waiting[0].what, "nodes and witnesses");
    assert_eq!(change.settings, parse(EXAMPLE), "numbers may mean others there");
}

#[test]
fn a_mixed_change_is_in_force_as_far_as_it_can_be() {
    let after = EXAMPLE.replace("0.100/24", "0.101/24").replace("\"nginx\", \"stop\"", "\"halt\"");
    let Change { settings, waiting } = change(EXAMPLE, &after, GroupSet::first(1));
    assert_eq!(settings.groups[0].addresses, parse(EXAMPLE).groups[0].addresses);
    assert_eq!(settings.groups[0].services, parse(&after).groups[0].services);
    assert_eq!(waiting.len(), 1, "{waiting:?}");
}

#[test]
fn services_come_and_go_while_their_group_is_down() {
    let after = EXAMPLE.to_owned()
        + "[[group.service]]\nname = \"php\"\nstart = [\"/bin/a\"]\nstop = [\"/bin/b\"]\n";
    let up = change(EXAMPLE, &after, GroupSet::first(1));
    assert_eq!(up.settings.groups[0].services.len(), 1);
    let expected = Waiting { what: "group www: services".to_owned(), needs: Needs::GroupStart };
    assert_eq!(up.waiting, [expected]);
    let down = change(EXAMPLE, &after, GroupSet::EMPTY);
    assert_eq!((down.settings, down.waiting.len()), (parse(&after), 0));
}

#[test]
fn a_longer_stop_does_not_eat_the_authority_that_an_engine_counts_with() {
    let guarded = EXAMPLE.replace("\"address\"", "\"stop\"\npromise = \"10s\"");
    let guarded = guarded.replace("profile = \"fast\"", "profile = \"standard\"");
    let with = |limit: &str| {
        guarded.replace("[[group.service]]", &format!("[[group.service]]\nstop_limit = {limit:?}"))
    };
    for (limit, is_taken) in [("1s", true), ("2s", true), ("3s", false)] {
        let Change { settings, waiting } = change(&with("2s"), &with(limit), GroupSet::first(1));
        let expected = if is_taken { with(limit) } else { with("2s") };
        assert_eq!(settings.groups[0].services, parse(&expected).groups[0].services, "{limit}");
        assert_eq!(waiting.is_empty(), is_taken, "{limit}: {waiting:?}");
    }
}
