//! Whoever has copied an example from the pages of a release keeps its digest, so the nodes of both
//! releases form one cluster.

use std::path::Path;

use lifesign::settings::key::KeyFile;
use lifesign::settings::witness::WitnessSettings;

use crate::kept::{BA488D9, FB7C311, Release};

#[test]
fn examples_have_the_digests_that_they_had() {
    [FB7C311, BA488D9].into_iter().for_each(assert_digests);
}

fn assert_digests(release: Release) {
    let digests = release.text("examples/digests.txt");
    let mut wrong = Vec::new();
    for line in digests.lines() {
        let (name, then) = line.split_once(' ').unwrap();
        let file = format!("examples/{name}");
        match then {
            "witness" => {
                let read = WitnessSettings::load(&release.path(&file)).unwrap();
                assert!(!read.clusters.is_empty(), "{name}");
            }
            "keys" => {
                let read = KeyFile::parse(Path::new(name), &release.text(&file)).unwrap();
                assert!(read.ids().any(|id| id == read.sign), "{name}");
            }
            _ => {
                let now = release.digest(&file);
                wrong.extend((now != then).then(|| format!("{name} had {then}, has {now}")));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(digests.lines().count() + 1, release.files("examples", "").len());
}
