//! Which configuration a node starts with, accepts and recovers, with real texts.

use std::path::Path;

use lifesign_core::change::{Next, Version};
use lifesign_core::group::Token;

use super::*;
use crate::config::sample::EXAMPLE;
use crate::state::active_config::Memory;

const ALPHA: NodeId = NodeId::new(0).unwrap();
/// The epoch of the active configuration, and that in which its file was read.
const EPOCH: u32 = 7;
const READ: u32 = 6;

fn loaded(text: &str) -> Loaded {
    Loaded::new(Config::parse("test.toml", text).unwrap(), text.to_owned())
}

fn edited(old: &str, new: &str) -> String {
    assert!(EXAMPLE.contains(old), "{old}");
    EXAMPLE.replacen(old, new, 1)
}

fn other_address() -> String {
    edited("10.77.0.100", "10.77.0.101")
}

fn known(text: &str) -> Known {
    Known::first(&loaded(text), (ALPHA, "alpha")).unwrap()
}

/// Returns the memory of a node whose record names the `active` text, and that has these `texts`.
fn memory(active: &str, texts: &[&str]) -> Memory {
    let version = Version { epoch: EPOCH, digest: known(active).digest() };
    Memory::Agreed(Box::new(Agreed {
        record: Record { version, accepted: None },
        read: LastRead { digest: known(EXAMPLE).plain(), epoch: READ },
        texts: texts.iter().map(|text| known(text).text()).collect(),
    }))
}

fn start(file: &str, memory: Memory) -> Outset {
    let file = loaded(file);
    let me = file.settings.node("alpha").unwrap();
    Outset::new(&file, (me, "alpha"), memory, |text| Ok::<_, Unfit>(loaded(text))).unwrap()
}

fn agreement(active: &str) -> Agreement {
    let outset = start(active, memory(active, &[active]));
    Agreement::new(outset, "alpha", Duration::ZERO)
}

#[test]
fn a_node_starts_with_what_it_remembers_and_else_with_its_file() {
    let (new, commented) = (&*other_address(), &*format!("# A comment.\n{EXAMPLE}"));
    // The file and the memory; then the active text, the proposed one, and the file's epoch.
    for (name, file, memory, active, proposed, epoch) in [
        ("empty disk", new, Memory::Empty, new, None, 0),
        ("no agreement", new, Memory::Unagreed, new, None, 0),
        ("same file", EXAMPLE, memory(EXAMPLE, &[EXAMPLE]), EXAMPLE, None, READ),
        ("a comment", commented, memory(EXAMPLE, &[EXAMPLE]), commented, None, READ),
        ("edited file", new, memory(EXAMPLE, &[EXAMPLE]), EXAMPLE, Some(new), EPOCH),
        ("outdated file", EXAMPLE, memory(new, &[EXAMPLE, new]), new, Some(EXAMPLE), READ),
        ("active text lost", EXAMPLE, memory(new, &[EXAMPLE]), EXAMPLE, None, READ),
        ("all texts lost", new, memory(EXAMPLE, &[]), new, None, 0),
    ] {
        let outset = start(file, memory);
        assert_eq!(outset.in_force.file.source, active, "{name}");
        assert_eq!(outset.read.as_ref().map(|it| &*it.file.source), proposed, "{name}");
        assert_eq!(outset.last_read.epoch, epoch, "{name}");
    }
}

#[test]
fn a_file_that_is_new_at_a_start_follows_the_change_that_is_under_way() {
    let (next, later) = (other_address(), edited("10.77.0.100", "10.77.0.102"));
    let Memory::Agreed(mut agreed) = memory(EXAMPLE, &[EXAMPLE, &next]) else { unreachable!() };
    agreed.record.accepted = Some(Next { ballot: Token(1), digest: known(&next).digest() });
    let epoch_of = |file| start(file, Memory::Agreed(agreed.clone())).last_read.epoch;
    assert_eq!([epoch_of(&next), epoch_of(&later)], [EPOCH, EPOCH + 1]);
}

#[test]
fn a_node_keeps_its_number_when_the_file_lists_it_elsewhere() {
    let swapped = edited(
        "name = \"alpha\"\nvotes = 1\n[[node]]\nname = \"beta\"",
        "name = \"beta\"\n[[node]]\nname = \"alpha\"",
    );
    assert_eq!(start(&swapped, memory(EXAMPLE, &[EXAMPLE])).me, ALPHA);
    assert_ne!(start(&swapped, Memory::Empty).me, ALPHA);
}

#[test]
fn the_paths_of_the_file_count_while_its_other_changes_wait() {
    let file = other_address().replace("/etc/lifesign/key", "/etc/key");
    let running = start(&file, memory(EXAMPLE, &[EXAMPLE])).running();
    assert_eq!(running.key_file, Path::new("/etc/key"));
    assert_eq!(running.groups[0].addresses, loaded(EXAMPLE).settings.groups[0].addresses);
}

