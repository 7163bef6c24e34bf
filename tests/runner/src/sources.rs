//! The tests that a target has by its sources, so that `tests/run only` need not build it to know.
//!
//! The sources are read line by line, as `rustfmt` lays them out. [`check`] compares the result
//! with what the built programs list.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::error::Error;
use crate::listing::Test;

/// The output of `cargo metadata`.
#[derive(Debug, Deserialize)]
pub struct Workspace {
    packages: Vec<Package>,
}

#[derive(Debug, Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    targets: Vec<Target>,
}

#[derive(Debug, Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
    src_path: PathBuf,
    test: bool,
}

impl Workspace {
    /// Returns cargo's options for each target that has a test with one of `parts` in its name.
    ///
    /// # Errors
    /// A source cannot be read.
    pub fn targets_with(&self, parts: &[String]) -> Result<Vec<String>, Error> {
        // The name of a run ends with its enforcer, as in ` [bpf]`.
        let parts = parts.iter().filter_map(|part| part.split(['[', ' ']).next());
        let mut options = Vec::new();
        for package in &self.packages {
            let folder = package.manifest_path.parent().and_then(Path::file_name);
            for target in package.targets.iter().filter(|target| target.test) {
                let (name, option) = match target.kind.first().map_or("", String::as_str) {
                    "lib" => ("lib", "--lib".to_owned()),
                    kind => (target.name.as_str(), format!("--{kind} {}", target.name)),
                };
                let is_named = |test: &String| {
                    let path = format!("{}/{name}/{test}", folder.unwrap_or_default().display());
                    parts.clone().any(|part| path.contains(part))
                };
                if names(&target.src_path)?.iter().any(is_named) {
                    options.push(format!("-p {} {option}", package.name));
                }
            }
        }
        Ok(options)
    }
}

/// Refuses a test that is not found in the sources of its program: `only` would leave it out.
///
/// # Errors
/// Names the first such test.
pub fn check(tests: &[Test]) -> Result<(), Error> {
    for tests in tests.chunk_by(|one, other| one.source == other.source) {
        let found = names(&tests[0].source)?;
        if let Some(test) = tests.iter().find(|test| !found.contains(&test.name)) {
            return Err(Error::Unfound(test.path.clone()));
        }
    }
    Ok(())
}

/// Returns the names of the tests in the target that begins with this file.
fn names(root: &Path) -> Result<BTreeSet<String>, Error> {
    let mut names = BTreeSet::new();
    let folder = root.parent().unwrap_or(root).to_owned();
    read(root, Module { prefix: String::new(), folder, end: None }, &mut names)?;
    Ok(names)
}

struct Module {
    /// How the names of its items begin.
    prefix: String,
    /// Where the files of its modules are.
    folder: PathBuf,
    /// Its last line, unless it is a file.
    end: Option<String>,
}

fn read(file: &Path, outer: Module, names: &mut BTreeSet<String>) -> Result<(), Error> {
    let text = fs::read_to_string(file).map_err(Error::at(file))?;
    let (mut modules, mut is_test, mut path) = (vec![outer], false, None);
    for line in text.lines() {
        modules.pop_if(|module| module.end.as_deref() == Some(line));
        let Some(Module { prefix, folder, .. }) = modules.last() else { break };
        let code = line.trim_start();
        let mut words = code.split([' ', '(', ')', ';', '"']).filter(|word| !word.is_empty());
        let visibility = ["pub", "crate", "super"];
        match (words.find(|word| !visibility.contains(word)), words.next()) {
            (Some("#[test]"), None) => is_test = true,
            (Some("#[path"), _) => path = words.next().map(|path| file.with_file_name(path)),
            (Some("fn"), Some(name)) if std::mem::take(&mut is_test) => {
                names.insert(format!("{prefix}{name}"));
            }
            // A program with a harness of its own lists its tests so.
            (Some("println!"), Some(name)) if code.ends_with(": test\");") => {
                names.insert(name.trim_end_matches(':').to_owned());
            }
            (Some("mod"), Some(name)) if code.ends_with('{') => {
                let end = Some(format!("{}}}", &line[..line.len() - code.len()]));
                let (prefix, folder) = (format!("{prefix}{name}::"), folder.join(name));
                modules.push(Module { prefix, folder, end });
            }
            (Some("mod"), Some(name)) if code.ends_with(';') => {
                // The modules of a file that is named by its path lie beside it.
                let beside = path.as_deref().and_then(Path::parent).map(Path::to_owned);
                let file = path.take().unwrap_or_else(|| folder.join(format!("{name}.rs")));
                let folder = beside.unwrap_or_else(|| folder.join(name));
                read(
                    &file,
                    Module { prefix: format!("{prefix}{name}::"), folder, end: None },
                    names,
                )?;
            }
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_target_with_a_test_of_that_name_is_chosen() {
        let here = Path::new(env!("CARGO_MANIFEST_DIR"));
        let target = |name: &str, kind: &str, file: &str| Target {
            name: name.to_owned(),
            kind: vec![kind.to_owned()],
            src_path: here.join(file),
            test: true,
        };
        let targets = vec![
            target("own", "lib", "src/lib.rs"),
            target("verdicts", "test", "tests/verdicts.rs"),
        ];
        let package = Package { name: "p".into(), manifest_path: here.join("Cargo.toml"), targets };
        let workspace = Workspace { packages: vec![package] };
        let chosen = |part: &str| workspace.targets_with(&[part.to_owned()]).unwrap();
        assert_eq!(chosen("sources::tests::only_a_target"), ["-p p --lib"]);
        assert_eq!(chosen("runner/verdicts/"), ["-p p --test verdicts"]);
        assert_eq!(chosen("[bpf]").len(), 2);
        assert!(chosen("targets_with").is_empty(), "that function is no test");
    }
}
