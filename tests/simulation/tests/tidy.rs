//! Rules of the house that a program can check, so that nobody has to.

use std::fs;
use std::path::{Path, PathBuf};

/// What may stand at the top besides names that begin with a dot.
const TOP: [&str; 9] = [
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "core",
    "firmware",
    "linux",
    "target",
    "tests",
];

/// Where unsafe code may stand: system calls, and what of the firmware has to do with registers,
/// faults and memory that outlives a reset.
const WITH_UNSAFE: [&str; 6] = [
    "firmware/src/board.rs",
    "firmware/src/board/",
    "firmware/src/fault.rs",
    "firmware/src/kept.rs",
    "linux/crates/os/src/sys.rs",
    "linux/crates/os/src/sys/",
];

const MOST_COLUMNS: usize = 100;
const MOST_LINES_OF_A_FUNCTION: usize = 60;

/// A source file, with its path from the top.
struct Source {
    path: String,
    text: String,
}

impl Source {
    /// Returns the lines with their numbers, the first being 1.
    fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        (1..).zip(self.text.lines())
    }

    /// Returns the numbered lines outside of modules that are only compiled for tests.
    fn lines_without_tests(&self) -> Vec<(usize, &str)> {
        let lines: Vec<(usize, &str)> = self.lines().collect();
        let mut own = Vec::new();
        let mut at = 0;
        while at < lines.len() {
            let line = lines[at].1;
            let is_tests = line.trim() == "#[cfg(test)]"
                && lines[at + 1..].iter().take(3).any(|(_, line)| line.contains("mod tests {"));
            if is_tests {
                let indent = line.len() - line.trim_start().len();
                let end = format!("{}}}", " ".repeat(indent));
                let rest = lines[at..].iter().position(|(_, line)| *line == end);
                at += rest.unwrap_or(lines.len() - at);
            } else {
                own.push(lines[at]);
            }
            at += 1;
        }
        own
    }

    /// Returns the first line, the name and the length of each function that has a body.
    fn functions(&self) -> Vec<(usize, String, usize)> {
        let lines: Vec<&str> = self.text.lines().collect();
        let mut found = Vec::new();
        for (at, line) in lines.iter().enumerate() {
            let Some(name) = function_name(line) else { continue };
            let end = format!("{}}}", " ".repeat(line.len() - line.trim_start().len()));
            // What is formatted ends where a brace stands below its beginning.
            let is_whole = line.trim_end().ends_with(['}', ';']);
            let rest = lines[at..].iter().position(|line| line.trim_end() == end);
            let length = if is_whole { 1 } else { rest.map_or(1, |rest| rest + 1) };
            found.push((at + 1, name.to_owned(), length));
        }
        found
    }
}

/// Returns the name of the function that a line begins, if it begins one.
fn function_name(line: &str) -> Option<&str> {
    let words = ["pub", "pub(crate)", "pub(super)", "const", "async", "unsafe", "extern", "\"C\""];
    let mut rest = line.trim_start();
    while let Some((word, after)) = rest.split_once(' ') {
        if word == "fn" {
            return after.split(['(', '<']).next();
        }
        if !words.contains(&word) && !word.starts_with("pub(in") {
            return None;
        }
        rest = after;
    }
    None
}

/// Returns a line without what stands between its quotation marks.
fn without_text(line: &str) -> String {
    if line.trim_start().starts_with("//") {
        return line.to_owned();
    }
    let is_inside = |at: usize| !at.is_multiple_of(2);
    // Text that goes on over several lines begins or ends in this one, and stays in it.
    let parts: Vec<&str> = line.split('"').collect();
    let outside = parts.iter().enumerate().filter(|(at, _)| !is_inside(*at));
    let kept: Vec<&str> = outside.map(|(_, part)| *part).collect();
    if parts.len() < 3 && parts.len() != 1 { String::new() } else { kept.join("\"\"") }
}

fn top() -> PathBuf {
    lifesign_tests::sources().canonicalize().unwrap()
}

/// Returns every source file of the project.
fn sources() -> Vec<Source> {
    let mut sources = Vec::new();
    for part in ["core", "linux", "firmware", "tests"] {
        collect(&top().join(part), &mut sources);
    }
    // What is kept of a release is generated, and never changed.
    sources.retain(|source| !source.path.starts_with("tests/released/"));
    assert!(sources.len() > 100, "only {} source files were found", sources.len());
    sources.sort_by(|one, other| one.path.cmp(&other.path));
    sources
}

