//! Fences as they are written, and what is said of wrong ones.

use super::*;
use crate::config::Config;
use crate::config::model::fence::means_against;
use crate::config::sample::{EXAMPLE, SERIAL};

/// Returns the example with `lines` in the table of alpha.
fn with(source: &str, lines: &str) -> Result<Config, String> {
    let text = source.replacen("name = \"alpha\"\n", &format!("name = \"alpha\"\n{lines}\n"), 1);
    Config::parse("test.toml", &text).map_err(|mistakes| mistakes.to_string())
}

fn fences(lines: &str) -> Vec<Fence> {
    let lines = format!("votes = 1\n{lines}");
    let source = EXAMPLE.replace("votes = 1\n", "");
    with(&source, &lines).unwrap_or_else(|text| panic!("{text}")).nodes[0].fence.clone()
}

#[test]
fn a_plug_in_may_have_a_parameter_for_the_name_of_a_node() {
    let told = "parameters = { nodename = \"alpha\" }";
    let plug_in = fences(&format!("[[node.fence]]\nagent = \"external/dracmc-telnet\"\n{told}"));
    assert_eq!(plug_in[0].parameters[0].name, "nodename");
    let lines = format!("[[node.fence]]\nagent = \"fence_ipmilan\"\n{told}");
    let said = with(EXAMPLE, &lines).unwrap_err();
    assert!(said.contains("lifesign sets it to the node to be fenced"), "{said}");
}

#[test]
fn fences_come_in_order_or_by_level() {
    let two = fences(
        "[[node.fence]]\nagent = \"fence_ipmilan\"\naction = \"off\"\nlimit = \"20s\"\n\
         parameters = { ip = \"10.0.0.11\", lanplus = \"1\" }\n\
         secrets = { password = \"/etc/lifesign/alpha\" }\n\
         [[node.fence]]\nagent = \"external/ipmi\"",
    );
    assert_eq!(two[0].kind, Kind::Rhcs("fence_ipmilan".to_owned()));
    assert_eq!((two[0].manner, two[0].level), (FenceMethod::Off, 1));
    assert_eq!(two[0].limit, Duration::from_millis(20_000));
    assert_eq!(two[0].parameters[1].name, "lanplus");
    assert_eq!(two[0].secrets[0].value, "/etc/lifesign/alpha");
    assert_eq!(two[1].kind, Kind::External("ipmi".to_owned()));
    assert_eq!((two[1].manner, two[1].level, two[1].limit), (FenceMethod::Reboot, 2, LIMIT));
    let together = fences(
        "[[node.fence]]\nagent = \"/opt/fence_one\"\nlevel = 2\n\
         [[node.fence]]\nagent = \"/opt/external/two\"\nlevel = 2",
    );
    assert!(together.iter().all(|fence| fence.level == 2));
    assert_eq!(together[1].kind, Kind::External("/opt/external/two".to_owned()));
}

#[test]
fn a_reset_line_comes_first_where_it_is_not_placed() {
    let settings = with(SERIAL, "[[node.fence]]\nagent = \"fence_one\"").unwrap();
    let alpha = settings.node("alpha").unwrap();
    let means = means_against(&settings, alpha);
    assert_eq!((means[1].manner, means[1].level), (FenceMethod::Line, 0));
    let lines = "[[node.fence]]\nagent = \"fence_one\"\n[[node.fence]]\nagent = \"dongle\"";
    let settings = with(SERIAL, lines).unwrap();
    let means = means_against(&settings, alpha);
    assert_eq!((means.len(), means[1].manner, means[1].level), (2, FenceMethod::Line, 2));
}

#[test]
fn who_is_fenced_by_what_must_be_the_same_everywhere() {
    let source = EXAMPLE.replace("votes = 1\n", "");
    let digest = |lines: &str| with(&source, lines).unwrap().digest();
    let one = digest("[[node.fence]]\nagent = \"fence_one\"");
    assert_ne!(one, Config::parse("test.toml", &source).unwrap().digest());
    assert_ne!(one, digest("[[node.fence]]\nagent = \"fence_two\""));
    assert_ne!(one, digest("[[node.fence]]\nagent = \"fence_one\"\naction = \"off\""));
    let told = "[[node.fence]]\nagent = \"fence_one\"\nparameters = { ip = \"10.0.0.1\" }";
    assert_eq!(one, digest(told), "parameters may differ");
}

