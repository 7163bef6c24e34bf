//! Small files of keepalived, and what becomes of them.

use std::fs;

use lifesign_test_runner::files::Folder;

use super::*;
use crate::linux_ha::surroundings::Network;
use crate::linux_ha::{NodeAddress, Witness};

/// A machine of which little is known.
#[derive(Debug)]
struct Nowhere;

impl Surroundings for Nowhere {
    fn host(&self) -> String {
        "alpha".to_owned()
    }

    fn lookup(&self, _name: &str) -> Vec<core::net::IpAddr> {
        Vec::new()
    }

    fn networks(&self) -> Vec<Network> {
        Vec::new()
    }

    fn has_user(&self, name: &str) -> bool {
        name == "nobody"
    }
}

/// Returns a file with `top` in its first line and `inside` from its seventh on.
fn file(top: &str, inside: &str) -> String {
    format!(
        "{top}\nvrrp_instance web {{\ninterface eth0\nvirtual_router_id 7\npriority 120\n\
         virtual_ipaddress {{ 10.1.0.100/24 }}\n{inside}\n}}\n"
    )
}

/// Returns the file of the other node.
fn backup(top: &str, inside: &str) -> String {
    file(top, inside).replace("priority 120", "priority 110")
}

/// Returns the settings or the errors, with each remark on one line.
fn imported_with(texts: &[&str], choices: &Choices) -> Result<String, String> {
    let folder = Folder::new("keepalived-import");
    let paths: Vec<PathBuf> =
        (0..texts.len()).map(|at| folder.path.join(format!("{at}.conf"))).collect();
    for (path, text) in paths.iter().zip(texts) {
        fs::write(path, text).unwrap();
    }
    let place = format!("{}/", folder.path.display());
    let tidy = |text: String| text.replace("\n#   ", " ").replace(&place, "");
    import(&paths, choices, &Nowhere).map(tidy).map_err(|error| tidy(error.to_string()))
}

/// Asserts that the settings have each part, or do not have it if it begins with `!`.
#[track_caller]
fn assert_parts(texts: &[&str], parts: &[&str]) {
    let text = imported_with(texts, &Choices::default()).unwrap();
    for part in parts {
        let is_right =
            part.strip_prefix('!').map_or_else(|| text.contains(part), |it| !text.contains(it));
        assert!(is_right, "{part}:\n{text}");
    }
}

#[test]
fn one_file_becomes_settings_with_what_is_missing_marked() {
    let inside = "unicast_src_ip 10.1.0.1\nunicast_peer { 10.1.0.2 }\n\
                  virtual_ipaddress_excluded { 10.1.0.101 label eth0:1 }\ntrack_interface { eth1 }";
    let parts = [
        "members = { \"alpha\" = \"10.1.0.1\", \"server2\" = \"10.1.0.2\" }",
        "TO DO: write the host name",
        "TO DO: name a witness",
        "TO DO: GUESS: ",
        "prefer = [\"alpha\", \"server2\"]",
        "addresses = [\"10.1.0.100/24@eth0\", \"10.1.0.101/32@eth0\"]",
        "0.conf:9: label eth0:1",
        "require_ready = true",
        "interface = \"eth1\"",
    ];
    assert_parts(&[&file("", inside)], &parts);
}

#[test]
fn two_files_and_options_leave_nothing_open() {
    let one = backup("global_defs { router_id one }", "unicast_peer { 10.1.0.2 }");
    let two = file("global_defs { router_id two }", "unicast_peer { 10.1.0.1 }");
    let witness = Witness { name: "tiebreak".to_owned(), ip: "10.1.0.3".parse().ok() };
    let choices = Choices { witness: Some(witness), ..Choices::default() };
    let text = imported_with(&[&one, &two], &choices).unwrap();
    assert_eq!(text.matches("TO DO:").count(), 1, "the heading alone:\n{text}");
    assert!(text.contains("prefer = [\"two\", \"one\"]\nfailback = \"on\""), "{text}");
    assert!(text.contains("\"one\" = \"10.1.0.1\", \"two\" = \"10.1.0.2\""), "{text}");
}

#[test]
fn every_address_option_is_obeyed() {
    let address = |node: &str, last| NodeAddress {
        node: node.to_owned(),
        adapter: None,
        ip: core::net::Ipv4Addr::new(10, 1, 0, last).into(),
    };
    let plain = file("", "");
    let addresses = vec![address("right", 2), address("third", 3), address("left", 1)];
    let choices = Choices { node: Some("left".to_owned()), addresses, ..Choices::default() };
    let members = "{ \"left\" = \"10.1.0.1\", \"right\" = \"10.1.0.2\", \"third\" = \"10.1.0.3\" }";
    for texts in [&[&*plain][..], &[&plain, &plain]] {
        let text = imported_with(texts, &choices).unwrap();
        assert!(text.contains(members), "{text}");
    }
}

