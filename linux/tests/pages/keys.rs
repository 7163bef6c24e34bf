//! The tables of keys in `settings.md`, held against the parser: it names the keys that it knows
//! when it meets one that it does not, and its settings show what a default is and on what nodes
//! must agree.

use lifesign::settings::Settings;
use lifesign::settings::model::own::dns::Plan;
use lifesign::settings::model::own::route::RoutePlan;
use lifesign::settings::witness::WitnessSettings;
use lifesign_host::config::Config;

use crate::demand_none;
use crate::markdown::{Page, quoted, read, top};

/// Every table that there can be, each with its heading in the page as a mark.
const SERVERS: &str = include_str!("every_table.toml");
const QUORUM_SERVER: &str = include_str!("quorum_server.toml");

/// Headings below which stand keys that every kind of link has.
const SHARED: [(&str, &str); 3] =
    [("UDP links", "link"), ("Ethernet links", "link"), ("Serial links", "link")];

/// Another value for each key whose row says whether nodes must agree on it; or what to replace in
/// the whole file.
const OTHERS: &str = include_str!("others.txt");

/// Keys that cannot have another value while all others stay as they are.
const BOUND: [&str; 4] =
    ["Top level.quorum", "Top level.fence_delay", "link.kind", "Serial links.witness"];

fn page() -> Page {
    read(&top().join("linux/docs/settings.md"))
}

/// Returns the headings that are marks in `file`.
fn marks(file: &str) -> Vec<&str> {
    let mut marks: Vec<&str> = file.lines().filter_map(|line| line.strip_prefix("#: ")).collect();
    marks.dedup();
    marks
}

/// Returns `file` with `line` in the place of each mark `heading`, one after the other. All are of
/// one length, so that places in them are alike.
fn with<'f>(file: &'f str, heading: &str, line: &'f str) -> impl Iterator<Item = String> + 'f {
    let mark = format!("#: {heading}\n");
    let places: Vec<usize> = file.match_indices(&mark).map(|(at, _)| at).collect();
    assert!(!places.is_empty(), "no {mark}");
    places.into_iter().map(move |at| format!("{}{line}\n{}", &file[..at], &file[at + mark.len()..]))
}

fn mistakes(file: &str) -> String {
    let found = if file.contains("\nlisten =") {
        WitnessSettings::parse("keys.toml", file).err()
    } else {
        Settings::parse("keys.toml", file).err()
    };
    found.map(|mistakes| mistakes.to_string()).unwrap_or_default()
}

/// Returns the keys that the parser knows below `heading`.
fn known(file: &str, heading: &str) -> Vec<String> {
    let mut known = Vec::new();
    for file in with(file, heading, "qqqqqqqq = 1") {
        let said = mistakes(&file);
        let (_, list) = said.split_once("known: ").unwrap_or_else(|| panic!("{heading}: {said}"));
        known.extend(list.lines().next().unwrap().split(", ").map(str::to_owned));
    }
    known.sort_unstable();
    known.dedup();
    known
}

#[test]
fn the_tables_have_the_keys_that_the_parser_knows() {
    let page = page();
    let mut wrong = Vec::new();
    for (file, heading) in [SERVERS, QUORUM_SERVER]
        .into_iter()
        .flat_map(|file| marks(file).into_iter().map(move |heading| (file, heading)))
        .filter(|(_, heading)| *heading != "link")
    {
        assert_eq!(mistakes(file), "");
        let shared =
            SHARED.iter().filter(|(other, _)| *other == heading).map(|(_, shared)| *shared);
        let rows = shared.chain([heading]).flat_map(|heading| page.rows(heading));
        let mut listed: Vec<&str> = rows.flat_map(|cells| quoted(&cells[0])).collect();
        listed.sort_unstable();
        let known = known(file, heading);
        if listed != known {
            wrong.push(format!("{heading}:\n  listed {listed:?}\n  known  {known:?}"));
        }
    }
    demand_none(&wrong);
}

/// Returns what our own agents make of their parameters.
fn plans(settings: &Settings) -> String {
    let services = settings.groups.iter().flat_map(|group| &group.services);
    let agents = services.filter_map(|service| service.agent.as_ref());
    let told = agents.map(|agent| &agent.parameters);
    told.map(|told| format!("{:?} {:?}", Plan::read(told), RoutePlan::read(told))).collect()
}

#[test]
fn a_default_changes_nothing() {
    let page = page();
    let (mut wrong, mut count) = (Vec::new(), 0);
    for heading in marks(SERVERS) {
        for cells in page.rows(heading) {
            let key = quoted(&cells[0]).next().unwrap();
            let only = cells[2].strip_prefix('`').and_then(|rest| rest.strip_suffix('`'));
            let Some(default) = only.filter(|default| !default.contains('`')) else { continue };
            if BOUND.contains(&format!("{heading}.{key}").as_str()) {
                continue;
            }
            let line = format!("{key} = {default}");
            let without = "#".repeat(line.len());
            let is_same = with(SERVERS, heading, &line).zip(with(SERVERS, heading, &without)).any(
                |(with, without)| {
                    let [with, without] = [with, without].map(|file| Settings::parse("", &file));
                    let (Ok(with), Ok(without)) = (with, without) else { return false };
                    // What is not said to an agent is a default in its plan alone.
                    let is_told = heading.starts_with("Parameters of");
                    with == without || is_told && plans(&with) == plans(&without)
                },
            );
            count += 1;
            if !is_same {
                wrong.push(format!("{heading}: {line}"));
            }
        }
    }
    demand_none(&wrong);
    assert!(count > 20, "only {count} defaults were found");
}

fn digest(file: &str) -> Option<u32> {
    Some(Config::parse("", file).ok()?.digest())
}

/// Returns the digests of files with another value of `key`.
fn changed(heading: &str, key: &str) -> Vec<u32> {
    let name = format!("{heading}.{key} ");
    let other = OTHERS.lines().find_map(|line| line.strip_prefix(&name));
    let other = other.unwrap_or_else(|| panic!("others.txt has no {name}"));
    let files: Vec<String> = match (other.split_once(" => "), other.strip_prefix("= ")) {
        (Some((from, to)), _) if SERVERS.contains(from) => vec![SERVERS.replace(from, to)],
        (None, Some(value)) => with(SERVERS, heading, &format!("{key} = {value}")).collect(),
        _ => panic!("{name}: {other}"),
    };
    let digests: Vec<u32> = files.iter().filter_map(|file| digest(file)).collect();
    assert!(!digests.is_empty(), "{name}{other}: {}", mistakes(&files[0]));
    digests
}

#[test]
fn nodes_must_agree_on_what_the_tables_say() {
    let page = page();
    let digest = digest(SERVERS).unwrap();
    let (mut wrong, mut count) = (Vec::new(), 0);
    for heading in marks(SERVERS) {
        for cells in page.rows(heading).into_iter().filter(|cells| cells.len() == 6) {
            let key = quoted(&cells[0]).next().unwrap();
            let must_agree = match cells[4].split(',').next().unwrap() {
                "yes" => true,
                "no" => false,
                _ => continue,
            };
            if BOUND.contains(&format!("{heading}.{key}").as_str()) {
                continue;
            }
            count += 1;
            if changed(heading, key).iter().all(|other| *other != digest) != must_agree {
                wrong.push(format!("{heading}: {key}: {}", cells[4]));
            }
        }
    }
    demand_none(&wrong);
    assert!(count > 80, "only {count} keys were compared");
}
