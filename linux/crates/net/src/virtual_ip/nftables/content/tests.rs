//! Each table that lifesign keeps, altered in each way.

use lifesign_core::time::Duration;
use lifesign_os::clock;

use super::super::super::Addresses;
use super::super::super::lease::Enforcer;
use super::super::super::netlink::steps::{run, taken};
use super::super::super::subject::Subject;
use super::super::super::under_test::await_that;
use super::super::super::upkeep::Upkeep;
use super::super::saved::{SERVICES, hold, is_answered, lay, open, use_nat};
use super::super::{Extension, now_us};
use super::*;
use crate::namespace::{Users, enter};

const LEASE_MS: u64 = 600_000;

/// Each table with one of its chains, and one of its sets that has elements.
const TABLES: [(&str, &str, &str); 6] = [
    ("inet lifesign", "input", "known4"),
    ("arp lifesign", "output", "own4"),
    ("netdev lifesign", "out", ""),
    ("arp lifesign_adapters", "output", "adapters"),
    ("ip lifesign_nat", "prerouting", "known4"),
    ("ip6 lifesign_nat", "input", "known6"),
];

/// Lists a table without the times of its elements, and without the numbers in names of chains.
fn listed(table: &str) -> Vec<String> {
    let ruleset = run("nft list ruleset");
    let text = ruleset.split("table ").find(|it| it.starts_with(&format!("{table} {{")));
    let (mut words, mut kept) =
        (text.unwrap_or_default().split([' ', '\t', '\n', ',']), Vec::new());
    let mut is_guard = false;
    while let Some(word) = words.next() {
        is_guard = word == "guard" || (is_guard && word != "chain");
        match word {
            "timeout" | "expires" => drop(words.next()),
            _ if is_guard || word.is_empty() => {}
            _ if word.starts_with("out") => kept.push(word.replace(char::is_numeric, "")),
            _ => kept.push(word.to_owned()),
        }
    }
    // Elements come in any order.
    kept.sort_unstable();
    kept
}

/// Returns the full name of the first chain whose name begins so, and the handle of its first rule.
fn first_rule(table: &str, chain: &str) -> (String, String) {
    let text = run(&format!("nft -a list table {table}"));
    let rest = &text[text.find(&format!("chain {chain}")).unwrap()..];
    let word = |text: &str, at| text.split_whitespace().nth(at).unwrap().to_owned();
    (word(rest, 1), word(rest.split("# handle").nth(2).unwrap(), 0))
}

/// Does what the daemon does over time, until a table is as it was.
fn await_table(addresses: &mut Addresses, groups: &[usize], table: &str, before: &[String]) {
    await_that(table, || {
        let now = clock::now();
        for group in groups {
            addresses.renew(*group, now + Duration::from_millis(LEASE_MS), now).unwrap();
        }
        addresses.upkeep = Upkeep::default();
        addresses.keep_up(now);
        addresses.lease.note_installed();
        listed(table) == before
    });
}

#[test]
fn every_table_is_restored_however_it_was_altered() {
    let name = "virtual_ip::nftables::content::tests::\
                every_table_is_restored_however_it_was_altered";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    lay();
    use_nat();
    let mut addresses = open(Enforcer::Nftables);
    addresses.start_threads().unwrap();
    // The table for NAT is kept also while no connection is tracked.
    run("conntrack -F");
    hold(&mut addresses, LEASE_MS);
    let others = run("nft -a list table inet own");
    for (table, chain, set) in TABLES {
        let before = listed(table);
        assert!(before.contains(&"drop".to_owned()), "{before:?}");
        for line in [
            "flush table TABLE",
            "flush chain TABLE CHAIN",
            "delete rule TABLE CHAIN handle RULE",
            "replace rule TABLE CHAIN handle RULE accept",
            "insert rule TABLE CHAIN accept",
            "add chain TABLE CHAIN { policy drop ; }",
            "add chain TABLE more",
            "add table TABLE { flags dormant ; }",
            "flush set TABLE SET",
            "delete table TABLE",
        ] {
            if line.contains("SET") && set.is_empty() {
                continue;
            }
            let (chain, rule) = first_rule(table, chain);
            let line = line.replace("TABLE", table).replace("CHAIN", &chain);
            println!("{line}");
            run(&format!("nft {}", line.replace("RULE", &rule).replace("SET", set)));
            // The other group stays closed and open as it was, without a renewal of its own.
            await_table(&mut addresses, &[0], table, &before);
        }
    }
    await_that("the holder answers", || SERVICES.into_iter().all(is_answered));
    assert_eq!(run("nft -a list table inet own"), others);
    addresses.close().unwrap();
}

