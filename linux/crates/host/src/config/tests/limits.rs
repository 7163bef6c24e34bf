//! How much there can be of everything, and how a machine finds its node.

use lifesign_core::node::NodeId;

use super::super::{Config, LONGEST_FILE, health_check, key, service, value};
use super::EXAMPLE;

/// Returns a file with `groups` groups of `addresses` addresses.
fn hoster(groups: usize, addresses: usize) -> String {
    let (head, _) = EXAMPLE.split_once("[[group]]").unwrap();
    let group = |group: usize| {
        let all: Vec<String> = (0..addresses)
            .map(|at| format!("10.{}.{}.{}/8", group + 1, at / 250, at % 250))
            .collect();
        format!("[[group]]\nname = \"g{group}\"\naddresses = {all:?}\n")
    };
    head.to_owned() + &(0..groups).map(group).collect::<String>()
}

#[test]
fn all_groups_together_have_as_many_addresses_as_one_server_can_hold() {
    for (groups, addresses) in [(5, 50), (1, 512), (32, 16)] {
        Config::parse("test.toml", &hoster(groups, addresses)).unwrap();
    }
    for (groups, addresses, total) in [(1, 513, 513), (3, 200, 600), (32, 100, 3200)] {
        let mistakes = Config::parse("test.toml", &hoster(groups, addresses)).unwrap_err();
        let said = mistakes.to_string();
        assert_eq!(mistakes.list().len(), 1, "{said}");
        for part in [format!("{total} virtual IPs are too many"), "can have 512".to_owned()] {
            assert!(said.contains(&part), "{said}");
        }
    }
}

#[test]
fn a_machine_finds_its_node_by_its_short_or_full_name_in_any_case() {
    let settings = |alpha: &str| {
        let text = EXAMPLE.replace("\"alpha\"", &format!("{alpha:?}"));
        let text = text.replace("alpha =", &format!("{alpha:?} ="));
        Config::parse("test.toml", &text).unwrap()
    };
    for (node, host, is_found) in [
        ("alpha", "alpha", true),
        ("alpha", "ALPHA", true),
        ("alpha", "alpha.example.org", true),
        ("Alpha.example.org", "alpha", true),
        ("alpha.example.org", "alpha.example.com", false),
        ("alpha", "alphabet", false),
        ("alpha", "al", false),
        ("alpha", "", false),
    ] {
        let found = settings(node).node_of_host(host);
        assert_eq!(found, NodeId::new(0).filter(|_| is_found), "{node} on {host}");
    }
    let two = settings("beta.example.org");
    assert_eq!(two.node_of_host("beta"), NodeId::new(1), "the exact name comes first");
}

#[test]
fn the_manual_states_the_limits() {
    use lifesign_core::{group, node};
    let page = include_str!("../../../../../docs/settings.md");
    for (what, most) in [
        ("nodes", node::MAX_NODES),
        ("witnesses", node::MAX_WITNESSES),
        ("links", node::MAX_LINKS),
        ("groups", group::MAX_GROUPS),
        ("virtual IPs of all groups together", lifesign_net::virtual_ip::MAX_ADDRESSES),
        ("services of one group", service::MOST_SERVICES),
        ("health checks of one group (`[[group.ready]]`)", health_check::MOST),
        ("characters of a name", value::LONGEST_NAME),
        ("bytes of a configuration file", usize::try_from(LONGEST_FILE).unwrap()),
        ("bytes of a key file", usize::try_from(key::LONGEST).unwrap()),
    ] {
        assert!(page.contains(&format!("\n| {what} | {most} |\n")), "{what}: {most}");
    }
}