#[test]
fn a_text_counts_only_with_the_digest_that_it_claims() {
    let (agreement, new) = (agreement(EXAMPLE), other_address());
    let text = known(&new).text();
    assert!(agreement.received(&text, &loaded(&new)).is_some());
    assert!(agreement.received(&text, &loaded(EXAMPLE)).is_none());
}

#[test]
fn a_recovery_takes_the_file_only_without_the_active_text() {
    let (agreement, gone, new) = (agreement(EXAMPLE), ["beta".to_owned()], other_address());
    let recovered = |has_text, file: &str| {
        let known = agreement.recovered(&gone, has_text, &loaded(file))?;
        assert_eq!(known.terms().gone, [NodeId::new(1).unwrap()].into_iter().collect());
        Ok(known.file.source)
    };
    assert_eq!(recovered(true, &new).as_deref(), Ok(EXAMPLE));
    assert_eq!(recovered(false, &new), Ok(new.clone()));
    for file in [EXAMPLE.replace("alpha", "gamma"), edited("\"web\"", "\"other\"")] {
        assert_eq!(recovered(false, &file), Err(Unrecoverable::NotListed));
    }
}

#[test]
fn a_removed_node_starts_with_a_number_that_the_next_configuration_leaves_to_it() {
    let with = |names: &[&str]| {
        let nodes: String = names.iter().map(|it| format!("[[node]]\nname = '{it}'\n")).collect();
        let members = (1..).zip(names).map(|(at, it)| format!("{it} = '10.0.0.{at}'\n"));
        format!(
            "version = 1\ncluster = 'c'\nkey_file = '/k'\n{nodes}\
             [[link]]\nname = 'lan'\ninterface = 'eth0'\n[link.members]\n{}",
            members.collect::<String>()
        )
    };
    let (active, own) = (with(&["a", "b"]), with(&["a", "b", "alpha"]));
    for (next, number) in [
        (with(&["a", "b"]), 2),
        (with(&["a", "b", "c"]), 3),
        (with(&["a", "b", "c", "d", "alpha"]), 4),
    ] {
        assert_eq!(start(&own, memory(&active, &[&active, &next])).me.number(), number, "{next}");
    }
}

#[test]
fn a_node_starts_with_the_watchdog_of_its_file_while_that_waits_for_agreement() {
    let with = |names: &[&str], device: &str| {
        let nodes: String =
            names.iter().map(|name| format!("[[node]]\nname = '{name}'\n")).collect();
        format!(
            "version = 1\ncluster = 'c'\nkey_file = '/k'\n[watchdog]\ndevice = '{device}'\n{nodes}\
             [[link]]\nname = 'lan'\nkind = 'ether'\ninterface = 'eth0'\n"
        )
    };
    let own = with(&["alpha", "a", "b"], "/dev/own");
    for names in [["a", "b"], ["a", "alpha"]] {
        let active = with(&names, "/dev/other");
        let outset = start(&own, memory(&active, &[&active]));
        let watchdog = outset.running().watchdog.unwrap();
        assert_eq!(watchdog.device(outset.me), Some(Path::new("/dev/own")), "{names:?}");
    }
}

#[test]
fn replaced_texts_are_kept_as_far_as_there_is_room() {
    for (padding, kept) in [(0, 10), (SPARE_BYTES, SPARE_TEXTS)] {
        let mut agreement = agreement(EXAMPLE);
        let text =
            |host| edited("10.77.0.100", &format!("10.77.0.{host}")) + "#" + &"-".repeat(padding);
        let all: Vec<Known> = (101..111).map(|host| known(&text(host))).collect();
        all.iter().for_each(|it| agreement.keep(it));
        let latest = all.iter().rev().take_while(|it| agreement.text(it.digest()).is_some());
        assert_eq!(latest.count(), kept);
    }
}

#[test]
fn another_key_of_a_storage_fence_waits_for_all_nodes_and_restarts_the_fenced_groups() {
    let with = |key: &str| {
        let node = |name, key| {
            format!(
                "[[node]]\nname = '{name}'\n[[node.fence]]\nagent = 'fence_scsi'\n\
                 parameters = {{ key = '{key}', devices = '/dev/sdb' }}\n"
            )
        };
        format!(
            "version = 1\ncluster = 'c'\nkey_file = '/k'\n{}{}[[link]]\nname = 'lan'\n\
             interface = 'eth0'\nmembers = {{ alpha = '10.0.0.1', beta = '10.0.0.2' }}\n\
             [[group]]\nname = 'www'\naddresses = ['10.0.0.8/24']\n\
             [[group]]\nname = 'files'\naddresses = ['10.0.0.9/24']\nguard = 'fence'\n",
            node("alpha", "a1"),
            node("beta", key)
        )
    };
    let outset = start(&with("b2"), memory(&with("b1"), &[&with("b1")]));
    assert_eq!(outset.running().nodes[1].fence[0].parameters[0].value, "b1");
    let (active, next) = (outset.in_force, outset.read.expect("a proposal"));
    let restarted = active.compare(&next).terms.restarted;
    assert_eq!(restarted.iter().collect::<Vec<_>>(), [next.agreed.group("files").unwrap()]);
    assert_ne!(active.plain(), next.plain());
    let digest = |key| next.followed_by(&loaded(&with(key)), (ALPHA, "alpha")).unwrap().digest();
    assert_eq!(["b1", "b2", "b3"].map(|key| digest(key) == next.digest()), [false, true, false]);
}

