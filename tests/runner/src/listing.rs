//! The tests that cargo has built.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::error::Error;

/// One test of one test program.
#[derive(Debug)]
pub struct Test {
    /// `FOLDER/TARGET/NAME`, such as `core/lib/frame::tests::x`.
    pub path: String,
    /// What its program calls it.
    pub(crate) name: String,
    pub(crate) program: PathBuf,
    /// The folder of its package.
    pub(crate) folder: PathBuf,
    /// The first source file of its program.
    pub(crate) source: PathBuf,
}

/// Returns the tests by their paths, without the ignored ones, which are measurements.
///
/// `messages` is the output of `cargo test --no-run --message-format json`.
///
/// # Errors
/// A program does not list its tests.
pub fn tests(messages: &str) -> Result<Vec<Test>, Error> {
    let mut tests = Vec::new();
    for message in messages.lines().filter_map(|line| serde_json::from_str(line).ok()) {
        let Some((program, folder, target)) = test_program(&message) else { continue };
        let package = folder.file_name().unwrap_or_default().display();
        let ignored = names(program, &["--ignored"])?;
        let wanted = names(program, &[])?.into_iter().filter(|name| !ignored.contains(name));
        tests.extend(wanted.map(|name| Test {
            path: format!("{package}/{target}/{name}"),
            name,
            program: program.to_owned(),
            folder: folder.to_owned(),
            source: message["target"]["src_path"].as_str().unwrap_or_default().into(),
        }));
    }
    tests.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(tests)
}

/// Returns program, package folder and target of a message that tells of a test program.
fn test_program(message: &Value) -> Option<(&Path, &Path, &str)> {
    let program = message["executable"].as_str().filter(|_| message["profile"]["test"] == true)?;
    let folder = Path::new(message["manifest_path"].as_str()?).parent()?;
    let target = &message["target"];
    let name = if target["kind"][0] == "lib" { "lib" } else { target["name"].as_str()? };
    Some((Path::new(program), folder, name))
}

fn names(program: &Path, options: &[&str]) -> Result<Vec<String>, Error> {
    let output = Command::new(program).arg("--list").args(options).output();
    let output = output.map_err(Error::at(program))?;
    let text = String::from_utf8_lossy(&output.stdout);
    // Without the closing count, a program with a harness of its own would be left out unnoticed.
    if !output.status.success() || !text.trim_end().ends_with(" benchmarks") {
        return Err(Error::Listing(program.to_owned()));
    }
    Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
}
