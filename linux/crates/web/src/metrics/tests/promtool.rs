//! What Prometheus makes of the metrics, the alerts and the dashboard: `promtool` reads them.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{env, fs, process};

use lifesign_control::protocol::Picture;
use lifesign_test_runner::needs;
use serde_json::Value;

use super::{quorum_server, report};
use crate::metrics::{classic, render};

/// Everything that has to be escaped.
const AWKWARD: &str = "a \"quoted\\name\"\nin two lines";

/// A folder that goes with its owner.
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Self {
        let path = env::temp_dir().join(format!("lifesign-{name}-{}", process::id()));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _left = fs::remove_dir_all(&self.0);
    }
}

fn monitoring() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../monitoring")
}

/// Runs `promtool` in a folder, and returns what it says. It must find everything good.
fn promtool(folder: &Path, words: &[&str], input: &str) -> String {
    let mut tool = needs::command("promtool")
        .args(words)
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // Whoever reads no input closes it.
    let _written = tool.stdin.take().unwrap().write_all(input.as_bytes());
    let output = tool.wait_with_output().unwrap();
    let said = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap()).concat();
    assert!(output.status.success(), "{words:?}: {said}\n{input}");
    said
}

fn expositions() -> [String; 2] {
    let mut report = report();
    AWKWARD.clone_into(&mut report.groups[0].name);
    report.evidence.get_or_insert_default();
    [
        render(&lifesign_control::report::sample::with_overview(report).0),
        render(&Picture::Witness(Box::new(quorum_server()))),
    ]
}

/// Returns the names of all samples.
fn names() -> BTreeSet<String> {
    let samples = expositions().concat();
    let samples = samples.lines().filter(|line| !line.starts_with('#'));
    samples.map(|line| line.split('{').next().unwrap().to_owned()).collect()
}

#[test]
fn prometheus_reads_every_series_with_its_labels() {
    for (text, name) in expositions().iter().zip(["server", "quorum-server"]) {
        let folder = Folder::new(&format!("series-{name}"));
        // What is not scraped says itself when it was so.
        let at = |line: &str| if line.starts_with('#') { "" } else { " 1700000000" };
        let dated: String = text.lines().map(|line| format!("{line}{}\n", at(line))).collect();
        fs::write(folder.0.join("metrics"), dated).unwrap();
        promtool(&folder.0, &["tsdb", "create-blocks-from", "openmetrics", "metrics", "data"], "");
        fs::create_dir(folder.0.join("data/wal")).unwrap();
        let stored = promtool(&folder.0, &["tsdb", "dump", "data"], "");
        let sent = text.lines().filter(|line| !line.starts_with('#')).count();
        assert_eq!(stored.lines().count(), sent, "{stored}");
        let group = format!("group={AWKWARD:?}");
        assert_eq!(stored.contains(&group), name == "server", "{stored}");
    }
}

#[test]
fn names_types_and_help_follow_the_conventions() {
    for text in expositions() {
        let said = promtool(&monitoring(), &["check", "metrics"], &classic(&text));
        assert_eq!(said, "");
    }
}

#[test]
fn each_alert_fires_when_it_should_and_not_otherwise() {
    promtool(&monitoring(), &["check", "rules", "lifesign.rules.yml"], "");
    promtool(&monitoring(), &["test", "rules", "lifesign.rules.test.yml"], "");
    let read = |name| fs::read_to_string(monitoring().join(name)).unwrap();
    let (rules, tests) = (read("lifesign.rules.yml"), read("lifesign.rules.test.yml"));
    let alerts: Vec<&str> =
        rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    assert!(!alerts.is_empty());
    for alert in alerts {
        let tried: Vec<&str> = tests.split(&format!("alertname: {alert}\n")).skip(1).collect();
        // What a test expects stands between the name of its alert and the next one.
        let expects = |text: &&str| text.split("alertname:").next().unwrap().contains("exp_labels");
        let firing = tried.iter().filter(|text| expects(text)).count();
        assert!(firing > 0 && firing < tried.len(), "{alert} fires in {firing} of {}", tried.len());
    }
}

/// Returns the queries of a dashboard, as Prometheus gets them.
fn queries(part: &Value) -> Vec<String> {
    let inner: Vec<String> = match part {
        Value::Array(all) => all.iter().flat_map(queries).collect(),
        Value::Object(fields) => fields.values().flat_map(queries).collect(),
        _ => Vec::new(),
    };
    let own = part.get("expr").and_then(Value::as_str);
    let filled = own.map(|text| {
        text.replace("$cluster", ".*").replace("$__rate_interval", "1m").replace("$__range", "6h")
    });
    filled.into_iter().chain(inner).collect()
}

#[test]
fn alerts_and_dashboard_ask_for_metrics_that_exist() {
    let read = |name| fs::read_to_string(monitoring().join(name)).unwrap();
    let dashboard: Value = serde_json::from_str(&read("grafana.json")).unwrap();
    let queries = queries(&dashboard);
    assert!(queries.len() > 10, "{queries:?}");
    let mut rules = "groups:\n- name: dashboard\n  rules:\n".to_owned();
    for (query, at) in queries.iter().zip(0..) {
        assert!(!query.contains('$'), "{query}");
        rules += &format!("  - record: query{at}\n    expr: {}\n", Value::from(query.as_str()));
    }
    let folder = Folder::new("dashboard");
    fs::write(folder.0.join("rules.yml"), rules).unwrap();
    promtool(&folder.0, &["check", "rules", "rules.yml"], "");
    let known = names();
    let is_end = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    let asked = queries.join(" ") + &read("lifesign.rules.yml");
    for name in asked.split(is_end).filter(|word| word.starts_with("lifesign_")) {
        assert!(known.contains(name), "nothing is called {name}: {known:?}");
    }
}

/// Returns the name of a family out of that of a sample.
fn family(name: &str) -> &str {
    let suffixes = ["_bucket", "_sum", "_count"];
    suffixes.iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name)
}

#[test]
fn the_page_lists_every_metric() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/monitoring.md");
    let page = fs::read_to_string(page).unwrap();
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `lifesign_")?.split('`').next());
    let listed: BTreeSet<String> =
        rows.map(|name| format!("lifesign_{}", name.split('{').next().unwrap())).collect();
    let known: BTreeSet<String> = names().iter().map(|name| family(name).to_owned()).collect();
    assert_eq!(listed, known);
}