#[test]
fn a_standby_restores_its_tables_and_opens_nothing_that_it_has_released() {
    let name = "virtual_ip::nftables::content::tests::\
                a_standby_restores_its_tables_and_opens_nothing_that_it_has_released";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    lay();
    let mut addresses = open(Enforcer::Nftables);
    // The group without a link-local address, whose elements would outlast a release.
    let now = clock::now();
    addresses.acquire(1, now + Duration::from_millis(LEASE_MS), now).unwrap();
    addresses.release(1).unwrap();
    let before = listed("inet lifesign");
    for line in ["flush table inet lifesign", "add element inet lifesign live4 { 10.77.0.100 }"] {
        run(&format!("nft {line}"));
        assert_ne!(listed("inet lifesign"), before);
        await_table(&mut addresses, &[], "inet lifesign", &before);
    }
    addresses.close().unwrap();
}

fn granted() -> (Nftables, [Subject; 1], Extension) {
    let subjects = [std::net::IpAddr::from([10, 77, 0, 100]).into()];
    let mut tables = Nftables::open(&subjects, &[], &[]).unwrap();
    let deadline_us = now_us() + LEASE_MS * 1000;
    let to = Extension { deadline_us, closed_until_us: deadline_us, is_closed_longer: true };
    tables.grant(&subjects, to).unwrap();
    (tables, subjects, to)
}

#[test]
fn a_table_that_is_deleted_between_two_inspections_ends_no_lease() {
    let name = "virtual_ip::nftables::content::tests::\
                a_table_that_is_deleted_between_two_inspections_ends_no_lease";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let (mut tables, subjects, to) = granted();
    run("nft delete table arp lifesign");
    tables.inspected_us = Some(now_us());
    assert_eq!(tables.renew(&subjects, to), Ok(()));
}

#[test]
fn own_changes_cost_no_comparison_and_those_of_others_no_new_table() {
    let name = "virtual_ip::nftables::content::tests::\
                own_changes_cost_no_comparison_and_those_of_others_no_new_table";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let (mut tables, subjects, to) = granted();
    tables.renew(&subjects, to).unwrap();
    let added = std::net::IpAddr::from([10, 77, 0, 7]).into();
    tables.replace(&[&tables.subjects[..], &[added]].concat()).unwrap();
    let before = taken();
    assert_eq!((tables.inspect(), taken() - before), (Finding::Untouched, 1));
    run("nft add table inet own");
    assert_eq!([(); 2].map(|()| tables.inspect()), [Finding::Intact, Finding::Untouched]);
}

#[test]
fn what_others_alter_around_an_own_change_is_not_taken_for_intended() {
    let name = "virtual_ip::nftables::content::tests::\
                what_others_alter_around_an_own_change_is_not_taken_for_intended";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let (mut tables, ..) = granted();
    let flush = || drop(run("nft flush chain inet lifesign input"));
    flush();
    tables.amend_tables(|_| Ok(())).unwrap();
    assert_eq!(tables.inspect(), Finding::Altered);
    let disturbed = |tables: &mut Nftables| tables.install(&Family::ADDRESSES).map(|()| flush());
    tables.replace_tables(&Family::ADDRESSES, disturbed).unwrap();
    assert_eq!(tables.inspect(), Finding::Altered);
}

/// New tables would close every address for a moment.
#[test]
fn other_addresses_cost_no_new_table_while_others_change_the_ruleset() {
    let name = "virtual_ip::nftables::content::tests::\
                other_addresses_cost_no_new_table_while_others_change_the_ruleset";
    let Some(_) = enter(name, Users::New).unwrap() else { return };
    let (mut tables, ..) = granted();
    let others = std::thread::spawn(|| {
        (0..100).for_each(|number| drop(run(&format!("nft add table ip own{number}"))));
    });
    for ip in SERVICES.into_iter().cycle().take_while(|_| !others.is_finished()) {
        tables.replace(&[ip.parse::<std::net::IpAddr>().unwrap().into()]).unwrap();
        assert_ne!(tables.inspect(), Finding::Altered);
    }
    others.join().unwrap();
}
