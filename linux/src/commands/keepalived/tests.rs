//! Small files of keepalived, and what becomes of them.

use std::fs;

use super::*;
use crate::commands::linux_ha::NodeAddress;
use crate::settings::tests::Folder;

/// A machine of which nothing is known.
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
}

const MASTER: &str = "! first\nglobal_defs { router_id one }\n\
    vrrp_script chk { script \"killall -0 haproxy\"\n interval 2\n weight -20 }\n\
    vrrp_instance WEB\n{\n state MASTER\n interface eth0\n priority 150\n virtual_router_id 7\n\
    unicast_src_ip 10.1.0.1\n unicast_peer {\n 10.1.0.2\n }\n\
    virtual_ipaddress {\n 10.1.0.100/24\n 10.1.0.101 label eth0:1\n }\n\
    track_script { chk }\n track_interface {\n eth1\n }\n notify_master \"/bin/up now\"\n}\n";

fn imported(texts: &[&str], choices: &Choices) -> Result<String, String> {
    let folder = Folder::new("keepalived-import");
    let paths: Vec<PathBuf> =
        (0..texts.len()).map(|at| folder.path.join(format!("{at}.conf"))).collect();
    for (path, text) in paths.iter().zip(texts) {
        fs::write(path, text).unwrap();
    }
    let place = format!("{}/", folder.path.display());
    let told = import(&paths, choices, &Nowhere).map_err(|error| error.to_string());
    told.map(|text| text.replace(&place, "")).map_err(|text| text.replace(&place, ""))
}

#[test]
fn one_file_becomes_settings_with_what_is_missing_marked() {
    let text = imported(&[MASTER], &Choices::default()).unwrap();
    let settings = Settings::parse("test.toml", &text).unwrap();
    let group = &settings.groups[0];
    assert_eq!((group.name.as_str(), group.ready.len(), group.addresses.len()), ("WEB", 2, 2));
    assert_eq!(group.ready[0].probe.name(settings.node("alpha").unwrap()), "process haproxy");
    for part in [
        "members = { \"alpha\" = \"10.1.0.1\", \"server2\" = \"10.1.0.2\" }",
        "TO DO: write the host name",
        "TO DO: name a witness",
        "TO DO: put the best server first",
        "prefer = [\"alpha\", \"server2\"]",
        "\"10.1.0.101/24@eth0\"",
        "adapter = \"eth1\"",
        "holding) /bin/up now;;",
    ] {
        assert!(text.contains(part), "{part}:\n{text}");
    }
}

#[test]
fn two_files_and_options_leave_nothing_open() {
    let backup = MASTER.replace("router_id one", "router_id two").replace("150", "200");
    let backup = backup.replace("10.1.0.1\n", "10.1.0.9\n").replace("10.1.0.2", "10.1.0.1");
    let backup = backup.replace("10.1.0.9", "10.1.0.2");
    let witness = crate::commands::linux_ha::Witness {
        name: "quorum".to_owned(),
        ip: Some("10.1.0.3".parse().unwrap()),
    };
    let choices = Choices { witness: Some(witness), ..Choices::default() };
    let text = imported(&[MASTER, &backup], &choices).unwrap();
    assert_eq!(text.matches("TO DO:").count(), 1, "the heading alone:\n{text}");
    assert!(text.contains("prefer = [\"two\", \"one\"]"), "{text}");
}

#[test]
fn an_option_names_the_other_server() {
    let text = MASTER.replace("unicast_peer {\n 10.1.0.2\n }", "");
    let beta =
        NodeAddress { node: "beta".to_owned(), adapter: None, ip: "10.1.0.5".parse().unwrap() };
    let choices = Choices { addresses: vec![beta], ..Choices::default() };
    let text = imported(&[&text], &choices).unwrap();
    assert!(text.contains("\"beta\" = \"10.1.0.5\""), "{text}");
}

