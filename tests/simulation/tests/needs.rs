//! Whatever tests start stands in `tests/packages`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use lifesign_tests::{needs, sources};

/// Where tests are that start programs.
const PLACES: [&str; 4] = ["linux/crates", "linux/tests", "tests/system/src", "tests/system/tests"];

/// What stands in code before the name of a program.
const STARTS: [&str; 3] = ["Command::new(\"", " run(\"", " run(&format!(\""];

/// Words after which a command begins.
const OPENING: [&str; 9] = ["!", "do", "elif", "else", "exec", "if", "then", "until", "while"];

/// What the shell does by itself, and other words of its grammar.
const OWN: [&str; 26] = [
    "break", "case", "cd", "continue", "done", "echo", "esac", "eval", "exit", "export", "false",
    "fi", "for", "in", "kill", "local", "printf", "read", "return", "set", "shift", "test", "trap",
    "true", "unset", "wait",
];

/// Returns the sources and scripts in a folder and below, by their paths.
fn files(folder: &Path) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        // What measures says by itself what it needs.
        if path.is_dir() && !path.ends_with("src/bin") {
            found.extend(files(&path));
        } else if path.extension().is_some_and(|it| it == "rs" || it == "sh") {
            found.push((path.display().to_string(), fs::read_to_string(&path).unwrap()));
        }
    }
    found
}

/// Returns the programs that a source starts: by its code, and by the scripts in it.
fn started(source: &str) -> BTreeSet<String> {
    let after = |start: &&'static str| source.split(*start).skip(1);
    let named = STARTS.iter().flat_map(after).filter_map(|rest| rest.split(['"', ' ']).next());
    let mut found: BTreeSet<String> = named.map(str::to_owned).collect();
    for script in source.split("#!/bin/sh").skip(1) {
        let is_end = |(at, _): &(usize, &str)| !script[..*at].ends_with('\\');
        let end = script.match_indices('"').find(is_end).map_or(script.len(), |(at, _)| at);
        // A file of its own has no quotation marks with a backslash, and goes to its end.
        let is_file = source.starts_with("#!");
        let text = if is_file { script } else { &script[..end] };
        found.extend(in_script(&text.replace("\\n\\\n", "\n").replace("\\n", "\n")));
    }
    found
}

/// Returns the words of a script that stand where a command begins, except for its functions.
fn in_script(script: &str) -> BTreeSet<String> {
    let functions = script.split("()").filter_map(|text| text.split_whitespace().last());
    let own: Vec<&str> = functions.chain(OWN).collect();
    let is_name = |word: &str| {
        word.starts_with(|first: char| first.is_ascii_lowercase())
            && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./".contains(letter))
    };
    let mut found = BTreeSet::new();
    for line in script.lines().filter(|line| !line.trim_start().starts_with('#')) {
        for arm in line.split(";;").flat_map(|part| part.split(" in ")) {
            // The pattern of a case ends with a parenthesis that nothing opens.
            let is_pattern = |text: &str| !text.contains('(');
            let arm =
                arm.split_once(')').filter(|(text, _)| is_pattern(text)).map_or(arm, |it| it.1);
            for command in arm.split([';', '|', '&', '(', ')', '`', '{', '\'']) {
                let mut words = command.split_whitespace();
                let first = words.find(|word| !OPENING.contains(word) && !word.contains('='));
                let program = first.filter(|word| is_name(word) && !own.contains(word));
                found.extend(program.map(str::to_owned));
            }
        }
    }
    found
}

#[test]
fn programs_that_tests_start_are_listed() {
    let listed = needs::listed();
    let mut missing = Vec::new();
    for (path, text) in PLACES.iter().flat_map(|place| files(&sources().join(place))) {
        let unknown = started(&text).into_iter().filter(|program| !listed.contains(program));
        missing.extend(unknown.map(|program| format!("{path}: {program}")));
    }
    assert!(missing.is_empty(), "missing in tests/packages:\n{}", missing.join("\n"));
}

#[test]
fn programs_are_found_in_code_and_in_scripts() {
    let source = r##"
        Command::new("ip").arg("x"); run("nft add table");
        const AGENT: &str = "#!/bin/sh\nnote() { date; }\n# tar x\nA=1 sed \"s/a;b/\" | (awk 1)\n\
            case $1 in start) if mkdir x; then note; fi ;; *) echo \"$(ps)\" ;; esac\n";
        let later = "tidy up";
    "##;
    let expected = ["awk", "date", "ip", "mkdir", "nft", "ps", "sed"];
    assert_eq!(started(source).into_iter().collect::<Vec<_>>(), expected);
}