fn collect(directory: &Path, into: &mut Vec<Source>) {
    // The dongle's folder comes with the dongle.
    let Ok(entries) = fs::read_dir(directory) else { return };
    for entry in entries {
        let path = entry.unwrap().path();
        if path.is_dir() && path.file_name().unwrap() != "target" {
            collect(&path, into);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            let path = path.strip_prefix(top()).unwrap().to_str().unwrap().to_owned();
            into.push(Source { path, text });
        }
    }
}

/// Fails with one line for each of `wrong`.
fn demand_none(wrong: &[String], rule: &str) {
    assert!(wrong.is_empty(), "{rule}:\n{}\n({} in all)", wrong.join("\n"), wrong.len());
}

#[test]
fn the_top_has_only_what_is_agreed() {
    let mut wrong = Vec::new();
    for entry in fs::read_dir(top()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if !name.starts_with('.') && !TOP.contains(&name.as_str()) {
            wrong.push(name);
        }
    }
    demand_none(&wrong, "at the top stand only parts of the project");
}

#[test]
fn lines_are_at_most_100_columns_wide() {
    let mut wrong = Vec::new();
    for source in sources() {
        for (number, line) in source.lines() {
            let is_row = line.trim_start().starts_with(['/', '!']) && line.contains(" | ");
            // A row of a table cannot be broken, nor can text that is written out.
            let width = without_text(line).chars().count();
            if width > MOST_COLUMNS && !is_row {
                wrong.push(format!("{}:{number}: {width} columns", source.path));
            }
        }
    }
    demand_none(&wrong, "a line has at most 100 columns");
}

#[test]
fn functions_are_short() {
    let mut wrong = Vec::new();
    for source in sources() {
        for (line, name, length) in source.functions() {
            if length > MOST_LINES_OF_A_FUNCTION {
                wrong.push(format!("{}:{line}: {name} has {length} lines", source.path));
            }
        }
    }
    demand_none(&wrong, "a function has at most 60 lines");
}

#[test]
fn files_are_named_after_what_is_in_them() {
    let vague = ["mod.rs", "utils.rs", "util.rs", "common.rs", "helpers.rs", "misc.rs"];
    let is_vague = |path: &str| path.rsplit('/').next().is_some_and(|name| vague.contains(&name));
    let wrong: Vec<String> =
        sources().into_iter().map(|source| source.path).filter(|path| is_vague(path)).collect();
    demand_none(&wrong, "a name says what a file is about");
}

/// A file that nobody names is never built, and its tests never run.
#[test]
fn every_file_of_tests_belongs_to_its_program() {
    let sources = sources();
    let mut wrong = Vec::new();
    for package in ["tests/simulation", "tests/system"] {
        let manifest = fs::read_to_string(top().join(package).join("Cargo.toml")).unwrap();
        let folder = format!("{package}/tests/");
        for source in sources.iter().filter(|source| source.path.starts_with(&folder)) {
            let path = source.path.trim_end_matches(".rs");
            let Some((folder, name)) = path.rsplit_once('/') else { continue };
            let is_module = sources.iter().any(|other| {
                let is_above = other.path == format!("{folder}.rs")
                    || other.path == format!("{folder}/main.rs");
                is_above && other.text.lines().any(|line| line == format!("mod {name};"))
            });
            if !is_module && !manifest.contains(&format!("path = \"tests/{name}.rs\"")) {
                wrong.push(source.path.clone());
            }
        }
    }
    demand_none(&wrong, "the file above has a line `mod NAME;` for each file of tests");
}

#[test]
fn files_begin_by_saying_what_they_are() {
    let wrong: Vec<String> = sources()
        .into_iter()
        .filter(|source| !source.text.starts_with("//! "))
        .map(|source| source.path)
        .collect();
    demand_none(&wrong, "a file begins with `//!` and what it is");
}

#[test]
fn unsafe_code_has_its_place() {
    let mut wrong = Vec::new();
    for source in sources() {
        let has_leave = WITH_UNSAFE.iter().any(|path| source.path.starts_with(path));
        for (number, line) in source.lines() {
            let line = without_text(line);
            let code = line.split("//").next().unwrap_or_default();
            let mut words = code.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            if !has_leave && words.any(|word| word == "unsafe") {
                wrong.push(format!("{}:{number}: {}", source.path, line.trim()));
            }
        }
    }
    demand_none(&wrong, "unsafe code stands where there are system calls or registers");
}