#[test]
fn what_cannot_be_said_is_refused_by_its_line() {
    for (from, to, line) in [
        ("notify_master", "track_file", "0.conf:24: track_file"),
        ("10.1.0.100/24", "$VIP/24", "0.conf:17: \"$VIP/24\" is not an IP address"),
        ("\"/bin/up now\"", "“/bin/up now”", "0.conf:24: typographic quotes"),
        ("interface eth0", "interface", "0.conf:9:"),
        ("\n}\n", "\n}\n}\n", "0.conf:26: this brace closes nothing"),
    ] {
        let text = MASTER.replacen(from, to, 1);
        assert_ne!(text, MASTER, "{from}");
        let said = imported(&[&text], &Choices::default()).unwrap_err();
        assert!(said.contains(line), "{line}: {said}");
    }
}

#[test]
fn virtual_routes_and_rules_become_those_of_the_group() {
    let blocks = " virtual_routes {\n 0.0.0.0/0 gw 10.1.0.7 table 7\n default6 via fd00::1\n}\n \
                  virtual_rules {\n from 10.1.0.100 table 7\n}\n track_interface";
    let text = imported(&[&MASTER.replace(" track_interface", blocks)], &Choices::default());
    let text = text.unwrap();
    let routes = "\nroutes = [\"0.0.0.0/0 via 10.1.0.7 table 7\", \"::/0 via fd00::1\"]\n\
                  rules = [\"from 10.1.0.100 table 7\"]\n";
    assert!(text.contains(routes), "{text}");
    assert_eq!(Settings::parse("test.toml", &text).unwrap().groups[0].services, []);
}

#[test]
fn what_moves_besides_addresses_becomes_services() {
    let text = MASTER.replace("! first", "virtual_server 10.1.0.100 80 {\n}");
    let text = text.replace(
        " track_interface",
        " virtual_routes {\n 10.9.0.0/16 via 10.1.0.7 advmss 1400\n}\n track_interface",
    );
    let text = imported(&[&text], &Choices::default()).unwrap();
    let settings = Settings::parse("test.toml", &text).unwrap();
    let names: Vec<&str> =
        settings.groups[0].services.iter().map(|service| service.name.as_str()).collect();
    assert_eq!(names, ["routes", "balancer"], "{text}");
}

#[test]
fn an_instance_without_addresses_is_what_its_scripts_do() {
    let text = MASTER.replace(" 10.1.0.100/24\n 10.1.0.101 label eth0:1\n", "");
    let text = imported(&[&text], &Choices::default()).unwrap();
    let settings = Settings::parse("test.toml", &text).unwrap();
    let group = &settings.groups[0];
    assert_eq!((group.guard, group.services.len()), (lifesign_core::group::Guard::Stop, 1));
    assert!(text.contains("start = [\"/bin/up\", \"now\"]"), "{text}");
    let silent = MASTER.replace(" 10.1.0.100/24\n 10.1.0.101 label eth0:1\n", "");
    let silent = silent.replace("notify_master", "notify_stop");
    let said = imported(&[&silent], &Choices::default()).unwrap_err();
    assert!(said.contains("WEB has neither an address nor a notify_master"), "{said}");
}

#[test]
fn scripts_keep_their_weights_and_their_arguments() {
    let file = MASTER.replace("notify_master \"/bin/up now\"", "notify /bin/one")
        + "vrrp_sync_group ALL {\n group { WEB }\n notify /bin/all\n}\n";
    let text = imported(&[&file], &Choices::default()).unwrap();
    let called = "holding) /bin/one INSTANCE 'WEB' MASTER 150; /bin/all GROUP 'ALL' MASTER 0;;";
    assert!(text.contains(called) && text.contains("weight = 20"), "{text}");
    let reversed = MASTER.replace("-20", "-20 reverse");
    let said = imported(&[&reversed], &Choices::default()).unwrap_err();
    assert!(said.contains("0.conf:5") && said.contains("reverse"), "{said}");
}
