//! Messages that the pages explain, held against the texts in the sources.

use std::fs;
use std::path::Path;

use lifesign_control::report::AlertKind;

use crate::demand_none;
use crate::markdown::{Part, all, quoted, top};

/// Returns every text of the sources below `folder`, in one piece where it goes on over lines.
fn texts(folder: &Path, into: &mut String) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            texts(&path, into);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let mut parts = text.split("\\\n");
            into.push_str(parts.next().unwrap());
            parts.for_each(|part| into.push_str(part.trim_start()));
        }
    }
}

/// In a column called `Message`, `..` stands for what differs each time.
#[test]
fn messages_are_those_of_the_program() {
    let mut sources = String::new();
    for folder in ["core/src", "linux/crates"] {
        texts(&top().join(folder), &mut sources);
    }
    let sources = sources.replace("\\\"", "\"");
    let (mut wrong, mut count) = (Vec::new(), 0);
    for page in all() {
        let mut is_listed = false;
        for (line, part) in &page.parts {
            let Part::Row(cells) = part else {
                is_listed = false;
                continue;
            };
            is_listed |= cells[0] == "Message";
            for message in quoted(&cells[0]).filter(|_| is_listed) {
                count += 1;
                let pieces = message.split("..").filter(|piece| !piece.trim().is_empty());
                if !pieces.clone().all(|piece| sources.contains(piece)) {
                    wrong.push(format!("{}: {message}", page.place(*line)));
                }
            }
        }
    }
    demand_none(&wrong);
    assert!(count > 30, "only {count} messages were found");
}

#[test]
fn each_kind_of_alert_is_listed_once() {
    let source = include_str!("../../crates/control/src/report/alert.rs");
    let (_, variants) = source.split_once("pub enum AlertKind {").unwrap();
    let variants = variants.lines().filter_map(|line| line.trim().strip_suffix(','));
    let kinds: Vec<String> =
        variants.filter(|it| *it != "Unknown").map(str::to_lowercase).collect();
    let rows = include_str!("../../docs/alerts.md").lines().filter_map(|it| it.strip_prefix("| `"));
    let listed: Vec<&str> = rows.map(|row| row.split('`').next().unwrap()).collect();
    assert_eq!(listed.iter().map(|word| word.replace('-', "")).collect::<Vec<_>>(), kinds);
    for word in listed {
        assert_ne!(serde_json::from_value::<AlertKind>(word.into()).unwrap(), AlertKind::Unknown);
    }
}
