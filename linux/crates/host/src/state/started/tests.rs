//! What is read of records that are whole, damaged, old or somebody else's.

use std::os::unix::fs::PermissionsExt;

use lifesign_test_runner::files::Folder;

use super::*;
use crate::config::sample::{EXAMPLE, example};

fn started() -> Started {
    let group = example().groups.remove(0);
    Started { terms: Terms::of(&group), token: Some(7), missing: 0, services: group.services }
}

fn record(folder: &Folder, boot: &str) -> Record {
    Record { folder: folder.path.join("started"), boot: boot.to_owned() }
}

fn fault(record: &Record) -> Option<Fault> {
    record.load().error.map(|error| error.fault)
}

#[test]
fn a_group_is_there_until_it_has_stopped_or_the_machine_has_booted() {
    let folder = Folder::new("started");
    let (first, second) = (record(&folder, "first"), record(&folder, "second"));
    first.save(1, &started()).unwrap();
    assert_eq!(first.load().groups, [Started::default(), started()]);
    first.save(1, &Started::default()).unwrap();
    assert_eq!(first.load().groups, []);
    fs::write(first.path(0), "torn by a power cut").unwrap();
    first.save(1, &started()).unwrap();
    let found = second.load();
    assert!(found.had_earlier_boot && found.groups.is_empty() && found.error.is_none());
}

#[test]
fn services_of_every_node_keep_their_order_and_follow_the_record() {
    let folder = Folder::new("instances");
    let former = Record { folder: folder.path.join("former"), boot: "boot".to_owned() };
    let (record, service) = (record(&folder, "boot"), started().services.remove(0));
    let instance = |group: usize| Instance {
        group: group.to_string(),
        service: service.clone(),
        nodes: vec!["alpha".to_owned()],
    };
    record.save_instance(InstanceId(1), Some(&instance(0))).unwrap();
    for (number, group) in [(1, 1), (9, 2), (10, 3)] {
        former.save_instance(InstanceId(number), Some(&instance(group))).unwrap();
    }
    record.take_instances_of(&former).unwrap();
    assert!(record.load().instances.into_values().eq((0..4).map(instance)));
    assert!(former.load().instances.is_empty() && record.load().groups.is_empty());
    fs::write(record.instance_path(InstanceId(1)), "torn").unwrap();
    assert!(matches!(fault(&record), Some(Fault::Damaged)));
}

#[test]
fn what_cannot_be_read_is_never_taken_for_nothing() {
    let folder = Folder::new("unread");
    let record = record(&folder, "boot");
    record.save(0, &started()).unwrap();
    let whole = fs::read(record.path(0)).unwrap();
    for at in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[at] ^= 0x81;
        for damaged in [&flipped, &whole[..at]] {
            fs::write(record.path(0), damaged).unwrap();
            assert!(matches!(fault(&record), Some(Fault::Damaged)), "byte {at}");
        }
    }
    fs::write(record.path(0), checked(&format!("{HEAD}0\n{{}}\n"))).unwrap();
    assert!(matches!(fault(&record), Some(Fault::OtherRelease)));
}

#[test]
fn no_command_is_taken_from_where_others_can_write() {
    let folder = Folder::new("foreign");
    let record = record(&folder, "boot");
    record.save(0, &started()).unwrap();
    fs::set_permissions(&record.folder, fs::Permissions::from_mode(0o777)).unwrap();
    assert!(matches!(fault(&record), Some(Fault::Foreign)) && record.load().groups.is_empty());
    assert!(record.save(0, &started()).is_err());
}

#[test]
fn version_1_is_read() {
    let kept = read(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src/state/started/1.txt")));
    let kept: Started = kept.unwrap();
    assert_eq!((&*kept.terms.name, kept.token, kept.terms.is_guarded), ("db", Some(1), true));
    let stops: Vec<_> = kept.services.iter().filter_map(|it| it.stop.words.last()).collect();
    assert_eq!(stops, ["demote", "down", "web.service"]);
}

#[test]
fn what_runs_is_stopped_as_it_was_started() {
    let stop_after = |changes: &[[&str; 2]]| {
        let text =
            changes.iter().fold(EXAMPLE.to_owned(), |text, [from, to]| text.replace(from, to));
        let mut started = started();
        started.take_up(&Config::parse("test.toml", &text).unwrap().groups[0]);
        started.services.remove(0).stop.words
    };
    let stop = ["\"nginx\", \"stop\"", "\"nginx\", \"halt\""];
    let start = ["\"nginx\", \"start\"", "\"apache2\", \"start\""];
    assert_eq!(stop_after(&[]), ["/usr/sbin/service", "nginx", "stop"]);
    assert_eq!(stop_after(&[stop])[2], "halt", "a better way to stop the same");
    assert_eq!(stop_after(&[stop, start])[2], "stop", "another program");
}