#[test]
fn parts_of_the_daemon_do_not_know_each_other() {
    let shared = ["alert", "jobs", "journal", "node"];
    let sources = sources();
    let inside = |path: &str| path.strip_prefix("linux/crates/daemon/src/").map(str::to_owned);
    let folder = |path: String| path.split_once('/').map(|(part, _)| part.to_owned());
    let parts: Vec<String> =
        sources.iter().filter_map(|it| inside(&it.path)).filter_map(folder).collect();
    let mut wrong = Vec::new();
    for source in &sources {
        let Some(path) = inside(&source.path) else { continue };
        let part = path.split('/').next().unwrap().trim_end_matches(".rs");
        if !parts.iter().any(|other| other == part) {
            continue;
        }
        let above = if path.contains('/') { "crate::" } else { " super::" };
        let is_end = |letter: char| !letter.is_alphanumeric() && letter != '_';
        for (number, line) in source.lines_without_tests() {
            let code = line.split("//").next().unwrap_or_default();
            let mut named = code.split(above).skip(1).filter_map(|it| it.split(is_end).next());
            if code.contains("Daemon;") || named.any(|it| it != part && !shared.contains(&it)) {
                wrong.push(format!("{}:{number}: {}", source.path, line.trim()));
            }
        }
    }
    assert!(parts.len() > 20, "only {} files belong to a part", parts.len());
    demand_none(&wrong, "what concerns another part comes back as a value to the event loop");
}

#[test]
fn the_internal_feature_of_the_core_only_hides_items() {
    const ITEMS: [&str; 7] =
        ["impl", "mod ", "pub const fn ", "pub enum ", "pub fn ", "pub mod ", "pub use "];
    let mut wrong = Vec::new();
    for source in sources().iter().filter(|source| source.path.starts_with("core")) {
        let lines: Vec<&str> = source.text.lines().map(str::trim).collect();
        for (at, line) in lines.iter().enumerate().filter(|(_, line)| line.contains("__internal")) {
            let next = lines[at..].iter().find(|line| !line.starts_with("#["));
            let begins_with = |start: &&str| next.is_some_and(|next| next.starts_with(start));
            let is_harmless = match *line {
                "#[cfg(feature = \"__internal\")]" => ITEMS.iter().any(begins_with),
                "#[cfg(not(feature = \"__internal\"))]" => begins_with(&"mod "),
                _ => line.starts_with("#[cfg_attr(") || line.starts_with("not(feature"),
            };
            wrong.extend((!is_harmless).then(|| format!("{}:{}", source.path, at + 1)));
        }
    }
    demand_none(&wrong, "the feature __internal switches no statement, arm, field or variant");
}

#[test]
fn nothing_is_left_for_later() {
    let marks = [["TO", "DO"], ["FIX", "ME"]].map(|parts| parts.concat());
    let mut wrong = Vec::new();
    for source in sources() {
        for (number, line) in source.lines() {
            if marks.iter().any(|mark| line.contains(mark.as_str())) {
                wrong.push(format!("{}:{number}: {}", source.path, line.trim()));
            }
        }
    }
    demand_none(&wrong, "what is to be done stands elsewhere");
}

#[test]
fn the_rules_are_checked_as_they_are_meant() {
    let text = "//! A file.\n\npub const fn short() {}\n\nimpl X {\n    pub(crate) fn long(\n\
                \x20   ) {\n        one();\n    }\n}\n\n#[cfg(test)]\nmod tests {\n    fn a() {\n    }\n}\n";
    let source = Source { path: "x.rs".to_owned(), text: text.to_owned() };
    assert_eq!(source.lines_without_tests().len(), 11);
    let functions = source.functions();
    let expected = [(3, "short", 1), (6, "long", 4), (14, "a", 2)];
    assert_eq!(functions, expected.map(|(line, name, length)| (line, name.to_owned(), length)));
    assert_eq!(function_name("    unsafe extern \"C\" fn raw(x: u8) {"), Some("raw"));
    assert_eq!(function_name("let fn_like = 3;"), None);
    assert_eq!(without_text("say(\"a\", \"b\")"), "say(\"\", \"\")");
    assert_eq!(without_text("/// \"said\""), "/// \"said\"");
}