#[test]
fn wrong_fences_are_said_where_they_stand() {
    let fence = "[[node.fence]]\nagent = \"fence_one\"\n";
    for (lines, expected) in [
        ("[[node.fence]]\nlevel = 1", "has no `agent`"),
        ("[[node.fence]]\nagent = \"ipmilan\"", "there is no such kind of fence agent"),
        ("[[node.fence]]\nagent = \"/opt/one\"", "the kind of agent is missing"),
        ("[[node.fence]]\nagent = \"external/a b\"", "this is not a valid plug-in name"),
        ("[[node.fence]]\nagent = \"fence_ack_manual\"", "lifesign fence confirm NODE"),
        ("[[node.fence]]\nagent = \"dongle\"", "no dongle has a reset line to alpha"),
        (&format!("{fence}action = \"reset\""), "write \"reboot\""),
        (&format!("{fence}action = \"offf\""), "did you mean \"off\"?"),
        (&format!("{fence}level = 10"), "must be 1 to 9"),
        (&format!("{fence}limit = 5"), "put it in quotes, with its unit"),
        (&format!("{fence}paramters = {{}}"), "did you mean \"parameters\"?"),
        (&format!("{fence}parameters = {{ action = \"off\" }}"), "lifesign sets this itself"),
        (
            &format!("{fence}parameters = {{ pcmk_delay = \"1\" }}"),
            "parameters belong to Pacemaker",
        ),
        (&format!("{fence}parameters = {{ \"a b\" = \"1\" }}"), "no parameter is called"),
        (&format!("{fence}parameters = {{ a = \"1\\n2\" }}"), "more than one line"),
        (&format!("{fence}parameters = {{ a = 1.5 }}"), "`a` must be a string in quotes"),
        (
            &format!("{fence}parameters = {{ a = \"{}\" }}", "x".repeat(2100)),
            "the parameters are too long",
        ),
        (
            &format!("{fence}parameters = {{ a = \"1\" }}\nsecrets = {{ a = \"/a\" }}"),
            "`a` appears twice",
        ),
        (&format!("{fence}level = 1\n{fence}"), "this fence has no `level`"),
        (
            &format!("{fence}level = 1\n[[node.fence]]\nagent = \"dongle\"\nlevel = 1"),
            "a dongle cannot share a level with other fences",
        ),
        (&fence.repeat(MOST + 1), "are too many"),
    ] {
        let source = EXAMPLE.replace("votes = 1\n", "");
        let text = with(&source, lines).unwrap_err();
        assert!(text.contains(expected), "{expected} is not in\n{text}");
        assert!(text.contains("--> test.toml:"), "{text}");
    }
}

#[test]
fn a_password_in_the_settings_is_refused_and_not_shown() {
    let fence = "[[node.fence]]\nagent = \"fence_one\"\n";
    let source = EXAMPLE.replace("votes = 1\n", "");
    for lines in [
        "parameters = { passwd = \"hush-hush\", what = 1 }",
        "parameters = { snmp_auth_password = \"hush-hush\" }",
        "secrets = { password = \"hush-hush\" }",
    ] {
        let text = with(&source, &format!("{fence}{lines}")).unwrap_err();
        assert!(!text.contains("hush"), "{text}");
        assert!(text.contains("file of mode 600") && text.contains("***"), "{text}");
    }
}

#[test]
fn storage_fences_need_a_key_for_each_node_in_the_form_that_the_agents_find() {
    let fence = |key: &str| {
        let parameters = format!("parameters = {{ devices = '/dev/sdb', key = '{key}' }}");
        format!("[[node.fence]]\nagent = 'fence_scsi'\n{parameters}")
    };
    let read = |alpha: &str, beta: &str| {
        let beta = format!("name = \"beta\"\n{beta}\n");
        with(&EXAMPLE.replace("votes = 1\n", "").replacen("name = \"beta\"\n", &beta, 1), alpha)
    };
    let own = &read(&fence("a1"), &fence("b2")).unwrap().nodes[0].fence[0];
    assert!(own.kind.is_storage() && own.manner == FenceMethod::Off);
    for (alpha, beta, part) in [
        (fence("a1"), String::new(), "is missing for beta"),
        (fence("a1"), fence("a1"), "has the `key` of alpha"),
        (fence("A1"), fence("b2"), "needs the parameter `key`"),
        (fence("0xa1"), fence("b2"), "needs the parameter `key`"),
        (fence("01"), fence("b2"), "needs the parameter `key`"),
        (fence("a1").replace("devices", "other"), fence("b2"), "needs the parameter `devices`"),
        (fence("a1") + "\naction = 'reboot'", fence("b2"), "cannot reboot"),
    ] {
        let said = read(&alpha, &beta).unwrap_err();
        assert!(said.contains(part), "{alpha}: {said}");
    }
}
