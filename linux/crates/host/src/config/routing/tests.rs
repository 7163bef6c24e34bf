//! How routes and rules are read, and what servers must agree on.

use std::fs;

use lifesign_core::group::GroupSet;
use lifesign_core::time::Duration;
use lifesign_test_runner::files::Folder;

use super::*;
use crate::config::change::{Change, Circumstances};
use crate::config::sample::{EXAMPLE, example};

fn file(lines: &str) -> String {
    EXAMPLE.replace("[[group.service]]", &format!("{lines}\n[[group.service]]"))
}

fn routing(lines: &str) -> Config {
    Config::parse("test.toml", &file(lines)).unwrap()
}

#[test]
fn the_words_are_those_of_ip() {
    for (noun, text, meant) in [
        ("route", "0.0.0.0/0 dev eth1 via 192.0.2.1", "default via 192.0.2.1 dev eth1"),
        ("route", "default via fe80::1 dev eth1", "::/0 via fe80::1 dev eth1"),
        ("route", "src 10.0.0.1 to 10.1.0.0/16 oif a", "10.1.0.0/16 dev a src 10.0.0.1"),
        ("route", "blackhole 10.0.0.1/32 table 0x10", "blackhole 10.0.0.1 table 16"),
        ("route", "default dev a table isp scope link", "default dev a table isp scope link"),
        (
            "route",
            "default onlink mtu 1400 via 10.0.0.1 dev a metric 5 table main",
            "default via 10.0.0.1 dev a metric 5 mtu 1400 onlink",
        ),
        ("rule", "from 192.0.2.2 table 7", "from 192.0.2.2 table 7 priority 16383"),
        ("rule", "pref 9 to fd00::/8 prohibit", "from ::/0 to fd00::/8 prohibit priority 9"),
        (
            "rule",
            "iif a oif b fwmark 1/0xff lookup main priority 5",
            "from all iif a oif b fwmark 0x1/0xff table main priority 5",
        ),
    ] {
        for text in [text, meant] {
            let read = routing(&format!("{noun}s = [\"{text}\"]"));
            assert_eq!(read.groups[0].routes[0].entry.to_string(), format!("{noun} {meant}"));
        }
    }
}

#[test]
fn a_mistake_is_shown_with_its_remedy() {
    for (lines, why, remedy) in [
        (r#"routes = ["default"]"#, "no next hop", "add `via GATEWAY`"),
        (r#"routes = ["via 10.0.0.1"]"#, "no destination", "begin with"),
        (r#"routes = ["default via"]"#, "`via` has no value", "add it"),
        (r#"routes = ["default gw 10.0.0.1"]"#, "unknown word \"gw\"", "via, dev"),
        (r#"routes = ["10.0.0.1/8 dev a"]"#, "has host bits", "write 10.0.0.0/8"),
        (r#"routes = ["10.0.0.0/33 dev a"]"#, "is not a prefix", "192.0.2.0/24"),
        (r#"routes = ["::/0 via 10.0.0.1"]"#, "are mixed", "each family"),
        (r#"routes = ["default via fe80::1"]"#, "link-local", "add `dev"),
        (r#"routes = ["default dev a dev b"]"#, "`dev` repeats", "leave one"),
        (r#"routes = ["prohibit default dev a"]"#, "no next hop", "leave `via`"),
        (r#"routes = ["::/0 dev a", "::/0 dev b metric 1024"]"#, "the same", "another `metric`"),
        (r#"rules = ["from 10.0.0.1"]"#, "no action", "add `table"),
        (r#"rules = ["table 0"]"#, "no table 0", "`main`"),
        (r#"rules = ["table 7 pref 5", "iif a table 7 pref 5"]"#, "includes", "`priority`"),
    ] {
        let said = Config::parse("test.toml", &file(lines)).unwrap_err().to_string();
        assert!(said.contains(why) && said.contains(remedy), "{lines}: {said}");
    }
}

#[test]
fn servers_agree_on_everything_but_interfaces() {
    let rest = example().digest();
    assert_eq!(routing("routes = []").digest(), rest, "as in releases without the keys");
    let mut own = routing(r#"routes = ["default via 10.0.0.1 dev a"]"#);
    let renamed = routing(r#"routes = ["default via 10.0.0.1 dev b"]"#);
    let other = routing(r#"routes = ["default via 10.0.0.2 dev a"]"#);
    assert_ne!(own.digest(), rest);
    assert_eq!(own.digest(), renamed.digest());
    assert_ne!(own.digest(), other.digest());
    let (me, up) = (own.node("alpha").unwrap(), GroupSet::EMPTY);
    let here = Circumstances { me, up, overshoot: Duration::ZERO, authorities: &[] };
    for (file, waiting) in [(&renamed, None), (&other, Some("group www: routes or rules"))] {
        let change = Change::new(&own, file, &here);
        assert_eq!(change.waiting.first().map(|it| &*it.what), waiting);
        own = change.settings;
    }
    assert_eq!(own, renamed);
}

#[test]
fn a_table_is_found_by_its_name() {
    let folder = Folder::new("rt-tables");
    fs::create_dir(folder.path.join("rt_tables.d")).unwrap();
    fs::write(folder.path.join("rt_tables"), "#1 old\n255\tlocal\n7 isp # first\n").unwrap();
    fs::write(folder.path.join("rt_tables.d/vpn.conf"), "0x100 vpn\n").unwrap();
    let names = TableNames(vec![folder.path.clone()]);
    assert_eq!(["isp", "vpn", "old"].map(|it| names.number(it).ok()), [Some(7), Some(256), None]);
    let found = |lines: &str| {
        let (mut config, mistakes) = (routing(lines), Mistakes::new("test.toml", &file(lines)));
        config.look_up_tables_in(&names, mistakes).map(|()| config).map_err(|it| it.to_string())
    };
    let config = found("routes = ['default dev a table vpn']").unwrap();
    assert_eq!(config.groups[0].routes[0].entry.route().unwrap().table.number, 256);
    assert!(found("rules = ['iif a table old']").unwrap_err().contains("no table old"));
    let twice = "routes = ['default dev a table isp', 'default dev b table 7']";
    assert!(found(twice).unwrap_err().contains("the same destination"));
}
