//! What the first release has left, and how it is compared with what there is now.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// The program of now.
pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_lifesign");

/// Returns where the first release has left something.
pub(crate) fn path(name: &str) -> PathBuf {
    path_of("d77f294", name)
}

/// Returns where the release of this commit has left something.
pub(crate) fn path_of(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released").join(release).join(name)
}

/// Returns the text of a file that the first release has left.
pub(crate) fn text(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the JSON of a file that the first release has left.
pub(crate) fn json(name: &str) -> Value {
    serde_json::from_str(&text(name)).unwrap()
}

/// Returns the bytes that `digits` stand for.
pub(crate) fn bytes(digits: &str) -> Vec<u8> {
    let digits: Vec<u32> = digits.chars().map(|digit| digit.to_digit(16).unwrap()).collect();
    digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
}

/// Runs the program of now.
pub(crate) fn lifesign(words: &[&str]) -> Output {
    Command::new(PROGRAM).args(words).stdin(Stdio::null()).output().unwrap()
}

/// Returns the JSON that the program of now prints.
pub(crate) fn answer(words: &[&str]) -> Value {
    let Output { status, stdout, stderr } = lifesign(words);
    assert!(status.success(), "{words:?}: {}", String::from_utf8_lossy(&stderr));
    serde_json::from_slice(&stdout).unwrap()
}

/// Demands that every field of `then` is in `now`, and has the same kind of value. A field that is
/// null in one of them can have any.
pub(crate) fn assert_kept(what: &str, then: &Value, now: &Value) {
    let mut lost = Vec::new();
    compare("", then, now, &mut lost);
    assert!(lost.is_empty(), "{what}:\n{}", lost.join("\n"));
}

fn compare(path: &str, then: &Value, now: &Value, lost: &mut Vec<String>) {
    match (then, now) {
        // It names only what has been counted.
        (Value::Object(_), Value::Object(_)) if path.ends_with(".rejected") => {}
        (Value::Object(then), Value::Object(now)) => {
            for (name, then) in then {
                let path = format!("{path}.{name}");
                match now.get(name) {
                    Some(now) => compare(&path, then, now, lost),
                    None => lost.push(format!("{path} is gone")),
                }
            }
        }
        (Value::Array(then), Value::Array(now)) => {
            for then in then {
                // The members of a list can have different fields.
                let losses = now.iter().map(|now| {
                    let mut lost = Vec::new();
                    compare(&format!("{path}[]"), then, now, &mut lost);
                    lost
                });
                lost.extend(losses.min_by_key(Vec::len).unwrap_or_default());
            }
        }
        (Value::Null, _)
        | (_, Value::Null)
        | (Value::Bool(_), Value::Bool(_))
        | (Value::Number(_), Value::Number(_))
        | (Value::String(_), Value::String(_)) => {}
        _ => lost.push(format!("{path} was {then}, is {now}")),
    }
}

/// A folder that is removed in the end.
pub(crate) struct Folder(pub(crate) PathBuf);

impl Folder {
    pub(crate) fn new(name: &str) -> Self {
        let unique = format!("lifesign-released-{name}-{}", std::process::id());
        let folder = std::env::temp_dir().join(unique);
        let _old = fs::remove_dir_all(&folder);
        fs::create_dir(&folder).unwrap();
        Self(folder)
    }

    /// Copies what the first release has left, a file or a folder, for its owner alone.
    pub(crate) fn copy(&self, from: &str, to: &str) -> PathBuf {
        let to = self.0.join(to);
        copy(&path(from), &to);
        to
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _removed = fs::remove_dir_all(&self.0);
    }
}

fn copy(from: &Path, to: &Path) {
    if from.is_dir() {
        fs::create_dir_all(to).unwrap();
        for entry in fs::read_dir(from).unwrap() {
            let name = entry.unwrap().file_name();
            copy(&from.join(&name), &to.join(&name));
        }
    } else {
        fs::copy(from, to).unwrap();
        fs::set_permissions(to, fs::Permissions::from_mode(0o600)).unwrap();
    }
}
