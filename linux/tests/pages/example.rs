//! Examples of the pages, judged by the program's own parser. What is a part of a file is completed
//! first.

use std::path::Path;

use lifesign::commands::check::{Check, expected};
use lifesign::settings::Settings;
use lifesign::settings::key::KeyFile;
use lifesign::settings::witness::WitnessSettings;
use toml::{Table, Value};

/// What completes a part of a file.
const WHOLE: &str = r#"
version = 1
cluster = "web"
key_file = "/etc/lifesign/key"
quorum = ["majority", "witness"]
[[node]]
name = "alpha"
[[node]]
name = "beta"
[[witness]]
name = "tiebreak"
[[link]]
name = "whole"
adapter = "eth9"
members = { alpha = "10.77.9.1", beta = "10.77.9.2", tiebreak = "10.77.9.9" }
[[group]]
name = "whole"
addresses = ["10.77.9.100/24"]
"#;

/// Stands before the beginning of what is said of an example that is meant to be wrong.
const REFUSED: &str = "# refused: ";

/// Judges an example.
///
/// # Errors
/// What is wrong with it, or that it is not refused as it says.
pub(crate) fn judge(text: &str) -> Result<(), String> {
    let refusal = text.split_once(REFUSED).map(|(_, rest)| rest.lines().next().unwrap());
    match (parse(text), refusal) {
        (outcome, None) => outcome,
        (Err(why), Some(refusal)) if why.contains(refusal) => Ok(()),
        (Err(why), Some(refusal)) => Err(format!("refused, but not with {refusal:?}: {why}")),
        (Ok(()), Some(refusal)) => Err(format!("accepted, and not refused with {refusal:?}")),
    }
}

fn parse(text: &str) -> Result<(), String> {
    let table: Table = text.parse().map_err(|error| format!("{error}"))?;
    if table.contains_key("listen") {
        let read = WitnessSettings::parse("example", text);
        return read.map(drop).map_err(|mistakes| mistakes.to_string());
    }
    if table.contains_key("keys") {
        let read = KeyFile::parse(Path::new("example"), text);
        return read.map(drop).map_err(|error| error.to_string());
    }
    let is_whole = table.contains_key("version");
    let text = if is_whole { text.to_owned() } else { complete(table).to_string() };
    let settings = Settings::parse("example", &text).map_err(|mistakes| mistakes.to_string())?;
    let check = Check::new(&settings, expected(settings.enforcer));
    if check.accepted { Ok(()) } else { Err(check.errors.join("\n")) }
}

/// Returns `part` with everything that a whole file needs besides.
fn complete(mut part: Table) -> Table {
    let is_served = part.get("link").and_then(Value::as_array).is_some_and(|links| {
        links.iter().any(|link| link.get("members").is_some_and(|it| it.get("tiebreak").is_some()))
    });
    for (key, whole) in WHOLE.parse::<Table>().unwrap() {
        let (Some(own), Value::Array(whole)) = (part.get_mut(&key), &whole) else {
            part.entry(key).or_insert(whole);
            continue;
        };
        match own {
            // Such as `[[group.service]]` without its `[[group]]`.
            Value::Table(own) => {
                let mut first = whole[0].as_table().unwrap().clone();
                first.extend(core::mem::take(own));
                part.insert(key, Value::Array(vec![Value::Table(first)]));
            }
            Value::Array(own) if key == "node" || key == "link" && !is_served => {
                let name = |table: &Value| table.get("name").cloned();
                let missing =
                    whole.iter().filter(|it| !own.iter().any(|own| name(own) == name(it)));
                let missing: Vec<Value> = missing.cloned().collect();
                own.extend(missing);
            }
            _ => {}
        }
    }
    part
}

#[test]
fn an_example_is_wrong_only_where_it_says_so() {
    assert_eq!(judge("[[group]]\nname = \"a\"\naddresses = [\"10.0.0.1/24\"]\n"), Ok(()));
    assert_eq!(judge("[[group.service]]\nname = \"a\"\nagent = \"systemd:a\"\n"), Ok(()));
    let wrong = "[[group]]\nname = \"a b\" # refused: `name` cannot be\n";
    assert_eq!(judge(wrong), Ok(()));
    assert!(judge(&wrong.replace("refused: ", "")).unwrap_err().contains("cannot be"));
    assert!(judge("record = \"1GiB\" # refused: no\n").unwrap_err().contains("accepted"));
}
