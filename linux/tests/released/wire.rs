//! What releases put on networks beside their heartbeats is heard.

use std::collections::BTreeSet;

use lifesign::connections::note;
use lifesign::control::report::{CheckReport, ServiceReport};
use lifesign::link::ether::{ETHERTYPE, EtherSpec};
use lifesign::link::{Link, LinkSpec, Specification, Verdict};
use lifesign::namespace::{self, Users, cable};
use lifesign::net::texts;
use lifesign::settings::safety::cluster_id;
use lifesign_core::auth::{HEAD_LEN, KeyId, TAG_LEN};
use lifesign_core::frame::{self, Frame, LinkClass, attachment};
use lifesign_core::time::Instant;
use lifesign_node::rehearsal::condition::Condition;
use lifesign_node::rehearsal::evidence::Summary;
use lifesign_node::replication::Report;
use serde_json::Value;

use crate::kept::{self, BA488D9, D06D988, D77F294, FB7C311, RELEASES, wait_until};

#[test]
fn a_note_of_connections_is_read() {
    for release in RELEASES {
        let keys = note::keys(&release.keyring("key", "web"));
        let bytes = kept::bytes(release.text("frames/connections.txt").trim_end());
        let (origin, connections) = note::decode(&bytes, cluster_id("web"), &keys).unwrap();
        assert_eq!((origin.sender.number(), origin.number), (0, 1));
        assert_eq!(connections.len(), 1);
        assert_eq!(connections[0].service, "10.77.0.100:80".parse().unwrap());
    }
}

#[test]
fn a_heartbeat_over_ethernet_is_heard() {
    let test = "wire::a_heartbeat_over_ethernet_is_heard";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    cable::lay("left", "right").unwrap();
    cable::switch("left", true).unwrap();
    cable::switch("right", true).unwrap();
    let (cluster, adapter) = (cluster_id("web"), "left".to_owned());
    let kind = EtherSpec { adapter, cluster, ethertype: ETHERTYPE, vlan: None, broadcast: false };
    let spec = LinkSpec { name: "lan1".into(), kind: Specification::Ether(kind) };
    let mut link = Link::open(&spec).unwrap();
    for (release, wants) in [(D77F294, 3), (D06D988, 5), (FB7C311, 5)] {
        let sent = kept::bytes(release.text("frames/ethernet.txt").trim_end());
        let mut heard = Vec::new();
        let is_heard = || {
            cable::send("right", &sent).unwrap();
            link.receive(&mut [0; 1024], Instant::ZERO, &mut |bytes, _| {
                heard = bytes.to_vec();
                Verdict::Authentic
            });
            !heard.is_empty() && sent.ends_with(&heard)
        };
        wait_until(is_heard, || format!("{release:?} is not heard"));
        let Frame { header, body, .. }: Frame =
            frame::read(&heard, cluster, &release.keyring("key", "web")).unwrap();
        assert_eq!((header.class, header.link.number()), (LinkClass::Ether, 1));
        assert_eq!((header.sender.number(), body.wants.len()), (0, wants));
    }
}

#[test]
fn notes_of_settings_and_replicas_say_what_they_said() {
    let keys = texts::keys(&D06D988.keyring("encrypting", "web"));
    let notes = D06D988.text("frames/texts.txt");
    for line in notes.lines() {
        let (digits, then) = line.split_once(' ').unwrap();
        let (_, now) = texts::decode(&kept::bytes(digits), cluster_id("web"), &keys).unwrap();
        assert_eq!(serde_json::to_value(now).unwrap(), then.parse::<Value>().unwrap());
    }
    assert_eq!(notes.lines().count(), 21);
}

#[test]
fn notes_of_every_kind_are_read_and_written_alike() {
    /// The node, the group, and how its services and checks are there.
    type Group = (String, String, Vec<ServiceReport>, Vec<CheckReport>);
    let (cluster, keys) = (cluster_id("web"), texts::keys(&FB7C311.keyring("key", "web")));
    let notes = FB7C311.text("frames/texts.txt");
    for bytes in notes.lines().map(kept::bytes) {
        let (message, tag) = bytes.split_last_chunk::<TAG_LEN>().unwrap();
        assert_eq!(keys.verify(KeyId(1), message, tag), Some(true));
        match &message[HEAD_LEN..] {
            [64, group @ ..] => kept::assert_encoded_alike::<Group>(group),
            [68, report @ ..] => kept::assert_encoded_alike::<Report>(report),
            // The reason for a move and the end of an `apply` have no public types.
            [65..=67, ..] => {}
            _ => {
                let (origin, read) = texts::decode(&bytes, cluster, &keys).unwrap();
                assert_eq!(texts::encode(&origin, cluster, &read, &keys), bytes);
            }
        }
    }
    assert_eq!(notes.lines().count(), 19);
}

#[test]
fn frames_under_the_keys_of_a_witness_are_read() {
    let keys = FB7C311.keyring("witness-encrypting", "web");
    let mut seen = BTreeSet::new();
    for bytes in FB7C311.text("frames/witness.txt").lines().map(kept::bytes) {
        let Frame { header, .. }: Frame = frame::read(&bytes, cluster_id("web"), &keys).unwrap();
        seen.insert((header.sender.is_witness(), keys.encrypts(header.key)));
    }
    assert_eq!(seen.len(), 4, "to and from the witness, signed and encrypted: {seen:?}");
}

/// Demands that a page of conditions is written as it was, and returns how many it has.
fn assert_conditions(page: &[u8]) -> usize {
    type Page = (Summary, u16, Vec<Vec<u8>>);
    kept::assert_encoded_alike::<Page>(page);
    let (summary, _, rows): Page = postcard::from_bytes(page).unwrap();
    assert!(
        summary.voters.len() <= 3 && summary.started.covers(summary.unconfirmed),
        "{summary:?}"
    );
    rows.iter().for_each(|row| kept::assert_encoded_alike::<Condition>(row));
    rows.len()
}

#[test]
fn conditions_in_notes_and_frames_are_read_and_written_alike() {
    let keys = BA488D9.keyring("key", "web");
    let mut conditions = 0;
    for bytes in BA488D9.text("frames/conditions.txt").lines().map(kept::bytes) {
        let (message, tag) = bytes.split_last_chunk::<TAG_LEN>().unwrap();
        assert_eq!(texts::keys(&keys).verify(KeyId(1), message, tag), Some(true));
        let (_, page): (u8, &[u8]) = postcard::from_bytes(&message[HEAD_LEN..]).unwrap();
        conditions += assert_conditions(page);
    }
    let mut summaries = 0;
    for bytes in BA488D9.text("frames/heartbeats.txt").lines().map(kept::bytes) {
        let _: Frame = frame::read(&bytes, cluster_id("web"), &keys).unwrap();
        if let Some(attached) = attachment::read(&bytes, &keys, &mut heapless::Vec::new()) {
            let (kind, page): (u8, &[u8]) = postcard::from_bytes(attached).unwrap();
            assert_eq!((kind, assert_conditions(page)), (2, 0));
            summaries += 1;
        }
    }
    assert_eq!((conditions, summaries), (223, 6));
}