#[test]
fn a_command_has_the_words_and_the_user_that_keepalived_gives_it() {
    for (line, command) in [
        (r#"notify_master "/bin/sh -c \"a b\"""#, r#"["/bin/sh", "-c", "a b"]"#),
        (r#"notify_master "pgrep -f 'a b'""#, r#"["/usr/bin/env", "pgrep", "-f", "a b"]"#),
        ("notify_master '/up a' nobody", "[\"/up\", \"a\"]\nuser = \"nobody\""),
        ("notify_master \"</dev/null\"", r#"["/bin/sh", "-c", "</dev/null"]"#),
        ("notify /all root", r#"["/all", "INSTANCE", "web", "{state}", "{priority}"]"#),
    ] {
        assert_parts(&[&file("", line)], &[&format!("command = {command}\n")]);
    }
    let secure = file("global_defs { enable_script_security }", "notify_stop /x");
    assert_parts(&[&secure], &["user = \"keepalived_script\"", "0.conf:1: enable_script_security"]);
    let named = "global_defs { script_user db staff }";
    assert_parts(&[&file(named, "notify_stop /x")], &["user = \"db\"", "0.conf:1: staff"]);
    assert_parts(&[&file("", "notify_stop /x now")], &["such user", "0.conf:7: now"]);
    assert_parts(&[&file("", "notify_stop /x -f")], &["never runs", "![[group.action]]"]);
    assert_parts(&[&file("", "notify_stop \"/x || /y\"")], &["no shell", "0.conf:7: ||"]);
}

#[test]
fn what_differs_between_the_files_is_kept_for_each_server() {
    let script = |peer: u8| format!("vrrp_script up {{ script \"/probe 10.1.0.{peer}\" }}");
    let one = file(&script(1), "track_script { up }\nnotify_stop /down");
    let two = backup(&script(2), "track_script { up }\nnotify_stop /down\nnotify_master /up")
        + &file("", "").replace("web", "more").replace("id 7", "id 8").replace(".100", ".101");
    let parts = [
        "[\"/probe\", \"10.1.0.1\"]\nnodes = [\"server1\"]",
        "[\"/probe\", \"10.1.0.2\"]\nnodes = [\"server2\"]",
        "on = \"MASTER\"\ncommand = [\"/up\"]\nnodes = [\"server2\"]",
        "on = \"STOP\"\ncommand = [\"/down\"]\n\n",
        "have this instance.\nprefer = [\"server2\"]",
    ];
    assert_parts(&[&one, &two], &parts);
    let routes = |via: u8| format!("virtual_routes {{ 10.9.0.0/16 via 10.1.0.{via} }}");
    let add = "server2) /sbin/ip route del 10.9.0.0/16 via 10.1.0.8 proto 18 2>/dev/null; /sbin/ip \
               route prepend";
    assert_parts(&[&file("", &routes(7)), &backup("", &routes(8))], &[add]);
    let other = backup("", "").replace(".100", ".101");
    assert_parts(&[&file("", ""), &other], &["Not all files", "1.conf:6: 10.1.0.101"]);
    assert_parts(&[&file("", "@a nopreempt\n@^a notify_stop /x")], &["nodes = [\"server2\"]"]);
}

#[test]
fn failback_follows_from_all_keywords_together() {
    let weighted = |weight: i8| format!("vrrp_script up {{ script /up\nweight {weight} }}");
    let (track, differs) = ("track_script { up }", "keepalived does not move");
    for (top, inside, parts) in [
        ("", "", &["failback = \"on\"\nhold_off = \"1s\""][..]),
        ("", "preempt_delay 30", &["hold_off = \"30s\""]),
        ("", "nopreempt", &["failback = \"off\""]),
        ("", "nopreempt\nstate MASTER", &["failback = \"on\"", "0.conf:7: nopreempt"]),
        ("", "priority 50", &["failback = \"off\""]),
        (&weighted(-20), track, &["weight = 20", "!require_ready", "!and lifesign does"]),
        (&weighted(5), track, &["failback = \"on\"", "and lifesign does not"]),
        (&weighted(0), "track_script { up weight -30 }\nnopreempt", &["weight = 30", differs]),
    ] {
        assert_parts(&[&file(top, inside), &backup(top, inside)], parts);
    }
}

#[test]
fn a_sync_group_is_one_group_with_what_it_tracks() {
    let top = "vrrp_script up { script /up } vrrp_script soft { script /soft\nweight 5 }";
    let second = file("", "track_script { soft }").replace("web", "db").replace(".100", ".101");
    let sync = "vrrp_sync_group all {\ngroup { web db }\ntrack_script { up }\nnotify /tell\n}";
    let parts = [
        "name = \"all\"\n#",
        "addresses = [\"10.1.0.100/24@eth0\", \"10.1.0.101/24@eth0\"]",
        "command = [\"/up\"]",
        "[\"/tell\", \"GROUP\", \"all\", \"{state}\", \"0\"]",
        "!command = [\"/soft\"]",
        "0.conf:16: soft",
    ];
    assert_parts(&[&(file(top, "") + &second + sync)], &parts);
}

#[test]
fn routes_rules_and_virtual_servers_are_carried_over() {
    let inside = "virtual_routes {\n0.0.0.0/0 gw 10.1.0.7 table 7\n\
                  src 10.1.0.100 10.1.0.0/24 dev eth0\n}\n\
                  virtual_rules { from 10.1.0.100 table 7 }";
    let routes = "routes = [\"0.0.0.0/0 via 10.1.0.7 table 7\", \"10.1.0.0/24 dev eth0 src \
                  10.1.0.100 scope global prepend\"]\nrules = [\"from 10.1.0.100 table 7\"]";
    assert_parts(&[&file("virtual_server 10.1.0.100 80 { }", inside)], &[routes, "\"--check\""]);
    let scripts = file("", "notify_master /up").replace("10.1.0.100/24", "");
    assert_parts(&[&scripts], &["guard = \"stop\"", "command = [\"/up\"]"]);
}

/// A file with a line of most kinds. No word of it has the value that keepalived takes by itself.
const RICH: &str = "global_defs {\nrouter_id one\nvrrp_strict\nsmtp_server mail\nsmtp_alert\n\
    notification_email {\nroot@example.org\n}\nscript_user nobody\nvrrp_garp_interval 1\n}\n\
    net_namespace blue\nstatic_routes {\n}\nvrrp_script unused {\n}\nvrrp_script up {\n\
    script \"/up\" now\ninterval 2\ntimeout 3\nrise 4\nfall 5\nweight -6\nuser db\ninit_fail\n}\n\
    vrrp_track_process runs {\nprocess frontd --serve\nquorum 2\ndelay 1\n}\nvrrp_instance web {\n\
    interface eth1 surplus\nvirtual_router_id 7\npriority 120\npreempt_delay 9\nadvert_int 2\n\
    no_accept\nuse_vmac\nmisspelt 1\nunicast_src_ip 10.1.0.1\nunicast_peer {\n\
    10.1.0.2 min_ttl 9\n}\n\
    virtual_ipaddress {\n10.1.0.100/24 dev eth2 noprefixroute\n10.1.0.101/24 dev eth2\n}\n\
    virtual_routes {\n10.9.0.0/16 via 10.1.0.7 no_track\n}\ntrack_script {\nup\nnone\n}\n\
    track_process {\nruns\n}\ntrack_interface {\neth3 weight 7\n}\nnotify_fault /fault\n\
    notify_fault /again\nnotify_deleted /gone\nauthentication {\nauth_pass hush\n}\n}\n";

#[test]
fn each_word_changes_the_settings_or_is_reported_by_its_line() {
    let whole = imported_with(&[RICH], &Choices::default()).unwrap();
    assert!(!whole.contains("hush"), "{whole}");
    let keys = |text: &str| text.lines().filter(|it| !it.starts_with('#')).collect::<String>();
    let lines: Vec<&str> = RICH.lines().collect();
    for (at, line) in lines.iter().enumerate().filter(|(_, it)| !it.starts_with("auth_pass")) {
        let words: Vec<&str> = line.split(' ').collect();
        for gone in (0..words.len()).filter(|it| !["{", "}"].contains(&words[*it])) {
            let shorter = [&words[..gone], &words[gone + 1..]].concat().join(" ");
            let text = [&lines[..at], &[shorter.as_str()], &lines[at + 1..]].concat().join("\n");
            let without = imported_with(&[&text], &Choices::default());
            let remarks =
                whole.lines().filter_map(|it| it.strip_prefix(&format!("# - 0.conf:{}: ", at + 1)));
            let is_reported =
                remarks.into_iter().any(|it| it == words[0] || it.contains(words[gone]));
            let matters = without.is_err() || without.is_ok_and(|it| keys(&it) != keys(&whole));
            // The name of an instance or a script means nothing by itself.
            let is_name = gone == 1 && words[0].starts_with("vrrp_");
            assert!(matters || is_reported || is_name, "{} of {line}:\n{whole}", words[gone]);
        }
    }
}

#[test]
fn what_cannot_be_converted_is_refused_by_its_line() {
    let peers: String = (1..=254).map(|at| format!("10.2.0.{at}\n")).collect();
    let instances = "~SEQ(N, 40) vrrp_instance i${N} { virtual_ipaddress { 10.3.0.${N} } }";
    let checks = "track_interface {\n~SEQ(N, 17) eth${N}\n}";
    for (text, begin) in [
        (file("", "track_file { f }"), "0.conf:7: lifesign has no health check like `track_file`"),
        (file("", "track_interface { eth1 weight 2 reverse }"), "0.conf:7: `reverse`"),
        (file("", "virtual_ipaddress { $VIP/24 }"), "0.conf:7: \"$VIP/24\" is not an IP address"),
        (file("", "notify “/bin/up now”"), "0.conf:7: typographic quotes"),
        (file("", "priority {{ rank }}"), "0.conf:7: a whole number is missing; if the file is a"),
        (file("", &format!("unicast_peer {{\n{peers}}}")), "0.conf:23: there can be 16 servers"),
        (file(instances, ""), "0.conf:1: there can be 32 groups"),
        (file("", "") + &file("", "").replace("web", "db"), "0.conf:14: 10.1.0.100 is also in"),
        (file("", checks), "0.conf:8: lifesign cannot take this"),
        (file("", "").replace("10.1.0.100/24", ""), "0.conf:2: web has no virtual IP"),
        ("include conf.d/*".to_owned(), "0.conf:1: this matches no file"),
        (file(&"unknown\n".repeat(50_000), ""), "0.conf:2001: more than 2000 lines"),
    ] {
        let said = imported_with(&[&text], &Choices::default()).unwrap_err();
        assert!(said.starts_with(&format!("error: {begin}")), "{begin}: {said}");
    }
}

#[test]
fn any_file_ends_in_settings_or_in_errors_by_its_lines() {
    let odd =
        ["\"", "'", "\\", "{", "}", "$A=", "${A}", "@a ", "@^b ", "~SEQ(A,2)", "~LST({", "ä", "\n"];
    let pieces: Vec<&str> = RICH.split_inclusive([' ', '\n']).collect();
    let (mut state, mut accepted) = (1_usize, 0);
    let mut below = |end: usize| {
        state = state.wrapping_mul(1_103_515_245).wrapping_add(12_345);
        (state >> 8) % end
    };
    for _ in 0..400 {
        let mut text = pieces.clone();
        for _ in 0..=below(3) {
            let (at, other) = (below(text.len()), pieces[below(pieces.len())]);
            text[at] = [other, "", odd[below(odd.len())]][below(3)];
        }
        let other = RICH.replace("src_ip 10.1.0.1", "src_ip 10.1.0.2");
        match imported_with(&[text.concat().as_str(), &other][..=below(2)], &Choices::default()) {
            Ok(_) => accepted += 1,
            Err(said) => assert!(said.lines().all(|it| it.contains(".conf:")), "{said}"),
        }
    }
    assert!(accepted > 100, "{accepted}");
}

/// Returns the lines of the input that are listed for a decision.
fn open_lines(text: &str) -> String {
    let text = imported_with(&[text], &Choices::default()).unwrap();
    let open = text.split("\n\n").filter(|it| it.starts_with("# TO DO:"));
    open.flat_map(str::lines).filter(|line| line.starts_with("# - ")).collect()
}

#[test]
fn what_only_worked_within_keepalived_needs_a_decision() {
    let (folder, tracked) = (Folder::new("scripts"), "track_script { it }");
    let script = folder.path.join("watch");
    fs::write(&script, "# Watches.\npidof db || systemctl stop keepalived\n").unwrap();
    let check = |command: &str| format!("vrrp_script it {{ script \"{command}\" }}");
    let balancer =
        "virtual_server 10.1.0.100 80 {\nreal_server 10.1.0.5 80 {\nnotify_down /x\n}\n}";
    for (text, named) in [
        (file(&check(&script.to_string_lossy()), tracked), "watch:2"),
        (file(&check("killall -0 keepalived"), tracked), "0.conf:1: killall"),
        (file("", tracked) + &check("/bin/false"), "0.conf:7: it"),
        (file(balancer, ""), "0.conf:3: notify_down"),
        (file("global_defs { lvs_sync_daemon eth0 web }", ""), "lvs_sync_daemon"),
        (file("", "").replace("/24", "/24\nfd00::5/64"), "fd00::5"),
    ] {
        assert!(open_lines(&text).contains(named), "{named}: {}", open_lines(&text));
    }
    assert_eq!(open_lines(&file(&check("/bin/false"), tracked)), "");
    assert_parts(&[&file(balancer, "")], &["process = \"keepalived\""]);
}

#[test]
fn a_password_in_a_script_is_not_copied() {
    let top = "vrrp_script db { script \"/usr/bin/mysqladmin -phush ping\" }";
    let inside = "track_script { db }\nnotify_master \"/usr/bin/curl http://me:hush@web/\"";
    let said =
        imported_with(&[&file(top, inside), &backup(top, inside)], &Choices::default()).unwrap();
    assert!(!said.contains("hush") && said.contains("\"ping\""), "{said}");
}