#[test]
fn a_node_does_not_start_with_its_old_programs_if_its_file_has_exchanged_them() {
    let with = |programs: [&str; 2]| {
        let group = |(at, program)| {
            format!(
                "[[group]]\nname = 'g{at}'\naddresses = ['10.9.0.{at}/24']\nguard = 'stop'\n\
                 service = [{{ name = 'app', start = ['/{program}'], stop = ['/stop'] }}]\n"
            )
        };
        (1..).zip(programs).map(group).fold(EXAMPLE.to_owned(), |text, group| text + &group)
    };
    let (active, exchanged) = (with(["pg", "nfs"]), with(["nfs", "pg"]));
    let starts = |file: &str| start(file, memory(&active, &[&active])).refusal.is_none();
    assert!(!starts(&exchanged));
    assert!(!starts(&exchanged.replace("10.9.0.1", "10.9.0.3")));
    assert!(starts(&with(["new", "nfs"])));
    let unresolved = |file: &str| file.replace("10.77.0.9", "witness.invalid");
    assert!(starts(&unresolved(&active)) && !starts(&unresolved(&exchanged)));
}

#[test]
fn a_service_of_every_node_leaves_a_removed_group_only_with_the_agreement() {
    let proxy = "service = [{ name = 'proxy', agent = 'lsb:proxy', everywhere = true }]\n";
    let group = |at: u8| format!("[[group]]\nname = 'g{at}'\naddresses = ['10.9.0.{at}/24']\n");
    let active = format!("{EXAMPLE}{}{proxy}{}", group(1), group(2));
    let file = format!("{EXAMPLE}{}{proxy}", group(2));
    let running = start(&file, memory(&active, &[&active])).running();
    let owners = running.groups.iter().filter(|group| !group.everywhere.is_empty());
    assert_eq!(owners.map(|group| &group.name).collect::<Vec<_>>(), ["g1"]);
}

#[test]
fn a_service_loses_its_floor_or_its_wait_only_when_the_nodes_agree() {
    let with = |keys: &[&str]| {
        let commands: String =
            keys.iter().map(|key| format!("{key} = ['/db', '{key}']\n")).collect();
        format!(
            "version = 1\ncluster = 'c'\nkey_file = '/k'\n[[node]]\nname = 'alpha'\n[[node]]\n\
             name = 'beta'\n[[link]]\nname = 'lan'\ninterface = 'eth0'\n\
             members = {{ alpha = '10.0.0.1', beta = '10.0.0.2' }}\n[[group]]\nname = 'db'\n\
             guard = 'stop'\naddresses = ['10.0.0.9/24']\n[[group.service]]\nname = 'db'\n\
             promotable = {}\n{commands}",
            keys.contains(&"promote")
        )
    };
    let keys = ["start", "stop", "monitor", "promote", "demote", "follow", "score", "copy"];
    let synchronous = [&keys[..], &["caught_up", "wait_for"]].concat();
    let files = [with(&keys[..3]), with(&keys), with(&synchronous)];
    let protection = |settings: &Config| {
        let replicated = settings.groups[0].replicated();
        replicated.map_or(0, |replicated| 1 + usize::from(replicated.is_synchronous))
    };
    for (old, active) in files.iter().enumerate() {
        for (new, file) in files.iter().enumerate() {
            let outset = start(file, memory(active, &[active]));
            assert_eq!(protection(&outset.running()), old.max(new), "from {old} to {new}");
            assert_eq!(outset.read.is_some(), old != new, "from {old} to {new}");
        }
    }
    let me = (ALPHA, "alpha");
    let agreed = known(&files[2]).followed_by(&loaded(&files[0]), me).unwrap();
    // A node that had this file from the start sees no change, and finds the mark of the others.
    assert!(known(&files[0]).markings(me).iter().any(|marked| marked.digest() == agreed.digest()));
    let is_active =
        |file| agreed.followed_by(&loaded(file), me).unwrap().digest() == agreed.digest();
    assert_eq!(files.each_ref().map(|file| is_active(file)), [true, false, false]);
}
