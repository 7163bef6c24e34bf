//! Scopes on a server with `eth0` in 10.77.0.0/24, `eth1` in 10.78.0.0/24, and `eth2` without an
//! address.

use lifesign_net::namespace::{Users, cable, enter};
use lifesign_net::virtual_ip::lease::EnforcerChoice;

use super::*;

const PAIR: &str = "version = 1\ncluster = 'web'\nkey_file = '/key'\n\
    node = [{ name = 'alpha' }, { name = 'beta' }]\n";
const WITNESS: &str = "quorum = ['majority', 'witness']\nwitness = [{ name = 'quorum' }]\n";
const NO_WITNESS: &str = "quorum = ['majority']\n";
const LAN: &str = "[[link]]\nname = 'lan'\nadapter = 'eth0'\n\
    members = { alpha = '10.77.0.1', beta = '10.77.0.2' }\n";
const CABLE: &str = "[[link]]\nname = 'cable'\nadapter = 'eth1'\n\
    members = { alpha = '10.78.0.1', beta = '10.78.0.2' }\n";
const ETHER: &str = "[[link]]\nname = 'ether'\nkind = 'ether'\nadapter = 'eth0'\n";

/// Returns the subject, the numbers of the links and the ping targets for a group with `address`.
fn judged(parts: &[&str], address: &str) -> Option<(Subject, Vec<u8>, Vec<String>)> {
    let text =
        format!("{PAIR}{}[[group]]\nname = 'www'\naddresses = ['{address}']", parts.concat());
    judged_in(&text)
}

fn judged_in(text: &str) -> Option<(Subject, Vec<u8>, Vec<String>)> {
    let settings = Config::parse("test.toml", text).unwrap();
    let me = NodeId::new(0).unwrap();
    let open = |link| Link::open(&settings.spec_of(link, me).unwrap()).unwrap();
    let links: Vec<Link> = settings.links.iter().map(open).collect();
    let groups = [settings.groups[0].addresses.clone()];
    let addresses = Addresses::open(&groups, EnforcerChoice::Auto).unwrap();
    let scopes = Survey { settings: &settings, me, links: &links, addresses: &addresses }.scopes();
    let scope = scopes.into_iter().find(|scope| !scope.groups.is_empty())?;
    let targets = scope.probes.iter().map(|probe| probe.target.to_string()).collect();
    Some((scope.subject, scope.links.iter().map(LinkId::number).collect(), targets))
}

#[test]
fn an_address_is_judged_by_what_can_answer_on_its_interface() {
    let name = "reachability::client_interfaces::scope::tests::\
                an_address_is_judged_by_what_can_answer_on_its_interface";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    cable::lay_silent("eth0", "far0", &[([10, 77, 0, 1].into(), 24)]).unwrap();
    cable::lay_silent("eth1", "far1", &[([10, 78, 0, 1].into(), 24)]).unwrap();
    cable::lay_silent("eth2", "far2", &[]).unwrap();
    let eth0 = |links: &[u8], targets: &[&str]| {
        let targets = targets.iter().map(ToString::to_string).collect();
        Some((Subject::Interface("eth0".to_owned()), links.to_vec(), targets))
    };
    let www = "10.77.0.100/24";
    let ping = "ping = ['10.77.0.254', '10.78.0.254', '10.79.0.254']\n";
    let lan = LAN.replace(" }", ", quorum = '10.77.0.9' }");
    let cable = CABLE.replace(" }", ", quorum = '10.78.0.9' }");
    assert_eq!(judged(&[WITNESS, &lan], www), None, "no other link");
    assert_eq!(judged(&[NO_WITNESS, LAN, CABLE], www), None, "no third party");
    assert_eq!(judged(&[WITNESS, LAN, &cable], www), None, "the witness is elsewhere");
    assert_eq!(judged(&[WITNESS, &lan, CABLE], www), eth0(&[0], &[]));
    assert_eq!(judged(&[WITNESS, &lan, ETHER], www), eth0(&[0], &[]), "IP comes first");
    let all = ["10.77.0.254", "10.78.0.254", "10.79.0.254"];
    assert_eq!(judged(&[NO_WITNESS, ping, CABLE, ETHER], www), eth0(&[1], &all));
    assert_eq!(judged(&[NO_WITNESS, ping, CABLE], www), eth0(&[], &all[..1]));
    let fenced = PAIR.replace("' }", "', fence = [{ agent = 'fence_x' }] }");
    let group = format!("[[group]]\nname = 'www'\nguard = 'fence'\naddresses = ['{www}']");
    let pair = format!("{fenced}quorum = ['majority', 'two-nodes']\n{ping}{LAN}{group}");
    assert_eq!(judged_in(&pair), eth0(&[0], &all), "a fenced pair");
    let tagged = format!("{ETHER}vlan = 7\n");
    assert_eq!(judged(&[NO_WITNESS, ping, CABLE, &tagged], www), eth0(&[], &all[..1]));
    let on_eth2 = "10.79.0.100/24@eth2";
    assert_eq!(judged(&[NO_WITNESS, ping, CABLE], on_eth2), None, "no address to ping from");
    let node = Some((Subject::Node, vec![0], Vec::new()));
    assert_eq!(judged(&[WITNESS, &lan, ETHER], on_eth2), node);
}
