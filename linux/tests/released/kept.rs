//! What releases have left, and how it is compared with what there is now.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use lifesign::settings::Settings;
use lifesign::settings::key::KeyFile;
use lifesign::settings::routing::Routing;
use lifesign_core::seal::Keyring;
use lifesign_host::config::Config;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The program of now.
pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_lifesign");

/// Its web server.
pub(crate) const WEB_PROGRAM: &str = env!("CARGO_BIN_EXE_lifesign-web");

/// How long anything may take that must come.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A release, by the name of its folder in `tests/released`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Release(&'static str);

pub(crate) const D77F294: Release = Release("d77f294");
pub(crate) const D06D988: Release = Release("d06d988");
pub(crate) const FB7C311: Release = Release("fb7c311");
/// It has left what was new in it, and shares the keys and the token file of [`FB7C311`].
pub(crate) const BA488D9: Release = Release("ba488d9");
/// It has left a recording and nothing else.
pub(crate) const RECORDING_2: Release = Release("5d38804");
/// Those that have left files of every kind.
pub(crate) const RELEASES: [Release; 3] = [D77F294, D06D988, FB7C311];
/// Those that have left settings and answers.
pub(crate) const ANSWERING: [Release; 4] = [D77F294, D06D988, FB7C311, BA488D9];

impl Release {
    pub(crate) fn path(self, name: &str) -> PathBuf {
        if self == BA488D9 && (name.starts_with("keys/") || name == "web/token") {
            return FB7C311.path(name);
        }
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released").join(self.0).join(name)
    }

    pub(crate) fn text(self, name: &str) -> String {
        let text = fs::read_to_string(self.path(name));
        text.unwrap_or_else(|error| panic!("{}/{name}: {error}", self.0))
    }

    pub(crate) fn json(self, name: &str) -> Value {
        serde_json::from_str(&self.text(name)).unwrap()
    }

    /// Returns the names in `folder` that begin with `prefix`; there is at least one.
    pub(crate) fn files(self, folder: &str, prefix: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(folder)).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> = names.filter(|name| name.starts_with(prefix)).collect();
        assert!(!names.is_empty(), "{}/{folder} has no {prefix}", self.0);
        names.sort();
        names
    }

    pub(crate) fn settings(self, name: &str) -> Settings {
        Settings::load(&self.path(&format!("settings/{name}.toml"))).unwrap()
    }

    /// Returns the digest that the configuration in `file` has now, as reports write it.
    pub(crate) fn digest(self, file: &str) -> String {
        let text = self.text(file);
        if self == BA488D9 {
            // The public types cannot hold its new keys.
            let config = Config::parse(file, &text).unwrap_or_else(|wrong| panic!("{wrong}"));
            return format!("{:08x}", config.digest());
        }
        let settings = Settings::parse(file, &text).unwrap_or_else(|wrong| panic!("{wrong}"));
        let routing = Routing::parse(file, &text).unwrap_or_else(|wrong| panic!("{wrong}"));
        format!("{:08x}", routing.digest(settings.digest()))
    }

    pub(crate) fn keyring(self, name: &str, cluster: &str) -> Keyring {
        let text = self.text(&format!("keys/{name}"));
        KeyFile::parse(Path::new(name), &text).unwrap().keyring(cluster).unwrap()
    }
}

/// Waits until `condition` holds. If it never does, `failure` says what was waited for.
pub(crate) fn wait_until(mut condition: impl FnMut() -> bool, failure: impl Fn() -> String) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < TIMEOUT, "{}", failure());
        thread::sleep(Duration::from_millis(50));
    }
}

/// A process, which ends with its value.
pub(crate) struct Running(pub(crate) Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _gone = self.0.kill();
        let _gone = self.0.wait();
    }
}

/// Returns the bytes that `digits` stand for.
pub(crate) fn bytes(digits: &str) -> Vec<u8> {
    let digits: Vec<u32> = digits.chars().map(|digit| digit.to_digit(16).unwrap()).collect();
    digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
}

/// Demands that `bytes` are a `T` in postcard's format, which is written as it was.
pub(crate) fn assert_encoded_alike<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
    let read: T = postcard::from_bytes(bytes).unwrap();
    assert_eq!(postcard::to_extend(&read, Vec::<u8>::new()).unwrap(), bytes);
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

/// Returns the JSON of a command that measures. Its exit status also says how fast the machine was,
/// so both verdicts are taken.
pub(crate) fn measured(output: &Output) -> Value {
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"))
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
        // These name only what has been counted.
        (Value::Object(_), Value::Object(_))
            if path.ends_with(".rejected") || path.ends_with(".unheld_ms") => {}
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
        Self::within(&std::env::temp_dir(), name)
    }

    pub(crate) fn within(parent: &Path, name: &str) -> Self {
        let folder = parent.join(format!("lifesign-released-{name}-{}", std::process::id()));
        let _old = fs::remove_dir_all(&folder);
        fs::create_dir(&folder).unwrap();
        Self(folder)
    }

    /// Copies what a release has left, a file or a folder, for its owner alone.
    pub(crate) fn copy(&self, release: Release, from: &str, to: &str) -> PathBuf {
        let to = self.0.join(to);
        copy(&release.path(from), &to);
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
